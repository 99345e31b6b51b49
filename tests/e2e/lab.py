"""A class on real node processes: a school, an instructor, students, a course with one assignment."""

import asyncio
import hashlib
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

from msgspec.structs import replace

from lms_desktop import verify
from lms_desktop.client import signin
from lms_desktop.client.courses import course
from lms_desktop.client.files.files import StoredFiles
from lms_desktop.client.people import people
from lms_desktop.client.session import Sent, Session
from lms_desktop.client.work import receipts, submit
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.demo.school import ADMINISTRATOR, INSTRUCTOR, STUDENTS, DemoSchool
from lms_desktop.demo.seats import Seat
from lms_desktop.node.blobs.store import stored_path
from lms_desktop.protocol.local import ItemState, OutboxItem
from lms_desktop.school.assignments import Assignment, AssignmentRow
from lms_desktop.school.courses import Course
from lms_desktop.trust.manifest import Manifest
from tests.patience import WAIT_S as WAIT_S
from tests.templates import Template, Templates

HOUR_MS = 60 * 60 * 1000
DAY_MS = 24 * HOUR_MS
POINTS = 2000
COURSE = Course("Testing", "T-1", "")

T = TypeVar("T")


@dataclass
class Classroom:
    """Everyone is signed in: the administrator on the first seat, the students on the last one."""

    school: DemoSchool
    admin: Session
    instructor: Session
    students: list[Session]
    course: int
    assignment: int

    def passphrase(self, login: str) -> str:
        """The passphrase that a person was shown last: who is invited anew is in `people` once more."""
        return _passphrase(self.school, login)


def _passphrase(school: DemoSchool, login: str) -> str:
    return next(person.passphrase for person in reversed(school.people) if person.login == login)


async def sign_in(school: DemoSchool, login: str, seat: Seat | None = None) -> Session:
    """Sign in one of the school's people, by default on the first seat."""
    seat = seat or school.seats[0]
    return await signin.sign_in(
        seat.link, login=login, passphrase=_passphrase(school, login), user_data=seat.user_data
    )


async def open_classroom(school: DemoSchool, *, students: int = 1) -> Classroom:
    """Found the school on the seats of `school` and fill it."""
    admin = await school.found()
    slips = [await people.add_person(admin, person=person) for person in (INSTRUCTOR, *STUDENTS[:students])]
    first, last = school.seats[0], school.seats[-1]
    instructor = await school.first_sign_in(first, slips[0])
    pupils = [await school.first_sign_in(last, slip) for slip in slips[1:]]
    made = await course.create_course(instructor, COURSE)
    await course.enrol(instructor, course=made.made, students=tuple(one.person.number for one in pupils))
    room = Classroom(school, admin, instructor, pupils, made.made, 0)
    room.assignment = await new_assignment(room)
    return room


@asynccontextmanager
async def classroom(
    folder: Path, seats: tuple[str, ...] = ("A",), *, students: int = 1
) -> AsyncIterator[Classroom]:
    """A classroom whose machines are stopped at the end."""
    school = DemoSchool(folder, seats)
    try:
        yield await open_classroom(school, students=students)
    finally:
        school.close()


@dataclass(frozen=True)
class SavedClassroom:
    """What a template keeps of a `Classroom`."""

    usernames: tuple[str, ...]
    course: int
    assignment: int


def classroom_template(
    name: str,
    seats: tuple[str, ...] = ("A",),
    *,
    students: int = 1,
    prepare: Callable[[Classroom], Awaitable[None]] | None = None,
) -> Template[SavedClassroom]:
    """Return a template of `open_classroom`, plus whatever `prepare` adds to it."""

    async def build(school: DemoSchool) -> SavedClassroom:
        room = await open_classroom(school, students=students)
        if prepare is not None:
            await prepare(room)
        return SavedClassroom(
            tuple(student.person.login for student in room.students), room.course, room.assignment
        )

    return Template(f"classroom-{name}", build, seats)


ONE_NODE = classroom_template("one-node", students=2)
THREE_NODES = classroom_template("three-nodes", ("A", "B", "C"))


@contextmanager
def copy_classroom(
    templates: Templates, template: Template[SavedClassroom], *, command: tuple[str, ...] | None = None
) -> Iterator[Classroom]:
    """Start a private copy of a classroom and sign everyone in."""

    async def enter(school: DemoSchool, saved: SavedClassroom) -> Classroom:
        admin, instructor = [await sign_in(school, person.login) for person in (ADMINISTRATOR, INSTRUCTOR)]
        students = [await sign_in(school, username, school.seats[-1]) for username in saved.usernames]
        return Classroom(school, admin, instructor, students, saved.course, saved.assignment)

    with templates.copy(template, command=command) as (school, saved):
        yield asyncio.run(enter(school, saved))


async def new_assignment(room: Classroom, *, due_in_ms: int = DAY_MS, paths: Sequence[Path] = ()) -> int:
    """Set an assignment and wait until it has come to the students' machine."""
    sent = await course.add_assignment(
        room.instructor,
        course=room.course,
        content=Assignment(
            f"Work {time.monotonic_ns()}",
            "Hand in a PDF.",
            None,
            int(time.time() * 1000) + due_in_ms,
            room.instructor.zone,
            POINTS,
        ),
        paths=paths,
    )

    async def arrived() -> bool:
        return bool(await room.students[0].query(AssignmentRow, "assignment", sent.made))

    await eventually(arrived)
    return sent.made


async def edit_from(staff: Session, seen: AssignmentRow, title: str, due_ms: int) -> Sent:
    """Change title and due time of an assignment that this person saw as `seen`."""
    return await course.edit_assignment(
        staff,
        assignment=seen.assignment,
        replaces=seen.revision,
        content=replace(seen.content, title=title, due=due_ms),
    )


async def eventually(look: Callable[[], Awaitable[T | None]], *, timeout_s: float = WAIT_S) -> T:
    """Look again until there is something (not None, not False), with a deadline."""
    async with asyncio.timeout(timeout_s):
        while True:
            if found := await look():
                return found
            await asyncio.sleep(0.05)


def holds(seat: Seat, manifest: bytes) -> bool:
    """Whether all of a file is on this machine's disk."""
    blobs = seat.data / "blobs"
    path = stored_path(blobs, "manifests", manifest)
    return path.is_file() and all(
        stored_path(blobs, "chunks", chunk).is_file() for chunk in Manifest.decode(path.read_bytes()).hashes
    )


def sha256_of(path: Path) -> bytes:
    """SHA-256 of a file."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").digest()


async def hand_in(
    session: Session, assignment: int, path: Path, *, until: ItemState = ItemState.ACCEPTED
) -> OutboxItem:
    """Hand in a file and wait until it is as far as `until`."""
    checked = await submit.check(session, assignment=assignment, paths=[path])
    item = await submit.submit(session, assignment=assignment, checked=checked)
    return await submit.follow(session, item=item, until=until)


async def only_file(work: StoredFiles) -> bytes:
    """The one file that was handed in, or came back."""
    (file,) = work.files
    return await work.read(file)


async def exactly_one(
    lab: Classroom, student: Session, assignment: int, item: OutboxItem, path: Path
) -> None:
    """The item becomes safe as the only version, with the file handed in and a receipt that is true."""
    item = await submit.follow(student, item=item)
    assert item.state is ItemState.SAFE
    page = await assignment_page(student, assignment=assignment)
    assert [version.number for version in page.versions] == [1]
    version = page.versions[0]
    opened = await only_file(await submit.open_version(student, version=version))
    assert hashlib.sha256(opened).digest() == sha256_of(path)
    receipt = await receipts.receipt(student, version=version, safe=True, timeout_s=WAIT_S)
    assert [file.sha256 for file in receipt.details.files] == [sha256_of(path)]
    saved = path.with_name("receipt.pdf")
    saved.write_bytes(await receipts.receipt_pdf(student, receipt=receipt))
    judge, *_, own = lab.school.seats
    accepted = (await own.status()).applied

    async def reached() -> bool:
        return (await judge.status()).applied >= accepted

    await eventually(reached)  # it may be the machine that was killed, and still be catching up
    told = await asyncio.to_thread(verify.main, [str(saved), "--data", str(judge.data)])
    assert told == verify.TRUE
