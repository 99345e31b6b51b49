"""A student's transcript: a table of results for each year, from her current report cards.

It is derived from the signed cards and is not stored. It prints each card's number, by which the school can
confirm that term's grades.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from lms_desktop.client.connection.link import reads_committed
from lms_desktop.client.courses.sync_guard import require_reports_synced
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.files.page_blocks import cell, line, row, typeset
from lms_desktop.client.report_cards.checking import (
    check_code,
    find_current_seal,
    load_checked_card,
)
from lms_desktop.client.report_cards.class_cards import CardSheet, CardState, load_card_sheet
from lms_desktop.client.report_cards.corrected_cards import has_other_grades
from lms_desktop.client.report_cards.results import ResultTable, year_results
from lms_desktop.client.report_cards.signing import load_card_schemes
from lms_desktop.client.report_cards.wording import (
    describe_course_scales,
    describe_omissions,
    describe_results,
    describe_scale,
    format_class_attendance,
    format_coefficients,
    format_mark,
    format_position,
    format_term_dates,
)
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, format_formal_date, pgettext
from lms_desktop.locales import printout_language
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.people.people import get_person_keys
from lms_desktop.school.report_cards.cards import CardMark, ReportCard, list_withdrawn_corrections
from lms_desktop.school.report_cards.seals import format_code, list_current_seals
from lms_desktop.school.report_cards.term_reports import list_reported_terms

_SMALL = "margin-top: 2px; font-size: 8.5pt"
_RULE = "border-top: 1px solid black"
_COLUMN_WIDTH = 14
_MAX_MARKS_WIDTH = 76
"""In per cent of the page's width. The rest is for the subjects' titles."""


@dataclass(frozen=True, slots=True)
class StudentTranscript:
    """A student's cards, oldest term first. `unreadable` names the terms whose cards the user cannot open."""

    student: int
    name: str
    cards: list[ReportCard]
    unreadable: list[str]


@reads_committed
async def load_transcript(session: Session, student: int) -> StudentTranscript:
    """Load the transcript of a current or former student. It includes unreleased cards."""
    (person,) = await session.query(get_person_keys, student)
    cards = []
    unreadable = []
    for seal in await session.query(list_current_seals, student):
        check = await check_code(session.query, seal.code)
        if card := await load_checked_card(session, check):
            cards.append(card)
        else:
            unreadable.append(check.term_name)
    return StudentTranscript(
        student, person.name, sorted(cards, key=lambda card: card.text.first), unreadable
    )


async def list_sheets_to_sign(session: Session, student: int) -> list[CardSheet]:
    """Return the class's sheet for each term in which a student has grades that are on no signed card.

    Her transcript lacks those grades, such as a resit, until the card is signed. Classes that the user
    cannot open are left out.
    """
    reported = {row.term: row for row in await session.query(list_reported_terms, student)}
    sheets = []
    newest_in_year: dict[str, int] = {}
    for term in await load_terms(session):
        newest = reported.get(term.id)
        if newest is None or not newest.tutor_group:
            continue
        newest_in_year[term.year] = max(newest.position, newest_in_year.get(term.year, 0))
        seal = await find_current_seal(session.query, student, term.id)
        if (
            seal
            and seal.position > newest_in_year[term.year]
            and not await has_other_grades(session, seal)
            and not await session.query(list_withdrawn_corrections, (seal.item,))
        ):
            continue  # This is the usual case, and saves decrypting a whole class.
        try:
            sheet = await load_card_sheet(session, course=newest.tutor_group, term=term)
        except CannotDecryptError, InvalidInputError:
            continue
        states = {sheet.state(line) for line in sheet.lines if line.student == student}
        if states & {CardState.UNSIGNED, CardState.OUT_OF_DATE}:
            sheets.append(sheet)
    return sheets


@reads_committed
async def render_transcript(session: Session, transcript: StudentTranscript) -> bytes:
    """Return a transcript as a PDF in the school's language.

    It names the terms that it has to leave out, and those with grades that are on no signed card.

    Raises:
        InvalidInputError: There is no card to print, or a change to an issued grade is waiting to sync.
        FileWriteError: The layout failed.
    """
    if not transcript.cards:
        text = _("{name} has no signed report card that you can open.")
        raise InvalidInputError(text.format(name=transcript.name))
    await require_reports_synced(session, [transcript.student])
    pending = [sheet.term.full_name for sheet in await list_sheets_to_sign(session, transcript.student)]
    today = to_local(await session.now_ms(), session.zone).date()
    with printout_language(session.school_locale):
        title = " · ".join((_("Academic transcript"), transcript.name))
        origin = _("Printed by {name} on {date}. The school can confirm each term from its card number.")
        blocks = [
            _heading(session.school, transcript, pending),
            *[await _year_block(session, cards) for cards in group_by_year(transcript.cards)],
            _signature(origin.format(name=session.person.name, date=format_formal_date(today))),
        ]
        return (await typeset(title, [blocks], footer=title)).pdf


def _heading(school: str, transcript: StudentTranscript, pending: list[str]) -> str:
    heading = line(school, "font-size: 12pt")
    heading += line(_("Academic transcript"), "font-size: 19pt; font-weight: bold")
    heading += line(transcript.name, "margin-top: 4px; font-size: 12pt; font-weight: bold")
    numbers = [card.text.table.student_number for card in transcript.cards if card.text.table.student_number]
    if numbers:
        heading += line(_("{name}: {value}").format(name=_("Student number"), value=numbers[-1]))
    if transcript.unreadable:
        text = _("This transcript is incomplete. It leaves out: {terms}.")
        heading += line(text.format(terms=", ".join(transcript.unreadable)), "margin-top: 4px")
    if pending:
        text = _("New or corrected grades are waiting to be signed, and are not shown: {terms}.")
        heading += line(text.format(terms=", ".join(pending)), "margin-top: 4px")
    return heading


def group_by_year(cards: Sequence[ReportCard]) -> list[list[ReportCard]]:
    """Split cards that are in date order into school years. A year may have been renamed between two."""
    years: list[list[ReportCard]] = []
    previous = None
    for card in cards:
        table = card.text.table
        if previous and (previous.year == table.year or previous.term_ids[-1] in table.term_ids):
            years[-1].append(card)
        else:
            years.append([card])
        previous = table
    return years


async def _year_block(session: Session, cards: Sequence[ReportCard]) -> str:
    texts = [card.text for card in cards]
    results = year_results(texts)
    classes = ", ".join(dict.fromkeys(text.group for text in texts))
    title = line(f"{texts[-1].table.year} · {classes}", "font-size: 11pt; font-weight: bold")
    key = describe_results(results)
    for text in texts:
        key.append(describe_scale(text.table.style, results))
        key += describe_course_scales(text, await load_card_schemes(session, text))
    block = row(cell(title, style="padding-top: 10px; padding-bottom: 4px"))
    block += _results_table(
        results, has_coefficients=any(text.table.style.uses_coefficients for text in texts)
    )
    block += line(" ".join(dict.fromkeys(key)), _SMALL)
    return block + "".join(map(_term_line, cards))


def _results_table(results: ResultTable, *, has_coefficients: bool) -> str:
    columns = results.columns
    width = min(_COLUMN_WIDTH, _MAX_MARKS_WIDTH // (len(columns) + has_coefficients))

    def table_row(title: str, coefficient: str, marks: Sequence[str], font: str) -> str:
        texts = [coefficient, *marks] if has_coefficients else marks
        style = f"{_RULE}; padding: 2px"
        cells = [cell(line(text, font), width, style) for text in texts]
        return row(cell(line(title, font), 100 - width * len(cells), style), *cells)

    strong = f"{_SMALL}; font-weight: bold"
    headings = [column.heading for column in columns]
    table = table_row(pgettext("report card", "Subject"), _("Coeff."), headings, strong)
    for course_id, title in results.subjects.items():
        marks = [format_mark(column.marks.get(course_id, CardMark())) or "–" for column in columns]
        table += table_row(title, format_coefficients(results, course_id), marks, _SMALL)
    return table + table_row(_("Mean"), "", [format_mark(column.mean) or "–" for column in columns], strong)


def _term_line(card: ReportCard) -> str:
    text = card.text
    position = format_position(text.table.position)
    facts = (
        text.term,
        format_term_dates(text),
        _("Card number {code}").format(code=format_code(card.code)),
        position and _("{name}: {value}").format(name=_("Class position"), value=position),
        format_class_attendance(text),
        describe_omissions(text),
    )
    return line(" · ".join(filter(None, facts)), _SMALL)


def _signature(origin: str) -> str:
    room = row(cell("", style="padding-top: 34px"))
    signature = cell(line(_("Signature and school stamp"), _SMALL), 46, "border-top: 1px solid black")
    return room + row(signature, cell("", 54)) + line(origin, _SMALL)
