"""Track whether the school's rosters have been checked since a person's name was erased.

An erasure leaves nothing by which a roster's row could be recognised, not even a hash, because a hash would
confirm a guess of who was erased. Any new row might therefore be the erased person. Imports add nobody until
an administrator confirms that the rosters no longer list that person.
"""

from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.erasures import erased_username
from lms_desktop.school.people.people import require_administrator
from lms_desktop.school.queries import Row, query
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, require, rule
from lms_desktop.school.schema import Command, Database, Number


class RosterCheck(Command):
    """Confirm that rosters omit everyone whose name was erased up to a log index (administrators)."""

    position: Number


register_tables("CREATE TABLE IF NOT EXISTS school_roster_checks (checked INTEGER PRIMARY KEY);")


@rule(
    RosterCheck,
    793,
    N_("{who} tried to confirm that erased people were removed from the rosters."),
    N_("{who} confirmed that erased people were removed from the rosters."),
)
def _apply_roster_check(db: Database, command: RosterCheck, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    require(command.position < ctx.index, Outcome.INVALID)
    db.execute("INSERT OR IGNORE INTO school_roster_checks VALUES (?)", (command.position,))
    return RuleResult((command.position,), Changes.PEOPLE)


class NameErasureRow(Row):
    """The log index at which a person's name was erased."""

    position: int


@query
def list_unchecked_erasures(db: Database) -> list[NameErasureRow]:
    """Return the erasures of names that no `RosterCheck` covers."""
    sql = """SELECT person, username, position FROM school_people
        WHERE position > (SELECT coalesce(max(checked), 0) FROM school_roster_checks)"""
    return [
        NameErasureRow(position)
        for person, username, position in db.execute(sql)
        if username == erased_username(person)
    ]
