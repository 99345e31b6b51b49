"""The screen tour's clipping checks report each kind of fault, and pass the same widget once it has room."""

from collections.abc import Callable

import pytest
from PySide6.QtCore import Qt
from PySide6.QtWidgets import (
    QCheckBox,
    QComboBox,
    QLineEdit,
    QTabBar,
    QTableWidget,
    QTextEdit,
    QWidget,
)

from lms_desktop.views.shell.shortcuts import ShortcutsDialog
from lms_desktop.views.widgets.common import (
    ElidedLabel,
    FillScrollArea,
    ScrollPage,
    button,
    label,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.notifications import Notifier
from lms_desktop.views.widgets.tables import Column, Table
from tests.views.barrier import wait_for_layout
from tests.views.clipping import find_clipped_text, find_sideways_scrolling
from tests.views.runner import Runner

TEXT = "Return the essay for resubmission"


def combo_box() -> QWidget:
    box = QComboBox()
    box.addItem(TEXT)
    return box


def tab_bar() -> QWidget:
    bar = QTabBar()
    for word in TEXT.split():
        bar.addTab(word)
    return bar


def table_heading() -> QWidget:
    table = QTableWidget(0, 1)
    table.setHorizontalHeaderLabels([TEXT])
    table.horizontalHeader().setStretchLastSection(True)
    return table


def rich_text() -> QWidget:
    view = QTextEdit(TEXT)
    view.setVerticalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
    return view


@pytest.fixture
def place(qtbot, run: Runner) -> Callable[[QWidget, int, int], QWidget]:
    window = QWidget()
    qtbot.addWidget(window)
    window.resize(700, 300)
    window.show()

    def place_in_window(widget: QWidget, width: int, height: int) -> QWidget:
        widget.setParent(window)
        widget.show()
        widget.resize(width, height)
        run(wait_for_layout())
        return window

    return place_in_window


@pytest.mark.parametrize(
    "create",
    [
        pytest.param(lambda: label(TEXT), id="label"),
        pytest.param(lambda: label(TEXT, wrap=True), id="wrapped label"),
        pytest.param(lambda: label(TEXT.replace(" ", "_"), wrap=True), id="long word"),
        pytest.param(lambda: button(TEXT, "sample"), id="button"),
        pytest.param(lambda: QCheckBox(TEXT), id="check box"),
        pytest.param(lambda: QLineEdit(placeholderText=TEXT), id="placeholder"),
        combo_box,
        tab_bar,
        table_heading,
        rich_text,
    ],
)
def test_text_is_reported_only_if_it_is_cut_off(place, create: Callable[[], QWidget]) -> None:
    widget = create()
    (problem,) = find_clipped_text(place(widget, 110, 40))
    assert "Return" in problem
    assert find_clipped_text(place(widget, 600, 80)) == []


def test_label_that_sticks_out_of_its_parent_is_reported(place) -> None:
    (problem,) = find_clipped_text(place(label(TEXT), 800, 40))
    assert "is not within" in problem


def test_elided_label_needs_a_tooltip(place) -> None:
    elided = ElidedLabel(TEXT)
    window = place(elided, 110, 40)
    assert find_clipped_text(window) == []
    elided.setToolTip("")
    assert len(find_clipped_text(window)) == 1


def test_drop_down_may_be_elided_only_on_purpose(place) -> None:
    box = DropDown("sample", "Sample")
    box.addItem(TEXT)
    window = place(box, 110, 40)
    assert len(find_clipped_text(window)) == 1
    box.elide_to(8)
    assert find_clipped_text(window) == []
    assert box.toolTip() == TEXT


@pytest.mark.parametrize("kind", [FillScrollArea, ScrollPage])
def test_page_that_is_too_wide_is_reported(place, kind: type[QWidget]) -> None:
    page = kind(wrap_layout(vbox(label(TEXT))))
    assert len(find_sideways_scrolling(place(page, 150, 200))) == 1
    assert find_sideways_scrolling(place(page, 600, 200)) == []


def test_dialog_that_opens_with_a_scroll_bar_keeps_its_text_beside_it(place, run: Runner) -> None:
    window = place(QWidget(), 10, 10)
    dialog = ShortcutsDialog(window, Notifier(window), ())
    dialog.open()
    run(wait_for_layout())
    assert find_clipped_text(dialog) == []


def test_table_may_scroll_by_itself(place) -> None:
    table: Table[str] = Table("sample", "Sample", [Column(TEXT, str, 60)] * 3, identity=str)
    window = place(table, 300, 200)
    assert table.horizontalScrollBar().maximum() > 0
    assert find_clipped_text(window) + find_sideways_scrolling(window) == []
