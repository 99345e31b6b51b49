"""Convert a student's text, code, images and PDFs into a single PDF.

The conversion runs in the `makepdf` subprocess, which has no keys. This module enforces its limits and
translates its error codes.
"""

import asyncio
import json
import tempfile
import threading
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lms_desktop.client.errors import InvalidFileError, InvalidInputError
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.files.preflight import PLACEHOLDER_MESSAGES, READ_ERROR_MESSAGES, check_count
from lms_desktop.i18n import N_, _, format_integer
from lms_desktop.system.filesystem import remove, remove_folder, replace
from lms_desktop.system.limited_process import (
    ProcessCancelledError,
    ResourceLimitError,
    ResourceLimits,
    run_limited,
)

MAX_PARTS = 100
CONVERSION_LIMITS = ResourceLimits(seconds=90.0, memory=1_500_000_000)
MAX_TOTAL_BYTES = 400_000_000
MAX_TEXT_CHARS = 200_000
_MESSAGES = {
    **READ_ERROR_MESSAGES,
    "empty": (N_("The file is empty."), N_("Remove it or choose another file.")),
    "large": (N_("The file is too large to convert."), N_("Make it smaller, or export it as a PDF.")),
    "unknown": (
        N_("This file type cannot be converted to PDF."),
        N_("Export it as a PDF from the program that made it, then choose that file."),
    ),
    "office": (
        N_("Office documents and archives cannot be converted to PDF here."),
        N_("Export it as a PDF from the program that made it, then choose that file."),
    ),
    "heic": (
        N_("HEIC images and videos cannot be converted."),
        N_("Save the image as JPEG or PNG, then choose that file."),
    ),
    "damaged": (N_("The file is damaged and cannot be opened."), N_("Save it again, then choose that file.")),
    "encrypted": (
        N_("The PDF is password-protected."),
        N_("Save a copy without a password, then choose that file."),
    ),
    **PLACEHOLDER_MESSAGES,
    "pixels": (
        N_("The image is larger than 200 megapixels."),
        N_("Resize it and try again."),
    ),
    "pages": (N_("The PDF would have too many pages."), N_("Remove some content or upload your own PDF.")),
    "disk": (N_("The PDF could not be saved."), N_("Free up disk space and try again.")),
}


@dataclass(frozen=True, slots=True)
class ConvertedPdf:
    """The result of a conversion. `missing` holds up to 100 characters that no installed font can show."""

    path: Path
    pages: int
    missing: str


async def convert_to_pdf(
    parts: Sequence[Path] | str, *, name: str, folder: Path, limits: ResourceLimits = CONVERSION_LIMITS
) -> ConvertedPdf:
    """Convert files or text to one PDF. Cancelling the task kills the subprocess.

    Args:
        parts: Files in page order, or plain text.
        name: The PDF's title and file name.
        folder: The PDF goes into a new subfolder of this one, which is created with mode 0700 if missing.

    Raises:
        InvalidFileError: A file cannot be converted.
        InvalidInputError: The input is empty, or exceeds the count or size limit.
    """
    file_name = portable_name(name.removesuffix(".pdf"), suffix=".pdf", fallback="work")
    inputs = await asyncio.to_thread(_validate_inputs, parts, name)
    stop = threading.Event()
    task = asyncio.create_task(asyncio.to_thread(_run, inputs, name, folder, file_name, limits, stop))
    try:
        return await asyncio.shield(task)
    except asyncio.CancelledError:
        stop.set()
        await asyncio.gather(task, return_exceptions=True)
        raise


def _validate_inputs(parts: Sequence[Path] | str, name: str) -> list[dict[str, str]]:
    if isinstance(parts, str):
        if not parts.strip():
            raise InvalidInputError(_("No text entered."), hint=_("Type or paste your text first."))
        if len(parts) > MAX_TEXT_CHARS:
            raise InvalidInputError(
                _("The text has {count} characters. The maximum is {limit}.").format(
                    count=format_integer(len(parts)), limit=format_integer(MAX_TEXT_CHARS)
                ),
                hint=_("Shorten it or submit it as a file."),
            )
        return [{"text": parts, "name": name}]
    check_count(len(parts), MAX_PARTS)
    total = 0
    for path in parts:
        try:
            if not path.is_file():
                raise InvalidFileError(
                    _("This is not a regular file."),
                    location=path.name,
                    hint=_("If it is a folder, choose the files inside it."),
                )
            total += path.stat().st_size
        except OSError as error:
            raise _problem_error("missing", path.name) from error
    if total > MAX_TOTAL_BYTES:
        raise InvalidInputError(
            _("The files total {size} MB. The maximum is {limit} MB.").format(
                size=total // 1_000_000, limit=MAX_TOTAL_BYTES // 1_000_000
            ),
            hint=_("Remove some files or use smaller images."),
        )
    return [{"path": str(path.absolute())} for path in parts]


def _run(
    parts: list[dict[str, str]],
    title: str,
    folder: Path,
    file_name: str,
    limits: ResourceLimits,
    stop: threading.Event,
) -> ConvertedPdf:
    """Run the conversion in a new subfolder, which is removed on failure. Blocking."""
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        work_dir = Path(tempfile.mkdtemp(prefix="generated-", dir=folder))
    except OSError as error:
        raise _problem_error("disk", "") from error
    done = False
    try:
        response = _call_converter(parts, work_dir, title, limits, stop)
        for part in work_dir.glob("[0-9]*.pdf"):
            remove(part)
        output_path = work_dir / file_name
        replace(work_dir / "output.pdf", output_path)
        done = True
        return ConvertedPdf(output_path, int(response["pages"]), str(response["missing"]))
    finally:
        if not done:
            remove_folder(work_dir, ignore_errors=True)


def _call_converter(
    parts: list[dict[str, str]], work_dir: Path, title: str, limits: ResourceLimits, stop: threading.Event
) -> dict[str, Any]:
    request = {"parts": parts, "into": str(work_dir), "title": title}
    try:
        output = run_limited("makepdf", json.dumps(request).encode(), limits, stop)
    except ResourceLimitError as error:
        raise InvalidFileError(
            _("The conversion took too much time or memory."),
            hint=_("Choose fewer or smaller files, or upload your own PDF."),
        ) from error
    except ProcessCancelledError:
        raise asyncio.CancelledError from None
    try:
        response = json.loads(output)
    except ValueError:
        response = {}
    match response:
        case {"pages": int(), "missing": str()}:
            return dict(response)
        case {"problem": str(problem), "part": int(index)} if 0 <= index < len(parts):
            part = parts[index]
            raise _problem_error(problem, Path(part["path"]).name if "path" in part else part["name"])
    raise InvalidFileError(
        _("One of the files could not be converted to PDF."),
        hint=_("Remove the files one at a time to find out which."),
    )


def _problem_error(problem: str, name: str) -> InvalidFileError:
    message, hint = _MESSAGES.get(problem, _MESSAGES["damaged"])
    return InvalidFileError(_(message), location=name, hint=_(hint))
