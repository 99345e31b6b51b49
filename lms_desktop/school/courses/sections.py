"""Section headings and the order of a course's materials.

Headings and materials form one list, ordered by ``sort_order``, and a section extends to the next heading.
Each command moves one item, so concurrent moves both take effect. Removed and archived items keep their
position, because a concurrent move may refer to them.
"""

from collections.abc import Sequence
from itertools import takewhile

from lms_desktop.i18n import N_
from lms_desktop.school.courses.courses import require_instructor
from lms_desktop.school.courses.materials import require_material
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.revisions import add_first_revision, add_revision, revision_eraser
from lms_desktop.school.rules import CommandContext, RuleResult, insert, register_tables, require_row, rule
from lms_desktop.school.schema import Command, Database, Number, Title, Trait
from lms_desktop.wire import Record


class Section(Record):
    """The content of a section heading. In a copied course, ``origin`` is the original's stable ID."""

    title: Title
    origin: Number | None = None


class SectionPublish(Command):
    """Add a section at the end of a course's materials (course staff)."""

    TRAITS = Trait.RESTORABLE

    course: Number
    content: Section


class SectionEdit(Command):
    """Rename a section (course staff). ``replaces`` is the revision that the edit is based on."""

    TRAITS = Trait.RESTORABLE

    section: Number
    replaces: Number
    content: Section


class SectionRemove(Command):
    """Remove a section heading (course staff). Its materials join the preceding section."""

    TRAITS = Trait.RESTORABLE

    section: Number


class MaterialMove(Command):
    """Move a material or a whole section ``before`` another item, or to the end if None (course staff)."""

    TRAITS = Trait.RESTORABLE

    item: Number
    before: Number | None


register_tables("""
CREATE TABLE IF NOT EXISTS school_sections (
    section INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    revision INTEGER NOT NULL,
    removed INTEGER NOT NULL,
    position INTEGER NOT NULL,
    sort_order INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_sections_course ON school_sections (course);
""")


def _require_section(db: Database, section: int) -> int:
    """Return the section's course. Reject an unknown ID."""
    sql = "SELECT course FROM school_sections WHERE section = ?"
    (course,) = require_row(db, Outcome.UNKNOWN_SECTION, sql, (section,))
    return int(course)


@rule(
    SectionPublish,
    63,
    N_("{who} tried to add a section."),
    N_("{who} added the section “{subject}” in “{course}”."),
    erase=revision_eraser(Section),
)
def _apply_section_publish(db: Database, command: SectionPublish, ctx: CommandContext) -> RuleResult:
    require_instructor(db, command.course, ctx)
    section = add_first_revision(db, command.content, ctx)
    insert(
        db,
        "school_sections",
        section=section,
        course=command.course,
        revision=section,
        removed=False,
        position=ctx.index,
        sort_order=ctx.index,
    )
    return RuleResult(
        (command.course, section),
        Changes.MATERIALS,
        course=command.course,
        subject=command.content.title,
        subject_index=ctx.index,
    )


@rule(
    SectionEdit,
    64,
    N_("{who} tried to rename a section."),
    N_("{who} renamed a section to “{subject}” in “{course}”."),
    erase=revision_eraser(Section),
)
def _apply_section_edit(db: Database, command: SectionEdit, ctx: CommandContext) -> RuleResult:
    course = _require_section(db, command.section)
    require_instructor(db, course, ctx)
    conflicting = add_revision(db, "section", command.section, command.replaces, command.content, ctx)
    return RuleResult(
        (command.section, ctx.record_id, conflicting),
        Changes.MATERIALS,
        course=course,
        subject=command.content.title,
        subject_index=ctx.index,
    )


@rule(
    SectionRemove,
    65,
    N_("{who} tried to remove a section."),
    N_("{who} removed a section heading in “{course}”."),
)
def _apply_section_remove(db: Database, command: SectionRemove, ctx: CommandContext) -> RuleResult:
    course = _require_section(db, command.section)
    require_instructor(db, course, ctx)
    db.execute("UPDATE school_sections SET removed = 1 WHERE section = ?", (command.section,))
    return RuleResult((command.section,), Changes.MATERIALS, course=course)


def order_after_move(items: Sequence[tuple[int, bool]], item: int, before: int | None) -> list[int]:
    """Return the item IDs in their new order after a move. A heading moves with its materials.

    Args:
        items: (ID, is heading) in the current order.
        item: The ID to move.
        before: The ID to insert it before. None or an unknown ID means the end.
    """
    numbers = [number for number, _is_heading in items]
    start = numbers.index(item)
    end = start + 1
    if items[start][1]:
        end += len(list(takewhile(lambda entry: not entry[1], items[end:])))
    moved, remaining = numbers[start:end], numbers[:start] + numbers[end:]
    if before in moved:
        return numbers
    target = remaining.index(before) if before in remaining else len(remaining)
    return remaining[:target] + moved + remaining[target:]


@rule(
    MaterialMove,
    66,
    N_("{who} tried to move a material or a section."),
    N_("{who} moved a material or a section in “{course}”."),
)
def _apply_material_move(db: Database, command: MaterialMove, ctx: CommandContext) -> RuleResult:
    """Permute the course's existing sort orders. No new values are introduced."""
    section_row = db.execute(
        "SELECT course FROM school_sections WHERE section = ?", (command.item,)
    ).fetchone()
    course = section_row[0] if section_row else require_material(db, command.item).course
    require_instructor(db, course, ctx)
    old_order = db.execute(
        "SELECT sort_order, material, 0 FROM school_materials WHERE course = :course UNION ALL "
        "SELECT sort_order, section, NOT removed FROM school_sections "
        "WHERE course = :course ORDER BY sort_order",
        {"course": course},
    ).fetchall()
    items = order_after_move(
        [(item, is_heading) for _sort_order, item, is_heading in old_order], command.item, command.before
    )
    for (sort_order, old_item, _is_heading), item in zip(old_order, items, strict=True):
        if item != old_item:
            for item_type in ("material", "section"):
                db.execute(
                    f"UPDATE school_{item_type}s SET sort_order = ? WHERE {item_type} = ?", (sort_order, item)
                )
    return RuleResult((command.item, command.before), Changes.MATERIALS, course=course, audited=False)


class SectionRow(Row):
    """A section, which contains the materials between its ``sort_order`` and the next section's."""

    section: int
    revision: int
    content: Section
    sort_order: int

    @property
    def stable_id(self) -> int:
        """The ID by which assignments refer to it. It is the same in every copy of the course."""
        return self.content.origin or self.section


@query
def list_sections(db: Database, course: int) -> list[SectionRow]:
    """Return a course's sections in display order."""
    cursor = db.execute(
        "SELECT s.*, r.content FROM school_sections s JOIN school_revisions r ON r.revision = s.revision "
        "WHERE s.course = ? AND NOT s.removed ORDER BY s.sort_order",
        (course,),
    )
    return fetch_rows(SectionRow, cursor)
