"""Records that the school has forgotten, and the machine that still has them.

Where most voters are put back to earlier copies of their disks at once, they are a majority that remembers
nothing of what came since, and the school goes on from there: Raft cannot know. The others can tell:

- who leads has all that was ever decided. A machine that has decided more, or something else, and keeps
  saying so, shows what the majority forgot, to the leader or to one that follows it; and who has decided
  something else than its leader, or than voters announce, knows it of itself;
- so does a machine that hears no leader, and most voters only from earlier disks or in later lives.

Nobody's own word counts for it: whoever has more shows an announcement that a keeper signed, and the school
has another entry there, or none. Voters name it in their gossip, and in their answers to `renewal`: who
remembers a later run of theirs hears nothing else of them. That stays known over restarts until the school
goes on from those records: in a new epoch, which an administrator begins on that machine, or because it had
them after all. Nothing is rebuilt meanwhile: it would be those records that go.
"""

import contextlib
import logging
from collections.abc import Iterator
from typing import Final

from lms_desktop import files
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.feed.feed import FeedServer
from lms_desktop.node.feed.gossip import Gossip
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.machine.folder import replace_file
from lms_desktop.node.raft.configuration import majority
from lms_desktop.node.storage.segment_format import SegmentDamaged
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.local import LostRecords
from lms_desktop.protocol.peers import RecordsHolder
from lms_desktop.trust.signed import HeadAnnouncement
from lms_desktop.trust.wire import WireError, decode, encode

FILE: Final = "forgotten"
LOOKS: Final = 3
"""So many ticks in a row must show it: a leader that lost its majority steps down within a second. They are
counted, not timed, so that a computer that stood still does not judge by what it heard before."""
LOOKS_ALONE: Final = 10
"""Where nobody leads, the others may still be catching up by themselves (`witnesses`)."""
_log = logging.getLogger(__name__)


class Forgotten:
    """For one node; call `tick` every second. `holder` is the machine that has more than the school."""

    def __init__(self, me: ThisMachine, host: Host, gossip: Gossip, feed: FeedServer) -> None:
        self._path = me.folder / FILE
        self._epoch = me.school.epoch
        self._host = host
        self._ledger = host.ledger
        self._gossip = gossip
        self._feed = feed
        self._suspected: dict[int, tuple[int, int]] = {}
        """Machine -> for how many ticks it shows what the school lacks, and up to which entry at first."""
        self.holder = self._load()

    @property
    def is_here(self) -> bool:
        """Whether it is this machine that has more."""
        return self.holder is not None and self.holder.machine == self._host.machine

    def told(self) -> LostRecords | None:
        """Who has more, as apps are told of it."""
        if self.holder is None:
            return None
        record = self._ledger.machine(self.holder.machine)
        return LostRecords(record.name if record is not None else "?", self.holder.last.index, self.is_here)

    def tick(self) -> None:
        """Look whether anybody has more, or whether the school has it again."""
        before, self._suspected = self._suspected, {}
        if self._host.raft.leader is None:  # a leader that most voters refuse leads only a second at a time
            self._suspected = {machine: before[machine] for machine in before.keys() & self._gossip.forked}
        for claim, reached, needed in self._claims():
            looks, index = before.get(claim.machine, (0, claim.last.index))
            if index <= reached:  # that much was only on its way
                looks, index = 0, claim.last.index
            if index > reached:
                self._suspected[claim.machine] = looks + 1, index
                if looks + 1 >= needed:
                    self._learn(claim)
        for voter in filter(self._gossip.has_fresh, self._host.voters):
            if (named := self._gossip.news[voter].status.holder) not in (None, self.holder):
                self.hear(named)
        if self.holder is not None and self._is_back(self.holder, followed=True):
            self._note(None)
        self._tell()

    def hear(self, told: RecordsHolder) -> None:
        """A voter names a machine that has more: one of the school, which an administrator could remove."""
        if self._ledger.machine(told.machine) is not None and self._ledger.announced(told.announced):
            self._learn(told)

    # --- finding out ---

    def _claims(self) -> Iterator[tuple[RecordsHolder, int, int]]:
        """What machines show to be decided; with each how much of that the school has, as far as known, and
        for how many ticks it must be shown."""
        host, gossip = self._host, self._gossip
        if host.full:  # its consensus stands still: it may take itself for the leader long after
            return
        if host.is_leader:
            for machine in gossip.news:
                reached = 0 if machine in gossip.forked else host.raft.log.last.index
                claim = self._shown(machine, reached)
                if claim is not None and not host.applied < claim.last.index <= host.raft.log.last.index:
                    yield claim, reached, LOOKS
            return
        mine, is_fork = self._feed.latest, self._is_forked()
        if mine is not None and (is_fork or self._is_left_alone()):
            yield RecordsHolder(host.machine, mine.raw), 0, LOOKS if is_fork else LOOKS_ALONE
        elif host.raft.leader is not None:  # who was away for long tells only the voters of its time
            for machine in gossip.forked:
                if (claim := self._shown(machine, 0)) is not None and claim.last.index <= host.applied:
                    yield claim, 0, LOOKS

    def _shown(self, machine: int, beyond: int) -> RecordsHolder | None:
        """What a keeper signed of a machine that says, these seconds, to have applied more than that."""
        status = self._gossip.news[machine].status
        if status.announced is None or status.applied <= beyond or not self._gossip.has_fresh(machine):
            return None
        said = self._ledger.announced(status.announced)
        return RecordsHolder(machine, status.announced) if said is not None and not self._has(said) else None

    def _has(self, said: HeadAnnouncement) -> bool:
        """Whether that entry is applied here."""
        with contextlib.suppress(SegmentDamaged):
            entry = self._host.entry(said.index) if self._host.applied >= said.index else None
            return entry is not None and entry.head == said.head
        return False

    def _is_forked(self) -> bool:
        """Whether the leader, or what voters announce, has other entries than are decided here. Not where the
        leader has only applied less: after an update each applies all anew."""
        leader = self._host.leader or 0
        return self._feed.contradicted or (leader in self._gossip.forked and self._gossip.has_fresh(leader))

    def _is_left_alone(self) -> bool:
        """Whether nobody leads because most voters are not any more what they were."""
        runs, voters = self._host.links.runs, self._host.raft.configuration.voters
        back = runs.set_back()
        gone = [
            each
            for each in voters
            if each.machine in back
            or ((run := runs.of(each.machine)) is not None and run.incarnation != each.incarnation)
        ]
        return self._host.leader is None and bool(voters) and len(gone) >= majority(len(voters))

    def _is_back(self, holder: RecordsHolder, *, followed: bool = False) -> bool:
        """Whether the school goes on from those records, or without that machine. `followed`: only where more
        was decided after them, since who leads may be known from an old announcement."""
        record, last = self._ledger.machine(holder.machine), holder.last
        if record is not None and not record.active:
            return True
        if self._host.leader is None:
            return False
        if holder.machine == self._host.machine:  # that one has them anyhow: have others come after them?
            latest = self._feed.latest
            return latest is not None and latest.index > last.index
        if self._is_forked() or Alarm.DIVERGENCE in self._host.alarms:  # this one remembers them too
            return False
        return self._has(last) and (not followed or self._host.applied > last.index)

    # --- remembering ---

    def _learn(self, found: RecordsHolder) -> None:
        """Of several the furthest counts, of equal ones a keeper, which has the files too."""
        if found.last.epoch != self._epoch:  # tables that are made anew pass through the earlier ones
            return
        known = self.holder
        if (known is None or self._rank(found) > self._rank(known)) and not self._is_back(found):
            _log.error(
                "machine %d has records that the school lost, up to %d", found.machine, found.last.index
            )
            self._note(found)

    def _rank(self, holder: RecordsHolder) -> tuple[int, bool, int]:
        return holder.last.index, self._ledger.is_keeper(holder.machine), -holder.machine

    def _load(self) -> RecordsHolder | None:
        """What was known at the last start, in this epoch. Its signature was checked then: after an update
        the ledger knows no keeper yet. Raises OSError."""
        with contextlib.suppress(FileNotFoundError, WireError):
            known = decode(RecordsHolder, files.read(self._path))
            return known if known.last.epoch == self._epoch else None
        return None

    def _note(self, holder: RecordsHolder | None) -> None:
        self.holder = holder
        try:
            if holder is None:
                files.remove(self._path, missing_ok=True)
            else:
                replace_file(self._path, encode(holder), 0o600)
        except OSError as error:
            _log.warning("%s cannot be written: %s", FILE, error)

    def _tell(self) -> None:
        told = self.told()
        if told is None:
            self._host.alarms.clear(Alarm.LOST_RECORDS)
        else:
            self._host.alarms.set(Alarm.LOST_RECORDS, machine=told.machine, index=told.index)
