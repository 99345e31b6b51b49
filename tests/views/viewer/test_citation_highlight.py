"""Locating a quoted passage in text, and highlighting it on a PDF page."""

import io

import pytest
from pypdf import PdfReader as Extractor
from PySide6.QtGui import QColor

from lms_desktop.documents.text_search import find_occurrences, locate_quote, utf16_offset
from lms_desktop.resources import resource
from lms_desktop.views.viewer.pdf_canvas import HIGHLIGHT_COLOUR
from lms_desktop.views.viewer.pdf_viewer import PdfViewer
from tests.views.accessibility import find_label_problems
from tests.views.runner import Runner, find
from tests.views.sample_conversations import QUOTE

PDF = resource("courses", "searching.pdf")


@pytest.mark.parametrize(
    ("text", "quote", "expected"),
    [
        ("one two three", "two three", "two three"),
        ("one\r\ntwo   three", "one two three", "one\r\ntwo   three"),
        ("a co-\noperative game", "a cooperative game", "a co-\noperative game"),
        ("the ﬁrst ﬂoor", "the first floor", "the ﬁrst ﬂoor"),
        ("Ends Here", "ends here", "Ends Here"),
        ("𝑛 log 𝑛 steps", "n log n steps", "𝑛 log 𝑛 steps"),
        ("nothing like it", "another text", None),
        ("anything", "  - ", None),
    ],
)
def test_quote_is_found_despite_whitespace_hyphenation_and_ligatures(
    text: str, quote: str, expected: str | None
) -> None:
    span = locate_quote(text, quote)
    assert (text[slice(*span)] if span else None) == expected


def test_partial_quote_matches_longest_part() -> None:
    text = "Binary search halves the list again and again. Footer 3"
    span = locate_quote(text, "Binary search halves the list again and then something else")
    assert span is not None
    assert text[slice(*span)].startswith("Binary search halves the list again and")
    assert locate_quote(text, "Binary search but then something else altogether") is None


def test_search_ignores_line_breaks_and_hyphens_but_not_spaces() -> None:
    text = "An exam-ple of THEIR  first\nﬁrst"
    assert [text[start:end] for start, end in find_occurrences(text, "example of ")] == ["exam-ple of"]
    assert [text[start:end] for start, end in find_occurrences(text, "their first ")] == ["THEIR  first"]
    assert len(list(find_occurrences(text, "first"))) == 2
    assert not list(find_occurrences(text, "heir f irst"))


def test_offsets_are_in_utf16_units() -> None:
    assert utf16_offset("a𝑛b", 2) == 3


@pytest.fixture
def reader(themed_app, qtbot, run: Runner) -> PdfViewer:
    reader = PdfViewer("reader")
    qtbot.addWidget(reader)
    reader.resize(700, 700)
    reader.show()
    run(reader.open_bytes(PDF.read_bytes(), page=3, quote=QUOTE))
    run.until(lambda: reader.citation_bar.isVisible() and reader.page == 3)
    return reader


def test_passage_is_highlighted_and_scrolled_into_view(reader: PdfViewer, run: Runner) -> None:
    marks = reader.view.viewport_highlights()
    assert len(marks) == 2  # the passage has two lines on the page
    viewport = reader.view.viewport()
    run.until(
        lambda: all(viewport.rect().contains(mark.toRect()) for mark in reader.view.viewport_highlights())
    )
    run.until(lambda: _is_highlighted(reader, reader.view.viewport_highlights()[0].center().toPoint()))
    bar = find(reader, "reader.passage")
    assert bar.accessibleName().startswith("Highlighted on page 3: “Binary search makes")
    assert find_label_problems(reader) == []


def _is_highlighted(reader: PdfViewer, middle) -> bool:
    """Return whether the highlight colour, which the PDF itself lacks, is painted near `middle`."""
    image = reader.view.viewport().grab().toImage()
    scale = image.devicePixelRatio()
    expected = QColor(HIGHLIGHT_COLOUR)
    return any(
        image.pixelColor(round((middle.x() + step) * scale), round(middle.y() * scale)) == expected
        for step in range(-60, 60)
    )


def test_highlight_scales_with_zoom_and_can_be_returned_to(reader: PdfViewer, run: Runner) -> None:
    small = reader.view.viewport_highlights()[0].width()
    reader.zoom(1)
    assert reader.view.viewport_highlights()[0].width() > small
    reader.go_to(1)
    run.until(lambda: reader.page == 1)
    find(reader, "reader.to_passage").click()
    run.until(lambda: reader.page == 3)
    viewport = reader.view.viewport()
    run.until(lambda: viewport.rect().contains(reader.view.viewport_highlights()[0].center().toPoint()))


def test_passage_is_selected_in_text_mode(reader: PdfViewer, run: Runner) -> None:
    reader.toggle_text()
    expected = "".join(QUOTE.split())
    run.until(lambda: "".join(reader.text.textCursor().selectedText().split()) == expected)


def test_missing_passage_shows_citation_without_highlight(reader: PdfViewer, run: Runner) -> None:
    reader.highlight_quote(2, "Words that nobody wrote on any of these pages at all")
    run.until(reader.citation_bar.isVisible)
    assert not reader.view.highlights
    assert find(reader, "reader.passage").accessibleName().startswith("Cited from page 2")
    find(reader, "reader.clear_highlight").click()
    assert not reader.citation_bar.isVisible()


def test_sentences_extracted_by_pypdf_are_found(reader: PdfViewer, run: Runner) -> None:
    """Quotes may come from a different text extractor than the viewer's."""
    pages = Extractor(io.BytesIO(PDF.read_bytes())).pages
    for number in range(1, len(pages) + 1):
        text = " ".join(pages[number - 1].extract_text().split())
        sentences = [part.strip() for part in text.split(". ") if 60 < len(part) < 300]
        for sentence in sentences[1:-1]:
            reader.highlight_quote(number, sentence)
            run.until(reader.citation_bar.isVisible)
            assert reader.view.highlights, sentence
