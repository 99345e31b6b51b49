"""The requests that carry a pairing offer through the gateway's node to a browser, and track its use."""

from typing import Annotated

from msgspec import Meta

from lms_desktop.protocol.rpc import Request
from lms_desktop.trust.devices import PairingClaim, PairingOffer
from lms_desktop.wire import MAX_ARRAY_ITEMS, Count, Hash


class OfferPairing(Request[None]):
    """Have the gateway's node keep a signed `PairingOffer` until a browser claims it.

    The offer replaces its author's previous one. Any other node forwards the request to the gateway's node.
    """

    offer: Annotated[bytes, Meta(max_length=PairingOffer.MAX_BYTES)]


class WithdrawPairing(Request[None]):
    """Cancel the pairing offer for a code's public key, unless a browser has claimed it.

    The request is forwarded to the gateway's node.
    """

    code: Hash


class ClaimPairing(Request[bytes]):
    """Redeem a pairing code: commit the grant of its offer, and get the new device's wrapped secret.

    The response is a sealed box for the recipient named in the `PairingClaim`. Only the first recipient gets
    an answer, and may ask again. Fails with `pairing_expired` if the code is unknown, used or expired, with
    `rejected` if the ledger rejects the grant, and with `no_quorum`, which leaves the code unused.
    """

    claim: Annotated[bytes, Meta(max_length=PairingClaim.MAX_BYTES)]


class RecordDeviceUse(Request[None]):
    """Note that the browsers with these public keys are connected. The gateway sends it to its own node."""

    devices: Annotated[tuple[Hash, ...], Meta(max_length=MAX_ARRAY_ITEMS)]


class GetDeviceUse(Request[Count | None]):
    """Get when a browser was last connected, in Unix ms, or nil if unknown. Relayed like `OfferPairing`."""

    device: Hash
