"""The page in Firefox and WebKitGTK, which has Safari's engine. The other tests use Chromium."""

import base64
import io
import shutil
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from pathlib import Path

import pytest
from msgspec.structs import replace
from PIL import Image

from lms_desktop.client.courses.course import add_assignment
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list, open_submission
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.resources import resource
from lms_desktop.school.courses.assignments import Assignment, GradingType
from lms_desktop.web.photos import MAX_PIXELS
from tests.e2e.lab import DAY_MS, Classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.courses.discussions import topic_content
from tests.web.photos import camera_photo, count_bars
from tests.web.static_host import static_host
from tests.web.webdriver import Browser, open_firefox, open_webkit

pytestmark = pytest.mark.slow

INSTRUCTIONS = r"""Fill in $\overline{\phantom{AB}}$ and $3+\boxed{\phantom{4}}=7$.

Simplify $\overline{AB}$, $0.\overline{3}$ and $\frac{\cancel{2}x}{\cancel{2}}$."""
TRIALS = 20
SAVING_WORKER = """
import * as storage from "./storage-proxy.js";
onmessage = ({ data }) => "storageId" in data && storage.receive(data);
(async () => {
  for (;;) {
    await Promise.all([storage.write([["a", new Uint8Array(50_000)]]), storage.read("a"), storage.names("")]);
    postMessage({ event: "saved" });
  }
})().catch((error) => postMessage({ crash: error.message }));
"""
WAITING_PAGE = """<!doctype html><script type="module">
import { subscribe } from "./runtime.js";
subscribe("saved", () => (window.outcome ??= "saved"));
subscribe("crash", (error) => (window.outcome = error.message));
</script>"""


async def read_worksheet(browser: Browser) -> None:
    await browser.tap("Equations")
    await browser.until("!!document.querySelector('#screen > :not([data-stored]) menclose')")
    screenshot = base64.b64decode(await browser.send("TakeScreenshot", {"full": False}))
    bar, box, *_others = await browser.evaluate(
        "[...document.querySelectorAll('menclose')].map((node) => node.getBoundingClientRect().toJSON())"
    )
    assert count_bars(screenshot, bar) == 1
    assert count_bars(screenshot, box) == 2
    await browser.tap("reefs.pdf")
    await browser.until("!!document.querySelector('.sheet canvas')")


async def submit_photo_offline(browser: Browser, gateway: GatewayProcess, folder: Path) -> None:
    await browser.until("!!navigator.serviceWorker.controller")
    gateway.kill()
    await browser.tap("To do")
    await browser.reload()
    await browser.see("Offline")
    await browser.tap("Equations")
    photo = folder / "photo.jpg"
    photo.write_bytes(camera_photo("silver"))
    await browser.type("input[capture]", str(photo))
    await browser.see("Not submitted yet")
    await browser.tap("Submit")
    await browser.see("Cancel and edit")
    await browser.reload()
    gateway.start()
    await browser.see("Download receipt")


@pytest.mark.parametrize("open_browser", [open_firefox, open_webkit])
@async_test
async def test_a_student_pairs_posts_submits_offline_and_reads_her_grade(
    open_browser: Callable[[Path], AbstractAsyncContextManager[Browser]],
    classroom: Classroom,
    gateway: GatewayProcess,
    tmp_path: Path,
) -> None:
    staff = classroom.instructor
    await enable_gateway(classroom.admin, gateway.url)
    content = Assignment("Equations", INSTRUCTIONS, None, now_ms() + DAY_MS, staff.zone, 2000)
    paths = [resource("courses", "reefs.pdf")]
    work_id = (await add_assignment(staff, course=classroom.course, content=content, paths=paths)).record_id
    optional_topic = replace(topic_content(staff.zone), grading=GradingType.UNGRADED, points=0)
    await add_assignment(staff, course=classroom.course, content=optional_topic)
    await Rewrapper(staff).run()
    async with open_browser(tmp_path / "profile") as browser:
        await browser.goto((await offer_pairing(classroom.students[0], label="Phone")).url)
        await browser.tap(optional_topic.title)
        await browser.type("textarea", "Good evening")
        await browser.tap("Post")
        await browser.see("Good evening")
        await browser.tap("To do")
        await read_worksheet(browser)
        await submit_photo_offline(browser, gateway, tmp_path)

        grading_list = await load_grading_list(staff, assignment=work_id)
        (row,) = (each for each in grading_list.rows if each.versions)
        (version,) = row.versions
        submission = await open_submission(staff, version=version)
        photo = Image.open(io.BytesIO(await submission.read(submission.files[0])))
        assert photo.width < photo.height, "upright"
        assert photo.width * photo.height == pytest.approx(MAX_PIXELS, rel=0.1)
        assert not photo.getexif()
        await save_grade_draft(staff, assignment=work_id, row=row, points=1700, feedback="Clear steps.")
        await release_grades(staff, preview=await preview_release(staff, assignment=work_id))
        await browser.see("17 of 20")
        await browser.see("Clear steps.")


@async_test
async def test_storage_works_in_webkit_after_leaving_the_page_while_it_saves(tmp_path: Path) -> None:
    """A worker that saves continuously stands in for Python, so that every trial interrupts a transaction."""
    folder = shutil.copytree(resource("web"), tmp_path / "site")
    (folder / "worker.js").write_text(SAVING_WORKER, "utf-8")
    (folder / "index.html").write_text(WAITING_PAGE, "utf-8")
    (folder / "messages.js").write_text("export const catalogues = { en: {} };", "utf-8")
    (folder / "service-worker.js").unlink()
    async with static_host(folder) as url, open_webkit(tmp_path / "profile") as browser:
        for trial in range(TRIALS):
            await browser.goto(f"{url}/?trial={trial}")
            assert await browser.until("window.outcome") == "saved", f"after navigation {trial}"
            await browser.reload()
            assert await browser.until("window.outcome") == "saved", f"after reload {trial}"


@async_test
async def test_firefox_that_blocks_site_data_says_what_to_do(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    await enable_gateway(classroom.admin, gateway.url)
    block_all_cookies = {"network.cookie.cookieBehavior": 2}
    async with open_firefox(tmp_path / "profile", block_all_cookies) as browser:
        await browser.goto((await offer_pairing(classroom.students[0], label="Phone")).url)
        await browser.see("allow this site to store data")
