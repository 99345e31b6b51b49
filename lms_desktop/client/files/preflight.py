"""Looking at files before they are handed over: they are there and not too large, and a PDF opens.

Files go as they are, whatever their kind. A PDF is looked into, by a child process, because nobody could read
a broken one.
"""

import asyncio
import hashlib
import json
import os
from collections.abc import Sequence
from pathlib import Path, PurePath
from typing import Any
from unicodedata import normalize

from lms_desktop.client.errors import BadFile, BadInput
from lms_desktop.client.files.archives import Folder
from lms_desktop.client.files.bounded import Bounds, Child, OutOfBounds
from lms_desktop.client.files.file_names import folded, in_short, portable_paths
from lms_desktop.school import limits
from lms_desktop.translation import N_, _, decimal, whole
from lms_desktop.trust.receipts import MAX_FILES, WorkFile
from lms_desktop.trust.wire import Count, Record

BOUNDS = Bounds(seconds=20.0, memory=768 << 20)
PLACEHOLDERS = {
    "form": (
        N_("The pages do not show what is filled in: this form opens in Adobe Reader alone."),
        N_("Print it there to a new PDF, then choose that file."),
    ),
    "portfolio": (
        N_("The pages do not show the documents inside: this is a portfolio."),
        N_("Print each of them to a new PDF, then choose those files."),
    ),
}
UNREAD = {
    "missing": (
        N_("The file cannot be read."),
        N_("Check that it is still there, or copy it to this computer first."),
    ),
    "changed": (
        N_("The file changed while it was read."),
        N_("Close it in other programs, then choose it again."),
    ),
}

_MESSAGES = {
    **UNREAD,
    "empty": (N_("The file is empty."), N_("Save your work again, then choose that file.")),
    "no_file": (N_("This is no file."), N_("Choose the files inside of it.")),
    "not_pdf": (
        N_("The file is not a PDF."),
        N_("Export or print your work as PDF, then choose that file."),
    ),
    "truncated": (
        N_("The PDF is cut off: its end is missing."),
        N_("Save or copy it again; the copying may have stopped."),
    ),
    "encrypted": (
        N_("The PDF is protected with a password."),
        N_("Save a copy without a password, then choose that file."),
    ),
    "damaged": (
        N_("The PDF is damaged and does not open."),
        N_("Save your work as a PDF again, then choose that file."),
    ),
    "endless": (
        N_("The PDF takes too much time or memory to open."),
        N_("Print it to a new PDF, then choose that file."),
    ),
    "no_pages": (
        N_("The PDF has no pages."),
        N_("Save your work as a PDF again, then choose that file."),
    ),
}


class Preflight(Record):
    """A file on this computer as it was when it was looked at, and the name that it is to have.

    `place` is its path as the system writes it; `pages` are those of a PDF, else 0. `warning` says what its
    readers will not see, and what to do.
    """

    place: bytes
    file: WorkFile
    pages: Count = 0
    warning: str = ""

    @property
    def path(self) -> Path:
        """Where it is."""
        return Path(os.fsdecode(self.place))


async def inspect(
    path: Path, *, name: str = "", limit: int = limits.FILE_BYTES, bounds: Bounds = BOUNDS
) -> Preflight:
    """Look at one file, which is to have this name, or keeps its own.

    Raises BadFile: missing, empty, over the limit, or a PDF that is cut off, encrypted, damaged or without
    pages.
    """
    names = portable_paths([name or path.name])
    (found,) = await asyncio.to_thread(_look_at, list(zip(names, [path], strict=True)), limit, bounds=bounds)
    return usable(found)


def usable(found: Preflight | BadFile) -> Preflight:
    """A file that was looked at. Raises what was found wrong with it."""
    if isinstance(found, BadFile):
        raise found
    return found


async def inspect_all(
    paths: Sequence[Path], *, beside: Sequence[Preflight] = ()
) -> list[Preflight | BadFile]:
    """Look at files, and at all in the folders among them, and again at those `beside` them whose names none
    of them takes; one that cannot be used is told by its error.

    Raises BadInput where there are none, or too many, BadFile for a folder that cannot be read.
    """
    return await asyncio.to_thread(_look_at_all, paths, beside)


def renamed(files: Sequence[Preflight]) -> str:
    """What is said of files that have other names than on this computer; empty where none has."""
    names = [
        _("{old} is now {new}").format(old=each.path.name, new=PurePath(each.file.name).name)
        for each in files
        if not normalize("NFC", each.path.as_posix()).endswith(each.file.name)
    ]
    text = _("Renamed, so that every computer can save it: {names}").format(names=in_short(names))
    return text if names else ""


def check_count(count: int) -> None:
    """Refuse so many files before any is looked at. Raises BadInput."""
    if not count:
        raise BadInput(_("No file was chosen."))
    if count > MAX_FILES:
        raise BadInput(
            _("These are {count} files, more than {most}.").format(count=whole(count), most=MAX_FILES),
            next_step=_("Choose those that belong to your work."),
        )


def check_size(size: int, limit: int) -> None:
    """Refuse files that have more than so many bytes together. Raises BadInput."""
    if size > limit:
        raise BadInput(
            _("The files have {size} MB together, more than the limit of {limit} MB.").format(
                size=decimal(size / 1e6), limit=f"{limit / 1e6:.0f}"
            ),
            next_step=_("Choose fewer, or make pictures smaller."),
        )


def _look_at_all(paths: Sequence[Path], beside: Sequence[Preflight]) -> list[Preflight | BadFile]:
    """Blocking: as `inspect_all`."""
    check_count(len(paths) or len(beside))
    named: list[tuple[str, Path]] = []
    refused: list[Preflight | BadFile] = []
    for path in paths:
        if not path.is_dir():
            named.append((path.name, path))
            continue
        for entry in Folder(path).entries():
            name = f"{path.name}/{entry.name}"
            if entry.problem:
                refused.append(BadFile(entry.problem, where=name))
            else:
                named.append((name, path / entry.name))
    names = portable_paths([name for name, _path in named])
    taken = set(map(folded, names))
    chosen = [(each.file.name, each.path) for each in beside if folded(each.file.name) not in taken]
    chosen += zip(names, [path for _name, path in named], strict=True)
    check_count(len(chosen) + len(refused))
    return _look_at(chosen, limits.FILE_BYTES, beside) + refused


def _look_at(
    named: Sequence[tuple[str, Path]], limit: int, known: Sequence[Preflight] = (), bounds: Bounds = BOUNDS
) -> list[Preflight | BadFile]:
    """Blocking: what each file is, or why it cannot be used. One without content belongs to others that have
    some, as the `__init__.py` of a package does, but is no work. What is `known` and still the same is not
    opened again."""
    found = [_measure(name, path, limit) for name, path in named]
    if not any(isinstance(each, BadFile) or each.file.size for each in found):
        return [refusal("empty", name) for name, _path in named]
    opened: dict[Preflight, Preflight | BadFile] = {Preflight(each.place, each.file): each for each in known}
    new = [each for each in found if isinstance(each, Preflight) and each not in opened and _is_pdf(each)]
    opened.update(zip(new, _look_into(new, bounds), strict=True))
    return [opened.get(each, each) if isinstance(each, Preflight) else each for each in found]


def _measure(name: str, path: Path, limit: int) -> Preflight | BadFile:
    try:
        size = path.stat().st_size
        if not path.is_file():  # to open a pipe would wait for who writes into it
            return refusal("no_file", name)
        if size > limit:
            return BadFile(
                _("The file has {size} MB, more than the limit of {limit} MB.").format(
                    size=decimal(size / 1e6), limit=f"{limit / 1e6:.0f}"
                ),
                where=name,
                next_step=_("Make it smaller, for example by lowering the resolution of pictures."),
            )
        with path.open("rb") as file:
            digest = hashlib.file_digest(file, "sha256").digest()
            if file.tell() != size:
                return refusal("changed", name)
    except OSError:
        return refusal("missing", name)
    return Preflight(os.fsencode(path.absolute()), WorkFile(name, size, digest))


def _is_pdf(found: Preflight) -> bool:
    """Whether a file says that it is a PDF, by its name or its first bytes."""
    if found.file.name.lower().endswith(".pdf"):
        return True
    try:
        with found.path.open("rb") as file:
            return file.read(5) == b"%PDF-"
    except OSError:
        return True  # the child tells


def _look_into(pdfs: Sequence[Preflight], bounds: Bounds) -> list[Preflight | BadFile]:
    """Blocking: let a child open PDFs. One that ends it is refused, and another child goes on behind it."""
    looked: list[Preflight | BadFile] = []
    child = None
    for each in pdfs:
        if child is None or not child.alive:
            child = Child("pdfcheck", bounds)
        try:
            looked.append(_judge(each, json.loads(child.ask(each.place))))
        except OutOfBounds:
            looked.append(refusal("endless", each.file.name))
        except ValueError:
            looked.append(refusal("damaged", each.file.name))
    if child is not None:
        child.close()
    return looked


def _judge(pdf: Preflight, answer: Any) -> Preflight | BadFile:
    match answer:
        case {"pages": int(pages), "placeholder": str(placeholder)}:
            warning = " ".join(map(_, PLACEHOLDERS.get(placeholder, ())))
            return Preflight(pdf.place, pdf.file, pages, warning)
        case {"problem": str(problem)}:
            return refusal(problem, pdf.file.name)
    return refusal("damaged", pdf.file.name)


def refusal(problem: str, name: str) -> BadFile:
    """The error for a file with this problem: a key of `_MESSAGES`."""
    what, next_step = _MESSAGES.get(problem, _MESSAGES["damaged"])
    return BadFile(_(what), where=name, next_step=_(next_step))
