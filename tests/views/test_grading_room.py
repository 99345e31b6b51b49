"""The grading room by its keys: drafts at each pause, undo, the comment bank, files to disk and back, CSV."""

import asyncio
import csv
import zipfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest
from PySide6.QtCore import Qt
from PySide6.QtGui import QDesktopServices
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QMenu, QPushButton

from lms_desktop.client.courses import staff
from lms_desktop.client.errors import CannotOpen
from lms_desktop.client.files import preflight
from lms_desktop.client.files.roster import NewPerson
from lms_desktop.client.grading import bulk, gradebook, grading, returns
from lms_desktop.client.grading.drafts import keep_draft
from lms_desktop.client.grading.grading import grade_history
from lms_desktop.client.people import people
from lms_desktop.client.sealed import GradeContent
from lms_desktop.client.session import Role, Sent, Session
from lms_desktop.client.work.assignment import MyGrade, assignment_page
from lms_desktop.demo.school import INSTRUCTOR, DemoSchool
from lms_desktop.views.grading.grading import standing
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.page import Place
from tests.client import pdfs
from tests.e2e.lab import Classroom, hand_in, open_classroom
from tests.templates import Template, Templates
from tests.views.actor import Actor
from tests.views.gate import faults
from tests.views.runner import Runner
from tests.views.school import INTERVALS, session_of

QUICK_AUTOSAVE = replace(INTERVALS, grade_autosave_ms=150)


@dataclass
class Marked:
    """A course of three, two of whom handed in; two teach it."""

    room: Classroom
    colleague: Session
    work: list[Path]


async def _build(school: DemoSchool) -> tuple[int, int]:
    room = await open_classroom(school, students=3)
    slip = await people.add_person(room.admin, person=NewPerson("nora", "Nora Lind", Role.INSTRUCTOR))
    colleague = await school.first_sign_in(school.seats[0], slip)
    both = (room.instructor.person.number, colleague.person.number)
    await staff.set_staff(room.instructor, course=room.course, people=both)
    for number, student in enumerate(room.students[:2]):
        await hand_in(student, room.assignment, pdfs.unlike_any_other(school.folder, f"{number}.pdf", number))
    return room.course, room.assignment


GRADING = Template("grading-room", _build)


@pytest.fixture
def marked(templates: Templates, run: Runner) -> Iterator[Marked]:
    with templates.copy(GRADING, run=run) as (school, (course, assignment)):
        admin, instructor, colleague, *students = (
            run(session_of(school, login)) for login in ("ines", "omar", "nora", "mia", "yusuf", "zofia")
        )
        room = Classroom(school, admin, instructor, students, course, assignment)
        yield Marked(room, colleague, [school.folder / f"{number}.pdf" for number in range(2)])


@pytest.fixture
def school(marked: Marked) -> DemoSchool:
    return marked.room.school


@pytest.fixture
def intervals() -> Intervals:
    return QUICK_AUTOSAVE


@pytest.fixture
def at_work(seat, marked: Marked, intervals: Intervals) -> Iterator[Actor]:
    """The instructor in the grading room of an assignment with two submissions."""
    instructor = seat("A", intervals).sign_in(INSTRUCTOR.login)
    instructor.window.shell.go(Place("grading", marked.room.assignment))
    instructor.settle()
    yield instructor
    instructor.settle()
    assert not [said.text for said in instructor.window.messages.history if said.tone == "danger"]


def rows(actor: Actor, marked: Marked) -> list[grading.StudentRow]:
    """The students as the class has them, asked by another session."""
    return actor.run(_ask(actor, marked))


async def _ask(actor: Actor, marked: Marked) -> list[grading.StudentRow]:
    return await _room(marked, actor.page._assignment)


async def _room(marked: Marked, assignment: int) -> list[grading.StudentRow]:
    return list((await grading.grading_room(marked.room.instructor, assignment=assignment)).rows)


def points(found: list[grading.StudentRow]) -> list[int | None]:
    return [row.written.points if row.written else None for row in found]


def returned(found: list[grading.StudentRow]) -> list[str]:
    return [row.written.returned.names[0] for row in found if row.written and row.written.returned]


def class_has(actor: Actor, marked: Marked, condition: Callable[[list[grading.StudentRow]], object]) -> None:
    """Wait until the class has what is looked for."""

    async def look() -> None:
        while not condition(await _ask(actor, marked)):  # noqa: ASYNC110, no event tells of it
            await asyncio.sleep(0.05)

    actor.run(look())


def history(actor: Actor, marked: Marked, row: grading.StudentRow) -> int:
    return len(
        actor.run(
            grade_history(marked.room.instructor, assignment=actor.page._assignment, student=row.student)
        )
    )


def pick(actor: Actor, row: grading.StudentRow) -> None:
    actor.page.list.select(row.student)
    actor.settle()


def handed_in(actor: Actor) -> list[grading.StudentRow]:
    return [row for row in actor.page.list.rows.rows if row.counting is not None]


def test_a_draft_goes_to_the_class_once_a_pause_without_leaving_the_student(
    at_work: Actor, marked: Marked
) -> None:
    first = handed_in(at_work)[0]
    pick(at_work, first)
    at_work.keys("G")
    form = at_work.page.form
    QTest.keyClicks(form.points, "12")
    QTest.keyClick(form.points, Qt.Key.Key_Return)
    QTest.keyClicks(form.feedback, "typed without a pause")
    at_work.waits(lambda: not form.changed)
    class_has(at_work, marked, lambda found: 1200 in points(found))
    at_work.settle()
    assert history(at_work, marked, first) == 1, "one write for all that was typed"
    assert form.feedback.hasFocus()
    assert form.feedback.toPlainText() == "typed without a pause"
    QTest.keyClicks(form.feedback, " and on")
    class_has(
        at_work,
        marked,
        lambda found: any(row.written and row.written.feedback.endswith("and on") for row in found),
    )
    assert history(at_work, marked, first) == 2
    form.settle.emit(True)  # between two grades of which there is one by now: nothing is written
    at_work.settle()
    assert history(at_work, marked, first) == 2


def test_a_list_older_than_a_draft_does_not_empty_the_form(
    at_work: Actor, marked: Marked, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It was asked for before the points were typed, and comes when the class has them."""
    page, form = at_work.page, at_work.page.form
    pick(at_work, handed_in(at_work)[0])
    ask, show = grading.grading_room, page.show_room
    asked, seen = asyncio.Event(), []

    async def ask_late(*words: Any, **more: Any) -> grading.GradingRoom:
        room = await ask(*words, **more)
        if not asked.is_set():
            asked.set()
            while not page.drafts.sent:  # noqa: ASYNC110, there is no event for it
                await asyncio.sleep(0)
        return room

    def show_and_look(*words: Any, **more: Any) -> None:
        show(*words, **more)
        seen.append(form.points.text())

    monkeypatch.setattr(grading, "grading_room", ask_late)
    monkeypatch.setattr(page, "show_room", show_and_look)
    monkeypatch.setattr(page, "on_changes", lambda flags: None)  # it would ask anew, and drop the late list
    page.refresh()
    at_work.run(asked.wait())
    at_work.keys("G")
    QTest.keyClicks(form.points, "12")
    at_work.waits(lambda: seen)
    page.refresh()
    at_work.waits(lambda: len(seen) == 2)  # the late one, and one that knows of the draft
    assert seen == ["12", "12"]


def test_ctrl_z_takes_grades_back_one_by_one(at_work: Actor, marked: Marked) -> None:
    one, two = handed_in(at_work)
    form = at_work.page.form
    for row, typed in ((one, "5"), (two, "6")):
        pick(at_work, row)
        at_work.keys("G")
        QTest.keyClicks(form.points, typed)
        at_work.keys("Ctrl+Return")
        QTest.keyClick(form.points, Qt.Key.Key_Escape)
    class_has(at_work, marked, lambda found: {500, 600} <= set(points(found)))
    at_work.settle()
    at_work.page.list.setFocus()
    at_work.keys("Ctrl+Z")
    at_work.waits(lambda: at_work.page._row.student == two.student)
    assert form.points.text() == ""
    class_has(at_work, marked, lambda found: 600 not in points(found))
    at_work.settle()
    form.points.setFocus()
    QTest.keyClicks(form.points, "7")
    QTest.keyClick(form.points, Qt.Key.Key_Z, Qt.KeyboardModifier.ControlModifier)  # the typing first
    assert form.points.text() == ""
    assert at_work.page._row.student == two.student
    QTest.keyClick(form.points, Qt.Key.Key_Z, Qt.KeyboardModifier.ControlModifier)
    at_work.waits(lambda: at_work.page._row.student == one.student)
    class_has(at_work, marked, lambda found: 500 not in points(found))
    at_work.settle()
    at_work.page.list.setFocus()
    at_work.keys("Ctrl+Z")
    at_work.reads("There is nothing to take back")


def test_work_that_was_replaced_after_its_grading_is_to_grade_again(
    at_work: Actor, marked: Marked, tmp_path: Path
) -> None:
    page, form, of = at_work.page, at_work.page.form, at_work.page._assignment
    replaced, other = handed_in(at_work)
    for row in (replaced, other):
        at_work.run(
            grading.save_draft(marked.room.instructor, assignment=of, row=row, points=800, feedback="")
        )
    at_work.waits(lambda: page.list.rows.rows[0].written and not page._next.isEnabled())
    student = next(one for one in marked.room.students if one.person.number == replaced.student)
    at_work.run(hand_in(student, of, pdfs.unlike_any_other(tmp_path, "second.pdf", 20)))
    at_work.waits(lambda: "1 to grade" in page._facts.text())
    found = next(row for row in page.list.rows.rows if row.student == replaced.student)
    assert standing(found) == ("To grade again", "accent")

    pick(at_work, other)
    page.list.setFocus()
    at_work.keys("R")
    dialog = at_work.dialog("release")
    assert "1 of them handed in a newer version that is not graded." in at_work.texts(dialog)
    dialog.reject()
    at_work.closed("release")
    page.list.setFocus()
    at_work.keys("Z")
    at_work.waits(lambda: page._row.student == replaced.student)
    assert "not for version 2" in at_work.texts(form)
    at_work.press("grading.keep", settle=False)  # the same points, without typing them again
    at_work.waits(lambda: not page._next.isEnabled())
    assert not any(row.outdated for row in rows(at_work, marked))
    at_work.waits(lambda: "not for version 2" not in at_work.texts(form))
    at_work.settle()


def test_a_release_shows_what_a_dead_app_left_and_tells_when_it_waits(
    at_work: Actor, marked: Marked, monkeypatch: pytest.MonkeyPatch
) -> None:
    page = at_work.page
    shown, other = handed_in(at_work)
    pick(at_work, shown)
    typed = {"content": GradeContent(900, ""), "seen": None}
    at_work.run(keep_draft(page.session, assignment=page._assignment, student=other.student, **typed))
    page.refresh()
    at_work.waits(lambda: any(row.unsaved for row in page.list.rows.rows))
    page.list.setFocus()
    at_work.keys("R")
    at_work.dialog("release")
    assert [line.row.written.points for line in at_work.find("release.lines").rows.rows if line.will_see] == [
        900
    ]
    monkeypatch.setattr(Sent, "waiting", True)  # as without a quorum
    at_work.press("release.ok", settle=False)
    at_work.closed("release")
    said = at_work.window.messages.history[-1].text
    assert said.startswith("Kept on this computer"), "no student sees it yet"
    at_work.settle()


def test_who_went_on_is_told_of_a_colleague_at_the_same_student_and_decides(
    at_work: Actor, marked: Marked, monkeypatch: pytest.MonkeyPatch
) -> None:
    page, form, of = at_work.page, at_work.page.form, at_work.page._assignment
    first, second = handed_in(at_work)
    pick(at_work, first)
    with monkeypatch.context() as unaware:
        unaware.setattr(page, "on_changes", lambda flags: None)
        at_work.run(
            grading.save_draft(marked.colleague, assignment=of, row=first, points=700, feedback="Nora's")
        )
        at_work.keys("G")
        QTest.keyClicks(form.points, "5")
        at_work.keys("Ctrl+Return")
        at_work.waits(lambda: any("Nora Lind graded" in one.text for one in at_work.window.messages.history))
    page.refresh()
    at_work.settle()

    for row in (first, second):  # to look at it is no decision
        pick(at_work, row)
    class_has(at_work, marked, lambda found: 700 in points(found))
    assert 500 not in points(rows(at_work, marked))
    pick(at_work, first)
    assert form.points.text() == "7"
    at_work.press("grading.take_mine", settle=False)
    class_has(at_work, marked, lambda found: 500 in points(found))
    at_work.waits(lambda: form.points.text() == "5")
    at_work.settle()


@pytest.mark.parametrize("intervals", [Intervals(grade_autosave_ms=600_000)])
def test_what_is_typed_while_the_work_is_replaced_is_about_the_work_that_was_read(
    at_work: Actor, marked: Marked, tmp_path: Path
) -> None:
    page, form, of = at_work.page, at_work.page.form, at_work.page._assignment
    row = handed_in(at_work)[0]
    pick(at_work, row)
    at_work.type("grading.points", "9")
    student = next(one for one in marked.room.students if one.person.number == row.student)
    at_work.run(hand_in(student, of, pdfs.unlike_any_other(tmp_path, "second.pdf", 40)))
    at_work.waits(lambda: any(len(one.versions) == 2 for one in page.list.rows.rows))
    assert page._row.counting.number == 1
    assert "shown now" not in at_work.texts()
    page._put_down()  # the pause is over
    class_has(at_work, marked, lambda found: 900 in points(found))
    assert [one.student for one in rows(at_work, marked) if one.outdated] == [row.student]
    at_work.reads(f"{row.name} has handed in version 2, which is shown now")
    assert "not for version 2" in at_work.texts(form)
    at_work.settle()


def test_a_comment_is_kept_found_by_typing_and_put_in_with_its_points(at_work: Actor, marked: Marked) -> None:
    pick(at_work, handed_in(at_work)[0])
    form = at_work.page.form
    at_work.type("grading.feedback", "Units are missing.")
    form.feedback.selectAll()
    at_work.keys("Ctrl+Shift+K")
    at_work.dialog("keep_comment")
    at_work.type("keep_comment.points", "-0.5")
    at_work.press("keep_comment.ok", settle=False)
    at_work.closed("keep_comment")
    form.feedback.clear()
    QTest.keyClicks(form.feedback, "a/b")
    assert form.feedback.toPlainText() == "a/b", "while typing a slash is a slash"
    QTest.keyClick(form.feedback, Qt.Key.Key_Escape)
    at_work.keys("/")
    dialog: Any = at_work.dialog("bank")
    at_work.waits(lambda: dialog.list.rows.rows)
    QTest.keyClicks(dialog.filter, "nothing like it")
    assert not dialog.main.isEnabled()
    dialog.filter.clear()
    QTest.keyClicks(dialog.filter, "miss units")
    QTest.keyClick(dialog.filter, Qt.Key.Key_Return)
    at_work.closed("bank")
    assert form.feedback.toPlainText() == "a/b\nUnits are missing."
    assert form.points.text() == "19.5", "a deduction from the most that is possible"
    assert at_work.window.focusWidget() is form.feedback


def test_all_work_goes_to_a_folder_and_comes_back_annotated(
    at_work: Actor, marked: Marked, tmp_path: Path
) -> None:
    choose(at_work, "download", tmp_path)
    dialog: Any = at_work.dialog("bulk")
    at_work.waits(lambda: dialog.outcome.text())
    assert "2 files written, 1 handed in nothing." in dialog.outcome.text()
    assert not faults(dialog)
    at_work.press("bulk.ok", settle=False)
    at_work.closed("bulk")
    (folder,) = tmp_path.iterdir()
    names = [path.relative_to(folder).as_posix() for path in folder.glob("*/*.pdf")]
    assert len(names) == 2
    path = tmp_path / "annotated.zip"
    with zipfile.ZipFile(path, "w") as archive:
        archive.write(pdfs.unlike_any_other(tmp_path, "a.pdf", 9), f"Marked/{names[0]}")
        archive.write(folder / names[1], names[1])
        archive.write(folder / bulk.INDEX, bulk.INDEX)
    at_work.keys("M")
    trigger(at_work, "return")
    dialog = at_work.dialog("returns")
    dialog.look(path)
    at_work.waits(lambda: dialog.table.rows.rows)
    assert "1 file will be returned; unchanged: 1." in dialog.summary.text()
    assert not faults(dialog)
    assert not any(row.written for row in rows(at_work, marked)), "nothing is done before a yes"
    at_work.press("returns.ok", settle=False)
    at_work.closed("returns")
    class_has(at_work, marked, returned)
    at_work.settle()
    (back,) = [row for row in at_work.page.list.rows.rows if row.value and row.value.returned]
    pick(at_work, back)
    at_work.press("grading.returned")
    at_work.waits(lambda: at_work.page.reader.pages == 1)
    at_work.press("grading.drop_returned", settle=False)
    class_has(at_work, marked, lambda found: not returned(found))


def test_a_student_reads_here_what_came_back_with_the_grade(
    at_work: Actor, marked: Marked, run: Runner, seat, tmp_path: Path
) -> None:
    row, teacher, of = handed_in(at_work)[0], marked.room.instructor, at_work.page._assignment

    async def give_back() -> None:
        checked = await preflight.inspect(pdfs.written_on(tmp_path))
        file = await returns.keep_files(teacher, assignment=of, row=row, files=[checked])
        await grading.save_draft(teacher, assignment=of, row=row, points=900, feedback="", returned=file)
        await grading.release(teacher, preview=await grading.release_preview(teacher, assignment=of))

    run(give_back())
    student = seat("B").sign_in(row.login)
    student.window.shell.go(Place("assignment", of))
    student.press("grade.returned.read")
    student.waits(lambda: student.page.reader.pages == 1)


def test_enter_in_the_lists_leads_to_that_student(at_work: Actor) -> None:
    assignment, course = at_work.page._assignment, at_work.page._room.row.course
    last = handed_in(at_work)[-1].student
    for place in (Place("roll", assignment), Place("gradebook", course)):
        at_work.window.shell.go(place)
        at_work.settle()
        if place.name == "roll":
            at_work.page.show_only.setCurrentIndex(1)
        table = at_work.page.table
        table.setFocus()
        table.selectRow([line.student for line in table.rows.rows].index(last))
        at_work.keys("Return")
        at_work.waits(lambda: at_work.page.objectName() == "page.grading" and at_work.page._row)
        assert at_work.page._row.student == last


def test_work_that_comes_late_is_not_shown_beside_who_handed_in_nothing(at_work: Actor) -> None:
    page = at_work.page
    page._works.clear()
    page.list.select(handed_in(at_work)[-1].student)
    page.list.select(next(row.student for row in page.list.rows.rows if row.counting is None))
    at_work.settle()
    assert page.reader.pages == 0


def test_work_that_does_not_open_leaves_nobody_elses_beside_the_name(
    at_work: Actor, monkeypatch: pytest.MonkeyPatch
) -> None:
    page = at_work.page
    first, second = handed_in(at_work)[:2]
    page.list.select(first.student)
    at_work.settle()
    assert page.reader.pages > 0

    async def damaged(version: object) -> None:
        raise CannotOpen("The file is damaged.")

    page._works.clear()
    monkeypatch.setattr(page._works, "get", damaged)
    page.list.select(second.student)
    at_work.settle()
    assert page.reader.pages == 0
    said = at_work.window.messages.history
    assert said.pop().text == "The file is damaged."


def test_a_file_edited_in_another_program_is_returned_to_its_student_only(
    at_work: Actor, marked: Marked, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened: list[str] = []
    monkeypatch.setattr(QDesktopServices, "openUrl", lambda url: opened.append(url.toLocalFile()) or True)
    form, status = at_work.page.form, at_work.window.shell.status
    first, second = handed_in(at_work)
    pick(at_work, first)
    submitted = at_work.page.chooser.currentData()
    at_work.page.findChild(QPushButton, "grading.pdf.elsewhere").click()
    at_work.waits(lambda: opened)
    assert form.return_edited.isHidden()
    annotated = Path(opened[0]).read_bytes() + b"% Well done\n"
    Path(opened[0]).write_bytes(annotated)
    at_work.waits(lambda: form.return_edited.isVisible() and "edited file" in status.text())
    assert faults(at_work.window) == []
    pick(at_work, second)
    assert form.return_edited.isHidden()
    pick(at_work, first)
    at_work.press("grading.return_edited")
    class_has(at_work, marked, lambda students: returned(students) == [submitted.name])
    stored = at_work.run(returns.open_returned(at_work.window.session, form.returned))
    assert at_work.run(stored.read(stored.files[0])) == annotated
    at_work.waits(lambda: "Stored on 1 computer" in status.text())


def test_a_file_that_is_attached_reaches_its_student_whoever_is_shown_by_then(
    at_work: Actor, marked: Marked, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    page, form = at_work.page, at_work.page.form
    first, second = handed_in(at_work)
    sent, moved_on = asyncio.Event(), asyncio.Event()
    keep = returns.keep_files

    async def keep_slowly(*words: Any, **more: Any) -> Any:
        returned = await keep(*words, **more)
        sent.set()
        await moved_on.wait()
        return returned

    monkeypatch.setattr(returns, "keep_files", keep_slowly)
    for row, leaves in ((first, False), (second, True)):
        pick(at_work, row)
        at_work.type("grading.points", "9")
        at_work.press("grading.attach", settle=False)
        at_work.choose_file(pdfs.unlike_any_other(tmp_path, f"for {row.login}.pdf", row.student % 1000))
        at_work.run(sent.wait())
        if leaves:
            at_work.window.shell.go(Place("courses"))
        else:
            at_work.keys("Ctrl+Return")
            assert page._row.student != row.student
        moved_on.set()
        at_work.reads(f"for {row.login}.pdf goes back with {row.name}'s grade")
        sent.clear()
        moved_on.clear()
        assert leaves or form.returned is None, "not into the grade of the student who is shown"
    found = {row.student: row.written for row in at_work.run(_room(marked, page._assignment))}
    for row in (first, second):
        assert found[row.student].returned.names == (f"for {row.login}.pdf",)
        assert found[row.student].points == 900


def test_a_released_grade_is_corrected_over_a_draft_that_came_later(
    at_work: Actor, marked: Marked, tmp_path: Path
) -> None:
    teacher, page, form = marked.room.instructor, at_work.page, at_work.page.form
    of = page._assignment
    row = handed_in(at_work)[0]
    student = next(one for one in marked.room.students if one.person.number == row.student)

    def cell() -> gradebook.Cell:
        book = at_work.run(gradebook.gradebook(teacher, course=marked.room.course))
        place = [column.assignment for column in book.columns].index(of)
        return next(line.cells[place] for line in book.lines if line.student == row.student)

    def shown() -> MyGrade:
        return at_work.run(assignment_page(student, assignment=of)).grade

    at_work.run(grading.save_draft(teacher, assignment=of, row=row, points=800, feedback=""))
    at_work.run(
        grading.release(teacher, preview=at_work.run(grading.release_preview(teacher, assignment=of)))
    )
    assert (cell().written.points, cell().standing.draft) == (800, False)
    (released,) = [found for found in rows(at_work, marked) if found.student == row.student]
    checked = at_work.run(preflight.inspect(pdfs.unlike_any_other(tmp_path, "back.pdf", 30)))
    back = at_work.run(returns.return_files(teacher, assignment=of, row=released, files=[checked]))
    assert cell().standing.draft, "the student does not see it"
    assert (shown().content.returned, shown().corrected) == (None, False)

    pick(at_work, row)
    at_work.waits(lambda: form.returned == back)
    assert "Changed since the release" in at_work.texts(form)
    at_work.type("grading.points", "9")
    at_work.press("grading.correct", settle=False)
    at_work.dialog("correction")
    at_work.press("correction.ok", settle=False)
    at_work.closed("correction")
    assert (shown().content.points, shown().content.returned, shown().corrected) == (900, back, True)
    assert (cell().written.points, cell().standing.draft) == (900, False)
    assert not form.correct_button.isVisible()

    (seen,) = [found for found in rows(at_work, marked) if found.student == row.student]
    at_work.type("grading.points", "10")
    at_work.press("grading.correct", settle=False)
    at_work.dialog("correction")
    correction = {"assignment": of, "row": seen, "points": 1100, "feedback": ""}
    at_work.run(grading.correct(marked.colleague, **correction))  # while the dialog is open
    at_work.press("correction.ok", settle=False)
    at_work.closed("correction")
    assert shown().content.points == 1100
    assert "Nora Lind graded" in at_work.window.messages.history[-1].text, "not that it is released"
    at_work.waits(lambda: form.points.text() == "11")
    at_work.find("grading.take_mine")
    at_work.settle()


def test_the_same_file_from_two_students_is_shown_side_by_side(at_work: Actor, marked: Marked) -> None:
    of, (first, second) = at_work.page._assignment, handed_in(at_work)
    pick(at_work, first)
    assert "Also handed in by" not in at_work.texts()
    copier = next(one for one in marked.room.students if one.person.number == second.student)
    theirs = next(one for one in marked.room.students if one.person.number == first.student)
    at_work.run(hand_in(copier, of, marked.work[marked.room.students.index(theirs)]))
    at_work.reads(f"Also handed in by {second.name}")
    at_work.press("grading.compare", settle=False)
    dialog: Any = at_work.dialog("same")
    at_work.waits(lambda: [view.reader.pages for view in dialog.views] == [1, 1])
    assert faults(dialog) == []
    dialog.accept()
    at_work.closed("same")


def test_grades_go_out_and_come_in_as_csv(at_work: Actor, marked: Marked, tmp_path: Path) -> None:
    path = tmp_path / "grades.csv"
    choose(at_work, "save_csv", path)
    at_work.waits(path.exists)
    with path.open(encoding="utf-8-sig", newline="") as file:
        lines = list(csv.DictReader(file))
    lines[0]["points"] = "7.5"
    lines[1]["points"] = "99"
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.DictWriter(file, lines[0])
        writer.writeheader()
        writer.writerows(lines)
    choose(at_work, "import_csv", path)
    dialog: Any = at_work.dialog("grade_import")
    at_work.waits(lambda: dialog.table.rows.rows)
    assert "1 grade will change; same: 1, not taken: 1." in dialog.summary.text()
    at_work.press("grade_import.ok", settle=False)
    at_work.closed("grade_import")
    class_has(at_work, marked, lambda found: 750 in points(found))
    at_work.waits(lambda: any(row.draft for row in at_work.page.list.rows.rows))


def trigger(actor: Actor, name: str) -> None:
    """Choose an entry of the open menu by its action."""

    def menus() -> list[QMenu]:
        return [
            menu for menu in QApplication.topLevelWidgets() if isinstance(menu, QMenu) and menu.isVisible()
        ]

    actor.waits(menus)
    (menu,) = menus()
    (action,) = [one for one in menu.actions() if one.objectName() == f"grading.more.{name}"]
    menu.setActiveAction(action)
    QTest.keyClick(menu, Qt.Key.Key_Return)


def choose(actor: Actor, name: str, path: Path) -> None:
    """Choose an entry of the menu and answer the file dialog that it opens."""
    actor.page.list.setFocus()
    actor.keys("M")
    trigger(actor, name)
    actor.choose_file(path)
