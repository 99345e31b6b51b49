"""Materials: what every machine holds for a course to read."""

from typing import Annotated, NamedTuple

from msgspec import Meta

from lms_desktop.school import limits
from lms_desktop.school.courses import is_enrolled, require_teacher
from lms_desktop.school.drafts import PUBLISHERS, FromDraft, publish_to
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, query, rows
from lms_desktop.school.rulebook import CommandContext, Done, find, insert, refuse_unless, rule, tables
from lms_desktop.school.schema import HIDDEN, Command, Content, Database, Number, Text, Title
from lms_desktop.school.versions import ReaderRow, edit, empties_revisions
from lms_desktop.translation import N_
from lms_desktop.trust.receipts import MAX_FILES, WorkFiles
from lms_desktop.trust.wire import Hash, Record


class FileSet(Record):
    """Clear files, which lie one after the other in the blob of this ``manifest``."""

    manifest: Hash
    files: WorkFiles
    empty_folders: Annotated[
        tuple[Annotated[str, Meta(max_length=250)], ...], Meta(max_length=MAX_FILES)
    ] = ()

    @property
    def size(self) -> int:
        """Bytes of all together."""
        return sum(file.size for file in self.files)


Link = Annotated[
    str,
    Meta(
        max_length=limits.LINK,
        pattern=rf"\A(https?://[^/\u0000-\u0020{HIDDEN}][^\u0000-\u0020{HIDDEN}]*)?\Z",
        description=N_("must begin with https:// or http:// and have no spaces"),
    ),
    Content(""),
]
"""The address of a page in the web; empty for none."""
Files = Annotated[FileSet, Content(None)] | None
"""Of a thing that may have none; a purge takes them away whole."""


class Solutions(Record):
    """Marks the solutions of the assignment whose stable id is ``assignment``.

    They are a draft until staff release them. After that, the tutor quotes them once the assignment is closed
    or staff have ``opened`` them to it.
    """

    assignment: Number
    opened: bool = False


class Material(Record):
    """What a material is: files, a page written in Markdown, or a link to a page elsewhere."""

    title: Title
    files: Files = None
    text: Text = ""
    link: Link = ""
    solutions: Solutions | None = None


class MaterialPublish(Command):
    """Staff publish a material to the course."""

    course: Number
    content: Material
    draft: FromDraft | None = None


class MaterialEdit(Command):
    """Staff change what a material is. ``replaces`` is the revision that they saw."""

    material: Number
    replaces: Number
    content: Material


class MaterialArchive(Command):
    """Staff put a material into the archive, or take it out."""

    material: Number
    archived: bool


class MaterialRead(Command):
    """A student has read a revision of a material."""

    material: Number
    revision: Number


tables("""
CREATE TABLE IF NOT EXISTS school_materials (
    material INTEGER PRIMARY KEY, course INTEGER NOT NULL, revision INTEGER NOT NULL,
    archived INTEGER NOT NULL, stamp INTEGER NOT NULL, position INTEGER NOT NULL, place INTEGER NOT NULL);
CREATE INDEX IF NOT EXISTS school_materials_course ON school_materials (course);
CREATE TABLE IF NOT EXISTS school_reads (
    material INTEGER NOT NULL, student INTEGER NOT NULL, revision INTEGER NOT NULL, stamp INTEGER NOT NULL,
    PRIMARY KEY (material, student)) WITHOUT ROWID;
""")


class _Current(NamedTuple):
    """What rules ask of a material: its course, and its current revision, that came at ``position``."""

    course: int
    revision: int
    title: str
    position: int


def require_material(db: Database, material: int) -> _Current:
    """Refuses if there is no such material."""
    row = find(
        db,
        Outcome.UNKNOWN_MATERIAL,
        "SELECT m.course, m.revision, r.title, r.position FROM school_materials m "
        "JOIN school_revisions r ON r.revision = m.revision WHERE m.material = ?",
        (material,),
    )
    return _Current(*row)


@rule(
    MaterialPublish,
    60,
    N_("{who} tried to publish a material."),
    N_("{who} published the material “{subject}” in “{course}”."),
    N_("{who} published the material “{subject}” in “{course}”, as {person} had planned."),
    signers=PUBLISHERS,
    erase=empties_revisions(Material),
)
def _material_publish(db: Database, command: MaterialPublish, ctx: CommandContext) -> Done:
    material, planner, _, place = publish_to(db, command, command.course, ctx)
    insert(
        db,
        "school_materials",
        material=material,
        course=command.course,
        revision=material,
        archived=False,
        stamp=ctx.stamp,
        position=ctx.index,
        place=place,
    )
    return Done(
        (command.course, material),
        Changes.MATERIALS,
        course=command.course,
        person=planner,
        count=int(planner is not None),
        subject=command.content.title,
        quoted=ctx.index,
    )


@rule(
    MaterialEdit,
    61,
    N_("{who} tried to edit a material."),
    N_("{who} edited the material “{subject}” in “{course}”."),
    erase=empties_revisions(Material),
)
def _material_edit(db: Database, command: MaterialEdit, ctx: CommandContext) -> Done:
    course = require_material(db, command.material).course
    require_teacher(db, course, ctx)
    conflicting = edit(db, "material", command.material, command.replaces, command.content, ctx)
    return Done(
        (command.material, ctx.reference, conflicting),
        Changes.MATERIALS,
        course=course,
        subject=command.content.title,
        quoted=ctx.index,
    )


@rule(
    MaterialArchive,
    62,
    N_("{who} tried to archive or restore a material."),
    N_("{who} restored the material “{subject}” in “{course}”."),
    N_("{who} archived the material “{subject}” in “{course}”."),
)
def _material_archive(db: Database, command: MaterialArchive, ctx: CommandContext) -> Done:
    known = require_material(db, command.material)
    require_teacher(db, known.course, ctx)
    db.execute(
        "UPDATE school_materials SET archived = ? WHERE material = ?", (command.archived, command.material)
    )
    return Done(
        (command.material, command.archived),
        Changes.MATERIALS,
        course=known.course,
        count=int(command.archived),
        subject=known.title,
        quoted=known.position,
    )


@rule(
    MaterialRead,
    140,
    N_("{who} tried to mark a material as read."),
    N_("{who} read “{subject}” in “{course}”."),
)
def _material_read(db: Database, command: MaterialRead, ctx: CommandContext) -> Done:
    course = require_material(db, command.material).course
    refuse_unless(is_enrolled(db, course, ctx.author), Outcome.NOT_ENROLLED)
    find(
        db,
        Outcome.UNKNOWN_REVISION,
        "SELECT 1 FROM school_revisions WHERE revision = ? AND thing = ?",
        (command.revision, command.material),
    )
    db.execute(
        "INSERT INTO school_reads VALUES (?, ?, ?, ?) "
        "ON CONFLICT DO UPDATE SET revision = excluded.revision, stamp = excluded.stamp",
        (command.material, ctx.author, command.revision, ctx.stamp),
    )
    return Done((command.material, command.revision), Changes.PROGRESS, course=course, audited=False)


class MaterialRow(Row):
    """A material, which stands at its ``place`` among others and the sections. ``read`` is the revision that
    the person read, none if unread; ``readers`` are students who read any revision."""

    course: int
    course_title: str
    material: int
    revision: int
    content: Material
    archived: bool
    read: int | None
    readers: int
    published: int
    stamp: int
    place: int


_MATERIALS = """
SELECT m.*, t.title AS course_title, r.content, r.stamp, m.stamp AS published,
    (SELECT d.revision FROM school_reads d WHERE d.material = m.material AND d.student = :person) AS read,
    (SELECT count(*) FROM school_reads d JOIN school_enrolments e
        ON e.course = m.course AND e.student = d.student AND e.active
        WHERE d.material = m.material) AS readers
FROM school_materials m JOIN school_revisions r ON r.revision = m.revision
JOIN school_courses c ON c.course = m.course JOIN school_revisions t ON t.revision = c.revision
"""


@query
def materials(db: Database, course: int, person: int) -> list[MaterialRow]:
    """A course's materials in their order, with a person's read marks."""
    return rows(
        MaterialRow,
        db.execute(
            _MATERIALS + "WHERE m.course = :course ORDER BY m.place",
            {"course": course, "person": person},
        ),
    )


@query
def material(db: Database, number: int, person: int) -> list[MaterialRow]:
    """One material, or nothing."""
    return rows(
        MaterialRow,
        db.execute(_MATERIALS + "WHERE m.material = :material", {"material": number, "person": person}),
    )


@query
def new_materials(db: Database, student: int) -> list[MaterialRow]:
    """Materials that a student has not read as they now are, the newest first."""
    where = """
        WHERE NOT c.archived AND NOT m.archived AND read IS NOT m.revision
        AND m.course IN (SELECT e.course FROM school_enrolments e WHERE e.student = :person AND e.active)
        ORDER BY r.position DESC
        """
    return rows(MaterialRow, db.execute(_MATERIALS + where, {"person": student}))


@query
def material_readers(db: Database, material: int) -> list[ReaderRow]:
    """Every enrolled student of a material's course, by name, with what they read of it."""
    return rows(
        ReaderRow,
        db.execute(
            """
            SELECT p.person, p.name, p.login, d.stamp AS read, d.revision IS m.revision AS current
            FROM school_materials m
            JOIN school_enrolments e ON e.course = m.course AND e.active
            JOIN school_people p ON p.person = e.student
            LEFT JOIN school_reads d ON d.material = m.material AND d.student = e.student
            WHERE m.material = ? ORDER BY p.name, p.person
            """,
            (material,),
        ),
    )


def new_manifest(db: Database, index: int) -> bytes | None:
    """Return the manifest hash of the course files that were first published at this log index, if any."""
    sql = """
        SELECT manifest FROM school_revisions r WHERE position = ? AND manifest NOT NULL AND NOT EXISTS (
            SELECT 1 FROM school_revisions WHERE manifest = r.manifest AND position < r.position)"""
    row = db.execute(sql, (index,)).fetchone()
    return None if row is None else row[0]


def material_manifests(db: Database) -> list[bytes]:
    """Materials and assignments' files, which every machine holds, in the order of publishing: earlier
    revisions and archived ones too, because their history can still be opened."""
    found = db.execute(
        "SELECT manifest FROM school_revisions WHERE manifest NOT NULL "
        "GROUP BY manifest ORDER BY min(position)"
    )
    return [manifest for (manifest,) in found]
