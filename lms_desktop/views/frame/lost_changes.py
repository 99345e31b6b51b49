"""The dialog in which authors review, restore or discard the changes that a recovery left out."""

from collections.abc import Iterator

from PySide6.QtWidgets import QProgressBar, QWidget

from lms_desktop.client.grading.points import points_text
from lms_desktop.client.recovery import changes, restoring
from lms_desktop.client.recovery.changes import LostChange
from lms_desktop.client.session import Session
from lms_desktop.school.tutor import TutorMode
from lms_desktop.translation import N_, _, ngettext
from lms_desktop.views.questions.tutor import mode_text
from lms_desktop.views.widgets.dialogs import Dialog, text_edit
from lms_desktop.views.widgets.formats import now_ms, when
from lms_desktop.views.widgets.messages import Messages
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import button, label, named, relabel, row

_TEXTS = {
    "title": N_("Title"),
    "name": N_("Name"),
    "login": N_("Username"),
    "code": N_("Code"),
    "description": N_("Description"),
    "text": N_("Text"),
    "care": N_("Text"),
    "file_name": N_("File"),
    "link": N_("Link"),
    "feedback": N_("Feedback"),
    "reason": N_("Reason"),
    "extension_reason": N_("Reason"),
    "excuse_reason": N_("Reason"),
}
_TIMES = {
    "due": N_("Due date"),
    "until": N_("Due date"),
    "at": N_("Scheduled for"),
    "starts": N_("From"),
    "ends": N_("Until"),
}


def content_text(change: LostChange, zone: str) -> str:
    """Return what the author entered, one labelled field per line."""
    return "\n".join(
        _("{field}: {value}").format(field=field, value=value) for field, value in _fields(change, zone)
    )


def _fields(change: LostChange, zone: str) -> Iterator[tuple[str, str]]:
    for student in change.students:
        yield _("Student"), student
    for name, value in change.fields():
        if name in _TEXTS and value:
            yield _(_TEXTS[name]), value
        elif name in _TIMES and value:
            yield _(_TIMES[name]), when(value, zone, now_ms())
        elif name == "points" and value is not None:
            yield _("Points"), points_text(value)
        elif name == "excused" and value:
            yield _("Status"), _("Excused")
        elif isinstance(value, TutorMode):
            yield _("Tutor"), mode_text(value)


class LostChangesDialog(Dialog):
    """Lists the changes with their content. The main button restores all that can be restored."""

    def __init__(self, parent: QWidget, session: Session, messages: Messages) -> None:
        super().__init__(
            parent, "lost_changes", _("Restore your changes"), _("Restore"), messages, care="seen", width=900
        )
        self._session = session
        self._changes: list[LostChange] = []
        self._failures: dict[int, str] = {}
        self.table: Table[LostChange] = Table(
            "lost_changes.list",
            _("Changes to restore"),
            [
                Column(_("What"), lambda change: change.summary),
                Column(
                    _("When"),
                    lambda change: when(change.details.timestamp, session.zone, now_ms()),
                    130,
                    muted=True,
                ),
                Column(
                    _("Status"),
                    lambda change: self._status(change)[0],
                    150,
                    tone=lambda change: self._status(change)[1],
                ),
            ],
            identity=lambda change: change.place,
            sortable=False,
            many=True,
        )
        self.content = text_edit("lost_changes.content", _("Content of the selected change"), "", 130)
        self.content.setReadOnly(True)
        self._discard = button(_("&Discard selected"), "lost_changes.discard", on_click=self._confirm_discard)
        self._progress = named(QProgressBar(), "lost_changes.progress", _("Progress"))
        self._progress.setTextVisible(False)
        self._progress.setRange(0, 0)
        explanation = _(
            "The school's records were recovered from a computer that did not have these changes. "
            "Restoring saves them again in your name. Others will see what you had sent or published."
        )
        self.add(
            label(explanation, "muted", wrap=True),
            self.table,
            row(self._discard, None),
            self.content,
            self._progress,
        )
        relabel(self.cancel, _("Close"), _("Close"))
        self.table.picked.connect(self._show_change)
        self._set_busy(True)
        self.tasks.start(self._reload(), on_error=self.show_problem)

    def accept_work(self) -> None:
        """Restore the listed changes. The dialog stays open while any are left."""
        self.problem.say("")
        self._set_busy(True)
        self.tasks.start(self._restore(), key="work", on_error=self.show_problem)

    def show_problem(self, error: Exception) -> bool:
        self._set_busy(False)
        return super().show_problem(error)

    def _status(self, change: LostChange) -> tuple[str, str]:
        if change.manual:
            return _("Redo by hand"), "warning"
        return (
            (_("Not restored"), "danger")
            if change.place.reference in self._failures
            else (_("Ready"), "accent")
        )

    def _set_busy(self, busy: bool) -> None:
        self._progress.setVisible(busy)
        self._discard.setEnabled(not busy)
        self.main.setEnabled(not busy and any(not change.manual for change in self._changes))

    async def _reload(self) -> None:
        self._changes = (await changes.load(self._session)).own
        if not self._changes:
            self.accept()
            return
        count = sum(not change.manual for change in self._changes)
        text = (
            ngettext("Restore {n} change", "Restore {n} changes", count).format(n=count)
            if count
            else _("Restore")
        )
        relabel(self.main, text, text)
        self.table.clearSelection()
        self.table.show_rows(self._changes)
        self.table.fit(5)
        self.table.selectRow(0)
        self._set_busy(False)
        self.fit()

    def _show_change(self, change: LostChange | None) -> None:
        parts: tuple[str, ...] = ()
        if change is not None:
            reason = change.manual or self._failures.get(change.place.reference, "")
            parts = change.summary, reason, content_text(change, self._session.zone)
        self.content.setPlainText("\n".join(filter(None, parts)))

    def _show_progress(self, done: int, total: int) -> None:
        self._progress.setRange(0, total)
        self._progress.setValue(done)

    async def _restore(self) -> None:
        self._failures = await restoring.restore(
            self._session, self._changes, on_progress=self._show_progress
        )
        count = sum(not change.manual for change in self._changes) - len(self._failures)
        if count:
            self.messages.success(
                ngettext("{n} change restored", "{n} changes restored", count).format(n=count)
            )
        await self._reload()

    def _confirm_discard(self) -> None:
        selected = self.table.selection()
        if not selected:
            return
        title = ngettext("Discard {n} change?", "Discard {n} changes?", len(selected)).format(n=len(selected))
        dialog = Dialog(self, "discard_changes", title, _("Discard"), self.messages, care="danger")
        dialog.add(
            label(
                _("Discarded changes cannot be restored, nor can grades or submissions that depend on them."),
                wrap=True,
            )
        )
        dialog.work = lambda: restoring.discard(self._session, selected)
        dialog.accepted.connect(lambda: self.tasks.start(self._reload(), on_error=self.show_problem))
        dialog.open()
