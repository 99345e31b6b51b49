"""Checks home access the way a student's browser uses it: through the public address."""

import asyncio
from http import HTTPStatus

import aiohttp

from lms_desktop.client.link import Link
from lms_desktop.client.machines.diagnostics import Finding, Health
from lms_desktop.doctor.node_checks import NodeSnapshot
from lms_desktop.i18n import _
from lms_desktop.protocol.gateway import API_PATH, Challenge
from lms_desktop.school.home_access.settings import get_access_settings
from lms_desktop.wire import WireError, decode

TIMEOUT_S = 10.0


async def check_gateway(link: Link, snapshot: NodeSnapshot) -> list[Finding]:
    """Check the gateway's computer, certificate, page and WebSocket. Sends nothing if home access is off."""
    (settings,) = await link.query(get_access_settings)
    if not settings.gateway_enabled:
        return [Finding("gateway", Health.OK, _("Home access is off."))]
    if not any(
        each.machine == settings.machine and each.active and each.storage_node for each in snapshot.machines
    ):
        return [
            _fault(
                _("The gateway's computer was removed or no longer stores the school's files."),
                _("Choose another computer in Settings > Access settings."),
            )
        ]
    return [await probe_gateway(settings.url, snapshot.info.cluster_id or b"")]


async def probe_gateway(url: str, cluster_id: bytes) -> Finding:
    """Return the first problem with the gateway at the origin `url`, or that it works."""
    try:
        async with asyncio.timeout(TIMEOUT_S), aiohttp.ClientSession(trust_env=True) as http:
            return await _probe(http, url, cluster_id)
    except aiohttp.ClientSSLError:
        return _fault(
            _("The certificate of {url} is missing, expired or not trusted.").format(url=url),
            _("Install a valid certificate for this name on the HTTPS proxy."),
        )
    except (aiohttp.WSServerHandshakeError, aiohttp.WSMessageTypeError, WireError):
        return _fault(
            _("{url} does not pass WebSocket connections to the gateway.").format(url=url),
            _("Allow WebSocket upgrades for /api on the HTTPS proxy."),
        )
    except (aiohttp.ClientError, OSError, UnicodeError):
        return _fault(
            _("{url} cannot be reached from this computer.").format(url=url),
            _("Check its DNS record, the firewall and that the HTTPS proxy is running."),
        )


async def _probe(http: aiohttp.ClientSession, url: str, cluster_id: bytes) -> Finding:
    fix = _(
        "Start the lms-desktop-gateway service on the gateway's computer, and point the HTTPS proxy at it."
    )
    async with http.get(url, allow_redirects=False) as page:
        if page.status != HTTPStatus.OK:
            return _fault(
                _("{url} answers with HTTP status {status}.").format(url=url, status=page.status), fix
            )
    async with http.ws_connect(url + API_PATH) as socket:
        if decode(Challenge, await socket.receive_bytes()).cluster_id != cluster_id:
            return _fault(_("{url} leads to another school's gateway.").format(url=url), fix)
    if "default-src 'none'" not in "".join(page.headers.getall("Content-Security-Policy", ())):
        return _fault(
            _("{url} is served without its Content Security Policy.").format(url=url),
            _("Make the HTTPS proxy pass on the gateway's headers unchanged."),
        )
    return Finding("gateway", Health.OK, _("The gateway answers at {url}.").format(url=url))


def _fault(what: str, fix: str) -> Finding:
    return Finding("gateway", Health.FAULT, what, fix)
