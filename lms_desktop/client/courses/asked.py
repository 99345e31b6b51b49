"""The files that an assignment asks for: in words, and held against what is handed in."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import NamedTuple

from msgspec.structs import replace

from lms_desktop.client.courses.course import course_row
from lms_desktop.client.errors import BadInput
from lms_desktop.client.files.file_names import folded, portable_paths
from lms_desktop.client.files.integrity import is_shortcut, name_problem
from lms_desktop.client.session import Session
from lms_desktop.protocol.local import ListRoom
from lms_desktop.school import limits
from lms_desktop.school.assignments import AskedFile
from lms_desktop.school.machines import MachineRow
from lms_desktop.translation import N_, _
from lms_desktop.trust.receipts import MAX_FILES, WorkFile


class FileKind(NamedTuple):
    """What teachers often ask for; `hint` tells students how they come by it."""

    words: str
    names: tuple[str, ...]
    hint: str = ""


KINDS = (
    FileKind(
        N_("Scratch project (.sb3)"),
        ("*.sb3",),
        N_("In Scratch, choose “File”, then “Save to your computer”."),
    ),
    FileKind(N_("Python file (.py)"), ("*.py",)),
    FileKind(N_("PDF"), ("*.pdf",)),
    FileKind(
        N_("Picture"),
        ("*.png", "*.jpg", "*.jpeg", "*.gif", "*.webp", "*.bmp", "*.svg", "*.tif", "*.tiff", "*.heic"),
    ),
    FileKind(N_("Spreadsheet"), ("*.xlsx", "*.xls", "*.ods", "*.csv", "*.numbers")),
    FileKind(N_("Text document"), ("*.docx", "*.doc", "*.odt", "*.rtf", "*.pages", "*.txt")),
    FileKind(N_("Any file"), ("*",)),
)
_SEVERAL = re.compile(r"(\d{1,3}) ?[x×] (.+)")
_ITEM = re.compile(r'(?:"[^"]*"|[^,])+')
_EXTENSION = re.compile(r"(?!\.env\Z|\.\w{2,}rc\Z)(\.tar)?\.\w{1,5}")  # ".py", but not ".gitignore"


def in_words(asked: Sequence[AskedFile]) -> str:
    """What is asked for, as `read_asked` reads it: "2 × Picture, main.py"."""
    return ", ".join(f"{each.count} × {_what(each)}" if each.count > 1 else _what(each) for each in asked)


def _what(asked: AskedFile) -> str:
    kind = _kind(asked)
    return " | ".join(map(_quoted, asked.names)) if kind is None else _(kind.words)


def _quoted(name: str) -> str:
    """Quote a name that `read_asked` would otherwise take for something else."""
    special = "," in name or _SEVERAL.fullmatch(name) or _EXTENSION.fullmatch(name) or _kind_called(name)
    return f'"{name}"' if special else name


def _kind(asked: AskedFile) -> FileKind | None:
    return next((kind for kind in KINDS if kind.names == asked.names), None)


def hint(asked: Sequence[AskedFile]) -> str:
    """How students come by what is asked for, where that needs to be told."""
    return " ".join(_(kind.hint) for kind in map(_kind, asked) if kind is not None and kind.hint)


def read_asked(text: str) -> tuple[AskedFile, ...]:
    """Parse a comma-separated list of file kinds, names, paths ("css/style.css") and patterns ("*.py").

    "|" separates alternatives, "src/" means any file in that folder, and double quotes protect a name.

    Raises:
        BadInput: A name is invalid, or there are too many.
    """
    found: dict[tuple[str, ...], int] = {}
    for part in filter(None, map(str.strip, _ITEM.findall(text))):
        several = _SEVERAL.fullmatch(part)
        count, what = (int(several[1]), several[2]) if several else (1, part)
        names = _names(what)
        found[names] = min(found.get(names, 0) + max(count, 1), MAX_FILES)
    if len(found) > limits.FILES_ASKED:
        raise BadInput(_("Ask for at most {most} kinds of files.").format(most=limits.FILES_ASKED))
    return tuple(AskedFile(names, count) for names, count in found.items())


def _kind_called(text: str) -> FileKind | None:
    for kind in KINDS:
        if folded(text) in (folded(_(kind.words)), folded(_(kind.words).partition(" (")[0])):
            return kind
    return None


def _names(what: str) -> tuple[str, ...]:
    names: list[str] = []
    for text in map(str.strip, what.split("|")):
        kind = _kind_called(text)
        names += kind.names if kind is not None else [_pattern(text)]
    return tuple(names[: limits.NAMES_ASKED])


def _pattern(text: str) -> str:
    name = f"*{text}" if _EXTENSION.fullmatch(text) else text.strip('"').replace("\\", "/").removeprefix("./")
    if name.endswith("/"):
        name += "*"
    example = re.sub(r"[*?]", "x", name)
    if folded(portable_paths([example])[0]) != folded(example):
        raise BadInput(
            _("“{what}” is not a valid file name.").format(what=text),
            next_step=_("Choose a kind from the list, or write a name such as main.py or *.sb3."),
        )
    return name


def missing_from(asked: Sequence[AskedFile], files: Sequence[WorkFile]) -> tuple[AskedFile, ...]:
    """Like `missing`, but damaged and blank files do not count."""
    return missing(asked, [file.name for file in files if not file.damaged and not is_blank(file)])


def is_blank(file: WorkFile) -> bool:
    """Whether a file is empty, other than markers such as `__init__.py` and `.gitkeep`."""
    return not file.size and not file.name.rpartition("/")[2].startswith((".", "__init__."))


def missing(asked: Sequence[AskedFile], files: Sequence[str]) -> tuple[AskedFile, ...]:
    """What is not among files of these names. Each file counts for one thing, first for what fewest are,
    and for “any file” last. Lock files and shortcuts do not count."""
    fitting = [[name for name in files if _satisfies(each, name)] for each in asked]
    taken: set[str] = set()
    lacking = [0] * len(asked)
    for place in sorted(range(len(asked)), key=lambda at: (asked[at].names == ("*",), len(fitting[at]))):
        mine = [name for name in fitting[place] if name not in taken][: asked[place].count]
        taken.update(mine)
        lacking[place] = asked[place].count - len(mine)
    return tuple(replace(each, count=lack) for each, lack in zip(asked, lacking, strict=True) if lack)


def is_asked(asked: Sequence[AskedFile], name: str) -> bool:
    """Whether a file of this name is among what is asked for, as all is where nothing special is."""
    return not asked or any(_fits(each, name) for each in asked)


def _satisfies(asked: AskedFile, name: str) -> bool:
    return _fits(asked, name) and (not name_problem(name) or any(map(is_shortcut, asked.names)))


def _fits(asked: AskedFile, name: str) -> bool:
    """Match the end of the path, ignoring case."""
    path = f"/{folded(name)}"
    patterns = (folded(each).replace("[", "[[]") for each in asked.names)
    return any(
        fnmatchcase(path, f"*/{pattern}") if "/" in pattern else fnmatchcase(path.rpartition("/")[2], pattern)
        for pattern in patterns
    )


@dataclass(frozen=True, slots=True)
class RoomForWork:
    """What the hand-ins of a course can take on each keeper if each of its `students` hands in once, and what
    is `left` on the `keeper` that has the least room; both in bytes."""

    students: int
    needed: int
    keeper: str
    left: int


async def room_for_work(session: Session, *, course: int, largest: int) -> RoomForWork | None:
    """What it means for the keepers to let students hand in so many bytes. None where none can be asked."""
    students = (await course_row(session, course)).students
    rooms = await session.link.call(ListRoom())
    if not rooms:
        return None
    least = min(rooms, key=lambda each: each.room)
    names = {row.machine: row.name for row in await session.query(MachineRow, "machines")}
    return RoomForWork(students, students * largest, names.get(least.keeper, ""), least.room)
