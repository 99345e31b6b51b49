"""What widgets expose to a screen reader. `tests/e2e/gui/screen_reader.py` checks it with Orca."""

import sys

import pytest
from msgspec.structs import replace
from PySide6.QtGui import QAccessible, QTextLayout
from PySide6.QtWidgets import QLineEdit, QListWidget, QWidget

from lms_desktop.views.quizzes.items.item_view import ItemView
from lms_desktop.views.viewer.rich_text_label import RichTextLabel
from lms_desktop.views.widgets.common import Banner, label, vbox, wrap_layout
from lms_desktop.views.widgets.focus import focus_next
from lms_desktop.views.widgets.reading_order import tab_order
from tests.support.quiz_items import ITEMS
from tests.views.runner import Runner


def show(qtbot, *widgets: QWidget) -> QWidget:
    window = wrap_layout(vbox(*widgets))
    qtbot.addWidget(window)
    window.show()
    window.activateWindow()
    return window


@pytest.mark.parametrize("kind", ITEMS)
def test_every_question_is_the_first_tab_stop_and_has_its_formula_in_words(qtbot, kind: str) -> None:
    item = replace(ITEMS[kind], text=rf"Let \(x^2 < -1\). {ITEMS[kind].text}")
    window = show(qtbot, ItemView(item.prompt()))
    assert next(tab_order(window, None)).accessibleName().startswith("Let x squared is less than minus 1.")


def test_spoken_words_are_in_the_text_but_are_neither_seen_nor_copied(
    qtbot, run: Runner, monkeypatch: pytest.MonkeyPatch
) -> None:
    def render() -> RichTextLabel:
        text = RichTextLabel("text", "Page", "Solve $2x - 1 < 5$ now.")
        run.until(lambda: "$" not in text.toPlainText())
        text.document().setTextWidth(500)
        return text

    plain = render()
    monkeypatch.setattr(QAccessible, "isActive", lambda: True)
    spoken = render()
    assert "2 x minus 1 is less than 5" in spoken.toPlainText()
    assert spoken.accessibleName() == "Page: Solve 2 x minus 1 is less than 5 now."
    assert spoken.plain_text() == plain.plain_text()
    assert spoken.document().idealWidth() == pytest.approx(plain.document().idealWidth(), abs=2)


@pytest.mark.skipif(sys.platform != "linux", reason="other platforms get an announcement event")
def test_error_is_announced_and_reachable(qtbot, run: Runner, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(QAccessible, "isActive", lambda: True)
    field, banner = QLineEdit(accessibleDescription="A number"), Banner()
    window = show(qtbot, field, banner)
    run.until(field.hasFocus)
    banner.set_message("That is too large.", "danger")
    run.until(lambda: field.accessibleDescription() == "That is too large.")
    focus_next(window, True)
    assert window.focusWidget().text() == "That is too large."
    focus_next(window, False)
    assert field.accessibleDescription() == "A number"


def test_letter_x_between_digits_is_not_drawn_as_a_multiplication_sign(qtbot) -> None:
    def glyphs(text: str, widget: QWidget) -> set[int]:
        layout = QTextLayout(text, widget.font())
        layout.beginLayout()
        layout.createLine()
        layout.endLayout()
        return {glyph for run in layout.glyphRuns() for glyph in run.glyphIndexes()}

    widgets = (QLineEdit(), QListWidget(), label("", "title"), RichTextLabel("text", "Text"))
    _window = show(qtbot, *widgets)
    assert [widget for widget in widgets if not glyphs("x", widget) <= glyphs("0x10", widget)] == []
