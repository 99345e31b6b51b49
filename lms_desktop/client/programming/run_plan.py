"""Decides which of a run's changes to files are saved, and under which names.

A run never replaces or deletes a program that someone wrote, nor a file that changed while it ran. Its own
version of such a file is saved beside it, as a conflict. It also never takes a workspace past its limits,
because the file that then stopped syncing could be the student's code.
"""

import hashlib
from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import Final

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.files.file_names import fold_name, portable_paths
from lms_desktop.client.files.generated_files import GeneratedKind, classify_paths
from lms_desktop.client.submissions.run_marks import content_mark
from lms_desktop.client.workspaces.folder import MAX_SYNCED_FILES
from lms_desktop.client.workspaces.state import conflict_name
from lms_desktop.i18n import _
from lms_desktop.sandbox.file_changes import FileChange, FileChanges
from lms_desktop.sandbox.process import MAX_PROGRAM_BYTES, ProgramFiles

RUN_SHARE: Final = 0.9
"""How much of a workspace's limits a run may fill. The rest is left for what the student writes next."""


@dataclass(frozen=True, slots=True)
class FileWrite:
    """Replaces `before` with `after`. None is a file that does not exist.

    Attributes:
        is_output: Tests start without `after`. `was_output` is the same for `before`.
    """

    name: str
    before: bytes | None
    after: bytes | None
    is_output: bool = False
    was_output: bool = False

    @property
    def loses_content(self) -> bool:
        """Whether it does more than create the file or append to it."""
        return not (self.after or b"").startswith(self.before or b"")

    def undone(self) -> FileWrite:
        """Return the write that takes this one back."""
        return FileWrite(self.name, self.after, self.before, self.was_output, self.is_output)


@dataclass(slots=True)
class RunPlan:
    """The writes to make, in order, and the reason by name for each change that is not made."""

    writes: list[FileWrite] = field(default_factory=list)
    discarded: dict[str, str] = field(default_factory=dict)
    new_folders: set[str] = field(default_factory=set)
    removed_folders: set[str] = field(default_factory=set)


@dataclass(frozen=True, slots=True)
class ProjectSnapshot:
    """The files that a run's changes go into.

    Attributes:
        marks: See `client.submissions.run_marks`.
        starter: The SHA-256 of each starter file, by name.
        max_bytes: The limit on the files other than unchanged starter files.
    """

    files: ProgramFiles
    marks: Collection[bytes]
    starter: Mapping[str, bytes]
    max_bytes: int = MAX_PROGRAM_BYTES


def plan_changes(changes: FileChanges, project: ProjectSnapshot, protected: Collection[str] = ()) -> RunPlan:
    """Return how to save a run's changes. The files in `protected` are treated like programs."""
    as_folders = (f"{name}/_" for name in (*changes.files, *changes.new_folders))
    planner = _RunPlanner(project, protected, [*changes.files, *as_folders])
    planner.plan.discarded |= changes.discarded
    planner.plan.removed_folders = changes.removed_folders

    def priority(name: str) -> tuple[bool, bool, int, str]:
        """Deletions make room. After them come the files that exist, and then the smallest."""
        before, after = changes.files[name]
        return after is not None, before is None, len(after or b""), name

    for name in sorted(changes.files, key=priority):
        planner.add(name, changes.files[name])
    for name in sorted(changes.new_folders):
        planner.add_folder(name)
    return planner.plan


class _RunPlanner:
    def __init__(self, project: ProjectSnapshot, protected: Collection[str], written: list[str]) -> None:
        self.plan = RunPlan()
        self._project = project
        self._protected = protected
        self._files = dict(project.files)
        self._folded_names = set(map(fold_name, self._files))
        self._files_by_folder = Counter(folder for name in self._files for folder in _folded_parents(name))
        self._kinds = classify_paths({*self._files, *filter(_is_portable, written)})
        own_size = sum(len(data) for name, data in self._files.items() if not self._is_starter(name, data))
        self._own_space = int(RUN_SHARE * project.max_bytes) - own_size
        self._total_space = int(RUN_SHARE * MAX_PROGRAM_BYTES) - sum(map(len, self._files.values()))

    def add(self, name: str, change: FileChange) -> None:
        current = self._files.get(name)
        if current == change.after:
            return
        if current is not None and (reason := self._reason_to_keep(name, current, change.before)):
            self.plan.discarded[name] = reason
            if not change.after:
                return
            name = conflict_name(name, hashlib.sha256(change.after).digest())
            if name in self._files:
                return
        if change.after is not None and name not in self._files and (problem := self._check_new_file(name)):
            self.plan.discarded[name] = problem
        else:
            self._write(name, change.after)

    def add_folder(self, name: str) -> None:
        if problem := self._check_new_file(f"{name}/_"):
            self.plan.discarded[name] = problem
        else:
            self.plan.new_folders.add(name)

    def _reason_to_keep(self, name: str, current: bytes, before: bytes | None) -> str:
        if current != before:
            return _("It was edited while the program ran, and that version stays.")
        if is_program(name) and not self._is_marked(name, current):
            return _("A run never replaces or deletes your code.")
        if name in self._protected:
            return _("Its earlier content could not be stored, so that version stays.")
        return ""

    def _check_new_file(self, name: str) -> str:
        """Return why there cannot be a file of this name, or ""."""
        if not _is_portable(name):
            return _("This name does not work on every computer. Choose another.")
        # Tools outside the sandbox run what they find in folders such as .git. A file would displace one.
        if {self._kinds.get(name), self._kinds.get(f"{name}/_")} - {None, GeneratedKind.CONFIG}:
            return _("Other programs use this name for their own files. Choose another.")
        folded = fold_name(name)
        is_taken = folded in self._folded_names or self._files_by_folder[folded] > 0
        if is_taken or not self._folded_names.isdisjoint(_folded_parents(name)):
            return _("A file or folder has this name already, perhaps with other capitals.")
        if len(self._files) >= RUN_SHARE * MAX_SYNCED_FILES:
            return _("Too many files. Delete some.")
        return ""

    def _write(self, name: str, data: bytes | None) -> None:
        current = self._files.get(name)
        was_starter = self._is_starter(name, current)
        growth = len(data or b"") - len(current or b"")
        own_growth = len(data or b"") if was_starter else growth
        if own_growth > max(self._own_space, 0) or growth > max(self._total_space, 0):
            self.plan.discarded[name] = _("The files would be too large. Delete some.")
            return
        self._own_space -= own_growth
        self._total_space -= growth
        was_output = self._is_marked(name, current)
        is_output = current is None or was_output or was_starter
        if data is None:
            is_output = is_output and name in self._project.starter  # Nothing else can take its place.
            del self._files[name]
            self._folded_names.discard(fold_name(name))
            self._files_by_folder.subtract(_folded_parents(name))
        else:
            if current is None:
                self._folded_names.add(fold_name(name))
                self._files_by_folder.update(_folded_parents(name))
            self._files[name] = data
        self.plan.writes.append(FileWrite(name, current, data, is_output, was_output))

    def _is_marked(self, name: str, data: bytes | None) -> bool:
        return content_mark(name, data) in self._project.marks

    def _is_starter(self, name: str, data: bytes | None) -> bool:
        starter = self._project.starter
        return data is not None and name in starter and starter[name] == hashlib.sha256(data).digest()


def _is_portable(name: str) -> bool:
    return portable_paths([name]) == [name]


def _folded_parents(name: str) -> list[str]:
    return [str(parent) for parent in PurePosixPath(fold_name(name)).parents[:-1]]
