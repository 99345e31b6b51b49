"""Keeps a command from overtaking the tentative commands that its author had seen when writing it.

A client session orders only its own commands. Drafts and uploads have sessions of their own, and every
sign-in starts another, so an edit could otherwise commit before the item that it edits. This is the
"writes follow reads" guarantee of Terry et al., "Session Guarantees for Weakly Consistent Replicated Data"
(1994).

An upload can take long, or stall on a full disk, so only the commands that name it wait for it.
"""

from collections.abc import Callable

from lms_desktop.node.ledger.client_sessions import CommandKey
from lms_desktop.node.outbox.outbox_db import Item
from lms_desktop.school.rules import has_trait
from lms_desktop.school.schema import Trait, derive_record_id
from lms_desktop.wire import encode


class CausalOrder:
    """The dependencies between one outbox's commands. They always point to earlier ones, so have no cycles.

    Args:
        can_commit: Returns whether a command still lacks an outcome, and is worth waiting for.
    """

    def __init__(self, can_commit: Callable[[CommandKey], bool]) -> None:
        self._can_commit = can_commit
        self._last_seen: dict[tuple[int, bytes], Item] = {}  # by author and client session; no uploads
        self._seen_uploads: dict[CommandKey, Item] = {}
        self._dependencies: dict[CommandKey, list[CommandKey]] = {}

    def mark_seen(self, item: Item) -> None:
        """Note that later commands of an item's author may build on it. Call it in the order of writing."""
        if item.manifest is None:
            self._last_seen[item.key[:2]] = item
        else:
            self._seen_uploads[item.key] = item

    def queue_time(self, author: int, now_ms: int) -> int:
        """Return a new item's `queued_ms`, which restores this order after a restart, whatever the clock."""
        return max([now_ms, *(item.queued_ms + 1 for item in self._seen_by(author))])

    def add(self, item: Item) -> None:
        """Record what a new item has to wait for. A submission waits for nothing."""
        envelope = item.envelope
        dependencies = [
            earlier.key
            for earlier in self._seen_by(envelope.author)
            if earlier.envelope.client_session != envelope.client_session
            and (earlier.key not in self._seen_uploads or _names(item, earlier))
        ]
        if dependencies and not has_trait(envelope.kind, Trait.RECEIPT):
            self._dependencies[item.key] = dependencies

    def blocks(self, item: Item) -> bool:
        """Return whether an item must not be proposed yet."""
        return any(map(self._can_commit, self._dependencies.get(item.key, ())))

    def remove(self, key: CommandKey) -> None:
        """Forget a command that is no longer being delivered."""
        self._dependencies.pop(key, None)
        self._seen_uploads.pop(key, None)
        last = self._last_seen.get(key[:2])
        if last is not None and last.key == key:
            del self._last_seen[key[:2]]

    def _seen_by(self, author: int) -> list[Item]:
        seen = (*self._last_seen.values(), *self._seen_uploads.values())
        return [item for item in seen if item.envelope.author == author]


def _names(item: Item, earlier: Item) -> bool:
    """Return whether any field of a command is the ID of the record that `earlier` creates.

    The encoding is canonical, so none is missed. A chance match would only delay the command.
    """
    return encode(derive_record_id(*earlier.key)) in item.envelope.body
