"""The storage that receipts need. The outbox provides it, because it survives a rebuild of the ledger."""

import asyncio
from collections.abc import Callable
from typing import Protocol

from lms_desktop.node.ledger.client_sessions import CommandKey


class ReceiptStore(Protocol):
    """This machine's receipts. See `Outbox` for the meaning of each member."""

    trace: Callable[[str], None]

    def save_receipt(self, key: CommandKey, receipt: bytes, *, durable: bool) -> asyncio.Future[None]: ...

    async def receipt(self, key: CommandKey) -> tuple[bytes, bool] | None: ...

    async def all_earlier_receipts(self) -> list[bytes]: ...
