"""Which machines may attest the arrival time of remote submissions, and for which periods.

Work from home counts as submitted when it reaches the gateway, which signs that time in an *arrival proof*.
All times are Unix time in milliseconds.

See docs/design/home-access.md#arrival-proofs.
"""

from typing import Final

from lms_desktop.school.deadlines import DAY
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import register_tables
from lms_desktop.school.schema import Database

HANDOVER_MS: Final = 7 * DAY
"""How long a former gateway may still deliver the submissions that it received.

The period is limited, because the machine could also use it to backdate work.
"""

register_tables("""
CREATE TABLE IF NOT EXISTS school_gateway_periods (
    period INTEGER PRIMARY KEY,
    machine INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    closed_at INTEGER
);
""")


class GatewayPeriodRow(Row):
    """A period in which a machine was the gateway.

    `until` is None while the period lasts. `active` is False once the machine has been removed from the
    school.
    """

    since: int
    until: int | None
    active: bool

    def covers(self, arrived: int) -> bool:
        """Return whether the machine was the gateway at that time."""
        return self.since <= arrived and (self.until is None or arrived <= self.until)

    def is_trusted(self, now: int) -> bool:
        """Return whether arrival times signed in this period are trusted for work that commits at `now`."""
        return self.active and (self.until is None or now <= self.until + HANDOVER_MS)


@query
def list_gateway_periods(db: Database, machine: int) -> list[GatewayPeriodRow]:
    """Return the periods in which a machine was the designated gateway, oldest first."""
    sql = """
        SELECT g.timestamp AS since, g.closed_at AS until, q.active FROM school_gateway_periods g
        JOIN school_principals q ON q.number = g.machine WHERE g.machine = ? ORDER BY g.period"""
    return fetch_rows(GatewayPeriodRow, db.execute(sql, (machine,)))


class TrustedGatewayRow(Row):
    """A machine whose arrival proofs count until a time. That is None while it is the gateway."""

    machine: int
    until: int | None


@query
def list_trusted_gateways(db: Database, now: int) -> list[TrustedGatewayRow]:
    """Return the members whose arrival proofs still count. Removing a machine ends that at once."""
    rows = []
    for (machine,) in db.execute("SELECT DISTINCT machine FROM school_gateway_periods").fetchall():
        latest = list_gateway_periods(db, machine)[-1]
        if latest.is_trusted(now):
            rows.append(TrustedGatewayRow(machine, latest.until and latest.until + HANDOVER_MS))
    return rows


def is_gateway(db: Database, machine: int) -> bool:
    """Return whether a machine is the designated gateway now."""
    return any(period.active and period.until is None for period in list_gateway_periods(db, machine))


def is_trusted_gateway(db: Database, machine: int, now: int) -> bool:
    """Return whether the arrival times signed by a current or recent gateway are still trusted at `now`."""
    return any(period.is_trusted(now) for period in list_gateway_periods(db, machine))


def proof_counts(db: Database, machine: int, arrived: int, now: int) -> bool:
    """Return whether to accept a machine's signed statement that work from home arrived at `arrived`.

    The machine must have been the gateway then, and must still be trusted at `now`, when the work commits.
    """
    return any(each.covers(arrived) and each.is_trusted(now) for each in list_gateway_periods(db, machine))


def designate_gateway(db: Database, machine: int | None, now: int) -> None:
    """Make a machine, or none, the gateway from `now`. Idempotent."""
    sql = "UPDATE school_gateway_periods SET closed_at = ? WHERE closed_at IS NULL AND machine IS NOT ?"
    db.execute(sql, (now, machine))
    if machine is not None and not is_gateway(db, machine):
        db.execute("INSERT INTO school_gateway_periods (machine, timestamp) VALUES (?, ?)", (machine, now))
