"""Finds the work that staff should settle before they issue term grades.

Work is settled if it is graded, exempt, not required or plainly missing. Anything else that is due changes a
total without anybody having decided so. For example, an exam from which a student was absent is left out.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from lms_desktop.assessment.totals import Contribution, Treatment
from lms_desktop.client.gradebook.book import Gradebook, GradebookLine, GradeItem
from lms_desktop.client.gradebook.false_zeros import is_false_zero
from lms_desktop.client.gradebook.terms import narrow_to_term
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.grading.regrade_requests import load_regrades
from lms_desktop.client.people.namesakes import distinct_names
from lms_desktop.client.records import load_records
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.status_labels import state_badge
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school.deadlines import has_passed
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.grading.regrade_requests import RegradeRequest
from lms_desktop.school.submissions.work_status import WorkState, WorkStatus

MAX_SUMMARIZED: Final = 2
MAX_WARNED: Final = 3

_GRADE_IT: Final = N_("Grade it and release the grade.")
_ENTER_OR_EXEMPT: Final = N_("Enter and release a grade, such as 0, or exempt the student.")
_REMEDIES: Final = {
    WorkState.UNREADABLE: N_("Ask a colleague to restore your access, or enter and release the grade again."),
    WorkState.SCRIPT_CHANGED: N_("Check the script and release the grade."),
    WorkState.RETURNED: N_("Wait for the new version, or cancel the request to resubmit."),
    WorkState.UNDER_REVIEW: N_("Grade the remaining answers and release the grade."),
    WorkState.DRAFT: N_("Release the grade."),
    WorkState.FEEDBACK: _ENTER_OR_EXEMPT,
    WorkState.SUBMITTED: _GRADE_IT,
    WorkState.LATE: _GRADE_IT,
    WorkState.SCANNED: _GRADE_IT,
    WorkState.HELD: N_("Accept and grade the work if it should count."),
    WorkState.REJECTED: N_("Accept and grade the work, or dismiss it."),
    WorkState.ABSENT: _ENTER_OR_EXEMPT,
}
_REMEDIES_ONCE_DUE: Final = {
    WorkState.NO_SCRIPT: N_("Scan the script, enter a grade, or exempt the student."),
    WorkState.NOTHING_TO_SUBMIT: _ENTER_OR_EXEMPT,
    WorkState.CLOSED: _ENTER_OR_EXEMPT,
    WorkState.NOT_SUBMITTED: N_("The student still has time. Wait, enter a grade, or exempt them."),
}


@dataclass(frozen=True, slots=True)
class UnresolvedWork:
    """One student's unsettled work in one gradebook column. The texts are translated.

    Attributes:
        label: The status, as other screens show it.
        effect: A sentence that says how the term's total treats the work now.
        remedy: A sentence that says how to settle it.
        blocks_issuing: The total has a zero in place of a grade that cannot be read, or in place of the draft
            of a student who has left and so is unlikely to notice.
        can_exempt: Exempting the student from the assignment is one of the remedies.
    """

    student: int
    name: str
    item: GradeItem
    label: str
    effect: str
    remedy: str
    blocks_issuing: bool = False
    can_exempt: bool = False

    def describe(self) -> str:
        """Name the student, the item and its status, followed by the effect and the remedy."""
        heading = _("{name}, “{title}”: {status}.").format(
            name=self.name, title=self.item.title, status=self.label
        )
        return f"{heading} {self.effect} {self.remedy}"


async def load_disputed(session: Session, course: int) -> set[tuple[int, int]]:
    """Return the (assignment ID, student) of each unanswered regrade request in a course."""
    requests = await load_records(session, RegradeRequest, course=course, skip_locked=True)
    disputed: set[tuple[int, int]] = set()
    for assignment in {request.row.assignment for request in requests}:
        threads = (await load_regrades(session, course=course, assignment=assignment)).threads
        disputed.update((assignment, thread.request.row.student) for thread in threads if not thread.replies)
    return disputed


def list_unresolved(
    book: Gradebook, term: SchoolTerm, now: int, disputed: Collection[tuple[int, int]] = ()
) -> tuple[UnresolvedWork, ...]:
    """Return the unsettled work behind a term's report at `now` (Unix ms), by student.

    A report also gives the year so far, so this includes earlier terms and, in the last, the final override.

    Args:
        book: The year's fully loaded gradebook, with former students, and without drafts in its totals.
        disputed: The result of `load_disputed`.
    """
    if term.id not in book.term_members:
        return ()
    names = distinct_names(book.lines)
    book = replace(book, lines=tuple(line._replace(name=names[line.student]) for line in book.lines))
    current = narrow_to_term(book, term.id)
    earlier = [(other, narrow_to_term(book, other.id)) for other in book.terms if other.last < term.first]
    unresolved: list[UnresolvedWork] = []
    for index, line in enumerate(current.lines):
        unresolved += _check_line(current, line, now, disputed)
        if line.former and line.percent is None:  # They have no grade to issue in this term.
            continue
        for other, other_book in earlier:
            note = _("It belongs to {term}, so it affects only the year's total.").format(term=other.name)
            for work in _check_line(other_book, other_book.lines[index], now, disputed):
                is_calculated = other_book.lines[index].issued is None
                if is_calculated or not book.is_weighted_by_term:
                    unresolved.append(replace(work, effect=f"{note} {work.effect}"))
        if term.id == book.terms[-1].id:
            whole_year = _check_line(book, book.lines[index], now, disputed)
            unresolved += (work for work in whole_year if work.item is book.columns[-1])
    return tuple(unresolved)


def _check_line(
    book: Gradebook, line: GradebookLine, now: int, disputed: Collection[tuple[int, int]]
) -> Iterator[UnresolvedWork]:
    assert line.total is not None
    parts = (*line.total.contributions, *[None] * len(book.overrides))  # An override is no part of a total.
    for item, cell, part in zip(book.columns, line.cells, parts, strict=True):
        status = cell.status
        can_count = item.is_visible and (item.is_override or item.rule.category is not None)
        if status.facts.is_exempt or not can_count:
            continue
        state = status.held or status.state
        remedy = _REMEDIES.get(state)
        if remedy is None and _is_due(item, line, status, now):
            remedy = _REMEDIES_ONCE_DUE.get(state)
        label = _("Not graded") if state is WorkState.NOTHING_TO_SUBMIT else state_badge(state, item.kind)[0]
        if remedy is None and cell.is_cleared:
            label = _("Grade cleared")
            remedy = _ENTER_OR_EXEMPT
        if remedy is None and item.assignment and (item.assignment.assignment, line.student) in disputed:
            label = _("Regrade request")
            remedy = N_("Answer the request.")
        if remedy is None:
            continue
        blocks_issuing = is_false_zero(line, status, part)
        effect = _describe_effect(item, status, part)
        if blocks_issuing or cell.released.unreadable:
            effect = _("The term grade cannot be issued without it.")
        has_no_work = state is WorkState.ABSENT or state in _REMEDIES_ONCE_DUE
        can_exempt = has_no_work and item.assignment is not None and not status.facts.is_inactive
        yield UnresolvedWork(
            line.student, line.name, item, label, effect, _(remedy), blocks_issuing, can_exempt
        )


def _is_due(item: GradeItem, line: GradebookLine, status: WorkStatus, now: int) -> bool:
    """Return whether the student should have a grade by now, were it not for any extension."""
    if item.is_override or item.rule.extra_credit or not item.points or status.facts.dates.is_waived:
        return False
    if item.assignment is None or item.due_day is None:
        return not line.former
    return has_passed(item.assignment.content.due, now)


def _describe_effect(item: GradeItem, status: WorkStatus, part: Contribution | None) -> str:
    if part is None:
        return _("Only a released override replaces the total.")
    possible = format_points(item.points)
    if part.treatment is Treatment.DROPPED:
        return _("It is dropped as a lowest grade.")
    if status.is_counted:
        text = _("The released grade counts: {earned} / {possible}.")
        return text.format(earned=format_points(part.earned), possible=possible)
    if part.treatment is Treatment.COUNTED:
        return _("It counts as zero out of {possible}.").format(possible=possible)
    return _("It is left out of the total (points possible: {possible}).").format(possible=possible)


def describe_unresolved(unresolved: Sequence[UnresolvedWork]) -> str:
    """Return the warning that is shown before cards are signed or a term is closed, or ""."""
    if not unresolved:
        return ""
    text = ngettext(
        "{n} item is unresolved. See Term grades in its course.",
        "{n} items are unresolved. Term grades lists them all in each course.",
        len(unresolved),
    )
    return "\n".join([text.format(n=len(unresolved)), *(work.describe() for work in unresolved[:MAX_WARNED])])


def summarize_unresolved(unresolved: Sequence[UnresolvedWork]) -> list[str]:
    """Describe the first few items in full, and count the rest."""
    lines = [work.describe() for work in unresolved[:MAX_SUMMARIZED]]
    if n := len(unresolved[MAX_SUMMARIZED:]):
        text = ngettext(
            "{n} more item is unresolved. Select a student to see theirs.",
            "{n} more items are unresolved. Select a student to see theirs.",
            n,
        )
        lines.append(text.format(n=n))
    return lines
