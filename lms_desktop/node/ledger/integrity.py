"""Verifies the hash chain of the stored log, to detect disk corruption and tampering."""

from typing import Final

from lms_desktop.node.ledger.erasure import ErasableLog
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.trust.envelope import ZERO_HASH, entry_head

STARTUP_CHECK_ENTRIES: Final = 1000
_BATCH_ENTRIES: Final = 256
_BATCH_BYTES: Final = 1 << 20


def first_corrupt_index(log: ErasableLog, first: int, last: int) -> int | None:
    """Return the first index in [first, last] that is missing or breaks the hash chain, if any."""
    index = first
    head = ZERO_HASH if first == 1 else log.head_at(first - 1)
    while index <= last:
        entries = log.entries(index, min(last, index + _BATCH_ENTRIES - 1) + 1, _BATCH_BYTES)
        if not entries:
            return index
        for entry in entries:
            head = entry_head(head, entry.index, entry.term, entry.type, entry.timestamp, entry.payload)
            if entry.index != index or head != entry.head:
                return index
            index += 1
    return None


def verify_log_tail(log: LogStorage, ledger: Ledger, last: int) -> str | None:
    """Verify the newest entries up to index `last`, and halt the ledger if one is corrupt.

    Runs at start-up, before anything is applied. Segments are not read, because they are repaired while the
    node runs.

    Returns:
        An error message for the administrator, or None if the log is intact.
    """
    base = log.base.index
    corrupt_index = first_corrupt_index(log, max(base, last - STARTUP_CHECK_ENTRIES) + 1, last)
    if (
        corrupt_index is None
        and ledger.applied >= max(base, 1)
        and log.head_at(ledger.applied) != ledger.head
    ):
        corrupt_index = ledger.applied
    if corrupt_index is None:
        return None
    return ledger.halt_on_corruption(corrupt_index)
