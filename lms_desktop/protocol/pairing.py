"""The requests that carry a pairing offer through the gateway's node to a browser, and track its use."""

from typing import Annotated

from msgspec import Meta

from lms_desktop.protocol.rpc import Request
from lms_desktop.trust.devices import PairingClaim, PairingOffer
from lms_desktop.wire import MAX_ARRAY_ITEMS, Count, Hash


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


class RecordDeviceUse(Request[None]):
    """Note that the browsers with these public keys are connected. The gateway sends it to its own node."""

    SINCE = 2

    devices: Annotated[tuple[Hash, ...], Meta(max_length=MAX_ARRAY_ITEMS)]


class GetDeviceUse(Request[Count | None]):
    """Get when a browser was last connected, in Unix ms, or nil if unknown. Relayed like `OfferPairing`."""

    SINCE = 2

    device: Hash
