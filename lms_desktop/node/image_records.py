"""Keeps the school's verified records in a disk image, so that its clones only catch up.

`keep` moves the log and its tables to a subfolder, where nothing reads them. A clone therefore starts and
joins like any new machine. `offer` then asks the school whether its log continues the image's. If it does,
the node restarts, and `install_if_accepted` puts the records in place of its empty ledger. From then on it is
like a machine whose first download was interrupted.

The records are only a cache. Whatever is wrong with them, they are set aside and the node downloads the log.

See docs/design/consensus.md#guests.
"""

import asyncio
import logging
import sqlite3
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from lms_desktop.config import PROVISIONING_FILE, Seed
from lms_desktop.errors import translatable
from lms_desktop.node import upgrade
from lms_desktop.node.errors import NodeError, PeerError
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.data_dir import LOCK_FILE, clear_data_dir, unique_timestamped_path
from lms_desktop.node.machine.identity import KEY_FILE
from lms_desktop.node.membership.join import CONNECT_TIMEOUT_S, HANDSHAKE_TIMEOUT_S
from lms_desktop.node.outbox import outbox_db
from lms_desktop.node.recovery.archive import UNUSED_IMAGE_PREFIX
from lms_desktop.node.storage import database, migrations
from lms_desktop.node.storage.log_storage import LEDGER_FILE, LogStorage, disk_full_error
from lms_desktop.node.storage.segment_files import SEGMENTS_DIR
from lms_desktop.node.transport.clients import RpcClient
from lms_desktop.node.transport.cluster_file import LocalMachine, load_cluster_info
from lms_desktop.node.transport.sockets import Context
from lms_desktop.protocol.consensus import HardState, Position
from lms_desktop.protocol.peers import GetLogEntry
from lms_desktop.school.machines.machines import storage_node_ids
from lms_desktop.system import filesystem
from lms_desktop.system.logs import LOG_FOLDER
from lms_desktop.wire import InvalidDataError

IMAGE_FOLDER: Final = "image"
ACCEPTED_FILE: Final = "accepted"
_STAGING_FOLDER: Final = f"{IMAGE_FOLDER}.new"
_RECORDS: Final = (LEDGER_FILE, f"{LEDGER_FILE}-wal", SEGMENTS_DIR)
_log = logging.getLogger(__name__)


class _UnusableImageError(Exception):
    """The image's records are not a prefix of the school's, or the school did not confirm it."""


def keep(folder: Path) -> None:
    """Empty a stopped node's data folder like `clear_data_dir`, but keep its records. Safe to repeat.

    Raises:
        NodeError: There are no records to keep. Nothing is deleted.
    """
    image = folder / IMAGE_FOLDER
    staging = folder / _STAGING_FOLDER
    if _has_whole_log(folder):
        # The keys go first, so that a power cut cannot leave a voter that has lost part of its log.
        clear_data_dir(folder, _RECORDS)
        staging.mkdir()
        _move_to_image(folder)
    elif filesystem.exists(staging / LEDGER_FILE):  # The last attempt was interrupted.
        clear_data_dir(folder, (*_RECORDS, _STAGING_FOLDER))
        _move_to_image(folder)
    elif filesystem.exists(image / LEDGER_FILE):
        filesystem.remove(image / ACCEPTED_FILE, missing_ok=True)
        clear_data_dir(folder, (IMAGE_FOLDER,))
    else:
        raise NodeError(
            translatable("This computer does not have the school's whole log"),
            location=str(folder),
            hint=translatable(
                "Join the school with a Standard provisioning file and wait until this computer has caught "
                "up, or leave out --keep-records."
            ),
        )
    filesystem.fsync_directory(folder)


def _move_to_image(folder: Path) -> None:
    staging = folder / _STAGING_FOLDER
    for name in _RECORDS:
        if filesystem.exists(folder / name):
            filesystem.replace(folder / name, staging / name)
    filesystem.fsync_directory(staging)
    filesystem.replace(staging, folder / IMAGE_FOLDER)


def discard_if_interrupted(folder: Path) -> None:
    """Delete the records that an interrupted `keep` has left, because no erasure would reach them."""
    staging = folder / _STAGING_FOLDER
    if not filesystem.exists(staging):
        return
    if not filesystem.exists(folder / LEDGER_FILE):  # The other records belong to the ledger that was moved.
        filesystem.remove(folder / f"{LEDGER_FILE}-wal", missing_ok=True)
        if filesystem.exists(folder / SEGMENTS_DIR):
            filesystem.remove_folder(folder / SEGMENTS_DIR)
        filesystem.fsync_directory(folder)
    filesystem.remove_folder(staging)
    _log.warning("deleted the records of an unfinished disk image")


def require_data_dir(folder: Path) -> None:
    """Raise `NodeError` if a folder is missing, or has files but none that shows it to be a node's."""
    signs = (
        folder / LOCK_FILE,
        folder / KEY_FILE,
        folder / LEDGER_FILE,
        folder / outbox_db.FILE_NAME,
        folder / IMAGE_FOLDER / LEDGER_FILE,
        folder / _STAGING_FOLDER / LEDGER_FILE,
    )
    if any(filesystem.exists(path) for path in signs):
        return
    from_installer = (PROVISIONING_FILE, LOG_FOLDER)
    if not filesystem.is_dir(folder) or any(path.name not in from_installer for path in folder.iterdir()):
        raise NodeError(
            translatable("This is not a data folder of LMS Desktop, so nothing was deleted"),
            location=str(folder),
            hint=translatable("Check the folder's name (--data DIR)."),
        )


def require_workstation(folder: Path) -> None:
    """Raise `NodeError` if a stopped node is a storage node.

    A reset deletes its files and its vote. Kept records are only a cache, and cannot restore a school.
    """
    cluster = load_cluster_info(folder)
    if cluster is None or not _has_whole_log(folder):
        return
    with migrations.connect_read_only(folder / LEDGER_FILE) as db:
        is_storage = cluster.machine in storage_node_ids(db)
    if is_storage:
        raise NodeError(
            translatable("This is a storage computer, and its copy of the school's files would be deleted"),
            location=str(folder),
            hint=translatable(
                "Take the image from a workstation, or stop using this one for storage first. To delete the "
                "copy anyway, use --discard-work."
            ),
        )


def _has_whole_log(folder: Path) -> bool:
    path = folder / LEDGER_FILE
    with suppress(OSError, sqlite3.Error, UnicodeError), migrations.connect_read_only(path) as db:
        return upgrade.replay_target(db) is not None
    return False


async def offer(
    me: LocalMachine, context: Context, seeds: Sequence[Seed], on_progress: Callable[[int], None]
) -> bool:
    """Prepare the image's records for a machine that has just joined, if the school's log continues them.

    Args:
        seeds: The machines whose answer is trusted.
        on_progress: Is given each new percentage of a replay, if an older release's records need one.

    Returns:
        Whether the next boot will install them. The caller must then restart before it stores anything.
    """
    image = me.folder / IMAGE_FOLDER
    if not filesystem.exists(image / LEDGER_FILE):
        return False
    try:
        await asyncio.to_thread(database.read_ahead, image / LEDGER_FILE)
        upgrade.check_versions(image)
        with closing(await upgrade.open_storage(image, upgrade.NO_SNAPSHOTS, on_progress)) as storage:
            last = _last_committed(storage, me)
            if await _head_in_school(me, context, seeds, last.index) != last.head:
                raise _UnusableImageError(f"the school's log does not have their entry {last.index}")
            _hand_over(storage, last, me.identity.incarnation)
        filesystem.write_atomically(image / ACCEPTED_FILE, b"")
    except (_UnusableImageError, NodeError, InvalidDataError, OSError, sqlite3.Error, UnicodeError) as error:
        _log.warning("cannot use the records in the disk image: %s", error)
        return False
    _log.info("using the records in the disk image, up to entry %d", last.index)
    return True


def _last_committed(storage: LogStorage, me: LocalMachine) -> Position:
    """Return the end of the committed log, if it is of the school and epoch that this machine has joined."""
    with closing(Ledger(storage.db, storage)) as ledger:
        index = max(storage.commit_index, ledger.applied)
        if not ledger.applied or index > storage.last_index:
            raise _UnusableImageError("they are damaged")
        if ledger.cluster_id != me.cluster.cluster_id:
            raise _UnusableImageError("they are another school's")
        if (ledger.epoch, ledger.epoch_id) != (me.cluster.epoch, me.cluster.epoch_id):
            raise _UnusableImageError("the school has been repaired since")
    entry = storage.entry(index) if index > storage.base.index else None
    return storage.base if entry is None else entry.position


async def _head_in_school(me: LocalMachine, context: Context, seeds: Sequence[Seed], index: int) -> bytes:
    """Return the head hash of an entry of the school's log, or no bytes if the log is shorter.

    The first answer decides. A seed that accepts this machine's key has applied its enrolment, so it has the
    school's log up to a point after the image was taken.
    """
    keys = {seed.curve_public for seed in seeds}
    peers = [peer for peer in me.cluster.peers.values() if peer.curve_public in keys]
    for timeout_s in (CONNECT_TIMEOUT_S, HANDSHAKE_TIMEOUT_S):
        for peer in peers:
            address = f"tcp://{peer.host}:{peer.files_port}"
            with (
                suppress(PeerError),
                closing(RpcClient(context, me.identity.curve, peer.curve_public, address)) as client,
            ):
                entry = await client.request(me.header.frame(), GetLogEntry(index), timeout_s)
                return b"" if entry is None else entry.head
    raise _UnusableImageError("no computer in the provisioning file answered")


def _hand_over(storage: LogStorage, last: Position, incarnation: bytes) -> None:
    """Drop the original machine's vote, boot count and uncommitted entries, and leave a single file."""
    storage.write(HardState(term=last.term, commit=last.index), last.index + 1, ())
    storage.db.execute("DELETE FROM node_boot")
    storage.set_incarnation(incarnation)
    if not storage.shrink_wal():
        raise disk_full_error(storage.path)


def install_if_accepted(folder: Path) -> None:
    """Replace the empty ledger with the records that `offer` accepted. After a crash, call it again."""
    image = folder / IMAGE_FOLDER
    if not filesystem.exists(image / ACCEPTED_FILE):
        return
    if filesystem.exists(image / LEDGER_FILE):
        for suffix in ("-wal", "-shm"):
            filesystem.remove(folder / f"{LEDGER_FILE}{suffix}", missing_ok=True)
        segments = folder / SEGMENTS_DIR
        segments.mkdir(exist_ok=True)
        for path in filesystem.list_matching(image / SEGMENTS_DIR, "*"):
            filesystem.replace(path, segments / path.name)
        filesystem.fsync_directory(segments)
        filesystem.fsync_directory(folder)
        filesystem.replace(image / LEDGER_FILE, folder / LEDGER_FILE)  # the commit point
        filesystem.fsync_directory(folder)
    filesystem.remove_folder(image)
    filesystem.fsync_directory(folder)


def set_aside(folder: Path) -> None:
    """Leave the image's records to expire, because this machine has a log of its own."""
    image = folder / IMAGE_FOLDER
    if not filesystem.exists(image):
        return
    # A failed `offer` may have left the marker, and a later boot must never replace a log that is in use.
    filesystem.remove(image / ACCEPTED_FILE, missing_ok=True)
    filesystem.fsync_directory(image)
    target = unique_timestamped_path(folder / UNUSED_IMAGE_PREFIX)
    try:
        filesystem.replace(image, target)
    except OSError as error:  # An overlay file system cannot rename a folder of its image.
        _log.warning("cannot set aside the records in the disk image: %s", error)
    else:
        _log.warning("set aside the records in the disk image as %s", target.name)
