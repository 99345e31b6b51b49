"""Archives and attaches a year's files, with ordinary folders in place of drives."""

from contextlib import AbstractContextManager
from pathlib import Path
from unittest.mock import patch

from lms_desktop.client.machines import year_archives
from lms_desktop.client.machines.year_archives import LoadedArchive, VerifiedCopies
from lms_desktop.client.session import Session
from lms_desktop.system import drives
from tests.support.recovery.waits import finish_earlier_counts, pass_wait


def ignore_progress(step: str, done: int, total: int) -> None:
    pass


def folders_as_drives() -> AbstractContextManager[object]:
    """Make this process take every folder for a drive of its own."""
    return patch.object(drives, "external_disks", lambda folder, data_dir: frozenset([str(folder)]))


def two_drives(folder: Path) -> list[Path]:
    """Return two subfolders, which are created if necessary."""
    folders = [folder / "RED", folder / "BLUE"]
    for drive in folders:
        drive.mkdir(parents=True, exist_ok=True)
    return folders


async def write_copies(admin: Session, year_id: int, folder: Path) -> VerifiedCopies:
    """Write a year's archive to `two_drives`."""
    with folders_as_drives():
        return await year_archives.write_year_archive(admin, year_id, two_drives(folder), ignore_progress)


async def archive_year(admin: Session, year_id: int, folder: Path) -> VerifiedCopies:
    """Write a year's archive and let the waiting period pass. Nodes delete its files shortly afterwards."""
    copies = await write_copies(admin, year_id, folder)
    await year_archives.free_year_files(admin, copies)
    finish_earlier_counts(admin)
    await pass_wait(admin)
    return copies


async def attach_year(admin: Session, year_id: int, folder: Path, drive: int = 0) -> LoadedArchive:
    """Attach one of the copies that `archive_year` wrote."""
    loaded = await year_archives.load_year_archive(admin, year_id, two_drives(folder)[drive], ignore_progress)
    await year_archives.attach_year_files(admin, loaded)
    return loaded
