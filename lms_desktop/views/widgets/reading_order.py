"""The order in which Tab visits a window, and what a screen reader says at each stop.

A screen reader speaks only the focused widget, so while one is running, static text is a tab stop too. No
screen has to opt in. Neighbouring labels of one card share a stop: the first takes the focus, and the others
are its accessible description.

Qt's own tab order is the order in which widgets were created, so this module walks the layouts at each key
press instead.

Do not call `QLayout.itemAt()` here. Shiboken records the result as a child of the layout, and the garbage
collector may then free part of the window.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import partial
from itertools import pairwise
from typing import cast

from PySide6.QtCore import QEvent, QObject, Qt, QTimer
from PySide6.QtGui import QAccessible
from PySide6.QtWidgets import (
    QAbstractButton,
    QAbstractSpinBox,
    QBoxLayout,
    QComboBox,
    QFrame,
    QGridLayout,
    QLabel,
    QLayout,
    QLineEdit,
    QPlainTextEdit,
    QSplitter,
    QTabBar,
    QTabWidget,
    QTextEdit,
    QWidget,
)

from lms_desktop.i18n import _

_COMPOSITE_WIDGETS = (QAbstractSpinBox, QComboBox)
"""Widgets that are a single tab stop, because their inner editor forwards the focus to them."""
_HEADING_ROLES = ("display", "title")
_DESCRIBED_PROPERTY = "described_by_neighbours"


@dataclass(slots=True)
class _Stop:
    """A tab stop, the frame that it is in, and the texts that are spoken after its name."""

    widget: QWidget
    card: QWidget
    texts: list[str] = field(default_factory=list)


def controls(root: QWidget, focused: QWidget | None = None) -> Iterator[QWidget]:
    """Yield the tab stops under `root` that every keyboard user has, always including `focused`."""
    return (widget for widget, _card in _walk(root, root) if widget is focused or _is_control(widget))


def tab_order(root: QWidget, focused: QWidget | None) -> Iterator[QWidget]:
    """Return the tab stops under `root` in the layout's order, always including `focused`.

    While a screen reader is running, they include static text, and their descriptions are brought up to date.
    """
    if not QAccessible.isActive():
        return controls(root, focused)
    stops = _spoken_stops(root, focused)
    for stop in stops:
        if stop.widget is not focused:  # The change would be spoken.
            _describe(stop)
    return (stop.widget for stop in stops)


def focus_stop(stop: QWidget, reason: Qt.FocusReason) -> None:
    """Focus a widget that `tab_order` has just returned, so that all of its text is spoken."""
    if stop.property(_DESCRIBED_PROPERTY) and not isinstance(stop, QAbstractButton):
        (stop.findChild(_FullName) or _FullName(stop)).extend()
    stop.setFocus(reason)


class _FullName(QObject):
    """Moves a text's description into its name while it has the focus. Orca ignores a label's description.

    The name is restored afterwards, because an explicit name would hide later changes to the label's text.
    """

    def __init__(self, text: QWidget) -> None:
        super().__init__(text)
        self._original = self._extended = ""
        text.installEventFilter(self)

    def extend(self) -> None:
        text = cast(QWidget, self.parent())
        if text.accessibleName() != self._extended:
            self._original = text.accessibleName()
        own_words = self._original or (_without_mnemonic(text) if isinstance(text, QLabel) else "")
        self._extended = f"{_as_sentence(own_words)} {text.accessibleDescription()}"
        QWidget.setAccessibleName(text, self._extended)  # Rich text would append its content again.
        text.setAccessibleDescription("")

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        if event.type() == QEvent.Type.FocusOut:
            QTimer.singleShot(0, self, self._restore)  # once the screen reader has left it too
        return False

    def _restore(self) -> None:
        text = cast(QWidget, self.parent())
        if text.window().focusWidget() is not text and text.accessibleName() == self._extended:
            QWidget.setAccessibleName(text, self._original)


def heading_text(root: QWidget) -> str:
    """Return the first visible heading under `root`, or "" if it has none."""
    headings = (widget for widget, _card in _walk(root, root) if widget.property("role") in _HEADING_ROLES)
    return next(map(_static_text, headings), "")


def children_in_reading_order(root: QWidget) -> list[QWidget]:
    """Return the child widgets in the layout's order. Those outside the layout follow in stacking order."""
    children = [child for child in root.children() if isinstance(child, QWidget)]
    first: list[QWidget] = []
    if isinstance(root, QTabWidget):
        first = [root.tabBar()]
    elif isinstance(root, QSplitter):
        first = [root.widget(number) for number in range(root.count())]
    elif len(children) > 1 and (layout := root.layout()) is not None:
        first = list(_laid_out(layout, children))
    return list(dict.fromkeys([*first, *children]))


def _laid_out(layout: QLayout, widgets: list[QWidget]) -> Iterator[QWidget]:
    """Yield those of `widgets` that are in a layout or its nested layouts."""
    items: dict[int, QWidget | QLayout] = {layout.indexOf(widget): widget for widget in widgets}
    items |= {layout.indexOf(inner): inner for inner in layout.children() if isinstance(inner, QLayout)}
    items.pop(-1, None)
    for index in sorted(items, key=partial(_position, layout)):
        item = items[index]
        if isinstance(item, QLayout):
            yield from _laid_out(item, widgets)
        else:
            yield item


def _position(layout: QLayout, index: int) -> tuple[int, ...]:
    """Return a layout item's sort key. A grid is read row by row, and a column from the top."""
    if isinstance(layout, QGridLayout):
        return cast(tuple[int, ...], layout.getItemPosition(index))
    is_reversed = isinstance(layout, QBoxLayout) and layout.direction() == QBoxLayout.Direction.BottomToTop
    return (-index if is_reversed else index,)


def _walk(root: QWidget, card: QWidget) -> Iterator[tuple[QWidget, QWidget]]:
    """Yield each visible descendant with the innermost frame or button that contains it."""
    for child in children_in_reading_order(root):
        if child.isVisible() and not child.isWindow():
            yield child, card
            if not isinstance(child, _COMPOSITE_WIDGETS):
                yield from _walk(child, child if isinstance(child, QFrame | QAbstractButton) else card)


def _is_control(widget: QWidget) -> bool:
    takes_tab = bool(widget.focusPolicy() & Qt.FocusPolicy.TabFocus)
    return takes_tab and widget.isEnabled() and not isinstance(widget, QTabWidget)


def _is_document(widget: QWidget) -> bool:
    """Return whether this is text to read with a caret. Text that refuses the focus captions a control."""
    return (
        isinstance(widget, QTextEdit)
        and widget.isReadOnly()
        and widget.isEnabled()
        and widget.focusPolicy() != Qt.FocusPolicy.NoFocus
        and not widget.document().isEmpty()
    )


def _spoken_stops(root: QWidget, focused: QWidget | None) -> list[_Stop]:
    stops: list[_Stop] = []
    for widget, card in _without_captions(root, focused):
        if widget is focused or _is_control(widget) or _is_document(widget):
            stops.append(_Stop(widget, card))
        elif (host := _find_host(stops, widget, card)) is not None:
            host.texts.append(_static_text(widget))
        elif widget.isEnabled():
            stops.append(_Stop(widget, card))
    return stops


def _without_captions(root: QWidget, focused: QWidget | None) -> Iterator[tuple[QWidget, QWidget]]:
    """Yield the controls and texts of `_walk`, except labels that only repeat the next stop's name."""
    audible = [
        (widget, card)
        for widget, card in _walk(root, root)
        if widget is focused or _is_control(widget) or _is_document(widget) or _static_text(widget)
    ]
    for (widget, card), (following, _card) in pairwise([*audible, (root, root)]):
        is_label = isinstance(widget, QLabel) and widget is not focused and not _is_control(widget)
        if not (is_label and _is_caption(_static_text(widget), following)):
            yield widget, card


def _is_caption(text: str, following: QWidget) -> bool:
    if isinstance(following, QTabBar):  # Its current tab is spoken instead of its name.
        return False
    is_stop = _is_control(following) or _is_document(following)
    return is_stop and f"{following.accessibleName()}:".startswith(f"{text}:")


def _find_host(stops: list[_Stop], widget: QWidget, card: QWidget) -> _Stop | None:
    """Return the earlier stop with which this text is spoken, or None if it needs its own."""
    if not widget.isEnabled():  # It cannot take the focus.
        texts = (
            stop for stop in reversed(stops) if isinstance(stop.widget, QLabel) or _is_document(stop.widget)
        )
        return next(texts, None)
    if not stops:
        return None
    last = stops[-1]
    is_in_button = last.widget is card and isinstance(card, QAbstractButton)
    follows_label = last.card is card and isinstance(last.widget, QLabel) and not _is_control(last.widget)
    return last if is_in_button or follows_label else None


def _static_text(widget: QWidget) -> str:
    """Return the words of a label or of a disabled field, such as a submitted answer. Others have none."""
    if isinstance(widget, QLabel):
        return (widget.accessibleName() or _without_mnemonic(widget)).strip()
    value = "" if widget.isEnabled() else _field_value(widget)
    return f"{widget.accessibleName()}: {value}" if value else ""


def _field_value(widget: QWidget) -> str:
    if isinstance(widget, QAbstractButton) and widget.isCheckable():
        return _("selected") if widget.isChecked() else _("not selected")
    if isinstance(widget, QComboBox):
        return widget.currentData(Qt.ItemDataRole.AccessibleTextRole) or widget.currentText()
    if isinstance(widget, QLineEdit):
        return widget.displayText()
    if isinstance(widget, QAbstractSpinBox):
        return widget.text()
    if isinstance(widget, QTextEdit | QPlainTextEdit):
        return widget.toPlainText()
    return ""


def _without_mnemonic(label: QLabel) -> str:
    if "&" not in label.text() or (buddy := label.buddy()) is None:
        return label.text()
    buddy.parentWidget()  # Reminds Shiboken of the real parent.
    return re.sub("&(.)", r"\1", label.text())


def _describe(stop: _Stop) -> None:
    is_button = isinstance(stop.widget, QAbstractButton)
    texts = _not_in_name(stop.texts, stop.widget.accessibleName()) if is_button else stop.texts
    if texts or stop.widget.property(_DESCRIBED_PROPERTY):
        stop.widget.setAccessibleDescription(" ".join(map(_as_sentence, texts)))
        stop.widget.setProperty(_DESCRIBED_PROPERTY, True)


def _not_in_name(texts: list[str], name: str) -> list[str]:
    """Return the details of a clickable row, such as "New · Science", that its name leaves out."""
    details = (detail.strip() for text in texts for detail in text.split("·"))
    return [detail for detail in details if not re.search(rf"(?<!\w){re.escape(detail)}(?!\w)", name)]


def _as_sentence(text: str) -> str:
    return f"{text}." if text[-1:].isalnum() else text
