"""Lets tests start without what the editor's Run wrote, also in a folder of downloaded submissions.

A teacher's download has every submitted file. A file beside the students' folders lists those that Run wrote.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Final

import msgspec

from lms_desktop.i18n import _
from lms_desktop.sandbox.folders import ProgramFilesError
from lms_desktop.sandbox.process import ProgramFiles

RUN_OUTPUT_FILE: Final = ".run-output.json"

type Originals = Mapping[str, bytes | None]
"""By name, the starter content of each file that Run changed or deleted, or None if Run created it."""


class _RunOutputFile(msgspec.Struct):
    """`folders` has each student's `Originals` as indexes into `contents`, which a class mostly shares."""

    folders: dict[str, dict[str, int | None]]
    contents: list[bytes]


def with_originals(files: ProgramFiles, originals: Originals) -> dict[str, bytes]:
    """Return the files as they were before any run."""
    return {name: data for name, data in {**files, **originals}.items() if data is not None}


def encode_run_output(by_folder: Mapping[str, Originals]) -> bytes:
    """Return the content of `RUN_OUTPUT_FILE`."""
    indexes: dict[bytes, int] = {}

    def index(data: bytes | None) -> int | None:
        return None if data is None else indexes.setdefault(data, len(indexes))

    folders = {
        folder: {name: index(data) for name, data in originals.items()}
        for folder, originals in by_folder.items()
    }
    return msgspec.json.encode(_RunOutputFile(folders, list(indexes)))


def read_run_output(parent: Path) -> dict[str, Originals]:
    """Return the originals by the name of a student's folder in `parent`. Raises `ProgramFilesError`."""
    path = parent / RUN_OUTPUT_FILE
    try:
        stored = msgspec.json.decode(path.read_bytes(), type=_RunOutputFile)
        return {
            folder: {name: None if index is None else stored.contents[index] for name, index in names.items()}
            for folder, names in stored.folders.items()
        }
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, IndexError, RecursionError) as error:
        hint = _("Download or create it again.")
        raise ProgramFilesError(_("The file cannot be read."), location=str(path), hint=hint) from error
