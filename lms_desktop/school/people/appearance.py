"""Each person's theme and display size. They are not encrypted, so that they survive a key reset."""

from collections.abc import Sequence
from typing import Annotated, Literal

from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.people.erasures import ErasureStamp, require_written_after_erasure
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import CommandContext, RuleResult, execute_for_entries, register_tables, rule
from lms_desktop.school.schema import Command, Database, Erasable, Trait

Scheme = Literal["system", "light", "dark"]
Percent = Literal[100, 125, 150, 175, 200]


class AppearanceRow(Row):
    """A colour scheme, and a display size as a percentage of the system's."""

    scheme: Scheme = "system"
    scale_percent: Percent = 100


class AppearanceSet(Command):
    """Set the author's own theme and display size (anyone)."""

    TRAITS = Trait.RESENT | Trait.BOOKKEEPING

    scheme: Annotated[Scheme, Erasable("system")]
    scale_percent: Annotated[Percent, Erasable(100)]
    erasure_stamp: ErasureStamp = 0


register_tables("""
CREATE TABLE IF NOT EXISTS school_appearances (
    person INTEGER PRIMARY KEY,
    scheme TEXT NOT NULL,
    scale_percent INTEGER NOT NULL,
    position INTEGER NOT NULL
);
""")


def _erase_appearances(db: Database, positions: Sequence[int]) -> None:
    sql = "UPDATE school_appearances SET scheme = 'system', scale_percent = 100 WHERE position"
    execute_for_entries(db, sql, positions)


@rule(
    AppearanceSet,
    470,
    N_("{who} tried to change their display settings."),
    N_("{who} changed their display settings."),
    erase=_erase_appearances,
)
def _apply_appearance_set(db: Database, command: AppearanceSet, ctx: CommandContext) -> RuleResult:
    require_written_after_erasure(db, ctx.author, command.erasure_stamp)
    values = (ctx.author, command.scheme, command.scale_percent, ctx.index)
    db.execute("INSERT OR REPLACE INTO school_appearances VALUES (?, ?, ?, ?)", values)
    return RuleResult((), Changes.PEOPLE, student=ctx.author)


@query(remote=Remote("person", rows=Scope.NONE))
def get_appearance(db: Database, person: int) -> list[AppearanceRow]:
    """Return one row, which has the defaults if the person has chosen nothing."""
    sql = "SELECT scheme, scale_percent FROM school_appearances WHERE person = ?"
    return fetch_rows(AppearanceRow, db.execute(sql, (person,))) or [AppearanceRow()]
