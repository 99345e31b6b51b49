"""The file viewer: formats, keyboard use, copying, archives and preloading."""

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
from lms_desktop.views.viewer.archive_view import ArchiveView
from lms_desktop.views.viewer.csv_view import CsvView, column_letters
from lms_desktop.views.viewer.file_view import FileView
from lms_desktop.views.viewer.pdf_canvas import PdfCanvas
from lms_desktop.views.viewer.rich_text_view import RichTextView
from lms_desktop.views.viewer.text_view import TextView
from lms_desktop.views.widgets.common import icon_button
from lms_desktop.views.widgets.notifications import Notifier
from lms_desktop.views.widgets.tasks import TaskScope
from lms_desktop.views.widgets.theme import theme
from tests.views.accessibility import find_label_problems
from tests.views.runner import Runner, find

SAMPLE = resource("courses", "sample-halving-1.pdf").read_bytes()
CODE = b'def halve(n):\n    return n // 2  # once\n\nprint("done")\n'


@pytest.fixture
def view(themed_app, qtbot, run: Runner) -> FileView:
    tool = icon_button("download", "file.save", "Save a copy")
    view = FileView("file", TaskScope(Notifier()), tools=(tool,), on_open_externally=lambda: None)
    qtbot.addWidget(view)
    view.resize(700, 500)
    view.show()
    return view


def png(size: tuple[int, int] = (400, 200)) -> bytes:
    file = io.BytesIO()
    Image.new("RGB", size, "red").save(file, "PNG")
    return file.getvalue()


def make_zip(files: dict[str, bytes]) -> bytes:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return file.getvalue()


def test_each_file_type_has_accessible_view_with_shared_toolbar(view: FileView, run: Runner) -> None:
    for name, data, kind in (
        ("loops.py", CODE, TextView),
        ("photo.png", png(), PdfCanvas),
        ("marks.csv", b"a,b\n1,2\n", CsvView),
        ("README.md", b"# Hello", RichTextView),
        ("web.zip", make_zip({"a/b.txt": b"x"}), ArchiveView),
        ("cat.sb3", b"PK\x03\x04 a project", object),
        ("sample.pdf", SAMPLE, object),
    ):
        run(view.show_file(name, data))
        run.until(lambda: find(view, "file.save").isVisible())
        assert isinstance(view.view, kind)
        assert find_label_problems(view) == [], name
        assert run(view.data()) == data
    assert view.reader.pages > 0
    view.close_file("Nothing")
    assert view.reader.pages == 0
    assert not view.has_file


def test_code_is_copied_as_plain_text(view: FileView, run: Runner) -> None:
    run(view.show_file("loops.py", CODE))
    view.focus()
    QTest.keyClick(view.view, Qt.Key.Key_A, Qt.KeyboardModifier.ControlModifier)
    QTest.keyClick(view.view, Qt.Key.Key_C, Qt.KeyboardModifier.ControlModifier)
    clipboard = QGuiApplication.clipboard()
    assert clipboard.text() == CODE.decode().removesuffix("\n")
    assert clipboard.mimeData().formats() == ["text/plain"]


def test_syntax_highlighting_follows_theme(view: FileView, run: Runner) -> None:
    run(view.show_file("loops.py", CODE))
    text = view.view
    for scheme in ("dark", "light"):
        theme.apply(scheme)
        text.grab()
        pieces = text.document().firstBlock().layout().formats()
        assert pieces[0].format.foreground().color().name() == theme.palette.accent


def test_long_line_wraps_and_is_copied_intact(view: FileView, run: Runner) -> None:
    text = "first\n" + "word " * 500 + "\nlast"
    run(view.show_file("essay.txt", text.encode()))
    assert view.view.horizontalScrollBar().maximum() == 0
    assert view.view.blockCount() == 3
    view.view.selectAll()
    QTest.keyClick(view.view, Qt.Key.Key_C, Qt.KeyboardModifier.ControlModifier)
    assert QGuiApplication.clipboard().text() == text


def test_find_in_text(view: FileView, run: Runner) -> None:
    run(view.show_file("loops.py", CODE))
    find(view, "file.find").click()
    search_field = view.window().focusWidget()
    QTest.keyClicks(search_field, "N")
    first = view.view.textCursor().position()
    QTest.keyClick(search_field, Qt.Key.Key_Return)
    assert view.view.textCursor().position() > first
    assert view.view.textCursor().selectedText().lower() == "n"
    QTest.keyClicks(search_field, "owhere")
    assert view.view.textCursor().selectedText().lower() != "nowhere"
    QTest.keyClick(search_field, Qt.Key.Key_Escape)
    assert view.view.hasFocus()


def test_cells_are_copied_as_tab_separated_values(view: FileView, run: Runner) -> None:
    run(view.show_file("marks.csv", b"name,points\nMia,12\nZofia\n"))
    view.view.selectAll()
    QTest.keyClick(view.view, Qt.Key.Key_C, Qt.KeyboardModifier.ControlModifier)
    assert QGuiApplication.clipboard().text() == "name\tpoints\nMia\t12\nZofia\t"
    assert [column_letters(number) for number in (0, 25, 26, 702)] == ["A", "Z", "AA", "AAA"]


def test_image_fits_initially_and_can_rotate_and_zoom(view: FileView, run: Runner) -> None:
    run(view.show_file("photo.png", png((4000, 2000))))
    pages = view.reader.view
    assert (pages.horizontalScrollBar().maximum(), pages.verticalScrollBar().maximum()) == (0, 0)
    run.until(lambda: pages.is_rendered)
    middle = pages.viewport().rect().center()
    assert pages.viewport().grab().toImage().pixelColor(middle) == "#ff0000"
    find(view, "file.rotate").click()
    run.until(lambda: pages.sizes[0].height() > pages.sizes[0].width())
    assert pages.verticalScrollBar().maximum() == 0
    find(view, "file.zoom_in").click()
    assert pages.verticalScrollBar().maximum() > 0


def test_font_size_persists_across_files(view: FileView, run: Runner) -> None:
    run(view.show_file("loops.py", CODE))
    default_size = view.view.font().pointSizeF()
    for _time in range(2):
        find(view, "file.larger").click()
    run(view.show_file("marks.csv", b"a,b\n"))
    assert view.view.font().pointSizeF() == default_size + 2
    find(view, "file.usual").click()
    assert view.view.font().pointSizeF() == default_size


def test_nested_zip_can_be_browsed_by_keyboard(view: FileView, run: Runner) -> None:
    inner = make_zip({"main.py": CODE})
    run(view.show_file("work.zip", make_zip({"part/inner.zip": inner})))
    view.focus()

    def enter(has_opened: Callable[[], bool]) -> None:
        QTest.keyClick(view.view, Qt.Key.Key_Down)
        QTest.keyClick(view.view, Qt.Key.Key_Return)
        run.until(has_opened)

    enter(lambda: view.export_name != "work.zip" and isinstance(view.view, ArchiveView))
    assert run(view.data()) == inner
    QTest.keyClick(view.view, Qt.Key.Key_Return)
    run.until(lambda: isinstance(view.view, TextView))
    assert run(view.data()) == CODE
    assert view.view.hasFocus()
    find(view, "file.up").click()
    run.until(lambda: isinstance(view.view, ArchiveView))
    find(view, "file.up").click()
    run.until(lambda: not view._back_button.isVisible())
    assert view.export_name == "work.zip"


def test_slow_decode_does_not_replace_newer_file(view: FileView, run: Runner) -> None:
    async def open_both() -> None:
        tasks = view._tasks
        tasks.start(view.show_file("first.py", CODE), key="open")
        await asyncio.sleep(0)
        await tasks.start(view.show_file("second.csv", b"a,b\n"), key="open")

    run(open_both())
    assert isinstance(view.view, CsvView)
    assert view.export_name == "second.csv"


def test_preloaded_page_is_ready_when_it_is_shown(view: FileView, run: Runner) -> None:
    async def show(name: str) -> list[int]:
        await view.show_file(name, SAMPLE)
        return [image.width() for image, _page in view.reader.view._rendered.values()]

    assert run(show("first.pdf")) == []
    run.until(lambda: view.reader.view.is_rendered)
    view.preload("next.pdf", SAMPLE)
    run.until(lambda: not view._prerender_task.is_running)
    assert run(show("next.pdf")) == [view.reader.view.paper_rect(0).width()]


def test_preloaded_file_is_reused_or_closed(view: FileView, run: Runner) -> None:
    for name, data in (("loops.zip", make_zip({"a.py": CODE})), ("essay.pdf", SAMPLE)):
        view.preload(name, data)
        run.until(lambda: view._preloaded[1].done())
        document, _opened = view._preloaded[1].result()
        run(view.show_file(name, data))
        assert document in (view._document, view.reader._document)
    view.preload("next.pdf", SAMPLE[:-1])
    run.until(lambda: view._preloaded[1].done())
    document, _opened = view._preloaded[1].result()
    view.close_file()
    run.until(lambda: document._process is None or document._process._process.poll() is not None)


def test_html_file_switches_between_page_and_source(view: FileView, run: Runner) -> None:
    run(view.show_file("index.html", b"<h1>Reef</h1>"))
    assert view.view.toPlainText() == "Reef"
    find(view, "file.source").click()
    run.until(lambda: view.view.toPlainText() == "<h1>Reef</h1>")
