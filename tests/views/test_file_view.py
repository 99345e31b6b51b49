"""The one view of all kinds of files: keys, copies, zips, and files that are long."""

import asyncio
import io
import zipfile
from collections.abc import Callable

import pytest
from PIL import Image
from PySide6.QtCore import Qt
from PySide6.QtGui import QGuiApplication
from PySide6.QtTest import QTest

from lms_desktop.resources import resource
from lms_desktop.views.reading.cells_view import CellsView, column_letters
from lms_desktop.views.reading.file_view import FileView
from lms_desktop.views.reading.packed_view import PackedView
from lms_desktop.views.reading.pdf_pages import PdfPages
from lms_desktop.views.reading.rich_view import RichView
from lms_desktop.views.reading.text_view import TextView
from lms_desktop.views.widgets.messages import Messages
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.theme import theme
from lms_desktop.views.widgets.widgets import icon_button
from tests.views.gate import faults
from tests.views.runner import Runner, find

SAMPLE = resource("courses", "sample-halving-1.pdf").read_bytes()
CODE = b'def halve(n):\n    return n // 2  # once\n\nprint("done")\n'


@pytest.fixture
def view(dressed, qtbot, run: Runner) -> FileView:
    tool = icon_button("download", "file.save", "Save a copy")
    view = FileView("file", Tasks(Messages()), tools=(tool,), outside=lambda: None)
    qtbot.addWidget(view)
    view.resize(700, 500)
    view.show()
    return view


def png(size: tuple[int, int] = (400, 200)) -> bytes:
    file = io.BytesIO()
    Image.new("RGB", size, "red").save(file, "PNG")
    return file.getvalue()


def packed(files: dict[str, bytes]) -> bytes:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return file.getvalue()


def test_each_kind_has_its_view_with_names_and_the_same_tools(view: FileView, run: Runner) -> None:
    for name, data, kind in (
        ("loops.py", CODE, TextView),
        ("photo.png", png(), PdfPages),
        ("marks.csv", b"a,b\n1,2\n", CellsView),
        ("README.md", b"# Hello", RichView),
        ("web.zip", packed({"a/b.txt": b"x"}), PackedView),
        ("cat.sb3", b"PK\x03\x04 a project", object),
        ("sample.pdf", SAMPLE, object),
    ):
        run(view.show_file(name, data))
        run.until(lambda: find(view, "file.save").isVisible())
        assert isinstance(view.view, kind)
        assert faults(view) == [], name
        assert run(view.data()) == data
    assert view.reader.pages > 0
    view.close_file("Nothing")
    assert view.reader.pages == 0
    assert not view.has_file


def test_code_is_copied_as_plain_text_by_the_keyboard(view: FileView, run: Runner) -> None:
    run(view.show_file("loops.py", CODE))
    view.focus()
    QTest.keyClick(view.view, Qt.Key.Key_A, Qt.KeyboardModifier.ControlModifier)
    QTest.keyClick(view.view, Qt.Key.Key_C, Qt.KeyboardModifier.ControlModifier)
    clipboard = QGuiApplication.clipboard()
    assert clipboard.text() == CODE.decode().removesuffix("\n")
    assert clipboard.mimeData().formats() == ["text/plain"]


def test_code_keeps_its_colours_in_both_schemes(view: FileView, run: Runner) -> None:
    run(view.show_file("loops.py", CODE))
    text = view.view
    for scheme in ("dark", "light"):
        theme.apply(scheme)
        text.grab()
        pieces = text.document().firstBlock().layout().formats()
        assert pieces[0].format.foreground().color().name() == theme.palette.accent


def test_a_line_wider_than_the_view_is_seen_and_copied_whole(view: FileView, run: Runner) -> None:
    text = "first\n" + "word " * 500 + "\nlast"
    run(view.show_file("essay.txt", text.encode()))
    assert view.view.horizontalScrollBar().maximum() == 0
    assert view.view.blockCount() == 3
    view.view.selectAll()
    QTest.keyClick(view.view, Qt.Key.Key_C, Qt.KeyboardModifier.ControlModifier)
    assert QGuiApplication.clipboard().text() == text


def test_words_are_found_in_a_text(view: FileView, run: Runner) -> None:
    run(view.show_file("loops.py", CODE))
    find(view, "file.find").click()
    words = view.window().focusWidget()
    QTest.keyClicks(words, "N")
    first = view.view.textCursor().position()
    QTest.keyClick(words, Qt.Key.Key_Return)
    assert view.view.textCursor().position() > first
    assert view.view.textCursor().selectedText().lower() == "n"
    QTest.keyClicks(words, "owhere")
    assert view.view.textCursor().selectedText().lower() != "nowhere"
    QTest.keyClick(words, Qt.Key.Key_Escape)
    assert view.view.hasFocus()


def test_cells_are_copied_as_a_spreadsheet_takes_them(view: FileView, run: Runner) -> None:
    run(view.show_file("marks.csv", b"name,points\nMia,12\nZofia\n"))
    view.view.selectAll()
    QTest.keyClick(view.view, Qt.Key.Key_C, Qt.KeyboardModifier.ControlModifier)
    assert QGuiApplication.clipboard().text() == "name\tpoints\nMia\t12\nZofia\t"
    assert [column_letters(number) for number in (0, 25, 26, 702)] == ["A", "Z", "AA", "AAA"]


def test_a_picture_is_whole_at_first_then_larger_and_turned(view: FileView, run: Runner) -> None:
    run(view.show_file("photo.png", png((4000, 2000))))
    pages = view.reader.view
    assert (pages.horizontalScrollBar().maximum(), pages.verticalScrollBar().maximum()) == (0, 0)
    run.until(lambda: pages.drawn)
    middle = pages.viewport().rect().center()
    assert pages.viewport().grab().toImage().pixelColor(middle) == "#ff0000"
    find(view, "file.turn").click()
    run.until(lambda: pages.sizes[0].height() > pages.sizes[0].width())
    assert pages.verticalScrollBar().maximum() == 0
    find(view, "file.zoom_in").click()
    assert pages.verticalScrollBar().maximum() > 0


def test_letters_stay_as_large_for_the_next_file(view: FileView, run: Runner) -> None:
    run(view.show_file("loops.py", CODE))
    usual = view.view.font().pointSizeF()
    for _time in range(2):
        find(view, "file.larger").click()
    run(view.show_file("marks.csv", b"a,b\n"))
    assert view.view.font().pointSizeF() == usual + 2
    find(view, "file.usual").click()
    assert view.view.font().pointSizeF() == usual


def test_a_zip_is_gone_into_and_left_by_the_keyboard(view: FileView, run: Runner) -> None:
    inner = packed({"main.py": CODE})
    run(view.show_file("work.zip", packed({"part/inner.zip": inner})))
    view.focus()

    def enter(there: Callable[[], bool]) -> None:
        QTest.keyClick(view.view, Qt.Key.Key_Down)
        QTest.keyClick(view.view, Qt.Key.Key_Return)
        run.until(there)

    enter(lambda: view.copy != "work.zip" and isinstance(view.view, PackedView))
    assert run(view.data()) == inner
    QTest.keyClick(view.view, Qt.Key.Key_Return)
    run.until(lambda: isinstance(view.view, TextView))
    assert run(view.data()) == CODE
    assert view.view.hasFocus()
    find(view, "file.up").click()
    run.until(lambda: isinstance(view.view, PackedView))
    find(view, "file.up").click()
    run.until(lambda: not view._up.isVisible())
    assert view.copy == "work.zip"


def test_a_file_that_is_still_decoded_does_not_come_up_after_the_next(view: FileView, run: Runner) -> None:
    async def hurry() -> None:
        tasks = view._tasks
        tasks.start(view.show_file("first.py", CODE), key="open")
        await asyncio.sleep(0)
        await tasks.start(view.show_file("second.csv", b"a,b\n"), key="open")

    run(hurry())
    assert isinstance(view.view, CellsView)
    assert view.copy == "second.csv"


def test_what_is_expected_is_open_before_it_is_asked_for(view: FileView, run: Runner) -> None:
    for name, data in (("loops.zip", packed({"a.py": CODE})), ("essay.pdf", SAMPLE)):
        view.expect(name, data)
        run.until(lambda: view._next[1].done())
        document, _opened = view._next[1].result()
        run(view.show_file(name, data))
        assert document in (view._document, view.reader._document)
    view.expect("next.pdf", SAMPLE[:-1])
    run.until(lambda: view._next[1].done())
    document, _opened = view._next[1].result()
    view.close_file()
    run.until(lambda: document._child is None or not document._child.alive)
