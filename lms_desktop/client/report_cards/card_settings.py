"""Checks and saves the school's settings for report cards, and makes a sample card from them."""

import asyncio
from pathlib import Path
from typing import Final

from lms_desktop.client.batch import commit, require_online
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.report_cards.card_table import add_class_figures, build_marks
from lms_desktop.client.report_cards.checking import read_card_file
from lms_desktop.client.report_cards.pdf import render_card
from lms_desktop.client.session import Session
from lms_desktop.documents.preview.embeds import make_logo_file
from lms_desktop.i18n import _
from lms_desktop.locales import printout_language
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.report_cards.card_style import (
    MAX_LOGO_BYTES,
    MAX_STYLE_TEXT_LENGTH,
    CardScale,
    CardStyle,
    CardStyleSet,
)
from lms_desktop.school.report_cards.cards import CardSubject, CardTable, CardText
from lms_desktop.school.report_cards.term_reports import (
    AttendanceCounts,
    ReportedTotal,
    TermFigures,
    TermReport,
)
from lms_desktop.system.limited_process import ResourceLimitError

MAX_HEADING_LINES: Final = 4
_SAMPLE_PERCENTAGES: Final = (9133, 7250, 6667, 5480, 3825)
_SAMPLE_CODE: Final = 1111_1111_1111


def check_style(style: CardStyle) -> None:
    """Raise `InvalidInputError` unless a style fits on a card, and gives every total a mark."""
    if (
        max(len(style.heading), len(style.note)) > MAX_STYLE_TEXT_LENGTH
        or style.heading.count("\n") >= MAX_HEADING_LINES
    ):
        text = _("The heading can have {lines} lines. It and the note can each have {limit} characters.")
        raise InvalidInputError(
            text.format(lines=MAX_HEADING_LINES, limit=MAX_STYLE_TEXT_LENGTH), hint=_("Shorten it.")
        )
    if style.scale is CardScale.LEVELS and all(level.minimum for level in style.levels):
        raise InvalidInputError(_("Enter the levels. The lowest must start at 0."))
    for level in style.levels:
        if level.minimum > 100 * style.scale.out_of:
            raise InvalidInputError(
                _("No mark can reach the level “{level}”.").format(level=level.label),
                hint=_("Enter a number from 0 to {points}.").format(points=style.scale.out_of),
            )


async def save_card_style(session: Session, style: CardStyle, logo: bytes = b"") -> None:
    """Save the settings for the cards that are signed from now on, except in closed terms.

    Raises:
        InvalidInputError: `check_style` refuses them, or there is no quorum.
        CommandRejectedError: The user is not an administrator.
    """
    check_style(style)
    await require_online(session)
    await commit(session, await session.send(CardStyleSet(style, logo), label=_("Report cards")))


async def read_logo(path: Path) -> bytes:
    """Convert an image file to a logo for `save_card_style`. Raises `InvalidInputError` if it is no image."""
    try:
        logo = await make_logo_file(await asyncio.to_thread(read_card_file, path), MAX_LOGO_BYTES)
    except ResourceLimitError:
        logo = None
    if logo is None:
        raise InvalidInputError(
            _("This image cannot be used as a logo."),
            location=path.name,
            hint=_("Choose a PNG or JPEG file."),
        )
    return logo


async def render_sample(session: Session, style: CardStyle, logo: bytes) -> bytes:
    """Return the unsigned PDF of an invented student's card. Raises like `check_style` and `render_card`."""
    check_style(style)
    now = await session.now_ms()
    today = to_local(now, session.zone).date().toordinal()
    with printout_language(session.school_locale):
        texts = {student: _sample_text(session.school, style, today, student) for student in range(6)}
        text = add_class_figures(style, texts)[1]
        return await render_card(text, _SAMPLE_CODE, text.student, now, session.zone, logo=logo)


def _sample_text(school: str, style: CardStyle, today: int, student: int) -> CardText:
    sample = _("Sample")
    term = _("Term {number}").format(number=1)
    attendance = AttendanceCounts(present=19, absent=1)
    subjects = []
    for number, percent in enumerate(_SAMPLE_PERCENTAGES, 1):
        figures = TermFigures(ReportedTotal(percent - 600 * student), attendance=attendance)
        marks = build_marks(style, number, {1: TermReport(0, figures, "", "")}, shows_year=False)
        subjects.append(CardSubject(f"{sample} {number}", sample, figures, "", sample, marks))
    table = CardTable(style, (term,), (1,), sample if style.prints_roster_ids else "", today + 14)
    return CardText(
        school, sample, sample, term, today - 90, today, tuple(subjects), attendance, sample, table
    )
