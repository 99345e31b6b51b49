"""The PDF of a report card. It is for parents, and uses no colour or shading."""

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.page_blocks import cell, line, prose, row, typeset
from lms_desktop.client.report_cards.wording import (
    describe_results,
    format_attendance,
    format_code,
    format_grade,
    format_signing,
    format_term_dates,
)
from lms_desktop.i18n import _
from lms_desktop.school.report_cards.cards import CardSubject, CardText

SIZE_STEP = 16_384
"""A card's PDF is padded to a multiple of this many bytes.

Every computer can see a file's size, which could otherwise reveal details such as a line about absences.
"""
_RULE = "border-top: 1px solid black"


async def render_card(
    text: CardText, code: int, signer: str, signed: int, zone: str, *, counts_excused: bool = False
) -> bytes:
    """Return a card as an unsigned PDF. `signed` is in Unix ms, and `counts_excused` is as in `ReportCard`.

    Raises:
        InvalidInputError: This computer has no font for one of its characters.
        FileWriteError: The layout failed.
    """
    blocks = [
        _heading(text, counts_excused=counts_excused),
        *(_subject(subject, counts_excused=counts_excused) for subject in text.subjects if subject.figures),
        _not_issued([subject for subject in text.subjects if not subject.figures]),
        text.comment and _section(_("Form tutor's comment"), _paragraphs(text.comment)),
        _signature(format_signing(signer, signed, zone), code),
    ]
    footer = " · ".join((text.student, text.term, format_code(code)))
    title = " · ".join((_("Report card"), text.student, text.term))
    pages = await typeset(title, [blocks], footer=footer)
    if pages.missing_glyphs:
        raise InvalidInputError(
            _("This computer has no font for these characters: {characters}").format(
                characters=" ".join(pages.missing_glyphs[:20])
            ),
            hint=_("Use another computer, or have them removed from the comment."),
        )
    return _pad(pages.pdf)


def _pad(pdf: bytes) -> bytes:
    """Pad a PDF to a multiple of `SIZE_STEP` with a comment after its trailer, so that no offset changes."""
    end = pdf.rindex(b"startxref")
    spaces = -(len(pdf) + len(b"%\n")) % SIZE_STEP
    return pdf[:end] + b"%" + b" " * spaces + b"\n" + pdf[end:]


def _paragraphs(text: str) -> str:
    return prose(text, "margin-top: 6px")


def _small(text: str) -> str:
    return line(text, "margin-top: 2px; font-size: 8.5pt")


def _section(title: str, body: str, grade: str = "") -> str:
    """Return a block below a rule, with the grade opposite its title."""
    strong = "font-size: 11pt; font-weight: bold"
    style = f"{_RULE}; padding-top: 6px"
    return row(cell(line(title, strong), 68, style), cell(line(grade, strong, at_end=True), 32, style)) + body


def _heading(text: CardText, *, counts_excused: bool) -> str:
    facts = (
        (_("Student"), line(text.student, "font-weight: bold")),
        (_("Class"), line(text.group)),
        (_("Term"), line(text.term)),
        (_("Dates"), line(format_term_dates(text))),
        (_("Attendance"), line(format_attendance(text.attendance, counts_excused=counts_excused))),
    )
    style = "padding-top: 3px"
    rows = "".join(row(cell(line(name), 18, style), cell(value, 82, style)) for name, value in facts if value)
    title = line(_("Report card"), "margin-bottom: 6px; font-size: 19pt; font-weight: bold")
    return line(text.school, "font-size: 12pt") + title + rows


def _subject(subject: CardSubject, *, counts_excused: bool) -> str:
    assert subject.figures is not None
    teacher = _("Teacher: {name}").format(name=subject.teacher)
    results = " · ".join(filter(None, (teacher, describe_results(subject.figures))))
    attendance = format_attendance(subject.figures.attendance, counts_excused=counts_excused)
    body = _small(results) + _small(attendance) + _paragraphs(subject.comment)
    return _section(subject.title, body, format_grade(subject.figures, subject.override))


def _not_issued(subjects: list[CardSubject]) -> str:
    lines = "".join(line(f"{subject.title} ({subject.teacher})", "margin-top: 3px") for subject in subjects)
    return lines and _section(_("Subjects without a grade yet"), lines)


def _signature(signing: str, code: int) -> str:
    room = row(cell("", style="padding-top: 34px"))
    style = f"{_RULE}; padding-top: 2px; padding-bottom: 10px"
    tutor = cell(_small(_("Signature of the form tutor")), 46, style)
    parent = cell(_small(_("Signature of a parent or guardian")), 46, style)
    number = _("Card number {code}. The school can confirm this card from its number.")
    notes = _small(signing) + _small(number.format(code=format_code(code)))
    return room + row(tutor, cell("", 8), parent) + notes
