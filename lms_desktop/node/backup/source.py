"""What a backup takes from a machine: read beside the running node, from its database and files, changing
neither.

What is in it is read at once; the entries and files themselves then a few at a time, because a long read
would keep SQLite's log from being folded back. That is safe: decided entries never change, and files are
named by their hashes.
"""

import json
import sqlite3
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from lms_desktop import __version__, files
from lms_desktop.backup import format as layout
from lms_desktop.backup.errors import BackupError
from lms_desktop.backup.format import BackedUpEntries, BackedUpEntry, BackupCounts, BackupHeader
from lms_desktop.node.blobs.store import stored_path
from lms_desktop.node.machine import identity
from lms_desktop.node.storage.segment_files import FOLDER, FolderFiles
from lms_desktop.node.storage.segment_format import SIZE, SegmentDamaged
from lms_desktop.node.storage.segments import Segments, StoredLog
from lms_desktop.node.storage.storage import FILE
from lms_desktop.school.materials import material_manifests
from lms_desktop.school.submissions import submission_manifests
from lms_desktop.trust.genesis import Genesis
from lms_desktop.trust.manifest import Manifest, chunk_hash, manifest_hash
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.wire import encode

CONTENT_BYTES: Final = 1 << 20
CONTENT_ENTRIES: Final = 4096
READ_ROWS: Final = 256
BUSY_S: Final = 10.0
_COUNTS: Final = (
    "SELECT count(*) FROM school_people",
    "SELECT count(*) FROM school_courses",
    "SELECT count(*) FROM school_assignments",
    "SELECT count(*) FROM school_submissions",
)


class LedgerSource:
    """The school of a data folder, as far as it is applied now. `close` ends the reading.

    Raises BackupError where the machine has no school, or this program may not read its key.
    """

    def __init__(self, data: Path, now_ms: int, *, segment_size: int = SIZE) -> None:
        self._blobs = data / "blobs"
        path = data / FILE
        if not path.is_file():
            raise _no_school(data)
        try:
            self.key = SigningKey(bytes.fromhex(json.loads(files.read(data / identity.FILE))["ed25519"]))
            self._db = sqlite3.connect(
                f"{path.resolve().as_uri()}?mode=ro", uri=True, timeout=BUSY_S, isolation_level=None
            )
        except (OSError, ValueError, KeyError, sqlite3.Error) as error:
            raise BackupError(
                f"This machine's data cannot be read ({error})",
                where=str(data),
                next_step="Run this as an administrator of this computer.",
            ) from error
        self._segments = FolderFiles(data / FOLDER)
        self._log = StoredLog(self._db, Segments(self._db, self._segments, segment_size))
        try:
            self._read_state(data, now_ms)
        except BaseException:
            self._db.close()
            raise

    def _read_state(self, data: Path, now_ms: int) -> None:
        db = self._db
        db.execute("BEGIN")  # one state for all that is read here
        row = db.execute("SELECT applied, head, digest, stamp, genesis FROM ledger_state").fetchone()
        if row is None or row[4] is None:
            raise _no_school(data)
        index, head, digest, stamp, self.genesis = row
        genesis = Genesis.parse(self.genesis)
        (epoch,) = db.execute("SELECT max(epoch) FROM school_epochs").fetchone()
        (school,) = db.execute("SELECT name FROM school_school").fetchone()
        machine = db.execute(
            "SELECT number FROM school_principals JOIN school_machines ON machine = number WHERE public = ?",
            (self.key.public,),
        ).fetchone()
        if machine is None:
            raise _no_school(data)
        files = [*material_manifests(db), *(manifest for manifest, _position in submission_manifests(db))]
        people, courses, assignments, submissions = (
            db.execute(question).fetchone()[0] for question in _COUNTS
        )
        db.execute("COMMIT")
        self._here = [name for name in files if stored_path(self._blobs, "manifests", name).is_file()]
        self.missing = len(files) - len(self._here)
        size = sum(Manifest.decode(raw).total_size for raw in self.manifests())
        self.header = BackupHeader(
            cluster_id=genesis.cluster_id,
            school=school,
            id=random_bytes(layout.ID_BYTES),
            machine=machine[0],
            machine_public=self.key.public,
            recovery_public=genesis.recovery_public,
            epoch=epoch,
            created=now_ms,
            index=index,
            head=head,
            digest=digest,
            stamp=stamp,
            counts=BackupCounts(people, courses, assignments, submissions, len(files), size, 0),
            program=__version__,
        )

    def close(self) -> None:
        self._db.close()

    def trusts(self, machine_public: bytes) -> bool:
        """Whether this machine or a keeper signed: who holds the key of any other seat could vouch for parts
        that nobody can open, and a check without the recovery key would call them whole."""
        keeper = self._db.execute(
            "SELECT 1 FROM school_principals JOIN school_machines ON machine = number "
            "WHERE public = ? AND active AND keeper",
            (machine_public,),
        ).fetchone()
        return keeper is not None or machine_public == self.key.public

    def entries_bytes(self) -> int:
        """Bytes of all payloads of the ledger up to the backup's index, and about what goes with them."""
        (rows,) = self._db.execute(
            "SELECT sum(length(payload) + 24) FROM raft_log WHERE idx <= ?", (self.header.index,)
        ).fetchone()
        return int(rows or 0) + self._segments.kept_bytes()

    def entries(self) -> Iterator[bytes]:
        """The contents of the parts with the ledger's entries. Decided entries never change, so that all but
        the last are the same each time."""
        first, batch, size = 1, list[BackedUpEntry](), 0
        for entry in self._rows():
            batch.append(entry)
            size += len(entry.payload)
            if size >= CONTENT_BYTES or len(batch) == CONTENT_ENTRIES:
                yield encode(BackedUpEntries(first, tuple(batch)))
                first, batch, size = first + len(batch), [], 0
        if batch:
            yield encode(BackedUpEntries(first, tuple(batch)))

    def _rows(self) -> Iterator[BackedUpEntry]:
        done, last = 0, self.header.index
        while done < last:
            try:
                entries = self._log.entries(done + 1, min(last, done + READ_ROWS) + 1, CONTENT_BYTES)
            except SegmentDamaged as error:
                raise BackupError(str(error)) from error
            if not entries:
                raise BackupError(f"This machine's ledger lacks entry {done + 1}")
            done += len(entries)
            yield from (BackedUpEntry(each.term, each.type, each.stamp, each.payload) for each in entries)

    def manifests(self) -> Iterator[bytes]:
        """The manifest of each file that the ledger names and this machine has."""
        for name in self._here:
            raw = files.read(stored_path(self._blobs, "manifests", name))
            if manifest_hash(raw) != name:
                raise BackupError(
                    f"A file's list of chunks is damaged on this machine ({name.hex()[:16]})",
                    where=str(self._blobs),
                    next_step="The node repairs it by itself from another machine: try again a little later.",
                )
            yield raw

    def chunk(self, name: bytes) -> bytes | None:
        """A stored chunk, None where it is not here or damaged, which the node repairs by itself."""
        try:
            data = files.read(stored_path(self._blobs, "chunks", name))
        except OSError:
            return None
        return data if chunk_hash(data) == name else None


def _no_school(data: Path) -> BackupError:
    return BackupError(
        "This machine belongs to no school, so there is nothing to back up",
        where=str(data),
        next_step="Run this on a machine of the school, or name its data folder with --data.",
    )
