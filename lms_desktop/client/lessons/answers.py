"""How the answers to a poll are stored and collected. `own_answer` sends them, and `verdicts` judges them.

An answer is a latest value that only its student and their staff can decrypt. It needs no quorum, and expires
after a day. A student has one value for each poll, so they count once however often and wherever they answer.
"""

import contextlib
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.assessment.items import AnyBody
from lms_desktop.assessment.prompts import Response
from lms_desktop.client.autosaves.latest_values import ReceivedValue, read_replicas
from lms_desktop.client.autosaves.synced_autosaves import ValueSubject, decrypt_saved
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.lessons.steps import Poll
from lms_desktop.client.lessons.verdicts import PollVerdict, TimedAnswer, judge
from lms_desktop.client.quizzes.timing import cluster_time, elapsed_s
from lms_desktop.client.session import Session
from lms_desktop.protocol.latest_values import GetValues
from lms_desktop.school.encrypted_items import ItemPlaintext
from lms_desktop.school.lessons import ANSWER_TOPIC, answer_slot
from lms_desktop.school.schema import Timestamp
from lms_desktop.wire import Since

STRAGGLER_S: Final = 0.15
"""How long a read waits for other replicas once a storage node has answered. One of them may be dead."""
MAX_EARLIER_ANSWERS: Final = 20
_PADDED_BYTES: Final = 300
_PADDED_EARLIER_BYTES: Final = 64


async def poll_time(session: Session) -> int:
    """Return the time (Unix ms) that orders answers and Reveal. Computers' own clocks differ by seconds."""
    with contextlib.suppress(NodeRequestError):  # A gateway of an earlier release does not tell the leader's.
        return await cluster_time(session)
    return await session.now_ms()


class PollAnswer(ItemPlaintext):
    """A student's answer. The value's subject is the poll's ID, and its slot names the course.

    Attributes:
        earlier: The (time, response) of the answers that this value replaces. One of them counts if this one
            turns out to be late.
    """

    TYPE = ANSWER_TOPIC
    SINCE = 3

    response: Response
    earlier: Annotated[
        tuple[tuple[Timestamp, Response], ...], Meta(max_length=MAX_EARLIER_ANSWERS), Since(4)
    ] = ()

    @property
    def padding_size(self) -> int:
        """The same for all choices, so that the size does not tell how many were chosen."""
        return max(super().padding_size, _PADDED_BYTES + _PADDED_EARLIER_BYTES * len(self.earlier))


class AnswerCollector:
    """The answers to one poll that the user may read. Each version is decrypted only once.

    Nothing is dropped if a later read misses the replica that had it.

    Attributes:
        is_reachable: A storage node answered the last read. If none did, there may be more answers.
        has_read: A storage node has answered any read.
        arrived_s: When each student's last answer reached a storage node, by `elapsed_s`.
        unreadable: The students whose last answer the user cannot decrypt, as after a passphrase reset.
    """

    def __init__(self, session: Session, poll: Poll, student: int = 0) -> None:
        self._session = session
        self._subject = ValueSubject(poll.course, poll.id)
        self._query = GetValues(ANSWER_TOPIC, poll.id, student)
        self._versions: dict[int, tuple[int, int]] = {}
        self._answers: dict[int, dict[int, TimedAnswer]] = {}  # by student and time
        self._judged: tuple[Poll, AnyBody | None, dict[int, PollVerdict]] | None = None
        self.arrived_s: dict[int, float] = {}
        self.unreadable: set[int] = set()
        self.is_reachable = True
        self.has_read = False

    def answers_of(self, student: int) -> list[TimedAnswer]:
        """Return a student's answers, oldest first."""
        return sorted(self._answers.get(student, {}).values(), key=lambda answer: answer.given_at)

    def times_after(self, time: int) -> list[int]:
        """Return the times of the answers that claim to have been given after `time` (Unix ms)."""
        return sorted({given_at for own in self._answers.values() for given_at in own if given_at > time})

    def verdicts(self, poll: Poll, key: AnyBody | None) -> dict[int, PollVerdict]:
        """Return the verdict on everyone who has answered. `poll` is the poll's latest version."""
        if self._judged is None or self._judged[:2] != (poll, key):  # Scoring typed answers takes a while.
            verdicts = {
                student: judge(poll.content, key, own.values()) for student, own in self._answers.items()
            }
            self._judged = poll, key, verdicts
        return self._judged[2]

    def add(self, student: int, answer: TimedAnswer) -> None:
        """Note an answer that is stored."""
        self._answers.setdefault(student, {}).setdefault(answer.given_at, answer)
        self._judged = None

    async def read(self) -> None:
        """Fetch the answers that are new or changed."""
        now = await poll_time(self._session)
        now_s = elapsed_s()
        values, is_reachable = await read_replicas(
            self._session, self._query, thorough=False, straggler_s=STRAGGLER_S
        )
        saved = await decrypt_saved(
            self._session, self._subject, PollAnswer, list(filter(self._is_new, values)), is_reachable
        )
        self.unreadable |= saved.unreadable
        for received, answer in saved.values:
            if not self._is_new(received):  # A concurrent read has overtaken this one.
                continue
            student = received.value.author
            self.unreadable.discard(student)
            self._versions[student] = received.value.version
            self.arrived_s[student] = now_s - received.age_ms / 1000
            for given_at, response in ((received.value.takeover, answer.response), *answer.earlier):
                self.add(student, TimedAnswer(given_at, now - received.age_ms, response))
        self.is_reachable = is_reachable
        self.has_read |= is_reachable

    def _is_new(self, received: ReceivedValue) -> bool:
        value = received.value
        is_newer = value.version > self._versions.get(value.author, (0, 0))
        return is_newer and value.slot == answer_slot(self._subject.course)
