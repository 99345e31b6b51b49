"""Converts rubrics to and from the text of the editor's fields and of CSV files."""

import secrets
from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct, field

from lms_desktop.assessment.rubrics import (
    MAX_ID,
    Criterion,
    CriterionKind,
    Rubric,
    RubricItem,
)
from lms_desktop.client.errors import InvalidFileError, InvalidInputError, file_read_error
from lms_desktop.client.files.csv_export import save_csv, unescape_formula
from lms_desktop.client.grading.points import (
    format_points,
    parse_points,
    parse_points_adjustment,
)
from lms_desktop.client.grading.rubrics.rubrics import check_rubric
from lms_desktop.i18n import _
from lms_desktop.school.limits import MAX_POINTS
from lms_desktop.text import csv_table

CSV_COLUMNS = ("criterion", "type", "maximum", "item", "points")


def _new_id() -> int:
    return secrets.randbelow(MAX_ID) + 1


class RubricItemText(Struct):
    """A level, addition or deduction of a rubric criterion, as unparsed text from the editor."""

    text: str = ""
    points: str = ""
    id: int = field(default_factory=_new_id)


class CriterionText(Struct):
    """A rubric criterion as unparsed text from the editor.

    `points` is its maximum. A criterion with levels ignores it, and takes the points of its best level.
    """

    title: str = ""
    kind: CriterionKind = CriterionKind.LEVELS
    points: str = ""
    items: list[RubricItemText] = field(default_factory=list)
    id: int = field(default_factory=_new_id)


def format_item_points(criterion: Criterion, item: RubricItem) -> str:
    """Format a level as "3", an addition as "+3" and a deduction as "-3"."""
    is_addition = item.points > 0 and criterion.kind is not CriterionKind.LEVELS
    return ("+" if is_addition else "") + format_points(item.points)


def format_criterion_score(criterion: Criterion, score: int | None) -> str:
    """Format a score as "3 / 5", or a penalty as "-2"."""
    return format_points(score) + (f" / {format_points(criterion.points)}" if criterion.points else "")


def format_rubric(rubric: Rubric) -> list[CriterionText]:
    """Convert a rubric to the text of the editor's fields, which `parse_rubric` reads."""
    return [
        CriterionText(
            criterion.title,
            criterion.kind,
            format_points(criterion.points),
            [
                RubricItemText(item.text, format_item_points(criterion, item), item.id)
                for item in criterion.items
            ],
            criterion.id,
        )
        for criterion in rubric.criteria
    ]


def parse_rubric(criteria: Sequence[CriterionText]) -> Rubric:
    """Build a rubric, ignoring blank items. Among deductions, a number without a sign is negative.

    Raises:
        InvalidInputError: Something is missing or invalid. The location names the criterion.
    """
    parsed: dict[str, Criterion] = {}
    for number, typed in enumerate(criteria, 1):
        title = " ".join(typed.title.split())
        location = title or _("Criterion {number}").format(number=number)
        if not title or title in parsed:
            raise InvalidInputError(_("Give each criterion its own title."), location=location)
        try:
            parsed[title] = _parse_criterion(typed, title)
        except InvalidInputError as error:
            raise InvalidInputError(error.message, location=location, hint=error.hint) from error
    rubric = Rubric(tuple(parsed.values()))
    check_rubric(rubric)
    return rubric


def _parse_criterion(typed: CriterionText, title: str) -> Criterion:
    items: tuple[RubricItem, ...] = ()
    if typed.kind is not CriterionKind.POINTS:
        items = tuple(
            _parse_item(item, typed.kind) for item in typed.items if (item.text + item.points).strip()
        )
    if typed.kind is CriterionKind.LEVELS:
        if not items:
            raise InvalidInputError(_("Add at least one level."))
        return Criterion(typed.id, title, typed.kind, max(item.points for item in items), items)
    points = parse_points(typed.points, maximum=MAX_POINTS)
    if points is None:
        raise InvalidInputError(_("Enter the maximum points."))
    if not points and typed.kind is CriterionKind.POINTS:
        raise InvalidInputError(
            _("Typed points need a maximum above 0."), hint=_("For a penalty, choose Deductions out of 0.")
        )
    return Criterion(typed.id, title, typed.kind, points, items)


def _parse_item(typed: RubricItemText, kind: CriterionKind) -> RubricItem:
    text = " ".join(typed.text.split())
    points = parse_points_adjustment(typed.points)
    if not text or points is None:
        raise InvalidInputError(_("Give each item a description and points."))
    if kind is CriterionKind.LEVELS and points < 0:
        raise InvalidInputError(_("Points cannot be negative."), hint=_("Change the type to Deductions."))
    if kind is CriterionKind.DEDUCTIONS and "+" not in typed.points:
        points = -abs(points)
    return RubricItem(typed.id, text, points)


async def export_rubric(rubric: Rubric, path: Path) -> Path:
    """Write a CSV file with one row per item. Raises `FileWriteError`."""
    rows = [
        (criterion.title, criterion.kind.name.lower(), criterion.points, item.text, item.points)
        for criterion in format_rubric(rubric)
        for item in criterion.items or [RubricItemText()]
    ]
    return await save_csv(path, CSV_COLUMNS, rows)


def import_rubric(path: Path, current: Sequence[CriterionText] = ()) -> Rubric:
    """Read a rubric from a CSV file. Blocking.

    A row without a criterion continues the one above. Criteria and items that have the same text as in
    `current` keep their IDs, and so their scores.

    Raises:
        InvalidFileError: The file is unreadable or has no criteria.
        InvalidInputError: A value is invalid.
    """
    criterion_ids = {typed.title: typed.id for typed in current}
    item_ids = {(typed.title, item.text): item.id for typed in current for item in typed.items}
    criteria: dict[str, CriterionText] = {}
    title = ""
    for row in _read_rows(path):
        title = row["criterion"] or title
        if title not in criteria:
            kind = CriterionKind.__members__.get(row["type"].upper() or CriterionKind.LEVELS.name)
            if kind is None:
                types = ", ".join(CriterionKind.__members__).lower()
                raise InvalidInputError(
                    _("The type must be one of: {types}.").format(types=types), location=title
                )
            criteria[title] = CriterionText(
                title, kind, row["maximum"], [], criterion_ids.get(title, _new_id())
            )
        item_id = item_ids.pop((title, row["item"]), _new_id())
        criteria[title].items.append(RubricItemText(row["item"], row["points"], item_id))
    return parse_rubric(list(criteria.values()))


def _read_rows(path: Path) -> list[dict[str, str]]:
    hint = _("Choose a CSV file with these columns: {columns}.").format(columns=", ".join(CSV_COLUMNS))
    try:
        with path.open("rb") as file:
            rows = list(csv_table.read_rows(file.read(csv_table.MAX_BYTES + 1)))
    except OSError as error:
        raise file_read_error(path.name, error, hint) from error
    except csv_table.CsvFormatError as error:
        raise InvalidFileError(str(error), location=path.name) from error
    headings = [heading.casefold() for heading in rows[0][1]] if rows else []
    if CSV_COLUMNS[0] not in headings or not rows[1:]:
        raise InvalidFileError(_("The file contains no criteria."), location=path.name, hint=hint)
    for line, cells in rows:
        if any(cells[len(headings) :]):
            message = _(
                "Line {line} has more columns than the header row. Put quotes around values that "
                "contain commas."
            )
            raise InvalidFileError(message.format(line=line), location=path.name)
    blank = dict.fromkeys(CSV_COLUMNS, "")
    return [
        blank | dict(zip(headings, map(unescape_formula, cells), strict=False)) for _line, cells in rows[1:]
    ]


def describe_adjustment(points: int) -> str:
    """Describe the points, in hundredths, that a grader added to a rubric's total."""
    return _("Adjustment: {points}").format(points=("+" if points > 0 else "") + format_points(points))
