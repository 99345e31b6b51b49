"""Exchanges: one ask of the tutor with its signed answer, as sealed in the ledger, read and judged."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace

from msgspec.structs import astuple

from lms_desktop.client.courses.sources import Source, documents, source_of
from lms_desktop.client.errors import CannotOpen, ClientError
from lms_desktop.client.questions.records import FromRecords, from_records
from lms_desktop.client.sealed import AskedAndAnswered
from lms_desktop.client.session import Session
from lms_desktop.protocol.tutor import RECORDS, RelevanceReason
from lms_desktop.school.machines import MachineRow
from lms_desktop.school.people import SigningKeyRow
from lms_desktop.school.tutor import DocumentRow
from lms_desktop.translation import N_, _, overheard
from lms_desktop.trust.asks import Answer, Ask
from lms_desktop.trust.asks import Verdict as Verdict
from lms_desktop.trust.errors import TrustError

PARTIAL = 8_000
EXTRACTIVE = "extractive"

_ENDS = {
    "cancelled": N_("You stopped this answer."),
    "deadline": N_("The answer took too long."),
    "too_long": N_("The question is too long for the tutor."),
    "interrupted": N_("The tutor stopped while it was answering."),
    "out_of_memory": N_("The tutor had too little memory for this answer."),
    "crashed": N_("The tutor stopped at this question."),
    "no_text": N_("None of the course's pages has text that can be quoted."),
    "unreachable": N_("The machine that was answering could not be reached any more."),
    "false_answer": N_("The answer was not signed by a machine of this school, so it is not shown."),
}
_REASONS = {
    "on_topic": "",
    "follow_up": "",
    "confirmed": "",
    "task": "",
    "hint": N_(
        "I do not write it for you, but I help you to begin. Read the first text below, then open the page "
        "under it. What does your task want to know? Write it here in your own words."
    ),
    "bigger_hint": N_(
        "I do not write it for you, but this part of the course helps. Which words or numbers in it do you "
        "need? Write your first step here."
    ),
    "draft": N_(
        "I read your text, and did not find an answer to these tasks in it yet. Which one do you do next?"
    ),
    "worked_example": N_(
        "I do not write it for you, but here is an example from the course. Do the same with your task, one "
        "step after the other. Where do you get stuck?"
    ),
    "unsure": N_("The course's pages may not be about this."),
    "off_topic": N_("This does not look like a question on this course."),
    "not_in_material": N_("This is near the subject, but the course's pages say nothing about it."),
    "to_the_tutor": N_("This is about the tutor and not about the course."),
    "no_words": N_("There are no words in this that could be looked up."),
    "no_text": N_("None of the course's pages has text that the tutor can read."),
    "closed": N_("This is about an assignment for which your instructor has switched the tutor off for now."),
    "due": N_("Their own computer told them, from the school's records, when the work is due."),
    "late": N_("Their own computer told them, from the school's records, whether late work is taken."),
    "points": N_("Their own computer told them, from the school's records, how many points there are."),
    "hand_in": N_("Their own computer told them, from the school's records, what to hand in."),
    "missing": N_("Their own computer told them, from the school's records, what is still missing."),
    "arrived": N_("Their own computer told them, from the school's records, whether their work has arrived."),
    "grade": N_("Their own computer told them, from the school's records, what grade they have."),
    "feedback": N_("Their own computer told them, from the school's records, what feedback they have."),
}


def reason_text(reason: str) -> str:
    """Why the tutor judged as it did, for people; a reason of a newer tutor stays as it is."""
    return _(_REASONS.get(reason, reason))


def end_text(code: str) -> str:
    """Why an ask ended without an answer; one of a newer tutor counts as interrupted."""
    return _(_ENDS.get(code, _ENDS["interrupted"]))


@dataclass(frozen=True, slots=True)
class Facts:
    """What the signed envelope of an exchange says in clear."""

    conversation: bytes
    course: int
    assignment: int | None
    author: int
    name: str
    asked_ms: int  # UTC
    machine: int
    verdict: Verdict


@dataclass(frozen=True, slots=True)
class Exchange(Facts):
    """One ask and its answer. Scores in thousandths; `unsupported` are spans of `text`.

    `text` is the answer (of an UNFINISHED one: what had been streamed), empty where there is none; `reason`
    says why the tutor declined, asked back, or did not finish. `answered_by` names the machine that signed.
    `problem` says why this exchange cannot be opened or must not be believed; it then shows nothing else.
    `kind` is the tutor's `RelevanceReason`; what the school's records answer has no text, and for its asker
    alone the answer of now, `records`, which is never kept. `shown` is what they showed of their own work.
    """

    question: str = ""
    shown: str = ""
    confirmed: bool = False
    score: int = 0
    reason: str = ""
    engine: str = ""
    text: str = ""
    sources: tuple[Source, ...] = ()
    unsupported: tuple[tuple[int, int], ...] = ()
    answered_by: str = ""
    problem: str = ""
    kind: str = ""
    records: FromRecords | None = None

    @property
    def by_records(self) -> bool:
        """The asker's own app answers it, from the school's records."""
        return self.verdict is Verdict.ANSWERED and self.kind in RECORDS

    @property
    def extractive(self) -> bool:
        """No language model wrote the answer: it is the quoted passages."""
        return self.engine == EXTRACTIVE


class FalseAnswer(CannotOpen):
    """An ask or an answer that nobody of this school signed, or that do not belong together."""

    def __init__(self, what: str) -> None:
        super().__init__(what, next_step=_("Ask again, and tell your instructor if it happens again."))


@dataclass(frozen=True, slots=True)
class Judge:
    """Knows whose signatures count: those of the school's machines, and of the persons who asked."""

    cluster_id: bytes
    machines: Mapping[int, MachineRow]
    keys: Mapping[int, tuple[bytes, ...]]
    documents: Mapping[int, DocumentRow]

    @classmethod
    async def of(cls, session: Session, courses: Iterable[int], authors: Iterable[int]) -> "Judge":
        """What is needed for exchanges of these courses and authors. Raises NodeUnreachable."""
        keys = {}
        for author in set(authors):
            rows = await session.query(SigningKeyRow, "signing_keys", author)
            keys[author] = tuple(row.public for row in rows)
        return cls(
            session.cluster_id,
            {row.machine: row for row in await session.query(MachineRow, "machines")},
            keys,
            {one.document: one for course in set(courses) for one in await documents(session, course=course)},
        )

    def answer(self, ask: Ask, raw: bytes, *, live: bool) -> Answer:
        """A machine's signed answer to this very ask; `live`: one given now, so by a machine not taken out.

        Raises FalseAnswer.
        """
        try:
            answer = Answer.parse(raw)
        except TrustError as error:
            raise FalseAnswer(_("The answer cannot be read. {error}").format(error=error)) from error
        machine = self.machines.get(answer.machine)
        if machine is None or (live and not machine.active):
            raise FalseAnswer(_("The answer comes from a machine that is not of this school."))
        if not answer.verify(self.cluster_id, machine.signing_public):
            raise FalseAnswer(_("The answer was altered: {name} did not sign it.").format(name=machine.name))
        if answer.ask_digest != ask.digest(self.cluster_id):
            raise FalseAnswer(_("The answer belongs to another question."))
        return answer

    def exchange(self, facts: Facts, opened: AskedAndAnswered | CannotOpen) -> Exchange:
        """The opened exchange of an envelope; one that must not be believed says so as its `problem`."""
        try:
            if isinstance(opened, CannotOpen):
                raise opened
            return self._exchange(facts, opened)
        except CannotOpen as error:
            return Exchange(**asdict(facts), problem=overheard(str(error)))

    def _exchange(self, facts: Facts, opened: AskedAndAnswered) -> Exchange:
        ask = self._ask(facts, opened.ask)
        if not opened.answer:
            if facts.verdict is not Verdict.UNFINISHED:
                raise FalseAnswer(_("The answer is missing."))
            return self.unfinished(facts, ask, opened.partial[:PARTIAL], end_text(opened.code))
        judged = self.answer(ask, opened.answer, live=False)
        if (judged.machine, judged.verdict) != (facts.machine, facts.verdict):
            raise FalseAnswer(_("The exchange says something else than its answer."))
        return self.answered(facts, ask, judged)

    def _ask(self, facts: Facts, raw: bytes) -> Ask:
        try:
            ask = Ask.parse(raw)
        except TrustError as error:
            raise FalseAnswer(_("The question cannot be read. {error}").format(error=error)) from error
        place = (ask.author, ask.course, ask.assignment or None, ask.time_ms)
        if place != (facts.author, facts.course, facts.assignment, facts.asked_ms):
            raise FalseAnswer(_("The question was asked elsewhere, or at another time."))
        if not any(ask.verify(self.cluster_id, key) for key in self.keys.get(ask.author, ())):
            raise FalseAnswer(_("The question is not signed by who is said to have asked it."))
        return ask

    def answered(self, facts: Facts, ask: Ask, answer: Answer) -> Exchange:
        """The exchange of an ask and the answer that `answer` has judged."""
        return Exchange(
            **asdict(facts),
            question=ask.text,
            shown=ask.shown,
            confirmed=ask.confirmed,
            score=answer.score,
            reason=reason_text(answer.reason),
            engine=answer.engine,
            text=answer.text,
            sources=tuple(source_of(self.documents, *astuple(one)) for one in answer.sources),
            unsupported=answer.unsupported,
            answered_by=self.machines[answer.machine].name,
            kind=answer.reason,
        )

    def unfinished(self, facts: Facts, ask: Ask, partial: str, words: str) -> Exchange:
        """The exchange of an ask that ended without an answer; `words` say why."""
        return Exchange(
            **asdict(facts),
            question=ask.text,
            shown=ask.shown,
            confirmed=ask.confirmed,
            reason=words,
            text=partial,
        )


async def with_records(session: Session, exchanges: Sequence[Exchange]) -> tuple[Exchange, ...]:
    """The same exchanges, with what the school's records say now to what the signed-in person asked them."""
    answers: dict[tuple[int, int | None, str], FromRecords] = {}
    found = []
    for exchange in exchanges:
        if exchange.by_records and exchange.author == session.person.number:
            place = exchange.course, exchange.assignment, exchange.kind
            if place not in answers:
                answers[place] = await _answer_of_now(session, exchange)
            exchange = replace(exchange, records=answers[place])
        found.append(exchange)
    return tuple(found)


async def _answer_of_now(session: Session, exchange: Exchange) -> FromRecords:
    reason = RelevanceReason(exchange.kind)
    try:
        return await from_records(
            session, course=exchange.course, assignment=exchange.assignment, reason=reason
        )
    except ClientError as error:
        return FromRecords((overheard(str(error)),))
