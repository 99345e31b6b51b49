"""What must lie in the clear on this computer for a while: a folder of this account alone.

Temporary files are removed at sign-out, or after a crash at the next sign-in, unless they are chosen for a
submission. Files that another program can edit are managed by `working_copies` and never removed here.
"""

import asyncio
import contextlib
import tempfile
from collections.abc import Set
from pathlib import Path, PurePosixPath

from lms_desktop.client.errors import DocumentFailed
from lms_desktop.client.files.documents import write_file
from lms_desktop.client.files.file_names import portable_paths
from lms_desktop.client.session import Session
from lms_desktop.client.work import submit, unsubmitted, working_copies
from lms_desktop.files import remove_folder
from lms_desktop.translation import _

_OPENED = "open-"
MADE = "made-"
"""The beginnings of folders' names: copies that were opened go with anybody's sign-in."""


async def copy_out(session: Session, data: bytes, name: str) -> Path:
    """Write a temporary copy for printing, under a safe form of its name. Raises DocumentFailed."""
    return await asyncio.to_thread(_copy_out, session.private, data, name)


async def new_folder(session: Session, kind: str = _OPENED) -> Path:
    """An empty folder for copies, which goes with them at sign-out. Raises DocumentFailed."""
    return await asyncio.to_thread(_new_folder, session.private, kind)


async def in_use(session: Session) -> frozenset[Path]:
    """Return the files that are chosen for a submission or being submitted. Raises SignedOut."""
    groups = [selection.files for selection in (await unsubmitted.selections(session)).values()]
    groups += [submission.files for submission in await submit.unfinished(session)]
    return frozenset(file.path for group in groups for file in group)


def clean(folder: Path, kept: Set[Path] = frozenset()) -> None:
    """Blocking: remove the copies of everybody who used this account, and of this person all but `kept`."""
    for path in folder.parent.glob(f"*/{_OPENED}*"):
        remove_folder(path, ignore_errors=True)
    with contextlib.suppress(OSError):
        for path in folder.iterdir():
            if not path.name.startswith(working_copies.PREFIX) and not any(
                path in keep.parents for keep in kept
            ):
                remove_folder(path, ignore_errors=True)


def _copy_out(folder: Path, data: bytes, name: str) -> Path:
    (place,) = portable_paths([PurePosixPath(name).name])
    return write_file(_new_folder(folder, _OPENED) / place, data)


def _new_folder(folder: Path, kind: str) -> Path:
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        return Path(tempfile.mkdtemp(prefix=kind, dir=folder))
    except OSError as error:
        raise DocumentFailed(
            _("The file could not be written: {reason}.").format(reason=error.strerror or error),
            where=str(folder),
            next_step=_("Make room on the disk."),
        ) from error
