"""Validate files before upload.

Any file type is accepted if it is readable and within the size limit. PDFs must also open, which is
tested in a subprocess. Other files get a warning if they look damaged (see `integrity`).
"""

import asyncio
import hashlib
import json
import os
import stat
import zipfile
from collections.abc import Sequence
from functools import lru_cache
from pathlib import Path, PurePath
from typing import Any, NamedTuple
from unicodedata import normalize

from msgspec.structs import replace

from lms_desktop.client.errors import InvalidFileError, InvalidInputError, file_read_error
from lms_desktop.client.files.clean_files import remember_clean
from lms_desktop.client.files.file_names import fold_name, portable_paths, summarize_names
from lms_desktop.client.files.folder_scan import ExclusionPolicy, scan
from lms_desktop.client.files.generated_files import GeneratedKind
from lms_desktop.client.files.integrity import content_problem, name_problem
from lms_desktop.documents.archives import MAX_ZIP_MEMBERS, central_directory_size
from lms_desktop.documents.office.conversion import (
    INSPECTED_TYPES,
    ConversionResult,
    can_hide_content,
    inspect_document,
    list_documents,
)
from lms_desktop.documents.pdf_check import MAX_PDF_PAGES, check_header_and_trailer
from lms_desktop.file_types import file_extension, file_type
from lms_desktop.i18n import N_, _, format_decimal, format_integer, ngettext
from lms_desktop.school import limits
from lms_desktop.system.limited_process import (
    HAS_SUBPROCESSES,
    LimitedProcess,
    ResourceLimitError,
    ResourceLimits,
)
from lms_desktop.trust.receipts import MAX_FILES, FileEntry
from lms_desktop.wire import Count, Record

PDF_CHECK_LIMITS = ResourceLimits(seconds=20.0, memory=768 << 20)
SKIPPED_FOLDERS_NOTICE = N_(
    "Packages and caches such as .venv and .git are skipped. Zip the folder to include them."
)
PLACEHOLDER_MESSAGES = {
    "form": (
        N_("The answers in this form are visible only in Adobe Reader."),
        N_("Print it to a new PDF from Adobe Reader, then choose that file."),
    ),
    "portfolio": (
        N_("This is a PDF portfolio, so the documents inside it cannot be displayed."),
        N_("Print each document to a new PDF, then choose those files."),
    ),
}
READ_ERROR_MESSAGES = {
    "missing": (
        N_("The file cannot be read."),
        N_("Check that it has not been moved or deleted, or copy it to this computer first."),
    ),
    "changed": (
        N_("The file changed while it was being read."),
        N_("Close it in other programs, then choose it again."),
    ),
}

_CACHED_INSPECTIONS = 10_000
_DOCUMENT_WARNINGS = {
    "password": N_("The file is password-protected, so it has no preview and the tutor cannot read it."),
    "damaged": N_("The file is damaged, so it has no preview and the tutor cannot read it."),
    "legacy": N_(
        "Without LibreOffice on this computer, the file has no preview and the tutor cannot read it. "
        "Install LibreOffice first, or save the file as .docx, .pptx or PDF."
    ),
    "unconverted": N_(
        "LibreOffice could not open the file, so it has no preview and the tutor cannot read it. "
        "Save it as .docx, .pptx or PDF, without a password."
    ),
}
_MESSAGES = {
    **READ_ERROR_MESSAGES,
    "empty": (N_("The file is empty."), N_("Save your work again, then choose that file.")),
    "no_file": (N_("This is not a regular file."), N_("If it is a folder, choose the files inside it.")),
    "not_pdf": (
        N_("The file is not a PDF."),
        N_("Export or print your work as PDF, then choose that file."),
    ),
    "truncated": (
        N_("The PDF is incomplete."),
        N_("Save or copy it again."),
    ),
    "encrypted": (
        N_("The PDF is password-protected."),
        N_("Save a copy without a password, then choose that file."),
    ),
    "damaged": (
        N_("The PDF is damaged and cannot be opened."),
        N_("Save your work as a PDF again, then choose that file."),
    ),
    "too_complex": (
        N_("The PDF takes too much time or memory to open."),
        N_("Print it to a new PDF, then choose that file."),
    ),
    "many_pages": (N_("The PDF has more than {pages} pages."), N_("Split it into smaller files.")),
    "no_pages": (
        N_("The PDF has no pages."),
        N_("Save your work as a PDF again, then choose that file."),
    ),
}


class CheckedFile(Record):
    """A local file that has passed validation.

    Attributes:
        raw_path: The local path in the file system encoding.
        file: Its name in the upload, and its size and hash when it was checked.
        pages: Page count of a PDF, otherwise 0.
        warning: A user-facing warning, or "".
        is_carried_over: It was copied from the previous version.
        replaces: Its name in the previous version, if different.
    """

    raw_path: bytes
    file: FileEntry
    pages: Count = 0
    warning: str = ""
    is_carried_over: bool = False
    replaces: str = ""

    @property
    def is_folder(self) -> bool:
        """Whether this entry is an empty folder. As in a ZIP archive, its name ends in a slash."""
        return self.file.name.endswith("/")

    @property
    def path(self) -> Path:
        """The local path."""
        return Path(os.fsdecode(self.raw_path))


class CandidateFile(NamedTuple):
    """A file to check, with its portable name. The other fields are copied to its `CheckedFile`."""

    name: str
    path: Path
    replaces: str = ""
    is_carried_over: bool = False


async def inspect_file(
    path: Path,
    *,
    name: str = "",
    limit: int = limits.MAX_UPLOAD_BYTES,
    resource_limits: ResourceLimits = PDF_CHECK_LIMITS,
) -> CheckedFile:
    """Validate and hash one file.

    Args:
        name: Its name in the upload. Defaults to its local name.
        limit: Maximum size in bytes.

    Raises:
        InvalidFileError: The file is missing, empty or too large, or is a PDF that cannot be opened.
    """
    (name,) = portable_paths([name or path.name])
    (result,) = await asyncio.to_thread(
        inspect_candidates, [CandidateFile(name, path)], limit=limit, resource_limits=resource_limits
    )
    return raise_if_invalid(result)


def raise_if_invalid(result: CheckedFile | InvalidFileError) -> CheckedFile:
    """Return the checked file, or raise `result` if it is an error."""
    if isinstance(result, InvalidFileError):
        raise result
    return result


async def inspect_all(paths: Sequence[Path]) -> list[CheckedFile | InvalidFileError]:
    """Check files and folders that staff hand out; an unusable file is represented by its error.

    Empty folders and executable bits are recorded. Dependencies and caches are skipped, but build output and
    ignored files are not: instructors hand out compiled code and data on purpose.

    Raises:
        InvalidInputError: There are no files, or too many.
    """
    results = await asyncio.to_thread(_inspect_all, paths)
    return [
        await with_document_warning(entry) if isinstance(entry, CheckedFile) else entry for entry in results
    ]


async def with_document_warning(entry: CheckedFile) -> CheckedFile:
    """Warn staff if a document cannot be opened."""
    if entry.warning or file_type(entry.file.name) not in INSPECTED_TYPES:
        return entry
    try:
        problem = (await inspect_content(entry)).problem
    except InvalidFileError:
        return entry  # the upload will report the error
    return replace(entry, warning=_(_DOCUMENT_WARNINGS[problem])) if problem in _DOCUMENT_WARNINGS else entry


async def inspect_content(entry: CheckedFile) -> ConversionResult:
    """Report a document's hidden content or problem. Raises `InvalidFileError` if it has changed."""
    name = entry.file.name
    if entry.is_folder or not can_hide_content(name) or not entry.file.size:
        return ConversionResult()
    if file_extension(name) == "zip" and not await asyncio.to_thread(_has_documents, entry.path):
        return ConversionResult()
    return await asyncio.to_thread(_inspect_content, entry.path, PurePath(name).name, entry.file.sha256)


def _has_documents(path: Path) -> bool:
    """Return whether an archive lists any document. One that is damaged has its own warning."""
    try:
        if central_directory_size(path)[0] > MAX_ZIP_MEMBERS:
            return False
        with zipfile.ZipFile(path) as archive:
            return bool(list_documents(archive))
    except OSError, ValueError, NotImplementedError, zipfile.BadZipFile:
        return False


@lru_cache(maxsize=_CACHED_INSPECTIONS)
def _inspect_content(path: Path, name: str, sha256: bytes) -> ConversionResult:
    """Each inspection starts a process, and is needed both when a file is chosen and when it is saved."""
    data = read_limited(path, limits.MAX_UPLOAD_BYTES)
    if hashlib.sha256(data).digest() != sha256:
        raise file_problem_error("changed", name)
    return inspect_document(name, data)


def describe_warnings(files: Sequence[CheckedFile]) -> str:
    """Return one line for each distinct warning, with the names of the files that it applies to."""
    names: dict[str, list[str]] = {}
    for entry in files:
        names.setdefault(entry.warning, []).append(entry.file.name)
    return "\n".join(f"{summarize_names(group)}: {warning}" for warning, group in names.items() if warning)


async def recheck(entries: Sequence[CheckedFile]) -> tuple[CheckedFile, ...]:
    """Refresh a result of `inspect_all`. Raises InvalidFileError if a file is no longer usable."""
    files = [entry for entry in entries if not entry.is_folder]
    results = await asyncio.to_thread(inspect_candidates, (), existing=files)
    current = [
        replace(new, warning=old.warning) if new.file == old.file else await with_document_warning(new)
        for old, new in zip(files, map(raise_if_invalid, results), strict=True)
    ]
    return (
        *(
            replace(new, file=replace(new.file, executable=old.file.executable))
            for old, new in zip(files, current, strict=True)
        ),
        *(entry for entry in entries if entry.is_folder),
    )


def describe_renames(files: Sequence[CheckedFile]) -> str:
    """Return a notice listing the files whose names were sanitised, or "" if there are none."""
    names = [
        _("{old} is now {new}").format(old=entry.path.name, new=PurePath(entry.file.name).name)
        for entry in files
        if normalize("NFC", entry.path.name) != PurePath(entry.file.name).name
    ]
    text = _("Renamed for compatibility: {names}").format(names=summarize_names(names))
    return text if names else ""


def check_count(count: int, limit: int = MAX_FILES) -> None:
    """Raise `InvalidInputError` unless the number of selected files is between 1 and `limit`."""
    if not count:
        raise InvalidInputError(_("No file selected."))
    if count > limit:
        raise InvalidInputError(
            ngettext(
                "You selected {count} file. The maximum is {limit}.",
                "You selected {count} files. The maximum is {limit}.",
                count,
            ).format(count=format_integer(count), limit=format_integer(limit)),
            hint=_("Select only the files that you need."),
        )


def check_size(size: int, limit: int) -> None:
    """Raise `InvalidInputError` if the total size of the selected files exceeds `limit` bytes."""
    if size > limit:
        raise InvalidInputError(
            _("The files total {size} MB. The maximum is {limit} MB.").format(
                size=format_decimal(size / 1e6), limit=f"{limit / 1e6:.0f}"
            ),
            hint=_("Remove some files or use smaller images."),
        )


def _inspect_all(paths: Sequence[Path]) -> list[CheckedFile | InvalidFileError]:
    check_count(len(paths))
    scans = scan(paths, ExclusionPolicy({GeneratedKind.DEPENDENCY, GeneratedKind.CACHE}))
    files = [file for entry in scans for file in entry.files]
    folders = [folder for entry in scans for folder in entry.empty_folders]
    rejected = [error for entry in scans for error in entry.rejected]
    check_count(len(files) + len(rejected))
    check_count(len(folders) or 1)
    names = portable_paths([name for name, _path in files + folders])
    entries = [CandidateFile(name, path) for name, (_name, path) in zip(names, files + folders, strict=True)]
    checked = [
        replace(entry, file=replace(entry.file, executable=True))
        if isinstance(entry, CheckedFile) and _is_executable(entry.path)
        else entry
        for entry in inspect_candidates(entries[: len(files)])
    ]
    if any(isinstance(entry, CheckedFile) for entry in checked):
        checked += [
            CheckedFile(os.fsencode(entry.path), FileEntry(f"{entry.name}/", 0, bytes(32)))
            for entry in entries[len(files) :]
        ]
    return [*checked, *rejected]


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
    existing: Sequence[CheckedFile] = (),
    limit: int = limits.MAX_UPLOAD_BYTES,
    resource_limits: ResourceLimits = PDF_CHECK_LIMITS,
    max_buffered: int = limits.MAX_UPLOAD_BYTES,
) -> list[CheckedFile | InvalidFileError]:
    """Check files; an unusable one is represented by its error. Blocking.

    Empty files, such as `__init__.py`, are accepted only together with one that has content.

    Args:
        candidates: The new files.
        existing: Files checked earlier. Those that no candidate replaces are checked again and come first.
        limit: The maximum size of one file, in bytes.
        resource_limits: For the subprocess that opens PDFs.
        max_buffered: Larger files are never held in memory, so only PDFs among them are checked for damage.
    """
    taken = {fold_name(name) for entry in candidates for name in (entry.name, entry.replaces)}
    earlier = [entry for entry in existing if fold_name(entry.file.name) not in taken]
    candidates = [
        *(CandidateFile(old.file.name, old.path, old.replaces, old.is_carried_over) for old in earlier),
        *candidates,
    ]
    results = [_hash_and_check(candidate, limit, max_buffered) for candidate in candidates]
    if not any(isinstance(entry, InvalidFileError) or entry.file.size for entry in results):
        return [file_problem_error("empty", entry.name) for entry in candidates]
    pdf_results: dict[CheckedFile, CheckedFile | InvalidFileError] = {
        replace(old, pages=0, warning=""): old for old in earlier
    }
    new = [
        entry
        for entry in results
        if isinstance(entry, CheckedFile) and entry not in pdf_results and _is_pdf(entry)
    ]
    pdf_results.update(zip(new, _check_pdfs(new, resource_limits), strict=True))
    return [pdf_results.get(entry, entry) if isinstance(entry, CheckedFile) else entry for entry in results]


def _hash_and_check(
    candidate: CandidateFile, limit: int, max_buffered: int
) -> CheckedFile | InvalidFileError:
    name, path, replaces, is_carried_over = candidate
    try:
        size = path.stat().st_size
        if not path.is_file():  # opening a FIFO would block
            return file_problem_error("no_file", name)
        if size > limit:
            return InvalidFileError(
                _("The file is {size} MB. The maximum size is {limit} MB.").format(
                    size=format_decimal(size / 1e6), limit=f"{limit / 1e6:.0f}"
                ),
                location=name,
                hint=_("Reduce its size, for example by lowering the image resolution."),
            )
        with path.open("rb") as file:
            data = file.read(size + 1) if size <= max_buffered else None
            digest = hashlib.file_digest(file, "sha256") if data is None else hashlib.sha256(data)
            length = file.tell()
    except OSError:
        return file_problem_error("missing", name)
    if length != size:
        return file_problem_error("changed", name)
    damage = "" if data is None else content_problem(name, data)
    warning = name_problem(name) or damage
    metadata = FileEntry(name, size, digest.digest(), damaged=bool(damage))
    return CheckedFile(
        os.fsencode(path.absolute()), metadata, 0, warning and _(warning), is_carried_over, replaces
    )


def _is_pdf(checked: CheckedFile) -> bool:
    """Detect a PDF by its extension or signature."""
    if checked.file.name.lower().endswith(".pdf"):
        return True
    try:
        with checked.path.open("rb") as file:
            return file.read(5) == b"%PDF-"
    except OSError:
        return True  # the PDF check will report the error


def _check_pdfs(
    pdfs: Sequence[CheckedFile], resource_limits: ResourceLimits
) -> list[CheckedFile | InvalidFileError]:
    """Open PDFs in a subprocess. If one kills it, reject that file and start a new subprocess."""
    if not HAS_SUBPROCESSES:  # a parser could not be stopped, so only look at both ends
        problems = [(entry, check_header_and_trailer(entry.path)) for entry in pdfs]
        return [file_problem_error(code, entry.file.name) if code else entry for entry, code in problems]
    results: list[CheckedFile | InvalidFileError] = []
    process = None
    for entry in pdfs:
        if process is None or not process.is_alive:
            process = LimitedProcess("pdfcheck", resource_limits)
        try:
            results.append(_apply_pdf_result(entry, json.loads(process.call(entry.raw_path))))
        except ResourceLimitError:
            results.append(file_problem_error("too_complex", entry.file.name))
        except ValueError:
            results.append(file_problem_error("damaged", entry.file.name))
    if process is not None:
        process.close()
    return results


def _apply_pdf_result(pdf: CheckedFile, response: Any) -> CheckedFile | InvalidFileError:
    match response:
        case {"pages": int(pages), "placeholder": str(placeholder)}:
            if response.get("comments") is False:
                remember_clean(pdf.file)
            warning = " ".join(map(_, PLACEHOLDER_MESSAGES.get(placeholder, ())))
            return replace(pdf, pages=pages, warning=warning or pdf.warning)
        case {"problem": str(problem)}:
            return file_problem_error(problem, pdf.file.name)
    return file_problem_error("damaged", pdf.file.name)


def file_problem_error(problem: str, name: str) -> InvalidFileError:
    """Build the user-facing error for a problem code such as "empty" or "truncated"."""
    message, hint = _MESSAGES.get(problem, _MESSAGES["damaged"])
    return InvalidFileError(
        _(message).format(pages=format_integer(MAX_PDF_PAGES)), location=name, hint=_(hint)
    )


def require_size_limit(path: Path, max_bytes: int) -> None:
    """Raise `InvalidFileError` if a file is missing or too large, without reading it. Blocking."""
    try:
        size = path.stat().st_size
    except OSError as error:
        raise file_read_error(path.name, error) from error
    if size > max_bytes:
        raise _larger_than(path, max_bytes)


def read_limited(path: Path, max_bytes: int) -> bytes:
    """Read a whole file. Blocking. Raises `InvalidFileError` if it is unreadable or too large."""
    require_size_limit(path, max_bytes)
    try:
        with path.open("rb") as file:
            data = file.read(max_bytes + 1)
    except OSError as error:
        raise file_read_error(path.name, error) from error
    if len(data) > max_bytes:  # A pipe has no size, and a file can grow.
        raise _larger_than(path, max_bytes)
    return data


def _larger_than(path: Path, max_bytes: int) -> InvalidFileError:
    message = _("The file is larger than {size} MB.").format(size=max_bytes // 1_000_000)
    return InvalidFileError(message, location=path.name, hint=_("Choose a smaller file."))
