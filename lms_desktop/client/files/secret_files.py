"""Saved files that contain secrets: the recovery kit, invitations and provisioning files.

Where a school shares one desktop account, the next person can open whatever the last one saved. The app
therefore lists these files in the OS user's folder, and offers to delete them at sign-out. It never deletes
one unasked, because the file may be the only copy.

A file is recognised by its path and its hash, so another file that later takes its name is left alone.
"""

import hashlib
import logging
import os
import threading
from pathlib import Path
from typing import Final

from lms_desktop.client.errors import FileWriteError
from lms_desktop.i18n import _
from lms_desktop.system import filesystem
from lms_desktop.wire import Record, WireError, decode, encode

MAX_FILES: Final = 100
_LIST_NAME: Final = "saved-files"
_list_lock = threading.Lock()
logger = logging.getLogger(__name__)


class SecretFile(Record):
    """A saved file. `location` is its absolute path in the file system's encoding."""

    location: bytes
    sha256: bytes

    @property
    def path(self) -> Path:
        return Path(os.fsdecode(self.location))


class _SecretFileList(Record):
    files: tuple[SecretFile, ...]


def remember_secret_file(user_data: Path, path: Path) -> None:
    """Record a file that has just been saved. Only the latest `MAX_FILES` are remembered. Blocking.

    A failure is only logged, because the file itself was saved and its user was told to delete it.
    """
    try:
        saved = SecretFile(os.fsencode(path.absolute()), _hash_file(path))
        with _list_lock:
            others = [file for file in _read_list(user_data) if file.location != saved.location]
            files = (*others, saved)[-MAX_FILES:]
            user_data.mkdir(parents=True, exist_ok=True)
            filesystem.write_atomically(user_data / _LIST_NAME, encode(_SecretFileList(files)))
    except OSError as error:
        logger.warning("Could not record a saved file: %s", error)


def list_secret_files(user_data: Path) -> list[SecretFile]:
    """Return the recorded files that can be read now, which excludes those on unplugged drives. Blocking."""
    return [file for file in _read_list(user_data) if _is_present(file)]


def delete_secret_file(file: SecretFile) -> None:
    """Delete a file without using the recycle bin, unless it has been replaced. Blocking.

    Raises:
        FileWriteError: The file cannot be deleted.
    """
    try:
        if _hash_file(file.path) == file.sha256:
            filesystem.remove(file.path)
    except FileNotFoundError:
        return
    except OSError as error:
        raise FileWriteError(
            _("The file could not be deleted: {reason}.").format(reason=error.strerror or error),
            location=str(file.path),
            hint=_("Close it in other programs and try again."),
        ) from error


def _read_list(user_data: Path) -> tuple[SecretFile, ...]:
    try:
        return decode(_SecretFileList, filesystem.read(user_data / _LIST_NAME)).files
    except FileNotFoundError:
        return ()
    except (OSError, WireError) as error:
        logger.warning("Could not read the list of saved files: %s", error)
        return ()


def _is_present(file: SecretFile) -> bool:
    try:
        return _hash_file(file.path) == file.sha256
    except OSError:
        return False


def _hash_file(path: Path) -> bytes:
    with path.open("rb") as stream:
        return hashlib.file_digest(stream, "sha256").digest()
