"""Save the guide's screenshot of the web page: `python -m tests.screens.phone docs/images/web-page.png`."""

import asyncio
import io
import os
import shutil
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from PIL import Image
from playwright.async_api import Page, expect

from lms_desktop.demo.school import ZONE
from lms_desktop.demo.web import enable_home_access, start_gateway
from lms_desktop.demo.week_six import WeekSixSchool
from lms_desktop.resources import resource
from tests.web.chromium import open_phone

GAP = 24


async def photograph(page: Page, text: str) -> Image.Image:
    await page.get_by_text(text).first.wait_for()
    await expect(page.locator("[aria-busy]")).to_have_count(0)
    await page.mouse.move(0, 0)
    return Image.open(io.BytesIO(await page.screenshot()))


async def capture(page: Page, output: Path) -> None:
    """Photograph the To do list, a grade and, in the dark theme, the tutor's answer."""
    shots = [await photograph(page, "All announcements")]
    await page.get_by_role("link", name="Grades", exact=True).click()
    await page.get_by_role("link", name="18 / 20").click()
    shots.append(await photograph(page, "View annotations"))
    await page.emulate_media(color_scheme="dark")
    await page.get_by_role("link", name="Ask the tutor").click()
    await page.get_by_label("Your question").fill("Why does binary search need a sorted list?")
    await page.keyboard.press("Enter")
    await page.get_by_text("The answer is complete").first.wait_for()
    await page.evaluate("scrollTo(0, 0)")
    shots.append(await photograph(page, "Closest passage in the course"))
    width, height = shots[0].size
    sheet = Image.new("RGB", (len(shots) * (width + GAP) + GAP, height + 2 * GAP), "#dce0e8")
    for index, shot in enumerate(shots):
        sheet.paste(shot, (GAP + index * (width + GAP), GAP))
    sheet.save(output, optimize=True)


async def main(folder: Path, output: Path) -> None:
    shutil.copytree(resource("fonts"), folder / "fonts")  # Inter stands in for a phone's own font
    with closing(WeekSixSchool(folder / "school", ("A",))) as school:
        await school.seed(print)
        await school.ask_sample_questions()  # waits for the index
        with start_gateway(school) as url:
            _student, pairing = await enable_home_access(school, url)
            environment = {**os.environ, "XDG_DATA_HOME": str(folder)}
            async with open_phone(folder / "profile", env=environment, timezone_id=ZONE) as phone:
                page = await phone.new_page()
                await page.goto(pairing.url)
                await capture(page, output)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        asyncio.run(main(Path(temporary), Path(sys.argv[1])))
