"""The tour's steps: where each one starts, and how the school's records show that it was done.

Only log entries after the user's first sign-in, and after the sample work and grades, count.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Final

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.errors import ClientError
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Role, Session
from lms_desktop.client.submissions.receipts import load_receipt
from lms_desktop.demo.content.sorting import write_sorting
from lms_desktop.demo.launcher.lesson import find_lesson_course, show_race_page
from lms_desktop.demo.launcher.options import LauncherOptions
from lms_desktop.demo.school import INSTRUCTOR, STUDENTS, DemoSchool
from lms_desktop.demo.tutoring import read_ahead
from lms_desktop.i18n import N_
from lms_desktop.school.courses.assignments import get_assignment, list_assignments
from lms_desktop.school.grading.grades import list_assignment_grades, list_grades_by_id
from lms_desktop.school.lessons import LessonPoll, PollState
from lms_desktop.school.people.people import list_keys_by_username
from lms_desktop.school.quizzes.practice_results import PracticeResults
from lms_desktop.school.records import list_records
from lms_desktop.school.submissions.submission_status import (
    list_grading_summaries,
    list_outstanding_assignments,
    list_student_statuses,
)
from lms_desktop.school.submissions.submissions import list_student_submissions
from lms_desktop.school.tutor.tutor import list_author_exchanges
from lms_desktop.trust.tutor_messages import AnswerStatus
from lms_desktop.views.screen.page import Route

if TYPE_CHECKING:
    from lms_desktop.views.shell.shell import Shell

MISTAKE_TIP: Final = N_("Look at her first result: one card is out of order.")
CHECK_HINT: Final = N_("Try “Check yourself”. Get it wrong once for a hint, then get it right.")
"""Replaces the hint of `ASK` while that is in view. A long answer pushes it out."""
ROUND_HINT: Final = N_(
    "Press F9 to see the projector, and again to come back. Then click “Ask” and “Ask a quiz one by one”."
)
"""Replaces the hint of `ROOM` in the bundled school, which has a page and a quiz for it."""
POLL_S: Final = 0.05


@dataclass(frozen=True, slots=True)
class TourStep:
    """A task that the demo's tour suggests. Its texts are stored untranslated.

    Attributes:
        summary: Its part of the story, in one short line.
        action: The text of the step's button.
    """

    name: str
    title: str
    summary: str
    action: str


@dataclass(frozen=True, slots=True)
class WindowStep(TourStep):
    """A step that is taken in the window of `username`.

    Attributes:
        hint: Says where to click.
        result: Replaces the hint once the step is done.
        show_page: Opens the page on which it starts, if the school has one.
        has_happened: Returns whether a session's user did it after the given log index. It is None
            if the step leaves no record.
    """

    hint: str
    result: str
    username: str
    show_page: Callable[[Shell, LauncherOptions], Awaitable[None]]
    has_happened: Callable[[Session, int], Awaitable[bool]] | None


def provide_homework(school: DemoSchool, options: LauncherOptions) -> Path:
    """Return a folder with the file for the user to submit, creating both the first time."""
    folder = school.folder / "documents"
    if not folder.exists():
        name, data = options.homework or ("homework.pdf", write_sorting(SUBMIT.username).data)
        folder.mkdir(exist_ok=True)
        (folder / name).write_bytes(data)
    return folder


async def find_open_assignment(session: Session) -> Route:
    """Return the page of an assignment that accepts the tour's homework, or else the student's work."""
    now = await session.now_ms()
    statuses = await session.query(list_outstanding_assignments, session.person.number, now, ())
    for status in sorted(statuses, key=lambda status: status.due < now):  # overdue work last
        (row,) = await session.query(get_assignment, status.assignment)
        takes_any_file = row.content.kind.takes_files and not row.content.required_files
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
    """Return the grading page of the first step's submission, unless its grade has been released."""
    for student in await session.query(list_keys_by_username, SUBMIT.username):
        for newest in (await session.query(list_student_submissions, student.person, ()))[:1]:
            work = await load_grading_list(session, assignment=newest.assignment, students=[student.person])
            if work.rubric is not None and any(
                row.needs_grading or row.has_unreleased_changes for row in work.rows
            ):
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


async def _has_released_grade(session: Session, after: int) -> bool:
    for summary in await session.query(list_grading_summaries, session.person.number, ()):
        grades = await session.query(list_assignment_grades, summary.assignment)
        if any(grade.position > after and grade.released is not None for grade in grades):
            return True
    return False


async def _show_tutor(shell: Shell, options: LauncherOptions) -> None:
    from lms_desktop.views.chat.tutor_chat import TutorChatPage  # slow to import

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


async def read_tour_passage(school: DemoSchool, options: LauncherOptions) -> None:
    """Let the tutor read ahead for the tour's question. That only saves time, so it may fail."""
    instructor = next(person for person in school.people if person.username == INSTRUCTOR.username)
    node = next((node for node in school.nodes if node.is_alive), None)
    if node is None:
        return
    with suppress(ClientError, TimeoutError):
        session = await school.open_session(instructor, node)
        try:
            for course in await list_courses(session):
                if course.content.title == options.course:
                    await read_ahead(session, course.course, options.question)
        finally:
            session.sign_out()


async def _has_tutor_answer(session: Session, after: int) -> bool:
    if session.person.role is not Role.STUDENT:
        return False
    for course in await list_courses(session):
        exchanges = await session.query(list_author_exchanges, session.person.number, course.course, 0)
        answers = [row for row in exchanges if row.status is AnswerStatus.ANSWERED]
        # The sample questions are asked last, in other client sessions, while windows may be open.
        if any(row.position > after and row.client_session == session.client_session for row in answers):
            return await _has_finished_check(session, course.course, after)
    return False


async def _has_finished_check(session: Session, course: int, after: int) -> bool:
    """Return whether a practice result was saved. A course without a practice quiz needs none."""
    if not any(
        row.quiz is not None and row.quiz.practice for row in await session.query(list_assignments, course)
    ):
        return True
    results = await session.query(list_records, PracticeResults.TYPE, session.person.number, course)
    return any(row.position > after for row in results)


async def _show_own_work(shell: Shell, options: LauncherOptions) -> None:
    session = shell.session
    for newest in (await session.query(list_student_submissions, session.person.number, ()))[:1]:
        shell.navigate(Route("assignment", newest.assignment, newest.course_title))


async def _has_read_grade(session: Session, after: int) -> bool:
    statuses = await session.query(list_student_statuses, session.person.number, ())
    seen = tuple(row.released for row in statuses if row.released is not None and not row.has_unread_grade)
    return any(grade.position > after for grade in await session.query(list_grades_by_id, seen))


async def _show_race(shell: Shell, options: LauncherOptions) -> None:
    from lms_desktop.demo.launcher.race_editor import find_race  # slow to import

    if course := await find_lesson_course(shell.session, options):
        shell.navigate(await find_race(shell.session, course))


async def _start_lesson(shell: Shell, options: LauncherOptions) -> None:
    if course := await find_lesson_course(shell.session, options):
        await show_race_page(shell.session, course)
    await _show_lesson(shell, options)


async def _show_lesson(shell: Shell, options: LauncherOptions) -> None:
    if course := await find_lesson_course(shell.session, options):
        shell.navigate(Route("live", course.course, course.content.title))


async def _list_new_polls(session: Session, after: int) -> list[LessonPoll]:
    polls = []
    for course in await list_courses(session):
        if course.is_staff:
            records = await load_records(session, LessonPoll, course=course.course)
            polls += [record.content for record in records if record.row.position > after]
    return polls


async def _has_asked_class(session: Session, after: int) -> bool:
    return bool(await _list_new_polls(session, after))


async def _has_revealed(session: Session, after: int) -> bool:
    return any(poll.state is PollState.REVEALED for poll in await _list_new_polls(session, after))


SUBMIT: Final = WindowStep(
    name="submit",
    title=N_("Submit and get a receipt"),
    summary=N_("Mia hands in her homework."),
    action=N_("Open the assignment"),
    hint=N_("Click “Choose files”, open Mia's homework, then click “Submit”."),
    result=N_("The signed receipt proves what was submitted, and when."),
    username=STUDENTS[0].username,
    show_page=_show_open_assignment,
    has_happened=_has_receipt,
)
GRADE: Final = WindowStep(
    name="grade",
    title=N_("Grade with a rubric"),
    summary=N_("Her teacher checks it and releases a grade."),
    action=N_("Open ungraded work"),
    hint=N_("Click one line under each criterion, then “Release”."),
    result=N_("The grade is signed, and no other student can read it."),
    username=INSTRUCTOR.username,
    show_page=_show_ungraded_work,
    has_happened=_has_released_grade,
)
ASK: Final = WindowStep(
    name="ask",
    title=N_("Ask the tutor"),
    summary=N_("Meanwhile, Mia wonders if she got it right."),
    action=N_("Open the tutor"),
    hint=N_("Click “Ask”, and scroll to the end of the answer."),
    result=N_("The tutor cites the course, and its checks count towards Mia's reviews."),
    username=STUDENTS[0].username,
    show_page=_show_tutor,
    has_happened=_has_tutor_answer,
)
CODE: Final = WindowStep(
    name="code",
    title=N_("Run a program"),
    summary=N_("Next lesson, she races two turtles in Python."),
    action=N_("Open the editor"),
    hint=N_("Click “Run” and watch the turtles search for the secret number."),
    result=N_("It ran in a sandbox on this computer. Change the secret, and run it again."),
    username=STUDENTS[0].username,
    show_page=_show_race,
    has_happened=None,
)
ROOM: Final = WindowStep(
    name="room",
    title=N_("Ask the room"),
    summary=N_("Every screen gets a question about it."),
    action=N_("Open the lesson"),
    hint=N_("Click “Ask”, type a question with its options, and ask the class."),
    result=N_("Half the class is still thinking. Power off the leader before they answer."),
    username=INSTRUCTOR.username,
    show_page=_start_lesson,
    has_happened=_has_asked_class,
)
POWER_OFF: Final = TourStep(
    name="power",
    title=N_("Power off the leader"),
    summary=N_("One computer fails. The others take over."),
    action=N_("Show the leader"),
)
REVEAL: Final = WindowStep(
    name="reveal",
    title=N_("Reveal the answers"),
    summary=N_("The chart fills anyway."),
    action=N_("Open the chart"),
    hint=N_("Watch the rest of the class answer, then click “Reveal”. Press F9 for the projector."),
    result=N_("The lesson went on, and every answer counted once."),
    username=INSTRUCTOR.username,
    show_page=_show_lesson,
    has_happened=_has_revealed,
)
READ: Final = WindowStep(
    name="read",
    title=N_("Read the grade"),
    summary=N_("Mia's work and her grade are still there."),
    action=N_("Open the grade"),
    hint=N_("Mia's new grade appears once you have submitted her homework and released its grade."),
    result=N_("Mia has her grade. That is the end of the tour: now try anything."),
    username=STUDENTS[0].username,
    show_page=_show_own_work,
    has_happened=_has_read_grade,
)
WINDOW_STEPS: Final = (SUBMIT, GRADE, ASK, CODE, ROOM, REVEAL, READ)
STEPS: Final = (SUBMIT, GRADE, ASK, CODE, ROOM, POWER_OFF, REVEAL, READ)
NEXT_STEPS: Final[Mapping[TourStep, TourStep]] = dict(pairwise(STEPS))
