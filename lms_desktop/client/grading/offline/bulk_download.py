"""Download all submissions for an assignment, with a folder per student and a CSV index.

    Biology - Reef survey/
        Larsen, Mia (mia) - v2 - on time/
            survey.ods
            photos/reef.jpg
        index.csv

An interrupted download resumes: complete files are not fetched again, and locally modified files are
preserved. Files are decrypted chunk by chunk to bound memory use. Nothing is written outside the chosen
folder.
"""

import asyncio
import contextlib
import csv
import hashlib
import unicodedata
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from lms_desktop.client.concurrency import finish_in_thread, run_concurrently
from lms_desktop.client.errors import CannotDecryptError, FileWriteError, NodeRequestError
from lms_desktop.client.exports import remember_export
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.files.csv_export import (
    Cell,
    encode_csv,
    format_iso_time,
    parse_exported_csv,
    save_csv,
)
from lms_desktop.client.files.download import file_write_error, safe_relative_paths, save_bytes, save_file
from lms_desktop.client.files.file_names import fold_name, portable_name
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.grading_list import (
    GradingList,
    GradingRow,
    load_grading_list,
    open_submission,
)
from lms_desktop.client.grading.offline.grade_csv import describe_delivery
from lms_desktop.client.people.names import surname_first
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.decryption import DecryptedSubmission
from lms_desktop.client.submissions.run_marks import run_mark
from lms_desktop.client.submissions.tested_files import read_originals
from lms_desktop.documents.pdf_check import check_header_and_trailer
from lms_desktop.i18n import _
from lms_desktop.sandbox.folders import ProgramFilesError
from lms_desktop.sandbox.run_output import RUN_OUTPUT_FILE, Originals, encode_run_output, read_run_output
from lms_desktop.school.people.people import list_accounts
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.system.filesystem import file_sha256, remove

MAX_CONCURRENT_DOWNLOADS = 6
INDEX_FILE = "index.csv"
_HEADINGS = (
    "username",
    "name",
    "file",
    "status",
    "version",
    "submitted",
    "due",
    "late",
    "size",
    "sha256",
    "note",
    "assignment",
)
_MAX_FOLDER_NAME_BYTES = 90
_MAX_NAME_ATTEMPTS = 100


@dataclass(frozen=True, slots=True)
class DownloadProgress:
    """Progress counted in students. `name` is the student whose download finished last."""

    done: int
    total: int
    name: str


@dataclass(frozen=True, slots=True)
class SavedSubmission:
    """A submission whose files are all in `folder`.

    Attributes:
        renamed: The names of the files that were saved under another name, because theirs is not safe.
        paths: Every file's, relative to `folder`.
        modified: The paths of the files that were kept although they differ from what was submitted.
        run_output: The names of the files that the editor's Run wrote or deleted, and that tests do not get.
    """

    student: GradingRow
    version: SubmissionRow
    folder: Path
    renamed: tuple[str, ...]
    paths: tuple[str, ...]
    modified: tuple[str, ...]
    run_output: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class DownloadResult:
    """The result of a bulk download.

    Attributes:
        written: The number of files written.
        skipped: The number of files that already existed.
        modified: How many of the skipped files have local changes.
        missing: The number of students without a submission or script.
        failed: The (student name, reason) of each failed download.
    """

    folder: Path
    written: int
    skipped: int
    modified: int
    missing: int
    failed: tuple[tuple[str, str], ...]
    submissions: tuple[SavedSubmission, ...] = ()


@dataclass(frozen=True, slots=True)
class _DownloadJob:
    """The `files` to save for one student, with their `paths` relative to `folder`."""

    student: GradingRow
    submission: DecryptedSubmission
    folder: Path
    files: tuple[FileEntry, ...]
    paths: tuple[str, ...]
    originals: Originals


async def download_submissions(
    session: Session,
    *,
    assignment: int,
    folder: Path,
    is_for_grader: bool = False,
    on_progress: Callable[[DownloadProgress], None] | None = None,
) -> DownloadResult:
    """Download each student's current submission into a subfolder of `folder`.

    Cancellation leaves no partial files.

    Args:
        is_for_grader: Save the files that tests start with, which lack what the editor's Run wrote.

    Raises:
        FileWriteError: The disk is full, or a destination folder is a link.
        CannotDecryptError: The grading data cannot be decrypted.
        NodeUnreachableError: The local node is not responding.
    """
    grading_list = await load_grading_list(session, assignment=assignment)
    target = await asyncio.to_thread(_assignment_folder, folder, grading_list)
    jobs, failed = await _plan_downloads(session, grading_list, target)
    written_lists = [target / INDEX_FILE]
    written: list[Path] = []
    if is_for_grader:
        jobs = [await finish_in_thread(_without_output, job) for job in jobs]
    elif any(job.originals for job in jobs):
        await finish_in_thread(_list_run_output, target, jobs)
        written_lists.append(target / RUN_OUTPUT_FILE)
    modified: dict[int, list[str]] = {}  # paths by student
    skipped = 0
    done = len(failed)
    total = len(jobs) + len(failed)

    async def download(job: _DownloadJob) -> None:
        nonlocal skipped, done
        try:
            existing, edited = await _download_files(job, written.append)
            skipped += existing
            modified[job.student.student] = edited
        except (CannotDecryptError, NodeRequestError) as error:
            failed[job.student.student] = str(error)
        done += 1
        if on_progress is not None:
            on_progress(DownloadProgress(done, total, job.student.name))

    try:
        await run_concurrently(jobs, download, limit=MAX_CONCURRENT_DOWNLOADS)
        rows = await asyncio.to_thread(_index_rows, grading_list, jobs, failed, session.zone)
        await save_csv(target / INDEX_FILE, _HEADINGS, rows)
    finally:  # The folder may also hold the user's annotated files, which must not be offered for deletion.
        await remember_export(session, *written, *written_lists, folder=target)
    missing = sum(
        student.current_submission is None and student.expects_work for student in grading_list.rows
    )
    names = {student.student: student.name for student in grading_list.rows}
    failures = tuple((names[student], reason) for student, reason in failed.items())
    complete = (job for job in jobs if job.student.student not in failed)
    saved = tuple(_describe_saved(job, modified[job.student.student]) for job in complete)
    modified_count = sum(map(len, modified.values()))
    return DownloadResult(target, len(written), skipped, modified_count, missing, failures, saved)


def _describe_saved(job: _DownloadJob, modified: list[str]) -> SavedSubmission:
    renamed = tuple(
        file.name
        for file, path in zip(job.files, job.paths, strict=True)
        if unicodedata.normalize("NFC", file.name) != unicodedata.normalize("NFC", path)
    )
    return SavedSubmission(
        job.student,
        job.submission.version,
        job.folder,
        renamed,
        job.paths,
        tuple(modified),
        tuple(job.originals),
    )


async def load_surnames(session: Session) -> dict[int, str]:
    """Return each person's recorded surname by their ID, or "" if none was entered."""
    return {account.person: account.surname for account in await session.query(list_accounts)}


def student_folder_name(
    student: GradingRow, version: SubmissionRow, *, surname: str = "", shares_username: bool = False
) -> str:
    """Return a folder name such as "Larsen, Mia (mia) - v2 - on time".

    The username keeps it unique even if the name is truncated. If two students share a username, their IDs
    are added.
    """
    display_name = surname_first(student.name, surname) or student.username
    number = f" {student.student}" if shares_username else ""
    timing = _("late") if version.is_late else _("on time")
    suffix = f"{number} ({student.username}) - v{version.number} - {timing}"
    return portable_name(
        display_name, suffix=suffix, max_bytes=max(_MAX_FOLDER_NAME_BYTES, len(suffix.encode()) + 1)
    )


def _assignment_folder(folder: Path, grading_list: GradingList) -> Path:
    """Return the folder of an earlier download of this assignment, or create one."""
    name = f"{grading_list.course.content.title} - {grading_list.row.content.title}"
    assignment = grading_list.row.assignment
    for number in range(1, _MAX_NAME_ATTEMPTS):
        suffix = "" if number == 1 else f" ({number})"
        path = folder / portable_name(name, suffix=suffix, fallback=_("Assignment"))
        try:
            path.mkdir(parents=True)
        except FileExistsError:
            if path.is_symlink() or not path.is_dir() or not _belongs_to_assignment(path, assignment):
                continue
        except OSError as error:
            raise file_write_error(path, error) from error
        _start_index(path, assignment)
        return path
    raise FileWriteError(
        _("This folder already contains too many downloads with this name."),
        location=str(folder),
        hint=_("Choose another folder."),
    )


def _start_index(path: Path, assignment: int) -> None:
    """Record the assignment ID before the first file, so that an interrupted download can resume."""
    index = path / INDEX_FILE
    try:
        if not index.exists():
            with index.open("xb") as file:
                file.write(encode_csv(_HEADINGS, [(*("" for _heading in _HEADINGS[1:]), assignment)]))
    except OSError as error:
        raise file_write_error(path, error) from error


def _belongs_to_assignment(path: Path, assignment: int) -> bool:
    try:
        headings, first, *_others = parse_exported_csv((path / INDEX_FILE).read_text("utf-8-sig"))
    except OSError, ValueError, csv.Error:
        return False
    return dict(zip(headings, first, strict=False)).get("assignment") == str(assignment)


async def _plan_downloads(
    session: Session, grading_list: GradingList, target: Path
) -> tuple[list[_DownloadJob], dict[int, str]]:
    """Return the download jobs, and an error by student ID for each submission that cannot be opened."""
    surnames = await load_surnames(session)
    username_counts = Counter(student.username for student in grading_list.rows)
    jobs: list[_DownloadJob] = []
    failed: dict[int, str] = {}
    for student in grading_list.rows:
        if student.current_version is None:
            continue
        version = student.version_to_grade or student.current_version
        try:
            submission = await open_submission(session, version=version)
            marks = {file.name: run_mark(file.name, file.sha256) for file in submission.files}
            originals = await read_originals(session, version.assignment, marks, submission.run_marks)
        except (CannotDecryptError, NodeRequestError) as error:
            failed[student.student] = str(error)
            continue
        name = student_folder_name(
            student,
            version,
            surname=surnames.get(student.student, ""),
            shares_username=username_counts[student.username] > 1,
        )
        paths = tuple(await asyncio.to_thread(safe_relative_paths, submission.files))
        jobs.append(_DownloadJob(student, submission, target / name, submission.files, paths, originals))
    names = {fold_name(job.folder.name) for job in jobs}
    assert len(names) == len(jobs), "folder names must be unique"
    return jobs, failed


def _list_run_output(target: Path, jobs: list[_DownloadJob]) -> None:
    """Tell `lms-desktop autograde` which files Run wrote, also in the folders of earlier downloads."""
    by_folder: dict[str, Originals] = {}
    with contextlib.suppress(ProgramFilesError):
        by_folder = read_run_output(target)
    by_folder |= {job.folder.name: job.originals for job in jobs if job.originals}
    save_bytes(target, RUN_OUTPUT_FILE, encode_run_output(by_folder))


def _without_output(job: _DownloadJob) -> _DownloadJob:
    """Return the job for the files that tests start with, and delete an earlier download's other files."""
    if not job.originals:
        return job
    for file, relative_path in zip(job.files, job.paths, strict=True):
        path = job.folder / relative_path
        is_inside = file.name in job.originals and path.resolve().is_relative_to(job.folder.parent.resolve())
        if is_inside and _is_downloaded(path, file):
            try:
                remove(path)
            except OSError as error:
                raise file_write_error(path, error) from error
    own = (file for file in job.files if file.name not in job.originals)
    restored = (
        FileEntry(name, len(data), hashlib.sha256(data).digest())
        for name, data in job.originals.items()
        if data is not None
    )
    files = (*own, *restored)
    return replace(job, files=files, paths=tuple(safe_relative_paths(files)))


async def _download_files(job: _DownloadJob, on_written: Callable[[Path], None]) -> tuple[int, list[str]]:
    """Write a student's missing files. Return how many existed, and the paths of those that were modified."""
    skipped = 0
    modified = []
    resumed = await asyncio.to_thread(job.folder.exists)
    for file, relative_path in zip(job.files, job.paths, strict=True):
        path = job.folder / relative_path
        if resumed and await asyncio.to_thread(_is_downloaded, path, file):
            skipped += 1
        elif resumed and await asyncio.to_thread(_is_locally_modified, path):
            skipped += 1
            modified.append(relative_path)
        else:
            await _save(job, file, f"{job.folder.name}/{relative_path}")
            on_written(path)
    return skipped, modified


async def _save(job: _DownloadJob, file: FileEntry, relative_path: str) -> None:
    original = job.originals.get(file.name)
    if original is None or file in job.submission.files:
        await save_file(job.submission, file, job.folder.parent, relative_path)
    else:
        await finish_in_thread(save_bytes, job.folder.parent, relative_path, original)


def _is_downloaded(path: Path, file: FileEntry) -> bool:
    try:
        if path.is_symlink() or path.stat().st_size != file.size:
            return False
        return file_sha256(path) == file.sha256
    except OSError:
        return False


def _is_locally_modified(path: Path) -> bool:
    """Return whether a file that differs from the submission should be preserved.

    Downloads are atomic, so a difference means that someone edited it. Only in a PDF can later truncation be
    detected.
    """
    try:
        if path.is_symlink() or not path.is_file() or not path.stat().st_size:
            return False
        return path.suffix.lower() != ".pdf" or not check_header_and_trailer(path)
    except OSError:
        return False


def _index_rows(
    grading_list: GradingList, jobs: list[_DownloadJob], failed: dict[int, str], zone: str
) -> list[tuple[Cell, ...]]:
    by_student = {job.student.student: job for job in jobs}
    lines: list[tuple[Cell, ...]] = []
    assignment = grading_list.row.assignment
    for student in grading_list.rows:
        job = by_student.get(student.student)
        common = (student.username, student.name)
        due = format_iso_time(student.due, zone)
        if job is None or student.student in failed:
            status = describe_delivery(student, now_ms()) if student.current_version is None else "failed"
            lines.append((*common, "", status, None, "", due, "", None, "", "", assignment))
            continue
        version = job.submission.version
        lines += [
            (
                *common,
                f"{job.folder.name}/{relative_path}",
                "late" if version.is_late else "on time",
                version.number,
                format_iso_time(version.timestamp, zone),
                due,
                version.late_text,
                file.size,
                file.sha256.hex(),
                job.submission.note,
                assignment,
            )
            for file, relative_path in zip(job.files, job.paths, strict=True)
        ]
    return lines
