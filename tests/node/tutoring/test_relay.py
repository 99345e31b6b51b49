"""Questions that another machine answers, where that machine is slow, forgetful or means ill."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.tutoring import streams, tutoring
from lms_desktop.node.tutoring.relay import Relay
from lms_desktop.protocol.peers import GetQuestionNews, QuestionNews, RelayAsk
from lms_desktop.protocol.tutor import Accepted, Busy, Failed, Restarted, Token, Update
from lms_desktop.trust.asks import Ask
from lms_desktop.trust.primitives import SigningKey, random_bytes
from tests.node.stations import Station, stations, until
from tests.node.tutoring.school import lesson, messages, run

SEAT, HOST, NAMED = 1, 2, 3


def ask() -> Ask:
    key = SigningKey.generate()
    return Ask(author=5, course=7, assignment=0, ask_id=random_bytes(16), time_ms=0, text="Why?").sign(
        bytes(32), key
    )


Tell = Callable[[Sequence[bytes]], tuple[QuestionNews, ...]]


def host(station: Station, news: Tell) -> list[bytes]:
    """A machine that takes every question and tells of them what it likes; returns what it was asked."""
    asked: list[bytes] = []

    def tell(_: object, question: GetQuestionNews) -> tuple[QuestionNews, ...]:
        return news([ask_id for ask_id, _ in question.read])

    def take(_: object, question: RelayAsk) -> int:
        asked.append(question.ask)
        return station.number

    station.links.serve(RelayAsk, take)
    station.links.serve(GetQuestionNews, tell)
    return asked


@asynccontextmanager
async def relaying(timeouts: Timeouts = DEFAULT_TIMEOUTS) -> AsyncIterator[tuple[Relay, Station]]:
    async with stations(SEAT, HOST, timeouts=timeouts) as (seat, other):
        relay = Relay(SEAT, seat.links, lambda _: [HOST])
        try:
            yield relay, other
        finally:
            await relay.close()


def told(relay: Relay, ask_id: bytes) -> tuple[Update, ...]:
    stream = relay.streams.get(ask_id, SEAT)
    return () if stream is None else stream.after(0)


def test_a_question_withdrawn_while_it_is_handed_over_anew_stays_withdrawn() -> None:
    async def story() -> None:
        async with relaying() as (relay, other):
            withdrawn, kept = ask(), ask()
            host(other, lambda ids: tuple(QuestionNews(each, None) for each in ids))  # it began anew
            for question in (withdrawn, kept):
                await relay.ask(question.raw, HOST)
            asked_again, answer = asyncio.Event(), asyncio.Event()

            async def slow(_: object, question: RelayAsk) -> int:
                if question.ask == withdrawn.raw:
                    asked_again.set()
                    await answer.wait()
                return HOST

            other.links.serve(RelayAsk, slow)
            await until(lambda: relay.machines == {0})
            relay.tick([])
            await asked_again.wait()
            relay.cancel(withdrawn.ask_id)
            host(other, lambda ids: tuple(QuestionNews(each, (Busy(),)) for each in ids))
            answer.set()
            await until(lambda: told(relay, kept.ask_id)[-1:] == (Busy(),))
            assert [type(each) for each in told(relay, withdrawn.ask_id)] == [Failed]

    run(story())


@pytest.mark.parametrize(("first", "then"), [(Token("It is"), [Restarted]), (Accepted(3, 0), [])])
def test_a_question_that_is_handed_over_anew_says_so_where_words_of_it_are_void(
    first: Update, then: list[type]
) -> None:
    async def story() -> None:
        async with relaying() as (relay, other):
            question, news = ask(), iter([(first,), None, (Busy(),)])
            host(other, lambda ids: (QuestionNews(ids[0], next(news)),))
            await relay.ask(question.raw)
            await until(lambda: relay.machines == {0})
            relay.tick([])
            await until(lambda: not relay.machines)
            assert [type(each) for each in told(relay, question.ask_id)] == [type(first), *then, Busy]

    run(story())


def test_a_question_that_the_named_host_refuses_stays_with_the_one_that_named_it() -> None:
    def refuse(_: object, __: RelayAsk) -> int:
        raise PeerError("tutor_limit", "Not here")

    async def story() -> None:
        async with stations(SEAT, HOST, NAMED) as (seat, first, named):
            host(first, _nothing)
            first.links.serve(RelayAsk, lambda _, asked: NAMED if asked.names else HOST)
            named.links.serve(RelayAsk, refuse)
            relay = Relay(SEAT, seat.links, lambda _: [HOST])
            await relay.ask(ask().raw)
            assert relay.machines == {HOST}
            await relay.close()

    run(story())


def test_the_news_of_a_question_do_not_wait_for_those_of_an_earlier_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    news = streams.news
    monkeypatch.setattr(tutoring, "news", lambda read, _: news(read, 600.0))  # of the earlier one: none
    timeouts = Timeouts(relay_request_timeout_s=600.0)

    async def story() -> None:
        async with lesson(tmp_path, 4, 6, hosts=[4], timeouts=timeouts) as given:
            seat, answering = given.node(6), given.node(4).tutoring.answering
            answering.held = True
            given.node(4).tutoring._watch_model = lambda: None  # type: ignore[method-assign]
            await until(lambda: seat.tutoring.answerers(0)[:1] == [4])
            first, second = given.ask(), given.ask("And what is a graph?")
            await seat.tutoring.relay.ask(first.raw)
            await until(lambda: messages(seat, first.ask_id))
            await seat.tutoring.relay.ask(second.raw)
            await until(lambda: messages(seat, second.ask_id))

    run(story())


def _without_end(ids: Sequence[bytes]) -> tuple[QuestionNews, ...]:
    return tuple(QuestionNews(ask_id, (Token("x" * 4_000),) * 20) for ask_id in ids)


def _forgotten(ids: Sequence[bytes]) -> tuple[QuestionNews, ...]:
    return tuple(QuestionNews(ask_id, None) for ask_id in ids)


def _nothing(_: Sequence[bytes]) -> tuple[QuestionNews, ...]:
    return ()


@pytest.mark.parametrize("news", [_without_end, _forgotten, _nothing])
def test_a_host_that_never_ends_a_question_cannot_fill_this_machine(news: Tell) -> None:
    timeouts = Timeouts(relay_deadline_s=2.0)

    async def story() -> None:
        async with relaying(timeouts=timeouts) as (relay, other):
            question, polls = ask(), 0

            def counted(ids: Sequence[bytes]) -> tuple[QuestionNews, ...]:
                nonlocal polls
                polls += 1
                return news(ids)

            host(other, counted)
            await relay.ask(question.raw, HOST)

            def over() -> bool:
                relay.tick([])
                found = told(relay, question.ask_id)
                return any(
                    isinstance(each, Failed) and each.code in ("interrupted", "deadline") for each in found
                )

            await until(over)
            found = told(relay, question.ask_id)
            assert sum(len(str(each)) for each in found) < 2 << 20
            assert polls < 200, "it does not spin"

    run(story())
