"""Rewrapping item keys after a student gets new keys or moves to another group.

To rewrap is to encrypt an item's existing key for a new public key. The item's ciphertext does not change.
An item that was released before the student's first sign-in counts as wrapped for an old key. A key that a
passphrase change replaced does not count as old, because its owner still has it.

In a past course, a student's items are rewrapped only after a `RewrapRequest`. A reset would otherwise add
all their years to the log again. Report cards, and the items of staff, need no request.
"""

from typing import Annotated

import msgspec

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.courses import reject_keyless_staff, require_staff
from lms_desktop.school.courses.key_holders import list_key_holders
from lms_desktop.school.courses.student_keys import (
    IS_KEY_CONFIRMED_SQL,
    IS_KEY_TRUSTED_SQL,
    USED_INVITATION_SQL,
)
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.encrypted_items import (
    EncryptedRow,
    WrappedKey,
    add_recipient,
    has_sound_key_sql,
    is_doubtful_sql,
    is_live_sql,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.records import RECORD_TYPES, Readers
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    register_tables,
    require,
    require_row,
    rule,
)
from lms_desktop.school.schema import Command, Database, Number, Numbers, Trait, length_range
from lms_desktop.school.years import ALL_COURSES, CourseScope, course_past_sql
from lms_desktop.wire import Record

MAX_REQUESTED_COURSES = 500
REQUEST_LIFETIME_MS = 30 * DAY
"""For how long a request stays open even without stale items.

Nodes cannot tell whether staff have also restored the student's overrides and autosaves.
"""
_RESTORED_COURSE_MARGIN_MS = 90 * DAY

register_tables("""
CREATE TABLE IF NOT EXISTS school_rewrap_requests (
    course INTEGER NOT NULL,
    student INTEGER NOT NULL,
    first_key INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    PRIMARY KEY (course, student)
) WITHOUT ROWID;
""")


class ItemWrappedKey(Record):
    """A newly wrapped key for the encrypted item with the ID ``item``."""

    item: Number
    wrapped_key: WrappedKey


class StudentRewrap(Command):
    """Atomically rewrap item keys for a person's current key after a reset or first sign-in (course staff).

    It is also used to add a key beside a doubtful one.
    """

    TRAITS = Trait.BOOKKEEPING

    course: Number
    student: Number
    wrapped_keys: Annotated[tuple[ItemWrappedKey, ...], length_range(1, limits.MAX_REWRAPS_PER_COMMAND)]


class GroupRewrap(Command):
    """Atomically rewrap a student's item keys for their group's teaching assistants (course staff)."""

    TRAITS = Trait.BOOKKEEPING

    course: Number
    student: Number
    group: Number
    wrapped_keys: Annotated[tuple[ItemWrappedKey, ...], length_range(1, limits.MAX_REWRAPS_PER_COMMAND)]


class RewrapRequest(Command):
    """Ask the staff of past courses to rewrap the author's items (current and former students).

    It grants nothing: staff apps apply the same conditions as in a current course. The next reset ends it.
    """

    TRAITS = Trait.BOOKKEEPING

    courses: Annotated[tuple[Number, ...], length_range(1, MAX_REQUESTED_COURSES)]


_ITEM_CHANGES = {
    "grade": Changes.GRADES,
    "exchange": Changes.TUTOR,
    "question": Changes.MESSAGES,
    "post": Changes.MESSAGES,
    "topic-key": Changes.DISCUSSIONS,
    "topic-post": Changes.DISCUSSIONS,
}


def _require_item(db: Database, item: int, person: int, course: int) -> tuple[Changes, int, int | None]:
    """Look up an encrypted item that is about a person or shared with them, or reject the command.

    Return the item's `Changes` area, its student, and the generation of the person's key that it is wrapped
    for.
    """
    sql = """
        SELECT i.type, i.student, r.key FROM school_items i
        LEFT JOIN school_item_recipients r ON r.item = i.item AND r.recipient = :person
        WHERE i.item = :item AND i.course = :course AND (i.student = :person OR r.key NOT NULL)"""
    params = {"item": item, "person": person, "course": course}
    item_type, student, key = require_row(db, Outcome.UNKNOWN_ITEM, sql, params)
    if item_type in RECORD_TYPES:
        return RECORD_TYPES[item_type].POLICY.changes, student, key
    return _ITEM_CHANGES.get(item_type, Changes.SUBMISSIONS), student, key


@rule(
    StudentRewrap,
    8,
    N_("{who} tried to restore a person's access to their earlier work."),
    N_("{who} restored access to {items} in “{course}” for {person}."),
)
def _apply_student_rewrap(db: Database, command: StudentRewrap, ctx: CommandContext) -> RuleResult:
    """Rewrap the keys, even in an archived course, where students can still read their work."""
    require_staff(db, command.course, ctx)
    reject_keyless_staff(db, command.course, ctx)
    row = require_row(
        db, Outcome.UNKNOWN_PERSON, "SELECT key FROM school_people WHERE person = ?", (command.student,)
    )
    items = tuple(entry.item for entry in command.wrapped_keys)
    require(len(set(items)) == len(items), Outcome.DUPLICATE)
    changes = Changes.NOTHING
    for entry in command.wrapped_keys:
        require(entry.wrapped_key.key == row[0], Outcome.WRONG_KEY)
        area, _student, key = _require_item(db, entry.item, command.student, command.course)
        require(key is not None, Outcome.NOT_RELEASED)
        changes |= area
    rewrapped = [
        entry.item
        for entry in command.wrapped_keys
        if add_recipient(db, entry.item, command.student, entry.wrapped_key, ctx)
    ]
    return RuleResult(
        (command.course, command.student, tuple(rewrapped)),
        changes,
        course=command.course,
        person=command.student,
        count=len(rewrapped),
    )


@rule(
    GroupRewrap,
    9,
    N_("{who} tried to share earlier work with a group's teaching assistants."),
    N_("{who} shared {items} from {person} in “{course}” with their teaching assistants."),
)
def _apply_group_rewrap(db: Database, command: GroupRewrap, ctx: CommandContext) -> RuleResult:
    require_staff(db, command.course, ctx)
    reject_keyless_staff(db, command.course, ctx)
    sql = 'SELECT generation FROM school_groups WHERE "group" = ? AND course = ?'
    (generation,) = require_row(db, Outcome.UNKNOWN_GROUP, sql, (command.group, command.course))
    require(
        all(entry.wrapped_key.key <= generation for entry in command.wrapped_keys), Outcome.WRONG_GENERATION
    )
    changes = Changes.NOTHING
    for entry in command.wrapped_keys:
        area, student, _key = _require_item(db, entry.item, command.student, command.course)
        require(student == command.student, Outcome.UNKNOWN_ITEM)
        changes |= area
    for entry in command.wrapped_keys:
        add_recipient(db, entry.item, command.group, entry.wrapped_key, ctx)
    return RuleResult(
        (command.course, command.student, command.group, tuple(entry.item for entry in command.wrapped_keys)),
        changes,
        course=command.course,
        person=command.student,
        count=len(command.wrapped_keys),
    )


@rule(
    RewrapRequest,
    830,
    N_("{who} tried to request access to work of a finished year."),
    N_("{who} requested access to their work of a finished year."),
)
def _apply_rewrap_request(db: Database, command: RewrapRequest, ctx: CommandContext) -> RuleResult:
    sql = "SELECT 1 FROM school_enrolments WHERE course = ? AND student = ?"
    for course_id in command.courses:
        require_row(db, Outcome.NOT_ENROLLED, sql, (course_id, ctx.author))
    db.executemany(
        "INSERT OR REPLACE INTO school_rewrap_requests "
        "SELECT ?, person, first_key, ? FROM school_people WHERE person = ?",
        [(course_id, ctx.timestamp, ctx.author) for course_id in command.courses],
    )
    return RuleResult((command.courses,), Changes.GRADES, student=ctx.author)


class StaleItemRow(EncryptedRow):
    """An item whose key is wrapped for an outdated recipient key.

    ``kind`` is the type in its encryption context. ``ciphertext`` is empty, because only the key is
    rewrapped. ``added_at`` is the log index at which the recipient was last given a key for it, or 0.
    """

    item: int
    kind: str
    recipient: int
    added_at: int


class StaleStudentRow(Row):
    """A person whose items in a course are wrapped for their previous keys.

    Attributes:
        items: The number of such items.
        key: The generation of their current keys.
        inviter: Who issued the invitation that produced those keys, at the time `invited`.
        is_confirmed: Earlier work may be rewrapped for those keys. See `courses.student_keys`.
        is_withheld: They take the course now, and get no new work until their keys are confirmed.
        passphrase_changes: How many generations before `key` the person can still open.
    """

    student: int
    name: str
    items: int
    key: int
    inviter: int
    inviter_name: str
    invited: int
    is_confirmed: bool
    is_withheld: bool
    encryption: bytes
    passphrase_changes: int = 0

    @property
    def first_key(self) -> int:
        """The oldest generation of the person's keys that they can open."""
        return self.key - self.passphrase_changes


class GroupedStudentRow(Row):
    """A student with their group's current key, and the number of ``items`` not yet wrapped for it."""

    student: int
    name: str
    group: int
    generation: int
    public: bytes
    items: int


class PendingRewrapRow(Row):
    """The number of a student's items in a course that await rewrapping, and the staff who can do it."""

    course: int
    title: str
    items: int
    staff: Annotated[tuple[str, ...], length_range(0, limits.MAX_STAFF)]


def _stale_sql(course: str, student: str, key: str) -> str:
    """Return a FROM clause: the unerased items ``i`` that are wrapped for a key generation before `key`."""
    return f"""FROM school_item_recipients r CROSS JOIN school_items i ON i.item = r.item
        WHERE r.recipient = {student} AND r.item_course = {course} AND r.key < {key}
            AND {is_live_sql("i")}"""


def _outside_group_sql(student: str, group: str) -> str:
    """Return a FROM clause: a student's unerased items ``i`` in ``:course`` that `group` cannot read."""
    return f"""FROM school_items i WHERE i.student = {student} AND i.course = :course
        AND i.staff_group IS NOT {group} AND NOT {has_sound_key_sql("i.item", group)}
        AND {is_live_sql("i")}"""


def _columns_sql(recipient: str) -> str:
    """Return the columns of a `StaleItemRow` for the item ``i``."""
    return f"""i.item, i.type AS kind, i.course, i.assignment, i.author, i.client_session, i.seq, i.timestamp,
        x'' AS ciphertext, i.commitment, i.staff_key, i.staff_wrapped_key, i.staff_group, FALSE AS is_erased,
        NULL AS student_key, NULL AS student_wrapped_key, NULL AS earlier_student_keys,
        {recipient} AS recipient, coalesce((SELECT k.added_at FROM school_item_recipients k
            WHERE k.item = i.item AND k.recipient = {recipient}), 0) AS added_at"""


@query
def list_doubtful_items(db: Database, course: int) -> list[StaleItemRow]:
    """Return the items in a course whose key for a student is doubtful, except those that are also stale."""
    sql = f"""
        SELECT {_columns_sql("p.person")}, p.key AS student_key FROM school_enrolments e
        CROSS JOIN school_people p ON p.person = e.student AND p.encryption NOT NULL
        CROSS JOIN school_item_recipients r
            ON r.recipient = p.person AND r.item_course = e.course AND r.key >= p.first_key
        CROSS JOIN school_items i ON i.item = r.item
        WHERE e.course = ? AND {is_doubtful_sql("r")} AND {is_live_sql("i")}
        ORDER BY p.person, i.position DESC"""
    return fetch_rows(StaleItemRow, db.execute(sql, (course,)))


@query
def list_stale_items(db: Database, course: int, student: int) -> list[StaleItemRow]:
    """Return a student's items in a course that are wrapped for one of their old keys, newest first."""
    key = "(SELECT p.first_key FROM school_people p WHERE p.person = :student)"
    sql = f"SELECT {_columns_sql(':student')}, r.key AS student_key {_stale_sql(':course', ':student', key)}"
    cursor = db.execute(f"{sql} ORDER BY i.position DESC", {"course": course, "student": student})
    return fetch_rows(StaleItemRow, cursor)


@query
def list_items_outside_group(db: Database, course: int, student: int, group: int) -> list[StaleItemRow]:
    """Return a student's items in a course that are not wrapped for `group`, newest first."""
    sql = f"SELECT {_columns_sql(':group')} {_outside_group_sql(':student', ':group')}"
    cursor = db.execute(
        f"{sql} ORDER BY i.position DESC", {"course": course, "student": student, "group": group}
    )
    return fetch_rows(StaleItemRow, cursor)


@query
def list_records_missing_group(db: Database, course: int, group: int) -> list[StaleItemRow]:
    """Return the course's records that all teaching assistants may read, but those of `group` cannot yet."""
    types = [name for name, kind in RECORD_TYPES.items() if kind.POLICY.readers is Readers.ASSISTANTS]
    sql = f"""
        SELECT {_columns_sql("?3")} FROM school_records d CROSS JOIN school_items i ON i.item = d.item
        WHERE d.course = ?1 AND d.type IN (SELECT value FROM json_each(?2)) AND {is_live_sql("i")}
            AND NOT {has_sound_key_sql("i.item", "?3")}
        ORDER BY i.position DESC"""
    return fetch_rows(StaleItemRow, db.execute(sql, (course, msgspec.json.encode(types).decode(), group)))


class RewrapUsageRow(Row):
    """The number of rewrap commands that a person has sent, and of the keys in them."""

    commands: int
    keys: int


@query
def get_rewrap_usage(db: Database, author: int, since: int) -> list[RewrapUsageRow]:
    """Return one row that counts a person's rewrapping after `since` (Unix ms), on all computers.

    The audit log does not give the size of a command that changed nothing, so it counts as a full one.
    """
    sql = f"""
        SELECT count(*) AS commands,
            coalesce(sum(iif(count, count, {limits.MAX_REWRAPS_PER_COMMAND})), 0) AS keys
        FROM school_audit WHERE author = ?1 AND kind IN ({StudentRewrap.KIND}, {GroupRewrap.KIND})
            AND position > coalesce((SELECT position FROM school_audit
                WHERE author = ?1 AND timestamp <= ?2 ORDER BY position DESC LIMIT 1), 0)"""
    return fetch_rows(RewrapUsageRow, db.execute(sql, (author, since)))


_GROUPED = f"""
SELECT p.person AS student, p.name, g."group", g.generation, k.public,
    (SELECT count(*) {_outside_group_sql("e.student", 'g."group"')}) AS items
FROM school_enrolments e
CROSS JOIN school_groups g ON g."group" = e."group"
JOIN school_key_generations k ON k.owner = g."group" AND k.generation = g.generation
JOIN school_people p ON p.person = e.student
WHERE e.course = :course AND e."group" <> 0 ORDER BY p.name, p.person
"""


@query
def list_grouped_students(db: Database, course: int) -> list[GroupedStudentRow]:
    """Return a course's students who are in a group, sorted by name."""
    return fetch_rows(GroupedStudentRow, db.execute(_GROUPED, {"course": course}))


def _has_stale_items_sql(course: str) -> str:
    return f"EXISTS (SELECT 1 {_stale_sql(course, 'p.person', 'p.first_key')})"


def _may_need_rewrap_sql(course: str) -> str:
    """Return an SQL condition: person ``p`` has stale items in a course, or may have stale autosaves.

    A reset that long precedes the course has left nothing in it. The margin is for a course that was restored
    after a disaster recovery, and is therefore older than its timestamp.
    """
    return f"""({_has_stale_items_sql(course)} OR p.first_key > 1 AND EXISTS (
        SELECT 1 FROM school_person_keys y CROSS JOIN school_courses o ON o.course = {course}
        WHERE y.person = p.person AND y.key = p.first_key
            AND y.timestamp > o.timestamp - {_RESTORED_COURSE_MARGIN_MS}))"""


_KEY_HOLDERS = f"""
SELECT p.person AS student, p.name, p.key - p.first_key AS passphrase_changes,
    (SELECT count(*) {_stale_sql(":course", "p.person", "p.first_key")}) AS items,
    p.key, v.author AS inviter, a.name AS inviter_name, v.timestamp AS invited,
    p.encryption, {IS_KEY_CONFIRMED_SQL} AS is_confirmed,
    NOT {IS_KEY_TRUSTED_SQL} AND EXISTS (
        SELECT 1 FROM school_enrolments e CROSS JOIN school_courses c ON c.course = e.course
        WHERE e.course = :course AND e.student = p.person AND e.active AND NOT c.archived) AS is_withheld
FROM (
    SELECT e.student AS person FROM school_enrolments e WHERE e.course = :course
    UNION SELECT value FROM json_each(:holders)
) m CROSS JOIN school_people p ON p.person = m.person AND p.encryption NOT NULL
JOIN school_invitations v ON v.invitation = {USED_INVITATION_SQL}
JOIN school_people a ON a.person = v.author
WHERE {_may_need_rewrap_sql(":course")} OR p.person IN (SELECT value FROM json_each(:others)) OR is_withheld
ORDER BY p.name, p.person
"""


@query
def list_stale_students(
    db: Database, course: int, others: Numbers = (), reset_since: int = limits.MAX_TIMESTAMP
) -> list[StaleStudentRow]:
    """Return current and former students, and key holders, with items wrapped for old keys, sorted by name.

    Members listed in `others` are included even without such items, provided that they have keys. So are
    those who were reinvited after `reset_since`, in Unix ms, unless that was long before the course began,
    and those from whom new work is withheld.
    """
    params = {
        "course": course,
        "others": msgspec.json.encode(others).decode(),
        "holders": msgspec.json.encode(list_key_holders(db, course)).decode(),
    }
    students = fetch_rows(StaleStudentRow, db.execute(_KEY_HOLDERS, params))
    return [
        row
        for row in students
        if row.items or row.is_withheld or row.student in others or row.invited > reset_since
    ]


_PENDING_REWRAPS = f"""
SELECT e.course, c.title, (SELECT count(*) {_stale_sql("e.course", "p.person", "p.first_key")})
FROM school_people p
JOIN school_enrolments e ON e.student = p.person
JOIN school_courses k ON k.course = e.course
JOIN school_revisions c ON c.revision = k.revision
WHERE p.person = :student AND {_has_stale_items_sql("e.course")} AND {{scope}} ORDER BY c.title, e.course
"""
_STAFF = """
SELECT p.name FROM school_staff s
JOIN school_people p ON p.person = s.person
JOIN school_principals q ON q.number = p.person AND q.active
WHERE s.course = ? AND s."group" = 0 ORDER BY p.name, p.person
"""


@query(remote=Remote("student", rows=Scope.COURSE))
def list_pending_rewraps(
    db: Database, student: int, scope: CourseScope = ALL_COURSES
) -> list[PendingRewrapRow]:
    """Return the courses in which staff have yet to rewrap a student's items for their current key."""
    sql = _PENDING_REWRAPS.format(scope=scope.sql("e.course"))
    return [
        PendingRewrapRow(course, title, items, tuple(name for (name,) in db.execute(_STAFF, (course,))))
        for course, title, items in db.execute(sql, {"student": student}).fetchall()
    ]


class PastRewrapRow(Row):
    """The IDs of a past course, and of a person whose keys in it may need rewrapping."""

    course: int
    student: int


@query(remote=Remote("student", rows=Scope.STUDENT | Scope.ANY_COURSE))
def list_unrequested_rewraps(db: Database, student: int, now: int, scope: CourseScope) -> list[PastRewrapRow]:
    """Return the past courses for which a student should send a `RewrapRequest` at `now` (Unix ms)."""
    sql = f"""
        SELECT e.course, e.student FROM school_people p CROSS JOIN school_enrolments e ON e.student = p.person
        WHERE p.person = ? AND {scope.sql("e.course")} AND {course_past_sql("e.course")}
            AND {_may_need_rewrap_sql("e.course")} AND NOT EXISTS (
                SELECT 1 FROM school_rewrap_requests q WHERE q.course = e.course AND q.student = e.student
                    AND q.first_key = p.first_key AND q.timestamp > ?)
        LIMIT {MAX_REQUESTED_COURSES}"""
    return fetch_rows(PastRewrapRow, db.execute(sql, (student, now - REQUEST_LIFETIME_MS)))


@query
def list_due_past_rewraps(db: Database, person: int, now: int) -> list[PastRewrapRow]:
    """Return whose keys an instructor's app should rewrap in their past courses at `now` (Unix ms).

    A request stays open for as long as it has stale items, so it also reaches a teacher's successor.
    """
    is_stale = _has_stale_items_sql("f.course")
    sql = f"""
        WITH taught AS MATERIALIZED (
            SELECT s.course FROM school_staff s
            WHERE s.person = ? AND s."group" = 0 AND {course_past_sql("s.course")})
        SELECT f.course, p.person AS student FROM taught f
        CROSS JOIN school_rewrap_requests q ON q.course = f.course
        CROSS JOIN school_people p ON p.person = q.student AND p.first_key = q.first_key
        WHERE q.timestamp > ? OR {is_stale}
        UNION
        SELECT f.course, p.person FROM taught f
        CROSS JOIN school_enrolments e ON e.course = f.course
        CROSS JOIN school_people p ON p.person = e.student AND p.encryption NOT NULL
        WHERE f.course IN (SELECT course FROM school_tutor_group_history) AND {is_stale}
        UNION
        SELECT f.course, p.person FROM taught f
        CROSS JOIN school_staff s ON s.course = f.course AND s."group" = 0
        CROSS JOIN school_people p ON p.person = s.person AND p.encryption NOT NULL
        WHERE {is_stale}"""
    return fetch_rows(PastRewrapRow, db.execute(sql, (person, now - REQUEST_LIFETIME_MS)))
