"""The steps that end a term for one class, and which classes have yet to take them."""

from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.courses.course import get_course, list_courses
from lms_desktop.client.courses.terms import load_closed_terms, load_terms
from lms_desktop.client.report_cards.class_cards import CardSheet, CardState, ClassSubject
from lms_desktop.client.report_cards.closing import load_unresolved
from lms_desktop.client.report_cards.figures import load_report_terms
from lms_desktop.client.report_cards.outdated import find_outdated
from lms_desktop.client.session import Role, Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.records import list_records
from lms_desktop.school.report_cards.cards import ReportCard

REMINDER_DAYS: Final = 30
"""For how long after a term's last day its class teachers are reminded of their cards."""


class TermTask(Enum):
    """What the user can do about a step."""

    ISSUE = auto()
    ASK_TEACHER = auto()
    COMMENT = auto()
    RELEASE = auto()
    CLOSE = auto()
    ASK_ADMINISTRATOR = auto()


@dataclass(frozen=True, slots=True)
class TermStep:
    """One line of the checklist. `course_id` is set for a subject's step, and the texts are translated."""

    task: TermTask
    title: str
    detail: str
    is_done: bool
    course_id: int = 0


async def load_checklist(session: Session, sheet: CardSheet) -> list[TermStep]:
    """Return a class's steps in order. It loads the gradebook of each subject that the user teaches."""
    lines = [line for line in sheet.lines if line.can_sign]

    def counted(task: TermTask, title: str, done: int) -> TermStep:
        detail = _("Students: {done} of {total}").format(done=done, total=len(lines))
        return TermStep(task, title, detail, done == len(lines))

    subjects = [subject for subject in sheet.subjects.values() if subject.is_expected]
    commented = sum(bool(sheet.comment(line).cleaned().comment) for line in lines)
    released = sum(sheet.state(line) is CardState.RELEASED for line in lines)
    closing = TermTask.CLOSE if session.person.role is Role.ADMINISTRATOR else TermTask.ASK_ADMINISTRATOR
    return [
        *[await _subject_step(session, sheet, subject) for subject in subjects],
        counted(TermTask.COMMENT, _("Write your comments (optional)"), commented),
        counted(TermTask.RELEASE, _("Sign and release the cards"), released),
        TermStep(closing, _("Close the term"), _("This applies to the whole school."), sheet.is_closed),
    ]


async def _subject_step(session: Session, sheet: CardSheet, subject: ClassSubject) -> TermStep:
    lines = [line for line in sheet.lines if line.can_sign]
    students = {line.student for line in lines}
    counts = {
        _("Unresolved: {n}"): len(await load_unresolved(session, sheet.term, [subject.course], students)),
        _("Not issued: {n}"): sheet.count_missing(subject.course),
        _("Out of date: {n}"): len(await find_outdated(session, sheet, subject.course, lines)),
    }
    problems = [text.format(n=n) for text, n in counts.items() if n]
    return TermStep(
        task=TermTask.ISSUE if (await get_course(session, subject.course)).is_staff else TermTask.ASK_TEACHER,
        title=_("Issue the grades of {course}").format(course=subject.title),
        detail=" · ".join((subject.teachers, *problems)),
        is_done=not problems,
        course_id=subject.course,
    )


async def list_classes_without_cards(session: Session) -> list[tuple[CourseRow, SchoolTerm]]:
    """Return the user's classes that have signed no card for an open term whose last day has come."""
    today = (await school_today(session)).toordinal()
    ended = {term.id for term in await load_terms(session) if 0 <= today - term.last <= REMINDER_DAYS}
    if not ended:
        return []
    ended -= await load_closed_terms(session)
    classes = [row for row in await list_courses(session) if row.is_class_page and row.is_staff]
    due = []
    for row in classes:
        for term in await load_report_terms(session, row.course):
            if term.id in ended and not await session.query(
                list_records, ReportCard.TYPE, 0, row.course, slot=term.id
            ):
                due.append((row, term))
    return due
