"""A topic's posts with the form for a new one, as students and staff see them."""

import asyncio
from collections.abc import Callable, Sequence
from typing import Final

from PySide6.QtCore import QEvent, QObject, Qt, QTimer
from PySide6.QtGui import QKeyEvent
from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses.versions import get_stored_files
from lms_desktop.client.discussions import topics as api
from lms_desktop.client.discussions.topics import Discussion
from lms_desktop.client.files.autosave_kinds import AutosaveKind
from lms_desktop.client.session import Role, Session
from lms_desktop.documents.text.markup import message_to_plain_text
from lms_desktop.i18n import N_, _, format_integer
from lms_desktop.school import limits
from lms_desktop.school.discussions.listing import PostFilter
from lms_desktop.school.discussions.topics import get_topic
from lms_desktop.school.outcomes import Changes
from lms_desktop.text.tex_text import replace_tex
from lms_desktop.views.discussions.actions import TopicActions
from lms_desktop.views.discussions.cards import PostCardState, create_unsent_card
from lms_desktop.views.discussions.dialogs import create_editor
from lms_desktop.views.discussions.post_list import TopicPostList
from lms_desktop.views.screen.autosave import TextAutosave
from lms_desktop.views.screen.page import Page, PageContext
from lms_desktop.views.viewer.content_label import ContentLabel
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    ElidedLabel,
    ScrollPage,
    button,
    clear_layout,
    find_ancestor,
    hbox,
    icon_button,
    label,
    relabel,
    reserve_space,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.direction import logical_margins
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.layouts import FlowLayout

MAX_WIDTH: Final = 900
STUDENT_EDITOR_LINES: Final = 4
SCROLL_DELAY_MS: Final = 50
"""The delay before scrolling to a post, during which Qt lays out the new cards."""
_FILTER_TITLES: Final = {
    PostFilter.ALL: N_("All posts"),
    PostFilter.TO_REVIEW: N_("Posts to review"),
    PostFilter.OWN: N_("My posts"),
    PostFilter.HIDDEN: N_("Hidden posts"),
}
_EMPTY_TEXTS: Final = {
    PostFilter.ALL: N_("There are no posts to show yet."),
    PostFilter.TO_REVIEW: N_("No posts are reported or waiting for approval."),
    PostFilter.OWN: N_("You have not posted yet."),
    PostFilter.HIDDEN: N_("No posts are hidden."),
}


class PostComposer(Card):
    """The form for a new post. Its text is autosaved until it has been sent."""

    def __init__(
        self, page: Page, assignment: int, on_sent: Callable[[int], None], *, is_primary: bool
    ) -> None:
        super().__init__(gap=6, padding=12)
        self._page = page
        self._assignment = assignment
        self._on_sent = on_sent
        self.text = create_editor(
            "discussion.text", _("Write a post"), STUDENT_EDITOR_LINES if is_primary else 2
        )
        self._autosave = TextAutosave(self.text, page.context)
        self._excess = label("", "small", tone="danger")
        self._send = button(
            _("&Post"),
            "discussion.send",
            kind="primary" if is_primary else "",
            icon_name="send",
            tooltip=_("Or press Ctrl+Enter"),
            on_click=lambda: page.tasks.start(self._post(), busy=self._send),
        )
        self.text.installEventFilter(self)
        self.body.addWidget(self.text)
        self.body.addLayout(hbox(self._autosave.notice, None, self._excess, self._send))
        self.text.textChanged.connect(self._show_excess)
        self._autosave.open(f"{AutosaveKind.DISCUSSION_POST.prefix}{assignment}")

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        """Post on Ctrl+Enter. A shortcut would conflict with the one that saves the topic's details."""
        if not isinstance(event, QKeyEvent) or event.key() not in (Qt.Key.Key_Return, Qt.Key.Key_Enter):
            return False
        if not event.modifiers() & Qt.KeyboardModifier.ControlModifier:
            return False
        event.accept()
        if event.type() == QEvent.Type.KeyPress:
            self._send.click()
        return True

    def _show_excess(self) -> None:
        length = len(self.text.toPlainText().strip())
        limit = limits.MAX_TOPIC_POST_LENGTH
        self._excess.setText(f"{format_integer(length)} / {format_integer(limit)}" if length > limit else "")

    async def _post(self) -> None:
        self.text.setReadOnly(True)  # Anything typed meanwhile would be cleared with the rest.
        try:
            text = self.text.toPlainText()
            sent = await api.write_post(self._page.session, assignment=self._assignment, text=text)
        finally:
            self.text.setReadOnly(False)
        self._autosave.clear()
        self._on_sent(sent.record_id)


class PostPager(QWidget):
    """Steps through pages of posts. It shows nothing while there is only one."""

    def __init__(self, name: str, go_to: Callable[[int], None]) -> None:
        super().__init__()
        self._page = 0
        self._previous = icon_button(
            "chevron-left", f"{name}.previous", _("Previous page"), lambda: go_to(self._page - 1)
        )
        self._next = icon_button(
            "chevron-right", f"{name}.next", _("Next page"), lambda: go_to(self._page + 1)
        )
        self._pages = DropDown(f"{name}.page", _("Page"))
        self._pages.activated.connect(go_to)
        self.setLayout(hbox(self._previous, self._pages, self._next, gap=4))

    def show_page(self, page: int, pages: int) -> None:
        """Show the zero-based `page` as the current one."""
        self._page = page
        if self._pages.count() != pages:
            self._pages.clear()
            self._pages.addItems(
                [_("Page {page} of {pages}").format(page=number + 1, pages=pages) for number in range(pages)]
            )
        self._pages.setCurrentIndex(page)
        self._previous.setEnabled(page > 0)
        self._next.setEnabled(page < pages - 1)
        self.setVisible(pages > 1)


class DiscussionPanel(QWidget):
    """Shows the posts of a class discussion, and the form for a new post.

    The owning `page` must put the panel inside a `ScrollPage`, and call `load` after `Changes.DISCUSSIONS`.

    Args:
        only: The initial filter.
        post: The ID of a post to scroll to at first, or 0.
    """

    def __init__(
        self, page: Page, assignment: int, *, only: PostFilter = PostFilter.ALL, post: int = 0
    ) -> None:
        super().__init__()
        self.discussion: Discussion | None = None
        self._host = page
        self._session = page.session
        self._assignment = assignment
        self._page = 0
        self._target = post
        self._new_replies: set[int] = set()
        self._loading = asyncio.Lock()
        is_student = page.session.person.role is Role.STUDENT
        self.topic_actions = actions = TopicActions(
            self, page.context, page.tasks, assignment, self.show_post
        )
        self._mode = label("", "muted", wrap=True)
        self._obstacle = Banner()
        self.composer = PostComposer(page, assignment, self.show_post, is_primary=is_student)
        self.filter = DropDown("discussion.filter", _("Show"))
        for each in (PostFilter.ALL, PostFilter.OWN) if is_student else PostFilter:
            self.filter.addItem(_(_FILTER_TITLES[each]), int(each))
        self.filter.setCurrentIndex(self.filter.findData(int(only)))
        self.filter.activated.connect(lambda _index: self._go_to(0))
        self._pagers = [PostPager(f"discussion.{place}", self._go_to) for place in ("top", "bottom")]
        self._approve = button("", "discussion.approve_page", icon_name="check", on_click=self._approve_page)
        self._reveal = button(
            _("Reveal posts ..."), "discussion.reveal", icon_name="people", on_click=actions.reveal
        )
        self._lock = button("", "discussion.lock", icon_name="lock", on_click=self._toggle_lock)
        self._unsent = vbox(gap=8)
        self._waiting = Banner()
        self.posts = TopicPostList(actions)
        self._empty = label("", "muted", wrap=True)
        self._toolbar = wrap_layout(
            FlowLayout(self.filter, self._lock, self._reveal, self._pagers[0], self._approve, align_left=True)
        )
        self.setLayout(
            vbox(
                self._mode,
                self._obstacle,
                self.composer,
                self._unsent,
                self._toolbar,
                self._waiting,
                self.posts,
                self._empty,
                hbox(self._pagers[1], None),
                gap=10,
            )
        )

    async def load(self) -> None:
        """Load the current page of posts, and mark its replies to the user as read."""
        async with self._loading:
            target = self._target
            page = self._page
            only = PostFilter(self.filter.currentData())
            discussion = await api.load_discussion(
                self._session, assignment=self._assignment, only=only, page=page, containing=target
            )
            states = self._list_card_states(discussion)
            await self.posts.prepare(states)
            if (target, page, only) != (self._target, self._page, self.filter.currentData()):
                return  # The user has moved on, which has started another load.
            self._show(discussion, states, only)
            self._target = 0
            self._page = discussion.page
        if target in self.posts.cards:
            self._scroll_to(self.posts.cards[target])
        await api.mark_replies_read(self._session, discussion)

    def show_post(self, post: int) -> None:
        """Reload, and go to a post."""
        self._target = post
        if self.filter.currentData() != PostFilter.OWN:
            self.filter.setCurrentIndex(self.filter.findData(int(PostFilter.ALL)))
        self._host.tasks.start(self.load(), key="posts")

    def _go_to(self, page: int) -> None:
        self._page = page

        async def turn() -> None:
            await self.load()
            self._scroll_to(self._toolbar)

        self._host.tasks.start(turn(), key="posts")

    def _scroll_to(self, widget: QWidget) -> None:
        if (scroll := find_ancestor(self, ScrollPage)) is not None:
            QTimer.singleShot(SCROLL_DELAY_MS, widget, lambda: scroll.ensureWidgetVisible(widget))

    def _show(self, discussion: Discussion, states: Sequence[PostCardState], only: PostFilter) -> None:
        topic = discussion.topic
        if self.discussion is None or self.discussion.unsent != discussion.unsent:
            clear_layout(self._unsent)
            for post in discussion.unsent:
                self._unsent.addWidget(create_unsent_card(post, self.topic_actions))
        self.discussion = discussion
        self._mode.setText(api.describe_mode(topic))
        self._obstacle.set_message(discussion.obstacle)
        self.composer.setVisible(not discussion.obstacle)
        self._show_tools(discussion)
        self._show_posts(discussion, states)
        self._empty.setText(_(_EMPTY_TEXTS[only]))
        self._empty.setVisible(not discussion.posts)

    def _show_tools(self, discussion: Discussion) -> None:
        topic = discussion.topic
        can_manage = topic.is_instructor and not topic.is_archived
        relabel(self._lock, _("Unlock") if topic.is_locked else _("Lock"))
        self._lock.setVisible(can_manage)
        self._reveal.setVisible(can_manage and topic.awaits_reveal)
        waiting = sum(map(discussion.can_approve, discussion.posts))
        relabel(self._approve, _("Approve all on this page ({count}) ...").format(count=waiting))
        self._approve.setVisible(waiting > 1)
        for pager in self._pagers:
            pager.show_page(discussion.page, discussion.pages)

    def _list_card_states(self, discussion: Discussion) -> list[PostCardState]:
        person = self._session.person.number
        if discussion.topic.is_student:
            self._new_replies.update(post.row.post for post in discussion.posts if post.row.is_unread)
        return [
            PostCardState.of(discussion, post, person, is_new=post.row.post in self._new_replies)
            for post in discussion.posts
        ]

    def _show_posts(self, discussion: Discussion, states: Sequence[PostCardState]) -> None:
        self.posts.show_posts(states)
        waiting = _(
            "Some posts become readable once an instructor has signed in. You do not need to do anything."
        )
        self._waiting.set_message(waiting if discussion.awaits_key else "")

    def _approve_page(self) -> None:
        assert self.discussion is not None
        self.topic_actions.approve_all(
            [post.row for post in self.discussion.posts if self.discussion.can_approve(post)]
        )

    def _toggle_lock(self) -> None:
        assert self.discussion is not None
        self.topic_actions.set_locked(not self.discussion.topic.is_locked)


class TopicPreview(QWidget):
    """What a student who has yet to post sees of a topic, without their classmates' posts."""

    def __init__(self) -> None:
        super().__init__()
        self._mode = label("", "muted", wrap=True)
        self._obstacle = Banner()
        editor = create_editor("discussion.text", _("Write a post"), STUDENT_EDITOR_LINES)
        send = button(_("&Post"), "discussion.send", kind="primary", icon_name="send")
        self._composer = Card(editor, hbox(None, send), gap=6, padding=12)
        self._composer.setEnabled(False)
        note = label(_("The posts that the student can read are listed here."), "muted", wrap=True)
        self.setLayout(vbox(self._mode, self._obstacle, self._composer, note, gap=10))

    async def load(self, session: Session, assignment: int) -> None:
        """Show the topic's mode, and whether it is open to a student without an extension."""
        topic = api.require_found(await session.query(get_topic, assignment, session.person.number))
        obstacle = api.describe_dates(session, topic, None, await session.now_ms())
        self._mode.setText(api.describe_mode(topic))
        self._obstacle.set_message(obstacle)
        self._composer.setVisible(not obstacle)


class DiscussionTab(Page):
    """The staff's tab of a topic's page."""

    reload_on = (
        Changes.DISCUSSIONS | Changes.ASSIGNMENTS | Changes.COURSES | Changes.PEOPLE | Changes.SUBMISSIONS
    )

    def __init__(self, context: PageContext, course: int, assignment: int, only: PostFilter) -> None:
        super().__init__(context)
        self.course_id = course
        self.assignment_id = assignment
        self.setFocusPolicy(Qt.FocusPolicy.NoFocus)
        self.panel = DiscussionPanel(self, assignment, only=only)
        self._prompt = ContentLabel(context, course, "discussion.prompt", _("Instructions"))
        self._prompt.hide()  # Long instructions would push every post out of view.
        self._excerpt = reserve_space(ElidedLabel(""))
        self._toggle = button(
            _("Show instructions"), "discussion.toggle_prompt", kind="link", on_click=self._toggle_prompt
        )
        heading = hbox(self._excerpt, self._toggle, gap=12, stretch=0)
        self._instructions = wrap_layout(vbox(heading, self._prompt))
        scroll = ScrollPage(self._instructions, self.panel, None, gap=10, padding=0, width=MAX_WIDTH)
        scroll.body.setContentsMargins(logical_margins(0, 12, 8, 0))
        self.set_content(scroll)

    async def load(self) -> None:
        await self.panel.load()
        # Adding the cards and showing them each take long, so handle input in between.
        await asyncio.sleep(0)
        if self.panel.discussion is not None:
            content = self.panel.discussion.topic.content
            if content.files is not None:
                self._prompt.set_attachments(get_stored_files(self.session, content))
            self._prompt.set_text(content.text)
            self._excerpt.set_full_text(" ".join(replace_tex(message_to_plain_text(content.text)).split()))
            self._instructions.setVisible(bool(content.text))

    def _toggle_prompt(self) -> None:
        is_expanded = self._prompt.isHidden()
        self._prompt.setVisible(is_expanded)
        self._excerpt.setVisible(not is_expanded)
        relabel(self._toggle, _("Hide instructions") if is_expanded else _("Show instructions"))
