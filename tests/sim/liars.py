"""Who says whatever it likes: any message with any fields, as the host would let it through, at any time.

An *outsider* is a machine of the school that stands in no configuration, nor keeps anything. Nothing that it
says may do harm, however often.

A *traitor* is one of the keepers, which mostly vote. Something on it speaks in its name, beside its own core.
What Raft cannot do without is true all the same: it votes once a term, acknowledges what it has, and leads
only where it was elected. Who lies in that as well can part the logs, or end them, in any Raft. All else it
says as it likes: it drives terms up, stands for election with a log that it lacks, refuses, accuses itself.
That costs elections, so work goes on only while it speaks rarely; and it must leave nothing behind.

A *forger* is a voter that lies in that as well: any message, any fields. That is beyond the fault model
(`catastrophe`).

All know what only the others could tell them, so that what they say fits: terms, logs, rounds and heads.
"""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING, Final

from lms_desktop.node.consensus.judge import NEAR_TERMS, TERMS_A_MS
from lms_desktop.node.machine.runs import Run
from lms_desktop.node.raft.types import Boot, RaftRole, Receive
from lms_desktop.protocol.consensus import (
    NO_MATCH,
    AppendEntries,
    AppendReply,
    Entry,
    EntryType,
    InstallSegments,
    MatchIndex,
    Message,
    Position,
    RequestVote,
    Server,
    TimeoutNow,
    VoteReply,
    VoterMatch,
)
from tests.sim.disk import chain

if TYPE_CHECKING:
    from tests.sim.node import Node
    from tests.sim.world import World

OUTSIDER: Final = 99
PAUSE_MS: Final = 400
RARELY: Final = 8
"""Election timeouts between two words of a traitor, on average, that leave the others room for work."""
FAR: Final = 1 << 40
LAST: Final = (1 << 63) - 1


class Liar:
    """Speaks from time to time, as long as the world lasts. Its dice are its own."""

    def __init__(self, world: World, name: str) -> None:
        self._world = world
        self._random = Random(f"{name} of {world.seed}")

    def speak(self) -> None:
        """Say something to somebody, and go on later."""
        raise NotImplementedError

    def _somebody(self) -> Node:
        """As often as not one that leads."""
        nodes = list(self._world.places.values())
        leaders = [node for node in nodes if node.up and node.raft.role is RaftRole.LEADER]
        return self._random.choice(leaders if leaders and self._random.random() < 0.5 else nodes)

    def _term(self, node: Node) -> int:
        """One that is near, far, as far as can be, or further."""
        now = node.raft.term
        far = (now + NEAR_TERMS, node.utc * TERMS_A_MS, LAST)
        return max(self._random.choice((now - 1, now, now, now, now + 1, now + 1, now + 2, *far)), 0)

    def _answer(self, node: Node, term: int, own: MatchIndex) -> Message:
        """What only the asked may say, and promises nothing; `own` is what was acknowledged, if anything."""
        random, last = self._random, node.raft.log.last
        match = random.choice((NO_MATCH, own, MatchIndex(term, FAR), MatchIndex(LAST, 0)))
        if random.random() < 0.5:
            return AppendReply(term, 0, False, last.index, random.choice((0, last.index, FAR)), match)
        pre = random.random() < 0.5
        return VoteReply(term, pre, pre and random.random() < 0.5, match)

    def _request(self, node: Node, term: int) -> Message:
        """What stands for election."""
        random = self._random
        pre, transfer = random.random() < 0.5, random.random() < 0.5
        match = MatchIndex(term, random.choice((0, FAR)))
        return RequestVote(term, pre, transfer, FAR, term, match)

    def _anything(self, node: Node) -> Message:
        """Any kind of message, as a leader too."""
        random, term = self._random, self._term(node)
        round_, yes = random.choice((0, 1, FAR)), random.random() < 0.5
        last, own = node.raft.log.last, MatchIndex(term, random.choice((0, FAR)))
        match random.randrange(7):
            case 0:
                return AppendReply(term, round_, yes, last.index, random.choice((0, last.index)), own)
            case 1:
                return VoteReply(term, random.random() < 0.5, yes, own)
            case 2:
                return self._answer(node, term, own)
            case 3:
                return self._request(node, term)
            case 4:
                return TimeoutNow(term)
            case 5:
                position = Position(last.index + 1, term, bytes(32), last.stamp)
                matches = (VoterMatch(node.machine, MatchIndex(term, FAR)),)
                return InstallSegments(term, round_, position, matches)
            case _:
                index = last.index + 1
                head = chain(last.head, index, term, EntryType.NOOP, last.stamp, b"")
                entry = Entry(index, term, EntryType.NOOP, last.stamp, b"", head)
                return AppendEntries(
                    term, round_, last.index, last.term, last.head, index, (), (entry,) if yes else ()
                )


class Outsider(Liar):
    """It may say anything."""

    def __init__(self, world: World) -> None:
        super().__init__(world, "outsider")
        self._server = Server(OUTSIDER, bytes(16))
        self._session = Boot(1, bytes(16))
        self._run = Run(self._server.incarnation, *self._session)

    def speak(self) -> None:
        world, node = self._world, self._somebody()
        if node.up:
            world.counts["words of an outsider"] += 1
            node.hear(self._run, Receive(self._server, self._session, self._anything(node)))
        world.at(world.now + self._random.randint(1, PAUSE_MS), self.speak)


class Traitor(Liar):
    """It speaks in bursts while all kinds of things go wrong, rarely after that, and in the end no more."""

    def __init__(self, world: World) -> None:
        super().__init__(world, "traitor")
        self.machine = self._random.randint(1, 3) if self._random.random() < 0.5 else 0  # 0: nobody is
        self._asked: set[int] = set()

    def speak(self) -> None:
        world, random = self._world, self._random
        if world.quiet or not self.machine:
            return
        node = self._somebody()
        for later in range(random.choice((1, 1, 1, 9))):
            world.at(world.now + later, self._tell, node)
        rarely = 2 * RARELY * world.settings.election_ms
        burst = not world.healed and random.random() < 0.9
        world.at(world.now + random.randint(1, PAUSE_MS if burst else rarely), self.speak)

    def _tell(self, node: Node) -> None:
        liar = self._world.places[self.machine]
        if liar.up and node.up and node is not liar:
            self._world.counts["words of a traitor"] += 1
            node.hear(liar.run, Receive(liar.server, liar.session, self._message(node)))

    def is_answer(self, target: int, message: Message) -> bool:
        """Whether this is a vote that the traitor asked for, and not its core."""
        if target != self.machine or type(message) is not VoteReply:
            return False
        return message.granted and not message.pre and message.term in self._asked

    def _message(self, node: Node) -> Message:
        term = self._term(node)
        match self._random.randrange(3):
            case 0:
                self._asked.add(term)
                return self._request(node, term)
            case 1:
                return TimeoutNow(term)
            case _:
                return self._answer(node, term, self._world.places[self.machine].raft._replica.match)


class Forger(Liar):
    """A voter that may say anything, in bursts."""

    def __init__(self, world: World, voter: Node) -> None:
        super().__init__(world, "forger")
        self._voter = voter

    def speak(self) -> None:
        world, liar, node = self._world, self._voter, self._somebody()
        if liar.up and node.up and node is not liar:
            for _ in range(self._random.choice((1, 1, 4))):
                world.counts["words of a forger"] += 1
                node.hear(liar.run, Receive(liar.server, liar.session, self._anything(node)))
        world.at(world.now + self._random.randint(1, PAUSE_MS), self.speak)
