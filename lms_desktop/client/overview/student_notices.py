"""What a student is told is new, in the app's notifications and on the web page's To do screen."""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from lms_desktop.client.submissions.unread_assignments import UnreadAssignment
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school.courses.materials import MaterialRow
from lms_desktop.school.messages.threads import ReplyRow
from lms_desktop.school.submissions.partners import PartnerWithdrawalRow
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow

TO_DO_HEADING: Final = N_("To do")
NEW_WORK: Final = N_("New")
CHANGED_WORK: Final = N_("Updated")
REPORT_CARD_READY: Final = N_("Your report card is ready")
REGRADE_ANSWERED: Final = N_("Your regrade request was answered: “{title}”")


class WorkNews(Enum):
    """Why a student is told about an assignment."""

    NEW = auto()
    CHANGED = auto()
    RETURNED = auto()
    WITHDRAWN = auto()
    """Her partner has unsubmitted it."""


@dataclass(frozen=True, slots=True)
class WorkNotice:
    """The one notice about an assignment. `detail` gives her new due date and all else that has changed."""

    news: WorkNews
    status: SubmissionStatusRow
    heading: str
    timestamp_ms: int
    detail: str = ""


def list_work_notices(
    unread: Sequence[UnreadAssignment],
    outstanding: Sequence[SubmissionStatusRow],
    withdrawals: Sequence[PartnerWithdrawalRow],
    zone: str,
) -> list[WorkNotice]:
    """Return a notice for each assignment that must be submitted again, has changed, or is new and owed."""
    details = {each.status.assignment: each.describe(zone) for each in unread}
    withdrawn = {row.assignment: row.withdrawn for row in withdrawals}
    notices: dict[int, WorkNotice] = {}
    for status in outstanding:
        if status.needs_resubmission:
            news = WorkNews.RETURNED
            template = _("Resubmission requested: “{title}”")
            timestamp = status.released_at or 0
        elif status.assignment in withdrawn:
            news = WorkNews.WITHDRAWN
            template = _("Your partner unsubmitted “{title}”")
            timestamp = withdrawn[status.assignment]
        else:
            continue
        heading = template.format(title=status.title)
        detail = details.get(status.assignment, "")
        notices[status.assignment] = WorkNotice(news, status, heading, timestamp, detail)
    owed = {status.assignment for status in outstanding}
    for each in unread:
        assignment_id = each.status.assignment
        if assignment_id in owed or not each.is_new:
            news = WorkNews.NEW if each.is_new else WorkNews.CHANGED
            notice = WorkNotice(news, each.status, each.heading, each.timestamp_ms, details[assignment_id])
            notices.setdefault(assignment_id, notice)
    return list(notices.values())


def describe_material(row: MaterialRow) -> str:
    template = _("New material: “{title}”") if row.read is None else _("Updated material: “{title}”")
    return template.format(title=row.content.title)


def describe_private_reply(reply: ReplyRow) -> str:
    template = _("{name} sent you a message") if reply.starts_thread else _("{name} replied")
    return template.format(name=reply.name)


def count_new_items(count: int) -> str:
    return ngettext("{n} new item", "{n} new items", count).format(n=count)
