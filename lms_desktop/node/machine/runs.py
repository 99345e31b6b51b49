"""The runs of the other machines that were heard, kept over restarts: how a disk that was set back is found.

A *run* is one start of one machine: its incarnation, boot counter and boot nonce. The counter is raised
durably at every start, over all incarnations, so an honest machine's runs only rise. One at or below the
highest known, with another nonce, is of a disk that was set back, or of a copy of it that runs elsewhere: it
is *superseded*, and nothing that it says counts.

Such a disk could overtake by starts that end before anybody has told it. So a machine also notes durably
which of its starts was *confirmed*, that is known to most voters, and tells them: whoever knows of a later
confirmed one supersedes all starts that do not.

`runs.json` in the data folder holds them; whoever writes it does so within a second.
"""

import json
import logging
import sqlite3
from collections.abc import Mapping
from dataclasses import dataclass, replace
from enum import Enum
from pathlib import Path
from typing import Final

from lms_desktop import files
from lms_desktop.node.machine.folder import replace_file

FILE: Final = "runs.json"
FORGETS: Final = 3
"""Starts in a row from an earlier disk: after so many a machine forgets at every boot."""
MAX_BOOT: Final = 1 << 47
MAX_JUMP: Final = 1 << 16
"""No disk is so many starts old. What voters know above that is no reason to jump there: one that lies would
use up the numbers at once, and so shut the machine out for good."""
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Run:
    """One start of a machine in one of its incarnations."""

    incarnation: bytes
    boot: int
    nonce: bytes
    confirmed: int = 0
    """The boot counter of the machine's last start that most voters knew."""

    def supersedes(self, other: "Run") -> bool:
        """Whether another run of the machine, which is not this one, is of an earlier disk or of a copy."""
        return other.boot <= self.boot or other.confirmed < self.confirmed


class RunVerdict(Enum):
    CURRENT = "current"
    NEW = "new"
    SUPERSEDED = "superseded"


@dataclass(frozen=True, slots=True)
class _Highest:
    """The highest run of a machine; `set_back` counts its starts in a row from an earlier disk, `last` is the
    nonce of the latest of them (empty once it has come back)."""

    run: Run
    set_back: int = 0
    last: bytes = b""


class RunBook:
    """Machine -> its highest run. Pure but for `load` and `encode`; `news` is whether that is not written
    yet."""

    def __init__(self) -> None:
        self._known: dict[int, _Highest] = {}
        self.news = False

    @classmethod
    def load(cls, folder: Path) -> "RunBook":
        """The book of this data folder; a damaged one is begun anew, which only forgets. Raises OSError."""
        book = cls()
        try:
            rows = json.loads(files.read(folder / FILE))
            for machine, incarnation, boot, nonce, confirmed, set_back, last in rows:
                run = Run(bytes.fromhex(incarnation), int(boot), bytes.fromhex(nonce), int(confirmed))
                book._known[int(machine)] = _Highest(run, int(set_back), bytes.fromhex(last))
        except FileNotFoundError:
            pass
        except (ValueError, TypeError) as error:
            _log.warning("%s is damaged and is begun anew: %s", FILE, error)
        return book

    def encode(self) -> bytes:
        """What `load` reads."""
        self.news = False
        rows = [
            [
                machine,
                known.run.incarnation.hex(),
                known.run.boot,
                known.run.nonce.hex(),
                known.run.confirmed,
                known.set_back,
                known.last.hex(),
            ]
            for machine, known in sorted(self._known.items())
        ]
        return json.dumps(rows).encode("ascii")

    def of(self, machine: int) -> Run | None:
        """The highest run heard of a machine."""
        known = self._known.get(machine)
        return known.run if known is not None else None

    def judge(self, machine: int, run: Run) -> RunVerdict:
        """What a message of this run counts for; a higher run is noted."""
        known = self._known.get(machine)
        if known is not None and run.boot == known.run.boot and run.nonce == known.run.nonce:
            if run.incarnation != known.run.incarnation:  # it took a new one before it began to speak
                self._note(machine, replace(known, run=run))
            return RunVerdict.CURRENT
        if run.boot > MAX_BOOT or (known is not None and known.run.supersedes(run)):
            return RunVerdict.SUPERSEDED
        came_back = known is not None and bool(known.last)
        self._note(machine, _Highest(run, known.set_back if known is not None and came_back else 0))
        return RunVerdict.NEW

    def confirm(self, machine: int) -> None:
        """Most voters know the machine's present run."""
        known = self._known.get(machine)
        if known is not None and known.run.confirmed < known.run.boot:
            self._note(machine, replace(known, run=replace(known.run, confirmed=known.run.boot)))

    def was_set_back(self, machine: int, nonce: bytes) -> None:
        """A superseded run of this machine asked how it stands: counted once a run."""
        known = self._known.get(machine)
        if known is not None and known.last != nonce:
            self._note(machine, replace(known, set_back=known.set_back + 1, last=nonce))

    def set_back(self) -> frozenset[int]:
        """The machines whose latest start was from an earlier disk, and that have not come back since."""
        return frozenset(machine for machine, known in self._known.items() if known.last)

    def forgetful(self) -> Mapping[int, int]:
        """The machines that started from an earlier disk at least `FORGETS` times in a row, up to their
        latest start, and how often they did."""
        return {number: known.set_back for number, known in self._known.items() if known.set_back >= FORGETS}

    def _note(self, machine: int, known: _Highest) -> None:
        self._known[machine] = known
        self.news = True


def save(folder: Path, content: bytes) -> None:
    """Replace the file, durably. Raises OSError."""
    replace_file(folder / FILE, content, 0o600)


def ledger_set_back(db: sqlite3.Connection, last: int, boot: int) -> bool:
    """Whether the ledger in this database was not there at the `last` start, though this machine's key was:
    only one of the two was put back from a copy. Notes this start, `boot`, in the open transaction, which is
    to be durable before the key counts the start."""
    db.execute(
        "CREATE TABLE IF NOT EXISTS node_start (id INTEGER PRIMARY KEY CHECK (id = 1), boot INTEGER) STRICT"
    )
    row = db.execute("SELECT boot FROM node_start").fetchone()
    db.execute("INSERT OR REPLACE INTO node_start VALUES (1, ?)", (boot,))
    return row is not None and row[0] < last
