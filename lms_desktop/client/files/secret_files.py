"""Saved files that contain secrets: the recovery kit, invitations, provisioning files and students' data.

Where a school shares one desktop account, the next person can open whatever the last one saved. The app
therefore lists staff's files in the OS user's folder, and offers to delete them at sign-out. It never deletes
one unasked, because the file may be the only copy. For the same reason, the kit, provisioning files and an
administrator's invitations are in a second list, whose files only administrators are asked to delete.

A file is recognised by its path and its hash, so another file that later takes its name is left alone.
"""

import logging
import os
import threading
from collections.abc import Collection, Iterable
from pathlib import Path
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.client.errors import FileWriteError
from lms_desktop.i18n import _
from lms_desktop.system import filesystem
from lms_desktop.system.filesystem import file_sha256
from lms_desktop.wire import Record, WireError, decode, encode

MAX_FILES: Final = 5000
_STAFF_LIST: Final = "saved-files"
_ADMINISTRATORS_LIST: Final = "saved-files-administrators"
_list_lock = threading.Lock()
logger = logging.getLogger(__name__)


class SecretFile(Record):
    """A saved file. `location` is its absolute path in the file system's encoding.

    `folder` is likewise the folder of an export with many files, or empty.
    """

    location: bytes
    sha256: bytes
    folder: bytes = b""

    @property
    def path(self) -> Path:
        return Path(os.fsdecode(self.location))

    @property
    def listed_path(self) -> Path:
        """The file or folder under which the user sees it."""
        return Path(os.fsdecode(self.folder or self.location))


class _SecretFileList(Record):
    files: Annotated[tuple[SecretFile, ...], Meta(max_length=MAX_FILES)]


def remember_secret_file(
    user_data: Path, *paths: Path, folder: Path | None = None, for_administrators: bool = False
) -> None:
    """Record files that have just been saved. At most `MAX_FILES` are remembered. Blocking.

    A failure is only logged, because the files themselves were saved.

    Args:
        paths: Files, or newly created folders, each of which stands for all of its files.
        folder: The folder under which to list the files together.
        for_administrators: Leave the files out of instructors' reminders.
    """
    add_to_list(user_data / (_ADMINISTRATORS_LIST if for_administrators else _STAFF_LIST), paths, folder)


def add_to_list(list_path: Path, paths: Iterable[Path], folder: Path | None) -> None:
    """Like `remember_secret_file`, for the list in the file `list_path`."""
    try:
        saved = {file.location: file for path in paths for file in _describe(path, folder)}
        with _list_lock:
            others = [file for file in read_list(list_path) if file.location not in saved]
            # Single files are forgotten last, so that a large download cannot displace the recovery kit.
            files = tuple(sorted((*others, *saved.values()), key=lambda file: not file.folder)[-MAX_FILES:])
            list_path.parent.mkdir(parents=True, exist_ok=True)
            filesystem.write_atomically(list_path, encode(_SecretFileList(files)))
    except OSError as error:
        logger.warning("Could not record a saved file: %s", error)


def remove_from_list(list_path: Path, files: Collection[SecretFile]) -> None:
    """Forget files, and delete the list once it is empty. A failure is only logged. Blocking."""
    forgotten = set(files)
    try:
        with _list_lock:
            if others := tuple(file for file in read_list(list_path) if file not in forgotten):
                filesystem.write_atomically(list_path, encode(_SecretFileList(others)))
            else:
                filesystem.remove(list_path, missing_ok=True)
    except OSError as error:
        logger.warning("Could not update the list of saved files: %s", error)


def list_secret_files(user_data: Path, *, is_administrator: bool = True) -> list[SecretFile]:
    """Return the recorded files that can be read now, which excludes those on unplugged drives. Blocking."""
    names = (_ADMINISTRATORS_LIST, _STAFF_LIST) if is_administrator else (_STAFF_LIST,)
    return [file for name in names for file in list_present(user_data / name)]


def list_present(list_path: Path) -> list[SecretFile]:
    """Like `list_secret_files`, for the list in the file `list_path`."""
    return [file for file in read_list(list_path) if _is_present(file)]


def delete_secret_file(file: SecretFile) -> None:
    """Delete a file without using the recycle bin, unless it has been replaced. Blocking.

    Raises:
        FileWriteError: The file cannot be deleted.
    """
    try:
        if file_sha256(file.path) == file.sha256:
            filesystem.remove(file.path)
            _remove_empty_folders(file)
    except FileNotFoundError:
        return
    except OSError as error:
        raise FileWriteError(
            _("The file could not be deleted: {reason}.").format(reason=error.strerror or error),
            location=str(file.path),
            hint=_("Close it in other programs and try again."),
        ) from error


def _remove_empty_folders(file: SecretFile) -> None:
    """Remove the file's empty parents inside its export, because they are often named after students."""
    for parent in file.path.parents:
        if file.listed_path in parent.parents:
            filesystem.remove_empty_folder(parent)


def _describe(path: Path, folder: Path | None) -> list[SecretFile]:
    if not path.exists():  # The export was interrupted before it wrote this file.
        return []
    if path.is_dir():
        return [file for child in path.iterdir() for file in _describe(child, folder or path)]
    listed_under = os.fsencode(folder.absolute()) if folder else b""
    return [SecretFile(os.fsencode(path.absolute()), file_sha256(path), listed_under)]


def read_list(path: Path) -> tuple[SecretFile, ...]:
    """Return the files that a list has recorded, or none if it cannot be read. Blocking."""
    try:
        raw = filesystem.read(path)
        return decode(_SecretFileList, raw, limit=len(raw)).files
    except FileNotFoundError:
        return ()
    except (OSError, WireError) as error:
        logger.warning("Could not read the list of saved files: %s", error)
        return ()


def _is_present(file: SecretFile) -> bool:
    try:
        return file_sha256(file.path) == file.sha256
    except OSError:
        return False
