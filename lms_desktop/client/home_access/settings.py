"""Change the school's settings for home access and school sign-in."""

from urllib.parse import urlsplit

from msgspec.structs import replace

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.home_access.settings import AccessSet, AccessSettings, Origin
from lms_desktop.school.schema import validate_field


def parse_origin(address: str, label: str) -> str:
    """Return a typed address as a browser serialises its origin (RFC 6454), or "" if it is blank.

    Raises:
        InvalidInputError: It is insecure, or has more than a host and port. The location is `label`.
    """
    if not (address := address.strip()):
        return ""
    try:
        url = urlsplit(address if "://" in address else f"https://{address}")
        if url.path.strip("/") or url.query or url.fragment or "@" in url.netloc:
            raise ValueError("not an origin")
        port = "" if url.port in (None, 443 if url.scheme == "https" else 80) else f":{url.port}"
        origin = f"{url.scheme}://{(url.hostname or '').encode('idna').decode()}{port}"
        validate_field("url", origin, Origin)
    except ValueError as error:
        raise InvalidInputError(
            _("Enter an HTTPS address without a path, such as https://homework.example.org."), location=label
        ) from error
    return origin


async def save_access_settings(session: Session, settings: AccessSettings) -> WriteResult:
    """Save the settings, with their addresses normalised.

    Raises:
        InvalidInputError: An address is invalid, or home access lacks its address or computer.
        CommandRejectedError: The user is not an administrator, or the computer is not a storage node.
    """
    settings = replace(
        settings,
        url=parse_origin(settings.url, _("Public address")),
        page_url=parse_origin(settings.page_url, _("Web page address")),
    )
    if settings.gateway_enabled and not (settings.url and settings.machine):
        raise InvalidInputError(_("Enter the public address and choose the gateway computer."))
    return await session.send(AccessSet(settings), label=_("Access settings"))
