"""The page in Chromium, behind 256 kbit/s."""

import asyncio
import contextlib
import random
import re
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from playwright.async_api import expect

from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.school.submissions.submissions import list_submission_versions
from tests.e2e.lab import Classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.polling import eventually
from tests.web.chromium import open_phone, wait_until_cached
from tests.web.test_page import see, tap

pytestmark = pytest.mark.slow

TRANSFER_MS = 180_000


@dataclass
class Line:
    """A TCP proxy. While it is slow, all its connections share 256 kbit/s in each direction."""

    url: str = ""
    is_slow: bool = False
    uploaded: int = 0


@contextlib.asynccontextmanager
async def open_line(port: int) -> AsyncIterator[Line]:
    line = Line()
    uplink = asyncio.Lock()
    downlink = asyncio.Lock()

    async def relay(source: asyncio.StreamReader, target: asyncio.StreamWriter, wire: asyncio.Lock) -> None:
        with contextlib.closing(target), contextlib.suppress(OSError):
            while data := await source.read(4_000 if line.is_slow else 1 << 20):
                async with wire:
                    await asyncio.sleep(len(data) / 32_000 if line.is_slow else 0)
                line.uploaded += len(data) if wire is uplink else 0
                target.write(data)
                await target.drain()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        replies, requests = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(relay(reader, requests, uplink), relay(replies, writer, downlink))

    with contextlib.closing(await asyncio.start_server(serve, "127.0.0.1", 0)) as server:
        line.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        yield line


def test_a_file_is_sent_across_a_closed_tab_and_downloaded_with_its_time_left(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    student = classroom.students[0]
    scan = random.Random(1).randbytes(1_500_000)

    async def scenario() -> None:
        async with open_line(gateway.port) as line, open_phone(tmp_path / "profile") as phone:
            await enable_gateway(classroom.admin, line.url)
            page = await phone.new_page()
            await page.goto((await offer_pairing(student, label="Phone")).url)
            await page.get_by_test_id("due").get_by_role("link").click()
            await wait_until_cached(page)
            address = page.url
            line.is_slow = True
            line.uploaded = 0
            file = tmp_path / "scan.bin"
            await asyncio.to_thread(file.write_bytes, scan)
            await page.get_by_label("Add files").set_input_files(file)
            await tap(page, "Submit")
            await see(page, "kB of 1.5 MB, about")  # within the first chunk
            await expect(page.locator(".transfer")).to_contain_text(
                re.compile(r"1\.\d MB of"), timeout=TRANSFER_MS
            )
            await page.close()

            page = await phone.new_page()
            await page.goto(address)
            await expect(page.locator("#screen")).to_contain_text("Version 1", timeout=TRANSFER_MS)
            assert line.uploaded < 1.5 * len(scan)
            (version,) = await eventually(
                lambda: student.query(list_submission_versions, classroom.assignment, student.person.number)
            )
            work = await open_own_submission(student, version=version)
            assert await work.read(work.files[0]) == scan

            await tap(page, "Version 1")
            async with page.expect_download(timeout=TRANSFER_MS) as download:
                await tap(page, "Download (1.5 MB)")
                await page.locator("[data-progress*='kB of 1.5 MB, about']").wait_for()
            assert await asyncio.to_thread((await (await download.value).path()).read_bytes) == scan

    asyncio.run(scenario())
