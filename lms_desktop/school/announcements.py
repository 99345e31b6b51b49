"""Announcements: what staff tell a course, and administrators the whole school, and who has read it.

An announcement of ``course`` 0 is the school's.
"""

from typing import Annotated

from lms_desktop.school import limits
from lms_desktop.school.courses import is_enrolled, is_in_charge, require_teacher
from lms_desktop.school.drafts import PUBLISHERS, FromDraft, publish_to
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people import require_administrator
from lms_desktop.school.queries import Row, query, rows
from lms_desktop.school.rulebook import CommandContext, Done, find, insert, refuse_unless, rule, tables
from lms_desktop.school.schema import Command, Content, Database, Number, Title, prose
from lms_desktop.school.versions import ReaderRow, edit, empties_revisions, publish
from lms_desktop.translation import N_
from lms_desktop.trust.wire import Record


class Announcement(Record):
    """What is announced."""

    title: Title
    text: Annotated[str, prose(limits.ANNOUNCEMENT), Content("")]


class AnnouncementPublish(Command):
    """Staff tell a course something, in clear; without a course an administrator tells the whole school."""

    course: Number | None
    content: Announcement
    draft: FromDraft | None = None


class AnnouncementEdit(Command):
    """Who may publish there changes an announcement. ``replaces`` is the revision that they saw."""

    announcement: Number
    replaces: Number
    content: Announcement


class AnnouncementWithdraw(Command):
    """Who may publish there takes an announcement out of sight, or shows it again."""

    announcement: Number
    withdrawn: bool


class AnnouncementSeen(Command):
    """Someone whom it is for has read an announcement."""

    announcement: Number


tables("""
CREATE TABLE IF NOT EXISTS school_announcements (
    announcement INTEGER PRIMARY KEY, course INTEGER NOT NULL, revision INTEGER NOT NULL,
    withdrawn INTEGER NOT NULL, author INTEGER NOT NULL, stamp INTEGER NOT NULL, position INTEGER NOT NULL);
CREATE INDEX IF NOT EXISTS school_announcements_course ON school_announcements (course, position);
CREATE TABLE IF NOT EXISTS school_announcements_seen (
    announcement INTEGER NOT NULL, person INTEGER NOT NULL, stamp INTEGER NOT NULL,
    PRIMARY KEY (announcement, person)) WITHOUT ROWID;
""")


def _require_publisher(db: Database, course: int | None, ctx: CommandContext) -> None:
    """Refuses unless the author may speak there: staff to an open course, administrators to the school."""
    if course is None:
        require_administrator(db, ctx)
    else:
        require_teacher(db, course, ctx)


def _require_announcement(db: Database, number: int) -> int | None:
    """The announcement's course, none for the school's. Refuses unknown ones."""
    (course,) = find(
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
    N_("{who} announced “{subject}” to {audience}."),
    N_("{who} announced “{subject}” to {audience}, as {person} had planned."),
    signers=PUBLISHERS,
    erase=empties_revisions(Announcement),
)
def _announcement_publish(db: Database, command: AnnouncementPublish, ctx: CommandContext) -> Done:
    planner = None
    if command.course is None:
        require_administrator(db, ctx)
        announcement = publish(db, command.content, ctx)
    else:
        announcement, planner, *_ = publish_to(db, command, command.course, ctx)
    insert(
        db,
        "school_announcements",
        announcement=announcement,
        course=command.course or 0,
        revision=announcement,
        withdrawn=False,
        author=planner or ctx.author,
        stamp=ctx.stamp,
        position=ctx.index,
    )
    return Done(
        (announcement, command.course),
        Changes.ANNOUNCEMENTS,
        course=command.course,
        person=planner,
        count=int(planner is not None),
        subject=command.content.title,
        quoted=ctx.index,
    )


@rule(
    AnnouncementEdit,
    221,
    N_("{who} tried to edit an announcement."),
    N_("{who} edited the announcement “{subject}” to {audience}."),
    erase=empties_revisions(Announcement),
)
def _announcement_edit(db: Database, command: AnnouncementEdit, ctx: CommandContext) -> Done:
    course = _require_announcement(db, command.announcement)
    _require_publisher(db, course, ctx)
    conflicting = edit(db, "announcement", command.announcement, command.replaces, command.content, ctx)
    return Done(
        (command.announcement, ctx.reference, conflicting),
        Changes.ANNOUNCEMENTS,
        course=course,
        subject=command.content.title,
        quoted=ctx.index,
    )


@rule(
    AnnouncementWithdraw,
    222,
    N_("{who} tried to take back an announcement."),
    N_("{who} showed the announcement “{subject}” to {audience} again."),
    N_("{who} took back the announcement “{subject}” to {audience}."),
)
def _announcement_withdraw(db: Database, command: AnnouncementWithdraw, ctx: CommandContext) -> Done:
    course = _require_announcement(db, command.announcement)
    _require_publisher(db, course, ctx)
    title, quoted = db.execute(
        "SELECT r.title, r.position FROM school_announcements a "
        "JOIN school_revisions r ON r.revision = a.revision WHERE a.announcement = ?",
        (command.announcement,),
    ).fetchone()
    db.execute(
        "UPDATE school_announcements SET withdrawn = ? WHERE announcement = ?",
        (command.withdrawn, command.announcement),
    )
    return Done(
        (command.announcement, command.withdrawn),
        Changes.ANNOUNCEMENTS,
        course=course,
        count=int(command.withdrawn),
        subject=title,
        quoted=quoted,
    )


@rule(
    AnnouncementSeen,
    223,
    N_("{who} tried to mark an announcement as read."),
    N_("{who} read an announcement."),
)
def _announcement_seen(db: Database, command: AnnouncementSeen, ctx: CommandContext) -> Done:
    """The first time stays."""
    course = _require_announcement(db, command.announcement)
    if course is not None:
        belongs = is_enrolled(db, course, ctx.author) or is_in_charge(db, course, ctx.author)
        refuse_unless(belongs, Outcome.NOT_IN_COURSE)
    db.execute(
        "INSERT OR IGNORE INTO school_announcements_seen VALUES (?, ?, ?)",
        (command.announcement, ctx.author, ctx.stamp),
    )
    return Done((command.announcement,), Changes.ANNOUNCEMENTS, course=course, audited=False)


class AnnouncementRow(Row):
    """An announcement as one person stands to it; ``course`` 0 (no title) is the whole school.

    ``edited`` is when its text last changed, nil if it never did. ``seen`` is when the person read it;
    ``new``: they have still to. ``readers`` of its ``audience`` have read it: the enrolled students of its
    course, or everyone in the school but its author. ``mine``: the person may edit and withdraw it.
    """

    announcement: int
    course: int
    course_title: str
    revision: int
    content: Announcement
    author: int
    author_name: str
    stamp: int
    edited: int | None
    withdrawn: bool
    seen: int | None
    new: bool
    readers: int
    audience: int
    mine: bool


_MINE = """CASE WHEN a.course = 0
        THEN EXISTS (SELECT 1 FROM school_people i WHERE i.person = :person AND i.role = 1)
        ELSE EXISTS (SELECT 1 FROM school_staff s
            WHERE s.course = a.course AND s.person = :person AND s."group" = 0) END"""
_SINCE = """(SELECT e.stamp FROM school_enrolments e
        WHERE e.course = a.course AND e.student = :person AND e.active)"""
_ANNOUNCEMENTS = f"""
SELECT a.*, coalesce(c.title, '') AS course_title, r.content, p.name AS author_name,
    CASE WHEN a.revision <> a.announcement THEN r.stamp END AS edited, d.stamp AS seen,
    NOT a.withdrawn AND d.stamp IS NULL AND a.author <> :person AND a.stamp >= coalesce(
        CASE WHEN a.course = 0 THEN (SELECT i.stamp FROM school_people i WHERE i.person = :person)
            ELSE {_SINCE} END, 0) AS new,
    CASE WHEN a.course = 0
        THEN (SELECT count(*) FROM school_announcements_seen o
            JOIN school_principals q ON q.number = o.person AND q.active
            WHERE o.announcement = a.announcement AND o.person <> a.author)
        ELSE (SELECT count(*) FROM school_announcements_seen o
            JOIN school_enrolments e ON e.course = a.course AND e.student = o.person AND e.active
            WHERE o.announcement = a.announcement) END AS readers,
    CASE WHEN a.course = 0
        THEN (SELECT count(*) FROM school_people everyone
            JOIN school_principals q ON q.number = everyone.person AND q.active)
            - EXISTS (SELECT 1 FROM school_principals q WHERE q.number = a.author AND q.active)
        ELSE (SELECT count(*) FROM school_enrolments e WHERE e.course = a.course AND e.active)
        END AS audience,
    {_MINE} AS mine
FROM school_announcements a
JOIN school_revisions r ON r.revision = a.revision
JOIN school_people p ON p.person = a.author
LEFT JOIN school_courses k ON k.course = a.course
LEFT JOIN school_revisions c ON c.revision = k.revision
LEFT JOIN school_announcements_seen d ON d.announcement = a.announcement AND d.person = :person
"""
_NEWEST_FIRST = f"ORDER BY a.position DESC LIMIT {limits.ANNOUNCEMENTS_AT_ONCE}"


@query
def announcements(db: Database, person: int, course: int) -> list[AnnouncementRow]:
    """A course's announcements, or (course 0) the school's own, the newest first, a bounded number; what was
    withdrawn only for those who may show it again."""
    where = f"WHERE a.course = :course AND (NOT a.withdrawn OR {_MINE}) {_NEWEST_FIRST}"
    return rows(AnnouncementRow, db.execute(_ANNOUNCEMENTS + where, {"person": person, "course": course}))


@query
def my_announcements(db: Database, person: int) -> list[AnnouncementRow]:
    """What is for a person: the school's announcements, and those of the open courses that they attend,
    teach or assist in, the newest first, a bounded number. They are chosen before readers are counted."""
    where = f"""WHERE a.announcement IN (
        SELECT a.announcement FROM school_announcements a WHERE NOT a.withdrawn AND a.course IN (
            SELECT 0
            UNION SELECT e.course FROM school_enrolments e JOIN school_courses o ON o.course = e.course
                WHERE e.student = :person AND e.active AND NOT o.archived
            UNION SELECT s.course FROM school_staff s JOIN school_courses o ON o.course = s.course
                WHERE s.person = :person AND NOT o.archived)
        {_NEWEST_FIRST}) ORDER BY a.position DESC"""
    return rows(AnnouncementRow, db.execute(_ANNOUNCEMENTS + where, {"person": person}))


@query
def announcement(db: Database, number: int, person: int) -> list[AnnouncementRow]:
    """One announcement as a person stands to it, or nothing where there is none for them to see."""
    return rows(
        AnnouncementRow,
        db.execute(
            _ANNOUNCEMENTS + f"WHERE a.announcement = :number AND (NOT a.withdrawn OR {_MINE})",
            {"number": number, "person": person},
        ),
    )


@query
def announcement_readers(db: Database, announcement: int) -> list[ReaderRow]:
    """Everybody whom an announcement is for, as `AnnouncementRow` counts them, by name."""
    return rows(
        ReaderRow,
        db.execute(
            """
            SELECT p.person, p.name, p.login, d.stamp AS read, d.stamp IS NOT NULL AS current
            FROM (
                SELECT e.student AS person FROM school_announcements a
                JOIN school_enrolments e ON e.course = a.course AND e.active WHERE a.announcement = :it
                UNION ALL
                SELECT q.number FROM school_announcements a JOIN school_principals q ON q.active
                    AND q.kind = 1 AND q.number <> a.author WHERE a.announcement = :it AND a.course = 0
            ) m
            JOIN school_people p ON p.person = m.person
            LEFT JOIN school_announcements_seen d ON d.announcement = :it AND d.person = p.person
            ORDER BY p.name, p.person
            """,
            {"it": announcement},
        ),
    )
