"""When and why a student's grades and total changed.

Nothing is stored for this. Starting from today's gradebook, the events in the ledger are undone one by one.
So no action can forget to report itself, and nodes do not learn whom an action affected.
"""

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from operator import attrgetter
from typing import Final, NamedTuple

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme
from lms_desktop.client.courses.overrides import DecryptedOverride, load_overrides, resolve_effective
from lms_desktop.client.courses.scheme import load_default_scheme
from lms_desktop.client.courses.versions import list_revisions
from lms_desktop.client.errors import CannotDecryptError, ContentErasedError
from lms_desktop.client.gradebook import changes
from lms_desktop.client.gradebook.book import Gradebook, GradeMark
from lms_desktop.client.gradebook.loading import manual_mark
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.records import decrypt_records, load_records
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.scores import Score
from lms_desktop.i18n import N_, _
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow
from lms_desktop.school.deadlines import end_of_minute
from lms_desktop.school.gradebook.grade_transfers import OfferClosed
from lms_desktop.school.gradebook.gradebook import (
    MANUAL_GRADE_TYPES,
    CourseScheme,
    ManualColumn,
    ManualGrade,
    list_archivals,
    list_manual_grades,
    list_submission_times,
)
from lms_desktop.school.grading.grades import list_released_grade_history
from lms_desktop.school.quizzes.quizzes import list_quiz_changes
from lms_desktop.school.revisions import RevisionRow
from lms_desktop.school.submissions.partners import list_partners
from lms_desktop.school.submissions.submission_status import get_student_status
from lms_desktop.school.submissions.submissions import SubmissionRow, list_assignment_submissions

MAX_ENTRIES: Final = 300
_SCHEME_REASONS: Final = {
    "categories": N_("Categories, weights or dropped grades changed"),
    "weighted": N_("Categories, weights or dropped grades changed"),
    "late.per_day": N_("Late deduction changed"),
    "late.limit": N_("Late deduction changed"),
    "late.zone": N_("Clock for late days changed"),
    "late.excuses_granted_time": N_("Rule for extra time changed"),
    "late.skipped_weekdays": N_("Days without a late deduction changed"),
    "late.holidays": N_("Days without a late deduction changed"),
    "late.skips_school_holidays": N_("Days without a late deduction changed"),
    "missing_as_zero": N_("Rule for missing work changed"),
    "scale": N_("Grading scale changed"),
    "weighted_by_term": N_("Weights of the terms changed"),
    "equal_terms": N_("Weights of the terms changed"),
    "term_weights": N_("Weights of the terms changed"),
}
_RULE_REASONS: Final = {
    "category": N_("Category or extra credit changed"),
    "extra_credit": N_("Category or extra credit changed"),
    "term": N_("Work moved to another term"),
}
_QUIZ_REASONS: Final = {
    "key": N_("Answer key corrected"),
    "withdrawn": N_("Question withdrawn"),
    "reinstated": N_("Question reinstated"),
    "counted": N_("Rule for which attempt counts changed"),
}


class PastChange(NamedTuple):
    """A change that a student saw at `timestamp` (Unix ms)."""

    timestamp: int
    reason: str
    change: changes.GradeChange


class _Event(NamedTuple):
    """A past event that may have changed a grade, with the gradebook edits that reverse it.

    If `undo` is empty, the event is the passing of a due date.
    """

    timestamp: int
    reason: str
    undo: Sequence[changes.Edit] = ()
    title: str = ""


async def load_change_history(session: Session, *, course: int, student: int) -> list[PastChange]:
    """Return up to `MAX_ENTRIES` changes, newest first, as far back as the scheme's versions are kept."""
    book = await changes.load_baseline(session, course, student)
    if [line.student for line in book.lines] != [student]:
        return []
    if student == session.person.number:
        book = _hide_work_for_others(book)
    events, since = await _scheme_events(session, course)
    offers = await load_records(session, OfferClosed, course=course, student=student, skip_locked=True)
    transferred = {grade for offer in offers for grade in offer.content.grades}
    events += await _column_events(session, course, book) + await _manual_grade_events(
        session, course, student, transferred
    )
    events += [
        _Event(issued.since, _("Issued term grade"), [changes.remove_issued_total(issued.term)])
        for issued in book.lines[0].issued_totals
    ]
    overrides = (await load_overrides(session)).visible_history(session)
    archivals = await session.query(list_archivals, course)
    for item in book.items:
        row = item.assignment
        if row is None:
            continue
        number = row.assignment
        work, times = await _load_work(session, row, student)
        states = [
            (0, False),
            *((past.timestamp, past.archived) for past in archivals if past.assignment == number),
        ]
        revisions = [
            past for past in await list_revisions(session, Assignment, number) if not past.conflicting
        ]
        own = [
            *_revision_events(row, revisions),
            *work,
            *await _grade_events(session, number, student, times, transferred),
            *_override_events([past for past in overrides if past.target == (number, student)], revisions),
            *(
                _Event(time, _("Archived") if new else _("Unarchived"), [changes.set_archived(number, old)])
                for (_time, old), (time, new) in pairwise(states)
            ),
        ]
        events += [event._replace(title=item.title) for event in own]
    now = await session.now_ms()
    return await asyncio.to_thread(
        _replay, book, [event for event in events if since < event.timestamp <= now]
    )


def _hide_work_for_others(book: Gradebook) -> Gradebook:
    """Take away its titles. Work that was hers for a while may still have changed her total."""
    cells = book.lines[0].cells
    columns = tuple(
        item if cell.status.is_listed else replace(item, title=_("Other work"))
        for item, cell in zip(book.columns, cells, strict=True)
    )
    return replace(book, columns=columns)


def _replay(book: Gradebook, events: Sequence[_Event]) -> list[PastChange]:
    history: list[PastChange] = []
    due_dates = {event.timestamp: event for event in events if not event.undo}
    ordered = sorted(
        (*due_dates.values(), *(event for event in events if event.undo)), key=lambda event: event.timestamp
    )
    while ordered and len(history) < MAX_ENTRIES:
        time, reason, undo, title = ordered.pop()
        after = changes.apply_edits(book, (), time)
        book = changes.apply_edits(book, undo, time if undo else time - 1)
        for change in changes.compare(book, after):
            history.append(PastChange(time, reason, change._replace(title=change.title or title)))
    return history[:MAX_ENTRIES]


async def _scheme_events(session: Session, course: int) -> tuple[list[_Event], int]:
    """Return an event for each saved version of the grading scheme, and when that history starts.

    The time is in Unix ms. It is 0 unless older versions may have been discarded.
    """
    records = await load_records(session, CourseScheme, course=course, history=True)
    events = []
    old = await load_default_scheme(session, course)
    for record in records:
        new = record.content.scheme
        events.append(_Event(record.row.timestamp, _scheme_reason(old, new), [changes.set_scheme(old)]))
        old = new
    return events, records[0].row.timestamp if len(records) >= CourseScheme.POLICY.versions else 0


def _scheme_reason(old: GradingScheme, new: GradingScheme) -> str:
    reasons = [
        text for name, text in _SCHEME_REASONS.items() if attrgetter(name)(old) != attrgetter(name)(new)
    ]
    reasons += [text for name, text in _RULE_REASONS.items() if _settings(old, name) != _settings(new, name)]
    return _join(*map(_, dict.fromkeys(reasons)))


def _settings(scheme: GradingScheme, name: str) -> dict[int, object]:
    """Return one field of the items' rules, where it differs from the default."""
    field = attrgetter(name)
    return {rule.item: field(rule) for rule in scheme.rules if field(rule) != field(GradeItemRule(rule.item))}


async def _column_events(session: Session, course: int, book: Gradebook) -> list[_Event]:
    events = []
    titles = {item.id: item.title for item in book.columns}
    previous: dict[int, ManualColumn] = {}
    for record in await load_records(session, ManualColumn, course=course, history=True):
        slot = record.row.slot
        new = record.content
        if old := previous.get(slot):
            reason = _("Column deleted") if new.deleted else _maximum_reason(old, new) or _("Unarchived")
            undo = changes.set_maximum(slot, old.points, old.scale), changes.set_archived(slot, old.deleted)
            events.append(_Event(record.row.timestamp, reason, undo, titles.get(slot, "")))
        previous[slot] = new
    return events


async def _manual_grade_events(
    session: Session, course: int, student: int, transferred: set[int]
) -> list[_Event]:
    events = []
    previous: dict[int, GradeMark] = {}
    for row in await session.query(list_manual_grades, course, (student,)):
        if row.released_at is not None:
            reason = _("Grade updated by {name}") if row.slot in previous else _("Graded by {name}")
            if row.item in transferred:
                reason = _("Transferred from another course by {name}")
            undo = changes.set_mark(row.slot, student, previous.get(row.slot, GradeMark()))
            events.append(_Event(row.released_at, reason.format(name=row.author_name), [undo]))
            (grade,) = await decrypt_records(session, [row], MANUAL_GRADE_TYPES[row.type])
            previous[row.slot] = manual_mark(grade) if isinstance(grade, ManualGrade) else _unreadable(grade)
    return events


def _revision_events(row: AssignmentRow, revisions: Sequence[RevisionRow[Assignment]]) -> list[_Event]:
    events = [_Event(row.published, _("Published"), [changes.set_archived(row.assignment, True)])]
    for earlier, later in pairwise(reversed(revisions)):
        old = earlier.content
        new = later.content
        reason = _join(
            _maximum_reason(old, new),
            _("Due date changed") if old.due != new.due else "",
            _("Grading type changed") if old.grading != new.grading else "",
            _("Submission type changed") if old.expects_work != new.expects_work else "",
        )
        events.append(_Event(later.timestamp, reason, [changes.set_assignment(row.assignment, old)]))
    return events + [_due_event(past.content.due) for past in revisions]


async def _load_work(
    session: Session, row: AssignmentRow, student: int
) -> tuple[list[_Event], dict[int, int | None]]:
    """Return the events of a student's submissions or first post, and their penalty times by ID."""
    number = row.assignment
    if not row.content.kind.has_posts:
        submissions = await session.query(list_assignment_submissions, number, (), (student,))
        times = {version.submission: version.penalty_time for version in submissions}
        return [*_submission_events(submissions), *await _partner_events(session, row, student)], times
    for status in await session.query(get_student_status, number, student):
        if status.submission and status.submitted:
            undo = changes.set_submitted(number, [student], False)
            return [_Event(status.submitted, _("Posted"), [undo])], {status.submission: status.submitted}
    return [], {}


async def _partner_events(session: Session, row: AssignmentRow, student: int) -> list[_Event]:
    pairs = await session.query(list_partners, row.assignment, student) if row.takes_partners else []
    undo = changes.set_submitted(row.assignment, [student], False)
    return [
        _Event(pair.accepted_at, _("Confirmed as a partner"), [undo])
        for pair in pairs
        if pair.partner == student and pair.is_confirmed and pair.accepted_at
    ]


def _submission_events(submissions: Sequence[SubmissionRow]) -> Iterator[_Event]:
    was_submitted = False
    for row in sorted((row for row in submissions if not row.conflicting), key=lambda row: row.position):
        if not was_submitted:
            yield _Event(
                row.accepted_at or row.timestamp,
                _("Submitted"),
                [changes.set_submitted(row.assignment, [row.student], False)],
            )
        if row.withdrawn:
            yield _Event(
                row.withdrawn,
                _("Not submitted"),
                [changes.set_submitted(row.assignment, [row.student], True)],
            )
        was_submitted = not row.withdrawn


async def _grade_events(
    session: Session,
    assignment: int,
    student: int,
    times: Mapping[int, int | None],
    transferred: set[int],
) -> list[_Event]:
    rows = (await session.query(list_released_grade_history, assignment, student))[::-1]
    shared = tuple({row.submission for row in rows if row.submission} - times.keys())
    if shared:  # A partner's grade is for a classmate's submission.
        shared_times = await session.query(list_submission_times, shared)
        times = {**times, **{row.submission: row.submitted for row in shared_times}}
    if student == session.person.number:
        grades = await asyncio.to_thread(session.decryptor.decrypt_all_as_student, rows, GradeContent)
    else:
        grades = await session.decryptor.decrypt_all_as_staff(rows, GradeContent)
    events = []
    mark = GradeMark()
    for number, (row, grade) in enumerate(zip(rows, grades, strict=True)):
        if row.grade in transferred:
            reason = _("Transferred from another course by {name}")
        elif not number:
            reason = _("Graded by {name}")
        elif row.submission != rows[number - 1].submission:
            reason = _("New submission graded by {name}")
        else:
            causes = [
                _(_QUIZ_REASONS[change.kind])
                for change in await session.query(list_quiz_changes, assignment)
                if rows[number - 1].position < change.position < row.position
            ]
            reason = _regrade_reason(grades[number - 1], grade, causes)
        undo = changes.set_scores(assignment, {student: mark.score}, unreadable=mark.unreadable)
        events.append(_Event(row.released or 0, reason.format(name=row.author_name), [undo]))
        if isinstance(grade, GradeContent):
            mark = GradeMark(score=Score.of(grade, grade.scale, times.get(row.submission or 0)))
        else:
            mark = _unreadable(grade)
    return events


def _regrade_reason(
    old: GradeContent | CannotDecryptError, new: GradeContent | CannotDecryptError, quiz_causes: Sequence[str]
) -> str:
    if isinstance(old, GradeContent) and isinstance(new, GradeContent) and old.rubric and new.rubric:
        if old.rubric.attempts != new.rubric.attempts:
            return _join(*dict.fromkeys(quiz_causes), _("Quiz rescored by {name}"))
        if old.rubric.rubric.criteria != new.rubric.rubric.criteria:
            return _("Rubric changed")
    return _("Grade updated by {name}")


def _override_events(
    overrides: Sequence[DecryptedOverride], revisions: Sequence[RevisionRow[Assignment]]
) -> Iterator[_Event]:
    if not overrides:
        return
    earlier = (past for past in revisions if past.timestamp < overrides[0].row.timestamp)
    until = None
    exempt = next(earlier, revisions[-1]).content.selected_only
    unselected = exempt
    for count, override in enumerate(overrides, 1):
        item, student = override.target
        time = override.row.timestamp
        new = resolve_effective(overrides[:count])[item, student].content
        if new.until != until:
            reason = _join(
                _("Extension granted") if new.until else _("Extension removed"), new.extension_reason
            )
            if new.until and new.resubmit:
                reason = _("Returned with a new due date")
            yield _Event(time, reason, [changes.set_extension(item, [student], until)])
        if new.exempt != exempt:
            reason = _join(_("Exempt") if new.exempt else _("Exemption removed"), new.exemption_reason)
            if unselected or new.unselected:
                reason = _("Not assigned") if new.exempt else _("Assigned")
            yield _Event(time, reason, [changes.set_exempt(item, [student], exempt)])
        if new.until:
            yield _due_event(new.until)
        until = new.until
        exempt = new.exempt
        unselected = new.unselected


def _due_event(due: int) -> _Event:
    return _Event(end_of_minute(due), _("Not submitted by the due date"))


def _maximum_reason(old: Assignment | ManualColumn, new: Assignment | ManualColumn) -> str:
    if old.points == new.points:
        return ""
    text = (
        _("Points possible changed from {old} to {new}")
        if old.scale == new.scale
        else _("Rescaled from {old} to {new} points")
    )
    return text.format(old=format_points(old.points), new=format_points(new.points))


def _unreadable(error: CannotDecryptError) -> GradeMark:
    return GradeMark(unreadable=not isinstance(error, ContentErasedError))


def _join(*reasons: str) -> str:
    return " · ".join(filter(None, reasons))
