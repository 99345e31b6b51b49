"""What widgets expose to a screen reader. `tests/e2e/gui/screen_reader.py` checks it with Orca."""

import sys
from pathlib import Path

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtGui import QAccessible, QTextLayout
from PySide6.QtWidgets import (
    QApplication,
    QBoxLayout,
    QComboBox,
    QGridLayout,
    QLineEdit,
    QListWidget,
    QTabBar,
    QWidget,
)

from lms_desktop.assessment.prompts import ResponseFile
from lms_desktop.views.quizzes.attempts import time_warning
from lms_desktop.views.quizzes.items.item_text import spoken_item_text
from lms_desktop.views.quizzes.items.item_view import ItemView
from lms_desktop.views.viewer.rich_text_label import RichTextLabel
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    ElidedLabel,
    button,
    hbox,
    label,
    list_row,
    pill,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import check_box, form_field, line_edit
from lms_desktop.views.widgets.focus import focus_next
from lms_desktop.views.widgets.locale_field import LocaleField
from lms_desktop.views.widgets.reading_order import tab_order
from tests.support.quizzes.quiz_items import ITEMS
from tests.views.accessibility import apply_layouts, find_unheard_text, spoken_at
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


def heard(window: QWidget) -> list[str]:
    return [spoken_at(stop) for stop in tab_order(window, None)]


def test_each_card_is_one_stop_and_only_with_a_screen_reader(qtbot, monkeypatch: pytest.MonkeyPatch) -> None:
    grade = label("18 of 20")
    window = show(
        qtbot,
        Card(ElidedLabel("Your grade for the essay"), label(""), grade),
        Card(label("Quiz"), label("9 minutes"), button("Start", "start"), label("Good luck")),
    )
    assert heard(window) == ["Start"]
    monkeypatch.setattr(QAccessible, "isActive", lambda: True)
    assert heard(window) == ["Your grade for the essay 18 of 20.", "Quiz 9 minutes.", "Start", "Good luck"]
    grade.hide()
    assert heard(window)[0] == "Your grade for the essay"


@pytest.mark.usefixtures("announcements")
def test_focused_label_is_named_after_its_whole_card_until_it_is_left(qtbot) -> None:
    field, status = QLineEdit(), label("Saved")
    window = show(qtbot, field, status, label("4:00 left"))
    qtbot.waitUntil(field.hasFocus)
    focus_next(window, True)
    assert status.accessibleName() == spoken_at(status) == "Saved. 4:00 left."
    focus_next(window, True)
    status.setText("Not saved")
    qtbot.waitUntil(lambda: spoken_at(status) == "Not saved")


def test_tab_follows_the_layout_and_not_the_order_of_creation(qtbot) -> None:
    grid = QGridLayout()
    grid.addWidget(button("D", "d"), 1, 0)
    grid.addWidget(button("C", "c"), 0, 1)
    window = show(qtbot, button("E", "e"))
    window.layout().insertLayout(0, grid)
    window.layout().insertLayout(0, hbox(button("A", "a"), button("B", "b")))
    qtbot.waitUntil(lambda: len(heard(window)) == 5)
    assert heard(window) == list("ABCDE")
    window.layout().setDirection(QBoxLayout.Direction.BottomToTop)
    assert heard(window) == list("ECDAB")


def test_shift_tab_passes_a_container_that_forwards_its_focus(qtbot) -> None:
    first, inner = QLineEdit(), QLineEdit()
    container = wrap_layout(vbox(inner))
    container.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
    container.setFocusProxy(inner)
    window = show(qtbot, first, container)
    inner.setFocus()
    focus_next(window, False)
    assert window.focusWidget() is first


@pytest.mark.usefixtures("announcements")
def test_captions_badges_and_disabled_answers_are_each_heard_once(qtbot) -> None:
    answer = check_box("whale", "Whale", checked=True)
    answer.setEnabled(False)
    window = show(
        qtbot,
        form_field("&Title", line_edit("title", "Title", "", 9)),
        list_row("row", "Week 12", trailing=(pill("Late · Week 12"), pill("2")), on_click=lambda: None),
        label("Q&A"),
        answer,
    )
    assert heard(window) == ["Title", "Week 12 Late. 2.", "Q&A Whale: selected."]


def test_blanks_are_reached_before_the_notes_below_them(qtbot) -> None:
    view = ItemView(ITEMS["blanks"].prompt())
    window = show(qtbot, view)
    for field in view.findChildren(QLineEdit):
        field.setText("1")
    apply_layouts()
    assert find_unheard_text(window) == []


def test_captions_of_a_tab_bar_and_of_the_language_list_are_heard(qtbot) -> None:
    tabs = QTabBar(accessibleName="Scheme")
    tabs.addTab("Categories")
    window = show(qtbot, label("Scheme"), tabs, LocaleField("locale", "en-GB"))
    assert find_unheard_text(window) == []


def test_arrow_in_a_closed_list_speaks_the_new_answer(qtbot, announcements: list[str]) -> None:
    window = show(qtbot, ItemView(ITEMS["blanks"].prompt()))
    box = window.findChild(QComboBox)
    qtbot.keyClick(box, Qt.Key.Key_Down)
    qtbot.waitUntil(lambda: box.itemText(1) in announcements)


def test_upload_in_a_quiz_is_confirmed(qtbot, run: Runner, announcements: list[str]) -> None:
    async def attach(path: Path) -> ResponseFile:
        return ResponseFile(path.name, 1)

    view = ItemView(ITEMS["file_upload"].prompt(), attach)
    _window = show(qtbot, view)
    view.answer.add_files([Path("map.png")])
    run.until(lambda: "Added map.png" in announcements)


def test_time_warning_beeps_at_five_minutes_and_one_and_is_repeated(
    qtbot, announcements: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    countdown = label()
    beeps: list[str] = []
    monkeypatch.setattr(QApplication, "beep", lambda: beeps.append(countdown.text()))
    monkeypatch.setattr(time_warning, "PAUSE_MS", 0)
    warning = time_warning.TimeWarning(countdown)
    for seconds in (301, 300, 299, 60, 59):
        countdown.setText(str(seconds))
        warning.set_remaining(seconds * 1000)
    qtbot.waitUntil(lambda: sorted(announcements) == ["300", "59", "60"])
    monkeypatch.setattr(QAccessible, "isActive", lambda: False)
    time_warning.TimeWarning(countdown).set_remaining(1000)
    assert beeps == ["300", "60"]


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("1. Add.\n2. Halve.", "- Add.\n- Halve."),
        ("- Add.\n- Halve.", "- Add.\n  - Halve."),
        ("Hand in ~~two pages~~ one page.", "Hand in ~~two~~ pages one page."),
        ("| Time | Speed |\n|---|---|\n| 2 | |", "| Time | Speed |\n|---|---|\n| | 2 |"),
        ('<table><tr><td colspan="2">A<td>B</table>', '<table><tr><td>A<td colspan="2">B</table>'),
        ('<table><tr><td rowspan="2">A<td>B</table>', '<table><tr><td>A<td rowspan="2">B</table>'),
        ("The <u>dog</u> barks.", "The dog <u>barks</u>."),
        ("The **dog** barks.", "The *dog* barks."),
        ("> Go.\n\nWho says so?", "> Go. Who says so?"),
    ],
)
def test_differently_formatted_questions_sound_different(first: str, second: str) -> None:
    assert (
        spoken_item_text(first).replace(",", "").split() != spoken_item_text(second).replace(",", "").split()
    )


def test_variables_and_captions_are_not_called_italic_or_bold() -> None:
    assert spoken_item_text("**Hint:** find *x*.") == "Hint: find x."
