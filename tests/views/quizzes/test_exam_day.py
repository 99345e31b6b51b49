"""An exam for twelve students on five nodes, from writing the questions to releasing the grades.

The leader is killed, then a student's computer, then a third node, which leaves no quorum for a minute.
"""

import asyncio
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.assessment.prompts import ItemPrompt, Response
from lms_desktop.client.courses.course import create_course, enrol
from lms_desktop.client.grading.grade_revisions import load_grade_history
from lms_desktop.client.people.people import NewPerson, add_person
from lms_desktop.client.quizzes.attempt import QuizAttempt, start_attempt
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.quizzes.review import load_own_review
from lms_desktop.client.session import Session
from lms_desktop.demo.cluster import find_leader
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import DemoSchool
from lms_desktop.protocol.local import CatchUp
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.courses.courses import Course
from lms_desktop.views.coursework.tabs import Tab
from lms_desktop.views.quizzes.monitor.students import MonitorRow
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor
from tests.views.coursework.pages import open_new, switch_to
from tests.views.runner import Runner
from tests.views.school import SEED_TIMEOUT_S, add_nodes, open_session

OUTAGE_S = 60
QUESTIONS = 25
ESSAY = "Explain how you double a number."


@pytest.fixture
def school(run: Runner, tmp_path: Path) -> Iterator[DemoSchool]:
    """Five voters, without courses."""
    with closing(DemoSchool(tmp_path / "school", ("A",))) as school:
        run(school.add_people(run(school.create())))
        run(add_nodes(school, ("B", "C", "D", "E")))
        yield school


def confirm(actor: Actor, dialog: str) -> None:
    actor.press(f"{dialog}.ok")
    actor.wait_until_closed(dialog)


def write_exam(omar: Actor, course: int, gift: Path) -> int:
    """Write five questions, import twenty and publish them, one point each."""
    omar.window.shell.navigate(Route("item_bank", course))
    omar.settle()
    for number in range(5):
        omar.choose_menu_item("bank.new", "bank.new.short_answer" if number else "bank.new.essay")
        omar.type("item_dialog.text", f"Double {number}" if number else ESSAY)
        if number:
            omar.type("item_dialog.answers.1.text", str(2 * number))
        confirm(omar, "item_dialog")
    gift.write_text("\n\n".join(f"Double {number} {{#{2 * number}}}" for number in range(5, QUESTIONS)))
    omar.press("bank.import")
    omar.choose_file(gift)
    confirm(omar, "question_import")
    open_new(omar, course, "quiz")
    omar.type("coursework.title", "Final exam")
    switch_to(omar, Tab.QUESTIONS)
    omar.press("coursework.pick")
    omar.find("question_picker.questions").selectAll()
    confirm(omar, "question_picker")
    editor = omar.page.editor
    editor.settings.minutes.setValue(45)
    for flag in ("exam_mode", "shuffle_questions"):
        editor.settings.flags[flag].click()
    omar.press("coursework.ok")
    (row,) = omar.run(omar.window.session.query(list_assignments, course))
    return row.assignment


async def enrol_class(school: DemoSchool, omar: Session, nodes: list[DemoNode]) -> tuple[int, list[Session]]:
    ines, students = await open_session(school, "ines"), []
    for index in range(12):
        invitation = await add_person(ines, person=NewPerson(f"student{index}", f"Student {index:02}"))
        students.append(await school.first_sign_in(nodes[index % len(nodes)], invitation))
    course = (await create_course(omar, Course("Arithmetic", "AR-1", ""))).record_id
    await enrol(omar, course=course, students=tuple(student.person.number for student in students))
    return course, students


class ExamRoom:
    """Answers for each student, and records each acknowledged answer with the points that it deserves."""

    def __init__(self, run: Runner) -> None:
        self._run = run
        self.windows: dict[int, Actor] = {}
        self.clients: dict[int, QuizAttempt] = {}
        self.acknowledged: dict[int, dict[int, tuple[str, int]]] = defaultdict(dict)

    def answer(self, positions: range) -> None:
        attempts = self.clients | {index: actor.page.view.attempt for index, actor in self.windows.items()}
        for position in positions:
            for index, attempt in attempts.items():
                prompt = attempt.prompts[position]
                text, _points = self.acknowledged[index][prompt.item] = self._choose(index, prompt)
                if index in self.windows:
                    self.windows[index].press(f"attempt.question.{position}", settle=False)
                    self.windows[index].type(f"item.{prompt.item}.answer", text)
                else:
                    attempt.answer(Response(prompt.item, (text,)))
        self._run.until(
            lambda: all(attempt.is_saved and attempt.ack.durable for attempt in attempts.values())
        )

    @staticmethod
    def _choose(index: int, prompt: ItemPrompt) -> tuple[str, int]:
        if prompt.kind == "essay":
            return f"Add it to itself, says {index}", 50
        number = int(prompt.text.split()[1])
        return (str(2 * number), 100) if number > index else ("1", 0)


def monitor_row(omar: Actor, index: int) -> MonitorRow:
    return list(omar.page.results.students.rows.values())[index]


def grade_and_release(omar: Actor, students: list[Session]) -> None:
    omar.press("coursework.grade")
    for student in students:
        omar.page.list.select(student.person.number)
        omar.settle()
        omar.page.quiz.focus_score()
        omar.type(omar.window.focusWidget().objectName(), "0.5")
    omar.press("grading.release")
    omar.wait_for_text("12 will be released now.")
    confirm(omar, "release")


async def released_answers(student: Session, assignment: int) -> dict[int, tuple[str, int]]:
    await student.link.call(CatchUp())
    review = await load_own_review(student, await load_quiz(student, assignment))
    (grade,) = await load_grade_history(student, assignment=assignment, student=student.person.number)
    assert grade.value.points == sum(scored.points for scored in review.responses)
    return {scored.prompt.item: (scored.response.value(), scored.points) for scored in review.responses}


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_every_acknowledged_answer_is_scored_and_released(
    school: DemoSchool, run: Runner, open_app: Callable[..., Actor], tmp_path: Path
) -> None:
    leader = run(find_leader(school.nodes))
    front, back, doomed, spare = (node for node in school.nodes if node is not leader)
    omar, room = open_app(front.name).sign_in("omar"), ExamRoom(run)
    course, students = run(enrol_class(school, omar.window.session, [front, back]), timeout_s=SEED_TIMEOUT_S)
    exam = write_exam(omar, course, tmp_path / "doubling.gift")
    omar.window.shell.navigate(Route("coursework", exam))
    omar.press("monitor.start")
    confirm(omar, "start_exam")
    for index, node in enumerate((doomed, front, back)):
        run(node.link.call(CatchUp()))
        room.windows[index] = actor = open_app(node.name).sign_in(f"student{index}")
        actor.window.shell.navigate(Route("assignment", exam))
        actor.press("quiz.start")
    room.clients = {index: run(start_attempt(students[index], exam)) for index in range(3, 12)}
    autosaving = {index: asyncio.ensure_future(attempt.run()) for index, attempt in room.clients.items()}
    room.answer(range(5))

    if (successor := run(find_leader(school.nodes))) is not leader:  # A busy computer causes elections.
        run(school.kill(successor))
        run(school.restart(successor))
    run(school.kill(leader))
    room.answer(range(5, 10))
    run(find_leader(school.nodes))

    run(school.kill(doomed))
    stranded = room.windows.pop(0)  # without its node, this window can save nothing more
    stranded.window.hide()
    run(school.kill(spare))
    omar.wait_for_text("Students who have started can continue")
    outage_ends = time.monotonic() + OUTAGE_S
    omar.wait_until(lambda: monitor_row(omar, 0).status[0] == "No contact")
    room.windows[0] = open_app(back.name).sign_in("student0")
    assert room.windows[0].page.view.attempt.answered_count == 10
    room.answer(range(10, QUESTIONS))
    run(room.clients[10].submit())  # waits in the outbox
    autosaving[11].cancel()  # this app never comes back
    run(asyncio.sleep(outage_ends - time.monotonic()), timeout_s=None)
    assert not run(front.status()).quorum

    run(asyncio.gather(*map(school.restart, (leader, doomed, spare))))
    run(find_leader(school.nodes))
    omar.press("monitor.give_back")
    omar.wait_until(lambda: monitor_row(omar, 0).live.row.refunded_minutes)
    assert monitor_row(omar, 0).computer == back.name
    omar.wait_for_text("1 of 12 submitted")  # the queued submission, which would otherwise be collected
    omar.press("monitor.end")
    confirm(omar, "end_exam")
    omar.wait_for_text("12 of 12 submitted")
    omar.settle()
    assert [monitor_row(omar, index).status[0] for index in range(12)] == ["Submitted"] * 11 + ["Collected"]
    for actor in (stranded, *room.windows.values()):
        actor.close()
    grade_and_release(omar, students)
    assert {
        index: run(released_answers(student, exam)) for index, student in enumerate(students)
    } == room.acknowledged
