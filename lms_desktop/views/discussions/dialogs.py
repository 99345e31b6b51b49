"""The dialogs for replying to a post, editing one and reading its history."""

from collections.abc import Callable, Sequence

from PySide6.QtWidgets import QPlainTextEdit, QWidget

from lms_desktop.client.discussions import topics as api
from lms_desktop.client.discussions.topics import DecryptedPost
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.session import WriteResult
from lms_desktop.i18n import _
from lms_desktop.views.discussions.post_text import PostText, shorten
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Card, label, named
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.direction import PlainTextEdit

DIALOG_WIDTH = 620
EDITOR_LINES = 8


def create_editor(object_name: str, accessible_name: str, lines: int) -> QPlainTextEdit:
    """Create the field in which a post is typed, with room for this many lines."""
    field = named(PlainTextEdit(), object_name, accessible_name)
    field.setPlaceholderText(accessible_name)
    field.setTabChangesFocus(True)
    field.setFixedHeight(lines * field.fontMetrics().lineSpacing() + 24)
    return field


class TopicReplyDialog(Dialog):
    """Replies to a post. `on_sent` gets the result."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        post: DecryptedPost,
        on_sent: Callable[[WriteResult], object],
    ) -> None:
        row = post.row
        title = _("Reply to {name}").format(name=row.name)
        super().__init__(
            parent, "topic_reply", title, _("&Reply"), context.messages, risk="visible", width=DIALOG_WIDTH
        )
        self.text = create_editor("topic_reply.text", _("Your reply"), EDITOR_LINES)
        quote = PostText("topic_reply.quote", _("Post by {name}").format(name=row.name), shorten(post.text))
        self.add(Card(quote, padding=10, role="inset"), self.text)
        FormAutosave(self, context, str(row.post), only=[self.text])

        async def send() -> None:
            text = self.text.toPlainText()
            on_sent(
                await api.write_post(context.session, assignment=row.assignment, text=text, parent=row.post)
            )

        self.on_submit = send


class TopicEditDialog(Dialog):
    """Edits one of the user's posts. `on_sent` gets the result."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        post: DecryptedPost,
        on_sent: Callable[[WriteResult], object],
    ) -> None:
        row = post.row
        super().__init__(
            parent,
            "topic_edit",
            _("Edit post"),
            _("&Save"),
            context.messages,
            risk="visible",
            width=DIALOG_WIDTH,
        )
        self.text = create_editor("topic_edit.text", _("Your post"), EDITOR_LINES)
        self.text.setPlainText(post.text)
        self.add(
            self.text, label(_("You and the staff can still read earlier versions."), "small", wrap=True)
        )
        FormAutosave(self, context, str(row.post), only=[self.text])

        async def send() -> None:
            text = self.text.toPlainText()
            if text.strip() != post.text:
                on_sent(
                    await api.edit_post(context.session, assignment=row.assignment, post=row.post, text=text)
                )

        self.on_submit = send


class PostHistoryDialog(Dialog):
    """Shows every version of a post, newest first."""

    def __init__(self, parent: QWidget, context: PageContext, versions: Sequence[DecryptedPost]) -> None:
        super().__init__(
            parent, "post_history", _("Edit history"), _("Close"), context.messages, width=DIALOG_WIDTH
        )
        self.cancel_button.hide()
        for number, version in reversed(list(enumerate(versions, 1))):
            name = _("Version {number}").format(number=number)
            facts = [name, format_datetime(version.row.timestamp, context.zone, now_ms())]
            if version.row.topic_key is None:
                facts.append(_("not shown to the class"))
            text = PostText(f"post_history.version.{number}", name, version.text or version.problem)
            self.add(
                Card(label("  ·  ".join(facts), "small", wrap=True), text, gap=4, padding=10, role="inset")
            )
