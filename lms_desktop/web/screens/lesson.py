"""The bar below every screen during a lesson: the item that the teacher shows, and the poll."""

import contextlib

from lms_desktop.assessment.items import option_letter
from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH
from lms_desktop.client.errors import ClientError
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.steps import BAR_NAME, SHOWN_ITEM_CAPTION, LessonStep, Poll
from lms_desktop.i18n import _
from lms_desktop.web.app import App
from lms_desktop.web.elements import Effect, Element, call, h, link, link_button, part
from lms_desktop.web.lesson import FollowedLesson
from lms_desktop.web.rich_text import render_item


async def follow(app: App) -> Element:
    """Catch up with the lesson. The bar is a part of its own, so that it responds while this waits."""
    with contextlib.suppress(ClientError):  # The screen itself reports a lost connection.
        await app.lesson.refresh(await app.session())
    return part("lesson.bar", "lesson", "changed")


async def bar(app: App) -> Element | None:
    """Return the bar, or nothing without a lesson. It makes no request."""
    lesson = app.lesson
    poll = lesson.poll
    question = _build_poll(lesson, poll, lesson.answer) if poll and lesson.answer else None
    item = _build_item(lesson.step)
    return h("section.lesson", question, item, aria_label=_(BAR_NAME)) if question or item else None


def _build_item(step: LessonStep) -> Element | None:
    if step.item is None or step.plan is None:
        return None
    caption = h("span.muted", _(SHOWN_ITEM_CAPTION))
    title = h("p", caption, " ", h("strong", step.item.title), data_announce=True)
    return h(
        "div.shown", title, link_button(_("Open"), link("item", step.plan.course.course, step.item.plan_id))
    )


def _build_poll(lesson: FollowedLesson, poll: Poll, answer: OwnPollAnswer) -> Element:
    is_known = poll.is_open or lesson.is_outcome_known
    status, tone = answer.describe(poll, lesson.typed) if is_known else (_("Checking your answer ..."), "")
    total = answer.describe_total()
    countdown = poll.is_open and answer.countdown.describe()
    heading = h(
        "div.place.muted",
        h("p", poll.heading, data_announce=True),
        total and not poll.ends_round and h("p", total),
        countdown and h("p.countdown", countdown, role="timer"),
    )
    if poll.ends_round:
        question = None
        status = total
        tone = ""
    else:
        text = h("div", render_item(poll.text), data_announce=True)
        question = [
            h("div.asked", text, bool(poll.options) and _build_options(poll, answer, is_known)),
            not poll.options and _build_field(poll, answer, is_known),
        ]
    hide = not poll.is_open and h("button.button.quiet", _("Hide"), type="button", action=call("lesson.hide"))
    return h(
        "div.poll",
        heading,
        question,
        h("div.shown", h("p.verdict", status, data_tone=tone, data_announce=True), hide),
        id=f"poll/{poll.course}/{poll.id}",
    )


def _build_options(poll: Poll, answer: OwnPollAnswer, is_known: bool) -> Element:
    chosen = answer.chosen if is_known else []
    buttons = (
        h(
            "button.option",
            h("span.letter", option_letter(position)),
            text and render_item(text),
            type="button",
            action=call("lesson.choose", poll_id=poll.id, option=position),
            aria_pressed="true" if position in chosen else "false",
            data_tone=answer.tone_of(poll, position) if is_known else "",
            disabled=not poll.is_open,
        )
        for position, text in enumerate(poll.options)
    )
    return h("div.options", buttons, data_bare=not any(poll.options))


def _build_field(poll: Poll, answer: OwnPollAnswer, is_known: bool) -> Element:
    text = answer.response.value() if answer.response and is_known else ""
    if not poll.is_open:
        return h("p.verbatim", text, dir="auto")
    field = h(
        "input",
        name="text",
        value=text,
        input=call("lesson.edit", poll_id=poll.id),
        placeholder=poll.placeholder,
        aria_label=poll.placeholder,
        maxlength=MAX_ANSWER_LENGTH,
        autocomplete="off",
        required=True,
        dir="auto",
    )
    send = h("button.button.primary", _("Send"), type="submit")
    return h("form.composer", h("div.field", field), send, action=call("lesson.enter", poll_id=poll.id))


async def choose(app: App, *, poll_id: str, option: str) -> Effect:
    app.lesson.choose(int(poll_id), int(option))
    return Effect()


async def edit(app: App, *, poll_id: str, text: str) -> None:
    app.lesson.edit(int(poll_id), text)


async def enter(app: App, *, poll_id: str, text: str) -> Effect:
    app.lesson.enter(int(poll_id), text)
    return Effect()


async def hide(app: App) -> Effect:
    app.lesson.hide()
    return Effect()
