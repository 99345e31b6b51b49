"""Generated answers on a GPU host: streamed, withdrawn half-way, begun again after a crash; by a GPT-2 that
knows the course by heart."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from lms_desktop.protocol.tutor import Failed, Quoted, Restarted, Token, Update
from lms_desktop.tutor import models
from tests.node.stations import until
from tests.node.tutoring.school import (
    GRAPHS,
    HEAPS,
    PATIENT,
    TutoredNode,
    answer_in,
    ended,
    lesson,
    messages,
    run,
)
from tests.tutor.model_folders import write_reciter

HOST, SEAT = 4, 6
LOAD_S = 270.0  # a new worker imports torch, which can take minutes on a busy machine


@pytest.fixture(scope="module")
def tiny(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return write_reciter(tmp_path_factory.mktemp("models") / "tiny", " ".join([*HEAPS, *GRAPHS]))


def texts(found: Sequence[Update]) -> list[str]:
    return [each.text for each in found if isinstance(each, Token)]


async def loaded(host: TutoredNode) -> None:
    """Wait until the host's worker has its model."""
    await until(lambda: host.tutoring.state().engine == "generative", LOAD_S)


@pytest.mark.llm
def test_an_answer_streams_is_withdrawn_and_survives_its_worker(tmp_path: Path, tiny: Path) -> None:
    timeouts = replace(PATIENT, answer_deadline_s=LOAD_S)

    async def story() -> None:
        async with lesson(tmp_path, HOST, SEAT, hosts=[HOST], timeouts=timeouts) as given:
            seat, host = given.node(SEAT), given.node(HOST)
            await until(lambda: host.is_ready)
            first = host.worker
            models.add_model(tiny, host.folder / "tutor")
            await loaded(host)
            assert host.worker != first, "a new worker has loaded it"
            assert host.tutoring.state().model == "tiny"
            await until(lambda: seat.tutoring.answerers(0)[:1] == [HOST])

            ask = given.ask()
            await seat.tutoring.relay.ask(ask.raw)
            found = await ended(seat, ask.ask_id)
            answer = answer_in(found)
            assert answer.engine == "generative"
            assert "".join(texts(found)) == answer.text
            kinds = [type(each) for each in found]
            assert kinds.index(Quoted) < kinds.index(Token), "the passages come before the text"

            ask = given.ask()
            await seat.tutoring.relay.ask(ask.raw)
            await until(lambda: texts(messages(seat, ask.ask_id)))
            seat.tutoring.relay.cancel(ask.ask_id)
            found = await ended(seat, ask.ask_id)
            assert isinstance(found[-1], Failed)
            assert found[-1].code == "cancelled"
            await until(lambda: host.tutoring._supervisor.load.active == 0)

            ask = given.ask()
            await seat.tutoring.relay.ask(ask.raw)
            await until(lambda: texts(messages(seat, ask.ask_id)))
            assert host.worker is not None
            psutil.Process(host.worker).kill()
            found = await ended(seat, ask.ask_id, LOAD_S)
            kinds = [type(each) for each in found]
            assert kinds.count(Restarted) == 1
            again = found[kinds.index(Restarted) :]
            assert "".join(texts(again)) == answer_in(found).text

    run(story())


@pytest.mark.llm
def test_a_host_without_a_model_gets_that_of_another_host(tmp_path: Path, tiny: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, HOST, SEAT, hosts=[HOST, SEAT]) as given:
            models.add_model(tiny, given.node(HOST).folder / "tutor")
            other = given.node(SEAT)
            await loaded(other)
            assert other.tutoring.state().model == "tiny"
            assert other.tutoring.state().words == ""
            assert not list((other.folder / "tutor" / "arriving").iterdir())

    run(story())


@pytest.mark.llm
def test_what_waits_at_one_host_is_answered_by_another_that_is_free(tmp_path: Path, tiny: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, HOST, SEAT, hosts=[HOST, SEAT]) as given:
            seat, teacher, answered = given.node(SEAT), given.school.teacher, set[int]()
            models.add_model(tiny, given.node(HOST).folder / "tutor")
            await loaded(seat)
            await loaded(given.node(HOST))
            while SEAT not in answered:  # hosts compare once a second
                asks = [given.ask(author=teacher) for _ in range(3)]  # of one person, one runs at a time
                for ask in asks:
                    await seat.tutoring.relay.ask(ask.raw, HOST)
                answered = {answer_in(await ended(seat, ask.ask_id)).machine for ask in asks}

    run(story())


@pytest.mark.llm
def test_a_model_that_does_not_load_leaves_the_passages_and_is_told(tmp_path: Path, tiny: Path) -> None:
    async def story() -> None:
        async with lesson(tmp_path, HOST, hosts=[HOST]) as given:
            host = given.node(HOST)
            folder = host.folder / "tutor"
            models.add_model(tiny, folder)
            (folder / "models" / "tiny" / "config.json").write_text("{}")
            await until(lambda: host.tutoring.state().words)
            assert host.tutoring.state().engine == "extractive"
            ask = given.ask()
            await host.tutoring.relay.ask(ask.raw)
            found = await ended(host, ask.ask_id)
            assert answer_in(found).engine == "extractive"

    run(story())
