"""Sends the user's rejected messages, posts, grades and other changes again, and reads rejected content.

A copy's ID is derived from the original's, so nothing is sent twice, even from two computers. A grade is
saved as a draft, and only on top of the version that its author had seen.
"""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from lms_desktop.client.audit.rejections import clear_notice, has_course_content
from lms_desktop.client.errors import CannotDecryptError, CommandRejectedError, InvalidInputError
from lms_desktop.client.recovery import held_changes, restorer
from lms_desktop.client.recovery.lost_changes import LostChange, check_command, decrypt_change
from lms_desktop.client.recovery.restorer import NotRestorableError
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.i18n import _
from lms_desktop.protocol.local import GetCommand
from lms_desktop.school.audit.audit import list_last_erasures
from lms_desktop.school.audit.held_changes import Review, is_grading_or_attendance
from lms_desktop.school.audit.rejections import RejectionRow
from lms_desktop.school.courses.assignments import AssignmentArchive, AssignmentClose
from lms_desktop.school.discussions.posts import TopicPost
from lms_desktop.school.grading.grades import GradeCorrect, GradeDraft
from lms_desktop.school.messages.threads import StaffThreadCreate, ThreadCreate, ThreadPost, get_thread
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.records import RecordSave
from lms_desktop.school.recovery.orphans import replacement_client_session
from lms_desktop.school.schema import Command, derive_record_id
from lms_desktop.trust.envelope import Envelope
from lms_desktop.wire import InvalidDataError

_MESSAGE_KINDS: Final = (ThreadCreate.KIND, StaffThreadCreate.KIND, ThreadPost.KIND, TopicPost.KIND)
_FINAL_OUTCOMES: Final = (Outcome.BAD_SIGNATURE, Outcome.AUTHOR_INACTIVE, Outcome.WRITTEN_BEFORE_ERASURE)


def can_resend(row: RejectionRow) -> bool:
    """Return whether to offer Send again. It must bypass neither an instructor's review nor an erasure."""
    is_supported = row.kind in _MESSAGE_KINDS or is_grading_or_attendance(row.kind, row.record_type)
    is_supported = is_supported or row.code == Outcome.ASSIGNMENT_CHANGED
    return is_supported and row.review == Review.NOT_HELD and row.code not in _FINAL_OUTCOMES


async def resend_rejected(session: Session, rows: Sequence[RejectionRow]) -> None:
    """Send a copy of each of a notice's commands (newest first in `rows`), and then clear the notice.

    Raises:
        ClientError: Some could not be sent, so the notice stays. A repetition skips those that were.
    """
    await session.wait_for_keys()
    await session.decryptor.require_current_app()
    loaded = [await _load(session, row) for row in reversed(rows)]
    positions = {row.rejection: row.position for row in rows}
    earlier: list[int] = []
    errors = []
    for change in held_changes.in_editing_order([each for each in loaded if each is not None]):
        try:
            await _resend(session, change, positions[change.command_id.reference], earlier)
        except (NotRestorableError, CommandRejectedError, CannotDecryptError, InvalidInputError) as error:
            errors.append(error.message)
        earlier.append(change.command_id.reference)
    if errors:
        hint = _("Not sent: {count} of {total}.").format(count=len(errors), total=len(rows))
        raise NotRestorableError(" ".join(dict.fromkeys(errors)), hint=hint)
    if None in loaded:
        raise NotRestorableError(_("Part of this has been erased, and was not sent."))
    await clear_notice(session, rows[0].rejection)


async def load_rejected_content(session: Session, rows: Sequence[RejectionRow]) -> list[LostChange]:
    """Return the course content among a notice's commands, oldest first.

    Raises:
        NodeRequestError: A guest computer could not download a log entry.
    """
    await session.wait_for_keys()
    loaded = [await _load(session, row) for row in reversed(rows) if has_course_content(row)]
    return [change for change in loaded if change is not None]


async def _load(session: Session, row: RejectionRow) -> LostChange | None:
    """Return the decrypted command, or None if it has been erased."""
    raw = await session.link.call(GetCommand(row.position))
    try:
        envelope = Envelope.parse(raw or b"")
    except InvalidDataError:
        return None
    change = held_changes.parse_logged_change(envelope, row.course, row.timestamp)
    if isinstance(change.command, ThreadPost):
        for thread in await session.query(get_thread, change.command.question):
            change.course = thread.course
            change.details = replace(change.details, assignment=thread.assignment)
    change.plaintext = await decrypt_change(session, change, [])
    change.manual_reason = check_command(session, change, envelope)
    return change


async def _resend(session: Session, change: LostChange, position: int, earlier: Sequence[int]) -> None:
    command_id = await restorer.replacement_id(session, change)
    if command_id.seq:  # It was sent already. If that copy was rejected, it has a notice of its own.
        return
    if change.manual_reason:
        raise NotRestorableError(change.manual_reason)
    if change.command.KIND in _MESSAGE_KINDS:
        copy = await restorer.rebuild_change(session, change, command_id)
    elif isinstance(change.command, AssignmentArchive | AssignmentClose):
        copy = replace(change.command, seen=None)  # The notice has told her that the assignment changed.
    else:
        copy = await _copy_grading(session, change, command_id, earlier)
    # This check follows the encryption, so that nodes reject the copy if an erasure comes any later.
    student = getattr(copy, "student", None) or command_id.author
    if isinstance(copy, ThreadPost):
        student = (await session.query(get_thread, copy.question))[0].student
    (erasure,) = await session.query(list_last_erasures, (student,))
    if erasure.mark > position:
        raise NotRestorableError(_("This student's data has been erased."))
    await restorer.validate_change(session, command_id, copy)
    await restorer.commit_change(session, command_id, copy)


async def _copy_grading(
    session: Session, change: LostChange, command_id: CommandRef, earlier: Sequence[int]
) -> Command:
    """Copy a change that replaces only what its author had seen, or the copies of her `earlier` edits."""
    command = change.command
    assert isinstance(command, GradeDraft | GradeCorrect | RecordSave)
    copies = {
        derive_record_id(command_id.author, replacement_client_session(each), 0)
        for each in (*change.seen_versions, *earlier)
    }
    comparison = await held_changes.compare_change(session, change)
    restorer.require_seen(change, comparison.versions, copies)
    if comparison.note:
        raise NotRestorableError(_("Its feedback files were not kept. Enter this grade again."))
    copy = await held_changes.build_copy(session, change, comparison.versions, command_id)
    return replace(copy, edited_at=command.edited_at)  # A later edit that has yet to sync must still win.
