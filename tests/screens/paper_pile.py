"""Screenshots of importing and sorting scans. They add two assignments."""

import hashlib
from collections.abc import Sequence
from io import BytesIO

from PIL import Image, ImageDraw, ImageFont
from PySide6.QtWidgets import QAbstractButton

from lms_desktop.assessment.paper.readings import PageProblem, PageReading
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.paper.pile import load_pile
from lms_desktop.client.paper.review import PileIssueKind
from lms_desktop.client.paper.staging import PageSource, PageStager
from lms_desktop.client.session import Session
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.paper.print_runs import SPARE
from lms_desktop.views.paper.scripts_page import ScriptsPage
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from tests.support.paper.piles import add_paper_test, print_copies, read_as
from tests.support.paper.scripts import NO_CODE
from tests.views.barrier import wait_for_render
from tests.views.camera import Camera
from tests.views.school import current_page, open_session, open_window, sign_in

BLANK = PageReading(None, PageProblem.BLANK)


async def paper_pile_screens(camera: Camera, school: DemoSchool) -> None:
    omar = await open_session(school, "omar")
    course = next(row.course for row in await list_courses(omar) if "Algorithms" in row.content.title)
    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "omar")
    await _pile_without_codes(camera, school, window, course)
    await _pile_with_codes(camera, window, course)
    await window.shutdown()
    window.close()


async def _pile_without_codes(camera: Camera, school: DemoSchool, window: AppWindow, course: int) -> None:
    staff = current_page(window).session
    assignment = await add_paper_test(staff, course, "Essay in class")
    await camera.capture_page("scripts-empty", window, Route("scripts", assignment, "Essay in class"))
    pile = await load_pile(staff, course=course, assignment=assignment)
    first, *rest = (
        _draw(text) for student in pile.students.values() for text in (student.name, "(continued)")
    )
    scan = school.folder / "class.pdf"
    first.save(scan, save_all=True, append_images=rest, resolution=100)
    damaged = school.folder / "damaged.pdf"
    damaged.write_bytes(b"%PDF-1.7\n")
    page = current_page(window)
    assert isinstance(page, ScriptsPage)
    page.imports.chosen.emit((scan, damaged))
    await wait_for_render(window)
    camera.capture("scripts-imported", window)
    await _click(window, "scripts.next")
    await camera.capture_open_dialog("scripts-split", window, "split_pages")
    await _click(window, "scripts.next")
    await _click(window, "split_pages.ok")
    page.pages.picker.start_typing(next(iter(pile.students.values())).name)
    await _click(window, "scripts.assign")
    camera.capture("scripts-assign", window)


async def _pile_with_codes(camera: Camera, window: AppWindow, course: int) -> None:
    staff = current_page(window).session
    assignment = await add_paper_test(staff, course, "Unit test")
    students = list((await load_pile(staff, course=course, assignment=assignment)).students.values())
    owners = [*(student.student for student in students), SPARE]
    await print_copies(staff, course=course, assignment=assignment, students=owners)
    pages = [
        (read_as(copy, number), student.name)
        for copy, student in enumerate(students[:-2], 1)
        for number in (1, 2)
    ]
    pages[1] = (NO_CODE, students[0].name)
    pages += [pages[0], (BLANK, ""), (BLANK, ""), (read_as(len(owners), 1), students[-1].name)]
    await _stage(staff, course, assignment, pages)
    await camera.capture_page("scripts-review", window, Route("scripts", assignment, "Unit test"))
    page = current_page(window)
    assert isinstance(page, ScriptsPage)
    for kind in (PileIssueKind.REPEATED, PileIssueKind.UNKNOWN):
        page.review.table.select(page.editor.review.issues_of(kind)[0].identity)
        await wait_for_render(window)
        camera.capture(f"scripts-{kind.name.lower()}", window)
    await _click(window, "scripts.remedy.identify")
    await camera.capture_open_dialog("scripts-identify", window, "identify_page")
    await _click(window, "scripts.remedy.attach")
    await camera.capture_open_dialog("scripts-attach", window, "attach_pages")
    page.tabs.setCurrentWidget(page.pages)
    await wait_for_render(window)
    camera.capture("scripts-pages", window)


def _draw(heading: str) -> Image.Image:
    page = Image.new("L", (827, 1169), 250)
    if heading:
        pen = ImageDraw.Draw(page)
        pen.text((80, 70), heading, 40, ImageFont.load_default(24))
        for top in range(180, 1100, 50):
            pen.line((80, top, 500 + top % 7 * 40, top), 90, 3)
    return page


async def _stage(
    staff: Session, course: int, assignment: int, pages: Sequence[tuple[PageReading, str]]
) -> None:
    stager = await PageStager.start(staff, course=course, assignment=assignment)
    for index, (reading, heading) in enumerate(pages):
        _draw(heading).save(jpeg := BytesIO(), "JPEG")
        source = PageSource(hashlib.sha256(b"%d" % index).digest(), bytes(32), "scanner.pdf", index, index)
        await stager.add(source, reading, jpeg.getvalue(), jpeg.getvalue())
    await stager.finish()


async def _click(window: AppWindow, name: str) -> None:
    (control,) = (each for each in window.findChildren(QAbstractButton, name) if each.isVisible())
    control.click()
    await wait_for_render(window)
