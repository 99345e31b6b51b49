"""A guest that is wiped and booted again and again while the cluster suffers faults."""

import asyncio
import contextlib
import sqlite3
from dataclasses import replace
from random import Random

from lms_desktop.client.errors import ClientError
from lms_desktop.client.machines.machines import create_provisioning_file
from lms_desktop.client.session import Session
from lms_desktop.config import PROVISIONING_FILE, Provisioning
from lms_desktop.node.storage.database import LEDGER_FILE
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import NodeStatus
from tests.campaign.lab import HEAL_TIMEOUT_S, POLL_INTERVAL_S, STATUS_TIMEOUT_S, Lab, ViolationError, seed_of
from tests.campaign.machines import SNAPSHOT_INTERVAL, Machine
from tests.node.log_builder import dump_tables

UPTIME_S = 4.0


class RebootingGuest:
    """Boots a guest with one token and voter pin, so it must follow every change of voters.

    Attributes:
        states: Its status after each boot.
        from_snapshot: How many of those boots installed a snapshot.
        crashes: How often it was killed during an installation.
    """

    def __init__(self, lab: Lab, machine: Machine, admin: Session, seed: int) -> None:
        self._lab = lab
        self._machine = machine
        self._admin = admin
        self._random = Random(seed)
        self._file: Provisioning | None = None
        self.states: list[NodeStatus] = []
        self.from_snapshot = self.crashes = 0

    async def prepare(self) -> None:
        """Admit guests, and extend the log to its first snapshot, which a short campaign might not reach."""
        while self._file is None or (await self._admin.status()).applied < SNAPSHOT_INTERVAL:
            await self._add_token()

    async def _add_token(self) -> None:
        """Register a guest token, which makes the voters take a snapshot. Only the first is used."""
        path = await create_provisioning_file(
            self._admin, destination=self._lab.folder / "room.json", guests=True
        )
        self._file = self._file or Provisioning.from_json(path.read_bytes())

    async def reboot_forever(self) -> None:
        while True:
            await self._boot(crash=self._random.random() < 0.5)
            await asyncio.sleep(UPTIME_S)

    async def check(self) -> None:
        """Boot once more in the healed cluster, and compare all boots with a voter.

        Raises:
            ViolationError: No snapshot was used, or the guest's state ever differed from the voter's.
        """
        earlier = self.from_snapshot
        await self._add_token()
        await self._lab.wait_converged()
        await self._boot(crash=False)
        if self.from_snapshot == earlier:
            raise ViolationError("the guest found no valid snapshot in a healthy cluster")
        with _read(self._machine) as guest, _read(self._lab.machines[0]) as voter:
            for state in self.states:
                row = voter.execute(
                    "SELECT head, digest FROM ledger_outcomes WHERE idx = ?", (state.applied,)
                ).fetchone()
                if row not in (None, (state.head, state.digest)):
                    raise ViolationError(f"the guest diverged at entry {state.applied}")
            for _ in range(int(HEAL_TIMEOUT_S)):
                if dump_tables(guest) == dump_tables(voter):
                    self._machine.kill()
                    return
                await asyncio.sleep(1)
        raise ViolationError("the guest's tables differ from the voters'")

    async def _boot(self, *, crash: bool) -> None:
        machine = self._machine
        machine.kill()
        machine.data.mkdir(parents=True, exist_ok=True)
        machine.wipe()
        assert self._file is not None
        with contextlib.suppress(OSError):  # Wiped machines have new keys, or none yet.
            self._file = replace(self._file, seeds=tuple(map(seed_of, self._lab.machines)))
        (machine.data / PROVISIONING_FILE).write_bytes(self._file.to_json())
        machine.start()
        deadline = asyncio.get_running_loop().time() + HEAL_TIMEOUT_S
        while machine.is_alive and asyncio.get_running_loop().time() < deadline:
            with contextlib.suppress(ClientError):
                status = await machine.status(timeout_s=STATUS_TIMEOUT_S)
                alarms = {raised.alarm for raised in status.alarms}
                if any(alarm.suggests_corruption for alarm in alarms):
                    raise ViolationError(f"the guest raises an alarm: {status.alarm_text}")
                if crash and Alarm.LOADING_SNAPSHOT in alarms:
                    crash, self.crashes = False, self.crashes + 1
                    machine.kill()
                    machine.start()
                elif status.quorum and status.applied == status.commit:
                    self.states.append(status)
                    with _read(machine) as db:
                        self.from_snapshot += len(db.execute("SELECT 1 FROM raft_snapshot").fetchall())
                    return
            await asyncio.sleep(POLL_INTERVAL_S / 2)
        raise ViolationError(f"the guest did not catch up: see {machine.folder}")


def _read(machine: Machine) -> contextlib.closing[sqlite3.Connection]:
    return contextlib.closing(sqlite3.connect(f"{(machine.data / LEDGER_FILE).as_uri()}?mode=ro", uri=True))
