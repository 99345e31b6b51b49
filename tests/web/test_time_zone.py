"""The page names the school's time zone only on a device whose clock reads otherwise."""

from pathlib import Path

import pytest
from playwright.async_api import expect

from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.demo.school import ZONE
from tests.e2e.lab import Classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.web.chromium import open_phone, see


@pytest.mark.slow
@pytest.mark.parametrize(("device_zone", "count"), [(ZONE, 0), ("America/Lima", 1)])
@async_test
async def test_a_due_date_names_its_zone_only_abroad(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path, device_zone: str, count: int
) -> None:
    await enable_gateway(classroom.admin, gateway.url)
    async with open_phone(tmp_path / "profile", timezone_id=device_zone) as phone:
        page = await phone.new_page()
        await page.goto((await offer_pairing(classroom.students[0], label="Phone")).url)
        await page.get_by_test_id("due").get_by_role("link").click()
        await see(page, "Add files")
        await expect(page.locator(".summary").filter(has_text=ZONE)).to_have_count(count)
