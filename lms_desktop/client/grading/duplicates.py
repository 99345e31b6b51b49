"""Finds identical files in different students' submissions."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass

from lms_desktop.client.courses.starter_files import load_starter_files
from lms_desktop.client.courses.versions import list_revisions
from lms_desktop.client.errors import ClientError
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.grading.grading_list import GradingList, GradingRow
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import Assignment


@dataclass(frozen=True, slots=True)
class DuplicateFile:
    """A student's file, with the other students' identical files."""

    own: FileEntry
    others: tuple[tuple[GradingRow, FileEntry], ...]


async def load_distributed_files(session: Session, assignment: int) -> list[FileEntry]:
    """Return the starter files of every revision, with the members of the ZIP files that can be fetched."""
    revisions = [row.content for row in await list_revisions(session, Assignment, assignment)]
    files: list[FileEntry] = []
    for (attached, _required), content in {
        (content.files, content.required_files): content for content in revisions
    }.items():
        files += attached.files if attached else ()
        with suppress(ClientError):
            files += [file.entry for file in (await load_starter_files(session, content)).files.values()]
    return files


class DuplicateIndex:
    """Finds identical files in current submissions, ignoring empty, starter and generated files."""

    def __init__(self, grading_list: GradingList, distributed: Iterable[FileEntry] = ()) -> None:
        """Index the submitted files by hash.

        `distributed` lists further starter files to ignore. See `load_distributed_files`.
        """
        self._files = grading_list.files
        self._generated = grading_list.generated
        self._by_hash: dict[bytes, list[tuple[GradingRow, FileEntry]]] = {}
        starter_files = grading_list.row.content.files
        starter_hashes = {file.sha256 for file in starter_files.files} if starter_files is not None else set()
        starter_hashes.update(file.sha256 for file in distributed)
        for student in grading_list.rows:
            for file in {file.sha256: file for file in self._files_of(student)}.values():
                if file.size and file.sha256 not in starter_hashes:
                    self._by_hash.setdefault(file.sha256, []).append((student, file))

    def find_duplicates(self, student: GradingRow) -> tuple[DuplicateFile, ...]:
        """Return the student's files that others also submitted."""
        duplicates = []
        for own in self._files_of(student):
            matches = self._by_hash.get(own.sha256, ())
            others = tuple(match for match in matches if match[0].student != student.student)
            if others:
                duplicates.append(DuplicateFile(own, others))
        return tuple(duplicates)

    def _files_of(self, student: GradingRow) -> tuple[FileEntry, ...]:
        if student.is_shared:
            return ()
        submission = student.current_submission or 0
        generated = self._generated.get(submission, ())
        return tuple(f for f in self._files.get(submission, ()) if f.name not in generated)
