"""Purges ended grants from the log, so that a secret that is found later unlocks nothing."""

import time

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.consensus.proposals import ProposalRouter
from lms_desktop.node.machine.retention_clock import MAX_STEP_MS
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.home_access.devices import ended_grant_entries
from lms_desktop.school.limits import MAX_PURGE_ENTRIES
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope, encode_payload
from lms_desktop.trust.primitives import random_bytes


class GrantEraser:
    """Proposes the purges while this node leads. They are spaced out, because each discards the snapshots."""

    def __init__(self, me: LocalMachine, host: RaftHost, proposals: ProposalRouter) -> None:
        self._me = me
        self._host = host
        self._proposals = proposals
        self._not_before = time.monotonic()

    def tick(self) -> None:
        """Purge the grants that have ended, if a purge is due. Call once a second."""
        host = self._host
        me = self._me
        if not host.is_leader or time.monotonic() < self._not_before:
            return
        # A purge cannot be undone, so after a jump of the clock only revoked grants count as ended.
        is_steady = host.retention.is_steady_for(MAX_STEP_MS)
        entries = ended_grant_entries(host.ledger.db, host.ledger.timestamp if is_steady else 0)
        for start in range(0, len(entries), MAX_PURGE_ENTRIES):
            purge = Purge(tuple(entries[start : start + MAX_PURGE_ENTRIES]), "Ended grants")
            envelope = Envelope(host.machine, random_bytes(CLIENT_SESSION_BYTES), 0, purge.KIND, purge.body())
            signed = envelope.sign(me.cluster.cluster_id, me.identity.signing)
            self._proposals.submit([(signed, encode_payload(signed.raw, []))])
            self._not_before = time.monotonic() + host.timeouts.grant_purge_interval_s
