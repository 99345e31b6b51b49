"""The layout of a report card's PDF."""

import asyncio
import io
from datetime import date

import pypdfium2
import pytest
from msgspec.structs import replace
from pypdf import PdfReader

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.reports import merge_reports
from lms_desktop.client.report_cards.pdf import render_card
from lms_desktop.school.report_cards.cards import CardSubject, CardText
from lms_desktop.school.report_cards.term_reports import AttendanceCounts, ReportedTotal, TermFigures

pytestmark = pytest.mark.integration

FIGURES = TermFigures(ReportedTotal(8250, "B"), ReportedTotal(7800, "C"), 2, AttendanceCounts(20, 2, 1, 1))
SENTENCE = (
    "She explains her reasoning clearly and helps others, but should check her work before submitting it. "
)
TEACHERS = ("Zoë Åström-Núñez", "محمد عبد الله", "प्रिया श्रीवास्तव")
CARD = CardText(
    school="École Riverside",
    student="ليلى الحسن",
    group="Form 8B",
    term="Autumn (2026–27)",
    first=date(2026, 9, 1).toordinal(),
    last=date(2026, 12, 18).toordinal(),
    subjects=(
        *(
            CardSubject(
                f"Subject {n:02}", TEACHERS[n % 3], FIGURES, "", f"{SENTENCE * (n % 5 * 3)}End {n:02}."
            )
            for n in range(12)
        ),
        CardSubject("العربية", TEACHERS[1], FIGURES, "ممتاز", "تكتب ليلى بوضوح وتشارك في كل درس (3 مرات)."),
        CardSubject("Music", TEACHERS[2]),
    ),
    attendance=AttendanceCounts(60, 3, 2, 4),
    comment="A good term.\nक्षमा और श्रद्धा के साथ।",
)
LETTER_MARGIN_PT = (842 - 792) / 2 + 18  # what Letter paper cuts off, and a printer's unprintable edge


def render(text: CardText) -> bytes:
    return asyncio.run(render_card(text, 123456789012, TEACHERS[2], 1_797_500_000_000, "UTC"))


def pages_of(pdf: bytes) -> list[str]:
    return [" ".join(page.get_textpage().get_text_range().split()) for page in pypdfium2.PdfDocument(pdf)]


def test_long_card_keeps_each_subject_on_one_page_and_fits_letter_paper() -> None:
    pdf = render(CARD)
    pages = pages_of(pdf)
    assert len(pages) > 1
    for n in range(12):
        (page,) = (page for page in pages if f"Subject {n:02}" in page)
        assert f"End {n:02}." in page
    assert all("1234-5678-9012" in page for page in pages)
    assert "Signature of the form tutor" in pages[-1]
    for page in pypdfium2.PdfDocument(pdf):
        image = page.render().to_pil().convert("RGB")
        _left, top, _right, bottom = image.point(lambda value: 255 - value).getbbox()
        assert LETTER_MARGIN_PT < top < bottom < image.height - LETTER_MARGIN_PT


def test_comment_that_is_taller_than_a_page_loses_no_line() -> None:
    lines = [f"L{number}x" for number in range(150)]
    text = "".join(pages_of(render(replace(CARD, subjects=(), comment="\n".join(lines))))).replace(" ", "")
    assert [line for line in lines if line not in text] == []


def test_character_without_a_font_is_reported() -> None:
    with pytest.raises(InvalidInputError, match="no font"):
        render(replace(CARD, comment="\U0010fffd"))


def test_double_sided_cards_never_share_a_sheet() -> None:
    pdf = render(replace(CARD, subjects=()))
    merged = [merge_reports([io.BytesIO(pdf), io.BytesIO(pdf)], is_duplex=duplex) for duplex in (False, True)]
    assert [len(PdfReader(io.BytesIO(data)).pages) for data in merged] == [2, 4]
