"""`lms-desktop demo --web` without a display."""

import asyncio
import subprocess
from pathlib import Path

import aiohttp
import psutil
import pytest

from lms_desktop.client.home_access.gateway_client import pair_device
from lms_desktop.protocol.gateway import API_PATH
from lms_desktop.system.subprocesses import subprocess_command
from tests.gateway.support import NativeSocket


async def pair(link: str) -> None:
    origin, _marker, code = link.partition("/#pair=")
    async with aiohttp.ClientSession(origin, raise_for_status=True) as http:

        async def open_socket() -> NativeSocket:
            return NativeSocket(await http.ws_connect(API_PATH))

        await pair_device(open_socket, code)
        async with http.get("/worker.js") as response:
            assert "loadPyodide" in await response.text()


@pytest.mark.slow
@pytest.mark.usefixtures("site")  # built beforehand, since that can take a minute
def test_the_demo_prints_working_links_and_stops_its_processes(tmp_path: Path) -> None:
    command = subprocess_command("demo", "--web", "--headless", "--model", "none")
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as demo:
        try:
            links = (line.strip() for line in demo.stdout or () if "#pair=" in line)
            for _device in range(2):
                asyncio.run(pair(next(links)))
            children = psutil.Process(demo.pid).children()
            sockets = [row for child in children for row in child.net_connections()]
            listening = {row.laddr.ip for row in sockets if row.status == psutil.CONN_LISTEN}
            assert listening == {"127.0.0.1"}, "the demo's passphrase is public"
        finally:
            demo.terminate()
    assert psutil.wait_procs(children, timeout=30)[1] == []
