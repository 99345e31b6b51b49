"""Holding a class discussion in real windows."""

import dataclasses
from typing import Any

import pytest
from msgspec.structs import replace
from PySide6.QtWidgets import QApplication

from lms_desktop.client.courses import course
from lms_desktop.client.discussions import moderation, topics
from lms_desktop.client.discussions.topics import prepare_post
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.formatting import format_deadline, now_ms
from lms_desktop.client.overview.inbox import InboxItem, InboxKind
from lms_desktop.school.courses.assignments import TopicMode
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.discussions.keys import list_topic_keys
from lms_desktop.school.discussions.listing import POSTS_PER_PAGE
from lms_desktop.school.discussions.moderation import TopicPostReport
from lms_desktop.school.discussions.posts import TopicPost
from lms_desktop.views.discussions.cards import TopicPostCard
from lms_desktop.views.discussions.panel import DiscussionPanel
from lms_desktop.views.discussions.post_text import PostText
from lms_desktop.views.plan.page import PlanPage
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.inbox import route_for_item
from lms_desktop.views.widgets.common import ScrollPage, find_ancestor
from tests.support.courses.discussions import topic_content
from tests.support.polling import eventually
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor


@pytest.fixture
def omar(open_app) -> Actor:
    return open_app("A").sign_in("omar")


@pytest.fixture
def mia(open_app) -> Actor:
    return open_app("A").sign_in("mia")


def publish(omar: Actor, **fields: Any) -> int:
    """Publish a topic, and wait until the instructor's app has shared its key without opening it."""
    staff = omar.window.session
    home = omar.run(course.list_courses(staff))[0].course
    content = replace(topic_content(staff.zone), **fields)
    topic = omar.run(course.add_assignment(staff, course=home, content=content)).record_id

    async def is_shared() -> bool:
        return any(key.holders for key in await staff.query(list_topic_keys, topic, staff.person.number))

    omar.run(eventually(is_shared))
    return topic


def write(actor: Actor, topic: int, text: str, parent: int | None = None) -> int:
    return actor.run(
        topics.write_post(actor.window.session, assignment=topic, text=text, parent=parent)
    ).record_id


def open_topic(actor: Actor, route: Route) -> DiscussionPanel:
    actor.window.shell.navigate(route)
    actor.wait_until(lambda: (panel := actor.page.findChild(DiscussionPanel)) and panel.discussion)
    return actor.page.findChild(DiscussionPanel)


def shown(panel: DiscussionPanel) -> list[str]:
    cards = sorted(panel.posts.cards.values(), key=panel.posts.layout().indexOf)
    return [text.toPlainText() for card in cards for text in card.findChildren(PostText)]


def inbox_item(actor: Actor, kind: InboxKind) -> InboxItem | None:
    return next((item for item in actor.window.shell.inbox if item.kind is kind), None)


def follow(actor: Actor, kind: InboxKind) -> DiscussionPanel:
    actor.wait_until(lambda: inbox_item(actor, kind))
    item = inbox_item(actor, kind)
    assert item is not None
    route = route_for_item(item, actor.window.session.person.role)
    assert route is not None
    return open_topic(actor, route)


def test_a_post_is_approved_answered_reported_and_hidden(omar: Actor, mia: Actor, open_app) -> None:
    topic = publish(omar, topic_mode=TopicMode.APPROVE_FIRST)
    markup = '<img src="http://localhost/x.png"> ![a](file:///etc/passwd) **Yes**'
    panel = open_topic(mia, Route("assignment", topic))
    assert not mia.page.submit_panel.isVisible()
    panel.composer.text.setPlainText(markup)
    panel.composer.text.setFocus()
    mia.press_keys("Ctrl+Return")
    mia.wait_for_text("Waiting for approval")
    assert (shown(panel), panel.composer.text.toPlainText()) == ([markup], "")
    (post,) = panel.posts.cards
    mia.window.shell.navigate(Route("student"))

    review = follow(omar, InboxKind.WAITING_POSTS)
    assert find_label_problems(omar.window) == []
    omar.press(f"discussion.post.{post}.approve")
    omar.wait_for_text("No posts are reported or waiting")

    yusuf = open_app("A").sign_in("yusuf")
    assert shown(open_topic(yusuf, Route("assignment", topic))) == [markup]
    yusuf.press(f"discussion.post.{post}.reply", settle=False)
    yusuf.dialog("topic_reply").text.setPlainText("Rude")
    yusuf.press("topic_reply.ok", settle=False)
    omar.wait_until(lambda: shown(review) == [markup, "Rude"])
    (reply,) = review.posts.cards.keys() - {post}
    write(yusuf, topic, "Kind")
    omar.press("discussion.approve_page", settle=False)
    omar.dialog("approve_posts")
    write(yusuf, topic, "Unread")
    omar.press("approve_posts.ok", settle=False)
    omar.wait_until(lambda: shown(review) == ["Unread"])

    panel = follow(mia, InboxKind.TOPIC_REPLY)
    assert find_label_problems(mia.window) == []
    mia.wait_until(lambda: inbox_item(mia, InboxKind.TOPIC_REPLY) is None)
    mia.press(f"discussion.post.{reply}.report", settle=False)
    mia.press("report_post.ok", settle=False)
    mia.wait_for_text("You reported this")
    follow(omar, InboxKind.REPORTED_POSTS)
    omar.wait_for_text("Reported by Mia Larsen")
    omar.press(f"discussion.post.{reply}.hide")
    yusuf.wait_for_text("Hidden by staff")
    assert "report" not in yusuf.visible_text(yusuf.page).lower()
    mia.wait_until(lambda: shown(panel) == [markup, "Kind"])


def test_posts_are_revealed_edited_and_locked(omar: Actor, mia: Actor) -> None:
    topic = publish(omar, topic_mode=TopicMode.HIDDEN_UNTIL_REVEALED)
    post = write(mia, topic, "First")
    panel = open_topic(mia, Route("assignment", topic))
    mia.wait_for_text("Not revealed yet")
    mia.press(f"discussion.post.{post}.edit", settle=False)
    mia.dialog("topic_edit").text.setPlainText("Second")
    mia.press("topic_edit.ok", settle=False)
    mia.wait_until(lambda: shown(panel) == ["Second"])

    open_topic(omar, Route("coursework", topic))
    omar.choose_menu_item(f"discussion.post.{post}.more", f"discussion.post.{post}.history")
    history = omar.dialog("post_history")
    assert [text.toPlainText() for text in history.findChildren(PostText)] == ["Second", "First"]
    history.reject()
    omar.press("discussion.reveal", settle=False)
    omar.press("reveal_posts.ok", settle=False)
    mia.wait_until(lambda: panel.discussion.posts[0].row.topic_key)

    mia.type("discussion.text", "Unfinished")
    mia.window.shell.navigate(Route("student"))
    panel = open_topic(mia, Route("assignment", topic))
    mia.wait_until(lambda: panel.composer.text.toPlainText() == "Unfinished")
    omar.press("discussion.lock")
    mia.wait_for_text("This discussion is locked")
    assert not panel.composer.isVisible()

    with pytest.raises(CommandRejectedError):
        write(mia, topic, "Too late")
    mia.wait_for_text("This was not posted")
    mia.press(f"discussion.unsent.{panel.discussion.unsent[0].record}.copy")
    assert QApplication.clipboard().text() == "Too late"
    mia.wait_until(lambda: inbox_item(mia, InboxKind.REJECTED))
    item = inbox_item(mia, InboxKind.REJECTED)
    assert item is not None
    assert item.notice is not None
    mia.page.context.open_inbox_item(item)
    content = mia.find("unsent_work.content")
    mia.wait_until(lambda: content.toPlainText().endswith("Too late"))
    mia.press("unsent_work.discard", settle=False)
    mia.press("discard_changes.ok", settle=False)
    mia.wait_until(lambda: not panel.discussion.unsent)

    omar.press(f"discussion.post.{post}.student")
    omar.wait_until(lambda: omar.page.objectName() == "page.student_page")


def test_view_as_student_shows_the_mode_and_the_lock_but_no_held_post(omar: Actor, mia: Actor) -> None:
    topic = publish(omar, topic_mode=TopicMode.APPROVE_FIRST)
    write(mia, topic, "Held")
    open_topic(omar, Route("coursework", topic))
    omar.press("coursework.preview")
    omar.wait_for_text("once staff have approved it")
    omar.wait_for_text("Student view")
    assert omar.find("discussion.text").isVisible()
    assert not omar.find("discussion.text").isEnabled()
    assert omar.page.findChildren(PostText) == []
    omar.run(moderation.set_locked(omar.window.session, assignment=topic, locked=True))
    omar.wait_for_text("This discussion is locked")


def test_staff_are_told_that_a_reported_post_was_edited(omar: Actor, mia: Actor, open_app) -> None:
    topic = publish(omar)
    post = write(mia, topic, "Rude")
    yusuf = open_app("A").sign_in("yusuf")
    yusuf.run(yusuf.window.session.send(TopicPostReport(topic, post), label="Report"))
    mia.run(topics.edit_post(mia.window.session, assignment=topic, post=post, text="Polite"))
    follow(omar, InboxKind.REPORTED_POSTS)
    omar.wait_for_text("An earlier version was reported")
    omar.press(f"discussion.post.{post}.dismiss")
    omar.wait_for_text("No posts are reported or waiting")


def test_a_flood_is_paged_moves_nothing_and_is_removed_in_one_step(omar: Actor, mia: Actor) -> None:
    topic = publish(omar)
    prompt = write(omar, topic, "Prompt")
    student = mia.window.session
    spam = mia.run(prepare_post(student, TopicPost, topic, None, "spam\n" * 1_000))
    mia.run(student.send_batch([(spam, "Post")] * POSTS_PER_PAGE))
    panel = open_topic(omar, Route("coursework", topic))
    omar.wait_until(lambda: panel.discussion.pages == 2)
    omar.settle()
    assert len(panel.posts.cards) == POSTS_PER_PAGE

    scroll = find_ancestor(panel, ScrollPage)
    assert scroll is not None
    card = panel.posts.cards[panel.discussion.posts[10].row.post]
    assert card.height() < scroll.height()
    scroll.ensureWidgetVisible(card)

    def position() -> int:
        return card.mapTo(scroll, card.rect().topLeft()).y()

    before = position()
    offset = card.y()
    write(mia, topic, "A reply above it", prompt)
    omar.wait_until(lambda: card.y() > offset and position() == before)

    omar.press("discussion.top.next")
    omar.wait_until(lambda: panel.discussion.page == 1)
    name = f"discussion.post.{panel.discussion.posts[0].row.post}"
    omar.choose_menu_item(f"{name}.more", f"{name}.mute_and_hide")
    omar.press("mute_and_hide.ok", settle=False)
    omar.wait_until(lambda: shown(panel) == ["Prompt"])
    open_topic(mia, Route("assignment", topic))
    mia.wait_for_text("muted you")


def test_long_instructions_leave_the_posts_in_view_of_staff(omar: Actor, mia: Actor) -> None:
    topic = publish(omar, text="\n\n".join(f"Rule {number}" for number in range(40)))
    post = write(mia, topic, "First")
    omar.window.resize(1366, 768)
    panel = open_topic(omar, Route("coursework", topic))
    omar.wait_until(lambda: post in panel.posts.cards)
    omar.settle()
    assert not panel.posts.cards[post].visibleRegion().isEmpty()
    omar.press("discussion.toggle_prompt")
    assert "Rule 39" in omar.find("discussion.prompt").toPlainText()


def test_a_student_is_told_when_the_discussion_closes(omar: Actor, mia: Actor) -> None:
    closes = now_ms() + 30 * DAY
    topic = publish(omar, due=closes - DAY, closes=closes)
    open_topic(mia, Route("assignment", topic))
    mia.settle()
    assert f"It closes on {format_deadline(closes, mia.window.session.zone)}." in mia.visible_text()


def test_the_plan_can_show_only_discussions(omar: Actor) -> None:
    publish(omar, title="Zoos")
    omar.window.shell.navigate(Route("course", omar.run(course.list_courses(omar.window.session))[0].course))
    omar.settle()
    choice = omar.find("course.filter")
    assert choice.findText("Discussions") > 0
    choice.setCurrentText("Discussions")
    choice.activated.emit(choice.currentIndex())
    items = find_ancestor(choice, PlanPage).list.matching.items
    assert [item.title for item in items if not item.row.is_section] == ["Zoos"]


def test_the_cards_of_an_abandoned_load_never_appear(omar: Actor) -> None:
    topic = publish(omar)
    write(omar, topic, "Welcome.")
    panel = open_topic(omar, Route("coursework", topic))
    omar.settle()
    (card,) = panel.posts.cards.values()
    omar.run(panel.posts.prepare([dataclasses.replace(card.state, is_new=True)]))
    assert [each for each in panel.findChildren(TopicPostCard) if not each.isHidden()] == [card]
    omar.run(panel.load())
    assert panel.findChildren(TopicPostCard) == [card]
