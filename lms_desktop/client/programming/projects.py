"""The files that the code editor works on: a student's workspace, or a temporary copy of some program."""

import asyncio
import contextlib
import hashlib
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from pathlib import Path, PurePosixPath
from typing import Final

from lms_desktop.client.errors import ClientError, FileWriteError, InvalidInputError
from lms_desktop.client.files.file_names import fold_name
from lms_desktop.client.programming.run_plan import FileWrite, ProjectSnapshot, RunPlan
from lms_desktop.client.submissions import working_copies
from lms_desktop.client.submissions.run_marks import LocalRunMarks, content_mark, without_names
from lms_desktop.client.submissions.tested_files import read_tested_files, without_output
from lms_desktop.client.workspaces import import_export
from lms_desktop.client.workspaces.buffers import check_file_name, read_editable
from lms_desktop.client.workspaces.source_text import SourceText
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.i18n import _
from lms_desktop.sandbox.process import ProgramFiles
from lms_desktop.school.courses.assignments import RequiredFile
from lms_desktop.trust.receipts import FileEntry

_CHECKPOINT_TIMEOUT_S: Final = 5.0


class CodeProject(ABC):
    """Files by relative POSIX path. Methods raise `ClientError`.

    Attributes:
        run_lock: See `Workspace`.
    """

    run_lock: asyncio.Lock

    @property
    @abstractmethod
    def names(self) -> set[str]:
        """The files that exist."""

    @property
    @abstractmethod
    def folder(self) -> Path | None:
        """Where other programs can open the files, or None if they are not on disk."""

    @abstractmethod
    async def load(self, name: str) -> str:
        """Return a file's text, which is empty if it does not exist yet.

        Raises:
            InvalidInputError: The file is too large or is not plain text.
        """

    @abstractmethod
    def edit(self, name: str, text: str) -> None:
        """Change a file that has been loaded."""

    @abstractmethod
    async def create(self, name: str) -> None:
        """Add an empty file. Raises `InvalidInputError` if the name is invalid or taken."""

    @abstractmethod
    async def delete(self, name: str) -> bytes:
        """Delete a file, and return its content."""

    @abstractmethod
    async def add_if_missing(self, name: str, data: bytes) -> None:
        """Undo `delete`."""

    @abstractmethod
    async def read_all(self) -> dict[str, bytes]:
        """Return every file's content, including the last keystroke."""

    @abstractmethod
    async def list_empty_folders(self) -> set[str]:
        """Return the folders that a run needs besides those around the files."""

    @abstractmethod
    async def for_tests(self, files: ProgramFiles) -> ProgramFiles:
        """Return the result of `read_all` without what runs have done to it."""

    @abstractmethod
    async def read_snapshot(self) -> ProjectSnapshot:
        """Return what a run's changes have to fit into."""

    @abstractmethod
    async def keep_version(self) -> bool:
        """Put the files into the project's history, if it has one. Return false if that failed."""

    @abstractmethod
    async def write(self, plan: RunPlan) -> dict[str, str]:
        """Carry out a plan, and return the reason by name for each file that could not be written."""


class WorkspaceProject(CodeProject):
    """A student's own files, which are saved and follow her to other computers."""

    def __init__(self, workspace: Workspace) -> None:
        self.workspace = workspace
        self.run_lock = workspace.run_lock

    @property
    def names(self) -> set[str]:
        listing = self.workspace.listing
        return {*listing.files, *listing.problems}

    @property
    def folder(self) -> Path:
        return self.workspace.folder.path

    async def load(self, name: str) -> str:
        return (await self.workspace.buffers.load(name)).text

    def edit(self, name: str, text: str) -> None:
        self.workspace.buffers.edit(name, text)

    async def create(self, name: str) -> None:
        await self.workspace.buffers.create(name)

    async def delete(self, name: str) -> bytes:
        return await self.workspace.delete_file(name)

    async def add_if_missing(self, name: str, data: bytes) -> None:
        await self.workspace.add_if_missing(name, data)

    async def read_all(self) -> dict[str, bytes]:
        return await import_export.read_files(self.workspace)

    async def list_empty_folders(self) -> set[str]:
        workspace = self.workspace
        return await asyncio.to_thread(workspace.folder.existing_folders, workspace.listing.empty_folders)

    async def for_tests(self, files: ProgramFiles) -> ProgramFiles:
        workspace = self.workspace
        return await read_tested_files(
            workspace.session, workspace.row.assignment, files, workspace.run_marks
        )

    async def read_snapshot(self) -> ProjectSnapshot:
        workspace = self.workspace
        files = await self.read_all()
        starter = {file.entry.name: file.entry.sha256 for file in workspace.starter.files.values()}
        return ProjectSnapshot(files, workspace.run_marks, starter, workspace.row.content.max_bytes)

    async def keep_version(self) -> bool:
        with contextlib.suppress(ClientError, TimeoutError):
            async with asyncio.timeout(_CHECKPOINT_TIMEOUT_S):
                await self.workspace.sync(checkpoint=True, wait_s=0)
                return True
        return False

    async def write(self, plan: RunPlan) -> dict[str, str]:
        workspace = self.workspace
        marks = _marks_by_name(plan)
        if any(marks.values()):  # Without their marks, these files would change the results of tests.
            await workspace.session.require_supported(LocalRunMarks)
        await workspace.expect_run_files(marks)
        failures = await asyncio.to_thread(self._write_to_folder, plan)
        workspace.listing = await asyncio.to_thread(
            import_export.list_files, workspace, workspace.folder.path
        )
        workspace.notice_change()
        return failures

    def _write_to_folder(self, plan: RunPlan) -> dict[str, str]:
        workspace = self.workspace
        failures = {}
        for write in plan.writes:
            try:
                with working_copies.unsent_edit(workspace.session, workspace.folder.path):
                    self._write_file(write)
            except FileWriteError as error:
                failures[write.name] = error.message
        workspace.folder.remove_empty_folders(plan.removed_folders)
        workspace.folder.make_folders(plan.new_folders)
        return failures

    def _write_file(self, write: FileWrite) -> None:
        folder = self.workspace.folder
        replaces = None if write.before is None else hashlib.sha256(write.before).digest()
        if write.after is not None:
            entry = FileEntry(write.name, len(write.after), hashlib.sha256(write.after).digest())
            folder.write(entry, write.after, replaces)
        elif replaces is not None:
            folder.remove(FileEntry(write.name, len(write.before or b""), replaces))


class TemporaryCopy(CodeProject):
    """Files that exist only in memory, so that neither a crash nor a program can leave them anywhere.

    It has no reference to the work that it was copied from, and so cannot change that.

    Args:
        tested: What tests start with, if `files` include the output of the student's runs.
        required: The files that the assignment asks for.
    """

    def __init__(
        self,
        files: Mapping[str, bytes],
        tested: ProgramFiles | None = None,
        required: Sequence[RequiredFile] = (),
    ) -> None:
        self.run_lock = asyncio.Lock()
        self._files = dict(files)
        self._folders: set[str] = set()
        self._required = required
        self._starter = files if tested is None else tested
        self._marks = {
            content_mark(name, files.get(name))
            for name in {*files, *self._starter}
            if files.get(name) != self._starter.get(name)
        }
        self._loaded: dict[str, SourceText] = {}
        self._typed: dict[str, str] = {}  # Encoding a file with every keystroke would be slow.

    @property
    def names(self) -> set[str]:
        return {*self._files, *self._typed}

    @property
    def folder(self) -> None:
        return None

    async def load(self, name: str) -> str:
        if name in self._typed:
            return self._typed[name]
        self._loaded[name] = read_editable(name, self._files.get(name, b""))
        return self._loaded[name].text

    def edit(self, name: str, text: str) -> None:
        self._typed[name] = text

    async def create(self, name: str) -> None:
        check_file_name(name)
        new = PurePosixPath(fold_name(name))
        for other in self.names:
            path = PurePosixPath(fold_name(other))
            if new.is_relative_to(path) or path.is_relative_to(new):
                raise InvalidInputError(_("There is already a file named {name}.").format(name=other))
        self._files[name] = b""

    async def delete(self, name: str) -> bytes:
        self._store_typed()
        return self._files.pop(name, b"")

    async def add_if_missing(self, name: str, data: bytes) -> None:
        self._files.setdefault(name, data)

    async def read_all(self) -> dict[str, bytes]:
        self._store_typed()
        return dict(self._files)

    async def list_empty_folders(self) -> set[str]:
        return self._folders - self.names

    async def for_tests(self, files: ProgramFiles) -> ProgramFiles:
        return without_output(files, self._marks, self._starter, self._required)

    async def read_snapshot(self) -> ProjectSnapshot:
        starter = {name: hashlib.sha256(data).digest() for name, data in self._starter.items()}
        return ProjectSnapshot(await self.read_all(), set(self._marks), starter)

    async def keep_version(self) -> bool:
        return True

    async def write(self, plan: RunPlan) -> dict[str, str]:
        marks = _marks_by_name(plan)
        self._marks = without_names(self._marks, marks).union(filter(None, marks.values()))
        for write in plan.writes:
            if write.after is None:
                self._files.pop(write.name, None)
            else:
                self._files[write.name] = write.after
        self._folders = (self._folders - plan.removed_folders) | plan.new_folders
        return {}

    def _store_typed(self) -> None:
        for name, text in self._typed.items():
            self._files[name] = self._loaded[name].with_text(text).encode()
        self._typed.clear()


def _marks_by_name(plan: RunPlan) -> dict[str, bytes | None]:
    return {
        write.name: content_mark(write.name, write.after) if write.is_output else None
        for write in plan.writes
    }
