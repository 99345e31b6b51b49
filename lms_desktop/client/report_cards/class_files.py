"""The files of a whole class's signed cards: one PDF to print, and the table of marks as CSV."""

import asyncio
import io
from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path

from lms_desktop.client.files.csv_export import encode_csv
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.files.printouts import write_file
from lms_desktop.client.gradebook.reports import merge_reports
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.records import read_blob
from lms_desktop.client.report_cards.card_table import term_mean
from lms_desktop.client.report_cards.signing import SignedCards
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.report_cards.cards import CardMark, CardText, SubjectMarks
from lms_desktop.school.report_cards.term_reports import DEFAULT_COEFFICIENT
from lms_desktop.text.folding import fold_text


async def merge_cards(session: Session, signed: SignedCards, *, is_duplex: bool = False) -> bytes:
    """Return the cards as one PDF. With `is_duplex`, blank pages keep each student on their own sheets."""
    files = [await read_blob(session, record.content.blob) for _line, record in signed.cards]
    return await asyncio.to_thread(merge_reports, map(io.BytesIO, files), is_duplex=is_duplex)


def _cell(mark: CardMark) -> str:
    return format_points(mark.value) if mark.out_of else mark.label


def _marks_by_heading(text: CardText) -> dict[str, SubjectMarks]:
    """Return a card's marks by subject. Subjects that share a title are numbered."""
    marks = {}
    seen: Counter[str] = Counter()
    for subject in text.subjects:
        seen[subject.title] += 1
        heading = subject.title if seen[subject.title] == 1 else f"{subject.title} #{seen[subject.title]}"
        marks[heading] = subject.marks
    return marks


def _with_coefficient(heading: str, column: Iterable[SubjectMarks]) -> str:
    """Return a heading like "Maths (×4)". Grades that were issued separately can have several weights."""
    coefficients = {marks.coefficient for marks in column if marks.current.value is not None}
    if coefficients <= {DEFAULT_COEFFICIENT}:
        return heading
    weights = " ".join(f"×{format_points(coefficient)}" for coefficient in sorted(coefficients))
    return f"{heading} ({weights})"


def encode_marks(texts: Sequence[CardText]) -> bytes:
    """Return a CSV file with each card's printed marks. A subject without a grade has an empty cell."""
    marks = [_marks_by_heading(text) for text in texts]
    subjects = sorted({heading for own in marks for heading in own}, key=fold_text)
    headings = [_with_coefficient(key, (own[key] for own in marks if key in own)) for key in subjects]
    rows = []
    for text, own in zip(texts, marks, strict=True):
        table = text.table
        mean = term_mean(text)
        summary = (_cell(mean), mean.out_of or None, table.position.place if table.position else None)
        cells = [_cell(own[key].current) if key in own else None for key in subjects]
        rows.append([table.student_number, text.student, *cells, *summary])
    return encode_csv(
        [_("Student number"), _("Student"), *headings, _("Mean"), _("Full mark"), _("Class position")], rows
    )


async def save_class_files(session: Session, signed: SignedCards, folder: Path) -> list[Path]:
    """Write the PDF for a print shop and the CSV file into `folder`. Raises `FileWriteError`."""
    table = encode_marks([record.content.text for _line, record in signed.cards])
    files = {
        portable_name(_("All cards (print single-sided)"), suffix=".pdf"): await merge_cards(session, signed),
        portable_name(_("Table of marks"), suffix=".csv"): table,
    }
    return [await asyncio.to_thread(write_file, folder / name, data) for name, data in files.items()]
