"""Returning annotated files: match them to students, preview, then attach them to grades.

Returned files are encrypted with their own key and replicated like a submission. The key is stored inside the
encrypted grade, so the student gets it only when the grade is released.

A file is matched by its name or a parent folder's, in the layout of our bulk download or Moodle's, and is
returned under the student's original file name:

    Larsen, Mia (mia) - v2 - on time/web/index.html      by username; returned as web/index.html
    Larsen, Mia (mia) - v2 - on time - essay.pdf         saved while grading; returned as essay.pdf
    mia.pdf, Larsen Mia.pdf                              by bare username or unique name
    Mia Larsen_1234_assignsubmission_file_/work.pdf      Moodle folder; by full name
    Mia Larsen_1234_assignsubmission_file_work.pdf       Moodle flat file; returned as work.pdf

The rest of the path was chosen by the student and must never affect the match.
"""

import asyncio
import re
import unicodedata
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from pathlib import Path, PurePosixPath

from msgspec import structs

from lms_desktop.client.concurrency import finish_in_thread, run_concurrently
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import ClientError, InvalidFileError, NodeUnreachableError
from lms_desktop.client.files.archives import FolderSource, SourceEntry, ZipSource, open_source
from lms_desktop.client.files.blobs import upload_files
from lms_desktop.client.files.download import copy_for_upload
from lms_desktop.client.files.file_names import fold_name, portable_paths
from lms_desktop.client.files.generated_files import GeneratedKind, classify_paths
from lms_desktop.client.files.name_matching import PersonMatcher
from lms_desktop.client.files.preflight import CheckedFile, check_count, inspect_file
from lms_desktop.client.grading.feedback.feedback_files import open_returned_files
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import GradingRow, load_file_lists, load_grading_list
from lms_desktop.client.grading.offline.bulk_download import INDEX_FILE
from lms_desktop.client.grading.version_choice import VersionChoice
from lms_desktop.client.keys.encryption import GRADE_FILE, FeedbackFiles, GradeContent
from lms_desktop.client.session import Session
from lms_desktop.client.submissions import temp_files
from lms_desktop.i18n import _
from lms_desktop.sandbox.run_output import RUN_OUTPUT_FILE
from lms_desktop.school.grading.grades import GradeFile
from lms_desktop.system.filesystem import file_sha256, remove, remove_folder
from lms_desktop.trust.item_encryption import FileKey, generate_item_key

_USERNAME = re.compile(r"\(([a-z0-9][a-z0-9._@+-]*)\)", re.IGNORECASE | re.ASCII)
_VERSION = re.compile(r"\) - v(\d{1,6})(?!\d)(?: - [^-]+ - (?P<file>.+))?", re.ASCII | re.DOTALL)
_MOODLE = re.compile(
    r"(?P<name>.+?)_\d+_assignsubmission_(?:file|onlinetext)(?:_(?P<file>.*))?", re.ASCII | re.DOTALL
)
_EDITOR_FILE_SUFFIXES = (".xopp", ".bak", "~")
"""Suffixes of the sidecar and backup files that PDF annotators create."""


@dataclass(frozen=True, slots=True)
class FileMatch:
    """The result of matching a path to students.

    Attributes:
        students: The candidates; more than one if the path is ambiguous.
        version: The submission version named in the path, if any.
        name: The student's original file name.
    """

    students: tuple[GradingRow, ...]
    version: int | None = None
    name: str = ""


class StudentMatcher:
    """Matches file paths to the students of a course."""

    def __init__(self, students: Sequence[GradingRow]) -> None:
        self._usernames: dict[str, list[GradingRow]] = {}
        self._people = PersonMatcher(students)
        self._names: dict[str, list[GradingRow]] = {}
        for student in students:
            self._usernames.setdefault(student.username, []).append(student)
            self._names.setdefault(_normalize_name(student.name), []).append(student)

    def match(self, path: str) -> FileMatch:
        """Find the students that a slash-separated relative path may belong to."""
        parts = PurePosixPath(path).parts or ("",)
        for depth, part in enumerate(parts):
            remainder = "/".join(parts[depth + 1 :])
            moodle = _MOODLE.fullmatch(part)
            if moodle is not None:
                students = tuple(self._names.get(_normalize_name(moodle["name"]), ()))
                return FileMatch(students, name=remainder or moodle["file"] or part)
            named = {username.lower() for username in _USERNAME.findall(part)} & self._usernames.keys()
            if named:
                version = _VERSION.search(part)
                students = tuple(
                    student for username in sorted(named) for student in self._usernames[username]
                )
                number = int(version[1]) if version and len(students) == 1 else None
                return FileMatch(students, number, remainder or (version and version["file"]) or part)
        stem = PurePosixPath(parts[-1]).stem
        for text in (stem, stem.replace("_", " ")):
            for line in self._people.match_lines(" ".join(text.split())):
                if line.is_certain or len(line.people) > 1:
                    return FileMatch(line.people, name=parts[-1])
        return FileMatch(())


def _normalize_name(name: str) -> str:
    """Keep only letters and digits, because other programs drop or replace separators."""
    normalized = unicodedata.normalize("NFKC", name).casefold()
    return "".join(char for char in normalized if unicodedata.category(char)[0] in "LMN")


MAX_CONCURRENT_UPLOADS = 3


class ReturnState(StrEnum):
    """The result of matching a file. Only MATCHED files are returned, in one upload per student."""

    MATCHED = "matched"
    UNCHANGED = "unchanged"
    GENERATED = "generated"
    UNMATCHED = "unmatched"
    AMBIGUOUS = "ambiguous"
    TOO_LARGE = "too large"
    UNUSABLE = "unusable"


@dataclass(frozen=True, slots=True)
class ReturnLine:
    """One file in a preview. `note` says why it will not be returned, or gives a warning."""

    name: str
    size: int
    state: ReturnState
    note: str = ""
    student: GradingRow | None = None  # Its graded version is the one that was annotated.
    checked: CheckedFile | None = None


@dataclass(frozen=True, slots=True)
class ReturnPreview:
    """The files that would be returned. Call `close` to delete the extracted copies."""

    assignment: int
    lines: tuple[ReturnLine, ...]
    folder: Path

    @property
    def matched(self) -> tuple[ReturnLine, ...]:
        """The files that would be returned."""
        return tuple(line for line in self.lines if line.state is ReturnState.MATCHED)

    @property
    def students(self) -> tuple[tuple[GradingRow, tuple[CheckedFile, ...]], ...]:
        """Each recipient with their files."""
        by_student: dict[int, tuple[GradingRow, list[CheckedFile]]] = {}
        for line in self.matched:
            assert line.student is not None
            assert line.checked is not None
            by_student.setdefault(line.student.student, (line.student, []))[1].append(line.checked)
        return tuple((student, tuple(files)) for student, files in by_student.values())

    async def close(self) -> None:
        """Delete the extracted files."""
        await asyncio.to_thread(remove_folder, self.folder, ignore_errors=True)


@dataclass(frozen=True, slots=True)
class BulkReturnResult:
    """The number of students whose files were returned, and the (name, reason) of each failure."""

    returned: int
    failed: tuple[tuple[str, str], ...]


async def preview_returns(
    session: Session,
    *,
    assignment: int,
    path: Path,
    on_progress: Callable[[int, int], None] | None = None,
) -> ReturnPreview:
    """Match the files in a folder or ZIP archive to students, without sending anything.

    Args:
        on_progress: Called with the numbers of processed and total files.

    Raises:
        InvalidFileError: The folder or archive cannot be read.
    """
    rows = (await load_grading_list(session, assignment=assignment)).rows
    submitted, hashes = await _submitted_names_and_hashes(session, rows)
    source = await asyncio.to_thread(open_source, path)
    folder = await temp_files.create_temp_folder(session)
    try:
        entries = await asyncio.to_thread(source.entries)
        matcher = StudentMatcher(rows)
        generated = await asyncio.to_thread(classify_paths, [entry.name for entry in entries])
        lines = []
        for number, entry in enumerate(entries):
            match = matcher.match(entry.name)
            kind = generated.get(entry.name, GeneratedKind.CONFIG)
            if kind is not GeneratedKind.CONFIG and not any(
                match.name in submitted.get(row.student, ()) for row in match.students
            ):  # left behind when the grader ran the project
                lines.append(ReturnLine(entry.name, entry.size, ReturnState.GENERATED, _(kind.value)))
            elif match.students or PurePosixPath(entry.name).name not in (INDEX_FILE, RUN_OUTPUT_FILE):
                lines.append(await _inspect_file(source, entry, match, folder / str(number), hashes))
            if on_progress is not None:
                on_progress(number + 1, len(entries))
            await asyncio.sleep(0)  # thousands of skipped files must not freeze the window
    except BaseException:
        await asyncio.to_thread(remove_folder, folder, ignore_errors=True)
        raise
    finally:
        await asyncio.to_thread(source.close)
    return ReturnPreview(assignment, _flag_mixed_versions(lines), folder)


async def return_matched_files(
    session: Session, *, preview: ReturnPreview, on_progress: Callable[[int, int], None] | None = None
) -> BulkReturnResult:
    """Upload the matched files and attach them to each student's draft grade.

    Points, feedback and the version that counts are unchanged. Students see the files at the next release.

    Args:
        on_progress: Called with the numbers of finished and total students.

    Raises:
        NodeUnreachableError: The local node is not responding.
    """
    failed: list[tuple[str, str]] = []
    done = 0
    students = preview.students
    # Grades may have changed since the preview was made.
    current = {
        row.student: row for row in (await load_grading_list(session, assignment=preview.assignment)).rows
    }

    async def return_to_student(recipient: tuple[GradingRow, tuple[CheckedFile, ...]]) -> None:
        nonlocal done
        annotated, files = recipient
        student = current.get(annotated.student, annotated)
        if student.latest_grade is None:
            student = student.with_choice(VersionChoice(annotated.submission))
        try:
            await return_files(session, assignment=preview.assignment, row=student, files=files)
        except NodeUnreachableError:
            raise
        except ClientError as error:
            failed.append((student.name, str(error)))
        done += 1
        if on_progress is not None:
            on_progress(done, len(students))

    await run_concurrently(students, return_to_student, limit=MAX_CONCURRENT_UPLOADS)
    return BulkReturnResult(done - len(failed), tuple(failed))


async def return_files(
    session: Session, *, assignment: int, row: GradingRow, files: Sequence[CheckedFile]
) -> FeedbackFiles:
    """Upload files and attach them to a student's draft grade; see `upload_returned_files`."""
    value = row.latest_grade or GradeContent()
    returned = await upload_returned_files(
        session, assignment=assignment, row=row, files=files, earlier=value.returned
    )
    await save_grade_draft(
        session,
        assignment=assignment,
        row=row,
        points=value.points,
        feedback=value.feedback,
        returned=returned,
    )
    return returned


async def upload_returned_files(
    session: Session,
    *,
    assignment: int,
    row: GradingRow,
    files: Sequence[CheckedFile],
    earlier: FeedbackFiles | None = None,
) -> FeedbackFiles:
    """Encrypt and store files for a student's grade, together with those returned `earlier`.

    A new file replaces an earlier one only if it has the same name.

    Returns:
        The reference and key to put in the grade.

    Raises:
        InvalidFileError: A file is unreadable or has changed.
        InvalidInputError: There are too many files.
        CannotDecryptError: The earlier files cannot be decrypted.
        FileWriteError: Temporary copies cannot be written.
        CommandRejectedError: The cluster rejected the command.
        NodeRequestError: The local node cannot fetch or store the files.
    """
    names = portable_paths([entry.file.name for entry in files])
    files = [
        structs.replace(entry, file=structs.replace(entry.file, name=name))
        for entry, name in zip(files, names, strict=True)
    ]
    replaced = set(map(fold_name, names))
    others = tuple(
        file for file in (earlier.files if earlier else ()) if fold_name(file.name) not in replaced
    )
    check_count(len(files) + len(others))
    if earlier is None or not others:
        return await _store(session, assignment, row, files)
    folder = await temp_files.create_temp_folder(session)
    try:
        copies = await copy_for_upload(await open_returned_files(session, earlier), others, folder)
        return await _store(session, assignment, row, [*copies, *files])
    finally:
        await asyncio.to_thread(remove_folder, folder, ignore_errors=True)


async def _store(
    session: Session, assignment: int, row: GradingRow, files: Sequence[CheckedFile]
) -> FeedbackFiles:
    course = (await get_assignment(session, assignment)).course
    command_id = session.new_command_id()
    item_key = generate_item_key()
    key = FileKey(item_key, command_id.context(GRADE_FILE, course, assignment))
    manifest = await upload_files(session.link, files, key=key)
    size = sum(entry.file.size for entry in files)
    command = GradeFile(assignment, row.student, manifest, size, await session.erasure_stamp())
    label = _("Files returned to {name}").format(name=row.name)
    envelope = session.sign(session.keys, command_id, command)
    await session.wait_for_outcome(await session.enqueue(envelope, manifest, label), label)
    return FeedbackFiles(command_id.reference, tuple(entry.file for entry in files), item_key)


async def _submitted_names_and_hashes(
    session: Session, rows: tuple[GradingRow, ...]
) -> tuple[dict[int, set[str]], dict[int, set[bytes]]]:
    """Return the names and the hashes of the files of all versions, by student."""
    versions = [version for row in rows for version in row.versions]
    file_lists = await load_file_lists(session, versions, timeout_s=None)
    names: dict[int, set[str]] = {}
    hashes: dict[int, set[bytes]] = {}
    for version in versions:
        files = file_lists.get(version.submission, ())
        names.setdefault(version.student, set()).update(file.name for file in files)
        hashes.setdefault(version.student, set()).update(file.sha256 for file in files)
    return names, hashes


def _classify_by_name(entry: SourceEntry, match: FileMatch) -> ReturnLine:
    line = ReturnLine(entry.name, entry.size, ReturnState.MATCHED)
    if entry.name.lower().endswith(_EDITOR_FILE_SUFFIXES):
        return replace(
            line, state=ReturnState.UNUSABLE, note=_("This is an editor's working or backup file.")
        )
    if entry.problem:
        state = ReturnState.TOO_LARGE if entry.too_large else ReturnState.UNUSABLE
        return replace(line, state=state, note=entry.problem)
    if not match.students:
        note = _("The file name does not identify a student.")
        if entry.name.lower().endswith(".zip"):
            note = _("Nested ZIP files are not opened. Extract it first or choose it separately.")
        return replace(line, state=ReturnState.UNMATCHED, note=note)
    if len(match.students) > 1:
        names = ", ".join(f"{student.name} ({student.username})" for student in match.students)
        return replace(line, state=ReturnState.AMBIGUOUS, note=names)
    (student,) = match.students
    line = replace(line, student=student)
    if match.version is None:
        return line
    try:
        graded, note = student.for_version(match.version)
    except KeyError:
        return replace(
            line,
            state=ReturnState.UNMATCHED,
            note=_("This student has no submission with that version number."),
        )
    if student.latest_grade is not None and graded.submission != student.submission:
        note = _("The grade is not for version {number}, and this does not change that.")
        note = note.format(number=match.version)
    return replace(line, student=graded, note=note)


async def _inspect_file(
    source: FolderSource | ZipSource,
    entry: SourceEntry,
    match: FileMatch,
    destination: Path,
    hashes: dict[int, set[bytes]],
) -> ReturnLine:
    """Extract and validate a matched file. Unmodified originals, which are often present, are skipped."""
    line = _classify_by_name(entry, match)
    if line.state is not ReturnState.MATCHED or line.student is None:
        return line
    try:
        earlier = _returned_hash(line.student, match.name)
        if not await finish_in_thread(
            _extract_if_new, source, entry, destination, hashes.get(line.student.student, set()), earlier
        ):
            note = _("Identical to a file already submitted or returned.")
            return replace(line, state=ReturnState.UNCHANGED, note=note)
        checked = await inspect_file(destination, name=match.name)
        replacing = _("Replaces the file returned earlier.") if earlier else ""
        return replace(line, checked=checked, note=line.note or checked.warning or replacing)
    except InvalidFileError as error:
        return replace(line, state=ReturnState.UNUSABLE, note=error.message)


def _returned_hash(row: GradingRow, name: str) -> bytes | None:
    """Return the hash of the file that the student's grade already has under this name."""
    if row.latest_grade is None or row.latest_grade.returned is None:
        return None
    key = fold_name(portable_paths([name])[0])
    return next(
        (file.sha256 for file in row.latest_grade.returned.files if fold_name(file.name) == key), None
    )


def _extract_if_new(
    source: FolderSource | ZipSource,
    entry: SourceEntry,
    destination: Path,
    submitted: set[bytes],
    returned: bytes | None,
) -> bool:
    source.extract(entry, destination)
    digest = file_sha256(destination)
    if digest in submitted or digest == returned:
        remove(destination)
        return False
    return True


def _flag_mixed_versions(lines: Sequence[ReturnLine]) -> tuple[ReturnLine, ...]:
    """Mark a student's files as ambiguous if they annotate more than one version."""
    versions: dict[int, set[int | None]] = {}
    for line in lines:
        if line.student and line.state is ReturnState.MATCHED:
            versions.setdefault(line.student.student, set()).add(line.student.submission)
    note = _("This student's files belong to different submission versions.")
    return tuple(
        replace(line, state=ReturnState.AMBIGUOUS, note=note)
        if line.student and line.state is ReturnState.MATCHED and len(versions[line.student.student]) > 1
        else line
        for line in lines
    )
