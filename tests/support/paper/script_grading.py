"""Annotates, grades and releases scripts through the client API."""

from msgspec.structs import replace

from lms_desktop.assessment.annotations import Annotation, AnnotationKind
from lms_desktop.client.courses.course import edit_assignment, get_assignment
from lms_desktop.client.grading.feedback.annotation_store import (
    AnnotationEdit,
    AnnotationStore,
    new_annotation_id,
)
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.paper.annotations import SCRIPT_FILE, load_script_annotations
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import SubmissionType


async def put_on_paper(staff: Session, assignment: int) -> None:
    """Change the type of an assignment that has no submissions."""
    row = await get_assignment(staff, assignment)
    content = replace(row.content, submission_type=SubmissionType.PAPER)
    await edit_assignment(staff, assignment=assignment, replaces=row.revision, content=content)


async def grading_row(staff: Session, assignment: int, student: int) -> GradingRow:
    (row,) = (await load_grading_list(staff, assignment=assignment, students=[student])).rows
    return row


async def grade(staff: Session, assignment: int, student: int, points: int) -> None:
    row = await grading_row(staff, assignment, student)
    await save_grade_draft(staff, assignment=assignment, row=row, points=points, feedback="")


async def release_all(staff: Session, assignment: int) -> None:
    await release_grades(staff, preview=await preview_release(staff, assignment=assignment))


async def annotate(staff: Session, assignment: int, student: int, page: int, text: str) -> None:
    """Pin a comment to the page with this `ScriptPage.id`."""
    blank = Annotation(new_annotation_id(), 0, (SCRIPT_FILE,), staff.person.name, AnnotationKind.COMMENT)
    store = AnnotationStore(staff, assignment)
    store.edit(AnnotationEdit(student, replace(blank, points=((1500, 1500),), text=text, script_page=page)))
    await store.send()


async def readable_comments(student: Session, course: int, assignment: int) -> list[str]:
    """Return every comment that a student can decrypt, whether or not an app would show it."""
    number = student.person.number
    stored = await load_script_annotations(student, course=course, assignment=assignment, student=number)
    return sorted(annotation.text for annotation in stored)
