"""Lets users read their own edits while those wait in the outbox.

The edits are applied by the ordinary rules inside a savepoint, the query runs, and the savepoint is rolled
back. Nothing tentative is therefore stored, replicated, signed or shown to anyone else. These are the
tentative writes of Terry et al., "Managing Update Conflicts in Bayou" (1995).

SQLite has one writer, so this runs on the event loop. Its cost depends on the number of waiting edits, and
not on the size of the ledger. While there is a leader, a query first gives new edits a moment to commit,
which normally leaves nothing to apply.
"""

import asyncio
import contextlib
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.ledger.client_sessions import CommandKey
from lms_desktop.node.outbox.causal_order import CausalOrder
from lms_desktop.node.outbox.outbox import Outbox
from lms_desktop.node.outbox.outbox_db import Item
from lms_desktop.protocol.local import Changed, ItemState
from lms_desktop.school.changes import ChangeScope, ChangeSet
from lms_desktop.school.queries import Query, Row
from lms_desktop.school.tentative import FIRST_TENTATIVE_INDEX

COMMIT_WAIT_S: Final = 0.25
COMMIT_WAIT_PER_EDIT_S: Final = 0.001


@dataclass(frozen=True, slots=True)
class _ShownEdit:
    """What an edit changed, and the cluster time (Unix ms) that keeps its rows the same in every query."""

    scope: ChangeScope
    timestamp: int


class TentativeReads:
    """Runs queries on the ledger plus one author's waiting edits, and tells apps when those change."""

    def __init__(
        self, host: RaftHost, outbox: Outbox, order: CausalOrder, publish: Callable[[Changed], None]
    ) -> None:
        self._host = host
        self._outbox = outbox
        self._order = order
        self._publish = publish
        self._shown: dict[CommandKey, _ShownEdit] = {}
        self._settled = asyncio.Event()
        self._lock = asyncio.Lock()
        self._next_read_at = 0.0
        self._closed = False
        host.on_role_change(self._on_leader_change)

    def close(self) -> None:
        """Stop using the ledger's database."""
        self._closed = True

    async def read(self, author: int, query: Query, arguments: bytes) -> Sequence[Row] | None:
        """Return a query's rows as `author` sees them, or None if none of their edits is waiting.

        Raises:
            WireError: The encoded arguments do not match the query's signature.
        """
        await self._wait_for_new_edits(author)
        if not self._list_edits(author):
            return None
        async with self._lock:
            await asyncio.sleep(self._next_read_at - time.monotonic())
            if self._closed:
                return None
            started_at = time.monotonic()
            with self._apply_edits(author):
                rows = query.run(self._host.ledger.db, *query.decode_arguments(arguments))
            if self._host.leader is not None:  # Leave at least half of the event loop's time to Raft.
                elapsed_s = time.monotonic() - started_at
                self._next_read_at = time.monotonic() + elapsed_s
            return rows

    def on_item_changed(self, item: Item) -> None:
        """Make apps reload when an edit starts to wait for a quorum, or turns out to have no effect."""
        if item.is_pending and item.can_be_tentative:
            asyncio.get_running_loop().call_soon(self._show_if_offline, item)
            return
        self._settled.set()
        shown = self._shown.pop(item.key, None)
        if shown is not None and item.state is not ItemState.ACCEPTED:
            self._announce([shown.scope])

    def _on_leader_change(self) -> None:
        for item in self._outbox.items.values():
            if item.is_pending:
                self.on_item_changed(item)

    def _show_if_offline(self, item: Item) -> None:
        is_new = item.is_pending and item.key not in self._shown
        if is_new and self._host.leader is None and not self._closed:
            with self._apply_edits(item.envelope.author):
                pass  # Only the rules know what an edit changes.

    def _list_edits(self, author: int) -> list[Item]:
        return [
            item
            for item in self._outbox.items.values()
            if item.envelope.author == author and item.is_pending and item.can_be_tentative
        ]

    async def _wait_for_new_edits(self, author: int) -> None:
        new = [item for item in self._list_edits(author) if item.key not in self._shown]
        if not new or self._host.leader is None:
            return
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(COMMIT_WAIT_S + COMMIT_WAIT_PER_EDIT_S * len(new)):
                while any(item.is_pending for item in new):
                    self._settled.clear()
                    await self._settled.wait()

    @contextlib.contextmanager
    def _apply_edits(self, author: int) -> Iterator[None]:
        """Apply an author's edits for the length of the block, which must not await."""
        ledger = self._host.ledger
        now = self._host.cluster_time_ms()
        new_scopes = []
        with self._host.storage.discarding_writes():
            for index, item in enumerate(self._list_edits(author), FIRST_TENTATIVE_INDEX):
                shown = self._shown.get(item.key)
                result = ledger.apply_tentatively(index, item.envelope, shown.timestamp if shown else now)
                if shown is None:
                    scope = ChangeScope(int(result.changes), *result.scope)
                    self._shown[item.key] = _ShownEdit(scope, now)
                    self._order.mark_seen(item)
                    new_scopes.append(scope)
            self._announce(new_scopes)
            yield

    def _announce(self, scopes: Sequence[ChangeScope]) -> None:
        changes = ChangeSet(scopes)
        if changes:
            self._publish(Changed(int(changes.areas), self._host.ledger.applied, tuple(changes.scopes)))
