"""The furthest that a person has seen their school, kept on this computer: no machine shows an older one.

A machine whose disk was set back, or that somebody keeps from the class, would show grades and deadlines of
before, and take work that the class never gets. So each app keeps the highest (epoch, index, head) that it
saw, one small file a school, and holds its node to it. Staff sign it into the ledger too, once a day: where
the class has another head there, two ledgers were shown, and this machine's is held for the false one.

At a seat where a person has no such file, what staff signed does not help: an older ledger holds older
checkpoints only, and agrees with them.
"""

import contextlib
import json
import time
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from typing import Final

from lms_desktop import files
from lms_desktop.client.errors import NodeRefused
from lms_desktop.client.link import Link
from lms_desktop.protocol.local import GetEntry, NodeStatus, OutboxItem, Status
from lms_desktop.school.ledger import CheckpointRow
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.school import EpochRow
from lms_desktop.translation import _

PATIENCE_S: Final = 30.0
LOOK_S: Final = 5.0
SIGN_AGAIN_MS: Final = 24 * 3_600_000


class LedgerState(Enum):
    """What this machine's ledger is beside the highest seen: at least as far, catching up, or another one."""

    WHOLE = "whole"
    BEHIND = "behind"
    DIFFERENT = "different"


@dataclass(frozen=True, slots=True)
class Seen:
    """A place in the school's ledger and what proves all before it."""

    epoch: int
    index: int
    head: bytes


class Checkpoints:
    """What a person has seen of a school: `look` compares and remembers, `refuse_if_older` guards writes."""

    def __init__(
        self, link: Link, cluster_id: bytes, user_data: Path, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._clock = clock
        self._link = link
        path = user_data / "seen" / f"{cluster_id.hex()[:16]}.json"
        self._path: Path | None = path
        self._seen: Seen | None = None
        try:
            self._seen = _read(path)
        except OSError:
            self._path = None  # the note may be whole: nothing is written over it
        self._behind_since: float | None = None
        self._looked = float("-inf")
        self._epoch = 0
        self._signed: Seen | None = None
        self._contradicted: int | None = None
        """The epoch in which the class had another head. A restart of the school settles which one counts."""
        self.standing = LedgerState.WHOLE

    @property
    def seen(self) -> Seen | None:
        """The highest, None before the first look."""
        return self._seen

    async def look(self) -> LedgerState:
        """Compare this machine's ledger with the highest seen, and remember where it is further."""
        status = await self._link.call(Status())
        self._looked = self._clock()
        epoch = max((row.epoch for row in await self._link.query(EpochRow, "epochs")), default=1)
        self._epoch = epoch
        self.standing = await self._judge(epoch, status)
        if self.standing is not LedgerState.BEHIND:
            self._behind_since = None
        elif self._behind_since is None:
            self._behind_since = self._clock()
        here = Seen(epoch, status.applied, status.head)
        if self.standing is LedgerState.WHOLE and here != self._seen:
            self._seen = here
            if self._path is not None:
                with contextlib.suppress(OSError):  # a full home folder must not keep anybody from their work
                    _write(self._path, here)
        return self.standing

    def settled(self, item: OutboxItem) -> None:
        """What became of the checkpoint that was signed here."""
        signed = self._signed
        if item.code == Outcome.OTHER_HEAD and signed is not None and signed.epoch == self._epoch:
            self._contradicted = signed.epoch
            self.standing = LedgerState.DIFFERENT

    async def _judge(self, epoch: int, status: NodeStatus) -> LedgerState:
        seen = self._seen
        if self._contradicted == epoch:
            return LedgerState.DIFFERENT
        if seen is None or epoch > seen.epoch:
            return LedgerState.WHOLE
        if epoch < seen.epoch or status.applied < seen.index:
            return LedgerState.BEHIND
        entry = await self._link.call(GetEntry(seen.index))
        if entry is None:  # the node began again since it told how far it is
            return LedgerState.BEHIND
        return LedgerState.WHOLE if entry.head == seen.head else LedgerState.DIFFERENT

    async def refuse_if_older(self) -> None:
        """Raises NodeRefused where this machine shows another school than was seen, or does not catch up."""
        if self._clock() - self._looked > LOOK_S:
            await self.look()
        since = self._behind_since
        if self.standing is LedgerState.DIFFERENT:
            next_step = _("Tell your IT, and use another computer.")
            raise NodeRefused("other_ledger", self.words(), next_step=next_step)
        if since is not None and self._clock() - since > PATIENCE_S:
            raise NodeRefused("older_ledger", self.words(), next_step=_("Wait, or use another computer."))

    def words(self) -> str:
        """What a person is told; nothing where all is well."""
        match self.standing:
            case LedgerState.BEHIND:
                return _("This computer is older than what you have seen of your school. It is catching up.")
            case LedgerState.DIFFERENT if self._contradicted == self._epoch:
                return _("The school's computers have other records than this one showed you.")
            case LedgerState.DIFFERENT:
                return _("This computer's records differ from what you have seen of your school.")
        return ""

    async def due(self, now_ms: int) -> Seen | None:
        """What a member of staff should sign now: the school as seen, unless somebody did so within a day."""
        last = await self._link.query(CheckpointRow, "checkpoint")
        if self.standing is not LedgerState.WHOLE or (last and now_ms - last[0].stamp < SIGN_AGAIN_MS):
            return None
        self._signed = self._seen
        return self._seen


def _read(path: Path) -> Seen | None:
    """What was noted, None where there is nothing, or a damaged note. Raises OSError."""
    try:
        epoch, index, head = json.loads(files.read(path))
        return Seen(int(epoch), int(index), bytes.fromhex(head))
    except (FileNotFoundError, ValueError, TypeError):
        return None  # a lost note only forgets: the next look begins it anew


def _write(path: Path, seen: Seen) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_suffix(".new")
    draft.write_text(json.dumps([seen.epoch, seen.index, seen.head.hex()]), "ascii")
    files.replace(draft, path)
