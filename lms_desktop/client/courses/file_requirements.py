"""Parse, format and check the file types and names that an assignment requires."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import NamedTuple

from msgspec.structs import replace

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.file_names import fold_name, portable_paths
from lms_desktop.client.files.integrity import is_shortcut, name_problem
from lms_desktop.client.session import Session
from lms_desktop.i18n import N_, _
from lms_desktop.protocol.local import ListStorageSpace
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import RequiredFile
from lms_desktop.school.machines.machines import list_machines
from lms_desktop.trust.receipts import MAX_FILES, FileEntry

PYTHON_FILE = RequiredFile(("*.py",))
"""What an assignment that asks for a Python program requires at first."""


class FileCategory(NamedTuple):
    """A predefined file type that instructors can require.

    Attributes:
        label: Untranslated display name.
        patterns: Glob patterns that match the type.
        hint: Untranslated instructions that tell students how to produce such a file.
    """

    label: str
    patterns: tuple[str, ...]
    hint: str = ""


FILE_TYPES = (
    FileCategory(
        N_("Scratch project (.sb3)"),
        ("*.sb3",),
        N_("In Scratch, choose “File”, then “Save to your computer”."),
    ),
    FileCategory(N_("Python file (.py)"), ("*.py",)),
    FileCategory(N_("PDF"), ("*.pdf",)),
    FileCategory(
        N_("Image"),
        ("*.png", "*.jpg", "*.jpeg", "*.gif", "*.webp", "*.bmp", "*.svg", "*.tif", "*.tiff", "*.heic"),
    ),
    FileCategory(N_("Spreadsheet"), ("*.xlsx", "*.xls", "*.ods", "*.csv", "*.numbers")),
    FileCategory(N_("Text document"), ("*.docx", "*.doc", "*.odt", "*.rtf", "*.pages", "*.txt")),
    FileCategory(N_("Any file"), ("*",)),
)
_COUNT_PREFIX = re.compile(r"(\d{1,3}) ?[x×] (.+)")
_ITEM = re.compile(r'(?:"[^"]*"|[^,])+')
_EXTENSION = re.compile(r"(?!\.env\Z|\.\w{2,}rc\Z)(\.tar)?\.\w{1,5}")  # ".py", but not ".gitignore"


def requires_code(requirements: Sequence[RequiredFile]) -> bool:
    """Return whether the instructor asks for a file that the app can run."""
    return any(is_program(name) for requirement in requirements for name in requirement.names)


def format_requirements(requirements: Sequence[RequiredFile]) -> str:
    """Format requirements in the syntax that `parse_requirements` accepts: "2 × Image, main.py"."""
    return ", ".join(
        f"{requirement.count} × {_format_requirement(requirement)}"
        if requirement.count > 1
        else _format_requirement(requirement)
        for requirement in requirements
    )


def _format_requirement(requirement: RequiredFile) -> str:
    file_type = _find_type(requirement)
    return (
        " | ".join(map(_quote_if_ambiguous, requirement.names)) if file_type is None else _(file_type.label)
    )


def _quote_if_ambiguous(name: str) -> str:
    """Quote a file name that would otherwise parse as a list, count, extension or file type."""
    is_ambiguous = (
        "," in name
        or _COUNT_PREFIX.fullmatch(name)
        or _EXTENSION.fullmatch(name)
        or _find_type_by_label(name)
    )
    return f'"{name}"' if is_ambiguous else name


def _find_type(requirement: RequiredFile) -> FileCategory | None:
    return next((file_type for file_type in FILE_TYPES if file_type.patterns == requirement.names), None)


def format_hints(requirements: Sequence[RequiredFile]) -> str:
    """Return instructions for producing the required file types, or "" if there are none."""
    return " ".join(
        _(file_type.hint)
        for file_type in map(_find_type, requirements)
        if file_type is not None and file_type.hint
    )


def parse_requirements(text: str) -> tuple[RequiredFile, ...]:
    """Parse a comma-separated list of file types, names, paths ("css/style.css") and globs ("*.py").

    "|" separates alternatives, "src/" means any file in that folder, and double quotes escape a name.

    Raises:
        InvalidInputError: A name is invalid, or there are too many.
    """
    counts: dict[tuple[str, ...], int] = {}
    for part in filter(None, map(str.strip, _ITEM.findall(text))):
        match = _COUNT_PREFIX.fullmatch(part)
        count, spec = (int(match[1]), match[2]) if match else (1, part)
        names = _parse_alternatives(spec)
        counts[names] = min(counts.get(names, 0) + max(count, 1), MAX_FILES)
    if len(counts) > limits.MAX_REQUIRED_FILES:
        raise InvalidInputError(
            _("You can require at most {limit} file types.").format(limit=limits.MAX_REQUIRED_FILES)
        )
    return tuple(RequiredFile(names, count) for names, count in counts.items())


def _find_type_by_label(text: str) -> FileCategory | None:
    for file_type in FILE_TYPES:
        if fold_name(text) in (
            fold_name(_(file_type.label)),
            fold_name(_(file_type.label).partition(" (")[0]),
        ):
            return file_type
    return None


def _parse_alternatives(spec: str) -> tuple[str, ...]:
    names: list[str] = []
    for text in map(str.strip, spec.split("|")):
        file_type = _find_type_by_label(text)
        names += file_type.patterns if file_type is not None else [_parse_pattern(text)]
    return tuple(names[: limits.MAX_FILE_PATTERNS])


def _parse_pattern(text: str) -> str:
    name = f"*{text}" if _EXTENSION.fullmatch(text) else text.strip('"').replace("\\", "/").removeprefix("./")
    if name.endswith("/"):
        name += "*"
    example = re.sub(r"[*?]", "x", name)
    if fold_name(portable_paths([example])[0]) != fold_name(example):
        raise InvalidInputError(
            _("“{name}” is not a valid file name.").format(name=text),
            hint=_("Choose a file type from the list, or enter a name such as main.py or *.sb3."),
        )
    return name


def find_missing_files(
    requirements: Sequence[RequiredFile], files: Sequence[FileEntry]
) -> tuple[RequiredFile, ...]:
    """Return the requirements that `files` leave unmet. Damaged and empty files do not count."""
    return find_missing_by_name(
        requirements, [file.name for file in files if not file.damaged and not is_blank(file)]
    )


def is_blank(file: FileEntry) -> bool:
    """Return whether a file is empty and is not a marker such as `__init__.py` or `.gitkeep`."""
    return not file.size and not file.name.rpartition("/")[2].startswith((".", "__init__."))


def find_missing_by_name(
    requirements: Sequence[RequiredFile], files: Sequence[str]
) -> tuple[RequiredFile, ...]:
    """Return the requirements that the file names leave unmet, each with its remaining count.

    A file satisfies at most one requirement. Files are assigned greedily, starting with the requirement that
    has the fewest matches and ending with "any file". Lock files and shortcuts do not count.
    """
    matches = [[name for name in files if _satisfies(requirement, name)] for requirement in requirements]
    used: set[str] = set()
    shortfalls = [0] * len(requirements)
    for index in sorted(
        range(len(requirements)), key=lambda i: (requirements[i].names == ("*",), len(matches[i]))
    ):
        assigned = [name for name in matches[index] if name not in used][: requirements[index].count]
        used.update(assigned)
        shortfalls[index] = requirements[index].count - len(assigned)
    return tuple(
        replace(requirement, count=shortfall)
        for requirement, shortfall in zip(requirements, shortfalls, strict=True)
        if shortfall
    )


def matches_requirements(requirements: Sequence[RequiredFile], name: str) -> bool:
    """Return whether a file name matches any requirement. With no requirements, every name matches."""
    return not requirements or any(_matches(requirement, name) for requirement in requirements)


def is_required(requirements: Sequence[RequiredFile], name: str) -> bool:
    """Return whether a file is asked for by its name or type, and not merely as any file."""
    return any(_matches(requirement, name) for requirement in requirements if requirement.names != ("*",))


def _satisfies(requirement: RequiredFile, name: str) -> bool:
    return _matches(requirement, name) and (
        not name_problem(name) or any(map(is_shortcut, requirement.names))
    )


def _matches(requirement: RequiredFile, name: str) -> bool:
    """Match the end of the path, ignoring case."""
    path = f"/{fold_name(name)}"
    patterns = (fold_name(glob).replace("[", "[[]") for glob in requirement.names)
    return any(
        fnmatchcase(path, f"*/{pattern}") if "/" in pattern else fnmatchcase(path.rpartition("/")[2], pattern)
        for pattern in patterns
    )


@dataclass(frozen=True, slots=True)
class StorageEstimate:
    """The disk space that an assignment's submissions could use, and the space available.

    Attributes:
        students: Number of enrolled students.
        needed_bytes: Space used on each storage node if every student submits once at the size limit.
        storage_node: Name of the storage node with the least free space.
        free_bytes: Free space on that node.
    """

    students: int
    needed_bytes: int
    storage_node: str
    free_bytes: int


async def estimate_storage(session: Session, *, course: int, max_bytes: int) -> StorageEstimate | None:
    """Estimate the disk space needed if each student submits `max_bytes`.

    Returns:
        The estimate, or None if no storage node responds.
    """
    students = (await get_course(session, course)).students
    reports = await session.link.call(ListStorageSpace())
    if not reports:
        return None
    fullest = min(reports, key=lambda report: report.free_bytes)
    names = {row.machine: row.name for row in await session.query(list_machines)}
    return StorageEstimate(
        students, students * max_bytes, names.get(fullest.storage_node, ""), fullest.free_bytes
    )
