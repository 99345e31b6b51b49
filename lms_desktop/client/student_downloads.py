"""A student's downloads of her grades and personal data, which sign-out deletes unless she keeps them.

Where students share one desktop account, the next one could open them. They are only copies, which she can
download again, so they are deleted without asking if she leaves in any other way. Her work is never listed.

Each student has a list of her own, so that nobody is shown the names of another's files. All functions block.
"""

import logging
from collections.abc import Collection
from pathlib import Path
from typing import Final

from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.files import secret_files
from lms_desktop.client.files.secret_files import SecretFile
from lms_desktop.client.session import Session
from lms_desktop.system.drives import list_removable_drives

_LIST_PREFIX: Final = "saved-files-student-"
logger = logging.getLogger(__name__)


def _list_path(session: Session) -> Path:
    return session.user_data / f"{_LIST_PREFIX}{session.cluster_id.hex()[:16]}-{session.person.number}"


def remember_downloads(session: Session, *paths: Path, folder: Path | None = None) -> None:
    """Record what the student has just saved, unless the desktop account or the drive is her own."""
    if session.has_school_account:
        return
    drives = list_removable_drives()
    exposed = [path for path in paths if not any(path.absolute().is_relative_to(drive) for drive in drives)]
    if exposed:
        secret_files.add_to_list(_list_path(session), exposed, folder)


def list_downloads(session: Session) -> list[SecretFile]:
    """Return the student's recorded files that are still there."""
    return secret_files.list_present(_list_path(session))


def keep_downloads(session: Session, files: Collection[SecretFile]) -> None:
    """Leave these files alone from now on."""
    secret_files.remove_from_list(_list_path(session), files)


def delete_downloads(session: Session) -> list[Path]:
    """Delete the student's recorded files. Return those that could not be deleted, which stay recorded."""
    return _delete_listed(_list_path(session))


def delete_abandoned_downloads(session: Session) -> None:
    """Delete the files of other students who left without signing out, as in a power cut."""
    for list_path in session.user_data.glob(f"{_LIST_PREFIX}*"):
        if list_path != _list_path(session):
            _delete_listed(list_path)


def _delete_listed(list_path: Path) -> list[Path]:
    gone = []
    remaining = []
    for file in secret_files.read_list(list_path):
        try:
            secret_files.delete_secret_file(file)
        except FileWriteError:
            logger.warning("Could not delete a student's download")
            remaining.append(file.path)
        else:
            gone.append(file)
    secret_files.remove_from_list(list_path, gone)
    return remaining
