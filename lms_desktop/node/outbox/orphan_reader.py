"""Reads orphaned commands from the ledgers and outboxes archived by a disaster recovery.

Everything here blocks on the disk and opens its own read-only connections: call it in a worker thread.
"""

import json
import logging
import sqlite3
from bisect import bisect_left
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import dataclass
from functools import cache, cached_property
from itertools import chain
from pathlib import Path
from typing import Any, Final

from lms_desktop.node.errors import NodeError
from lms_desktop.node.ledger.client_sessions import CommandKey, recorded_position
from lms_desktop.node.outbox import outbox_db
from lms_desktop.node.storage import database, segment_files, segment_format
from lms_desktop.node.storage.segments import SegmentStore, TieredLogReader
from lms_desktop.node.transport import cluster_file
from lms_desktop.node.transport.cluster_file import ClusterInfo
from lms_desktop.protocol.consensus import Entry
from lms_desktop.protocol.local import AbandonedSubmission, ArchiveDamage
from lms_desktop.protocol.peers import Orphan, OrphanDetails
from lms_desktop.school import (
    limits,
    registry,  # noqa: F401  # registers every kind of command
)
from lms_desktop.school.audit.audit import AuditFilter, list_audit_entries
from lms_desktop.school.courses.assignments import Assignment, get_assignment
from lms_desktop.school.messages.threads import ThreadPost, get_thread
from lms_desktop.school.people.people import PersonAdd, PersonKeysRow, Role, list_wrapped_keys
from lms_desktop.school.people.recovery_kit import AdministratorAppoint
from lms_desktop.school.records import RECORD_TYPES
from lms_desktop.school.rules import COMMAND_SPECS, has_trait, select_int
from lms_desktop.school.schema import Trait, derive_record_id
from lms_desktop.school.submissions.submissions import Submission
from lms_desktop.system import filesystem
from lms_desktop.trust.envelope import Envelope, decode_payload
from lms_desktop.wire import InvalidDataError, Record, decode, encode

MAX_ORPHANS: Final = 20_000
"""The most lost commands (orphans) that are read from one archive folder or one peer."""
RESTORED_KEYS_SUFFIX: Final = ".keys"
_STUDENT_KINDS: Final = tuple(kind for kind in COMMAND_SPECS if has_trait(kind, Trait.STUDENT_RESTORABLE))
_SELECT_ORPHANS: Final = f"""
SELECT v.idx, l.author, v.timestamp
FROM ledger_outcomes v JOIN ledger_client_sessions l ON l.number = v.client_session
JOIN school_people p ON p.person = l.author LEFT JOIN school_audit a ON a.position = v.idx
WHERE v.idx > :fork AND v.code = 0 AND p.person < :first_new_person
    AND (p.role <> :student OR a.kind IN {_STUDENT_KINDS} OR v.idx IN (
        SELECT position FROM school_records WHERE type IN (SELECT value FROM json_each(:student_records))))
    AND v.idx NOT IN (SELECT position FROM school_erased)
ORDER BY v.idx LIMIT :limit
"""
_SELECT_SUBMISSIONS: Final = """
SELECT position, student, timestamp FROM school_submissions
WHERE position > :fork AND student < :first_new_person
    AND position NOT IN (SELECT position FROM school_erased)
ORDER BY position LIMIT :limit
"""
OnDamage = Callable[[ArchiveDamage], object]
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ArchivedSubmission:
    """A submission of an earlier epoch. `timestamp` is when it was committed, or else queued (Unix ms)."""

    key: CommandKey
    student: int
    timestamp: int
    manifest: bytes
    details: AbandonedSubmission
    first_new_person: int = limits.MAX_NUMBER


class ArchivedKeys(Record):
    """A person's wrapped keys in an earlier epoch. `timestamp` is when they were registered (Unix ms)."""

    SINCE = 4

    row: PersonKeysRow
    timestamp: int


@dataclass(frozen=True)
class _AbandonedHistory:
    """An open archive folder. `fork` is the last log index that it shares with the current ledger."""

    folder: Path
    db: sqlite3.Connection
    log: TieredLogReader
    fork: int
    first_new_person: int
    on_damage: OnDamage

    def reading(self, author: int = 0, timestamp: int = 0) -> AbstractContextManager[None]:
        """Return a context that reports damage instead of raising it, so that later entries are read."""
        return _reporting(self.on_damage, ArchiveDamage(self.folder.name, author, timestamp))

    def committed(self, sql: str, **values: object) -> Iterator[tuple[Entry, Envelope]]:
        """Yield the commands whose log index, author and timestamp `sql` selects."""
        values.update(fork=self.fork, first_new_person=self.first_new_person, limit=MAX_ORPHANS)
        with self.reading():
            for index, author, timestamp in self.db.execute(sql, values):
                with self.reading(author, timestamp):
                    entry = self.log.entry(index)
                    if entry is None:
                        raise LookupError(index)
                    yield entry, Envelope.parse(decode_payload(entry.payload)[0])

    def pending(self) -> Iterator[outbox_db.Item]:
        """Yield the outbox items without an outcome whose authors exist in both histories."""
        if not filesystem.exists(self.folder / outbox_db.FILE_NAME):
            return
        with self.reading(), _connect(self.folder / outbox_db.FILE_NAME) as outbox:
            for row in outbox.execute(outbox_db.SELECT_ITEMS):
                with self.reading():
                    item = outbox_db.Item.from_row(row)
                    if item.is_pending and item.envelope.author < self.first_new_person:
                        yield item

    @cached_property
    def _pending_by_id(self) -> dict[int, Envelope]:
        return {derive_record_id(*item.key): item.envelope for item in self.pending()}

    def pending_command(self, record_id: int) -> Any:
        """Return the outbox's command that would create a record which the tables lack, or None."""
        envelope = self._pending_by_id.get(record_id)
        return None if envelope is None else decode(COMMAND_SPECS[envelope.kind].command, envelope.body)


def read_orphans(
    data_dir: Path, cluster: ClusterInfo, on_damage: OnDamage = lambda _damage: None
) -> list[Orphan]:
    """Return the commands of earlier epochs that the current log may lack, oldest first.

    Args:
        data_dir: The node's data folder. Its ledger must have reached the current epoch.
        cluster: Folders of another school, or of this epoch, are skipped.
        on_damage: Is told of each entry or folder that cannot be read. The others are still returned.
    """
    return _read_archives(data_dir, cluster, _read_commands, on_damage)


def read_submissions(
    data_dir: Path, cluster: ClusterInfo, on_damage: OnDamage = lambda _damage: None
) -> list[ArchivedSubmission]:
    """Like `read_orphans`, for the submissions that students made themselves."""
    return _read_archives(data_dir, cluster, _read_submissions, on_damage)


def read_keys(
    data_dir: Path, cluster: ClusterInfo, person: int, on_damage: OnDamage = lambda _damage: None
) -> list[ArchivedKeys]:
    """Return a person's last wrapped keys in each readable archive, newest first. See `read_orphans`."""

    def read(history: _AbandonedHistory) -> Iterator[ArchivedKeys]:
        yield from read_restored_keys(history.folder, person)
        if person >= history.first_new_person:  # The number was someone else's in that history.
            return
        sql = "SELECT timestamp FROM school_person_keys WHERE person = ? AND key = ?"
        for row in list_wrapped_keys(history.db, person):
            yield ArchivedKeys(row, select_int(history.db, sql, (person, row.key)))

    archived = _read_archives(data_dir, cluster, read, on_damage)
    return sorted(archived, key=lambda keys: keys.timestamp, reverse=True)


def write_restored_keys(archive: Path, keys: ArchivedKeys) -> Path:
    """Durably store keys in an archive that has no ledger, and return their file. Raises `OSError`."""
    assert keys.row.signing is not None
    archive.mkdir(mode=filesystem.SERVICE_FOLDER_MODE, exist_ok=True)
    path = archive / f"{keys.row.person}-{keys.row.signing[:16].hex()}{RESTORED_KEYS_SUFFIX}"
    filesystem.write_atomically(path, encode(keys), 0o600)
    filesystem.fsync_directory(archive.parent)
    return path


def read_restored_keys(archive: Path, person: int) -> list[ArchivedKeys]:
    """Return a person's keys that `write_restored_keys` has stored. Raises `OSError` or `WireError`."""
    paths = filesystem.list_matching(archive, f"{person}-*{RESTORED_KEYS_SUFFIX}")
    return [decode(ArchivedKeys, filesystem.read(path)) for path in paths]


def _read_archives[T](
    data_dir: Path,
    cluster: ClusterInfo,
    read: Callable[[_AbandonedHistory], Iterator[T]],
    on_damage: OnDamage,
) -> list[T]:
    results: list[T] = []
    for folder in sorted(filesystem.list_matching(data_dir, "before-*")):
        with _reporting(on_damage, ArchiveDamage(folder.name, 0, 0)):
            if may_have_orphans(folder, cluster):
                results.extend(_read_folder(data_dir, folder, read, on_damage))
    return results


@contextmanager
def _reporting(on_damage: OnDamage, damage: ArchiveDamage) -> Iterator[None]:
    try:
        yield
    except (
        NodeError,
        InvalidDataError,
        OSError,
        sqlite3.Error,
        segment_format.SegmentCorruptError,
        LookupError,
        TypeError,
        ValueError,
    ) as error:
        _log.error("part of %s cannot be read: %s", damage.folder, type(error).__name__)
        on_damage(damage)


def may_have_orphans(archive: Path, cluster: ClusterInfo) -> bool:
    """Return whether an archive folder can be from an earlier epoch of this school. Raises `NodeError`."""
    former = cluster_file.load_cluster_info(archive)
    return former is None or (former.cluster_id == cluster.cluster_id and former.epoch < cluster.epoch)


def _read_folder[T](
    data_dir: Path, folder: Path, read: Callable[[_AbandonedHistory], Iterator[T]], on_damage: OnDamage
) -> Iterator[T]:
    """Read a folder with its own ledger, or else a damaged one. Without either, only its outbox is read."""
    archived = folder / database.LEDGER_FILE
    for path in (archived, *database.list_quarantined(archived), data_dir / database.LEDGER_FILE):
        with _reporting(on_damage, ArchiveDamage(folder.name, 0, 0)):
            if filesystem.exists(path) and _has_entries(path):
                yield from _read_history(data_dir, folder, path, read, on_damage)
                return


def _has_entries(path: Path) -> bool:
    with _connect(path) as db:
        return db.execute("SELECT 1 FROM ledger_state WHERE applied").fetchone() is not None


def _read_history[T](
    data_dir: Path,
    folder: Path,
    ledger: Path,
    read: Callable[[_AbandonedHistory], Iterator[T]],
    on_damage: OnDamage,
) -> Iterator[T]:
    with _connect(ledger) as db, _connect(data_dir / database.LEDGER_FILE) as current_db:
        log = _open_log(db, ledger.parent)
        last = min(select_int(tables, "SELECT applied FROM ledger_state") for tables in (db, current_db))
        fork = bisect_left(
            range(1, last + 1),
            True,
            key=lambda i: recorded_position(db, i) != recorded_position(current_db, i),
        )
        if not fork:
            return
        first_new_person = select_int(
            db,
            "SELECT coalesce(min(person), ?) FROM school_audit "
            "WHERE position > ? AND kind IN (?, ?) AND code = 0",
            (limits.MAX_NUMBER, fork, PersonAdd.KIND, AdministratorAppoint.KIND),
        )
        if folder.stem == outbox_db.FROM_BACKUPS_FOLDER and folder.suffix:
            first_new_person = int(folder.suffix[1:])
        yield from read(_AbandonedHistory(folder, db, log, fork, first_new_person, on_damage))


def _read_commands(history: _AbandonedHistory) -> Iterator[Orphan]:
    records = json.dumps([name for name, kind in RECORD_TYPES.items() if kind.STUDENT_RESTORABLE])
    for entry, envelope in history.committed(
        _SELECT_ORPHANS, student=int(Role.STUDENT), student_records=records
    ):
        with history.reading(envelope.author, entry.timestamp):
            yield _build_orphan(history, envelope, entry.timestamp, index=entry.index)
    for item in history.pending():
        with history.reading(item.envelope.author, item.queued_ms):
            yield _build_orphan(history, item.envelope, item.queued_ms, label=item.label)


def _read_submissions(history: _AbandonedHistory) -> Iterator[ArchivedSubmission]:
    @cache
    def keys_of(student: int) -> tuple[bytes, ...]:
        return tuple(encode(row) for row in list_wrapped_keys(history.db, student))

    committed = ((envelope, entry.timestamp) for entry, envelope in history.committed(_SELECT_SUBMISSIONS))
    pending = ((item.envelope, item.queued_ms) for item in history.pending())
    for envelope, timestamp in chain(committed, pending):
        if envelope.kind != Submission.KIND:
            continue
        with history.reading(envelope.author, timestamp):
            command = decode(Submission, envelope.body)
            if command.collected_from:
                continue
            key = (envelope.author, envelope.client_session, envelope.seq)
            rows = get_assignment(history.db, command.assignment)
            row = rows[0] if rows else history.pending_command(command.assignment)
            if not isinstance(getattr(row, "content", None), Assignment):
                raise LookupError(command.assignment)
            details = AbandonedSubmission(
                envelope.raw, row.course, row.content.title, keys_of(envelope.author)
            )
            yield ArchivedSubmission(
                key, envelope.author, timestamp, command.manifest, details, history.first_new_person
            )


def _build_orphan(
    history: _AbandonedHistory, envelope: Envelope, timestamp: int, *, index: int = 0, label: str = ""
) -> Orphan:
    db = history.db
    key = envelope.author, envelope.client_session, envelope.seq
    command = decode(COMMAND_SPECS[envelope.kind].command, envelope.body)
    assignment = getattr(command, "assignment", None) or 0
    course = getattr(command, "course", None) or select_int(
        db,
        """SELECT coalesce((SELECT course FROM school_assignments WHERE assignment = ?),
            (SELECT course FROM school_overrides WHERE override = ?), 0)""",
        (assignment, derive_record_id(*key)),
    )
    course = course or getattr(history.pending_command(assignment), "course", 0)
    if isinstance(command, ThreadPost):
        thread = next(iter(get_thread(db, command.question)), None) or history.pending_command(
            command.question
        )
        course = getattr(thread, "course", 0)
        assignment = getattr(thread, "assignment", None) or 0
    submissions = select_int(
        db,
        "SELECT count(*) FROM school_submissions WHERE assignment = ?",
        (assignment or derive_record_id(*key),),
    )
    audited = next(
        (encode(row) for row in list_audit_entries(db, AuditFilter(), index + 1, 1) if row.position == index),
        None,
    )
    return Orphan(
        *key,
        OrphanDetails(
            envelope.raw, timestamp, audited, label, course, assignment, submissions, history.first_new_person
        ),
    )


def _connect(path: Path) -> closing[sqlite3.Connection]:
    return closing(sqlite3.connect(f"{filesystem.sqlite_uri(path)}?mode=ro", uri=True))


def _open_log(db: sqlite3.Connection, folder: Path) -> TieredLogReader:
    files = segment_files.SegmentDirectory(folder / segment_files.SEGMENTS_DIR)
    return TieredLogReader(db, SegmentStore(db, files, segment_format.SEGMENT_SIZE))
