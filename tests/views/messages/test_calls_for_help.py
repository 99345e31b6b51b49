"""A student tells an instructor, who is alerted but never in front of the class."""

from PySide6.QtWidgets import QSystemTrayIcon, QWidget

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.overview.inbox import InboxItem, InboxKind
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.inbox import DesktopNotifier
from lms_desktop.views.widgets.notifications import Toast
from lms_desktop.views.widgets.preferences import Preferences
from tests.views.navigation import go

ALERT = "You have an urgent message"


def test_a_call_is_announced_without_a_name_while_projecting_and_stays_until_the_reply(open_app):
    omar = open_app("A").sign_in("omar")
    mia = open_app("B").sign_in("mia")
    shell = omar.window.shell
    omar.window.toggle_projector()
    go(mia, Route("ask", omar.run(list_courses(omar.window.session))[0].course))
    mia.press("ask.get_help")
    mia.press("ask.help.tell")
    mia.press("tell_instructor.ok")
    omar.wait_until(lambda: any(item.kind is InboxKind.CALL_FOR_HELP for item in shell.inbox))
    omar.wait_for_text(ALERT)
    assert "Mia" not in omar.visible_text()

    omar.window.toggle_projector()
    omar.wait_for_text(ALERT)
    omar.wait_for_text("Mia Larsen asked for help")
    assert "Please talk to me" not in omar.visible_text()
    omar.press("dashboard.call.0")
    omar.wait_for_text("Call for help from Mia Larsen")
    assert "Share with class" not in omar.visible_text()
    assert not omar.page.reply._resolve_button.isVisible()

    go(omar, shell._home)
    omar.press("dashboard.call.0")
    omar.wait_for_text("Call for help from Mia Larsen")
    omar.page.reply.text.setPlainText("Come and see me.")
    omar.page.reply.send.click()
    omar.wait_until(lambda: all(item.kind is not InboxKind.CALL_FOR_HELP for item in shell.inbox))
    assert not [
        toast
        for toast in omar.window.findChildren(Toast)
        if toast.message.text == ALERT and toast.isVisible()
    ]


def test_the_desktop_notification_names_nobody(qtbot, monkeypatch, tmp_path):
    shown = []
    monkeypatch.setattr(QSystemTrayIcon, "isSystemTrayAvailable", lambda: True)
    monkeypatch.setattr(QSystemTrayIcon, "showMessage", lambda _tray, *message: shown.append(message[:2]))
    window = QWidget()
    qtbot.addWidget(window)
    notifier = DesktopNotifier(window, Preferences(tmp_path), 1)
    notifier.update_items(())
    notifier.update_items((InboxItem(InboxKind.CALL_FOR_HELP, 1, "Mia asked for help", "Biology"),))
    notifier.stop()
    assert shown == [(ALERT, "")]
