"""Screenshots of the page with which an administrator starts the next year."""

from PySide6.QtTest import QTest
from PySide6.QtWidgets import QLineEdit, QTabWidget

from lms_desktop.client.waits import WaitingChange
from lms_desktop.views.recovery.unsent_work import UnsentWorkDialog
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.waiting_changes import WaitingChangesDialog
from lms_desktop.views.shell.window import AppWindow
from tests.views.barrier import wait_for_layout, wait_for_render
from tests.views.camera import Camera
from tests.views.school import current_page


async def year_screens(camera: Camera, window: AppWindow) -> None:
    """Capture its tabs in an administrator's window. The school must have terms."""
    context = current_page(window).context
    context.navigate(Route("next_year"))
    await wait_for_render(window)
    (tabs,) = window.findChildren(QTabWidget, "next_year.tabs")
    (levels,) = window.findChildren(QLineEdit, "next_year.levels")
    levels.clear()
    QTest.keyClicks(levels, "10, 11, 12")
    for index in range(tabs.count()):
        tabs.setCurrentIndex(index)
        await wait_for_layout()
        camera.capture(f"next-year-{index + 1}", window)
    text = "Ines Dahl is removing the work of 2025–26 from all computers, not before 3 October 2026."
    dialog = WaitingChangesDialog(window, context, [WaitingChange(1, text, can_cancel=True)])
    await camera.capture_dialog("waiting-changes", window, dialog)
    await camera.capture_dialog("unsent-work", window, UnsentWorkDialog(window, context))
