"""Stops grades from being issued, signed or closed while changes to them wait in this computer's outbox.

The ledger does not have those changes yet, and may still reject them. A figure that leaves them out is known
to be out of date, and one that includes them may never come true. Everyone's changes count, because a shared
computer can hold a colleague's marks or a student's work.
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection
from typing import Final

from lms_desktop.client.connection.link import reads_committed
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.protocol.local import GetEnvelope, ListOutbox, OutboxItem
from lms_desktop.school.audit.decisions import DecisionUndo
from lms_desktop.school.audit.held_changes import HeldChangesDecide
from lms_desktop.school.cohorts.cohorts import CohortDelete, CohortLink, CohortSave
from lms_desktop.school.cohorts.membership_dates import MembershipCorrect
from lms_desktop.school.courses.assignments import (
    AssignmentArchive,
    AssignmentClose,
    AssignmentEdit,
    AssignmentPublish,
    get_assignment,
)
from lms_desktop.school.courses.courses import CourseEnrol, CourseUnenrol
from lms_desktop.school.courses.drafts import DraftSave
from lms_desktop.school.courses.overrides import Override
from lms_desktop.school.discussions.posts import TopicPost
from lms_desktop.school.gradebook.calendar import CalendarSave, CourseSetYears
from lms_desktop.school.gradebook.terms import TermsSave
from lms_desktop.school.grading.grades import GradeCorrect, GradeDraft, GradeRelease
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.paper.placements import PileDelete, PileEdit
from lms_desktop.school.people.people import PersonRename
from lms_desktop.school.quizzes.quizzes import QuizItemWithdraw
from lms_desktop.school.records import (
    RECORD_TYPES,
    OwnRecordSave,
    RecordDelete,
    RecordSave,
    RecordShare,
    get_records,
)
from lms_desktop.school.report_cards.card_style import CardStyleSet
from lms_desktop.school.report_cards.term_reports import REPORT_TYPES, IssuedGrade, TermDraft, TermReport
from lms_desktop.school.schema import Command
from lms_desktop.school.submissions.partners import PartnerDecide
from lms_desktop.school.submissions.receipt_verification import ReceiptClaim
from lms_desktop.school.submissions.submissions import Submission, SubmissionAccept, SubmissionWithdraw
from lms_desktop.trust.envelope import Envelope
from lms_desktop.wire import decode

_POLL_INTERVAL_S: Final = 0.2
_RECORD_AREAS: Final = Changes.GRADES | Changes.ATTENDANCE | Changes.PAPER
_COMMANDS: Final[tuple[type[Command], ...]] = (
    AssignmentArchive,
    AssignmentClose,
    AssignmentEdit,
    AssignmentPublish,
    CalendarSave,
    CardStyleSet,
    CohortDelete,
    CohortLink,
    CohortSave,
    CourseEnrol,
    CourseSetYears,
    CourseUnenrol,
    DecisionUndo,
    DraftSave,
    GradeCorrect,
    GradeDraft,
    GradeRelease,
    HeldChangesDecide,
    MembershipCorrect,
    Override,
    OwnRecordSave,
    PartnerDecide,
    PersonRename,
    PileDelete,
    PileEdit,
    QuizItemWithdraw,
    ReceiptClaim,
    RecordDelete,
    RecordSave,
    RecordShare,
    Submission,
    SubmissionAccept,
    SubmissionWithdraw,
    TermsSave,
    TopicPost,
)
"""The commands that can change a figure or a person's name on a card, or the list of unresolved work."""


@reads_committed
async def require_synced(
    session: Session, course_ids: Collection[int] | None = None, *, issued_term_id: int | None = None
) -> None:
    """Return once no change that can affect these courses' grades waits on this computer.

    With a quorum, it gives them one commit timeout to sync. Load the grades after calling it.

    Args:
        course_ids: None stands for the whole school.
        issued_term_id: The term whose grades are being issued. The user's own waiting reports for it do
            not count, because her sheet shows them.

    Raises:
        InvalidInputError: Some still wait.
    """
    await _wait_for(session, lambda item: _is_relevant(session, item, course_ids, issued_term_id))


@reads_committed
async def require_reports_synced(session: Session, student_ids: Collection[int]) -> None:
    """Like `require_synced`, for what repeats signed cards. Only issued grades can make those out of date."""
    await _wait_for(session, lambda item: _changes_reports(session, item, student_ids))


async def _wait_for(session: Session, is_relevant: Callable[[OutboxItem], Awaitable[bool]]) -> None:
    deadline = time.monotonic() + session.link.timeouts.commit_s
    waiting = [item for item in await _list_unsettled(session) if await is_relevant(item)]
    while waiting:
        if time.monotonic() > deadline or not (await session.status()).quorum:
            raise _waiting_error(session, waiting)
        await asyncio.sleep(_POLL_INTERVAL_S)
        unsettled = {item.key for item in await _list_unsettled(session)}
        waiting = [item for item in waiting if item.key in unsettled]


async def _list_unsettled(session: Session) -> list[OutboxItem]:
    return [item for item in await session.link.call(ListOutbox(None)) if not item.state.is_settled]


async def _load_command(session: Session, item: OutboxItem) -> Command | None:
    """Return an item's command, or None if it is not among `_COMMANDS` or has just synced."""
    command_type = next((each for each in _COMMANDS if item.kind == each.KIND), None)
    if command_type is None:
        return None
    envelope = await session.link.call(GetEnvelope(*item.key))
    return None if envelope is None else decode(command_type, Envelope.parse(envelope).body)


async def _changes_reports(session: Session, item: OutboxItem, student_ids: Collection[int]) -> bool:
    def is_report(record_type: str, student_id: int | None) -> bool:
        return RECORD_TYPES.get(record_type) in REPORT_TYPES and student_id in student_ids

    command = await _load_command(session, item)
    if isinstance(command, RecordDelete):
        return any(
            is_report(row.type, row.student) for row in await session.query(get_records, command.items)
        )
    return isinstance(command, RecordSave) and is_report(command.type, command.student)


async def _is_relevant(
    session: Session, item: OutboxItem, course_ids: Collection[int] | None, issued_term_id: int | None
) -> bool:
    command = await _load_command(session, item)
    if command is None:
        return False
    own_term_id = issued_term_id if item.author == session.person.number else None
    if isinstance(command, RecordSave) and not _is_relevant_record(command, own_term_id):
        return False
    if isinstance(command, DraftSave) and not await session.query(get_assignment, command.replaces or 0):
        return False  # Only unpublishing an assignment changes totals.
    return course_ids is None or await _find_course(session, command) in (None, *course_ids)


def _is_relevant_record(command: RecordSave, issued_term_id: int | None) -> bool:
    record_type = RECORD_TYPES.get(command.type)
    if record_type is None or issubclass(record_type, TermDraft | IssuedGrade):
        return False
    if issubclass(record_type, TermReport):
        return command.slot != issued_term_id
    return bool(record_type.POLICY.changes & _RECORD_AREAS)


async def _find_course(session: Session, command: Command) -> int | None:
    """Return the ID of a command's course, or None if it could concern any."""
    course_id: int | None = getattr(command, "course", None)
    assignment_id = getattr(command, "assignment", None)
    if course_id or not assignment_id:
        return course_id
    rows = await session.query(get_assignment, assignment_id)
    return rows[0].course if rows else None


def _waiting_error(session: Session, waiting: Collection[OutboxItem]) -> InvalidInputError:
    labels = dict.fromkeys(
        item.label if item.author == session.person.number else _("another user's work") for item in waiting
    )
    text = ngettext(
        "{n} change that can affect these grades is waiting to sync: {names}.",
        "{n} changes that can affect these grades are waiting to sync: {names}.",
        len(waiting),
    )
    return InvalidInputError(
        text.format(n=len(waiting), names=summarize_names(list(labels))),
        hint=_("Switch on the other computers, and try again once this one has synced."),
    )
