"""Stops grades from being issued, signed or closed unless this computer and the school agree about them.

They can differ in three ways:

- Changes wait in this computer's outbox. The ledger may still reject them, so a figure that leaves them out
  is out of date, and one that includes them may never come true. Everyone's changes count, because a shared
  computer can hold a colleague's marks or a student's work.
- The school has changes that this computer lacks. Only a quorum can rule that out.
- A repair lost changes, which are now in Unsent work. Only their author can send or discard them, so her own
  stop her, and other people's are a warning.
"""

import asyncio
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Collection
from typing import Final

from lms_desktop.client.audit.orphans import list_orphans
from lms_desktop.client.batch import catch_up, offline_error
from lms_desktop.client.connection.link import reads_committed
from lms_desktop.client.errors import InvalidInputError, NodeRequestError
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
from lms_desktop.school.people.people import PersonRename, get_person_keys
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
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.school.report_cards.term_reports import REPORT_TYPES, IssuedGrade, TermDraft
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
_COMMANDS_BY_KIND: Final = {command.KIND: command for command in _COMMANDS}


@reads_committed
async def require_synced(
    session: Session, course_ids: Collection[int] | None = None, *, needs_quorum: bool = False
) -> None:
    """Return once this computer has every change to these courses' grades that it can know of.

    With a quorum, it gives waiting changes one commit timeout to sync, and then catches up. Load the grades
    after calling it.

    Args:
        course_ids: None stands for the whole school.
        needs_quorum: The caller is about to change the school's records on the strength of the grades.

    Raises:
        InvalidInputError: Some changes still wait, or some of the user's are lost.
        SchoolOfflineError: There is no quorum, and `needs_quorum` is set.
        NodeRequestError: This computer did not catch up in time.
    """
    await _wait_for(session, lambda command: _is_relevant(session, command, course_ids))
    if not await catch_up(session) and needs_quorum:
        raise offline_error()
    if count := (await _count_lost(session, course_ids))[session.person.number]:
        text = ngettext(
            "{n} change of yours that can affect these grades was lost when the school was restored.",
            "{n} changes of yours that can affect these grades were lost when the school was restored.",
            count,
        )
        hint = _("Choose Unsent work in Settings, and send them again or discard them.")
        raise InvalidInputError(text.format(n=count), hint=hint)


async def describe_lost_changes(session: Session, course_ids: Collection[int] | None = None) -> list[str]:
    """Return a warning that names everyone whose lost changes can affect these courses' grades, or none."""
    try:
        author_ids = await _count_lost(session, course_ids)
    except NodeRequestError as error:
        if error.code != "busy":
            raise
        return [_("This computer is still looking for changes that were lost when the school was restored.")]
    names = [row.name for author_id in author_ids for row in await session.query(get_person_keys, author_id)]
    text = _(
        "Changes by {names} that can affect these grades were lost when the school was restored. They count "
        "once their authors send them again from Unsent work."
    )
    return [text.format(names=", ".join(sorted(names)))] if names else []


async def _count_lost(session: Session, course_ids: Collection[int] | None) -> Counter[int]:
    """Count the lost changes that can affect these courses' grades, by author."""
    counts: Counter[int] = Counter()
    for orphan in await list_orphans(session):
        if orphan.details is None:
            continue
        course_id = orphan.details.course
        if course_id and course_ids is not None and course_id not in course_ids:
            continue
        command = _decode_command(Envelope.parse(orphan.details.envelope))
        if command and await _is_relevant(session, command, course_ids):
            counts[orphan.author] += 1
    return counts


@reads_committed
async def require_reports_synced(session: Session, student_ids: Collection[int]) -> None:
    """Like `require_synced`, for what repeats signed cards. Only issued grades can make those out of date."""
    await _wait_for(session, lambda command: _changes_reports(session, command, student_ids))


async def _wait_for(session: Session, is_relevant: Callable[[Command], Awaitable[bool]]) -> None:
    deadline = time.monotonic() + session.link.timeouts.commit_s
    waiting = []
    for item in await _list_unsettled(session):
        command = await _load_command(session, item)
        if command and await is_relevant(command):
            waiting.append(item)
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
    if item.kind not in _COMMANDS_BY_KIND:
        return None
    envelope = await session.link.call(GetEnvelope(*item.key))
    return None if envelope is None else _decode_command(Envelope.parse(envelope))


def _decode_command(envelope: Envelope) -> Command | None:
    command_type = _COMMANDS_BY_KIND.get(envelope.kind)
    return decode(command_type, envelope.body) if command_type else None


async def _changes_reports(session: Session, command: Command, student_ids: Collection[int]) -> bool:
    def is_report(record_type: str, student_id: int | None) -> bool:
        return RECORD_TYPES.get(record_type) in REPORT_TYPES and student_id in student_ids

    if isinstance(command, RecordDelete):
        return any(
            is_report(row.type, row.student) for row in await session.query(get_records, command.items)
        )
    return isinstance(command, RecordSave) and is_report(command.type, command.student)


async def _is_relevant(session: Session, command: Command, course_ids: Collection[int] | None) -> bool:
    if isinstance(command, RecordSave) and not _is_relevant_record(command):
        return False
    if isinstance(command, RecordShare):
        rows = await session.query(get_records, tuple({key.item for key in command.keys}))
        if all(row.type == ReportCard.TYPE for row in rows):
            return False  # A record that the ledger lacks has a save of its own, which counts instead.
    if isinstance(command, DraftSave) and not await session.query(get_assignment, command.replaces or 0):
        return False  # Only unpublishing an assignment changes totals.
    return course_ids is None or await _find_course(session, command) in (None, *course_ids)


def _is_relevant_record(command: RecordSave) -> bool:
    record_type = RECORD_TYPES.get(command.type)
    if record_type is None or issubclass(record_type, TermDraft | IssuedGrade):
        return False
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
