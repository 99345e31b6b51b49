"""The course plan: one ordered list of a course's sections, materials, assignments and their drafts.

An entry's plan ID is chosen by its author and is unique within the course. It stays the same while the
entry's record changes through drafting and publishing, and in copies of the course. An entry without a record
holds the place of something that is deleted, not yet created, or a quiz draft. It is never removed, because a
concurrent move may refer to it.

A section extends to the next section. The plan holds no titles, so of a draft it reveals only the position
and whether it is a section.

A move names its items, a section and a neighbour, instead of replacing the whole order, so two instructors'
concurrent moves both apply. Moving an unknown ID reserves its place, so placing an item and creating it can
commit in either order.
"""

from collections.abc import Mapping, Sequence
from typing import Annotated, Final

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.courses import require_instructor
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import CommandContext, RuleResult, register_tables, require, rule, select_int
from lms_desktop.school.schema import Command, Database, Number, Trait, length_range
from lms_desktop.wire import Count

NO_SECTION: Final = 0
"""Stands for the part of a plan above its first section."""


class PlanMove(Command):
    """Reorder the entries of a course plan, as `order_after_move` describes (course staff).

    An unknown plan ID gets an empty entry, which holds the place of an item that does not exist yet.
    """

    TRAITS = Trait.RESTORABLE

    course: Number
    items: Annotated[tuple[Number, ...], length_range(1, limits.MAX_PLAN_ENTRIES)]
    section: Count | None = None
    before: Number | None = None


register_tables("""
CREATE TABLE IF NOT EXISTS school_plan (
    course INTEGER NOT NULL,
    plan_id INTEGER NOT NULL,
    record INTEGER,
    is_section INTEGER NOT NULL,
    sort_order INTEGER NOT NULL,
    PRIMARY KEY (course, plan_id)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS school_plan_record ON school_plan (record);
""")


def order_after_move(
    entries: Mapping[int, bool], items: Sequence[int], section: int | None, before: int | None
) -> list[int]:
    """Return the plan IDs in their order after a move.

    The destination names its section as well as its neighbour, so the items arrive in the intended section
    even if a colleague has moved the neighbour elsewhere.

    Args:
        entries: Whether each plan ID is a section, in the current order.
        items: What to move, in its new order. A section takes its contents along, and never splits another.
        section: The section to move into, `NO_SECTION`, or None for wherever `before` is.
        before: The entry to precede. If it is None or not in `section`, the items go to the end.
    """

    def section_end(order: list[int], start: int) -> int:
        return next((index for index in range(start, len(order)) if entries[order[index]]), len(order))

    order = list(entries)
    moved: dict[int, None] = {}
    for item in items:
        moved[item] = None
        if entries.get(item):
            start = order.index(item) + 1
            moved.update(dict.fromkeys(order[start : section_end(order, start)]))
    if before in moved or section in moved:
        return order
    rest = [entry for entry in order if entry not in moved]
    start, end = 0, len(rest)
    if section is not None and (section == NO_SECTION or section in entries):
        start = 0 if section == NO_SECTION else rest.index(section) + 1
        end = section_end(rest, start)
    target = next((index for index in range(start, end) if rest[index] == before), end)
    if any(map(entries.get, moved)):
        target = section_end(rest, target)
    return [*rest[:target], *moved, *rest[target:]]


@rule(
    PlanMove,
    66,
    N_("{who} tried to reorder a course."),
    N_("{who} reordered “{course}”."),
)
def _apply_plan_move(db: Database, command: PlanMove, ctx: CommandContext) -> RuleResult:
    require_instructor(db, command.course, ctx)
    sql = "SELECT plan_id, is_section FROM school_plan WHERE course = ? ORDER BY sort_order"
    entries = dict(db.execute(sql, (command.course,)))
    order = order_after_move(entries, command.items, command.section, command.before)
    require(len(order) <= limits.MAX_PLAN_ENTRIES, Outcome.PLAN_FULL)
    unmoved = set(enumerate(entries))
    db.executemany(
        "INSERT INTO school_plan (course, sort_order, plan_id, is_section) VALUES (?, ?, ?, 0) "
        "ON CONFLICT DO UPDATE SET sort_order = excluded.sort_order",
        [(command.course, *entry) for entry in enumerate(order) if entry not in unmoved],
    )
    effects = (command.course, command.items, command.section, command.before)
    return RuleResult(effects, Changes.MATERIALS, course=command.course, audited=False)


def require_plan_id(db: Database, course: int, replaces: int | None, proposed: int) -> int:
    """Return the plan ID for a new record: that of the record that it `replaces`, or else `proposed`.

    Reject the command if `proposed` is in use or the plan is full.
    """
    sql = "SELECT plan_id FROM school_plan WHERE record = ? AND course = ?"
    if inherited := db.execute(sql, (replaces, course)).fetchone():
        return int(inherited[0])
    sql = "SELECT record FROM school_plan WHERE course = ? AND plan_id = ?"
    if reserved := db.execute(sql, (course, proposed)).fetchone():
        require(reserved[0] is None, Outcome.ALREADY_EXISTS)
    else:
        require(_count_entries(db, course) < limits.MAX_PLAN_ENTRIES, Outcome.PLAN_FULL)
    return proposed


def _count_entries(db: Database, course: int) -> int:
    return select_int(db, "SELECT count(*) FROM school_plan WHERE course = ?", (course,))


def set_plan_record(db: Database, course: int, plan_id: int, record: int, *, is_section: bool) -> None:
    """Point an entry at its current record. A new entry goes to the end."""
    db.execute(
        "INSERT INTO school_plan VALUES (?, ?, ?, ?, ?) "
        "ON CONFLICT DO UPDATE SET record = excluded.record, is_section = excluded.is_section",
        (course, plan_id, record, is_section, _count_entries(db, course)),
    )


def clear_plan_record(db: Database, record: int) -> None:
    """Empty the entry of a deleted record. The contents of a section join the preceding one."""
    db.execute("UPDATE school_plan SET record = NULL, is_section = 0 WHERE record = ?", (record,))


def section_title_sql(record: str) -> str:
    """Return an SQL expression for the title of the published section that is or holds `record`, or ''."""
    return f"""coalesce((
        SELECT hr.title FROM school_plan own
        JOIN school_plan h ON h.course = own.course AND h.is_section AND h.sort_order <= own.sort_order
        LEFT JOIN school_sections hs ON hs.section = h.record
        LEFT JOIN school_revisions hr ON hr.revision = hs.revision
        WHERE own.record = {record} ORDER BY h.sort_order DESC LIMIT 1), '')"""


class PlanEntryRow(Row):
    """An entry of a plan. ``record`` is a section, material, assignment or draft."""

    plan_id: int
    record: int | None
    is_section: bool


@query
def list_plan_entries(db: Database, course: int) -> list[PlanEntryRow]:
    """Return all entries of a course's plan in order, including those without a record."""
    sql = "SELECT plan_id, record, is_section FROM school_plan WHERE course = ? ORDER BY sort_order"
    return fetch_rows(PlanEntryRow, db.execute(sql, (course,)))
