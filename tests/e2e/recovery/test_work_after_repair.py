"""What a repair does with work that is not in the log: autosaves, waiting changes and damaged records."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.backup.writer import write_backup
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import open_submission
from lms_desktop.client.recovery.restorer import restore_changes
from lms_desktop.client.recovery.unsent_work import UnsentItem, UnsentWork, save_copies
from lms_desktop.client.session import Session
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import DemoSchool
from lms_desktop.node.backup.source import LedgerSource
from lms_desktop.protocol.local import ItemState, ListOrphans
from lms_desktop.trust.primitives import SigningKey
from tests.e2e.lab import read_single_file, submit_file
from tests.support.async_tests import async_test
from tests.support.backups import lose_sector, repair_school
from tests.support.drills import TWO, Drill, back_up_folder, open_drill, settle
from tests.support.orphans import MARKED, NOTES, RECOVERED, grading_row, session_at
from tests.support.polling import eventually
from tests.support.templates import Templates


@pytest.fixture
def two(templates: Templates) -> Iterator[Drill]:
    with open_drill(templates, TWO) as drill:
        yield drill


@pytest.fixture
def recovered(templates: Templates) -> Iterator[DemoSchool]:
    with templates.copy(RECOVERED) as (school, _ids):
        yield school


async def list_unsent(session: Session) -> list[UnsentItem]:
    async def is_loaded() -> bool:
        try:
            await session.link.call(ListOrphans(0))
        except NodeRequestError:
            return False
        return True

    await eventually(is_loaded)
    items = await UnsentWork(session).load()
    assert not [item.why for item in items if item.is_error]
    return items


async def grade_without_quorum(drill: Drill) -> DemoNode:
    (node,) = await drill.turn_on("B")
    teacher = await session_at(drill.school, node)
    assignment = drill.weeks[0].assignment
    row = await grading_row(teacher, assignment)
    await save_grade_draft(teacher, assignment=assignment, row=row, points=1234, feedback="Better.")
    teacher.sign_out()
    return node


async def assert_grade_can_be_sent_again(drill: Drill, teacher: Session) -> None:
    (item,) = [item for item in await list_unsent(teacher) if item.can_send]
    assert item.change is not None
    assert not await restore_changes(teacher, [item.change])
    grade = (await grading_row(teacher, drill.weeks[0].assignment)).saved_grade
    assert grade is not None
    assert grade.points == 1234


@pytest.mark.parametrize("survivor", ["N", "A"], ids=["new computer", "working school"])
@async_test
async def test_authors_send_the_waiting_work_of_a_backup_again(
    two: Drill, tmp_path: Path, survivor: str
) -> None:
    old = await grade_without_quorum(two)
    assignment = two.weeks[1].assignment
    (tmp_path / "essay.txt").write_text("Second try")
    student = await session_at(two.school, old, "mia")
    await submit_file(student, assignment, tmp_path / "essay.txt", until=ItemState.SAVED)
    back_up_folder(old.data, tmp_path / "stick", await student.now_ms())
    old.kill()
    (new,) = await two.turn_on(survivor)
    if survivor == "A":
        await settle(new)
    await repair_school(new.link, two.kit, tmp_path / "stick", lost="AB")

    teacher = await session_at(two.school, new)
    (grade,) = await list_unsent(teacher)
    await assert_grade_can_be_sent_again(two, teacher)
    assert student.person.name in grade.what
    student = await session_at(two.school, new, "mia")
    (submission,) = await list_unsent(student)
    assert submission.resend is not None
    await submission.resend()

    async def has_arrived() -> bool:
        versions = (await grading_row(teacher, assignment)).versions
        files = [await read_single_file(await open_submission(teacher, version=each)) for each in versions]
        return b"Second try" in files

    await eventually(has_arrived)
    assert not await list_unsent(student)


@pytest.mark.parametrize("table", ["raft_log", "ledger_outcomes"])
@async_test
async def test_waiting_work_survives_a_damaged_database(two: Drill, table: str) -> None:
    node = await grade_without_quorum(two)
    node.stop()
    lose_sector(node.data, table)
    await node.restart()
    await repair_school(node.link, two.kit, two.sticks[1], lost="A")
    teacher = await session_at(two.school, node)
    await assert_grade_can_be_sent_again(two, teacher)
    assert "Damaged" in [item.status for item in await list_unsent(teacher)]


@async_test
async def test_a_planted_backup_supplies_no_saved_work(
    two: Drill, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its autosaves could claim that a quiz was answered in time. These would fail if they were read."""
    with closing(LedgerSource(two.nodes["A"].data, two.weeks[2].ended_ms)) as source:
        source.key = SigningKey.generate()
        source.header = replace(source.header, machine_public=source.key.public)
        monkeypatch.setattr(source, "values", lambda: iter([b"forged"]))
        (tmp_path / "planted").mkdir()
        write_backup(tmp_path / "planted", source, tmp_path / "journal", lambda done, total: None, keep=3)
    (new,) = await two.turn_on("N")
    summary = await repair_school(new.link, two.kit, tmp_path / "planted", two.sticks[1])
    assert "not made by a trusted storage computer" in summary.warnings[0]


@async_test
async def test_a_copy_of_lost_changes_has_their_attachments(recovered: DemoSchool, tmp_path: Path) -> None:
    teacher = await session_at(recovered, recovered.nodes[0])
    items = await list_unsent(teacher)
    folder = tmp_path / "copies"
    folder.mkdir()
    await save_copies(teacher, items, folder, lambda item: item.what)
    assert len(list(folder.glob("*.txt"))) == len(items)
    assert {NOTES, MARKED} <= {path.read_bytes() for path in folder.glob("*/*.txt")}


@async_test
async def test_a_computer_with_a_damaged_database_still_shares_its_files(two: Drill) -> None:
    lose_sector(two.nodes["B"].data, "school_assignments")
    new, _damaged = await two.turn_on("NB")
    await repair_school(new.link, two.kit, two.sticks[0], lost="A")
    assert not await two.lost(new)
