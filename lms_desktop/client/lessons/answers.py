"""Send and collect the answers to a poll.

An answer is a latest value that only its student and their staff can decrypt. It needs no quorum, and expires
after a day. A student has one value for each poll, so they count once however often and wherever they answer.
"""

import asyncio
from typing import Final, NamedTuple

from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH, Response
from lms_desktop.client.autosaves.latest_values import ReceivedValue, ValueWriter, put_value, read_replicas
from lms_desktop.client.autosaves.synced_autosaves import ValueSubject, decrypt_saved, encrypt_value
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.errors import InvalidInputError, NodeRequestError
from lms_desktop.client.lessons.steps import Poll, is_correct
from lms_desktop.client.quizzes.timing import cluster_time
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.protocol.latest_values import GetValues
from lms_desktop.school.encrypted_items import ItemPlaintext
from lms_desktop.school.lessons import ANSWER_TOPIC, ANSWER_TTL_S, answer_slot

STRAGGLER_S: Final = 0.15
"""How long a read waits for other replicas once a storage node has answered. One of them may be dead."""
_PADDED_BYTES: Final = 300


async def poll_time(session: Session) -> int:
    """Return the time (Unix ms) that orders answers and Reveal. Computers' own clocks differ by seconds."""
    node = session.link.node or await session.link.hello()
    if node.remote:  # A gateway does not tell the leader's.
        return await session.now_ms()
    return await cluster_time(session)


class PollAnswer(ItemPlaintext):
    """A student's answer. The value's subject is the poll's ID, and its slot names the course."""

    TYPE = ANSWER_TOPIC
    SINCE = 3

    response: Response

    @property
    def padding_size(self) -> int:
        """The same for all choices, so that the size does not tell how many were chosen."""
        return max(super().padding_size, _PADDED_BYTES)


class _TimedAnswer(NamedTuple):
    student: int
    given_at: int
    response: Response


class AnswerCollector:
    """The answers to one poll that the user may read. Each version is decrypted only once.

    Nothing is dropped if a later read misses the replica that had it.

    Attributes:
        is_reachable: A storage node answered the last read. If none did, there may be more answers.
    """

    def __init__(self, session: Session, poll: Poll, student: int = 0) -> None:
        self._session = session
        self._subject = ValueSubject(poll.course, poll.id)
        self._query = GetValues(ANSWER_TOPIC, poll.id, student)
        self.versions: dict[int, tuple[int, int]] = {}
        self._answers: list[_TimedAnswer] = []
        self.is_reachable = True

    def responses(self, until: int | None = None) -> dict[int, Response]:
        """Return each student's last answer, leaving out any that was given after `until` (Unix ms)."""
        latest = {
            each.student: each.response for each in self._answers if until is None or each.given_at <= until
        }
        return {student: response for student, response in latest.items() if response.is_answered}

    def given_at(self, student: int) -> int:
        """Return when a student's last answer was given (Unix ms), or 0."""
        return next((each.given_at for each in reversed(self._answers) if each.student == student), 0)

    async def read(self) -> None:
        """Fetch the answers that are new or changed."""
        now = await poll_time(self._session)
        values, self.is_reachable = await read_replicas(
            self._session, self._query, thorough=False, straggler_s=STRAGGLER_S
        )
        saved = await decrypt_saved(
            self._session, self._subject, PollAnswer, list(filter(self._is_new, values)), self.is_reachable
        )
        for received, answer in saved.values:
            if not self._is_new(received):  # A concurrent read has overtaken this one.
                continue
            student = received.value.author
            self.versions[student] = received.value.version
            # A fast clock overstates the student's own time, and a slow network the time of arrival.
            given_at = min(received.value.takeover, now - received.age_ms)
            self._answers.append(_TimedAnswer(student, given_at, answer.response))

    def _is_new(self, received: ReceivedValue) -> bool:
        value = received.value
        is_newer = value.version > self.versions.get(value.author, (0, 0))
        return is_newer and value.slot == answer_slot(self._subject.course)


class OwnPollAnswer:
    """The signed-in student's answer to one poll.

    Attributes:
        response: What they chose last, here or on another computer, or None.
        is_sent: Another computer has it. Until then this computer's node keeps trying.
    """

    def __init__(self, session: Session, poll: Poll) -> None:
        self._session = session
        self._poll = poll
        self._stored = AnswerCollector(session, poll, session.person.number)
        self._takeover = 0
        self._given_at = 0
        self._lock = asyncio.Lock()
        self.response: Response | None = None
        self.is_sent = False
        self._has_tried = False

    def belongs_to(self, session: Session, poll: Poll) -> bool:
        """Return whether it is this sign-in's answer to any version of this poll."""
        return session is self._session and (poll.course, poll.id) == (self._poll.course, self._poll.id)

    @property
    def chosen(self) -> list[int]:
        """The positions of the chosen options."""
        return self.response.chosen(len(self._poll.options)) if self.response else []

    def tone_of(self, poll: Poll, option: int) -> str:
        """Return the tone that marks an option as chosen or, after Reveal, as right or wrong."""
        key = poll.content.key
        if key is not None and option in key.correct_options(0):
            return "success"
        if option not in self.chosen:
            return ""
        return "accent" if key is None else "danger"

    def describe(self, poll: Poll) -> tuple[str, str]:
        """Return the (text, tone) of what to tell the student. `poll` is the poll's latest version."""
        response = self.response if self.response is not None and self.response.is_answered else None
        if not poll.is_open:
            return self._describe_outcome(poll, response)
        if self.response is not None and not self.is_sent:
            return (
                (_("Not sent yet. Still trying."), "warning") if self._has_tried else (_("Sending ..."), "")
            )
        if response is None:
            return (_("Choose all that apply") if poll.takes_several else ""), ""
        return _("Answer sent. You can still change it."), "success"

    def _describe_outcome(self, poll: Poll, response: Response | None) -> tuple[str, str]:
        key = poll.content.key
        if response is not None and (self._is_late(poll) or not self.is_sent):
            text = _("Your answer did not arrive in time.")
            if key is not None:
                text += " " + _("Correct answer: {answer}").format(answer=poll.describe_key(key))
            return text, "warning"
        if key is None:
            return _("This question is closed."), ""
        verdict = None if response is None else is_correct(key, response)
        if verdict:
            return _("Correct"), "success"
        answer = poll.describe_key(key)
        if verdict is None:
            return _("Correct answer: {answer}").format(answer=answer), ""
        return _("Not quite. Correct answer: {answer}").format(answer=answer), "danger"

    def needs_sending(self, poll: Poll) -> bool:
        """Return whether to call `send` again. An answer given in time counts whenever it arrives."""
        return self.response is not None and not self.is_sent and not self._is_late(poll)

    def _is_late(self, poll: Poll) -> bool:
        if poll.is_open:
            return False
        ended_at = poll.content.ended_at
        return not self._given_at or (ended_at is not None and self._given_at > ended_at)

    async def load(self) -> None:
        """Find an answer from another computer or sign-in, unless the student has answered here."""
        await self._stored.read()
        if self.response is None:
            self.response = self._stored.responses().get(self._session.person.number)
            self.is_sent = self.response is not None and self._stored.is_reachable
            self._given_at = self._stored.given_at(self._session.person.number)

    def choose(self, option: int) -> None:
        """Select an option or, if the poll takes several, switch it on or off. Call `send` next."""
        chosen = {option}
        if self._poll.takes_several:
            chosen ^= set(self.chosen)
        self.enter(",".join(map(str, sorted(chosen))))

    def enter(self, text: str) -> None:
        """Set a typed answer. Call `send` next. Raises `InvalidInputError` if it is too long."""
        if len(text) > MAX_ANSWER_LENGTH:
            hint = _("Use 1 to {limit} characters.").format(limit=MAX_ANSWER_LENGTH)
            raise InvalidInputError(_("Your answer is too long."), hint=hint)
        self.response = Response(0, (text.strip(),))
        self.is_sent = False
        self._has_tried = False
        self._given_at = 0

    async def send(self, wait_s: float = 2.0) -> None:
        """Store the answer, and wait up to `wait_s` for a second copy. Raises like `put_value`."""
        assert self.response is not None
        values = self.response.values
        try:
            await self._put(wait_s)
        except NodeRequestError as error:
            if error.code != "superseded":
                raise
            await self._stored.read()  # The computer on which they answered before has a fast clock.
            await self._put(wait_s)
        finally:
            self._has_tried = self.response is not None and self.response.values == values

    async def _put(self, wait_s: float) -> None:
        session = self._session
        poll = self._poll
        async with self._lock:  # Versions must be numbered in the order of the student's clicks.
            if not self._given_at:  # A retry must not make the answer look late.
                self._given_at = await poll_time(session)
            given_at = self._given_at
            locale = "" if poll.field.options else (await get_course(session, poll.course)).locale.tag
            assert self.response is not None
            response = self.response = Response(0, self.response.values, locale=locale)
            earlier, _counter = self._stored.versions.get(session.person.number, (0, 0))
            self._takeover = max(given_at, self._takeover + 1, earlier + 1)
            writer = ValueWriter(
                session=session,
                topic=ANSWER_TOPIC,
                subject=poll.id,
                ttl_s=ANSWER_TTL_S,
                slot=answer_slot(poll.course),
                takeover=self._takeover,
            )
            answer = PollAnswer(response)
            value = await writer.sign(
                await encrypt_value(session, ValueSubject(poll.course, poll.id), answer)
            )
        ack = await put_value(session, value, wait_s=wait_s)
        if self.response is response:
            self.is_sent = ack.durable or ack.copies > 1
