"""Queries for everything that the ledger holds about one student, for an export of their personal data."""

from typing import Final, NamedTuple

from lms_desktop.i18n import N_
from lms_desktop.school.courses.memberships import OPEN
from lms_desktop.school.courses.overrides import OverrideIdRow
from lms_desktop.school.encrypted_items import (
    ITEM_COLUMNS,
    ContentState,
    EncryptedRow,
    is_live_sql,
    join_item,
)
from lms_desktop.school.paper.placements import PageState
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.schema import Database


class PersonalItemRow(EncryptedRow):
    """An encrypted item about a student.

    Attributes:
        slot: None unless it is a version of a declared record.
        thread: For a message, the log index at which its thread began. Otherwise 0.
        is_removed: It is a deleted or pruned version, which only staff can read.
    """

    item: int
    type: str
    slot: int | None
    thread: int
    is_removed: bool
    position: int
    author_name: str


@query
def list_personal_items(db: Database, student: int, course: int) -> list[PersonalItemRow]:
    """Return the encrypted items about a student in a course, by message thread and then in log order.

    Erased and discarded items are left out.
    """
    sql = f"""
        SELECT i.*, {ITEM_COLUMNS}, coalesce(d.slot, x.slot) AS slot, coalesce(t.position, 0) AS thread,
            x.item NOT NULL AS is_removed, coalesce(p.name, '') AS author_name
        FROM school_items i {join_item("i.item")}
        LEFT JOIN school_records d ON d.item = i.item
        LEFT JOIN school_removed_records x ON x.item = i.item
        LEFT JOIN school_posts m ON m.post = i.item
        LEFT JOIN school_threads t ON t.question = coalesce(m.question, i.item)
        LEFT JOIN school_people p ON p.person = i.author
        WHERE i.student = ? AND i.course = ? AND i.state <= {ContentState.REMOVED:d}
        ORDER BY thread, i.position"""
    return fetch_rows(PersonalItemRow, db.execute(sql, (student, course)))


class PersonalCourseRow(Row):
    """A course that holds something about a student."""

    course: int


@query
def list_personal_courses(db: Database, student: int) -> list[PersonalCourseRow]:
    """Return the courses that a student ever took or sent something to, oldest first."""
    sql = """
        SELECT course FROM school_courses WHERE course IN (
            SELECT course FROM school_enrolments WHERE student = :student
            UNION SELECT course FROM school_items WHERE student = :student)
        ORDER BY position"""
    return fetch_rows(PersonalCourseRow, db.execute(sql, {"student": student}))


@query
def list_overrides_before_key(db: Database, student: int, course: int) -> list[OverrideIdRow]:
    """Return the extensions and exemptions that may be a student's, but predate the student's current key.

    An override's student is encrypted. The result therefore has every override of the course's published work
    that was made between the creation of the account and that of its current key.
    """
    sql = f"""
        SELECT o.override, o.assignment FROM school_people p
        JOIN school_person_keys k ON k.person = p.person AND k.key = p.first_key
        JOIN school_overrides o ON o.timestamp BETWEEN p.timestamp AND k.timestamp
        JOIN school_assignments a ON a.assignment = o.assignment
        CROSS JOIN school_items i ON i.item = o.override
        WHERE p.person = ? AND o.course = ? AND {is_live_sql("i")}
        ORDER BY o.position"""
    return fetch_rows(OverrideIdRow, db.execute(sql, (student, course)))


class PersonalScanRow(Row):
    """A scanned page of a paper test that is assigned to a student, perhaps by mistake."""

    assignment: int
    page: int


@query
def list_personal_scans(db: Database, student: int, course: int) -> list[PersonalScanRow]:
    """Return a student's pages, including the unconfirmed, discarded and replaced ones."""
    sql = "SELECT * FROM school_page_placements WHERE student = ? AND course = ? AND state <> ?"
    return fetch_rows(PersonalScanRow, db.execute(sql, (student, course, PageState.DELETED)))


class FactSource(NamedTuple):
    """Describes how to select the facts about a student from one unencrypted table.

    `label` names the kind of fact. The other fields are SQL fragments, in which `table` has the alias ``t``.
    """

    table: str
    label: str
    joins: str = ""
    course: str = "a.course"
    subject: str = "r.title"
    time: str = "t.timestamp"
    person: str = "t.student"
    is_withdrawn: str = "FALSE"


_TITLE: Final = "JOIN school_revisions r ON r.revision = a.revision"
_COURSE: Final = f"JOIN school_courses a USING (course) {_TITLE}"
_ASSIGNMENT: Final = f"JOIN school_assignments a USING (assignment) {_TITLE}"
_OWNER_COURSE: Final = f"JOIN school_courses a ON a.course = t.owner {_TITLE}"
_OWNER_CLASS: Final = "JOIN school_cohorts r ON r.cohort = t.owner"
_HAS_LEFT: Final = f" AND t.left_at < {OPEN}"
FACT_SOURCES: Final = (
    FactSource("school_people", N_("Account created"), course="0", subject="t.username", person="t.person"),
    FactSource(
        "school_people",
        N_("Student number"),
        "JOIN school_people n ON n.person = t.person AND n.student_number <> ''",
        course="0",
        subject="t.student_number",
        time="NULL",
        person="t.person",
    ),
    FactSource("school_departures", N_("Deactivated"), course="0", subject="''", person="t.person"),
    FactSource("school_devices", N_("Device"), course="0", subject="t.label", person="t.person"),
    FactSource(
        "school_appearances",
        N_("Appearance"),
        course="0",
        subject="t.scheme || ', ' || t.scale_percent || '%'",
        time="NULL",
        person="t.person",
    ),
    FactSource(
        "school_cohort_members",
        N_("Class"),
        "JOIN school_cohorts r USING (cohort)",
        course="0",
        time="NULL",
        person="t.person",
    ),
    FactSource(
        "school_enrolments", N_("Group"), 'JOIN school_groups r USING ("group")', "t.course", time="NULL"
    ),
    FactSource("school_memberships", N_("Added to the course"), _OWNER_COURSE, time="t.joined_at"),
    FactSource("school_memberships", N_("No longer enrolled"), _OWNER_COURSE + _HAS_LEFT, time="t.left_at"),
    FactSource("school_memberships", N_("Joined the class"), _OWNER_CLASS, "0", time="t.joined_at"),
    FactSource("school_memberships", N_("Left the class"), _OWNER_CLASS + _HAS_LEFT, "0", time="t.left_at"),
    FactSource("school_suspended_enrolments", N_("Enrolled until deactivation"), _COURSE, time="NULL"),
    *(
        FactSource(
            "school_read_marks",
            N_("Opened"),
            f"JOIN school_{item_type}s a ON a.{item_type} = t.item {_TITLE}",
            person="t.person",
            is_withdrawn=f"a.{column}",
        )
        for item_type, column in (
            ("material", "archived"),
            ("assignment", "archived"),
            ("announcement", "withdrawn"),
        )
    ),
    FactSource(
        "school_class_answers_seen",
        N_("Opened"),
        "JOIN school_class_answers r USING (answer)",
        "r.course",
    ),
    FactSource("school_sittings", N_("Called to an exam"), _ASSIGNMENT, time="NULL"),
    FactSource("school_attempt_grants", N_("Given another attempt"), _ASSIGNMENT, time="NULL"),
    FactSource("school_claims", N_("Receipt for a lost submission"), _ASSIGNMENT),
    FactSource("school_partners", N_("Named a partner"), _ASSIGNMENT, time="NULL", person="t.submitter"),
    FactSource("school_partners", N_("Named as a partner"), _ASSIGNMENT, time="NULL", person="t.partner"),
    FactSource("school_topic_mutes", N_("Muted"), _ASSIGNMENT, time="NULL"),
    FactSource(
        "school_topic_reports",
        N_("Reported a post"),
        f"JOIN school_topic_posts USING (post) {_ASSIGNMENT}",
        person="t.reporter",
    ),
)


class PersonalFactRow(Row):
    """One unencrypted fact about a student, with its subject and time. ``label`` is not translated yet.

    ``assignment`` is the ID of the subject if that is an assignment, and otherwise 0.
    """

    label: str
    subject: str
    timestamp: int | None
    assignment: int
    is_withdrawn: bool


@query
def list_personal_facts(db: Database, student: int, course: int) -> list[PersonalFactRow]:
    """Return what `FACT_SOURCES` say about a student in a course or, for course 0, in the school."""
    facts = []
    for source in FACT_SOURCES:
        assignment = "a.assignment" if "school_assignments a" in source.joins else "0"
        sql = f"""
            SELECT ? AS label, {source.subject} AS subject, {source.time} AS timestamp,
                {assignment} AS assignment, {source.is_withdrawn} AS is_withdrawn
            FROM {source.table} t {source.joins}
            WHERE {source.person} = ? AND {source.course} = ? ORDER BY 3, 2"""
        facts += fetch_rows(PersonalFactRow, db.execute(sql, (source.label, student, course)))
    return facts
