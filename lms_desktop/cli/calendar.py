"""`lms-desktop calendar`: shows and edits the school's years, terms and holidays."""

import argparse
from collections.abc import Sequence
from datetime import date

from msgspec.structs import replace

from lms_desktop.cli.reporting import CommandReport, parse_arguments
from lms_desktop.cli.signed_in import add_command, run_signed_in
from lms_desktop.client.courses.terms import load_terms, new_term, save_terms
from lms_desktop.client.courses.years import (
    describe_year,
    find_year,
    load_years,
    match_year,
    save_calendar,
    terms_of,
    years_named_by,
)
from lms_desktop.client.gradebook.explanation import format_holiday
from lms_desktop.client.gradebook.settings import parse_holidays
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.years import SchoolYear


def main(arguments: Sequence[str]) -> int:
    """Run a calendar subcommand and return its exit status."""
    parser = argparse.ArgumentParser(prog="lms-desktop calendar")
    commands = parser.add_subparsers(required=True, dest="command", metavar="COMMAND")
    add_command(commands, "show", _("list the school's years, terms and holidays"), _show)

    term = add_command(commands, "term", _("add a term, or change its dates"), _save_term)
    term.add_argument("year", type=str.strip, metavar="YEAR", help=_("it is added if it does not exist"))
    term.add_argument("name", type=str.strip, metavar="NAME")
    term.add_argument("first", type=date.fromisoformat, metavar="FIRST", help="YYYY-MM-DD")
    term.add_argument("last", type=date.fromisoformat, metavar="LAST", help="YYYY-MM-DD")

    holidays = add_command(commands, "holidays", _("replace a year's holidays"), _save_holidays)
    holidays.add_argument("year", type=str.strip, metavar="YEAR")
    holidays.add_argument(
        "days", nargs="+", metavar="DAYS", help=_("such as 2027-05-01 or 2027-12-20/2028-01-02")
    )
    return run_signed_in(parse_arguments(parser, arguments))


async def _show(session: Session, _options: argparse.Namespace) -> CommandReport:
    all_terms = await load_terms(session)
    years = []
    lines = []
    for year in await load_years(session):
        terms = terms_of(year, all_terms)
        holidays = [format_holiday(holiday) for holiday in year.holidays]
        years.append(
            {
                **_as_json(year),
                "finished": year.finished,
                "terms": list(map(_as_json, terms)),
                "holidays": holidays,
            }
        )
        lines.append(describe_year(year))
        lines += [f"  {term.name}: {term.first_day} – {term.last_day}" for term in terms]
        lines += ["  " + _("Holiday: {days}").format(days=days) for days in holidays]
    return CommandReport({"years": years}, lines or [_("The school has no terms.")])


def _as_json(period: SchoolYear | SchoolTerm) -> dict[str, object]:
    return {"name": period.name, "first": period.first_day.isoformat(), "last": period.last_day.isoformat()}


async def _save_term(session: Session, options: argparse.Namespace) -> CommandReport:
    saved = await load_terms(session)
    year = match_year(years_named_by(saved), options.year)
    term = new_term(year.name if year else options.year, options.name, options.first, options.last)
    term_id = next((old.id for old in saved if old.full_name == term.full_name), term.id)
    await save_terms(session, [replace(term, id=term_id)], loaded=saved)
    return await _show(session, options)


async def _save_holidays(session: Session, options: argparse.Namespace) -> CommandReport:
    year = find_year(await load_years(session), options.year)
    holidays = parse_holidays("\n".join(options.days))
    await save_calendar(session, [replace(year, holidays=holidays)], loaded=[year])
    return await _show(session, options)
