"""Toast notifications and error reporting.

Each window has one `Notifier`. Ordinary toasts disappear after a few seconds. An error toast gives a next
step and details to copy. It stays until it is dismissed (Esc closes the newest) or its cause is gone: the
task succeeds, its page closes or the node reconnects. The inbox shows all notifications from `history`.
"""

from __future__ import annotations

import logging
import traceback
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

from PySide6.QtCore import QEvent, QObject, Qt, QTimer, Signal
from PySide6.QtGui import QGuiApplication, QKeyEvent
from PySide6.QtWidgets import QFrame, QPlainTextEdit, QWidget

from lms_desktop.client.errors import NodeUnreachableError
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import TONE_ICONS, button, hbox, icon_button, label, named, vbox
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.screen_reader import announce, make_reachable

TOAST_DURATION_S = 5
ACTION_TOAST_DURATION_S = 15  # time to read it and reach the button
MAX_VISIBLE_TOASTS = 3
MAX_HISTORY = 200
CONNECTION_SOURCE = "connection"
"""Emit `Notifier.resolved` with this to dismiss every error that an unreachable node caused."""

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ToastAction:
    """A button on a toast."""

    text: str
    run: Callable[[], Any]


@dataclass(frozen=True, slots=True)
class Notification:
    """A message for the user. `details` is technical information, shown only on request."""

    text: str
    tone: str = ""
    hint: str = ""
    details: str = ""
    action: ToastAction | None = None
    at: datetime | None = None
    source: str = ""  # identifies the task that failed
    disconnected: bool = False

    @property
    def is_persistent(self) -> bool:
        """Whether it stays until dismissed, as errors do."""
        return self.tone == "danger"


def describe_error(error: BaseException) -> Notification:
    """Convert an exception to a notification.

    A `UserFacingError` supplies its own text. Anything else is a bug, and gets a generic message with the
    traceback as details.
    """
    if isinstance(error, UserFacingError):
        summary = (
            f"{error.message.removesuffix('.')} ({error.location})." if error.location else error.message
        )
        return Notification(summary, "danger", error.hint)
    details = "".join(traceback.format_exception(error))
    hint = _(
        "Your saved work is safe. Try again, and if the problem continues, send the details to IT support."
    )
    return Notification(_("Something went wrong."), "danger", hint, details)


class Notifier(QObject):
    """Receives notifications from pages and keeps their history. The window's `ToastArea` displays them."""

    posted = Signal(object)
    resolved = Signal(str)  # dismisses the errors with this source

    def __init__(self, parent: QObject | None = None) -> None:
        super().__init__(parent)
        self.history: deque[Notification] = deque(maxlen=MAX_HISTORY)

    def info(self, text: str, *, action: ToastAction | None = None) -> None:
        """Show an informational toast."""
        self._post(Notification(text, "accent", action=action))

    def success(self, text: str, *, hint: str = "", action: ToastAction | None = None) -> None:
        """Show a success toast."""
        self._post(Notification(text, "success", hint, action=action))

    def warning(self, text: str, *, hint: str = "") -> None:
        """Show a warning toast."""
        self._post(Notification(text, "warning", hint))

    def error(self, error: BaseException, source: str = "") -> None:
        """Show a persistent error toast, and log unexpected errors. `resolved(source)` dismisses it."""
        message = replace(
            describe_error(error), source=source, disconnected=isinstance(error, NodeUnreachableError)
        )
        if message.details:
            log.error("unexpected error in a view", exc_info=error)
        self._post(message)

    def _post(self, message: Notification) -> None:
        message = replace(message, at=datetime.now().astimezone())
        self.history.append(message)
        self.posted.emit(message)


class Toast(QFrame):
    """The widget that displays one notification."""

    def __init__(self, message: Notification, on_close: Callable[[Toast], None], parent: ToastArea) -> None:
        super().__init__(parent)
        self.message = message
        self.setProperty("role", "toast")
        self._close = on_close
        text = label(message.text, "strong" if message.hint else "", wrap=True)
        text.setAccessibleName(f"{message.text} {message.hint}")
        make_reachable(text)
        lines: list[Any] = [text]
        if message.hint:
            lines.append(label(message.hint, "muted", wrap=True))
        buttons = []  # No mnemonics: they would clash with those of the page or another toast.
        if message.action:
            action = message.action
            buttons.append(
                button(action.text, "toast.action", kind="link", on_click=lambda: self._run_action(action))
            )
        if message.details:
            self._details = named(QPlainTextEdit(message.details), "toast.details_text", _("Details"))
            self._details.setReadOnly(True)
            self._details.setFixedHeight(150)
            self._details.hide()
            lines.append(self._details)
            buttons.append(button(_("Details"), "toast.details", kind="link", on_click=self._toggle_details))
        if message.is_persistent:
            buttons.append(button(_("Copy"), "toast.copy", kind="link", on_click=self._copy))
        tone = message.tone or "accent"
        layout = hbox(
            IconLabel(TONE_ICONS.get(tone, "info"), tone, 20),
            vbox(*lines, gap=2),
            *buttons,
            icon_button("close", "toast.close", _("Dismiss notification"), lambda: self._close(self)),
            gap=10,
            margins=(14, 4, 8, 4),
            stretch=1,
        )
        self.setLayout(layout)
        if not message.is_persistent:
            seconds = ACTION_TOAST_DURATION_S if message.action else TOAST_DURATION_S
            QTimer.singleShot(seconds * 1000, self, lambda: self._close(self))

    def _run_action(self, action: ToastAction) -> None:
        self._close(self)
        action.run()

    def _toggle_details(self) -> None:
        self._details.setVisible(not self._details.isVisible())

    def _copy(self) -> None:
        message = self.message
        parts = (message.text, message.hint, message.details)
        QGuiApplication.clipboard().setText("\n".join(part for part in parts if part))


class ToastArea(QWidget):
    """The stack of toasts at the bottom of a window. Put it in the layout so that it covers no controls."""

    def __init__(self, window: QWidget, messages: Notifier) -> None:
        super().__init__(window)
        self._box = vbox(gap=6, margins=(16, 6, 16, 10))
        self.setLayout(self._box)
        self._toasts: list[Toast] = []
        messages.posted.connect(self._show)
        messages.resolved.connect(self._dismiss_source)
        window.installEventFilter(self)
        self.hide()

    def visible_toasts(self) -> tuple[Toast, ...]:
        """Return the toasts on screen, oldest first."""
        return tuple(self._toasts)

    def _show(self, message: Notification) -> None:
        for toast in self.visible_toasts():
            if (toast.message.text, toast.message.source) == (message.text, message.source):
                self._close(toast)  # replace a duplicate
        transient = [toast for toast in self._toasts if not toast.message.is_persistent]
        if len(self._toasts) >= MAX_VISIBLE_TOASTS:
            self._close((transient or self._toasts)[0])
        toast = Toast(message, self._close, self)
        self._toasts.append(toast)
        self._box.addWidget(toast)
        self.show()
        announce(toast, f"{message.text} {message.hint}")

    def _close(self, toast: Toast) -> None:
        if toast in self._toasts:
            self._toasts.remove(toast)
            self._box.removeWidget(toast)
            toast.hide()
            toast.deleteLater()
            self.setVisible(bool(self._toasts))

    def _dismiss_source(self, source: str) -> None:
        for toast in self.visible_toasts():
            if toast.message.source == source or (source == CONNECTION_SOURCE and toast.message.disconnected):
                self._close(toast)

    def clear(self) -> None:
        """Dismiss all toasts. They remain in the history."""
        for toast in self.visible_toasts():
            self._close(toast)

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        """Dismiss the newest toast on Esc."""
        # The focused widget gets keys first, so this sees only an unhandled Esc.
        key = event.key() if isinstance(event, QKeyEvent) else None
        if event.type() == QEvent.Type.KeyPress and key == Qt.Key.Key_Escape and self._toasts:
            self._close(self._toasts[-1])
            return True
        return False
