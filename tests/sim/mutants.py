"""The rules of consensus, each broken on purpose: who does not notice proves nothing.

A mutant changes a few words in the source of a function of the product, in this process only, for as long as
`broken` lasts: the code object is swapped, so that it holds wherever the function was imported to.
"""

from __future__ import annotations

import inspect
import textwrap
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from types import FunctionType
from typing import Any

from lms_desktop.node.consensus.judge import leaves_room, may_lead
from lms_desktop.node.feed.gossip import Gossip
from lms_desktop.node.ledger.audit import first_altered
from lms_desktop.node.links.costs import Cost, Costs
from lms_desktop.node.machine.runs import Run, RunBook
from lms_desktop.node.raft.configuration import Configurations, check_change
from lms_desktop.node.raft.core import Raft
from lms_desktop.node.raft.election import Election
from lms_desktop.node.raft.log import RaftLog, _fit, fit_append
from lms_desktop.node.raft.replica import Matches, Promises, Replica
from lms_desktop.node.raft.replication import Follower, Leader
from lms_desktop.node.recovery.forgotten import Forgotten
from lms_desktop.node.storage.segment_format import first_false
from tests.sim.catastrophe import Catastrophe
from tests.sim.flood import Flood
from tests.sim.violation import Violation
from tests.sim.world import World


@dataclass(frozen=True, slots=True)
class Change:
    """In the source of `function`, `right` (which is there once) becomes `wrong`."""

    function: Callable[..., Any]
    right: str
    wrong: str


@dataclass(frozen=True, slots=True)
class Switch:
    """Breaks one rule; by several changes where several places guard it. `seed` is one that noticed, in
    that kind of `world`."""

    changes: tuple[Change, ...]
    seed: int
    world: type[World] = World


def _switch(
    function: Callable[..., Any], right: str, wrong: str, seed: int = 0, world: type[World] = World
) -> Switch:
    return Switch((Change(function, right, wrong),), seed, world)


CORNERS: dict[str, Switch] = {
    "01 term and vote are one durable write": _switch(Raft._finish, "election.vote, commit", "0, commit"),
    "01 no promise leaves before it is durable": _switch(Promises.settle, "if durable:", "if True:"),
    "02 a leader counts itself for what is durable": _switch(
        Leader.decided, "stable = self._log.stable", "stable = self._log.last.index"
    ),
    "03 commit what this append verified": _switch(
        Replica.take,
        "min(append.commit, outcome.verified)",
        "min(append.commit, self.log.last.index)",
        seed=1,
    ),
    "04 never cut what agrees": _switch(
        fit_append, "_fit(log, prev, entries, known)", "_fit(log, prev, entries, 0)"
    ),
    "04 an append that ends early cuts nothing": _switch(
        _fit,
        "if fresh and fresh[0].index <= log.last.index:\n        cut = fresh[0].index",
        "if prev + known < log.last.index:\n        cut = prev + known + 1",
    ),
    "05 count only for entries of this term": _switch(
        Leader.decided, "return index if index >= self.first else 0", "return index", seed=1
    ),
    "06 replies of earlier terms are void": _switch(
        Leader.on_append_reply, "peer is None or reply.term != self.term", "peer is None", seed=2
    ),
    "06 what an earlier session sent is void": Switch(
        (
            Change(Raft._hears, "boot.boot <= current.boot", "False"),
            Change(RunBook.judge, "known.run.supersedes(run)", "False"),
        ),
        5,
    ),
    "07 a read waits for a commit of the term": _switch(Leader.read, "if commit < self.first:", "if False:"),
    "07 a read waits for a round of its own": _switch(Leader.read, "self._round += 1", "pass", seed=14),
    "08 no change before a commit of the term": _switch(
        Leader.change, "if commit < self.first:", "if False:", seed=61
    ),
    "08 no change beside another": _switch(Leader.change, "if configurations.index > commit:", "if False:"),
    "09 a change adds or removes one voter": _switch(
        check_change, "if len(changed) > 1:", "if False:", seed=8
    ),
    "09 a configuration is in force from its append": _switch(
        Raft._configured, "if self._leadership is not None:", "if False:"
    ),
    "10 cutting a configuration brings the previous one back": _switch(
        Configurations.truncate, "self._history[-1][0] >= cut", "False"
    ),
    "11 a leader without a vote does not count itself": _switch(
        Leader.reconfigure, "self.votes = self._me in configuration.voters", "self.votes = True", seed=8
    ),
    "12 nobody deposes a healthy leader": _switch(
        Election.on_request_vote, "if protects and not request.transfer:", "if False:", seed=12
    ),
    "13 segments discard a suffix that conflicts": _switch(
        RaftLog.install, "if self.handed > base.index:", "if False:", seed=7
    ),
    "13 stale segments roll nothing back": _switch(Follower.fetched, "if not known:", "if True:", seed=4),
    "13 who is behind a truncated log catches up": _switch(
        Follower.on_segments, "self.fetch = position", "pass", seed=13
    ),
    "14 a late fsync vouches for nothing that was replaced": _switch(
        RaftLog._unsettle, "(seq, min(at, end))", "(seq, at)", seed=2
    ),
    "15 what was acknowledged is remembered": _switch(
        Matches.of, "self._matches.get(machine, NO_MATCH)", "NO_MATCH", seed=8
    ),
    "15 the runs that were heard are remembered": _switch(
        RunBook.judge, "known.run.supersedes(run)", "False", seed=4
    ),
    "15 a disk that was set back does not overtake what was heard": _switch(
        Run.supersedes, " or other.confirmed < self.confirmed", "", seed=8
    ),
    "15 who slept listens first": _switch(Raft.step, "self._stalled(now)", "pass", seed=1),
}
"""What breaks each of the fifteen corner cases; where one states several rules, each of them."""

OUTSIDERS: dict[str, Switch] = {
    "who was not asked for entries ends no office": _switch(
        Raft._on_append_reply, "sender not in self._leadership.peers", "False"
    ),
    "who was not asked for a vote answers nothing": _switch(
        Election.on_vote_reply, "if sender not in self._replica.configurations.voters:", "if False:", seed=5
    ),
    "who keeps nothing does not lead": _switch(may_lead, "or register.is_keeper(machine)", "or True", seed=2),
}
"""What a machine that stands in no configuration may not do."""

TRAITORS: dict[str, Switch] = {
    "a term leaves room for others": _switch(
        leaves_room, "return message.term <= max(reached, raft.term + NEAR_TERMS)", "return True", seed=2
    ),
    "a term that was driven up is entered": _switch(
        leaves_room, "max(reached, raft.term + NEAR_TERMS)", "raft.term + NEAR_TERMS"
    ),
    "nobody acknowledged what no leader had": _switch(
        Leader.on_append_reply, "reply.match > MatchIndex(self.term, self._log.last.index)", "False", seed=37
    ),
}
"""What a keeper that speaks beside its core must not bring about."""

FORGOTTEN: dict[str, Switch] = {
    "who lacks what a running machine remembers elects nobody": _switch(
        Raft._take, "self._election.decided = index", "pass", seed=3, world=Catastrophe
    ),
    "segments of another history replace nothing": _switch(
        Replica.take_segments, "if ours != theirs:", "if False:", seed=4, world=Catastrophe
    ),
    "voters look for who has more": _switch(
        Forgotten._claims, "yield from self._claims_of_others(forked)", "pass", seed=0, world=Catastrophe
    ),
    "whom voters name is named by all": _switch(
        Forgotten.tick, "self.hear(named)", "pass", seed=4, world=Catastrophe
    ),
    "a second machine that remembers does not take itself for the school": _switch(
        Forgotten._is_back, " and self._gossip.proven >= last.index", "", seed=0, world=Catastrophe
    ),
    "only a voter of most voters' history names others": _switch(
        Forgotten._claims, " and self._are_most(along)", "", seed=7, world=Catastrophe
    ),
    "who is further tells the other that they have forked": _switch(
        Gossip.tick, "forked=True", "forked=False", seed=277, world=Catastrophe
    ),
    "who has another history than most voters names itself": _switch(
        Forgotten._claims, "self._are_most(forked)", "False", seed=456, world=Catastrophe
    ),
    "who merely has records has not more": _switch(
        Forgotten._claims, "self._are_most(forked)", "True", seed=0, world=Catastrophe
    ),
    "a forged append cuts nothing that is decided": _switch(
        fit_append, " or conflict <= commit", "", seed=32, world=Catastrophe
    ),
}
"""What keeps records where most voters have lost them, or one forges."""

FLOODS: dict[str, Switch] = {
    "messages are limited": _switch(Cost.exceeds, "self.messages > most.messages", "False", 0, Flood),
    "bytes are limited": _switch(Cost.exceeds, "self.size > most.size", "False", 1, Flood),
    "time is limited": _switch(Cost.exceeds, "self.thread_s > most.thread_s", "False", 2, Flood),
    "costs add up for a span": _switch(Costs.excessive, "now_s - self._since >= SPAN_S", "True", 2, Flood),
    "a span ends": _switch(Costs.excessive, "self._spent.clear()", "pass", 2, Flood),
    "each machine is held to its own costs": _switch(
        Costs.excessive, "cost.exceeds(MOST)", "any(c.exceeds(MOST) for c in self._spent.values())", 2, Flood
    ),
}
"""What bounds the cost of one machine to the others."""

OVERLOOKED: dict[str, Switch] = {
    "entries that were altered": _switch(first_altered, "head != entry.head", "False"),
    "bodies that were altered": _switch(
        first_false, "payload_hash(record.type, payload) != record.payload_hash", "False", seed=6
    ),
}
"""Checks of the disk that a product without eyes would lack."""


def _changed(function: FunctionType, changes: list[Change]) -> FunctionType:
    source = textwrap.dedent(inspect.getsource(function))
    for change in changes:
        assert source.count(change.right) == 1, f"the place to break has moved: {change.right}"
        source = source.replace(change.right, change.wrong)
    scope = dict(function.__globals__)
    exec(compile("from __future__ import annotations\n" + source, f"broken {function}", "exec"), scope)
    found = scope[function.__name__]
    assert isinstance(found, FunctionType)
    return found


@contextmanager
def broken(switch: Switch) -> Iterator[None]:
    """The product with this rule broken."""
    with ExitStack() as stack:
        functions: dict[FunctionType, list[Change]] = {}
        for change in switch.changes:
            function = change.function
            assert isinstance(function, FunctionType)
            functions.setdefault(function, []).append(change)
        for function, changes in functions.items():
            stack.callback(setattr, function, "__code__", function.__code__)
            function.__code__ = _changed(function, changes).__code__
        yield


def catches(switch: Switch, seed: int) -> str:
    """The invariant that notices in this seed that the rule is broken; empty where none does. That the mutant
    fails in another way proves nothing."""
    with broken(switch):
        try:
            switch.world(seed).run()
        except Violation as violation:
            return violation.invariant
        except Exception:
            return ""
    return ""
