"""The PDF viewer: navigation, zoom, text mode, search and invalid files."""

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

from lms_desktop.documents.preview.document import PreviewDocument
from lms_desktop.documents.preview.messages import PreviewRequest, RenderRequest
from lms_desktop.resources import resource
from lms_desktop.views.viewer.pdf_viewer import PdfViewer
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.notifications import Notifier
from lms_desktop.views.widgets.theme import theme
from tests.client import pdfs
from tests.views.accessibility import find_label_problems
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
def reader(themed_app, qtbot, run: Runner, pdf: bytes) -> PdfViewer:
    reader = PdfViewer("reader")
    qtbot.addWidget(reader)
    reader.resize(1000, 700)
    reader.show()
    run(reader.open_bytes(pdf))
    run.until(lambda: reader.pages > 1 and find(reader, "reader.page").text() == "1")
    return reader


def test_page_navigation_by_button_and_number(reader: PdfViewer, run: Runner) -> None:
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


def test_there_is_no_page_number_field_without_pages(reader: PdfViewer) -> None:
    field = find(reader, "reader.page")
    assert field.isVisible()
    reader.close_document()
    reader.show_placeholder("No submission")
    assert not field.isVisible()


def test_fit_to_width_follows_resize(reader: PdfViewer, run: Runner) -> None:
    wide = reader.view.zoom
    reader.resize(600, 700)
    run.until(lambda: reader.view.zoom < wide)
    assert reader.view.horizontalScrollBar().maximum() == 0


def test_manual_zoom_disables_fit_to_width(reader: PdfViewer, run: Runner) -> None:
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
    zoom = reader.view.zoom
    reader.resize(700, 700)
    run.until(lambda: reader.view.width() < 720)
    assert reader.view.zoom == zoom


def test_text_mode_shows_current_page(reader: PdfViewer, run: Runner) -> None:
    find(reader, "reader.as_text").click()
    run.until(lambda: len(reader.text.toPlainText().split()) > 30 and reader.text.hasFocus())
    first = reader.text.toPlainText()
    find(reader, "reader.next").click()
    run.until(lambda: reader.text.toPlainText() != first)
    find(reader, "reader.as_text").click()
    assert reader.view.isVisible()


@pytest.mark.parametrize("data", [b"", b"not a PDF at all", b"%PDF-1.7\n1 0 obj\n<<"])
def test_invalid_pdf_shows_error_and_next_file_opens(
    reader: PdfViewer, run: Runner, data: bytes, pdf: bytes
) -> None:
    run(reader.open_bytes(data))
    assert reader.problem.isVisible()
    assert "cannot be displayed" in reader.problem.title.text()
    assert reader.problem.message.text().endswith(("for another copy.", "another program to see it."))
    assert not find(reader, "reader.zoom_in").isEnabled()
    run(reader.open_bytes(pdf))
    run.until(lambda: reader.view.isVisible() and find(reader, "reader.zoom_in").isEnabled())


def test_annotations_are_rendered_and_extracted(reader: PdfViewer, run: Runner, tmp_path: Path) -> None:
    run(reader.open_bytes(pdfs.filled_worksheet(tmp_path).read_bytes()))
    run.until(
        lambda: reader.view.grab().toImage().pixelColor(reader.view.rect().center()) == pdfs.ANNOTATION_COLOUR
    )
    reader.toggle_text()
    run.until(lambda: pdfs.ANSWER in reader.text.toPlainText())


def test_slow_render_does_not_appear_in_next_document(reader: PdfViewer, run: Runner) -> None:
    def drawing(colour: str, lines: int) -> bytes:
        buffer = io.BytesIO()
        canvas = Canvas(buffer, (400, 400))
        canvas.setFillColor(colour)
        canvas.rect(0, 0, 400, 400, fill=1)
        for number in range(lines):
            canvas.line(number % 399, 0, number % 397, 9)
        canvas.save()
        return buffer.getvalue()

    run(reader.open_bytes(drawing("red", 30_000)))
    run.until(lambda: reader.view.zoom > 1)
    reader.view.grab()  # Painting requests the page.
    run(reader.open_bytes(drawing("blue", 0)))
    run.until(lambda: reader.view.grab().toImage().pixelColor(reader.view.rect().center()) == "#0000ff")


@pytest.mark.parametrize(
    ("make", "expected"),
    [(pdfs.dynamic_form, "Adobe Reader"), (pdfs.with_attachment, "part-a.pdf"), (pdfs.sample, "")],
)
def test_notice_lists_content_that_cannot_be_rendered(
    reader: PdfViewer, run: Runner, tmp_path: Path, make: Callable[[Path], Path], expected: str
) -> None:
    run(reader.open_bytes(make(tmp_path).read_bytes()))
    assert expected in reader.hidden_content_banner.text()
    assert reader.hidden_content_banner.isVisible() == bool(expected)


def test_search_highlights_and_cycles_through_matches(reader: PdfViewer, run: Runner) -> None:
    reader.search()
    search_field = find(reader, "reader.find.words")
    assert search_field.hasFocus()
    plain = reader.view.grab().toImage()
    QTest.keyClicks(search_field, "SORT")
    count = reader.find_bar.count
    run.until(lambda: count.text().startswith("1 of "))
    assert reader.view.grab().toImage() != plain
    last = int(count.text().removeprefix("1 of "))
    assert last > 3
    find(reader, "reader.find.previous").click()
    assert count.text() == f"{last} of {last}"
    QTest.keyClick(search_field, Qt.Key.Key_Return)
    assert count.text() == f"1 of {last}"
    QTest.keyClick(search_field, Qt.Key.Key_Escape)
    assert not reader.find_bar.isVisible()
    assert reader.view.hasFocus()


def test_search_keys_do_not_close_enclosing_dialog(reader: PdfViewer, run: Runner, qtbot) -> None:
    dialog = Dialog(reader, "around", "Around", "&Close", Notifier())
    inner = PdfViewer("inner")
    dialog.add(inner)
    dialog.open()
    run(inner.open_bytes(SAMPLE))
    inner.search()
    search_field = find(inner, "inner.find.words")
    run.until(search_field.hasFocus)
    QTest.keyClick(search_field, Qt.Key.Key_Return)
    assert search_field.hasFocus()
    QTest.keyClick(search_field, Qt.Key.Key_Escape)
    assert not inner.find_bar.isVisible()
    assert dialog.isVisible()
    QTest.keyClick(inner.view, Qt.Key.Key_Escape)
    assert not dialog.isVisible()


def test_search_works_in_text_mode(reader: PdfViewer, run: Runner) -> None:
    reader.toggle_text()
    reader.search()
    QTest.keyClicks(find(reader, "reader.find.words"), "sort")
    run.until(lambda: reader.text.textCursor().selectedText().lower() == "sort")
    first = reader.text.textCursor().position()
    find(reader, "reader.find.next").click()
    run.until(lambda: reader.text.textCursor().position() > first)
    assert reader.text.textCursor().selectedText().lower() == "sort"


def test_search_starts_at_current_page(reader: PdfViewer, run: Runner) -> None:
    reader.go_to(3)
    run.until(lambda: reader.page == 3)
    reader.search()
    QTest.keyClicks(find(reader, "reader.find.words"), "the")
    run.until(lambda: " of " in reader.find_bar.count.text())
    earlier = sum(len(reader.find_bar.matches[page]) for page in range(2))
    assert reader.find_bar.count.text().startswith(f"{earlier + 1} of ")


def test_pages_rotate_individually_or_together(reader: PdfViewer, run: Runner) -> None:
    def upright() -> list[bool]:
        return [size.height() > size.width() for size in reader.view.sizes[:2]]

    reader.go_to(2)
    find(reader, "reader.rotate").click()
    run.until(lambda: upright() == [True, False] and reader.page == 2)
    reader.rotate_all_pages()
    run.until(lambda: upright() == [False, True])
    for _ in range(3):  # without waiting for each rotation
        reader.rotate_page()
    run.until(lambda: upright() == [False, False])


def test_zoom_in_text_mode_changes_only_font_size(reader: PdfViewer) -> None:
    pages = reader.view.zoom
    reader.toggle_text()
    default_height = reader.text.fontMetrics().height()
    find(reader, "reader.zoom_in").click()
    assert reader.text.fontMetrics().height() > default_height
    reader.reset_zoom()
    assert reader.text.fontMetrics().height() == default_height
    reader.toggle_text()
    assert reader.view.zoom == pages


def test_close_releases_document(reader: PdfViewer) -> None:
    reader.close_document()
    assert reader.pages == 0
    assert reader._document is None


def test_mouse_selection_can_be_copied(reader: PdfViewer, run: Runner) -> None:
    page = reader.view.viewport()
    corner = QPoint(page.width() - 40, page.height() - 40)
    QTest.mousePress(page, Qt.MouseButton.LeftButton, pos=QPoint(20, 20))
    QTest.mouseMove(page, corner)
    run.until(lambda: reader.view._selected[1].lines)
    QTest.mouseRelease(page, Qt.MouseButton.LeftButton, pos=corner)
    QApplication.clipboard().clear()
    reader.view.copy()
    run.until(lambda: len(QApplication.clipboard().text().split()) > 20)


def test_internal_link_navigates_to_its_page(reader: PdfViewer, run: Runner) -> None:
    buffer = io.BytesIO()
    canvas = Canvas(buffer, (400, 400))
    canvas.linkAbsolute("to the answers", "answers", Rect=(0, 0, 400, 400))
    canvas.showPage()
    canvas.showPage()
    canvas.bookmarkPage("answers")
    canvas.showPage()
    canvas.save()
    run(reader.open_bytes(buffer.getvalue()))
    run.until(lambda: reader.pages == 3 and reader.view.is_rendered)
    QTest.mouseClick(reader.view.viewport(), Qt.MouseButton.LeftButton)
    assert reader.page == 3


def test_render_failure_affects_only_that_page(
    reader: PdfViewer, run: Runner, monkeypatch: pytest.MonkeyPatch
) -> None:
    original = PreviewDocument.request

    def ask(document: PreviewDocument, request: PreviewRequest, kind: type) -> Any:
        if isinstance(request, RenderRequest) and request.page == 1:
            document._process.close()  # as a malicious page would
        return original(document, request, kind)

    monkeypatch.setattr(PreviewDocument, "request", ask)
    run(reader.open_bytes(resource("courses", "sample-profile-1.pdf").read_bytes()))
    run.until(lambda: reader.view._failed_pages == {1} and 0 in reader.view._rendered)


def test_toolbar_has_accessible_names(reader: PdfViewer) -> None:
    reader.search()
    assert find_label_problems(reader) == []


def test_background_follows_theme(reader: PdfViewer) -> None:
    theme.apply("dark")
    assert reader.view.palette().dark().color().name() == theme.palette.sidebar


def test_with_a_screen_reader_a_document_opens_as_text_with_a_caret(
    announcements: list[str], reader: PdfViewer, run: Runner
) -> None:
    run.until(lambda: reader.text.isVisible() and reader.text.blockCount() > 1)
    QTest.keyClick(reader.text, Qt.Key.Key_Down)
    assert reader.text.textCursor().position() > 0
