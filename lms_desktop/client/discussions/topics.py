"""Reading and writing the posts of a topic, for its students and staff.

The web page uses this module too, so independent queries are sent together.
"""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from lms_desktop.client.audit.rejected_text import decrypt_own_text, load_logged_text
from lms_desktop.client.courses.overrides import Overrides, get_own_permit, load_overrides
from lms_desktop.client.discussions.keys import MissingTopicKeyError, TopicKeyring, prepare_version
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.formatting import format_datetime
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.i18n import _, format_integer, ngettext
from lms_desktop.protocol.local import GetEnvelope, OutboxItem
from lms_desktop.school import deadlines, limits
from lms_desktop.school.courses.assignments import TopicMode
from lms_desktop.school.courses.overrides import ExtensionPermit
from lms_desktop.school.discussions.keys import TopicKeyRow, list_topic_keys
from lms_desktop.school.discussions.listing import (
    PostFilter,
    RejectedPostRow,
    TopicPostRow,
    TopicReplyRow,
    list_post_versions,
    list_posts_by_author,
    list_rejected_posts,
    list_topic_posts,
)
from lms_desktop.school.discussions.moderation import TopicPostReport
from lms_desktop.school.discussions.posts import TopicPost, TopicPostEdit, TopicRepliesSeen
from lms_desktop.school.discussions.topics import TopicRow, get_topic
from lms_desktop.school.outcomes import Outcome, outcome_message
from lms_desktop.school.schema import derive_record_id
from lms_desktop.trust.envelope import Envelope
from lms_desktop.wire import decode

_VERSION_COMMANDS: dict[int, type[TopicPost | TopicPostEdit]] = {
    TopicPost.KIND: TopicPost,
    TopicPostEdit.KIND: TopicPostEdit,
}


@dataclass(frozen=True, slots=True)
class DecryptedPost:
    """One version of a post.

    Attributes:
        text: Plain text, which must never be shown as markup. Empty if there is a `problem`.
        problem: Says why there is no text: the post is a placeholder, erased, or cannot be decrypted.
        awaits_key: The user can read it once an instructor's app has given them the topic's keys.
    """

    row: TopicPostRow
    text: str
    problem: str = ""
    awaits_key: bool = False


@dataclass(frozen=True, slots=True)
class StudentPost:
    """A student's post and, if it is a reply, the post that it answers."""

    post: DecryptedPost
    parent: DecryptedPost | None


@dataclass(frozen=True, slots=True)
class UnsentPost:
    """One of the user's posts or edits that waits in the outbox, or was rejected.

    Attributes:
        record: The ID of its command. Pass that of a rejected one to `clear_notice`.
        text: Empty if it cannot be fetched or decrypted at present.
        edits: The ID of the post that a waiting edit changes, or None.
        rejection: Why it was rejected, or "" while it waits.
    """

    record: int
    text: str
    timestamp: int
    edits: int | None = None
    rejection: str = ""


@dataclass(frozen=True, slots=True)
class Discussion:
    """A topic with one page of its posts, as the user sees it.

    Attributes:
        posts: Oldest first, each followed by its replies.
        unsent: Oldest first.
        obstacle: Says why the user cannot post or edit now, or is empty.
    """

    topic: TopicRow
    posts: tuple[DecryptedPost, ...]
    unsent: tuple[UnsentPost, ...]
    obstacle: str

    @property
    def page(self) -> int:
        """The zero-based number of the page."""
        return self.posts[0].row.page if self.posts else 0

    @property
    def pages(self) -> int:
        """How many pages there are."""
        return self.posts[0].row.pages if self.posts else 1

    @property
    def awaits_key(self) -> bool:
        """Whether the user cannot read some of these posts until an instructor signs in."""
        return any(post.awaits_key for post in self.posts)

    @property
    def unread_replies(self) -> tuple[int, ...]:
        """The replies on this page that a student is notified of, and can read now."""
        if not self.topic.is_student or self.topic.is_archived:
            return ()
        return tuple(post.row.post for post in self.posts if post.row.is_unread and not post.awaits_key)

    def editable_text(self, post: DecryptedPost) -> str:
        """Return the text with which to fill a post's edit form, including any edit still in the outbox."""
        waiting = [each.text for each in self.unsent if each.edits == post.row.post and each.text]
        return waiting[-1] if waiting else post.text

    def can_reply(self, post: DecryptedPost) -> bool:
        """Return whether to offer replying. The class must be able to see what is being answered."""
        row = post.row
        is_public = not (post.problem or row.is_hidden or row.is_held)
        return is_public and row.parent is None and not self.obstacle

    def can_approve(self, post: DecryptedPost) -> bool:
        """Return whether the post waits for the user's approval."""
        row = post.row
        needs_approval = row.is_held and not self.topic.awaits_reveal
        return (
            needs_approval
            and row.can_moderate
            and not (post.problem or row.is_hidden or self.topic.is_archived)
        )

    def can_report(self, post: DecryptedPost, person: int) -> bool:
        """Return whether to offer `person`, the user, to report a post."""
        row = post.row
        is_active = self.topic.is_student and not self.topic.is_archived
        return is_active and bool(post.text) and row.author != person and not row.is_reported

    def can_edit(self, post: DecryptedPost, person: int) -> bool:
        """Return whether to offer `person`, the user, to edit a post."""
        return post.row.author == person and not (post.problem or post.row.is_hidden or self.obstacle)


def describe_mode(topic: TopicRow) -> str:
    """Say who can read students' posts, and when."""
    if not topic.holds_posts:
        return _("The class and its staff can read the posts.")
    if topic.content.topic_mode is TopicMode.APPROVE_FIRST:
        return _("Classmates can read a student's post once staff have approved it.")
    return _("Students see only their own posts until an instructor reveals them all.")


def describe_status(topic: TopicRow, row: TopicPostRow) -> str:
    """Say why the class cannot read a version, or return an empty string if it can."""
    if row.is_placeholder:
        return ""
    if row.is_hidden:
        return _("Hidden by staff")
    if not row.is_held:
        return "" if row.topic_key else _("The class sees it once an instructor signs in")
    if topic.awaits_reveal:
        return _("Not revealed yet")
    if row.is_late:
        return _("Arrived after the end. Waiting for approval")
    return _("Edit waiting for approval") if row.is_edited else _("Waiting for approval")


def group_replies(rows: Sequence[TopicReplyRow]) -> dict[int, list[TopicReplyRow]]:
    """Return the rows of `list_unread_topic_replies` by topic, in the same order."""
    topics: dict[int, list[TopicReplyRow]] = {}
    for row in rows:
        topics.setdefault(row.assignment, []).append(row)
    return topics


def describe_replies(replies: Sequence[TopicReplyRow]) -> str:
    """Announce the unread replies of one topic."""
    n = len(replies)
    if n == 1:
        title = _("{name} replied to your post: “{title}”")
    else:
        title = ngettext("{n} reply to your posts: “{title}”", "{n} replies to your posts: “{title}”", n)
    return title.format(n=n, name=replies[0].name, title=replies[0].title)


def require_found(rows: Sequence[TopicRow]) -> TopicRow:
    """Return the result of `get_topic`. Raises `InvalidInputError` if it is empty."""
    if not rows:
        raise InvalidInputError(
            _("This discussion is not available."),
            hint=_("It may have been unpublished, or this computer may not have synced yet."),
        )
    return rows[0]


async def load_discussion(
    session: Session,
    *,
    assignment: int,
    only: PostFilter = PostFilter.ALL,
    page: int = 0,
    containing: int = 0,
) -> Discussion:
    """Load and decrypt a page of a topic. `list_topic_posts` describes the arguments.

    Raises:
        InvalidInputError: It is not a published topic.
    """
    await session.wait_for_keys()
    person = session.person.number
    # A gateway shows a topic for selected students only after the overrides have proved the selection.
    overrides, outbox, now = await asyncio.gather(load_overrides(session), session.outbox(), session.now_ms())
    topics, keys, rows, rejected = await asyncio.gather(
        session.query(get_topic, assignment, person),
        session.query(list_topic_keys, assignment, person),
        session.query(list_topic_posts, assignment, person, only, page, containing),
        session.query(list_rejected_posts, assignment, person),
    )
    topic = require_found(topics)
    posts = await _decrypt_posts(session, keys, rows)
    listed = {row.version for row in rows} | {row.rejection for row in rejected}
    unsent = await _load_unsent(session, topic, outbox, rejected, listed)
    override = overrides.effective.get((assignment, person))
    extension = override.content.until if override else None
    obstacle = _describe_obstacle(session, topic, overrides)
    if not (obstacle or topic.is_staff):
        obstacle = describe_dates(session, topic, extension, now)
    return Discussion(topic, posts, unsent, obstacle)


def _describe_obstacle(session: Session, topic: TopicRow, overrides: Overrides) -> str:
    if topic.is_archived:
        return _("This discussion is archived.")
    limit = limits.MAX_STAFF_TOPIC_VERSIONS if topic.is_staff else limits.MAX_STUDENT_TOPIC_VERSIONS
    if topic.versions >= limit:
        return Outcome.TOO_MANY_TOPIC_POSTS.message
    if topic.is_staff:
        return ""
    if not topic.is_student:
        return Outcome.NOT_IN_COURSE.message
    override = overrides.effective.get((topic.assignment, session.person.number))
    if topic.content.selected_only and (override is None or override.content.exempt):
        return _("This discussion is for other students.")
    return Outcome.MUTED.message if topic.is_muted else ""


def describe_dates(session: Session, topic: TopicRow, extension: int | None, now: int) -> str:
    """Say why a student with this extension cannot post at the time `now`, or return an empty string."""
    opens = topic.content.opens
    if opens is not None and now < opens:
        date = format_datetime(opens, session.zone, now)
        return _("This discussion is not open yet. Opens: {date}.").format(date=date)
    return Outcome.TOPIC_LOCKED.message if topic.has_ended(now, extension) else ""


async def load_student_posts(session: Session, *, assignment: int, student: int) -> tuple[StudentPost, ...]:
    """Return the newest version of each of a student's posts and replies in a topic, oldest first.

    Hidden and held ones are included. There are none unless the user is that student or one of their staff.
    """
    await session.wait_for_keys()
    keys, rows = await asyncio.gather(
        session.query(list_topic_keys, assignment, session.person.number),
        session.query(list_posts_by_author, assignment, session.person.number, student),
    )
    posts = {post.row.post: post for post in await _decrypt_posts(session, keys, rows)}
    own = sorted(
        (post for post in posts.values() if post.row.author == student), key=lambda post: post.row.posted
    )
    return tuple(StudentPost(post, posts.get(post.row.parent or 0)) for post in own)


async def load_post_history(session: Session, *, assignment: int, post: int) -> tuple[DecryptedPost, ...]:
    """Return a post's versions, oldest first. There are none unless the user is its author or their staff."""
    await session.wait_for_keys()
    keys, rows = await asyncio.gather(
        session.query(list_topic_keys, assignment, session.person.number),
        session.query(list_post_versions, assignment, session.person.number, post),
    )
    return await _decrypt_posts(session, keys, rows)


async def _decrypt_posts(
    session: Session, keys: Sequence[TopicKeyRow], rows: Sequence[TopicPostRow]
) -> tuple[DecryptedPost, ...]:
    keyring = TopicKeyring(session, keys)
    return tuple([await _decrypt_post(keyring, row) for row in rows])


async def _decrypt_post(keyring: TopicKeyring, row: TopicPostRow) -> DecryptedPost:
    if row.is_placeholder:
        problem = _("This post was hidden by staff.") if row.is_hidden else _("This post is not available.")
        return DecryptedPost(row, "", problem)
    try:
        return DecryptedPost(row, await keyring.decrypt_post(row))
    except CannotDecryptError as error:
        return DecryptedPost(row, "", error.message, isinstance(error, MissingTopicKeyError))


async def _load_unsent(
    session: Session,
    topic: TopicRow,
    outbox: Sequence[OutboxItem],
    rejected: Sequence[RejectedPostRow],
    listed: set[int],
) -> tuple[UnsentPost, ...]:
    """Return the user's posts in a topic that were rejected or are still in the outbox, oldest first.

    Outbox items whose IDs are in `listed` are skipped. They were accepted or rejected after the outbox was
    read, and would otherwise appear twice.
    """
    waiting = [
        item
        for item in outbox
        if item.kind in _VERSION_COMMANDS
        and not item.state.is_settled
        and derive_record_id(*item.key) not in listed
    ]
    posts = await asyncio.gather(
        *(_load_rejected(session, row) for row in rejected),
        *(_load_waiting(session, topic, item) for item in waiting),
    )
    return tuple(sorted(filter(None, posts), key=lambda post: post.timestamp))


async def _load_waiting(session: Session, topic: TopicRow, item: OutboxItem) -> UnsentPost | None:
    raw = await session.link.call(GetEnvelope(*item.key))
    if raw is None:
        return None
    envelope = Envelope.parse(raw)
    command = decode(_VERSION_COMMANDS[envelope.kind], envelope.body)
    if command.assignment != topic.assignment:
        return None
    text = await decrypt_own_text(session, topic.course, envelope)
    edits = command.post if isinstance(command, TopicPostEdit) else None
    return UnsentPost(derive_record_id(*item.key), text, item.queued_ms, edits)


async def _load_rejected(session: Session, row: RejectedPostRow) -> UnsentPost:
    text = await load_logged_text(session, row.course, row.position)
    return UnsentPost(row.rejection, text, row.timestamp, rejection=outcome_message(row.code))


async def write_post(
    session: Session,
    *,
    assignment: int,
    text: str,
    parent: int | None = None,
    command_id: CommandRef | None = None,
) -> WriteResult:
    """Post in a topic, or reply to the post `parent`. Without a quorum it waits in the outbox.

    Args:
        command_id: As for `Session.send`.

    Raises:
        InvalidInputError: The text is empty or too long, or the topic is not available.
        CommandRejectedError: The topic is locked or not open, or the user is muted or at their limit. Also if
            a student replies to a post that is hidden or held.
    """
    build = await prepare_post(session, TopicPost, assignment, parent, text)
    return await session.send(build, label=_("Post in a discussion"), command_id=command_id)


async def edit_post(
    session: Session, *, assignment: int, post: int, text: str, command_id: CommandRef | None = None
) -> WriteResult:
    """Save a new version of one of the user's posts. Raises like `write_post`.

    In a moderated topic, the class cannot read the edit until staff approve or reveal it.
    """
    build = await prepare_post(session, TopicPostEdit, assignment, post, text)
    return await session.send(build, label=_("Edit a post in a discussion"), command_id=command_id)


async def prepare_post(
    session: Session, kind: type[TopicPost | TopicPostEdit], assignment: int, target: int | None, text: str
) -> Callable[[CommandRef], TopicPost | TopicPostEdit]:
    """Return a factory for a post or an edit. `target` is its parent, or the post that it edits.

    Raises:
        InvalidInputError: As for `write_post`.
    """
    _validate_text(text)
    await session.wait_for_keys()
    topics, keys = await asyncio.gather(
        session.query(get_topic, assignment, session.person.number),
        session.query(list_topic_keys, assignment, session.person.number),
    )
    topic = require_found(topics)
    encrypt, permit, now = await asyncio.gather(
        prepare_version(session, topic, keys, text.strip()), _find_permit(session, topic), session.now_ms()
    )
    was_open = not topic.has_ended(now, permit.until if permit else None)

    def build(command_id: CommandRef) -> TopicPost | TopicPostEdit:
        content, class_key = encrypt(command_id)
        if not (was_open or topic.is_staff):
            class_key = None  # The log would keep it, although the post will be held or rejected.
        if kind is TopicPostEdit and target is not None:
            return TopicPostEdit(assignment, target, content, class_key, permit, was_open)
        return TopicPost(assignment, target, content, class_key, permit, was_open)

    return build


async def _find_permit(session: Session, topic: TopicRow) -> ExtensionPermit | None:
    """Return the proof of the student's extension, if a post that is sent now might need it.

    Attaching the proof discloses the extension. It is therefore used only from a day before the topic closes,
    or when there is no quorum and the post could commit much later.
    """
    if topic.is_staff:
        return None
    status = await session.status()
    closes = topic.content.closes
    closes_soon = closes is not None and deadlines.has_passed(closes, await session.now_ms() + deadlines.DAY)
    if closes_soon or not status.quorum:
        return await get_own_permit(session, topic.assignment)
    return None


def _validate_text(text: str) -> None:
    if not text.strip():
        raise InvalidInputError(_("The post is empty."), hint=_("Type something first."))
    if len(text.strip()) > limits.MAX_TOPIC_POST_LENGTH:
        limit = format_integer(limits.MAX_TOPIC_POST_LENGTH)
        raise InvalidInputError(
            _("The text is longer than {limit} characters.").format(limit=limit),
            hint=_("Shorten it and try again."),
        )


async def report_post(session: Session, row: TopicPostRow) -> WriteResult:
    """Ask the staff to review a classmate's post. Only its moderators are shown who reported it."""
    return await report_version(session, assignment=row.assignment, version=row.version)


async def report_version(session: Session, *, assignment: int, version: int) -> WriteResult:
    """Ask the staff to review a version of a classmate's post, given only its ID."""
    return await session.send(TopicPostReport(assignment, version), label=_("Report a post"))


async def mark_replies_read(session: Session, discussion: Discussion) -> None:
    """Clear a student's notifications for the replies on this page. Does not wait for the commit."""
    await mark_read(session, assignment=discussion.topic.assignment, replies=discussion.unread_replies)


async def mark_read(session: Session, *, assignment: int, replies: tuple[int, ...]) -> None:
    """Clear a student's notifications for the replies with these IDs. Does not wait for the commit."""
    if not replies:
        return
    outbox = await session.outbox()
    if not any(item.kind == TopicRepliesSeen.KIND and not item.state.is_settled for item in outbox):
        command = TopicRepliesSeen(assignment, replies)
        await session.send(command, label=_("Reply marked as read"), wait_s=0)
