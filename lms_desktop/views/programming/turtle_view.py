"""A program's turtle window: it shows the frames, and passes on keys and clicks."""

import time
from collections.abc import Iterator
from typing import Literal

import msgspec
from PySide6.QtCore import QEvent, QRectF, Qt, QTimer, Signal
from PySide6.QtGui import (
    QColor,
    QFocusEvent,
    QImage,
    QKeyEvent,
    QMouseEvent,
    QPainter,
    QPaintEvent,
    QPen,
    QResizeEvent,
    QShowEvent,
    QTransform,
)
from PySide6.QtWidgets import QLabel, QSizePolicy, QWidget

from lms_desktop.i18n import _
from lms_desktop.sandbox.drawing import TurtlePicture, decode_frame
from lms_desktop.sandbox.messages import TK_KEY_NAMES, RunEvent, WindowEvent
from lms_desktop.views.programming.turtle_painter import TurtleScene, Viewport, fit
from lms_desktop.views.widgets.common import ElidedLabel, hbox, icon_button, named, vbox
from lms_desktop.views.widgets.theme import theme

PAINT_SLICE_S = 0.008
_KEY_NAMES: dict[int, str] = {Qt.Key[f"Key_{key}"]: name for key, name in TK_KEY_NAMES.items()}
_BUTTONS = {Qt.MouseButton.LeftButton: 1, Qt.MouseButton.MiddleButton: 2, Qt.MouseButton.RightButton: 3}
_COMMAND_MODIFIERS = Qt.KeyboardModifier.ControlModifier | Qt.KeyboardModifier.AltModifier


class TurtleView(QLabel):
    """Shows `scene`, scaled to fit. Emits `used(WindowEvent)` while `is_running`, and `painted` for a frame.

    It is a label so that screen readers announce it by its name.
    """

    used = Signal(object)
    painted = Signal()

    def __init__(self) -> None:
        super().__init__()
        named(self, "run.drawing", _("Turtle drawing"))
        self.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
        self.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Ignored)
        self.setMouseTracking(True)
        self.scene = TurtleScene()
        self.is_running = False
        self._image = QImage()
        self._steps: Iterator[QImage | None] | None = None
        self._is_stale = False
        self._held_keys: dict[int, str] = {}
        self._timer = QTimer(self, singleShot=True, interval=0)
        self._timer.timeout.connect(self._paint_slice)

    def reset(self) -> None:
        """Start an empty drawing."""
        self.scene = TurtleScene()
        self._steps = None
        self._held_keys.clear()
        self.refresh()

    def refresh(self) -> None:
        """Paint the scene again, after any pass that is under way."""
        self._is_stale = True
        self._timer.start()

    def _viewport(self) -> Viewport:
        ratio = self.devicePixelRatioF()
        return Viewport(max(1, round(self.width() * ratio)), max(1, round(self.height() * ratio)), ratio)

    def _transform(self) -> QTransform:
        """Return the map from the canvas to this widget."""
        viewport = self._viewport()
        shrink = QTransform.fromScale(1 / viewport.pixel_ratio, 1 / viewport.pixel_ratio)
        return fit(self.scene.window, viewport) * shrink

    def _paint_slice(self) -> None:
        if not self.isVisible():
            return
        if self._steps is None:
            self._is_stale = False
            self._steps = self.scene.paint(self._viewport())
        deadline = time.monotonic() + PAINT_SLICE_S
        for image in self._steps:
            if image is not None:
                self._image = image
                self._steps = None
                self.update()
                self.painted.emit()
                break
            if time.monotonic() > deadline:
                break
        if self._steps is not None or self._is_stale:
            self._timer.start()

    def showEvent(self, event: QShowEvent) -> None:
        self.refresh()

    def resizeEvent(self, event: QResizeEvent) -> None:
        self.refresh()

    def paintEvent(self, event: QPaintEvent) -> None:
        window = self.scene.window
        area = QRectF(self.rect())
        if window.has_own_size:
            left = window.x - window.width / 2
            top = window.y - window.height / 2
            area = self._transform().mapRect(QRectF(left, top, window.width, window.height))
        with QPainter(self) as painter:
            painter.setClipRect(area)
            painter.drawImage(self.rect(), self._image)
            colour = theme.palette.accent if self.hasFocus() else theme.palette.border
            painter.setPen(QPen(QColor(colour), 4 if self.hasFocus() else 2))  # Half of it is clipped.
            painter.drawRect(area)

    def _name_key(self, event: QKeyEvent) -> str:
        """Return Tk's name for a key, or "" if it is not the program's."""
        if not (self.is_running and self.scene.window.wants_keys):
            return ""
        text = event.text()
        return _KEY_NAMES.get(event.key(), text if len(text) == 1 and text.isprintable() else "")

    def event(self, event: QEvent) -> bool:
        if event.type() is QEvent.Type.ShortcutOverride and isinstance(event, QKeyEvent):
            is_function_key = Qt.Key.Key_F1 <= event.key() <= Qt.Key.Key_F12
            if self._name_key(event) and not (is_function_key or event.modifiers() & _COMMAND_MODIFIERS):
                event.accept()
                return True
        return super().event(event)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        if name := self._name_key(event):
            self._held_keys[event.nativeScanCode() or event.key()] = name
            self.used.emit(WindowEvent("key_press", name))
        else:
            event.ignore()

    def keyReleaseEvent(self, event: QKeyEvent) -> None:
        # A release has the name of its press, even if Shift has changed meanwhile.
        if name := self._held_keys.pop(event.nativeScanCode() or event.key(), ""):
            self.used.emit(WindowEvent("key_release", name))
        else:
            event.ignore()

    def focusOutEvent(self, event: QFocusEvent) -> None:
        """Release the keys, or a paddle would go on moving."""
        while self._held_keys:
            self.used.emit(WindowEvent("key_release", self._held_keys.popitem()[1]))
        super().focusOutEvent(event)

    def mousePressEvent(self, event: QMouseEvent) -> None:
        self._send_pointer("press", event, event.button())

    def mouseReleaseEvent(self, event: QMouseEvent) -> None:
        self._send_pointer("release", event, event.button())

    def mouseMoveEvent(self, event: QMouseEvent) -> None:
        self._send_pointer("move", event, event.buttons())

    def _send_pointer(
        self, kind: Literal["press", "release", "move"], event: QMouseEvent, buttons: Qt.MouseButton
    ) -> None:
        number = next((number for button, number in _BUTTONS.items() if button & buttons), 0)
        if self.is_running and (number or kind == "move"):
            point = self._transform().inverted()[0].map(event.position())
            self.used.emit(WindowEvent(kind, "", number, point.x(), point.y()))


class TurtlePane(QWidget):
    """The drawing, below the program's title and a button that closes its window."""

    def __init__(self, parent: QWidget) -> None:
        super().__init__(parent)
        self.view = TurtleView()
        self._title = ElidedLabel("", "muted")
        self._close = icon_button(
            "close",
            "run.close_window",
            _("Close the turtle window"),
            lambda: self.view.used.emit(WindowEvent("close")),
        )
        self.setLayout(vbox(hbox(self._title, self._close, stretch=0), self.view, gap=2, stretch=1))

    def set_running(self, is_running: bool) -> None:
        self.view.is_running = is_running
        self._close.setEnabled(is_running)

    def show_event(self, event: RunEvent) -> None:
        """Take a "drawing" or "picture" event."""
        scene = self.view.scene
        if event.kind == "picture":
            scene.add_picture(msgspec.json.decode(event.text, type=TurtlePicture), event.data)
            return
        scene.apply(decode_frame(event.text))
        title = " ".join(scene.window.title.split())
        if title != self._title.full_text:
            self._title.set_full_text(title)
        self.view.refresh()
