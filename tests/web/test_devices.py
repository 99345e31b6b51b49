"""Failing storage, input methods and an iPhone's Home Screen, as far as Chromium can imitate them."""

from pathlib import Path

import pytest
from playwright.async_api import Page, expect

from lms_desktop.client.courses.course import add_assignment
from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.submissions.typed_answers import load_typed_answer
from lms_desktop.school.courses.assignments import Assignment, SubmissionType
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.submissions.submissions import list_submission_versions
from tests.e2e.lab import Classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.web.chromium import open_phone, see, tap, wait_for_status
from tests.web.photos import count_bars

pytestmark = pytest.mark.slow

HOLD_DATABASE = """async () => {
    const [{ name }] = await indexedDB.databases();
    const request = indexedDB.open(name);
    await new Promise((resolve) => (request.onsuccess = resolve));
    const store = request.result.transaction("values", "readwrite").objectStore("values");
    const hold = () => window.isReleased || (store.get("").onsuccess = hold);
    hold();
}"""
READ_AUTOSAVE = """async () => {
    const storage = await import("./storage.js");
    const key = (await storage.names("")).find((name) => name.includes("/answer/"));
    return key && new TextDecoder().decode(await storage.read(key));
}"""
WRITE_LATE = """async () => {
    const storage = await import("./storage.js");
    await storage.write([["late", new Uint8Array(1)]]).catch(() => {});
}"""
READ_LATE = """async () => (await import("./storage.js")).names("late")"""
IS_ENTER_LEFT_TO_INPUT_METHOD = """(field) => field.dispatchEvent(
    new KeyboardEvent("keydown", { key: "Enter", keyCode: 229, bubbles: true, cancelable: true }))"""


async def compose(page: Page, text: str) -> None:
    """Show text as an input method does before the user confirms it."""
    tools = await page.context.new_cdp_session(page)
    await tools.send("Input.imeSetComposition", {"text": text, "selectionStart": 1, "selectionEnd": 1})


@async_test
async def test_an_answer_survives_stalled_storage_and_includes_composing_text(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    staff = classroom.instructor
    student = classroom.students[0]
    text = r"Fill in $\overline{\phantom{AB}}$."
    content = Assignment(
        "Water", text, None, NO_DUE_DATE, staff.zone, 100, submission_type=SubmissionType.TEXT
    )
    work_id = (await add_assignment(staff, course=classroom.course, content=content, paths=[])).record_id
    await enable_gateway(classroom.admin, gateway.url)
    async with open_phone(tmp_path / "profile") as phone:
        page = await phone.new_page()
        await page.goto((await offer_pairing(student, label="Phone")).url)
        await tap(page, "Water")
        answer = page.get_by_label("Your answer")
        await expect(answer).to_be_visible()
        bar = await page.locator("menclose").evaluate("(node) => node.getBoundingClientRect().toJSON()")
        assert count_bars(await page.screenshot(), bar) == 1

        await page.evaluate(HOLD_DATABASE)
        await answer.fill("ज")
        await page.evaluate(WRITE_LATE)
        await expect(page.locator("#toast")).to_contain_text("storage is not responding")
        await page.evaluate("dispatchEvent(new Event('online'))")
        await wait_for_status(page, "no-storage")
        await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")  # reloads the screen
        await expect(page.locator("#age")).to_have_class("warning")
        assert await answer.input_value() == "ज"

        await page.evaluate("window.isReleased = true")
        await eventually(lambda: page.evaluate(f"({READ_AUTOSAVE})().then(() => true, () => false)"))
        await page.evaluate("dispatchEvent(new Event('online'))")
        await wait_for_status(page, "online")
        assert not await page.evaluate(READ_LATE), "a write that timed out is not applied later"
        await compose(page, "ल")
        await eventually(lambda: page.evaluate(f"({READ_AUTOSAVE})().then((text) => text?.includes('जल'))"))
        await answer.evaluate("(field) => field.form.requestSubmit()")  # A click would end the composition.
        arguments = work_id, student.person.number, ()
        (version,) = await eventually(lambda: student.query(list_submission_versions, *arguments))
        assert await load_typed_answer(student, version) == "जल"

        await tap(page, "Ask the tutor")
        assert await page.get_by_label("Your question").evaluate(IS_ENTER_LEFT_TO_INPUT_METHOD)


@async_test
async def test_an_iphone_leaves_the_link_unused_for_its_home_screen_app(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    await enable_gateway(classroom.admin, gateway.url)
    student = classroom.students[0]
    async with open_phone(tmp_path / "safari", permissions=["clipboard-read", "clipboard-write"]) as safari:
        await safari.add_init_script("navigator.standalone = false")
        tab = await safari.new_page()
        await tab.goto((await offer_pairing(student, label="Phone")).url)
        await tap(tab, "Copy link")
        await expect(tab.get_by_role("button", name="Copied")).to_be_visible()
        copied = await tab.evaluate("navigator.clipboard.readText()")

        async with open_phone(tmp_path / "home-screen") as home_screen:  # It has its own storage.
            await home_screen.add_init_script("navigator.standalone = true")
            app = await home_screen.new_page()
            await app.goto(gateway.url)
            await app.get_by_label("Pairing link").fill(copied)
            await tap(app, "Pair this device")
            await see(app, "To do")
        assert not tab.workers, "the browser has not downloaded Python"

        second_link = (await offer_pairing(student, label="Safari")).url
        await tab.goto(second_link)
        await expect(tab.locator("dialog[open] input")).to_have_value(second_link)
        await tap(tab, "Pair this browser instead")
        await see(tab, "To do")
