"""What `doctor` says of a separate web page address and of certificates."""

import asyncio
import os
import ssl
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from lms_desktop.client.home_access.settings import save_access_settings
from lms_desktop.doctor.gateway_checks import probe_page
from lms_desktop.gateway.server import HEADERS
from lms_desktop.school.home_access.settings import AccessSettings
from lms_desktop.system.subprocesses import subprocess_command
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test

GATEWAY = "http://127.0.0.1:9"


async def exported_page(_request: web.BaseRequest) -> web.Response:
    return web.Response(text=f'export const gateway = "{GATEWAY}";', headers=HEADERS)


def write_certificate(path: Path, remaining: timedelta) -> ssl.SSLContext:
    key = Ed25519PrivateKey.generate()
    name = x509.Name.from_rfc4514_string("CN=localhost")
    end = datetime.now(UTC) + remaining
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, end - timedelta(days=90), end)
    secret = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    path.write_bytes(builder.sign(key, None).public_bytes(Encoding.PEM) + secret)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(path)
    return context


@pytest.mark.parametrize(
    ("days", "expected"), [(4.5, "expires within 5 days"), (30, "web page is served at")]
)
@async_test
async def test_the_page_address_and_its_certificate_are_checked(
    classroom: Classroom, tmp_path: Path, days: float, expected: str
) -> None:
    certificate = tmp_path / "page.pem"

    def doctor() -> str:
        environment = {**os.environ, "SSL_CERT_FILE": str(certificate), "no_proxy": "*"}
        command = subprocess_command("doctor", "--data", str(classroom.school.nodes[0].data))
        return subprocess.run(command, env=environment, capture_output=True, encoding="utf-8").stdout

    server = RawTestServer(exported_page)
    await server.start_server(ssl=write_certificate(certificate, timedelta(days=days)))
    async with server:
        machine = (await classroom.admin.link.hello()).machine
        settings = AccessSettings(True, GATEWAY, machine, page_url=f"https://localhost:{server.port}")
        await save_access_settings(classroom.admin, settings)
        report = await asyncio.to_thread(doctor)
    assert expected in report
    assert "No computer has reported a backup" in report


@pytest.mark.skipif(sys.platform != "linux", reason="other systems have a certificate store")
@async_test
async def test_the_systems_certificates_are_trusted_although_openssl_was_built_elsewhere(
    tmp_path, monkeypatch
):
    certificate = tmp_path / "ca-certificates.crt"
    elsewhere = ssl.DefaultVerifyPaths(None, None, "", "/built/here/cert.pem", "", "/built/here/certs")
    monkeypatch.setattr(ssl, "get_default_verify_paths", lambda: elsewhere)
    monkeypatch.setattr("httpcore2._ssl.CA_FILE_CANDIDATES", [str(certificate)])
    monkeypatch.delenv("SSL_CERT_FILE", raising=False)
    monkeypatch.delenv("SSL_CERT_DIR", raising=False)
    monkeypatch.setenv("no_proxy", "*")
    server = RawTestServer(exported_page)
    await server.start_server(ssl=write_certificate(certificate, timedelta(days=30)))
    async with server:
        finding = await probe_page(f"https://localhost:{server.port}", GATEWAY)
    assert "web page is served at" in finding.what


@async_test
async def test_a_page_that_is_for_another_gateway_or_is_down_is_reported() -> None:
    async with RawTestServer(exported_page) as server:
        url = f"http://127.0.0.1:{server.port}"
        assert "does not serve" in (await probe_page(url, "https://other.example")).what
    assert "cannot be reached" in (await probe_page(url, GATEWAY)).what
