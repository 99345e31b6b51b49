"""`lms-desktop course`: lists, creates and imports courses, and inspects an export without a school."""

import argparse
import asyncio
import json
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Final

from lms_desktop.cli.progress import ProgressBar
from lms_desktop.cli.reporting import (
    CommandReport,
    ExitError,
    ExitStatus,
    parse_arguments,
    printable,
)
from lms_desktop.cli.signed_in import add_command, find_taught_course, match_course, run_signed_in
from lms_desktop.client.batch import commit, settle_outbox
from lms_desktop.client.cohorts.cohorts import link_cohort, load_cohorts
from lms_desktop.client.courses.course import create_course, get_course, list_courses, prepare_course
from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.courses.years import find_year, load_current_year, load_years
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.printouts import write_file
from lms_desktop.client.formatting import normalize_username
from lms_desktop.client.import_export.importer import (
    CourseImport,
    ImportExportReport,
    ImportOptions,
)
from lms_desktop.client.import_export.reading import CheckedCourse, choose_matching, read_course
from lms_desktop.client.people.people import list_accounts
from lms_desktop.client.session import Role, Session, encode_command
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.import_export.courses.model import ChoiceKind, CourseModel, ImportChoices, Kind
from lms_desktop.import_export.report import ImportRow, ImportStatus
from lms_desktop.school.cohorts.cohorts import CohortRow, list_unlinked_cohorts
from lms_desktop.school.courses.courses import Course, CourseRow, list_members, list_staff_wrapped_keys
from lms_desktop.school.courses.key_holders import list_course_keys, list_staff_access
from lms_desktop.school.people.people import AccountRow
from lms_desktop.school.years import with_year

_MAX_SHIFT_DAYS: Final = 10_000


def main(arguments: Sequence[str]) -> int:
    """Run a course subcommand and return its exit status."""
    options = parse_arguments(_build_parser(), arguments)
    return _inspect(options) if options.command == "inspect" else run_signed_in(options)


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="lms-desktop course")
    commands = parser.add_subparsers(required=True, dest="command", metavar="COMMAND")
    add_command(commands, "list", _("list your courses with their IDs and codes"), _list)

    create = add_command(commands, "create", _("create a course unless it exists"), _create, has_dry_run=True)
    create.add_argument("code", type=str.strip, metavar="CODE", help=_("a short name, such as PHY-10"))
    create.add_argument("title", type=str.strip, metavar="TITLE")
    create.add_argument("--year", metavar="NAME", help=_("its school year, if not the current one"))
    create.add_argument(
        "--class",
        dest="classes",
        action="append",
        default=[],
        metavar="NAME",
        help=_("enrol this class; can be repeated"),
    )
    create.add_argument(
        "--instructor",
        dest="instructors",
        action="append",
        default=[],
        metavar="USERNAME",
        help=_("add this instructor beside yourself; can be repeated"),
    )

    importing = add_command(
        commands, "import", _("add a book or an export to a course"), _import, has_dry_run=True
    )
    importing.add_argument("course", metavar="COURSE", help=_("the course's code, title or ID"))
    importing.add_argument(
        "--publish", action="store_true", help=_("publish the new items, except Staff only ones")
    )
    importing.add_argument(
        "--restore-deleted",
        action="store_true",
        help=_("also add what staff have deleted since an earlier import"),
    )
    importing.add_argument(
        "--shift-days", type=int, metavar="DAYS", help=_("move all dates by this many days")
    )

    inspect = commands.add_parser("inspect", help=_("check a course export, without a school"))
    inspect.add_argument("--json", type=Path, metavar="OUT", help=_("write each item's status to this file"))
    for command in (importing, inspect):
        command.add_argument("file", type=Path, metavar="FILE", help=_("a book, a course export or a folder"))
        command.add_argument(
            "--chapters",
            "--lessons",
            action="append",
            default=[],
            metavar="WORDS",
            help=_("read only the chapters or lessons that have these words; can be repeated"),
        )
    return parser


async def _list(session: Session, _options: argparse.Namespace) -> CommandReport:
    courses = []
    lines = []
    for row in await list_courses(session, archived=True):
        courses.append(
            {
                "id": str(row.course),  # too large for the numbers of many JSON readers
                "code": row.content.code,
                "title": row.content.title,
                "year": row.year_name,
                "archived": row.archived,
                "is_instructor": row.is_staff,
                "students": row.students,
            }
        )
        state = _("Archived") if row.archived else ""
        title = with_year(row.content.title, row.year_name)
        lines.append(f"{row.course:<20} {row.content.code:<12} {title}  {state}".rstrip())
    return CommandReport({"courses": courses}, lines)


async def _create(session: Session, options: argparse.Namespace) -> CommandReport:
    content = Course(options.title, options.code, "")
    year = (
        find_year(await load_years(session), options.year)
        if options.year
        else await load_current_year(session)
    )
    year_id = year.id if year else 0
    existing = await _check_course(session, content, year_id)
    course = existing.course if existing else 0
    staff = [session.person.number]
    if existing:
        staff = [member.person for member in await session.query(list_members, course) if member.staff]
    classes = [
        row for row in await _find_classes(session, options.classes, year_id) if course not in row.courses
    ]
    unlinked = {row.cohort for row in await session.query(list_unlinked_cohorts, course)}
    removed_classes = [row.title for row in classes if row.cohort in unlinked]
    classes = [row for row in classes if row.cohort not in unlinked]
    missing = [
        row for row in await _find_instructors(session, options.instructors) if row.person not in staff
    ]
    removed = [row for row in missing if await _has_taught(session, course, row.person)]
    instructors = [row for row in missing if row not in removed]
    if existing and instructors:
        await find_taught_course(session, str(course))  # Only an instructor has the key to share.
        await _require_confirmed_staff(session, course)
    if not options.dry_run:
        if not existing:
            course = await commit(session, await create_course(session, content, year=year_id))
        for row in classes:
            await commit(session, await link_cohort(session, course=course, cohort=row.cohort))
        if instructors:
            staff += [row.person for row in instructors]
            await commit(session, await set_staff(session, course=course, people=staff))
    result = {
        "id": str(course) if course else None,
        "is_new": existing is None,
        "added_classes": [row.title for row in classes],
        "added_instructors": [row.username for row in instructors],
        "kept_removed": [row.username for row in removed],
        "kept_removed_classes": removed_classes,
    }
    heading = _("The course “{title}” already exists.") if existing else _("New course “{title}”")
    lines = [heading.format(title=content.title)]
    lines += [f"+ {row.title}" for row in classes]
    lines += [f"+ {row.name} ({row.username})" for row in instructors]
    kept = _("{name} ({username}) was removed from this course. Add them in the app if they have returned.")
    lines += [kept.format(name=row.name, username=row.username) for row in removed]
    kept_class = _("The class “{title}” was removed from this course. To enrol it again, use the app.")
    lines += [kept_class.format(title=title) for title in removed_classes]
    return CommandReport(result, lines)


async def _has_taught(session: Session, course_id: int, person_id: int) -> bool:
    return bool(await session.query(list_staff_wrapped_keys, course_id, person_id))


async def _require_confirmed_staff(session: Session, course_id: int) -> None:
    """Refuse to save the staff if that would give the key to a reset account, which needs confirmation."""
    for row in await session.query(list_staff_access, course_id):
        if not (row.group or row.holds_key) and row.encryption is not None:
            raise InvalidInputError(
                _("{name} is waiting for access to this course.").format(name=row.name),
                hint=_("Restore their access or remove them in the app, then run this command again."),
            )


async def _refuse_former_course(session: Session, code: str, year_id: int) -> None:
    """Stop a removed instructor's script from creating the course again for the same classes."""
    taught = [
        await get_course(session, row.course)
        for row in await session.query(list_course_keys)
        if not row.archived and await _has_taught(session, row.course, session.person.number)
    ]
    if match_course(_in_year(taught, year_id), code):
        raise ExitError(
            ExitStatus.NOT_ALLOWED,
            _("You were removed from the course that has this code."),
            hint=_("Ask one of its instructors to add you again, or choose another code."),
        )


def _in_year(courses: Sequence[CourseRow], year_id: int) -> list[CourseRow]:
    return [row for row in courses if not row.years or year_id in row.years]


async def _check_course(session: Session, content: Course, year_id: int) -> CourseRow | None:
    """Raise an error if the user cannot create the course. If it already exists, return its row."""
    if session.person.role is Role.STUDENT:
        raise ExitError(ExitStatus.NOT_ALLOWED, _("Only instructors and administrators can create courses."))
    if not content.code:
        raise InvalidInputError(_("The course needs a code, such as PHY-10."))
    build = await prepare_course(session, content)
    encode_command(build(session.new_command_id()))  # so that a dry run also finds invalid fields
    courses = _in_year(await list_courses(session), year_id)
    existing = match_course(courses, content.code)
    if existing is None:
        await _refuse_former_course(session, content.code, year_id)
    if existing and existing.content.title != content.title:
        raise InvalidInputError(
            _("The course “{title}” already has this code.").format(title=existing.content.title),
            location=content.code,
            hint=_("Use that title, or choose another code."),
        )
    return existing


async def _find_classes(session: Session, titles: Sequence[str], year_id: int) -> list[CohortRow]:
    known = {row.title.casefold(): row for row in await load_cohorts(session, year_id)}
    for title in titles:
        if title.casefold() not in known:
            raise InvalidInputError(
                _("There is no class with this name."),
                location=title,
                hint=_("Check the name, or import its roster first."),
            )
    return [known[title] for title in dict.fromkeys(map(str.casefold, titles))]


async def _find_instructors(session: Session, usernames: Sequence[str]) -> list[AccountRow]:
    accounts = await list_accounts(session)
    eligible = [row for row in accounts if row.active and row.has_signed_in and row.role is not Role.STUDENT]
    instructors = []
    for username in dict.fromkeys(map(normalize_username, usernames)):
        matches = [row for row in eligible if row.username == username]
        if len(matches) != 1:
            raise InvalidInputError(
                _("This username does not identify an active instructor."),
                location=username,
                hint=_("Check it on the People page. New instructors must sign in once first."),
            )
        instructors += matches
    return instructors


async def _import(session: Session, options: argparse.Namespace) -> CommandReport:
    course = await find_taught_course(session, options.course)
    if course.archived:
        raise InvalidInputError(_("Nothing can be imported into an archived course. Unarchive it first."))
    if abs(options.shift_days or 0) > _MAX_SHIFT_DAYS:
        raise InvalidInputError(_("Use a smaller number for --shift-days."))
    kind: ChoiceKind | None = None

    async def choose(choices: ImportChoices) -> Sequence[int]:
        nonlocal kind
        kind = choices.kind
        return await choose_matching(choices, options.chapters)

    with tempfile.TemporaryDirectory(prefix="lms-course-") as scratch:
        with ProgressBar() as progress:
            source = await read_course(options.file, Path(scratch), progress, choose=choose)
        if options.chapters and kind not in (ChoiceKind.CHAPTERS, ChoiceKind.LESSONS):
            raise InvalidInputError(_("This has no chapters or lessons to choose. Leave out --chapters."))
        job = CourseImport(session, course.course, source, restore_deleted=options.restore_deleted)
        preview = await job.preview()
        staff_only = [item.title for item in job.new_items if item.staff_only]
        if kind is ChoiceKind.LESSONS:  # Without their questions, lessons are empty.
            await job.require_room()
        previous = await job.previous_options()
        days = previous.days if options.shift_days is None else options.shift_days
        chosen = ImportOptions(days, as_drafts=not options.publish)
        problems = ImportExportReport((), ())
        if not options.dry_run:
            with ProgressBar() as progress:
                problems = await job.run(chosen, progress)
            await settle_outbox(session)
    return _import_report(source, chosen, preview, problems, staff_only)


def _import_report(
    source: CheckedCourse,
    chosen: ImportOptions,
    preview: ImportExportReport,
    problems: ImportExportReport,
    staff_only: Sequence[str],
) -> CommandReport:
    counts = {status.value: sum(row.status is status for row in preview.rows) for status in ImportStatus}
    notes = preview.notes + problems.notes
    result = {
        "title": source.model.title,
        "licence": source.licence,
        "drafts": chosen.as_drafts,
        "staff_only": staff_only,
        "shift_days": chosen.days,
        "counts": counts,
        "items": [_row_as_json(row) for row in preview.rows],
        "problems": [_row_as_json(row) for row in problems.rows],
        "notes": notes,
    }
    summary = _(
        "Items and questions: {ready} ready, {changed} changed, {skipped} skipped, {unchanged} already here."
    )
    lines = [source.model.title, *source.licence.splitlines()]
    lines += _format_rows([row for row in preview.rows if row.status is not ImportStatus.UNCHANGED])
    lines += [summary.format(**counts), *_format_rows(problems.rows), *notes]
    if chosen.as_drafts:
        lines.append(_("New items are drafts. Publish them on the course's Plan tab."))
    error = None
    if problems.notes or any(row.status is ImportStatus.SKIPPED for row in problems.rows):
        error = ExitError(
            ExitStatus.INCOMPLETE,
            _("Part of the course could not be saved."),
            hint=_("Correct the problems that are listed, then run the same command again."),
        )
    return CommandReport(result, lines, error)


def _row_as_json(row: ImportRow) -> dict[str, object]:
    return {"title": row.cells[0], "status": row.status, "notes": row.notes}


def _inspect(options: argparse.Namespace) -> int:
    """Return 0 if the course was read, even with skipped items, and 2 otherwise."""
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
                "staff_only": bool(item.staff_only),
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


def _format_rows(rows: Sequence[ImportRow]) -> list[str]:
    labels = {
        ImportStatus.READY: _("Ready"),
        ImportStatus.CHANGED: _("Changed"),
        ImportStatus.SKIPPED: _("Skipped"),
    }
    lines = []
    for (title, kind), status, notes in rows:
        lines += [f"{labels[status]:<9}{kind:<14}{title}", *(f"{'':<25}{note}" for note in notes)]
    return lines


def _print_report(model: CourseModel, licence: str) -> None:
    rows = [item.report_row for item in model.items]
    lines = [model.title, *licence.splitlines(), "", *_format_rows(rows)]
    lines += _format_rows([question.report_row for question in model.questions if question.notes])
    counts = Counter(row.status for row in rows)
    summary = _("Items: {ready} ready, {changed} changed, {skipped} skipped. Questions: {questions}.")
    lines += [
        "",
        *model.notes,
        summary.format(questions=model.question_count, **{key.value: counts[key] for key in ImportStatus}),
    ]
    for line in lines:
        print(printable(line))
