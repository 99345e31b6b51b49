"""Runs the shipped Caddyfile on loopback, with a certificate from Caddy's own authority."""

import contextlib
import os
import shutil
import socket
import ssl
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from lms_desktop.config import DEFAULT_GATEWAY_PORT
from lms_desktop.demo.nodes import release_ports, reserve_ports
from lms_desktop.resources import resource
from tests.support.polling import until


@dataclass(frozen=True)
class Proxy:
    port: int
    root_certificate: Path

    @property
    def url(self) -> str:
        return f"https://localhost:{self.port}"

    def ssl_context(self) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=self.root_certificate)

    def is_ready(self) -> bool:
        with (
            contextlib.suppress(OSError),
            socket.create_connection(("127.0.0.1", self.port), 5) as raw,
            self.ssl_context().wrap_socket(raw, server_hostname="localhost"),
        ):
            return True
        return False


@contextlib.contextmanager
def run_caddy(folder: Path, gateway_port: int) -> Iterator[Proxy]:
    """Proxy to the gateway, keeping Caddy's files in `folder`."""
    if shutil.which("caddy") is None:
        pytest.skip("Caddy is not installed")
    (port,) = reserve_ports(1)
    text = resource("Caddyfile").read_text("utf-8")
    for shipped, local in (
        ("homework.school.example {", f"localhost:{port} {{\nbind 127.0.0.1"),
        (f":{DEFAULT_GATEWAY_PORT}", f":{gateway_port}"),
        ("admin off", "admin off\nskip_install_trust\nauto_https disable_redirects"),
    ):
        assert shipped in text
        text = text.replace(shipped, local)
    (folder / "Caddyfile").write_text(text, "utf-8")
    environment = {**os.environ, "XDG_DATA_HOME": str(folder), "XDG_CONFIG_HOME": str(folder)}
    proxy = Proxy(port, folder / "caddy/pki/authorities/local/root.crt")
    with (
        (folder / "caddy.log").open("wb") as log,
        subprocess.Popen(["caddy", "run"], cwd=folder, env=environment, stderr=log) as process,
    ):
        try:
            until(lambda: process.poll() is not None or proxy.is_ready(), "Caddy")
            assert process.poll() is None, (folder / "caddy.log").read_text("utf-8")
            yield proxy
        finally:
            process.kill()
            release_ports(port)
