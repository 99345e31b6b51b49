"""The bar below every screen during a lesson: the item that the teacher shows, and the poll."""

import contextlib

from lms_desktop.assessment.items import option_letter
from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH
from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.steps import BAR_NAME, SHOWN_ITEM_CAPTION, LessonStep, Poll, load_own_step
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.web.app import App
from lms_desktop.web.elements import Effect, Element, call, h, link, link_button
from lms_desktop.web.rich_text import render_item


async def bar(app: App) -> Element | None:
    """Return the bar, or nothing without a lesson or a connection. The screen itself reports the latter."""
    try:
        session = await app.session()
        step = await load_own_step(session)
    except ClientError:
        return None
    poll = step.poll if step.poll != app.hidden_poll else None
    if poll is None and step.item is None:
        return None
    question = None if poll is None else _build_poll(poll, await _own_answer(app, session, poll))
    return h("section.lesson", question, _build_item(step), aria_label=_(BAR_NAME))


async def _own_answer(app: App, session: Session, poll: Poll) -> OwnPollAnswer:
    if app.poll_answer is None or not app.poll_answer.belongs_to(session, poll):
        app.poll_answer = OwnPollAnswer(session, poll, app.poll_answer)
    answer = app.poll_answer
    with contextlib.suppress(ClientError):  # They can still answer, and it counts once.
        await answer.refresh(poll)
    if answer.needs_sending(poll):
        with contextlib.suppress(ClientError):  # The bar says that it is not sent.
            await answer.send()
    return answer


def _build_item(step: LessonStep) -> Element | None:
    if step.item is None or step.plan is None:
        return None
    caption = h("span.muted", _(SHOWN_ITEM_CAPTION))
    title = h("p", caption, " ", h("strong", step.item.title), data_announce=True)
    return h(
        "div.shown", title, link_button(_("Open"), link("item", step.plan.course.course, step.item.plan_id))
    )


def _build_poll(poll: Poll, answer: OwnPollAnswer) -> Element:
    status, tone = answer.describe(poll)
    hide = not poll.is_open and h("button.button.quiet", _("Hide"), type="button", action=call("lesson.hide"))
    return h(
        "div.poll",
        h("div", h("p.muted", poll.heading), render_item(poll.text), data_announce=True),
        _build_options(poll, answer) if poll.options else _build_field(poll, answer),
        h("div.shown", h("p.verdict", status, data_tone=tone, data_announce=True), hide),
        id=f"poll/{poll.course}/{poll.id}",
    )


def _build_options(poll: Poll, answer: OwnPollAnswer) -> Element:
    chosen = answer.chosen
    buttons = (
        h(
            "button.option",
            h("span.letter", option_letter(position)),
            text and render_item(text),
            type="button",
            action=call("lesson.choose", poll_id=poll.id, option=position),
            aria_pressed="true" if position in chosen else "false",
            data_tone=answer.tone_of(poll, position),
            disabled=not poll.is_open,
        )
        for position, text in enumerate(poll.options)
    )
    return h("div.options", buttons, data_bare=not any(poll.options))


def _build_field(poll: Poll, answer: OwnPollAnswer) -> Element:
    text = answer.response.value() if answer.response else ""
    if not poll.is_open:
        return h("p.verbatim", text, dir="auto")
    field = h(
        "input",
        name="text",
        value=text,
        placeholder=poll.placeholder,
        aria_label=poll.placeholder,
        maxlength=MAX_ANSWER_LENGTH,
        autocomplete="off",
        required=True,
        dir="auto",
    )
    send = h("button.button.primary", _("Send"), type="submit")
    return h("form.composer", h("div.field", field), send, action=call("lesson.enter", poll_id=poll.id))


async def _open_answer(app: App, poll_id: str) -> OwnPollAnswer:
    """Return the answer to the poll that was on screen. Raises `InvalidInputError` if it has closed."""
    session = await app.session()
    poll = (await load_own_step(session)).poll
    if poll is None or poll.id != int(poll_id) or not poll.is_open:
        app.emit("changed")
        raise InvalidInputError(_("This question is closed."))
    if app.poll_answer is None or not app.poll_answer.belongs_to(session, poll):
        app.poll_answer = OwnPollAnswer(session, poll, app.poll_answer)
    return app.poll_answer


async def choose(app: App, *, poll_id: str, option: str) -> Effect:
    answer = await _open_answer(app, poll_id)
    answer.choose(int(option))
    await answer.send()
    return Effect()


async def enter(app: App, *, poll_id: str, text: str) -> Effect:
    answer = await _open_answer(app, poll_id)
    answer.enter(text)
    await answer.send()
    return Effect()


async def hide(app: App) -> Effect:
    app.hidden_poll = (await load_own_step(await app.session())).poll
    if app.hidden_poll is not None and app.hidden_poll.is_open:  # A new question has just arrived.
        app.hidden_poll = None
    return Effect()
