"""Queries for the replaced and deleted versions of records, which instructors can restore.

Each save of an edited record names its base, so the record's versions form a tree. As in CouchDB, a leaf
other than the current version is a conflict: somebody saved over it without having seen it.

See docs/design/offline-writes.md#concurrent-edits.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import NamedTuple

from lms_desktop.i18n import N_
from lms_desktop.school.encrypted_items import ITEM_COLUMNS, ContentState, EncryptedRow, join_item
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.records import NO_BASE, RECORD_TYPES, RecordContent, RecordPolicy, with_removed_sql
from lms_desktop.school.schema import Database, Numbers
from lms_desktop.school.years import CURRENT_COURSES

_TITLE_SQL = """coalesce(
    (SELECT r.title FROM school_assignments a CROSS JOIN school_revisions r ON r.revision = a.revision
        WHERE a.course = d.course AND d.assignment IN (a.assignment, a.stable_id)),
    (SELECT name FROM school_terms WHERE id = d.slot), '')"""


class FormerVersionRow(Row):
    """A version of a record that no longer counts. ``title`` is that of its assignment or term, or ""."""

    item: int
    type: str
    title: str
    student_name: str
    author_name: str
    timestamp: int


@query
def list_former_versions(db: Database, course: int, record_type: str) -> list[FormerVersionRow]:
    """Return a course's replaced and deleted versions of one type in log order, except erased ones."""
    sql = f"""
        SELECT d.item, d.type, i.timestamp, p.name AS author_name,
            coalesce(s.name, '') AS student_name,
            {_TITLE_SQL} AS title, d.position AS position
        FROM school_records d CROSS JOIN school_items i ON i.item = d.item
        CROSS JOIN school_people p ON p.person = i.author LEFT JOIN school_people s ON s.person = d.student
        WHERE d.course = :course AND d.type = :type AND (i.state = {ContentState.REMOVED:d}
            OR i.state = {ContentState.LIVE:d} AND NOT :is_merged AND EXISTS (
                SELECT 1 FROM school_records n WHERE n.position > d.position
                    AND (n.course, n.type, n.assignment, n.student, n.slot)
                        = (d.course, d.type, d.assignment, d.student, d.slot)))"""
    is_merged = record_type in RECORD_TYPES and RECORD_TYPES[record_type].MERGED
    arguments = {"course": course, "type": record_type, "is_merged": is_merged}
    return fetch_rows(FormerVersionRow, db.execute(f"{with_removed_sql(sql)} ORDER BY position", arguments))


class VersionContentRow(EncryptedRow):
    """The content and address of a version, with the key of its course's staff."""

    student: int
    slot: int


@query
def get_version_content(db: Database, item: int) -> list[VersionContentRow]:
    """Return a version, whether it is in use or removed."""
    sql = f"""SELECT d.course, d.assignment, d.student, d.slot, {ITEM_COLUMNS},
            ei.author, ei.client_session, ei.seq, ei.timestamp
        FROM school_records d {join_item("d.item")} WHERE d.item = :item"""
    return fetch_rows(VersionContentRow, db.execute(with_removed_sql(sql), {"item": item}))


class VersionPartRow(Row):
    """One of `RecordSave.parts`."""

    part: int


@query
def list_version_parts(db: Database, item: int) -> list[VersionPartRow]:
    """Return the parts that a version was saved with."""
    return fetch_rows(
        VersionPartRow, db.execute("SELECT part FROM school_record_parts WHERE item = ?", (item,))
    )


class PublishedIdRow(Row):
    """The ID under which an assignment is published."""

    assignment: int


@query
def get_published_id(db: Database, course: int, stable_id: int) -> list[PublishedIdRow]:
    """Look up an assignment by its stable ID. One that is not published gives no rows."""
    sql = "SELECT assignment FROM school_assignments WHERE course = ? AND stable_id = ?"
    return fetch_rows(PublishedIdRow, db.execute(sql, (course, stable_id)))


class LatestVersionRow(Row):
    """The version that an edit of a student's record starts from. ``student`` is 0 for other records."""

    student: int
    item: int


@query
def list_latest_versions(
    db: Database, record_type: str, course: int, assignment: int, slot: int, students: tuple[int, ...]
) -> list[LatestVersionRow]:
    """Return the current version of each student's record or, if it has been deleted, the last one."""
    latest: dict[int, int] = {}
    for table in ("school_removed_records", "school_records"):
        sql = f"""SELECT student, item FROM {table} WHERE course = ? AND type = ? AND assignment = ?
            AND student IN {id_list_sql(students)} AND slot = ? ORDER BY position"""
        latest.update(db.execute(sql, (course, record_type, assignment, slot)))
    return [LatestVersionRow(*pair) for pair in latest.items()]


class ConflictClosed(RecordContent):
    """Says that an instructor has restored or dismissed a replaced version. The slot is that version's ID."""

    TYPE = "scheme-conflict-closed"  # In 0.4.0, only grading schemes had such conflicts.
    EDITABLE = False
    POLICY = RecordPolicy(N_("Review of a replaced version"), Changes.GRADES, versions=1)
    OUTLIVES_AUTHOR = True


class ReplacedVersionRow(Row):
    """A version that somebody saved over without having seen it.

    Attributes:
        title: That of its assignment or term, or "".
        rival: The version that displaced it.
        base: The newest version from which both it and `current` descend, or `NO_BASE`.
    """

    item: int
    type: str
    course: int
    course_title: str
    title: str
    student_name: str
    author_name: str
    timestamp: int
    rival_name: str
    rival_timestamp: int
    rival: int
    base: int
    current: int


class _TreeNode(NamedTuple):
    item: int
    author: int
    base: int | None
    is_in_use: bool


# 0.4.0 named a base only in ``replaces``, and only for some types. A grading scheme without one was based on
# the default scheme.
_EDITED_VERSIONS_SQL = f"""
    WITH edited AS (
        SELECT course, type, assignment, student, slot FROM school_records
        WHERE course = :course AND type = :type GROUP BY assignment, student, slot HAVING count(*) > 1
        UNION SELECT course, type, assignment, student, slot FROM school_removed_records
        WHERE course = :course AND type = :type),
    versions AS (
        SELECT d.assignment, d.student, d.slot, d.item, d.position, 1 AS is_in_use,
            coalesce(d.replaces, CASE WHEN d.conflicting AND d.type = 'grading-scheme' THEN {NO_BASE} END)
                AS replaces
        FROM edited CROSS JOIN school_records d USING (course, type, assignment, student, slot)
        UNION ALL SELECT assignment, student, slot, item, position, 0, NULL FROM school_removed_records
        WHERE course = :course AND type = :type)
    SELECT v.assignment, v.student, v.slot, v.item, i.author,
        coalesce((SELECT part FROM school_record_parts WHERE item = v.item), v.replaces), v.is_in_use
    FROM versions v CROSS JOIN school_items i ON i.item = v.item
    ORDER BY v.assignment, v.student, v.slot, v.position"""


@query
def list_replaced_versions(db: Database, person: int, course: int = 0) -> list[ReplacedVersionRow]:
    """Return the open conflicts in an instructor's current courses, or in one of them, oldest first.

    Nodes cannot compare contents, so the caller should leave out those that lost nothing.
    """
    sql = f"""
        SELECT k.course, r.title FROM school_staff f
        CROSS JOIN school_courses k ON k.course = f.course AND NOT k.archived
        CROSS JOIN school_revisions r ON r.revision = k.revision
        WHERE f.person = :person AND f."group" = 0 AND :course IN (0, f.course)
            AND (:course OR {CURRENT_COURSES.sql("f.course")})"""
    kinds = [kind for kind in RECORD_TYPES.values() if kind.names_base()]
    rows = []
    for course_id, title in db.execute(sql, {"person": person, "course": course}).fetchall():
        for kind in kinds:
            edited = db.execute(_EDITED_VERSIONS_SQL, {"course": course_id, "type": kind.TYPE}).fetchall()
            for _address, group in groupby(edited, key=lambda row: row[:3]):
                versions = [_TreeNode(*row[3:]) for row in group]
                for conflict in _find_conflicts(kind, versions):
                    rows += _describe_conflict(db, title, conflict)
    return sorted(rows, key=lambda row: row.timestamp)


def _find_conflicts(kind: type[RecordContent], versions: Sequence[_TreeNode]) -> Iterator[dict[str, int]]:
    """Yield the IDs for each `ReplacedVersionRow`. `versions` are those of one record, in log order."""
    current = next((version for version in reversed(versions) if version.is_in_use), None)
    if current is None:
        return
    bases = {}
    previous = NO_BASE
    for version in versions:
        bases[version.item] = version.base or previous  # An unnamed base is assumed to be up to date.
        previous = version.item
    seen = {current.item, *bases.values()}
    for version, rival in zip(versions, [*versions[1:], current], strict=True):
        if version.item in seen or (kind.SHOWS_RIVALS and rival.author != version.author):
            continue
        shared = _list_ancestors(bases, current.item)
        base = next((item for item in _list_ancestors(bases, version.item) if item in shared), NO_BASE)
        yield {"item": version.item, "rival": rival.item, "base": base, "current": current.item}


def _list_ancestors(bases: Mapping[int, int], item: int) -> dict[int, None]:
    """Return a version and its ancestors as an ordered set, newest first. A forged cycle ends the list."""
    ancestors: dict[int, None] = {}
    while item in bases and item not in ancestors:
        ancestors[item] = None
        item = bases[item]
    return ancestors


def _describe_conflict(db: Database, course_title: str, ids: Mapping[str, int]) -> list[ReplacedVersionRow]:
    """Return a conflict's row, or none if it is closed or its version has been erased."""
    sql = f"""
        SELECT d.item, d.type, d.course, :course_title AS course_title, {_TITLE_SQL} AS title,
            coalesce(s.name, '') AS student_name, p.name AS author_name, i.timestamp, q.name AS rival_name,
            w.timestamp AS rival_timestamp, :rival AS rival, :base AS base, :current AS current
        FROM school_records d CROSS JOIN school_items i ON i.item = d.item
        CROSS JOIN school_people p ON p.person = i.author
        CROSS JOIN school_items w ON w.item = :rival CROSS JOIN school_people q ON q.person = w.author
        LEFT JOIN school_people s ON s.person = d.student
        WHERE d.item = :item AND i.state IN ({ContentState.LIVE:d}, {ContentState.REMOVED:d})
            AND NOT EXISTS (SELECT 1 FROM school_records c WHERE c.course = d.course AND c.type = :closed
                AND c.assignment = 0 AND c.student = 0 AND c.slot = d.item)"""
    arguments = {**ids, "course_title": course_title, "closed": ConflictClosed.TYPE}
    return fetch_rows(ReplacedVersionRow, db.execute(with_removed_sql(sql), arguments))


class IdentifiedContentRow(VersionContentRow):
    """A `VersionContentRow` with its version's ID."""

    item: int


@query
def list_version_contents(db: Database, items: Numbers) -> list[IdentifiedContentRow]:
    """Return these versions, whether they are in use or removed."""
    sql = f"""SELECT d.item, d.course, d.assignment, d.student, d.slot, {ITEM_COLUMNS},
            ei.author, ei.client_session, ei.seq, ei.timestamp
        FROM school_records d {join_item("d.item")} WHERE d.item IN {id_list_sql(items)}"""
    return fetch_rows(IdentifiedContentRow, db.execute(with_removed_sql(sql)))
