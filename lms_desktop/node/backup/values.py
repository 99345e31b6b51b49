"""The autosaves that go into a backup."""

import shutil
import sqlite3
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from lms_desktop.node.latest_values.retention import is_abandoned, is_erased
from lms_desktop.node.latest_values.store import ValueInfo, read_snapshot
from lms_desktop.protocol.latest_values import MAX_BATCH_BYTES, MAX_BATCH_VALUES, TimedValue
from lms_desktop.school.people.people import list_signing_keys_of
from lms_desktop.trust.latest_value import LatestValue
from lms_desktop.wire import WireError, encode

MAX_MEMORY_BYTES: Final = 128 << 20
MIN_TEMPORARY_SPACE_BYTES: Final = 2 << 30


class ValueSnapshot:
    """A temporary copy of the autosaves for one backup.

    It is needed because autosaves, and the blobs that they refer to, keep changing while the backup runs.

    Attributes:
        blobs: The manifests that the values refer to.
        unreadable: How many values are damaged. The rest of a damaged database counts as one.
    """

    def __init__(self) -> None:
        self.blobs: set[bytes] = set()
        self.unreadable = 0
        self._file = tempfile.SpooledTemporaryFile(_memory_limit())  # noqa: SIM115
        self._sizes: list[int] = []

    def read(self, data: Path, cluster_id: bytes, ledger: sqlite3.Connection) -> None:
        """Copy a data folder's autosaves, skipping any that are erased but not yet deleted from disk."""
        batch: list[TimedValue] = []
        size = 0
        try:
            for raw, times in read_snapshot(data, cluster_id):
                try:
                    value = LatestValue.parse(raw)
                except WireError:
                    self.unreadable += 1
                    continue
                if not _is_verified(value, cluster_id, ledger):
                    self.unreadable += not is_abandoned(ledger, cluster_id, value)
                elif not is_erased(ledger, ValueInfo.of(value, times)):
                    self.blobs.update(value.blobs)
                    batch.append((raw, times))
                    size += len(raw)
                if size >= MAX_BATCH_BYTES or len(batch) == MAX_BATCH_VALUES:
                    self._sizes.append(self._file.write(encode(batch)))
                    batch = []
                    size = 0
        except sqlite3.Error:
            self.unreadable += 1
        if batch:
            self._sizes.append(self._file.write(encode(batch)))

    def parts(self) -> Iterator[bytes]:
        """Yield the copied autosaves in batches, each an encoded `TimedValues` with Unix times."""
        self._file.seek(0)
        yield from map(self._file.read, self._sizes)

    def close(self) -> None:
        """Delete the copy."""
        self._file.close()


def _memory_limit() -> int:
    """Return the size at which the copy moves to disk, or 0 to keep it in memory because the disk is full."""
    try:
        free = shutil.disk_usage(tempfile.gettempdir()).free
    except OSError:
        return 0
    return MAX_MEMORY_BYTES if free >= MIN_TEMPORARY_SPACE_BYTES else 0


def _is_verified(value: LatestValue, cluster_id: bytes, ledger: sqlite3.Connection) -> bool:
    keys = list_signing_keys_of(ledger, (value.author,))
    return any(value.verify(cluster_id, row.signing) for row in keys)
