"""Checks home access the way a student's browser uses it: through the public address."""

import asyncio
import json
import ssl
import time
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from typing import Any

import aiohttp
import httpx2
from aiohttp.connector import Connection

from lms_desktop.client.connection.link import Link
from lms_desktop.client.machines.diagnostics import Finding, Health
from lms_desktop.doctor.node_checks import NodeSnapshot
from lms_desktop.i18n import _, ngettext
from lms_desktop.protocol.gateway import API_PATH, Challenge
from lms_desktop.school.home_access.settings import get_access_settings
from lms_desktop.wire import WireError, decode

TIMEOUT_S = 10.0
EXPIRY_WARNING_DAYS = 14
_DAY_S = 86_400
_MAX_CONFIG_BYTES = 4096


class _ResponseWithCertificate(aiohttp.ClientResponse):
    """An HTTP response that records the server's TLS certificate.

    The certificate is read at the start, because a short response releases its connection immediately.
    """

    certificate: dict[str, Any] | None = None

    async def start(self, connection: Connection) -> aiohttp.ClientResponse:
        if connection.transport is not None:
            self.certificate = connection.transport.get_extra_info("peercert")
        return await super().start(connection)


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
                _("Choose another computer in School settings > Access settings."),
            )
        ]
    probes = [probe_gateway(settings.url, snapshot.info.cluster_id or b"")]
    if settings.page_url not in ("", settings.url):
        probes.append(probe_page(settings.page_url, settings.url))
    return await asyncio.gather(*probes)


async def probe_gateway(url: str, cluster_id: bytes) -> Finding:
    """Return the first problem with the gateway at the origin `url`, or that it works."""
    return await _run_probe(url, lambda http: _probe_gateway(http, url, cluster_id))


async def probe_page(url: str, gateway_url: str) -> Finding:
    """Return the first problem with the exported page at the origin `url`, or that it works."""
    return await _run_probe(url, lambda http: _probe_page(http, url, gateway_url))


async def _run_probe(url: str, probe: Callable[[aiohttp.ClientSession], Awaitable[Finding]]) -> Finding:
    try:
        # aiohttp's default looks for root certificates only in the folder that OpenSSL was built with.
        connector = aiohttp.TCPConnector(ssl=httpx2.create_ssl_context())
        async with (
            asyncio.timeout(TIMEOUT_S),
            aiohttp.ClientSession(
                connector=connector, trust_env=True, response_class=_ResponseWithCertificate
            ) as http,
        ):
            return await probe(http)
    except aiohttp.ClientSSLError:
        return _fault(
            _("The certificate of {url} is missing, expired or not trusted.").format(url=url),
            _("Install a valid certificate for this name on the HTTPS proxy."),
        )
    except aiohttp.WSServerHandshakeError, aiohttp.WSMessageTypeError, WireError:
        return _fault(
            _("{url} does not pass WebSocket connections to the gateway.").format(url=url),
            _("Allow WebSocket upgrades for /api on the HTTPS proxy."),
        )
    except aiohttp.ClientError, OSError, UnicodeError:
        return _fault(
            _("{url} cannot be reached from this computer.").format(url=url),
            _("Check its DNS record, the firewall and that the HTTPS proxy is running."),
        )


async def _probe_gateway(http: aiohttp.ClientSession, url: str, cluster_id: bytes) -> Finding:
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
    if not _has_policy(page):
        return _fault(
            _("{url} is served without its Content Security Policy.").format(url=url),
            _("Make the HTTPS proxy pass on the gateway's headers unchanged."),
        )
    working = Finding("gateway", Health.OK, _("The gateway answers at {url}.").format(url=url))
    return _check_expiry(url, page) or working


async def _probe_page(http: aiohttp.ClientSession, url: str, gateway_url: str) -> Finding:
    fix = _(
        "Publish the output of “lms-desktop gateway --export-site” there with the headers that it prints, "
        "or correct the web page address in School settings > Access settings."
    )
    async with http.get(url, allow_redirects=False) as page:
        if page.status != HTTPStatus.OK:
            return _fault(
                _("{url} answers with HTTP status {status}.").format(url=url, status=page.status), fix
            )
    async with http.get(f"{url}/config.js", allow_redirects=False) as response:
        try:
            config = await response.content.readexactly(_MAX_CONFIG_BYTES)
        except asyncio.IncompleteReadError as end:
            config = end.partial
    if json.dumps(gateway_url).encode() not in config:
        return _fault(_("{url} does not serve the web page for this school's gateway.").format(url=url), fix)
    if not _has_policy(page):
        return _fault(_("{url} is served without its Content Security Policy.").format(url=url), fix)
    working = Finding("gateway", Health.OK, _("The web page is served at {url}.").format(url=url))
    return _check_expiry(url, page) or working


def _has_policy(page: aiohttp.ClientResponse) -> bool:
    return "default-src 'none'" in "".join(page.headers.getall("Content-Security-Policy", ()))


def _check_expiry(url: str, page: aiohttp.ClientResponse) -> Finding | None:
    """Return a finding if the TLS certificate expires within `EXPIRY_WARNING_DAYS`, or else None.

    A short-lived certificate is reported only in the last sixth of its lifetime. The Caddy proxy renews with
    a third left, so by then the renewal is overdue.
    """
    assert isinstance(page, _ResponseWithCertificate)
    if not page.certificate:
        return None
    start = ssl.cert_time_to_seconds(page.certificate["notBefore"])
    end = ssl.cert_time_to_seconds(page.certificate["notAfter"])
    remaining_s = end - time.time()
    if remaining_s >= min(EXPIRY_WARNING_DAYS * _DAY_S, (end - start) / 6):
        return None
    days = int(remaining_s // _DAY_S) + 1
    what = ngettext(
        "The certificate of {url} expires within {n} day.",
        "The certificate of {url} expires within {n} days.",
        days,
    )
    return _fault(what.format(url=url, n=days), _("Renew it, or find out why automatic renewal fails."))


def _fault(what: str, fix: str) -> Finding:
    return Finding("gateway", Health.FAULT, what, fix)
