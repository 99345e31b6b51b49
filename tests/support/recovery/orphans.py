"""A school template with changes that were orphaned by a disaster recovery."""

import contextlib
import shutil
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.client.courses import announcements, course, drafts, extensions
from lms_desktop.client.courses.images import store_image
from lms_desktop.client.grading.feedback import comment_bank
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.offline import returned_files
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.messages import sending, threads
from lms_desktop.client.people import people
from lms_desktop.client.recovery import lost_changes
from lms_desktop.client.session import Session
from lms_desktop.client.signin.signin import sign_in
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import INSTRUCTOR, STUDENTS, DemoSchool, wait_for_voters
from lms_desktop.node.recovery.archive import create_archive_folder
from lms_desktop.protocol.local import GetIdentity
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course, CourseUnenrol
from lms_desktop.school.courses.materials import Material
from tests.e2e.lab import DAY_MS, Classroom, create_classroom, submit_file
from tests.support.courses.course_items import add_material
from tests.support.files.images import png
from tests.support.polling import eventually
from tests.support.recovery.backups import start_epoch_in_place
from tests.support.templates import Template

ORPHANS = 20
ESSAY, MARKED, NOTES = b"my essay", b"your essay, marked", b"lecture notes"


@dataclass(frozen=True)
class OrphanedIds:
    """Record IDs from the abandoned history. `course` and `old_assignment` exist in both histories."""

    course: int
    old_assignment: int
    assignment: int
    new_course: int


async def session_at(school: DemoSchool, node: DemoNode, username: str = INSTRUCTOR.username) -> Session:
    passphrase = next(person.passphrase for person in school.people if person.username == username)
    return await sign_in(node.link, username=username, passphrase=passphrase, user_data=node.user_data)


async def grading_row(staff: Session, assignment: int, name: str = STUDENTS[0].name) -> GradingRow:
    return next(
        row for row in (await load_grading_list(staff, assignment=assignment)).rows if row.name == name
    )


async def write_sample_changes(classroom: Classroom) -> OrphanedIds:
    """On the first node, write changes that depend on each other, and some that must not be restored."""
    school, node = classroom.school, classroom.school.nodes[0]
    staff, student = await session_at(school, node), await session_at(school, node, STUDENTS[0].username)
    due = await staff.now_ms() + DAY_MS

    def file(name: str, content: bytes) -> Path:
        (school.folder / name).write_bytes(content)
        return school.folder / name

    image = await store_image(staff, classroom.course, png())
    announcement = (
        await announcements.publish(staff, course=classroom.course, content=Announcement("Trip", "Monday"))
    ).record_id
    await announcements.edit(
        staff,
        announcement=announcement,
        replaces=announcement,
        content=Announcement("Trip", f"Tuesday ![]({image})"),
    )
    await staff.send(CourseUnenrol(classroom.course, (classroom.students[1].person.number,)), label="")
    await add_material(
        staff, course=classroom.course, content=Material("Notes"), paths=[file("notes.txt", NOTES)]
    )

    content = Assignment("Essay", "Write.", None, due, staff.zone, 2000)
    essay = (await course.add_assignment(staff, course=classroom.course, content=content)).record_id
    await extensions.grant_extension(
        staff, assignment=essay, students=[student.person.number], due_ms=due + DAY_MS, reason="Ill"
    )
    await submit_file(student, essay, file("essay.txt", b"first try"))
    await submit_file(student, essay, file("essay.txt", ESSAY))
    await extensions.close_assignment(staff, assignment=essay)
    await save_grade_draft(
        staff, assignment=essay, row=await grading_row(staff, essay), points=1750, feedback="Well argued"
    )
    marked = await drafts.validate_files([file("marked.txt", MARKED)])
    await returned_files.return_files(
        staff, assignment=essay, row=await grading_row(staff, essay), files=marked
    )
    await release_grades(staff, preview=await preview_release(staff, assignment=essay))

    new_course = (await course.create_course(staff, Course("Latin", "L-1", ""))).record_id
    await comment_bank.save_comment(staff, course=new_course, text="Bene")
    await drafts.save_draft(
        staff, course=new_course, content=Material("Exam", text="Translate."), publish_at=due
    )
    (exam,) = await drafts.list_drafts(staff, course=new_course)
    await drafts.save_draft(
        staff, course=new_course, content=exam.content, publish_at=due + DAY_MS, draft=exam
    )

    question = (
        await threads.ask_instructor(student, course=classroom.course, text="May I talk to you?")
    ).record_id
    await threads.post_reply(staff, question=question, text="Come at noon.")
    await sending.message_students(
        staff, course=classroom.course, assignment=essay, students=[student.person.number], text="Well done."
    )

    newcomer = await school.first_sign_in(node, await people.add_person(classroom.admin, person=STUDENTS[2]))
    await course.enrol(staff, course=classroom.course, students=(newcomer.person.number,))
    row = await grading_row(staff, classroom.assignment, STUDENTS[2].name)
    await save_grade_draft(staff, assignment=classroom.assignment, row=row, points=300, feedback="Welcome")
    return OrphanedIds(classroom.course, classroom.assignment, essay, new_course)


@contextlib.asynccontextmanager
async def abandoned_history(classroom: Classroom) -> AsyncIterator[None]:
    """Put the node in the state of a follower after recovery: ledger quarantined, outbox and blobs kept."""
    school, (node,) = classroom.school, classroom.school.nodes
    node.stop()
    image = shutil.copytree(node.data, school.folder / "image")
    await node.restart()
    await wait_for_voters(school.nodes)
    yield
    facts, now = await node.link.call(GetIdentity()), await classroom.admin.now_ms()
    node.stop()
    quarantine = create_archive_folder(node.data)
    for path in list(node.data.glob("ledger.db*")):
        path.rename(quarantine / path.name)
    shutil.copytree(
        image, node.data, dirs_exist_ok=True, ignore=shutil.ignore_patterns("outbox.db*", "values-*", "blobs")
    )
    await start_epoch_in_place(
        node.data, facts, classroom.admin.person.number, classroom.admin.keys.signing, now
    )
    await node.restart()


async def _build(school: DemoSchool) -> OrphanedIds:
    classroom = await create_classroom(school, students=2)
    async with abandoned_history(classroom):
        return await write_sample_changes(classroom)


RECOVERED = Template("recovered", _build)


async def wait_for_lost_changes(staff: Session, count: int = ORPHANS) -> list[lost_changes.LostChange]:
    async def complete() -> bool:
        return await lost_changes.count_lost_changes(staff) == count

    await eventually(complete)
    return (await lost_changes.load_lost_changes(staff)).own
