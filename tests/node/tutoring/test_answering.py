"""From a question to its signed answer: by a GPU host for another machine, and by the light tutor."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import pytest

from lms_desktop.client.machines.machines import SAMPLE_QUESTION
from lms_desktop.node.errors import PeerError
from lms_desktop.node.tutoring import answering
from lms_desktop.protocol.tutor import (
    SAMPLE_COURSE,
    Accepted,
    Answered,
    Failed,
    Judged,
    Quoted,
    Update,
)
from lms_desktop.trust.asks import Answer, Ask, Verdict
from tests.node.stations import until
from tests.node.tutoring.school import HEAPS, Lesson, TutoredNode, answer_in, ended, lesson, messages, run

pytestmark = pytest.mark.slow

HOST, SEAT, OTHER = 4, 6, 2


def signed_answer(given: Lesson, ask: Ask, found: Sequence[Update], machine: int) -> Answer:
    """The answer in a question's messages, checked as an app checks it."""
    answer = answer_in(found)
    school = given.school
    assert answer.verify(school.cluster_id, school.machines[machine].public)
    assert answer.machine == machine
    assert answer.ask_digest == ask.digest(school.cluster_id)
    return answer


async def held(host: TutoredNode) -> None:
    """Let a host keep its questions to itself, so that they are under way for as long as a test wants."""
    await until(lambda: host.is_ready)
    host.tutoring.answering.held = True
    host.tutoring._watch_model = lambda: None  # type: ignore[method-assign]


async def asked(node: TutoredNode, ask: Ask) -> tuple[Update, ...]:
    """All messages of a question put to that node by an app."""
    await until(lambda: node.tutoring.answerers(ask.author))
    await node.tutoring.relay.ask(ask.raw)
    return await ended(node, ask.ask_id)


def test_the_host_answers_for_another_machine(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            seat, ask = given.node(SEAT), given.ask()
            found = await asked(seat, ask)
            answer = signed_answer(given, ask, found, HOST)
            assert answer.verdict is Verdict.ANSWERED
            assert answer.engine == "extractive"
            assert answer.sources[0].page == 1
            assert HEAPS[1] in answer.sources[0].quote
            kinds = [type(each) for each in found]
            assert kinds[0] is Accepted
            assert kinds.index(Judged) < kinds.index(Quoted) < kinds.index(Answered)
            assert given.node(HOST).worker is not None
            assert seat.worker is None, "nobody else runs a worker while a host can be reached"
            assert given.node(OTHER).worker is None

    run(story())


def test_without_a_host_the_students_own_machine_answers(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path) as given:
            seat, ask = given.node(SEAT), given.ask()
            answer = signed_answer(given, ask, await asked(seat, ask), SEAT)
            assert answer.verdict is Verdict.ANSWERED
            assert HEAPS[1] in answer.sources[0].quote
            assert [number for number in (HOST, OTHER, SEAT) if given.node(number).worker] == [SEAT]

    run(story())


def test_a_question_on_something_else_is_declined_with_a_reason(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, SEAT, HOST) as given:
            ask = given.ask("Which football team won the cup last year?")
            answer = signed_answer(given, ask, await asked(given.node(SEAT), ask), SEAT)
            assert answer.verdict is Verdict.DECLINED
            assert answer.reason
            assert (answer.engine, answer.text) == ("", "")
            assert len(answer.sources) == 1, "the nearest passage"

    run(story())


def test_a_machine_that_is_tagged_starts_at_once_and_one_that_is_untagged_ends(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path) as given:
            await given.nodes.leader()
            host, seat = given.node(HOST), given.node(SEAT)
            given.tag(HOST)
            await until(lambda: host.is_ready)
            ask = given.ask()
            signed_answer(given, ask, await asked(seat, ask), HOST)
            given.tag(HOST, on=False)
            await until(lambda: host.worker is None and not seat.tutoring._hosts)
            ask = given.ask()
            signed_answer(given, ask, await asked(seat, ask), SEAT)

    run(story())


def test_a_lost_hosts_questions_are_answered_by_the_students_own_machine(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            seat, ask = given.node(SEAT), given.ask()
            await held(given.node(HOST))
            await until(lambda: list(seat.tutoring.answerers(ask.author)) == [HOST])
            await seat.tutoring.relay.ask(ask.raw)
            await given.nodes.stop(HOST)
            signed_answer(given, ask, await ended(seat, ask.ask_id), SEAT)

    run(story())


def test_a_tag_that_moves_takes_the_questions_along(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            await given.nodes.leader()
            seat, ask = given.node(SEAT), given.ask()
            await held(given.node(HOST))
            await until(lambda: list(seat.tutoring.answerers(ask.author)) == [HOST])
            await seat.tutoring.relay.ask(ask.raw)
            given.tag(OTHER)
            given.tag(HOST, on=False)
            signed_answer(given, ask, await ended(seat, ask.ask_id), OTHER)

    run(story())


def test_an_administrator_asks_any_host_a_sample_question(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST, OTHER]) as given:
            seat = given.node(SEAT)
            await until(lambda: len(seat.tutoring.answerers(0)) == 2)
            for host in (HOST, OTHER):
                ask = given.ask(SAMPLE_QUESTION, course=SAMPLE_COURSE, author=given.school.admin)
                await seat.tutoring.relay.ask(ask.raw, host)
                answer = signed_answer(given, ask, await ended(seat, ask.ask_id), host)
                assert "spring in the mountains" in answer.sources[0].quote
            with pytest.raises(PeerError, match="Only the people of the course"):
                await seat.tutoring.relay.ask(given.ask(SAMPLE_QUESTION, course=SAMPLE_COURSE).raw)

    run(story())


def test_two_hosts_share_a_class(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(answering, "PER_STUDENT", 30)

    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST, OTHER]) as given:
            hosts, seat = [given.node(HOST), given.node(OTHER)], given.node(SEAT)
            for host in hosts:
                await held(host)
            await until(lambda: len(seat.tutoring.answerers(0)) == 2)
            await until(lambda: all(len(host.tutoring.answerers(0)) == 2 for host in hosts))
            teacher = given.school.teacher  # whose questions are not counted
            asks = [given.ask(author=teacher) for _ in range(30)]
            await asyncio.gather(*(seat.tutoring.relay.ask(ask.raw) for ask in asks))
            assert [host.tutoring.answering.open for host in hosts] == [15, 15]

    run(story())


def test_a_restarted_host_is_asked_again_without_the_student(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            seat, host = given.node(SEAT), given.node(HOST)
            await held(host)
            ask = given.ask()
            await until(lambda: seat.tutoring.answerers(ask.author)[:1] == [HOST])
            await seat.tutoring.relay.ask(ask.raw)
            await given.nodes.stop(HOST)
            given.start(HOST)
            signed_answer(given, ask, await ended(seat, ask.ask_id), HOST)

    run(story())


def test_a_withdrawn_question_ends_once(tmp_path: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, hosts=[HOST]) as given:
            seat, host = given.node(SEAT), given.node(HOST)
            await held(host)
            ask = given.ask()
            await until(lambda: seat.tutoring.answerers(ask.author)[:1] == [HOST])
            await seat.tutoring.relay.ask(ask.raw)
            seat.tutoring.relay.cancel(ask.ask_id)
            (*_, end) = await ended(seat, ask.ask_id)
            assert isinstance(end, Failed)
            assert end.code == "cancelled"
            await until(lambda: host.tutoring.answering.open == 0)
            seat.tutoring.relay.cancel(ask.ask_id)
            assert [type(each) for each in messages(seat, ask.ask_id)].count(Failed) == 1

    run(story())
