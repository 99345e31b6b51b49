"""The reader, on real PDFs: pages, zoom, text, and files that cannot be shown."""

import io
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from PySide6.QtCore import QPoint, QPointF, Qt
from PySide6.QtGui import QWheelEvent
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.resources import resource
from lms_desktop.views.reading.document import PdfDocument
from lms_desktop.views.reading.pdf_reader import PdfReader
from lms_desktop.views.reading.protocol import Draw, Request
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.messages import Messages
from lms_desktop.views.widgets.theme import theme
from tests.client import pdfs
from tests.views.gate import faults
from tests.views.runner import Runner, find

SAMPLE = resource("courses", "sample-halving-1.pdf").read_bytes()


@pytest.fixture(scope="module")
def pdf() -> bytes:
    """The longest of the demo's own materials."""
    return max(
        (path.read_bytes() for path in resource("courses").glob("*.pdf") if "sample" not in path.name),
        key=len,
    )


@pytest.fixture
def reader(dressed, qtbot, run: Runner, pdf: bytes) -> PdfReader:
    reader = PdfReader("reader")
    qtbot.addWidget(reader)
    reader.resize(1000, 700)
    reader.show()
    run(reader.open_bytes(pdf))
    run.until(lambda: reader.pages > 1 and find(reader, "reader.page").text() == "1")
    return reader


def test_pages_by_button_by_number_and_by_key(reader: PdfReader, run: Runner) -> None:
    find(reader, "reader.next").click()
    run.until(lambda: reader.page == 2)
    box = find(reader, "reader.page")
    box.setText(str(reader.pages))
    QTest.keyClick(box, Qt.Key.Key_Return)
    run.until(lambda: reader.page == reader.pages)
    assert not find(reader, "reader.next").isEnabled()
    reader.go_to(reader.pages + 10)
    assert reader.page == reader.pages
    reader.go_to(-3)
    assert reader.page == 1


def test_it_fits_the_width_and_keeps_fitting(reader: PdfReader, run: Runner) -> None:
    wide = reader.view.zoom
    reader.resize(600, 700)
    run.until(lambda: reader.view.zoom < wide)
    assert reader.view.horizontalScrollBar().maximum() == 0


def test_zoom_by_button_and_by_wheel_ends_the_fitting(reader: PdfReader, run: Runner) -> None:
    before = reader.view.zoom
    find(reader, "reader.zoom_in").click()
    larger = reader.view.zoom
    assert larger > before
    wheel = QWheelEvent(
        QPointF(50, 50),
        QPointF(50, 50),
        QPoint(),
        QPoint(0, -120),
        Qt.MouseButton.NoButton,
        Qt.KeyboardModifier.ControlModifier,
        Qt.ScrollPhase.NoScrollPhase,
        False,
    )
    QApplication.sendEvent(reader.view.viewport(), wheel)
    assert reader.view.zoom < larger
    kept = reader.view.zoom
    reader.resize(700, 700)
    run.until(lambda: reader.view.width() < 720)
    assert reader.view.zoom == kept


def test_a_page_can_be_read_as_text(reader: PdfReader, run: Runner) -> None:
    find(reader, "reader.as_text").click()
    run.until(lambda: len(reader.text.toPlainText().split()) > 30 and reader.text.hasFocus())
    first = reader.text.toPlainText()
    find(reader, "reader.next").click()
    run.until(lambda: reader.text.toPlainText() != first)
    find(reader, "reader.as_text").click()
    assert reader.view.isVisible()


@pytest.mark.parametrize("data", [b"", b"not a PDF at all", b"%PDF-1.7\n1 0 obj\n<<"])
def test_a_bad_file_says_so_and_the_next_good_one_opens(
    reader: PdfReader, run: Runner, data: bytes, pdf: bytes
) -> None:
    run(reader.open_bytes(data))
    assert reader.problem.isVisible()
    assert "cannot be shown" in reader.problem.title.text()
    assert not find(reader, "reader.zoom_in").isEnabled()
    run(reader.open_bytes(pdf))
    run.until(lambda: reader.view.isVisible() and find(reader, "reader.zoom_in").isEnabled())


def test_what_was_put_on_the_pages_is_seen_and_read(reader: PdfReader, run: Runner, tmp_path: Path) -> None:
    run(reader.open_bytes(pdfs.written_on(tmp_path).read_bytes()))
    run.until(lambda: reader.view.grab().toImage().pixelColor(reader.view.rect().center()) == pdfs.INK)
    reader.toggle_text()
    run.until(lambda: pdfs.ANSWER in reader.text.toPlainText())


def test_a_page_that_is_still_being_drawn_never_comes_up_in_the_next_document(
    reader: PdfReader, run: Runner
) -> None:
    def drawing(colour: str, lines: int) -> bytes:
        paper = io.BytesIO()
        sheet = Canvas(paper, (400, 400))
        sheet.setFillColor(colour)
        sheet.rect(0, 0, 400, 400, fill=1)
        for number in range(lines):
            sheet.line(number % 399, 0, number % 397, 9)
        sheet.save()
        return paper.getvalue()

    run(reader.open_bytes(drawing("red", 30_000)))
    run.until(lambda: reader.view.zoom > 1)
    reader.view.grab()  # which asks for the page
    run(reader.open_bytes(drawing("blue", 0)))
    run.until(lambda: reader.view.grab().toImage().pixelColor(reader.view.rect().center()) == "#0000ff")


@pytest.mark.parametrize(
    ("make", "words"),
    [(pdfs.dynamic_form, "Adobe Reader"), (pdfs.with_files_inside, "part-a.pdf"), (pdfs.sample, "")],
)
def test_a_grader_is_told_what_no_page_shows(
    reader: PdfReader, run: Runner, tmp_path: Path, make: Callable[[Path], Path], words: str
) -> None:
    run(reader.open_bytes(make(tmp_path).read_bytes()))
    assert words in reader.unseen.text()
    assert reader.unseen.isVisible() == bool(words)


def test_words_are_found_one_after_the_other_and_marked(reader: PdfReader, run: Runner) -> None:
    reader.search()
    words = find(reader, "reader.find.words")
    assert words.hasFocus()
    plain = reader.view.grab().toImage()
    QTest.keyClicks(words, "SORT")
    count = reader.find_bar.count
    run.until(lambda: count.text().startswith("1 of "))
    assert reader.view.grab().toImage() != plain
    last = int(count.text().removeprefix("1 of "))
    assert last > 3
    find(reader, "reader.find.previous").click()
    assert count.text() == f"{last} of {last}"
    QTest.keyClick(words, Qt.Key.Key_Return)
    assert count.text() == f"1 of {last}"
    QTest.keyClick(words, Qt.Key.Key_Escape)
    assert not reader.find_bar.isVisible()
    assert reader.view.hasFocus()


def test_the_keys_of_a_search_close_nothing_around_it(reader: PdfReader, run: Runner, qtbot) -> None:
    around = Dialog(reader, "around", "Around", "&Close", Messages())
    inner = PdfReader("inner")
    around.add(inner)
    around.open()
    run(inner.open_bytes(SAMPLE))
    inner.search()
    words = find(inner, "inner.find.words")
    run.until(words.hasFocus)
    QTest.keyClick(words, Qt.Key.Key_Return)
    assert words.hasFocus()
    QTest.keyClick(words, Qt.Key.Key_Escape)
    assert not inner.find_bar.isVisible()
    assert around.isVisible()
    QTest.keyClick(inner.view, Qt.Key.Key_Escape)
    assert not around.isVisible()


def test_words_are_found_in_the_text_of_a_page_too(reader: PdfReader, run: Runner) -> None:
    reader.toggle_text()
    reader.search()
    QTest.keyClicks(find(reader, "reader.find.words"), "sort")
    run.until(lambda: reader.text.textCursor().selectedText().lower() == "sort")
    first = reader.text.textCursor().position()
    find(reader, "reader.find.next").click()
    run.until(lambda: reader.text.textCursor().position() > first)
    assert reader.text.textCursor().selectedText().lower() == "sort"


def test_what_is_found_is_searched_from_the_page_in_view_on(reader: PdfReader, run: Runner) -> None:
    reader.go_to(3)
    run.until(lambda: reader.page == 3)
    reader.search()
    QTest.keyClicks(find(reader, "reader.find.words"), "the")
    run.until(lambda: " of " in reader.find_bar.count.text())
    earlier = sum(len(reader.find_bar.found[page]) for page in range(2))
    assert reader.find_bar.count.text().startswith(f"{earlier + 1} of ")


def test_a_page_that_lies_on_its_side_is_turned(reader: PdfReader, run: Runner) -> None:
    def upright() -> list[bool]:
        return [size.height() > size.width() for size in reader.view.sizes[:2]]

    reader.go_to(2)
    find(reader, "reader.turn").click()
    run.until(lambda: upright() == [True, False] and reader.page == 2)
    reader.turn_all()
    run.until(lambda: upright() == [False, True])
    for _ in range(3):  # faster than pages turn
        reader.turn()
    run.until(lambda: upright() == [False, False])


def test_letters_of_the_text_become_larger(reader: PdfReader) -> None:
    pages = reader.view.zoom
    reader.toggle_text()
    usual = reader.text.fontMetrics().height()
    find(reader, "reader.zoom_in").click()
    assert reader.text.fontMetrics().height() > usual
    reader.unzoom()
    assert reader.text.fontMetrics().height() == usual
    reader.toggle_text()
    assert reader.view.zoom == pages


def test_closing_forgets_the_bytes(reader: PdfReader) -> None:
    reader.close_document()
    assert reader.pages == 0
    assert reader._document is None


def test_text_is_selected_by_the_pointer_and_copied(reader: PdfReader, run: Runner) -> None:
    page = reader.view.viewport()
    corner = QPoint(page.width() - 40, page.height() - 40)
    QTest.mousePress(page, Qt.MouseButton.LeftButton, pos=QPoint(20, 20))
    QTest.mouseMove(page, corner)
    run.until(lambda: reader.view._selected[1].lines)
    QTest.mouseRelease(page, Qt.MouseButton.LeftButton, pos=corner)
    QApplication.clipboard().clear()
    reader.view.copy()
    run.until(lambda: len(QApplication.clipboard().text().split()) > 20)


def test_a_link_leads_to_its_page(reader: PdfReader, run: Runner) -> None:
    paper = io.BytesIO()
    sheet = Canvas(paper, (400, 400))
    sheet.linkAbsolute("to the answers", "answers", Rect=(0, 0, 400, 400))
    sheet.showPage()
    sheet.showPage()
    sheet.bookmarkPage("answers")
    sheet.showPage()
    sheet.save()
    run(reader.open_bytes(paper.getvalue()))
    run.until(lambda: reader.pages == 3 and reader.view.drawn)
    QTest.mouseClick(reader.view.viewport(), Qt.MouseButton.LeftButton)
    assert reader.page == 3


def test_a_page_that_cannot_be_drawn_says_so_and_the_others_are_shown(
    reader: PdfReader, run: Runner, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = PdfDocument.ask

    def ask(document: PdfDocument, request: Request, kind: type) -> Any:
        if isinstance(request, Draw) and request.page == 1:
            document._child.close()  # as a malicious page would
        return asked(document, request, kind)

    monkeypatch.setattr(PdfDocument, "ask", ask)
    run(reader.open_bytes(resource("courses", "sample-profile-1.pdf").read_bytes()))
    run.until(lambda: reader.view._refused == {1} and 0 in reader.view._pictures)


def test_every_tool_has_its_names(reader: PdfReader) -> None:
    reader.search()
    assert faults(reader) == []


def test_a_change_of_theme_dresses_the_ground(reader: PdfReader) -> None:
    theme.apply("dark")
    assert reader.view.palette().dark().color().name() == theme.palette.sidebar
