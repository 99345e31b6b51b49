"""Questions answered end to end, by a GPU host or by the light tutor on the student's machine."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import pytest

from lms_desktop.client.machines.machines import SAMPLE_QUESTION
from lms_desktop.node.errors import PeerError
from lms_desktop.node.tutoring import dispatcher
from lms_desktop.protocol.tutor import (
    SAMPLE_COURSE,
    SAVED_SLOTS_FOLDER,
    AnswerFailed,
    AnswerSigned,
    AnswerUpdate,
    HostUsage,
    QuestionQueued,
    RelevanceChecked,
    SourcesRetrieved,
)
from lms_desktop.trust.tutor_messages import AnswerStatus, TutorAnswer, TutorQuestion
from tests.node.tutoring.cluster import (
    HEAPS,
    TutorCluster,
    TutorNode,
    final_answer,
    run,
    tutor_cluster,
    updates_for,
    wait_finished,
)
from tests.support.async_tests import async_test
from tests.support.polling import eventually

pytestmark = pytest.mark.slow

HOST, WORKSTATION, OTHER = 4, 6, 2


def signed_answer(
    cluster: TutorCluster, question: TutorQuestion, updates: Sequence[AnswerUpdate], machine: int
) -> TutorAnswer:
    """Return the answer in a question's updates, verified as an app would verify it."""
    answer = final_answer(updates)
    school = cluster.school
    assert answer.verify(school.cluster_id, school.machines[machine].public)
    assert answer.machine == machine
    assert answer.question_digest == question.digest(school.cluster_id)
    return answer


async def hold_questions(host: TutorNode) -> None:
    """Stop a host from dispatching questions, so that they stay in flight."""
    await eventually(lambda: host.is_ready)
    host.tutoring.dispatcher.paused = True
    host.tutoring._watch_model = lambda: None  # type: ignore[method-assign]


async def ask_and_wait(node: TutorNode, question: TutorQuestion) -> tuple[AnswerUpdate, ...]:
    """Ask a question through a node and return all its updates."""
    await eventually(lambda: node.tutoring.candidates(question.author))
    await node.tutoring.relay.submit(question.raw)
    return await wait_finished(node, question.question_id)


@async_test
async def test_the_host_answers_for_another_machine(tmp_path: Path) -> None:
    async with tutor_cluster(tmp_path, hosts=[HOST]) as cluster:
        workstation, question = cluster.node(WORKSTATION), cluster.make_question()
        updates = await ask_and_wait(workstation, question)
        answer = signed_answer(cluster, question, updates, HOST)
        assert answer.status is AnswerStatus.ANSWERED
        assert answer.engine == "extractive"
        assert answer.sources[0].page == 1
        assert HEAPS[1] in answer.sources[0].quote
        kinds = [type(update) for update in updates]
        assert kinds[0] is QuestionQueued
        assert kinds.index(RelevanceChecked) < kinds.index(SourcesRetrieved) < kinds.index(AnswerSigned)
        assert cluster.node(HOST).worker_pid is not None
        assert workstation.worker_pid is None, "nobody else runs a worker while a host can be reached"
        assert cluster.node(OTHER).worker_pid is None


@async_test
async def test_without_a_host_the_students_own_machine_answers(tmp_path: Path) -> None:
    async with tutor_cluster(tmp_path) as cluster:
        workstation, question = cluster.node(WORKSTATION), cluster.make_question()
        answer = signed_answer(cluster, question, await ask_and_wait(workstation, question), WORKSTATION)
        assert answer.status is AnswerStatus.ANSWERED
        assert HEAPS[1] in answer.sources[0].quote
        assert [number for number in (HOST, OTHER, WORKSTATION) if cluster.node(number).worker_pid] == [
            WORKSTATION
        ]


@async_test
async def test_off_topic_question_is_declined_with_a_reason(tmp_path: Path) -> None:
    async with tutor_cluster(tmp_path, WORKSTATION, HOST) as cluster:
        question = cluster.make_question("Which football team won the cup last year?")
        answer = signed_answer(
            cluster, question, await ask_and_wait(cluster.node(WORKSTATION), question), WORKSTATION
        )
        assert answer.status is AnswerStatus.DECLINED
        assert answer.reason
        assert (answer.engine, answer.text) == ("", "")
        assert len(answer.sources) == 1, "the nearest passage"


@async_test
async def test_gpu_host_role_starts_and_stops_the_worker(tmp_path: Path) -> None:
    async with tutor_cluster(tmp_path) as cluster:
        await cluster.nodes.leader()
        host, workstation = cluster.node(HOST), cluster.node(WORKSTATION)
        cluster.set_gpu_host(HOST)
        await eventually(lambda: host.is_ready)
        question = cluster.make_question()
        signed_answer(cluster, question, await ask_and_wait(workstation, question), HOST)
        cluster.set_gpu_host(HOST, enabled=False)
        await eventually(lambda: host.worker_pid is None and not workstation.tutoring._hosts)
        question = cluster.make_question()
        signed_answer(cluster, question, await ask_and_wait(workstation, question), WORKSTATION)


@async_test
async def test_the_app_pauses_reading_ahead_and_untagging_deletes_the_slots(
    tmp_path: Path,
) -> None:
    async with tutor_cluster(tmp_path, hosts=[HOST]) as cluster:
        host = cluster.node(HOST)
        courses = (cluster.school.course,)
        await eventually(lambda: host.tutoring._usage_sent == HostUsage(False, courses))
        host.tutoring.note_app()
        await eventually(lambda: host.tutoring._usage_sent == HostUsage(True, courses))
        await eventually(lambda: host.is_ready)
        slots = host.folder / "tutor" / SAVED_SLOTS_FOLDER
        slots.mkdir()
        (slots / "1.page.passage.0").write_bytes(b"course text")
        cluster.set_gpu_host(HOST, enabled=False)
        await eventually(lambda: not slots.exists())


@async_test
async def test_a_lost_hosts_questions_are_answered_by_the_students_own_machine(tmp_path: Path) -> None:
    async with tutor_cluster(tmp_path, hosts=[HOST]) as cluster:
        workstation, question = cluster.node(WORKSTATION), cluster.make_question()
        await hold_questions(cluster.node(HOST))
        await eventually(lambda: list(workstation.tutoring.candidates(question.author)) == [HOST])
        await workstation.tutoring.relay.submit(question.raw)
        await cluster.nodes.stop(HOST)
        signed_answer(cluster, question, await wait_finished(workstation, question.question_id), WORKSTATION)


@async_test
async def test_questions_follow_the_gpu_host_role(tmp_path: Path) -> None:
    async with tutor_cluster(tmp_path, hosts=[HOST]) as cluster:
        await cluster.nodes.leader()
        workstation, question = cluster.node(WORKSTATION), cluster.make_question()
        await hold_questions(cluster.node(HOST))
        await eventually(lambda: list(workstation.tutoring.candidates(question.author)) == [HOST])
        await workstation.tutoring.relay.submit(question.raw)
        cluster.set_gpu_host(OTHER)
        cluster.set_gpu_host(HOST, enabled=False)
        signed_answer(cluster, question, await wait_finished(workstation, question.question_id), OTHER)


@async_test
async def test_an_administrator_asks_any_host_a_sample_question(tmp_path: Path) -> None:
    async with tutor_cluster(tmp_path, hosts=[HOST, OTHER]) as cluster:
        workstation = cluster.node(WORKSTATION)
        await eventually(lambda: len(workstation.tutoring.candidates(0)) == 2)
        for host in (HOST, OTHER):
            question = cluster.make_question(
                SAMPLE_QUESTION, course=SAMPLE_COURSE, author=cluster.school.admin
            )
            await workstation.tutoring.relay.submit(question.raw, host)
            answer = signed_answer(
                cluster, question, await wait_finished(workstation, question.question_id), host
            )
            assert "spring in the mountains" in answer.sources[0].quote
        with pytest.raises(PeerError, match="must be enrolled"):
            await workstation.tutoring.relay.submit(
                cluster.make_question(SAMPLE_QUESTION, course=SAMPLE_COURSE).raw
            )


def test_two_hosts_share_the_load(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(dispatcher, "MAX_QUESTIONS_PER_STUDENT", 30)

    async def scenario() -> None:
        async with tutor_cluster(tmp_path, hosts=[HOST, OTHER]) as cluster:
            hosts, workstation = [cluster.node(HOST), cluster.node(OTHER)], cluster.node(WORKSTATION)
            for host in hosts:
                await hold_questions(host)
            await eventually(lambda: len(workstation.tutoring.candidates(0)) == 2)
            await eventually(lambda: all(len(host.tutoring.candidates(0)) == 2 for host in hosts))
            instructor = cluster.school.instructor  # exempt from the hourly limit
            for _ in range(3):  # a host serves at most 16 requests from one computer at a time
                questions = [cluster.make_question(author=instructor) for _ in range(10)]
                await asyncio.gather(*(workstation.tutoring.relay.submit(each.raw) for each in questions))
            assert [host.tutoring.dispatcher.open_count for host in hosts] == [15, 15]

    run(scenario())


@async_test
async def test_question_is_resent_to_a_restarted_host(tmp_path: Path) -> None:
    async with tutor_cluster(tmp_path, hosts=[HOST]) as cluster:
        workstation, host = cluster.node(WORKSTATION), cluster.node(HOST)
        await hold_questions(host)
        question = cluster.make_question()
        await eventually(lambda: workstation.tutoring.candidates(question.author)[:1] == [HOST])
        await workstation.tutoring.relay.submit(question.raw)
        await cluster.nodes.stop(HOST)
        cluster.start(HOST)
        signed_answer(cluster, question, await wait_finished(workstation, question.question_id), HOST)


@async_test
async def test_cancelled_question_ends_once(tmp_path: Path) -> None:
    async with tutor_cluster(tmp_path, hosts=[HOST]) as cluster:
        workstation, host = cluster.node(WORKSTATION), cluster.node(HOST)
        await hold_questions(host)
        question = cluster.make_question()
        await eventually(lambda: workstation.tutoring.candidates(question.author)[:1] == [HOST])
        await workstation.tutoring.relay.submit(question.raw)
        workstation.tutoring.relay.cancel(question.question_id)
        (*_, end) = await wait_finished(workstation, question.question_id)
        assert isinstance(end, AnswerFailed)
        assert end.code == "cancelled"
        await eventually(lambda: host.tutoring.dispatcher.open_count == 0)
        workstation.tutoring.relay.cancel(question.question_id)
        assert [type(update) for update in updates_for(workstation, question.question_id)].count(
            AnswerFailed
        ) == 1
