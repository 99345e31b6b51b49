"""Giving annotated work back: matched to students by its names, shown first, sent only after a yes.

What goes back to a student is sealed under a key of its own and kept by the keepers like a hand-in; the key
stands inside the grade's sealed content, so that it is seen when the grade is released, and by nobody before.

Whose work a file is, its name tells, or that of a folder above it: as the bulk download made them, or Moodle.
The student gets it by the name that they gave it.

    Larsen, Mia (mia) - v2 - on time/web/index.html      the login decides; it goes back as web/index.html
    Larsen, Mia (mia) - v2 - on time - essay.pdf         a copy from the grading room: back as essay.pdf
    mia.pdf, Larsen Mia.pdf                              so does a bare login, or a name that only one has
    Mia Larsen_1234_assignsubmission_file_/work.pdf      Moodle's folders: the full name decides
    Mia Larsen_1234_assignsubmission_file_work.pdf       Moodle's flat files: it goes back as work.pdf

What stands behind that is what the student called their file, and must not give it to somebody else.
"""

import asyncio
import hashlib
import re
import unicodedata
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from pathlib import Path, PurePosixPath

from msgspec import structs

from lms_desktop.client.concurrency import for_each
from lms_desktop.client.courses.course import assignment_row
from lms_desktop.client.errors import BadFile, CannotOpen, ClientError, NodeUnreachable
from lms_desktop.client.files.archives import Archive, Folder, FoundFile, open_source
from lms_desktop.client.files.copies import copy_for_upload
from lms_desktop.client.files.file_names import folded, portable_paths
from lms_desktop.client.files.files import StoredFiles, put_files
from lms_desktop.client.files.generated import Generated, generated_files
from lms_desktop.client.files.naming import People
from lms_desktop.client.files.preflight import Preflight, check_count, inspect
from lms_desktop.client.grading.bulk import INDEX
from lms_desktop.client.grading.grading import StudentRow, files_of, grading_room, save_draft
from lms_desktop.client.sealed import GRADE_FILE, GradeContent, Returned
from lms_desktop.client.session import Session, refusal
from lms_desktop.client.work import private
from lms_desktop.files import remove, remove_folder
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.grades import GradeFile, GradeFileRow
from lms_desktop.translation import _
from lms_desktop.trust.sealing import FileKey, SealingContext, new_item_key

_LOGIN = re.compile(r"\(([a-z0-9][a-z0-9._@+-]*)\)", re.IGNORECASE | re.ASCII)
_VERSION = re.compile(r"\) - v(\d{1,6})(?!\d)(?: - [^-]+ - (?P<file>.+))?", re.ASCII | re.DOTALL)
_MOODLE = re.compile(
    r"(?P<name>.+?)_\d+_assignsubmission_(?:file|onlinetext)(?:_(?P<file>.*))?", re.ASCII | re.DOTALL
)
_KEPT_BY_PROGRAMS = (".xopp", ".bak", "~")
"""Endings of what programs that write on PDFs keep beside them for themselves."""


@dataclass(frozen=True, slots=True)
class Match:
    """Who it may be (one: found; none: nobody; several: they share the name), which version of theirs the
    name tells (None: it does not say), and what the student calls the file.
    """

    students: tuple[StudentRow, ...]
    version: int | None = None
    name: str = ""


class Names:
    """Everyone whom a file may be for."""

    def __init__(self, students: Sequence[StudentRow]) -> None:
        self._logins: dict[str, list[StudentRow]] = {}
        self._people = People(students)
        self._names: dict[str, list[StudentRow]] = {}
        for student in students:
            self._logins.setdefault(student.login, []).append(student)
            self._names.setdefault(_bare(student.name), []).append(student)

    def match(self, path: str) -> Match:
        """Whose file this is, by its name with the folders above it, divided by slashes."""
        parts = PurePosixPath(path).parts or ("",)
        for depth, part in enumerate(parts):
            below = "/".join(parts[depth + 1 :])
            moodle = _MOODLE.fullmatch(part)
            if moodle is not None:
                students = tuple(self._names.get(_bare(moodle["name"]), ()))
                return Match(students, name=below or moodle["file"] or part)
            named = {login.lower() for login in _LOGIN.findall(part)} & self._logins.keys()
            if named:
                version = _VERSION.search(part)
                students = tuple(student for login in sorted(named) for student in self._logins[login])
                told = int(version[1]) if version and len(students) == 1 else None
                return Match(students, told, below or (version and version["file"]) or part)
        stem = PurePosixPath(parts[-1]).stem
        for text in (stem, stem.replace("_", " ")):
            for line in self._people.read(" ".join(text.split())):
                if line.sure or len(line.people) > 1:
                    return Match(line.people, name=parts[-1])
        return Match(())


def _bare(name: str) -> str:
    """The letters and digits of a name: programs leave out, or replace, what is between."""
    whole = unicodedata.normalize("NFKC", name).casefold()
    return "".join(char for char in whole if unicodedata.category(char)[0] in "LMN")


AT_ONCE = 3


class ReturnState(StrEnum):
    """What will happen with a file: only what is MATCHED is returned, all of a student together."""

    MATCHED = "matched"
    UNCHANGED = "unchanged"
    GENERATED = "generated"
    UNMATCHED = "unmatched"
    AMBIGUOUS = "ambiguous"
    TOO_LARGE = "too large"
    UNUSABLE = "unusable"


@dataclass(frozen=True, slots=True)
class ReturnLine:
    """One file of the preview; `note` says why it is not returned, or what is unusual about it."""

    name: str
    size: int
    state: ReturnState
    note: str = ""
    student: StudentRow | None = None  # with the version that the file was written on as the graded one
    checked: Preflight | None = None


@dataclass(frozen=True, slots=True)
class ReturnPreview:
    """What returning these files would do. `close` it: unpacked files lie in a private folder until then."""

    assignment: int
    lines: tuple[ReturnLine, ...]
    folder: Path

    @property
    def matched(self) -> tuple[ReturnLine, ...]:
        """The files that would be returned."""
        return tuple(line for line in self.lines if line.state is ReturnState.MATCHED)

    @property
    def students(self) -> tuple[tuple[StudentRow, tuple[Preflight, ...]], ...]:
        """Who would get something, and what."""
        found: dict[int, tuple[StudentRow, list[Preflight]]] = {}
        for line in self.matched:
            assert line.student is not None
            assert line.checked is not None
            found.setdefault(line.student.student, (line.student, []))[1].append(line.checked)
        return tuple((student, tuple(files)) for student, files in found.values())

    async def close(self) -> None:
        """Remove what was unpacked."""
        await asyncio.to_thread(remove_folder, self.folder, ignore_errors=True)


@dataclass(frozen=True, slots=True)
class ReturnedAll:
    """What came of it: how many students' files are with the class, and (student, why) of the others."""

    returned: int
    failed: tuple[tuple[str, str], ...]


async def preview_returns(
    session: Session,
    *,
    assignment: int,
    path: Path,
    on_step: Callable[[int, int], None] | None = None,
) -> ReturnPreview:
    """Look at a folder or a zip and say what returning its files would do; nothing is sent.

    `on_step` is called with files looked at and files in all. Raises BadFile where the whole cannot be used.
    """
    rows = (await grading_room(session, assignment=assignment)).rows
    submitted, hashes = await _submitted(session, rows)
    source = await asyncio.to_thread(open_source, path)
    folder = await private.new_folder(session)
    try:
        entries = await asyncio.to_thread(source.entries)
        names = Names(rows)
        generated = await asyncio.to_thread(generated_files, [entry.name for entry in entries])
        looked = []
        for number, entry in enumerate(entries):
            match = names.match(entry.name)
            kind = generated.get(entry.name, Generated.CONFIG)
            if kind is not Generated.CONFIG and not any(
                match.name in submitted.get(row.student, ()) for row in match.students
            ):  # left behind when the grader ran the project
                looked.append(ReturnLine(entry.name, entry.size, ReturnState.GENERATED, _(kind.value)))
            elif match.students or PurePosixPath(entry.name).name != INDEX:
                looked.append(await _look(source, entry, match, folder / str(number), hashes))
            if on_step is not None:
                on_step(number + 1, len(entries))
            await asyncio.sleep(0)  # thousands of skipped files must not freeze the window
    except BaseException:
        await asyncio.to_thread(remove_folder, folder, ignore_errors=True)
        raise
    finally:
        await asyncio.to_thread(source.close)
    return ReturnPreview(assignment, _of_one_version(looked), folder)


async def return_all(
    session: Session, *, preview: ReturnPreview, on_step: Callable[[int, int], None] | None = None
) -> ReturnedAll:
    """Seal and keep every matched file, and put those of each student into their grade as a draft: seen at
    the next release. Points and feedback stay as they are. Raises NodeUnreachable.
    """
    failed: list[tuple[str, str]] = []
    done = 0
    students = preview.students
    # Grades may have changed since the preview was made.
    current = {row.student: row for row in (await grading_room(session, assignment=preview.assignment)).rows}

    async def give_back(to: tuple[StudentRow, tuple[Preflight, ...]]) -> None:
        nonlocal done
        student, files = to
        student = structs.replace(current.get(student.student, student), submission=student.submission)
        try:
            await return_files(session, assignment=preview.assignment, row=student, files=files)
        except NodeUnreachable:
            raise
        except ClientError as error:
            failed.append((student.name, str(error)))
        done += 1
        if on_step is not None:
            on_step(done, len(students))

    await for_each(students, give_back, at_once=AT_ONCE)
    return ReturnedAll(done - len(failed), tuple(failed))


async def return_files(
    session: Session, *, assignment: int, row: StudentRow, files: Sequence[Preflight]
) -> Returned:
    """Add files to a student's draft grade; see `keep_files`."""
    value = row.value or GradeContent()
    returned = await keep_files(session, assignment=assignment, row=row, files=files, earlier=value.returned)
    await save_draft(
        session,
        assignment=assignment,
        row=row,
        points=value.points,
        feedback=value.feedback,
        returned=returned,
    )
    return returned


async def keep_files(
    session: Session,
    *,
    assignment: int,
    row: StudentRow,
    files: Sequence[Preflight],
    earlier: Returned | None = None,
) -> Returned:
    """Encrypt and store files for a student's grade, together with those returned `earlier`.

    A new file replaces an earlier one only if it has the same name.

    Raises BadFile, BadInput for too many, CannotOpen, DocumentFailed, Refused, NodeRefused.
    """
    names = portable_paths([each.file.name for each in files])
    files = [
        structs.replace(each, file=structs.replace(each.file, name=name))
        for each, name in zip(files, names, strict=True)
    ]
    replaced = set(map(folded, names))
    others = tuple(file for file in (earlier.files if earlier else ()) if folded(file.name) not in replaced)
    check_count(len(files) + len(others))
    if earlier is None or not others:
        return await _store(session, assignment, row, files)
    folder = await private.new_folder(session)
    try:
        kept = await copy_for_upload(await open_returned(session, earlier), others, folder)
        return await _store(session, assignment, row, [*kept, *files])
    finally:
        await asyncio.to_thread(remove_folder, folder, ignore_errors=True)


async def _store(session: Session, assignment: int, row: StudentRow, files: Sequence[Preflight]) -> Returned:
    course = (await assignment_row(session, assignment)).course
    place = session.new_place()
    item_key = new_item_key()
    key = FileKey(item_key, place.context(GRADE_FILE, course, assignment))
    manifest = await put_files(session.link, files, key=key)
    command = GradeFile(assignment, row.student, manifest, sum(each.file.size for each in files))
    label = _("Work returned to {name}").format(name=row.name)
    envelope = session.sign(session.keys, place, command)
    item = await session.hand_over(envelope, manifest, label)
    item = await session.follow(item, until=ItemState.ACCEPTED, timeout_s=session.link.timeouts.commit_s)
    if item.state is ItemState.REFUSED:
        raise refusal(item, label)
    return Returned(place.reference, tuple(each.file for each in files), item_key)


async def open_returned(session: Session, returned: Returned) -> StoredFiles:
    """The returned files, for whoever could open the grade that carries them. Raises CannotOpen."""
    found = await session.query(GradeFileRow, "grade_file", returned.file)
    if not found:
        raise CannotOpen(
            _("The returned file is not on this computer yet."),
            next_step=_("Wait a moment, then open it again."),
        )
    row = found[0]
    key = FileKey(
        returned.key, SealingContext(GRADE_FILE, row.course, row.assignment, row.author, row.lane, row.seq)
    )
    return StoredFiles(session.link, row.manifest, key, returned.files)


async def _submitted(
    session: Session, rows: tuple[StudentRow, ...]
) -> tuple[dict[int, set[str]], dict[int, set[bytes]]]:
    """Return the names and the hashes of the files of all versions, by student."""
    versions = [version for row in rows for version in row.versions]
    opened = await files_of(session, versions, timeout_s=None)
    names: dict[int, set[str]] = {}
    hashes: dict[int, set[bytes]] = {}
    for version in versions:
        files = opened.get(version.submission, ())
        names.setdefault(version.student, set()).update(file.name for file in files)
        hashes.setdefault(version.student, set()).update(file.sha256 for file in files)
    return names, hashes


def _line(entry: FoundFile, match: Match) -> ReturnLine:
    """A file with its student and their version, if its name tells."""
    line = ReturnLine(entry.name, entry.size, ReturnState.MATCHED)
    if entry.name.lower().endswith(_KEPT_BY_PROGRAMS):
        return replace(
            line, state=ReturnState.UNUSABLE, note=_("A program that writes on PDFs keeps this for itself.")
        )
    if entry.problem:
        state = ReturnState.TOO_LARGE if entry.too_large else ReturnState.UNUSABLE
        return replace(line, state=state, note=entry.problem)
    if not match.students:
        note = _("No student's login or name is in its name.")
        if entry.name.lower().endswith(".zip"):
            note = _("A zip inside is not opened: unpack it first, or choose it alone.")
        return replace(line, state=ReturnState.UNMATCHED, note=note)
    if len(match.students) > 1:
        names = ", ".join(f"{student.name} ({student.login})" for student in match.students)
        return replace(line, state=ReturnState.AMBIGUOUS, note=names)
    (student,) = match.students
    line = replace(line, student=student)
    if match.version is None:
        return line
    try:
        graded, note = student.graded_as(match.version)
    except KeyError:
        return replace(line, state=ReturnState.UNMATCHED, note=_("There is no such version of this student."))
    return replace(line, student=graded, note=note)


async def _look(
    source: Folder | Archive, entry: FoundFile, match: Match, to: Path, hashes: dict[int, set[bytes]]
) -> ReturnLine:
    """Unpack a matched file and look into it, unless it is known: an original often lies beside its copy."""
    line = _line(entry, match)
    if line.state is not ReturnState.MATCHED or line.student is None:
        return line
    try:
        earlier = _returned_as(line.student, match.name)
        if not await asyncio.to_thread(
            _extract_if_new, source, entry, to, hashes.get(line.student.student, set()), earlier
        ):
            note = _("The same file as was handed in or returned.")
            return replace(line, state=ReturnState.UNCHANGED, note=note)
        checked = await inspect(to, name=match.name)
        replacing = _("Replaces the file returned earlier.") if earlier else ""
        return replace(line, checked=checked, note=line.note or checked.warning or replacing)
    except BadFile as error:
        return replace(line, state=ReturnState.UNUSABLE, note=error.what)


def _returned_as(row: StudentRow, name: str) -> bytes | None:
    """Return the hash of the file that the student's grade already has under this name."""
    if row.value is None or row.value.returned is None:
        return None
    key = folded(portable_paths([name])[0])
    return next((file.sha256 for file in row.value.returned.files if folded(file.name) == key), None)


def _extract_if_new(
    source: Folder | Archive, entry: FoundFile, to: Path, submitted: set[bytes], returned: bytes | None
) -> bool:
    source.extract(entry, to)
    with to.open("rb") as file:
        digest = hashlib.file_digest(file, "sha256").digest()
    if digest in submitted or digest == returned:
        remove(to)
        return False
    return True


def _of_one_version(lines: Sequence[ReturnLine]) -> tuple[ReturnLine, ...]:
    """Of files that were written on several versions of a student none is returned: only a person knows which
    is meant."""
    versions: dict[int, set[int | None]] = {}
    for line in lines:
        if line.student and line.state is ReturnState.MATCHED:
            counting = line.student.counting
            versions.setdefault(line.student.student, set()).add(counting.number if counting else None)
    note = _("There are files for several versions of this student.")
    return tuple(
        replace(line, state=ReturnState.AMBIGUOUS, note=note)
        if line.student and line.state is ReturnState.MATCHED and len(versions[line.student.student]) > 1
        else line
        for line in lines
    )
