"""Sends the text of a form at most once, even if the school's confirmation is lost.

As for an upload, the command's ID is stored before anything is sent, and the ledger applies an ID once.
"""

import contextlib
import hashlib
from collections.abc import Awaitable, Callable

from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.protocol.local import GetCommandResult
from lms_desktop.trust.envelope import ClientSessionId
from lms_desktop.web.app import App
from lms_desktop.wire import Hash, Record, WireError, decode, encode


class _SendAttempt(Record):
    """The SHA-256 of the text that a form last tried to send, and the client session of that command."""

    digest: Hash
    client_session: ClientSessionId


async def send_once(
    app: App, autosave: str, text: str, send: Callable[[CommandRef], Awaitable[WriteResult]]
) -> int | None:
    """Call `send` unless the school already has this text from the form, and then delete its autosave.

    Returns:
        The ID of the record, or None if the command waits in the outbox of the gateway's node.

    Raises:
        ClientError: The text was not sent, or it is not known whether it was. Its autosave is kept.
    """
    session = await app.session()
    digest = hashlib.sha256(text.strip().encode(errors="replace")).digest()
    command_id = await _find_earlier_id(app, session, autosave, digest)
    if command_id is not None:
        # The outbox is asked first, so that a command that commits meanwhile is found in the ledger.
        is_waiting = command_id.reference in await session.uncommitted_ids()
        result = await session.link.call(GetCommandResult(command_id.author, command_id.client_session, 0))
        if result is not None and result.code:  # A rejection uses up the ID.
            command_id = None
        elif result is not None or is_waiting:
            await app.save_autosave(autosave, "")
            return None if result is None else command_id.reference
    command_id = command_id or session.new_command_id()
    with contextlib.suppress(FileWriteError):  # A full device still sends.
        await app.save_send_attempt(autosave, encode(_SendAttempt(digest, command_id.client_session)))
    sent = await send(command_id)
    await app.save_autosave(autosave, "")
    return None if sent.is_pending else sent.record_id


async def _find_earlier_id(app: App, session: Session, autosave: str, digest: bytes) -> CommandRef | None:
    try:
        attempt = decode(_SendAttempt, await app.load_send_attempt(autosave))
    except WireError:  # There was none.
        return None
    return CommandRef(session.person.number, attempt.client_session, 0) if attempt.digest == digest else None
