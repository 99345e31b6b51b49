"""Looking at files before they are handed over: they are there and not too large, and a PDF opens.

Files go as they are, whatever their kind. A PDF is looked into, by a child process, because nobody could read
a broken one. Other files get a warning if they do not seem to hold the work (see `integrity`).
"""

import asyncio
import hashlib
import json
import os
import stat
from collections.abc import Sequence
from pathlib import Path, PurePath
from typing import Any, NamedTuple
from unicodedata import normalize

from msgspec.structs import replace

from lms_desktop.client.errors import BadFile, BadInput
from lms_desktop.client.files.bounded import Bounds, Child, OutOfBounds
from lms_desktop.client.files.file_names import folded, in_short, portable_paths
from lms_desktop.client.files.generated import Generated
from lms_desktop.client.files.integrity import content_problem, name_problem
from lms_desktop.client.files.scanning import ExclusionPolicy, scan
from lms_desktop.school import limits
from lms_desktop.translation import N_, _, decimal, whole
from lms_desktop.trust.receipts import MAX_FILES, WorkFile
from lms_desktop.trust.wire import Count, Record

BOUNDS = Bounds(seconds=20.0, memory=768 << 20)
SKIPPED_FOLDERS = N_(
    "Packages and caches such as .venv and .git are skipped. Zip the folder to include them."
)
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
    readers will not see, and what to do. `kept` marks a copy from the previous version; `replaces` is the
    file's name in that version, if it was a different one.
    """

    place: bytes
    file: WorkFile
    pages: Count = 0
    warning: str = ""
    kept: bool = False
    replaces: str = ""

    @property
    def is_folder(self) -> bool:
        """Whether this stands for an empty folder: as in a zip, its name ends in a slash."""
        return self.file.name.endswith("/")

    @property
    def path(self) -> Path:
        """Where it is."""
        return Path(os.fsdecode(self.place))


class CandidateFile(NamedTuple):
    """A file to check, with its portable name. The other fields are copied to its `Preflight`."""

    name: str
    path: Path
    replaces: str = ""
    kept: bool = False


async def inspect(
    path: Path, *, name: str = "", limit: int = limits.FILE_BYTES, bounds: Bounds = BOUNDS
) -> Preflight:
    """Look at one file, which is to have this name, or keeps its own.

    Raises BadFile: missing, empty, over the limit, or a PDF that is cut off, encrypted, damaged or without
    pages.
    """
    (name,) = portable_paths([name or path.name])
    (found,) = await asyncio.to_thread(
        inspect_candidates, [CandidateFile(name, path)], limit=limit, bounds=bounds
    )
    return usable(found)


def usable(found: Preflight | BadFile) -> Preflight:
    """A file that was looked at. Raises what was found wrong with it."""
    if isinstance(found, BadFile):
        raise found
    return found


async def inspect_all(paths: Sequence[Path]) -> list[Preflight | BadFile]:
    """Check files and folders that staff hand out; an unusable file is represented by its error.

    Empty folders and executable bits are recorded. Dependencies and caches are skipped, but build output and
    ignored files are not: instructors hand out compiled code and data on purpose.

    Raises:
        BadInput: There are no files, or too many.
    """
    return await asyncio.to_thread(_look_at_all, paths)


async def recheck(entries: Sequence[Preflight]) -> tuple[Preflight, ...]:
    """Refresh a result of `inspect_all`. Raises BadFile if a file is no longer usable."""
    files = [each for each in entries if not each.is_folder]
    current = map(usable, await asyncio.to_thread(inspect_candidates, (), beside=files))
    return (
        *(
            replace(new, file=replace(new.file, executable=old.file.executable))
            for old, new in zip(files, current, strict=True)
        ),
        *(each for each in entries if each.is_folder),
    )


def renamed(files: Sequence[Preflight]) -> str:
    """What is said of files that have other names than on this computer; empty where none has."""
    names = [
        _("{old} is now {new}").format(old=each.path.name, new=PurePath(each.file.name).name)
        for each in files
        if normalize("NFC", each.path.name) != PurePath(each.file.name).name
    ]
    text = _("Renamed, so that every computer can save it: {names}").format(names=in_short(names))
    return text if names else ""


def check_count(count: int, limit: int = MAX_FILES) -> None:
    """Refuse so many files before any is looked at. Raises BadInput."""
    if not count:
        raise BadInput(_("No file was chosen."))
    if count > limit:
        raise BadInput(
            _("These are {count} files, more than {most}.").format(count=whole(count), most=whole(limit)),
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


def _look_at_all(paths: Sequence[Path]) -> list[Preflight | BadFile]:
    """Blocking: as `inspect_all`."""
    check_count(len(paths))
    scans = scan(paths, ExclusionPolicy({Generated.DEPENDENCY, Generated.CACHE}))
    files = [file for each in scans for file in each.files]
    folders = [folder for each in scans for folder in each.empty_folders]
    refused = [error for each in scans for error in each.refused]
    check_count(len(files) + len(refused))
    check_count(len(folders) or 1)
    names = portable_paths([name for name, _path in files + folders])
    entries = [CandidateFile(name, path) for name, (_name, path) in zip(names, files + folders, strict=True)]
    checked = [
        replace(each, file=replace(each.file, executable=True))
        if isinstance(each, Preflight) and _is_executable(each.path)
        else each
        for each in inspect_candidates(entries[: len(files)])
    ]
    if any(isinstance(each, Preflight) for each in checked):
        checked += [
            Preflight(os.fsencode(each.path), WorkFile(f"{each.name}/", 0, bytes(32)))
            for each in entries[len(files) :]
        ]
    return [*checked, *refused]


def _is_executable(path: Path) -> bool:
    try:
        if os.name != "nt":
            return bool(path.stat().st_mode & stat.S_IXUSR)
        with path.open("rb") as file:  # Windows has no such bit, but its scripts may be run on Linux
            return file.read(2) == b"#!"
    except OSError:
        return False


def inspect_candidates(
    candidates: Sequence[CandidateFile],
    *,
    beside: Sequence[Preflight] = (),
    limit: int = limits.FILE_BYTES,
    bounds: Bounds = BOUNDS,
) -> list[Preflight | BadFile]:
    """Check files; an unusable one is represented by its error. Blocking.

    Empty files, such as `__init__.py`, are accepted only together with one that has content.

    Args:
        candidates: The new files.
        beside: Files checked earlier. Those that no candidate replaces are checked again and come first.
        limit: The maximum size of one file, in bytes.
        bounds: The limits of the subprocess that opens PDFs.
    """
    taken = {folded(name) for each in candidates for name in (each.name, each.replaces)}
    earlier = [each for each in beside if folded(each.file.name) not in taken]
    candidates = [*(CandidateFile(e.file.name, e.path, e.replaces, e.kept) for e in earlier), *candidates]
    found = [_measure(candidate, limit) for candidate in candidates]
    if not any(isinstance(each, BadFile) or each.file.size for each in found):
        return [refusal("empty", each.name) for each in candidates]
    opened: dict[Preflight, Preflight | BadFile] = {replace(e, pages=0, warning=""): e for e in earlier}
    new = [each for each in found if isinstance(each, Preflight) and each not in opened and _is_pdf(each)]
    opened.update(zip(new, _look_into(new, bounds), strict=True))
    return [opened.get(each, each) if isinstance(each, Preflight) else each for each in found]


def _measure(candidate: CandidateFile, limit: int) -> Preflight | BadFile:
    name, path, replaces, kept = candidate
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
            data = file.read(size + 1)
    except OSError:
        return refusal("missing", name)
    if len(data) != size:
        return refusal("changed", name)
    damage = content_problem(name, data)
    warning = name_problem(name) or damage
    described = WorkFile(name, size, hashlib.sha256(data).digest(), damaged=bool(damage))
    return Preflight(os.fsencode(path.absolute()), described, 0, warning and _(warning), kept, replaces)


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
            return replace(pdf, pages=pages, warning=warning or pdf.warning)
        case {"problem": str(problem)}:
            return refusal(problem, pdf.file.name)
    return refusal("damaged", pdf.file.name)


def refusal(problem: str, name: str) -> BadFile:
    """The error for a file with this problem: a key of `_MESSAGES`."""
    what, next_step = _MESSAGES.get(problem, _MESSAGES["damaged"])
    return BadFile(_(what), where=name, next_step=_(next_step))
