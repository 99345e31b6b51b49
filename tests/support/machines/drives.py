"""A folder on another file system, which stands in for a USB stick."""

import contextlib
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

SHARED_MEMORY = Path("/dev/shm")
STICK_PREFIX = "lms-stick-"
needs_fat = pytest.mark.skipif(
    not shutil.which("fusefat") or not shutil.which("mkfs.vfat"), reason="needs FAT tools"
)


@pytest.fixture
def stick() -> Iterator[Path]:
    """An empty folder that is not on the computer's own disk. Rename it to unplug it."""
    if not os.access(SHARED_MEMORY, os.W_OK):
        pytest.skip("there is no second file system")
    with tempfile.TemporaryDirectory(dir=SHARED_MEMORY, prefix=STICK_PREFIX) as media:
        folder = Path(media, "STICK")
        folder.mkdir()
        yield folder


def show_as_removable(monkeypatch: pytest.MonkeyPatch, *folders: Path) -> None:
    """Make these folders the only mounted drives that this process sees."""
    partitions = [
        SimpleNamespace(mountpoint=str(folder), opts="rw,removable", fstype="vfat", device="/dev/sdb1")
        for folder in folders
    ]
    monkeypatch.setattr(psutil, "disk_partitions", lambda **_options: partitions)


@contextlib.contextmanager
def mounted_fat(image: Path, mount_point: Path, mode: str) -> Iterator[None]:
    """Mount a FAT32 image, which is formatted if it is new. `mode` is "rw+" or "ro"."""
    if not image.exists():
        subprocess.run(["mkfs.vfat", "-F", "32", "-C", image, "300000"], check=True)
    subprocess.run(["fusefat", "-o", mode, image, mount_point], check=True, stderr=subprocess.DEVNULL)
    try:
        yield
    finally:
        subprocess.run(["fusermount", "-u", mount_point], check=True)
