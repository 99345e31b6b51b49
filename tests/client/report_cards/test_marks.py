"""Marks, means and positions, against figures that were calculated by hand."""

from collections import Counter

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradingScheme, ScaleStep
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.report_cards.card_settings import check_style
from lms_desktop.client.report_cards.card_table import (
    apply_corrections,
    is_up_to_date,
    keep_class_means,
)
from lms_desktop.client.report_cards.class_files import encode_marks
from lms_desktop.client.report_cards.marks import convert_grade, parse_override
from lms_desktop.client.report_cards.results import term_mean, year_total
from lms_desktop.client.report_cards.wording import format_mark, format_position, subject_grade
from lms_desktop.school.report_cards.card_style import CardStyle
from lms_desktop.school.report_cards.cards import CardText
from lms_desktop.school.report_cards.term_reports import (
    ReportedTotal,
    TermFigures,
    TermReport,
    YearBasis,
    YearMethod,
    YearTerm,
)
from tests.client.report_cards.sample_cards import BRAZIL, FRANCE, INDIA, KENYA, Grade, card, in_class

RANKED = replace(FRANCE, shows_position=True)


def maths_class(*grades: Grade, style: CardStyle = RANKED) -> list[CardText]:
    return in_class(style, *(card(style, {"Maths": [grade]}) for grade in grades))


def class_mean(text: CardText) -> str:
    marks = text.subjects[0].marks
    return format_mark(marks.class_mean)


def positions(cards: list[CardText]) -> list[str]:
    return [format_position(text.table.position) for text in cards]


@pytest.mark.parametrize(
    ("style", "grade", "printed"),
    [
        (FRANCE, "14,5", "14.5/20"),
        (FRANCE, "١٤", "14/20"),
        (FRANCE, "7/10", "14/20"),
        (FRANCE, "70 %", "14/20"),
        (FRANCE, "0", "0/20"),
        (FRANCE, "2+", "2+"),
        (INDIA, "85% (B2)", "85% (A2)"),
        (INDIA, "E", "E"),
        (INDIA, 90.49, "90% (A2)"),
        (INDIA, 90.5, "91% (A1)"),
        (KENYA, "me", "ME"),
        (KENYA, "80", "EE"),
        (BRAZIL, 62.5, "6.5/10"),
    ],
)
def test_a_grade_is_printed_on_the_schools_scale(style: CardStyle, grade: Grade, printed: str) -> None:
    assert subject_grade(card(style, {"Maths": [grade]}).subjects[0]) == printed


@pytest.mark.parametrize("typed", ["85", "-1", "11/10", "14.555"])
def test_a_number_outside_the_scale_is_refused(typed: str) -> None:
    with pytest.raises(InvalidInputError):
        parse_override(typed, FRANCE, GradingScheme())


def test_words_and_missing_grades_are_not_zeros_but_a_zero_is() -> None:
    text = card(FRANCE, {"Art": ["Incomplete"], "Latin": [None], "Maths": [80], "Music": [0]})
    assert format_mark(term_mean(text)) == "8/20"
    assert (
        encode_marks([text]).decode().splitlines()[1]
        == '"ADM-0412","Halima Abdi","Incomplete","","16","0","8","20",""'
    )


def test_the_table_of_marks_is_alphabetical_and_states_coefficients() -> None:
    text = card(FRANCE, {"Maths": [80], "Éducation civique": [50], "anglais": [60]}, [4, 1, 2])
    assert '"anglais (×2)","Éducation civique","Maths (×4)"' in encode_marks([text]).decode()


def test_equal_printed_means_share_a_position() -> None:
    cards = maths_class(90, 70.1, 69.9, 50, "Incomplete")
    assert positions(cards) == ["1 of 4", "2 of 4 (tied)", "2 of 4 (tied)", "4 of 4", ""]
    assert positions(maths_class(90, None)) == ["", ""]


def test_coefficients_class_means_and_positions_are_off_by_default() -> None:
    cards = maths_class(90, 80, 70, 60, 50, style=CardStyle())
    assert (class_mean(cards[0]), positions(cards)[0]) == ("", "")
    assert term_mean(card(CardStyle(), {"Art": [50], "Maths": [100]}, [1, 4])).value == 7500


@pytest.mark.parametrize(
    ("grades", "mean"),
    [
        ((90, 80, 70, 60, 55, "Incomplete"), "14.2/20"),
        ((90, 80), ""),
        ((90, 80, 70, 60, "Incomplete"), ""),
        ((40, 100, 100, 100, 100, 100), ""),
        ((90, 80, 70, 60, 55, None), ""),
    ],
)
def test_a_class_mean_never_reveals_a_classmates_mark(grades: tuple[Grade, ...], mean: str) -> None:
    assert class_mean(maths_class(*grades)[0]) == mean


def test_a_classmates_new_grade_outdates_an_open_terms_card_but_is_not_shown_by_a_correction() -> None:
    signed = maths_class(90, 80, 70, 60, 50)[0]
    current = maths_class(90, 80, 70, 60, 100)[0]
    assert not is_up_to_date(signed, current)
    assert class_mean(apply_corrections(signed, current)) == "14/20"


@pytest.mark.parametrize(
    "style", [replace(KENYA, levels=()), replace(FRANCE, levels=INDIA.levels), CardStyle("x\n" * 5)]
)
def test_unusable_settings_are_refused(style: CardStyle) -> None:
    with pytest.raises(InvalidInputError):
        check_style(style)


def test_a_typed_mark_counts_even_if_the_courses_scale_has_a_grade_of_that_name() -> None:
    typed_total = parse_override("7", BRAZIL, GradingScheme(scale=(ScaleStep("7", 6500),)))
    assert convert_grade(BRAZIL, ReportedTotal(), "7", typed_total).value == 700


def test_a_correction_never_keeps_a_class_mean_from_another_scale() -> None:
    signed = maths_class(90, 80, 70, 60, 50)[0]
    current = maths_class(95, 80, 70, 60, 50, style=replace(KENYA, shows_class_means=True))[0]
    assert class_mean(apply_corrections(signed, current)) == ""


def test_a_position_never_reveals_the_only_classmates_mean() -> None:
    assert positions(maths_class(70, 70, "Incomplete")) == ["", "", ""]


@pytest.mark.parametrize(("new_grades", "mean"), [(1, "14/20"), (2, "14/20"), (3, "12/20")])
def test_comparing_two_released_cards_does_not_reveal_a_late_mark(new_grades: int, mean: str) -> None:
    released = maths_class(90, 80, 70, 60, 50, "Incomplete")[0]
    current = maths_class(90, 80, 70, 60, 50, 10)[0]
    assert class_mean(keep_class_means(released, current, Counter({0: new_grades}))) == mean


@pytest.mark.parametrize(("label", "printed"), [("B", "89.6% (B)"), ("", "90%")])
def test_rounding_never_contradicts_a_courses_own_grade(label: str, printed: str) -> None:
    assert format_mark(convert_grade(CardStyle(rounding=100), ReportedTotal(8960, label), "")) == printed


@pytest.mark.parametrize(
    ("art", "coefficient", "mean", "position"),
    [
        (("ABS", 50, 50, 50), 1, "91% (A1)", ""),
        (("E", 50, 50, 50), 1, "", ""),
        (("E", 50, 50, 50), 0, "91% (A1)", "1 of 4"),
        (("E", "A1", "A1", "B1"), 1, "91% (A1)", "1 of 4"),
    ],
)
def test_a_word_makes_a_mean_incomplete_only_where_classmates_numbers_count(
    art: tuple[Grade, ...], coefficient: int, mean: str, position: str
) -> None:
    style = replace(INDIA, shows_position=True, uses_coefficients=True)
    cards = in_class(
        style,
        *(card(style, {"Art": [grade], "Maths": [91 - n]}, [coefficient, 1]) for n, grade in enumerate(art)),
    )
    assert (format_mark(term_mean(cards[0])), positions(cards)[0]) == (mean, position)


@pytest.mark.parametrize(
    ("before", "after", "position"), [(80, 95, "2 of 3"), (80, "ABS", ""), (None, 95, "1 of 3")]
)
def test_a_resit_never_claims_a_classmates_place(before: Grade, after: Grade, position: str) -> None:
    corrected = apply_corrections(maths_class(before, 90, 70)[0], maths_class(after, 90, 70)[0])
    assert positions([corrected]) == [position]


@pytest.mark.parametrize(
    ("method", "total"),
    [
        (YearMethod.TERMS, ReportedTotal(5500, "Pass")),
        (YearMethod.FIXED, ReportedTotal(4500)),
        (YearMethod.WORK, ReportedTotal()),
    ],
)
def test_the_year_follows_an_earlier_grade_by_the_courses_method(
    method: YearMethod, total: ReportedTotal
) -> None:
    basis = YearBasis(method, 7500, (YearTerm(1, 2500, 3000),), (ScaleStep("Pass", 5000),))
    report = TermReport(1, TermFigures(ReportedTotal(5000), ReportedTotal(4500)), "", "", year_basis=basis)
    resit = TermReport(1, TermFigures(ReportedTotal(3000)), "70%", "", ReportedTotal(7000))
    assert year_total(report, {}) == ReportedTotal(4500)
    assert year_total(report, {1: resit}) == total
