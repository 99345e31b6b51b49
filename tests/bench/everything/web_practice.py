"""Times practice on the web page, with a formula and a picture in each question."""

import asyncio
import statistics
from collections.abc import AsyncIterator

from playwright.async_api import Locator, Page

from lms_desktop.assessment.items import QuizItem, item_image
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.client.session import Session
from tests.bench.web.gateway_visit import _cpu_seconds, _cpu_since, _wait_until_idle
from tests.support.files.images import png
from tests.support.quizzes.practice import publish_practice

TIMED_QUESTIONS = 8
SETTLE_S = 0.3


def _question(number: int) -> QuizItem:
    """Return a question that is answered by choosing if `number` is even, and otherwise by typing."""
    picture = item_image(png(), ".png")
    text = f"Expand $(x + {number})^2$. ![A square]({picture.name})"
    right = WeightedAnswer(_expansion(number), FULL_CREDIT)
    options = WeightedAnswer(f"${right.text}$", FULL_CREDIT), *(WeightedAnswer(f"${n}x$") for n in range(3))
    body = Algebraic((right,), "x", "expanded") if number % 2 else SingleChoice(options, False)
    feedback = "Use $(a + b)^2 = a^2 + 2ab + b^2$."
    return QuizItem(text, body, feedback=feedback, images=(picture,), skills=(f"Skill {number % 10}",))


def _expansion(number: int) -> str:
    return f"x^2 + {2 * number}x + {number**2}"


async def time_practice(
    page: Page, teacher: Session, course: int, size: int
) -> AsyncIterator[tuple[str, float]]:
    """Yield Chromium's CPU seconds for opening a set, and the means for Check answer and for Next."""
    quiz = await publish_practice(teacher, course, *map(_question, range(size)))
    check = page.get_by_role("button", name="Check answer")
    await _wait_until_idle()
    before = _cpu_seconds()
    await page.evaluate("(route) => (location.hash = route)", f"#/practice-quiz/{course}/{quiz}")
    await page.locator(".asked").wait_for()
    await _wait_until_idle()
    yield "open", _cpu_since(before)
    checks = []
    steps = []
    for number in range(TIMED_QUESTIONS):
        if number % 2:
            await page.get_by_label("Your answer").fill(_expansion(number))
        else:
            await page.get_by_role("radio").first.tap()
        checks.append(await _time_tap(page, check))
        await page.get_by_text("Correct: 1 / 1").first.wait_for()
        steps.append(await _time_tap(page, page.get_by_role("button", name="Next", exact=True)))
    yield "check", statistics.mean(checks)
    yield "next", statistics.mean(steps)


async def _time_tap(page: Page, button: Locator) -> float:
    """Tap by position, because Playwright's search for an element takes the page's CPU time too."""
    await button.scroll_into_view_if_needed()
    box = await button.bounding_box()
    assert box is not None
    await _wait_until_idle()
    before = _cpu_seconds()
    await page.touchscreen.tap(box["x"] + box["width"] / 2, box["y"] + box["height"] / 2)
    await asyncio.sleep(SETTLE_S)
    await _wait_until_idle()
    return _cpu_since(before)
