"""The files that the code editor works on: a student's workspace, or a temporary copy of some program."""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from pathlib import Path, PurePosixPath

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.file_names import fold_name
from lms_desktop.client.workspaces import import_export
from lms_desktop.client.workspaces.buffers import check_file_name, read_editable
from lms_desktop.client.workspaces.source_text import SourceText
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.i18n import _


class CodeProject(ABC):
    """Files by relative POSIX path. Methods raise `ClientError`."""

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


class WorkspaceProject(CodeProject):
    """A student's own files, which are saved and follow her to other computers."""

    def __init__(self, workspace: Workspace) -> None:
        self.workspace = workspace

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


class TemporaryCopy(CodeProject):
    """Files that exist only in memory, so that neither a crash nor a program can leave them anywhere.

    It has no reference to the work that it was copied from, and so cannot change that.
    """

    def __init__(self, files: Mapping[str, bytes]) -> None:
        self._files = dict(files)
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

    def _store_typed(self) -> None:
        for name, text in self._typed.items():
            self._files[name] = self._loaded[name].with_text(text).encode()
        self._typed.clear()
