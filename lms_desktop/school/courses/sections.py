"""The headings of a course plan: sections and subheadings."""

from lms_desktop.i18n import N_
from lms_desktop.school.courses.courses import require_instructor
from lms_desktop.school.courses.drafts import PUBLISHERS, DraftReference, publish_to_course
from lms_desktop.school.courses.plan import clear_plan_record
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.remote import Remote, Scope, Viewer
from lms_desktop.school.revisions import add_revision, revision_eraser
from lms_desktop.school.rules import CommandContext, RuleResult, insert, register_tables, require_row, rule
from lms_desktop.school.schema import Command, Database, Number, Text, Title, Trait
from lms_desktop.wire import Record


class Section(Record):
    """A heading with a Markdown summary. A subheading labels part of a section, and contains nothing."""

    title: Title
    text: Text = ""
    is_subheading: bool = False


class SectionPublish(Command):
    """Publish a heading (course staff)."""

    TRAITS = Trait.RESTORABLE

    course: Number
    content: Section
    draft: DraftReference | None = None
    plan_id: Number | None = None


class SectionEdit(Command):
    """Edit a heading (course staff). ``replaces`` is the revision that the edit is based on."""

    TRAITS = Trait.RESTORABLE

    section: Number
    replaces: Number
    content: Section


class SectionRemove(Command):
    """Remove a section heading (course staff). Its items join the preceding section."""

    TRAITS = Trait.RESTORABLE

    section: Number


register_tables("""
CREATE TABLE IF NOT EXISTS school_sections (
    section INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    revision INTEGER NOT NULL,
    position INTEGER NOT NULL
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
    signers=PUBLISHERS,
    erase=revision_eraser(Section),
)
def _apply_section_publish(db: Database, command: SectionPublish, ctx: CommandContext) -> RuleResult:
    section = publish_to_course(
        db,
        command,
        command.course,
        ctx,
        command.plan_id or ctx.record_id,
        is_section=not command.content.is_subheading,
    ).number
    insert(
        db,
        "school_sections",
        section=section,
        course=command.course,
        revision=section,
        position=ctx.index,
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
    N_("{who} tried to edit a section."),
    N_("{who} edited the section “{subject}” in “{course}”."),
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
    db.execute("INSERT INTO school_unpublished_items VALUES (?, ?, 'section')", (command.section, course))
    db.execute("DELETE FROM school_sections WHERE section = ?", (command.section,))
    clear_plan_record(db, command.section)
    return RuleResult((command.section,), Changes.MATERIALS, course=course)


class SectionRow(Row):
    """A heading that was ``published`` at a Unix time in ms."""

    section: int
    revision: int
    content: Section
    sort_order: int
    plan_id: int
    published: int


_SECTIONS = """
    SELECT s.*, r.content, p.plan_id, p.sort_order, f.timestamp AS published
    FROM school_sections s JOIN school_revisions f ON f.revision = s.section
    JOIN school_revisions r ON r.revision = s.revision JOIN school_plan p ON p.record = s.section
"""


def _is_in_own_course(viewer: Viewer, row: SectionRow) -> bool:
    rows = "school_sections JOIN school_enrolments USING (course)"
    return viewer.exists(f"{rows} WHERE section = :key AND student = :student AND active", row.section)


@query(remote=Remote(rows=Scope.NONE, where=_is_in_own_course))
def get_section(db: Database, section: int) -> list[SectionRow]:
    """Return a heading, or no rows if it is not published."""
    return fetch_rows(SectionRow, db.execute(_SECTIONS + "WHERE s.section = ?", (section,)))


@query(remote=Remote(rows=Scope.NONE, arguments=Scope.COURSE))
def list_sections(db: Database, course: int) -> list[SectionRow]:
    """Return a course's published sections and subheadings in the order of its plan."""
    sql = _SECTIONS + "WHERE s.course = ? ORDER BY p.sort_order"
    return fetch_rows(SectionRow, db.execute(sql, (course,)))
