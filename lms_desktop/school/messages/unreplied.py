"""Finds the messages that may be unanswered calls for help.

Nodes cannot tell a call for help from another message, because the mark is encrypted. They list every message
that lacks a reply, and the reader's app decrypts them. See `client.messages.calls_for_help`.
"""

import msgspec

from lms_desktop.school.courses.courses import teaches_student_sql
from lms_desktop.school.encrypted_items import ITEM_COLUMNS, EncryptedRow, is_live_sql, join_item
from lms_desktop.school.queries import fetch_rows, query
from lms_desktop.school.schema import Database, Numbers


class UnrepliedThreadRow(EncryptedRow):
    """The opening message of a thread that the student `name` started."""

    question: int
    name: str
    course_title: str


@query
def list_unreplied_threads(db: Database, person: int, skipped: Numbers) -> list[UnrepliedThreadRow]:
    """Return the threads of `person`'s students that have no private reply, oldest first.

    Resolving a thread or answering the class is no reply. Neither is a teaching assistant's post, unless
    `person` is an assistant too: the instructors must hear of a call for help even if an assistant was first.

    Args:
        skipped: The IDs of threads to leave out.
    """
    sql = f"""
        SELECT q.*, {ITEM_COLUMNS}, p.name, c.title AS course_title FROM school_threads q
        {join_item("q.question")}
        JOIN school_people p ON p.person = q.student
        JOIN school_courses k ON k.course = q.course
        JOIN school_revisions c ON c.revision = k.revision
        WHERE {is_live_sql("ei")} AND q.question IN (
            SELECT t.question FROM school_staff f
            CROSS JOIN school_courses n ON n.course = f.course AND NOT n.archived
            CROSS JOIN school_threads t ON t.course = f.course
            WHERE f.person = :person AND t.author = t.student AND {teaches_student_sql("t.student")}
                AND t.question NOT IN (SELECT value FROM json_each(:skipped))
                AND NOT EXISTS (
                    SELECT 1 FROM school_posts o WHERE o.question = t.question AND o.staff
                        AND (f."group" <> 0 OR NOT EXISTS (
                            SELECT 1 FROM school_staff a
                            WHERE a.course = t.course AND a.person = o.author AND a."group" <> 0))))
        ORDER BY q.position"""
    parameters = {"person": person, "skipped": msgspec.json.encode(skipped).decode()}
    return fetch_rows(UnrepliedThreadRow, db.execute(sql, parameters))
