"""The queries by which the gateway admits devices and reads on their behalf.

Policies are applied here, in the node, so that permissions and rows come from one state of the ledger.
"""

from typing import Annotated, Any, Final

from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.school.courses.assignments import assignment_kind
from lms_desktop.school.courses.overrides import Accommodation
from lms_desktop.school.deadlines import MINUTE
from lms_desktop.school.encrypted_items import EncryptedRow, is_live_sql
from lms_desktop.school.home_access.devices import DeviceKind
from lms_desktop.school.limits import MAX_NUMBER
from lms_desktop.school.paper.scripts import Script
from lms_desktop.school.queries import QUERIES, Row, query
from lms_desktop.school.quizzes.open_practice import corrects_open_practice, is_open_practice
from lms_desktop.school.quizzes.quiz_records import PracticeKey, QuizReview
from lms_desktop.school.remote import MAX_LIST_ITEMS, Viewer
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.school.schema import Database, Hash, Number, length_range
from lms_desktop.school.submissions.partners import TEAM_WORK
from lms_desktop.trust.item_encryption import permit_commitment
from lms_desktop.wire import MAX_ARRAY_ITEMS, Count, Record, decode, encode

EXAM_MARGIN_MS: Final = 4 * 60 * MINUTE
"""How long after an exam's time limit a student's home access stays blocked, if nobody ends the exam."""

Permits = Annotated[tuple[tuple[Number, Count, Hash], ...], length_range(0, MAX_ARRAY_ITEMS)]
"""A student's proofs that assignments for selected students are assigned to them.

Each has the fields of an `ExtensionPermit`: (override ID, extended due date or 0, secret).
"""


def _viewer(db: Database, student: int, permits: Permits, now: int) -> Viewer:
    sql = "SELECT assignment FROM school_overrides WHERE override = ? AND permit = ?"
    selected = {
        assignment
        for override, until, secret in permits
        for (assignment,) in db.execute(sql, (override, permit_commitment(secret, student, until)))
    }
    return Viewer(db, student, now, selected)


def authorise_query(student: int, name: str, encoded: bytes) -> dict[str, Any] | None:
    """Return a query's arguments by name, or None if its policy does not let the student make this call.

    Raises:
        WireError: The arguments are malformed.
    """
    spec = QUERIES.get(name)
    if spec is None or spec.remote is None:
        return None
    values = spec.decode_arguments(encoded)
    arguments = dict(zip(list(spec.signature.parameters)[1:], values, strict=True))
    if not (spec.remote.accepts(student, arguments) and all(map(_is_bounded, values))):
        return None
    return {parameter: _without_repeats(value) for parameter, value in arguments.items()}


def _is_bounded(value: object) -> bool:
    if isinstance(value, tuple):
        return len(value) <= MAX_LIST_ITEMS
    return not isinstance(value, int) or value <= MAX_NUMBER


def _without_repeats(value: object) -> object:
    """Remove duplicates from a query argument that is a tuple. Other values are returned unchanged.

    Queries join their tables with these lists, so each duplicate would add another copy of the result.
    """
    if not isinstance(value, tuple):
        return value
    items = {
        (item.assignment, item.student) if isinstance(item, Accommodation) else item: item for item in value
    }
    return tuple(items.values())


class RemoteRow(Row):
    """One encoded result row of a query that was run for a student at home."""

    encoded: bytes


@query
def run_remote_query(
    db: Database, student: int, permits: Permits, now: int, name: str, encoded: bytes
) -> list[RemoteRow]:
    """Run a query with `encoded` arguments, and return what its policy lets the student see."""
    if (arguments := authorise_query(student, name, encoded)) is None:
        return []
    spec = QUERIES[name]
    viewer = _viewer(db, student, permits, now)
    assert spec.remote is not None
    if not spec.remote.covers(viewer, arguments):
        return []
    rows = (spec.remote.redact(viewer, row) for row in spec.run(db, **arguments))
    return [RemoteRow(encode(_without_staff_key(row))) for row in rows if row is not None]


def _without_staff_key(row: Record) -> Record:
    """Blank the copy of an item's key that is wrapped for staff, which no policy lets leave the school."""
    return replace(row, staff_wrapped_key=b"") if isinstance(row, EncryptedRow) else row


class BlobUseRow(Row):
    """The course and assignment in which a file (blob) is used. Either ID may be 0."""

    course: int
    assignment: int


@query
def list_visible_blob_uses(
    db: Database, student: int, permits: Permits, now: int, manifest: bytes
) -> list[BlobUseRow]:
    """Return the places in which a student may see a blob. No rows means that it is hidden from them.

    The blob may be current course content, open practice, their team's work, or their own work, feedback or
    report card. For a scanned paper test and its results, only the newest released version counts, because an
    earlier version may have included a classmate's page.
    """
    sql = f"""
        WITH own (course) AS (SELECT 0 UNION SELECT course FROM school_enrolments WHERE student = :student)
        SELECT item.course, item.assignment FROM (
            SELECT course, assignment, revision FROM school_assignments WHERE course IN own
            UNION ALL SELECT course, 0, revision FROM school_materials WHERE course IN own AND NOT archived
            UNION ALL SELECT course, 0, revision FROM school_sections WHERE course IN own
            UNION ALL SELECT course, 0, revision FROM school_announcements
                WHERE course IN own AND NOT withdrawn
        ) item CROSS JOIN school_revisions r ON r.revision = item.revision
        WHERE r.manifest = :manifest OR instr(r.images, :manifest)
        UNION SELECT i.course, s.assignment FROM school_submissions s
        CROSS JOIN school_items i ON i.item = s.submission
        WHERE s.student = :student AND s.attempt IS NULL AND i.manifest = :manifest
        UNION SELECT t.course, t.assignment FROM school_items t
        CROSS JOIN school_records d ON d.item = t.item CROSS JOIN school_items i ON i.item = d.slot
        WHERE t.student = :student AND t.type = '{TEAM_WORK}' AND {is_live_sql("t")}
            AND i.manifest = :manifest
        UNION SELECT 0, assignment FROM school_grade_files f
        CROSS JOIN school_submission_status t USING (student, assignment)
        WHERE f.student = :student AND f.manifest = :manifest AND t.released NOT NULL
        UNION SELECT 0, 0 FROM school_items i
        CROSS JOIN school_item_recipients r ON r.item = i.item AND r.recipient = i.student
        WHERE i.student = :student AND i.type = :card AND i.manifest = :manifest AND {is_live_sql("i")}"""
    viewer = _viewer(db, student, permits, now)
    uses = db.execute(sql, {"student": student, "manifest": manifest, "card": ReportCard.TYPE}).fetchall()
    uses += _list_script_blob_uses(db, student, manifest)
    uses += _list_practice_blob_uses(viewer, manifest)
    return [BlobUseRow(*use) for use in uses if viewer.sees(*use)]


def _list_script_blob_uses(db: Database, student: int, manifest: bytes) -> list[tuple[int, int]]:
    sql = """
        SELECT course, assignment FROM (
            SELECT i.course, i.assignment, i.manifest, max(i.position) AS position FROM school_items i
            CROSS JOIN school_item_recipients r ON r.item = i.item AND r.recipient = i.student
            CROSS JOIN school_records d ON d.item = i.item
            WHERE i.student = :student AND i.type IN (:script, :review) GROUP BY i.type, i.assignment
        ) newest WHERE manifest = :manifest OR EXISTS (
            SELECT 1 FROM school_linked_blobs l
            WHERE l.position = newest.position AND l.manifest = :manifest)"""
    parameters = {"student": student, "manifest": manifest, "script": Script.TYPE, "review": QuizReview.TYPE}
    rows = db.execute(sql, parameters).fetchall()
    return [
        (course, assignment)
        for course, assignment in rows
        if assignment_kind(db, assignment).can_review_at_home
    ]


def _list_practice_blob_uses(viewer: Viewer, manifest: bytes) -> list[tuple[int, int]]:
    published = """
        SELECT a.course, a.assignment FROM school_enrolments e
        CROSS JOIN school_assignments a ON a.course = e.course
        WHERE e.student = :student AND a.quiz_manifest = :manifest"""
    corrected = f"""
        SELECT d.course, d.assignment, d.slot FROM school_enrolments e
        CROSS JOIN school_records d ON d.course = e.course AND d.type = :type
        CROSS JOIN school_items i ON i.item = d.item
        WHERE e.student = :student AND i.manifest = :manifest AND {is_live_sql("i")}"""
    parameters = {"student": viewer.student, "manifest": manifest, "type": PracticeKey.TYPE}
    uses = [
        (course, assignment)
        for course, assignment in viewer.db.execute(published, parameters).fetchall()
        if is_open_practice(viewer, assignment)
    ]
    for course, stable_id, slot in viewer.db.execute(corrected, parameters).fetchall():
        if corrects_open_practice(viewer, stable_id, slot):
            uses.append((course, stable_id))
    return uses


class PairedDeviceRow(Row):
    """A browser that a student has paired for home access. Its access may have expired."""

    public: bytes
    person: int
    expires: int


@query
def list_paired_devices(db: Database) -> list[PairedDeviceRow]:
    """Return the paired browsers whose access has not been revoked, even if it has expired."""
    sql = "SELECT public, person, expires FROM school_devices WHERE kind = ? AND expires > 0"
    return [PairedDeviceRow(*row) for row in db.execute(sql, (DeviceKind.BROWSER,))]


class StudentCourseRow(Row):
    """A current enrolment."""

    student: int
    course: int


@query
def list_active_enrolments(db: Database) -> list[StudentCourseRow]:
    """Return the enrolments in all courses that are not archived."""
    sql = """
        SELECT e.student, e.course FROM school_courses c CROSS JOIN school_enrolments e ON e.course = c.course
        WHERE NOT c.archived AND e.active"""
    return [StudentCourseRow(*row) for row in db.execute(sql)]


class ExamineeRow(Row):
    """A student who is taking an exam. ``until`` is the latest time at which they count as taking it."""

    student: int
    until: int


@query
def list_examinees(db: Database, now: int) -> list[ExamineeRow]:
    """Return the students whose exam sitting has started, until they submit or staff end it."""
    sql = """
        SELECT x.student, x.since, x.added, a.quiz FROM (
            SELECT assignment, student, admitted AS since, 0 AS added FROM school_sittings s
            WHERE NOT EXISTS (
                SELECT 1 FROM school_attempts t
                WHERE t.assignment = s.assignment AND t.student = s.student AND t.started >= s.admitted)
            UNION ALL SELECT assignment, student, started, added_minutes + refunded_minutes
            FROM school_attempts WHERE submission IS NULL AND ended IS NULL
        ) x CROSS JOIN school_assignments a ON a.assignment = x.assignment WHERE NOT a.archived"""
    ends: dict[int, int] = {}
    for student, since, added_minutes, encoded in db.execute(sql):
        quiz = decode(QuizSettings, encoded)
        until = since + (quiz.minutes + added_minutes) * MINUTE + EXAM_MARGIN_MS
        if quiz.exam_mode and until > ends.get(student, now):
            ends[student] = until
    return [ExamineeRow(*row) for row in ends.items()]
