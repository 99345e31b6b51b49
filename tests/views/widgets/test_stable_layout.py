"""Nothing moves under the pointer: a message neither shifts a control, nor covers it, nor takes its place."""

from collections.abc import Callable

import pytest
from msgspec.structs import replace
from PySide6.QtWidgets import QLineEdit, QProgressBar, QWidget

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.protocol.local import QuorumShortfall
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.sync_indicator import UserWrites
from lms_desktop.views.signin.signin import SignInView
from lms_desktop.views.widgets.dialogs import Dialog, line_edit
from lms_desktop.views.widgets.notifications import Notifier, ToastAction
from tests.views.actor import Actor
from tests.views.runner import Runner
from tests.views.widgets.positions import Controls, screen_rect

LONG_ERROR = InvalidInputError("That title is already in use.", hint="Choose another one. " * 8)


@pytest.fixture
def make_dialog(qtbot) -> Callable[[int], Dialog]:
    window = QWidget()
    qtbot.addWidget(window)
    window.setGeometry(window.screen().availableGeometry())
    window.show()

    def make(field_count: int) -> Dialog:
        dialog = Dialog(window, "sample", "Sample", "&Save", Notifier(window))
        dialog.add(*(line_edit(f"sample.{number}", "Field", "", 99) for number in range(field_count)))
        return dialog

    return make


@pytest.mark.parametrize("field_count", [0, 2, 13, 40])
def test_dialog_error_and_progress_move_no_control(make_dialog, run: Runner, field_count: int) -> None:
    dialog = make_dialog(field_count)
    progress = QProgressBar()
    dialog.add_status(progress)
    progress.hide()
    dialog.open()
    controls = Controls(dialog, run, ignore="sample")
    size = dialog.size()
    is_short = field_count < 10

    progress.show()
    moved = controls.moved()
    dialog.show_error(LONG_ERROR)
    moved += controls.moved()
    assert "sample.ok" not in moved
    assert not (is_short and moved)
    for control, rect in controls.rects.items():  # A scroll bar may narrow the fields of a long form.
        assert screen_rect(control).topLeft() == rect.topLeft()
    banner = dialog.error_banner
    assert banner.visibleRegion().boundingRect() == banner.rect()
    assert banner.height() >= banner.heightForWidth(banner.width())
    assert dialog.screen().availableGeometry().contains(screen_rect(banner))
    assert "sample.ok" not in controls.under(banner)

    banner.set_message("")
    progress.hide()
    assert controls.moved() == []
    assert dialog.size() == size


def test_autosave_messages_move_no_control_of_a_dialog(open_app, run: Runner) -> None:
    omar: Actor = open_app("A").sign_in("omar")

    def open_form() -> tuple[Dialog, Controls]:
        dialog = Dialog(omar.window, "sample", "Sample", "&Save", omar.window.messages)
        dialog.add(line_edit("sample.title", "Title", "", 99))
        FormAutosave(dialog, omar.page.context, "sample")
        dialog.open()
        controls = Controls(dialog, run)
        omar.settle()
        return dialog, controls

    dialog, controls = open_form()
    omar.type("sample.title", "Week 6")
    assert controls.moved() == []
    assert "Autosaved on this computer" in omar.visible_text(dialog)
    omar.press("sample.cancel")

    dialog, controls = open_form()
    assert "Changes discarded" in omar.visible_text(dialog)
    omar.press("autosave.undo")
    assert dialog.findChild(QLineEdit).text() == "Week 6"
    assert "were restored" in omar.visible_text(dialog)
    assert controls.moved() == []


def test_window_messages_move_no_control_and_undo_takes_the_place_of_none(
    open_app, run: Runner, monkeypatch: pytest.MonkeyPatch
) -> None:
    omar: Actor = open_app("A").sign_in("omar")
    window, shell = omar.window, omar.window.shell
    shell.navigate(Route("new_assignment", shell.sidebar._listed_courses[0].course))
    omar.settle()
    controls = Controls(window, run, ignore="header.status")
    assert omar.find("coursework.ok") in controls.rects

    window.messages.success("Page published", action=ToastAction("Undo", lambda: None))
    assert controls.moved() == []
    undo = omar.find("toast.action")
    undo_rect = screen_rect(undo)
    assert controls.under(undo) == []

    status = run(window.session.status())
    offline = replace(status, quorum=False, quorum_shortfall=QuorumShortfall(2, ("B", "C")))
    shell.show_node_status(offline)
    # The node is really online, so its next status would clear the warning.
    monkeypatch.setattr(shell, "show_node_status", lambda _status: None)
    window.catch_up.show_status(replace(status, catch_up_percent=40))
    window.shutdown_guard.set_message("Keep this computer on.", "danger")
    shell._show_status(UserWrites(pending=12))
    assert controls.moved() == []
    assert screen_rect(undo) == undo_rect
    assert shell.status_banner.isVisible()

    window.messages.error(LONG_ERROR)
    assert controls.moved() == []


def test_sign_in_messages_move_no_control(open_app, run: Runner) -> None:
    actor: Actor = open_app("A")
    view = actor.window.sign_in_view
    actor.wait_until(lambda: view.isVisible() and not actor.window.tasks.running)
    controls = Controls(view, run)
    view.passphrase.setText("marble lantren quiet ")
    view.show_error(LONG_ERROR)
    view.connection_warning.set_message("Not enough computers are online.", "warning")
    assert controls.moved() == []
    assert view.problem.isVisible()


def test_sign_in_error_is_scrolled_into_view_in_a_short_window(qtbot, run: Runner) -> None:
    view = SignInView()
    qtbot.addWidget(view)
    view.resize(683, 350)
    view.show()
    view.show_error(LONG_ERROR)
    run.until(lambda: view.problem.visibleRegion().boundingRect() == view.problem.rect())


def test_typing_to_the_tutor_moves_no_control(open_app, run: Runner) -> None:
    mia: Actor = open_app("A").sign_in("mia")
    shell = mia.window.shell
    shell.navigate(Route("ask", shell.sidebar._listed_courses[0].course))
    mia.settle()
    controls = Controls(mia.page, run)
    mia.type("ask.question", "Why?")
    assert controls.moved() == []
    assert "Autosaved on this computer" in mia.visible_text()
