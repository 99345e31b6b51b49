"""The keys of the code editor."""

import pytest
from PySide6.QtCore import QMimeData, Qt
from PySide6.QtGui import QTextCursor
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QPushButton

from lms_desktop.client.workspaces.buffers import MAX_EDITABLE_BYTES, read_editable
from lms_desktop.views.programming.code_editor import CodeEditor
from lms_desktop.views.widgets.common import vbox, wrap_layout

pytestmark = pytest.mark.usefixtures("loop", "themed_app")
KEYS = {"⏎": Qt.Key.Key_Return, "⌫": Qt.Key.Key_Backspace, "→": Qt.Key.Key_Tab, "←": Qt.Key.Key_Backtab}


@pytest.mark.parametrize(
    ("before", "keys", "after"),
    [
        ("", "if a:  # why⏎b⏎⌫c", "if a:  # why\n    b\nc"),
        ("", "# note:⏎a", "# note:\na"),
        ("", "def f():⏎return 1⏎f()", "def f():\n    return 1\nf()"),
        ("if a:\n\tb", "⏎if c:⏎d", "if a:\n\tb\n\tif c:\n\t\td"),
        ("if a:\n  b", "⏎→c←", "if a:\n  b\n  c"),
        ("a\u00a0= '\u2028'", "⏎", "a\u00a0= '\u2028'\n"),
    ],
)
def test_typing_follows_the_indentation_of_the_file(before, keys, after):
    editor = CodeEditor("main.py", before)
    editor.moveCursor(QTextCursor.MoveOperation.End)
    for key in keys:
        QTest.keyClick(editor, KEYS.get(key, key))
    assert editor.code == after


def test_indenting_a_selection_is_one_step_to_undo():
    editor = CodeEditor("main.py", "a\n\nb\n")
    editor.selectAll()
    QTest.keyClick(editor, Qt.Key.Key_Tab)
    assert editor.code == "    a\n\n    b\n"
    editor.undo()
    assert editor.code == "a\n\nb\n"


def test_another_programs_change_is_no_edit_and_can_be_undone():
    editor = CodeEditor("main.py", "'🐍'\na\nb")
    edits = []
    editor.edited.connect(edits.append)
    editor.show_text("'🐍'\nchanged\nb")
    assert (editor.code, edits) == ("'🐍'\nchanged\nb", [])
    editor.undo()
    assert edits == ["'🐍'\na\nb"]


def test_a_string_is_coloured_across_lines(run):
    editor = CodeEditor("main.py", '"""if\nif"""\nif a')

    def spans(line):
        return [
            (each.start, each.length) for each in editor.document().findBlockByNumber(line).layout().formats()
        ]

    run.until(lambda: spans(0))
    assert [spans(1), spans(2)] == [[(0, 5)], [(0, 2)]]


def test_tab_never_traps_the_keyboard(run):
    before, editor, after = QPushButton(), CodeEditor("main.py", ""), QPushButton()
    window = wrap_layout(vbox(before, editor, after))
    window.show()
    run.until(lambda: window.activateWindow() or window.isActiveWindow())

    def press(*keys):
        before.setFocus()
        for key in (Qt.Key.Key_Tab, *keys):
            QTest.keyClick(window.focusWidget(), key)
        return window.focusWidget()

    assert press(Qt.Key.Key_Tab) is after
    assert press(Qt.Key.Key_Home, Qt.Key.Key_Tab) is editor
    assert press(Qt.Key.Key_Home, Qt.Key.Key_Escape, Qt.Key.Key_Tab) is after
    assert editor.code == "    "
    window.close()


def test_an_edit_that_would_make_the_file_too_large_to_open_is_refused():
    text = "é\n" * (MAX_EDITABLE_BYTES // 3)
    editor = CodeEditor("data.txt", text)
    pasted = QMimeData()
    pasted.setText("12345")
    editor.insertFromMimeData(pasted)
    assert editor.code == text
    refusals = []
    editor.refused.connect(lambda: refusals.append(True))
    QTest.keyClicks(editor, "abc")
    assert (editor.code, refusals) == (f"ab{text}", [True])
    assert read_editable("data.txt", editor.code.replace("\n", "\r\n").encode("utf-16")).text == editor.code
