"""Practice in a real browser, on the narrowest phone."""

from pathlib import Path

from msgspec.structs import replace
from playwright.async_api import Page, expect

from lms_desktop.assessment.items import BODY_TYPES, item_image
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.tutor.first_tries import load_first_tries
from lms_desktop.client.tutor.mastery import AnswerTally
from lms_desktop.client.tutor.practice_results import load_own_history
from lms_desktop.client.tutor.reviews import describe_skill, load_own_skills
from lms_desktop.web.screens.practice import LIBRARY
from tests.e2e.lab import Classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.quizzes.practice import publish_practice
from tests.support.quizzes.quiz_items import GUIDED, ITEMS
from tests.web.chromium import has_library, open_phone, see, wait_for_status

WIDTH = 320
DRAWING = item_image(
    b'<svg xmlns="http://www.w3.org/2000/svg" width="900" height="200">'
    b'<circle cx="100" cy="100" r="90" fill="orange"/><circle cx="600" cy="100" r="30"/></svg>',
    ".svg",
)


async def press(page: Page, name: str) -> None:
    assert await page.evaluate("document.documentElement.scrollWidth") <= WIDTH, "no sideways scrolling"
    await page.get_by_role("button", name=name, exact=True).last.tap()


async def check(page: Page, verdict: str) -> None:
    await press(page, "Check answer")
    await see(page, verdict)
    await expect(page.get_by_role("button", name="Next", exact=True)).to_be_in_viewport()
    await press(page, "Next")


async def choose(page: Page, options: dict[str, str]) -> None:
    for name, option in options.items():
        await page.get_by_role("combobox", name=name).select_option(label=option)


async def wait_until_stored(page: Page) -> None:
    """Wait for the taps so far. Drawing the round again takes its turn after them."""
    script = """async () => {
        const { call } = await import("./runtime.js");
        await call("practice_round.body", { round_route: location.hash.slice(2) });
    }"""
    await page.evaluate(script)


async def answer_online(page: Page) -> None:
    await expect(page.get_by_role("img", name="Orbit")).to_have_js_property("naturalWidth", 900)
    await page.get_by_role("radio", name="Mercury").tap()
    await check(page, "Correct: 2 / 2")
    await page.get_by_role("radio", name="True").tap()
    await check(page, "Correct answer: False")
    await see(page, "half of 3 m")
    await page.get_by_label("Your answer").fill("150 cm")
    await see(page, "Read as 150, unit cm")
    await check(page, "Correct: 2 / 2")
    await see(page, "Portugal")
    await page.get_by_label("Your answer").fill("Lisbon")
    await check(page, "Correct: 2 / 2")
    await page.get_by_label("Blank 1").fill("100")
    await page.get_by_label("Blank 2").fill("ice")
    await choose(page, {"Blank 3": "gas"})
    await check(page, "Correct: 2 / 2")
    await see(page, "You missed this one earlier.")
    await page.get_by_role("radio", name="False").tap()
    await check(page, "Correct: 2 / 2")
    for animal, is_ticked in (("owl", True), ("bat", True), ("owl", False)):
        box = page.get_by_role("checkbox", name=animal)
        await box.tap()
        await expect(box).to_be_checked(checked=is_ticked)  # The click can come after `tap` has returned.
    await wait_until_stored(page)


async def answer_offline(page: Page) -> None:
    await expect(page.get_by_role("checkbox", name="bat")).to_be_checked()
    assert not await page.get_by_role("checkbox", name="owl").is_checked()
    await page.get_by_role("checkbox", name="whale").tap()
    await check(page, "Correct: 2 / 2")
    await choose(page, {"France": "Paris", "Norway": "Oslo"})
    await check(page, "Correct: 2 / 2")
    await choose(page, {"whale": "Mammal", "bat": "Mammal", "owl": "Bird", "cod": "None of these"})
    await check(page, "Correct: 2 / 2")
    await see(page, "Factorise")
    await page.get_by_label("Your answer").fill("(x+2)(x+1)")
    await check(page, "Correct: 2 / 2")
    await see(page, "seasons")
    await page.get_by_label("Your answer").fill("The axis is tilted.")
    await press(page, "Check answer")
    await press(page, "I got it right")

    await see(page, "Check your answers.")
    await expect(page.locator("math")).to_be_visible()
    await page.get_by_label("Your answer").fill("10")
    await page.keyboard.press("Enter")
    await expect(page.get_by_role("img", name="Scales")).to_have_js_property("naturalWidth", 1)
    await press(page, "Next hint")
    await see(page, "Answer it to go on.")
    await page.get_by_label("Your answer").last.fill("14")
    await press(page, "Check")
    await press(page, "Next hint")
    await see(page, "what comes next?")
    await page.get_by_label("Your answer").first.fill("7")
    await check(page, "You needed hints")
    await see(page, "You missed this one earlier.")
    await page.get_by_label("Your answer").fill("7")
    await check(page, "Correct: 1 / 1")


@async_test
async def test_every_type_is_answered_half_of_them_offline_and_the_school_agrees(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    staff = classroom.instructor
    student = classroom.students[0]
    online = ("single_choice", "true_false", "numeric", "short_answer", "blanks")
    offline = ("multiple_choice", "matching", "categorisation", "algebraic", "essay")
    unasked = ("file_upload", "text_only")
    assert {*online, *offline, *unasked} == BODY_TYPES.keys()
    first, *items = (replace(ITEMS[kind], skills=(kind,)) for kind in (*online, *offline, *unasked))
    first = replace(first, text=f"{first.text} ![Orbit]({DRAWING.name})", images=(DRAWING,))
    quiz = await publish_practice(staff, classroom.course, first, *items, GUIDED)
    await enable_gateway(classroom.admin, gateway.url)
    async with open_phone(tmp_path / "profile", viewport={"width": WIDTH, "height": 568}) as phone:
        page = await phone.new_page()
        await page.goto((await offer_pairing(student, label="Phone")).url)
        await page.get_by_test_id("due").wait_for()
        await page.goto(f"{gateway.url}/#/course/{classroom.course}")
        await page.get_by_role("link", name="Warm-up").tap()
        assert not await has_library(page, LIBRARY)
        await page.get_by_role("link", name="Start practice").tap()
        await answer_online(page)
        await eventually(lambda: has_library(page, LIBRARY))

        gateway.kill()
        await page.goto(f"{gateway.url}/")
        await page.reload()
        await wait_for_status(page, "offline")
        await page.get_by_role("link", name="Warm-up 6 questions left").tap()
        await answer_offline(page)
        await see(page, "Right the first time: 9 of 11")
        await see(page, "saved on this device")

        gateway.start()
        await page.evaluate("dispatchEvent(new Event('online'))")
        await see(page, "The school has your results.")
        await page.get_by_role("link", name="Your skills").tap()
        skills = (await load_own_skills(student, classroom.course)).skills
        assert len(skills) == 12
        for state in skills:
            await see(page, "".join((state.skill, *describe_skill(state))))

    results = (await load_own_history(student, classroom.course)).results
    assert len(results) == 12
    assert sorted(each.skill for each in results if not each.is_correct) == [*GUIDED.skills, "true_false"]
    report = await load_first_tries(staff, await QuizScorer(staff, quiz).load())
    assert report.tally(student.person.number) == AnswerTally(8, 10)
