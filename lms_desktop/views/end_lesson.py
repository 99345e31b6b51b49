"""The teacher's End lesson button."""

from collections.abc import Awaitable, Callable

from PySide6.QtWidgets import QPushButton

from lms_desktop.client.attendance.lesson_end import end_lesson
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import button
from lms_desktop.views.widgets.dialogs import ConfirmPrompt, confirm


def end_lesson_button(
    page: Page,
    object_name: str,
    course_id: Callable[[], int],
    *,
    before: Callable[[], Awaitable[None]] | None = None,
) -> QPushButton:
    """Create a button that signs a course's students out. `before` runs once the user has confirmed."""

    async def end() -> None:
        if before is not None:
            await before()
        result = await end_lesson(page.session, course=course_id())
        if result.is_pending:
            page.messages.warning(
                _("Students have not been told yet, because the school network is unavailable."),
                hint=_("Ask them to sign out themselves."),
            )
        else:
            page.messages.success(_("Students will be signed out in one minute"))

    text = _(
        "Your students in this course get a warning, and are signed out one minute later, once their work is "
        "saved. Nothing is submitted for them. Anyone who is taking an exam or a timed quiz stays signed in."
    )
    prompt = ConfirmPrompt(_("End the lesson?"), text, _("End lesson"))
    return button(
        _("End lesson ..."),
        object_name,
        on_click=lambda: confirm(page, "end_lesson", prompt, page.messages, end),
    )
