"""The school's last backup, whichever machine made it: machines tell each other, and remember it.

`last-backup.json` keeps it while the machine is off. `lms-desktop admin backup` writes
that file, so a backup that IT's own timer makes is known too.
"""

import asyncio
import json
import logging
import sqlite3
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Final

from lms_desktop import files
from lms_desktop.node.backup.plan import OVERDUE_MS
from lms_desktop.node.errors import PeerError
from lms_desktop.node.links.transport import PeerLinks, Sender
from lms_desktop.node.machine.folder import replace_file
from lms_desktop.node.machine.loop import end
from lms_desktop.protocol.local import SchoolBackup
from lms_desktop.protocol.peers import BackupDone, CompareBackups
from lms_desktop.school.machines import keepers
from lms_desktop.trust.wire import WireError

FILE: Final = "last-backup.json"
ANSWER_S: Final = 2.0
AHEAD_MS: Final = 120_000
SETTLED_MS: Final = 3_600_000
"""What was due while the room was off is made within an hour of its start."""
_log = logging.getLogger(__name__)


def load(data: Path) -> BackupDone:
    """What a data folder remembers; nothing where that cannot be read."""
    try:
        document = json.loads(files.read(data / FILE))
        return BackupDone(int(document["ms"]), int(document["machine"]))
    except (OSError, ValueError, KeyError, TypeError):
        return BackupDone()


def save(data: Path, last: BackupDone) -> None:
    """Remember it where the disk allows that: the backup is made all the same. Others than the node's own
    account may write the file, so all may read it."""
    document = {"ms": last.ms, "machine": last.machine}
    try:
        replace_file(data / FILE, json.dumps(document).encode("ascii"), 0o644)
    except OSError as error:
        _log.warning("the last backup is not remembered: %s", error.strerror)


class LastBackup:
    """Call `tick` every second."""

    def __init__(
        self,
        data: Path,
        machine: int,
        db: sqlite3.Connection,
        links: PeerLinks,
        now_ms: Callable[[], int],
    ) -> None:
        self._data = data
        self._machine = machine
        self._db = db
        self._links = links
        self._now_ms = now_ms
        self._begun = now_ms()
        self._asked = 0
        self._task: asyncio.Task[None] | None = None
        self.known = load(data)
        links.serve(CompareBackups, self._answer)

    async def close(self) -> None:
        await end(self._task)

    def look(self) -> None:
        """Take what this machine has made since; forget what a clock noted that was ahead."""
        if self.known.ms > self._now_ms() + AHEAD_MS:
            self.known = BackupDone()
        self._learn(load(self._data))

    def tick(self) -> None:
        """Once a minute look, and exchange what is known with the keepers that are on."""
        now = self._now_ms()
        if abs(now - self._asked) >= self._links.timeouts.backup_sync_interval_ms:
            self._asked = now
            self.look()
            online = self._keepers().intersection(self._links.online())
            self._task = asyncio.get_running_loop().create_task(self._ask(online))

    def summary(self) -> SchoolBackup | None:
        """The last one as apps are told of it."""
        if not self.known.ms:
            return None
        row = self._db.execute(
            "SELECT name FROM school_machines WHERE machine = ?", (self.known.machine,)
        ).fetchone()
        return SchoolBackup(row[0] if row else "?", self.known.ms)

    def is_missing(self) -> bool:
        """Whether an administrator is to be asked for backups here: none has succeeded for two days; or none
        ever, and this is the first keeper."""
        if self.known.ms:
            now = self._now_ms()
            return now - self.known.ms > OVERDUE_MS and now - self._begun > SETTLED_MS
        return self._machine == min(self._keepers(), default=0)

    def _keepers(self) -> set[int]:
        return set(keepers(self._db))

    async def _ask(self, machines: Collection[int]) -> None:
        await asyncio.gather(*map(self._ask_one, machines))

    async def _ask_one(self, machine: int) -> None:
        try:
            known = await self._links.request(machine, CompareBackups(self.known), ANSWER_S)
            self._hear(machine, known)
        except (PeerError, WireError) as error:
            _log.debug("machine %d does not tell of backups: %s", machine, error)

    def _answer(self, sender: Sender, told: CompareBackups) -> BackupDone:
        self._hear(sender.machine, told.known)
        return self.known

    def _hear(self, teller: int, last: BackupDone) -> None:
        """Take what is newer: of a keeper about any machine, of another about itself. Raises WireError for a
        time to come."""
        if last.ms > self._now_ms() + AHEAD_MS:
            raise WireError("A backup was made in a time to come.")
        if teller == last.machine or teller in self._keepers():
            self._learn(last)

    def _learn(self, last: BackupDone) -> None:
        if self.known < last and last.ms <= self._now_ms() + AHEAD_MS:
            self.known = last
            save(self._data, last)
