"""`lms-desktop year`: starts the next school year, and archives or attaches a finished year's files."""

import argparse
from collections.abc import Iterable, Sequence
from pathlib import Path

from lms_desktop.cli.progress import ProgressBar
from lms_desktop.cli.reporting import CommandReport, ExitError, ExitStatus, parse_arguments
from lms_desktop.cli.signed_in import add_command, require_administrator, run_signed_in
from lms_desktop.client.courses.years import describe_year, load_years, match_year
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.machines import year_archives
from lms_desktop.client.rollover.planning import (
    Progression,
    RolloverChoices,
    RolloverPlan,
    RolloverState,
    can_teach,
    parse_levels,
    plan_rollover,
)
from lms_desktop.client.rollover.starting import check_rollover, load_rollover, start_next_year
from lms_desktop.client.session import Session
from lms_desktop.i18n import _


def main(arguments: Sequence[str]) -> int:
    """Run a subcommand, and return 0 or an `ExitStatus`."""
    parser = argparse.ArgumentParser(prog="lms-desktop year")
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    command = add_command(commands, "start", _("start the next school year"), _start, has_dry_run=True)
    command.add_argument("name", metavar="YEAR", help=_("the name of the new year, such as 2027-28"))
    command.add_argument(
        "--levels",
        type=parse_levels,
        default=(),
        help=_("the school's levels, youngest first, such as 7,8,9"),
    )
    for flag, metavar, summary in (
        ("--move", "OLD=NEW", _("what a class becomes, or nothing if its students leave")),
        ("--teachers", "COURSE=USERNAMES", _("who teaches a course, or nobody to leave it out")),
        ("--class-teachers", "CLASS=USERNAMES", _("the class teachers of a new class")),
    ):
        command.add_argument(
            flag, type=_parse_pair, action="append", default=[], metavar=metavar, help=summary
        )
    for flag, summary in (
        ("--repeats", _("a student who repeats the year")),
        ("--leaves", _("a student who leaves the school")),
        ("--moves-up", _("a student who moves up after all")),
    ):
        command.add_argument(flag, action="append", default=[], metavar="USERNAME", help=summary)
    command.add_argument(
        "--finish", action="store_true", help=_("also finish the old year, and deactivate its leavers")
    )
    command.add_argument(
        "--remove-leavers",
        type=int,
        default=0,
        metavar="MAX",
        help=_("the most leavers that --finish may deactivate"),
    )
    archive = add_command(commands, "archive", _("copy a finished year's files to two drives"), _archive)
    attach = add_command(commands, "attach", _("copy a year's files back from a drive"), _attach)
    for command in (archive, attach):
        command.add_argument("name", metavar="YEAR", help=_("the name of the year, such as 2026-27"))
    archive.add_argument("folders", nargs=2, type=Path, metavar="DRIVE", help=_("where to write a copy"))
    archive.add_argument(
        "--free",
        action="store_true",
        help=_("then remove the verified files from every computer, after at least 30 days"),
    )
    attach.add_argument("folder", type=Path, metavar="DRIVE", help=_("a drive that has the year archive"))
    return run_signed_in(parse_arguments(parser, arguments))


async def _archive(session: Session, options: argparse.Namespace) -> CommandReport:
    year_id = await _find_year(session, options.name)
    with ProgressBar() as progress:
        copies = await year_archives.write_year_archive(
            session, year_id, options.folders, lambda _step, done, total: progress(done, total)
        )
    freed = await year_archives.free_year_files(session, copies) if options.free else 0
    summary = _(
        "New files verified on both drives: {verified}. To be removed after at least 30 days: {freed}."
    )
    return _report_files(summary, copies.problems, verified=len(copies.files), freed=freed)


async def _attach(session: Session, options: argparse.Namespace) -> CommandReport:
    year_id = await _find_year(session, options.name)
    with ProgressBar() as progress:
        archive = await year_archives.load_year_archive(
            session, year_id, options.folder, lambda _step, done, total: progress(done, total)
        )
    await year_archives.attach_year_files(session, archive)
    return _report_files(_("Files attached: {attached}."), archive.problems, attached=len(archive.files))


async def _find_year(session: Session, name: str) -> int:
    year = match_year(await load_years(session), name)
    if year is None:
        raise InvalidInputError(
            _("There is no such school year."), location=name, hint=_("Use its name in the school calendar.")
        )
    return year.id


def _report_files(summary: str, problems: list[str], **counts: int) -> CommandReport:
    error = ExitError(ExitStatus.INCOMPLETE, " ".join(problems)) if problems else None
    return CommandReport({**counts, "problems": problems}, [summary.format(**counts)], error)


def _parse_pair(text: str) -> tuple[str, str]:
    name, _equals, value = text.rpartition("=")
    if not name:
        raise argparse.ArgumentTypeError(_("Write NAME=VALUE."))
    return name, value


async def _start(session: Session, options: argparse.Namespace) -> CommandReport:
    require_administrator(session)
    state = await _load_state(session, options.name)
    plan = plan_rollover(state, _read_choices(state, options))
    await check_rollover(session, plan)
    if plan.finishes and len(plan.leavers) > options.remove_leavers:
        message = _("Nothing was changed, because the number of leavers is {count} and the limit is {limit}.")
        raise InvalidInputError(
            message.format(count=len(plan.leavers), limit=options.remove_leavers),
            hint=_("Check them in a dry run without --finish, then raise --remove-leavers."),
        )
    problems = plan.unstaffed
    if not options.dry_run:
        with ProgressBar() as progress:
            problems = await start_next_year(session, plan, on_progress=progress)
    error = None
    if problems:
        error = ExitError(
            ExitStatus.INCOMPLETE,
            _("Part of the new year is still to do"),
            hint=_("Correct the problems that are listed, then run the same command again."),
        )
    return CommandReport({**_as_json(plan), "problems": problems}, _describe(plan) + problems, error)


async def _load_state(session: Session, name: str) -> RolloverState:
    """Load the rollover into the named year. The name keeps a repetition from starting a second year."""
    years = await load_years(session)
    named = match_year(years, name)
    earlier = [year for year in years if named and year.first < named.first]
    state = await load_rollover(session, earlier[-1].id if earlier else 0)
    if match_year([state.new.year], name) is None:
        raise InvalidInputError(
            _("The next school year is called {year}.").format(year=state.new.year.name),
            hint=_("Use that name, or first add the year to the school calendar."),
        )
    return state


def _find_id(name: str, candidates: Iterable[tuple[str, int]]) -> int:
    matches = {number for text, number in candidates if text.casefold() == name.strip().casefold()}
    if len(matches) != 1:
        raise InvalidInputError(
            _("This does not identify one class, course or person of the old year."),
            location=name,
            hint=_("Check it in a dry run. New teachers must sign in once first."),
        )
    return matches.pop()


def _read_choices(state: RolloverState, options: argparse.Namespace) -> RolloverChoices:
    default = plan_rollover(state, RolloverChoices())
    classes = [(row.title, row.cohort) for row in state.old.cohorts]
    students = [(each.account.username, each.account.person) for each in default.students]
    students += [(row.username, row.person) for row in state.accounts.values() if not row.active]
    staff = [(row.username, row.person) for row in state.accounts.values() if can_teach(row)]
    courses = [
        (name, each.old.course)
        for each in default.courses
        for name in (each.old.content.code, each.old.content.title, str(each.old.course))
    ]
    teachers = {}
    for pairs, candidates in ((options.teachers, courses), (options.class_teachers, classes)):
        for name, usernames in pairs:
            people = {_find_id(username, staff) for username in usernames.split(",") if username}
            teachers[_find_id(name, candidates)] = tuple(sorted(people))
    return RolloverChoices(
        classes={_find_id(old, classes): new for old, new in options.move},
        students={
            _find_id(name, students): choice
            for choice in Progression
            for name in getattr(options, choice.value)
        },
        teachers=teachers,
        finish=options.finish,
        levels=options.levels,
    )


def _as_json(plan: RolloverPlan) -> dict[str, object]:
    accounts = plan.state.accounts
    return {
        "year": plan.year.name,
        "finishes": plan.finishes,
        "unsigned_cards": sum(cards.count for cards in plan.state.unsigned_cards),
        "classes": {each.old.title: each.becomes or None for each in plan.classes},
        "repeaters": [
            each.account.username for each in plan.students if each.progression is Progression.REPEATS
        ],
        "leavers": [account.username for account in plan.leavers],
        "reactivated": [account.username for account in plan.returners],
        "courses": [
            {
                "title": each.old.content.title,
                "teachers": [accounts[person].username for person in each.teachers],
                "status": each.status.value,
            }
            for each in plan.courses
        ],
    }


def _describe(plan: RolloverPlan) -> list[str]:
    lines = [*plan.unfinished_work, describe_year(plan.year)]
    lines += [f"  {term.name}: {term.first_day} – {term.last_day}" for term in plan.terms]
    lines += [f"{each.old.title} -> {each.destination}" for each in plan.classes]
    labels = {Progression.REPEATS: _("Repeats"), Progression.LEAVES: _("Leaves")}
    for student in plan.students:
        if student.progression in labels:
            lines.append(
                f"{labels[student.progression]}: {student.account.name} ({student.account.username})"
            )
    for course in plan.courses:
        lines.append(
            f"{course.status.label}: {course.old.content.title} · {plan.state.names(course.teachers)}"
        )
    return [*lines, *plan.notable_moves, plan.summary]
