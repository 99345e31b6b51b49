"""Deletes the copies of the school's data that this machine has set aside.

Archives (`before-*`), quarantined databases and divergence reports are never written again, so a later
erasure cannot change them. They expire instead: after a month, or as soon as someone erases data, since a
repair cannot go back past that anyway. A copy that may hold the last of someone's work does not expire.
A locked draft needs only its author's wrapped keys, which move to an archive of their own.

Ages are counted, and never calculated from dates, because one wrong clock would make a new copy look years
old. A day counts if this machine is in step with the school and the log has an entry from that day. Nothing
expires during a recovery, and losing the counts only keeps the copies longer.

See docs/design/backup.md#work-that-a-repair-leaves-out.
"""

import asyncio
import logging
import sqlite3
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from lms_desktop.node.backup.locked_drafts import read_locked_draft_keys
from lms_desktop.node.backup.waiting import read_unreviewed
from lms_desktop.node.errors import NodeError
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.runtime import cancel_and_wait, seconds_to_next_tick
from lms_desktop.node.outbox import outbox_db
from lms_desktop.node.outbox.orphan_reader import RESTORED_KEYS_SUFFIX, ArchivedKeys, write_restored_keys
from lms_desktop.node.recovery.archive import (
    ARCHIVE_PREFIX,
    EVIDENCE_PREFIX,
    UNUSED_IMAGE_PREFIX,
    archive_folders,
    is_of_another_school,
    list_set_aside,
)
from lms_desktop.node.recovery.installation import STAGING_FOLDER
from lms_desktop.node.storage import database
from lms_desktop.node.transport.cluster_file import ClusterInfo, LocalMachine
from lms_desktop.protocol.local import ArchiveDamage
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.limits import MAX_NUMBER
from lms_desktop.system import filesystem

KEPT_DAYS: Final = 30
"""A repair can be undone for this long."""
AGES_FILE: Final = "set-aside.json"
CHECK_INTERVAL_S: Final = 5.0
DRAFT_KEYS_FOLDER: Final = f"{ARCHIVE_PREFIX}-draft-keys"
_DELETING_FOLDER: Final = "expired"
_log = logging.getLogger(__name__)


class _Ages(msgspec.Struct):
    """The days that have been counted for each copy, and the number of the last of them.

    `erasure` is the log index of the last erasure that this machine knew of, or None before it first looked.
    """

    day: int = 0
    counts: dict[str, int] = {}
    erasure: int | None = None


class Erasures(NamedTuple):
    """The log indexes of the last erasure by a person, and of the last before the current epoch, or 0."""

    last: int = 0
    before_epoch: int = 0


def read_erasures(db: sqlite3.Connection) -> Erasures:
    """Return the positions of a ledger's erasures. Machines' routine purges do not count."""
    sql = """
        SELECT coalesce(max(purge), 0),
            coalesce(max(purge) FILTER (WHERE purge < (SELECT max(position) FROM school_epochs)), 0)
        FROM school_erased WHERE author IN (SELECT person FROM school_people)"""
    return Erasures(*db.execute(sql).fetchone())


class CopyExpirer:
    """The background task that calls `expire_copies` once a day and after each purge, while `is_settled`."""

    def __init__(self, me: LocalMachine, ledger: Ledger, is_settled: Callable[[], bool]) -> None:
        self._me = me
        self._ledger = ledger
        self._is_settled = is_settled
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        await cancel_and_wait(self._task)

    async def _run(self) -> None:
        last_day = None
        last_index = 0
        while True:
            await asyncio.sleep(seconds_to_next_tick(CHECK_INTERVAL_S))
            day = self._ledger.timestamp // DAY
            try:
                if not self._is_settled():
                    continue
                is_due = day != last_day or self._has_purged_since(last_index)
                last_day = day
                last_index = self._ledger.applied
                if is_due:
                    erasures = read_erasures(self._ledger.db)
                    await asyncio.to_thread(expire_copies, self._me.folder, self._me.cluster, day, erasures)
            except NodeError, OSError, sqlite3.Error:
                _log.exception("could not delete expired copies of the data; will retry tomorrow")

    def _has_purged_since(self, index: int) -> bool:
        sql = "SELECT 1 FROM school_audit WHERE position > ? AND kind = ?"
        return self._ledger.db.execute(sql, (index, Purge.KIND)).fetchone() is not None


def expire_copies(folder: Path, cluster: ClusterInfo, day: int, erasures: Erasures) -> None:
    """Count a day, unless it was the last to be counted, and delete the copies that are old enough.

    Args:
        folder: The data folder of a machine that is in step with its school.
        day: The number of days from 1970 to the log's last entry.
        erasures: Every copy counts as old enough if there has been one since the last call.

    Raises:
        NodeError, OSError, sqlite3.Error: The data folder cannot be read or written.
    """
    filesystem.remove_folder(folder / _DELETING_FOLDER, ignore_errors=True)  # left by a power cut
    ages = _count_day(folder, cluster, day, erasures)
    keys_folder = folder / DRAFT_KEYS_FOLDER
    due = [path for path, age in ages.items() if age >= KEPT_DAYS or path == keys_folder]
    # The archives are judged together, because a lost change can depend on one in another archive.
    archives = archive_folders(folder)
    has_work = False
    if any(path in archives for path in due):
        has_work, draft_keys = _find_archived_work(folder, cluster)
        if draft_keys and not has_work:
            _keep_only(keys_folder, draft_keys)
            due = [path for path in due if path != keys_folder]
    for path in due:
        may_have_work = has_work if path in archives else not _has_only_log(path)
        is_repairing = filesystem.exists(folder / STAGING_FOLDER)
        if not is_repairing and not may_have_work:
            _delete(folder, path)


def _count_day(folder: Path, cluster: ClusterInfo, day: int, erasures: Erasures) -> dict[Path, int]:
    """Return the age of each copy, in the order of their names, which is oldest first.

    Another school's archive has no age. This school's erasures do not apply to it, and it may be the last.
    """
    foreign = [path for path in archive_folders(folder) if is_of_another_school(path, cluster.cluster_id)]
    paths = [path for path in list_set_aside(folder) if path not in foreign]
    saved = _Ages()
    with suppress(FileNotFoundError, msgspec.DecodeError):
        saved = msgspec.json.decode(filesystem.read(folder / AGES_FILE), type=_Ages)
    keys = {path: _key_of(folder, path) for path in paths}
    step = 0 if day == saved.day else 1
    counts = {key: saved.counts[key] + step if key in saved.counts else 0 for key in keys.values()}
    # A machine that was off learns of an erasure only after it has set aside the data that was erased.
    known_erasure = erasures.before_epoch if saved.erasure is None else saved.erasure
    if erasures.last > known_erasure:
        counts = dict.fromkeys(counts, KEPT_DAYS)
    if counts != saved.counts or erasures.last != saved.erasure:
        ages = _Ages(day, counts, erasures.last)
        filesystem.write_atomically(folder / AGES_FILE, msgspec.json.encode(ages), 0o600)
    return {path: counts[key] for path, key in keys.items()}


def _key_of(folder: Path, path: Path) -> str:
    """Identify a copy. Later repairs add to the folders of changes from backups, which restarts their age."""
    name = path.relative_to(folder).as_posix()
    outbox = path / outbox_db.FILE_NAME
    if name.startswith(outbox_db.FROM_BACKUPS_FOLDER) and filesystem.exists(outbox):
        return f"{name}@{outbox.stat().st_mtime_ns}"
    return name


def _has_only_log(path: Path) -> bool:
    """Other damaged files, such as an outbox, may have work that never reached the log."""
    return database.LEDGER_FILE in path.name or path.name.startswith((EVIDENCE_PREFIX, UNUSED_IMAGE_PREFIX))


def _find_archived_work(folder: Path, cluster: ClusterInfo) -> tuple[bool, set[ArchivedKeys]]:
    """Return whether an archive has unreviewed work or cannot be read, and the keys of locked drafts."""
    damage: list[ArchiveDamage] = []
    with_every_epoch = replace(cluster, epoch=MAX_NUMBER)
    with closing(database.connect_reader(folder / database.LEDGER_FILE)) as db:
        has_unreviewed = any(read_unreviewed(folder, with_every_epoch, db, damage.append))
        draft_keys = set(read_locked_draft_keys(folder, cluster, db, damage.append))
    has_damaged_outbox = any(
        database.list_quarantined(archive / outbox_db.FILE_NAME) for archive in archive_folders(folder)
    )
    return has_unreviewed or bool(damage) or has_damaged_outbox, draft_keys


def _keep_only(keys_folder: Path, draft_keys: set[ArchivedKeys]) -> None:
    needed = {write_restored_keys(keys_folder, keys) for keys in draft_keys}
    for path in filesystem.list_matching(keys_folder, f"*{RESTORED_KEYS_SUFFIX}"):
        if path not in needed:
            filesystem.remove(path)


def _delete(folder: Path, path: Path) -> None:
    """Move the copy away first, because a half-deleted archive would be reported as damaged work."""
    deleting = folder / _DELETING_FOLDER
    deleting.mkdir(mode=filesystem.SERVICE_FOLDER_MODE, exist_ok=True)
    filesystem.replace(path, deleting / path.name)
    filesystem.remove_folder(deleting)
    _log.info("deleted %s, which had expired", path.name)
