"""A student's transcript: the grades on her current report card of every term.

It is derived from the signed cards and is not stored. It prints each card's number, by which the school can
confirm that term's grades.
"""

from dataclasses import dataclass

from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.files.page_blocks import cell, line, row, typeset
from lms_desktop.client.link import reads_committed
from lms_desktop.client.report_cards.card_table import term_mean
from lms_desktop.client.report_cards.checking import (
    check_code,
    find_current_seal,
    load_checked_card,
)
from lms_desktop.client.report_cards.class_cards import CardSheet, CardState, load_card_sheet
from lms_desktop.client.report_cards.corrected_cards import has_other_grades
from lms_desktop.client.report_cards.wording import (
    format_class_attendance,
    format_code,
    format_mark,
    format_term_dates,
    subject_grade,
)
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, format_formal_date
from lms_desktop.locales import printout_language
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.people.people import get_person_keys
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.school.report_cards.seals import list_current_seals
from lms_desktop.school.report_cards.term_reports import list_reported_terms

_SMALL = "margin-top: 2px; font-size: 8.5pt"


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
    for term in await load_terms(session):
        newest = reported.get(term.id)
        if newest is None or not newest.tutor_group:
            continue
        seal = await find_current_seal(session.query, student, term.id)
        if seal and seal.position > newest.position and not await has_other_grades(session, seal):
            continue  # This is the usual case, and saves decrypting a whole class.
        try:
            sheet = await load_card_sheet(session, course=newest.tutor_group, term=term)
        except (CannotDecryptError, InvalidInputError):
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
        InvalidInputError: There is no card to print.
        FileWriteError: The layout failed.
    """
    if not transcript.cards:
        text = _("{name} has no signed report card that you can open.")
        raise InvalidInputError(text.format(name=transcript.name))
    pending = [sheet.term.full_name for sheet in await list_sheets_to_sign(session, transcript.student)]
    today = to_local(await session.now_ms(), session.zone).date()
    with printout_language(session.school_locale):
        title = " · ".join((_("Academic transcript"), transcript.name))
        origin = _("Printed by {name} on {date}. The school can confirm each term from its card number.")
        blocks = [
            _heading(session.school, transcript, pending),
            *map(_term_block, transcript.cards),
            _signature(origin.format(name=session.person.name, date=format_formal_date(today))),
        ]
        return (await typeset(title, [blocks], footer=title)).pdf


def _heading(school: str, transcript: StudentTranscript, pending: list[str]) -> str:
    heading = line(school, "font-size: 12pt")
    heading += line(_("Academic transcript"), "font-size: 19pt; font-weight: bold")
    heading += line(transcript.name, "margin-top: 4px; font-size: 12pt; font-weight: bold")
    if transcript.unreadable:
        text = _("This transcript is incomplete. It leaves out: {terms}.")
        heading += line(text.format(terms=", ".join(transcript.unreadable)), "margin-top: 4px")
    if pending:
        text = _("New or corrected grades are waiting to be signed, and are not shown: {terms}.")
        heading += line(text.format(terms=", ".join(pending)), "margin-top: 4px")
    return heading


def _term_block(card: ReportCard) -> str:
    text = card.text
    title = line(f"{text.term} · {text.group}", "font-size: 11pt; font-weight: bold")
    number = _("Card number {code}").format(code=format_code(card.code))
    block = row(cell(title, style="border-top: 1px solid black; padding-top: 6px"))
    block += line(f"{format_term_dates(text)} · {number}", _SMALL)
    for subject in text.subjects:
        grade = line(subject_grade(subject), "font-weight: bold", at_end=True)
        block += row(cell(line(subject.title), 68, "padding-top: 2px"), cell(grade, 32, "padding-top: 2px"))
    if mean := format_mark(term_mean(text)):
        block += line(_("{name}: {value}").format(name=_("Mean"), value=mean), _SMALL)
    return block + line(format_class_attendance(text), _SMALL)


def _signature(origin: str) -> str:
    room = row(cell("", style="padding-top: 34px"))
    signature = cell(line(_("Signature and school stamp"), _SMALL), 46, "border-top: 1px solid black")
    return room + row(signature, cell("", 54)) + line(origin, _SMALL)
