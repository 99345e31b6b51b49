"""Topic keys, with which a class decrypts the posts in a discussion topic.

A topic key is stored as the encryption key of an empty encrypted item. Its *holders* are the students and the
groups of teaching assistants for whom it has been wrapped.

A key is *outdated* once someone who must not read later posts may have it: a holder has left or had their
passphrase reset, or the staff have changed. New posts are shared only with a topic's newest key, and only
while that key is not outdated.
"""

from typing import Annotated, Any, Final

import msgspec

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.courses import require_ever_enrolled, require_instructor
from lms_desktop.school.courses.student_keys import IS_KEY_TRUSTED_SQL
from lms_desktop.school.encrypted_items import (
    ITEM_COLUMNS,
    EncryptedItem,
    EncryptedRow,
    ItemPlaintext,
    WrappedKey,
    add_recipient,
    erase_items,
    has_sound_key_sql,
    is_live_sql,
    join_item,
    require_new_item,
    store_item,
    validate_encrypted_item,
    validate_student_wrapped_key,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.records import StableIdRow, get_stable_id
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    insert,
    register_tables,
    require,
    require_row,
    rule,
    select_int,
)
from lms_desktop.school.schema import Command, Database, Number, Signature, Trait, length_range
from lms_desktop.wire import Record

MAX_HOLDERS_PER_COMMAND: Final = 300


class TopicKeyContent(ItemPlaintext):
    """An empty plaintext. The key that encrypts this item serves as a discussion's topic key."""

    TYPE = "topic-key"


class TopicKeyCreate(Command):
    """Add a class-wide encryption key to a discussion topic or its draft (instructors).

    Attributes:
        stable_id: The topic's permanent ID. It takes the place of the assignment ID in the encryption
            context.
        signature: The result of `sign_topic_key`, with which students' paired devices verify the key.
    """

    TRAITS = Trait.BOOKKEEPING

    course: Number
    stable_id: Number
    content: EncryptedItem
    signature: Signature


class HolderKey(Record):
    """A topic key, wrapped for a student or a group."""

    holder: Number
    wrapped_key: WrappedKey


class TopicKeyShare(Command):
    """Atomically give a topic key to more students or groups (instructors)."""

    TRAITS = Trait.BOOKKEEPING

    key: Number
    holders: Annotated[tuple[HolderKey, ...], length_range(1, MAX_HOLDERS_PER_COMMAND)]


register_tables("""
CREATE TABLE IF NOT EXISTS school_topic_keys (
    key INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    stable_id INTEGER NOT NULL,
    signature BLOB NOT NULL,
    position INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_topic_keys_topic ON school_topic_keys (course, stable_id, position);
CREATE TABLE IF NOT EXISTS school_topic_key_holders (
    key INTEGER NOT NULL,
    holder INTEGER NOT NULL,
    generation INTEGER NOT NULL, -- of the holder's key when they first got it. Rewrapping leaves it unchanged
    PRIMARY KEY (key, holder)
) WITHOUT ROWID;
""")


def is_topic_key(db: Database, course: int, stable_id: int, key: int) -> bool:
    """Return whether `key` is the ID of one of a topic's keys."""
    sql = "SELECT count(*) FROM school_topic_keys WHERE key = ? AND course = ? AND stable_id = ?"
    return bool(select_int(db, sql, (key, course, stable_id)))


def is_holder(db: Database, key: int, holder: int) -> bool:
    """Return whether a topic key has been shared with a student or a group."""
    sql = "SELECT count(*) FROM school_topic_key_holders WHERE key = ? AND holder = ?"
    return bool(select_int(db, sql, (key, holder)))


@rule(
    TopicKeyCreate,
    580,
    N_("{who} tried to give a class access to a discussion."),
    N_("{who} gave the class access to a discussion in “{course}”."),
    erase=erase_items,
)
def _apply_topic_key_create(db: Database, command: TopicKeyCreate, ctx: CommandContext) -> RuleResult:
    course = command.course
    stable_id = command.stable_id
    require_instructor(db, course, ctx)
    require(StableIdRow(stable_id) in get_stable_id(db, course, stable_id), Outcome.UNKNOWN_ASSIGNMENT)
    require(command.content.student is None and command.content.group is None, Outcome.FOR_STAFF_ONLY)
    validate_encrypted_item(db, course, 0, command.content)
    sql = "SELECT count(*) FROM school_topic_keys WHERE course = ? AND stable_id = ?"
    require(select_int(db, sql, (course, stable_id)) < limits.MAX_TOPIC_KEYS, Outcome.TOO_MANY_RECORDS)
    key = require_new_item(db, ctx)
    store_item(db, command, ctx, TopicKeyContent.TYPE, command.content, course=course, assignment=stable_id)
    insert(
        db,
        "school_topic_keys",
        key=key,
        course=course,
        stable_id=stable_id,
        signature=command.signature,
        position=ctx.index,
    )
    return RuleResult((key, stable_id), Changes.DISCUSSIONS, course=course, audited=False)


def _validate_holder(db: Database, course: int, entry: HolderKey) -> None:
    sql = 'SELECT generation FROM school_groups WHERE "group" = ? AND course = ?'
    group = db.execute(sql, (entry.holder, course)).fetchone()
    if group is None:
        require_ever_enrolled(db, course, entry.holder)
        validate_student_wrapped_key(db, entry.holder, entry.wrapped_key)
    else:
        require(entry.wrapped_key.key <= group[0], Outcome.WRONG_GENERATION)


@rule(
    TopicKeyShare,
    581,
    N_("{who} tried to give a class access to a discussion."),
    N_("{who} gave the class access to a discussion in “{course}”."),
)
def _apply_topic_key_share(db: Database, command: TopicKeyShare, ctx: CommandContext) -> RuleResult:
    """Record the new holders of a topic key, even a student who has just left the course.

    The log now contains the key wrapped for that student. Recording them marks the key as outdated, so that
    it is not used for new posts.
    """
    sql = "SELECT course FROM school_topic_keys WHERE key = ?"
    (course,) = require_row(db, Outcome.UNKNOWN_ITEM, sql, (command.key,))
    require_instructor(db, course, ctx)
    for entry in command.holders:
        _validate_holder(db, course, entry)
    added = []
    for entry in command.holders:
        if not is_holder(db, command.key, entry.holder):
            generation = entry.wrapped_key.key
            insert(
                db, "school_topic_key_holders", key=command.key, holder=entry.holder, generation=generation
            )
        if add_recipient(db, command.key, entry.holder, entry.wrapped_key, ctx):
            added.append(entry.holder)
    return RuleResult((command.key, tuple(added)), Changes.DISCUSSIONS, course=course, audited=False)


class TopicKeyRow(EncryptedRow):
    """A topic key, wrapped for one reader if they have it. ``assignment`` is the topic's stable ID.

    Attributes:
        is_outdated: The key must not be used for new posts, because someone who has lost access may have it,
            or because it was erased.
        holders: The students and groups who have it. Only instructors get this list.
        doubtful_holders: Those of them whose copy must be wrapped again.
    """

    key: int
    signature: bytes
    is_outdated: bool
    holders: tuple[int, ...]
    doubtful_holders: tuple[int, ...]


_CURRENT_GENERATION = """coalesce(
    (SELECT g.generation FROM school_groups g WHERE g."group" = h.holder),
    (SELECT p.key FROM school_enrolments e
        CROSS JOIN school_people p ON p.person = e.student
        CROSS JOIN school_principals q ON q.number = e.student
        WHERE e.course = t.course AND e.student = h.holder AND e.active AND q.active
            AND p.encryption NOT NULL))"""
"""SQL for the current key generation of the student or group ``h``. NULL if they left or were reset."""
# A teaching assistant gets their group's key in place of the course's.
_KEYS = f"""
SELECT t.key, t.signature, ei.course, ei.assignment, ei.author, ei.client_session, ei.seq, ei.timestamp,
    {ITEM_COLUMNS}, w.recipient AS staff_group, coalesce(w.key, ei.staff_key) AS staff_key,
    coalesce(w.wrapped_key, ei.staff_wrapped_key) AS staff_wrapped_key,
    NOT {is_live_sql("ei")} OR ei.staff_key < c.generation OR EXISTS (
        SELECT 1 FROM school_topic_key_holders h
        WHERE h.key = t.key AND h.generation IS NOT {_CURRENT_GENERATION}) AS is_outdated,
    (SELECT json_group_array(json_array(h.holder, {has_sound_key_sql("h.key", "h.holder")}))
        FROM school_topic_key_holders h WHERE h.key = t.key AND EXISTS (
        SELECT 1 FROM school_staff f WHERE f.course = t.course AND f.person = :reader AND f."group" = 0)
    ) AS holders
FROM school_topic_keys t {join_item("t.key", ":reader")}
JOIN school_courses c ON c.course = t.course
LEFT JOIN school_item_recipients w ON w.item = t.key AND w.recipient = (
    SELECT nullif(min(f."group"), 0) FROM school_staff f WHERE f.course = t.course AND f.person = :reader)
"""


def _decode_holders(row: dict[str, Any]) -> dict[str, Any]:
    holders = dict(msgspec.json.decode(row["holders"], type=list[tuple[int, int]]))
    doubtful = tuple(holder for holder, is_sound in holders.items() if not is_sound)
    return {"holders": tuple(holders), "doubtful_holders": doubtful}


@query(remote=Remote("reader", rows=Scope.COURSE | Scope.ASSIGNMENT, arguments=Scope.ASSIGNMENT))
def list_topic_keys(db: Database, assignment: int, reader: int) -> list[TopicKeyRow]:
    """Return the keys of a published topic, oldest first."""
    sql = f"""{_KEYS} WHERE (t.course, t.stable_id) = (
        SELECT course, stable_id FROM school_assignments WHERE assignment = :assignment)
        ORDER BY t.position"""
    cursor = db.execute(sql, {"assignment": assignment, "reader": reader})
    return fetch_rows(TopicKeyRow, cursor, _decode_holders)


@query
def list_course_topic_keys(db: Database, course: int, reader: int) -> list[TopicKeyRow]:
    """Return the keys of all of a course's topics and their drafts, oldest first."""
    sql = f"{_KEYS} WHERE t.course = :course ORDER BY t.position"
    return fetch_rows(TopicKeyRow, db.execute(sql, {"course": course, "reader": reader}), _decode_holders)


class EligibleStudentRow(Row):
    """A student who can be given topic keys, with the generation and public half of their own key."""

    student: int
    key: int
    encryption: bytes


@query
def list_eligible_students(db: Database, course: int) -> list[EligibleStudentRow]:
    """Return the students who can be given topic keys: those who are enrolled and have a trusted key.

    A student whose passphrase was reset is left out until their earlier topic keys have been rewrapped, which
    may need the approval of the course's staff.
    """
    sql = f"""
        SELECT e.student, p.key, p.encryption FROM school_enrolments e
        CROSS JOIN school_people p ON p.person = e.student
        CROSS JOIN school_principals q ON q.number = e.student
        WHERE e.course = :course AND e.active AND q.active AND p.encryption NOT NULL
        AND {IS_KEY_TRUSTED_SQL} AND NOT EXISTS (
            SELECT 1 FROM school_item_recipients w CROSS JOIN school_topic_keys t ON t.key = w.item
            CROSS JOIN school_items i ON i.item = w.item
            WHERE w.recipient = e.student AND w.key < p.first_key AND {is_live_sql("i")}
                AND t.course = e.course)
        ORDER BY e.student"""
    return fetch_rows(EligibleStudentRow, db.execute(sql, {"course": course}))
