"""A student practises on one computer and reviews on another days later, in real windows."""

import asyncio
import time
from collections.abc import Callable, Iterator
from unittest.mock import patch

import pytest
from PySide6.QtWidgets import QRadioButton

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.errors import NodeUnreachableError
from lms_desktop.client.tutor.mastery import AnswerTally
from lms_desktop.client.tutor.reviews import load_class_skills
from lms_desktop.demo.school import DemoSchool, wait_for_voters
from lms_desktop.school.deadlines import DAY
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import THREE_NODES
from tests.node.launcher import node_command
from tests.support.quizzes.practice import publish_practice, skill_question
from tests.support.templates import Templates
from tests.views.accessibility import find_accessibility_problems
from tests.views.actor import Actor
from tests.views.runner import Runner
from tests.views.school import SEED_TIMEOUT_S, open_session

OpenApp = Callable[..., Actor]


@pytest.fixture
def school(templates: Templates, run: Runner) -> Iterator[DemoSchool]:
    with templates.copy(THREE_NODES, run=lambda work: run(work, timeout_s=SEED_TIMEOUT_S)) as (school, _):
        yield school


@pytest.fixture
def quiz(school: DemoSchool, run: Runner) -> tuple[int, int]:
    """The IDs of the course and of a practice quiz on two skills."""
    omar = run(open_session(school, "omar"))
    (course,) = run(list_courses(omar))
    questions = skill_question("Half of 4?", "Fractions"), skill_question("2 cubed?", "Powers")
    return course.course, run(publish_practice(omar, course.course, *questions))


def visit(actor: Actor, route: Route) -> None:
    actor.window.shell.navigate(route)
    actor.settle()


def choose(actor: Actor, *, is_right: bool) -> None:
    right, wrong = (radio for radio in actor.page.findChildren(QRadioButton) if radio.isVisible())
    (right if is_right else wrong).click()


def answer(actor: Actor, question: str, *, is_right: bool) -> None:
    actor.wait_for_text(question)
    choose(actor, is_right=is_right)
    actor.press("practice.check")
    actor.press("practice.next")


async def restart_later(school: DemoSchool, ahead_ms: int) -> None:
    for node in school.nodes:
        node.stop()
        node.command = node_command(ahead_ms=ahead_ms)
    await asyncio.gather(*(node.restart() for node in school.nodes))
    await wait_for_voters(school.nodes)


def test_a_missed_skill_is_due_on_another_computer_days_later(
    school: DemoSchool, quiz: tuple[int, int], open_app: OpenApp, run: Runner, monkeypatch: pytest.MonkeyPatch
) -> None:
    course, assignment = quiz
    mia = open_app("A").sign_in("mia")
    visit(mia, Route("practice", course, "Testing", assignment))
    mia.wait_for_text("can see which practice quiz questions you got right")
    answer(mia, "Half of 4?", is_right=False)
    mia.press("practice.skip")
    answer(mia, "Half of 4?", is_right=True)
    mia.wait_for_text("Next review:")
    visit(mia, Route("student"))
    assert "Due for review" not in mia.visible_text()
    mia.close()

    real_time_ns = time.time_ns
    monkeypatch.setattr(time, "time_ns", lambda: real_time_ns() + 3 * DAY * 1_000_000)
    monkeypatch.setattr(time, "time", lambda: time.time_ns() / 1e9)
    run(restart_later(school, 3 * DAY), timeout_s=SEED_TIMEOUT_S)
    mia = open_app("B").sign_in("mia")
    mia.wait_for_text("Due for review")
    assert find_accessibility_problems(mia.window) == []
    mia.press(f"dashboard.review.{course}")
    assert [question.skills for question in mia.page.round.queue] == [("Fractions",)]
    answer(mia, "Half of 4?", is_right=True)
    mia.wait_for_text("Right the first time: 1 of 2")
    assert find_accessibility_problems(mia.window) == []
    visit(mia, Route("student"))
    assert "Due for review" not in mia.visible_text()

    omar = open_app("C").sign_in("omar")
    visit(omar, Route("tutor", course))
    tab = omar.page.skills
    omar.page.tabs.setCurrentWidget(tab)
    omar.wait_until(lambda: [row.checked for row in tab.skills.rows.rows] == [AnswerTally(1, 2)])
    ((student, state),) = tab.students.rows.rows
    assert (student.username, state.skill, state.is_recalled) == ("mia", "Fractions", True)
    assert find_accessibility_problems(omar.window) == []


def test_a_failed_save_is_reported_and_retried_and_practice_goes_on(
    school: DemoSchool, quiz: tuple[int, int], open_app: OpenApp, run: Runner
) -> None:
    course, assignment = quiz
    route = Route("practice", course, "Testing", assignment)
    mia = open_app("A").sign_in("mia")
    with patch.object(mia.window.session, "enqueue", side_effect=NodeUnreachableError("No reply")):
        visit(mia, route)
        answer(mia, "Half of 4?", is_right=True)
        visit(mia, Route("grades"))
        mia.wait_for_text("No reply")
        visit(mia, route)
        answer(mia, "2 cubed?", is_right=True)
        mia.wait_for_text("Practice complete")
        visit(mia, Route("grades"))
    visit(mia, Route("student"))
    assert len(run(load_class_skills(mia.run(open_session(school, "omar")), course)).skills) == 2
