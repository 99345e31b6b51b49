"""Small schools that have worked for three weeks, with a backup stick from each of the first two."""

import asyncio
import random
import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from lms_desktop.backup.writer import write_backup
from lms_desktop.client.courses import course
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list, open_submission
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.machines.repair import RepairKeys
from lms_desktop.client.people import people
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes
from lms_desktop.demo.school import INSTRUCTOR, STUDENTS, DemoSchool, wait_for_voters
from lms_desktop.node.backup.source import LedgerSource
from lms_desktop.node.blobs.chunk_files import chunk_path
from lms_desktop.node.blobs.reader import BlobReader
from lms_desktop.node.storage.log_storage import LEDGER_FILE, LogStorage
from lms_desktop.node.storage.segment_format import SEGMENT_SIZE
from lms_desktop.protocol.consensus import Entry, EntryType, HardState
from lms_desktop.school.courses.assignments import Assignment, get_assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.grading.grades import GradeDraft
from lms_desktop.trust.envelope import entry_head
from lms_desktop.trust.manifest import Manifest, chunk_hash
from tests.e2e.lab import DAY_MS, has_blob, read_single_file, submit_file
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.polling import eventually
from tests.support.recovery.orphans import session_at
from tests.support.templates import Run, Template, Templates

STICKS = ("stick1", "stick2")


@dataclass(frozen=True)
class Week:
    """An assignment with one graded submission. `submitted` and `graded` are log indexes."""

    number: int
    assignment: int
    content: bytes
    manifest: bytes
    chunk: bytes
    submitted: int
    graded: int
    ended_ms: int


def pad_log(data: Path, count: int) -> None:
    """Append committed no-ops to a stopped node's log. That needs no key."""
    with closing(LogStorage.open(data)) as log:
        last = log.entry(log.last_index)
        assert last is not None
        for index in range(last.index + 1, last.index + 1 + count):
            fields = index, last.term, EntryType.NOOP, last.timestamp, b""
            last = Entry(*fields, entry_head(last.head, *fields))
            log.write(None, None, [last])
        log.write(HardState(term=last.term, commit=last.index), None, ())


async def settle(*nodes: DemoNode) -> None:
    async def agree() -> bool:
        statuses = [await node.status() for node in nodes]
        return len({status.head for status in statuses}) == 1 and all(status.quorum for status in statuses)

    await eventually(agree)


async def _build(school: DemoSchool, *, is_compacted: bool = False) -> list[Week]:
    first = school.nodes[0]
    admin = await school.create()
    file = await machines.create_provisioning_file(admin, destination=school.folder / "join.json")
    for node in school.nodes[1:]:
        await node.restart()
        await setup.join_school(node.link, provisioning=file)
    if len(school.nodes) > 2:
        await wait_for_voters(school.nodes[:3])
    teacher = await school.first_sign_in(first, await people.add_person(admin, person=INSTRUCTOR))
    student = await school.first_sign_in(first, await people.add_person(admin, person=STUDENTS[0]))
    course_id = (await course.create_course(teacher, Course("Science", "S", ""))).record_id
    await course.enrol(teacher, course=course_id, students=(student.person.number,))
    weeks = []
    for number in (1, 2, 3):
        content = Assignment(
            f"Week {number}", "Write.", None, await teacher.now_ms() + DAY_MS, teacher.zone, 2000
        )
        assignment = (await course.add_assignment(teacher, course=course_id, content=content)).record_id
        work = random.Random(number).randbytes(150_000)
        (school.folder / "work.sb3").write_bytes(work)
        manifest = (await submit_file(student, assignment, school.folder / "work.sb3")).manifest
        assert manifest is not None
        for node in school.nodes[:3]:
            await eventually(partial(has_blob, node, manifest))
        (row,) = (await load_grading_list(teacher, assignment=assignment)).rows
        await save_grade_draft(teacher, assignment=assignment, row=row, points=100 * number, feedback="Good.")
        status = await first.status()
        await eventually(lambda: select(first, "SELECT applied FROM ledger_state") >= status.applied)  # noqa: B023
        with closing(BlobReader(first.data / "blobs")) as blobs:
            (chunk,) = Manifest.decode(blobs.raw_manifest(manifest) or b"").hashes
        submitted = select(first, "SELECT max(position) FROM school_submissions")
        graded = select(first, f"SELECT max(position) FROM school_audit WHERE kind = {GradeDraft.KIND}")
        weeks.append(Week(number, assignment, work, manifest, chunk, submitted, graded, status.timestamp_ms))
        if number <= len(STICKS):
            back_up_folder(first.data, school.folder / STICKS[number - 1], status.timestamp_ms)
        if is_compacted and number == 2:
            first.stop()
            pad_log(first.data, 2 * SEGMENT_SIZE)
            await first.restart()
            await eventually(lambda: select(first, "SELECT count(*) FROM raft_segments"))
    return weeks


def back_up_folder(data: Path, stick: Path, now_ms: int) -> None:
    stick.mkdir(exist_ok=True)
    with closing(LedgerSource(data, now_ms)) as source:
        write_backup(stick, source, stick.with_suffix(".journal"), lambda done, total: None, keep=3)


def select(node: DemoNode, sql: str) -> int:
    with closing(sqlite3.connect(node.data / LEDGER_FILE)) as db:
        return int(db.execute(sql).fetchone()[0])


ONE = Template("drill-one", _build)
COMPACTED = Template("drill-compacted", partial(_build, is_compacted=True))
TWO = Template("drill-two", _build, tuple("AB"))
FIVE = Template("drill-five", _build, tuple("ABCDE"))
"""D and E are workstations."""


class Drill:
    """A copy of one of the templates with every computer off, and a new computer called N."""

    def __init__(self, school: DemoSchool, weeks: list[Week], new: DemoNode) -> None:
        self.school = school
        self.weeks = weeks
        self.nodes = {node.name: node for node in (*school.nodes, new)}
        self.sticks = [school.folder / name for name in STICKS]
        self.kit = RepairKeys(read_recovery_key(school.folder / "recovery-kit.pdf"))
        self.administrator = RepairKeys("", "ines", school.people[0].passphrase)

    async def turn_on(self, names: str) -> list[DemoNode]:
        await asyncio.gather(*(self.nodes[name].restart() for name in names))
        return [self.nodes[name] for name in names]

    async def lost(self, node: DemoNode) -> set[str]:
        """Name what the teacher cannot read at this computer, such as "file 3" and "grade 3"."""
        await settle(node)
        teacher = await session_at(self.school, node)
        lost = {f"{kind} {week.number}" for week in self.weeks for kind in ("file", "grade")}
        for week in self.weeks:
            if not await teacher.query(get_assignment, week.assignment):
                continue
            for row in (await load_grading_list(teacher, assignment=week.assignment)).rows:
                if row.saved_grade and row.saved_grade.points == 100 * week.number:
                    lost.remove(f"grade {week.number}")
                if row.versions and has_chunk(node, week):
                    assert (
                        await read_single_file(await open_submission(teacher, version=row.versions[0]))
                        == week.content
                    )
                    lost.remove(f"file {week.number}")
        teacher.sign_out()
        return lost


def has_chunk(node: DemoNode, week: Week) -> bool:
    with closing(BlobReader(node.data / "blobs")) as blobs:
        return chunk_hash(blobs.chunk(week.chunk) or b"") == week.chunk


def damage_file(node: DemoNode, week: Week) -> None:
    path = chunk_path(node.data / "blobs", week.chunk)
    if path.exists():
        path.write_bytes(bytes(path.stat().st_size))


@contextmanager
def open_drill(
    templates: Templates, template: Template[list[Week]], run: Run = asyncio.run
) -> Iterator[Drill]:
    with templates.copy(template, run=run, start=False) as (school, weeks):
        (new,) = create_demo_nodes(school.folder, ("N",))
        with closing(new):
            yield Drill(school, weeks, new)
