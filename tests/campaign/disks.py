"""A small disk that can be full, and lose its power: an ext4 file system in a file (Linux, root).

At a power cut all is lost that was not flushed yet: the kernel is told to shut the file system down at once,
as xfstests' `godown` does. The next mount replays the journal, as a computer does that starts again. Nothing
stays by luck: the journal is written as seldom as ext4 allows, and a file that replaces another is not
flushed unasked. A disk that forgets what it was told to flush is not played.
"""

import contextlib
import errno
import os
import subprocess
import sys
import time
from pathlib import Path

from tests.campaign.network import execute

SIZE = 1_000_000_000
OPTIONS = "commit=300,noauto_da_alloc"
FILLER = "filler"
BLOCK = 4096
FREE_S = 30.0
XFS_IOC_GOINGDOWN = 0x8004587D
NO_LOG_FLUSH = (2).to_bytes(4, sys.byteorder)


class Disk:
    """Mounted at `folder`; its content lies in `folder`'s neighbour with the suffix `.disk`."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._file = folder.with_suffix(".disk")
        self._filler = folder / FILLER
        folder.mkdir(parents=True)
        with self._file.open("wb") as file:
            file.truncate(SIZE)
        execute("mkfs.ext4", "-q", "-F", "-m", "0", str(self._file))
        self._mount()

    def _mount(self) -> None:
        """By a new device: a mount namespace that somebody made meanwhile keeps the old one, without its
        power, and `mount -o loop` would take that again."""
        device = execute("losetup", "--find", "--show", str(self._file)).strip()
        try:
            execute("mount", "-t", "ext4", "-o", OPTIONS, device, str(self._folder))
        finally:
            execute("losetup", "--detach", device)  # once it is unmounted

    def fill_up(self) -> None:
        """Take away all room that is left."""
        step = SIZE
        with self._filler.open("wb") as file:
            while step >= BLOCK:
                try:
                    os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, step)
                except OSError as error:
                    if error.errno not in (errno.ENOSPC, errno.EFBIG):
                        raise
                    step //= 2

    def make_room(self) -> None:
        """Give the room back."""
        self._filler.unlink()

    def flush(self) -> None:
        """Write all that was not flushed yet, as who changes a disk from outside does in the end."""
        execute("sync", "--file-system", str(self._folder))

    def cut_power(self) -> None:
        """From now on nothing is written or flushed any more."""
        import fcntl  # not on Windows

        folder = os.open(self._folder, os.O_RDONLY)
        try:
            fcntl.ioctl(folder, XFS_IOC_GOINGDOWN, NO_LOG_FLUSH)
        finally:
            os.close(folder)

    def restore_power(self) -> None:
        """Mount what was flushed. Whoever used the disk must be gone."""
        self._unmount()
        self._mount()

    def _unmount(self) -> None:
        give_up = time.monotonic() + FREE_S
        while True:
            try:
                execute("umount", str(self._folder))
                return
            except subprocess.CalledProcessError:  # a process that was killed has not let go yet
                if time.monotonic() > give_up:
                    raise
                time.sleep(0.02)

    def close(self) -> None:
        """Take the disk away. Its file stays, for whoever looks into a violation."""
        with contextlib.suppress(subprocess.CalledProcessError):
            self._unmount()


def disks_work(folder: Path) -> bool:
    """Whether this process may make such disks."""
    if sys.platform != "linux" or os.geteuid() != 0:
        return False
    try:
        disk = Disk(folder)
    except (OSError, subprocess.CalledProcessError):
        return False
    try:
        disk.cut_power()
        disk.restore_power()
    except (OSError, subprocess.CalledProcessError):
        return False
    finally:
        disk.close()
    return True
