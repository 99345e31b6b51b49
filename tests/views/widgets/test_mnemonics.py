"""Mnemonics are underlined only while Alt is held, and work either way."""

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QCheckBox, QLabel, QLineEdit, QMenu, QPushButton, QTabBar, QWidget

from lms_desktop.views.widgets.common import button, vbox


def make_control(kind: type[QWidget], text: str, window: QWidget) -> QWidget:
    control = kind(window)
    if isinstance(control, QMenu):
        control.addAction(text)
    elif isinstance(control, QTabBar):
        control.addTab(text)
    else:
        control.setText(text)
    if isinstance(control, QLabel):
        # Never the window itself, which would hang (findings/pyside_buddy_makes_a_cycle.sh).
        control.setBuddy(window.findChild(QLineEdit))
    control.resize(160, 40)
    return control


@pytest.fixture
def window(qtbot) -> QWidget:
    window = QWidget()
    qtbot.addWidget(window)
    window.setLayout(vbox(QLineEdit()))
    with qtbot.waitActive(window):
        window.show()
        window.activateWindow()
    return window


@pytest.mark.parametrize("kind", [QPushButton, QCheckBox, QLabel, QTabBar, QMenu])
def test_mnemonic_is_underlined_only_while_alt_is_held(window: QWidget, kind: type[QWidget]) -> None:
    marked = make_control(kind, "&Save", window)
    plain = make_control(kind, "Save", window)

    def is_underlined() -> bool:
        return marked.grab().toImage() != plain.grab().toImage()

    assert not is_underlined()
    QTest.keyPress(window.windowHandle(), Qt.Key.Key_Alt)
    assert is_underlined()
    QTest.keyRelease(window.windowHandle(), Qt.Key.Key_Alt)
    assert not is_underlined()


def test_underlines_go_when_alt_tab_leaves_the_window(window: QWidget, qtbot) -> None:
    marked = make_control(QPushButton, "&Save", window)
    before = marked.grab().toImage()
    QTest.keyPress(window.windowHandle(), Qt.Key.Key_Alt)
    other = QWidget()
    qtbot.addWidget(other)
    with qtbot.waitActive(other):
        other.show()
        other.activateWindow()
    assert marked.grab().toImage() == before


def test_mnemonic_presses_its_button(window: QWidget, qtbot) -> None:
    save = button("&Save", "sample.save")
    window.layout().addWidget(save)
    save.show()
    with qtbot.waitSignal(save.clicked):
        QTest.keyClick(window.windowHandle(), Qt.Key.Key_S, Qt.KeyboardModifier.AltModifier)
