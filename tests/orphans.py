"""A school whose staff worked in a history that was abandoned afterwards."""

import contextlib
import shutil
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.client.courses import announcements, course, drafts, extensions
from lms_desktop.client.grading import grading, returns
from lms_desktop.client.machines.restarting import restart_command
from lms_desktop.client.people import people
from lms_desktop.client.questions import questions
from lms_desktop.client.sealed import COMMENT, BankComment, seal_item
from lms_desktop.client.session import Session
from lms_desktop.client.signin import sign_in
from lms_desktop.demo.school import INSTRUCTOR, STUDENTS, DemoSchool, wait_for_voters
from lms_desktop.demo.seats import Seat
from lms_desktop.node.records import open_records
from lms_desktop.node.recovery.aside import make_aside
from lms_desktop.node.recovery.restarting import ORDER, restart_proof
from lms_desktop.protocol.local import Identify
from lms_desktop.school.announcements import Announcement
from lms_desktop.school.assignments import Assignment
from lms_desktop.school.courses import Course, CourseUnenrol
from lms_desktop.school.grades import CommentKeep
from lms_desktop.school.materials import Material
from tests.e2e.lab import DAY_MS, Classroom, hand_in, open_classroom
from tests.templates import Template

ESSAY, MARKED, NOTES = b"my essay", b"your essay, marked", b"lecture notes"


@dataclass(frozen=True)
class Lost:
    """References from the abandoned history; `course` and `old_assignment` are in both."""

    course: int
    old_assignment: int
    assignment: int
    new_course: int


async def session_at(school: DemoSchool, seat: Seat, login: str = INSTRUCTOR.login) -> Session:
    passphrase = next(person.passphrase for person in school.people if person.login == login)
    return await sign_in(seat.link, login=login, passphrase=passphrase, user_data=seat.user_data)


async def grading_row(staff: Session, assignment: int, name: str = STUDENTS[0].name) -> grading.StudentRow:
    return next(
        row for row in (await grading.grading_room(staff, assignment=assignment)).rows if row.name == name
    )


async def teach_a_day(room: Classroom) -> Lost:
    """On the first node, write changes that depend on each other, and some that must not be restored."""
    school, seat = room.school, room.school.seats[0]
    staff, student = await session_at(school, seat), await session_at(school, seat, STUDENTS[0].login)
    due = await staff.now_ms() + DAY_MS

    def file(name: str, content: bytes) -> Path:
        (school.folder / name).write_bytes(content)
        return school.folder / name

    news = (
        await announcements.publish(staff, course=room.course, content=Announcement("Trip", "Monday"))
    ).made
    await announcements.edit(staff, announcement=news, replaces=news, content=Announcement("Trip", "Tuesday"))
    await staff.send(CourseUnenrol(room.course, (room.students[1].person.number,)), label="")
    await course.add_material(
        staff, course=room.course, content=Material("Notes"), paths=[file("notes.txt", NOTES)]
    )

    content = Assignment("Essay", "Write.", None, due, staff.zone, 2000)
    essay = (await course.add_assignment(staff, course=room.course, content=content)).made
    await extensions.extend(
        staff, assignment=essay, students=[student.person.number], due_ms=due + DAY_MS, reason="Ill"
    )
    await hand_in(student, essay, file("essay.txt", b"first try"))
    await hand_in(student, essay, file("essay.txt", ESSAY))
    await extensions.close_assignment(staff, assignment=essay)
    await grading.save_draft(
        staff, assignment=essay, row=await grading_row(staff, essay), points=1750, feedback="Well argued"
    )
    marked = await drafts.checked([file("marked.txt", MARKED)])
    await returns.return_files(staff, assignment=essay, row=await grading_row(staff, essay), files=marked)
    await grading.release(staff, preview=await grading.release_preview(staff, assignment=essay))

    new_course = (await course.create_course(staff, Course("Latin", "L-1", ""))).made
    reader, comment = await staff.opener.staff_reader(new_course), BankComment("Bene", None)
    await staff.send(
        lambda place: CommentKeep(
            new_course,
            None,
            seal_item(comment, place.context(COMMENT, new_course, 0), staff=reader, student=None),
        ),
        label="",
    )
    await drafts.keep(staff, course=new_course, content=Material("Exam", text="Translate."), at=due)
    (exam,) = await drafts.drafts(staff, course=new_course)
    await drafts.keep(staff, course=new_course, content=exam.content, at=due + DAY_MS, draft=exam)

    question = (await questions.ask_instructor(student, course=room.course, text="May I talk to you?")).made
    await questions.reply(staff, question=question, text="Come at noon.")

    newcomer = await school.first_sign_in(seat, await people.add_person(room.admin, person=STUDENTS[2]))
    await course.enrol(staff, course=room.course, students=(newcomer.person.number,))
    row = await grading_row(staff, room.assignment, STUDENTS[2].name)
    await grading.save_draft(staff, assignment=room.assignment, row=row, points=300, feedback="Welcome")
    return Lost(room.course, room.assignment, essay, new_course)


@contextlib.asynccontextmanager
async def abandoned_history(room: Classroom) -> AsyncIterator[None]:
    """Leave the only node as a follower is after a recovery: ledger set aside, outbox and blobs kept."""
    school, (seat,) = room.school, room.school.seats
    seat.stop()
    image = shutil.copytree(seat.data, school.folder / "image")
    await seat.restart()
    await wait_for_voters(school.seats)
    yield
    facts, now = await seat.link.call(Identify()), await room.admin.now_ms()
    seat.stop()
    aside = make_aside(seat.data)
    for path in list(seat.data.glob("ledger.db*")):
        path.rename(aside / path.name)
    shutil.copytree(image, seat.data, dirs_exist_ok=True, ignore=shutil.ignore_patterns("outbox.db*"))
    async with contextlib.AsyncExitStack() as stack:
        records = open_records(seat.data, None, now, stack)
        assert records.school is not None
        proof = restart_proof(records.ledger, records.identity, room.admin.person.number)
        order = restart_command(2, records.school.machine, facts, proof, ())
    (seat.data / ORDER).write_bytes(room.admin.sign(room.admin.keys, room.admin.new_place(), order).raw)
    await seat.restart()


async def _build(school: DemoSchool) -> Lost:
    room = await open_classroom(school, students=2)
    async with abandoned_history(room):
        return await teach_a_day(room)


RECOVERED = Template("recovered", _build)
