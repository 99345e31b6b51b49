"""The way of commands to the leader, and which of them it proposes.

A node hands its commands to its own Raft where it leads, else sends them to the leader over the consensus
link, which may lose them: whoever hands in watches the ledger and hands in again. The leader proposes a
command only when its lane's next `seq` is its own, counting what is under way: so a log holds no gaps and no
command twice. What its author did not sign (or signed with a key that was replaced since) only gets its
outcome: it takes no place in the lane, or any machine could keep a person's commands out.

What one author adds is bounded (`Budget`), and so is what one machine brings that nobody signed. Both
budgets are checked before signatures. Commands wait in one queue per machine; the queues are served round
robin for `SLICE_S` per loop iteration, so no sender can delay heartbeats or starve the other senders.
"""

import asyncio
import logging
import time
from collections import defaultdict, deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from lms_desktop.node.consensus.applying import NotAccepted, Result
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.links.transport import EXCESSIVE, MALFORMED, Sender
from lms_desktop.protocol.peers import MAX_FORWARDED, Forwarded
from lms_desktop.trust.envelope import Envelope, split_payload
from lms_desktop.trust.errors import TrustError

BATCH_BYTES = 512 << 10
HERE = 0
"""This machine, among the numbers of the others."""
LaneKey = tuple[int, bytes]
BUDGET_BYTES: Final = 16 << 20
"""What a signer may add at once; as much again fills up in a day. An import of 2,000 people takes less than
1 MiB."""
DAY_S: Final = 86_400
SLICE_S: Final = 0.005
MAX_QUEUED: Final = 4096
MAX_QUEUED_BYTES: Final = 4 << 20
"""Per machine. The excess is dropped, and the sender's outbox retries it."""
MAX_IN_FLIGHT: Final = 1024
"""Uncommitted proposals per machine: a quarter of what the leader accepts in all."""
_log = logging.getLogger(__name__)


class Budget:
    """How much one signer may add to the ledger, which every machine keeps for ever.

    The leader counts what it orders for each. What is over the budget stays in the outbox that it came from,
    whose machine hands it in again later: nothing is lost, and others do not wait for it. Small commands go
    on soon, because the budget fills up again all the time. Another leader begins to count anew.

    Knows no more signers than the school has. `now` is in seconds and never goes back."""

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self._now = now
        self._spent: dict[int, tuple[float, float]] = {}  # bytes, and when they were counted

    def allows(self, signer: int, size: int) -> bool:
        """Whether `size` more bytes fit the signer's budget. Charges nothing."""
        return self._used(signer) + size <= BUDGET_BYTES

    def takes(self, signer: int, size: int) -> bool:
        """Whether so many bytes of a signer are within the budget; they are counted then."""
        if not self.allows(signer, size):
            return False
        self._spent[signer] = self._used(signer) + size, self._now()
        return True

    def _used(self, signer: int) -> float:
        now = self._now()
        spent, since = self._spent.get(signer, (0.0, now))
        return max(0.0, spent - (now - since) * BUDGET_BYTES / DAY_S)


@dataclass(slots=True)
class _SenderQueue:
    payloads: deque[bytes] = field(default_factory=deque)
    size: int = 0
    in_flight: int = 0
    penalized_until: float = float("-inf")


class Proposals:
    """Takes payloads from this node's outbox and, while it leads, from all others.

    `now` is a high-resolution monotonic clock in seconds.
    """

    def __init__(self, host: Host, now: Callable[[], float] = time.perf_counter) -> None:
        self._host = host
        self._links = host.links
        self._ledger = host.ledger
        self._now = now
        self._budget = Budget(now)
        self._under_way: dict[LaneKey, tuple[int, int]] = {}  # lane -> (next seq, commands under way)
        self._queues: defaultdict[int, _SenderQueue] = defaultdict(_SenderQueue)
        self._ready: dict[int, _SenderQueue] = {}  # in the order in which they are served
        self._scheduled = False
        host.links.on(Forwarded, self._forwarded)

    def hand_in(self, payloads: Sequence[tuple[Envelope, bytes]]) -> bool:
        """Pass commands on to the leader, each lane's in order. False where there is no leader or way to
        it.
        """
        if self._host.is_leader:
            self._enqueue(HERE, [payload for _, payload in payloads])
            return True
        leader = self._host.leader
        if leader is None:
            return False
        batch: list[bytes] = []
        size = 0
        for _, payload in payloads:
            if batch and (size + len(payload) > BATCH_BYTES or len(batch) >= MAX_FORWARDED):
                if not self._links.send(leader, Forwarded(tuple(batch))):
                    return False
                batch, size = [], 0
            batch.append(payload)
            size += len(payload)
        return not batch or self._links.send(leader, Forwarded(tuple(batch)))

    def _forwarded(self, sender: Sender, forwarded: Forwarded) -> None:
        self._links.charge(sender.machine, commands=len(forwarded.payloads))
        if self._host.is_leader and self._now() >= self._queues[sender.machine].penalized_until:
            self._enqueue(sender.machine, forwarded.payloads)

    def _enqueue(self, machine: int, payloads: Sequence[bytes]) -> None:
        queue = self._queues[machine]
        for payload in payloads:
            if len(queue.payloads) >= MAX_QUEUED or queue.size + len(payload) > MAX_QUEUED_BYTES:
                break
            queue.payloads.append(payload)
            queue.size += len(payload)
        self._schedule(machine)

    def _schedule(self, machine: int) -> None:
        queue = self._queues[machine]
        if queue.payloads and queue.in_flight < MAX_IN_FLIGHT:
            self._ready[machine] = queue
        if self._ready and not self._scheduled:
            self._scheduled = True
            asyncio.get_running_loop().call_soon(self._host.guarded, self._serve)

    def _serve(self) -> None:
        self._scheduled = False
        deadline = self._now() + SLICE_S
        while self._ready:
            machine = next(iter(self._ready))
            queue = self._ready.pop(machine)
            payload = queue.payloads.popleft()
            queue.size -= len(payload)
            started = time.thread_time()
            try:
                if self._host.is_leader:
                    self._admit(payload, machine)
            except TrustError:
                self._links.dropped.note(MALFORMED, machine)
            except Exception:  # no peer's input may stop the node
                self._links.dropped["failed"] += 1
                _log.exception("a command from machine %d could not be handled", machine)
            self._links.charge(machine, thread_s=time.thread_time() - started)
            self._schedule(machine)
            if self._now() >= deadline:
                return

    def _admit(self, payload: bytes, machine: int) -> None:
        envelope = Envelope.parse(split_payload(payload)[0])
        if not self._budget.allows(envelope.author, len(payload)):
            return
        if not self._ledger.is_signed_command(payload):
            if self._budget.takes(machine, len(payload)):
                self._propose(payload, machine, None)
            else:
                self._queues[machine].penalized_until = self._now() + self._links.timeouts.peer_ban_s
                self._links.dropped.note(EXCESSIVE, machine)
            return
        key = envelope.author, envelope.lane
        expected, count = self._under_way.get(key, (0, 0))
        if not count:
            expected = self._ledger.next_seq(*key)
        if envelope.seq == expected and self._budget.takes(envelope.author, len(payload)):
            self._under_way[key] = expected + 1, count + 1
            self._propose(payload, machine, envelope)

    def _propose(self, payload: bytes, machine: int, signed: Envelope | None) -> None:
        self._queues[machine].in_flight += 1
        self._host.propose(payload, partial(self._done, machine, signed))

    def _done(self, machine: int, signed: Envelope | None, result: Result) -> None:
        self._queues[machine].in_flight -= 1
        self._schedule(machine)
        if signed is None:
            return
        key = signed.author, signed.lane
        expected, count = self._under_way.pop(key)
        if isinstance(result, NotAccepted):
            expected = min(expected, signed.seq)
        if count > 1:
            self._under_way[key] = expected, count - 1
