"""The posts of a class discussion. The device keeps only text that is not posted yet.

A form's autosave is named `topic/ASSIGNMENT/KIND/POST`. POST is the post that it answers or edits, or 0.
"""

import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from lms_desktop.client.discussions import topics as api
from lms_desktop.client.discussions.topics import DecryptedPost, Discussion, UnsentPost
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.i18n import _, format_integer
from lms_desktop.school.discussions.listing import PostFilter, TopicReplyRow
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Content,
    Effect,
    Element,
    banner,
    button,
    call,
    disclosure,
    empty,
    h,
    icon,
    link,
    link_button,
    part,
    pill,
    row,
    screen,
    text_field,
)
from lms_desktop.web.sending import send_once

LONG_POST_CHARACTERS: Final = 1_000
LONG_POST_LINES: Final = 12
NEW_REPLY_S: Final = 300
"""How long a reply is labelled as new after it is first shown. The ledger counts it as read at once."""


class PostFormKind(StrEnum):
    """Whether a form's text is sent as a new post, a reply or an edit."""

    POST = "post"
    REPLY = "reply"
    EDIT = "edit"


def unread_rows(replies: Sequence[TopicReplyRow]) -> list[Element]:
    """Build an entry for each topic with unread replies, for To do. It opens the oldest of them."""
    return [
        row(
            api.describe_replies(group),
            group[0].course_title,
            link("post", assignment, group[-1].post),
            "discussion",
            pill(_("New reply"), "accent"),
        )
        for assignment, group in api.group_replies(replies).items()
    ]


async def first_page(app: App, *, assignment: str) -> Element:
    """Build the part of a topic's screen that follows its instructions."""
    return await _build_page(app, await _load(app, int(assignment)))


async def show_page(app: App, assignment: int, page: int) -> Element:
    return await _build_screen(app, await _load(app, assignment, page=page))


async def show_own(app: App, assignment: int, page: int) -> Element:
    discussion = await _load(app, assignment, only=PostFilter.OWN, page=page)
    return await _build_screen(app, discussion, only=PostFilter.OWN)


async def show_post(app: App, assignment: int, post: int) -> Element:
    """Show the page that has a post, scrolled to it."""
    return await _build_screen(app, await _load(app, assignment, containing=post), target=post)


async def _load(
    app: App, assignment: int, *, only: PostFilter = PostFilter.ALL, page: int = 0, containing: int = 0
) -> Discussion:
    session = await app.session()
    return await api.load_discussion(
        session, assignment=assignment, only=only, page=page, containing=containing
    )


async def _build_screen(
    app: App, discussion: Discussion, *, only: PostFilter = PostFilter.ALL, target: int = 0
) -> Element:
    topic = discussion.topic
    start = link("assignment", topic.assignment)
    return screen(
        topic.content.title,
        h("div.actions", link_button(_("Instructions"), start, "discussion")),
        await _build_page(app, discussion, only, target),
        back=start,
        course=topic.course,
    )


async def _build_page(
    app: App, discussion: Discussion, only: PostFilter = PostFilter.ALL, target: int = 0
) -> Element:
    assignment = discussion.topic.assignment
    autosaves = await app.list_autosaves(_autosave_prefix(assignment))
    cards = _PostCards(await app.session(), discussion, autosaves, _note_new_replies(app, discussion), target)
    composer = banner(discussion.obstacle, "warning") or cards.composer()
    posts = h("div.stack", map(cards.post, discussion.posts))
    forms = {each.attrs.get("id") for content in (composer, posts) for each in content.walk()}
    unsent = {post.text for post in discussion.unsent}
    without_form = {
        name: text for name, text in autosaves.items() if name not in forms and text.strip() not in unsent
    }
    waiting = _(
        "Some posts become readable once an instructor has signed in. You do not need to do anything."
    )
    nothing = (
        _("You have not posted yet.") if only is PostFilter.OWN else _("There are no posts to show yet.")
    )
    unread = [str(post) for post in discussion.unread_replies]
    return h(
        "div.stack",
        h("p.muted", api.describe_mode(discussion.topic)),
        composer,
        h("div.stack", map(_unsent_card, discussion.unsent), _saved_text_cards(without_form), id="unsent"),
        _filters(assignment, only),
        banner(waiting if discussion.awaits_key else ""),
        _pager(discussion, only),
        posts if discussion.posts else empty("discussion", nothing),
        _pager(discussion, only),
        bool(unread) and part("discussions.mark_read", assignment=assignment, replies=unread),
        id="discussion",
    )


def _note_new_replies(app: App, discussion: Discussion) -> set[int]:
    """Return the replies to mark as new: those that were unread within the last `NEW_REPLY_S`."""
    now = time.monotonic()
    app.new_replies = {post: seen for post, seen in app.new_replies.items() if now - seen < NEW_REPLY_S}
    app.new_replies.update(dict.fromkeys(discussion.unread_replies, now))
    return set(app.new_replies)


async def mark_read(app: App, *, assignment: str, replies: Sequence[str]) -> None:
    await api.mark_read(await app.session(), assignment=int(assignment), replies=tuple(map(int, replies)))


def _filters(assignment: int, only: PostFilter) -> Element:
    def choice(text: str, route: str, shown: PostFilter) -> Element:
        return h(
            "a.button", text, href=link(route, assignment, 0), aria_current="true" if shown is only else None
        )

    return h(
        "div.choices",
        h("h2.unseen", _("Posts")),
        choice(_("All posts"), "posts", PostFilter.ALL),
        choice(_("My posts"), "own-posts", PostFilter.OWN),
    )


def _pager(discussion: Discussion, only: PostFilter) -> Element | None:
    page = discussion.page
    last = discussion.pages - 1
    route = "own-posts" if only is PostFilter.OWN else "posts"

    def step(label: str, content: Content, target: int) -> Element:
        if target == page:
            return h("span.icon-button", content, data_at_end=True, aria_hidden="true")
        return h(
            "a.icon-button", content, href=link(route, discussion.topic.assignment, target), aria_label=label
        )

    if not last:
        return None
    position = _("Page {page} of {pages}").format(
        page=format_integer(page + 1), pages=format_integer(last + 1)
    )
    return h(
        "div.pager",
        step(_("First page"), (icon("chevron-left"), icon("chevron-left")), 0),
        step(_("Previous page"), icon("chevron-left"), max(page - 1, 0)),
        h("span.muted", position),
        step(_("Next page"), icon("chevron-right"), min(page + 1, last)),
        step(_("Last page"), (icon("chevron-right"), icon("chevron-right")), last),
    )


def _autosave_prefix(assignment: int | str) -> str:
    return f"topic/{assignment}/"


def _autosave_name(assignment: int | str, kind: str, post: int | str) -> str:
    return f"{_autosave_prefix(assignment)}{kind}/{post}"


@dataclass(frozen=True, slots=True)
class _PostCards:
    """Builds the cards of one page. The forms are part of them, so opening one needs no connection."""

    session: Session
    discussion: Discussion
    autosaves: Mapping[str, str]
    new_replies: set[int]
    target: int

    def composer(self) -> Element:
        assignment = self.discussion.topic.assignment
        name = _autosave_name(assignment, PostFormKind.POST, 0)
        return h(
            "form.card",
            text_field(_("Write a post"), "text", name, self.autosaves.get(name, ""), rows=3),
            h("button.button.primary", icon("send"), _("Post")),
            action=call("discussions.send", assignment=assignment, kind=PostFormKind.POST.value, post=0),
            data_locks=True,
        )

    def post(self, post: DecryptedPost) -> Element:
        row = post.row
        is_own = row.author == self.session.person.number
        return h(
            f"article.card.post.{'reply' if row.parent else ''}.{'own' if is_own else ''}",
            not row.is_placeholder and self._byline(post, is_own=is_own),
            h("p.omitted", post.problem) if post.problem else _post_text(post.text),
            h("div.post-actions", self._actions(post)),
            id=f"post{row.post}",
            tabindex=-1,
            data_target=row.post == self.target,
        )

    def _byline(self, post: DecryptedPost, *, is_own: bool) -> Element:
        row = post.row
        when = format_datetime(row.posted, self.session.zone, now_ms())
        status = api.describe_status(self.discussion.topic, row)
        return h(
            "div.summary",
            h("h3", _("You") if is_own else row.name, dir="auto"),
            row.parent_name and h("span.unseen", _("Reply to {name}").format(name=row.parent_name)),
            h("span.muted", _("{time} (edited)").format(time=when) if row.is_edited else when),
            row.is_by_staff and pill(_("Instructor"), "accent"),
            row.post in self.new_replies and pill(_("New reply"), "accent"),
            status and pill(status, "danger" if row.is_hidden else "warning"),
            row.is_reported and pill(_("You reported this")),
        )

    def _actions(self, post: DecryptedPost) -> Iterable[Element]:
        row = post.row
        discussion = self.discussion
        person = self.session.person.number
        if discussion.can_reply(post):
            label = _("Reply to {name}").format(name=row.name)
            yield _action_panel(
                "reply", _("Reply"), post, *self._form(post, PostFormKind.REPLY, label, _("Post"), "")
            )
        if discussion.can_edit(post, person):
            text = discussion.editable_text(post)
            yield _action_panel(
                "edit", _("Edit"), post, *self._form(post, PostFormKind.EDIT, _("Your post"), _("Save"), text)
            )
        if discussion.can_report(post, person):
            note = _(
                "The staff will review this post and see that you reported it. Your classmates are not told."
            )
            action = call("discussions.report", assignment=row.assignment, version=row.version)
            confirm = h("div.actions", button(_("Report post"), action, "flag", "danger"))
            yield _action_panel(
                "report", _("Report post"), post, h("div.stack", h("p.muted", note), confirm), False
            )

    def _form(
        self, post: DecryptedPost, kind: PostFormKind, label: str, submit: str, initial: str
    ) -> tuple[Element, bool]:
        """Return the form for a reply or an edit, and whether it has text that is not posted."""
        row = post.row
        name = _autosave_name(row.assignment, kind, row.post)
        text = self.autosaves.get(name, initial)
        discard = button(_("Discard"), call("discussions.discard_text", autosave=name, initial=initial))
        form = h(
            "form.stack",
            text_field(label, "text", name, text, rows=4),
            kind is PostFormKind.EDIT
            and h("p.muted", _("You and the staff can still read earlier versions.")),
            h("div.actions", h("button.button.primary", submit), discard),
            action=call("discussions.send", assignment=row.assignment, kind=kind.value, post=row.post),
            data_locks=True,
            id=f"{kind}{row.version}"
            if kind is PostFormKind.EDIT
            else None,  # A new version gets a new field.
        )
        return form, text != initial


def _action_panel(name: str, label: str, post: DecryptedPost, content: Element, is_open: bool) -> Element:
    """Build a link that expands into `content`. The page collapses it after an action inside it."""
    description = _("{action}: post by {name}").format(action=label, name=post.row.name)
    summary = h("summary", label, aria_label=description)
    return h(
        "details", summary, content, open=is_open, id=f"{name}-panel{post.row.post}", data_collapses=True
    )


def _post_text(text: str) -> Content:
    """Clip a long post until it is expanded, so that it cannot push the others out of reach."""
    whole = h("p.verbatim", text, dir="auto")
    is_long = len(text) > LONG_POST_CHARACTERS or len(text.splitlines()) > LONG_POST_LINES
    return whole, is_long and h("details.more", h("summary", _("Show more")))


def _unsent_card(post: UnsentPost) -> Element:
    text = h(
        "p.verbatim", post.text or _("Its text cannot be shown on this computer at present."), dir="auto"
    )
    if not post.rejection:
        note = _("It has reached the school and will be posted later. You can close this page.")
        return h("div.card", h("p.summary", pill(_("Waiting to sync"), "warning")), text, h("p.muted", note))
    warning = _(
        "Its text, and that of earlier posts that were rejected for the same reason, is no longer shown."
    )
    discard = button(_("Discard"), call("due.clear_rejection", rejection=post.record), kind="danger")
    return h(
        "div.card",
        banner(_("This was not posted. {reason}").format(reason=post.rejection), "danger"),
        text,
        disclosure(_("Discard this post?"), h("p.muted", warning), h("div.actions", discard)),
    )


async def saved_text(app: App, *, assignment: str) -> Element:
    """List the text that is not posted, while the topic cannot be loaded. Needs no connection."""
    return h("div.stack", _saved_text_cards(await app.list_autosaves(_autosave_prefix(assignment))))


def _saved_text_cards(autosaves: Mapping[str, str]) -> Iterable[Element]:
    """Yield a card for each unposted text whose form is on another page, or is no longer offered."""
    for name, text in autosaves.items():
        _topic, assignment, _kind, post = name.split("/")
        yield h(
            "div.card",
            h("h2", _("Text that you have not posted")),
            h("p.verbatim", text, dir="auto"),
            h(
                "div.actions",
                post != "0" and link_button(_("Go to the post"), link("post", assignment, post)),
                button(_("Discard"), call("discussions.discard_text", autosave=name, initial="")),
            ),
        )


async def discard_text(app: App, *, autosave: str, initial: str) -> Effect:
    await app.save_autosave(autosave, "")
    app.emit("uploads")
    return Effect(fields={autosave: initial})


async def send(app: App, *, assignment: str, kind: str, post: str, text: str) -> Effect:
    """Post, reply or edit. `kind` is a `PostFormKind`."""
    topic = int(assignment)
    is_edit = kind == PostFormKind.EDIT

    async def write(command_id: CommandRef) -> WriteResult:
        session = await app.session()
        if is_edit:
            return await api.edit_post(
                session, assignment=topic, post=int(post), text=text, command_id=command_id
            )
        parent = int(post) or None
        return await api.write_post(
            session, assignment=topic, text=text, parent=parent, command_id=command_id
        )

    autosave = _autosave_name(assignment, kind, post)
    record = await send_once(app, autosave, text, write)
    fields = {autosave: text if is_edit else ""}
    if record is None:
        return Effect(
            _("It has reached the school and will be posted later. You can close this page."), fields=fields
        )
    if is_edit:
        return Effect(_("Saved"), fields=fields)
    return Effect(_("Posted"), go=link("post", assignment, record), fields=fields)


async def report(app: App, *, assignment: str, version: str) -> Effect:
    sent = await api.report_version(await app.session(), assignment=int(assignment), version=int(version))
    if sent.is_pending:
        return Effect(_("Your report will be delivered later. If you need help now, go to an adult."))
    return Effect(_("Post reported"))
