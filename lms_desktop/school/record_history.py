"""Queries for the replaced and deleted versions of records, which instructors can restore (ADR 0092)."""

from lms_desktop.school.encrypted_items import ITEM_COLUMNS, ContentState, EncryptedRow, join_item
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.records import RECORD_TYPES, with_removed_sql
from lms_desktop.school.schema import Database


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
            coalesce((SELECT r.title FROM school_assignments a
                    CROSS JOIN school_revisions r ON r.revision = a.revision
                    WHERE a.course = :course AND d.assignment IN (a.assignment, a.stable_id)),
                (SELECT name FROM school_terms WHERE id = d.slot), '') AS title, d.position AS position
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
