"""Formulas, hyphenated words and subtitles are read as whole sentences."""

import io
from collections.abc import Callable
from pathlib import Path

import pypdfium2
import pytest
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.documents.text.markup import read_text_document
from lms_desktop.documents.text.pdf import read_page_text
from lms_desktop.documents.text_search import locate_quote
from lms_desktop.tutor.ingest.chunking import chunk_document
from lms_desktop.tutor.ingest.extraction import sanitize_text


def read_lines(pdf: bytes) -> list[str]:
    return read_page_text(pypdfium2.PdfDocument(pdf)[0].get_textpage()).split("\n")


def test_formulas_printed_by_a_browser_stay_in_their_sentences() -> None:
    """Chromium printed the page. It has KaTeX formulas, and a subscript that is positioned with CSS."""
    assert read_lines(Path(__file__).with_name("katex.pdf").read_bytes()) == [
        "A solution with pH < 7 is acidic.",
        "E = mc² relates energy to the mass m.",
        *("The acceleration is", "a = F/m", "where F is the net force."),
        "Water is H₂O.",
        "Kinetic energy is 1/2 mv², and x₁² is a square.",
        *("Gravity:", "F = G (m₁m₂)/(r²)", "Ohm:", "V/I = R", "The end is y = 2"),
    ]


def draw_lines(*lines: tuple[float, str], font: str = "Helvetica") -> bytes:
    """Draw each text in 10-point type, that many points below the one before."""
    canvas = Canvas(io.BytesIO())
    canvas.setFont(font, 10)
    baseline = 780.0
    for gap, text in lines:
        baseline -= gap
        canvas.drawString(72, baseline, text)
    return bytes(canvas.getpdfdata())


@pytest.mark.parametrize("spacing", [12, 24], ids=["single", "double"])
def test_extra_space_starts_a_paragraph(spacing: int) -> None:
    pdf = draw_lines(
        (0, "Corals on the Great Barrier"),
        (spacing, "Reef bleach if it is too warm."),
        (1.5 * spacing, "Degree heating weeks"),
        (1.4 * spacing, "Heat is measured by the"),
        (spacing, "National Weather Service."),
    )
    assert "\n".join(read_lines(pdf)).split("\n\n") == [
        "Corals on the Great Barrier\nReef bleach if it is too warm.",
        "Degree heating weeks",
        "Heat is measured by the\nNational Weather Service.",
    ]


def test_extra_space_within_a_sentence_starts_no_paragraph() -> None:
    assert "" not in read_lines(
        draw_lines((0, "A tall formula"), (12, "pushes the next"), (18, "line down."))
    )


def test_extra_space_does_not_split_a_listing() -> None:
    lines = read_lines(draw_lines((0, "A = 1"), (12, "B = 2"), (18, "C = 3"), font="Courier"))
    assert [line.strip() for line in lines] == ["A = 1", "B = 2", "C = 3"]


def test_columns_are_not_interleaved() -> None:
    lines = [
        "The left column starts",
        "and then it continues.",
        "The right one follows",
        "until the very end.",
    ]
    canvas = Canvas(io.BytesIO())
    for number, line in enumerate(lines):
        canvas.drawString(72 + 120 * (number // 2), 700 - 14 * (number % 2), line)
    assert read_lines(canvas.getpdfdata()) == lines


@pytest.mark.parametrize(
    ("broken", "joined"),
    [
        ("photo-\nsynthesis", "photosynthesis"),
        ("Hardy-\nWeinberg", "Hardy-Weinberg"),
        ("small-\nbilled", "small-billed"),
        ("24-\nhour", "24-hour"),
        ("pre-\nand postfix", "pre- and postfix"),
    ],
)
def test_quotes_join_hyphenated_words_and_can_be_highlighted(broken: str, joined: str) -> None:
    page = f"A large-billed bird is not small, and this page mentions {broken} once."
    (passage,) = chunk_document(1, {1: page})
    quote = passage.quote(0, len(passage.text), 0).quote
    assert quote == page.replace(broken, joined)
    assert locate_quote(page, quote) == (0, len(page))


def test_subtitles_are_quoted_in_sentences_and_cited_by_time() -> None:
    subtitles = """WEBVTT

12:01.000 --> 12:04.000
<v Ada>The mitochondria release

12:04.000 --> 12:08.000
The mitochondria release
energy from glucose. Muscle cells

12:08.000 --> 12:11.000
have thousands of them.

01:00:00.000 --> 01:00:02.000
Red blood cells have none.
"""
    (passage,) = chunk_document(1, {1: sanitize_text(read_text_document("talk.en.vtt", subtitles))})
    quotes = [passage.quote(start, end, 0) for start, end in passage.sentences]
    assert [(quote.start_ms, quote.quote) for quote in quotes] == [
        (721_000, "The mitochondria release energy from glucose."),
        (724_000, "Muscle cells have thousands of them."),
        (3_600_000, "Red blood cells have none."),
    ]


def draw_fraction(canvas: Canvas, top: str, bottom: str, centre: float, width: float) -> None:
    canvas.drawCentredString(centre, 508, top)
    canvas.line(centre - width / 2, 503, centre + width / 2, 503)
    canvas.drawCentredString(centre, 490, bottom)


@pytest.mark.parametrize("is_painted_last", [False, True])
def test_stacked_fractions_keep_their_bar_in_any_font(is_painted_last: bool) -> None:
    canvas = Canvas(io.BytesIO())
    steps: list[Callable[[], None]] = [
        lambda: canvas.drawString(72, 560, "Density is mass per volume."),
        lambda: canvas.drawRightString(190, 500, "density ="),
        lambda: canvas.drawString(310, 500, "= 3"),
        lambda: canvas.drawString(72, 440, "A dense body sinks."),
    ]
    steps.insert(4 if is_painted_last else 2, lambda: draw_fraction(canvas, "total mass", "20", 250, 100))
    for step in steps:
        step()
    assert read_lines(canvas.getpdfdata()) == [
        "Density is mass per volume.",
        "density = (total mass)/20 = 3",
        "A dense body sinks.",
    ]


def test_a_root_in_a_fraction_keeps_its_extent() -> None:
    canvas = Canvas(io.BytesIO())
    canvas.drawRightString(220, 500, "error =")
    canvas.drawCentredString(250, 508, "s")
    canvas.line(230, 503, 270, 503)
    canvas.drawRightString(240, 489, "√")
    canvas.line(240, 500, 266, 500)
    canvas.drawString(240, 489, "n + 1")
    assert read_lines(canvas.getpdfdata()) == ["error = s/(√(n + 1))"]


@pytest.mark.parametrize(("height", "width"), [(506.5, 42), (503, 120)], ids=["underline", "table rule"])
def test_other_lines_are_not_fractions(height: float, width: float) -> None:
    canvas = Canvas(io.BytesIO())
    canvas.drawCentredString(250, 508, "Volume")
    canvas.line(250 - width / 2, height, 250 + width / 2, height)
    canvas.drawCentredString(250, 492, "20")
    assert read_lines(canvas.getpdfdata()) == ["Volume", "20"]
