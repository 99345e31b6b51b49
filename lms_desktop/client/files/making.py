"""Making one PDF of what a student has: texts, code, pictures, PDFs, in their order, or what they typed.

A child process without keys reads the files and draws the pages (`views/reading/makepdf.py` says how); here
are its bounds, and the words for what it could not use.
"""

import asyncio
import json
import tempfile
import threading
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lms_desktop.client.errors import BadFile, BadInput
from lms_desktop.client.files.bounded import Bounds, OutOfBounds, Stopped, run_child
from lms_desktop.client.files.file_names import portable
from lms_desktop.client.files.preflight import PLACEHOLDERS, UNREAD, check_count
from lms_desktop.files import remove, remove_folder, replace
from lms_desktop.translation import N_, _, whole

MAX_PARTS = 100
BOUNDS = Bounds(seconds=90.0, memory=1_500_000_000)
MOST_BYTES = 400_000_000  # of all files together
MOST_TEXT = 200_000  # characters typed or pasted
_WORDS = {
    **UNREAD,
    "empty": (N_("There is nothing in it."), N_("Leave it out, or choose the file that you mean.")),
    "large": (N_("The file is too large to become pages."), N_("Make it smaller, or export it as a PDF.")),
    "unknown": (
        N_("A file of this kind cannot become pages."),
        N_("Export it as a PDF from the program that made it, then choose that file."),
    ),
    "office": (
        N_("A document or archive of this kind cannot become pages here."),
        N_("Export it as a PDF from the program that made it, then choose that file."),
    ),
    "heic": (
        N_("Pictures of this kind (HEIC) and films cannot be read here."),
        N_("Save the picture as JPEG or PNG, then choose that file."),
    ),
    "damaged": (N_("The file is damaged and does not open."), N_("Save it again, then choose that file.")),
    "encrypted": (
        N_("The PDF is protected with a password."),
        N_("Save a copy without a password, then choose that file."),
    ),
    **PLACEHOLDERS,
    "pixels": (
        N_("The picture is too large: it has more than 200 million dots."),
        N_("Save it smaller, then choose that file."),
    ),
    "pages": (N_("These would be too many pages."), N_("Hand in less, or a PDF of your own.")),
    "disk": (N_("The PDF could not be written."), N_("Make room on the disk, then try again.")),
}


@dataclass(frozen=True, slots=True)
class Made:
    """A PDF that was made. `missing`: characters that no font of this computer could show (at most 100)."""

    path: Path
    pages: int
    missing: str


async def make_pdf(parts: Sequence[Path] | str, *, name: str, folder: Path, bounds: Bounds = BOUNDS) -> Made:
    """Make one PDF of files in their order, or of a text, as `NAME.pdf` in a new folder under `folder`.

    `folder` is made where it is missing, for this account alone. Cancelling ends the child. Raises BadFile
    for a file that cannot become pages (`where` is its name), BadInput for no file, too many or too much.
    """
    file_name = portable(name.removesuffix(".pdf"), end=".pdf", fallback="work")
    asked = await asyncio.to_thread(_parts, parts, name)
    stop = threading.Event()
    work = asyncio.create_task(asyncio.to_thread(_run, asked, name, folder, file_name, bounds, stop))
    try:
        return await asyncio.shield(work)
    except asyncio.CancelledError:
        stop.set()
        await asyncio.gather(work, return_exceptions=True)
        raise


def _parts(parts: Sequence[Path] | str, name: str) -> list[dict[str, str]]:
    if isinstance(parts, str):
        if not parts.strip():
            raise BadInput(_("There is no text yet."), next_step=_("Type or paste it first."))
        if len(parts) > MOST_TEXT:
            raise BadInput(
                _("The text has {count} characters, more than {most}.").format(
                    count=whole(len(parts)), most=whole(MOST_TEXT)
                ),
                next_step=_("Save it as a file, or hand in less."),
            )
        return [{"text": parts, "name": name}]
    check_count(len(parts), MAX_PARTS)
    total = 0
    for path in parts:
        try:
            if not path.is_file():
                raise BadFile(
                    _("This is no file."), where=path.name, next_step=_("Choose the files inside of it.")
                )
            total += path.stat().st_size
        except OSError as error:
            raise _bad("missing", path.name) from error
    if total > MOST_BYTES:
        raise BadInput(
            _("The files have {size} MB together, more than the limit of {limit} MB.").format(
                size=total // 1_000_000, limit=MOST_BYTES // 1_000_000
            ),
            next_step=_("Choose fewer, or make pictures smaller."),
        )
    return [{"path": str(path.absolute())} for path in parts]


def _run(
    parts: list[dict[str, str]],
    title: str,
    folder: Path,
    file_name: str,
    bounds: Bounds,
    stop: threading.Event,
) -> Made:
    """Blocking: let the child work in a folder of its own, which goes when nothing came of it."""
    try:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        own = Path(tempfile.mkdtemp(prefix="made-", dir=folder))
    except OSError as error:
        raise _bad("disk", "") from error
    done = False
    try:
        answer = _answer(parts, own, title, bounds, stop)
        for part in own.glob("[0-9]*.pdf"):
            remove(part)
        made = own / file_name
        replace(own / "made.pdf", made)
        done = True
        return Made(made, int(answer["pages"]), str(answer["missing"]))
    finally:
        if not done:
            remove_folder(own, ignore_errors=True)


def _answer(
    parts: list[dict[str, str]], own: Path, title: str, bounds: Bounds, stop: threading.Event
) -> dict[str, Any]:
    request = {"parts": parts, "into": str(own), "title": title}
    try:
        output = run_child("makepdf", json.dumps(request).encode(), bounds, stop)
    except OutOfBounds as error:
        raise BadFile(
            _("This takes too much time or memory to become pages."),
            next_step=_("Choose fewer or smaller files, or hand in a PDF of your own."),
        ) from error
    except Stopped:
        raise asyncio.CancelledError from None
    try:
        answer = json.loads(output)
    except ValueError:
        answer = {}
    match answer:
        case {"pages": int(), "missing": str()}:
            return dict(answer)
        case {"problem": str(problem), "part": int(number)} if 0 <= number < len(parts):
            part = parts[number]
            raise _bad(problem, Path(part["path"]).name if "path" in part else part["name"])
    raise BadFile(
        _("The PDF could not be made: one of the files ended the program that reads it."),
        next_step=_("Leave the files out one by one to find it."),
    )


def _bad(problem: str, name: str) -> BadFile:
    what, next_step = _WORDS.get(problem, _WORDS["damaged"])
    return BadFile(_(what), where=name, next_step=_(next_step))
