"""Per-student assignment overrides: extensions, exemptions and requests to resubmit.

Both the student and the terms are encrypted, so nodes know only that an override exists. The staff's and the
student's apps decrypt overrides and work out which is in force. Queries that depend on them take an
`Accommodations` argument, which is never stored.
"""

from typing import Annotated

import msgspec

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import require_assignment
from lms_desktop.school.courses.courses import require_staff
from lms_desktop.school.deadlines import MINUTE, NO_DUE_DATE
from lms_desktop.school.encrypted_items import (
    ITEM_COLUMNS,
    EncryptedItem,
    EncryptedRow,
    WrappedKeyBytes,
    is_live_sql,
    item_eraser,
    join_item,
    require_new_item,
    store_item,
    validate_encrypted_item,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.erasures import ErasureStamp, erasure_mark
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.quotas import is_charged_sql
from lms_desktop.school.remote import Remote, Scope, Viewer
from lms_desktop.school.rules import (
    ORIGIN_COLUMNS,
    CommandContext,
    RuleResult,
    insert,
    register_tables,
    require,
    require_row,
    rule,
    select_int,
)
from lms_desktop.school.schema import (
    ERASED_CIPHERTEXT,
    Command,
    Database,
    Erasable,
    Hash,
    Number,
    Numbers,
    Timestamp,
    Trait,
    length_range,
)
from lms_desktop.school.years import ALL_COURSES, CourseScope
from lms_desktop.trust.item_encryption import permit_commitment, subject_commitment
from lms_desktop.wire import Record


class Override(Command):
    """Grant or change one student's extension or exemption (course staff).

    Attributes:
        assignment: A published assignment, or a draft whose overrides apply once it is published.
        content: The student and the terms, encrypted for the course staff.
        student: The item key, wrapped for the student, with nothing that identifies the recipient.
        assistants: The item key, wrapped in the same way for the student's group.
        permit: A hash of the student, the new due date and a secret. The student proves their extension by
            revealing these in an `ExtensionPermit`.
        subject: A hash of the student and another secret. See `SubjectProof`.
    """

    TRAITS = Trait.RESTORABLE | Trait.KEEPS_ID

    assignment: Number
    content: EncryptedItem
    student: Annotated[WrappedKeyBytes, Erasable(ERASED_CIPHERTEXT)]
    assistants: Annotated[WrappedKeyBytes, Erasable(ERASED_CIPHERTEXT)]
    permit: Hash
    subject: Hash


class ExtensionPermit(Record):
    """A student's proof that they have an extension to the time ``until``.

    Nodes cannot decrypt overrides, so they use ``secret`` to check the claim against the override's hash.
    """

    override: Number
    until: Timestamp
    secret: Hash


class SubjectProof(Record):
    """Shows whose an override is, but not its terms, so that staff can erase it with that student's data."""

    override: Number
    student: Number
    secret: Hash


SubjectProofs = Annotated[tuple[SubjectProof, ...], length_range(0, limits.MAX_PURGE_ENTRIES)]

register_tables(f"""
CREATE TABLE IF NOT EXISTS school_overrides (
    override INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    assignment INTEGER NOT NULL, -- its current ID
    addressed INTEGER NOT NULL, -- the ID in the command, to which the ciphertext is bound
    permit BLOB NOT NULL,
    subject BLOB NOT NULL,
    student_wrapped_key BLOB NOT NULL,
    assistants BLOB NOT NULL,
    erasure_stamp INTEGER NOT NULL,
    {ORIGIN_COLUMNS}
);
CREATE INDEX IF NOT EXISTS school_overrides_assignment ON school_overrides (assignment);
CREATE INDEX IF NOT EXISTS school_overrides_position ON school_overrides (position);
CREATE INDEX IF NOT EXISTS school_overrides_course ON school_overrides (course);
""")


@rule(
    Override,
    83,
    N_("{who} tried to change a student's extension or exemption."),
    N_("{who} changed a student's extension or exemption for “{subject}” in “{course}”."),
    N_("{who} changed whom a draft in “{course}” is assigned to."),
    erase=item_eraser(
        "school_overrides", assistants=ERASED_CIPHERTEXT, student_wrapped_key=ERASED_CIPHERTEXT
    ),
)
def _apply_override(db: Database, command: Override, ctx: CommandContext) -> RuleResult:
    """Store an override, even in an archived course, so that it can be reissued for a student's new keys.

    Those of a deleted draft can be reissued too, which is also how their reasons are erased.
    """
    sql = """
        SELECT course FROM school_drafts WHERE draft = :id
        UNION ALL SELECT course FROM school_overrides
        WHERE assignment = :id AND :id NOT IN (SELECT assignment FROM school_assignments) LIMIT 1"""
    draft = db.execute(sql, {"id": command.assignment}).fetchone()
    course = draft[0] if draft else require_assignment(db, command.assignment).course
    require_staff(db, course, ctx)
    content = command.content
    require(content.student is None and content.group is None, Outcome.FOR_STAFF_ONLY)
    require(len(content.ciphertext) <= limits.MAX_OVERRIDE_BYTES, Outcome.INVALID)
    validate_encrypted_item(db, course, 0, content)
    sql = f"SELECT count(*) FROM school_overrides o WHERE assignment = ? AND {is_charged_sql('o')}"
    override_count = select_int(db, sql, (command.assignment,))
    require(override_count < limits.MAX_OVERRIDES, Outcome.TOO_MANY_OVERRIDES)
    override = require_new_item(db, ctx)
    store_item(db, command, ctx, "override", content, course=course, assignment=command.assignment)
    insert(
        db,
        "school_overrides",
        override=override,
        course=course,
        addressed=command.assignment,
        assignment=command.assignment,
        permit=command.permit,
        subject=command.subject,
        student_wrapped_key=command.student,
        assistants=command.assistants,
        erasure_stamp=content.erasure_stamp,
        **ctx.origin,
    )
    if draft:
        return RuleResult((override,), Changes.DRAFTS, course=course, count=1)
    return require_assignment(db, command.assignment).rule_result(
        (override,), Changes.ASSIGNMENTS | Changes.GRADES | Changes.PROGRESS
    )


def verify_extension_permit(
    db: Database, assignment: int, student: int, permit: ExtensionPermit | None
) -> int | None:
    """Return the extended due date (Unix ms) that a permit proves, or None if there is no permit.

    Raises:
        RuleViolationError: The permit does not match an override for this assignment and student.
    """
    if permit is None:
        return None
    (commitment,) = require_row(
        db,
        Outcome.INVALID_PERMIT,
        "SELECT permit FROM school_overrides WHERE override = ? AND assignment = ?",
        (permit.override, assignment),
    )
    require(commitment == permit_commitment(permit.secret, student, permit.until), Outcome.INVALID_PERMIT)
    return permit.until


class ErasableOverrideRow(Row):
    """The log index of an override that an instructor may erase."""

    position: int


@query
def list_erasable_overrides(db: Database, person: int, proofs: SubjectProofs) -> list[ErasableOverrideRow]:
    """Return those overrides of an instructor's courses that provably predate their student's erasure."""
    sql = """
        SELECT o.position FROM school_overrides o
        CROSS JOIN school_staff s ON s.course = o.course AND s."group" = 0 AND s.person = ?
        WHERE o.override = ? AND o.subject = ? AND min(o.position, o.erasure_stamp) < ?"""
    rows = []
    for proof in proofs:
        subject = subject_commitment(proof.secret, proof.student)
        cursor = db.execute(sql, (person, proof.override, subject, erasure_mark(db, proof.student)))
        rows += fetch_rows(ErasableOverrideRow, cursor)
    return rows


class OverrideIdRow(Row):
    """The ID of an override, and the current ID of its assignment or draft."""

    override: int
    assignment: int


class OverrideRow(EncryptedRow):
    """An encrypted override. Its student and group are not identified, so readers use trial decryption.

    For the same reason, only a reader can tell from ``erasure_stamp`` whether the override predates an
    erasure of the student's data.
    """

    override: int
    assistants: bytes
    position: int
    erasure_stamp: ErasureStamp = 0


def _may_be_own(viewer: Viewer, row: OverrideIdRow | OverrideRow) -> bool:
    """Return whether an override is for a published assignment in one of the viewing student's courses.

    The node cannot tell whose an override is, so the student receives all of these and tries to decrypt each.
    """
    rows = """school_overrides o CROSS JOIN school_assignments a ON a.assignment = o.assignment
        CROSS JOIN school_enrolments e ON e.course = o.course AND e.student = :student"""
    return viewer.exists(f"{rows} WHERE o.override = :key", row.override)


@query(remote=Remote("person", rows=Scope.ANY_COURSE, where=_may_be_own))
def list_override_ids(db: Database, person: int, scope: CourseScope = ALL_COURSES) -> list[OverrideIdRow]:
    """Return the IDs of unerased overrides in the courses that a person teaches, takes or took.

    They are in log order.
    """
    cursor = db.execute(
        f"""
        SELECT o.override, o.assignment
        FROM (
            SELECT s.course FROM school_staff s WHERE s.person = :person
            UNION SELECT e.course FROM school_enrolments e WHERE e.student = :person
        ) f
        CROSS JOIN school_overrides o ON o.course = f.course
        CROSS JOIN school_items i ON i.item = o.override
        WHERE {is_live_sql("i")} AND {scope.sql("f.course")} ORDER BY o.position
        """,
        {"person": person},
    )
    return fetch_rows(OverrideIdRow, cursor)


@query(remote=Remote(rows=Scope.ANY_COURSE, where=_may_be_own, blank={"assistants": b""}))
def list_overrides(db: Database, numbers: Numbers) -> list[OverrideRow]:
    """Return the overrides with the given IDs, in log order."""
    sql = f"""
        SELECT {ITEM_COLUMNS}, o.*, o.addressed AS assignment FROM json_each(?) f
        CROSS JOIN school_overrides o ON o.override = f.value {join_item("o.override")}
        ORDER BY o.position
        """
    return fetch_rows(OverrideRow, db.execute(sql, (msgspec.json.encode(numbers).decode(),)))


class Accommodation(Record):
    """The decrypted override in force for one student: an extension ``until`` a time, or an exemption."""

    assignment: Number
    student: Number
    until: Timestamp | None
    exempt: bool
    resubmit: Number | None = None
    """The submission that was returned for resubmission."""


MAX_ACCOMMODATIONS = 48_000
"""The most extensions and exemptions that can be passed to a query, so that they fit in one message."""
Accommodations = Annotated[tuple[Accommodation, ...], length_range(0, MAX_ACCOMMODATIONS)]

ACCOMMODATIONS_CTE = """
WITH accommodations (assignment, student, until, exempt, resubmit) AS MATERIALIZED (
    SELECT CAST(json_extract(value, '$[0]') AS INTEGER), CAST(json_extract(value, '$[1]') AS INTEGER),
        json_extract(value, '$[2]'), json_extract(value, '$[3]'), json_extract(value, '$[4]')
    FROM json_each(?))
"""
"""A WITH clause whose single parameter comes from `encode_accommodations`.

The casts let SQLite build an automatic index.
"""


EXEMPT_SQL = "coalesce(u.exempt, r.selected_only)"
"""Whether a student is exempt, given their accommodation ``u`` and the assignment's revision ``r``."""


def encode_accommodations(accommodations: Accommodations) -> str:
    """Encode accommodations as the JSON parameter of `ACCOMMODATIONS_CTE`."""
    return msgspec.json.encode(accommodations).decode()


def may_have_been_extended(db: Database, stable_id: int, draft: int, now: int) -> bool:
    """Return whether staff may have given anyone time beyond `now` (Unix ms) since they saved a draft.

    Extensions are encrypted, so any newer override of the assignment with `stable_id` counts.
    """
    sql = """
        SELECT 1 FROM school_drafts d
        JOIN school_assignments a ON a.course = d.course AND a.stable_id = :stable_id
        JOIN school_revisions r ON r.revision = a.revision
        WHERE d.draft = :draft AND (
            (r.position > d.position AND coalesce(r.closes, r.due) BETWEEN :minute AND :undated - 1)
            OR EXISTS (
                SELECT 1 FROM school_overrides o
                WHERE o.assignment = a.assignment AND o.position > d.position))"""
    params = {"stable_id": stable_id, "draft": draft, "minute": now - now % MINUTE, "undated": NO_DUE_DATE}
    return db.execute(sql, params).fetchone() is not None
