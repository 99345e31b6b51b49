"""A question's way through its worker's deaths: exactly one end, whatever happens in which order."""

import random
from collections.abc import Callable

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.tutoring.answering import Answering
from lms_desktop.node.tutoring.permission import Permission
from lms_desktop.node.tutoring.streams import ENDS
from lms_desktop.protocol.tutor import (
    SAMPLE_COURSE,
    Accepted,
    Answered,
    AskUpdate,
    Busy,
    Cancel,
    Failed,
    Finished,
    Judged,
    Order,
    PermittedAsk,
    Quoted,
    Restarted,
    Token,
    Update,
)
from lms_desktop.school.courses import CourseArchive, CourseUnenrol
from lms_desktop.school.tutor import TutorMode, TutorSet
from lms_desktop.trust.asks import Ask, QuotedPassage, Verdict
from lms_desktop.trust.primitives import random_bytes
from tests.node.classroom import Classroom
from tests.node.ledger_kit import Author, Replica
from tests.node.stations import now_ms

MACHINE, SEAT = 4, 6
SOURCE = QuotedPassage(7, 1, "The smallest value of a heap stands at its root.", 700)
JUDGED = Judged(Verdict.ANSWERED, 700, 300, "", SOURCE)


class Desk:
    """What answers questions, on a real ledger. `sent` is what the worker was told, while it listens."""

    def __init__(self, timeouts: Timeouts = DEFAULT_TIMEOUTS) -> None:
        self.school = Classroom()
        self.replica = Replica()
        self.replica.apply(self.school.entries)
        self.applied = len(self.school.entries)
        permission = Permission(self.replica.db, self.school.cluster_id, now_ms)
        self.sent: list[Order] = []
        self.listens = True
        key = self.school.machines[MACHINE]
        self.answering = Answering(
            MACHINE, key, self.school.cluster_id, permission, self._send, now_ms, timeouts
        )

    def apply(self) -> None:
        """What was written in the school since."""
        self.replica.apply(self.school.entries[self.applied :])
        self.applied = len(self.school.entries)

    def _send(self, order: Order) -> bool:
        if self.listens:
            self.sent.append(order)
        return self.listens

    def ask(
        self, text: str = "Where is the root?", author: Author | None = None, course: int | None = None
    ) -> bytes:
        author = author or self.school.alice
        ask = Ask(
            author=author.number,
            course=self.school.course if course is None else course,
            assignment=0,
            ask_id=random_bytes(16),
            time_ms=now_ms(),
            text=text,
        ).sign(self.school.cluster_id, author.key)
        self.answering.ask(ask.raw, SEAT)
        return ask.ask_id

    def at_worker(self) -> list[bytes]:
        """The questions in the order in which they were handed over."""
        return [order.id for order in self.sent if isinstance(order, PermittedAsk)]

    def cancelled(self) -> list[bytes]:
        """Those that the worker was told to let go."""
        return [order.id for order in self.sent if isinstance(order, Cancel)]

    def messages(self, ask_id: bytes) -> tuple[Update, ...]:
        stream = self.answering.streams.get(ask_id, SEAT)
        assert stream is not None
        return stream.after(0)

    def failure(self, ask_id: bytes) -> str:
        """The code with which a question ended."""
        end = self.messages(ask_id)[-1]
        return end.code if isinstance(end, Failed) else ""

    def begin(self, ask_id: bytes) -> None:
        self.answering.heard(AskUpdate(ask_id, Accepted(0, 0)))

    def crash(self) -> None:
        """The worker dies by its own fault; the next one listens."""
        self.listens = False
        self.answering.worker_ended(True)
        self.listens = True
        self.answering.dispatch()


def test_who_has_left_a_course_and_who_is_in_an_archived_one_may_not_ask() -> None:
    desk = Desk()
    school = desk.school
    desk.ask()
    desk.ask(author=school.bob)
    school.do(school.teacher, CourseUnenrol(school.course, (school.bob.number,)))
    desk.apply()
    desk.ask()
    with pytest.raises(PeerError, match="Only the people of the course"):
        desk.ask(author=school.bob)
    school.do(school.teacher, CourseArchive(school.course, True))
    desk.apply()
    for author in (school.teacher, school.bob):
        with pytest.raises(PeerError) as refused:
            desk.ask(author=author)
        assert refused.value.code == "not_allowed"


def test_an_hours_questions_in_one_course_are_not_counted_in_another() -> None:
    desk = Desk()
    school = desk.school
    other, _ = school.create_course(school.teacher, [school.alice])
    school.do(school.teacher, TutorSet(other, None, None, TutorMode.ON, None, None, 2, ""))
    desk.apply()
    for _ in range(2):
        desk.answering.cancel(desk.ask(), SEAT)
    for _ in range(2):
        desk.answering.cancel(desk.ask(course=other), SEAT)
    with pytest.raises(PeerError, match="2 questions an hour"):
        desk.ask(course=other)
    desk.ask()


def test_what_had_not_begun_goes_to_the_next_worker() -> None:
    desk = Desk()
    ask_id = desk.ask()
    desk.crash()
    desk.crash()
    desk.crash()
    assert desk.at_worker() == [ask_id] * 4
    assert [type(each) for each in desk.messages(ask_id)] == [Accepted]


def test_what_was_streaming_begins_again_once_and_is_then_given_up() -> None:
    desk = Desk()
    ask_id = desk.ask()
    desk.begin(ask_id)
    desk.answering.heard(AskUpdate(ask_id, JUDGED))
    desk.answering.heard(AskUpdate(ask_id, Token("The root")))
    desk.crash()
    assert isinstance(desk.messages(ask_id)[-1], Restarted)
    desk.begin(ask_id)
    desk.crash()
    assert desk.failure(ask_id) == "crashed"
    assert desk.at_worker() == [ask_id] * 2
    again = desk.ask()
    assert desk.failure(again) == "crashed"
    assert desk.at_worker() == [ask_id] * 2, "it is never tried again, whoever asks it"
    assert isinstance(desk.messages(desk.ask("And its leaves?"))[-1], Accepted)


@pytest.mark.parametrize(("load", "handed_back"), [(0, [4, 3]), (2, [4]), (4, []), (9, [])])
def test_the_last_that_wait_for_the_model_are_left_to_a_host_with_fewer(
    load: int, handed_back: list[int]
) -> None:
    desk = Desk()
    asked = [desk.ask(author=(desk.school.alice, desk.school.bob)[number % 2]) for number in range(5)]
    for ask_id, position in zip(asked, (0, 0, 1, 2, 3), strict=True):
        desk.answering.heard(AskUpdate(ask_id, Accepted(position, 0)))
    for _ in range(2):  # the worker is slow to say that it has let go
        desk.answering.share_with(load)
    assert all(ask_id in desk.answering.streams for ask_id in asked)
    for ask_id in desk.cancelled():
        desk.answering.heard(AskUpdate(ask_id, Failed("cancelled", "", True)))
    assert {ask_id for ask_id in asked if ask_id not in desk.answering.streams} == {*desk.cancelled()}
    desk.answering.share_with(load)  # they have not come there yet
    assert desk.cancelled() == [asked[number] for number in handed_back]


def test_a_question_that_comes_back_is_not_handed_back_again() -> None:
    timeouts = Timeouts(rebalance_cooldown_s=0.0)
    desk = Desk(timeouts=timeouts)
    desk.begin(desk.ask())
    ask_id = desk.ask()
    raw = desk.answering._questions[ask_id].ask.raw
    for _ in range(2):
        desk.answering.ask(raw, SEAT)
        desk.answering.heard(AskUpdate(ask_id, Accepted(1, 0)))
        desk.answering.share_with(0)
        desk.answering.heard(AskUpdate(ask_id, Failed("cancelled", "", True)))
    assert desk.cancelled() == [ask_id]


def test_what_the_model_has_begun_and_a_sample_question_stay_with_their_host() -> None:
    desk = Desk()
    for _ in range(3):
        desk.begin(desk.ask())
    sample = desk.ask(author=desk.school.admin, course=SAMPLE_COURSE)
    desk.answering.heard(AskUpdate(sample, Accepted(1, 0)))
    desk.answering.share_with(0)
    assert not desk.cancelled()


def test_the_questions_that_a_worker_died_of_are_tried_one_at_a_time() -> None:
    desk = Desk()
    poison, innocent = desk.ask("Poison"), desk.ask("Innocent", desk.school.bob)
    for ask_id in (poison, innocent):
        desk.begin(ask_id)
    desk.crash()
    assert desk.at_worker()[2:] == [poison]
    desk.begin(poison)
    desk.crash()
    assert desk.failure(poison) == "crashed"
    assert desk.at_worker()[3:] == [innocent]
    desk.begin(innocent)
    desk.answering.heard(AskUpdate(innocent, JUDGED))
    desk.answering.heard(AskUpdate(innocent, Finished("extractive", "At the root.", ())))
    assert isinstance(desk.messages(innocent)[-1], Answered)


def test_what_was_found_is_told_once_if_the_next_worker_finds_the_same() -> None:
    desk = Desk()
    ask_id = desk.ask()
    for life in range(2):
        desk.begin(ask_id)
        desk.answering.heard(AskUpdate(ask_id, JUDGED))
        desk.answering.heard(AskUpdate(ask_id, Quoted((SOURCE,))))
        if life == 0:
            desk.crash()
    desk.answering.heard(AskUpdate(ask_id, Finished("extractive", "At the root.", ())))
    kinds = [type(each) for each in desk.messages(ask_id)]
    assert (kinds.count(Judged), kinds.count(Quoted), kinds[-1]) == (1, 1, Answered)


def test_a_question_ends_at_its_deadline_even_if_no_worker_comes() -> None:
    timeouts = Timeouts(answer_deadline_s=0.0)
    desk = Desk(timeouts=timeouts)
    desk.listens = False
    ask_id = desk.ask()
    desk.answering.tick()
    assert desk.failure(ask_id) == "deadline"


def test_a_question_is_withdrawn_when_nobody_looks_for_its_answer() -> None:
    desk = Desk(Timeouts(answer_abandoned_after_s=-1.0))
    ask_id = desk.ask()
    desk.answering.tick()
    assert desk.sent[-1] == Cancel(ask_id)
    assert desk.failure(ask_id) == "cancelled"


def test_an_answer_that_no_signature_can_hold_is_one_clear_failure() -> None:
    desk = Desk()
    ask_id = desk.ask()
    desk.begin(ask_id)
    desk.answering.heard(AskUpdate(ask_id, JUDGED))
    desk.answering.heard(AskUpdate(ask_id, Finished("generative", "x" * 100_000, ())))
    assert desk.failure(ask_id) == "too_long"


@pytest.mark.parametrize("seed", range(40))
def test_every_question_ends_once_whatever_happens(seed: int) -> None:
    source = random.Random(seed)
    print(f"seed {seed}")
    desk = Desk()
    asked: list[bytes] = []
    refusals: set[str] = set()

    def of_any(make: Callable[[bytes], AskUpdate]) -> None:
        if asked:
            desk.answering.heard(make(source.choice(asked)))

    def ask() -> None:
        author = source.choice((desk.school.alice, desk.school.bob, desk.school.teacher))
        try:
            asked.append(desk.ask(f"Question {source.randrange(6)}?", author))
        except PeerError as error:
            refusals.add(error.code)

    def listen() -> None:
        desk.listens = not desk.listens
        desk.answering.dispatch()

    def cancel() -> None:
        if asked:
            desk.answering.cancel(source.choice(asked), SEAT)

    events: list[Callable[[], None]] = [
        ask,
        ask,
        listen,
        desk.crash,
        desk.answering.tick,
        lambda: desk.answering.worker_ended(False),
        cancel,
        lambda: of_any(lambda one: AskUpdate(one, Accepted(source.randrange(2), 0))),
        lambda: of_any(lambda one: AskUpdate(one, JUDGED)),
        lambda: of_any(lambda one: AskUpdate(one, Token("piece"))),
        lambda: of_any(lambda one: AskUpdate(one, Finished("extractive", "At the root.", ()))),
        lambda: of_any(lambda one: AskUpdate(one, Failed("interrupted", "No.", True))),
        lambda: of_any(lambda one: AskUpdate(one, Busy())),
    ]
    for _ in range(200):
        source.choice(events)()
    desk.answering.end_all("The end.")
    assert asked
    assert refusals <= {"busy", "tutor_limit"}
    assert desk.answering.open == 0
    for ask_id in asked:
        found = [isinstance(each, ENDS) for each in desk.messages(ask_id)]
        assert found.count(True) == 1
        assert found[-1]
