"""Backs up the school to a USB stick, with the rights of the desktop user. Any member of staff may do so."""

import asyncio
import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from lms_desktop.backup.destination import Destination, open_folder
from lms_desktop.backup.errors import (
    BackupCancelledError,
    BackupError,
    BackupFolderFullError,
    BackupFolderUnavailableError,
)
from lms_desktop.backup.folder import PERMISSION_ERRNOS, ProgressCallback, read_index
from lms_desktop.backup.relay import RelayServer
from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.errors import InvalidFileError, NodeRequestError
from lms_desktop.client.machines.backup import get_backup_state, summarize_contents
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.protocol.local import BackupContents, RelayBackup
from lms_desktop.system.drives import is_on_own_disk

PROGRESS_INTERVAL_S: Final = 0.3
MAX_DURATION_S: Final = 86_400.0
"""A large first backup takes hours. The node ends one that makes no progress much sooner."""


async def back_up_to_stick(session: Session, folder: Path, on_progress: ProgressCallback) -> BackupContents:
    """Write a backup to `folder`, verify it and sync it, so that the drive can then be removed.

    The folder keeps as many backups as this machine's backup settings say. Cancelling the task stops the
    backup, and the next one reuses what was written.

    Raises:
        InvalidFileError: The drive is full, read-only, faulty or unplugged, or is the computer's own disk.
        NodeRequestError: The node cannot make a backup, or the user is not a member of staff.
    """
    assert isinstance(session.link, NodeClient)  # Staff cannot sign in through a gateway.
    keep = (await get_backup_state(session)).keep
    server = RelayServer()
    opener = _open_stick(folder, session.link.data_dir, session.cluster_id, keep)
    writing = asyncio.get_running_loop().run_in_executor(None, _write, server, opener)
    request = RelayBackup(server.port, server.token)
    sending = asyncio.ensure_future(session.send_admin_request(request, timeout_s=MAX_DURATION_S))
    try:
        while not sending.done():
            running = (await get_backup_state(session)).running
            if running is not None:
                on_progress(running.done, running.total)
            await asyncio.wait([sending], timeout=PROGRESS_INTERVAL_S)
        server.stop()
        try:
            sending.result()
        except NodeRequestError as error:
            # A failure of the drive looks like a cancellation to the node. `writing` has the reason.
            if error.code != BackupCancelledError.code:
                raise
        return await writing
    finally:
        server.stop()
        sending.cancel()
        writing.cancel()
        await asyncio.gather(sending, writing, return_exceptions=True)


@contextlib.contextmanager
def _open_stick(folder: Path, data_dir: Path, cluster_id: bytes, keep: int) -> Iterator[Destination]:
    if is_on_own_disk(folder, data_dir):
        raise InvalidFileError(
            _("This folder is on the computer's own disk, so a backup there would be lost with it."),
            location=str(folder),
            hint=_("Plug in a USB stick and choose it."),
        )
    with open_folder(folder, cluster_id, keep=keep) as destination:
        yield destination


def _write(server: RelayServer, opener: contextlib.AbstractContextManager[Destination]) -> BackupContents:
    try:
        return summarize_contents(read_index(server.serve(opener)).header)
    except (BackupError, OSError) as error:
        raise _explain(error) from error


def _explain(error: BackupError | OSError) -> InvalidFileError:
    """Replace advice about services and network shares with advice about the stick."""
    cause = error if isinstance(error, OSError) else error.__cause__
    if isinstance(error, BackupFolderFullError):
        return InvalidFileError(
            _("The backup was not saved, because the stick does not have enough free space."),
            hint=_("Delete other files from the stick, or use a larger one."),
        )
    if isinstance(cause, OSError) and cause.errno in PERMISSION_ERRNOS:
        return InvalidFileError(
            _("The backup was not saved, because the stick is read-only."),
            hint=_("Check its write-protect switch, or use another stick."),
        )
    if isinstance(error, OSError | BackupFolderUnavailableError):
        return InvalidFileError(
            _("The backup was not saved, because the stick was removed or is faulty."),
            hint=_("Plug it in again and repeat the backup, or use another stick."),
        )
    return InvalidFileError(f"{error.message}.", hint=error.hint)
