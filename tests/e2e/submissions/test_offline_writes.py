"""Without a quorum, writes are queued, shown as pending and later applied exactly once."""

import os
import random
import signal
from pathlib import Path

import pytest

from lms_desktop.client.courses import course, extensions
from lms_desktop.client.courses.submission_list import load_submission_list
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.machines import machines
from lms_desktop.client.signin import signin
from lms_desktop.client.submissions import receipts, submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.local import ItemState, QuorumShortfall
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from tests.client import pdfs
from tests.client.pdfs import grow_pdf
from tests.e2e.lab import DAY_MS, Classroom, edit_from_revision, new_assignment, sha256_of, submit_file
from tests.node.launcher import TRIGGER_FILE
from tests.support.async_tests import async_test
from tests.support.courses.course_items import add_material
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S


@async_test
async def test_without_a_quorum_writes_wait_and_then_take_effect_once(lab: Classroom, tmp_path: Path) -> None:
    local, *others = lab.school.nodes
    for machine in others:
        machine.kill()

    async def no_quorum() -> bool:
        return not (await local.status()).quorum

    await eventually(no_quorum)

    async def offline_voters_reported() -> bool:
        return (await machines.load_overview(lab.admin)).status.quorum_shortfall == QuorumShortfall(
            1, ("B", "C")
        )

    await eventually(offline_voters_reported)

    staff = lab.instructor
    sent = await course.create_course(staff, Course("Written alone", "W", ""))
    assert sent.is_pending
    dependent = await add_material(
        staff,
        course=sent.record_id,
        content=Material("Before its course is accepted"),
        paths=[pdfs.sample(tmp_path)],
    )
    assert dependent.is_pending
    waiting = await staff.pending()
    assert {item.key for item in waiting} >= {sent.item.key, dependent.item.key}
    titles = {card.content.title for card in await course.list_courses(staff)}
    assert "Testing" in titles, "committed data must stay readable"
    assert "Written alone" not in titles, "pending writes must not be visible"

    for machine in others:
        await machine.restart()
    for item in (sent.item, dependent.item):
        item = await staff.wait_for_state(item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
        assert item.state in (ItemState.ACCEPTED, ItemState.DURABLE)
    matching = [card for card in await course.list_courses(staff) if card.content.title == "Written alone"]
    assert [card.course for card in matching] == [sent.record_id]
    assert matching[0].materials == 1


@pytest.mark.slow
@async_test
async def test_last_of_one_users_offline_edits_wins(lab: Classroom) -> None:
    local, *others = lab.school.nodes
    assignment, staff = await new_assignment(lab), lab.instructor
    for machine in others:
        machine.kill()

    async def no_quorum() -> bool:
        return not (await local.status()).quorum

    await eventually(no_quorum)
    page = await course.load_course_details(staff, course=lab.course)
    card = next(item for item in page.assignments if item.assignment == assignment)
    later = card.content.due + DAY_MS
    for title, due_ms in (("Corrected", card.content.due), (card.content.title, later)):
        assert (await edit_from_revision(staff, card, title, due_ms)).is_pending
    student = lab.students[0].person.number
    for days in (3, 5):
        batch = await extensions.grant_extension(
            staff, assignment=assignment, students=[student], due_ms=later + days * DAY_MS, reason=""
        )
        exemption = await extensions.set_exemption(
            staff, assignment=assignment, students=[student], exempt=days == 3, reason=""
        )
        assert (batch.pending_count, exemption.pending_count) == (1, 1)
    instructor = staff
    for points in (500, 600):
        (row,) = (await load_grading_list(instructor, assignment=assignment)).rows
        assert (row.latest_grade and row.latest_grade.points) == (None if points == 500 else 500)
        sent = await save_grade_draft(instructor, assignment=assignment, row=row, points=points, feedback="")
        assert sent is not None
        assert sent.is_pending
        instructor = await signin.sign_in(  # the next morning
            local.link,
            username=staff.person.username,
            passphrase=lab.passphrase(staff.person.username),
            user_data=local.user_data,
        )

    for machine in others:
        await machine.restart()
    item = await staff.wait_for_state(exemption.sent[0].item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
    assert item.state is ItemState.ACCEPTED
    grading_list = await load_submission_list(staff, assignment=assignment)
    assert (grading_list.row.content.title, grading_list.row.content.due) == ("Corrected", later), (
        "the second form still had the old title"
    )
    (line,) = grading_list.statuses
    assert (line.due, line.exempt) == (later + 5 * DAY_MS, False)
    assert sent is not None
    item = await instructor.wait_for_state(sent.item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
    assert item.state is ItemState.ACCEPTED
    (row,) = (await load_grading_list(instructor, assignment=assignment)).rows
    assert row.latest_grade is not None
    assert row.latest_grade.points == 600, "the later draft must win regardless of commit order"


@pytest.mark.slow
@async_test
async def test_partition_during_upload_only_delays_the_submission(
    faulty_lab: Classroom, tmp_path: Path
) -> None:
    first, second, local = faulty_lab.school.nodes
    student = faulty_lab.students[0]
    assignment = await new_assignment(faulty_lab)
    path = grow_pdf(pdfs.sample(tmp_path), tmp_path / "large.pdf", random.Random(1).randbytes(12_000_000))
    prepared = await submit.prepare_submission(student, assignment=assignment, paths=[path])
    suspended = [str(machine.pid) for machine in (first, second)]
    trigger = local.folder / TRIGGER_FILE
    trigger.write_text(f"outbox-after-fsync 0 {','.join(suspended)} SIGSTOP")
    try:
        item = await submit.submit_files(student, assignment=assignment, prepared=prepared)

        async def no_quorum() -> bool:
            return not (await local.status()).quorum

        await eventually(no_quorum)
        assert not trigger.exists()
        page = await load_assignment_details(student, assignment=assignment)
        assert [pending.key for pending in page.pending] == [item.key]
        assert not page.versions
    finally:
        trigger.unlink(missing_ok=True)
        for pid in suspended:
            os.kill(int(pid), signal.SIGCONT)
    item = await submit.wait_for_submission(student, item=item)
    assert item.state is ItemState.DURABLE
    page = await load_assignment_details(student, assignment=assignment)
    assert [version.number for version in page.versions] == [1]
    assert not page.pending
    receipt = await receipts.load_receipt(student, version=page.versions[0], wait_until_durable=True)
    assert [file.sha256 for file in receipt.details.files] == [sha256_of(path)]


@async_test
async def test_pending_submission_can_be_cancelled(lab: Classroom, tmp_path: Path) -> None:
    others = lab.school.nodes[:-1]
    student = lab.students[0]
    assignment = await new_assignment(lab)
    for machine in others:
        machine.kill()
    prepared = await submit.prepare_submission(student, assignment=assignment, paths=[pdfs.sample(tmp_path)])
    item = await submit.submit_files(student, assignment=assignment, prepared=prepared)
    await submit.cancel_submission(student, item=item)
    for machine in others:
        await machine.restart()
    await wait_for_voters(lab.school.nodes)
    item = await student.wait_for_state(item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
    assert item.state is ItemState.DROPPED
    resubmitted = await submit_file(student, assignment, pdfs.sample(tmp_path, "other.pdf"))
    assert resubmitted.state in (ItemState.ACCEPTED, ItemState.DURABLE)
    page = await load_assignment_details(student, assignment=assignment)
    assert [version.client_session for version in page.versions] == [resubmitted.client_session]
    rows = (await load_grading_list(lab.instructor, assignment=assignment)).rows
    assert len(rows[0].versions) <= 1
