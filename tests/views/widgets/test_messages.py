"""Toast messages: notices expire, while errors stay and offer advice and details."""

import asyncio

import pytest
from PySide6.QtCore import Qt
from PySide6.QtGui import QAccessible, QGuiApplication
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QPlainTextEdit, QPushButton, QSizePolicy, QWidget

from lms_desktop.client.errors import (
    InvalidFileError,
    InvalidInputError,
    NodeUnreachableError,
    SignedOutError,
)
from lms_desktop.views.widgets import screen_reader
from lms_desktop.views.widgets.common import button, vbox
from lms_desktop.views.widgets.notifications import (
    MAX_HISTORY,
    MAX_OPEN_TOASTS,
    Notifier,
    ToastAction,
    ToastArea,
    describe_error,
)
from lms_desktop.views.widgets.status_bar import StatusBar, StatusMessage, TwoLineLabel
from lms_desktop.views.widgets.tasks import TaskScope
from tests.views.accessibility import find_clipped_widgets, find_label_problems, find_mnemonic_clashes
from tests.views.barrier import wait_for_layout
from tests.views.runner import Runner, find, visible_text


@pytest.fixture
def window(themed_app, qtbot) -> QWidget:
    window = QWidget()
    qtbot.addWidget(window)
    window.resize(1280, 800)
    window.route = Notifier(window)
    window.toasts = ToastArea(window, window.route)
    window.work = button("Send", "window.work")
    window.work.setSizePolicy(QSizePolicy.Policy.Expanding, QSizePolicy.Policy.Expanding)
    window.setLayout(vbox(window.work, window.toasts, gap=0, stretch=0))
    window.show()
    return window


def test_expected_error_shows_message_location_and_hint(window: QWidget) -> None:
    window.route.error(InvalidFileError("The file is empty.", location="essay.pdf", hint="Save it again."))
    (toast,) = window.toasts.open_toasts()
    assert toast.message.text == "The file is empty (essay.pdf)."
    assert toast.message.hint == "Save it again."
    assert not toast.message.details


def test_unexpected_error_hides_copyable_traceback_behind_details(window: QWidget, caplog) -> None:
    try:
        raise KeyError("passport")
    except KeyError as error:
        window.route.error(error)
    (toast,) = window.toasts.open_toasts()
    assert "Traceback" not in toast.message.text + toast.message.hint
    assert not [text for text in window.findChildren(QPlainTextEdit) if text.isVisible()]
    find(window, "toast.details").click()
    assert "KeyError: 'passport'" in find(window, "toast.details_text").toPlainText()
    find(window, "toast.copy").click()
    assert "KeyError: 'passport'" in QGuiApplication.clipboard().text()
    assert any(record.exc_info for record in caplog.records), "the error must also be logged"


def test_error_toasts_take_no_mnemonic_from_the_page_or_each_other(window: QWidget, qtbot) -> None:
    window.work.setText("&Create")
    for source in ("first", "second"):
        window.route.error(KeyError("passport"), source)
    qtbot.waitUntil(lambda: [toast.isVisible() for toast in window.toasts.open_toasts()] == [False, True])
    assert find_mnemonic_clashes(window) == []


def test_notices_expire_and_errors_persist(window: QWidget) -> None:
    window.route.error(NodeUnreachableError("The service does not answer."))
    window.route.success("Saved")
    stays = [toast.message.is_persistent for toast in window.toasts.open_toasts()]
    assert stays == [True, False]


def test_escape_closes_the_newest_message(window: QWidget) -> None:
    window.route.error(NodeUnreachableError("The service does not answer."))
    window.route.error(InvalidFileError("The file is empty."))
    QTest.keyClick(window, Qt.Key.Key_Escape)
    assert [toast.message.text for toast in window.toasts.open_toasts()] == ["The service does not answer."]
    QTest.keyClick(window, Qt.Key.Key_Escape)
    assert not window.toasts.open_toasts()


def test_error_is_dismissed_when_same_task_succeeds(window: QWidget, run: Runner) -> None:
    tasks = TaskScope(window.route)
    reads = iter([InvalidInputError("Line 1: the column name is missing."), None])

    async def read() -> None:
        if error := next(reads):
            raise error

    async def other() -> None:
        pass

    run(tasks.start(read()))
    run(tasks.start(other()))
    assert [toast.message.text for toast in window.toasts.open_toasts()] == [
        "Line 1: the column name is missing."
    ]
    run(tasks.start(read()))
    assert not window.toasts.open_toasts()
    assert len(window.route.history) == 1, "the error must stay in the history"


def test_signed_out_error_is_not_shown(window: QWidget, run: Runner) -> None:
    async def read() -> None:
        raise SignedOutError("Your session is locked.")

    run(TaskScope(window.route).start(read()))
    assert not window.toasts.open_toasts()
    assert not window.route.history


def texts(window: QWidget) -> list[str]:
    return [toast.message.text for toast in window.toasts.open_toasts()]


def test_toast_limit_evicts_warnings_before_errors(window: QWidget) -> None:
    window.route.error(NodeUnreachableError("The service does not answer."))
    for number in range(MAX_OPEN_TOASTS + 3):
        window.route.warning(f"warning {number}")
    assert len(texts(window)) == MAX_OPEN_TOASTS
    assert texts(window)[0] == "The service does not answer."
    for number in range(MAX_HISTORY + 5):
        window.route.info(f"more {number}")
    assert len(window.route.history) == MAX_HISTORY


def test_problem_returns_when_the_newer_toast_closes_but_a_confirmation_does_not(window: QWidget) -> None:
    window.route.warning("One file was skipped.")
    window.route.success("Imported")
    window.route.success("Published")
    assert visible_text(window).split() == ["Published"]
    find(window, "toast.close").click()
    assert visible_text(window).strip() == "One file was skipped."


def test_double_click_cannot_undo_an_earlier_action(window: QWidget) -> None:
    window.route.info("Page deleted", action=ToastAction("Undo", lambda: None))
    window.route.info("Synced")
    assert texts(window) == ["Page deleted", "Synced"]
    window.route.info("Quiz deleted", action=ToastAction("Undo", lambda: None))
    assert texts(window) == ["Quiz deleted"]


@pytest.mark.parametrize("size", [(1366, 768), (640, 360)])
def test_long_error_takes_two_lines_below_the_content(window: QWidget, run: Runner, size) -> None:
    window.resize(*size)
    run(wait_for_layout())
    content = window.work.geometry()
    hint = "Wait a moment and try again. " * 20
    window.route.error(NodeUnreachableError("It does not answer.", hint=hint))
    run(wait_for_layout())
    assert window.work.geometry() == content
    assert content.bottom() < window.toasts.geometry().top()
    assert find_clipped_widgets(window) == []
    first, second = window.toasts.findChild(TwoLineLabel).lines()
    assert first.startswith("It does not answer. Wait")
    assert second.endswith("…")
    find(window, "toast.details").click()
    assert hint in find(window, "toast.details_text").toPlainText()


def test_warning_with_a_long_list_can_be_read_in_full(window: QWidget) -> None:
    rows = "\n".join(f"Student {number}: not enrolled" for number in range(30))
    window.route.warning("30 grades were not imported.", hint=rows)
    find(window, "toast.details").click()
    assert rows in find(window, "toast.details_text").toPlainText()


def test_duplicate_messages_are_shown_once(window: QWidget) -> None:
    for _ in range(3):
        window.route.error(NodeUnreachableError("It does not answer."))
    assert len(window.toasts.open_toasts()) == 1


def test_error_is_dismissed_on_retry(window: QWidget, run: Runner) -> None:
    tasks, send_button, ended = TaskScope(window.route), QPushButton(window), asyncio.Event()
    fails = iter([True, False])

    async def send() -> None:
        if next(fails):
            raise InvalidInputError("This is not a PDF.")
        await ended.wait()

    run(tasks.start(send(), busy=send_button))
    assert window.toasts.open_toasts()
    retry = tasks.start(send(), busy=send_button)
    run.until(lambda: not window.toasts.open_toasts())
    assert not retry.done()
    ended.set()
    run(retry)


def test_action_runs_and_dismisses_its_toast(window: QWidget) -> None:
    done = []
    window.route.info("Cut off", action=ToastAction("Discard", lambda: done.append(True)))
    find(window, "toast.action").click()
    assert done == [True]
    assert not window.toasts.open_toasts()


def test_toast_buttons_have_accessible_names(window: QWidget) -> None:
    window.route.error(ValueError("x"))
    assert find_label_problems(window) == []


def test_technical_details_are_separate_from_message() -> None:
    message = describe_error(ZeroDivisionError("division by zero"))
    assert "ZeroDivisionError" in message.details
    assert "ZeroDivisionError" not in message.text


def test_an_error_that_was_covered_at_once_is_spoken_when_it_returns(
    window: QWidget, run: Runner, monkeypatch
) -> None:
    spoken = []
    monkeypatch.setattr(QAccessible, "isActive", lambda: True)
    monkeypatch.setattr(
        screen_reader, "_speak", lambda source, text: spoken.append(source.isVisible() and text)
    )
    window.route.error(InvalidInputError("Not posted."))
    window.route.success("Saved")
    run.until(lambda: len(spoken) == 2)
    find(window, "toast.close").click()
    run.until(lambda: "Not posted." in spoken, timeout_s=3)


def test_any_message_that_is_cut_off_can_be_read_in_full(window: QWidget, run: Runner) -> None:
    condition = StatusMessage()
    window.layout().addWidget(StatusBar(QWidget(), condition))
    text = "Turn on the storage computers in room 12. " * 20
    for show, name in ((window.route.info, "toast"), (condition.set_message, "status")):
        show("Short")
        run(wait_for_layout())
        assert not any(link.isVisible() for link in window.findChildren(QPushButton, f"{name}.details"))
        show(text)
        run(wait_for_layout())
        find(window, f"{name}.details").click()
        view = find(window, f"{name}.details_text")
        assert view.toPlainText() == text
        view.window().close()
