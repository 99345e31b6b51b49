"""The layout of a report card's PDF."""

import io
import zlib
from datetime import date
from pathlib import Path

import pypdfium2
import pytest
from msgspec.structs import replace
from PIL import Image
from pypdf import PdfReader

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.reports import merge_reports
from lms_desktop.client.report_cards.card_settings import read_logo
from lms_desktop.client.report_cards.card_table import build_marks
from lms_desktop.client.report_cards.pdf import render_card
from lms_desktop.school.report_cards.card_style import CardStyle
from lms_desktop.school.report_cards.cards import CardSubject, CardTable, CardText
from lms_desktop.school.report_cards.term_reports import (
    AttendanceCounts,
    ReportedTotal,
    TermFigures,
    TermReport,
)
from tests.client.report_cards.sample_cards import BRAZIL, FRANCE, INDIA, KENYA, card, in_class
from tests.support.async_tests import async_test

FIGURES = TermFigures(ReportedTotal(8250, "B"), ReportedTotal(7800, "C"), 2, AttendanceCounts(20, 2, 1, 1))
SENTENCE = (
    "She explains her reasoning clearly and helps others, but should check her work before submitting it. "
)
TEACHERS = ("Zoë Åström-Núñez", "محمد عبد الله", "प्रिया श्रीवास्तव")


def make_subject(
    title: str, teacher: str, figures: TermFigures | None = None, word: str = "", comment: str = ""
) -> CardSubject:
    """Return a row in the default style. `word` is typed over the total, which leaves the year's blank."""
    typed_total = ReportedTotal(None, word) if word else None
    report = TermReport(1, figures, word, comment, typed_total) if figures else None
    marks = build_marks(CardStyle(), zlib.crc32(title.encode()), {1: report}, shows_year=not word)
    return CardSubject(title, teacher, figures, word, comment, marks)


CARD = CardText(
    school="École Riverside",
    student="ليلى الحسن",
    group="Form 8B",
    term="Autumn (2026–27)",
    first=date(2026, 9, 1).toordinal(),
    last=date(2026, 12, 18).toordinal(),
    subjects=(
        *(
            make_subject(
                f"Subject {n:02}", TEACHERS[n % 3], FIGURES, "", f"{SENTENCE * (n % 5 * 3)}End {n:02}."
            )
            for n in range(12)
        ),
        make_subject("العربية", TEACHERS[1], FIGURES, "ممتاز", "تكتب ليلى بوضوح وتشارك في كل درس (3 مرات)."),
        make_subject("Music", TEACHERS[2]),
    ),
    attendance=AttendanceCounts(60, 3, 2, 4),
    comment="A good term.\nक्षमा और श्रद्धा के साथ।",
    table=CardTable(CardStyle(), ("Autumn",), (1,)),
)
LETTER_MARGIN_PT = (842 - 792) / 2 + 18  # what Letter paper cuts off, and a printer's unprintable edge


async def render(text: CardText, logo: bytes = b"") -> bytes:
    return await render_card(text, 123456789012, TEACHERS[2], 1_797_500_000_000, "UTC", logo=logo)


def pages_of(pdf: bytes) -> list[str]:
    return [" ".join(page.get_textpage().get_text_range().split()) for page in pypdfium2.PdfDocument(pdf)]


@pytest.mark.parametrize(("style", "total"), [(FRANCE, "74/100"), (KENYA, "7/8")])
@async_test
async def test_the_total_is_out_of_the_subjects_that_count(style: CardStyle, total: str) -> None:
    text = card(style, {"Art": ["Incomplete"], "Maths": [80], "Music": [50]}, [2, 4, 1])
    assert f"total: {total}." in pages_of(await render(text))[0]


@async_test
async def test_long_card_keeps_each_subject_on_one_page_and_fits_letter_paper() -> None:
    pdf = await render(CARD)
    pages = pages_of(pdf)
    assert len(pages) > 1
    for n in range(12):
        (page,) = (page for page in pages if f"Subject {n:02}" in page)
        assert f"End {n:02}." in page
    assert all("1234-5678-9012" in page for page in pages)
    assert "Signature of the class teacher" in pages[-1]
    for page in pypdfium2.PdfDocument(pdf):
        image = page.render().to_pil().convert("RGB")
        _left, top, _right, bottom = image.point(lambda value: 255 - value).getbbox()
        assert LETTER_MARGIN_PT < top < bottom < image.height - LETTER_MARGIN_PT


@async_test
async def test_comment_that_is_taller_than_a_page_loses_no_line() -> None:
    lines = [f"L{number}x" for number in range(150)]
    pdf = await render(replace(CARD, subjects=(), comment="\n".join(lines)))
    text = "".join(pages_of(pdf)).replace(" ", "")
    assert [line for line in lines if line not in text] == []


@async_test
async def test_character_without_a_font_is_reported() -> None:
    with pytest.raises(InvalidInputError, match="no font"):
        await render(replace(CARD, comment="\U0010fffd"))


@async_test
async def test_double_sided_cards_never_share_a_sheet() -> None:
    pdf = await render(replace(CARD, subjects=()))
    merged = [merge_reports([io.BytesIO(pdf), io.BytesIO(pdf)], is_duplex=duplex) for duplex in (False, True)]
    assert [len(PdfReader(io.BytesIO(data)).pages) for data in merged] == [2, 4]


async def assert_prints(text: CardText, *parts: str) -> None:
    (page,) = pages_of(await render(text))
    assert [part for part in parts if part not in page] == [], page


@async_test
async def test_kenyan_card_has_levels_their_mean_and_a_position() -> None:
    hers = card(KENYA, {"English": [74.5], "Kiswahili": [61], "Mathematics": [49.4], "Agriculture": ["EE"]})
    text, *_others = in_class(KENYA, hers, hers, card(KENYA, {"English": [99]}))
    # (4 + 3 + 2 + 4) / 4
    await assert_prints(
        text,
        "Mean 3.25 (ME)",
        "total: 13/16.",
        "2 of 3 (tied)",
        "ADM-0412",
        "EE: from 75%, points: 4",
        "Next term begins",
    )


@async_test
async def test_indian_card_has_marks_and_grades_for_both_terms() -> None:
    text = card(INDIA, {"English": [80.5, 90.5], "Hindi": [70.5, 60.5], "Science": [32.5, "Incomplete"]})
    # (81 + 71 + 33) / 3 and (91 + 61) / 2. The unrounded totals would give 61.17 and 75.5.
    await assert_prints(
        text,
        "81 (A2) 91 (A1)",
        "33 (D) Incomplete",
        "Mean 61.67 (B2) 76 (B1)",
        "mean: Science.",
        "head of school",
    )


@async_test
async def test_brazilian_card_has_four_periods_out_of_ten() -> None:
    text = card(BRAZIL, {"Português": [72, 77.5, 81, 66], "Matemática": [58, 62.4, None, 93]})
    await assert_prints(
        text, "7 8 8 6.5", "6 6 – 9.5", "Mean 6.5 7 8 8", "Secretaria da Educação", "frequência de 75%"
    )


@async_test
async def test_french_card_has_coefficients_and_class_means() -> None:
    cards = [
        card(FRANCE, {"Français": [72.3 - 5 * n], "Maths": [55.55 + 5 * n], "EPS": [90 - 10 * n]}, [4, 3, 1])
        for n in range(5)
    ]
    # (4 × 14.5 + 3 × 11.1 + 18) / 8 = 13.6625, and for the class (4 × 12.5 + 3 × 13.1 + 14) / 8 = 12.9125
    await assert_prints(
        in_class(FRANCE, *cards)[0],
        "4 14.5 12.5",
        "3 11.1 13.1",
        "1 18 14",
        "Mean 13.66 12.91",
        "total: 109.3/160.",
    )


@pytest.mark.parametrize(
    ("style", "terms"), [(CardStyle(), 3), (KENYA, 3), (INDIA, 2), (BRAZIL, 4), (FRANCE, 3)]
)
@async_test
async def test_twelve_subjects_and_a_logo_fit_one_page(style: CardStyle, terms: int, tmp_path: Path) -> None:
    Image.new("RGB", (600, 400), "navy").save(tmp_path / "logo.png")
    cards = [
        card(style, {f"Pre-Technical Studies {n}": [61.37 + n + shift] * terms for n in range(12)})
        for shift in range(5)
    ]
    pdf = await render(in_class(style, *cards)[0], await read_logo(tmp_path / "logo.png"))
    (page,) = PdfReader(io.BytesIO(pdf)).pages
    assert len(page.images) == 1


@async_test
async def test_twenty_subjects_and_long_names_lose_nothing_and_repeat_the_heading() -> None:
    titles = [f"{'Environmental' * 3} studies {n:02}" for n in range(20)]
    text = replace(card(FRANCE, dict.fromkeys(titles, (50, 60))), student="Wolfeschlegelsteinhausen" * 4)
    pages = [page.replace(" ", "") for page in pages_of(await render(text))]
    assert ["SubjectCoeff.T1T2" in page for page in pages] == [True, True]
    assert [name for name in (*titles, text.student) if name.replace(" ", "") not in "".join(pages)] == []


@async_test
async def test_a_card_never_prints_the_total_that_the_teacher_replaced() -> None:
    (page,) = pages_of(
        await render(replace(CARD, subjects=(make_subject("Art", "Grace", FIGURES, "Incomplete"),)))
    )
    assert "Incomplete" in page
    assert "%" not in page


@async_test
async def test_twelve_arabic_subjects_fit_one_page() -> None:
    style = replace(INDIA, heading="مدرسة\nالنهر\nعمان\nالأردن", note="النجاح\nمن خمسين")
    text = card(style, {f"الرياضيات {n}": [61] * 4 for n in range(12)})
    subjects = tuple(replace(subject, teacher="ليلى حسن", comment="يعمل بجد.") for subject in text.subjects)
    assert len(pages_of(await render(replace(text, subjects=subjects, comment="جيد\n" * 3)))) == 1


@async_test
async def test_a_short_card_has_larger_type_and_omits_what_does_not_apply() -> None:
    def title_height(pdf: bytes) -> float:
        _left, bottom, _right, top = pypdfium2.PdfDocument(pdf)[0].get_textpage().get_charbox(0)
        return float(top - bottom)

    short = await render(card(CardStyle(), {"Science": [90]}))
    full = await render(card(CardStyle(), {f"Science {n}": [90] for n in range(8)}))
    assert title_height(short) > 1.2 * title_height(full)
    (page,) = pages_of(short)
    assert [word for word in ("brackets", "total") if word in page] == []
