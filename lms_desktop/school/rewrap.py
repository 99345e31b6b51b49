"""Rewrapping item keys after a student gets new keys or moves to another group."""

from typing import Annotated, NamedTuple

import msgspec

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses import require_staff
from lms_desktop.school.encrypted_items import EncryptedRow, WrappedKey
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people import InvitationState, Role
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    RuleViolationError,
    require,
    require_row,
    rule,
)
from lms_desktop.school.schema import Command, Database, Number, Numbers, length_range
from lms_desktop.trust.wire import Record


class ItemWrappedKey(Record):
    """A newly wrapped key for the encrypted item with the ID ``item``."""

    item: Number
    wrapped_key: WrappedKey


class StudentRewrap(Command):
    """Atomically rewrap a person's item keys for their current key after a passphrase reset (course staff).

    Items that are already wrapped for that key are unchanged.
    """

    course: Number
    student: Number
    wrapped_keys: Annotated[tuple[ItemWrappedKey, ...], length_range(1, limits.MAX_REWRAPS_PER_COMMAND)]


class GroupRewrap(Command):
    """Atomically rewrap a student's item keys for their group's teaching assistants (course staff)."""

    course: Number
    student: Number
    group: Number
    wrapped_keys: Annotated[tuple[ItemWrappedKey, ...], length_range(1, limits.MAX_REWRAPS_PER_COMMAND)]


class _ItemTable(NamedTuple):
    """A table of per-student encrypted items. ``owner_sql`` selects (student, course, key generation)."""

    table: str
    id_column: str
    owner_sql: str
    changes: Changes


_OWNER_VIA_ASSIGNMENT = (
    "SELECT i.student, a.course, i.student_key FROM {table} i "
    "JOIN school_assignments a ON a.assignment = i.assignment WHERE i.{key} = ?"
)
_OWNER_IS_AUTHOR = "SELECT i.author, i.course, i.student_key FROM {table} i WHERE i.{key} = ?"
_OWNER_VIA_THREAD = (
    "SELECT q.author, q.course, i.student_key FROM {table} i "
    "JOIN school_threads q ON q.question = i.question WHERE i.{key} = ?"
)
_ITEM_TABLES = (
    _ItemTable("school_submissions", "submission", _OWNER_VIA_ASSIGNMENT, Changes.SUBMISSIONS),
    _ItemTable("school_grades", "grade", _OWNER_VIA_ASSIGNMENT, Changes.GRADES),
    _ItemTable("school_exchanges", "exchange", _OWNER_IS_AUTHOR, Changes.TUTOR),
    _ItemTable("school_threads", "question", _OWNER_IS_AUTHOR, Changes.DISCUSSIONS),
    _ItemTable("school_posts", "post", _OWNER_VIA_THREAD, Changes.DISCUSSIONS),
)


def _require_item(db: Database, item: int, person: int, course: int) -> tuple[_ItemTable, int | None]:
    """Return an item's table and student key generation. Reject another person's or course's item."""
    for kind in _ITEM_TABLES:
        row = db.execute(kind.owner_sql.format(table=kind.table, key=kind.id_column), (item,)).fetchone()
        if row is not None and row[:2] == (person, course):
            return kind, row[2]
    raise RuleViolationError(Outcome.UNKNOWN_ITEM)


@rule(
    StudentRewrap,
    8,
    N_("{who} tried to restore a person's access to their earlier work."),
    N_("{who} restored access to {items} in “{course}” for {person}."),
)
def _apply_student_rewrap(db: Database, command: StudentRewrap, ctx: CommandContext) -> RuleResult:
    """Rewrap the keys, even in an archived course, where students can still read their work."""
    require_staff(db, command.course, ctx)
    row = require_row(
        db, Outcome.UNKNOWN_PERSON, "SELECT key FROM school_people WHERE person = ?", (command.student,)
    )
    items = tuple(entry.item for entry in command.wrapped_keys)
    require(len(set(items)) == len(items), Outcome.DUPLICATE)
    rewrapped = []
    for entry in command.wrapped_keys:
        require(entry.wrapped_key.key == row[0], Outcome.WRONG_KEY)
        kind, key = _require_item(db, entry.item, command.student, command.course)
        if key is None:
            raise RuleViolationError(Outcome.NOT_RELEASED)
        if key < entry.wrapped_key.key:
            rewrapped.append((kind, entry))
    changes = Changes.NOTHING
    for kind, entry in rewrapped:
        db.execute(
            f"UPDATE {kind.table} SET student_key = ?, student_wrapped_key = ? WHERE {kind.id_column} = ?",
            (entry.wrapped_key.key, entry.wrapped_key.ciphertext, entry.item),
        )
        changes |= kind.changes
    return RuleResult(
        (command.course, command.student, tuple(entry.item for _, entry in rewrapped)),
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
    sql = 'SELECT generation FROM school_groups WHERE "group" = ? AND course = ?'
    (generation,) = require_row(db, Outcome.UNKNOWN_GROUP, sql, (command.group, command.course))
    require(
        all(entry.wrapped_key.key <= generation for entry in command.wrapped_keys), Outcome.WRONG_GENERATION
    )
    kinds = [
        _require_item(db, entry.item, command.student, command.course)[0] for entry in command.wrapped_keys
    ]
    changes = Changes.NOTHING
    for kind, entry in zip(kinds, command.wrapped_keys, strict=True):
        db.execute(
            f"UPDATE {kind.table} SET staff_group = ?, staff_key = ?, staff_wrapped_key = ? "
            f"WHERE {kind.id_column} = ?",
            (command.group, entry.wrapped_key.key, entry.wrapped_key.ciphertext, entry.item),
        )
        changes |= kind.changes
    return RuleResult(
        (command.course, command.student, command.group, tuple(entry.item for entry in command.wrapped_keys)),
        changes,
        course=command.course,
        person=command.student,
        count=len(kinds),
    )


class StaleItemRow(EncryptedRow):
    """An item whose key is wrapped for an outdated recipient key.

    ``kind`` is the type in its encryption context. ``ciphertext`` is empty, because only the key is
    rewrapped.
    """

    item: int
    kind: str


class StaleStudentRow(Row):
    """A person whose items in a course are wrapped for their previous keys.

    Attributes:
        items: The number of such items.
        key: The generation of their current keys.
        inviter: Who issued the invitation that produced those keys, at the time `invited`.
        is_inviter_trusted: The inviter is an administrator or on the course's current staff.
    """

    student: int
    name: str
    items: int
    key: int
    inviter: int
    inviter_name: str
    invited: int
    is_inviter_trusted: bool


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


_FROM_ASSIGNMENTS = (
    "school_assignments o CROSS JOIN {table} i ON i.assignment = o.assignment AND i.student = {student} "
    "WHERE o.course = {course}"
)
_FROM_AUTHOR = "{table} i WHERE i.author = {student} AND i.course = {course}"
_FROM_THREADS = (
    "school_threads o CROSS JOIN school_posts i ON i.question = o.question "
    "WHERE o.author = {student} AND o.course = {course}"
)
_ITEM_SOURCES = (
    ("submission", "school_submissions", "i.assignment", _FROM_ASSIGNMENTS),
    ("grade", "school_grades", "i.assignment", _FROM_ASSIGNMENTS),
    ("exchange", "school_exchanges", "i.assignment", _FROM_AUTHOR),
    ("question", "school_threads", "i.assignment", _FROM_AUTHOR),
    ("post", "school_posts", "o.assignment", _FROM_THREADS),
)
"""For each item type: its context type, table, context assignment column, and FROM clause."""


def _select_per_table(columns: str, course: str, student: str, condition: str) -> list[str]:
    """Return one SELECT per item table for the items that match `condition`. Arguments are SQL."""
    selects = []
    for kind, table, assignment, source in _ITEM_SOURCES:
        from_clause = source.format(table=table, course=course, student=student)
        names = columns.format(kind=kind, assignment=assignment)
        selects.append(f"SELECT {names} FROM {from_clause} AND {condition}")
    return selects


def _is_stale_sql(key: str) -> str:
    """Return an SQL condition: the item is unerased and wrapped for a key generation before `key`."""
    return f"i.student_key < {key} AND i.student_wrapped_key <> x'00'"


def _is_outside_group_sql(group: str) -> str:
    """Return an SQL condition: the item is unerased and not wrapped for `group`."""
    return f"i.staff_group IS NOT {group} AND i.staff_wrapped_key <> x'00'"


def _count_sql(course: str, student: str, condition: str) -> str:
    """Return an SQL expression that counts the items matching `condition`."""
    return " + ".join(f"({select})" for select in _select_per_table("count(*)", course, student, condition))


_COLUMNS = (
    ":course AS course, {assignment} AS assignment, i.author, i.client_session, i.seq, i.timestamp, "
    "x'' AS ciphertext, i.commitment, i.staff_key, i.staff_wrapped_key, i.student_key, "
    "i.student_wrapped_key, i.staff_group, i.{kind} AS item, '{kind}' AS kind, i.position"
)


@query
def list_stale_items(db: Database, course: int, student: int) -> list[StaleItemRow]:
    """Return a student's items in a course that are wrapped for one of their old keys, newest first."""
    key = "(SELECT p.key FROM school_people p WHERE p.person = :student)"
    sql = " UNION ALL ".join(_select_per_table(_COLUMNS, ":course", ":student", _is_stale_sql(key)))
    cursor = db.execute(f"{sql} ORDER BY 16 DESC", {"course": course, "student": student})
    return fetch_rows(StaleItemRow, cursor)


@query
def list_items_outside_group(db: Database, course: int, student: int, group: int) -> list[StaleItemRow]:
    """Return a student's items in a course that are not wrapped for `group`, newest first."""
    sql = " UNION ALL ".join(
        _select_per_table(_COLUMNS, ":course", ":student", _is_outside_group_sql(":group"))
    )
    cursor = db.execute(f"{sql} ORDER BY 16 DESC", {"course": course, "student": student, "group": group})
    return fetch_rows(StaleItemRow, cursor)


_GROUPED = f"""
SELECT p.person AS student, p.name, g."group", g.generation, k.public,
    {_count_sql(":course", "e.student", _is_outside_group_sql('g."group"'))} AS items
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


_KEY_HOLDERS = f"""
SELECT p.person AS student, p.name, {_count_sql(":course", "p.person", _is_stale_sql("p.key"))} AS items,
    p.key, v.author AS inviter, a.name AS inviter_name, v.timestamp AS invited,
    a.role = {Role.ADMINISTRATOR:d} OR EXISTS (SELECT 1 FROM school_staff s
        WHERE s.course = :course AND s.person = v.author AND s."group" = 0) AS is_inviter_trusted
FROM (
    SELECT e.student AS person FROM school_enrolments e WHERE e.course = :course
    UNION SELECT l.person FROM school_staff_wrapped_keys l WHERE l.owner = :course
) m CROSS JOIN school_people p ON p.person = m.person
JOIN school_invitations v ON v.invitation = (
    SELECT max(i.invitation) FROM school_invitations i
    WHERE i.person = p.person AND i.state = {InvitationState.USED:d})
JOIN school_people a ON a.person = v.author
WHERE p.key > 1 OR p.person IN (SELECT value FROM json_each(:others)) ORDER BY p.name, p.person
"""


@query
def list_stale_students(db: Database, course: int, others: Numbers = ()) -> list[StaleStudentRow]:
    """Return current and former course members with items wrapped for old keys, sorted by name.

    Members listed in `others` are included even without such items, provided that they have keys.
    """
    params = {"course": course, "others": msgspec.json.encode(others).decode()}
    students = fetch_rows(StaleStudentRow, db.execute(_KEY_HOLDERS, params))
    return [row for row in students if row.items or row.student in others]


_PENDING_REWRAPS = f"""
SELECT e.course, c.title, {_count_sql("e.course", "p.person", _is_stale_sql("p.key"))}
FROM school_people p
JOIN school_enrolments e ON e.student = p.person
JOIN school_courses k ON k.course = e.course
JOIN school_revisions c ON c.revision = k.revision
WHERE p.person = :student AND p.key > 1 ORDER BY c.title, e.course
"""
_STAFF = """
SELECT p.name FROM school_staff s
JOIN school_people p ON p.person = s.person
JOIN school_principals q ON q.number = p.person AND q.active
WHERE s.course = ? AND s."group" = 0 ORDER BY p.name, p.person
"""


@query
def list_pending_rewraps(db: Database, student: int) -> list[PendingRewrapRow]:
    """Return the courses in which staff have yet to rewrap a student's items for their current key."""
    return [
        PendingRewrapRow(course, title, items, tuple(name for (name,) in db.execute(_STAFF, (course,))))
        for course, title, items in db.execute(_PENDING_REWRAPS, {"student": student}).fetchall()
        if items
    ]
