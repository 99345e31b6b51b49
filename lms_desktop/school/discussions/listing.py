"""The posts of a topic as each reader may see them, and what awaits a reader's attention.

A post's *moderators* are the instructors and the teaching assistants of its author. They and the author see
its newest version and its history. The rest of the class sees its newest shared version, unless it is hidden.
"""

from enum import IntEnum
from typing import Any, Final

import msgspec

from lms_desktop.school.courses.courses import teaches_student_sql
from lms_desktop.school.discussions.posts import TopicPost, TopicPostEdit
from lms_desktop.school.discussions.topics import (
    AWAITS_REVEAL_SQL,
    CLASS,
    IS_HELD_SQL,
    IS_TOPIC_SQL,
    get_topic,
    is_erased_sql,
    is_shared_sql,
)
from lms_desktop.school.encrypted_items import (
    ITEM_COLUMNS,
    EarlierKeys,
    EncryptedRow,
    is_doubtful_sql,
    join_item,
)
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.schema import Database

POSTS_PER_PAGE: Final = 40
MAX_REJECTED_POSTS: Final = 10
MAX_REPLY_NOTICES: Final = 200


class PostFilter(IntEnum):
    """Which of a topic's posts to list."""

    ALL = 0
    """All posts, except other people's hidden posts."""
    TO_REVIEW = 1
    """The posts that the reader moderates, and that have been reported or are waiting for approval."""
    OWN = 2
    """The reader's posts, and the replies to them."""
    HIDDEN = 3


class TopicPostRow(EncryptedRow):
    """One version of a post, as one reader sees it. ``timestamp`` is when the version was written.

    If the reader may see a reply but not its parent post, the parent is listed as an empty placeholder.

    Attributes:
        parent: The post that it replies to, by the person named `parent_name`.
        name: The name of its author.
        posted: When its first version was written.
        is_placeholder: It has no author, ciphertext or keys.
        is_held: The version waits for approval, or for the topic to be revealed.
        is_late: It arrived after the topic had ended. Only its author and moderators are told.
        is_unread: It is a reply to one of the reader's posts that they have not seen.
        is_reported: The reader has reported this version.
        can_moderate: The reader is one of its moderators.
        is_author_muted: The author may no longer post in the topic. Only moderators get this flag, and the
            names of the `reporters` whose reports are open.
        is_edited_since_report: An open report is about another version of the post.
        topic_key: The ID of the key that decrypts `class_key`, if the version is shared.
        page: The zero-based page of the list that it is on, out of `pages`.
    """

    post: int
    version: int
    parent: int | None
    parent_name: str
    name: str
    is_by_staff: bool
    posted: int
    is_placeholder: bool
    is_hidden: bool
    is_held: bool
    is_late: bool
    is_unread: bool
    is_reported: bool
    can_moderate: bool
    is_author_muted: bool
    reporters: tuple[str, ...]
    is_edited_since_report: bool
    topic_key: int | None
    class_key: bytes | None
    earlier_class_keys: EarlierKeys | None
    page: int = 0
    pages: int = 1

    @property
    def is_edited(self) -> bool:
        """Whether this is not the post's first version."""
        return self.version != self.post


_POSTS = """school_topic_posts p
CROSS JOIN school_assignments a ON a.assignment = p.assignment
CROSS JOIN school_revisions r ON r.revision = a.revision"""
_MODERATES = f"""EXISTS (SELECT 1 FROM school_staff f
    WHERE f.course = a.course AND f.person = :reader AND {teaches_student_sql("p.author")})"""
_SEES_HISTORY = f"(p.author = :reader OR {_MODERATES})"
_NEWEST_SHARED = f"""(SELECT v.version FROM school_topic_versions v
    WHERE v.post = p.post AND {is_shared_sql("v.version")} ORDER BY v.position DESC LIMIT 1)"""
_IS_REPORTED = "EXISTS (SELECT 1 FROM school_topic_reports t WHERE t.post = p.post AND t.is_open)"
_AWAITS_APPROVAL = f"""(NOT p.is_hidden AND NOT {AWAITS_REVEAL_SQL} AND EXISTS (
    SELECT 1 FROM school_topic_versions v
    WHERE v.version = p.latest AND {IS_HELD_SQL} AND NOT {is_erased_sql("v.version")}))"""
_FILTERS = {
    PostFilter.ALL: "NOT p.is_hidden OR p.author = :reader",
    PostFilter.TO_REVIEW: f"{_MODERATES} AND ({_IS_REPORTED} OR {_AWAITS_APPROVAL})",
    PostFilter.OWN: ":reader IN (p.author, q.author)",
    PostFilter.HIDDEN: "p.is_hidden",
}
_VISIBLE = f"""
SELECT p.post, p.parent, CASE WHEN {_SEES_HISTORY} THEN p.latest
    WHEN :is_member AND NOT p.is_hidden THEN {_NEWEST_SHARED} END AS version, {{matches}} AS matches
FROM {_POSTS} LEFT JOIN school_topic_posts q ON q.post = p.parent
WHERE p.assignment = :assignment ORDER BY coalesce(q.position, p.position), p.position
"""
"""Selects every post of a topic in reading order, with the version that the reader sees, if any."""
_VERSIONS = f"""
SELECT {ITEM_COLUMNS}, ei.course, ei.assignment, ei.author, ei.client_session, ei.seq, ei.timestamp,
    p.post, v.version, p.parent, n.name, p.is_by_staff, p.timestamp AS posted, p.is_hidden,
    0 AS is_placeholder,
    coalesce((SELECT m.name FROM school_people m WHERE m.person = q.author
        AND ({_MODERATES} OR NOT q.is_hidden)), '') AS parent_name,
    {IS_HELD_SQL} AS is_held, v.is_late AND {_SEES_HISTORY} AS is_late,
    q.author IS :reader AND p.author <> :reader AND NOT p.is_seen AS is_unread,
    EXISTS (SELECT 1 FROM school_topic_reports t
        WHERE t.post = p.post AND t.reporter = :reader AND t.version = v.version) AS is_reported,
    {_MODERATES} AS can_moderate,
    {_MODERATES} AND EXISTS (SELECT 1 FROM school_topic_mutes m
        WHERE m.assignment = p.assignment AND m.student = p.author) AS is_author_muted,
    (SELECT json_group_array(m.name) FROM school_topic_reports t CROSS JOIN school_people m
        ON m.person = t.reporter WHERE t.post = p.post AND t.is_open AND {_MODERATES}) AS reporters,
    EXISTS (SELECT 1 FROM school_topic_reports t
        WHERE t.post = p.post AND t.is_open AND t.version <> v.version AND {_MODERATES})
        AS is_edited_since_report,
    c.key AS topic_key, c.wrapped_key AS class_key, c.earlier_keys AS earlier_class_keys,
    0 AS page, 1 AS pages
FROM json_each(:versions)
CROSS JOIN school_topic_versions v ON v.version = json_each.value
CROSS JOIN school_topic_posts p ON p.post = v.post
CROSS JOIN school_assignments a ON a.assignment = p.assignment
CROSS JOIN school_revisions r ON r.revision = a.revision
{join_item("v.version", ":reader")}
JOIN school_people n ON n.person = p.author
LEFT JOIN school_topic_posts q ON q.post = p.parent
LEFT JOIN school_item_recipients c ON c.item = v.version AND c.recipient = {CLASS}
ORDER BY json_each.key
"""


def _load_versions(db: Database, versions: list[int], reader: int) -> list[TopicPostRow]:
    """Return these versions in the same order. The caller has checked that the reader may see them."""

    def decode_reporters(row: dict[str, Any]) -> dict[str, Any]:
        return {"reporters": tuple(sorted(msgspec.json.decode(row["reporters"])))}

    params = {"versions": msgspec.json.encode(versions).decode(), "reader": reader}
    return fetch_rows(TopicPostRow, db.execute(_VERSIONS, params), decode_reporters)


def _reader_parameters(db: Database, assignment: int, reader: int) -> dict[str, int]:
    is_member = any(topic.is_staff or topic.is_student for topic in get_topic(db, assignment, reader))
    return {"assignment": assignment, "reader": reader, "is_member": is_member}


def _as_placeholder(row: TopicPostRow) -> TopicPostRow:
    return msgspec.structs.replace(
        row,
        is_placeholder=True,
        author=0,
        name="",
        client_session=b"",
        ciphertext=b"",
        commitment=b"",
        staff_wrapped_key=b"",
        staff_group=None,
        topic_key=None,
        class_key=None,
        earlier_class_keys=None,
    )


@query(remote=Remote("reader", rows=Scope.COURSE | Scope.ASSIGNMENT, arguments=Scope.ASSIGNMENT))
def list_topic_posts(
    db: Database,
    assignment: int,
    reader: int,
    only: PostFilter = PostFilter.ALL,
    page: int = 0,
    containing: int = 0,
) -> list[TopicPostRow]:
    """Return up to `POSTS_PER_PAGE` posts, oldest first, each followed by its replies.

    A reply's parent is added if it is on an earlier page or does not match the filter. Someone who has left
    the course sees only their own posts.

    Args:
        page: The zero-based page number. A number beyond the end gives the last page.
        containing: Return the page that has this post instead, if it is listed.
    """
    params = _reader_parameters(db, assignment, reader)
    posts = db.execute(_VISIBLE.format(matches=_FILTERS[only]), params).fetchall()
    visible = {post: version for post, _parent, version, _matches in posts if version}
    parents = {post: parent for post, parent, version, matches in posts if version and matches}
    listed = list(parents)
    pages = max(1, -(-len(listed) // POSTS_PER_PAGE))
    page = (
        listed.index(containing) // POSTS_PER_PAGE if containing in parents else max(0, min(page, pages - 1))
    )
    on_page = listed[page * POSTS_PER_PAGE : (page + 1) * POSTS_PER_PAGE]
    with_parents = dict.fromkeys(each for post in on_page for each in (parents[post], post) if each)
    rows = _load_versions(db, [visible.get(post, post) for post in with_parents], reader)
    return [
        msgspec.structs.replace(row if row.post in visible else _as_placeholder(row), page=page, pages=pages)
        for row in rows
    ]


@query(remote=Remote("reader", rows=Scope.COURSE | Scope.ASSIGNMENT, arguments=Scope.ASSIGNMENT))
def list_post_versions(db: Database, assignment: int, reader: int, post: int) -> list[TopicPostRow]:
    """Return a post's versions, oldest first, if `reader` is its author or one of its moderators."""
    sql = f"""
        SELECT v.version FROM {_POSTS} CROSS JOIN school_topic_versions v ON v.post = p.post
        WHERE p.post = :post AND p.assignment = :assignment AND {_SEES_HISTORY} ORDER BY v.position"""
    rows = db.execute(sql, {"assignment": assignment, "reader": reader, "post": post})
    return _load_versions(db, [version for (version,) in rows], reader)


@query
def list_posts_by_author(db: Database, assignment: int, reader: int, author: int) -> list[TopicPostRow]:
    """Return the newest version of each post by `author`, if `reader` is the author or moderates them.

    For context, each reply is preceded by its parent post, as the reader may see it.
    """
    matches = f"p.author = :author AND {_SEES_HISTORY}"
    params = {**_reader_parameters(db, assignment, reader), "author": author}
    posts = db.execute(_VISIBLE.format(matches=matches), params).fetchall()
    visible = {post: version for post, _parent, version, _matches in posts if version}
    listed = dict.fromkeys(
        each for post, parent, _version, own in posts if own for each in (parent, post) if each
    )
    rows = _load_versions(db, [visible.get(post, post) for post in listed], reader)
    return [row if row.post in visible else _as_placeholder(row) for row in rows]


_UNSHARED = f"""CROSS JOIN school_topic_versions v ON v.post = p.post
LEFT JOIN school_item_recipients c ON c.item = v.version AND c.recipient = {CLASS}
WHERE NOT p.is_hidden
    AND CASE WHEN c.key NOT NULL THEN {is_erased_sql("c.key")} OR {is_doubtful_sql("c")}
        ELSE v.version = p.latest AND (:held OR NOT {IS_HELD_SQL}) END
    AND NOT {is_erased_sql("v.version")} AND {_MODERATES}"""


@query
def list_unshared_versions(
    db: Database, assignment: int, reader: int, include_held: bool = False
) -> list[TopicPostRow]:
    """Return the versions of posts that a moderator's app has yet to share with the class.

    These are the newest versions that classmates cannot decrypt yet, and versions whose topic key has been
    erased, or whose key is doubtful.

    With `include_held`, versions that wait for approval or for the topic to be revealed are included.
    """
    sql = f"SELECT v.version FROM {_POSTS} {_UNSHARED} AND p.assignment = :assignment ORDER BY v.position"
    rows = db.execute(sql, {"assignment": assignment, "reader": reader, "held": include_held})
    return _load_versions(db, [version for (version,) in rows], reader)


class TopicIdRow(Row):
    """The ID of a topic."""

    assignment: int


@query
def list_topics_to_share(db: Database, course: int, reader: int) -> list[TopicIdRow]:
    """Return a course's topics with posts that the moderator `reader` has yet to share with the class."""
    sql = f"""
        SELECT DISTINCT a.assignment FROM school_assignments a
        CROSS JOIN school_revisions r ON r.revision = a.revision
        CROSS JOIN school_topic_posts p ON p.assignment = a.assignment {_UNSHARED} AND a.course = :course"""
    return fetch_rows(TopicIdRow, db.execute(sql, {"course": course, "reader": reader, "held": False}))


class RejectedPostRow(Row):
    """A rejected post or edit. Its text is in the log entry at `position`. `code` is an `Outcome`."""

    rejection: int
    course: int
    position: int
    code: int
    timestamp: int


@query(remote=Remote("author", rows=Scope.COURSE, arguments=Scope.ASSIGNMENT))
def list_rejected_posts(db: Database, assignment: int, author: int) -> list[RejectedPostRow]:
    """Return a person's rejected posts and edits in a topic, newest first, up to `MAX_REJECTED_POSTS`.

    Rejections whose notice the person has cleared are left out.
    """
    sql = f"""
        SELECT * FROM school_rejections
        WHERE author = ? AND kind IN ({TopicPost.KIND}, {TopicPostEdit.KIND})
            AND is_reported AND code <> {Outcome.WRITTEN_BEFORE_ERASURE:d}
            AND position NOT IN (SELECT position FROM school_erased)
            AND assignment = ? AND NOT is_seen
        ORDER BY position DESC LIMIT ?"""
    return fetch_rows(RejectedPostRow, db.execute(sql, (author, assignment, MAX_REJECTED_POSTS)))


class TopicReviewRow(Row):
    """How many posts of a topic are `reported` or `waiting` for approval, and when the newest came."""

    course: int
    course_title: str
    assignment: int
    title: str
    reported: int
    reported_at: int
    waiting: int
    waiting_at: int


@query
def list_topic_reviews(db: Database, reader: int) -> list[TopicReviewRow]:
    """Return the topics of active courses that have posts for a staff member to review."""
    sql = f"""
        SELECT course, course_title, assignment, title,
            count(reported_at) AS reported, coalesce(max(reported_at), 0) AS reported_at,
            count(waiting_at) AS waiting, coalesce(max(waiting_at), 0) AS waiting_at
        FROM (
            SELECT a.course, c.title AS course_title, a.assignment, r.title,
                (SELECT max(t.timestamp) FROM school_topic_reports t
                    WHERE t.post = p.post AND t.is_open) AS reported_at,
                CASE WHEN {_AWAITS_APPROVAL}
                    THEN (SELECT timestamp FROM school_items WHERE item = p.latest) END AS waiting_at
            FROM school_courses k
            CROSS JOIN school_revisions c ON c.revision = k.revision
            CROSS JOIN school_assignments a ON a.course = k.course
            CROSS JOIN school_revisions r ON r.revision = a.revision
            CROSS JOIN school_topic_posts p ON p.assignment = a.assignment
            WHERE k.course IN (SELECT course FROM school_staff WHERE person = :reader)
                AND NOT k.archived AND NOT a.archived AND {IS_TOPIC_SQL}
                AND ({_IS_REPORTED} OR {_AWAITS_APPROVAL}) AND {_MODERATES})
        GROUP BY assignment"""
    return fetch_rows(TopicReviewRow, db.execute(sql, {"reader": reader}))


class TopicReplyRow(Row):
    """A reply by the person named `name` that the author of its parent has not seen."""

    course: int
    course_title: str
    assignment: int
    title: str
    post: int
    name: str
    timestamp: int


@query(remote=Remote("reader", rows=Scope.COURSE | Scope.ASSIGNMENT))
def list_unread_topic_replies(db: Database, reader: int) -> list[TopicReplyRow]:
    """Return up to `MAX_REPLY_NOTICES` unread replies to a student in their current courses, newest first."""
    sql = f"""
        SELECT a.course, c.title AS course_title, a.assignment, r.title, p.post, n.name, p.timestamp
        FROM school_topic_posts q
        CROSS JOIN school_topic_posts p ON p.parent = q.post
        CROSS JOIN school_assignments a ON a.assignment = p.assignment
        CROSS JOIN school_revisions r ON r.revision = a.revision
        CROSS JOIN school_courses k ON k.course = a.course
        CROSS JOIN school_revisions c ON c.revision = k.revision
        CROSS JOIN school_enrolments e ON e.course = a.course AND e.student = :reader
        CROSS JOIN school_people n ON n.person = p.author
        WHERE q.author = :reader AND p.author <> :reader AND NOT p.is_seen AND NOT p.is_hidden
            AND e.active AND NOT k.archived AND NOT a.archived AND {IS_TOPIC_SQL}
            AND NOT {is_erased_sql(_NEWEST_SHARED)}
        ORDER BY p.position DESC LIMIT {MAX_REPLY_NOTICES}"""
    return fetch_rows(TopicReplyRow, db.execute(sql, {"reader": reader}))
