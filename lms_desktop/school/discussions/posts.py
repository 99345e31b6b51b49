"""Writing and editing posts, and sharing their versions with the class."""

from typing import Annotated, Final, NamedTuple

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.courses import is_enrolled, is_staff_or_assistant, require_staff_for_student
from lms_desktop.school.courses.overrides import ExtensionPermit, verify_extension_permit
from lms_desktop.school.discussions.keys import is_holder, is_topic_key
from lms_desktop.school.discussions.topics import (
    CLASS,
    IS_HELD_SQL,
    TopicInfo,
    require_post,
    require_topic,
    version_count_sql,
)
from lms_desktop.school.encrypted_items import (
    EncryptedItem,
    ErasableWrappedKey,
    ItemPlaintext,
    WrappedKey,
    add_recipient,
    erase_items,
    require_new_item,
    store_item,
    validate_encrypted_item,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.rules import (
    CommandContext,
    RuleResult,
    insert,
    require,
    require_no_row,
    rule,
    select_int,
)
from lms_desktop.school.schema import Command, Database, Number, Trait, length_range
from lms_desktop.school.submissions.submission_status import get_current_records, set_current_record
from lms_desktop.wire import Record

MAX_POSTS_PER_COMMAND: Final = 300
PostIds = Annotated[tuple[Number, ...], length_range(1, MAX_POSTS_PER_COMMAND)]


class TopicPostContent(ItemPlaintext):
    """The plaintext of one version of a post. The text is plain, without markup."""

    TYPE = "topic-post"

    text: Annotated[str, Meta(max_length=limits.MAX_TOPIC_POST_LENGTH)]


class TopicPost(Command):
    """Add a post to a topic (its course's students and staff).

    Attributes:
        parent: The post that it replies to, which must not be a reply. A student
            cannot reply to a post that is hidden or held.
        content: Encrypted for its author, as the item's student, and for their staff.
        class_key: The post's key, encrypted with a topic key so that classmates can read the post. It is
            ignored if the post must wait for approval or for the topic to be revealed. It is in the log
            all the same, so if the author's app believed that the topic was open, a classmate's modified app
            can read a post that was then held or rejected.
        permit: Lets a student with an extension post after the closing date.
        was_open: The author claims that the topic was still open when they wrote the post. If the topic has
            ended since, the post is held for staff approval instead of being rejected.
    """

    TRAITS = Trait.RESTORABLE | Trait.STUDENT_RESTORABLE | Trait.RESENT

    assignment: Number
    parent: Number | None
    content: EncryptedItem
    class_key: ErasableWrappedKey | None = None
    permit: ExtensionPermit | None = None
    was_open: bool = False


class TopicPostEdit(Command):
    """Add a version to a post (its author). The other fields are those of `TopicPost`."""

    TRAITS = TopicPost.TRAITS

    assignment: Number
    post: Number
    content: EncryptedItem
    class_key: ErasableWrappedKey | None = None
    permit: ExtensionPermit | None = None
    was_open: bool = False


class VersionKey(Record):
    """The item key of a post's version, encrypted with a topic key."""

    version: Number
    class_key: WrappedKey


class TopicPostShare(Command):
    """Let the class read posts whose authors lacked a current topic key (the authors' staff).

    Versions that wait for approval or for the topic to be revealed are skipped.
    """

    TRAITS = Trait.BOOKKEEPING

    assignment: Number
    keys: Annotated[tuple[VersionKey, ...], length_range(1, MAX_POSTS_PER_COMMAND)]


class TopicPostApprove(TopicPostShare):
    """Approve versions of posts, so that the class can read them (the authors' staff).

    The approval does not cover later edits.
    """

    TRAITS = Trait.RESTORABLE


class TopicRepliesSeen(Command):
    """Mark replies to the author's posts as read, which clears their notifications on every computer."""

    TRAITS = Trait.BOOKKEEPING | Trait.RESENT

    assignment: Number
    replies: PostIds


class _Arrival(NamedTuple):
    """Whether a new post or edit is by staff, and whether a student's arrived after the topic had ended."""

    is_by_staff: bool
    is_late: bool


def _validate_student(
    db: Database, topic: TopicInfo, command: TopicPost | TopicPostEdit, ctx: CommandContext
) -> bool:
    """Reject a post or edit if the student may not write in the topic.

    Return whether the topic has ended for this student.
    """
    assignment = topic.assignment
    require(is_enrolled(db, assignment.course, ctx.author), Outcome.NOT_ENROLLED)
    dates = assignment.availability(
        verify_extension_permit(db, assignment.number, ctx.author, command.permit)
    )
    require(not dates.is_upcoming(ctx.timestamp), Outcome.TOPIC_NOT_OPEN)
    has_ended = assignment.closed or dates.is_past_closing(ctx.timestamp)
    require(command.was_open or not has_ended, Outcome.TOPIC_LOCKED)
    sql = "SELECT 1 FROM school_topic_mutes WHERE assignment = ? AND student = ?"
    require_no_row(db, Outcome.MUTED, sql, (assignment.number, ctx.author))
    return bool(has_ended)


def _validate_version(
    db: Database, topic: TopicInfo, command: TopicPost | TopicPostEdit, ctx: CommandContext
) -> _Arrival:
    """Reject a post or edit that its author may not make.

    Return whether it is by staff, and if it is late.
    """
    course = topic.assignment.course
    require(not topic.assignment.archived, Outcome.ASSIGNMENT_ARCHIVED)
    is_by_staff = is_staff_or_assistant(db, course, ctx.author)
    is_late = False if is_by_staff else _validate_student(db, topic, command, ctx)
    written = select_int(db, f"SELECT {version_count_sql('?', '?')}", (command.assignment, ctx.author))
    limit = limits.MAX_STAFF_TOPIC_VERSIONS if is_by_staff else limits.MAX_STUDENT_TOPIC_VERSIONS
    require(written < limit, Outcome.TOO_MANY_TOPIC_POSTS)
    require(len(command.content.ciphertext) <= limits.MAX_TOPIC_POST_BYTES, Outcome.INVALID)
    require(command.content.student is not None, Outcome.WRONG_KEY)
    validate_encrypted_item(db, course, ctx.author, command.content)
    require_new_item(db, ctx)
    return _Arrival(is_by_staff, is_late)


def _store_version(
    db: Database,
    topic: TopicInfo,
    command: TopicPost | TopicPostEdit,
    ctx: CommandContext,
    *,
    post: int,
    arrival: _Arrival,
) -> bool:
    """Store a version of a post, and return whether classmates can read it.

    An unusable `class_key` is ignored instead of causing a rejection, because the topic's mode or keys may
    have changed while the command was queued.
    """
    course = topic.assignment.course
    store_item(
        db,
        command,
        ctx,
        TopicPostContent.TYPE,
        command.content,
        course=course,
        assignment=command.assignment,
        student=ctx.author,
    )
    is_held = not arrival.is_by_staff and (topic.holds_posts or arrival.is_late)
    insert(
        db,
        "school_topic_versions",
        version=ctx.record_id,
        post=post,
        was_held=is_held,
        is_late=arrival.is_late,
        position=ctx.index,
    )
    class_key = command.class_key
    if is_held or class_key is None or not is_topic_key(db, course, topic.stable_id, class_key.key):
        return False
    if not (arrival.is_by_staff or is_holder(db, class_key.key, ctx.author)):
        return False
    add_recipient(db, ctx.record_id, CLASS, class_key)
    return True


@rule(
    TopicPost,
    582,
    N_("{who} tried to post in a discussion."),
    N_("{who} posted in the discussion “{subject}” in “{course}”."),
    erase=erase_items,
)
def _apply_topic_post(db: Database, command: TopicPost, ctx: CommandContext) -> RuleResult:
    topic = require_topic(db, command.assignment)
    arrival = _validate_version(db, topic, command, ctx)
    if command.parent is not None:
        parent = require_post(db, command.assignment, command.parent)
        if is_enrolled(db, topic.assignment.course, ctx.author):
            _require_visible_to_class(db, parent.post, is_hidden=parent.is_hidden)
        require(parent.post == command.parent and parent.parent is None, Outcome.UNKNOWN_POST)
    post = ctx.record_id
    is_shared = _store_version(db, topic, command, ctx, post=post, arrival=arrival)
    insert(
        db,
        "school_topic_posts",
        post=post,
        assignment=command.assignment,
        parent=command.parent,
        author=ctx.author,
        is_by_staff=arrival.is_by_staff,
        latest=post,
        timestamp=ctx.timestamp,
        position=ctx.index,
    )
    changes = Changes.DISCUSSIONS
    if not arrival.is_by_staff and get_current_records(db, command.assignment, ctx.author).submission is None:
        # The first post is the student's submission even if held or hidden, so moderation changes no total.
        set_current_record(db, command.assignment, ctx.author, "submission", post)
        changes |= Changes.SUBMISSIONS | Changes.PROGRESS
    return topic.assignment.rule_result((post, is_shared), changes, student=None if is_shared else ctx.author)


def _require_visible_to_class(db: Database, post: int, *, is_hidden: bool) -> None:
    """Reject a student's reply to a post that staff keep from the class."""
    require(not is_hidden, Outcome.PARENT_HIDDEN)
    # While an edit waits for approval, the class still sees the earlier version and may reply to it.
    versions = db.execute("SELECT version FROM school_topic_versions WHERE post = ?", (post,)).fetchall()
    require(not all(_is_held(db, version) for (version,) in versions), Outcome.PARENT_HELD)


@rule(
    TopicPostEdit,
    583,
    N_("{who} tried to edit a post in a discussion."),
    N_("{who} edited their post in the discussion “{subject}” in “{course}”."),
    erase=erase_items,
)
def _apply_topic_post_edit(db: Database, command: TopicPostEdit, ctx: CommandContext) -> RuleResult:
    topic = require_topic(db, command.assignment)
    arrival = _validate_version(db, topic, command, ctx)
    post = require_post(db, command.assignment, command.post)
    require(post.author == ctx.author, Outcome.NOT_OWNER)
    require(not post.is_hidden, Outcome.POST_HIDDEN)
    is_shared = _store_version(db, topic, command, ctx, post=post.post, arrival=arrival)
    db.execute("UPDATE school_topic_posts SET latest = ? WHERE post = ?", (ctx.record_id, post.post))
    return topic.assignment.rule_result(
        (post.post, ctx.record_id, is_shared), Changes.DISCUSSIONS, student=None if is_shared else ctx.author
    )


def _is_held(db: Database, version: int) -> bool:
    sql = f"""
        SELECT {IS_HELD_SQL} FROM school_topic_versions v
        CROSS JOIN school_topic_posts p ON p.post = v.post
        CROSS JOIN school_assignments a ON a.assignment = p.assignment
        CROSS JOIN school_revisions r ON r.revision = a.revision
        WHERE v.version = ?"""
    return bool(select_int(db, sql, (version,)))


def _share_versions(
    db: Database, command: TopicPostShare, ctx: CommandContext, *, approve: bool
) -> RuleResult:
    topic = require_topic(db, command.assignment)
    course = topic.assignment.course
    shared = []
    for entry in command.keys:
        post = require_post(db, command.assignment, entry.version)
        require_staff_for_student(db, course, post.author, ctx)
        require(is_topic_key(db, course, topic.stable_id, entry.class_key.key), Outcome.UNKNOWN_ITEM)
        if approve or not _is_held(db, entry.version):
            shared.append(entry)
    for entry in shared:
        add_recipient(db, entry.version, CLASS, entry.class_key, ctx)
    return RuleResult(
        tuple(entry.version for entry in shared),
        Changes.DISCUSSIONS,
        course=course,
        subject=topic.assignment.title,
        subject_index=topic.assignment.position,
        audited=approve,
        assignment=command.assignment,
    )


@rule(
    TopicPostShare,
    584,
    N_("{who} tried to give a class access to a discussion."),
    N_("{who} gave the class access to a discussion in “{course}”."),
)
def _apply_topic_post_share(db: Database, command: TopicPostShare, ctx: CommandContext) -> RuleResult:
    return _share_versions(db, command, ctx, approve=False)


@rule(
    TopicPostApprove,
    585,
    N_("{who} tried to approve posts in a discussion."),
    N_("{who} approved posts in the discussion “{subject}” in “{course}”."),
)
def _apply_topic_post_approve(db: Database, command: TopicPostApprove, ctx: CommandContext) -> RuleResult:
    return _share_versions(db, command, ctx, approve=True)


@rule(
    TopicRepliesSeen,
    586,
    N_("{who} tried to mark a reply as read."),
    N_("{who} read a reply."),
)
def _apply_topic_replies_seen(db: Database, command: TopicRepliesSeen, ctx: CommandContext) -> RuleResult:
    course = require_topic(db, command.assignment).assignment.course
    for reply in command.replies:
        parent = require_post(db, command.assignment, reply).parent
        is_addressee = (
            parent is not None and require_post(db, command.assignment, parent).author == ctx.author
        )
        require(is_addressee, Outcome.NOT_OWNER)
    sql = "UPDATE school_topic_posts SET is_seen = 1 WHERE post = ?"
    db.executemany(sql, [(reply,) for reply in command.replies])
    return RuleResult(
        command.replies,
        Changes.DISCUSSIONS,
        course=course,
        audited=False,
        assignment=command.assignment,
        student=ctx.author,
    )
