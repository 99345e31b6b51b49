"""Claims the original submission times of work lost in a disaster recovery.

The submitting machine still has the receipts, and resubmits the work itself (`epoch_migration`). A receipt is
valid whoever presents it, so the student does not need to sign in.
"""

import asyncio
from typing import Final

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.consensus.proposals import ProposalRouter
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.receipts.store import ReceiptStore
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.school.courses.assignments import get_assignment
from lms_desktop.school.submissions.receipt_verification import (
    ReceiptClaim,
    claim_from_receipt,
    needs_claim,
    parse_submission,
)
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope, encode_payload, envelope_hash
from lms_desktop.trust.primitives import random_bytes

RETRY_INTERVAL_S: Final = 5.0


class ReceiptClaimer:
    """Proposes a `ReceiptClaim` for each of this machine's receipts whose submission was lost."""

    def __init__(
        self, me: LocalMachine, host: RaftHost, store: ReceiptStore, proposals: ProposalRouter
    ) -> None:
        self._me = me
        self._host = host
        self._ledger = host.ledger
        self._store = store
        self._proposals = proposals
        self._claims: dict[Envelope, ReceiptClaim] | None = None  # unresolved; None until they are loaded
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Start claiming in the background, unless the school is still in its first epoch."""
        if self._me.cluster.epoch > 1:
            self._task = asyncio.get_running_loop().create_task(self._claim_all())

    async def close(self) -> None:
        await cancel_and_wait(self._task)

    def blocks(self, envelope: Envelope) -> bool:
        """Return whether a lost submission must wait for its `ReceiptClaim` before it is sent again.

        The claim proves that the work was first accepted before the assignment's closing date.
        """
        if self._task is None or (submission := parse_submission(envelope.raw)) is None:
            return False
        if all(row.content.closes is None for row in get_assignment(self._ledger.db, submission.assignment)):
            return False
        digest = envelope_hash(envelope.raw)
        return self._claims is None or any(claim.envelope == digest for claim in self._claims.values())

    async def _claim_all(self) -> None:
        """Retry until every claim is resolved, since a lost assignment may be restored later."""
        claims = dict(map(self._sign_claim, await self._store.all_earlier_receipts()))
        self._claims = claims
        while claims:
            await asyncio.sleep(RETRY_INTERVAL_S)
            if self._host.leader is None or self._ledger.epoch < self._me.cluster.epoch:
                continue
            for envelope, claim in list(claims.items()):
                is_needed = needs_claim(self._ledger.db, claim)
                if (
                    is_needed is False
                    or self._ledger.outcome(envelope.author, envelope.client_session, 0) is not None
                ):
                    del claims[envelope]
                elif is_needed:
                    self._proposals.submit([(envelope, encode_payload(envelope.raw, []))])

    def _sign_claim(self, receipt: bytes) -> tuple[Envelope, ReceiptClaim]:
        claim = claim_from_receipt(receipt)
        command_id = (self._host.machine, random_bytes(CLIENT_SESSION_BYTES), 0)
        envelope = Envelope(*command_id, claim.KIND, claim.body())
        return envelope.sign(self._me.cluster.cluster_id, self._me.identity.signing), claim
