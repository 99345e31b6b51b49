"""The tutor: conversations with citations, and the safety message."""

import asyncio
from collections.abc import Coroutine
from dataclasses import dataclass, field
from functools import lru_cache, partial
from typing import Final

from msgspec.structs import replace

from lms_desktop.client.courses.course import get_assignment, get_course, list_courses
from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.messages.calls_for_help import suggest_call_text
from lms_desktop.client.session import Session
from lms_desktop.client.tutor import answer_labels
from lms_desktop.client.tutor.chat import (
    DEFERRED_MESSAGE,
    OFFER_REASONS,
    SEQUENCE_REASONS,
    Chat,
    ExchangeState,
    progress_text,
    relevance_label,
)
from lms_desktop.client.tutor.conversations import list_own_conversations, load_conversation
from lms_desktop.client.tutor.exchanges import (
    WITHHELD_MESSAGE,
    AnswerStatus,
    tabulate_lines,
)
from lms_desktop.client.tutor.record_answers import LinkTarget, RecordAnswer
from lms_desktop.client.tutor.safety import get_safety_message
from lms_desktop.client.tutor.study import list_study_materials, suggest_questions
from lms_desktop.client.tutor.tutor import CHECK_WORK, StudyKind, StudyTask, check_question, get_tutor_state
from lms_desktop.client.tutor.tutor_settings import describe_restriction, get_effective_setting
from lms_desktop.i18n import _
from lms_desktop.protocol.tutor import REVIEW_QUESTIONS_PER_ANSWER, RelevanceReason
from lms_desktop.text.risk_phrases import contains_risk_phrase
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Content,
    Effect,
    Element,
    banner,
    button,
    call,
    card,
    disclosure,
    empty,
    h,
    icon,
    joined,
    link,
    link_button,
    part,
    rows,
    screen,
    text_field,
)
from lms_desktop.web.rich_text import render_message
from lms_desktop.web.screens.courses import course_row
from lms_desktop.web.screens.sources import source_card

_CACHED_EXCHANGES: Final = 100
# A longer question would push its answer off a phone's screen.
_LONG_QUESTION_CHARS: Final = 200
_LONG_QUESTION_LINES: Final = 4


@dataclass
class _Chats:
    """The open conversations by topic, which is "course/assignment". They outlive their screens."""

    session: Session | None = None
    by_topic: dict[str, Chat] = field(default_factory=dict)
    tasks: set[asyncio.Task[None]] = field(default_factory=set)


@lru_cache(maxsize=1)
def _chats(app: App) -> _Chats:
    return _Chats()


async def _open_chat(app: App, topic: str, chat: Chat | None = None) -> Chat:
    """Return a topic's conversation, after replacing it with `chat` if given."""
    session = await app.session()
    chats = _chats(app)
    if chats.session is not session:  # the device may now belong to another student
        chats.session = session
        chats.by_topic = {}
    course, assignment = map(int, topic.split("/"))
    chat = chats.by_topic[topic] = (
        chat or chats.by_topic.get(topic) or Chat(session, course, assignment or None)
    )
    chat.on_change = lambda _index: app.emit("tutor")
    return chat


async def _start(app: App, work: Coroutine[object, object, None]) -> None:
    tasks = _chats(app).tasks
    tasks.add(task := asyncio.create_task(work))
    task.add_done_callback(tasks.discard)
    await asyncio.sleep(0)  # so that the next refresh shows that it has begun


async def show(app: App, course: int = 0, assignment: int = 0) -> Element:
    session = await app.session()
    if not course:
        courses = [entry for entry in await list_courses(session) if not entry.is_class_page]
        entries = [course_row(entry, "tutor", "tutor") for entry in courses]
        return screen(_("Tutor"), rows(_("Choose a course"), entries) or empty("tutor", _("No courses yet")))
    subject = await (get_assignment(session, assignment) if assignment else get_course(session, course))
    setting = await get_effective_setting(session, course=course, assignment=assignment)
    topic = f"{course}/{assignment}"
    await (await _open_chat(app, topic)).refresh_record_answers()
    text = await app.load_autosave(f"ask/{topic}")
    on_input = call("tutor.save_question", topic=topic)
    question = text_field(
        _("Your question"),
        "text",
        f"ask/{topic}",
        text,
        input=on_input,
        required=True,
        enterkeyhint="send",
        placeholder=_("Your question"),
        rows=1,
    )
    restart = call("tutor.restart", topic=topic)
    return screen(
        _("Tutor"),
        part("tutor.transcript", "tutor", topic=topic),
        not assignment and part("tutor.suggest", "tutor", topic=topic),
        banner(describe_restriction(setting, session.zone), "warning"),
        part("tutor.check_typed_text", "question", topic=topic, message=get_safety_message(session)),
        h(
            "div.actions.study",
            link_button(_("Summary"), link("summary", topic), kind="quiet"),
            link_button(_("Practice"), link("practice", topic), kind="quiet"),
            button(_("Check my work"), call("tutor.check_work", topic=topic), kind="quiet"),
        ),
        h(
            "div.pinned.ask",
            h(
                "form.composer",
                question,
                h("button.button.primary", _("Ask")),
                action=call("tutor.ask", topic=topic),
            ),
            h("p.muted", _("Course staff can read your conversations with the tutor.")),
            disclosure(_("Unsafe or in crisis? Get help"), _help(get_safety_message(session), topic, "")),
        ),
        tools=(
            h("button.icon-button", _tool("edit", _("New conversation")), type="button", action=restart),
            h("a.icon-button", _tool("history", _("History")), href=link("conversations", course)),
        ),
        subtitle=subject.content.title,
        back=link("tutor"),
        course=course,
    )


def _tool(symbol: str, name: str) -> Content:
    return icon(symbol), h("span.unseen", name)


async def suggest(app: App, *, topic: str) -> Element | None:
    """List questions about the current week, until the conversation has begun."""
    chat = _chats(app).by_topic[topic]
    if chat.states:
        return None
    session = await app.session()
    try:
        is_ready = (await get_tutor_state(session, course=chat.course)).state == "ready"
        suggestions = await suggest_questions(session, course=chat.course, asks_tutor=is_ready)
    except ClientError:  # the student can still type, and is told of any problem when she asks
        return None
    if chat.states:  # a question was asked meanwhile
        return None
    entries = []
    for text, study in suggestions.questions:
        action = (
            _study_action(topic, study, text)
            if study
            else call("tutor.ask_suggested", topic=topic, text=text)
        )
        label = h("span.label", text, dir="auto")
        entries.append(h("li", h("button.row", label, icon("send"), type="button", action=action)))
    return rows(suggestions.section or _("Suggested questions"), entries)


async def ask_suggested(app: App, *, topic: str, text: str) -> Effect:
    """Send a suggested question. Whatever has been typed stays in its field."""
    await _start(app, (await _idle_chat(app, topic)).ask(text))
    return Effect()


async def save_question(app: App, *, topic: str, text: str) -> None:
    await app.save_autosave(f"ask/{topic}", text)
    app.emit("question")


async def check_typed_text(app: App, *, topic: str, message: str) -> Element | None:
    """Show the safety message as soon as a risk phrase is typed. The text does not leave the device."""
    text = await app.load_autosave(f"ask/{topic}")
    return _help(message, topic, text) if text and contains_risk_phrase(text) else None


def _help(message: str, topic: str, question: str) -> Element:
    compose = call("messages.compose_call", topic=topic, text=suggest_call_text(question))
    return h(
        "section.card.help",
        h("p.verbatim", message, data_announce=bool(question)),
        h("p.muted", _(answer_labels.SAFETY_NOTE)),
        button(_(answer_labels.TELL_INSTRUCTOR), compose, kind="primary"),
    )


async def _idle_chat(app: App, topic: str) -> Chat:
    chat = await _open_chat(app, topic)
    if chat.is_running:
        raise InvalidInputError(_("Wait for the answer, or stop it first."))
    return chat


async def ask(app: App, *, topic: str, text: str) -> Effect:
    return await _send(app, topic, text, None)


async def check_work(app: App, *, topic: str) -> Effect:
    """Send what has been typed, which is autosaved, as work to be checked."""
    return await _send(app, topic, await app.load_autosave(f"ask/{topic}"), CHECK_WORK)


async def _send(app: App, topic: str, text: str, study: StudyTask | None) -> Effect:
    check_question(text)
    await _start(app, (await _idle_chat(app, topic)).ask(text.strip(), study=study))
    await save_question(app, topic=topic, text="")
    return Effect(fields={f"ask/{topic}": ""})


async def choose_summary(app: App, course: int, assignment: int = 0) -> Element:
    return await _choose_material(app, course, assignment, StudyKind.SUMMARY)


async def choose_practice(app: App, course: int, assignment: int = 0) -> Element:
    return await _choose_material(app, course, assignment, StudyKind.PRACTICE)


async def _choose_material(app: App, course: int, assignment: int, kind: StudyKind) -> Element:
    topic = f"{course}/{assignment}"
    entries = []
    for source in await list_study_materials(await app.session(), course=course):
        label = h("span.label", h("strong", source.title, dir="auto"), h("span.muted", source.name))
        action = _study_action(topic, StudyTask(kind, source.document, source.file))
        entries.append(h("li", h("button.row", label, type="button", action=action)))
    nothing = empty("tutor", _("The course materials contain no text to quote."))
    return screen(
        _study_title(kind), rows(_("Choose a material"), entries) or nothing, back=link("tutor", topic)
    )


def _study_title(kind: StudyKind) -> str:
    return _("Summary") if kind is StudyKind.SUMMARY else _("Practice")


def _study_action(topic: str, task: StudyTask, text: str = "") -> dict[str, object]:
    return call(
        "tutor.request_study",
        topic=topic,
        kind=task.kind.name,
        document=task.document,
        file=task.file,
        offset=task.offset,
        text=text or _study_title(task.kind),
    )


async def request_study(
    app: App, *, topic: str, kind: str, document: str, file: str, offset: str, text: str
) -> Effect:
    """Send a `StudyTask`. `text` is only its label, in the student's language."""
    task = StudyTask(StudyKind[kind], int(document), int(file), int(offset))
    chat = await _idle_chat(app, topic)
    await _start(app, chat.ask(text, study=task))
    return Effect(go=link("tutor", topic))


async def ask_again(app: App, *, topic: str, index: str, confirm: bool = False, document: str = "") -> Effect:
    """Repeat a question: to retry it, have it explained, confirm its topic or choose one of its sources."""
    chat = await _idle_chat(app, topic)
    state = chat.states[int(index)]
    study = state.study
    confirmed = confirm or state.confirmed
    if document:
        source = state.sources[int(document)]
        study = StudyTask(StudyKind.SUMMARY, source.document, source.file)
    answering = chat.ask(
        state.question,
        attached_text=state.attached_text,
        confirmed=confirmed,
        study=study,
        explains=state.exchange if state.is_deferred else None,
    )
    await _start(app, answering)
    return Effect()


async def stop(app: App, *, topic: str) -> Effect:
    await _chats(app).by_topic[topic].cancel()
    return Effect()


async def restart(app: App, *, topic: str) -> Effect:
    old = await _open_chat(app, topic)
    await old.cancel()
    await _open_chat(app, topic, Chat(await app.session(), old.course, old.assignment))
    app.emit("tutor")
    return Effect()


async def transcript(app: App, *, topic: str) -> Element:
    chat = _chats(app).by_topic[topic]
    if not chat.states:
        return empty("tutor", _("The tutor answers from your course materials and shows its sources."))
    return h(
        "div.stack",
        (render_exchange(state, chat.course, topic, index) for index, state in enumerate(chat.states)),
    )


@lru_cache(maxsize=_CACHED_EXCHANGES)  # while one answer streams, the others need not be parsed again
def render_exchange(state: ExchangeState, course: int, topic: str, index: int) -> Element:
    actions = _next_step_buttons(state, topic, index)
    if _may_need_instructor(state):
        compose = call("messages.compose", topic=topic, text=state.question)
        actions.append(button(_(answer_labels.ASK_INSTRUCTOR), compose))
    unsaved = state.save_error and answer_labels.describe_save_error(state.save_error)
    ending = state.problem or ("" if state.hides_refusal else state.ending)
    is_long = len(state.question) > _LONG_QUESTION_CHARS or state.question.count("\n") > _LONG_QUESTION_LINES
    reveals_answer = state.is_running and is_long and not state.help_text
    return h(
        "article.exchange",
        state.help_text and _help(state.help_text, topic, state.question),
        h("h2.question.verbatim", state.question or "…", dir="auto"),
        state.attached_text
        and disclosure(_(answer_labels.ATTACHED_WORK), h("p.verbatim", state.attached_text)),
        h("div.stack", not state.hides_refusal and _answer(state, course), data_reveal=reveals_answer),
        banner(state.problem or state.failure_message or unsaved, "warning"),
        h("p.muted" if state.is_running else "p.unseen", progress_text(state) or ending, data_announce=True),
        state.is_deferred and h("p.muted", _(DEFERRED_MESSAGE)),
        h("div.actions", actions),
        data_reveal=state.is_running and not reveals_answer,
    )


def _next_step_buttons(state: ExchangeState, topic: str, index: int) -> list[Element]:
    ask_again = partial(call, "tutor.ask_again", topic=topic, index=index)
    if state.is_running:
        return [button(_("Stop"), call("tutor.stop", topic=topic), "stop")]
    if state.failure and state.retryable:
        return [button(_("Try again"), ask_again())]
    if state.is_deferred:
        return [button(_("Explain"), ask_again())]
    if state.can_confirm:
        return [button(_(answer_labels.ANSWER_ANYWAY), ask_again(confirm=True))]
    if state.reason_code == RelevanceReason.WHICH_DOCUMENT:
        return [
            button(joined(source.title, source.name), ask_again(document=number))
            for number, source in enumerate(state.sources)
        ]
    is_full_batch = len(state.sources) == 2 * REVIEW_QUESTIONS_PER_ANSWER
    if state.study and state.study.kind is StudyKind.PRACTICE and is_full_batch:
        following = replace(state.study, offset=state.study.offset + REVIEW_QUESTIONS_PER_ANSWER)
        return [button(_("More questions"), _study_action(topic, following))]
    return []


def _may_need_instructor(state: ExchangeState) -> bool:
    is_refused = state.status in (AnswerStatus.BORDERLINE, AnswerStatus.DECLINED) and not state.hides_refusal
    has_failed = state.failure not in ("", "cancelled")
    is_unsure = state.exchange is not None and state.exchange.may_need_instructor
    return is_refused or has_failed or is_unsure or state.has_no_answer


def _answer(state: ExchangeState, course: int) -> Content:
    if state.exchange and state.exchange.records:
        return _records(state.exchange.records), _quotes(state, course)
    if state.reason_code == RelevanceReason.PRACTICE:
        return _review_questions(state, course)
    introduction = [
        h(tag, text) for tag, text in (("p.muted", relevance_label(state)), ("p", state.reason)) if text
    ]
    if state.exchange and state.exchange.checked_lines:
        introduction.append(render_message(tabulate_lines(state.exchange.checked_lines)))
    if state.nearest and state.status is not AnswerStatus.ANSWERED:
        return introduction, h("h3", _(answer_labels.CLOSEST_MATCH)), source_card(state.nearest, 0, course)
    withheld = state.is_withheld and h("p.muted", _(WITHHELD_MESSAGE))
    return introduction, state.generated_text and _generated(state), _quotes(state, course), withheld


def _quotes(state: ExchangeState, course: int) -> Content:
    sources = () if state.reason_code in OFFER_REASONS else state.sources
    is_sequence = state.reason_code in SEQUENCE_REASONS and len(sources) > 1
    cards: list[Content] = [
        source_card(source, number if is_sequence else 0, course) for number, source in enumerate(sources, 1)
    ]
    if (more := len(cards) - 1) > 0 and not is_sequence:
        cards[1:] = [disclosure(answer_labels.more_sources(more), cards[1:])]
    return bool(cards) and h("section.card.answer", h("h3", state.sources_title), cards)


def _review_questions(state: ExchangeState, course: int) -> Content:
    if not state.sources and not state.is_running:
        quizzes = link_button(_("Practice quizzes"), link("skills", course), "quiz")
        return h("p", _("No more review questions were found.")), h("div.actions", quizzes)
    return [
        card(
            "",
            render_message(question.quote),
            disclosure(_("Show the passage"), source_card(passage, 0, course)),
        )
        for question, passage in zip(state.sources[::2], state.sources[1::2], strict=False)
    ]


def _generated(state: ExchangeState) -> Element:
    return h(
        "section.card.answer",
        h("h3", state.generated_title),
        h("div.lead", render_message(state.generated_text)),
        h("p.muted", _(answer_labels.AI_DISCLAIMER)),
    )


def _records(answer: RecordAnswer) -> Element:
    target = LinkTarget.ASSIGNMENT
    href = link("assignment", answer.number)
    if answer.target is LinkTarget.COURSE:
        target = LinkTarget.COURSE
        href = link("course", answer.number)
    elif answer.target in (LinkTarget.GRADES, LinkTarget.SUBMISSIONS):
        target = LinkTarget.GRADES
        href = link("grades")
    lines = [h("p", line) for line in answer.lines]
    return card(
        "",
        h("h3", _(answer_labels.RECORDS_HEADING)),
        lines,
        answer.target is not None and link_button(_(answer_labels.LINK_LABELS[target]), href),
    )


async def show_history(app: App, course: int) -> Element:
    session = await app.session()
    entries = []
    for conversation in await list_own_conversations(session, course=course):
        detail = joined(
            conversation.assignment_title, format_datetime(conversation.last_asked_ms, session.zone, now_ms())
        )
        label = h("span.label", h("strong", conversation.first_question[:200]), h("span.muted", detail))
        action = call("tutor.resume", conversation=conversation.first_exchange.conversation.hex())
        entries.append(h("li", h("button.row", label, type="button", action=action)))
    listed = rows("", entries) or empty("history", _("No conversations yet"))
    return screen(_("Conversation history"), listed, back=link("tutor", course))


async def resume(app: App, *, conversation: str) -> Effect:
    session = await app.session()
    chat = Chat.resume(session, await load_conversation(session, conversation=bytes.fromhex(conversation)))
    topic = f"{chat.course}/{chat.assignment or 0}"
    await _start(app, (await _open_chat(app, topic, chat)).recheck_safety())
    return Effect(go=link("tutor", topic))
