"""Who may ask the tutor what, and what a machine or person that means ill gets."""

from pathlib import Path

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.protocol.peers import GetQuestionNews, RelayAsk, WithdrawAsk
from lms_desktop.protocol.tutor import Accepted
from lms_desktop.school.assignments import Assignment, AssignmentPublish
from lms_desktop.school.schema import Command, reference
from lms_desktop.school.tutor import TutorMode, TutorSet
from lms_desktop.trust.asks import Answer, Ask, Verdict
from lms_desktop.trust.envelope import make_payload
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.primitives import random_bytes
from tests.node.stations import WAIT_S, now_ms, until
from tests.node.tutoring.school import ON_TOPIC, Lesson, TutoredNode, answer_in, ended, lesson, messages, run

HOST, SEAT, OTHER = 4, 6, 2


async def refusal(node: TutoredNode, raw: bytes) -> str:
    """The code with which the host refuses what that node brings; empty where it takes it."""
    try:
        await node.station.links.request(HOST, RelayAsk(raw, names=False), WAIT_S)
    except PeerError as error:
        return error.code
    return ""


def test_the_host_takes_no_question_that_it_should_not(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            seat, bob = given.node(SEAT), given.school.bob
            forged = given.ask(key=bob.key)
            assert await refusal(seat, forged.raw) == "not_allowed"
            other_course = given.ask(course=given.school.course + 1)
            assert await refusal(seat, other_course.raw) == "not_allowed"
            other_assignment = given.ask(assignment=given.school.assignment + 1)
            assert await refusal(seat, other_assignment.raw) == "not_allowed"
            for late in (-11, 11):
                stale = given.ask(time_ms=now_ms() + late * 60_000)
                assert await refusal(seat, stale.raw) == "stale"
            assert await refusal(seat, b"?" * 100) == "malformed"
            assert await refusal(seat, forged.raw + bytes(Ask.LIMIT)) == "malformed"
            assert given.node(HOST).tutoring.answering.open == 0
            assert await refusal(seat, given.ask().raw) == ""

    run(story())


def test_who_is_not_of_the_course_may_not_ask(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            seat = given.node(SEAT)
            for author, allowed in ((given.school.teacher, ""), (given.school.admin, "not_allowed")):
                assert await refusal(seat, given.ask(author=author).raw) == allowed

    run(story())


def test_a_machine_that_is_no_host_answers_nobody_else(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[OTHER]) as given:
            assert await refusal(given.node(SEAT), given.ask().raw) == "no_tutor"

    run(story())


def test_a_question_handed_in_again_is_the_same_one(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            seat, other = given.node(SEAT), given.node(OTHER)
            ask = given.ask()
            links = seat.station.links
            for _ in range(2):
                await links.request(HOST, RelayAsk(ask.raw, names=False), WAIT_S)
            assert given.node(HOST).tutoring.answering.open == 1
            same_number = given.ask("Something else?", ask_id=ask.ask_id)
            assert await refusal(seat, same_number.raw) == "not_allowed"
            assert await refusal(other, ask.raw) == "not_allowed", "brought by another machine"

    run(story())


def test_a_machine_reads_and_withdraws_its_own_questions_alone(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            seat, other = given.node(SEAT), given.node(OTHER)
            ask = given.ask()
            await seat.station.links.request(HOST, RelayAsk(ask.raw, names=False), WAIT_S)

            question = GetQuestionNews(((ask.ask_id, 0),), 1_000)
            (unknown,) = await other.station.links.request(HOST, question, WAIT_S)
            assert unknown.updates is None
            await other.station.links.request(HOST, WithdrawAsk(ask.ask_id), WAIT_S)
            (known,) = await seat.station.links.request(HOST, question, WAIT_S)
            assert known.updates == (Accepted(0, 0),)

    run(story())


MALFORMED = (
    GetQuestionNews(((b"short", 0),), 0),
    GetQuestionNews(((bytes(16), -1),), 0),
    GetQuestionNews((), 10_001),
    GetQuestionNews((), -1),
    GetQuestionNews(((bytes(16), 0),) * 257, 0),
)


def test_news_are_asked_for_as_they_should(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, HOST, SEAT, hosts=[HOST]) as given:
            for question in MALFORMED:
                with pytest.raises(PeerError) as refused:
                    await given.node(SEAT).station.links.request(HOST, question, WAIT_S)
                assert refused.value.code == "malformed", question

    run(story())


def test_a_flood_of_questions_is_told_to_wait(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            host = given.node(HOST).tutoring.answering
            outcomes: list[str] = []
            for _ in range(1_000):
                try:
                    host.ask(given.ask(f"Question {len(outcomes)}?").raw, SEAT)
                    outcomes.append("")
                except PeerError as error:
                    outcomes.append(error.code)
            assert outcomes.count("") <= 60, "no more than an hour's questions"
            assert set(outcomes) <= {"", "busy", "tutor_limit"}
            assert host.open <= 3

    run(story())


def test_staff_limit_the_questions_of_an_hour(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            await setting(given, per_hour=2)
            host = given.node(HOST).tutoring.answering
            for _ in range(2):
                ask = given.ask()
                host.ask(ask.raw, SEAT)
                host.cancel(ask.ask_id, SEAT)
            with pytest.raises(PeerError) as refused:
                host.ask(given.ask().raw, SEAT)
            assert refused.value.code == "tutor_limit"
            for _ in range(2):
                ask = given.ask(author=given.school.bob)
                host.ask(ask.raw, SEAT)
                host.give_up()
                host.ask(ask.raw, SEAT)  # the same again is not counted

    run(story())


def test_those_who_teach_try_the_tutor_as_often_as_they_like(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            await setting(given, per_hour=2)
            host = given.node(HOST).tutoring.answering
            for _ in range(4):
                ask = given.ask(author=given.school.teacher)
                host.ask(ask.raw, SEAT)
                host.cancel(ask.ask_id, SEAT)

    run(story())


def test_staff_switch_the_tutor_off_and_say_why(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            await setting(given, mode=TutorMode.OFF, reason="There is an exam.")
            seat = given.node(SEAT)
            await until(lambda: seat.tutoring.answerers(0)[:1] == [HOST])
            with pytest.raises(PeerError) as refused:
                await seat.tutoring.relay.ask(given.ask().raw)
            assert refused.value.code == "tutor_off"
            assert "There is an exam." in str(refused.value)

    run(story())


def test_what_is_about_a_closed_assignment_is_not_answered_from_the_courses_page_either(
    tmp_path: Path,
) -> None:
    text = "How many leaves does a heap of n values have? Show it by induction."

    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            course, seat = given.school.course, given.node(SEAT)
            assignment = await applied(
                given,
                AssignmentPublish(course, Assignment("Leaves", text, None, now_ms(), "Europe/Oslo", 100)),
            )
            await until(lambda: seat.tutoring.answerers(0)[:1] == [HOST])

            async def answer(question: str) -> Answer:
                ask = given.ask(question)
                await seat.tutoring.relay.ask(ask.raw)
                return answer_in(await ended(seat, ask.ask_id))

            host = given.node(HOST).tutoring
            documents = 3  # the class's first assignment, its notes, and this

            def read() -> list[tuple[int, str, int]]:
                return [(each.course, each.state, each.done) for each in host.state().courses]

            await until(lambda: read() == [(course, "ready", documents)])
            before = await answer("How many leaves does a heap of n values have?")
            assert before.verdict is Verdict.ANSWERED
            await applied(given, TutorSet(course, assignment, None, TutorMode.OFF, None, None, None, ""))
            closed = await answer("How many leaves does a heap of n values have?")
            assert (closed.verdict, closed.reason) == (Verdict.DECLINED, "closed")
            assert closed.sources == ()
            other = await answer(ON_TOPIC)
            assert other.verdict is Verdict.ANSWERED
            assert assignment not in [source.document for source in other.sources]

    run(story())


def test_a_node_without_a_question_says_so(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, HOST, SEAT, hosts=[HOST]) as given:
            seat = given.node(SEAT)
            assert messages(seat, random_bytes(16)) == ()
            with pytest.raises(TrustError):
                await seat.tutoring.relay.ask(b"no ask")

    run(story())


async def setting(
    given: Lesson, *, mode: TutorMode = TutorMode.ON, per_hour: int | None = None, reason: str = ""
) -> None:
    """The teacher's setting for the course, applied everywhere."""
    await applied(given, TutorSet(given.school.course, None, None, mode, None, None, per_hour, reason))


async def applied(given: Lesson, command: Command) -> int:
    """What the teacher says, applied everywhere; returns its reference."""
    envelope = given.school.sign(given.school.teacher, command)
    leader = await given.nodes.leader()
    leader.host.propose(make_payload(envelope.raw), lambda _: None)
    nodes = given.nodes.running.values()
    await until(
        lambda: all(node.ledger.outcome(envelope.author, envelope.lane, envelope.seq) for node in nodes)
    )
    return reference(envelope.author, envelope.lane, envelope.seq)
