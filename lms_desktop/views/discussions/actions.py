"""The actions on a topic (a class discussion) and its posts: replying, editing and moderating."""

from collections.abc import Awaitable, Callable, Coroutine, Sequence
from functools import partial
from typing import Any

from PySide6.QtWidgets import QApplication, QWidget

from lms_desktop.client.audit.rejections import clear_notice
from lms_desktop.client.discussions import moderation, topics
from lms_desktop.client.discussions.topics import DecryptedPost, UnsentPost
from lms_desktop.client.session import WriteResult
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.discussions.listing import TopicPostRow
from lms_desktop.views.discussions.dialogs import PostHistoryDialog, TopicEditDialog, TopicReplyDialog
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.dialogs import ConfirmPrompt, confirm
from lms_desktop.views.widgets.notifications import ToastAction
from lms_desktop.views.widgets.tasks import TaskScope


class TopicActions:
    """Runs the actions of one topic, and reports their results.

    Args:
        parent: The parent widget for dialogs.
        show_post: Reloads the posts, and shows the post with the given ID.
    """

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        tasks: TaskScope,
        assignment: int,
        show_post: Callable[[int], None],
    ) -> None:
        self.context = context
        self._parent = parent
        self._session = context.session
        self._tasks = tasks
        self._assignment = assignment
        self._show_post = show_post

    def _start(
        self, write: Coroutine[Any, Any, WriteResult], done: str, undo: Callable[[], None] | None = None
    ) -> None:
        """Run a write in the background, so that leaving the page cannot interrupt it."""
        self.context.run_in_background(self._report(write, done, undo))

    async def _report(
        self, write: Awaitable[WriteResult], done: str, undo: Callable[[], None] | None = None
    ) -> None:
        if (await write).is_pending:
            self.context.messages.info(_("Saved on this computer. It takes effect once it has synced."))
        else:
            self.context.messages.success(done, action=None if undo is None else ToastAction(_("Undo"), undo))

    def _confirm(
        self, name: str, prompt: ConfirmPrompt, write: Callable[[], Awaitable[WriteResult]], done: str
    ) -> None:
        confirm(self._parent, name, prompt, self.context.messages, lambda: self._report(write(), done))

    # Authors and readers

    def reply(self, post: DecryptedPost) -> None:
        """Open the dialog for a reply."""
        TopicReplyDialog(
            self._parent, self.context, post, lambda sent: self._show_post(sent.record_id)
        ).open()

    def edit(self, post: DecryptedPost) -> None:
        """Open the dialog for an edit, with the text of `post`."""
        TopicEditDialog(self._parent, self.context, post, lambda _sent: self._show_post(post.row.post)).open()

    def show_history(self, row: TopicPostRow) -> None:
        """Open a post's versions."""

        async def load() -> None:
            versions = await topics.load_post_history(
                self._session, assignment=self._assignment, post=row.post
            )
            PostHistoryDialog(self._parent, self.context, versions).open()

        self._tasks.start(load(), key="history")

    def report(self, row: TopicPostRow) -> None:
        """Ask whether to report a post, and do so."""
        message = _(
            "The staff will review this post and see that you reported it. Your classmates are not told."
        )
        prompt = ConfirmPrompt(_("Report this post?"), message, _("Report post"))
        self._confirm(
            "report_post", prompt, partial(topics.report_post, self._session, row), _("Post reported")
        )

    def copy_text(self, post: UnsentPost) -> None:
        """Put the text of a rejected post on the clipboard."""
        QApplication.clipboard().setText(post.text)
        self.context.messages.success(_("Text copied"))

    def discard(self, post: UnsentPost) -> None:
        """Ask whether to clear a rejected post, and do so."""
        message = _(
            "Its text, and that of earlier posts that were rejected for the same reason, is no longer shown."
        )
        prompt = ConfirmPrompt(_("Discard this post?"), message, _("Discard"), danger=True)
        self._confirm(
            "discard_post", prompt, partial(clear_notice, self._session, post.record), _("Post discarded")
        )

    # Staff

    def approve(self, row: TopicPostRow) -> None:
        """Approve the version of a post that is on screen, so that classmates can read it."""
        write = moderation.approve_posts(self._session, assignment=self._assignment, rows=[row])
        self._start(write, _("Post approved"))

    def approve_all(self, rows: Sequence[TopicPostRow]) -> None:
        """Ask whether to approve these versions, and do so. Posts that arrive meanwhile are not included."""
        count = len(rows)
        title = ngettext("Approve {n} post?", "Approve {n} posts?", count).format(n=count)
        prompt = ConfirmPrompt(title, _("Students can read them at once."), _("Approve"))
        write = partial(moderation.approve_posts, self._session, assignment=self._assignment, rows=rows)
        self._confirm("approve_posts", prompt, write, _("Posts approved"))

    def set_hidden(self, row: TopicPostRow, hidden: bool) -> None:
        """Hide or unhide a post, and offer to undo it."""
        write = moderation.set_hidden(
            self._session, assignment=self._assignment, posts=[row.post], hidden=hidden
        )
        done = _("Post hidden") if hidden else _("Post no longer hidden")
        self._start(write, done, partial(self.set_hidden, row, not hidden))

    def dismiss_reports(self, row: TopicPostRow) -> None:
        """Dismiss the reports against a post, without hiding the post."""
        write = moderation.dismiss_reports(self._session, assignment=self._assignment, version=row.version)
        self._start(write, _("Report dismissed"))

    def set_muted(self, row: TopicPostRow, muted: bool) -> None:
        """Mute or unmute a post's author, and offer to undo it."""
        write = moderation.set_muted(
            self._session, assignment=self._assignment, student=row.author, muted=muted
        )
        done = _("{name} is muted in this discussion") if muted else _("{name} can post again")
        self._start(write, done.format(name=row.name), partial(self.set_muted, row, not muted))

    def mute_and_hide(self, row: TopicPostRow) -> None:
        """Ask whether to mute a post's author and hide all their posts, and do so."""
        message = _(
            "{name} can no longer post in this discussion, and all their posts in it are hidden. "
            "You can unhide them one by one."
        )
        prompt = ConfirmPrompt(
            _("Mute and hide all posts?"), message.format(name=row.name), _("Mute and hide"), danger=True
        )
        write = partial(
            moderation.set_muted,
            self._session,
            assignment=self._assignment,
            student=row.author,
            muted=True,
            hide_posts=True,
        )
        self._confirm(
            "mute_and_hide", prompt, write, _("{name} is muted in this discussion").format(name=row.name)
        )

    def set_locked(self, locked: bool) -> None:
        """Lock or unlock the topic."""
        write = moderation.set_locked(self._session, assignment=self._assignment, locked=locked)
        self._start(write, _("Discussion locked") if locked else _("Discussion unlocked"))

    def reveal(self) -> None:
        """After a confirmation, let students read each other's posts. This cannot be undone."""
        message = _(
            "Students can then read every post that is not hidden, and new posts at once. "
            "This cannot be undone."
        )
        prompt = ConfirmPrompt(_("Reveal the posts?"), message, _("Reveal"))
        write = partial(moderation.reveal_posts, self._session, assignment=self._assignment)
        self._confirm("reveal_posts", prompt, write, _("Posts revealed"))
