"""What staff do to a topic and its posts. Each action can wait in the outbox, and may be rejected."""

from collections.abc import Sequence

from lms_desktop.client.courses.versions import load_seen_versions
from lms_desktop.client.discussions.sharing import require_topic_key, share_course_topics, wrap_versions
from lms_desktop.client.discussions.topics import require_found
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentClose
from lms_desktop.school.discussions.listing import TopicPostRow
from lms_desktop.school.discussions.moderation import (
    TopicMute,
    TopicPostHide,
    TopicReportDismiss,
    TopicReveal,
)
from lms_desktop.school.discussions.posts import TopicPostApprove
from lms_desktop.school.discussions.topics import get_topic


async def approve_posts(session: Session, *, assignment: int, rows: Sequence[TopicPostRow]) -> WriteResult:
    """Let the class read these versions of posts. Pass at most `MAX_POSTS_PER_COMMAND` rows.

    Raises:
        CannotDecryptError: The user cannot decrypt any of them, or has no current topic key.
    """
    return await session.send(await build_approval(session, assignment, rows), label=_("Approve posts"))


async def build_approval(session: Session, assignment: int, rows: Sequence[TopicPostRow]) -> TopicPostApprove:
    """Return the command for `approve_posts`, after sending a new topic key if one is needed."""
    topic = require_found(await session.query(get_topic, assignment, session.person.number))
    keys = await wrap_versions(session, rows, await require_topic_key(session, topic))
    if not keys:
        raise CannotDecryptError(_("A post that you cannot read cannot be approved."))
    return TopicPostApprove(assignment, tuple(keys))


async def reveal_posts(session: Session, *, assignment: int) -> WriteResult:
    """Let the class read the posts of a topic that is hidden until revealed, except those hidden by staff."""
    topic = require_found(await session.query(get_topic, assignment, session.person.number))
    sent = await session.send(TopicReveal(assignment), label=_("Reveal posts"))
    if not sent.is_pending:  # Otherwise an earlier command may yet hide a post, or change the mode.
        await share_course_topics(session, topic.course)
    return sent


async def set_hidden(session: Session, *, assignment: int, posts: Sequence[int], hidden: bool) -> WriteResult:
    """Hide up to `MAX_POSTS_PER_COMMAND` posts from the class, which closes their reports, or unhide them."""
    label = _("Hide posts") if hidden else _("Unhide posts")
    return await session.send(TopicPostHide(assignment, tuple(posts), hidden), label=label)


async def dismiss_reports(session: Session, *, assignment: int, version: int) -> WriteResult:
    """Close the reports about a version of a post and earlier ones, and leave it visible."""
    return await session.send(TopicReportDismiss(assignment, version), label=_("Dismiss report"))


async def set_muted(
    session: Session, *, assignment: int, student: int, muted: bool, hide_posts: bool = False
) -> WriteResult:
    """Mute or unmute a student in one topic. With `hide_posts`, muting also hides all their posts in it."""
    label = _("Mute a student") if muted else _("Unmute a student")
    return await session.send(TopicMute(assignment, student, muted, hide_posts), label=label)


async def set_locked(session: Session, *, assignment: int, locked: bool) -> WriteResult:
    """Stop every student from posting and editing, or allow it again."""
    label = _("Lock a discussion") if locked else _("Unlock a discussion")
    seen = await load_seen_versions(session, [assignment])
    return await session.send(AssignmentClose(assignment, locked, seen.get(assignment)), label=label)
