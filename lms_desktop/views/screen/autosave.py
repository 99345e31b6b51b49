"""Autosave: user input is stored as an encrypted local draft until it is sent or discarded.

Esc, the close button, navigation, lock, sign-out, quitting and crashes all keep the draft. Use `FormAutosave`
for a form and `TextAutosave` for a single text field. A custom widget takes part in a form by providing the
signal `draft_changed` and the methods `draft_text() -> str` and `restore_draft(text)`, which cover its
children too.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from PySide6.QtCore import QDateTime, QObject, Qt, QTimer, Signal
from PySide6.QtGui import QTextCursor
from PySide6.QtWidgets import QCheckBox, QComboBox, QLineEdit, QPlainTextEdit, QRadioButton, QSpinBox, QWidget
from shiboken6 import isValid

from lms_desktop.client.drafts import FormDraft, TextDraft, run_draft_io
from lms_desktop.client.errors import FileWriteError
from lms_desktop.i18n import _
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner, relabel
from lms_desktop.views.widgets.dialogs import Dialog, was_suspended
from lms_desktop.views.widgets.due_date_edit import DueDateEdit

AUTOSAVE_DELAY_MS = 400  # after the last keystroke


class TextAutosave(QObject):
    """Autosaves one text field. The field can be switched between several named drafts."""

    def __init__(self, field: QPlainTextEdit, context: PageContext) -> None:
        super().__init__(field)
        self._field = field
        self._context = context
        self._name = ""
        self._is_restoring = False
        self._timer = QTimer(self, singleShot=True, interval=AUTOSAVE_DELAY_MS)
        self._timer.timeout.connect(self.save)
        field.textChanged.connect(self._on_change)

    def open(self, name: str, *, restore: bool = True) -> None:
        """Save the current draft and switch to the draft `name`, loading its text if `restore` is set."""
        if name == self._name:
            return
        self.flush()
        self._name = name
        self._set_text("")
        if restore:
            self._context.run_in_background(self._load(name))

    async def _load(self, name: str) -> None:
        try:
            draft = await run_draft_io(self._context.session.drafts.load, name, TextDraft)
        except FileWriteError:
            if name == self._name:
                self._name = ""  # never overwrite a draft that could not be read
            raise
        if draft and isValid(self._field) and name == self._name and not self._field.toPlainText():
            self._set_text(draft.text)
            self._field.moveCursor(QTextCursor.MoveOperation.End)

    def _set_text(self, text: str) -> None:
        self._is_restoring = True
        self._field.setPlainText(text)
        self._is_restoring = False

    def _on_change(self) -> None:
        if not self._is_restoring and self._name:
            self._timer.start()

    def save(self) -> None:
        """Save the current text now."""
        self._timer.stop()
        if self._name:
            self._context.run_in_background(self._write(self._name, self._field.toPlainText()))

    def flush(self) -> None:
        """Save now if there are unsaved changes."""
        if self._timer.isActive():
            self.save()

    def begin_send(self) -> None:
        """Clear the field for sending, but keep the draft until `finish_send` is called."""
        self.save()
        self._set_text("")

    def finish_send(self) -> None:
        """Delete the draft after a successful send, unless the user has typed something new."""
        if self._name and not self._field.toPlainText().strip():
            self._timer.stop()
            self._context.run_in_background(self._write(self._name, ""))

    def clear(self) -> None:
        """Clear the field and delete the draft."""
        self._timer.stop()
        self._set_text("")
        if self._name:
            self._context.run_in_background(self._write(self._name, ""))

    async def _write(self, name: str, text: str) -> None:
        drafts = self._context.session.drafts
        if text.strip():
            await run_draft_io(drafts.save, name, TextDraft(text))
        else:
            await run_draft_io(drafts.delete, name)


class _FieldAccessor(NamedTuple):
    """How to watch, serialise and restore one type of input widget."""

    kind: type[QWidget]
    signal_name: str
    get_text: Callable[[Any], str]
    set_text: Callable[[Any, str], Any]


_ACCESSORS = (
    _FieldAccessor(QLineEdit, "textChanged", QLineEdit.text, QLineEdit.setText),
    _FieldAccessor(QPlainTextEdit, "textChanged", QPlainTextEdit.toPlainText, QPlainTextEdit.setPlainText),
    _FieldAccessor(
        DueDateEdit,
        "dateTimeChanged",
        lambda field: field.dateTime().toString(Qt.DateFormat.ISODate),
        lambda field, text: field.setDateTime(QDateTime.fromString(text, Qt.DateFormat.ISODate)),
    ),
    _FieldAccessor(QComboBox, "currentTextChanged", QComboBox.currentText, QComboBox.setCurrentText),
    _FieldAccessor(
        QSpinBox,
        "valueChanged",
        lambda field: str(field.value()),
        lambda field, text: field.setValue(int(text)),
    ),
    *(
        _FieldAccessor(
            kind,
            "toggled",
            lambda field: "x" if field.isChecked() else "",
            lambda field, text: field.setChecked(bool(text)),
        )
        for kind in (QCheckBox, QRadioButton)
    ),
)


_CUSTOM_ACCESSOR = _FieldAccessor(
    QWidget, "draft_changed", lambda field: field.draft_text(), lambda field, text: field.restore_draft(text)
)


class FormAutosave(QObject):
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

    def __init__(
        self, form: QWidget, context: PageContext, name: str, *, only: Sequence[QWidget] = ()
    ) -> None:
        super().__init__(form)
        self._form = form
        self._context = context
        self._name = f"form/{form.objectName()}/{name}"
        custom = [child for child in form.findChildren(QWidget) if _accessor_for(child) is _CUSTOM_ACCESSOR]
        self._fields: dict[str, tuple[Any, _FieldAccessor]] = {
            field.objectName(): (field, accessor)
            for field in only or (form, *form.findChildren(QWidget))
            if field.window() is form.window()
            and (accessor := _accessor_for(field)) is not None
            and not any(parent is not field and parent.isAncestorOf(field) for parent in custom)
        }
        self._initial = self._texts()
        self._pending: dict[str, str] = {}  # stored values for fields whose choices are still loading
        self._bases: dict[str, str] = {}  # of the restored draft; see `TypedForm`
        self._loaded = False
        self._stopped = False
        self._announced = False
        self._cancel = (
            form.cancel_button
            if isinstance(form, Dialog) and form.cancel_button.text() == _("Cancel")
            else None
        )
        self._timer = QTimer(self, singleShot=True, interval=AUTOSAVE_DELAY_MS)
        self._timer.timeout.connect(self._save)
        for field, accessor in self._fields.values():
            getattr(field, accessor.signal_name).connect(self._on_change)
        if isinstance(form, Dialog):
            form.finished.connect(self._on_finished)
            form.cancel_button.clicked.disconnect()
            form.cancel_button.clicked.connect(self._on_cancel)
        lists = {
            name: field.count()
            for name, (field, _field_accessor) in self._fields.items()
            if isinstance(field, QComboBox)
        }
        context.run_in_background(self._load(form.tasks.running if isinstance(form, Dialog) else (), lists))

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
        self._context.run_in_background(self._write({}))

    @property
    def _active(self) -> bool:
        return isValid(self) and not self._stopped

    def _texts(self) -> dict[str, str]:
        return {name: accessor.get_text(field) for name, (field, accessor) in self._fields.items()}

    def _changes(self) -> dict[str, str]:
        return self._pending | {
            name: text for name, text in self._texts().items() if text != self._initial[name]
        }

    async def _load(self, loading: Sequence[asyncio.Task[Any]], list_sizes: dict[str, int]) -> None:
        try:
            draft = await run_draft_io(self._context.session.drafts.load, self._name, FormDraft)
        except FileWriteError:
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
            field, accessor = self._fields[name]
            accessor.set_text(field, self._pending[name])
            if accessor.get_text(field) != self._initial[name]:
                del self._pending[name]
                self._announce()

    def _announce(self) -> None:
        if not self._announced:
            self._announced = True
            self.restored.emit()
            if isinstance(self._form, Dialog):
                self._form.body.insertWidget(0, self._restored_banner())
                self._form.fit_to_content()

    def _restored_banner(self) -> Banner:
        if all(self._initial.get(name, base) == base for name, base in self._bases.items()):
            return Banner(_("Your unsaved changes were restored."), "accent")
        text = _(
            "Your unsaved changes were restored, but a newer version now exists. Save to replace it, or "
            "discard your changes to keep it."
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
        elif self._changes() and not was_suspended(self._form):
            self._context.messages.info(_("Draft saved. Reopen the form to continue."))
        self.stop()

    def _save(self) -> None:
        self._timer.stop()
        changes = self._changes()
        if changes or self._loaded:  # otherwise this would delete a draft that has not been shown yet
            self._context.run_in_background(self._write(changes))

    async def _write(self, changes: dict[str, str]) -> None:
        drafts = self._context.session.drafts
        if self._name and changes:
            bases = tuple(
                (name, self._bases.get(name, self._initial[name]))
                for name, (_field, accessor) in self._fields.items()
                if name in changes and accessor.kind in (QLineEdit, QPlainTextEdit)
            )
            await run_draft_io(drafts.save, self._name, FormDraft(tuple(changes.items()), bases))
        elif self._name:
            await run_draft_io(drafts.delete, self._name)


def flush_drafts(root: QWidget) -> None:
    """Save the latest input of every form under `root`; call before it is closed or the keys are wiped."""
    for text in root.findChildren(TextAutosave):
        text.flush()
    for form in root.findChildren(FormAutosave):
        form.flush()


def _accessor_for(field: QWidget) -> _FieldAccessor | None:
    if hasattr(field, "restore_draft"):
        return _CUSTOM_ACCESSOR
    return next(
        (accessor for accessor in _ACCESSORS if isinstance(field, accessor.kind) and _is_saveable(field)),
        None,
    )


def _is_saveable(field: QWidget) -> bool:
    """Return whether a widget is a named, editable form field that holds no secret."""
    name = field.objectName()
    if not name or name.startswith("qt_") or name.endswith(".search"):
        return False
    if field.inputMethodHints() & Qt.InputMethodHint.ImhSensitiveData:
        return False
    if isinstance(field, QLineEdit):
        is_standalone = not isinstance(field.parentWidget(), QComboBox)
        return is_standalone and not field.isReadOnly() and field.echoMode() == QLineEdit.EchoMode.Normal
    return not (isinstance(field, QPlainTextEdit) and field.isReadOnly())
