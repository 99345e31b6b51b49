"""Toast messages: notices expire, while errors stay and offer advice and details."""

import asyncio

import pytest
from PySide6.QtCore import Qt
from PySide6.QtGui import QGuiApplication
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QLabel, QPlainTextEdit, QPushButton, QSizePolicy, QWidget

from lms_desktop.client.errors import (
    InvalidFileError,
    InvalidInputError,
    NodeUnreachableError,
    SignedOutError,
)
from lms_desktop.views.widgets.common import button, vbox
from lms_desktop.views.widgets.notifications import (
    MAX_HISTORY,
    MAX_VISIBLE_TOASTS,
    Notifier,
    ToastAction,
    ToastArea,
    describe_error,
)
from lms_desktop.views.widgets.tasks import TaskScope
from tests.views.accessibility import find_label_problems, find_mnemonic_clashes
from tests.views.runner import Runner, find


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
    (toast,) = window.toasts.visible_toasts()
    assert toast.message.text == "The file is empty (essay.pdf)."
    assert toast.message.hint == "Save it again."
    assert not toast.message.details


def test_unexpected_error_hides_copyable_traceback_behind_details(window: QWidget, caplog) -> None:
    try:
        raise KeyError("passport")
    except KeyError as error:
        window.route.error(error)
    (toast,) = window.toasts.visible_toasts()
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
    qtbot.waitUntil(lambda: [toast.isVisible() for toast in window.toasts.visible_toasts()] == [True, True])
    assert find_mnemonic_clashes(window) == []


def test_notices_expire_and_errors_persist(window: QWidget) -> None:
    window.route.success("Saved")
    window.route.error(NodeUnreachableError("The service does not answer."))
    stays = [toast.message.is_persistent for toast in window.toasts.visible_toasts()]
    assert stays == [False, True]


def test_escape_closes_the_newest_message(window: QWidget) -> None:
    window.route.error(NodeUnreachableError("The service does not answer."))
    window.route.error(InvalidFileError("The file is empty."))
    QTest.keyClick(window, Qt.Key.Key_Escape)
    assert [toast.message.text for toast in window.toasts.visible_toasts()] == [
        "The service does not answer."
    ]
    QTest.keyClick(window, Qt.Key.Key_Escape)
    assert not window.toasts.visible_toasts()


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
    assert [toast.message.text for toast in window.toasts.visible_toasts()] == [
        "Line 1: the column name is missing."
    ]
    run(tasks.start(read()))
    assert not window.toasts.visible_toasts()
    assert len(window.route.history) == 1, "the error must stay in the history"


def test_signed_out_error_is_not_shown(window: QWidget, run: Runner) -> None:
    async def read() -> None:
        raise SignedOutError("Your session is locked.")

    run(TaskScope(window.route).start(read()))
    assert not window.toasts.visible_toasts()
    assert not window.route.history


def test_toast_limit_evicts_notices_before_errors(window: QWidget) -> None:
    window.route.error(NodeUnreachableError("The service does not answer."))
    for number in range(MAX_VISIBLE_TOASTS + 3):
        window.route.info(f"note {number}")
    shown = [toast.message.text for toast in window.toasts.visible_toasts()]
    assert len(shown) == MAX_VISIBLE_TOASTS
    assert shown[0] == "The service does not answer."
    for number in range(MAX_HISTORY + 5):
        window.route.info(f"more {number}")
    assert len(window.route.history) == MAX_HISTORY


def test_toasts_do_not_overlap_content(window: QWidget, qtbot) -> None:
    window.route.success("Submitted", hint="Safe on three machines.")
    window.route.error(NodeUnreachableError("It does not answer.", hint="Wait a moment and try again. " * 9))
    for size in ((1366, 768), (640, 360)):
        window.resize(*size)
        qtbot.waitUntil(lambda: window.layout().geometry().size() == window.size())
        first, second = (toast.geometry() for toast in window.toasts.visible_toasts())
        assert first.bottom() < second.top()
        assert window.work.geometry().bottom() < window.toasts.geometry().top()
        assert window.rect().contains(window.toasts.geometry())
        for text in window.toasts.findChildren(QLabel):
            assert text.height() >= text.heightForWidth(text.width()), "text is clipped"
    window.toasts.clear()
    qtbot.waitUntil(lambda: window.work.height() == window.height())


def test_duplicate_messages_are_shown_once(window: QWidget) -> None:
    for _ in range(3):
        window.route.error(NodeUnreachableError("It does not answer."))
    assert len(window.toasts.visible_toasts()) == 1


def test_error_is_dismissed_on_retry(window: QWidget, run: Runner) -> None:
    tasks, send_button, ended = TaskScope(window.route), QPushButton(window), asyncio.Event()
    fails = iter([True, False])

    async def send() -> None:
        if next(fails):
            raise InvalidInputError("This is not a PDF.")
        await ended.wait()

    run(tasks.start(send(), busy=send_button))
    assert window.toasts.visible_toasts()
    retry = tasks.start(send(), busy=send_button)
    run.until(lambda: not window.toasts.visible_toasts())
    assert not retry.done()
    ended.set()
    run(retry)


def test_action_runs_and_dismisses_its_toast(window: QWidget) -> None:
    done = []
    window.route.info("Cut off", action=ToastAction("Discard", lambda: done.append(True)))
    find(window, "toast.action").click()
    assert done == [True]
    assert not window.toasts.visible_toasts()


def test_toast_buttons_have_accessible_names(window: QWidget) -> None:
    window.route.error(ValueError("x"))
    assert find_label_problems(window) == []


def test_technical_details_are_separate_from_message() -> None:
    message = describe_error(ZeroDivisionError("division by zero"))
    assert "ZeroDivisionError" in message.details
    assert "ZeroDivisionError" not in message.text
