"""The lesson's bar in Chromium: on a bad connection, on a narrow screen, and beside a school computer."""

import contextlib
import re
from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from playwright.async_api import Locator, Page, expect

from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.questions import choice_question, number_question
from tests.e2e.lab import Classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.courses.lessons import answer_poll, count_poll, open_poll, start_round
from tests.web.chromium import open_phone, wait_for_status
from tests.web.slow_line import Line, open_line

pytestmark = pytest.mark.slow


@dataclass
class PhoneInLesson:
    page: Page
    line: Line

    @property
    def bar(self) -> Locator:
        return self.page.get_by_role("region", name="Lesson")

    @property
    def verdict(self) -> Locator:
        return self.bar.locator(".verdict")

    def button(self, name: str) -> Locator:
        return self.bar.get_by_role("button", name=name)


@contextlib.asynccontextmanager
async def join_lesson(
    classroom: Classroom, gateway: GatewayProcess, folder: Path
) -> AsyncIterator[PhoneInLesson]:
    """Open the first student's page on a screen of 320 by 568 pixels."""
    viewport = {"width": 320, "height": 568}
    async with open_line(gateway.port) as line, open_phone(folder / "profile", viewport=viewport) as browser:
        await enable_gateway(classroom.admin, line.url)
        page = await browser.new_page()
        await page.goto((await offer_pairing(classroom.students[0], label="Phone")).url)
        await wait_for_status(page, "online")
        yield PhoneInLesson(page, line)


@async_test
async def test_the_bar_gives_the_verdict_countdown_and_total_of_the_answer_that_counted(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    teacher = classroom.instructor
    student = classroom.students[0]
    async with join_lesson(classroom, gateway, tmp_path) as phone:
        player = await start_round(teacher, classroom.course, 2, seconds=120)
        await expect(phone.bar).to_contain_text("Question 1 of 2")
        timer = phone.bar.get_by_role("timer")
        await expect(timer).to_have_text(re.compile(r"\d+ seconds left"))
        await expect(timer).not_to_have_text(await timer.inner_text())
        await phone.button("Yes").tap()
        await expect(phone.verdict).to_contain_text("Answer sent")
        poll = await answer_poll(student, 0)  # on a school computer
        await teaching.reveal(teacher, poll)
        await expect(phone.verdict).to_have_text("Not quite. Correct answer: B")
        await expect(phone.button("No")).to_have_attribute("aria-pressed", "true")
        await expect(phone.bar).to_contain_text("Your total: 0 of 1")
        await expect(timer).to_have_count(0)

        await player.go_on(poll)
        await expect(phone.bar).to_contain_text("Question 2?")
        await phone.button("Yes").tap()
        await expect(phone.verdict).to_contain_text("Answer sent")
        await teaching.reveal(teacher, await open_poll(student))
        await expect(phone.verdict).to_have_text("Correct")
        (last,) = await teaching.load_recent_polls(teacher, classroom.course, 1)
        await player.go_on(last)
        await expect(phone.verdict).to_have_text("Your total: 1 of 2")
        await expect(phone.bar).not_to_contain_text("Question 2?")
        await phone.button("Hide").tap()
        await expect(phone.bar).to_have_count(0)


@async_test
async def test_only_what_was_sent_is_called_sent_and_a_long_question_leaves_that_in_view(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    teacher = classroom.instructor
    async with join_lesson(classroom, gateway, tmp_path) as phone:
        text = "A train leaves the station at noon, and stops nowhere. " * 9 + "x" * 60
        await teaching.ask(teacher, classroom.course, number_question(text, "12"))
        field = phone.bar.get_by_label("Type a number")
        await field.fill("abc")
        await field.press("Enter")
        await expect(phone.page.get_by_role("alert")).to_contain_text("not a number")
        await expect(phone.verdict).not_to_contain_text("Answer sent")
        await field.fill("12")
        await field.press("Enter")
        await expect(phone.verdict).to_contain_text("Answer sent")
        await phone.bar.get_by_text("A train").evaluate("(node) => node.scrollIntoView()")
        await expect(phone.verdict).to_be_in_viewport(ratio=1)
        await field.press_sequentially("3")
        await expect(phone.verdict).to_have_text("Your change is not sent yet")
        poll = await open_poll(classroom.students[0])
        assert (await count_poll(teacher, poll)).result.totals.correct == 1


@async_test
async def test_a_tap_shows_at_once_and_typed_text_outlasts_the_connection(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    teacher = classroom.instructor
    student = classroom.students[0]
    async with join_lesson(classroom, gateway, tmp_path) as phone:
        await teaching.ask(teacher, classroom.course, choice_question("Which?", ("Heap", "Merge"), 1))
        await expect(phone.bar).to_contain_text("Which?")
        phone.line.is_flowing.clear()
        for option in ("Heap", "Merge"):
            await phone.button(option).tap()
            await expect(phone.button(option)).to_have_attribute("aria-pressed", "true")
        await expect(phone.verdict).to_have_text("Sending ...")
        phone.line.is_flowing.set()
        await expect(phone.verdict).to_contain_text("Answer sent")
        assert (await count_poll(teacher, await open_poll(student))).result.totals.options == (0, 1)

        await teaching.ask(teacher, classroom.course, number_question("Half of 24?", "12"))
        field = phone.bar.get_by_label("Type a number")
        await field.fill("1")
        phone.line.cut()
        await wait_for_status(phone.page, "offline")
        await field.press_sequentially("2")
        await expect(field).to_have_value("12")
        await phone.button("Send").tap()
        await expect(phone.verdict).to_have_text("Not sent yet. Still trying.")
        phone.line.is_cut = False
        await expect(phone.verdict).to_contain_text("Answer sent")
        assert (await count_poll(teacher, await open_poll(student))).result.totals.correct == 1
