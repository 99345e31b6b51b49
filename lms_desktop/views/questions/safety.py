"""The safety message for students at risk, and the dialog in which they can tell an instructor."""

from __future__ import annotations

from collections.abc import Callable

from PySide6.QtGui import QAccessible, QAccessibleAnnouncementEvent
from PySide6.QtWidgets import QWidget

from lms_desktop.client.questions import questions as api
from lms_desktop.translation import _
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog, field, text_edit
from lms_desktop.views.widgets.widgets import Banner, Card, button, label, row


class SafetyCard(Card):
    """Shows the safety message; hidden while it has none."""

    def __init__(self, name: str, on_tell: Callable[[], object] | None = None) -> None:
        """Without `on_tell` there is no "Tell an instructor" button."""
        super().__init__(gap=12)
        self._text = label("", "large", wrap=True, selectable=True)
        self._text.setObjectName(name)
        note = label(_("Nobody is notified unless you choose to tell an instructor."), "small", wrap=True)
        header = row(note, stretch=0)  # above the text, so that a long one cannot push it off the screen
        if on_tell is not None:
            header.addWidget(
                button(_("Tell an instructor"), f"{name}.tell", kind="primary", on_click=on_tell)
            )
        self.body.addLayout(header)
        self.body.addWidget(self._text)
        self.hide()

    def set_text(self, text: str) -> None:
        """Show a message, and announce it to screen readers when the card appears."""
        appears = self.isHidden()
        self._text.setText(text)
        self.setVisible(bool(text))
        if appears and self.isVisible():
            QAccessible.updateAccessibility(QAccessibleAnnouncementEvent(self, text))


class TellInstructorDialog(Dialog):
    """Sends an ordinary private question, so that its record looks like any other."""

    def __init__(
        self, parent: QWidget, context: Context, course: int, assignment: int | None, message: str
    ) -> None:
        super().__init__(
            parent,
            "tell_instructor",
            _("Tell an instructor"),
            _("&Send to the instructor"),
            context.messages,
            care="seen",
            width=600,
        )
        self._session = context.session
        self._course = course
        self._assignment = assignment
        opening = _("I need help. Please talk to me in private.")
        self._text = text_edit("tell_instructor.text", _("Your message"), f"{opening}\n\n{message}", 150)
        readers = _(
            "The instructors and your teaching assistants in this course can read it. Classmates cannot."
        )
        delay = _(
            "They may not see it today. If you need help now, go to an adult or call the emergency number."
        )
        self.add(field(_("Your message"), self._text, readers), Banner(delay, "warning"))
        KeptForm(self, context, f"{course}/{assignment or 0}")
        self.work = self._send

    async def _send(self) -> None:
        sent = await api.ask_instructor(
            self._session, course=self._course, assignment=self._assignment, text=self._text.toPlainText()
        )
        if sent.waiting:
            self.messages.warning(
                _("Your message has not been delivered yet."),
                hint=_("This computer keeps trying. If you need help now, go to an adult."),
            )
        else:
            self.messages.success(_("Message sent. Replies appear under Questions."))
