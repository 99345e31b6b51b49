"""Autosave: what a user enters is stored as an encrypted local draft until it is sent or discarded.

Esc, the close button, navigation, lock, sign-out, quitting and crashes all keep the draft. A form uses
`KeptForm`, a single text field with `KeptText`. A custom widget takes part in a form by providing the signal
`draft_changed` and the methods `draft_text() -> str` and `restore_draft(text)`, which cover its children too.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from PySide6.QtCore import QDateTime, QObject, Qt, QTimer, Signal
from PySide6.QtGui import QTextCursor
from PySide6.QtWidgets import QCheckBox, QComboBox, QLineEdit, QPlainTextEdit, QRadioButton, QSpinBox, QWidget
from shiboken6 import isValid

from lms_desktop.client.drafts import TypedForm, TypedText, in_order
from lms_desktop.client.errors import DocumentFailed
from lms_desktop.translation import _
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog, was_put_away
from lms_desktop.views.widgets.due_edit import DueEdit
from lms_desktop.views.widgets.widgets import Banner, relabel

KEEP_MS = 400  # after the last key


class KeptText(QObject):
    """Keeps one field's text under a name; another name is another text in the same field."""

    def __init__(self, field: QPlainTextEdit, context: Context) -> None:
        super().__init__(field)
        self._field = field
        self._context = context
        self._name = ""
        self._quiet = False
        self._timer = QTimer(self, singleShot=True, interval=KEEP_MS)
        self._timer.timeout.connect(self.keep)
        field.textChanged.connect(self._on_change)

    def open(self, name: str, *, show: bool = True) -> None:
        """Put down the text of the last name; take up what is kept under this one, if it is to be shown."""
        if name == self._name:
            return
        self.flush()
        self._name = name
        self._show("")
        if show:
            self._context.later(self._load(name))

    async def _load(self, name: str) -> None:
        try:
            kept = await in_order(self._context.session.drafts.load, name, TypedText)
        except DocumentFailed:
            if name == self._name:
                self._name = ""  # what could not be read is not written over
            raise
        if kept and isValid(self._field) and name == self._name and not self._field.toPlainText():
            self._show(kept.text)
            self._field.moveCursor(QTextCursor.MoveOperation.End)

    def _show(self, text: str) -> None:
        self._quiet = True
        self._field.setPlainText(text)
        self._quiet = False

    def _on_change(self) -> None:
        if not self._quiet and self._name:
            self._timer.start()

    def keep(self) -> None:
        """Keep the text as it is now."""
        self._timer.stop()
        if self._name:
            self._context.later(self._write(self._name, self._field.toPlainText()))

    def flush(self) -> None:
        """Keep what has been typed since the last time."""
        if self._timer.isActive():
            self.keep()

    def hand_over(self) -> None:
        """Empty the field; the text stays kept until `forget` says that it has arrived."""
        self.keep()
        self._show("")

    def forget(self) -> None:
        """What was handed over has arrived, unless something else was typed meanwhile."""
        if self._name and not self._field.toPlainText().strip():
            self._timer.stop()
            self._context.later(self._write(self._name, ""))

    def done(self) -> None:
        """What was typed has arrived: empty the field, and forget the text."""
        self._timer.stop()
        self._show("")
        if self._name:
            self._context.later(self._write(self._name, ""))

    async def _write(self, name: str, text: str) -> None:
        drafts = self._context.session.drafts
        if text.strip():
            await in_order(drafts.keep, name, TypedText(text))
        else:
            await in_order(drafts.forget, name)


class _Kept(NamedTuple):
    """How a kind of field is kept: its signal, what it holds as text, and how that is shown again."""

    kind: type[QWidget]
    changed: str
    text: Callable[[Any], str]
    show: Callable[[Any, str], Any]


_KEPT = (
    _Kept(QLineEdit, "textChanged", QLineEdit.text, QLineEdit.setText),
    _Kept(QPlainTextEdit, "textChanged", QPlainTextEdit.toPlainText, QPlainTextEdit.setPlainText),
    _Kept(
        DueEdit,
        "dateTimeChanged",
        lambda field: field.dateTime().toString(Qt.DateFormat.ISODate),
        lambda field, text: field.setDateTime(QDateTime.fromString(text, Qt.DateFormat.ISODate)),
    ),
    _Kept(QComboBox, "currentTextChanged", QComboBox.currentText, QComboBox.setCurrentText),
    _Kept(
        QSpinBox,
        "valueChanged",
        lambda field: str(field.value()),
        lambda field, text: field.setValue(int(text)),
    ),
    *(
        _Kept(
            kind,
            "toggled",
            lambda field: "x" if field.isChecked() else "",
            lambda field, text: field.setChecked(bool(text)),
        )
        for kind in (QCheckBox, QRadioButton)
    ),
)


_CUSTOM = _Kept(
    QWidget, "draft_changed", lambda field: field.draft_text(), lambda field, text: field.restore_draft(text)
)


class KeptForm(QObject):
    """Autosaves the named fields of a form, and restores them when it is opened again.

    Create it once the fields have their initial values. A dialog's draft is deleted when the dialog is
    accepted, or by its Cancel button, which reads "Discard" while there are changes. Pages call `clear`.

    Args:
        form: A dialog or any other widget.
        context: Of the signed-in user.
        name: Identifies what is edited, so that a draft never appears in the form of something else.
        only: The fields to save; by default all but passwords, keys and search boxes.
    """

    restored = Signal()

    def __init__(self, form: QWidget, context: Context, name: str, *, only: Sequence[QWidget] = ()) -> None:
        super().__init__(form)
        self._form = form
        self._context = context
        self._name = f"form/{form.objectName()}/{name}"
        custom = [child for child in form.findChildren(QWidget) if _accessor(child) is _CUSTOM]
        self._fields: dict[str, tuple[Any, _Kept]] = {
            field.objectName(): (field, kept)
            for field in only or (form, *form.findChildren(QWidget))
            if field.window() is form.window()
            and (kept := _accessor(field)) is not None
            and not any(parent is not field and parent.isAncestorOf(field) for parent in custom)
        }
        self._initial = self._texts()
        self._pending: dict[str, str] = {}  # stored values for fields whose choices are still loading
        self._bases: dict[str, str] = {}  # of the restored draft; see `TypedForm`
        self._loaded = False
        self._stopped = False
        self._announced = False
        self._cancel = form.cancel if isinstance(form, Dialog) and form.cancel.text() == _("Cancel") else None
        self._timer = QTimer(self, singleShot=True, interval=KEEP_MS)
        self._timer.timeout.connect(self._save)
        for field, kept in self._fields.values():
            getattr(field, kept.changed).connect(self._on_change)
        if isinstance(form, Dialog):
            form.finished.connect(self._on_finished)
            form.cancel.clicked.disconnect()
            form.cancel.clicked.connect(self._on_cancel)
        lists = {
            name: field.count()
            for name, (field, _kept) in self._fields.items()
            if isinstance(field, QComboBox)
        }
        context.later(self._load(form.tasks.running if isinstance(form, Dialog) else (), lists))

    def flush(self) -> None:
        """Save the latest changes now."""
        if self._timer.isActive():
            self._save()

    def stop(self) -> None:
        """Save, and ignore the form from now on."""
        self.flush()
        self._stopped = True
        self.deleteLater()

    def clear(self) -> None:
        """Delete the draft; the current values count as unchanged. Also works once the form is gone."""
        if self._active:
            self._timer.stop()
            self._initial, self._pending, self._bases = self._texts(), {}, {}
        self._context.later(self._write({}))

    @property
    def _active(self) -> bool:
        return isValid(self) and not self._stopped

    def _texts(self) -> dict[str, str]:
        return {name: kept.text(field) for name, (field, kept) in self._fields.items()}

    def _changes(self) -> dict[str, str]:
        return self._pending | {
            name: text for name, text in self._texts().items() if text != self._initial[name]
        }

    async def _load(self, loading: Sequence[asyncio.Task[Any]], list_sizes: dict[str, int]) -> None:
        try:
            draft = await in_order(self._context.session.drafts.load, self._name, TypedForm)
        except DocumentFailed:
            self._name = ""  # never overwrite a draft that could not be read
            raise
        self._pending = dict(draft.fields) if draft else {}
        self._bases = dict(draft.bases) if draft else {}
        self._loaded = True
        running = set(loading)
        while self._active:
            for name, size in list(list_sizes.items()):
                field = self._fields[name][0]
                if field.count() != size:  # its choices have arrived, and with them its initial value
                    self._initial[name] = field.currentText()
                    del list_sizes[name]
            self._restore()
            if not running:
                self._pending = {}
                self._label_cancel()
                return
            _done, running = await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)

    def _restore(self) -> None:
        untouched = [name for name, text in self._texts().items() if text == self._initial[name]]
        for name in filter(self._pending.__contains__, untouched):
            field, kept = self._fields[name]
            kept.show(field, self._pending[name])
            if kept.text(field) != self._initial[name]:
                del self._pending[name]
                self._announce()

    def _announce(self) -> None:
        if not self._announced:
            self._announced = True
            self.restored.emit()
            if isinstance(self._form, Dialog):
                self._form.body.insertWidget(0, self._restored_banner())
                self._form.fit()

    def _restored_banner(self) -> Banner:
        if all(self._initial.get(name, base) == base for name, base in self._bases.items()):
            return Banner(_("Your unsaved changes were restored."), "accent")
        text = _(
            "Your unsaved changes were restored, but a newer version has been saved since. "
            "Saving replaces it; Discard keeps it."
        )
        return Banner(text, "warning")

    def _on_change(self, *_value: object) -> None:
        if self._active:
            self._timer.start()
            self._label_cancel()

    def _label_cancel(self) -> None:
        if self._cancel is not None:
            relabel(self._cancel, _("Discard") if self._changes() else _("Cancel"))

    def _on_cancel(self) -> None:
        if self._cancel is not None and self._cancel.text() == _("Discard"):
            self.clear()
        self._form.close()

    def _on_finished(self, accepted: int) -> None:
        if not self._active:
            return
        if accepted:
            self.clear()
        elif self._changes() and not was_put_away(self._form):
            self._context.messages.info(_("Your unsaved changes are kept. Open the form again to continue."))
        self.stop()

    def _save(self) -> None:
        self._timer.stop()
        changes = self._changes()
        if changes or self._loaded:  # otherwise this would delete a draft that has not been shown yet
            self._context.later(self._write(changes))

    async def _write(self, changes: dict[str, str]) -> None:
        drafts = self._context.session.drafts
        if self._name and changes:
            bases = tuple(
                (name, self._bases.get(name, self._initial[name]))
                for name, (_field, kept) in self._fields.items()
                if name in changes and kept.kind in (QLineEdit, QPlainTextEdit)
            )
            await in_order(drafts.keep, self._name, TypedForm(tuple(changes.items()), bases))
        elif self._name:
            await in_order(drafts.forget, self._name)


def flush_drafts(root: QWidget) -> None:
    """Save the latest input of every form under `root`; call before it is closed or the keys are wiped."""
    for text in root.findChildren(KeptText):
        text.flush()
    for form in root.findChildren(KeptForm):
        form.flush()


def _accessor(field: QWidget) -> _Kept | None:
    if hasattr(field, "restore_draft"):
        return _CUSTOM
    return next((kept for kept in _KEPT if isinstance(field, kept.kind) and _is_filled_in(field)), None)


def _is_filled_in(field: QWidget) -> bool:
    """Whether it is a field of the form's own, to be filled in and no secret."""
    name = field.objectName()
    if not name or name.startswith("qt_") or name.endswith(".search"):
        return False
    if field.inputMethodHints() & Qt.InputMethodHint.ImhSensitiveData:
        return False
    if isinstance(field, QLineEdit):
        own = not isinstance(field.parentWidget(), QComboBox)
        return own and not field.isReadOnly() and field.echoMode() == QLineEdit.EchoMode.Normal
    return not (isinstance(field, QPlainTextEdit) and field.isReadOnly())
