"""The PDF of a report card. It is for parents, and uses no colour or shading."""

from html import escape

from lms_desktop.client.errors import FileWriteError, InvalidInputError
from lms_desktop.client.report_cards.wording import (
    describe_results,
    format_attendance,
    format_code,
    format_grade,
    format_signing,
    format_term_dates,
)
from lms_desktop.documents.preview.embeds import render_block_pages
from lms_desktop.documents.preview.messages import BlockPagesRequest
from lms_desktop.i18n import _
from lms_desktop.school.report_cards.cards import CardSubject, CardText
from lms_desktop.system.limited_process import ResourceLimitError

SIZE_STEP = 16_384
"""Every computer sees a file's size, in which a line about absences would show. PDFs are padded to this."""
_TABLE = '<table width="100%" cellspacing="0" cellpadding="0">'
_LEFT = 'dir="ltr" align="left"'


async def render_card(text: CardText, code: int, signer: str, signed: int, zone: str) -> bytes:
    """Return a card as an unsigned PDF. `signed` is in Unix ms.

    Raises:
        InvalidInputError: This computer has no font for one of its characters.
        FileWriteError: The layout failed.
    """
    blocks = [
        _heading(text),
        *(_subject(subject) for subject in text.subjects if subject.figures),
        _not_issued([subject for subject in text.subjects if not subject.figures]),
        text.comment and _section(_("Form tutor's comment"), _paragraphs(text.comment)),
        _signature(format_signing(_isolate(signer), signed, zone), code),
    ]
    footer = " · ".join(map(_isolate, (text.student, text.term, format_code(code))))
    title = " · ".join((_("Report card"), text.student, text.term))
    request = BlockPagesRequest(title, f"\N{LEFT-TO-RIGHT MARK}{footer}", list(filter(None, blocks)))
    try:
        pages = await render_block_pages(request)
    except ResourceLimitError as error:
        raise FileWriteError(_("The PDF could not be made."), hint=_("Try again.")) from error
    if pages.missing_glyphs:
        raise InvalidInputError(
            _("This computer has no font for these characters: {characters}").format(
                characters=" ".join(pages.missing_glyphs[:20])
            ),
            hint=_("Use another computer, or have them removed from the comment."),
        )
    return _pad(pages.pdf)


def _pad(pdf: bytes) -> bytes:
    """Insert a comment after the trailer, where it moves no object."""
    end = pdf.rindex(b"startxref")
    spaces = -(len(pdf) + len(b"%\n")) % SIZE_STEP
    return pdf[:end] + b"%" + b" " * spaces + b"\n" + pdf[end:]


def _isolate(text: str) -> str:
    """Keep a right-to-left name from reordering the words around it (Unicode Standard Annex 9)."""
    return f"\N{FIRST STRONG ISOLATE}{text}\N{POP DIRECTIONAL ISOLATE}"


def _inline(text: str) -> str:
    return escape(_isolate(text))


def _paragraphs(text: str) -> str:
    """Each paragraph takes the direction of its first letter."""
    lines = filter(None, map(str.strip, text.split("\n")))
    return "".join(f'<p style="margin: 6px 0 0 0">{escape(line)}</p>' for line in lines)


def _small(text: str) -> str:
    return f'<p {_LEFT} style="margin: 2px 0 0 0; font-size: 8.5pt">{text}</p>' if text else ""


def _section(title: str, body: str, grade: str = "") -> str:
    """Return a block below a rule, with the grade on the right of its title."""
    cell = "border-top: 1px solid black; padding-top: 6px; font-size: 11pt; font-weight: bold"
    return (
        f'{_TABLE}<tr><td {_LEFT} width="68%" style="{cell}">{_inline(title)}</td>'
        f'<td dir="ltr" align="right" style="{cell}">{_inline(grade)}</td></tr>'
        f'<tr><td colspan="2">{body}</td></tr></table>'
    )


def _heading(text: CardText) -> str:
    title = escape(_("Report card"))
    attendance = format_attendance(text.attendance)
    facts = (
        (_("Student"), f"<b>{_inline(text.student)}</b>"),
        (_("Class"), _inline(text.group)),
        (_("Term"), _inline(text.term)),
        (_("Dates"), _inline(format_term_dates(text))),
        (_("Attendance"), attendance and _inline(attendance)),
    )
    rows = "".join(
        f'<tr><td width="18%" style="padding-top: 3px">{_inline(name)}</td>'
        f'<td {_LEFT} style="padding-top: 3px">{value}</td></tr>'
        for name, value in facts
        if value
    )
    return (
        f'<p {_LEFT} style="margin: 0; font-size: 12pt">{_inline(text.school)}</p>'
        f'<p style="margin: 0 0 6px 0; font-size: 19pt; font-weight: bold">{title}</p>'
        f"{_TABLE}{rows}</table>"
    )


def _subject(subject: CardSubject) -> str:
    assert subject.figures is not None
    teacher = escape(_("Teacher: {name}").format(name=_isolate(subject.teacher)))
    results = " · ".join(filter(None, (teacher, escape(describe_results(subject.figures)))))
    attendance = escape(format_attendance(subject.figures.attendance))
    body = _small(results) + _small(attendance) + _paragraphs(subject.comment)
    return _section(subject.title, body, format_grade(subject.figures, subject.override))


def _not_issued(subjects: list[CardSubject]) -> str:
    lines = "".join(
        f'<p {_LEFT} style="margin: 3px 0 0 0">{_inline(subject.title)} ({_inline(subject.teacher)})</p>'
        for subject in subjects
    )
    return lines and _section(_("Subjects without a grade yet"), lines)


def _signature(signing: str, code: int) -> str:
    line = 'width="46%" style="border-top: 1px solid black; padding-top: 2px; font-size: 8.5pt"'
    tutor = escape(_("Signature of the form tutor"))
    parent = escape(_("Signature of a parent or guardian"))
    number = _("Card number {code}. The school can confirm this card from its number.")
    return (
        f'{_TABLE}<tr><td colspan="3" style="padding-top: 34px"></td></tr>'
        f"<tr><td {line}>{tutor}</td><td></td>"
        f"<td {line}>{parent}</td></tr>"
        f'<tr><td colspan="3" style="padding-top: 10px">{_small(escape(signing))}'
        f"{_small(escape(number.format(code=format_code(code))))}</td></tr></table>"
    )
