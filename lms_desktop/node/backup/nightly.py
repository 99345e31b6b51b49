"""Backups of this machine's school: each night at the set hour, or when an administrator asks."""

import asyncio
import logging
from collections.abc import Callable
from pathlib import Path

import msgspec

from lms_desktop.node.backup import plan as plans
from lms_desktop.node.backup.job import Job, JobFailed
from lms_desktop.node.backup.last import LastBackup
from lms_desktop.node.backup.plan import BackupPlan
from lms_desktop.node.errors import NodeError
from lms_desktop.node.links.local import LocalServer
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.protocol import local
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import BackupFound, BackupMade, BackupProgress, BackupState
from lms_desktop.translation import N_

BACKUP, CHECK, LIST = "backup", "check", "list"
_log = logging.getLogger(__name__)


class Nightly:
    """Call `tick` every second; `close` ends what is under way. `is_out`: whether the school goes on without
    this machine, whose backups would be those of the past."""

    def __init__(
        self,
        data: Path,
        now_ms: Callable[[], int],
        alarms: Alarms,
        last: LastBackup,
        is_out: Callable[[], bool],
        server: LocalServer,
    ) -> None:
        self._data = data
        self._now_ms = now_ms
        self._alarms = alarms
        self._last = last
        self._is_out = is_out
        self._job: Job | None = None
        self._task: asyncio.Task[None] | None = None
        self._looking: tuple[str, asyncio.Task[tuple[BackupFound, ...]]] | None = None
        self.plan = plans.load(data)
        self.checked = ""
        """What the last check found, in words; empty before there was one."""
        server.on(local.GetBackupState, lambda _: self.state())
        server.on(local.ListBackups, lambda _: self.find())
        server.on(local.SetBackup, self.set)
        server.on(local.StartBackup, lambda _: self.start_backup())
        server.on(local.CheckBackup, lambda asked: self.start_check(asked.name))
        server.on(local.CancelBackup, lambda _: self.cancel())

    async def close(self) -> None:
        await self._last.close()
        if self._job is not None:
            self._job.cancel()
        await self.ended()
        if self._looking is not None:
            self._looking[1].cancel()
            await asyncio.gather(self._looking[1], return_exceptions=True)

    async def ended(self) -> None:
        """Wait until what is under way has ended."""
        if self._task is not None:
            await self._task

    def tick(self) -> None:
        """Make the backup that is due, and tell IT when none has succeeded for two days."""
        if self._is_out():
            self._alarms.clear(Alarm.BACKUP)
            return
        self._last.tick()
        now = self._now_ms()
        if self._job is None and self.plan.is_due(now):
            try:
                self.start_backup()
            except NodeError as error:
                self._failed(str(error))
        if self.plan.is_overdue(now):
            self._alarms.set(Alarm.BACKUP, reason=self.plan.words)
        else:
            self._alarms.clear(Alarm.BACKUP)

    @property
    def running(self) -> BackupProgress | None:
        """What is being done; None: nothing."""
        return None if self._job is None else BackupProgress(self._job.verb, self._job.done, self._job.total)

    def set(self, asked: local.SetBackup) -> None:
        """Change folder (empty: this machine makes none), hour and how many are kept. Raises NodeError."""
        folder, hour, keep = asked.folder, asked.hour, asked.keep
        if len(folder) > plans.MAX_FOLDER or hour not in plans.HOURS or keep not in plans.KEEP:
            raise NodeError(
                N_("This folder, hour or number of backups cannot be used"),
                next_step=f"The hour is 0 to 23, and 1 to {plans.KEEP[-1]} backups are kept.",
            )
        if folder and not Path(folder).is_absolute():
            raise NodeError(
                N_("The backup folder is not a full path"), where=folder, next_step=N_("Choose it anew.")
            )
        since = self.plan.since if folder == self.plan.folder else self._now_ms()
        made = self.plan.made if folder == self.plan.folder else None
        self._keep(BackupPlan(folder, hour, keep, asked.elsewhere and not folder, since, made))

    def start_backup(self) -> None:
        """Begin a backup. Raises NodeError where one is under way or no folder is set."""
        plan = self.plan
        if not plan.folder:
            raise NodeError(N_("No backup folder is set"), next_step=N_("Choose a folder or share first."))
        self._start(BACKUP, plan.folder, "--data", str(self._data), "--keep", str(plan.keep))

    def start_check(self, name: str) -> None:
        """Begin to read a backup back; `name` is its list's file name. Raises NodeError."""
        if not self.plan.folder or "/" in name or "\\" in name:
            raise NodeError(N_("There is no such backup"), next_step=N_("Choose one of the list."))
        self._start(CHECK, self.plan.folder, "--list", name)

    def cancel(self) -> None:
        """Stop what is under way."""
        if self._job is not None:
            self._job.cancel()

    async def find(self) -> tuple[BackupFound, ...]:
        """What lies in the folder, first what reaches furthest. Raises NodeError.

        Any program here may ask: whoever asks while a child looks is told what that one finds.
        """
        folder = self.plan.folder
        if not folder:
            return ()
        if self._looking is None or self._looking[0] != folder or self._looking[1].done():
            self._looking = folder, asyncio.get_running_loop().create_task(self._look(folder))
        return await asyncio.shield(self._looking[1])

    async def _look(self, folder: str) -> tuple[BackupFound, ...]:
        # The child is started by the task itself: one that is cancelled before its first step starts none.
        result = await Job(LIST, [folder, "--data", str(self._data)]).run()
        return msgspec.convert(result, tuple[BackupFound, ...])

    def _start(self, verb: str, *arguments: str) -> None:
        if self._job is not None:
            raise NodeError(
                N_("A backup is under way already"), next_step=N_("Wait until it has ended, or stop it.")
            )
        try:
            self._job = Job(verb, arguments)
        except OSError as error:
            raise NodeError(f"The backup's program cannot be started ({error.strerror})") from error
        self._task = asyncio.get_running_loop().create_task(self._follow(self._job))

    async def _follow(self, job: Job) -> None:
        try:
            result = await job.run()
            if job.verb == CHECK:
                self.checked = str(result)
            else:
                made = msgspec.convert(result, BackupMade)
                covers = made.covers
                _log.info(
                    "backup made: %d entries, %d files, %d new bytes",
                    *(covers.entries, covers.files, made.new_bytes),
                )
                self._plan_is(self.plan.succeeded(made))
                self._last.look()
        except JobFailed as error:
            if job.verb == CHECK:
                self.checked = str(error)
            elif error.code != "backup_cancelled":
                _log.warning("the backup failed: %s", error.code)
                self._failed(str(error))
        except msgspec.ValidationError:
            _log.exception("the backup's child answered something else than a result")
        finally:
            self._job = None

    def _failed(self, words: str) -> None:
        self._plan_is(self.plan.failed_at(self._now_ms(), words))

    def _plan_is(self, plan: BackupPlan) -> None:
        """Keep what became of a backup, in memory at least."""
        try:
            self._keep(plan)
        except NodeError as error:
            _log.warning("%s", error)

    def _keep(self, plan: BackupPlan) -> None:
        self.plan = plan
        try:
            plans.save(self._data, plan)
        except OSError as error:
            raise NodeError(
                f"The settings cannot be saved ({error.strerror})", where=str(self._data)
            ) from error

    def state(self) -> BackupState:
        """Settings, what is under way, and how the last one went."""
        plan = self.plan
        return BackupState(
            *(plan.folder, plan.hour, plan.keep, plan.elsewhere),
            self.running,
            plan.made,
            plan.failed,
            plan.words,
            self.checked,
            self._last.summary(),
            not plan.elsewhere and not plan.is_first_ahead and self._last.is_missing(),
        )
