"""Finds the attempts whose start a disaster recovery lost.

The command that starts an attempt holds the key of its autosaves. The student's app therefore keeps a copy in
the latest-value store, so that the answers stay readable if the log loses that command.
"""

import contextlib
from typing import Annotated, Final

from lms_desktop.client.autosaves.latest_values import ValueWriter, put_value, read_values
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.keys.encryption import encrypt_item
from lms_desktop.client.quizzes.autosaves import RETENTION_S
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.school.encrypted_items import EncryptedItem
from lms_desktop.school.machines.lifecycle import list_epochs
from lms_desktop.school.quizzes.quizzes import AttemptRow, AttemptSecret, QuizRow, list_attempt_secrets
from lms_desktop.school.schema import Timestamp, derive_record_id, length_range
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES
from lms_desktop.trust.item_encryption import EncryptionContext, decrypt_item, unwrap_item_key
from lms_desktop.wire import InvalidDataError, Number, Record, decode, encode

_TOPIC: Final = "quiz-start"


class _StartCopy(Record):
    """A copy of an attempt's start, with its encrypted key, that is kept outside the log.

    The attempt's ID is derived from its student and `client_session`, which proves whose attempt it is.
    """

    client_session: Annotated[bytes, length_range(CLIENT_SESSION_BYTES, CLIENT_SESSION_BYTES)]
    epoch: Number
    number: Number
    started: Timestamp
    secret: EncryptedItem


def _context(row: AttemptRow) -> EncryptionContext:
    origin = CommandRef(row.student, row.attempt.to_bytes(CLIENT_SESSION_BYTES), 0)
    return origin.context(AttemptSecret.TYPE, row.course, row.assignment)


async def save_start_copy(session: Session, row: AttemptRow, key: bytes, takeover: int) -> None:
    """Store an attempt's key for the student and their staff. Raises like `put_value`."""
    secret = encrypt_item(
        AttemptSecret(key),
        _context(row),
        staff=await session.decryptor.staff_recipient(row.course, row.student),
        student=session.decryptor.own_recipient(),
    )
    starts = await session.query(list_attempt_secrets, row.assignment, row.student)
    client_session = next(start.client_session for start in starts if start.attempt == row.attempt)
    copy = _StartCopy(client_session, len(await session.query(list_epochs)), row.number, row.started, secret)
    writer = ValueWriter(
        session=session,
        topic=_TOPIC,
        subject=row.assignment,
        ttl_s=RETENTION_S,
        slot=row.attempt.to_bytes(8),
        takeover=takeover,
        attempt=row.attempt,
    )
    await session.require_supported(copy)
    await put_value(session, await writer.sign(encode(copy)), wait_s=0)


async def read_start_copies(
    session: Session, quiz: QuizRow, student: int = 0, *, thorough: bool = True
) -> list[tuple[AttemptRow, bytes]]:
    """Return the attempts from earlier epochs that the user can decrypt, with their keys, newest first.

    The ledger may have them too. Their numbers and times are only what the student's app reported.
    """
    epoch = len(await session.query(list_epochs))
    if epoch == 1:
        return []
    starts = []
    for received in await read_values(session, _TOPIC, quiz.assignment, author=student, thorough=thorough):
        with contextlib.suppress(InvalidDataError, CannotDecryptError):
            value = received.value
            copy = decode(_StartCopy, value.ciphertext)
            is_own = value.attempt == derive_record_id(value.author, copy.client_session, 0)
            if is_own and copy.epoch < epoch and copy.number <= quiz.allowed_attempts(value.author):
                row = AttemptRow(
                    quiz.course,
                    quiz.assignment,
                    quiz.settings,
                    value.attempt,
                    value.author,
                    copy.number,
                    copy.started,
                    added_minutes=0,
                    refunded_minutes=0,
                    ended=None,
                    submission=None,
                )
                starts.append((row, await _decrypt_key(session, row, copy.secret)))
    return starts[::-1]


async def _decrypt_key(session: Session, row: AttemptRow, secret: EncryptedItem) -> bytes:
    if row.student == session.person.number and secret.student is not None:
        wrapped = secret.student
        key = session.decryptor.own_key(wrapped.key)
    else:
        wrapped = secret.staff
        key = await session.decryptor.course_key(row.course, wrapped.key, secret.group)
    item_key = unwrap_item_key(wrapped.ciphertext, key, secret.commitment, _context(row))
    return decode(AttemptSecret, decrypt_item(item_key, secret.ciphertext, _context(row))).key
