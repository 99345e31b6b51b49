"""Asks a student whether a save that arrived after their passphrase was reset is theirs."""

from collections.abc import Awaitable, Callable
from typing import Any

from PySide6.QtWidgets import QWidget

from lms_desktop.i18n import _
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import button, label
from lms_desktop.views.widgets.dialogs import Dialog, text_edit


class QuarantineDialog(Dialog):
    """Shows `preview`, and awaits `resolve(keep=...)` with the student's decision."""

    def __init__(
        self, parent: QWidget, context: PageContext, preview: str, resolve: Callable[..., Awaitable[Any]]
    ) -> None:
        super().__init__(parent, "quarantine", _("Is this your work?"), _("Add to my work"), context.messages)
        self._resolve = resolve
        self._context = context
        explanation = _(
            "It was probably waiting on a computer that was off. If someone else knew your old passphrase, "
            "they could have written it. Deleting it cannot be undone."
        )
        content = text_edit("quarantine.preview", _("Saved work"), preview, 160)
        content.setReadOnly(True)
        self.add(label(explanation, wrap=True), content)
        delete = button(
            _("Delete it"),
            "quarantine.delete",
            on_click=lambda: self.tasks.start(self._delete(), busy=delete),
        )
        self.footer.insertWidget(0, delete)
        self.on_submit = lambda: self._decide(keep=True)

    async def _delete(self) -> None:
        await self._decide(keep=False)
        self.accept()

    async def _decide(self, *, keep: bool) -> None:
        await self._resolve(keep=keep)
        self._context.run_in_background(self._context.reload_inbox())
