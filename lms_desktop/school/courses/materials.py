"""Course materials and read tracking. Materials are unencrypted and replicated to every machine."""

from collections.abc import Collection
from typing import Annotated, NamedTuple

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.courses import is_enrolled, require_instructor
from lms_desktop.school.courses.drafts import PUBLISHERS, DraftReference, publish_to_course
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import NAME_ORDER_SQL
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.read_marks import has_read_sql, mark_read
from lms_desktop.school.remote import Remote, Scope, Viewer
from lms_desktop.school.revisions import ReaderRow, add_revision, revision_eraser
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    insert,
    register_tables,
    require,
    require_row,
    rule,
)
from lms_desktop.school.schema import (
    FORBIDDEN_CHARACTERS,
    AttachedBlob,
    Command,
    Database,
    Erasable,
    Number,
    Title,
    Trait,
    multiline,
)
from lms_desktop.trust.receipts import MAX_FILES, FileEntries, FileEntry
from lms_desktop.wire import Count, Hash, Record, decode


class Preview(Record):
    """The PDF preview of the office document at index ``file`` of a `FileSet`."""

    file: Count
    size: Count
    sha256: Hash


class FileSet(Record):
    """Unencrypted files and then their previews, concatenated in the blob with this ``manifest`` hash."""

    manifest: Hash
    files: FileEntries
    empty_folders: Annotated[
        tuple[Annotated[str, Meta(max_length=250)], ...], Meta(max_length=MAX_FILES)
    ] = ()
    previews: Annotated[tuple[Preview, ...], Meta(max_length=MAX_FILES)] = ()

    @property
    def files_size(self) -> int:
        """The total size of the files in bytes."""
        return sum(file.size for file in self.files)

    @property
    def size(self) -> int:
        """The size of the blob in bytes."""
        return self.files_size + sum(preview.size for preview in self.previews)

    def locate_previews(self) -> dict[FileEntry, tuple[FileEntry, int]]:
        """Map each file that has a preview to that preview and its offset in the blob."""
        located = {}
        offset = self.files_size
        for preview in self.previews:
            if preview.file < len(self.files):
                located[self.files[preview.file]] = (
                    FileEntry("preview.pdf", preview.size, preview.sha256),
                    offset,
                )
            offset += preview.size
        return located


Link = Annotated[
    str,
    Meta(
        max_length=limits.MAX_LINK_LENGTH,
        pattern=rf"\A(https?://[^/\u0000-\u0020{FORBIDDEN_CHARACTERS}][^\u0000-\u0020{FORBIDDEN_CHARACTERS}]*)?\Z",
        description=N_("must start with https:// or http:// and contain no spaces"),
    ),
    Erasable(""),
]
"""An HTTP or HTTPS URL, or ""."""
PageText = Annotated[str, multiline(limits.MAX_PAGE_LENGTH), Erasable("")]
Files = Annotated[FileSet, Erasable(None)] | None
"""Optional attachments. A purge replaces them with None."""


class Solutions(Record):
    """Marks a material as the solutions to the assignment whose stable ID is ``assignment``.

    Solutions are a draft until staff release them. After that, the tutor may quote them once the assignment
    is closed or staff have set ``opened``.
    """

    assignment: Number
    opened: bool = False


class Material(Record):
    """The content of a material: a Markdown page, or files or a link that ``text`` describes."""

    title: Title
    files: Files = None
    text: PageText = ""
    link: Link = ""
    solutions: Solutions | None = None


class MaterialPublish(Command):
    """Publish a material (course staff)."""

    TRAITS = Trait.RESTORABLE | Trait.COURSE_FILES

    course: Number
    content: Material
    draft: DraftReference | None = None
    plan_id: Number | None = None

    def attached_blob(self) -> AttachedBlob | None:
        files = self.content.files
        return None if files is None else AttachedBlob(files.manifest, files.size)


class MaterialEdit(Command):
    """Edit a material (course staff). ``replaces`` is the revision that the edit is based on."""

    TRAITS = Trait.RESTORABLE | Trait.COURSE_FILES

    material: Number
    replaces: Number
    content: Material

    def attached_blob(self) -> AttachedBlob | None:
        files = self.content.files
        return None if files is None else AttachedBlob(files.manifest, files.size)


class MaterialArchive(Command):
    """Archive or restore a material (course staff)."""

    TRAITS = Trait.RESTORABLE

    material: Number
    archived: bool


class MaterialRead(Command):
    """Record that a student has read a revision of a material."""

    TRAITS = Trait.BOOKKEEPING | Trait.RESENT

    material: Number
    revision: Number


register_tables("""
CREATE TABLE IF NOT EXISTS school_materials (
    material INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    revision INTEGER NOT NULL,
    archived INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    position INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_materials_course ON school_materials (course);
""")


class _MaterialInfo(NamedTuple):
    """The material fields that rules need. ``position`` is the log index of the current revision."""

    course: int
    revision: int
    title: str
    position: int


def require_material(db: Database, material: int) -> _MaterialInfo:
    """Return a material's course and current revision. Reject the command if it does not exist."""
    row = require_row(
        db,
        Outcome.UNKNOWN_MATERIAL,
        "SELECT m.course, m.revision, r.title, r.position FROM school_materials m "
        "JOIN school_revisions r ON r.revision = m.revision WHERE m.material = ?",
        (material,),
    )
    return _MaterialInfo(*row)


@rule(
    MaterialPublish,
    60,
    N_("{who} tried to publish a material."),
    N_("{who} published the material “{subject}” in “{course}”."),
    N_("{who} published the material “{subject}” in “{course}”, as scheduled by {person}."),
    signers=PUBLISHERS,
    erase=revision_eraser(Material),
)
def _apply_material_publish(db: Database, command: MaterialPublish, ctx: CommandContext) -> RuleResult:
    material, scheduled_by, _ = publish_to_course(
        db, command, command.course, ctx, command.plan_id or ctx.record_id
    )
    insert(
        db,
        "school_materials",
        material=material,
        course=command.course,
        revision=material,
        archived=False,
        timestamp=ctx.timestamp,
        position=ctx.index,
    )
    return RuleResult(
        (command.course, material),
        Changes.MATERIALS,
        course=command.course,
        person=scheduled_by,
        count=int(scheduled_by is not None),
        subject=command.content.title,
        subject_index=ctx.index,
    )


@rule(
    MaterialEdit,
    61,
    N_("{who} tried to edit a material."),
    N_("{who} edited the material “{subject}” in “{course}”."),
    erase=revision_eraser(Material),
)
def _apply_material_edit(db: Database, command: MaterialEdit, ctx: CommandContext) -> RuleResult:
    course = require_material(db, command.material).course
    require_instructor(db, course, ctx)
    conflicting = add_revision(db, "material", command.material, command.replaces, command.content, ctx)
    return RuleResult(
        (command.material, ctx.record_id, conflicting),
        Changes.MATERIALS,
        course=course,
        subject=command.content.title,
        subject_index=ctx.index,
    )


@rule(
    MaterialArchive,
    62,
    N_("{who} tried to archive or unarchive a material."),
    N_("{who} unarchived the material “{subject}” in “{course}”."),
    N_("{who} archived the material “{subject}” in “{course}”."),
)
def _apply_material_archive(db: Database, command: MaterialArchive, ctx: CommandContext) -> RuleResult:
    info = require_material(db, command.material)
    require_instructor(db, info.course, ctx)
    db.execute(
        "UPDATE school_materials SET archived = ? WHERE material = ?", (command.archived, command.material)
    )
    return RuleResult(
        (command.material, command.archived),
        Changes.MATERIALS,
        course=info.course,
        count=int(command.archived),
        subject=info.title,
        subject_index=info.position,
    )


@rule(
    MaterialRead,
    140,
    N_("{who} tried to mark a material as read."),
    N_("{who} read “{subject}” in “{course}”."),
)
def _apply_material_read(db: Database, command: MaterialRead, ctx: CommandContext) -> RuleResult:
    course = require_material(db, command.material).course
    require(is_enrolled(db, course, ctx.author), Outcome.NOT_ENROLLED)
    mark_read(db, command.material, command.revision, ctx)
    return RuleResult(
        (command.material, command.revision),
        Changes.PROGRESS,
        course=course,
        audited=False,
        student=ctx.author,
    )


class MaterialRow(Row):
    """A material as one person sees it.

    Attributes:
        read: The revision that this person read, or None. It is `revision` if the two have the same content.
        readers: The number of enrolled students who have read it as it is now.
        sort_order: Its position among the course's materials and section headings.
    """

    course: int
    course_title: str
    material: int
    revision: int
    content: Material
    archived: bool
    read: int | None
    readers: int
    published: int
    timestamp: int
    sort_order: int


_HAS_READ = has_read_sql("d", "r")
_MATERIALS = f"""
SELECT m.*, t.title AS course_title, r.content, r.timestamp, m.timestamp AS published, p.sort_order,
    (SELECT iif({_HAS_READ}, m.revision, d.revision) FROM school_read_marks d
        WHERE d.item = m.material AND d.person = :person) AS read,
    (SELECT count(*) FROM school_read_marks d JOIN school_enrolments e
        ON e.course = m.course AND e.student = d.person AND e.active
        WHERE d.item = m.material AND {_HAS_READ}) AS readers
FROM school_materials m JOIN school_revisions r ON r.revision = m.revision
JOIN school_courses c ON c.course = m.course JOIN school_revisions t ON t.revision = c.revision
JOIN school_plan p ON p.record = m.material
"""


def _is_published(_viewer: Viewer, row: MaterialRow) -> bool:
    return not row.archived


@query(
    remote=Remote(
        "person", rows=Scope.COURSE, arguments=Scope.COURSE, where=_is_published, blank={"readers": 0}
    )
)
def list_materials(db: Database, course: int, person: int) -> list[MaterialRow]:
    """Return a course's materials in display order, with `person`'s read status."""
    return fetch_rows(
        MaterialRow,
        db.execute(
            _MATERIALS + "WHERE m.course = :course ORDER BY p.sort_order",
            {"course": course, "person": person},
        ),
    )


@query(remote=Remote("person", rows=Scope.COURSE, where=_is_published, blank={"readers": 0}))
def get_material(db: Database, number: int, person: int) -> list[MaterialRow]:
    """Return a material by ID with `person`'s read status, or no rows."""
    return fetch_rows(
        MaterialRow,
        db.execute(_MATERIALS + "WHERE m.material = :material", {"material": number, "person": person}),
    )


@query(remote=Remote("student", rows=Scope.COURSE, blank={"readers": 0}))
def list_unread_materials(db: Database, student: int) -> list[MaterialRow]:
    """Return the materials whose current revision a student has not read, newest first."""
    where = """
        WHERE NOT c.archived AND NOT m.archived AND read IS NOT m.revision
        AND m.course IN (SELECT e.course FROM school_enrolments e WHERE e.student = :person AND e.active)
        ORDER BY r.position DESC
        """
    return fetch_rows(MaterialRow, db.execute(_MATERIALS + where, {"person": student}))


@query
def list_material_readers(db: Database, material: int) -> list[ReaderRow]:
    """Return the enrolled students of a material's course with their read status, sorted by name."""
    return fetch_rows(
        ReaderRow,
        db.execute(
            f"""
            SELECT p.person, p.name, p.username, d.timestamp AS read, {_HAS_READ} AS current
            FROM school_materials m JOIN school_revisions r ON r.revision = m.revision
            JOIN school_enrolments e ON e.course = m.course AND e.active
            JOIN school_people p ON p.person = e.student
            LEFT JOIN school_read_marks d ON d.item = m.material AND d.person = e.student
            WHERE m.material = ? ORDER BY {NAME_ORDER_SQL}
            """,
            (material,),
        ),
    )


def manifest_published_at(db: Database, index: int) -> bytes | None:
    """Return the manifest hash of the course files that were first published at this log index, if any."""
    sql = """
        SELECT manifest FROM school_revisions r WHERE position = ? AND manifest NOT NULL AND NOT EXISTS (
            SELECT 1 FROM school_revisions WHERE manifest = r.manifest AND position < r.position)
        UNION ALL SELECT manifest FROM school_images WHERE position = ?"""
    row = db.execute(sql, (index, index)).fetchone()
    return None if row is None else row[0]


def material_manifests(db: Database) -> list[bytes]:
    """Return the manifest hashes of all course files and images, in publication order.

    Storage nodes store these blobs. Old revisions and archived items are included, because they can still be
    opened.
    """
    cursor = db.execute(
        "SELECT manifest FROM (SELECT manifest, position FROM school_revisions WHERE manifest NOT NULL "
        "UNION ALL SELECT manifest, position FROM school_images WHERE manifest <> zeroblob(32) "
        "UNION ALL SELECT quiz_manifest, position FROM school_assignments "
        "WHERE quiz_manifest <> zeroblob(32)) "
        "GROUP BY manifest ORDER BY min(position)"
    )
    return [manifest for (manifest,) in cursor]


def material_blob_sizes(db: Database, after: int) -> list[tuple[bytes, int, int]]:
    """Return (manifest hash, log index, maximum bytes) of the course files published after index `after`."""
    return db.execute(
        "SELECT manifest, position, blob_bytes FROM school_revisions "
        "WHERE position > :after AND manifest NOT NULL UNION ALL "
        "SELECT manifest, position, size FROM school_images "
        "WHERE position > :after AND manifest <> zeroblob(32) UNION ALL "
        "SELECT quiz_manifest, position, :quiz_bytes FROM school_assignments "
        "WHERE position > :after AND quiz_manifest <> zeroblob(32)",
        {"after": after, "quiz_bytes": limits.MAX_UPLOAD_BYTES},
    ).fetchall()


def current_file_sizes(db: Database, courses: Collection[int] | None) -> dict[bytes, int]:
    """Return the size in bytes, by manifest hash, of the files to keep readable offline, newest first.

    Earlier revisions, archived items and archived courses are left out.

    Args:
        courses: The courses to include, or None for all.
    """
    rows = db.execute(
        """
        SELECT r.manifest, r.blob_bytes, r.images
        FROM (SELECT course, revision FROM school_materials WHERE NOT archived
              UNION ALL SELECT course, revision FROM school_sections
              UNION ALL SELECT course, revision FROM school_announcements WHERE NOT withdrawn
              UNION ALL SELECT course, revision FROM school_assignments WHERE NOT archived) item
        JOIN school_courses c ON c.course = item.course
        JOIN school_revisions r ON r.revision = item.revision
        WHERE coalesce(r.manifest, r.images) NOT NULL AND NOT c.archived
            AND (? OR c.course IN (SELECT value FROM json_each(?)))
        ORDER BY r.position DESC
        """,
        (courses is None, str(list(courses or ()))),
    )
    sizes = {}
    for manifest, size, images in rows.fetchall():
        if manifest is not None:
            sizes[manifest] = size
        for image in decode(tuple[bytes, ...], images) if images else ():
            sizes.update(db.execute("SELECT manifest, size FROM school_images WHERE manifest = ?", (image,)))
    return sizes
