"""`lms-desktop roster import`: brings accounts and classes into line with a roster."""

import argparse
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from lms_desktop.cli.progress import ProgressBar
from lms_desktop.cli.reporting import CommandReport, ExitError, ExitStatus, parse_arguments
from lms_desktop.cli.signed_in import add_command, require_administrator, run_signed_in
from lms_desktop.client.batch import settle_outbox
from lms_desktop.client.courses.years import find_year, load_years
from lms_desktop.client.errors import ClientError, InvalidFileError, InvalidInputError
from lms_desktop.client.files.csv_export import save_csv
from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.people.people import ROLE_LABELS, save_invitations
from lms_desktop.client.people.roster import importer
from lms_desktop.client.people.roster.columns import ColumnMapping, RosterField, suggest_mapping
from lms_desktop.client.people.roster.comparison import (
    AccountChange,
    RosterOptions,
    RosterPlan,
    describe_change,
)
from lms_desktop.client.people.roster.files import RosterTable, recall_headings
from lms_desktop.client.people.roster.groups import describe_group_review, list_group_reviews
from lms_desktop.client.people.roster.name_columns import ignored_columns, suggest_columns
from lms_desktop.client.people.roster.rows import RosterEntry
from lms_desktop.client.session import Role, Session
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.audit.audit import MAX_AUDIT_ROWS, AuditFilter, list_audit_entries
from lms_desktop.school.people.people import AccountRow, PersonSetRole
from lms_desktop.system import filesystem


def main(arguments: Sequence[str]) -> int:
    """Import a roster, and return 0 or an `ExitStatus`."""
    parser = argparse.ArgumentParser(prog="lms-desktop roster")
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    command = add_command(commands, "import", _("import people and classes"), _import, has_dry_run=True)
    command.add_argument(
        "file", type=Path, metavar="FILE", help=_("a CSV, .xlsx, .xls, .ods, HTML or OneRoster file")
    )
    command.add_argument(
        "--invitations", type=Path, metavar="FOLDER", help=_("where to save the invitations of new people")
    )
    command.add_argument(
        "--role",
        choices=("student", "instructor"),
        help=_("the role of new people who have none in the file"),
    )
    command.add_argument(
        "--class", dest="extra_class", default="", metavar="NAME", help=_("add everyone to this class")
    )
    command.add_argument(
        "--sheet", "--encoding", metavar="NAME", help=_("the sheet or encoding to read, if there is a choice")
    )
    command.add_argument(
        "--column",
        type=_parse_column,
        action="append",
        default=[],
        metavar="HEADING=FIELD",
        help=_("what a column holds: {fields}, or nothing to ignore it; can be repeated").format(
            fields=", ".join(RosterField)
        ),
    )
    command.add_argument(
        "--no-headings",
        action="store_true",
        help=_("read every row as a person; --column then takes numbers, as in 1=name"),
    )
    command.add_argument(
        "--remove-leavers",
        type=int,
        metavar="MAX",
        help=_("remove the people who have left, but stop if there are more than MAX"),
    )
    command.add_argument(
        "--reactivate", action="store_true", help=_("reactivate the deactivated students that the file lists")
    )
    command.add_argument("--year", metavar="NAME", help=_("the school year to fill, if not the current one"))
    command.add_argument(
        "--regroup", action="store_true", help=_("allow whole classes to change during the year")
    )
    command.add_argument(
        "--erasures-checked",
        action="store_true",
        help=_("confirm that the rosters no longer list erased people"),
    )
    return run_signed_in(parse_arguments(parser, arguments))


def _parse_column(text: str) -> tuple[str, str]:
    heading, _equals, field = text.rpartition("=")
    if not heading or field not in ("", *RosterField):
        raise argparse.ArgumentTypeError(_("Write HEADING=FIELD. --help lists the fields."))
    return heading.casefold(), field


class _InvitationFiles:
    """The invitations of one run, as CSV and PDF. They never replace those of another run."""

    def __init__(self, session: Session, plan: RosterPlan, folder: Path | None) -> None:
        self._session = session
        self._folder = folder
        self._name = f"invitations-{datetime.now(UTC):%Y%m%d-%H%M%S-%f}"
        self._classes = {new.person.username: new.classes for new in plan.new}
        self.paths: list[Path] = []

    async def save_before_sending(self, invitations: Sequence[PrintableInvitation]) -> None:
        """Write the CSV and PDF files before the invitations are sent to the ledger.

        If either write fails, both files are removed, because their codes will never become valid.
        """
        try:
            await self.save(invitations)
        except BaseException:
            self._remove()
            raise

    async def save(self, invitations: Sequence[PrintableInvitation]) -> None:
        """Write or replace the files, sorted by class. Without invitations, there are no files."""
        if not invitations:
            self._remove()
            return
        if self._folder is None:
            raise ExitError(
                ExitStatus.USAGE, _("The roster has new people. Use --invitations to save their codes.")
            )
        labelled = [replace(each, classes=self._classes[each.username]) for each in invitations]
        labelled.sort(key=lambda each: each.classes[:1])
        rows = [(each.username, each.name, ", ".join(each.classes), each.code) for each in labelled]
        table = await save_csv(
            self._folder / f"{self._name}.csv", ("username", "name", "classes", "code"), rows
        )
        printout = table.with_suffix(".pdf")
        self.paths = [table, printout]
        await save_invitations(self._session, invitations=tuple(labelled), destination=printout, per_page=3)

    def _remove(self) -> None:
        while self.paths:
            filesystem.remove(self.paths.pop(), missing_ok=True)


async def _import(session: Session, options: argparse.Namespace) -> CommandReport:
    require_administrator(session)
    plan = await _preview(session, options)
    removed = await _skip_removed_staff(session, plan)
    deactivated = []
    if not options.reactivate:  # An administrator may have locked them out.
        deactivated = [change.account for change in plan.changed if not change.account.active]
        plan.changed = [change for change in plan.changed if change.account.active]
    problems = _row_problems(plan)
    leavers = _confirm_leavers(plan, options.remove_leavers, problems)
    ended = await importer.preview_roster_departures(session, plan, leavers)
    files = _InvitationFiles(session, plan, options.invitations)
    error: Exception | None = None
    notice = ""
    if options.dry_run:
        reviews = await list_group_reviews(session, plan)
    else:
        with ProgressBar() as progress:
            outcome = await importer.import_roster(
                session,
                plan,
                confirmed_leavers=leavers,
                on_progress=progress,
                before_inviting=files.save_before_sending,
            )
        problems += _write_problems(outcome)
        notice = outcome.notice
        reviews = outcome.group_reviews
        try:
            if len(outcome.invited.invitations) < len(plan.new):
                await files.save(outcome.invited.invitations)
            await settle_outbox(session)
        except ClientError as failure:
            error = failure
    if problems and error is None:
        error = ExitError(
            ExitStatus.INCOMPLETE,
            _("Part of the roster cannot be imported."),
            hint=_("Correct the problems that are listed, then run the same command again."),
        )
    result = {
        "new": [new.person.username for new in plan.new],
        "changed": [_change_as_json(change) for change in plan.changed],
        "unchanged": len(plan.unchanged),
        "inactive": sum(not entry.active for entry in plan.skipped),
        "kept_deactivated": [account.username for account in deactivated],
        "kept_removed": [account.username for account in removed],
        "leavers": [leaver.account.username for leaver in plan.departed],
        "removes_leavers": bool(leavers),
        "ended_enrolments": len(ended),
        "groups_to_review": [
            {"course": review.course_id, "username": review.username, "group": review.group or None}
            for review in reviews
        ],
        "problems": problems,
        "warnings": plan.warnings,
        "invitations": [str(path) for path in files.paths],
    }
    lines = _describe(plan, bool(leavers), len(ended))
    kept = _("{name} ({username}) stays deactivated. Use --reactivate if they have returned.")
    lines += [kept.format(name=account.name, username=account.username) for account in deactivated]
    kept = _("{name} ({username}) was removed from the staff. Restore them in the app if they have returned.")
    lines += [kept.format(name=account.name, username=account.username) for account in removed]
    lines += [_("Invitations: {path}").format(path=path) for path in files.paths]
    lines += [f"! {each.name} ({each.username}): {describe_group_review(each)}" for each in reviews]
    if notice:
        lines.append(notice)
    return CommandReport(result, lines + plan.warnings + problems, error)


async def _skip_removed_staff(session: Session, plan: RosterPlan) -> list[AccountRow]:
    """Drop the changes that would undo the deactivation or demotion of staff, and return their accounts."""
    removed = [change.account for change in plan.changed if await _restores_staff(session, change)]
    plan.changed = [change for change in plan.changed if change.account not in removed]
    return removed


async def _restores_staff(session: Session, change: AccountChange) -> bool:
    account = change.account
    if account.role is not Role.STUDENT and not account.active:
        return True
    if change.role in (None, Role.STUDENT) or account.role is Role.ADMINISTRATOR:
        return False
    role_changes = AuditFilter(account.person, (PersonSetRole.KIND, PersonSetRole.KIND))
    rows = await session.query(list_audit_entries, role_changes, limits.MAX_NUMBER, MAX_AUDIT_ROWS)
    return any(row.about == account.person and not row.is_rejected for row in rows)


async def _preview(session: Session, options: argparse.Namespace) -> RosterPlan:
    tables = await importer.open_roster(options.file, session.school_locale.script)
    table = _choose_table(tables, options.sheet)
    columns = dict(options.column)
    table = _number_columns(table) if options.no_headings else recall_headings(table, columns)
    unknown = columns.keys() - {heading.casefold() for heading in table.headings}
    if unknown:
        raise InvalidFileError(_("The roster has no column with this heading."), location=min(unknown))
    role = Role[options.role.upper()] if options.role else None
    mapping = _declared_mapping(table, columns)
    chosen = RosterOptions(
        role,
        mapping,
        options.extra_class,
        year=find_year(await load_years(session), options.year).id if options.year else 0,
        regroups=options.regroup,
        erasures_checked=options.erasures_checked,
    )
    plan = await importer.preview_table(session, table, chosen)
    if plan.refusal:
        hint = _("Choose the year with --year, or use --regroup if the classes change during this year.")
        raise InvalidInputError(plan.refusal, hint=hint)
    if plan.needs_role:
        raise InvalidInputError(_("Some new people have no role in the file. Choose one with --role."))
    plan.warnings.extend(table.describe_hidden())
    ignored = ignored_columns(table, mapping)
    titles = [
        table.column_title(column) for column in ignored if table.headings[column].casefold() not in columns
    ]
    if titles:
        plan.warnings.append(_("Columns that are not imported: {names}.").format(names=", ".join(titles)))
    return plan


def _declared_mapping(table: RosterTable, columns: Mapping[str, str]) -> ColumnMapping:
    """Return what the headings and `--column` say.

    Raises:
        InvalidFileError: Other columns seem to hold the names, or part of them. Nobody would check a guess.
    """
    mapping = suggest_mapping(table.headings, columns)
    options = [
        f'--column "{table.headings[column]}={field}"'
        for field, suggested in suggest_columns(table, columns).items()
        for column in suggested
        if field not in mapping and table.headings[column]
    ]
    if options:
        hint = _("If this is right, add {options}. To ignore a column, leave out the word after its “=”.")
        raise InvalidFileError(
            _("The headings do not say which columns hold the whole name."),
            hint=hint.format(options=" ".join(options)),
        )
    return mapping


def _number_columns(table: RosterTable) -> RosterTable:
    """Return a table in which every row is a person, and the headings are "1", "2" and so on."""
    numbers = [str(index + 1) for index in range(len(table.with_headings().headings))]
    return replace(table, cells=((0, numbers), *table.cells)).with_headings(0)


def _choose_table(tables: Sequence[RosterTable], title: str | None) -> RosterTable:
    """Return the roster table that `--sheet` or `--encoding` selects, or the only table.

    An encoding is matched by its codec name, which unlike its title is the same in every language.
    """
    if len(tables) == 1 and title is None:
        return tables[0]
    for table in tables:
        if (table.codec or table.title) == title:
            return table
    if tables[0].is_encoding_uncertain:
        message = _(
            "The roster is not Unicode. Save it as “CSV UTF-8”, or use --encoding with one of: {names}."
        )
        names = [f"{table.codec} = {table.title}" for table in tables]
    else:
        message = _("Use --sheet with one of: {names}.")
        names = [f'"{table.title}"' for table in tables]
    raise InvalidFileError(message.format(names=", ".join(names)))


def _confirm_leavers(plan: RosterPlan, limit: int | None, problems: Sequence[str]) -> set[int]:
    """Return the IDs of the people to remove because the roster no longer lists them or their class.

    A truncated or damaged file makes people look as if they had left. Nobody is therefore removed if there
    are `problems`, or if the user has set no `limit`.

    Raises:
        InvalidFileError: More than `limit` people would be removed.
    """
    if limit is None or problems:
        return set()
    if len(plan.departed) > limit:
        raise InvalidFileError(
            _(
                "Nothing was imported, because the number of leavers is {count} and the limit is {limit}."
            ).format(count=len(plan.departed), limit=limit),
            hint=_("Check that the roster is complete, then raise --remove-leavers."),
        )
    return {leaver.account.person for leaver in plan.departed}


def _describe_skipped(entry: RosterEntry) -> str:
    return _("Line {line} is skipped: {problem}.").format(line=entry.line, problem=entry.problem)


def _row_problems(plan: RosterPlan) -> list[str]:
    uncertain = _(
        "Line {line} is skipped: {name} may be the user {username}. Import the file in the app to decide."
    )
    problems = [_describe_skipped(entry) for entry in plan.skipped if entry.active]
    if plan.unchecked_erasure and not plan.options.erasures_checked:
        problems.append(
            _("Remove erased people from every roster, then import once with --erasures-checked.")
        )
    for match in plan.unconfirmed:
        problems.append(
            uncertain.format(line=match.entry.line, name=match.entry.name, username=match.account.username)
        )
    return problems


def _write_problems(outcome: importer.RosterResult) -> list[str]:
    problems = [f"{invitation.name}: {reason}" for invitation, reason in outcome.invited.rejected]
    problems += outcome.problems
    if outcome.invited.failure:
        problems.append(outcome.invited.failure)
    if not outcome.is_complete:
        problems.append(_("Interrupted. Run the same command again to finish."))
    return problems


def _change_as_json(change: AccountChange) -> dict[str, object]:
    identity = change.rename or change.account
    return {
        "old_username": change.account.username,
        "username": identity.username,
        "name": identity.name,
        "role": (change.role or change.account.role).name.lower(),
        "reactivated": not change.account.active,
        "joins": change.joins,
        "leaves": change.leaves,
    }


def _describe(plan: RosterPlan, removes_leavers: bool, ended_enrolments: int) -> list[str]:
    lines = []
    for new in plan.new:
        details = " · ".join((_(ROLE_LABELS[new.person.role]), *new.classes))
        lines.append(f"+ {new.person.name} ({new.person.username}): {details}")
    for change in plan.changed:
        lines.append(f"~ {change.account.name} ({change.account.username}): {describe_change(change)}")
    lines += [f"- {leaver.account.name} ({leaver.account.username})" for leaver in plan.departed]
    # The other skipped rows are reported as problems.
    lines += [_describe_skipped(entry) for entry in plan.skipped if not entry.active]
    summary = _(
        "New: {new}. Changed: {changed}. Unchanged: {unchanged}. Leavers: {leavers}. Skipped: {skipped}."
    )
    lines.append(
        summary.format(
            new=len(plan.new),
            changed=len(plan.changed),
            unchanged=len(plan.unchanged),
            leavers=len(plan.departed),
            skipped=len(plan.skipped) + len(plan.unconfirmed),
        )
    )
    if ended_enrolments:
        lines.append(_("Course enrolments that end: {count}.").format(count=ended_enrolments))
    if plan.departed and not removes_leavers:
        lines.append(
            _("Leavers are kept. Removing them needs --remove-leavers and a roster without problems.")
        )
    return lines
