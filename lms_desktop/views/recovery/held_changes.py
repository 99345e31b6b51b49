"""The dialog in which instructors accept or discard the changes that arrived under an old key."""

from collections.abc import Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.client.recovery import held_changes
from lms_desktop.client.recovery.held_changes import HeldChange, HeldValue
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.attendance.attendance import LessonChange
from lms_desktop.views.recovery.lost_changes import ChangesDialog
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner
from lms_desktop.views.widgets.tables import Column


class HeldChangesDialog(ChangesDialog[HeldChange]):
    """Compares held changes with the current values. The main button accepts only the selected ones."""

    def __init__(self, parent: QWidget, context: PageContext) -> None:
        text = _(
            "These changes arrived after their course was archived, or after their author's passphrase was "
            "replaced or their account was deactivated. Anyone who knew an old passphrase could have made "
            "them, so check with the author. Unarchive a course before you accept its changes. "
            "Accepting saves them in your name. Grades stay drafts until you release them."
        )
        warning = Banner(text, "warning")
        columns: list[Column[HeldChange]] = [
            Column(_("Change"), _summarize_values, 110),
            Column(_("Signed as"), lambda change: change.row.author_name, 120),
        ]
        super().__init__(parent, context, "held_changes", _("Review held changes"), warning, columns)

    async def _load(self) -> list[HeldChange]:
        return await held_changes.load_held_changes(self._session)

    def _chosen(self) -> list[HeldChange]:
        selected = {change.command_id for change in self.table.selected_rows() if not change.manual_reason}
        return [change for change in self._changes if change.command_id in selected]

    def _submit_text(self, count: int) -> str:
        text = ngettext("Accept {n} change", "Accept {n} changes", count)
        return text.format(n=count) if count else _("Accept")

    def _status(self, change: HeldChange) -> tuple[str, str]:
        if change.manual_reason:
            return super()._status(change)
        if change.command_id.reference in self._failures:
            return _("Not accepted"), "danger"
        if change.is_outdated:
            return _("Changed since"), "warning"
        return (_("Files missing"), "warning") if change.comparison.note else (_("Held"), "accent")

    def _format_content(self, change: HeldChange) -> str:
        if change.manual_reason:
            return super()._format_content(change)
        lines = [change.comparison.note]
        if change.is_outdated:
            lines.append(_("Another version has been saved since. Accepting this change replaces it."))
        lines += [
            _("{field}: {value}").format(field=difference.field, value=_format_values(difference))
            for difference in change.comparison.differences
        ]
        return "\n".join(filter(None, lines))

    async def _save(self, changes: Sequence[HeldChange]) -> None:
        self._failures = await held_changes.accept_held_changes(
            self._session, changes, on_progress=self._show_progress
        )
        count = len(changes) - len(self._failures)
        if count:
            self.messages.success(
                ngettext("{n} change accepted", "{n} changes accepted", count).format(n=count)
            )

    async def _discard_changes(self, changes: Sequence[HeldChange]) -> None:
        await held_changes.discard_held_changes(self._session, changes)


def _format_values(difference: HeldValue) -> str:
    return _("{before} → {after}").format(
        before=difference.current or _("None"), after=difference.held or _("None")
    )


def _summarize_values(change: HeldChange) -> str:
    differences = change.comparison.differences
    if not differences:
        return ""
    if isinstance(change.plaintext, LessonChange):
        return ngettext("{n} student", "{n} students", len(differences)).format(n=len(differences))
    return _format_values(differences[0])
