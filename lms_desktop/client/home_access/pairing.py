"""Pair a browser: the lab app offers a device key under a one-time code, and the browser claims it."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Final

from lms_desktop.client.errors import SignInError
from lms_desktop.client.home_access.devices import build_grant
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.protocol.pairing import ClaimPairing, OfferPairing, WithdrawPairing
from lms_desktop.school.home_access.settings import DeviceKind, get_access_settings
from lms_desktop.trust.devices import DeviceKey, PairingClaim, PairingCode, PairingOffer
from lms_desktop.trust.primitives import EncryptionKey
from lms_desktop.wire import InvalidDataError

PAIRING_LIFETIME_S: Final = 600


@dataclass(frozen=True, slots=True)
class Pairing:
    """A one-time link for pairing a browser, which the gateway holds until it is used or expires.

    Attributes:
        url: The link to open. The code is in its fragment, which browsers do not send.
        code: The code's public key.
        device: The public key that gets a grant once the link is used.
    """

    url: str = field(repr=False)
    code: bytes
    device: bytes


async def offer_pairing(session: Session, *, label: str, lifetime_s: int = PAIRING_LIFETIME_S) -> Pairing:
    """Create a one-time link that lasts up to an hour. The user's previous link stops working.

    Raises:
        InvalidInputError: The label is invalid, or the user may not add a device.
        NodeRequestError: The gateway's node did not respond.
    """
    device = DeviceKey.generate()
    code = PairingCode.generate(session.cluster_id)
    grant = await build_grant(session, device, DeviceKind.BROWSER, label)
    (settings,) = await session.query(get_access_settings)
    envelope = session.sign(session.keys, session.new_command_id(), grant)
    offer = PairingOffer(code.signing.public, code.wrap(device), envelope.raw, lifetime_s)
    await session.link.call(OfferPairing(offer.sign(session.cluster_id, session.keys.signing).raw))
    return Pairing(f"{settings.page_url or settings.url}/#pair={code.text}", offer.code, device.public)


async def withdraw_pairing(session: Session, pairing: Pairing) -> None:
    """Stop an unused link from working. The session may be locked or signed out."""
    await session.link.call(WithdrawPairing(pairing.code))


async def claim_pairing(
    code: str, cluster_id: bytes, call: Callable[[ClaimPairing], Awaitable[bytes]]
) -> DeviceKey:
    """Exchange a code for a device key whose grant has committed.

    Args:
        call: Sends the request to the gateway. It may resend it after a lost connection.

    Raises:
        SignInError: The code or the answer is malformed.
        NodeRequestError: See `ClaimPairing`.
    """
    recipient = EncryptionKey.generate()
    try:
        key = PairingCode(code, cluster_id)
        claim = PairingClaim(key.signing.public, recipient.public).sign(cluster_id, key.signing)
        return key.open_answer(await call(ClaimPairing(claim.raw)), recipient)
    except InvalidDataError as error:
        raise SignInError(
            _("This pairing link is not valid."), hint=_("Check the link, or scan the QR code again.")
        ) from error
