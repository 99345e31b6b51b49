"""Keeps the signed-in student's workspaces and typed answers syncing, whichever page is shown."""

import asyncio
import contextlib
import logging
from collections.abc import Callable, Sequence
from typing import Final

from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import ClientError, NodeUnreachableError
from lms_desktop.client.session import Role, Session
from lms_desktop.client.submissions import working_copies
from lms_desktop.client.submissions.answer_autosaves import AnswerAutosave
from lms_desktop.client.workspaces.presence import PresenceReporter
from lms_desktop.client.workspaces.storage import release_checkpointed
from lms_desktop.client.workspaces.workspace import (
    AUTOSAVE_PREFIX,
    LocalWorkspace,
    Workspace,
    locate_workspace,
)
from lms_desktop.school.courses.assignments import AssignmentRow

POLL_INTERVAL_S: Final = 10.0
FLUSH_TIMEOUT_S: Final = 15.0
_DEBOUNCE_S: Final = 1.0
_MAX_PAUSE_S: Final = 30.0
_TYPING_PAUSE_S: Final = 3.0
"""The least pause between syncs while the student types in the code editor, which writes twice a second."""
_UPLOAD_BYTES_PER_S: Final = 20_000
"""The rate to which syncing is paced when a program keeps rewriting a file. Each version is a new blob."""
_log = logging.getLogger(__name__)


class WorkspaceManager:
    """Syncs all of one session's workspaces and typed answers in the background.

    `on_change` is called when the sync status or the student's request for help has changed.
    """

    def __init__(self, session: Session, on_change: Callable[[], None]) -> None:
        self._session = session
        self._on_change = on_change
        self._workspaces: dict[int, Workspace] = {}
        self._answers: dict[int, AnswerAutosave] = {}
        self._reporters: dict[int, PresenceReporter] = {}
        self._loops: dict[int, tuple[asyncio.Task[None], asyncio.Event]] = {}
        self._current = 0
        self._is_stopped = False

    @property
    def opened(self) -> list[Workspace]:
        """The workspaces whose folders are in use."""
        return [workspace for workspace in self._workspaces.values() if workspace.is_open]

    def attend(self, row: AssignmentRow) -> tuple[Workspace, PresenceReporter]:
        """Return an assignment's workspace, which may not be open yet, and report the student as present."""
        workspace = self._workspace_for(row)
        self._current = row.assignment
        self.wake(row.assignment)
        return workspace, self._reporters[row.assignment]

    def reporters_in(self, course: int) -> dict[int, PresenceReporter]:
        """Return the reporters of a course's assignments that the student has opened, by assignment."""
        return {number: each for number, each in self._reporters.items() if each.subject.course == course}

    def typed_answer(self, assignment: int) -> AnswerAutosave:
        """Return an assignment's typed answer, which may not be loaded yet."""
        if assignment not in self._answers:
            self._answers[assignment] = AnswerAutosave(self._session, assignment)
        return self._answers[assignment]

    def wake(self, assignment: int) -> None:
        """Sync and report soon. Call this after opening a workspace, so that it is watched at once."""
        if assignment in self._loops:
            self._loops[assignment][1].set()
        elif not self._is_stopped:
            wakeup = asyncio.Event()
            self._loops[assignment] = asyncio.create_task(self._run(assignment, wakeup)), wakeup

    async def open(self, assignment: int) -> None:
        """Open a workspace unless it is open, and keep it syncing. Raises `ClientError`."""
        if all(workspace.row.assignment != assignment for workspace in self.opened):
            workspace = await self._get(assignment)
            try:
                await workspace.open()
            finally:
                if workspace.is_open:  # even if it failed halfway, because it is not opened again
                    self.wake(assignment)

    async def open_local(self) -> None:
        """Open the workspaces that have unsynced changes, or files here that may be outdated.

        Raises:
            ClientError: The node does not answer, or the session is locked.
        """
        session = self._session
        for name, saved in (await session.local_autosaves.load_all(AUTOSAVE_PREFIX, LocalWorkspace)).items():
            assignment = int(name.removeprefix(AUTOSAVE_PREFIX))
            folder = await asyncio.to_thread(locate_workspace, session, assignment)
            if not saved.is_stored or await asyncio.to_thread(working_copies.has_own_files, folder):
                try:
                    await self.open(assignment)
                except NodeUnreachableError:
                    raise
                except ClientError:  # Its files stay listed as edited.
                    continue

    async def release_autosaves(self) -> None:
        """Delete the student's old synced autosaves whose content is also in a checkpoint in the log."""
        if self._session.person.role is Role.STUDENT:
            with contextlib.suppress(ClientError):
                await release_checkpointed(self._session)

    async def accept_late_saves(self, files: Sequence[working_copies.EditedFile]) -> None:
        """Accept files that were saved after sign-out into the student's working copies.

        An affected workspace is checkpointed first, so that this can be undone.
        """
        session = self._session
        folders = {file.saved_into for file in files}
        for name in await session.local_autosaves.names(AUTOSAVE_PREFIX):
            assignment = int(name.removeprefix(AUTOSAVE_PREFIX))
            if await asyncio.to_thread(locate_workspace, session, assignment) in folders:
                workspace = await self._get(assignment)
                await workspace.open()
                await workspace.sync(checkpoint=True)
                self.wake(assignment)
        for file in files:
            await asyncio.to_thread(working_copies.accept_late_save, session, file)
        await self.flush()

    async def flush(self, *, checkpoint: bool = False) -> None:
        """Sync now. Whatever fails or takes too long stays on this computer and is listed as edited."""
        for workspace in self.opened:  # first, because it needs no network
            await workspace.buffers.flush()
        if not self._session.link.connected:  # Each request would only wait for its timeout.
            return
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(FLUSH_TIMEOUT_S):
                await asyncio.gather(*(answer.sync() for answer in self._answers.values()))
                for workspace in self.opened:
                    with contextlib.suppress(ClientError):
                        await workspace.sync(checkpoint=checkpoint)

    async def suspend(self) -> None:
        """Checkpoint, report the student as away and stop. Call this before the keys are wiped."""
        self.stop()
        for workspace in self.opened:
            await workspace.wait_for_run()
        if not self._session.locked:
            await self.flush(checkpoint=True)
            for workspace in self.opened:
                workspace.keep_unwritten()
            if not self._session.link.connected:
                return
            with contextlib.suppress(ClientError, TimeoutError):
                async with asyncio.timeout(_DEBOUNCE_S):
                    for assignment in filter(self._is_attending, list(self._reporters)):
                        await self._reporters[assignment].report(is_present=False)

    def resume(self) -> None:
        """Continue after `suspend`."""
        self._is_stopped = False
        for answer in self._answers.values():
            answer.resume()
        for assignment in self._workspaces:
            self.wake(assignment)

    def stop(self) -> None:
        """Cancel all background work."""
        self._is_stopped = True
        for answer in self._answers.values():
            answer.stop()
        while self._loops:
            self._loops.popitem()[1][0].cancel()

    async def _get(self, assignment: int) -> Workspace:
        return self._workspace_for(await get_assignment(self._session, assignment))

    def _workspace_for(self, row: AssignmentRow) -> Workspace:
        assignment = row.assignment
        if assignment not in self._workspaces:
            self._workspaces[assignment] = Workspace(self._session, row)
            self._reporters[assignment] = PresenceReporter(
                self._workspaces[assignment], self.typed_answer(assignment)
            )
        self._workspaces[assignment].row = row
        return self._workspaces[assignment]

    def _is_attending(self, assignment: int) -> bool:
        return bool(
            assignment == self._current
            or self._workspaces[assignment].is_open
            or self._reporters[assignment].hand
        )

    async def _run(self, assignment: int, wakeup: asyncio.Event) -> None:
        workspace = self._workspaces[assignment]
        reporter = self._reporters[assignment]
        loop = asyncio.get_running_loop()
        stop_watching = None
        reported: object = None
        writes = workspace.buffers.write_count

        def report() -> None:
            nonlocal reported
            progress = (workspace.state.dot, workspace.is_syncing, workspace.unsynced)
            status = (progress, workspace.error, reporter.hand)
            has_changed = status != reported
            reported = status
            if has_changed and not self._is_stopped:
                self._on_change()

        def on_change() -> None:
            was_syncing = workspace.is_syncing
            workspace.notice_change()
            wakeup.set()
            if not was_syncing:
                report()

        def notify() -> None:
            if not loop.is_closed():
                loop.call_soon_threadsafe(on_change)

        try:
            while True:
                wakeup.clear()
                if workspace.is_open and stop_watching is None:
                    stop_watching = await asyncio.to_thread(workspace.folder.watch, notify)
                uploaded = workspace.uploaded_bytes
                await self._step(assignment)
                report()
                pause_s = _TYPING_PAUSE_S if writes != workspace.buffers.write_count else 0
                writes = workspace.buffers.write_count
                pause_s += (workspace.uploaded_bytes - uploaded) / _UPLOAD_BYTES_PER_S
                await _wait_for_next_sync(workspace, pause_s, wakeup)
        finally:
            if stop_watching is not None:
                stop_watching()

    async def _step(self, assignment: int) -> None:
        workspace = self._workspaces[assignment]
        try:
            with contextlib.suppress(ClientError):  # shown as `Workspace.error`
                if workspace.is_open:
                    await workspace.sync()
            with contextlib.suppress(ClientError):
                if self._is_attending(assignment):
                    await self._reporters[assignment].report()
        except Exception:  # The loop must survive, or syncing would stop for good.
            _log.exception("could not sync a workspace")


async def _wait_for_next_sync(workspace: Workspace, pause_s: float, wakeup: asyncio.Event) -> None:
    if workspace.is_durable:
        await asyncio.sleep(min(pause_s, _MAX_PAUSE_S))
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(POLL_INTERVAL_S):
            await wakeup.wait()
    await asyncio.sleep(_DEBOUNCE_S)
