"""Typed answers are synced before they are submitted."""

import hashlib

from msgspec.structs import replace
from PySide6.QtWidgets import QPlainTextEdit, QPushButton

from lms_desktop.client.courses import course
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.rewrap import Rewrapper
from lms_desktop.client.latest_values import ValueWriter, put_value
from lms_desktop.client.submissions.answer_autosaves import DIVIDER, TypedAnswer
from lms_desktop.client.submissions.typed_answers import load_typed_answer
from lms_desktop.client.synced_autosaves import encrypt_value
from lms_desktop.client.workspaces.state import WorkspaceFile, WorkspaceState
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.school.courses.assignments import RequiredFile, SubmissionType
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.submissions.submissions import list_assignment_submissions
from lms_desktop.trust.latest_value import KEEP_TTL_S
from lms_desktop.trust.receipts import FileEntry
from tests.e2e.lab import sign_in
from tests.support.workspaces import save
from tests.views.actor import Actor, OpenApp
from tests.views.navigation import navigate, sign_out
from tests.views.sample_courses import publish
from tests.views.student_work import reset_passphrase


def start_typing(zofia: Actor) -> int:
    assignment = publish(zofia)
    edit(zofia, assignment, submission_type=SubmissionType.TEXT)
    navigate(zofia, "assignment", assignment)
    zofia.wait_for_text("Course staff can read and collect your work")
    zofia.type("submission.answer", "Mars and Venus")
    return assignment


def test_typed_answer_follows_the_student_and_is_collected(open_app: OpenApp) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment = start_typing(zofia)
    sign_out(zofia, "Not submitted yet: Planets")
    zofia = open_app("B").sign_in("zofia")
    navigate(zofia, "assignment", assignment)
    zofia.wait_for_text("3 words")
    omar = open_app("C").sign_in("omar")
    navigate(omar, "live", assignment)
    omar.wait_for_text("1 started")
    omar.press("live.collect")
    omar.wait_until(omar.dialog("collect").submit_button.isEnabled)
    listed = omar.dialog("collect").table.rows.index(0, 2).data()
    omar.press("collect.ok")
    zofia.wait_for_text("Collected by staff")
    assert (listed, "Not submitted yet" in zofia.visible_text(zofia.page)) == ("Typed answer", False)
    (version,) = zofia.run(zofia.window.session.query(list_assignment_submissions, assignment))
    assert zofia.run(load_typed_answer(zofia.window.session, version)) == "Mars and Venus"


def test_typed_answer_is_not_described_as_files_on_this_computer(open_app: OpenApp) -> None:
    zofia = open_app("A").sign_in("zofia")
    start_typing(zofia)
    zofia.wait_for_text("Saved. You can continue on any computer.")
    page = zofia.visible_text()
    sign_out(zofia, "You can continue on any computer.")
    assert "these files" not in page
    assert "Workspace" not in page


def test_typed_answer_reappears_when_access_is_restored(open_app: OpenApp) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment, school = start_typing(zofia), zofia.school
    zofia.wait_for_text("Saved. You can continue on any computer.")
    sign_out(zofia, "Not submitted yet")
    reset_passphrase(zofia)
    navigate(zofia.sign_in("zofia"), "assignment", assignment)
    zofia.wait_for_text("is kept, but cannot be opened yet")
    zofia.run(Rewrapper(zofia.run(sign_in(school, "omar"))).run())
    zofia.wait_for_text("3 words")
    assert "cannot be opened yet" not in zofia.visible_text()


def test_typed_answer_is_read_only_while_the_assignment_is_closed(open_app: OpenApp) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment = start_typing(zofia)
    past = now_ms() - DAY
    edit(zofia, assignment, due=past, closes=past)
    zofia.wait_for_text("This assignment is closed")
    answer = zofia.find("submission.answer")
    assert (answer.isReadOnly(), answer.toPlainText()) == (True, "Mars and Venus")
    edit(zofia, assignment, closes=None)
    zofia.find("submission.submit_answer")
    assert not answer.isReadOnly()


def test_essay_mentions_neither_tests_nor_folders(open_app: OpenApp) -> None:
    zofia = open_app("A").sign_in("zofia")
    navigate(zofia, "assignment", publish(zofia))
    zofia.wait_for_text("Course staff can see that you are here")
    buttons = [button.text() for button in zofia.page.findChildren(QPushButton) if button.isVisible()]
    shown = "\n".join([zofia.visible_text(zofia.page), *buttons]).lower()
    assert [word for word in ("test", "folder", "python") if word in shown] == []


def edit(actor: Actor, assignment: int, **changes: object) -> None:
    omar = actor.run(sign_in(actor.school, "omar"))
    row = actor.run(course.get_assignment(omar, assignment))
    content = replace(row.content, **changes)
    actor.run(course.edit_assignment(omar, assignment=assignment, replaces=row.revision, content=content))


def test_typed_answer_can_be_opened_after_the_assignment_asks_for_files(open_app: OpenApp) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment = start_typing(zofia)
    sign_out(zofia, "Not submitted yet")
    edit(zofia, assignment, submission_type=SubmissionType.FILES, required_files=(RequiredFile(("*.odt",)),))
    zofia = open_app("B").sign_in("zofia")
    navigate(zofia, "assignment", assignment)
    zofia.press("submission.text")
    assert zofia.find("text_entry.text").toPlainText() == "Mars and Venus"


def test_workspace_can_be_opened_after_the_assignment_asks_for_text(open_app: OpenApp) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment, elsewhere = publish(zofia), zofia.run(sign_in(zofia.school, "zofia"))
    workspace = Workspace(elsewhere, zofia.run(course.get_assignment(elsewhere, assignment)))
    zofia.run(workspace.open())
    zofia.run(save(workspace, {"essay.txt": "Mars"}))
    edit(zofia, assignment, submission_type=SubmissionType.TEXT)
    navigate(zofia, "assignment", assignment)
    zofia.wait_for_text("Your saved work is ready to open")
    assert zofia.find("workspace.open").isEnabled()


def test_student_reviews_saves_that_arrived_after_a_reset(open_app: OpenApp) -> None:
    zofia = open_app("A").sign_in("zofia")
    assignment = start_typing(zofia)
    zofia.wait_for_text("Saved. You can continue on any computer.")
    session = zofia.window.session
    row = zofia.run(course.get_assignment(session, assignment))
    file = WorkspaceFile(
        FileEntry("notes.txt", 0, hashlib.sha256().digest()), (7, 1), now_ms(), None, bytes(32)
    )
    for content in (TypedAnswer("Jupiter", ((7, 1),)), WorkspaceState().advance([file], (7, 1), now_ms())):
        writer = ValueWriter(session=session, topic=content.TYPE, subject=assignment, ttl_s=KEEP_TTL_S)
        value = zofia.run(writer.sign(zofia.run(encrypt_value(session, row, content))))
        zofia.run(put_value(session, value.quarantined()))
    sign_out(zofia, "Not submitted yet")
    navigate(zofia.sign_in("zofia"), "assignment", assignment)
    zofia.wait_for_text("Text saved with your old passphrase")
    zofia.press("answer.review")
    zofia.press("quarantine.ok")
    zofia.wait_for_text("Your answer has several versions")
    assert zofia.find("submission.answer").property("plainText") == f"Mars and Venus{DIVIDER}Jupiter"
    zofia.wait_for_text("Files saved with your old passphrase")
    zofia.press("workspace.review")
    assert "notes.txt" in zofia.dialog("quarantine").findChildren(QPlainTextEdit)[0].toPlainText()
    zofia.press("quarantine.delete")
    zofia.wait_until(lambda: "old passphrase" not in zofia.visible_text(zofia.page))
