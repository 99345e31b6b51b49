"""`lms-desktop course`: shows what importing a course would do, without a school."""

import argparse
import asyncio
import json
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from lms_desktop.client.files.printouts import write_file
from lms_desktop.client.import_export.reading import choose_matching, read_course
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.model import CourseModel, Kind
from lms_desktop.import_export.report import ImportStatus


def main(arguments: Sequence[str]) -> int:
    """Return 0 if the course was read, even with skipped items, and 2 otherwise."""
    parser = argparse.ArgumentParser(prog="lms-desktop course")
    inspect = parser.add_subparsers(required=True, metavar="COMMAND").add_parser(
        "inspect", help=_("check a course export, without a school")
    )
    inspect.add_argument("file", type=Path, metavar="FILE", help=_("a book, a course export or a folder"))
    inspect.add_argument("--json", type=Path, metavar="OUT", help=_("write each item's status to this file"))
    inspect.add_argument(
        "--chapters",
        "--lessons",
        action="append",
        default=[],
        metavar="WORDS",
        help=_("read only the chapters or lessons that have these words; can be repeated"),
    )
    options = parser.parse_args(arguments)
    try:
        with tempfile.TemporaryDirectory(prefix="lms-course-") as scratch:
            choose = partial(choose_matching, searches=options.chapters)
            course = asyncio.run(read_course(options.file, Path(scratch), choose=choose))
        if options.json:
            write_file(options.json, json.dumps(_as_json(course.model, course.licence), indent=2).encode())
    except UserFacingError as error:
        print(error, file=sys.stderr)
        return 2
    _print_report(course.model, course.licence)
    return 0


def _as_json(model: CourseModel, licence: str) -> dict[str, object]:
    return {
        "title": model.title,
        "licence": licence,
        "notes": model.notes,
        "items": [
            {
                "title": item.title,
                "kind": Kind.OTHER if item.kind is Kind.ANNOUNCEMENT else item.kind,
                "published": item.published,
                "draft": bool(item.draft_reason),
                "status": item.report_row.status,
                "notes": item.report_row.notes,
            }
            for item in model.items
        ],
        "questions": model.question_count,
        "question_notes": [
            {"title": question.title, "status": question.report_row.status, "notes": question.notes}
            for question in model.questions
            if question.notes
        ],
    }


def _print_report(model: CourseModel, licence: str) -> None:
    labels = {
        ImportStatus.READY: _("Ready"),
        ImportStatus.CHANGED: _("Changed"),
        ImportStatus.SKIPPED: _("Skipped"),
    }
    rows = [item.report_row for item in model.items]
    lines = [model.title, *licence.splitlines(), ""]
    for (title, kind), status, notes in (
        *rows,
        *(question.report_row for question in model.questions if question.notes),
    ):
        lines += [f"{labels[status]:<9}{kind:<14}{title}", *(f"{'':<25}{note}" for note in notes)]
    counts = Counter(row.status for row in rows)
    summary = _("Items: {ready} ready, {changed} changed, {skipped} skipped. Questions: {questions}.")
    lines += [
        "",
        *model.notes,
        summary.format(questions=model.question_count, **{key.value: counts[key] for key in labels}),
    ]
    for line in lines:
        print("".join(char if char.isprintable() else " " for char in line))
