"""The PDF of a report card: a table with a row per subject. It is for parents, and uses no shading.

Each row is a block of its own, so a long card breaks between subjects and repeats the table's heading.
"""

import base64
from collections.abc import Sequence
from datetime import date
from typing import Final, NamedTuple

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.page_blocks import cell, enlarge, line, prose, row, typeset
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.report_cards.card_table import table_rows
from lms_desktop.client.report_cards.results import ResultColumn, card_results, summary_column
from lms_desktop.client.report_cards.wording import (
    describe_missing,
    describe_omissions,
    describe_results,
    describe_scale,
    format_class_attendance,
    format_coefficients,
    format_mark,
    format_position,
    format_signing,
    format_term_dates,
    subject_grade,
)
from lms_desktop.i18n import _, format_formal_date, is_right_to_left, override_language, pgettext
from lms_desktop.school.report_cards.card_style import CardScale
from lms_desktop.school.report_cards.cards import CardMark, CardSubject, CardTable, CardText
from lms_desktop.school.report_cards.seals import format_code
from lms_desktop.text.bidi import is_paragraph_rtl

SIZE_STEP = 16_384
"""A card's PDF is padded to a multiple of this many bytes.

Every computer can see a file's size, which could otherwise reveal details such as a line about absences.
"""
LOGO_SIDE_PX: Final = 64
# Widths are in per cent of the page's.
SUBJECT_WIDTH: Final = 22
MIN_COMMENT_WIDTH: Final = 34
CHARACTER_WIDTH: Final = 1.1
MAX_SIDE_COMMENT_LENGTH: Final = 200
"""A longer comment goes below its subject's marks, across the whole page."""
SHORT_CARD_ZOOM: Final = 1.35
"""How much larger the type is on a card that is within the following limits."""
SHORT_CARD_SUBJECTS: Final = 4
SHORT_CARD_COMMENT_LINES: Final = 16
_COMMENT_LINE_LENGTH: Final = 80
_RULE: Final = "border-top: 1px solid black"
_TEXT: Final = "font-size: 8pt"
_STRONG: Final = f"{_TEXT}; font-weight: bold"
_SMALL: Final = "font-size: 7pt"


class _MarkColumn(NamedTuple):
    """A column between the subjects and the comments, with one of `cells` for each subject."""

    heading: str
    cells: Sequence[str]
    mean: str = ""
    style: str = _TEXT

    @property
    def width(self) -> float:
        """Enough for the longest word of the heading or mean, and for a mark with a short level."""
        word = max(map(len, f"{self.heading} {self.mean}".split()), default=0)
        return 1.5 + CHARACTER_WIDTH * min(max(word, 5, *map(len, self.cells)), 11)


async def render_card(
    text: CardText,
    code: int,
    signer: str,
    signed: int,
    zone: str,
    *,
    logo: bytes = b"",
    course_scales: Sequence[str] = (),
) -> bytes:
    """Return a card as an unsigned PDF, in the language of the enclosing `printout_language`.

    `signed` is in Unix ms, and `logo` is as in `CardStyleSet`.
    `course_scales` is the result of `describe_course_scales`.

    Raises:
        InvalidInputError: This computer has no font for one of its characters.
        FileWriteError: The layout failed.
    """
    table = text.table
    columns = _columns(text, table)
    zoom = _choose_zoom(text, columns)
    heading, *rows = _table_blocks(text, columns, zoom)
    blocks = [
        _heading(text, table, logo) + _facts(text, table),
        heading + rows[0],
        *rows[1:],
        _key(text, table, course_scales),
        text.comment and line(_("Class teacher's comment"), _STRONG) + prose(text.comment, _TEXT),
        _signatures(format_signing(signer, signed, zone), code),
    ]
    footer = " · ".join((format_code(code), text.student, text.term))
    title = " · ".join((_("Report card"), text.student, text.term))
    blocks = [enlarge(block, zoom) for block in blocks]
    headings = {enlarge(block, zoom): enlarge(heading, zoom) for block in rows[1:]}
    pages = await typeset(title, [blocks], footer=footer, table_headings=headings)
    if pages.missing_glyphs:
        with override_language(None):
            raise InvalidInputError(
                _("This computer has no font for these characters: {characters}").format(
                    characters=" ".join(pages.missing_glyphs[:20])
                ),
                hint=_("Use another computer, or have them removed from the comment."),
            )
    return _pad(pages.pdf)


def _choose_zoom(text: CardText, columns: Sequence[_MarkColumn]) -> float:
    comments = "\n".join([text.comment, *(subject.comment for subject in text.subjects)])
    lines = sum(1 + len(paragraph) // _COMMENT_LINE_LENGTH for paragraph in comments.splitlines())
    is_short = len(text.all_subjects) <= SHORT_CARD_SUBJECTS and lines <= SHORT_CARD_COMMENT_LINES
    is_narrow = SHORT_CARD_ZOOM * sum(column.width for column in columns) <= 100 - SUBJECT_WIDTH
    return SHORT_CARD_ZOOM if is_short and is_narrow else 1


def _pad(pdf: bytes) -> bytes:
    """Pad a PDF to a multiple of `SIZE_STEP` with a comment after its trailer, so that no offset changes."""
    end = pdf.rindex(b"startxref")
    spaces = -(len(pdf) + len(b"%\n")) % SIZE_STEP
    return pdf[:end] + b"%" + b" " * spaces + b"\n" + pdf[end:]


def _heading(text: CardText, table: CardTable, logo: bytes) -> str:
    name, _newline, details = (table.style.heading or text.school).partition("\n")
    school = line(name, "font-size: 12pt; font-weight: bold") + line(details, _TEXT)
    title = line(_("Report card"), "font-size: 14pt; font-weight: bold", at_end=True)
    title += line(text.term, "font-size: 9.5pt", at_end=True)
    style = "padding-bottom: 6px"
    if not logo:
        return row(cell(school, 64, style), cell(title, 36, style))
    source = f"data:image/jpeg;base64,{base64.b64encode(logo).decode()}"
    image = f'<div align="center"><img src="{source}" width="{LOGO_SIDE_PX}" height="{LOGO_SIDE_PX}"></div>'
    return row(cell(image, 12, style), cell(school, 52, style), cell(title, 36, style))


def _facts(text: CardText, table: CardTable) -> str:
    def fact(name: str, value: str, style: str = _TEXT) -> str:
        return value and line(
            _("{name}: {value}").format(name=name, value=value), f"margin-top: 2px; {style}"
        )

    next_term = format_formal_date(date.fromordinal(table.next_term)) if table.next_term else ""
    student = fact(_("Student"), text.student, _STRONG)
    student += fact(_("Student number"), table.student_number)
    student += fact(_("Class"), text.group)
    term = fact(_("Dates"), format_term_dates(text))
    term += fact(_("Next term begins"), next_term)
    term += fact(_("Class position"), format_position(table.position))
    attendance = fact(_("Attendance"), format_class_attendance(text))
    return row(cell(student, 44), cell("", 2), cell(term, 54)) + attendance


def _columns(text: CardText, table: CardTable) -> list[_MarkColumn]:
    """Return this term's column, and those of the others that have any content."""
    style = table.style
    results = card_results(text)
    course_ids = [subject.marks.course for subject in text.all_subjects]
    with_unit = style.scale is CardScale.COURSE

    def column(result: ResultColumn) -> _MarkColumn:
        cells = [format_mark(result.marks.get(key, CardMark()), with_unit=with_unit) for key in course_ids]
        return _MarkColumn(result.heading, cells, format_mark(result.mean, with_unit=with_unit))

    *earlier, current = map(column, results.terms.values())
    grades = [
        grade or subject_grade(subject) for grade, subject in zip(current.cells, text.subjects, strict=False)
    ]
    current = current._replace(cells=grades + [""] * len(table.former_subjects), style=_STRONG)
    coefficients = [format_coefficients(results, course_id) for course_id in course_ids]
    class_means = {subject.marks.course: subject.marks.class_mean for subject in text.subjects}
    columns = [
        _MarkColumn(_("Coeff."), coefficients if style.uses_coefficients else []),
        *earlier,
        current,
        *([column(results.year)] if results.year else []),
        column(summary_column(text, _("Class mean"), class_means)),
        _MarkColumn(_("Present"), [_attended(subject) for subject in text.all_subjects]),
    ]
    return [each for each in columns if each is current or any(each.cells)]


def _attended(subject: CardSubject) -> str:
    if subject.figures is None:
        return ""
    counts = subject.figures.attendance
    return f"{counts.attended}/{counts.expected}" if counts.expected else ""


def _table_blocks(text: CardText, columns: Sequence[_MarkColumn], zoom: float) -> list[str]:
    """Return the heading, a row for each subject, and the row of means.

    Comments have a column if the marks leave room for one. Otherwise each goes below its marks.
    """
    wanted = sum(column.width for column in columns)
    factor = min(zoom, (100 - SUBJECT_WIDTH) / wanted)
    widths = [round(column.width * factor) for column in columns]
    rest = 100 - sum(widths)
    has_comment_column = rest - SUBJECT_WIDTH >= MIN_COMMENT_WIDTH

    def table_row(subject: str, marks: Sequence[str], comment: str, *, is_heading: bool = False) -> str:
        style = f"{_RULE}; padding: 3px 2px {3 if is_heading else 0}px 2px"
        middle = [cell(mark, width, style) for mark, width in zip(marks, widths, strict=True)]
        if has_comment_column:
            return row(
                cell(subject, SUBJECT_WIDTH, style), *middle, cell(comment, rest - SUBJECT_WIDTH, style)
            )
        return row(cell(subject, rest, style), *middle)

    small_strong = f"{_SMALL}; font-weight: bold"
    headings = [line(column.heading, small_strong) for column in columns]
    blocks = [
        table_row(
            line(pgettext("report card", "Subject"), small_strong),
            headings,
            line(_("Comment"), small_strong),
            is_heading=True,
        )
    ]
    for number, (subject, _marks) in enumerate(table_rows(text)):
        title = line(subject.title, _STRONG)
        marks = [line(column.cells[number] or "–", column.style) for column in columns]
        remarks = [subject.comment, describe_missing(subject.figures) if subject.figures else ""]
        if has_comment_column and len(subject.comment) <= MAX_SIDE_COMMENT_LENGTH:
            blocks.append(table_row(title + line(subject.teacher, _SMALL), marks, _remarks(remarks)))
        else:
            below = row(cell(_remarks([*remarks, subject.teacher]), style="padding: 1px 2px 0 2px"))
            blocks.append(table_row(title, marks, "") + below)
    means = [line(column.mean, column.style) for column in columns]
    return [*blocks, table_row(line(_("Mean"), _STRONG), means, "")]


def _remarks(parts: Sequence[str]) -> str:
    """Join a comment and its notes, on one line unless their directions differ."""
    directions = {is_paragraph_rtl(part, in_rtl=is_right_to_left()) for part in parts if part}
    separator = "\n" if len(directions) > 1 else " · "
    return prose(separator.join(filter(None, parts)), "font-size: 7.5pt")


def _key(text: CardText, table: CardTable, course_scales: Sequence[str]) -> str:
    """Return the key to the grades, with this term's total and what its mean leaves out."""
    results = card_results(text)
    current = results.current
    sentences = []
    if len(text.subjects) > 1 and not current.mean.is_blank:
        counted = {key: mark.value for key, mark in current.marks.items() if mark.value is not None}
        total = sum(value * current.coefficients[key] for key, value in counted.items())
        maximum = current.mean.out_of * sum(current.coefficients[key] for key in counted)
        fraction = f"{format_points((total + 50) // 100)}/{format_points(maximum)}"
        sentences.append(_("This term's total: {total}.").format(total=fraction))
    sentences += filter(None, (describe_omissions(text), *describe_results(results)))
    scales = f"{describe_scale(table.style, results)} {'; '.join(course_scales)}".strip()
    key = line(" ".join(sentences), _SMALL) + line(scales, _SMALL)
    return row(cell(key + prose(table.style.note, _SMALL), style=f"{_RULE}; padding-top: 4px"))


def _signatures(signing: str, code: int) -> str:
    room = row(cell("", style="padding-top: 14px"))
    style = f"{_RULE}; padding-top: 2px; padding-bottom: 6px"
    names = (
        _("Signature of the class teacher"),
        _("Signature of the head of school"),
        _("Signature of a parent or guardian"),
    )
    teacher, head, parent = (cell(line(name, _SMALL), 30, style) for name in names)
    number = _("Card number {code}. The school can confirm this card from its number.")
    notes = line(signing, _SMALL) + line(number.format(code=format_code(code)), _SMALL)
    return room + row(teacher, cell("", 5), head, cell("", 5), parent) + notes
