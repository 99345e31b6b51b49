"""Performs actions on three storage nodes and a workstation, with the faults of `tests.campaign`.

Repeating an action would hide the loss of its commands. A user therefore repeats one only if their computer
lost power, or if their app saw that the school was offline. Even then, every command that an outbox
acknowledged must reach the ledger first.
"""

import asyncio
import shutil
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import ExitStack, asynccontextmanager
from contextvars import ContextVar, copy_context
from functools import partial
from itertools import cycle
from pathlib import Path
from typing import Any
from unittest.mock import patch

from lms_desktop.client.connection.link import ConnectionChanged, Event
from lms_desktop.client.errors import ClientError
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.machines.backup import configure_backup
from lms_desktop.client.people.people import list_accounts
from lms_desktop.client.report_cards.issuing import share_issued_grades
from lms_desktop.client.session import Session
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.local import (
    GetCommandResult,
    ItemState,
    NodeStatus,
    OutboxItem,
    Submit,
    SubmitBatch,
)
from lms_desktop.school.schema import Command
from tests.campaign.faults import FaultInjector
from tests.campaign.lab import Lab
from tests.campaign.machines import Machine
from tests.campaign.schedule import DISK_LOST, LONG_FAULTS
from tests.e2e.gradebook.model.years import actions
from tests.e2e.gradebook.model.years.actions import ADMINISTRATOR
from tests.e2e.gradebook.model.years.driver import Driver
from tests.e2e.lab import sign_in
from tests.support.machines.network import Network
from tests.support.polling import eventually
from tests.support.quizzes.exam_attempts import wait_for_quorum
from tests.support.recovery.backups import back_up, restore_latest
from tests.support.timeouts import WAIT_S

FAULT_ONSET_S = 0.3
"""How long an action pauses so that its fault, such as a link's new rate, can take effect."""
_IS_APP = ContextVar("is_app", default=False)
"""Tells an action's requests from those of the fault injector, which uses the same connections."""


class _WatchedAction:
    """Runs an action, and observes the requests that its apps send to their nodes.

    Attributes:
        is_fault_due: Set once the action has sent enough commands, or has ended.
        queued: The commands that an outbox has acknowledged.
    """

    def __init__(self, lab: Lab, action: actions.During) -> None:
        self.is_fault_due = asyncio.Event()
        self.queued: list[OutboxItem] = []
        self._lab = lab
        self._commands = action.commands
        self._onset_s = 0 if action.fault.kind in actions.SUDDEN_FAULTS else FAULT_ONSET_S
        self._was_offline = False
        self._in_use: set[str] = set()

    async def run(self, perform: Callable[[], Coroutine[Any, Any, None]]) -> bool:
        """Return whether the action finished without giving its user a reason to repeat it."""
        loop = asyncio.get_running_loop()
        context = copy_context()
        context.run(_IS_APP.set, True)
        with ExitStack() as stack:
            for machine in self._lab.machines:
                link = machine.link
                stack.enter_context(patch.object(link, "call", partial(self._call, machine, link.call)))
                stack.callback(link.subscribe(partial(self._on_event, loop, machine)))
            stack.callback(self.is_fault_due.set)
            self._task = asyncio.create_task(perform(), context=context)
            await asyncio.wait([self._task])
        if self._task.cancelled():
            return False
        # The driver asserts that an action reports no problems.
        if not (self._was_offline and isinstance(self._task.exception(), ClientError | AssertionError)):
            self._task.result()
        return not self._was_offline

    def _on_event(self, loop: asyncio.AbstractEventLoop, machine: Machine, event: Event) -> None:
        if event == ConnectionChanged(connected=False) and machine.name in self._in_use:
            loop.call_soon_threadsafe(self._task.cancel)

    async def _call(
        self, machine: Machine, call: Callable[..., Awaitable[Any]], request: Any, **options: Any
    ) -> Any:
        if not _IS_APP.get():
            return await call(request, **options)
        self._in_use.add(machine.name)
        is_write = isinstance(request, Submit | SubmitBatch)
        if is_write and len(self.queued) >= self._commands and not self.is_fault_due.is_set():
            self.is_fault_due.set()
            await asyncio.sleep(self._onset_s)
        response = await call(request, **options)
        if is_write:
            self.queued += response if isinstance(request, SubmitBatch) else [response]
        if isinstance(response, NodeStatus) and not response.quorum:
            self._was_offline = True
        return response


class LabDriver(Driver):
    """A school whose people are spread over all its computers. The administrator uses the first.

    Attributes:
        repeats: How many actions a user had to start again because of a fault.
    """

    def __init__(self, lab: Lab, admin: Session, clock_file: Path, network: Network, seed: int) -> None:
        super().__init__(lab, admin, clock_file)
        self.repeats = 0
        self._lab = lab
        self._seats = cycle(reversed(lab.machines))
        self._injector = FaultInjector(lab.machines, network, seed, self._rejoin, lab.wait_healthy)
        self._backups = lab.folder / "backups"
        self._backups.mkdir()

    def _choose_computer(self) -> Machine:
        return next(self._seats)

    async def sync(self) -> None:
        async def read_applied() -> list[int]:
            statuses = await asyncio.gather(*(machine.status() for machine in self._lab.machines))
            return [status.applied for status in statuses]

        async def has_caught_up() -> bool:
            return min(await read_applied()) >= max(applied)

        applied = await read_applied()
        if min(applied) < max(applied):
            await eventually(has_caught_up, "every computer to catch up")

    async def check_computers(self) -> None:
        async def is_idle(machine: Machine) -> bool:
            status = await machine.status()
            return status.quorum and not status.unsynced

        await self._lab.wait_healthy()
        for machine in self._lab.machines:
            await eventually(partial(is_idle, machine), f"{machine.name} to deliver its outbox")
        await self._lab.wait_converged()

    async def run(self, action: actions.Action) -> None:
        match action:
            case actions.Inject(fault):
                if fault.kind in DISK_LOST:
                    await self.check_computers()
                async with self._recovering():
                    await self._injector.inject(fault)
            case actions.During():
                await self._run_during_fault(action)
            case actions.WhileOff(computer, inner):
                await self.check_computers()
                async with self._recovering():
                    await asyncio.to_thread(self._lab.node(computer).stop)
                    await wait_for_voters(tuple(node for node in self._lab.nodes if node.is_alive))
                    await wait_for_quorum(self.admin, True)
                    await self.perform(inner)
                    self._lab.node(computer).start()
            case actions.BackUp():
                await self.check_computers()
                await back_up(self.admin, self._backups)
                # Otherwise every jump of the clock would start a nightly backup.
                await configure_backup(self.admin, folder="", hour=2, keep=3)
            case actions.Restore():
                async with self._recovering():
                    await self._restore()
            case _:
                await super().run(action)

    @asynccontextmanager
    async def _recovering(self) -> AsyncIterator[None]:
        """After the block, wait for the school to recover, and sign in again on each restarted computer."""
        pids = {machine.name: machine.pid for machine in self._lab.machines}
        yield
        await self.check_computers()
        restarted = [machine.link for machine in self._lab.machines if machine.pid != pids[machine.name]]
        for account in await list_accounts(self.admin):
            person = self.person_with(account.person)
            if account.active and self.sessions[person].link in restarted:
                await self._sign_in_again(person)

    @asynccontextmanager
    async def _without_quorum(self, teacher: Session) -> AsyncIterator[Session]:
        others = [machine for machine in self._lab.machines if machine.link is not teacher.link]
        await self.check_computers()
        async with self._recovering():
            for machine in others:
                await asyncio.to_thread(machine.stop)
            await wait_for_quorum(teacher, False)
            yield teacher
            for machine in others:
                machine.start()

    async def _run_during_fault(self, action: actions.During) -> None:
        await self.sync()
        watched = _WatchedAction(self._lab, action)
        async with self._recovering(), asyncio.TaskGroup() as tasks:
            running = tasks.create_task(watched.run(partial(self.perform, action.action)))
            await watched.is_fault_due.wait()
            fault = tasks.create_task(self._injector.inject(action.fault))
            if action.fault.kind in LONG_FAULTS and not running.done():
                await running
                await self.sync()
                fault.cancel()  # This heals it. An idle school would not notice the rest.
        for item in watched.queued:
            assert await self.admin.link.call(GetCommandResult(*item.key)), f"a command was lost: {item}"
        if not running.result():
            self.repeats += 1
            if isinstance(action.action, actions.IssueGrades):
                await self._open_gradebook(action.action.course)
            await self.run(action.action)

    async def _open_gradebook(self, course: actions.Course) -> None:
        """Do what the gradebook page does to complete an interrupted issue of grades."""
        teacher = self.teacher(course)
        await share_issued_grades(teacher, await load_gradebook(teacher, course=self.course_ids[course]))

    async def _rejoin(self, machine: Machine) -> None:
        """Add the computer that replaces a storage node, and remove the old one, from the workstation."""
        shutil.rmtree(machine.user_data, ignore_errors=True)
        admin = await sign_in(self._lab, self.admin.person.username, self._lab.machines[-1])

        async def commit(command: Command) -> int:
            sent = await admin.send(command, label="")
            item = await admin.wait_for_state(sent.item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
            assert item.code is not None
            return item.code

        await self._lab.rejoin(machine, commit)
        admin.sign_out()

    async def _restore(self) -> None:
        for machine in self._lab.machines:
            machine.kill()
            machine.wipe()
            shutil.rmtree(machine.user_data, ignore_errors=True)
        first = self._lab.machines[0]
        await first.restart()
        result = await restore_latest(
            first, self._backups, self._recovery_key, self._lab.people[0].passphrase
        )
        assert not result.missing_files, "the backup lacks files"
        await wait_for_voters((first,))
        await self._sign_in_again(ADMINISTRATOR)
        await self._lab.join_other_nodes(self.admin)
        await self._lab.confirm_storage_nodes(self.admin)
