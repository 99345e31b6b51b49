"""Temporary plaintext files, in a folder that only this OS account can read.

They are removed at sign-out, or after a crash at the next sign-in, unless they are selected for a submission.
Files that another program can edit are managed by `working_copies` and never removed here.
"""

import asyncio
import contextlib
import tempfile
from collections.abc import Set
from pathlib import Path, PurePosixPath

from lms_desktop.client.errors import FileWriteError
from lms_desktop.client.files.file_names import portable_paths
from lms_desktop.client.files.printouts import write_file
from lms_desktop.client.session import Session
from lms_desktop.client.submissions import submit, unsubmitted, working_copies
from lms_desktop.i18n import _
from lms_desktop.system.filesystem import remove_folder

_OPENED_PREFIX = "open-"
GENERATED_PREFIX = "generated-"
"""Folder name prefixes. Copies opened for viewing are removed when any user signs in."""


async def write_temp_file(session: Session, data: bytes, name: str) -> Path:
    """Write a temporary copy for printing, under a sanitised name, and return its path.

    Raises:
        FileWriteError: The file cannot be written.
    """
    return await asyncio.to_thread(_write_temp_file, session.private_dir, data, name)


async def create_temp_folder(session: Session, prefix: str = _OPENED_PREFIX) -> Path:
    """Create an empty folder that is removed at sign-out.

    Raises:
        FileWriteError: The folder cannot be created.
    """
    return await asyncio.to_thread(_create_temp_folder, session.private_dir, prefix)


async def files_in_use(session: Session) -> frozenset[Path]:
    """Return the files that are chosen for a submission or being submitted. Raises SignedOutError."""
    groups = [selection.files for selection in (await unsubmitted.load_selections(session)).values()]
    groups += [submission.files for submission in await submit.list_pending_uploads(session)]
    return frozenset(file.path for group in groups for file in group)


def remove_temp_files(folder: Path, preserve: Set[Path] = frozenset()) -> None:
    """Remove this user's temporary files and every user's opened copies. Blocking.

    Args:
        folder: The user's private folder.
        preserve: Files whose folders must remain.
    """
    for path in folder.parent.glob(f"*/{_OPENED_PREFIX}*"):
        remove_folder(path, ignore_errors=True)
    with contextlib.suppress(OSError):
        for path in folder.iterdir():
            if not path.name.startswith(working_copies.PREFIX) and not any(
                path in preserved.parents for preserved in preserve
            ):
                remove_folder(path, ignore_errors=True)


def _write_temp_file(folder: Path, data: bytes, name: str) -> Path:
    (safe_name,) = portable_paths([PurePosixPath(name).name])
    return write_file(_create_temp_folder(folder, _OPENED_PREFIX) / safe_name, data)


def _create_temp_folder(folder: Path, prefix: str) -> Path:
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        return Path(tempfile.mkdtemp(prefix=prefix, dir=folder))
    except OSError as error:
        raise FileWriteError(
            _("The file could not be saved: {reason}.").format(reason=error.strerror or error),
            location=str(folder),
            hint=_("Free up some disk space."),
        ) from error
