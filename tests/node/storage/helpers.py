"""Helpers to build hash-chained logs, and to compact and crash a storage with small segments."""

from collections.abc import Callable
from pathlib import Path

from lms_desktop.node.storage.compaction import Steps
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.consensus import (
    Configuration,
    Entry,
    EntryType,
    HardState,
    Server,
    decode_configuration,
    encode_configuration,
)
from lms_desktop.trust.envelope import ZERO_HASH, entry_head

SIZE = 16


def configuration(machine: int) -> Configuration:
    return Configuration.of([Server(machine, bytes([machine]) * 16)])


def configuration_of(entry: Entry) -> Configuration:
    return decode_configuration(entry.payload)[0]


def make_entries(
    count: int, head: bytes = ZERO_HASH, first: int = 1, prefix: bytes = b"payload"
) -> list[Entry]:
    """Return hash-chained commands, with a configuration as every tenth entry."""
    entries = []
    for index in range(first, first + count):
        type_, payload = EntryType.COMMAND, prefix + b" %d" % index * (index % 7)
        if index % 10 == 1:
            type_, payload = EntryType.CONFIG, encode_configuration(configuration(index % 200 + 1), 0)
        head = entry_head(head, index, 1 + index // 20, type_, 1000 + index, payload)
        entries.append(Entry(index, 1 + index // 20, type_, 1000 + index, payload, head))
    return entries


def open_storage(folder: Path, size: int = SIZE) -> LogStorage:
    return LogStorage.open(folder, size)


def storage_with(folder: Path, entries: list[Entry], size: int = SIZE) -> LogStorage:
    """Return a storage whose log has these entries, all committed."""
    storage = open_storage(folder, size)
    storage.write(HardState(term=9, commit=entries[-1].index), None, entries)
    storage.commit()
    return storage


def crash_and_reopen(storage: LogStorage, size: int = SIZE) -> LogStorage:
    """Reopen the storage, discarding its open transaction."""
    storage.db.close()
    return open_storage(storage.path.parent, size)


def run_steps(steps: Steps, after: Callable[[], object] = lambda: None) -> int:
    """Run a compaction generator to completion and return the number of steps."""
    count = 0
    for job in steps:
        if job is not None:
            job()
        after()
        count += 1
    return count


def read_log(storage: LogStorage, last: int) -> list[Entry]:
    """Read entries 1 to `last` in small batches."""
    entries: list[Entry] = []
    while len(entries) < last:
        batch = storage.entries(len(entries) + 1, last + 1, 200)
        assert batch, f"entry {len(entries) + 1} is missing"
        entries += batch
    return entries
