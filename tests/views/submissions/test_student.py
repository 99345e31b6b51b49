"""Student workflows on a real node: signing in, reading, submitting, viewing grades and locking."""

import asyncio
import hashlib
import time
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from msgspec import structs
from pypdf import PdfReader
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QLabel, QPushButton

from lms_desktop.client.files.preflight import inspect_file
from lms_desktop.client.formatting import HOUR_MS, now_ms
from lms_desktop.client.submissions import receipts, submit
from lms_desktop.client.submissions.submit import PendingUpload, PreparedSubmission
from lms_desktop.protocol.local import ItemState
from lms_desktop.resources import resource
from lms_desktop.school.courses.materials import MaterialRow, list_unread_materials
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.sync_indicator import UserWrites
from lms_desktop.views.signin.signin import LockView
from tests.support.files.pdf_text import page_text
from tests.support.polling import eventually
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.school import INTERVALS, get_demo_person
from tests.views.student_work import open_due

SAMPLE = resource("courses", "sample-profile-1.pdf")
OTHER = resource("courses", "sample-profile-2.pdf")


@pytest.fixture
def mia(open_app) -> Actor:
    return open_app("B").sign_in("mia")


def test_wrong_passphrase_fails_and_correct_one_signs_in(open_app, school) -> None:
    actor = open_app("C")
    view = actor.window.sign_in_view
    actor.wait_until(lambda: not actor.window.tasks.running)
    view.username.setText("zofia")
    view.passphrase.setText("these are not the words")
    view.sign_in_button.click()
    actor.wait_until(lambda: view.problem.isVisible())
    assert "Incorrect passphrase" in view.problem.text()
    assert actor.window.session is None
    view.passphrase.setText(get_demo_person(school, "zofia").passphrase)
    view.sign_in_button.click()
    actor.settle()
    actor.wait_for_text("Zofia")


def test_dashboard_shows_due_work_new_materials_and_progress(mia: Actor) -> None:
    texts = mia.visible_text()
    assert "Good" in texts
    assert "days left" in texts
    assert "New materials" in texts
    assert " done" in texts


def test_ui_uses_cluster_time_when_local_clock_is_wrong(mia: Actor) -> None:
    shell = mia.window.shell
    status = mia.run(shell.session.status())
    assert status.ahead_ms == 0
    shell.show_node_status(structs.replace(status, ahead_ms=HOUR_MS))
    assert now_ms() - time.time_ns() // 1_000_000 > HOUR_MS // 2
    shell.show_node_status(status)
    assert now_ms() - time.time_ns() // 1_000_000 < HOUR_MS // 2


def test_focus_stays_on_row_after_reload(mia: Actor) -> None:
    rows = [
        row for row in mia.page.findChildren(QPushButton) if row.objectName().startswith("dashboard.due.")
    ]
    name = rows[-1].objectName()
    rows[-1].setFocus()
    mia.page.needs_render = lambda *_data: True
    mia.press_keys("F5")
    mia.settle()
    mia.wait_until(lambda: mia.window.focusWidget().objectName() == name)
    assert mia.window.focusWidget() is not rows[-1]


def test_opened_material_is_marked_read_and_can_be_saved(mia: Actor, tmp_path: Path) -> None:
    session = mia.window.session

    async def unread() -> dict[str, MaterialRow]:
        materials = await session.query(list_unread_materials, session.person.number)
        return {row.content.title: row for row in materials}

    async def is_read() -> bool:
        return title not in await unread()

    materials = mia.run(unread())
    title = min(materials)
    mia.page.navigate_to("material", materials[title].material, title, materials[title].course)
    mia.settle()
    mia.wait_until(lambda: mia.page.reader.pages > 1)
    mia.press("reader.save", settle=False)
    mia.choose_file(tmp_path / "copy.pdf")
    mia.wait_until(lambda: (tmp_path / "copy.pdf").exists())
    assert (tmp_path / "copy.pdf").read_bytes().startswith(b"%PDF")
    mia.window.shell.go_back()
    mia.settle()
    mia.run(eventually(is_read))


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "The file is empty (work.pdf)."),
        (b"just text, no PDF", "The file is not a PDF (work.pdf)."),
        (SAMPLE.read_bytes()[:2000], "The PDF is incomplete"),
    ],
    ids=["empty", "text", "truncated"],
)
def test_invalid_file_is_reported_before_upload(
    mia: Actor, tmp_path: Path, content: bytes, message: str
) -> None:
    open_due(mia)
    bad = tmp_path / "work.pdf"
    bad.write_bytes(content)
    mia.page.submit_panel.selection.picker.drop_zone.dropped.emit(bad)
    mia.wait_until(lambda: message in mia.page.submit_panel.error_banner.text())
    assert mia.page.submit_panel.selection.picker.drop_zone.isVisible()
    assert mia.page.submit_panel.selection.picker.drop_zone.isEnabled()
    assert mia.window.focusWidget() is mia.page.submit_panel.selection.picker.drop_zone.choose


@pytest.mark.usefixtures("cluster")
def test_submit_view_receipt_and_resubmit(open_app, tmp_path: Path) -> None:
    actor: Actor = open_app("C").sign_in("yusuf")
    open_due(actor)
    panel = actor.page.submit_panel
    actor.press("submission.drop.choose", settle=False)
    actor.choose_file(SAMPLE)
    actor.wait_until(lambda: panel.submit_button.isVisible())
    assert "2 pages" in actor.visible_text(panel)
    actor.type("submission.note", "Part C is short, sorry.")
    steps: list[int] = []
    show_step = panel.progress.show_progress
    panel.progress.show_progress = lambda step: (
        show_step(step),
        steps.append(panel.progress.completed_stages),
    )
    QTest.keyClick(panel.submit_button, Qt.Key.Key_Space)
    actor.wait_for_text("RECEIPT")
    actor.wait_for_text("Synced to")
    assert steps == sorted(steps), "progress must be monotonic"
    card = panel.receipt.card
    assert "Synced to" in actor.visible_text(card)
    font_sizes = {
        child.text(): child.font().pointSizeF() for child in card.findChildren(QLabel) if child.isVisible()
    }
    assert max(font_sizes, key=font_sizes.__getitem__) == "Submitted"
    assert "SHA-256" not in actor.visible_text(card)
    actor.press("receipt.details", settle=False)
    assert "SHA-256" in actor.visible_text(card)
    assert SAMPLE.name in actor.visible_text(card)
    actor.press("receipt.copy_digest", settle=False)
    assert QApplication.clipboard().text() == hashlib.sha256(SAMPLE.read_bytes()).hexdigest()
    actor.press("receipt.save", settle=False)
    actor.choose_file(tmp_path / "receipt.pdf")
    actor.wait_until(lambda: (tmp_path / "receipt.pdf").exists())
    (page,) = PdfReader(tmp_path / "receipt.pdf").pages
    assert actor.window.session.school in page_text(page)

    actor.settle()
    actor.press("submission.resubmit", settle=False)
    panel.selection.picker.drop_zone.dropped.emit(SAMPLE)
    actor.wait_until(lambda: panel.submit_button.isVisible())
    assert not panel.submit_button.isEnabled(), "an identical file must not create a new version"
    assert "No changes since your last submission" in actor.visible_text(panel)
    panel.selection.start_over()
    actor.press("submission.resubmit", settle=False)
    panel.selection.picker.drop_zone.dropped.emit(OTHER)
    actor.wait_until(lambda: panel.submit_button.isVisible() and panel.submit_button.isEnabled())
    assert "This replaces version 1" in actor.visible_text(panel)
    panel.submit_button.click()
    actor.wait_for_text("Version 2")
    actor.settle()
    actor.press("assignment.version.1")
    actor.wait_until(lambda: actor.page.reader.pages == 2)
    actor.wait_for_text("Part C is short, sorry.")


@pytest.mark.usefixtures("cluster")
def test_receipt_updates_automatically_when_durable(open_app, monkeypatch: pytest.MonkeyPatch) -> None:
    """The node does not know about the second replica when it is first queried."""
    load_receipt, calls, is_replicated = receipts.load_receipt, [], [True]

    async def stale_receipt(*args: Any, **kwargs: Any) -> receipts.ReceiptDetails:
        calls.append(args)
        receipt = await load_receipt(*args, **kwargs)
        return receipt if is_replicated[-1] else replace(receipt, state=ItemState.ACCEPTED)

    async def never_finish(*_args: Any, **_kwargs: Any) -> None:
        await asyncio.Event().wait()

    actor: Actor = open_app("A", replace(INTERVALS, receipt_poll_ms=50)).sign_in("zofia")
    open_due(actor)
    panel = actor.page.submit_panel
    panel.selection.picker.drop_zone.dropped.emit(OTHER)
    actor.wait_until(lambda: panel.submit_button.isVisible())
    panel.submit_button.click()
    actor.wait_for_text("Synced to")
    actor.settle()
    monkeypatch.setattr(receipts, "load_receipt", stale_receipt)
    assignment = actor.page.assignment_id
    for route in (Route("grades"), Route("assignment", assignment)):
        is_replicated.append(False)
        actor.window.shell.navigate(route)
        if route.name == "grades":
            actor.wait_until(lambda: actor.page.is_loaded)
            actor.page.table.select(assignment)
        actor.wait_for_text("waiting to sync to one more")
        is_replicated.append(True)
        actor.wait_for_text("Synced to")
    panel = actor.page.submit_panel

    monkeypatch.setattr(submit, "wait_for_submission", never_finish)
    actor.press("submission.resubmit", settle=False)
    panel.selection.picker.drop_zone.dropped.emit(SAMPLE)
    actor.wait_until(lambda: panel.submit_button.isVisible() and panel.submit_button.isEnabled())
    panel.submit_button.click()
    actor.wait_until(lambda: panel._pending_item is not None)
    before = len(calls)
    panel.receipt._poll_timer.timeout.emit()
    actor.run(asyncio.sleep(0))
    assert len(calls) == before, "the old receipt must not be polled during a resubmission"


def test_submission_continues_after_navigating_away(open_app) -> None:
    actor: Actor = open_app("A").sign_in("zofia")
    open_due(actor)
    assignment = actor.page._assignment
    panel = actor.page.submit_panel
    panel.selection.picker.drop_zone.dropped.emit(OTHER)
    actor.wait_until(lambda: panel.submit_button.isVisible())
    assert isinstance(panel.selection.prepared, PreparedSubmission)
    panel.submit_button.click()
    actor.window.shell.navigate(Route("grades"))
    actor.settle()
    actor.window.shell.navigate(Route("assignment", assignment))
    actor.wait_for_text("RECEIPT")


@pytest.mark.usefixtures("cluster")
def test_interrupted_submission_is_listed_and_resumes_at_next_sign_in(open_app) -> None:
    actor: Actor = open_app("A").sign_in("zofia")
    open_due(actor)
    assignment, title = actor.page._assignment, actor.page._details.row.content.title
    session, client_session = actor.window.session, random_bytes(16)
    file, now = actor.run(inspect_file(SAMPLE)), time.time_ns() // 1_000_000
    unfinished = PendingUpload(assignment, title, "", (file,), client_session, now)
    actor.run(session.local_autosaves.save(f"submit/{client_session.hex()}", unfinished))  # as after a crash
    actor.window.shell.refresh_status()
    actor.wait_until(lambda: "1 item waiting" in actor.window.shell.status.text())
    actor.press("header.status", settle=False)
    table = actor.find("waiting.items")
    actor.wait_until(lambda: table.rows.rows)
    assert [row.text for row in table.rows.rows] == ["Not saved yet"]
    assert title in table.rows.rows[0].label
    actor.close()

    restarted: Actor = open_app("A").sign_in("zofia")
    restarted.window.shell.navigate(Route("assignment", assignment))
    restarted.wait_for_text("RECEIPT")
    restarted.wait_until(lambda: "All work synced" in restarted.window.shell.status.text())
    assert any("saved and syncing" in message.text for message in restarted.window.messages.history)


def test_status_distinguishes_unreplicated_from_queued_items(mia: Actor) -> None:
    shell = mia.window.shell
    shell.tasks.cancel()
    shell._show_status(UserWrites(accepted=2))
    assert shell.status.text().strip() == "2 items syncing"
    shell._show_status(UserWrites(pending=1, accepted=2))
    assert shell.status.text().strip() == "1 item waiting to sync"


def test_viewing_grade_clears_badge(mia: Actor) -> None:
    badge = mia.window.shell.sidebar.badges["grades"]
    mia.press("nav.grades")
    lines = mia.page.table.rows.rows
    mia.page.table.select(next(line.assignment for line in lines if "A clear trace" in line.content.feedback))
    mia.wait_for_text("A clear trace.")
    assert "18 of 20" in mia.visible_text()
    mia.wait_until(lambda: not badge.isVisible())


def test_my_work_does_not_repeat_graded_beside_the_points(mia: Actor) -> None:
    mia.press("nav.grades")
    rows = mia.page.table.rows
    number = next(n for n, line in enumerate(rows.rows) if "A clear trace" in line.content.feedback)
    mia.wait_until(lambda: not rows.index(number, 2).data())
    assert rows.index(number, 1).data() == "18 / 20"


def test_assignment_page_says_graded_like_the_course_page(mia: Actor) -> None:
    mia.press("nav.grades")
    line = next(line for line in mia.page.table.rows.rows if "A clear trace" in line.content.feedback)
    mia.window.shell.navigate(Route("assignment", line.assignment))
    mia.settle()
    assert mia.page._status_pill.text() == "Graded"


def test_lock_clears_keys_and_page_and_unlock_restores_them(mia: Actor, school) -> None:
    mia.press("nav.grades")
    session = mia.window.session
    mia.window.messages.info("Only Mia may read this")
    mia.press_keys("Ctrl+L")
    mia.wait_until(lambda: session.locked)
    assert not mia.window.toasts.open_toasts()
    assert mia.window.shell.page is None
    assert "My work" not in mia.visible_text()
    lock = mia.window.findChild(LockView)
    lock.passphrase.setText("wrong")
    lock.unlock_button.click()
    mia.wait_until(lambda: lock.problem.isVisible())
    assert session.locked
    lock.passphrase.setText(get_demo_person(school, "mia").passphrase)
    lock.unlock_button.click()
    mia.wait_until(lambda: not session.locked)
    mia.settle()
    mia.wait_for_text("My work")


def test_idle_session_locks_automatically(mia: Actor) -> None:
    session = mia.window.session
    mia.clock_s += mia.window.session.idle_minutes * 60
    mia.wait_until(lambda: session.locked)


def test_switch_user_leaves_first_session_locked(mia: Actor, school) -> None:
    first = mia.window.session
    mia.lock()
    mia.press("lock.switch", settle=False)
    mia.wait_until(lambda: first.locked)
    assert mia.find("signin.back_to_locked").text().strip() == "Back to Mia Larsen (locked)"
    mia.sign_in("omar")
    assert mia.window.session.person.username == "omar"
    mia.wait_for_text("To grade")
    assert first.locked


def test_clicking_the_current_sidebar_item_keeps_it_highlighted(mia: Actor) -> None:
    for _click in range(2):
        mia.press("nav.grades")
        assert mia.find("nav.grades").isChecked()


def test_message_history_is_kept_until_sign_out(mia: Actor) -> None:
    mia.window.messages.info("Receipt code copied")
    mia.choose_menu_item("header.person", "header.history")
    (message,) = mia.find("status_history.messages").rows.rows
    assert message.text == "Receipt code copied"
    assert find_label_problems(mia.dialog("status_history")) == []
    mia.press("status_history.ok", settle=False)
    mia.wait_until_closed("status_history")
    mia.window.sign_out()
    mia.wait_until(lambda: mia.window.session is None)
    assert not mia.window.messages.history


def test_sign_out_clears_session_and_form(mia: Actor) -> None:
    session = mia.window.session
    mia.press_keys("Ctrl+Shift+Q")
    mia.wait_until(lambda: mia.window.session is None)
    mia.wait_until(lambda: mia.window.sign_in_view.isVisible())
    assert session.locked
    assert mia.window.shell is None
    assert mia.window.sign_in_view.passphrase.text() == ""
