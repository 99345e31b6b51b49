"""Generate an on-disk ledger of any length, as a long-running node would leave it."""

from collections.abc import Iterator
from itertools import cycle
from pathlib import Path

from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.storage.compaction import compact, is_compaction_due
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, HardState, decode_configuration
from lms_desktop.school.courses.materials import MaterialRead
from lms_desktop.trust.envelope import encode_payload, entry_head
from lms_desktop.trust.primitives import random_bytes
from tests.node.endpoints import now_ms
from tests.node.in_process import SeededSchool
from tests.node.log_builder import Author
from tests.node.storage.helpers import run_steps

CLIENT_SESSIONS = 64
BATCH = 256


def create_school() -> SeededSchool:
    """Return a school that was created 90 seconds ago."""
    return SeededSchool(timestamp=now_ms() - 90_000)


def read_commands(school: SeededSchool) -> Iterator[bytes]:
    """Yield signed payloads of about 120 bytes from one student across 64 client sessions."""
    material = school.publish_material(school.instructor, school.course)
    client_sessions = [
        Author(school.alice.number, school.alice.key, random_bytes(16)) for _ in range(CLIENT_SESSIONS)
    ]
    command = MaterialRead(material, material)
    return (
        encode_payload(school.sign(client_session, command).raw, [])
        for client_session in cycle(client_sessions)
    )


def write_ledger(
    folder: Path, incarnation: bytes, school: SeededSchool, payloads: Iterator[bytes], count: int
) -> None:
    """Write, apply and compact `count` entries in an empty folder: the school's own, then `payloads`."""
    storage = LogStorage.open(folder)
    storage.set_incarnation(incarnation)
    ledger = Ledger(storage.db, storage)

    def configuration_of(entry: Entry) -> Configuration:
        if entry.type == EntryType.CONFIG:
            return decode_configuration(entry.payload)[0]
        return ledger.configuration_of(entry)

    def append(entries: list[Entry]) -> None:
        ledger.prepare(entries)
        storage.write(HardState(term=1, commit=entries[-1].index), None, entries)
        ledger.apply(entries)
        if ledger.halt_reason:
            raise RuntimeError(ledger.halt_reason)
        storage.commit()
        if is_compaction_due(storage, ledger.applied):
            run_steps(compact(storage, configuration_of))

    append(school.entries)
    last = school.entries[-1]
    while last.index < count:
        batch = []
        for _ in range(min(BATCH, count - last.index)):
            index, timestamp, payload = last.index + 1, last.timestamp, next(payloads)
            head = entry_head(last.head, index, 1, EntryType.COMMAND, timestamp, payload)
            last = Entry(index, 1, int(EntryType.COMMAND), timestamp, payload, head)
            batch.append(last)
        append(batch)
    storage.commit()
    ledger.close()
    storage.close()


def total_bytes(folder: Path, pattern: str) -> int:
    """Return the total size of the files that match `pattern`."""
    return sum(path.stat().st_size for path in folder.glob(pattern))
