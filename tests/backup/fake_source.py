"""An in-memory backup source with opaque log entries and small blobs."""

from collections.abc import Iterator
from random import Random

from lms_desktop.backup.destination import Lineage
from lms_desktop.backup.format import BackedUpEntries, BackedUpEntry, BackupCounts, BackupHeader, extend_chain
from lms_desktop.trust.manifest import Manifest, chunk_hash
from lms_desktop.trust.primitives import EncryptionKey, SigningKey
from lms_desktop.wire import encode

CLUSTER = bytes(range(32))
GENESIS = b"the genesis"
RECOVERY = EncryptionKey(bytes([7]) * 32)
CHUNK_BYTES = 1000


class FakeSource:
    """A `writer.BackupSource` that can grow and can lack chunks."""

    def __init__(self) -> None:
        self.key = SigningKey(bytes([9]) * 32)
        self.kits: tuple[bytes, ...] = (RECOVERY.public,)
        self.genesis = GENESIS
        self.rows = [BackedUpEntry(1, 3, 0, GENESIS)]
        self.raw_manifests: list[bytes] = []
        self.chunks: dict[bytes, bytes] = {}
        self.lost: list[bytes] = []
        self.discarded: set[bytes] = set()
        self.missing = 0
        self.is_damaged = False
        self.backup_id = b""
        """The ID of the next backup, if it is not to follow from the day."""
        self._day = 0
        self._time_of_day_ms = 0

    def add_file(self, seed: int, chunks: int = 3) -> None:
        data = [Random(seed * 100 + number).randbytes(CHUNK_BYTES) for number in range(chunks)]
        hashes = tuple(map(chunk_hash, data))
        self.chunks |= dict(zip(hashes, data, strict=True))
        self.raw_manifests.append(Manifest(CHUNK_BYTES * chunks, CHUNK_BYTES, hashes).encode())
        self.rows.append(BackedUpEntry(1, 1, seed, Random(seed).randbytes(200)))

    @property
    def header(self) -> BackupHeader:
        return BackupHeader(
            CLUSTER,
            "Hill School",
            self.backup_id or bytes([self._day]) * 16,
            2,
            self.key.public,
            self.kits,
            1,
            1_700_000_000_000 + self._day * 86_400_000 + self._time_of_day_ms,
            len(self.rows),
            extend_chain(bytes(32), BackedUpEntries(1, tuple(self.rows))),
            bytes(32),
            self.rows[-1].timestamp,
            BackupCounts(1, 2, 3, 4, len(self.raw_manifests), 5, 0),
            "0.1.0",
            self.is_damaged,
        )

    def next_day(self) -> None:
        self._day += 1

    def next_minute(self) -> None:
        self._time_of_day_ms += 60_000

    def next_millisecond(self) -> None:
        self._time_of_day_ms += 1

    def trusts(self, machine_public: bytes) -> bool:
        return machine_public == self.key.public

    def lineage_of(self, header: BackupHeader) -> Lineage:
        if header.head == extend_chain(bytes(32), BackedUpEntries(1, tuple(self.rows[: header.index]))):
            return Lineage.ANCESTOR
        return Lineage.DISCARDED if header.head in self.discarded else Lineage.DIVERGENT

    def entries_bytes(self) -> int:
        return sum(len(row.payload) + 24 for row in self.rows)

    def entries(self) -> Iterator[bytes]:
        for start in range(0, len(self.rows), 4):
            yield encode(BackedUpEntries(start + 1, tuple(self.rows[start : start + 4])))

    def values(self) -> Iterator[bytes]:
        yield from ()

    def waiting(self) -> Iterator[bytes]:
        yield from ()

    def lost_manifests(self) -> list[bytes]:
        return self.lost

    def manifests(self) -> Iterator[bytes]:
        yield from self.raw_manifests

    def chunk(self, name: bytes) -> bytes | None:
        return self.chunks.get(name)

    def close(self) -> None:
        """Match the interface of `LedgerSource`."""


def source_with_files(files: int = 4) -> FakeSource:
    """Return a source with this many three-chunk blobs."""
    source = FakeSource()
    for seed in range(files):
        source.add_file(seed)
    return source
