"""The tour's steps: where each one starts, and how the school's records show that it was done.

Only log entries after the window's first sign-in, and after the sample work and grades, count.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.session import Role, Session
from lms_desktop.client.submissions.receipts import load_receipt
from lms_desktop.demo.launcher.options import LauncherOptions
from lms_desktop.demo.school import INSTRUCTOR, STUDENTS, DemoSchool
from lms_desktop.i18n import N_, _
from lms_desktop.school.courses.assignments import SubmissionType, get_assignment
from lms_desktop.school.grading.grades import list_assignment_grades
from lms_desktop.school.people.people import list_keys_by_username
from lms_desktop.school.submissions.submission_status import (
    list_grading_summaries,
    list_outstanding_assignments,
)
from lms_desktop.school.submissions.submissions import list_student_submissions
from lms_desktop.school.tutor.tutor import list_author_exchanges
from lms_desktop.views.screen.page import Route

if TYPE_CHECKING:
    from lms_desktop.views.shell.shell import Shell

HOMEWORK: Final = "homework.pdf"
POLL_S: Final = 0.05


@dataclass(frozen=True, slots=True)
class TourStep:
    """A task that the demo's tour suggests. Its texts are stored untranslated.

    Attributes:
        hint: Says where to click.
        result: Replaces the hint once the step is done.
        action: The text of the step's button.
    """

    name: str
    title: str
    hint: str
    result: str
    action: str


@dataclass(frozen=True, slots=True)
class WindowStep(TourStep):
    """A step that is taken in the window of `username`.

    Attributes:
        show_page: Opens the page on which it starts, if the school has one.
        has_happened: Returns whether a session's user did it after the given log index.
    """

    username: str
    show_page: Callable[[Shell, LauncherOptions], Awaitable[None]]
    has_happened: Callable[[Session, int], Awaitable[bool]]


def provide_homework(school: DemoSchool) -> Path:
    """Return a folder with a small PDF for the user to submit, creating both the first time."""
    from reportlab.pdfgen.canvas import Canvas  # slow to import

    folder = school.folder / "documents"
    if not folder.exists():
        folder.mkdir(exist_ok=True)
        page = Canvas(str(folder / HOMEWORK))
        page.setFontSize(24)
        page.drawString(72, 740, _("My homework"))
        page.setFontSize(12)
        page.drawString(72, 710, _("This file was encrypted, signed and copied to the school's computers."))
        page.save()
    return folder


async def find_open_assignment(session: Session) -> Route:
    """Return the page of an assignment that accepts the tour's homework, or else the student's work."""
    now = await session.now_ms()
    statuses = await session.query(list_outstanding_assignments, session.person.number, now, ())
    for status in sorted(statuses, key=lambda status: status.due < now):  # overdue work last
        (row,) = await session.query(get_assignment, status.assignment)
        takes_any_file = (
            row.content.submission_type is SubmissionType.FILES and not row.content.required_files
        )
        if row.quiz is None and takes_any_file and status.accepts_submissions(now):
            return Route("assignment", status.assignment, status.course_title)
    return Route("grades")


async def _show_open_assignment(shell: Shell, options: LauncherOptions) -> None:
    shell.navigate(await find_open_assignment(shell.session))


async def _has_receipt(session: Session, after: int) -> bool:
    for version in await session.query(list_student_submissions, session.person.number, ()):
        if version.position > after:
            await load_receipt(session, version=version)  # raises until there is one
            return True
    return False


async def _find_submitted_work(session: Session) -> Route | None:
    """Return the grading page of the newest submission by the first step's student, unless it is graded."""
    for student in await session.query(list_keys_by_username, SUBMIT.username):
        for newest in (await session.query(list_student_submissions, student.person, ()))[:1]:
            work = await load_grading_list(session, assignment=newest.assignment, students=[student.person])
            if work.rubric is not None and any(row.needs_grading for row in work.rows):
                return Route("grading", newest.assignment, newest.course_title, student.person)
    return None


async def _show_ungraded_work(shell: Shell, options: LauncherOptions) -> None:
    """Open the work from the first step or, if the user skipped that step, other work with a rubric."""
    session = shell.session
    if route := await _find_submitted_work(session):
        shell.navigate(route)
        return
    summaries = await session.query(list_grading_summaries, session.person.number, ())
    for summary in sorted(summaries, key=lambda summary: -summary.to_grade):
        (row,) = await session.query(get_assignment, summary.assignment)
        rubric = await load_rubric(session, course=row.course, assignment=row.assignment)
        if rubric is not None and all(criterion.items for criterion in rubric.criteria):
            students = (await load_grading_list(session, assignment=row.assignment)).rows
            ungraded = next((student.student for student in students if student.needs_grading), None)
            shell.navigate(Route("grading", row.assignment, summary.course_title, ungraded))
            return


async def _has_rubric_grade(session: Session, after: int) -> bool:
    for summary in await session.query(list_grading_summaries, session.person.number, ()):
        grades = await session.query(list_assignment_grades, summary.assignment)
        students = [grade.student for grade in grades if grade.position > after]
        if not students:
            continue
        graded = await load_grading_list(session, assignment=summary.assignment, students=students)
        saved = [row.saved_grade for row in graded.rows if row.saved_grade is not None]
        if any(not score.selection.automatic for grade in saved for score in grade.scores):
            return True
    return False


async def _show_tutor(shell: Shell, options: LauncherOptions) -> None:
    from lms_desktop.views.tutor.tutor_chat import TutorChatPage  # slow to import

    for course in await list_courses(shell.session):
        if course.content.title == options.course:
            shell.navigate(Route("ask", course.course, options.course))
    page = shell.page
    if isinstance(page, TutorChatPage):
        # Loading empties the field.
        while page.tasks.is_running("load"):  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)
        if shell.page is page and not page.composer.toPlainText():
            page.composer.setPlainText(options.question)


async def _has_tutor_answer(session: Session, after: int) -> bool:
    if session.person.role is not Role.STUDENT:
        return False
    for course in await list_courses(session):
        exchanges = await session.query(list_author_exchanges, session.person.number, course.course, 0)
        # The sample questions are asked last, in other client sessions, while windows may be open.
        if any(row.position > after and row.client_session == session.client_session for row in exchanges):
            return True
    return False


SUBMIT: Final = WindowStep(
    "submit",
    N_("Submit and get a receipt"),
    N_("Click “Choose files”, open homework.pdf, then click “Submit”."),
    N_("The signed receipt proves what was submitted, and when."),
    N_("Open the assignment"),
    STUDENTS[0].username,
    _show_open_assignment,
    _has_receipt,
)
GRADE: Final = WindowStep(
    "grade",
    N_("Grade with a rubric"),
    N_("On the right, click one line under each criterion. The grade saves itself."),
    N_("The grade is a draft until the teacher releases it."),
    N_("Open ungraded work"),
    INSTRUCTOR.username,
    _show_ungraded_work,
    _has_rubric_grade,
)
ASK: Final = WindowStep(
    "ask",
    N_("Ask the tutor"),
    N_("A question is ready at the bottom. Click “Ask”, or type your own."),
    N_("The tutor answers from the course, and cites the page."),
    N_("Open the tutor"),
    STUDENTS[0].username,
    _show_tutor,
    _has_tutor_answer,
)
POWER_OFF: Final = TourStep(
    "power",
    N_("Power off the leader"),
    N_("Cut its power, and watch the other two elect a new leader."),
    N_("Nothing was lost. Submit or grade again: class continues."),
    N_("Power off the leader"),
)
WINDOW_STEPS: Final = (SUBMIT, GRADE, ASK)
STEPS: Final = (*WINDOW_STEPS, POWER_OFF)
