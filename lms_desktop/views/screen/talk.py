"""A conversation with the tutor as it goes on, which lives longer than its screen, and each ask in it."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace
from enum import Enum, auto

from PySide6.QtCore import QObject, Signal

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.errors import ClientError
from lms_desktop.client.questions import safety
from lms_desktop.client.questions import tutor as api
from lms_desktop.client.questions.conversations import Conversation
from lms_desktop.client.questions.exchanges import EXTRACTIVE, Exchange, Verdict, with_records
from lms_desktop.client.session import Session
from lms_desktop.translation import _, ngettext
from lms_desktop.views.widgets.formats import now_ms
from lms_desktop.views.widgets.messages import explain

BUSY = "busy"
LOOK_MS = 2_000  # how often a screen asks for the tutor's state while it is not ready
READY_LOOK_MS = 10_000


class Phase(Enum):
    """How far an ask is."""

    SENDING = auto()
    QUEUED = auto()
    ANSWERING = auto()
    ENDED = auto()


@dataclass(frozen=True, slots=True)
class AskState:
    """One exchange. `verdict` is None until the check has spoken. `help_text` is the safety message, shown
    to the asker only and never stored. `failure` is the code of an end without an answer.
    """

    question: str
    confirmed: bool = False
    name: str = ""
    asked_ms: int = 0
    phase: Phase = Phase.SENDING
    position: int = 0
    eta_ms: int = 0
    verdict: Verdict | None = None
    reason: str = ""
    help_text: str = ""
    nearest: Source | None = None
    sources: tuple[Source, ...] = ()
    text: str = ""
    unsupported: tuple[tuple[int, int], ...] = ()
    engine: str = ""
    answered_by: str = ""
    note: str = ""
    failure: str = ""
    failure_words: str = ""
    retryable: bool = False
    waits: bool = False  # kept on this computer until the class takes it
    not_kept: str = ""  # why an answer could not be handed in
    problem: str = ""
    exchange: Exchange | None = None  # what is kept of it, once it is
    shown: str = ""  # of their own work, with the question

    def take(self, update: api.Update) -> AskState:
        """Return the state after an update."""
        match update:
            case api.Accepted(position, eta):
                return replace(self, phase=Phase.QUEUED, position=position, eta_ms=eta)
            case api.Gate(verdict, _, _, reason, nearest):
                return replace(
                    self,
                    phase=Phase.ANSWERING if verdict is Verdict.ANSWERED else self.phase,
                    verdict=verdict,
                    reason=reason,
                    nearest=nearest,
                )
            case api.Sources(sources):
                return replace(self, sources=sources)
            case api.Token(text):
                return replace(self, phase=Phase.ANSWERING, text=self.text + text)
            case api.Restarted(words):
                return replace(self, phase=Phase.SENDING, text="", unsupported=(), note=words)
            case api.TutorAnswered(exchange, sent, problem):
                return replace(
                    of_exchange(exchange),
                    nearest=self.nearest,
                    help_text=self.help_text,
                    note=self.note,
                    waits=sent is not None and sent.waiting,
                    not_kept=problem,
                )
            case api.TutorFailed(code, words, retryable, exchange, sent):
                return replace(
                    self,
                    phase=Phase.ENDED,
                    failure=code,
                    failure_words=words,
                    retryable=retryable,
                    exchange=exchange,
                    waits=sent is not None and sent.waiting,
                )
            case api.Busy():
                words = _("Too many ask at this moment, so your question was not taken.")
                return replace(self, phase=Phase.ENDED, failure=BUSY, failure_words=words, retryable=True)
        return self

    def failed(self, words: str) -> AskState:
        """Return the state after an error that ended the ask before the tutor took it."""
        return replace(self, phase=Phase.ENDED, failure="error", failure_words=words, retryable=True)

    @property
    def running(self) -> bool:
        """True until the ask has ended, in whatever way."""
        return self.phase is not Phase.ENDED

    @property
    def hides_refusal(self) -> bool:
        """True if the safety message replaces a refusal: a call for help is never "off topic"."""
        return bool(self.help_text) and self.verdict is Verdict.DECLINED

    @property
    def generated(self) -> str:
        """What a language model wrote; the extractive engine's answer is the quoted passages themselves."""
        return "" if self.engine == EXTRACTIVE else self.text


def of_exchange(exchange: Exchange) -> AskState:
    """Return the state of an exchange that was kept."""
    unfinished = exchange.verdict is Verdict.UNFINISHED
    declined = exchange.verdict in (Verdict.DECLINED, Verdict.BORDERLINE)
    return AskState(
        exchange.question,
        exchange.confirmed,
        exchange.name,
        exchange.asked_ms,
        Phase.ENDED,
        verdict=None if unfinished or exchange.problem else exchange.verdict,
        reason="" if unfinished else exchange.reason,
        nearest=exchange.sources[0] if declined and exchange.sources else None,
        sources=() if declined else exchange.sources,
        text=exchange.text,
        unsupported=exchange.unsupported,
        engine=exchange.engine,
        answered_by=exchange.answered_by,
        failure="ended" if unfinished and not exchange.problem else "",
        failure_words=exchange.reason if unfinished else "",
        retryable=unfinished,
        problem=exchange.problem,
        exchange=exchange,
        shown=exchange.shown,
    )


def check_text(state: AskState) -> str:
    """Return in words what the relevance check found; nothing where there was none to speak of."""
    if state.help_text or (state.exchange is not None and state.exchange.by_records):
        return ""
    if state.confirmed and state.verdict is Verdict.ANSWERED:
        return _("Confirmed as a question on this course")
    return {
        Verdict.ANSWERED: _("Belongs to this course"),
        Verdict.BORDERLINE: _("May belong to this course"),
        Verdict.DECLINED: _("Not found in this course"),
    }.get(state.verdict or Verdict.UNFINISHED, "")


def progress_text(state: AskState) -> str:
    """Return what happens now, for people; empty once the ask has ended."""
    match state.phase:
        case Phase.SENDING:
            return _("Asking ...")
        case Phase.QUEUED if state.position > 0:
            others = ngettext(
                "{n} question is before yours", "{n} questions are before yours", state.position
            ).format(n=state.position)
            return _about(others, state.eta_ms)
        case Phase.QUEUED:
            return _about(_("Yours is next"), state.eta_ms)
        case Phase.ANSWERING:
            return _("Writing the answer ...") if state.text else _("Reading the passages ...")
    return ""


def _about(turn: str, eta_ms: int) -> str:
    """The turn in the queue, and how long that will take where it is known."""
    seconds = round(eta_ms / 1000)
    if seconds < 1:
        return turn
    if seconds < 90:
        return _("{turn}, about {seconds} s").format(turn=turn, seconds=seconds)
    return _("{turn}, about {minutes} minutes").format(turn=turn, minutes=round(seconds / 60))


def where_text(state: api.TutorState) -> tuple[str, str]:
    """Return where the tutor runs and how it is: words and tone."""
    where = {"host": _("on {machine}").format(machine=state.machine), "here": _("on this computer")}.get(
        state.where, ""
    )
    match state.state:
        case "starting":
            return _("Tutor {where}: starting ...").format(where=where), "warning"
        case "indexing":
            return _("Tutor {where}: reading the course, {done} of {total} documents").format(
                where=where, done=state.done, total=state.total
            ), "warning"
        case "ready" if where:
            ready = _("Tutor {where}, with {model}") if state.model else _("Tutor {where}")
            return ready.format(where=where, model=state.model), "success"
    return state.words or _("The tutor cannot be reached now"), "danger"


class Talk(QObject):
    """One conversation of the signed-in person; one ask at a time. `changed(int)` names the exchange."""

    changed = Signal(int)

    def __init__(self, session: Session, course: int, assignment: int | None) -> None:
        super().__init__()
        self.course = course
        self.assignment = assignment
        self.conversation = api.new_conversation()
        self.states: list[AskState] = []
        self._session = session
        self._asking: api.Asking | None = None

    @classmethod
    def of(cls, session: Session, conversation: Conversation) -> Talk:
        """One that was begun earlier, to go on with."""
        talk = cls(session, conversation.begun.course, conversation.begun.assignment)
        talk.conversation = conversation.begun.conversation
        talk.states = [of_exchange(exchange) for exchange in conversation.exchanges]
        return talk

    @property
    def running(self) -> bool:
        """True while the tutor has an ask of this conversation."""
        return bool(self.states) and self.states[-1].running

    async def ask(self, text: str, *, shown: str = "", confirmed: bool = False) -> None:
        """Ask, and follow the answer to its end, whatever that is; errors end in the exchange's state.

        An ask that was not taken makes room for the next.
        """
        if self.states and self.states[-1].failure and self.states[-1].exchange is None:
            self.states.pop()
        state = AskState(text, confirmed, self._session.person.name, now_ms(), shown=shown)
        self.states.append(state)
        number = len(self.states) - 1
        self.changed.emit(number)
        self._asking = api.ask(
            self._session,
            course=self.course,
            assignment=self.assignment,
            conversation=self.conversation,
            text=text,
            shown=shown,
            confirmed=confirmed,
        )
        await asyncio.gather(self._check_safety(number), self._follow(self._asking, number))

    async def _follow(self, asking: api.Asking, number: int) -> None:
        try:
            async for update in asking:
                self.states[number] = self.states[number].take(update)
                self.changed.emit(number)
        except ClientError as error:
            message = explain(error)
            self.states[number] = self.states[number].failed(f"{message.text} {message.hint}".strip())
        finally:
            self._asking = None
            if self.states[number].running:
                self.states[number] = self.states[number].failed(_("The answer was not finished."))
            self.changed.emit(number)

    async def recheck_safety(self) -> None:
        """Check the messages of a reopened conversation, newest first: results are never stored."""
        for number in reversed(range(len(self.states))):
            await self._check_safety(number)

    async def _check_safety(self, number: int) -> None:
        asked = self.states[number]

        def show_help() -> None:
            # If the ask was refused and another has taken its place, the help appears there.
            if not self.states[number].help_text:
                self.states[number] = replace(self.states[number], help_text=safety.help_text(self._session))
                self.changed.emit(number)

        await safety.check(self._session, asked.question, show_help, shown=asked.shown)

    async def look_again(self) -> None:
        """Ask the school's records again what they answered: it may be something else by now."""
        kept = {
            number: state.exchange
            for number, state in enumerate(self.states)
            if state.exchange is not None and state.exchange.by_records
        }
        found = await with_records(self._session, tuple(kept.values()))
        for number, exchange in zip(kept, found, strict=True):
            self.states[number] = replace(self.states[number], exchange=exchange)
            self.changed.emit(number)

    async def cancel(self) -> None:
        """Ask the tutor to stop; what it has said stays."""
        if self._asking is not None:
            await self._asking.cancel()

    def as_conversation(self) -> Conversation | None:
        """What is kept of it so far; None while nothing is."""
        kept = tuple(state.exchange for state in self.states if state.exchange is not None)
        return Conversation(kept) if kept else None
