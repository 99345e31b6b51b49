"""Saves what runs in the editor do to a project's files, and takes that back on request."""

import asyncio
from collections import defaultdict, deque
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Final

from lms_desktop.client.concurrency import finish
from lms_desktop.client.errors import ClientError
from lms_desktop.client.files.file_names import summarize_names, truncate_utf8
from lms_desktop.client.programming.projects import CodeProject
from lms_desktop.client.programming.run_plan import RunPlan, plan_changes
from lms_desktop.client.submissions.run_marks import content_mark
from lms_desktop.i18n import _
from lms_desktop.sandbox.file_changes import FileChanges

MAX_UNDOABLE_RUNS: Final = 5
_SHOWN_NAMES: Final = 3
_MAX_SHOWN_NAME_BYTES: Final = 80


class RunFiles:
    """The files that one editor's runs have changed. `on_saved` gets what each run or undo did to them."""

    def __init__(self, project: CodeProject, on_saved: Callable[[RunPlan], object]) -> None:
        self.project = project
        self._on_saved = on_saved
        self._undoable: deque[RunPlan] = deque(maxlen=MAX_UNDOABLE_RUNS)
        self._written: dict[str, bytes] = {}  # by name, the mark of what a run last wrote

    @property
    def can_undo(self) -> bool:
        return bool(self._undoable)

    @asynccontextmanager
    async def saving(self) -> AsyncIterator[Callable[[FileChanges], None]]:
        """Enclose a run, from reading its files on. Yields the `on_changes` for `ProgramRunner.run`.

        The changes are saved on leaving, even if the task has been cancelled. A later run waits for that.
        """
        reported: list[FileChanges] = []
        async with self.project.run_lock:
            try:
                yield reported.append
            finally:
                for changes in reported:
                    if changes != FileChanges():
                        await finish(self._save(changes))

    async def undo(self) -> None:
        """Take back the last run that changed files. A file that has been edited since stays as it is."""
        async with self.project.run_lock:
            if self._undoable:
                await finish(self._undo())

    async def _save(self, changes: FileChanges) -> None:
        try:
            plan = await self._plan(changes)
            await self._write(plan)
        except ClientError as error:
            plan = RunPlan(discarded=changes.discarded | dict.fromkeys(changes.files, error.message))
        if plan.writes:
            self._undoable.append(plan)
        self._on_saved(plan)

    async def _plan(self, changes: FileChanges) -> RunPlan:
        plan = await asyncio.to_thread(plan_changes, changes, await self.project.read_snapshot())
        # A version for every run of a game would soon push those of the code out of the history.
        at_risk = {
            write.name
            for write in plan.writes
            if write.loses_content and self._written.get(write.name) != content_mark(write.name, write.before)
        }
        if at_risk and not await self.project.keep_version():
            return await asyncio.to_thread(plan_changes, changes, await self.project.read_snapshot(), at_risk)
        return plan

    async def _write(self, plan: RunPlan) -> None:
        failures = await self.project.write(plan)
        plan.discarded |= failures
        plan.writes = [write for write in plan.writes if write.name not in failures]
        self._written |= {write.name: content_mark(write.name, write.after) for write in plan.writes}

    async def _undo(self) -> None:
        current = await self.project.read_all()
        done = self._undoable[-1]
        plan = RunPlan(new_folders=done.removed_folders, removed_folders=done.new_folders)
        for write in reversed(done.writes):
            if current.get(write.name) in (write.after, None):
                plan.writes.append(write.undone())
            else:
                plan.discarded[write.name] = _("It has been edited since, and that version stays.")
        await self._write(plan)
        self._undoable.pop()
        self._on_saved(plan)


def describe_plan(plan: RunPlan, *, is_kept: bool) -> str:
    """Return what has happened to the files, or "". `is_kept` is false for a temporary copy."""
    written = [write.name for write in plan.writes if write.after is not None]
    written += [f"{name}/" for name in plan.new_folders]
    deleted = [write.name for write in plan.writes if write.after is None]
    sentences = []
    if written:
        text = _("Saved {names}.") if is_kept else _("Wrote {names} in this copy.")
        sentences.append(text.format(names=_list_names(written)))
    if deleted:
        sentences.append(_("Deleted {names}.").format(names=_list_names(deleted)))
    by_reason = defaultdict(list)
    for name, reason in plan.discarded.items():
        by_reason[reason].append(name)
    for reason, names in by_reason.items():
        text = _("The change to {names} was not kept.").format(names=_list_names(names))
        sentences.append(f"{text} {reason}")
    return " ".join(sentences)


def _list_names(names: list[str]) -> str:
    """The program chose the names, so they can be long, or have characters that rearrange the sentence."""
    ordered = sorted(names)
    for index, name in enumerate(ordered[:_SHOWN_NAMES]):
        printable = "".join(char if char.isprintable() else "?" for char in name)
        shortened = truncate_utf8(printable, _MAX_SHOWN_NAME_BYTES)
        ordered[index] = shortened if shortened == printable else f"{shortened}…"
    return summarize_names(ordered, shown=_SHOWN_NAMES)
