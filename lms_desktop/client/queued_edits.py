"""Remembers edits that wait in the outbox, so that the next one builds on them even after a restart."""

from typing import TypeVar

from lms_desktop.client.errors import as_update_required
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.wire import Record, decode, encode

C = TypeVar("C", bound=Record)


class _QueuedEdit(Record):
    record: int
    content: bytes


async def remember_edit(session: Session, name: str, sent: WriteResult, content: Record) -> None:
    """Keep the content of a write among the local autosaves, unless it has committed."""
    if sent.is_pending:
        await session.local_autosaves.save(f"queued/{name}", _QueuedEdit(sent.record_id, encode(content)))


async def find_queued_edit(session: Session, name: str, kind: type[C]) -> tuple[int, C] | None:
    """Return the record ID and content of the last edit of `name`, if it is still in the outbox."""
    await session.wait_for_keys()
    if queued := await session.local_autosaves.load(f"queued/{name}", _QueuedEdit):
        if queued.record in await session.uncommitted_ids():
            with as_update_required():
                return queued.record, decode(kind, queued.content, limit=len(queued.content))
        await session.local_autosaves.delete(f"queued/{name}")
    return None


async def list_queued_edits(session: Session, prefix: str, kind: type[C]) -> list[C]:
    """Return the content of each edit whose name starts with `prefix` and that is still in the outbox."""
    await session.wait_for_keys()
    edits = []
    for name in await session.local_autosaves.names(f"queued/{prefix}"):
        if queued := await find_queued_edit(session, name.removeprefix("queued/"), kind):
            edits.append(queued[1])
    return edits
