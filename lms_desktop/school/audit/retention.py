"""How long the school keeps the data of students who have left. Nothing is erased automatically."""

from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school.audit.audit import list_erasures, list_name_entries
from lms_desktop.school.deadlines import add_months, to_local
from lms_desktop.school.machines.lifecycle import get_school
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.people.erasures import erased_username
from lms_desktop.school.people.people import NAME_ORDER_SQL, Role, require_established
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, rule
from lms_desktop.school.schema import Command, Database, Timestamp, Trait

MAX_RETENTION_MONTHS: Final = 1_200


class RetentionSet(Command):
    """Set the retention period in calendar months, or remove it with 0 (administrators)."""

    TRAITS = Trait.RESTORABLE

    months: Annotated[int, Meta(ge=0, le=MAX_RETENTION_MONTHS)]


register_tables("""
CREATE TABLE IF NOT EXISTS school_retention (id INTEGER PRIMARY KEY, months INTEGER NOT NULL);
""")


@rule(
    RetentionSet,
    168,
    N_("{who} tried to change the retention period."),
    N_("{who} removed the retention period."),
    N_("{who} changed the retention period. Months: {subject}"),
)
def _apply_retention_set(db: Database, command: RetentionSet, ctx: CommandContext) -> RuleResult:
    require_established(db, ctx)
    months = command.months
    db.execute("INSERT OR REPLACE INTO school_retention VALUES (1, ?)", (months,))
    return RuleResult((months,), Changes.SCHOOL | Changes.PEOPLE, count=int(months > 0), subject=str(months))


class RetentionRow(Row):
    """How many months the school keeps the data of students who have left, or 0 if no period is set."""

    months: int


@query
def get_retention(db: Database) -> list[RetentionRow]:
    """Return one row with the school's retention period in months, which is 0 if none is set."""
    return fetch_rows(RetentionRow, db.execute("SELECT months FROM school_retention")) or [RetentionRow(0)]


class OverdueLeaverRow(Row):
    """A former student whose data has been kept for longer than the retention period.

    Their account was deactivated at the time ``left_at``, by the log entry at index ``departure``.

    Attributes:
        predates_recovery: A restore or disaster recovery happened after the student left. It may have undone
            a reactivation of the student, or a change of the retention period.
    """

    person: int
    name: str
    username: str
    departure: int
    left_at: int
    predates_recovery: bool


@query
def list_overdue_leavers(db: Database, now: Timestamp) -> list[OverdueLeaverRow]:
    """Return, by name, the students who are past the retention period and not completely erased."""
    months = get_retention(db)[0].months
    if not months:
        return []
    zone = get_school(db)[0].zone
    today = to_local(now, zone).date()
    erasures = {row.person: row.position for row in list_erasures(db)}

    def is_erased(leaver: OverdueLeaverRow) -> bool:
        return (
            erasures.get(leaver.person, 0) > leaver.departure
            and leaver.username == erased_username(leaver.person)
            and len(list_name_entries(db, leaver.person)) == 1  # Only the placeholder is left.
        )

    # A clock correction can move a time too far back, so the period starts at the correction instead.
    sql = f"""
        SELECT p.person, p.name, p.username, d.position AS departure,
            (SELECT max(d.timestamp, coalesce(max(c.timestamp), 0)) FROM school_clock_corrections c
                WHERE c.position > d.position AND d.timestamp >= c.since - c.ahead) AS left_at,
            d.position < (SELECT max(position) FROM school_epochs) AS predates_recovery
        FROM school_departures d JOIN school_people p ON p.person = d.person
        WHERE p.role = ? ORDER BY {NAME_ORDER_SQL}"""
    return [
        leaver
        for leaver in fetch_rows(OverdueLeaverRow, db.execute(sql, (Role.STUDENT,)))
        if today > add_months(to_local(leaver.left_at, zone).date(), months) and not is_erased(leaver)
    ]
