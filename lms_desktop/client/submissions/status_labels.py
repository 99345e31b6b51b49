"""The words and colours in which every screen shows a `WorkStatus`."""

from typing import Final

from lms_desktop.client.formatting import format_availability, format_unsubmitted
from lms_desktop.i18n import N_, _
from lms_desktop.school.courses.work_kinds import WorkKind
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow
from lms_desktop.school.submissions.work_status import GradeResult, WorkState

Badge = tuple[str, str]
"""A translated label and its colour tone."""

_BADGES: Final = {
    WorkState.NOT_ASSIGNED: (N_("Not assigned"), ""),
    WorkState.EXEMPT: (N_("Exempt"), ""),
    WorkState.UNREADABLE: (N_("Cannot be opened"), "danger"),
    WorkState.SCRIPT_CHANGED: (N_("Script changed"), "warning"),
    WorkState.RETURNED: (N_("Returned"), "warning"),
    WorkState.UNDER_REVIEW: (N_("Under review"), "accent"),
    WorkState.DRAFT: (N_("Draft grade"), "warning"),
    WorkState.GRADED: (N_("Graded"), "success"),
    WorkState.FEEDBACK: (N_("Feedback"), "success"),
    WorkState.SUBMITTED: (N_("Submitted"), "success"),
    WorkState.LATE: (N_("Late"), "warning"),
    WorkState.HELD: (N_("After closing"), "warning"),
    WorkState.REJECTED: (N_("Rejected"), "warning"),
    WorkState.SCANNED: (N_("Scanned"), "accent"),
    WorkState.ABSENT: (N_("Absent"), "warning"),
    WorkState.NO_SCRIPT: (N_("No script"), ""),
    WorkState.PRACTICE: (N_("Practice"), ""),
    WorkState.NOT_REQUIRED: (N_("Not required"), ""),
    WorkState.NOT_OPEN: (N_("Not open yet"), ""),
    WorkState.MISSING: (N_("Missing"), "danger"),
    WorkState.CLOSED: (N_("Closed"), ""),
    WorkState.NOT_SUBMITTED: (N_("Not submitted"), ""),
}
_POST_BADGES: Final = _BADGES | {
    WorkState.SUBMITTED: (N_("Posted"), "success"),
    WorkState.NOT_SUBMITTED: (N_("Not posted"), ""),
}


def state_badge(state: WorkState, kind: WorkKind) -> Badge:
    """Return the badge of a state, in the words that suit this kind of work."""
    if state is WorkState.NOTHING_TO_SUBMIT:
        return _(kind.wording.no_work_badge), ""
    text, tone = (_POST_BADGES if kind.has_posts else _BADGES)[state]
    return _(text), tone


def work_badge(row: SubmissionStatusRow, now: int) -> Badge:
    """Return the badge of a student's work at `now` (Unix ms)."""
    if row.is_selection_unreadable:  # The student cannot tell yet whether they are really exempt.
        return _("Selected students"), ""
    status = row.status_at(now)
    if status.state is WorkState.UNREADABLE and status.facts.released is GradeResult.AWAITS_KEY:
        return _("Grade not available yet"), ""
    if status.state is WorkState.NOT_REQUIRED and status.facts.is_voluntary:
        return state_badge(WorkState.NOT_SUBMITTED, row.kind)  # Ungraded does not mean unwanted.
    return state_badge(status.state, row.kind)


def countdown_badge(row: SubmissionStatusRow, now: int, zone: str) -> Badge:
    """Return `work_badge`, but with the time left for work that is open and not yet due."""
    text, tone = work_badge(row, now)
    if row.status_at(now).state is WorkState.NOT_SUBMITTED:
        text = format_unsubmitted(row.due, zone, now, row.kind)
    return text[:1].upper() + text[1:], tone


def to_do_badge(row: SubmissionStatusRow, now: int, zone: str) -> Badge | None:
    """Return the badge of an entry on the To do list, or None if its due date says everything."""
    match row.status_at(now).state:
        case WorkState.NOT_SUBMITTED:
            return None
        case WorkState.NOT_OPEN:
            return format_availability(row.availability, now, zone), ""
        case WorkState.GRADED:  # The only graded work on the list is that with a zero for missing work.
            return _("Graded 0, still open"), "warning"
    return work_badge(row, now)
