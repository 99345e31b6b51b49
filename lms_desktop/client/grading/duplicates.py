"""Finds identical files in different students' submissions."""

from collections.abc import Iterable
from dataclasses import dataclass

from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.grading.grades import GradingRoster, GradingRow


@dataclass(frozen=True, slots=True)
class DuplicateFile:
    """A student's file, with the other students' identical files."""

    own: FileEntry
    others: tuple[tuple[GradingRow, FileEntry], ...]


class DuplicateIndex:
    """Finds identical files in current submissions, ignoring empty, starter and generated files."""

    def __init__(self, roster: GradingRoster, unpacked: Iterable[FileEntry] = ()) -> None:
        """`unpacked` adds the members of starter ZIP files, which the roster does not list."""
        self._files = roster.files
        self._generated = roster.generated
        self._by_hash: dict[bytes, list[tuple[GradingRow, FileEntry]]] = {}
        starter_files = roster.row.content.files
        starter_hashes = {file.sha256 for file in starter_files.files} if starter_files is not None else set()
        starter_hashes.update(file.sha256 for file in unpacked)
        for student in roster.rows:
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
        generated = self._generated.get(student.submission or 0, ())
        return tuple(f for f in self._files.get(student.submission or 0, ()) if f.name not in generated)
