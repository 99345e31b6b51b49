"""Builds outbox items and stores them without a running node."""

from collections.abc import Sequence
from pathlib import Path

from lms_desktop.node.outbox.outbox import Outbox
from lms_desktop.node.outbox.outbox_db import Item
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.wire import encode
from tests.node.log_builder import Author, LogBuilder

PENDING, DURABLE, REJECTED = (ItemState.SAVED, None), (ItemState.DURABLE, 0), (ItemState.REJECTED, 7)
StateAndCode = tuple[ItemState, int | None]
CLUSTER = bytes(32)
KEY = SigningKey(bytes(range(32)))
CLIENT_SESSION = bytes(16)


async def fill_outbox(
    folder: Path, school: LogBuilder, items: Sequence[tuple[Author, int, Command, StateAndCode]]
) -> None:
    outbox = Outbox.open(folder)
    for author, seq, command, (state, code) in items:
        envelope = school.sign(author, command, seq=seq)
        item = Item(envelope, None, "it", 5, state=state, code=code)
        if code is not None:
            item.index = item.timestamp = item.finished_ms = 9
        await outbox.save(item, lambda: True)
        await outbox.save_receipt(item.key, b"of before", durable=True)
    await outbox.close()


def item(
    seq: int, *, size: int = 10, client_session: bytes = CLIENT_SESSION, kind: int = 1, author: int = 5
) -> Item:
    envelope = Envelope(author, client_session, seq, kind, encode((bytes(size),))).sign(CLUSTER, KEY)
    return Item(envelope, None, f"item {seq}", 1_000 + seq)


def always_valid() -> bool:
    return True
