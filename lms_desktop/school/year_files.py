"""The files of each course, their sizes, and which of them may move to a year archive.

Only this module decides what stays on the school's computers. No rule uses it, so a later release may decide
differently. Each query covers one course, because a year can have hundreds of thousands of files.
"""

from collections.abc import Iterator
from typing import Final

from lms_desktop.school.audit.held_changes import IS_UNDECIDED_SQL
from lms_desktop.school.courses.materials import material_manifests
from lms_desktop.school.grading.regrade_requests import RegradeReply, RegradeRequest
from lms_desktop.school.paper.placements import SCANNED_PAGE, SCRIPT
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.records import linked_blob_sizes, with_removed_sql
from lms_desktop.school.schema import Database
from lms_desktop.school.submissions.submission_status import HELD_SQL
from lms_desktop.school.submissions.submissions import encrypted_blob_sizes
from lms_desktop.school.workspaces.workspaces import WorkspaceCheckpoint
from lms_desktop.school.year_archives import archive_year_sql
from lms_desktop.school.years import course_finished_sql, last_year_sql

_CHECKPOINT: Final = WorkspaceCheckpoint.TYPE
_WORK_RECORDS: Final = f"('{SCANNED_PAGE}', '{SCRIPT}', '{_CHECKPOINT}')"
_ASSIGNMENTS: Final = "(SELECT assignment FROM school_assignments WHERE course = :course)"

# Linked files have no sizes of their own, so they count with the record that links them. The versions of a
# workspace share most of their files, so only those of the newest count.
_LINKED_BYTES: Final = """coalesce((
    SELECT d.linked_bytes FROM school_records d WHERE d.item = i.item AND NOT EXISTS (
        SELECT 1 FROM school_records n WHERE (n.course, n.type, n.assignment, n.student, n.slot)
            = (d.course, d.type, d.assignment, d.student, d.slot) AND n.position > d.position)), 0)"""

# Quiz attempts are not `is_work`, because apps calculate scores from them.
_ATTACHED_FILES: Final = f"""
    SELECT i.position, i.manifest, i.size + {_LINKED_BYTES} AS size, i.assignment, i.student,
        i.type IN {_WORK_RECORDS} OR EXISTS (
            SELECT 1 FROM school_submissions s WHERE s.submission = i.item AND s.attempt IS NULL) AS is_work
    FROM school_items i WHERE i.course = :course AND i.manifest NOT NULL AND i.manifest <> zeroblob(32)
    UNION ALL SELECT position, manifest, size, assignment, student, TRUE FROM school_grade_files
    WHERE assignment IN {_ASSIGNMENTS} AND manifest <> zeroblob(32)"""

_VERSIONS: Final = with_removed_sql(
    "SELECT position, type, assignment, student FROM school_records d WHERE course = :course"
)
_LINKED_FILES: Final = f"""
    SELECT max(l.position), l.manifest, 0, d.assignment, d.student, d.type IN {_WORK_RECORDS}
    FROM ({_VERSIONS}) d CROSS JOIN school_linked_blobs l ON l.position = d.position
    GROUP BY l.manifest, d.assignment, d.student, d.type"""

_ARCHIVE_YEAR: Final = archive_year_sql("u.manifest", ":course", "u.position")
_DELETING_YEAR: Final = archive_year_sql("u.manifest", ":course", "u.position", with_lapsed=False)

_UNDECIDED_WORK: Final = f"""
    WITH undecided AS (
        SELECT assignment, student FROM school_submissions w WHERE assignment IN {_ASSIGNMENTS} AND {HELD_SQL}
        UNION SELECT assignment, student FROM school_rejections j
        WHERE course = :course AND {IS_UNDECIDED_SQL}
        UNION SELECT assignment, student FROM school_grades
        WHERE assignment IN {_ASSIGNMENTS} AND conflicting AND NOT superseded
        UNION SELECT assignment, student FROM school_records d
        WHERE course = :course AND type = '{RegradeRequest.TYPE}' AND NOT EXISTS (
            SELECT 1 FROM school_records r WHERE (r.course, r.type, r.assignment, r.student, r.slot)
                = (d.course, '{RegradeReply.TYPE}', d.assignment, d.student, d.slot)))
    SELECT assignment, student FROM undecided
    UNION SELECT u.assignment, p.submitter FROM undecided u
        CROSS JOIN school_partners p ON p.assignment = u.assignment AND p.partner = u.student
    UNION SELECT a.stable_id, 0 FROM undecided u CROSS JOIN school_assignments a USING (assignment)"""
"""Selects the (assignment, student) of held or disputed work.

Scans belong to student 0. A dispute keeps all the scans of its test, because a page may have been misplaced.
"""


class CourseYearRow(Row):
    """A course, and the year to which its files belong: the last of its years, or 0."""

    course: int
    title: str
    code: str
    year: int


class FileUseRow(Row):
    """One use of an encrypted file. A file may be freed only if all its uses, in any course, are archivable.

    Attributes:
        size: Approximate bytes, including those of linked files, whose own rows have 0.
        archive_year: The year whose archive has the file if it is freed, and otherwise 0.
        is_deletable: It is archivable and freed, and its year has not been reopened since.
    """

    manifest: bytes
    size: int
    is_archivable: bool
    archive_year: int
    is_deletable: bool


class PublishedFileRow(Row):
    """The manifest hash of a course file, an image or a quiz's questions. Such files are never freed."""

    manifest: bytes


class CourseSpaceRow(Row):
    """The approximate bytes of a course's files on each storage node, and in year archives."""

    stored_bytes: int
    freed_bytes: int


@query
def list_course_years(db: Database) -> list[CourseYearRow]:
    """Return every course, by title."""
    sql = f"""
        SELECT c.course, r.title, coalesce(r.code, '') AS code, {last_year_sql("c.course")} AS year
        FROM school_courses c JOIN school_revisions r ON r.revision = c.revision ORDER BY r.title, c.course"""
    return fetch_rows(CourseYearRow, db.execute(sql))


@query
def list_file_uses(db: Database, course: int) -> list[FileUseRow]:
    """Return a course's uses of encrypted files, except erased ones.

    Submissions, scans, returned files and workspace checkpoints are archivable once the course is finished,
    unless they are held or disputed, or the course has been reopened.
    """
    values = {"course": course}
    sql = f"""SELECT 1 FROM school_courses
        WHERE course = :course AND archived AND {course_finished_sql(":course")}"""
    is_over = db.execute(sql, values).fetchone() is not None
    undecided = set(db.execute(_UNDECIDED_WORK, values))
    sql = f"SELECT *, {_ARCHIVE_YEAR}, {_DELETING_YEAR} FROM ({_ATTACHED_FILES} UNION ALL {_LINKED_FILES}) u"
    uses = []
    rows = db.execute(sql, values)
    for _position, manifest, size, assignment, student, is_work, year_id, deleting_year in rows:
        is_archivable = is_over and bool(is_work) and (assignment, student) not in undecided
        is_deletable = is_archivable and deleting_year is not None
        uses.append(FileUseRow(manifest, size, is_archivable, year_id or 0, is_deletable))
    return uses


def describe_stored_files(db: Database, course: int) -> list[tuple[bytes, str | None, str | None]]:
    """Return (manifest hash, title of the assignment or material, student's name) for a course's files.

    Erased and freed files are omitted. The title or name is None for a file that has none.
    """
    sql = f"""
        SELECT * FROM (
            SELECT f.manifest, (
                SELECT title FROM school_assignments a JOIN school_revisions USING (revision)
                WHERE a.course = :course AND f.assignment IN (a.assignment, a.stable_id)) AS title,
                (SELECT name FROM school_people WHERE person = f.student) AS name
            FROM ({_ATTACHED_FILES} UNION ALL {_LINKED_FILES}) f
            WHERE {archive_year_sql("f.manifest", ":course", "f.position")} IS NULL
            UNION SELECT manifest, NULL, NULL FROM school_images WHERE course = :course
            UNION SELECT quiz_manifest, title, NULL
            FROM school_assignments JOIN school_revisions USING (revision) WHERE course = :course
            UNION SELECT manifest, title, NULL FROM school_revisions WHERE item IN (
                SELECT material FROM school_materials WHERE course = :course
                UNION ALL SELECT assignment FROM {_ASSIGNMENTS})
        ) WHERE manifest <> zeroblob(32) ORDER BY title, name"""
    return db.execute(sql, {"course": course}).fetchall()


def iter_needed_files(db: Database) -> Iterator[list[bytes]]:
    """Yield the manifest hashes that nodes and backups keep even if they are freed, one course at a time."""
    yield material_manifests(db)
    for row in list_course_years(db):
        uses = list_file_uses(db, row.course)
        yield [use.manifest for use in uses if not use.is_deletable]


@query
def list_published_files(db: Database) -> list[PublishedFileRow]:
    """Return the published files of all courses. A modified app could also name one as a student's work."""
    return [PublishedFileRow(manifest) for manifest in material_manifests(db)]


@query
def get_course_space(db: Database, course: int) -> list[CourseSpaceRow]:
    """Return one row. A file that several courses publish counts in each, although it is stored once."""
    sql = f"""
        SELECT is_freed, sum(size) FROM (
            SELECT {_ARCHIVE_YEAR} NOT NULL AS is_freed, manifest, size FROM ({_ATTACHED_FILES}) u
            UNION ALL SELECT FALSE, manifest, size FROM school_images WHERE course = :course
            UNION ALL SELECT DISTINCT FALSE, manifest, blob_bytes FROM school_revisions
            WHERE manifest NOT NULL AND item IN (
                SELECT material FROM school_materials WHERE course = :course
                UNION ALL SELECT assignment FROM {_ASSIGNMENTS})
        ) GROUP BY is_freed"""
    sizes = dict(db.execute(sql, {"course": course}).fetchall())
    return [CourseSpaceRow(sizes.get(False, 0), sizes.get(True, 0))]


class StoredFileRow(Row):
    """The manifest hash of a file."""

    manifest: bytes


@query
def list_stored_files(db: Database) -> list[StoredFileRow]:
    """Return every file that storage nodes must store, whatever its course."""
    manifests = {
        *material_manifests(db),
        *(manifest for manifest, _position, _size in encrypted_blob_sizes(db, 0)),
        *(manifest for linked, _position, _size in linked_blob_sizes(db, 0) for manifest in linked),
    }
    return list(map(StoredFileRow, sorted(manifests)))
