"""A student photographs their work, in Chromium."""

import contextlib
import io
from pathlib import Path

from PIL import Image
from playwright.async_api import Page, expect
from pypdf import PdfReader

from lms_desktop.client.courses import course
from lms_desktop.client.courses.file_requirements import parse_requirements
from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.documents.preview.document import PreviewDocument
from lms_desktop.documents.preview.messages import RenderedPage, RenderRequest
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.submissions.submissions import list_submission_versions
from lms_desktop.web.photos import MAX_PIXELS
from tests.e2e.lab import Classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.web.chromium import open_phone, wait_for_status, wait_until_cached
from tests.web.photos import camera_photo, has_position, save_image

COLOURS = {"black": (0, 0, 0), "white": (255, 255, 255), "red": (255, 0, 0), "blue": (0, 0, 255)}


def corners(image: Image.Image) -> list[str]:
    """Name the colours at the top left and the top right."""
    small = image.convert("RGB").resize((8, 8))

    def name(x: int) -> str:
        pixel = small.crop((x, 0, x + 1, 1)).tobytes()
        return min(
            COLOURS, key=lambda each: sum(abs(a - b) for a, b in zip(COLOURS[each], pixel, strict=True))
        )

    return [name(0), name(7)]


def view_as_teacher(pdf: bytes) -> list[Image.Image]:
    with contextlib.closing(PreviewDocument(pdf)) as document:
        pages = []
        for number, (width, height) in enumerate(document.open().sizes):
            size = round(width), round(height)
            pixels = document.request(RenderRequest(number, *size), RenderedPage).pixels
            pages.append(Image.frombytes("RGB", size, pixels, "raw", "BGRX"))
        return pages


async def choose(page: Page, picker: str, name: str, data: bytes) -> None:
    await page.get_by_label(picker).set_input_files({"name": name, "mimeType": "", "buffer": data})


async def press_by_keyboard(page: Page, name: str) -> None:
    await page.get_by_role("button", name=name, exact=True).focus()
    await page.keyboard.press("Enter")


@async_test
async def test_photos_are_ordered_rotated_and_combined_offline(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    staff = classroom.instructor
    student = classroom.students[0]
    content = Assignment(
        "Reef", "", None, NO_DUE_DATE, staff.zone, 100, required_files=parse_requirements("PDF")
    )
    red = camera_photo("red")
    damaged = red[: len(red) // 2]
    work = (await course.add_assignment(staff, course=classroom.course, content=content)).record_id
    await enable_gateway(classroom.admin, gateway.url)
    async with open_phone(tmp_path / "profile") as phone:
        page = await phone.new_page()
        await page.goto((await offer_pairing(student, label="Phone")).url)
        await wait_for_status(page, "online")
        await wait_until_cached(page)
        await page.get_by_role("link", name="Reef").click()
        await page.get_by_label("Take a photo").wait_for()
        gateway.kill()
        await wait_for_status(page, "offline")

        await choose(page, "Take a photo", "image.jpg", red)
        await choose(page, "Take a photo", "image.jpg", camera_photo("blue"))
        await choose(page, "Add files", "graph.png", save_image(Image.new("RGBA", (300, 100)), "PNG"))
        await choose(page, "Add files", "cut.jpg", damaged)
        await expect(page.locator("#announcer")).to_contain_text("This browser cannot open this image")
        await expect(page.get_by_role("button", name="One PDF")).to_have_attribute("aria-pressed", "true")
        await expect(page.locator(".thumbnail img").first).to_have_js_property("naturalWidth", 194)

        await press_by_keyboard(page, "Move image_02.jpg up")
        await expect(page.locator("#announcer")).to_contain_text("Page 1: image_02.jpg")
        await expect(page.get_by_role("button", name="Move image_02.jpg up")).to_be_focused()
        await press_by_keyboard(page, "Rotate image.jpg")
        await expect(page.locator("#announcer")).to_contain_text("Rotated 90°")
        assert await page.evaluate("document.documentElement.scrollWidth") <= 390
        await press_by_keyboard(page, "Submit")
        await expect(page.locator("#form")).to_contain_text("photos.pdf")

        gateway.start()
        (version,) = await eventually(
            lambda: student.query(list_submission_versions, work, student.person.number, ())
        )
    stored = await open_own_submission(student, version=version)
    files = {file.name: await stored.read(file) for file in stored.files}

    assert files.keys() == {"cut.jpg", "photos.pdf"}
    assert files["cut.jpg"][1000:] == damaged[1000:]
    assert not has_position(files["cut.jpg"])
    pages = view_as_teacher(files["photos.pdf"])
    assert [corners(page) for page in pages] == [["black", "blue"], ["red", "black"], ["white", "white"]]
    assert [page.width < page.height for page in pages] == [True, False, False]
    assert b"Exif" not in files["photos.pdf"]
    photo = PdfReader(io.BytesIO(files["photos.pdf"])).pages[0].images[0].image
    assert photo is not None
    assert 0.99 < photo.width * photo.height / MAX_PIXELS < 1.01
