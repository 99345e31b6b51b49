"""Private messages with course staff, and class answers. The device keeps only text that is not sent yet."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.errors import ClientError
from lms_desktop.client.formatting import format_datetime, format_time_ago, now_ms
from lms_desktop.client.messages import threads as api
from lms_desktop.client.messages.threads import Post, PublishedAnswer, ThreadSummary
from lms_desktop.client.overview.student_notices import describe_private_reply
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.messages.threads import ReplyRow, ThreadState, list_unread_replies
from lms_desktop.text.tex_text import replace_tex
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Content,
    Effect,
    Element,
    banner,
    call,
    empty,
    h,
    icon,
    joined,
    link,
    link_button,
    not_found_error,
    part,
    pill,
    row,
    rows,
    screen,
    text_field,
)
from lms_desktop.web.screens.sources import source_card
from lms_desktop.web.sending import send_once

_CALL: Final = "tell"
"""The route and autosave prefix of a call for help. Its draft thus never opens as an ordinary message."""


async def unread_badge(app: App) -> Element | None:
    """Count the unread messages, for the navigation. Without a connection there is no count."""
    try:
        session = await app.session()
        count = len(await session.query(list_unread_replies, session.person.number))
    except ClientError:
        return None
    if not count:
        return None
    description = ngettext("{n} unread", "{n} unread", count).format(n=count)
    return h("span.count", h("span", str(count), aria_hidden="true"), h("span.unseen", description))


def unread_row(reply: ReplyRow) -> Element:
    """Build the entry for an unread message or class answer, for To do."""
    if reply.to_class:
        title = reply.title
        href = link("class-answer", reply.course, reply.item)
    else:
        title = describe_private_reply(reply)
        href = link("thread", reply.question)
    detail = joined(reply.course_title, reply.assignment_title)
    return row(title, detail, href, "inbox", pill(_("New"), "accent"))


async def show_all(app: App) -> Element:
    session = await app.session()
    threads, answers, waiting = await asyncio.gather(
        api.list_own_threads(session), api.list_class_answers(session), _waiting_notice(session)
    )
    listed = rows("", (_thread_row(thread, session.zone) for thread in threads))
    return screen(
        _("Messages"),
        h("div.actions", link_button(_("New message"), link("new-message"), "plus", "primary")),
        listed or empty("inbox", _("No messages yet")),
        waiting,
        rows(_("Class answers"), (_answer_row(answer, session.zone) for answer in answers)),
    )


def _thread_row(thread: ThreadSummary, zone: str) -> Element:
    when = format_time_ago(thread.last_timestamp, zone, now_ms())
    badge = None
    if thread.unread:
        badge = pill(_("New"), "accent")
    elif thread.state is ThreadState.UNANSWERED:
        badge = pill(_("Unanswered"), "warning")
    title = " ".join(replace_tex(thread.text or thread.error).split())
    detail = joined(thread.sender_name, thread.course_title, when)
    return row(title, detail, link("thread", thread.question), "inbox", badge)


def _answer_row(answer: PublishedAnswer, zone: str) -> Element:
    detail = joined(answer.course_title, format_time_ago(answer.timestamp, zone, now_ms()))
    href = link("class-answer", answer.course, answer.answer)
    return row(answer.title, detail, href, "people", answer.new and pill(_("New"), "accent"))


async def _waiting_notice(session: Session) -> Element | None:
    """Return a banner that counts the messages that have reached the school but not committed yet.

    This happens when too few of the school's computers are on, as at night.
    """
    count = await api.count_unsent(session)
    text = ngettext(
        "{n} message has reached the school and will be delivered later.",
        "{n} messages have reached the school and will be delivered later.",
        count,
    )
    return banner(text.format(n=count) if count else "")


async def show_thread(app: App, question: int) -> Element:
    session = await app.session()
    thread, courses, waiting = await asyncio.gather(
        api.load_thread(session, question=question), api.list_own_courses(session), _waiting_notice(session)
    )
    summary = thread.summary
    autosave = f"reply/{question}"
    form: Content = banner(_("You cannot reply, because you are no longer in this course."))
    if any(course.course == summary.course for course in courses):
        form = h(
            "form.card",
            text_field(_("Your reply"), "text", autosave, await app.load_autosave(autosave), rows=4),
            _readers_note(),
            h("button.button.primary", icon("send"), _("Send")),
            action=call("messages.send_reply", question=question),
            data_locks=True,
        )
    return screen(
        _("Message from {name}").format(name=summary.sender_name)
        if summary.is_from_staff
        else _("Your question"),
        h("div.stack", (_post_card(session, post, summary.course) for post in thread.posts)),
        waiting,
        form,
        _read_markers(api.unread_items(thread)),
        subtitle=joined(summary.course_title, summary.assignment_title),
        back=link("messages"),
    )


def _post_card(session: Session, post: Post, course: int) -> Element:
    byline = h(
        "p.summary",
        h("strong", _("You") if post.author == session.person.number else post.name),
        h("span.muted", format_datetime(post.posted_ms, session.zone, now_ms())),
        post.is_class_answer and pill(_("Shared with class"), "success"),
    )
    return h(
        "article.card" if post.is_staff else "article.card.own",
        byline,
        banner(post.error, "danger"),
        h("p.verbatim", post.text, dir="auto"),
        (source_card(source, 0, course) for source in post.pages),
    )


def _read_markers(items: list[int]) -> Element:
    """Return hidden elements that mark these messages as read once the screen is displayed.

    Loading a screen in advance therefore marks nothing as read.
    """
    return h("div", (part("messages.mark_read", item=item) for item in items), hidden=True)


async def mark_read(app: App, *, item: str) -> None:
    await api.mark_read(await app.session(), item=int(item))


async def send_reply(app: App, *, question: str, text: str) -> Effect:
    async def send(command_id: CommandRef) -> WriteResult:
        session = await app.session()
        return await api.post_reply(session, question=int(question), text=text, command_id=command_id)

    return await _send(app, f"reply/{question}", text, send)


async def _send(
    app: App, autosave: str, text: str, send: Callable[[CommandRef], Awaitable[WriteResult]], go: str = ""
) -> Effect:
    message = _("Sent to your instructor")
    if await send_once(app, autosave, text, send) is None:
        message = _("Your message will be delivered later. If you need help now, go to an adult.")
    return Effect(message, go=go, fields={autosave: ""})


async def show_class_answer(app: App, course: int, number: int) -> Element:
    session = await app.session()
    answers = await api.list_class_answers(session, course=course)
    answer = next((each for each in answers if each.answer == number), None)
    if answer is None:
        raise not_found_error()
    post = Post(number, answer.author, answer.name, True, answer.timestamp, answer.text, answer.sources, True)
    return screen(
        answer.title,
        _post_card(session, post, course),
        _read_markers([number] if answer.new else []),
        subtitle=joined(answer.course_title, answer.assignment_title),
        back=link("messages"),
    )


async def show_new(app: App) -> Element:
    """Let the student choose the course, unless they have only one."""
    courses = await api.list_own_courses(await app.session())
    if len(courses) == 1:
        return await show_form(app, courses[0].course, 0)
    entries = [row(each.content.title, "", link("message", each.course, 0), "book") for each in courses]
    listed = rows(_("Choose a course"), entries) or empty("book", _("No courses yet"))
    return screen(_("New message"), listed, back=link("messages"))


async def compose(app: App, *, topic: str, text: str) -> Effect:
    """Open the form for `topic`, "course/assignment", with `text` after anything that is already in it."""
    return await _compose(app, "message", topic, text)


async def compose_call(app: App, *, topic: str, text: str) -> Effect:
    """Like `compose`, for a call for help."""
    return await _compose(app, _CALL, topic, text)


async def _compose(app: App, route: str, topic: str, text: str) -> Effect:
    await app.session()  # Offline, stay on the screen that has the safety message.
    if text.strip() not in (autosave := await app.load_autosave(f"{route}/{topic}")):
        await app.save_autosave(f"{route}/{topic}", f"{autosave}\n\n{text}".strip())
    return Effect(go=link(route, topic))


async def show_form(app: App, course: int, assignment: int) -> Element:
    return await _form_screen(app, course, assignment, is_call=False)


async def show_call_form(app: App, course: int, assignment: int) -> Element:
    return await _form_screen(app, course, assignment, is_call=True)


def _form_autosave(course: int | str, assignment: int | str, *, is_call: bool) -> str:
    return f"{_CALL if is_call else 'message'}/{course}/{assignment}"


async def _form_screen(app: App, course: int, assignment: int, *, is_call: bool) -> Element:
    title = (await get_course(await app.session(), course)).content.title
    autosave = _form_autosave(course, assignment, is_call=is_call)
    form = h(
        "form.card",
        text_field(_("Your message"), "text", autosave, await app.load_autosave(autosave), rows=7),
        _readers_note(),
        banner(
            _("They may not see it today. If you need help now, go to an adult or call the emergency number.")
        ),
        h("button.button.primary", icon("send"), _("Send")),
        action=call("messages.send_new", course=course, assignment=assignment, is_call=is_call),
        data_locks=True,
    )
    heading = _("Tell an instructor") if is_call else _("Message to the instructor")
    return screen(heading, form, subtitle=title, back=link("messages"))


def _readers_note() -> Element:
    text = _("Your instructors and teaching assistants can see this message. Other students cannot.")
    return h("p.muted", text)


async def send_new(app: App, *, course: str, assignment: str, text: str, is_call: bool) -> Effect:
    async def send(command_id: CommandRef) -> WriteResult:
        return await api.ask_instructor(
            await app.session(),
            course=int(course),
            assignment=int(assignment) or None,
            text=text,
            is_call_for_help=is_call,
            command_id=command_id,
        )

    return await _send(app, _form_autosave(course, assignment, is_call=is_call), text, send, link("messages"))
