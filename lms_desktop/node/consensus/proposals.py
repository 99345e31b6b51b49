"""Forward commands to the leader, and apply admission control on the leader.

Forwarding is best effort: the sender watches the ledger and retries. The leader proposes a command only if it
has the next sequence number of its client session, counting those in flight, so the log has no gaps or
duplicates. A command with an invalid or outdated signature gets an outcome but uses no sequence number.
Otherwise any machine could block a user's commands.

`WriteQuota` limits the bytes per author, and the bytes with invalid signatures per forwarding machine. Both
limits are checked before signatures. Commands wait in one queue per machine. The queues are served round
robin for `SLICE_S` per loop iteration, so no sender can delay heartbeats or starve the others.
"""

import asyncio
import logging
import time
from collections import defaultdict, deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from lms_desktop.node.consensus.apply_queue import ProposalDropped, ProposalResult
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.transport.peer_transport import MALFORMED, RATE_LIMITED, Sender
from lms_desktop.protocol.peers import MAX_FORWARDED_COMMANDS, ForwardedCommands
from lms_desktop.trust.envelope import Envelope, decode_payload
from lms_desktop.wire import InvalidDataError

BATCH_BYTES = 512 << 10
LOCAL_SENDER = 0
"""The queue key for commands that originate on this machine."""
ClientSessionKey = tuple[int, bytes]
QUOTA_BYTES: Final = 16 << 20
"""How many bytes each signer may add to the log in a burst, and per day.

An import of 2,000 people takes less than 1 MiB.
"""
DAY_S: Final = 86_400
SLICE_S: Final = 0.005
MAX_QUEUED: Final = 4096
MAX_QUEUED_BYTES: Final = 4 << 20
"""The most bytes of commands that the leader queues per machine.

The excess is dropped, and the sender's outbox retries it.
"""
MAX_IN_FLIGHT: Final = 1024
"""Uncommitted proposals per machine: a quarter of what the leader accepts in all."""
_log = logging.getLogger(__name__)


class WriteQuota:
    """A token bucket per signer that limits growth of the log, which every machine stores forever.

    A command over the quota stays in its outbox and is retried later, without blocking other signers. The
    bucket refills continuously, so small commands soon succeed. Each leader counts independently, with at
    most one bucket per known signer. `now` returns monotonic seconds.
    """

    def __init__(self, now: Callable[[], float] = time.monotonic) -> None:
        self._now = now
        self._spent: dict[int, tuple[float, float]] = {}  # (bytes, time of last update)

    def allows(self, signer: int, size: int) -> bool:
        """Return whether `size` more bytes fit in the signer's quota, without charging them."""
        return self._used(signer) + size <= QUOTA_BYTES

    def try_charge(self, signer: int, size: int) -> bool:
        """Charge `size` bytes to the signer if they fit in the quota. Return whether they did."""
        if not self.allows(signer, size):
            return False
        self._spent[signer] = self._used(signer) + size, self._now()
        return True

    def _used(self, signer: int) -> float:
        now = self._now()
        spent, since = self._spent.get(signer, (0.0, now))
        return max(0.0, spent - (now - since) * QUOTA_BYTES / DAY_S)


@dataclass(slots=True)
class _SenderQueue:
    payloads: deque[bytes] = field(default_factory=deque)
    size: int = 0
    in_flight: int = 0
    penalized_until: float = float("-inf")


class ProposalRouter:
    """Routes this node's commands to the leader and, on the leader, admits commands from all nodes.

    `now` is a high-resolution monotonic clock in seconds.
    """

    def __init__(self, host: RaftHost, now: Callable[[], float] = time.perf_counter) -> None:
        self._host = host
        self._transport = host.transport
        self._ledger = host.ledger
        self._now = now
        self._quota = WriteQuota(now)
        self._in_flight: dict[ClientSessionKey, tuple[int, int]] = {}  # (next sequence number, count)
        self._queues: defaultdict[int, _SenderQueue] = defaultdict(_SenderQueue)
        self._ready: dict[int, _SenderQueue] = {}  # In round-robin order.
        self._scheduled = False
        host.transport.on_message(ForwardedCommands, self._on_forwarded)

    def submit(self, payloads: Sequence[tuple[Envelope, bytes]]) -> bool:
        """Send commands to the leader, without a guarantee of delivery.

        Args:
            payloads: (envelope, log payload) pairs, in sequence order within each client session.

        Returns:
            False if the leader is unknown or unreachable.
        """
        if self._host.is_leader:
            self._enqueue(LOCAL_SENDER, [payload for _, payload in payloads])
            return True
        leader = self._host.leader
        if leader is None:
            return False
        batch: list[bytes] = []
        size = 0
        for _, payload in payloads:
            if batch and (size + len(payload) > BATCH_BYTES or len(batch) >= MAX_FORWARDED_COMMANDS):
                if not self._transport.send(leader, ForwardedCommands(tuple(batch))):
                    return False
                batch = []
                size = 0
            batch.append(payload)
            size += len(payload)
        return not batch or self._transport.send(leader, ForwardedCommands(tuple(batch)))

    @property
    def is_forwarding(self) -> bool:
        """Whether commands are still crossing a slow link to the leader, so that a retry would be early."""
        leader = self._host.leader
        return leader is not None and self._transport.is_sending(leader)

    def _on_forwarded(self, sender: Sender, forwarded: ForwardedCommands) -> None:
        self._transport.charge(sender.machine, commands=len(forwarded.payloads))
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
            asyncio.get_running_loop().call_soon(self._host.run_guarded, self._serve)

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
            except InvalidDataError:
                self._transport.dropped.record(MALFORMED, machine)
            except Exception:  # Input from a peer must never stop the node.
                self._transport.dropped["failed"] += 1
                _log.exception("failed to handle a command from machine %d", machine)
            self._transport.charge(machine, cpu_s=time.thread_time() - started)
            self._schedule(machine)
            if self._now() >= deadline:
                return

    def _admit(self, payload: bytes, machine: int) -> None:
        envelope = Envelope.parse(decode_payload(payload)[0])
        if not self._quota.allows(envelope.author, len(payload)):
            return
        if not self._ledger.is_signed_command(payload):
            if self._quota.try_charge(machine, len(payload)):
                self._propose(payload, machine, None)
            else:
                self._queues[machine].penalized_until = self._now() + self._transport.timeouts.peer_ban_s
                self._transport.dropped.record(RATE_LIMITED, machine)
            return
        key = envelope.author, envelope.client_session
        expected, count = self._in_flight.get(key, (0, 0))
        if not count:
            expected = self._ledger.next_seq(*key)
        if envelope.seq == expected and self._quota.try_charge(envelope.author, len(payload)):
            self._in_flight[key] = expected + 1, count + 1
            self._propose(payload, machine, envelope)

    def _propose(self, payload: bytes, machine: int, signed: Envelope | None) -> None:
        self._queues[machine].in_flight += 1
        self._host.propose(payload, partial(self._on_proposal_done, machine, signed))

    def _on_proposal_done(self, machine: int, signed: Envelope | None, result: ProposalResult) -> None:
        self._queues[machine].in_flight -= 1
        self._schedule(machine)
        if signed is None:
            return
        key = signed.author, signed.client_session
        expected, count = self._in_flight.pop(key)
        if isinstance(result, ProposalDropped):
            expected = min(expected, signed.seq)
        if count > 1:
            self._in_flight[key] = expected, count - 1
