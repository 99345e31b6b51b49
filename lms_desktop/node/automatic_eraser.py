"""Erases log content that needs no administrator's decision.

That is expired and revoked device grants, deleted scans, and content that arrived after its person's data was
erased. A grant holds a student's keys, encrypted with a device's secret. Once the grant is erased, someone
who finds that secret cannot unlock anything.
"""

from collections.abc import Sequence

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.consensus.proposals import ProposalRouter
from lms_desktop.node.machine.retention_clock import MAX_STEP_MS
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.home_access.devices import ended_grant_entries
from lms_desktop.school.limits import MAX_PURGE_ENTRIES
from lms_desktop.school.people.erasures import scheduled_erasures
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope, encode_payload
from lms_desktop.trust.primitives import random_bytes


class AutomaticEraser:
    """Proposes automatic purges while this node is the leader.

    Purges are spaced out, because each one invalidates the ledger's snapshots.
    """

    def __init__(self, me: LocalMachine, host: RaftHost, proposals: ProposalRouter) -> None:
        self._me = me
        self._host = host
        self._proposals = proposals
        self._next_grant_purge = self._next_content_purge = self._now()
        self._content_interval_s = 0.0

    def tick(self) -> None:
        """Propose the purges that are due. Call once a second."""
        host = self._host
        if not host.is_leader:
            return
        now = self._now()
        if now >= self._next_grant_purge and (grants := self._ended_grants()):
            self._purge(grants, "Ended grants")
            self._next_grant_purge = now + host.timeouts.grant_purge_interval_s
        if now >= self._next_content_purge and (content := scheduled_erasures(host.ledger.db)):
            self._purge(content, "Deleted, or written before an erasure")
            self._back_off(now)

    def _now(self) -> float:
        return self._host.clock.monotonic_ms() / 1000

    def _back_off(self, now: float) -> None:
        """Schedule the next purge of content, doubling the interval up to a limit.

        An erased user could otherwise force constant purges by continuing to send old content. The interval
        is reset after a quiet period.
        """
        shortest = self._host.timeouts.content_purge_interval_s
        longest = self._host.timeouts.grant_purge_interval_s
        has_paused = now >= self._next_content_purge + longest
        doubled = min(2 * self._content_interval_s, longest)
        self._content_interval_s = shortest if has_paused else max(shortest, doubled)
        self._next_content_purge = now + self._content_interval_s

    def _ended_grants(self) -> list[int]:
        """Return the log indexes of the device grants to purge.

        A purge cannot be undone, so after a recent jump of the clock only revoked grants are included, and
        not those that appear to have expired.
        """
        ledger = self._host.ledger
        is_steady = self._host.retention.is_steady_for(MAX_STEP_MS)
        return ended_grant_entries(ledger.db, ledger.timestamp if is_steady else 0)

    def _purge(self, entries: Sequence[int], reason: str) -> None:
        for start in range(0, len(entries), MAX_PURGE_ENTRIES):
            purge = Purge(tuple(entries[start : start + MAX_PURGE_ENTRIES]), reason)
            submit_as_machine(self._proposals, self._me, self._host.machine, purge)


def submit_as_machine(proposals: ProposalRouter, me: LocalMachine, machine: int, command: Command) -> None:
    """Sign a command with this machine's key and send it to the leader, without a guarantee of delivery."""
    envelope = Envelope(machine, random_bytes(CLIENT_SESSION_BYTES), 0, command.KIND, command.body())
    signed = envelope.sign(me.cluster.cluster_id, me.identity.signing)
    proposals.submit([(signed, encode_payload(signed.raw, []))])
