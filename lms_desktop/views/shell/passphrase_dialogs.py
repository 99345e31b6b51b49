"""Dialogs for changing the passphrase, and for recovering text that was autosaved before a reset."""

from __future__ import annotations

import asyncio
from pathlib import Path

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QWidget

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.key_unlock import format_as_digits
from lms_desktop.client.passphrases import PreparedChange, prepare_change, publish_change, recover_autosaves
from lms_desktop.client.session import Role
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import label, named
from lms_desktop.views.widgets.dialogs import Dialog, check_box, choose_folder, form_field, secret_field


class ChangePassphraseDialog(Dialog):
    """Explains what a change affects and asks for the current passphrase, then shows the new one."""

    def __init__(self, parent: QWidget, context: PageContext) -> None:
        super().__init__(
            parent, "change_passphrase", _("Change passphrase"), _("C&ontinue"), context.messages
        )
        self._context = context
        self._current = secret_field("change_passphrase.current", _("Current passphrase"))
        summary = _(
            "You keep access to all your courses and work, and are signed out on every computer. If you have "
            "worked on a computer that is offline, let it sync first."
        )
        if context.session.person.role is Role.STUDENT:
            effects = _("You will need to pair your phone and other devices again.")
        else:
            effects = _(
                "Your students must sign in at school once before they can send you work from home again. "
                "Unused invitations that you made for staff are cancelled. Grade reports that you signed "
                "can no longer be verified, so export them again if they are needed."
            )
        self.add(
            label(summary, wrap=True),
            label(effects, wrap=True),
            form_field(_("Current &passphrase"), self._current),
        )
        self.on_submit = self._prepare

    async def _prepare(self) -> None:
        change = await prepare_change(self._context.session, current=self._current.text())
        dialog = NewPassphraseDialog(self.parentWidget(), self._context, change)
        self.accepted.connect(dialog.open)


class NewPassphraseDialog(Dialog):
    """Shows the new passphrase, and makes the change once the user has written it down."""

    def __init__(self, parent: QWidget, context: PageContext, change: PreparedChange) -> None:
        super().__init__(
            parent, "new_passphrase", _("Your new passphrase"), _("&Change passphrase"), context.messages
        )
        self._context = context
        self._change = change
        spelling = ". ".join(f"{word}: {', '.join(word.upper())}" for word in change.passphrase.split())
        words = named(label(change.passphrase, "secret", wrap=True), "new_passphrase.words", spelling)
        digits = label(format_as_digits(change.passphrase), "secret", wrap=True)
        for secret in (words, digits):
            secret.setAlignment(Qt.AlignmentFlag.AlignCenter)
            secret.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
        written = check_box("new_passphrase.written", _("I have &written it down and kept it private"))
        written.toggled.connect(self.submit_button.setEnabled)
        self.submit_button.setEnabled(False)
        advice = _(
            "Write it down now, because it will not be shown again. Keep the old one too, until you have "
            "signed in with this one."
        )
        self.add(
            label(advice, wrap=True),
            words,
            label(_("Or type these digits instead, from left to right:"), "muted", wrap=True),
            digits,
            written,
        )
        self.on_submit = self._publish

    async def _publish(self) -> None:
        await self._context.workspaces.flush()
        await publish_change(self._context.session, self._change)


class RecoverAutosavesDialog(Dialog):
    """Asks for the passphrase from before a reset or restore, to reopen the text and files saved under it."""

    def __init__(self, parent: QWidget, context: PageContext, *, has_abandoned_work: bool = False) -> None:
        super().__init__(
            parent, "recover_autosaves", _("Recover unsent work"), _("&Recover"), context.messages
        )
        self._session = context.session
        self._has_abandoned_work = has_abandoned_work
        self._old = secret_field("recover_autosaves.old", _("Old passphrase"))
        text = _(
            "Your old passphrase opens what was autosaved on this computer before the reset. Recover it only "
            "if you worked here yourself: anyone who knew that passphrase could have written it."
        )
        if has_abandoned_work:
            text += "\n\n" + _(
                "To get back lost submissions, enter the passphrase that you had when you submitted them. "
                "Then choose a folder that only you can open."
            )
        elif self._session.person.role is Role.STUDENT:
            text += "\n\n" + _("Submissions that were lost when the school was restored are sent again.")
        self.add(label(text, wrap=True), form_field(_("Old &passphrase"), self._old))
        self.on_submit = self._recover

    async def _ask_for_folder(self) -> Path:
        answer: asyncio.Future[Path] = asyncio.get_running_loop().create_future()

        def on_chosen(folder: Path) -> None:
            if not answer.done():
                answer.set_result(folder)

        dialog = choose_folder(self, _("Choose a folder"), on_chosen)
        dialog.rejected.connect(lambda: answer.cancel())
        return await answer

    async def _recover(self) -> None:
        folder = await self._ask_for_folder() if self._has_abandoned_work else None
        if not await recover_autosaves(self._session, old_passphrase=self._old.text(), folder=folder):
            raise InvalidInputError(
                _("There is nothing to recover on this computer."),
                hint=_("Try the computer that you were using.")
                if folder is None
                else _("Enter the passphrase that you had when you submitted."),
            )
        self.messages.success(
            _("Recovered. Open the page on which you were typing. Files are listed at your next sign-in.")
            if folder is None
            else _("Check the files in “{folder}”, and submit them again.").format(folder=folder)
        )
