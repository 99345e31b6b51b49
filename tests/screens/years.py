"""Screenshots of the dialogs and pages with which an administrator sets up years and starts the next."""

from PySide6.QtWidgets import QTabWidget

from lms_desktop.client.courses.terms import load_terms
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.years.setup_dialog import TermYearsDialog, YearSetupDialog
from tests.views.barrier import wait_for_layout, wait_for_render
from tests.views.camera import Camera
from tests.views.school import current_page


async def year_screens(camera: Camera, window: AppWindow) -> None:
    """Capture them in an administrator's window. The school must have terms."""
    context = current_page(window).context
    terms = await load_terms(context.session)
    await camera.capture_dialog("term-years", window, TermYearsDialog(window, context, terms))
    await camera.capture_dialog("year-setup", window, YearSetupDialog(window, context))
    context.navigate(Route("next_year"))
    await wait_for_render(window)
    (tabs,) = window.findChildren(QTabWidget, "next_year.tabs")
    for index in range(tabs.count()):
        tabs.setCurrentIndex(index)
        await wait_for_layout()
        camera.capture(f"next-year-{index + 1}", window)
