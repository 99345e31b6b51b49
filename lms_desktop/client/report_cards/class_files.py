"""The files of a whole class's signed cards: one PDF to print, and the table of marks as CSV."""

import asyncio
import io
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from lms_desktop.client.exports import remember_export
from lms_desktop.client.files.csv_export import encode_csv
from lms_desktop.client.files.file_names import portable_name
from lms_desktop.client.files.printouts import write_file
from lms_desktop.client.gradebook.reports import merge_reports
from lms_desktop.client.grading.points import format_points
from lms_desktop.client.records import read_blob
from lms_desktop.client.report_cards.results import ResultColumn, ResultTable, card_results
from lms_desktop.client.report_cards.signing import SignedCards
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.report_cards.cards import CardMark, CardText
from lms_desktop.school.report_cards.term_reports import DEFAULT_COEFFICIENT
from lms_desktop.text.folding import fold_text


async def merge_cards(session: Session, signed: SignedCards, *, is_duplex: bool = False) -> bytes:
    """Return the cards as one PDF. With `is_duplex`, blank pages keep each student on their own sheets."""
    files = [await read_blob(session, record.content.blob) for _line, record in signed.cards]
    return await asyncio.to_thread(merge_reports, map(io.BytesIO, files), is_duplex=is_duplex)


def _cell(mark: CardMark) -> str:
    return format_points(mark.value) if mark.out_of else mark.label


class _CsvColumn(NamedTuple):
    heading: str
    cells: Sequence[str | int | None]


def _courses_by_heading(results: ResultTable) -> dict[str, int]:
    """Return a table's course IDs by subject. Subjects that share a title are numbered."""
    course_ids = {}
    seen: Counter[str] = Counter()
    for course_id, title in results.subjects.items():
        seen[title] += 1
        course_ids[title if seen[title] == 1 else f"{title} #{seen[title]}"] = course_id
    return course_ids


def _with_coefficient(heading: str, coefficients: set[int]) -> str:
    """Return a heading like "Maths (×4)". Grades that were issued separately can have several weights."""
    if coefficients <= {DEFAULT_COEFFICIENT}:
        return heading
    weights = " ".join(f"×{format_points(coefficient)}" for coefficient in sorted(coefficients))
    return f"{heading} ({weights})"


def _period_columns(
    tables: Sequence[ResultTable], results: Sequence[ResultColumn | None], prefix: str = ""
) -> list[_CsvColumn]:
    """Return the subjects and the mean of one term or year. Both sequences have an entry per student."""
    subjects = [_courses_by_heading(table) for table in tables]
    columns = []
    for heading in sorted({heading for own in subjects for heading in own}, key=fold_text):
        cells = []
        coefficients = set()
        for own, result in zip(subjects, results, strict=True):
            course_id = own.get(heading, 0)
            mark = result.marks.get(course_id, CardMark()) if result else CardMark()
            cells.append(_cell(mark))
            if result and mark.value is not None:
                coefficients.add(result.coefficients[course_id])
        columns.append(_CsvColumn(prefix + _with_coefficient(heading, coefficients), cells))
    means = [_cell(result.mean) if result else "" for result in results]
    return [*columns, _CsvColumn(prefix + _("Mean"), means)]


def encode_marks(texts: Sequence[CardText]) -> bytes:
    """Return a CSV file with a row for each card: its own term, then the earlier terms, and then the year."""
    tables = [card_results(text) for text in texts]
    positions = [text.table.position for text in texts]
    columns = [
        _CsvColumn(_("Student number"), [text.table.student_number or text.table.username for text in texts]),
        _CsvColumn(_("Student"), [text.student for text in texts]),
        *_period_columns(tables, [table.current for table in tables]),
        _CsvColumn(_("Full mark"), [table.current.mean.out_of or None for table in tables]),
        _CsvColumn(_("Class position"), [position.place if position else None for position in positions]),
    ]
    earlier_ids = dict.fromkeys(term_id for text in texts for term_id in text.table.term_ids[:-1])
    periods = [[table.terms.get(term_id) for table in tables] for term_id in earlier_ids]
    periods.append([table.year for table in tables])
    for results in periods:
        if names := [result.heading for result in results if result and result.marks]:
            columns += _period_columns(tables, results, f"{names[0]} · ")
    rows = zip(*(column.cells for column in columns), strict=True)
    return encode_csv([column.heading for column in columns], list(rows))


async def save_class_files(session: Session, signed: SignedCards, folder: Path) -> list[Path]:
    """Write the PDF for a print shop and the CSV file into `folder`. Raises `FileWriteError`."""
    table = encode_marks([record.content.text for _line, record in signed.cards])
    files = {
        portable_name(_("All cards (print single-sided)"), suffix=".pdf"): await merge_cards(session, signed),
        portable_name(_("Table of marks"), suffix=".csv"): table,
    }
    for name, data in files.items():
        await asyncio.to_thread(write_file, folder / name, data)
        await remember_export(session, folder / name, folder=folder)
    return [folder / name for name in files]
