"""Dialogs: a title, a form, a place for what is wrong, two buttons; closed when the person leaves the seat.

Opened with `open()`, so that nothing blocks.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, Literal, NamedTuple, Protocol, cast

from PySide6.QtCore import QCoreApplication, QEvent, QObject, QSize, QStandardPaths, Qt
from PySide6.QtGui import QKeyEvent, QResizeEvent
from PySide6.QtWidgets import (
    QAbstractButton,
    QAbstractSpinBox,
    QComboBox,
    QDialog,
    QFileDialog,
    QLabel,
    QLineEdit,
    QListWidget,
    QPlainTextEdit,
    QWidget,
)

from lms_desktop.client.errors import ClientError
from lms_desktop.translation import _
from lms_desktop.views.widgets.focus import look_after, tab_order
from lms_desktop.views.widgets.messages import Messages, explain
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.widgets import (
    Banner,
    Frameless,
    Item,
    Sheet,
    button,
    column,
    fill,
    label,
    named,
    row,
    shortcut,
)

TOUCHES = (
    (QLineEdit, "textEdited"),
    (QPlainTextEdit, "textChanged"),
    (QAbstractSpinBox, "editingFinished"),
    (QComboBox, "activated"),
    (QListWidget, "itemChanged"),
    (QAbstractButton, "pressed"),  # before what it does, which may find something wrong anew
)
"""The kinds of field, and what each says when a person, or what they chose, changes it."""
_HEEDED = "heeded"


class Problem(Banner):
    """The sentence about a form; hidden while there is none."""

    def __init__(self, form: QWidget) -> None:
        super().__init__("", "danger")
        self._form = form

    def say(self, text: str, tone: str = "danger") -> None:
        """Show another sentence until a field of the form is touched; nothing at all hides it."""
        super().say(text, tone)
        for kind, signal in TOUCHES if text else ():
            for field in self._form.findChildren(kind):
                if not field.property(_HEEDED):
                    field.setProperty(_HEEDED, True)
                    getattr(field, signal).connect(self._on_touch)

    def _on_touch(self, *_what: object) -> None:
        if self.text():
            self.say("")


Care = Literal["", "seen", "danger"]
"""Why a main button must not be pressed by chance: others see at once what it does, or it is for good."""
EDGE = 24  # what of its window a dialog leaves free around itself, in pixels


class _Form(Frameless):
    """What a dialog holds: as tall as it needs where there is room, and scrolled where there is none."""

    def __init__(self, inner: QWidget) -> None:
        super().__init__(inner)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setWidgetResizable(True)
        policy = self.sizePolicy()
        policy.setHeightForWidth(True)
        self.setSizePolicy(policy)

    def heightForWidth(self, width: int) -> int:
        layout = self.widget().layout()
        wraps = layout.hasHeightForWidth()
        return layout.totalHeightForWidth(width) if wraps else layout.totalSizeHint().height()

    def sizeHint(self) -> QSize:
        return self.widget().sizeHint()

    def minimumSizeHint(self) -> QSize:
        width = self.widget().minimumSizeHint().width() + self.verticalScrollBar().sizeHint().width()
        height = min(self.heightForWidth(self.width()), 3 * self.fontMetrics().lineSpacing())
        return QSize(width, height)

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        if event.type() == QEvent.Type.LayoutRequest:
            self.updateGeometry()
            self._spare_bar()
        return super().eventFilter(watched, event)

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        self._spare_bar()

    def _spare_bar(self) -> None:
        """Take the bar away where nothing is cut: its width would make lines wrap once more, and keep it."""
        policies = Qt.ScrollBarPolicy
        self.setVerticalScrollBarPolicy(
            policies.ScrollBarAsNeeded if self.is_cut else policies.ScrollBarAlwaysOff
        )

    @property
    def is_cut(self) -> bool:
        """Whether it has less height than it needs."""
        return self.heightForWidth(self.width()) > self.height()


class Dialog(QDialog):
    """A dialog whose main button awaits `work` and closes when that succeeded; an error shows inside, nothing
    is lost.

    Enter presses the main button, Esc closes. Where the press needs `care`, Enter in a field only goes on to
    the next one: the button itself is pressed, or Ctrl+Enter.
    """

    def __init__(
        self,
        parent: QWidget,
        object_name: str,
        title: str,
        main: str,
        messages: Messages,
        *,
        care: Care = "",
        width: int = 520,
    ) -> None:
        super().__init__(parent)
        named(self, object_name, title)
        self.setWindowTitle(title)
        self.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        self.setMinimumWidth(min(width, self._screen_space().width()))
        self.messages = messages
        self.tasks = Tasks(messages)
        self.work: Callable[[], Awaitable[Any]] | None = None
        self.body = column(gap=12)
        inner = Sheet()
        inner.setLayout(self.body)
        self._form = _Form(inner)
        self.problem = Problem(self._form)
        self.main = button(
            main,
            f"{object_name}.ok",
            kind="danger" if care == "danger" else "primary",
            on_click=self.accept_work,
        )
        self._deliberate = bool(care)
        self.main.setDefault(not self._deliberate)
        self.cancel = button(_("Cancel"), f"{object_name}.cancel", on_click=self.reject)
        hint = [label(_("Or press Ctrl+Enter"), "small")] if self._deliberate else []
        if hint:
            for keys in ("Ctrl+Return", "Ctrl+Enter"):
                shortcut(self, keys, self.main.click)
        self.foot = row(*hint, None, self.cancel, self.main)
        self.setLayout(
            column(
                label(title, "title", wrap=True),
                self._form,
                self.problem,
                4,
                self.foot,
                gap=12,
                margins=(24, 20, 24, 20),
                stretch=1,
            )
        )
        leave_keys(self)
        self.finished.connect(lambda _result: self.tasks.cancel())

    def add(self, *items: Item) -> None:
        """Put more into the dialog."""
        fill(self.body, items)

    def open(self) -> None:
        """Show it, with the keyboard in the form's first field; where there is none on the main button, or
        on none where a press must be meant."""
        chosen = self.focusWidget()
        super().open()
        self.fit()
        if chosen is None:
            self._first_field().setFocus()

    def event(self, event: QEvent) -> bool:
        """Grow with what the form has come to hold."""
        handled = super().event(event)
        laid_out = event.type() == QEvent.Type.LayoutRequest and self.isVisible()
        if laid_out and (self._form.is_cut or self._widest() > self.width()):
            self.fit()
        return handled

    def _first_field(self) -> QWidget:
        return next(tab_order(self._form, None), self if self._deliberate else self.main)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Enter that no field and no button had a use for."""
        if self._deliberate and event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter):
            here = self.focusWidget()
            fields = list(tab_order(self._form, here))
            if here in fields[:-1]:
                fields[fields.index(here) + 1].setFocus(Qt.FocusReason.TabFocusReason)
            return
        super().keyPressEvent(event)

    def focusNextPrevChild(self, forward: bool) -> bool:
        return look_after(self, self) or super().focusNextPrevChild(forward)

    def changeEvent(self, event: QEvent) -> None:
        super().changeEvent(event)
        if event.type() == QEvent.Type.ActivationChange and self.isActiveWindow() and self.focusWidget():
            look_after(self, self)

    def accept_work(self) -> None:
        """Do what the main button promises."""
        if self.work is None:
            self.accept()
            return
        self.problem.say("")
        self.tasks.start(self._run(), key="work", busy=self.main, on_error=self.show_problem)

    async def _run(self) -> None:
        if self.work is not None:
            await self.work()
            self.accept()

    def show_problem(self, error: Exception) -> bool:
        """Show an error inside; False hands one that is no ClientError on to the messages."""
        if not isinstance(error, ClientError):
            return False
        message = explain(error)
        self.problem.say(f"{message.text} {message.hint}".strip(), "danger")
        self.fit()
        return True

    def fit(self) -> None:
        """Be as wide as its buttons and tables need, and then as tall as what is shown needs, wrapped lines
        counted, as far as there is room; the rest is scrolled to."""
        self.body.activate()
        self._form.updateGeometry()
        layout, width = self.layout(), max(self.width(), self._widest())
        layout.activate()
        self.move(self.x() - (width - self.width()) // 2, self.y())
        self.resize(width, min(layout.totalHeightForWidth(width), self._screen_space().height()))

    def _widest(self) -> int:
        """The width with which every button and table shows its texts whole, as far as there is room."""
        from lms_desktop.views.widgets.tables import Table  # not needed before the first dialog

        missing = (table.sizeHint().width() - table.width() for table in self.findChildren(Table))
        needed = max(self.width() + max(missing, default=0), self.layout().totalMinimumSize().width())
        return min(needed, self._screen_space().width())

    def _screen_space(self) -> QSize:
        """What there is for a dialog: its window, or the screen where that is not shown yet."""
        window = self.parentWidget().window() if self.parentWidget() is not None else None
        shown = window is not None and window.isVisible()
        room = window.size() if window is not None and shown else self.screen().availableSize()
        return room - QSize(EDGE, EDGE)


def line_edit(object_name: str, accessible: str, text: str, most: int) -> QLineEdit:
    """Return a field for one line of at most so many characters."""
    edit = named(QLineEdit(text), object_name, accessible)
    edit.setMaxLength(most)
    return edit


def text_edit(object_name: str, accessible: str, text: str, height: int) -> QPlainTextEdit:
    """Return a field for several lines; Tab leaves it."""
    edit = named(QPlainTextEdit(text), object_name, accessible)
    edit.setTabChangesFocus(True)
    edit.setMinimumHeight(height)
    return edit


def field(title: str, widget: QWidget, hint: str = "") -> QWidget:
    """Return `widget` under its title, as one column.

    The title is its label for mnemonics and screen readers.
    """
    box = QWidget()
    caption = QLabel(title)
    caption.setProperty("role", "strong")
    caption.setBuddy(widget)
    items: list[Item] = [caption, widget]
    if hint:
        items.append(label(hint, "small", wrap=True))
    box.setLayout(column(*items, gap=4))
    return box


class YesOrNo(NamedTuple):
    """What is asked before something that cannot be taken back lightly; `main` is the button for yes."""

    title: str
    sentence: str
    main: str
    danger: bool = False


class _Confirmation(Dialog):
    """One sentence, and the work that a yes sets off."""

    def __init__(
        self,
        parent: QWidget,
        object_name: str,
        question: YesOrNo,
        messages: Messages,
        work: Callable[[], Awaitable[Any]],
    ) -> None:
        care: Care = "danger" if question.danger else ""
        super().__init__(parent, object_name, question.title, question.main, messages, care=care, width=440)
        self.add(label(question.sentence, wrap=True))
        self.work = work


def confirm(
    parent: QWidget,
    object_name: str,
    question: YesOrNo,
    messages: Messages,
    work: Callable[[], Awaitable[Any]],
) -> Dialog:
    """Ask, and await `work` after a yes."""
    dialog = _Confirmation(parent, object_name, question, messages, work)
    dialog.open()
    return dialog


def _prepare(dialog: QFileDialog) -> None:
    """Let the keys for leaving work; begin in the folder used last, at first in the person's documents."""
    dialog.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
    leave_keys(dialog)
    app = QCoreApplication.instance()
    places = (QStandardPaths.StandardLocation.DocumentsLocation, QStandardPaths.StandardLocation.HomeLocation)
    found = (QStandardPaths.writableLocation(place) for place in places)
    start = app.property("last_folder") or next((path for path in found if Path(path).is_dir()), "")
    dialog.setDirectory(start)
    dialog.fileSelected.connect(lambda path: app.setProperty("last_folder", str(Path(path).parent)))


def begin_in(folder: Path) -> None:
    """Let the next dialog for files or folders begin there."""
    QCoreApplication.instance().setProperty("last_folder", str(folder))


def save_as(parent: QWidget, title: str, suggestion: str, then: Callable[[Path], Any]) -> QFileDialog:
    """Ask where to save and call `then` with the path."""
    dialog = QFileDialog(parent, title)
    dialog.setAcceptMode(QFileDialog.AcceptMode.AcceptSave)
    _prepare(dialog)
    suffix = Path(suggestion).suffix
    own = [f"{suffix[1:].upper()} (*{suffix})"] if suffix else []
    dialog.setNameFilters([*own, _("All files (*)")])
    dialog.setDefaultSuffix(suffix[1:])
    dialog.selectFile(suggestion)
    dialog.fileSelected.connect(lambda path: then(Path(path)))
    dialog.open()
    return dialog


def open_file(parent: QWidget, title: str, files: str, then: Callable[[Path], Any]) -> QFileDialog:
    """Ask for one existing file and call `then` with its path."""
    dialog = QFileDialog(parent, title)
    dialog.setFileMode(QFileDialog.FileMode.ExistingFile)
    _prepare(dialog)
    dialog.setNameFilters([files, _("All files (*)")])
    dialog.fileSelected.connect(lambda path: then(Path(path)))
    dialog.open()
    return dialog


def open_folder(parent: QWidget, title: str, then: Callable[[Path], Any]) -> QFileDialog:
    """Ask for a folder and call `then` with its path."""
    dialog = QFileDialog(parent, title)
    dialog.setFileMode(QFileDialog.FileMode.Directory)
    dialog.setOption(QFileDialog.Option.ShowDirsOnly, True)
    _prepare(dialog)
    dialog.fileSelected.connect(lambda path: then(Path(path)))
    dialog.open()
    return dialog


def open_files(
    parent: QWidget, title: str, files: str, then: Callable[[tuple[Path, ...]], Any]
) -> QFileDialog:
    """Ask for one or more existing files and call `then` with their paths."""
    dialog = QFileDialog(parent, title)
    dialog.setFileMode(QFileDialog.FileMode.ExistingFiles)
    _prepare(dialog)
    dialog.setNameFilters(list(dict.fromkeys((files, _("All files (*)")))))
    dialog.fileSelected.connect(lambda path: then((Path(path),)))
    dialog.filesSelected.connect(lambda paths: then(tuple(map(Path, paths))) if len(paths) > 1 else None)
    dialog.open()
    return dialog


KEYS = (("Ctrl+L", "lock"), ("Ctrl+Shift+L", "switch"), ("Ctrl+Shift+Q", "sign_out"))

_PUT_AWAY = "put_away"


class _Window(Protocol):
    def leave(self, what: str) -> None: ...


def leave_keys(dialog: QWidget) -> None:
    """Let the keys work while this dialog lies over the window, which their own shortcuts do not reach."""
    for keys, what in KEYS:
        shortcut(dialog, keys, lambda what=what: _leave(dialog, what))


def put_away(dialog: QWidget) -> None:
    """Close a dialog because the person leaves: what was typed in it is kept."""
    dialog.setProperty(_PUT_AWAY, True)
    dialog.close()


def was_put_away(dialog: QWidget) -> bool:
    """Whether a dialog was closed because the person left, and not by the person's choice."""
    return bool(dialog.property(_PUT_AWAY))


def _leave(widget: QWidget, what: str) -> None:
    top = widget
    while (above := top.parentWidget()) is not None:
        top = above
    cast("_Window", top).leave(what)
