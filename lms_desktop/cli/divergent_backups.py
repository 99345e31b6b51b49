"""Tells the user of `lms-desktop admin` about backups that have records which the school lacks."""

import asyncio
import sqlite3
from collections.abc import Iterable
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.backup.folder import list_backups
from lms_desktop.backup.format import BackupHeader
from lms_desktop.client.connection.node_client import NodeClient, is_listening
from lms_desktop.client.errors import ClientError
from lms_desktop.client.machines.backup import format_divergent_backups, head_of
from lms_desktop.i18n import _
from lms_desktop.node.backup.lineage import LocalLog
from lms_desktop.node.storage.database import connect_reader
from lms_desktop.node.storage.log_storage import LEDGER_FILE
from lms_desktop.protocol.local import BackupHead, FindDivergentBackups
from lms_desktop.school.machines.lifecycle import get_school
from lms_desktop.school.machines.machines import storage_node_ids


@dataclass(frozen=True, slots=True)
class BackupDivergence:
    """The divergent backups in a folder, and a localised warning if there are any."""

    backups: tuple[BackupHead, ...] = ()
    warning: str = ""

    @property
    def remedy(self) -> str:
        """The commands that end the warning."""
        return _(
            "To bring the records back, run “lms-desktop admin repair FOLDER”. To give them up, run "
            "“lms-desktop admin backup FOLDER --discard-divergent”."
        )


def compare_folder(data_dir: Path, folder: Path) -> BackupDivergence:
    """Like `compare_backups`, for every readable backup in a folder. Raises `BackupError`."""
    return compare_backups(data_dir, filter(None, (listing.header for listing in list_backups(folder))))


def compare_backups(data_dir: Path, headers: Iterable[BackupHeader]) -> BackupDivergence:
    """Compare backups with the school in a data folder. None diverges if there is no readable school."""
    with suppress(OSError, sqlite3.Error), closing(connect_reader(data_dir / LEDGER_FILE)) as db:
        for school in get_school(db):
            heads = tuple(head_of(header) for header in headers if header.cluster_id == school.cluster_id)
            backups = _find_divergent(data_dir, db, heads) if heads else ()
            return BackupDivergence(backups, format_divergent_backups(backups, school.zone))
    return BackupDivergence()


def _find_divergent(
    data_dir: Path, db: sqlite3.Connection, heads: tuple[BackupHead, ...]
) -> tuple[BackupHead, ...]:
    """Ask the node if it is running, because only it knows whether it has caught up."""
    if is_listening(data_dir):
        with suppress(ClientError), closing(NodeClient(data_dir)) as link:
            link.start()
            return asyncio.run(link.call(FindDivergentBackups(heads)))
    has_no_peer = len(storage_node_ids(db)) == 1
    return LocalLog(data_dir, db).find_divergent(heads, is_current=has_no_peer)
