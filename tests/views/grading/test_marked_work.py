"""Which marks and files a student gets with a grade."""

from lms_desktop.client.errors import ClientError
from lms_desktop.client.submissions.answer_autosaves import AnswerAutosave
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.text.prose import MAX_ANSWER_CHARS
from lms_desktop.views.screen.page import Route
from lms_desktop.views.submissions import marked_work
from tests.support.files.archives import export_archive
from tests.views.actor import Actor, OpenApp
from tests.views.grading.marking import ANSWER, hand_in, highlighted, photos, press, show_work
from tests.views.grading_page import GradingScenario, committed_rows, release, select_student
from tests.views.grading_page import grader as grader
from tests.views.grading_page import intervals as intervals
from tests.views.grading_page import scenario as scenario
from tests.views.grading_page import school as school


def open_as_mia(open_app: OpenApp, scenario: GradingScenario) -> Actor:
    mia = open_app("B").sign_in("mia")
    mia.window.shell.navigate(Route("assignment", scenario.classroom.assignment))
    mia.settle()
    return mia


def test_marks_stay_with_their_student_and_version(grader, scenario, open_app, tmp_path, monkeypatch) -> None:
    room = scenario.classroom
    student, classmate, _other = room.students
    show_work(grader, scenario, tmp_path, {"answer.txt": ANSWER.encode()})
    press(grader, "V Ctrl+F", "hevy")
    press(grader, "Esc N", "Check the spelling")
    press(grader, "Esc G", "9")
    press(grader, "Esc J")
    grader.settle()
    assert "Check the spelling" not in grader.run(export_archive(student, student.person.number, tmp_path))
    release(grader)
    mia = open_as_mia(open_app, scenario)
    assert "answer.txt · “hevy”" in mia.run(export_archive(student, student.person.number, tmp_path)).text
    assert "hevy" not in mia.run(export_archive(classmate, classmate.person.number, tmp_path))

    mia.run(hand_in(student, room.assignment, tmp_path, {"answer.txt": f"Again.\x02 {ANSWER}".encode()}))
    mia.wait_for_text("ersion 3")
    mia.settle()
    assert highlighted(mia.find("marked.text")) == ["hevy"]

    details = mia.run(load_assignment_details(student, assignment=room.assignment))
    card = mia.page.marked_work
    card.show_version(details.current_version, details.grade.annotations)
    mia.settle()
    assert highlighted(card.file.view) == []

    async def fail(*_arguments, **_keywords) -> None:
        raise ClientError("The other computers are off.")

    monkeypatch.setattr(marked_work, "open_own_submission", fail)
    card.show_version(details.graded_version, details.grade.annotations)
    mia.settle()
    for mark in card.annotated.annotations:
        mia.run(card.annotated.open_file_of(mark))
    assert not card.file.path, "the other version's file must not get these marks"


def test_photos_count_together_towards_the_download_limit(
    grader, scenario, open_app, tmp_path, monkeypatch
) -> None:
    files = photos(3)
    monkeypatch.setattr(marked_work, "MAX_AUTOMATIC_BYTES", 2 * len(files["01.jpg"]))
    show_work(grader, scenario, tmp_path, files)
    press(grader, "G", "9")
    release(grader)
    mia = open_as_mia(open_app, scenario)
    viewer = mia.page.marked_work.file
    assert viewer.path == ("01.jpg",)
    assert viewer.reader.pages == 1
    assert "Only the first photo is loaded." in mia.visible_text()

    chooser = mia.find("marked.files")
    chooser.activated.emit(1)
    mia.wait_until(lambda: viewer.reader.pages == 2)
    assert "Only the first photo is loaded." not in mia.visible_text()


def test_save_and_next_skips_students_without_work_while_any_is_ungraded(grader, scenario) -> None:
    first, second, without_work = committed_rows(grader, scenario)
    select_student(grader, second)
    press(grader, "G", "9")
    press(grader, "Ctrl+Return")
    grader.settle()
    assert grader.page.list.selected_row().student == first.student

    press(grader, "Ctrl+A", "8")
    press(grader, "Ctrl+Return Ctrl+Return")
    grader.settle()
    assert grader.page.list.selected_row().student == without_work.student


def test_longest_answer_in_hindi_is_replicated(scenario, run) -> None:
    async def save() -> AnswerAutosave:
        autosave = AnswerAutosave(scenario.classroom.students[0], scenario.classroom.assignment)
        await autosave.load()
        autosave.edit("क" * MAX_ANSWER_CHARS)
        autosave.stop()
        await autosave.sync(wait_s=10)
        return autosave

    autosave = run(save())
    assert autosave.error == ""
    assert autosave.is_synced
