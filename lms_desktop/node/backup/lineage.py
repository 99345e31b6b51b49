"""Compares the backups on a drive with this machine's log.

A machine cannot decrypt its backups, but each header has the head of its log's hash chain. If the local log
has another head at that index, or is shorter, the backup has records that exist nowhere else, as far as this
machine knows. It is kept until the log has them, or an administrator has decided against them.

See docs/design/backup.md#divergent-backups.
"""

import contextlib
import sqlite3
from collections.abc import Iterable
from functools import cached_property
from pathlib import Path
from typing import Final

from lms_desktop.backup.destination import Lineage
from lms_desktop.node.ledger.client_sessions import recorded_position
from lms_desktop.protocol.local import BackupHead
from lms_desktop.system import filesystem

DISCARDED_FILE: Final = "discarded-backups"
"""Lists the heads that an administrator has decided against, in hexadecimal, oldest first."""
MAX_DISCARDED: Final = 4096
"""Beyond this the oldest decision is forgotten, and its backup is reported again if it still exists."""


class LocalLog:
    """The log of the machine whose data folder is `data_dir`, and whose ledger is open as `db`."""

    def __init__(self, data_dir: Path, db: sqlite3.Connection) -> None:
        self._data_dir = data_dir
        self._db = db

    @cached_property
    def _discarded(self) -> set[str]:
        return set(_read_discarded(self._data_dir))

    def lineage_of(self, index: int, head: bytes) -> Lineage:
        """Classify a backup by its last entry. If the ledger is too damaged to tell, it is divergent."""
        with contextlib.suppress(sqlite3.DatabaseError):
            position = recorded_position(self._db, index)
            if position is not None and position[0] == head:
                return Lineage.ANCESTOR
        return Lineage.DISCARDED if head.hex() in self._discarded else Lineage.DIVERGENT

    def find_divergent(self, backups: Iterable[BackupHead], *, is_current: bool) -> tuple[BackupHead, ...]:
        """Return the backups that have records which the school lacks.

        Args:
            is_current: This log has everything that the school has. Otherwise the backups that are further
                on are left out, because this machine may only have to catch up.
        """
        sql = "SELECT (SELECT max(epoch) FROM school_epochs), applied FROM ledger_state"
        return tuple(
            backup
            for backup in backups
            if self.lineage_of(backup.index, backup.head) is Lineage.DIVERGENT
            and (is_current or (backup.epoch, backup.index) <= self._db.execute(sql).fetchone())
        )


def discard(data_dir: Path, heads: Iterable[bytes]) -> None:
    """Let the backups with these heads expire as new ones are written. Raises `OSError`."""
    earlier = _read_discarded(data_dir)
    lines = list(dict.fromkeys([*earlier, *(head.hex() for head in heads)]))
    if lines != earlier:
        text = "\n".join(lines[-MAX_DISCARDED:])
        filesystem.write_atomically(data_dir / DISCARDED_FILE, text.encode("ascii"), 0o644)


def _read_discarded(data_dir: Path) -> list[str]:
    try:
        return filesystem.read(data_dir / DISCARDED_FILE).decode("ascii", "ignore").split()
    except OSError:  # Without the list, more backups are kept.
        return []
