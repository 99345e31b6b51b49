"""Records that the school has forgotten, and the machine that still has them.

Where most voters are put back to earlier copies of their disks at once, they are a majority that remembers
nothing of what came since, and the school goes on from there: Raft cannot know. The others can tell. The
school is the history of most voters, whoever leads: the one that remembers may be elected, and then refused.

- A voter of that history names a machine that has decided something else; a leader, which has all that was
  ever decided, also one that has decided more and keeps saying so.
- A machine knows it of itself where most voters have decided something else, or where nobody leads and it
  hears most voters only from earlier disks or in later incarnations.

Nobody's own word counts for it: whoever has more shows an announcement that a keeper signed, and the school
has another entry there, or none. Voters name it in their gossip, and in their answers to `renewal`: who
remembers a later run of theirs hears nothing else of them. That stays known over restarts until the school
goes on from those records: in a new epoch, which an administrator begins on that machine, or because it had
them after all. Nothing is rebuilt meanwhile: it would be those records that go.
"""

import contextlib
import logging
from collections.abc import Iterator, Set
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
"""Where nobody leads, the others may still be catching up by themselves (`rollback_check`)."""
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

    def lost_records(self) -> LostRecords | None:
        """Who has more, as apps are told of it."""
        if self.holder is None:
            return None
        record = self._ledger.machine(self.holder.machine)
        return LostRecords(record.name if record is not None else "?", self.holder.last.index, self.is_here)

    def tick(self) -> None:
        """Look whether anybody has more, or whether the school has it again."""
        before, self._suspected = self._suspected, {}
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
        if self.holder is not None and self._is_back(self.holder):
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
        host, forked, mine = self._host, self._gossip.forked, self._feed.latest
        if host.full:  # its consensus stands still: it may take itself for the leader long after
            return
        along = {host.machine, *filter(self._gossip.has_fresh, host.voters)} - forked
        if host.machine in host.voters and self._are_most(along):
            yield from self._claims_of_others(forked)
        if mine is not None and self._are_most(forked):
            yield RecordsHolder(host.machine, mine.raw), 0, LOOKS
        elif mine is not None and host.leader is None and self._are_most(self._gone()):
            yield RecordsHolder(host.machine, mine.raw), 0, LOOKS_ALONE

    def _claims_of_others(self, forked: Set[int]) -> Iterator[tuple[RecordsHolder, int, int]]:
        """For a voter of the school's history. Followers look too: who was away for long tells only the
        voters of its time. What is beyond them may be on its way while anybody leads."""
        host, last = self._host, self._host.raft.log.last.index
        for machine in self._gossip.news if host.is_leader else forked:
            reached = 0 if machine in forked else last
            if (claim := self._shown(machine, reached)) is None:
                continue
            is_beyond = claim.last.index > last and (host.is_leader or host.raft.leader is None)
            if claim.last.index <= host.applied or is_beyond:
                yield claim, reached, LOOKS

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

    def _are_most(self, machines: Set[int]) -> bool:
        """Whether most voters are among them."""
        voters = self._host.voters
        return sum(voter in machines for voter in voters) >= majority(len(voters))

    def _gone(self) -> Set[int]:
        """The machines that are heard only from earlier disks, and the voters in later incarnations."""
        runs = self._host.links.runs
        return runs.set_back() | {
            each.machine
            for each in self._host.raft.configuration.voters
            if (run := runs.of(each.machine)) is not None and run.incarnation != each.incarnation
        }

    def _is_back(self, holder: RecordsHolder) -> bool:
        """Whether most voters have those records, in the incarnations in which they vote; or the holder was
        removed."""
        record, last = self._ledger.machine(holder.machine), holder.last
        if record is not None and not record.active:
            return True
        if holder.machine in (forked := self._gossip.forked) and self._are_most(forked):
            return True  # it is of their history, which this machine cannot look into
        return self._has(last) and self._gossip.proven >= last.index and not self._are_most(self._gone())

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
        self._tell()
        try:
            if holder is None:
                files.remove(self._path, missing_ok=True)
            else:
                replace_file(self._path, encode(holder), 0o600)
        except OSError as error:
            _log.warning("%s cannot be written: %s", FILE, error)

    def _tell(self) -> None:
        lost = self.lost_records()
        if lost is None:
            self._host.alarms.clear(Alarm.LOST_RECORDS)
        else:
            self._host.alarms.set(Alarm.LOST_RECORDS, machine=lost.machine, index=lost.index)
