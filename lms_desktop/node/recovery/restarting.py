"""The school goes on from this machine alone, because too few others will ever come back: a restart in place.

An administrator is told what that means (`GetRestartFacts`), and signs the new epoch (`RestartSchool`). The
order is written down, the node begins again, and before it speaks it applies all that its log holds and
then the order as a RESTART entry, and sorts its outbox for the new epoch. A crash between leaves the order
there, to be carried out at the next start. The machines that come along learn of it by `notices`.
"""

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path
from typing import Final

from lms_desktop import files
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.errors import NodeError, PeerError
from lms_desktop.node.feed.gossip import Gossip
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.links import school_file
from lms_desktop.node.links.local import LocalServer
from lms_desktop.node.links.school_file import SchoolFile, ThisMachine
from lms_desktop.node.machine.folder import replace_file
from lms_desktop.node.machine.identity import Identity
from lms_desktop.node.recovery.aside import make_aside, reopen
from lms_desktop.node.recovery.forgotten import Forgotten
from lms_desktop.node.storage.storage import Storage
from lms_desktop.protocol.alarms import Duty
from lms_desktop.protocol.consensus import Entry, EntryType, HardState
from lms_desktop.protocol.local import GetRestartFacts, MachineReached, RestartFacts, RestartSchool
from lms_desktop.protocol.peers import DecidedHead, GetHead
from lms_desktop.school import rulebook
from lms_desktop.school.outcomes import sentence
from lms_desktop.school.school import read_restart, restart_message
from lms_desktop.translation import N_
from lms_desktop.trust.envelope import Envelope, entry_head, make_payload

ORDER: Final = "restart-order"
APPLIED_AT_ONCE: Final = 256
READ_BYTES: Final = 1 << 20
ANSWER_S: Final = 2.0
_log = logging.getLogger(__name__)


class RestartRefused(NodeError):
    """An order to restart the school that is not right, or not needed."""

    code = "restart_refused"


def restart_proof(ledger: Ledger, identity: Identity, author: int) -> bytes:
    """This machine's word that it takes the school on, for `SchoolRestart`."""
    assert ledger.cluster_id is not None
    facts = identity.facts()
    return identity.signing.sign(restart_message(ledger.cluster_id, author, ledger.epoch + 1, facts))


def restart_entry(
    storage: Storage, ledger: Ledger, identity: Identity, envelope: Envelope, now_ms: int
) -> Entry:
    """The entry for an order to restart the school on this machine. Raises RestartRefused."""
    last = storage.entry(storage.last_index)
    payload = make_payload(envelope.raw, [])
    command = read_restart(payload)
    if last is None or ledger.cluster_id is None or not ledger.is_signed(envelope):
        raise RestartRefused("The order to restart the school is not signed by someone of the school")
    facts = command.facts
    if (facts.signing_public, facts.curve_public, facts.incarnation) != (
        identity.signing.public,
        identity.curve.public,
        identity.incarnation,
    ):
        raise RestartRefused("The school is to come back on another machine than this one")
    index, stamp = last.index + 1, max(last.stamp, now_ms)
    context = rulebook.CommandContext(
        index, stamp, envelope.author, envelope.lane, envelope.seq, ledger.cluster_id
    )
    code = rulebook.foresee(storage.db, envelope.kind, envelope.body, context)
    if code:
        raise RestartRefused(sentence(code))
    term = last.term + 1
    head = entry_head(last.head, index, term, EntryType.RESTART, stamp, payload)
    return Entry(index, term, EntryType.RESTART, stamp, payload, head)


class Restarting:
    """Answers apps, for one node. `waiting` counts the work that waits here; `begin_again` ends this run of
    the node, which opens its folder anew."""

    def __init__(
        self,
        me: ThisMachine,
        host: Host,
        gossip: Gossip,
        forgotten: Forgotten,
        server: LocalServer,
        waiting: Callable[[], int],
        begin_again: Callable[[], None],
    ) -> None:
        self._me = me
        self._host = host
        self._storage = host.storage
        self._ledger = host.ledger
        self._gossip = gossip
        self._forgotten = forgotten
        self._waiting = waiting
        self._begin_again = begin_again
        server.on(GetRestartFacts, self._facts)
        server.on(RestartSchool, self._restart)
        host.links.serve(GetHead, lambda _, asked: DecidedHead(host.applied, self._head(asked.index)))

    def _head(self, index: int) -> bytes | None:
        return self._storage.head_at(index) if 0 < index <= self._host.applied else None

    def _facts(self, asked: GetRestartFacts) -> Awaitable[RestartFacts]:
        self._refuse()
        return self._gather(asked)

    async def _gather(self, asked: GetRestartFacts) -> RestartFacts:
        here = self._storage.last_index
        ahead = sorted(((index, machine) for machine, index in self._gossip.reached().items()), reverse=True)
        return RestartFacts(
            self._ledger.epoch,
            here,
            tuple(MachineReached(machine, index) for index, machine in ahead if index > here),
            self._waiting(),
            restart_proof(self._ledger, self._me.identity, asked.author),
            *(await self._parted() if self._forgotten.is_here else (0, 0)),
        )

    async def _parted(self) -> tuple[int, int]:
        """How many entries follow here the last one that this machine has in common with the voter that went
        on furthest without them, and how many there; zeros where none answers. Others may remember too."""
        others = set(self._host.voters) - {self._host.machine}
        found = await asyncio.gather(*map(self._parted_from, others))
        return max(found, key=lambda counts: (counts[0] > 0, counts[1], counts[0]), default=(0, 0))

    async def _parted_from(self, voter: int) -> tuple[int, int]:
        here = self._host.applied
        with contextlib.suppress(PeerError):
            common, end, there = 0, here + 1, await self._ask(voter, 0)
            while end - common > 1:
                middle = (common + end) // 2
                there = await self._ask(voter, middle)
                common, end = (middle, end) if there.head == self._head(middle) else (common, middle)
            return here - common, max(0, there.last - common)
        return 0, 0

    async def _ask(self, voter: int, index: int) -> DecidedHead:
        return await self._host.links.request(voter, GetHead(index), ANSWER_S)

    def _restart(self, asked: RestartSchool) -> None:
        """The node then begins again, in the new epoch."""
        envelope = Envelope.parse(asked.envelope)
        self._refuse()
        restart_entry(self._storage, self._ledger, self._me.identity, envelope, self._host.clock.utc_ms())
        replace_file(self._me.folder / ORDER, asked.envelope, 0o600)
        self._begin_again()

    def _refuse(self) -> None:
        for raised in self._host.alarms:
            if Duty.RESTART in raised.alarm.forbids:
                raise RestartRefused(
                    N_("The school cannot go on from this machine"),
                    where=raised.words.rstrip("."),
                    next_step=raised.remedy,
                )
        if self._host.leader is not None and not self._forgotten.is_here:
            raise RestartRefused(
                N_("The school takes changes: there is nothing to restart"),
                next_step=N_("Machines that are gone for good can be removed on the Machines page."),
            )


def carry_out_order(
    folder: Path, storage: Storage, ledger: Ledger, identity: Identity, now_ms: int
) -> SchoolFile | None:
    """At a node's start: do what an administrator ordered before; the school in its new epoch, None where
    there is no order. Raises RestartRefused or another NodeError, and the order is gone; OSError or
    sqlite3.Error for a disk that cannot be written, and it stays."""
    path = folder / ORDER
    if not path.exists():
        return None
    envelope = Envelope.parse(files.read(path))
    settled = ledger.outcome(envelope.author, envelope.lane, envelope.seq)
    if settled is None:
        try:
            _apply_all(storage, ledger)
            entry = restart_entry(storage, ledger, identity, envelope, now_ms)
            storage.write(HardState(term=entry.term, commit=entry.index), None, [entry])
            _apply(storage, ledger, [entry])
        except NodeError:
            files.remove(path)  # else every start would fail like this one
            raise
        storage.commit()
    reopen(folder, make_aside(folder), lambda key: ledger.outcome(*key) is not None)
    command = read_restart(make_payload(envelope.raw, []))
    assert ledger.cluster_id is not None
    known = school_file.load(folder)
    peers = known.peers if known is not None else {}
    school = SchoolFile(ledger.cluster_id, command.epoch, command.machine, peers, ledger.began)
    school_file.save(folder, school)
    files.remove(path)
    _log.warning("the school was restarted from this machine: epoch %d", command.epoch)
    return school


def _apply_all(storage: Storage, ledger: Ledger) -> None:
    """Decide and apply whatever the log holds: nothing of it is to be lost."""
    last = storage.entry(storage.last_index)
    assert last is not None
    storage.write(HardState(term=last.term, commit=last.index), None, ())
    while ledger.applied < last.index:
        first = ledger.applied + 1
        _apply(
            storage, ledger, storage.entries(first, min(last.index, first + APPLIED_AT_ONCE) + 1, READ_BYTES)
        )


def _apply(storage: Storage, ledger: Ledger, entries: Sequence[Entry]) -> None:
    ledger.prepare(entries)
    if len(ledger.apply(entries)) < len(entries) and not (ledger.waits_for and ledger.looks_ahead):
        storage.rollback()
        raise RestartRefused(ledger.halted or "The school could not be restarted")
