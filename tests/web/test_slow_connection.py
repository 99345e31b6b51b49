"""The page in Chromium, behind 256 kbit/s."""

import asyncio
import random
import re
from pathlib import Path

import pytest
from playwright.async_api import expect

from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.school.submissions.submissions import list_submission_versions
from tests.e2e.lab import Classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.web.chromium import open_phone, see, tap, wait_until_cached
from tests.web.slow_line import open_line

pytestmark = pytest.mark.slow

TRANSFER_MS = 180_000


@async_test
async def test_a_file_is_sent_across_a_closed_tab_and_downloaded_with_its_time_left(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    student = classroom.students[0]
    scan = random.Random(1).randbytes(1_500_000)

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
