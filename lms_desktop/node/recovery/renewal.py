"""A machine whose disk was set back, or copied, learns of it from the voters, and comes back by itself.

Each machine asks the voters for the highest run that they know of it: every two seconds until a majority of
them knows its run, then twice a minute. Where a majority knows a later run, this one counts for
nothing (`runs`). There are two reasons:

- its disk was set back: it takes a new incarnation and a boot counter above theirs, and begins again as a
  learner;
- they had known this run, so another computer has started with its identity since: it gives that up and
  joins the school anew, by its old key, as another machine (`joining`).

Where only few know a later run, nothing that this machine says counts for those. That does no harm while
another leads. Else it begins again after a while, in a new incarnation unless most voters had known its run.
It waits for the majority's word where those few had known its run themselves: a copy has started since, and
the two would drive each other out by turns.

What people wrote here waits in the outbox and goes on from there. A single voter cannot send a machine away
while the others answer, and none can drive its boot counter far (`runs.MAX_JUMP`); of a disk that is so old
that most of its voters are gone for good, those that are left decide.
"""

import asyncio
import logging
from collections.abc import Callable
from typing import Final

from lms_desktop.node.consensus.host import Host
from lms_desktop.node.errors import PeerError
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.links.transport import Sender
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.machine import runs
from lms_desktop.node.machine.loop import to_beat
from lms_desktop.node.raft.configuration import majority
from lms_desktop.node.recovery.forgotten import Forgotten
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.peers import MAX_NAMED, GetKnownRun, KnownRun

VOTER_S: Final = 5.0
ANSWER_S: Final = 2.0
FORGIVE_S: Final = 10.0
_log = logging.getLogger(__name__)


class Renewal:
    """Both ends for one node, which `begin_again` lets open its folder anew."""

    def __init__(
        self, me: ThisMachine, host: Host, forgotten: Forgotten, begin_again: Callable[[], None]
    ) -> None:
        self._folder = me.folder
        self._identity = me.identity
        self._host = host
        self._links = host.links
        self._forgotten = forgotten
        self._begin_again = begin_again
        self._known = False
        self._known_to: set[int] = set()
        self._forgave = 0.0
        self._counted_at = 0.0
        self._reported_forgetful: dict[int, int] = {}
        self._tasks: list[asyncio.Task[None]] = []
        host.links.serve(GetKnownRun, self._answer)

    def start(self) -> None:
        """Begin to ask, and to keep what is heard."""
        loop = asyncio.get_running_loop()
        self._counted_at = loop.time()
        self._tasks = [loop.create_task(self._ask_on()), loop.create_task(self._keep())]

    async def close(self) -> None:
        """Stop; what was heard is written."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self._save()

    # --- what voters are asked ---

    def _answer(self, sender: Sender, asked: GetKnownRun) -> KnownRun:
        book, run = self._links.runs, self._links.latest_run(sender)
        if asked.confirmed and not sender.superseded:
            book.confirm(sender.machine)
        forgetful = tuple(sorted(book.forgetful().items())[:MAX_NAMED])
        return KnownRun(run.boot, run.nonce, forgetful, self._forgotten.holder)

    # --- asking ---

    async def _ask_on(self) -> None:
        while True:
            try:
                await self._ask()
            except Exception:  # a full disk: the next round may end otherwise
                _log.exception("this machine's runs could not be seen to")
            interval_s = VOTER_S if self._host.votes else self._host.timeouts.renewal_learner_interval_s
            await asyncio.sleep(interval_s if self._known else self._host.timeouts.renewal_retry_s)

    async def _ask(self) -> None:
        voters = self._host.voters
        others = [voter for voter in voters if voter != self._host.machine]
        self._reported_forgetful.clear()
        asked = dict(zip(others, await asyncio.gather(*map(self._ask_one, others)), strict=True))
        answers = {voter: answer for voter, answer in asked.items() if answer is not None}
        later = {voter: each.boot for voter, each in answers.items() if each.nonce != self._identity.nonce}
        knowing, leader = answers.keys() - later, self._host.leader
        enough = majority(len(voters))
        now = asyncio.get_running_loop().time()
        self._known_to |= knowing
        if self._known:
            counts = leader in (self._host.machine, *knowing) or later.keys() <= self._known_to
        else:
            counts = bool(knowing) and (leader is None or not later)
        if counts:
            self._counted_at = now
        by_most = len(later) >= enough
        if later and (by_most or now - self._counted_at > self._host.timeouts.renewal_quorum_timeout_s):
            self._give_way(max(later.values()), by_most=by_most)
            self._begin_again()
            await asyncio.Event().wait()  # until the node ends, which begins again
        known_to_most = len(knowing) + (self._host.machine in voters) >= enough
        if known_to_most and leader not in (None, *later) and not self._known:
            await asyncio.to_thread(identities.confirm, self._folder, self._identity)
            self._known = True
            await asyncio.gather(*map(self._ask_one, others))  # they hear of it

    def _give_way(self, boot: int, *, by_most: bool) -> None:
        """Prepare the next start, since voters know a later run than this one, up to that boot counter."""
        if not self._known:
            _log.error("this machine's disk was set back: it comes back in a new incarnation")
            identities.renew_incarnation(self._folder, self._identity, above_boot=boot)
        elif by_most:
            _log.error("another computer runs with this machine's identity: it joins anew as another machine")
            identities.give_up(self._folder)
        else:
            _log.error("a voter that is needed knows a later start of this machine: it begins again")

    async def _ask_one(self, voter: int) -> KnownRun | None:
        try:
            known = await self._links.request(voter, GetKnownRun(self._known), ANSWER_S)
        except PeerError:
            return None
        if known.boot > self._identity.boot + runs.MAX_JUMP:
            _log.warning("machine %d knows a run of this machine that cannot be", voter)
            return None
        if known.holder is not None:
            self._forgotten.hear(known.holder)
        self._reported_forgetful.update(known.forgetful)
        return known

    def _name_forgetful(self) -> None:
        """Tell IT who is set back at every boot."""
        told = {**self._reported_forgetful, **self._links.runs.forgetful()}
        names = [
            f"“{record.name}” ({told[record.number]} ×)"
            for record in self._host.ledger.machines()
            if record.number in told and record.active and record.room is None
        ]
        if names:
            self._host.alarms.set(Alarm.FORGETFUL, names=", ".join(names))
        else:
            self._host.alarms.clear(Alarm.FORGETFUL)

    # --- keeping ---

    async def _keep(self) -> None:
        while True:
            await asyncio.sleep(to_beat(self._host.timeouts.run_save_interval_s))
            try:
                self._name_forgetful()
                self._forgive()
                await self._save()
            except Exception:
                _log.exception("what is known of the machines' runs could not be kept")

    def _forgive(self) -> None:
        """End the alarm of a machine that had forgotten: the core raises it anew while that is so."""
        now = asyncio.get_running_loop().time()
        if self._host.leader is not None and now - self._forgave >= FORGIVE_S:
            self._forgave = now
            self._host.alarms.clear(Alarm.REGRESSED)

    async def _save(self) -> None:
        book = self._links.runs
        if book.news:
            try:
                await asyncio.to_thread(runs.save, self._folder, book.encode())
            except OSError as error:
                book.news = True
                _log.warning("%s cannot be written: %s", runs.FILE, error)
