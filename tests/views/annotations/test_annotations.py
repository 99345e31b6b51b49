"""Annotating submissions on the grading page, and reading the annotations as a student."""

import zipfile
from dataclasses import replace
from pathlib import Path

import pytest
from msgspec import structs
from PySide6.QtCore import QPointF
from PySide6.QtWidgets import QPushButton

from lms_desktop.assessment.annotations import Annotation, AnnotationKind
from lms_desktop.client.audit import erasure
from lms_desktop.client.grading.feedback import annotation_store
from lms_desktop.client.grading.feedback.annotation_store import (
    AnnotationEdit,
    AnnotationStore,
    new_annotation_id,
)
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.people import people
from lms_desktop.client.records import load_records, prepare_save, save_record
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.student_assignment import load_released_annotations
from lms_desktop.resources import resource
from lms_desktop.school.grading.annotations import AnnotationBatch
from lms_desktop.school.records import RecordAddress
from lms_desktop.views.screen.intervals import Intervals
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import submit_file
from tests.support.files.images import blank_page_png
from tests.support.files.pdf_text import page_texts
from tests.views.accessibility import find_accessibility_problems
from tests.views.actor import Actor
from tests.views.annotating import comment, drag
from tests.views.grading_page import GradingScenario
from tests.views.grading_page import grader as grader
from tests.views.grading_page import scenario as scenario
from tests.views.grading_page import school as school
from tests.views.school import INTERVALS


@pytest.fixture
def intervals() -> Intervals:
    return replace(INTERVALS, grade_autosave_ms=3_600_000)


def resubmit(grader: Actor, scenario: GradingScenario, path: Path) -> None:
    grader.run(submit_file(scenario.classroom.students[0], scenario.classroom.assignment, path))
    grader.wait_until(lambda: grader.page.file.path == (path.name,))
    grader.settle()


def texts(annotations) -> list[str]:
    return sorted(annotation.text for annotation in annotations)


async def first_row(scenario: GradingScenario) -> GradingRow:
    return (await load_grading_list(scenario.colleague, assignment=scenario.classroom.assignment)).rows[0]


async def release(scenario: GradingScenario) -> None:
    session, row = scenario.colleague, await first_row(scenario)
    await save_grade_draft(session, assignment=row.assignment, row=row, points=100, feedback="")
    await release_grades(session, preview=await preview_release(session, assignment=row.assignment))


async def readable(scenario: GradingScenario, session: Session) -> list[str]:
    room = scenario.classroom
    return texts(await load_released_annotations(session, course=room.course, assignment=room.assignment))


def new_comment(row: GradingRow, text: str) -> AnnotationEdit:
    submission = row.versions[0].submission
    return AnnotationEdit(
        row.student,
        Annotation(new_annotation_id(), submission, ("0.pdf",), "Omar", AnnotationKind.COMMENT, text=text),
    )


def test_student_sees_and_exports_annotations_after_release(grader, scenario, open_app, tmp_path) -> None:
    grader.window.resize(1366, 768)
    resubmit(grader, scenario, resource("courses", "sample-halving-1.pdf"))
    assert grader.page.reader.view.width() >= 0.6 * 1366
    grader.press_keys("H")
    drag(grader, (64, 149), (170, 170))
    comment(grader, "Sorted, good")
    grader.press_keys("D")
    drag(grader, (433, 263), (440, 271), (456, 250))
    grader.press_keys("N")
    drag(grader, (300, 100))
    comment(grader, "")
    drag(grader, (200, 283))
    grader.type("annotation.text", "Just why?")
    highlight, stroke, _pin = drawn = grader.page.annotated.annotations
    assert (len(highlight.points), len(stroke.points)) == (4, 3), "the highlight follows two lines of text"
    assert find_accessibility_problems(grader.window) == []
    grader.page.move_selection(1)
    grader.settle()
    assert not grader.page.annotated.annotations
    assert grader.run(readable(scenario, scenario.classroom.students[0])) == []

    grader.run(release(scenario))
    student = open_app("B").sign_in("mia")
    student.window.shell.navigate(Route("assignment", scenario.classroom.assignment))
    student.press("grade.annotations.2")
    assert student.page.annotated.annotations == drawn
    drag(student, (200, 283))
    text = student.find("annotation.text")
    assert (text.toPlainText(), text.isReadOnly()) == ("Just why?", True)
    student.choose_menu_item("annotations", "annotations.export")
    student.choose_file(tmp_path / "out.pdf")
    student.wait_for_text("Saved a copy")
    assert "Just why?" in page_texts((tmp_path / "out.pdf").read_bytes())[0]
    assert student.run(readable(scenario, scenario.classroom.students[1])) == []


def test_undo_and_redo_cover_typing_and_deletion(grader) -> None:
    grader.press_keys("Shift+N")
    comment(grader, "First")
    view = grader.page.annotated
    view.select(view.annotations[0])
    grader.press("annotation.delete")
    assert not view.annotations
    for keys, expected in (("Ctrl+Z", ["First"]), ("Ctrl+Z", []), ("Ctrl+Shift+Z", ["First"])):
        grader.press_keys(keys)
        assert texts(view.annotations) == expected


def test_annotations_stay_with_their_version_and_rotate_with_the_page(grader, scenario, tmp_path) -> None:
    grader.press_keys("Shift+N")
    grader.type("annotation.text", "Still typing")
    (tmp_path / "photo.png").write_bytes(blank_page_png())
    grader.run(
        submit_file(scenario.classroom.students[0], scenario.classroom.assignment, tmp_path / "photo.png")
    )
    grader.settle()
    grader.press("annotation.done")  # the resubmission has not interrupted the comment
    grader.page.annotator.send()
    grader.wait_for_text("Version 1 has annotations")
    page, canvas = grader.page, grader.page.reader.view
    grader.choose_menu_item("grading.file.more", "grading.pdf.rotate")
    grader.wait_until(lambda: canvas.sizes[0].height() > canvas.sizes[0].width())
    assert (canvas.page_transform(0).map(QPointF()) - canvas.paper_rect(0).topRight()).manhattanLength() < 2
    tools = [tool.objectName() for tool in page.file.findChildren(QPushButton) if tool.isVisible()]
    assert [name.rpartition(".")[2] for name in tools] == [
        "zoom_out",
        "zoom_in",
        "highlight",
        "comment",
        "draw",
        "more",
    ]
    grader.press("annotations.highlight")
    grader.press("annotations.highlight")
    assert page.annotated.layer.tool is None
    grader.press("annotations.highlight")
    drag(grader, (20, 30), (120, 90))
    grader.press("annotation.done")
    (area,) = page.annotated.annotations
    assert [*area.points[0], *area.points[1]] == pytest.approx([200, 300, 1200, 900], abs=15)
    drag(grader, (200, 130), (220, 190))
    grader.find("annotation.text")
    grader.press_keys("Ctrl+Z")
    assert page.annotated.annotations == [area]
    page.form.versions.opened.emit(page.list.selected_row().versions[1])
    grader.wait_until(lambda: texts(page.annotated.annotations) == ["Still typing"])


def test_line_comment_in_an_archive_opens_in_place(grader, scenario, open_app, tmp_path) -> None:
    with zipfile.ZipFile(tmp_path / "game.zip", "w") as archive:
        archive.writestr("main.py", "low = 0\nwhile low < high:\n    low = middle\n")
        archive.writestr("other.py", "pass\n")
    resubmit(grader, scenario, tmp_path / "game.zip")
    grader.run(grader.page.file.open_member("main.py"))
    grader.page.file.focus()
    for keys in ("Down", "Shift+Down", "Shift+End", "N"):
        grader.press_keys(keys)
    comment(grader, "Never ends")
    grader.choose_menu_item("grading.file.more", "annotations.show_list")
    grader.window.shell.go_back()
    grader.settle()
    grader.run(release(scenario))
    student = open_app("B").sign_in("mia")
    student.window.shell.navigate(Route("assignment", scenario.classroom.assignment))
    student.press("grade.annotations.2")
    assert student.page.file.path == ("game.zip", "main.py")
    assert student.find("annotations.list").item(0).text() == "Lines 2 to 3 · Omar Haddad\n1. Never ends"


def test_unsent_annotations_survive_a_crash(grader, scenario) -> None:
    grader.press_keys("Shift+N")
    grader.type("annotation.text", "Half a sent")
    grader.settle()
    assert grader.run(readable(scenario, scenario.colleague)) == []
    grader.run(AnnotationStore(grader.page.session, scenario.classroom.assignment).send())
    assert grader.run(readable(scenario, scenario.colleague)) == ["Half a sent"]


def test_two_graders_keep_each_others_annotations(scenario, run) -> None:
    row, mia = run(first_row(scenario)), scenario.classroom.students[0]
    omar, nora = (
        AnnotationStore(session, row.assignment)
        for session in (scenario.classroom.instructor, scenario.colleague)
    )
    harsh, long = new_comment(row, "Harsh"), [new_comment(row, "é" * 2_000) for _ in range(20)]
    for edit in (harsh, *long):
        omar.edit(edit)
    run(omar.send())
    run(nora.load(row.student))
    nora.edit(new_comment(row, "Nora's"))
    nora.edit(structs.replace(harsh, is_deletion=True))
    omar.edit(AnnotationEdit(row.student, structs.replace(long[0].annotation, text="Short")))
    run(nora.send())
    run(omar.send())
    run(release(scenario))
    omar.edit(new_comment(row, "After release"))
    run(omar.send())
    assert run(readable(scenario, mia)) == ["After release", "Nora's", "Short", *["é" * 2_000] * 19]


def reworded(edit: AnnotationEdit, text: str) -> AnnotationEdit:
    return AnnotationEdit(edit.student, structs.replace(edit.annotation, text=text))


def test_simultaneous_edits_of_one_batch_are_all_kept(scenario, run, monkeypatch) -> None:
    room, row = scenario.classroom, run(first_row(scenario))
    omar, nora = (
        AnnotationStore(session, row.assignment) for session in (room.instructor, scenario.colleague)
    )
    first, second, shared, harsh = edits = [new_comment(row, "Draft") for _ in range(4)]
    for edit in edits:
        omar.edit(edit)
    run(omar.send())
    run(nora.load(row.student))
    for edit in (reworded(first, "A"), reworded(shared, "C"), structs.replace(harsh, is_deletion=True)):
        omar.edit(edit)
    for edit in (reworded(second, "B"), reworded(shared, "D")):
        nora.edit(edit)

    async def save_after_omar(*args, **kwargs):
        monkeypatch.setattr(annotation_store, "save_record", save_record)
        await omar.send()
        nora.edit(reworded(second, "B, typed while saving"))
        return await save_record(*args, **kwargs)

    monkeypatch.setattr(annotation_store, "save_record", save_after_omar)
    run(nora.send())
    run(nora.send())
    assert texts(nora.annotations(row.student)) == ["A", "B, typed while saving", "C", "D"]
    (his,) = (annotation for annotation in nora.annotations(row.student) if annotation.text == "C")
    nora.edit(AnnotationEdit(row.student, his, is_deletion=True))
    run(nora.send())
    run(release(scenario))
    run(people.rename(room.admin, person=row.student, name="Mia L", username="mia"))  # commits after it
    received = run(load_records(room.students[0], AnnotationBatch, course=room.course, history=True))
    assert texts(mark for record in received for mark in record.content.annotations) == [
        "A",
        "B, typed while saving",
        "D",
    ]


def test_open_comment_shows_a_colleagues_edit(grader, scenario) -> None:
    grader.press_keys("Shift+N")
    grader.type("annotation.text", "Mine")
    grader.run(grader.page.annotator.store.send())
    row = grader.page.form.row
    nora = AnnotationStore(scenario.colleague, row.assignment)
    grader.run(nora.load(row.student))
    nora.edit(reworded(AnnotationEdit(row.student, nora.annotations(row.student)[0]), "Ours"))
    grader.run(nora.send())
    grader.wait_until(lambda: grader.page.annotated.card.text.toPlainText() == "Ours")


def test_deletion_that_missed_the_release_reaches_the_student(scenario, run, monkeypatch) -> None:
    room, row = scenario.classroom, run(first_row(scenario))
    store, harsh = AnnotationStore(room.instructor, row.assignment), new_comment(row, "Harsh")
    store.edit(harsh)
    run(store.send())
    run(release(scenario))
    monkeypatch.setattr(store, "is_released", lambda _submission: False)  # as on a computer that is offline
    store.edit(structs.replace(harsh, is_deletion=True))
    run(store.send())
    assert run(readable(scenario, room.students[0])) == ["Harsh"]
    run(AnnotationStore(room.instructor, row.assignment).load(row.student))
    run(people.rename(room.admin, person=row.student, name="Mia L", username="mia"))  # commits after it
    assert run(readable(scenario, room.students[0])) == []


def test_unreadable_batch_does_not_stop_a_release(scenario, run) -> None:
    room, row = scenario.classroom, run(first_row(scenario))
    address = RecordAddress(room.course, row.assignment, row.student, 1)
    build = run(prepare_save(room.instructor, AnnotationBatch(1, ()), address, None, release=False))
    run(
        room.instructor.send(
            lambda ref: build(type(ref)(ref.author, ref.client_session, ref.seq + 1)), label="Damaged"
        )
    )
    store = AnnotationStore(room.instructor, row.assignment)
    store.edit(new_comment(row, "Fine"))
    run(store.send())
    run(release(scenario))
    run(people.rename(room.admin, person=row.student, name="Mia L", username="mia"))  # commits after it
    assert run(readable(scenario, room.students[0])) == ["Fine"]


def test_late_annotations_are_released_rewrapped_and_erased(scenario, run) -> None:
    room, row = scenario.classroom, run(first_row(scenario))
    run(release(scenario))
    late = AnnotationBatch(row.versions[0].submission, (new_comment(row, "Sent offline").annotation,))
    run(
        save_record(room.instructor, late, course=room.course, assignment=row.assignment, student=row.student)
    )
    run(AnnotationStore(room.instructor, row.assignment).load(row.student))
    account = next(account for account in run(people.list_accounts(room.admin)) if account.username == "mia")
    mia = run(
        room.school.first_sign_in(room.school.nodes[0], run(people.reinvite(room.admin, person=account)))
    )
    run(AnnotationStore(room.instructor, row.assignment).load(row.student))
    run(
        people.rename(room.admin, person=row.student, name="Mia L", username="mia")
    )  # commits after any release
    assert run(readable(scenario, mia)) == [], "new keys get nothing before the rewrap"
    rewrapper = Rewrapper(room.instructor)
    for approval in run(rewrapper.pending_approvals()):
        run(rewrapper.approve(approval))
    run(rewrapper.run())
    assert run(readable(scenario, mia)) == ["Sent offline"]
    content = run(erasure.find_personal_content(room.admin, person=row.student))
    run(erasure.erase(room.admin, entries=content.own, reason="Request", person=row.student))
    assert run(readable(scenario, room.instructor)) == []
