"""Builds a class's cards from percentages and settings, without a node."""

from collections.abc import Mapping, Sequence
from datetime import date

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.client.gradebook.settings import parse_scale
from lms_desktop.client.report_cards.card_table import add_class_figures, build_marks
from lms_desktop.client.report_cards.marks import parse_override
from lms_desktop.school.report_cards.card_style import CardScale, CardStyle
from lms_desktop.school.report_cards.cards import CardSubject, CardTable, CardText
from lms_desktop.school.report_cards.term_reports import (
    AttendanceCounts,
    ReportedTotal,
    TermFigures,
    TermReport,
)

COMMENT = "Works steadily and asks good questions. Should check her answers before submitting."
Grade = float | str | None
"""A percentage, typed text, or None for a grade that was not issued."""

KENYA = CardStyle(
    heading="Mto Junior School\nP.O. Box 12, Nyeri",
    scale=CardScale.LEVELS,
    rounding=100,
    levels=parse_scale("EE 75\nME 50\nAE 25\nBE 0"),
    shows_position=True,
)
INDIA = CardStyle(
    heading="Nadi Public School\nAffiliated to CBSE",
    scale=CardScale.PERCENT,
    rounding=100,
    levels=parse_scale("A1 91\nA2 81\nB1 71\nB2 61\nC1 51\nC2 41\nD 33\nE 0"),
)
BRAZIL = CardStyle(
    heading="Escola Estadual do Rio\nSecretaria da Educação",
    note="Aprovação: média 6,0 e frequência de 75%.",
    scale=CardScale.TEN,
    rounding=50,
)
FRANCE = CardStyle(
    heading="Collège de la Rivière",
    scale=CardScale.TWENTY,
    rounding=10,
    uses_coefficients=True,
    shows_class_means=True,
)


def _report(style: CardStyle, grade: Grade, coefficient: int) -> TermReport | None:
    if grade is None:
        return None
    override = grade if isinstance(grade, str) else ""
    total = ReportedTotal(3725 if isinstance(grade, str) else round(100 * grade))
    typed_total = parse_override(override, style, GradingScheme()) if override else None
    figures = TermFigures(total, attendance=AttendanceCounts(20, 1, 1))
    return TermReport(1, figures, override, COMMENT, typed_total, 100 * coefficient)


def card(
    style: CardStyle, grades: Mapping[str, Sequence[Grade]], coefficients: Sequence[int] = ()
) -> CardText:
    """Return the card of a student with these grades, by subject and then by term."""
    subjects = []
    for number, (title, own) in enumerate(grades.items()):
        reports = [_report(style, grade, coefficients[number] if coefficients else 1) for grade in own]
        marks = build_marks(style, number, dict(enumerate(reports, 1)), shows_year=False)
        figures = reports[-1].figures if reports[-1] else None
        subjects.append(CardSubject(title, "Grace Wambui", figures, "", COMMENT, marks))
    terms = tuple(f"T{number + 1}" for number in range(len(reports)))
    first = date(2027, 1, 4).toordinal()
    return CardText(
        school="Mto School",
        student="Halima Abdi",
        group="7A",
        term=f"{terms[-1]} (2027)",
        first=first,
        last=first + 87,
        subjects=tuple(subjects),
        attendance=AttendanceCounts(60, 1, 2),
        comment=COMMENT,
        table=CardTable(style, terms, tuple(range(1, len(terms) + 1)), "ADM-0412", first + 112),
    )


def in_class(style: CardStyle, *cards: CardText) -> list[CardText]:
    """Return the cards with their class means and positions."""
    return list(add_class_figures(style, dict(enumerate(cards))).values())
