"""Grading, annotating and releasing scripts on the grading page."""

from msgspec.structs import replace

from lms_desktop.client.paper.scripts import load_script
from lms_desktop.views.annotations.script_view import ScriptView
from tests.support.scripts import give_script, page_jpeg, upload_page
from tests.views.grading.test_grading_page import grader as grader
from tests.views.grading.test_grading_page import intervals as intervals
from tests.views.grading.test_grading_page import scenario as scenario
from tests.views.grading.test_grading_page import school as school


def test_a_script_opens_as_one_document(grader, scenario) -> None:
    room = scenario.classroom
    scope = {"course": room.course, "assignment": room.assignment, "student": room.students[0].person.number}
    turned = replace(grader.run(upload_page(room.instructor, page_jpeg(1))), quarter_turns=1)
    grader.run(give_script(room.instructor, **scope, pages=[page_jpeg(), turned]))
    view = ScriptView(grader.page, "script")
    grader.run(view.show_script(grader.run(load_script(room.instructor, **scope)), "Test"))
    portrait, landscape = view.file.page_sizes
    assert landscape == portrait[::-1]
    assert view.annotated.script.sizes[0] == view.annotated.script.sizes[1]
    view.clear()
