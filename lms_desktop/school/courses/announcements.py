"""Course and school-wide announcements, and who has read them.

A ``course`` of 0 denotes a school-wide announcement.
"""

from typing import Annotated

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.courses import is_enrolled, is_staff_or_assistant, require_instructor
from lms_desktop.school.courses.drafts import PUBLISHERS, DraftReference, publish_to_course
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import NAME_ORDER_SQL, require_administrator
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.read_marks import has_read_sql, mark_first_reading, mark_read
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.revisions import ReaderRow, add_first_revision, add_revision, revision_eraser
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    insert,
    register_tables,
    require,
    require_row,
    rule,
)
from lms_desktop.school.schema import Command, Database, Erasable, Number, Title, Trait, multiline
from lms_desktop.wire import Record, Since


class Announcement(Record):
    """The content of an announcement."""

    title: Title
    text: Annotated[str, multiline(limits.MAX_ANNOUNCEMENT_LENGTH), Erasable("")]


class AnnouncementPublish(Command):
    """Post an unencrypted announcement to a course (staff) or to the whole school (administrators)."""

    TRAITS = Trait.RESTORABLE

    course: Number | None
    content: Announcement
    draft: DraftReference | None = None


class AnnouncementEdit(Command):
    """Edit an announcement. ``replaces`` is the revision that the edit is based on."""

    TRAITS = Trait.RESTORABLE

    announcement: Number
    replaces: Number
    content: Announcement


class AnnouncementWithdraw(Command):
    """Withdraw an announcement, or reinstate a withdrawn one."""

    TRAITS = Trait.RESTORABLE

    announcement: Number
    withdrawn: bool


class AnnouncementSeen(Command):
    """Record that the command's author has read a revision of an announcement. See `school.read_marks`."""

    TRAITS = Trait.BOOKKEEPING | Trait.RESENT

    announcement: Number
    revision: Annotated[Number | None, Since(2)] = None


register_tables("""
CREATE TABLE IF NOT EXISTS school_announcements (
    announcement INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    revision INTEGER NOT NULL,
    withdrawn INTEGER NOT NULL,
    author INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    position INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_announcements_course ON school_announcements (course, position);
""")


def require_publisher(db: Database, course: int | None, ctx: CommandContext) -> None:
    """Require staff of an active course, or an administrator if `course` is None."""
    if course is None:
        require_administrator(db, ctx)
    else:
        require_instructor(db, course, ctx)


def _require_announcement(db: Database, number: int) -> int | None:
    """Return the announcement's course, or None if it is school-wide. Reject an unknown ID."""
    (course,) = require_row(
        db,
        Outcome.UNKNOWN_ANNOUNCEMENT,
        "SELECT course FROM school_announcements WHERE announcement = ?",
        (number,),
    )
    return course or None


@rule(
    AnnouncementPublish,
    220,
    N_("{who} tried to publish an announcement."),
    N_("{who} posted the announcement “{subject}” to {audience}."),
    N_("{who} posted the announcement “{subject}” to {audience}, as scheduled by {person}."),
    signers=PUBLISHERS,
    erase=revision_eraser(Announcement),
)
def _apply_announcement_publish(
    db: Database, command: AnnouncementPublish, ctx: CommandContext
) -> RuleResult:
    scheduled_by = None
    if command.course is None:
        require_administrator(db, ctx)
        announcement = add_first_revision(db, command.content, ctx)
    else:
        announcement, scheduled_by, *_ = publish_to_course(db, command, command.course, ctx)
    insert(
        db,
        "school_announcements",
        announcement=announcement,
        course=command.course or 0,
        revision=announcement,
        withdrawn=False,
        author=scheduled_by or ctx.author,
        timestamp=ctx.timestamp,
        position=ctx.index,
    )
    return RuleResult(
        (announcement, command.course),
        Changes.ANNOUNCEMENTS,
        course=command.course,
        person=scheduled_by,
        count=int(scheduled_by is not None),
        subject=command.content.title,
        subject_index=ctx.index,
    )


@rule(
    AnnouncementEdit,
    221,
    N_("{who} tried to edit an announcement."),
    N_("{who} edited the announcement “{subject}” to {audience}."),
    erase=revision_eraser(Announcement),
)
def _apply_announcement_edit(db: Database, command: AnnouncementEdit, ctx: CommandContext) -> RuleResult:
    course = _require_announcement(db, command.announcement)
    require_publisher(db, course, ctx)
    conflicting = add_revision(
        db, "announcement", command.announcement, command.replaces, command.content, ctx
    )
    return RuleResult(
        (command.announcement, ctx.record_id, conflicting),
        Changes.ANNOUNCEMENTS,
        course=course,
        subject=command.content.title,
        subject_index=ctx.index,
    )


@rule(
    AnnouncementWithdraw,
    222,
    N_("{who} tried to unpublish an announcement."),
    N_("{who} republished the announcement “{subject}” to {audience}."),
    N_("{who} unpublished the announcement “{subject}” to {audience}."),
)
def _apply_announcement_withdraw(
    db: Database, command: AnnouncementWithdraw, ctx: CommandContext
) -> RuleResult:
    course = _require_announcement(db, command.announcement)
    require_publisher(db, course, ctx)
    title, subject_index = db.execute(
        "SELECT r.title, r.position FROM school_announcements a "
        "JOIN school_revisions r ON r.revision = a.revision WHERE a.announcement = ?",
        (command.announcement,),
    ).fetchone()
    db.execute(
        "UPDATE school_announcements SET withdrawn = ? WHERE announcement = ?",
        (command.withdrawn, command.announcement),
    )
    return RuleResult(
        (command.announcement, command.withdrawn),
        Changes.ANNOUNCEMENTS,
        course=course,
        count=int(command.withdrawn),
        subject=title,
        subject_index=subject_index,
    )


@rule(
    AnnouncementSeen,
    223,
    N_("{who} tried to mark an announcement as read."),
    N_("{who} read an announcement."),
)
def _apply_announcement_seen(db: Database, command: AnnouncementSeen, ctx: CommandContext) -> RuleResult:
    course = _require_announcement(db, command.announcement)
    if course is not None:
        is_member = is_enrolled(db, course, ctx.author) or is_staff_or_assistant(db, course, ctx.author)
        require(is_member, Outcome.NOT_IN_COURSE)
    if command.revision is None:
        mark_first_reading(db, command.announcement, ctx.author, ctx.timestamp)
    else:
        mark_read(db, command.announcement, command.revision, ctx)
    return RuleResult(
        (command.announcement,), Changes.ANNOUNCEMENTS, course=course, audited=False, student=ctx.author
    )


class AnnouncementRow(Row):
    """An announcement as one person sees it.

    Attributes:
        course: 0, with an empty `course_title`, if the announcement is school-wide.
        edited: When it was last edited, or None.
        seen: When this person read it or an earlier revision, or None.
        new: They have not read it as it is now, and someone else posted or edited it after they joined.
        readers: How many of the audience have read it as it is now.
        audience: The number of enrolled students, or of everyone but the author if it is school-wide.
        can_edit: This person may edit and withdraw it.
        revision_position: The log index of its current revision.
    """

    announcement: int
    course: int
    course_title: str
    revision: int
    content: Announcement
    author: int
    author_name: str
    timestamp: int
    edited: int | None
    withdrawn: bool
    seen: int | None
    new: bool
    readers: int
    audience: int
    can_edit: bool
    revision_position: int = 0


_CAN_EDIT = """CASE WHEN a.course = 0
        THEN EXISTS (SELECT 1 FROM school_people i WHERE i.person = :person AND i.role = 1)
        ELSE EXISTS (SELECT 1 FROM school_staff s
            WHERE s.course = a.course AND s.person = :person AND s."group" = 0) END"""
_ENROLLED_AT = """(SELECT e.timestamp FROM school_enrolments e
        WHERE e.course = a.course AND e.student = :person AND e.active)"""
_HAS_READ = has_read_sql("d", "r")
_OTHER_HAS_READ = has_read_sql("o", "r")
_ANNOUNCEMENTS = f"""
SELECT a.*, coalesce(c.title, '') AS course_title, r.content, p.name AS author_name,
    CASE WHEN a.revision <> a.announcement THEN r.timestamp END AS edited, d.timestamp AS seen,
    NOT a.withdrawn AND NOT {_HAS_READ} AND :person NOT IN (a.author, r.author) AND r.timestamp >= coalesce(
        CASE WHEN a.course = 0 THEN (SELECT i.timestamp FROM school_people i WHERE i.person = :person)
            ELSE {_ENROLLED_AT} END, 0) AS new,
    CASE WHEN a.course = 0
        THEN (SELECT count(*) FROM school_read_marks o
            JOIN school_principals q ON q.number = o.person AND q.active
            WHERE o.item = a.announcement AND {_OTHER_HAS_READ} AND o.person <> a.author)
        ELSE (SELECT count(*) FROM school_read_marks o
            JOIN school_enrolments e ON e.course = a.course AND e.student = o.person AND e.active
            WHERE o.item = a.announcement AND {_OTHER_HAS_READ}) END AS readers,
    CASE WHEN a.course = 0
        THEN (SELECT count(*) FROM school_people everyone
            JOIN school_principals q ON q.number = everyone.person AND q.active)
            - EXISTS (SELECT 1 FROM school_principals q WHERE q.number = a.author AND q.active)
        ELSE (SELECT count(*) FROM school_enrolments e WHERE e.course = a.course AND e.active)
        END AS audience,
    {_CAN_EDIT} AS can_edit, r.position AS revision_position
FROM school_announcements a
JOIN school_revisions r ON r.revision = a.revision
JOIN school_people p ON p.person = a.author
LEFT JOIN school_courses k ON k.course = a.course
LEFT JOIN school_revisions c ON c.revision = k.revision
LEFT JOIN school_read_marks d ON d.item = a.announcement AND d.person = :person
"""
_NEWEST_FIRST = f"ORDER BY a.position DESC LIMIT {limits.MAX_ANNOUNCEMENTS_PER_QUERY}"


_HIDDEN_COUNTS = {"readers": 0, "audience": 0}


@query(remote=Remote("person", rows=Scope.COURSE, arguments=Scope.COURSE, blank=_HIDDEN_COUNTS))
def list_announcements(db: Database, person: int, course: int) -> list[AnnouncementRow]:
    """Return the latest announcements of a course (0 for school-wide), newest first.

    Withdrawn announcements are included only if `person` may edit them.
    """
    where = f"WHERE a.course = :course AND (NOT a.withdrawn OR {_CAN_EDIT}) {_NEWEST_FIRST}"
    return fetch_rows(
        AnnouncementRow, db.execute(_ANNOUNCEMENTS + where, {"person": person, "course": course})
    )


@query(remote=Remote("person", rows=Scope.COURSE, blank=_HIDDEN_COUNTS))
def list_announcements_for_person(db: Database, person: int) -> list[AnnouncementRow]:
    """Return the latest announcements of the school and of a person's active courses, newest first.

    The row limit is applied before readers are counted, to keep the query cheap.
    """
    where = f"""WHERE a.announcement IN (
        SELECT a.announcement FROM school_announcements a WHERE NOT a.withdrawn AND a.course IN (
            SELECT 0
            UNION SELECT e.course FROM school_enrolments e JOIN school_courses o ON o.course = e.course
                WHERE e.student = :person AND e.active AND NOT o.archived
            UNION SELECT s.course FROM school_staff s JOIN school_courses o ON o.course = s.course
                WHERE s.person = :person AND NOT o.archived)
        {_NEWEST_FIRST}) ORDER BY a.position DESC"""
    return fetch_rows(AnnouncementRow, db.execute(_ANNOUNCEMENTS + where, {"person": person}))


@query
def list_announcement_readers(db: Database, announcement: int) -> list[ReaderRow]:
    """Return an announcement's audience with each person's read status, sorted by name."""
    return fetch_rows(
        ReaderRow,
        db.execute(
            f"""
            SELECT p.person, p.name, p.username, d.timestamp AS read, {_HAS_READ} AS current
            FROM (
                SELECT e.student AS person FROM school_announcements a
                JOIN school_enrolments e ON e.course = a.course AND e.active WHERE a.announcement = :id
                UNION ALL
                SELECT q.number FROM school_announcements a JOIN school_principals q ON q.active
                    AND q.kind = 1 AND q.number <> a.author WHERE a.announcement = :id AND a.course = 0
            ) m
            JOIN school_people p ON p.person = m.person
            JOIN school_revisions r
                ON r.revision = (SELECT revision FROM school_announcements WHERE announcement = :id)
            LEFT JOIN school_read_marks d ON d.item = :id AND d.person = p.person
            ORDER BY {NAME_ORDER_SQL}
            """,
            {"id": announcement},
        ),
    )
