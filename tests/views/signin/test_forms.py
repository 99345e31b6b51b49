"""Sign-in screens and general form behaviour: keyboard use, focus, errors and accessible names."""

import sys
from itertools import pairwise
from pathlib import Path

import pytest
from msgspec.structs import replace
from PySide6.QtCore import QMimeData, QPointF, Qt, QTimer, QUrl
from PySide6.QtGui import QDropEvent
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QLabel, QLineEdit, QWidget

from lms_desktop.client.errors import InvalidInputError, SignInError
from lms_desktop.client.formatting import format_size
from lms_desktop.client.session import Person, Role
from lms_desktop.protocol.local import NodeStatus
from lms_desktop.views.signin.signin import LockView, PassphraseView, SignInView
from lms_desktop.views.signin.welcome import WelcomeView
from lms_desktop.views.widgets.common import Banner, ScrollPage, button, label, named, relabel
from lms_desktop.views.widgets.dialogs import Dialog, form_field
from lms_desktop.views.widgets.due_date_edit import DueDateEdit
from lms_desktop.views.widgets.fields import DropZone
from lms_desktop.views.widgets.notifications import Notifier
from lms_desktop.views.widgets.preferences import Preferences
from tests.views.accessibility import find_label_problems
from tests.views.runner import Runner, find


@pytest.fixture
def show_view(themed_app, qtbot):
    def show(view: QWidget) -> QWidget:
        qtbot.addWidget(view)
        view.resize(1280, 800)
        with qtbot.waitActive(view):
            view.show()
            view.activateWindow()
        return view

    return show


def test_sign_in_by_keyboard(show_view, qtbot) -> None:
    view = show_view(SignInView())
    view.username.setFocus()
    QTest.keyClicks(view.username, "mia ")
    QTest.keyClick(view.username, Qt.Key.Key_Return)
    assert view.passphrase.hasFocus()
    QTest.keyClicks(view.passphrase, "four quiet words here")
    with qtbot.waitSignal(view.sign_in_requested) as signal:
        QTest.keyClick(view.passphrase, Qt.Key.Key_Return)
    assert signal.args == ["mia", "four quiet words here"]
    assert not view.sign_in_button.isEnabled()


def test_passphrase_is_masked_until_revealed(show_view) -> None:
    view = show_view(SignInView())
    assert view.passphrase.echoMode() == QLineEdit.EchoMode.Password
    view.show_passphrase.click()
    assert view.passphrase.echoMode() == QLineEdit.EchoMode.Normal


def test_failed_sign_in_shows_error_and_keeps_username(show_view) -> None:
    view = show_view(SignInView())
    view.username.setText("mia")
    view.passphrase.setText("wrong")
    view.sign_in_button.click()
    view.show_error(SignInError("Incorrect passphrase.", hint="Try again."))
    assert view.problem.text() == "Incorrect passphrase. Try again."
    assert view.username.text() == "mia"
    assert view.passphrase.hasFocus()
    assert view.sign_in_button.isEnabled()


def test_empty_sign_in_focuses_missing_field(show_view, qtbot) -> None:
    view = show_view(SignInView())
    with qtbot.assertNotEmitted(view.sign_in_requested):
        view.sign_in_button.click()
    assert view.problem.isVisible()
    assert view.username.hasFocus()


def test_dialog_focuses_first_field_and_tabs_to_buttons(show_view, qtbot) -> None:
    view = show_view(QWidget())
    dialog = Dialog(view, "sample", "Sample", "&Save", Notifier(view))
    title, code = QLineEdit(), QLineEdit()
    dialog.add(form_field("&Title", title), form_field("&Code", code))
    dialog.submit_button.setEnabled(False)
    with qtbot.waitActive(dialog):
        dialog.open()
    assert dialog.focusWidget() is title
    dialog.submit_button.setEnabled(True)
    order = [title, code, dialog.cancel_button, dialog.submit_button, title]
    assert dialog.focusWidget() is title
    for before, after in pairwise(order):
        QTest.keyClick(before, Qt.Key.Key_Tab)
        assert dialog.focusWidget() is after


def test_dialog_without_fields_focuses_primary_button(show_view, qtbot) -> None:
    view = show_view(QWidget())
    dialog = Dialog(view, "sample", "Sample", "&Save", Notifier(view))
    with qtbot.waitActive(dialog):
        dialog.open()
    assert dialog.focusWidget() is dialog.submit_button


def test_enter_in_field_does_not_submit_publishing_or_destructive_dialog(show_view, run: Runner) -> None:
    view = show_view(QWidget())
    done: list[str] = []

    async def work() -> None:
        done.append(title.text())

    for risk in ("visible", "danger"):
        dialog = Dialog(view, "sample", "Sample", "&Publish to 28 students", Notifier(view), risk=risk)
        title, other = QLineEdit(), QLineEdit()
        dialog.add(form_field("&Title", title), form_field("&Code", other))
        dialog.on_submit = work
        dialog.open()
        run.until(dialog.isActiveWindow)
        QTest.keyClicks(title, "Essay")
        for _ in range(5):
            QTest.keyClick(dialog.focusWidget(), Qt.Key.Key_Return)
        assert not dialog.tasks.running
        assert dialog.isVisible()
        assert dialog.focusWidget() is other, "Enter must stop at the last field"
        assert not done
        QTest.keyClick(other, Qt.Key.Key_Return, Qt.KeyboardModifier.ControlModifier)
        run.until(lambda: done)
        assert done.pop() == "Essay"


def test_destructive_dialog_does_not_focus_primary_button(show_view, run: Runner) -> None:
    view = show_view(QWidget())
    dialog = Dialog(view, "sample", "Sample", "&Remove", Notifier(view), risk="danger")
    dialog.open()
    run.until(dialog.isActiveWindow)
    for _ in range(3):
        QTest.keyClick(dialog.focusWidget(), Qt.Key.Key_Return)
    assert dialog.isVisible()


def test_dialog_opens_at_content_height(show_view) -> None:
    view = show_view(QWidget())
    dialog = Dialog(view, "sample", "Sample", "&Save", Notifier(view), width=860)
    banner = Banner("1 will be released now, 1 skipped, 1 was already released.")
    dialog.add(banner)
    dialog.open()
    assert banner.height() == banner.heightForWidth(banner.width())


def test_dialog_grows_to_fit_button_label(show_view, qtbot) -> None:
    view = show_view(QWidget())
    dialog = Dialog(view, "sample", "Sample", "&Save", Notifier(view), risk="visible")
    dialog.open()
    relabel(dialog.submit_button, "&Give all students of both courses two more days for their essays")
    qtbot.waitUntil(lambda: dialog.submit_button.width() >= dialog.submit_button.sizeHint().width())


def test_dialog_grows_to_fit_new_content(show_view, qtbot) -> None:
    view = show_view(QWidget())
    dialog = Dialog(view, "sample", "Sample", "&Save", Notifier(view))
    line = label("One line.", wrap=True)
    dialog.add(line)
    dialog.open()
    line.setText("A sentence that needs more than one line of the dialog. " * 5)
    qtbot.waitUntil(lambda: line.height() >= line.heightForWidth(line.width()))
    qtbot.waitUntil(lambda: line.visibleRegion().boundingRect().height() == line.height())


def test_page_scrolls_only_when_content_overflows(show_view) -> None:
    sentence = "A sentence that wraps only where the page is narrow. " * 2
    page = show_view(ScrollPage(*(label(sentence, wrap=True) for _ in range(8))))
    page.resize(1280, 330)
    assert page.widget().heightForWidth(page.viewport().width()) <= page.viewport().height()
    assert page.verticalScrollBar().maximum() == 0
    page.resize(1280, 120)
    assert page.verticalScrollBar().maximum() > 0


@pytest.mark.parametrize(
    ("size", "text"),
    [
        (0, "0 bytes"),
        (999, "999 bytes"),
        (2_822, "2.8 kB"),
        (9_949, "9.9 kB"),
        (9_950, "10 kB"),
        (340_499, "340 kB"),
        (999_499, "999 kB"),
        (999_500, "1.0 MB"),
        (1_250_001, "1.3 MB"),
        (999_949_000, "999.9 MB"),
        (999_951_000, "1.0 GB"),
    ],
)
def test_file_size_is_rounded(size: int, text: str) -> None:
    assert format_size(size) == text


def test_due_date_field_detects_past_date(show_view) -> None:
    due = show_view(DueDateEdit("test.due", "Due date", "Europe/Oslo"))
    assert not due.is_past()
    due.setDateTime(due.dateTime().addDays(-8))
    assert due.is_past()


def test_invitation_form_emits_code(show_view, qtbot) -> None:
    view = show_view(SignInView())
    find(view, "signin.to_invitation").click()
    assert view.invitation_code.hasFocus()
    QTest.keyClicks(view.invitation_code, "one two three four five six")
    with qtbot.waitSignal(view.invitation_entered) as signal:
        QTest.keyClick(view.invitation_code, Qt.Key.Key_Return)
    assert signal.args == ["one two three four five six"]


def test_new_passphrase_requires_confirmation_and_cannot_be_copied(show_view, qtbot) -> None:
    view = show_view(PassphraseView("Mia Larsen", "mia", "marble lantern quiet orchard"))
    assert not view.continue_button.isEnabled()
    assert view.findChild(QWidget, "passphrase.copy") is None
    assert not view.findChild(QWidget, "passphrase.digits").isVisible()
    find(view, "passphrase.show_digits").click()
    for name in ("passphrase.words", "passphrase.digits"):
        assert not find(view, name).textInteractionFlags() & Qt.TextInteractionFlag.TextSelectableByMouse
    view.written_down.click()
    with qtbot.waitSignal(view.confirmed):
        view.continue_button.click()


def test_repair_is_offered_only_after_a_fault_or_a_request_for_help(show_view) -> None:
    view = show_view(SignInView())
    repair = view.findChild(QWidget, "signin.repair")
    healthy = NodeStatus("learner", 1, 1, 9, 9, b"", b"", 0, True, ())
    view.show_node_status(healthy)
    assert not repair.isVisible()
    find(view, "signin.forgot").click()
    assert repair.isVisible()
    view.reset()
    assert not repair.isVisible()
    view.show_node_status(replace(healthy, quorum=False))
    assert repair.isVisible()


def test_a_button_stays_under_the_pointer_while_a_message_is_shown(show_view, qtbot) -> None:
    view = show_view(SignInView())
    find(view, "signin.forgot").click()
    repair = find(view, "signin.repair")
    QTest.mousePress(repair, Qt.MouseButton.LeftButton)
    assert view.problem.isVisible(), "hiding it would move the button, and lose the click"
    with qtbot.waitSignal(view.repair_chosen):
        QTest.mouseRelease(repair, Qt.MouseButton.LeftButton)
    assert not view.problem.isVisible()


def test_undo_does_not_bring_back_what_the_last_person_typed(show_view) -> None:
    view = show_view(SignInView())
    view.show_passphrase.setChecked(True)
    fields = (view.username, view.passphrase, view.invitation_code)
    for edit in fields:
        edit.insert("marble lantern")
    view.reset()
    view.show_passphrase.setChecked(True)
    for edit in fields:
        edit.undo()
        assert edit.text() == ""


def test_lock_screen_shows_the_passphrase_on_request_and_erases_an_abandoned_one(show_view) -> None:
    view = show_view(LockView(Person(7, "mia", "Mia Larsen", Role.STUDENT, 1), has_pin=False))
    QTest.keyClicks(view.passphrase, "marble")
    assert view.passphrase.displayText() != "marble"
    find(view, "lock.show").click()
    assert view.passphrase.displayText() == "marble"
    timer = view.passphrase.findChild(QTimer)
    assert timer.isActive()
    timer.timeout.emit()
    view.passphrase.undo()
    assert view.passphrase.text() == ""


def test_unlock_requires_only_passphrase(show_view, qtbot) -> None:
    view = show_view(LockView(Person(7, "mia", "Mia Larsen", Role.STUDENT, 1), has_pin=False))
    view.passphrase.setFocus()
    QTest.keyClicks(view.passphrase, "words")
    with qtbot.waitSignal(view.unlock_requested) as signal:
        QTest.keyClick(view.passphrase, Qt.Key.Key_Return)
    assert signal.args == ["words"]


def test_create_school_form_reports_missing_field(show_view) -> None:
    view = show_view(WelcomeView("PC-01"))
    find(view, "welcome.create").click()
    find(view, "welcome.create_now").click()
    assert view.create_problem.text() == "Enter the school's name."
    assert view.school.hasFocus()
    QTest.keyClick(view, Qt.Key.Key_Escape)
    assert find(view, "welcome.join")


def test_enter_advances_through_create_school_form_and_submits(show_view) -> None:
    view = show_view(WelcomeView("PC-01"))
    requests = []
    view.create_requested.connect(lambda *school: requests.append(school))
    find(view, "welcome.create").click()
    for edit in (view.school, view.name, view.username):
        assert edit.hasFocus()
        assert not requests
        QTest.keyClicks(edit, "ines")
        QTest.keyClick(edit, Qt.Key.Key_Return)
    assert [(school[0], *school[3:]) for school in requests] == [("ines",) * 3]
    assert "takes a few seconds" in view.create_problem.text()


def test_demo_starts_in_separate_process(show_view, run: Runner, tmp_path: Path, monkeypatch) -> None:
    script = tmp_path / "demo.py"
    script.write_text(
        f"import sys, pathlib; pathlib.Path({str(tmp_path / 'subcommand')!r}).write_text(sys.argv[1])"
    )
    monkeypatch.setattr(
        "lms_desktop.views.signin.welcome.subprocess_command",
        lambda *args: [sys.executable, str(script), *args],
    )
    view = show_view(WelcomeView("PC-01"))
    demo = find(view, "welcome.demo")
    demo.click()
    assert not demo.isEnabled(), "a second click must not start another demo"
    run.until(lambda: (tmp_path / "subcommand").exists() and (tmp_path / "subcommand").read_text() == "demo")


def test_demo_launch_failure_shows_error(show_view, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(
        "lms_desktop.views.signin.welcome.subprocess_command",
        lambda *args: [str(tmp_path / "missing"), *args],
    )
    view = show_view(WelcomeView("PC-01"))
    find(view, "welcome.demo").click()
    assert "Could not start the demo" in " ".join(text.text() for text in view.findChildren(QLabel))
    assert find(view, "welcome.demo").isEnabled()


def test_drop_zone_emits_dropped_path(show_view, qtbot, tmp_path: Path) -> None:
    zone = show_view(DropZone("test.drop", "Drop it here"))
    data = QMimeData()
    data.setUrls([QUrl.fromLocalFile(str(tmp_path / "essay.pdf"))])
    with qtbot.waitSignal(zone.dropped) as dropped:
        zone.dropEvent(
            QDropEvent(
                QPointF(5, 5),
                Qt.DropAction.CopyAction,
                data,
                Qt.MouseButton.LeftButton,
                Qt.KeyboardModifier.NoModifier,
            )
        )
    assert dropped.args == [tmp_path / "essay.pdf"]


@pytest.fixture
def dialog(show_view, run: Runner):
    parent = show_view(QWidget())
    dialog = Dialog(parent, "test_dialog", "A question", "&Do it", Notifier(parent))
    dialog.answer = named(QLineEdit(), "test_dialog.answer", "Answer")
    dialog.add(form_field("&Answer", dialog.answer))
    dialog.open()
    yield dialog
    parent.close()


def test_error_keeps_dialog_open_with_its_input(dialog: Dialog, run: Runner) -> None:
    async def reject() -> None:
        raise InvalidInputError("This username is taken.", hint="Choose another.")

    dialog.on_submit = reject
    dialog.answer.setText("mia")
    QTest.keyClick(dialog.answer, Qt.Key.Key_Return)
    run.until(lambda: dialog.error_banner.text())
    assert dialog.error_banner.text() == "This username is taken. Choose another."
    assert dialog.isVisible()
    assert dialog.answer.text() == "mia"
    assert dialog.submit_button.isEnabled()


def test_error_clears_on_user_input(dialog: Dialog, run: Runner) -> None:
    pick = button("Choose a PDF", "test_dialog.pick")
    dialog.add(pick)

    def show_error() -> None:
        dialog.show_error(InvalidInputError("This username is taken."))

    show_error()
    QTest.keyClicks(dialog.answer, "x")
    assert not dialog.error_banner.isVisible()
    pick.clicked.connect(show_error)
    show_error()
    pick.click()
    assert dialog.error_banner.isVisible(), "an error raised by the click must stay visible"
    pick.clicked.disconnect(show_error)
    pick.click()
    assert not dialog.error_banner.isVisible()


def test_successful_action_closes_dialog(dialog: Dialog, run: Runner, qtbot) -> None:
    done = []

    async def work() -> None:
        done.append(dialog.answer.text())

    dialog.on_submit = work
    dialog.answer.setText("yes")
    closed: list[int] = []
    dialog.finished.connect(closed.append)
    QTest.keyClick(dialog.answer, Qt.Key.Key_Return)
    run.until(lambda: closed)
    assert done == ["yes"]


def test_escape_cancels_a_dialog(dialog: Dialog, run: Runner) -> None:
    closed: list[int] = []
    dialog.finished.connect(closed.append)
    QTest.keyClick(dialog, Qt.Key.Key_Escape)
    assert closed == [0]


@pytest.mark.parametrize(
    "make_view",
    [
        SignInView,
        lambda: WelcomeView("PC-01"),
        lambda: PassphraseView("Mia Larsen", "mia", "marble lantern"),
        lambda: LockView(Person(7, "mia", "Mia Larsen", Role.STUDENT, 1), has_pin=False),
    ],
    ids=["sign in", "welcome", "passphrase", "lock"],
)
def test_sign_in_screens_have_accessible_names(show_view, make_view) -> None:
    assert find_label_problems(show_view(make_view())) == []


def test_accessibility_check_detects_unnamed_button(show_view) -> None:
    box = QWidget()
    inner = button("", "", icon_name="plus", accessible_name="")
    inner.setParent(box)
    show_view(box)
    assert len(find_label_problems(box)) == 2


def test_preferences_persist_and_invalid_values_fall_back_to_defaults(tmp_path: Path) -> None:
    first = Preferences(tmp_path)
    first.scheme = "dark"
    first.scale_percent = 150
    del first
    assert Preferences(tmp_path).scheme == "dark"
    assert Preferences(tmp_path).scale_percent == 150
    (tmp_path / "app.ini").write_text("[General]\nscheme=loud\nsize=9000\n")
    other = Preferences(tmp_path)
    assert (other.scheme, other.scale_percent) == ("system", 100)


def test_growing_dialog_keeps_status_and_buttons_on_screen(show_view) -> None:
    view = show_view(QWidget())
    screen = view.screen().availableGeometry()
    view.setGeometry(screen)
    dialog, status = Dialog(view, "sample", "Sample", "&Save", Notifier(view)), QLineEdit()
    dialog.add_status(status)
    dialog.open()
    dialog.move(0, screen.center().y())
    for field in (QLineEdit() for _ in range(40)):
        dialog.add(field)
        field.show()
    dialog.fit_to_content()
    for widget in (status, dialog.submit_button):
        assert screen.contains(widget.mapToGlobal(widget.rect().center()))
