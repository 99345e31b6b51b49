"""The comment bank: found by typing, put into the feedback by Enter; new ones kept, old ones dropped."""

from __future__ import annotations

from PySide6.QtCore import QEvent, QObject, Qt, Signal
from PySide6.QtGui import QKeyEvent
from PySide6.QtWidgets import QLineEdit, QPlainTextEdit, QWidget

from lms_desktop.client.grading import bank as api
from lms_desktop.client.grading.bank import Comment
from lms_desktop.client.grading.points import parse_signed, points_text
from lms_desktop.translation import _
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog, field
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import button, label, named, row

SHOWN = 8


def signed(points: int | None) -> str:
    """Return what a comment does to the points: "+2", "-0.5", or nothing."""
    if points is None:
        return ""
    return f"+{points_text(points)}" if points > 0 else points_text(points)


class BankDialog(Dialog):
    """A course's comments. `chosen(comment)` when one is put into the feedback; `selected` are the words of
    the feedback that may be kept."""

    chosen = Signal(object)

    def __init__(self, parent: QWidget, context: Context, course: int, selected: str) -> None:
        super().__init__(parent, "bank", _("Comment bank"), _("&Insert"), context.messages, width=720)
        self._context = context
        self._course = course
        self._comments: tuple[Comment, ...] = ()
        self.filter = named(QLineEdit(), "bank.filter", _("Find a comment"))
        self.filter.setPlaceholderText(_("Type to find a comment; Enter puts it into the feedback"))
        self.filter.textChanged.connect(lambda _text: self._show())
        self.filter.installEventFilter(self)
        self.list: Table[Comment] = Table(
            "bank.list",
            _("Comments"),
            [
                Column(
                    _("Comment"), lambda comment: " ".join(comment.text.split()), tip=lambda one: one.text
                ),
                Column(_("Points"), lambda comment: signed(comment.points), 80, right=True),
                Column(_("By"), lambda comment: comment.by, 140, muted=True),
            ],
            identity=lambda comment: comment.comment,
            sortable=False,
        )
        self.list.chosen.connect(lambda _comment: self.accept_work())
        self._empty = label(_("The bank is empty: keep what you write again and again."), "muted", wrap=True)
        new = button(_("&New ..."), "bank.new", symbol="plus", on_click=lambda: self._edit(None, selected))
        self._change = button(_("&Change ..."), "bank.change", symbol="edit", on_click=self._change_current)
        self._drop = button(_("&Delete"), "bank.delete", kind="danger", on_click=self._drop_current)
        self.add(self.filter, self.list, self._empty, row(new, self._change, self._drop, None))
        self.accepted.connect(self._choose)  # once it is closed: the focus goes to where the words went
        self._show()
        self.filter.setFocus()
        self._load()

    def _load(self) -> None:
        self.tasks.start(self._ask(), key="load", on_error=self.show_problem)

    async def _ask(self) -> None:
        self._comments = await api.bank(self._context.session, course=self._course)
        self._show()

    def _show(self) -> None:
        found = api.found(self._comments, self.filter.text())
        self.list.show_rows(found)
        self.list.fit(SHOWN)
        if found and self.list.current() is None:
            self.list.select(found[0].comment)
        self._empty.setVisible(not self._comments)
        self.list.setVisible(bool(self._comments))
        for widget in (self.main, self._change, self._drop):
            widget.setEnabled(bool(found))
        self.fit()

    def _choose(self) -> None:
        comment = self.list.current()
        if comment is not None:
            self.chosen.emit(comment)

    def _change_current(self) -> None:
        comment = self.list.current()
        if comment is not None:
            self._edit(comment, comment.text)

    def _edit(self, comment: Comment | None, text: str) -> None:
        dialog = KeepDialog(self, self._context, self._course, text, comment)
        dialog.accepted.connect(self._load)
        dialog.open()

    def _drop_current(self) -> None:
        comment = self.list.current()
        if comment is not None:
            self.tasks.start(self._dropped(comment), busy=self._drop, on_error=self.show_problem)

    async def _dropped(self, comment: Comment) -> None:
        await api.drop_comment(self._context.session, comment=comment.comment)
        await self._ask()

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        """The arrows move in the list while one types."""
        if isinstance(event, QKeyEvent) and event.type() == QEvent.Type.KeyPress:
            step = (event.key() == Qt.Key.Key_Down) - (event.key() == Qt.Key.Key_Up)
            if step and self.list.rows.rows:
                rows, current = self.list.rows.rows, self.list.current()
                at = rows.index(current) if current in rows else 0
                self.list.select(rows[min(max(at + step, 0), len(rows) - 1)].comment)
                return True
        return False


class KeepDialog(Dialog):
    """One comment for the bank: its words, and points that it brings along."""

    def __init__(
        self, parent: QWidget, context: Context, course: int, text: str, replaces: Comment | None = None
    ) -> None:
        title = _("New comment") if replaces is None else _("Change the comment")
        super().__init__(parent, "keep_comment", title, _("&Keep"), context.messages)
        self._context = context
        self._course = course
        self._replaces = replaces
        self.text = named(QPlainTextEdit(), "keep_comment.text", _("Comment"))
        self.text.setPlainText(text.strip())
        self.text.setTabChangesFocus(True)
        self.points = named(QLineEdit(), "keep_comment.points", _("Points (optional)"))
        if replaces is not None:
            self.points.setText(signed(replaces.points))
        hint = _("Added when the comment is put in: “2” adds, “-0.5” takes away.")
        self.add(field(_("&Comment"), self.text), field(_("&Points (optional)"), self.points, hint))
        self.work = self._keep
        KeptForm(self, context, f"{course}/{replaces.comment if replaces else text}")

    async def _keep(self) -> None:
        points = parse_signed(self.points.text())
        await api.keep_comment(
            self._context.session,
            course=self._course,
            text=self.text.toPlainText(),
            points=points,
            replaces=None if self._replaces is None else self._replaces.comment,
        )
        self.messages.success(_("The comment is in the bank"))
