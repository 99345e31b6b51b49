"""The tables of class discussions, and the state of a topic.

A topic is an assignment whose submission type is `SubmissionType.DISCUSSION`. Closing the assignment locks
it. A post has one or more versions, each an encrypted item for its author and their staff. The ID of a post
is that of its first version.

A version is *shared* once it has the recipient `CLASS`, whose wrapped key is the item key encrypted with a
topic key. Until then no classmate can decrypt it.

A *held* version cannot be shared until staff approve it or reveal the topic. A student's unshared version is
held if the topic's mode withholds posts now, if the mode did so when the version arrived, or if the topic had
ended by then. Changing the mode therefore never exposes a post that arrived held.
"""

from typing import Final, NamedTuple

from lms_desktop.school.courses.assignments import (
    Assignment,
    AssignmentInfo,
    SubmissionType,
    TopicMode,
    require_active_assignment,
)
from lms_desktop.school.deadlines import has_passed
from lms_desktop.school.encrypted_items import is_live_sql
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import register_tables, require_row
from lms_desktop.school.schema import Database

CLASS: Final = -2
"""The special recipient ID that stands for the whole class, once a post is shared with it.

In this recipient's wrapped key, ``key`` is the ID of a topic key.
"""

register_tables("""
CREATE TABLE IF NOT EXISTS school_topic_posts (
    post INTEGER PRIMARY KEY,
    assignment INTEGER NOT NULL,
    parent INTEGER,
    author INTEGER NOT NULL,
    is_by_staff INTEGER NOT NULL,
    latest INTEGER NOT NULL, -- its newest version
    is_hidden INTEGER NOT NULL DEFAULT 0,
    is_seen INTEGER NOT NULL DEFAULT 0, -- by the author of its parent
    timestamp INTEGER NOT NULL,
    position INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_topic_posts_topic ON school_topic_posts (assignment, author, position);
CREATE INDEX IF NOT EXISTS school_topic_posts_author ON school_topic_posts (author);
CREATE INDEX IF NOT EXISTS school_topic_posts_parent ON school_topic_posts (parent);
CREATE TABLE IF NOT EXISTS school_topic_versions (
    version INTEGER PRIMARY KEY,
    post INTEGER NOT NULL,
    was_held INTEGER NOT NULL, -- on arrival. A reveal clears it
    is_late INTEGER NOT NULL, -- it arrived after the topic had ended
    position INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_topic_versions_post ON school_topic_versions (post, position);
CREATE TABLE IF NOT EXISTS school_topic_reports (
    post INTEGER NOT NULL,
    reporter INTEGER NOT NULL,
    version INTEGER NOT NULL,
    is_open INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    PRIMARY KEY (post, reporter)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_topic_mutes (
    assignment INTEGER NOT NULL,
    student INTEGER NOT NULL,
    PRIMARY KEY (assignment, student)
) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS school_revealed_topics (
    assignment INTEGER PRIMARY KEY,
    position INTEGER NOT NULL -- of its latest reveal
);
""")

_IS_REVEALED = f"""EXISTS (SELECT 1 FROM school_revealed_topics z WHERE z.assignment = a.assignment
    AND NOT EXISTS (SELECT 1 FROM school_revisions x WHERE x.item = a.assignment AND x.position > z.position
        AND NOT x.conflicting AND x.topic_mode <> {TopicMode.HIDDEN_UNTIL_REVEALED:d}))"""
IS_TOPIC_SQL: Final = f"r.submission_type = {SubmissionType.DISCUSSION:d}"
"""An SQL condition: the assignment revision aliased ``r`` belongs to a discussion topic."""
AWAITS_REVEAL_SQL: Final = f"(r.topic_mode = {TopicMode.HIDDEN_UNTIL_REVEALED:d} AND NOT {_IS_REVEALED})"
"""An SQL condition: the topic's mode is "hidden until revealed", and staff have not revealed it yet.

``a`` is the topic's assignment row, and ``r`` its revision.
"""
HOLDS_POSTS_SQL: Final = f"(r.topic_mode = {TopicMode.APPROVE_FIRST:d} OR {AWAITS_REVEAL_SQL})"
"""An SQL condition: students' new posts in a topic wait for approval, or for the topic to be revealed.

``a`` is the topic's assignment row, and ``r`` its revision.
"""


def is_shared_sql(version: str) -> str:
    """Return an SQL condition: `version`, an SQL expression, has been shared with the class."""
    return (
        f"EXISTS (SELECT 1 FROM school_item_recipients y WHERE y.item = {version} AND y.recipient = {CLASS})"
    )


IS_HELD_SQL: Final = (
    f"(NOT p.is_by_staff AND (v.was_held OR {HOLDS_POSTS_SQL}) AND NOT {is_shared_sql('v.version')})"
)
"""An SQL condition: version ``v`` of post ``p`` is withheld from the class until staff release it.

``a`` is the topic's assignment row, and ``r`` its revision.
"""


def is_erased_sql(item: str) -> str:
    """Return an SQL expression: whether the version or key `item`, an SQL expression, has been erased."""
    return f"(SELECT NOT {is_live_sql('y')} FROM school_items y WHERE y.item = {item})"


def version_count_sql(assignment: str, author: str) -> str:
    """Return an SQL expression for how many posts and edits a person has made in a topic."""
    return f"""(SELECT count(*) FROM school_topic_posts o
        CROSS JOIN school_topic_versions v ON v.post = o.post
        WHERE o.assignment = {assignment} AND o.author = {author})"""


class TopicInfo(NamedTuple):
    """The fields of a topic that rules need."""

    assignment: AssignmentInfo
    stable_id: int
    mode: int
    holds_posts: bool


def require_topic(db: Database, number: int) -> TopicInfo:
    """Return a topic. Reject the command if there is none with this ID, or its course is archived."""
    assignment = require_active_assignment(db, number)
    sql = f"""
        SELECT a.stable_id, r.topic_mode, {HOLDS_POSTS_SQL}
        FROM school_assignments a JOIN school_revisions r ON r.revision = a.revision
        WHERE a.assignment = ? AND {IS_TOPIC_SQL}"""
    return TopicInfo(assignment, *require_row(db, Outcome.NOT_A_TOPIC, sql, (number,)))


class PostInfo(NamedTuple):
    """The fields of a post that rules need."""

    post: int
    parent: int | None
    author: int
    is_by_staff: bool
    is_hidden: bool


def require_post(db: Database, assignment: int, version: int) -> PostInfo:
    """Return the post that has this ID or version. Reject the command unless it is in the topic."""
    sql = """
        SELECT p.post, p.parent, p.author, p.is_by_staff, p.is_hidden
        FROM school_topic_versions v CROSS JOIN school_topic_posts p ON p.post = v.post
        WHERE v.version = ? AND p.assignment = ?"""
    return PostInfo(*require_row(db, Outcome.UNKNOWN_POST, sql, (version, assignment)))


class TopicRow(Row):
    """A topic as one person sees it.

    Attributes:
        stable_id: The ID to which its keys are bound. See `AssignmentRow`.
        is_archived: It or its course is archived.
        is_locked: Staff have closed it by hand. Unlike other work, it is then closed despite an extension.
        holds_posts: Students' new posts wait for approval, or for the topic to be revealed.
        is_instructor: The person teaches the whole course.
        is_assistant: They are a teaching assistant of one of its groups.
        is_student: They are enrolled.
        versions: How many posts and edits they have made in it.
    """

    course: int
    assignment: int
    stable_id: int
    content: Assignment
    is_archived: bool
    is_locked: bool
    holds_posts: bool
    is_instructor: bool
    is_assistant: bool
    is_student: bool
    is_muted: bool
    versions: int

    @property
    def is_staff(self) -> bool:
        """Whether the person is an instructor or a teaching assistant of the course."""
        return self.is_instructor or self.is_assistant

    @property
    def awaits_reveal(self) -> bool:
        """Whether students' posts are hidden until staff reveal the whole topic, not approved one by one."""
        return self.holds_posts and self.content.topic_mode is TopicMode.HIDDEN_UNTIL_REVEALED

    def has_ended(self, now: int, extension: int | None = None) -> bool:
        """Return whether the topic is locked, or its closing date and `extension` (Unix ms) have passed."""
        closes = self.content.closes
        return self.is_locked or (closes is not None and has_passed(max(closes, extension or 0), now))


_STAFF = "SELECT 1 FROM school_staff f WHERE f.course = a.course AND f.person = :reader"
_TOPICS = f"""
SELECT a.course, a.assignment, a.stable_id, r.content, a.archived OR k.archived AS is_archived,
    a.closed AS is_locked, {HOLDS_POSTS_SQL} AS holds_posts,
    EXISTS ({_STAFF} AND f."group" = 0) AS is_instructor,
    EXISTS ({_STAFF} AND f."group" <> 0) AS is_assistant,
    EXISTS (SELECT 1 FROM school_enrolments e
        WHERE e.course = a.course AND e.student = :reader AND e.active) AS is_student,
    EXISTS (SELECT 1 FROM school_topic_mutes m
        WHERE m.assignment = a.assignment AND m.student = :reader) AS is_muted,
    {version_count_sql("a.assignment", ":reader")} AS versions
FROM school_assignments a
JOIN school_revisions r ON r.revision = a.revision
JOIN school_courses k ON k.course = a.course
WHERE {IS_TOPIC_SQL}
"""


@query(remote=Remote("reader", rows=Scope.COURSE | Scope.ASSIGNMENT, arguments=Scope.ASSIGNMENT))
def get_topic(db: Database, assignment: int, reader: int) -> list[TopicRow]:
    """Return a topic as `reader` sees it, or no rows if the assignment is not a published topic."""
    params = {"assignment": assignment, "reader": reader}
    return fetch_rows(TopicRow, db.execute(f"{_TOPICS} AND a.assignment = :assignment", params))


@query
def list_topics(db: Database, course: int, reader: int) -> list[TopicRow]:
    """Return a course's published topics as `reader` sees them, oldest first."""
    sql = f"{_TOPICS} AND a.course = :course ORDER BY a.position"
    return fetch_rows(TopicRow, db.execute(sql, {"course": course, "reader": reader}))
