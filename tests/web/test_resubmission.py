"""In Chromium, a submitted version stays submitted, and no text or file is silently left out of the next."""

import contextlib
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from playwright.async_api import FilePayload, Page, expect

from lms_desktop.client.audit.rejections import load_staff_notices
from lms_desktop.client.courses.file_requirements import parse_requirements
from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.school.courses.assignments import SubmissionType
from lms_desktop.trust.receipts import FileReceipt
from tests.client import pdfs
from tests.e2e.lab import HOUR_MS, Classroom
from tests.gateway.caddy import run_caddy
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.grades.gradebook import edit
from tests.web.chromium import open_phone, see, tap, wait_for_status, wait_until_cached
from tests.web.photos import camera_photo, has_position, plain_photo
from tests.web.sample_content import add_essay
from tests.web.school_work import at_school, read_version, submit_at_school, wait_until_at_school

# Otherwise the page could fetch the school's text at any step.
NO_PERIODIC_REFRESH = """{
    const repeat = setInterval;
    setInterval = (action, ms) => ms < 60_000 && repeat(action, ms);
}"""
# WebKit can fail every request with an UnknownError: https://bugs.webkit.org/show_bug.cgi?id=277615.
FAIL_WRITES = """(name) => {
    window.put ??= IDBObjectStore.prototype.put;
    const fail = () => { throw new DOMException("Failed", name); };
    IDBObjectStore.prototype.put = name ? fail : window.put;
}"""


@contextlib.asynccontextmanager
async def open_essay(classroom: Classroom, url: str, folder: Path) -> AsyncIterator[Page]:
    await enable_gateway(classroom.admin, url)
    async with open_phone(folder / "profile") as phone:
        await phone.add_init_script(NO_PERIODIC_REFRESH)
        page = await phone.new_page()
        await page.goto((await offer_pairing(classroom.students[0], label="Phone")).url)
        await tap(page, "Essay")
        yield page


async def add_files(page: Page, *files: tuple[str, bytes]) -> None:
    payloads = [FilePayload(name=name, mimeType="", buffer=data) for name, data in files]
    await page.get_by_label("Add files").set_input_files(payloads)


async def submit(page: Page) -> None:
    await page.get_by_role("button", name="Submit", exact=True).click()


async def discard_draft(page: Page) -> None:
    await page.get_by_text("Discard this draft").click()
    await page.get_by_role("button", name="Discard", exact=True).click()


async def expect_submitted(page: Page) -> None:
    await expect(page.locator(".summary .success")).to_be_visible()
    await expect(page.locator("#submitted").get_by_text("Receipt code")).to_be_visible()


async def go_offline(page: Page, gateway: GatewayProcess) -> None:
    gateway.kill()
    await wait_for_status(page, "offline")


async def go_online(page: Page, gateway: GatewayProcess) -> None:
    gateway.start()
    await page.evaluate("dispatchEvent(new Event('online'))")
    await wait_for_status(page, "online")


@async_test
async def test_text_from_school_is_never_hidden_or_silently_replaced_through_a_tls_proxy(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    student = classroom.students[0]
    work = await add_essay(classroom)
    with run_caddy(tmp_path, gateway.port) as proxy:
        async with open_essay(classroom, proxy.url, tmp_path) as page:
            box = page.get_by_label("Your answer")
            edit_button = page.get_by_role("button", name="Edit your last version")

            # She finishes at school what she began on a page that stays open.
            await box.fill("Base.")
            await see(page, "Saved. You can continue")
            await submit_at_school(student, work, "Base. One.", tmp_path)
            await expect_submitted(page)
            await expect(edit_button).to_be_visible()

            # The app fills its box from the last version, which makes no draft.
            await at_school(student, work, "Base. One.")
            await page.reload()
            await see(page, "Version 1")
            await expect(edit_button).to_be_visible()

            # Submit fetches what she has added at school.
            await edit_button.click()
            await box.fill("Base. One. Two.")
            await wait_until_at_school(student, work, "Base. One. Two.")
            await expect_submitted(page)
            await at_school(student, work, "Base. One. Two. Three.")
            await submit(page)
            await expect(page.locator("#toast")).to_contain_text("changed on another device")
            await expect(box).to_have_value("Base. One. Two. Three.")

            # Offline it cannot, so she is told afterwards, even on another screen.
            await go_offline(page, gateway)
            await at_school(student, work, "Base. One. Two. Three. Four.")
            await submit(page)
            await expect(page.get_by_text("This is your earlier version")).to_be_visible()
            await tap(page, "To do")
            await go_online(page, gateway)
            await see(page, "“Essay” was submitted without text that you typed on another device.")
            await tap(page, "Check your answer")
            assert (await read_version(student, work, 2))[0] == {"answer.txt": b"Base. One. Two. Three."}
            await see(page, "Your last version was submitted without the changes below")
            await expect(box).to_have_value("Base. One. Two. Three. Four.")
            await expect_submitted(page)

            # Nor does older text replace a version that she has submitted at school meanwhile.
            await go_offline(page, gateway)
            await submit_at_school(student, work, "The whole essay.", tmp_path)
            await submit(page)
            await see(page, "Cancel and edit")
            await go_online(page, gateway)
            await see(page, "had not seen")
            assert (await read_version(student, work, 3))[0] == {"answer.txt": b"The whole essay."}
            await tap(page, "Cancel and edit")
            await discard_draft(page)
            await expect(edit_button).to_be_visible()
            await expect_submitted(page)

            # The receipt is stored with the screen.
            await wait_until_cached(page)
            await go_offline(page, gateway)
            await page.reload()
            await expect_submitted(page)
            async with page.expect_download() as download:
                await tap(page, "Download receipt")
            receipt = FileReceipt.parse((await (await download.value).path()).read_bytes())
            await see(page, receipt.signed.code)


@async_test
async def test_no_file_silently_replaces_or_drops_another(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    student = classroom.students[0]
    work = await add_essay(classroom, kind=SubmissionType.TEXT_AND_FILES)
    scans = [pdfs.unique(tmp_path, "scan.pdf", seed, 100).read_bytes() for seed in range(3)]
    async with open_essay(classroom, gateway.url, tmp_path) as page:
        form = page.locator("#form")
        await page.get_by_label("Your answer").fill("Reefs")
        await add_files(page, ("Scan.pdf", scans[0]), ("Scan.pdf", scans[1]))
        await add_files(
            page, ("red.jpg", camera_photo("red", (1600, 1200))), ("blue.jpg", plain_photo("blue"))
        )
        await see(page, "4 files")
        await page.get_by_label("Comment for your instructor").fill("See the scans")
        await submit(page)
        first, _note = await read_version(student, work, 1)
        assert list(first) == ["01_red.jpg", "02_blue.jpg", "Scan.pdf", "Scan_02.pdf", "answer.txt"]
        assert [first["Scan.pdf"], first["Scan_02.pdf"]] == scans[:2]
        assert not has_position(first["01_red.jpg"])

        # Opening the last version and changing nothing makes no draft.
        await see(page, "Version 1")
        await tap(page, "Edit your last version")
        await see(page, "4 files")
        await expect_submitted(page)
        await tap(page, "To do")
        await see(page, "All announcements")
        await expect(page.locator("[aria-busy]")).to_have_count(0)
        await expect(page.locator("#screen")).not_to_contain_text("Saved on this device")
        await expect(page.locator("#screen")).not_to_contain_text("not sent")
        await page.go_back()
        await discard_draft(page)
        await expect(form).to_contain_text("Edit your last version")

        # A draft from school starts from the last version's files too.
        await at_school(student, work, "Reefs, revised")
        await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
        await tap(page, "Move 02_blue.jpg up")
        await add_files(page, ("green.jpg", plain_photo("green")), ("Scan.pdf", scans[2]))
        await expect(page.locator("#toast")).to_contain_text("Scan.pdf replaces")
        await see(page, "5 files")
        await see(page, "Page 3: green.jpg")
        await see(page, "Replaces the file of your last version")
        await expect(form).not_to_contain_text("Removed since")
        await submit(page)
        second, _note = await read_version(student, work, 2)
        assert list(second)[:3] == ["01_blue.jpg", "02_red.jpg", "03_green.jpg"]
        assert [second["Scan.pdf"], second["Scan_02.pdf"]] == [scans[2], scans[1]]


@pytest.mark.slow
@async_test
async def test_the_page_says_what_to_do_when_work_cannot_be_stored_finished_or_sent(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    student = classroom.students[0]
    work = await add_essay(classroom)
    async with open_essay(classroom, gateway.url, tmp_path) as page:
        toast = page.locator("#toast")
        box = page.get_by_label("Your answer")
        await box.fill("Coral")
        await see(page, "Saved. You can continue")
        for error, advice in (
            ("UnknownError", "quit the browser"),
            ("QuotaExceededError", "videos or apps"),
            ("SecurityError", "allow this site"),
        ):
            await page.evaluate(FAIL_WRITES, error)
            await box.fill(f"Coral, {error}")
            await expect(toast).to_contain_text(advice)
            await expect(toast).to_contain_text("Copy any text")
        await page.evaluate(FAIL_WRITES, "")
        await box.fill("Coral")
        await see(page, "Saved. You can continue")

        address = page.url
        await page.goto((await offer_pairing(student, label="Again")).url)
        await expect(toast).to_contain_text("already paired")
        await tap(page, "Courses")
        await expect(page.get_by_text("already paired")).to_have_count(0)

        required = parse_requirements("report.pdf")
        await edit(classroom, work, submission_type=SubmissionType.FILES, required_files=required)
        await page.goto(address)
        await expect(page.get_by_text("only on a school computer")).to_be_visible()
        await expect(page.get_by_text("Coral", exact=True)).to_be_visible()
        for seed in range(2):
            await add_files(page, ("report.pdf", pdfs.unique(tmp_path, "report.pdf", seed, 100).read_bytes()))
        await expect(toast).to_contain_text("report.pdf replaces")
        await see(page, "All required files are included")

        await go_offline(page, gateway)
        await submit(page)
        await see(page, "Cancel and edit")
        closing = await student.now_ms() - HOUR_MS
        await edit(classroom, work, due=closing, closes=closing)
        await go_online(page, gateway)
        await expect(page.locator("#news")).to_contain_text("The assignment had closed.")
        (notice,) = await load_staff_notices(classroom.instructor)
        assert "The assignment had closed." in notice.text
