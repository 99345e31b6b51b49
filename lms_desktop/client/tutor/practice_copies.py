"""Keeps a copy of each unsent practice result that survives a key reset.

A result waits as a local autosave, which only the student's current key opens. Its copy is a finished command
that saves just that result. It is encrypted for the course staff too, so after a reset the student's app can
sign it with the new key without opening it, and staff restore access to it as to any earlier record.

A copy is sent only if one of the student's earlier keys signed it, because a classmate may be able to write
to the folder. Sending a result twice changes nothing.
"""

import asyncio
import contextlib
import hashlib
import logging
import secrets
from collections.abc import Iterable
from pathlib import Path

from lms_desktop.client.errors import ClientError, CommandRejectedError
from lms_desktop.client.records import prepare_save
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.school import limits
from lms_desktop.school.people.people import list_signing_keys_of
from lms_desktop.school.quizzes.practice_results import PracticeResults
from lms_desktop.school.records import OwnRecordSave, RecordAddress, record_label
from lms_desktop.system import filesystem
from lms_desktop.trust.envelope import Envelope
from lms_desktop.wire import InvalidDataError, decode

log = logging.getLogger(__name__)


class _PracticeCopyWriter:
    """Holds the latest write. Each waits for the one before, so that a second try replaces the first."""

    latest: asyncio.Task[None] | None = None


def keep_copy_soon(session: Session, course_id: int, batches: list[PracticeResults], name: str) -> None:
    """Write the copies in the background, in place of any with the same name."""
    if session.pinned_device is None:  # A reset unpairs a device at home, so it could not send them.
        writer = session.feature_state(_PracticeCopyWriter)
        writer.latest = asyncio.ensure_future(_write(session, course_id, batches, name, writer.latest))


async def _write(
    session: Session,
    course_id: int,
    batches: list[PracticeResults],
    name: str,
    previous: asyncio.Task[None] | None,
) -> None:
    if previous is not None:
        await asyncio.wait({previous})
    stem = hashlib.sha256(name.encode()).hexdigest()[:32]
    try:
        for number, batch in enumerate(batches):
            address = RecordAddress(course_id, 0, session.person.number, secrets.randbelow(limits.MAX_NUMBER))
            build = await prepare_save(session, batch, address, None, release=False)
            command_id = session.new_command_id()
            envelope = session.sign(session.keys, command_id, build(command_id))
            await asyncio.to_thread(_store, _folder(session) / f"{stem}-{number}.copy", envelope.raw)
    except (ClientError, OSError) as error:  # The autosave has the result, and reports a full disk.
        log.warning("could not keep a copy of a practice result: %s", error)


def _store(path: Path, data: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    filesystem.write_atomically(path, data)


def _folder(session: Session) -> Path:
    return session.user_data / "practice" / session.cluster_id.hex()[:16] / str(session.person.number)


async def list_copies(session: Session) -> list[Path]:
    """Wait for the writes in progress, and return the student's copies on this computer."""
    if (latest := session.feature_state(_PracticeCopyWriter).latest) is not None:
        await asyncio.wait({latest})
    return await asyncio.to_thread(lambda: sorted(_folder(session).glob("*.copy")))


async def send_copies_of_earlier_keys(session: Session, paths: Iterable[Path]) -> None:
    """Queue those of the copies that were made under a key that has been replaced.

    Raises:
        ClientError: The node did not take one. A repetition sends none twice, because each keeps its ID.
    """
    student_id = session.person.number
    keys = await session.query(list_signing_keys_of, (student_id,))
    earlier = [row.signing for row in keys if row.signing != session.keys.signing.public]
    for path in paths if earlier else ():
        with contextlib.suppress(OSError, InvalidDataError, CommandRejectedError):
            envelope = Envelope.parse(await asyncio.to_thread(path.read_bytes))
            is_signed = any(envelope.verify(session.cluster_id, key) for key in earlier)
            command = decode(OwnRecordSave, envelope.body)
            if is_signed and envelope.author == student_id and _is_plain_result(envelope, command):
                command_id = CommandRef(student_id, envelope.client_session, envelope.seq)
                await session.send(command, label=record_label(command.type), command_id=command_id)


def _is_plain_result(envelope: Envelope, command: OwnRecordSave) -> bool:
    """Return whether a copy does no more than `_write` would have made it do.

    A thief with the old key must not get the new one to sign anything else. Declared files would use up the
    student's quota, and a later sequence number could take the ID of the student's next command.
    """
    plain = OwnRecordSave(
        PracticeResults.TYPE, command.course, None, envelope.author, command.slot, None, command.content
    )
    return envelope.seq == 0 and command == plain


async def delete_copies(paths: Iterable[Path]) -> None:
    """Delete copies, ignoring errors."""
    for path in paths:
        with contextlib.suppress(OSError):
            await asyncio.to_thread(filesystem.remove, path, missing_ok=True)
