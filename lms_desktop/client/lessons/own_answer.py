"""A student's own side of a poll: their answer, its verdict, the countdown and their total in the round.

The app's bar and the web page both show an `OwnPollAnswer`, and decide nothing themselves.
"""

import asyncio
import contextlib
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from lms_desktop.assessment.numbers import parse_quantity
from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH, Response
from lms_desktop.assessment.readings import read_input
from lms_desktop.client.autosaves.latest_values import ValueWriter, put_value
from lms_desktop.client.autosaves.synced_autosaves import ValueSubject, encrypt_value
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.errors import InvalidInputError, NodeRequestError
from lms_desktop.client.lessons.answers import MAX_EARLIER_ANSWERS, AnswerCollector, PollAnswer, poll_time
from lms_desktop.client.lessons.countdown import PollCountdown
from lms_desktop.client.lessons.round_scores import RoundScores
from lms_desktop.client.lessons.steps import Poll
from lms_desktop.client.lessons.verdicts import PollVerdict, TimedAnswer, is_in_time, judge
from lms_desktop.client.quizzes.timing import elapsed_s
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.locales import NO_LOCALE, Locale
from lms_desktop.school.lessons import ANSWER_TOPIC, ANSWER_TTL_S, answer_slot
from lms_desktop.trust.latest_value import LatestValue

LOOK_BEFORE_SENDING_S: Final = 0.3
"""How long an answer waits to learn of one from another computer, which it must carry along."""


@dataclass(slots=True)
class _UnsentAnswer:
    """An answer of which no other computer has a copy yet.

    Attributes:
        clicked_s: By `elapsed_s`. The node may be slow to tell the time.
        timed: Set once its time is known. A retry must not make it look late.
    """

    response: Response
    clicked_s: float
    timed: TimedAnswer | None = None
    signed: LatestValue | None = None
    has_tried: bool = False


class OwnPollAnswer:
    """The signed-in student's answer to one poll. Call `refresh` with each version of the poll.

    Args:
        previous: Their answer to the poll before, whose running total this one continues.
    """

    def __init__(self, session: Session, poll: Poll, previous: OwnPollAnswer | None = None) -> None:
        self._session = session
        self._student = session.person.number
        self._poll = poll
        self._stored = AnswerCollector(session, poll, self._student)
        self._unsent: _UnsentAnswer | None = None
        self._last_signed_at = 0
        self._locale: Locale | None = None
        self._lock = asyncio.Lock()
        earlier_scores = previous._scores if previous else None
        self._scores: RoundScores | None = RoundScores.continuing(
            earlier_scores, session, poll, self._student
        )
        self.countdown = PollCountdown()

    def belongs_to(self, session: Session, poll: Poll) -> bool:
        """Return whether it is this sign-in's answer to any version of this poll."""
        return session is self._session and (poll.course, poll.id) == (self._poll.course, self._poll.id)

    async def refresh(self, poll: Poll) -> None:
        """Catch up with the poll's latest version, and with the student's other computers.

        Raises:
            ClientError: The student can still answer, and it counts once.
        """
        self._poll = poll
        await self.countdown.follow(self._session, poll)
        await self._stored.read()
        await self._load_locale()
        if self._scores is not None:
            await self._scores.update(poll, self._stored)
            if not poll.is_open:
                await self._scores.read_stragglers(poll)

    async def _load_locale(self) -> None:
        if self._locale is None and not self._poll.field.options:
            self._locale = (await get_course(self._session, self._poll.course)).locale

    # What to show

    @property
    def response(self) -> Response | None:
        """What they chose last, here or on another computer. After Reveal, it is the answer that counted."""
        if not self._poll.is_open:
            return self.verdict(self._poll).response
        if self._unsent is not None:
            return self._unsent.response
        stored = self._stored.answers_of(self._student)
        return stored[-1].response if stored else None

    @property
    def is_sent(self) -> bool:
        """Whether another computer has their last answer. Until then, this computer's node keeps trying."""
        return self._unsent is None and bool(self._stored.answers_of(self._student))

    @property
    def chosen(self) -> list[int]:
        """The positions of the chosen options."""
        response = self.response
        return response.chosen(len(self._poll.options)) if response else []

    def verdict(self, poll: Poll) -> PollVerdict:
        """Judge their answers as the teacher's app does. It cannot count one that it does not have yet."""
        verdict = judge(poll.content, poll.content.key, self._sent_answers())
        return verdict._replace(has_late_answer=True) if self._unsent is not None else verdict

    def _sent_answers(self) -> list[TimedAnswer]:
        waiting = self._unsent.timed if self._unsent else None  # A read finds it on this computer.
        stored = self._stored.answers_of(self._student)
        return [answer for answer in stored if waiting is None or answer.given_at != waiting.given_at]

    def tone_of(self, poll: Poll, option: int) -> str:
        """Return the tone that marks an option as chosen or, after Reveal, as right or wrong."""
        key = poll.content.key
        if key is not None and option in key.correct_options(0):
            return "success"
        if option not in self.chosen:
            return ""
        return "accent" if key is None else "danger"

    def describe(self, poll: Poll, typed: str | None = None) -> tuple[str, str]:
        """Return the (text, tone) of what to tell the student.

        Args:
            poll: The poll's latest version.
            typed: What their text field holds now.
        """
        if not poll.is_open:
            return self._describe_outcome(poll)
        response = self.response
        if response is not None and typed is not None and typed.strip() != response.value():
            return _("Your change is not sent yet"), "warning"
        if self._unsent is not None:
            has_tried = self._unsent.has_tried
            return (_("Not sent yet. Still trying."), "warning") if has_tried else (_("Sending ..."), "")
        if response is None or not response.is_answered:
            return (_("Choose all that apply") if poll.takes_several else ""), ""
        reading = read_input(response.value(), poll.field, response.number_locale)
        if reading.is_unreadable:
            return reading.text, "warning"
        return _("Answer sent. You can still change it."), "success"

    def _describe_outcome(self, poll: Poll) -> tuple[str, str]:
        key = poll.content.key
        verdict = self.verdict(poll)
        text = ""
        tone = ""
        if verdict.is_correct:
            text = _("Correct")
            tone = "success"
        elif key is not None and verdict.is_correct is not None:
            text = _("Not quite. Correct answer: {answer}").format(answer=poll.describe_key(key))
            tone = "danger"
        elif key is not None:
            text = _("Correct answer: {answer}").format(answer=poll.describe_key(key))
        if not verdict.has_late_answer:
            return text or _("This question is closed."), tone
        if verdict.response is None:
            return f"{_('Your answer did not arrive in time.')} {text}".strip(), "warning"
        return f"{_('Your change came too late, so your earlier answer counts.')} {text}".strip(), tone

    def describe_total(self) -> str:
        """Return their running total, such as "Your total: 3 of 4", or "" before a round's first Reveal."""
        total = self._scores.total(self._student) if self._scores else None
        return _("Your total: {right} of {count}").format(right=total[0], count=total[1]) if total else ""

    # Answering

    def choose(self, option: int) -> None:
        """Select an option or, if the poll takes several, switch it on or off. Call `send` next."""
        chosen = {option}
        if self._poll.takes_several:
            chosen ^= set(self.chosen)
        self.enter(",".join(map(str, sorted(chosen))))

    def enter(self, text: str) -> None:
        """Set a typed answer. Call `send` next.

        Raises:
            InvalidInputError: It is too long, or is not the number that the poll asks for.
        """
        if len(text) > MAX_ANSWER_LENGTH:
            hint = _("Use 1 to {limit} characters.").format(limit=MAX_ANSWER_LENGTH)
            raise InvalidInputError(_("Your answer is too long."), hint=hint)
        poll = self._poll
        if poll.takes_number and parse_quantity(text, self._locale or NO_LOCALE, poll.field.units) is None:
            raise InvalidInputError(_("That is not a number, so it was not sent."))
        self._unsent = _UnsentAnswer(Response(0, (text.strip(),)), elapsed_s())

    def needs_sending(self, poll: Poll) -> bool:
        """Return whether to call `send` again. An answer given in time counts whenever it arrives."""
        unsent = self._unsent
        return unsent is not None and (unsent.timed is None or is_in_time(poll.content, unsent.timed))

    async def send(self, wait_s: float = 2.0) -> None:
        """Store the answer, and wait up to `wait_s` for a second copy. Raises like `put_value`."""
        unsent = self._unsent
        if unsent is None:
            return
        try:
            await self._put(unsent, wait_s)
        except NodeRequestError as error:
            if error.code != "superseded":
                raise
            await self._stored.read()
            unsent.signed = None
            await self._put(unsent, wait_s)
        finally:
            unsent.has_tried = True

    async def _put(self, unsent: _UnsentAnswer, wait_s: float) -> None:
        async with self._lock:  # Versions must be numbered in the order of the student's clicks.
            if unsent is self._unsent and unsent.signed is None:
                await self._sign(unsent)
        if unsent.signed is None or unsent.timed is None:  # A later answer has replaced it.
            return
        ack = await put_value(self._session, unsent.signed, wait_s=wait_s)
        if ack.durable or ack.copies > 1:
            self._stored.add(self._student, unsent.timed)
            if unsent is self._unsent:
                self._unsent = None

    async def _sign(self, unsent: _UnsentAnswer) -> None:
        """Set the answer's time and value, or drop it if the student has since answered elsewhere."""
        session = self._session
        poll = self._poll
        if unsent.timed is None:
            now = await poll_time(session)
            given_at = now - round(1000 * (elapsed_s() - unsent.clicked_s))
            await self._load_locale()
            response = replace(unsent.response, locale=self._locale.tag if self._locale else "")
            unsent.timed = TimedAnswer(given_at, now, response)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(LOOK_BEFORE_SENDING_S):
                    await self._stored.read()
        earlier = self._stored.answers_of(self._student)
        latest = max([self._last_signed_at, *(answer.given_at for answer in earlier)])
        if latest >= unsent.timed.given_at:
            is_elsewhere = latest > self._last_signed_at
            if is_elsewhere and self._stored.arrived_s.get(self._student, 0) > unsent.clicked_s:
                if unsent is self._unsent:
                    self._unsent = None
                return
            unsent.timed = unsent.timed._replace(given_at=latest + 1)  # That computer's clock is fast.
        self._last_signed_at = unsent.timed.given_at
        answer = PollAnswer(
            unsent.timed.response,
            tuple((each.given_at, each.response) for each in earlier[-MAX_EARLIER_ANSWERS:]),
        )
        if not session.supports(answer):
            answer = PollAnswer(answer.response)
        writer = ValueWriter(
            session=session,
            topic=ANSWER_TOPIC,
            subject=poll.id,
            ttl_s=ANSWER_TTL_S,
            slot=answer_slot(poll.course),
            takeover=unsent.timed.given_at,
        )
        unsent.signed = await writer.sign(
            await encrypt_value(session, ValueSubject(poll.course, poll.id), answer)
        )
