"""Grading, annotating and releasing scripts on the grading page."""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from lms_desktop.client.grading.regrade_requests import allow_regrade_requests, load_regrades, request_regrade
from lms_desktop.client.paper.scripts import load_script, set_absent
from lms_desktop.school.paper.scripts import ScriptPage
from lms_desktop.views.annotations.script_view import ScriptView
from lms_desktop.views.grading.grading_status import grading_badge
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import DAY_MS, Classroom, new_assignment
from tests.support.files.pdf_text import page_texts
from tests.support.paper.quiz_scripts import publish_on_paper, scan_script
from tests.support.paper.script_grading import annotate, grade, put_on_paper, readable_comments, release_all
from tests.support.paper.scripts import give_script, page_jpeg
from tests.support.polling import eventually
from tests.support.quizzes.quiz_items import sample_quiz
from tests.views.accessibility import find_accessibility_problems
from tests.views.actor import Actor
from tests.views.annotating import comment, drag
from tests.views.grading_page import GradingScenario
from tests.views.grading_page import intervals as intervals
from tests.views.grading_page import scenario as scenario
from tests.views.grading_page import school as school


@dataclass
class PaperGrader:
    """An instructor on the grading page. Mia has two pages, Yusuf has no script and Zofia was absent."""

    actor: Actor
    room: Classroom
    pages: tuple[ScriptPage, ...] = ()

    @property
    def mia(self) -> int:
        return self.room.students[0].person.number

    def change_script(self, *pages: ScriptPage | bytes) -> None:
        room = self.room
        saving = give_script(
            room.instructor, course=room.course, assignment=room.assignment, student=self.mia, pages=pages
        )
        self.pages = self.actor.run(saving).pages
        self.actor.settle()

    def badges(self) -> list[str]:
        return [grading_badge(row)[0] for row in self.actor.page.list.rows.rows]

    def student_pages(self) -> list[int]:
        room = self.room
        loading = load_script(
            room.students[0], course=room.course, assignment=room.assignment, student=self.mia
        )
        return [page.id for page in self.actor.run(loading).content.pages]


@pytest.fixture
def paper(open_app, scenario: GradingScenario, intervals) -> Iterator[PaperGrader]:
    actor = open_app("A", intervals).sign_in("omar")
    actor.window.resize(1366, 768)
    room = scenario.classroom
    room.assignment = actor.run(new_assignment(room))
    actor.run(put_on_paper(room.instructor, room.assignment))
    zofia = room.students[2].person.number
    actor.run(
        set_absent(
            room.instructor, course=room.course, assignment=room.assignment, student=zofia, is_absent=True
        )
    )
    paper = PaperGrader(actor, room)
    paper.change_script()
    actor.window.shell.navigate(Route("grading", room.assignment))
    actor.settle()
    yield paper
    actor.settle()
    assert not [message.text for message in actor.window.messages.history if message.tone == "danger"]


def test_annotations_follow_their_page_and_reach_the_student_with_the_grade(
    paper: PaperGrader, open_app, tmp_path: Path
) -> None:
    actor = paper.actor
    room = paper.room
    assert paper.badges() == ["To grade", "No script", "Absent"]
    actor.wait_for_text("1 of 3 scanned  ·  1 to grade")
    actor.press_keys("N")
    drag(actor, (100, 50))
    comment(actor, "Check the units")
    (pin,) = actor.page.annotated.annotations
    assert find_accessibility_problems(actor.window) == []

    first, second = paper.pages
    paper.change_script(second, replace(first, quarter_turns=1))
    (turned,) = actor.page.annotated.annotations
    ((x, y),) = pin.points
    assert (turned.page, turned.points) == (1, ((8420 - y, x),))
    actor.choose_menu_item("grading.file.more", "grading.file.export")
    actor.choose_file(tmp_path / "out.pdf")
    actor.wait_for_text("Saved a copy")
    assert "Check the units" in page_texts((tmp_path / "out.pdf").read_bytes())[1]

    actor.type("grading.points", "15")
    actor.press_keys("Ctrl+Return")
    actor.wait_for_text("No script yet.")
    assert not actor.page.file.has_file
    actor.press("grading.release")
    actor.dialog("release").submit_button.click()
    actor.wait_until_closed("release")
    actor.settle()
    assert paper.badges() == ["15", "No script", "Absent"]

    student = open_app("A").sign_in("mia")
    view = ScriptView(student.page, "script")
    loading = load_script(
        student.page.session, course=room.course, assignment=room.assignment, student=paper.mia
    )
    student.run(view.show_script(student.run(loading), "Test"))
    assert view.annotated.annotations == [turned]
    view.clear()


def test_a_changed_script_needs_a_decision_before_and_after_release(paper: PaperGrader) -> None:
    actor = paper.actor
    room = paper.room
    first, second = paper.pages
    actor.run(annotate(room.instructor, room.assignment, paper.mia, second.id, "Wrong sign"))
    actor.run(grade(room.instructor, room.assignment, paper.mia, 1200))
    paper.change_script(first)
    assert paper.badges()[0] == "Script changed"
    actor.wait_for_text("Script changed since it was graded")
    actor.press("grading.release")
    assert not actor.dialog("release").submit_button.isEnabled()
    actor.dialog("release").reject()
    actor.press("annotations.view_strays")
    assert "Wrong sign" in actor.visible_text(actor.dialog("strays"))
    actor.dialog("strays").submit_button.click()
    actor.wait_until(lambda: not actor.page.annotator.strays.isVisible())
    actor.press("grading.keep_for_script")
    actor.wait_until(lambda: paper.badges()[0] == "Draft: 12")

    actor.run(release_all(room.instructor, room.assignment))
    paper.change_script(first, page_jpeg(9))
    actor.wait_for_text("Script changed since it was released")
    actor.wait_for_text("1 to grade")
    assert paper.student_pages() == [first.id]
    actor.press("grading.correct")
    assert "also gets the changed script" in actor.visible_text(actor.dialog("correction"))
    actor.dialog("correction").submit_button.click()
    actor.wait_until_closed("correction")
    actor.wait_until(lambda: paper.badges()[0] == "12")
    assert paper.student_pages() == [page.id for page in paper.pages]


def test_a_regrade_request_is_answered_and_hidden_names_are_qualified(paper: PaperGrader) -> None:
    actor = paper.actor
    room = paper.room
    scope = {"course": room.course, "assignment": room.assignment}
    actor.run(grade(room.instructor, room.assignment, paper.mia, 1200))
    actor.run(release_all(room.instructor, room.assignment))
    until = actor.run(room.instructor.now_ms()) + DAY_MS
    actor.run(allow_regrade_requests(room.instructor, assignment=room.assignment, until=until))
    actor.run(request_regrade(room.students[0], **scope, text="See the back"))
    actor.wait_for_text("See the back")
    actor.type("grading.points", "14")
    actor.press("grading.reply")
    actor.type("regrade_reply.text", "You are right")
    actor.dialog("regrade_reply").submit_button.click()
    actor.wait_until(lambda: paper.badges()[0] == "14")
    (thread,) = actor.run(load_regrades(room.students[0], **scope)).threads
    assert [reply.content.text for reply in thread.replies] == ["You are right"]

    actor.choose_menu_item("grading.more", "grading.more.hide_names")
    actor.wait_for_text("a script shows the name")
    assert "Mia" not in actor.page.file.export_name


def test_the_script_of_a_quiz_is_annotated_beside_its_answers(paper: PaperGrader) -> None:
    actor = paper.actor
    room = paper.room
    quiz = actor.run(publish_on_paper(room.instructor, room.course, sample_quiz("single_choice")))
    actor.run(scan_script(room.instructor, quiz, paper.mia, {"single_choice": "Mercury"}))
    actor.window.shell.navigate(Route("grading", quiz.assignment, item=paper.mia))
    tabs = actor.find("grading.paper_tabs").tabBar()
    QTest.mouseClick(tabs, Qt.MouseButton.LeftButton, pos=tabs.tabRect(1).center())
    actor.wait_until(lambda: actor.page.annotated.script is not None)
    actor.settle()
    actor.press_keys("N")
    drag(actor, (100, 50))
    comment(actor, "Well done")
    actor.press("grading.release")
    actor.dialog("release").submit_button.click()
    comments = actor.run(
        eventually(lambda: readable_comments(room.students[0], room.course, quiz.assignment))
    )
    assert comments == ["Well done"]
