"""Recognising the drive at a backup folder's path."""

import sys
from pathlib import Path

import pytest

from lms_desktop.backup.errors import BackupFolderUnavailableError
from lms_desktop.node.backup.known_drives import require_known_drive
from tests.support.machines.drives import stick as stick

CLUSTER_ID = bytes(32)


@pytest.mark.skipif(sys.platform == "win32", reason="uses POSIX mount points")
def test_empty_mount_point_is_refused_even_if_it_took_the_first_backup(stick: Path, tmp_path: Path) -> None:
    mount_point = tmp_path / "usb"
    unmounted = tmp_path / "unmounted"
    unmounted.mkdir()

    def check(drive: Path, *, accept_new: bool = False) -> None:
        mount_point.unlink(missing_ok=True)
        mount_point.symlink_to(drive)
        require_known_drive(tmp_path, mount_point, CLUSTER_ID, accept_new=accept_new)

    check(unmounted)
    check(unmounted)
    check(stick, accept_new=True)
    with pytest.raises(BackupFolderUnavailableError, match="not connected"):
        check(unmounted)
    check(stick)
