"""Relays pairing offers to the gateway's node, which holds them in memory and hands each over once.

An offer contains a new device secret for a student, encrypted with a one-time code. The first browser that
presents the code receives the secret.
"""

import asyncio
from dataclasses import dataclass
from typing import Final

from lms_desktop.errors import translatable
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.consensus.proposals import ProposalRouter
from lms_desktop.node.errors import PeerError
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.protocol.pairing import ClaimPairing, OfferPairing, WithdrawPairing
from lms_desktop.school.home_access.devices import DeviceGrant
from lms_desktop.school.home_access.settings import gateway_machine
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import Role, active_signing_key
from lms_desktop.trust.devices import PairingClaim, PairingOffer
from lms_desktop.trust.envelope import Envelope, encode_payload
from lms_desktop.trust.primitives import is_valid_encryption_key

_POLL_INTERVAL_S: Final = 0.1


@dataclass(slots=True)
class _HeldOffer:
    """A pairing offer that is kept until the event loop time `deadline`.

    `recipient` is set once a browser has claimed the offer.
    """

    offer: PairingOffer
    grant: Envelope
    deadline: float
    recipient: bytes | None = None


class PairingService:
    """Handles the requests that pair a student's browser (`protocol.pairing`).

    It keeps at most one offer per student, in memory, so a restart forgets them all.
    """

    def __init__(
        self, cluster_id: bytes, host: RaftHost, server: LocalServer, proposals: ProposalRouter
    ) -> None:
        self._cluster_id = cluster_id
        self._host = host
        self._proposals = proposals
        self._now = asyncio.get_running_loop().time
        self._offers: dict[bytes, _HeldOffer] = {}
        server.register(OfferPairing, self._relay)
        server.register(WithdrawPairing, self._relay)
        server.register(ClaimPairing, self._claim)
        host.transport.on_request(OfferPairing, lambda _sender, request: self._hold(request))
        host.transport.on_request(WithdrawPairing, lambda _sender, request: self._withdraw(request))

    def tick(self) -> None:
        """Forget expired offers. Call once a second."""
        now = self._now()
        self._offers = {code: held for code, held in self._offers.items() if held.deadline > now}

    async def _relay(self, request: OfferPairing | WithdrawPairing) -> None:
        gateway = gateway_machine(self._host.ledger.db)
        if gateway is None:
            raise PeerError("rejected", Outcome.DEVICE_NOT_ALLOWED.text)
        try:
            await self._host.transport.request(gateway, request, self._host.timeouts.pairing_timeout_s)
        except PeerError as error:
            if not error.is_unanswered:
                raise
            message = translatable("Home access is not responding. Try again later, or tell your instructor.")
            raise PeerError(error.code, message) from error

    def _hold(self, request: OfferPairing) -> None:
        offer = PairingOffer.parse(request.offer)
        grant = Envelope.parse(offer.grant)
        if grant.kind != DeviceGrant.KIND or not self._is_authentic(offer, grant):
            raise PeerError("rejected", Outcome.BAD_SIGNATURE.text)
        if offer.code not in self._offers:
            self._offers = {
                code: held for code, held in self._offers.items() if held.grant.author != grant.author
            }
            self._offers[offer.code] = _HeldOffer(offer, grant, self._now() + offer.lifetime_s)

    def _is_authentic(self, offer: PairingOffer, grant: Envelope) -> bool:
        key = active_signing_key(self._host.ledger.db, grant.author, Role.STUDENT)
        return key is not None and offer.verify(self._cluster_id, key) and grant.verify(self._cluster_id, key)

    def _withdraw(self, request: WithdrawPairing) -> None:
        held = self._offers.get(request.code)
        if held is not None and held.recipient is None:
            del self._offers[request.code]

    async def _claim(self, request: ClaimPairing) -> bytes:
        claim = PairingClaim.parse(request.claim)
        held = self._offers.get(claim.code)
        if (
            held is not None
            and self._now() < held.deadline
            and claim.verify(self._cluster_id, claim.code)
            and is_valid_encryption_key(claim.recipient)
            and self._is_authentic(held.offer, held.grant)
        ):
            await self._commit(held.grant)
            if held.recipient in (None, claim.recipient):
                held.recipient = claim.recipient
                return claim.answer(held.offer)
        raise PeerError(
            "pairing_expired",
            translatable("This pairing code has expired or has been used. Get a new one at school."),
        )

    async def _commit(self, grant: Envelope) -> None:
        """Propose the command that grants a device access, and wait for its outcome. Raises `PeerError`.

        The command bypasses the outbox, from which it could commit long after the browser had given up.
        """
        timeouts = self._host.timeouts
        retry_at = self._now()
        deadline = retry_at + timeouts.pairing_timeout_s
        while (outcome := self._host.ledger.outcome(grant.author, grant.client_session, grant.seq)) is None:
            if self._now() >= deadline:
                raise PeerError(
                    "no_quorum",
                    translatable("The school cannot pair devices right now. Open the link again shortly."),
                )
            if self._now() >= retry_at and self._proposals.submit([(grant, encode_payload(grant.raw, []))]):
                retry_at = self._now() + timeouts.proposal_retry_s
            await asyncio.sleep(_POLL_INTERVAL_S)
        if outcome.code:
            raise PeerError("rejected", Outcome(outcome.code).text)
