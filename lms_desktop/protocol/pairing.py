"""The requests that carry a pairing offer from a lab computer to the gateway's node, and on to a browser."""

from typing import Annotated

from msgspec import Meta

from lms_desktop.protocol.rpc import Request
from lms_desktop.trust.devices import PairingClaim, PairingOffer
from lms_desktop.wire import Hash


class OfferPairing(Request[None]):
    """Hold a signed `PairingOffer` in place of its author's last one. Nodes relay it to the gateway's."""

    offer: Annotated[bytes, Meta(max_length=PairingOffer.MAX_BYTES)]


class WithdrawPairing(Request[None]):
    """Forget the offer for a code's public key, unless it has been claimed. Relayed like `OfferPairing`."""

    code: Hash


class ClaimPairing(Request[bytes]):
    """Commit an offer's grant, and get its wrapped secret in a sealed box for the `PairingClaim`'s recipient.

    Only the first recipient gets an answer, and may ask again. Fails with `pairing_expired` if the code is
    unknown, used or expired, with `rejected` if the grant is, and with `no_quorum`, which leaves it unused.
    """

    claim: Annotated[bytes, Meta(max_length=PairingClaim.MAX_BYTES)]
