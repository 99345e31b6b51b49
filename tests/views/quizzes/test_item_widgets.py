"""Answer widgets and key editors of every question type."""

from itertools import combinations
from pathlib import Path

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QLabel

from lms_desktop.assessment.items import BODY_TYPES, item_image
from lms_desktop.assessment.prompts import Response, ResponseFile
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.client.errors import InvalidFileError
from lms_desktop.views.quizzes.items.body_editor import ItemTextEdit, RowsEditor
from lms_desktop.views.quizzes.items.item_text import ItemText
from lms_desktop.views.quizzes.items.item_view import ItemView
from lms_desktop.views.quizzes.items.registry import TYPE_WIDGETS
from lms_desktop.views.quizzes.items.types.choice import OptionRows
from lms_desktop.views.widgets.common import Banner
from lms_desktop.views.widgets.reading_order import tab_order
from tests.support.quizzes.quiz_items import ITEMS
from tests.views.accessibility import find_label_problems


def show(qtbot, kind: str, **handlers) -> ItemView:
    view = ItemView(ITEMS[kind].prompt(), **handlers)
    qtbot.addWidget(view)
    view.resize(600, 400)
    with qtbot.waitActive(view):
        view.show()
        view.activateWindow()
    return view


@pytest.mark.parametrize("kind", BODY_TYPES)
def test_a_response_is_restored_silently_and_reviewed(qtbot, kind: str) -> None:
    view, item = show(qtbot, kind), ITEMS[kind]
    assert not view.response().is_answered
    with qtbot.assertNotEmitted(view.changed):
        view.set_response(Response(0, item.body.solution()))
    assert item.review(view.response(), 1).points == bool(item.body.solution())
    view.show_review(item.review(Response(0), 200))
    feedback = view.findChild(ItemText, "item.0.feedback").plain_text()
    assert "SECRET feedback" in feedback
    assert ("Correct answer" in feedback) == bool(item.body.solution())
    assert find_label_problems(view) == []


@pytest.mark.parametrize("kind", BODY_TYPES)
def test_an_untouched_editor_changes_nothing(qtbot, kind: str) -> None:
    editor = TYPE_WIDGETS[kind].editor("editor", ITEMS[kind].body, ItemTextEdit("text", "Text"))
    qtbot.addWidget(editor)
    assert editor.value() == ITEMS[kind].body


@pytest.mark.parametrize(
    ("kind", "keys", "values"),
    [
        ("single_choice", "Space Down", ("1",)),
        ("multiple_choice", "Space Tab Tab Space", ("0,2",)),
        ("blanks", "9 Tab 7 Tab Down", ("9", "7", "0")),
        ("categorisation", "M Tab N Tab B Tab Down", ("0", "2", "1", "0")),
        ("matching", "P Tab O", ("2", "1")),
    ],
)
def test_answering_by_keyboard_until_read_only(qtbot, kind: str, keys: str, values: tuple[str, ...]) -> None:
    view = show(qtbot, kind)
    for read_only, expected in ((False, values), (True, ("",) * len(values))):
        view.set_response(Response(0))
        list(tab_order(view, None))[1].setFocus()
        view.set_read_only(read_only)
        for key in keys.split():
            QTest.keyClick(view.focusWidget() or view, Qt.Key[f"Key_{key}"])
        assert view.response().values == expected


def test_a_numeric_field_shows_how_it_was_read(qtbot) -> None:
    view = show(qtbot, "numeric")
    for typed, reading in {
        "1,5 m": "1.5, unit m",
        "3/2": "1.5,",
        "3x10^8": "300000000",
        "2+": "not a number",
    }.items():
        view.set_response(Response(0, (typed,)))
        assert reading in view.findChild(QLabel, "item.0.answer.reading").text()


def test_blanks_stay_inside_the_text_at_double_size(qtbot) -> None:
    view = show(qtbot, "blanks")
    view.setStyleSheet(view.styleSheet() + "* { font-size: 20pt }")
    text = view.findChild(ItemText)

    def check() -> None:
        boxes = [field.geometry() for field in view.answer.inputs]
        assert all(field.height() >= field.sizeHint().height() for field in view.answer.inputs)
        assert all(map(text.geometry().contains, boxes))
        assert not any(first.intersects(second) for first, second in combinations(boxes, 2))

    qtbot.waitUntil(check)


def test_a_failed_upload_is_reported_and_keeps_the_others(qtbot) -> None:
    async def attach(path: Path) -> ResponseFile:
        if path.name == "huge":
            raise InvalidFileError("Too large")
        return ResponseFile(path.name, 1)

    view = show(qtbot, "file_upload", attach=attach)
    view.answer.add_files([Path("huge"), Path("small")])
    qtbot.waitUntil(lambda: "Too large" in view.findChild(Banner).text())
    assert view.response().files == (ResponseFile("small", 1),)


def test_svg_images_are_drawn(qtbot) -> None:
    svg = b'<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"><circle r="4"/></svg>'
    image = item_image(svg, ".svg")
    text = ItemText("text", f"![circle]({image.name})", [image])
    qtbot.addWidget(text)
    qtbot.waitUntil(lambda: text.toPlainText() == "\N{OBJECT REPLACEMENT CHARACTER}", timeout=30_000)


@pytest.mark.parametrize("text", ["```\nx = 1\n```", "- one\n- two", "| a | b |\n|---|---|\n| 1 | 2 |"])
def test_enter_stays_in_an_option_with_code_a_list_or_a_table(qtbot, text: str) -> None:
    editor = TYPE_WIDGETS["single_choice"].editor(
        "editor", ITEMS["single_choice"].body, ItemTextEdit("text", "Text")
    )
    qtbot.addWidget(editor)
    option = editor.findChild(ItemTextEdit, "editor.options.1.text")
    option.set_value(text)
    assert option.find("1") or option.find("one")
    option.setFocus()
    qtbot.keyClick(option, Qt.Key.Key_Return)
    assert editor.focusWidget() is option


def test_enter_adds_no_row_to_a_published_question(qtbot) -> None:
    editor = TYPE_WIDGETS["matching"].editor("editor", ITEMS["matching"].body, ItemTextEdit("text", "Text"))
    qtbot.addWidget(editor)
    editor.lock_prompt()
    rows = editor.findChild(RowsEditor).rows
    count = len(rows)
    _pair, cells = rows[-1]
    qtbot.keyClick(cells["answer"], Qt.Key.Key_Return)
    assert len(rows) == count


def option_rows(qtbot, *options: WeightedAnswer) -> RowsEditor:
    rows = OptionRows("editor", lambda flags: [FULL_CREDIT * flag for flag in flags])
    qtbot.addWidget(rows)
    rows.set_value(options)
    return rows


def test_enter_skips_to_the_next_text_and_adds_one_empty_row(qtbot) -> None:
    rows = option_rows(qtbot, WeightedAnswer("Ice", FULL_CREDIT), WeightedAnswer("Sand", 0))
    rows.show_advanced(False)
    for current, following in ((0, 1), (1, 2), (2, 2)):
        qtbot.keyClick(rows.rows[current][1]["text"], Qt.Key.Key_Return)
        assert rows.focusWidget() is rows.rows[following][1]["text"]
    assert [cells["credit"].isHidden() for _option, cells in rows.rows] == [True] * 3


def test_partial_credit_and_feedback_are_not_concealed(qtbot) -> None:
    key = WeightedAnswer("Ice", FULL_CREDIT)
    assert not option_rows(qtbot, key, WeightedAnswer("Snow", 0)).uses_advanced
    assert option_rows(qtbot, key, WeightedAnswer("Snow", FULL_CREDIT // 2)).uses_advanced
    assert option_rows(qtbot, key, WeightedAnswer("Snow", 0, "Nearly.")).uses_advanced
