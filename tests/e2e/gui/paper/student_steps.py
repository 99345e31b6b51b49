"""Students read their returned scripts, and contest an answer."""

import re

from playwright.async_api import expect

from lms_desktop.views.widgets.growing_list import GrowingList
from tests.e2e.gui.paper.grading_steps import ANNOTATIONS
from tests.e2e.gui.paper.questions import ESSAY, TOTAL
from tests.e2e.gui.paper.story import COURSE, TITLE, PaperStory
from tests.e2e.gui.paper.students import answers_of, essay_of, total_of
from tests.e2e.gui.term.tasks import MIA, YUSUF
from tests.web.chromium import see, tap

REQUESTS = {MIA: "I meant the tilt.", YUSUF: "Please read my answer again."}


def _grade(story: PaperStory, name: str) -> str:
    return f"{total_of(story.sheets, name) / 100:g} of {TOTAL}"


def _check_readings(story: PaperStory, name: str, screen: str) -> None:
    """Check that a screen lists the letters that a student marked, in the order of their copy."""
    shown = re.findall(r"Read as: ([A-D](?:, [A-D])*|no answer)", screen)
    answers = answers_of(story.sheets, name).values()
    assert shown == [", ".join(answer.letters) or "no answer" for answer in answers], screen


async def read_script_at_school(story: PaperStory) -> None:
    """Mia sees her grade, her annotated script and what was read, and requests a regrade."""
    mia = await story.sit_down("mia")
    await mia.wait_for_text(_grade(story, MIA))
    await story.photograph("returned", mia)
    await mia.click("script.view")
    assert mia.page.script.file.reader.pages == 2
    assert [pin.text for pin in mia.page.script.annotated.annotations] == [ANNOTATIONS[MIA]]
    await story.photograph("own-script", mia)
    await mia.open_item(COURSE, TITLE)
    await mia.click("script.answers")
    await story.photograph("own-answers", mia)
    bar = mia.page.findChild(GrowingList).verticalScrollBar()
    while bar.value() < bar.maximum():  # Questions are built as they come into view.
        bar.setValue(bar.maximum())
        await mia.settle()
    _check_readings(story, MIA, mia.texts())
    number, _essay = essay_of(story.sheets, MIA)
    await mia.click(f"quiz_review.regrade.{number}")
    await mia.fill("regrade_request.text", REQUESTS[MIA])
    await story.photograph("regrade-request", mia)
    await mia.confirm("regrade_request")


async def read_script_on_the_phone(story: PaperStory) -> None:
    """Yusuf does the same on the web page."""
    page = await story.pick_up_phone()
    await tap(page, "Your script was returned")
    await see(page, _grade(story, YUSUF))
    await story.photograph("returned", page)
    await tap(page, "View script")
    await expect(page.locator(".sheet image")).to_have_count(2)
    await see(page, ANNOTATIONS[YUSUF])
    await story.photograph("own-script", page)
    await tap(page, "Back")
    await tap(page, "Review answers")
    await see(page, "Read as: ")
    _check_readings(story, YUSUF, await page.locator("#screen").inner_text())
    await story.photograph("own-answers", page)
    await page.locator(".card", has_text=ESSAY.text).get_by_role("link", name="Request a regrade").click()
    await page.get_by_label("Reason").fill(REQUESTS[YUSUF])
    await story.photograph("regrade-request", page)
    await tap(page, "Send")
    await see(page, f"Waiting{REQUESTS[YUSUF]}")


async def receive_regrade_requests(story: PaperStory) -> None:
    """The teacher finds each request beside its script, with the question's number on that copy."""
    omar = await story.sit_down("omar")
    await omar.open_item(COURSE, TITLE)
    await omar.click("coursework.grade")
    for name, reason in REQUESTS.items():
        await omar.select_row(omar.page.list, name)
        number, _essay = essay_of(story.sheets, name)
        await omar.wait_for_text(f"Question {number} ({ESSAY.text}): {reason}")
    await story.photograph("regrade-requests", omar)


STEPS = (read_script_at_school, read_script_on_the_phone, receive_regrade_requests)
