"""Tutor requests: the answer is verified, the stream ends once, and exactly one exchange is stored.

The node and its ledger are real. The tutor is scripted so that it can lie, restart or stall on demand.
"""

from collections.abc import Callable, Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import partial
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from lms_desktop.client.connection.timeouts import UNATTENDED
from lms_desktop.client.errors import InvalidInputError, NodeRequestError, SignedOutError, TutorDisabledError
from lms_desktop.client.formatting import format_deadline
from lms_desktop.client.keys.encryption import EXCHANGE, ExchangeContent, encrypt_item
from lms_desktop.client.session import CommandRef, Session
from lms_desktop.client.tutor import conversations, insights, tutor, tutor_settings, tutor_trials
from lms_desktop.client.tutor.exchanges import Exchange
from lms_desktop.client.tutor.tutor import TextDelta, TutorAnswered, TutorFailed, TutorRequest, TutorUpdate
from lms_desktop.demo import tutoring
from lms_desktop.protocol import tutor as tutor_protocol
from lms_desktop.protocol.local import TutorState
from lms_desktop.protocol.question_lists import TrialQuestion
from lms_desktop.school.tutor.tutor import (
    TutorExchange,
    TutorMode,
    list_conversation_exchanges,
    list_course_exchanges,
)
from lms_desktop.trust import tutor_messages
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.tutor_messages import AnswerStatus, TutorAnswer, TutorQuestion
from tests.client.scripted_tutor import QUOTE, ScriptedTutor
from tests.client.tutor.scripted_session import QUOTED, RELEVANT, collect_updates, scripted_session
from tests.e2e.lab import HOUR_MS, Classroom
from tests.support.async_tests import async_test

Script = Callable[[TutorQuestion], Sequence[tutor_protocol.AnswerUpdate]]


def new_request(
    session: Session, room: Classroom, text: str = "Why halve?", *, conversation: bytes | None = None
) -> TutorRequest:
    """Create a request about the assignment, by default in a new conversation."""
    conversation_id = conversation or tutor.new_conversation_id()
    return tutor.ask(
        session, course=room.course, assignment=room.assignment, conversation=conversation_id, text=text
    )


async def await_answer(request: TutorRequest) -> Exchange:
    """Run a request that must succeed, and return its exchange."""
    last = (await collect_updates(request))[-1]
    assert isinstance(last, TutorAnswered)
    return last.exchange


async def count_exchanges(room: Classroom) -> int:
    """Return the number of the course's exchanges in the ledger."""
    return len(await room.instructor.query(list_course_exchanges, room.course, 0, 0))


@async_test
async def test_exchange_is_stored_once_and_readable_only_by_author_and_staff(classroom: Classroom) -> None:
    async with scripted_session(classroom) as (session, _):
        before, conversation_id = await count_exchanges(classroom), tutor.new_conversation_id()
        updates = await collect_updates(new_request(session, classroom, conversation=conversation_id))
        kinds = [type(update) for update in updates]
        assert kinds == [
            tutor.QuestionQueued,
            tutor.TutorRelevance,
            tutor.TutorSources,
            tutor.TutorAnswered,
        ]
        last = updates[-1]
        assert isinstance(last, TutorAnswered)
        exchange = last.exchange
        assert (exchange.question, exchange.status) == ("Why halve?", AnswerStatus.ANSWERED)
        assert [source.quote for source in exchange.sources] == [QUOTE]
        assert (exchange.answered_by, exchange.score, exchange.is_extractive) == ("A", 512, True)
        assert last.sent is not None
        assert not last.sent.is_pending
        assert await count_exchanges(classroom) == before + 1

        loaded = await conversations.load_conversation(session, conversation=conversation_id)
        assert loaded.exchanges == (exchange,)
        listed = await conversations.list_own_conversations(session, course=classroom.course)
        assert [
            (conversation.first_question, len(conversation.exchanges))
            for conversation in listed
            if conversation.first_exchange.conversation == conversation_id
        ] == [("Why halve?", 1)]
        for_staff = await conversations.list_course_exchanges(classroom.instructor, course=classroom.course)
        assert for_staff[0] == exchange

        other = classroom.students[1]
        with pytest.raises(InvalidInputError):
            await conversations.list_course_exchanges(other, course=classroom.course)
        with pytest.raises(InvalidInputError):
            await conversations.load_conversation(other, conversation=conversation_id)
        rows = await other.query(list_conversation_exchanges, conversation_id)
        for read in (conversations.decrypt_own_exchanges, conversations.decrypt_exchanges_as_staff):
            (unreadable,) = await read(other, rows)
            assert unreadable.error
            assert (unreadable.question, unreadable.text, unreadable.sources) == ("", "", ())


@async_test
async def test_an_unconfirmed_answer_is_not_called_a_gap_in_the_course(classroom: Classroom) -> None:
    invention = "Ann Halver discovered it in 1953."
    replies = {
        "Who discovered binary search?": {"text": invention, "unsupported": ((0, len(invention)),)},
        "What is a heap?": {"text": "", "unsupported": ()},
        "Why halve?": {"text": "It is faster.", "unsupported": (), "reason": "weak_match"},
    }
    async with scripted_session(classroom) as (session, link):
        link.script = lambda question: (
            tutor_protocol.AnswerSigned(
                link.sign_answer(
                    question, **{"reason": "on_topic", "engine": "generative", **replies[question.text]}
                )
            ),
        )
        live = [await await_answer(new_request(session, classroom, text)) for text in replies]
    stored = await conversations.list_course_exchanges(classroom.instructor, course=classroom.course)
    assert all(exchange in stored for exchange in live)
    assert [(exchange.text, exchange.reason) for exchange in live[:2]] == [
        ("", "I could not confirm my answer from the course, so it is not shown."),
        ("", "I found no answer in the course."),
    ]
    groups = insights.group_questions(live, {live[0].author})
    assert [group.title for group in groups.unconfirmed] == ["Who discovered binary search?"]
    assert [group.title for group in groups.not_covered] == ["What is a heap?"]
    assert [group.exchanges[0].question for group in groups.pages] == ["Why halve?"]


@async_test
async def test_the_demo_reads_ahead_until_the_model_writes_and_stores_nothing(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    states = [TutorState("host", engine=engine, state="ready") for engine in ("extractive", "generative")]
    get_state = AsyncMock(side_effect=states)
    monkeypatch.setattr(tutor, "get_tutor_state", get_state)
    monkeypatch.setattr(tutoring, "MODEL_POLL_S", 0)
    stored = await conversations.list_course_exchanges(classroom.instructor, course=classroom.course)
    async with scripted_session(classroom) as (session, link):
        writing = tutor_protocol.StageChanged(tutor_protocol.AnswerStage.WRITING)
        link.script = lambda _question: (RELEVANT, QUOTED, writing)
        await tutoring.read_ahead(session, classroom.course, "Why halve?")
    assert get_state.await_count == len(states)
    (question,) = link.questions
    assert link.cancelled == [question.question_id]
    assert await conversations.list_course_exchanges(classroom.instructor, course=classroom.course) == stored


@async_test
async def test_follow_up_history_omits_declined_questions(classroom: Classroom) -> None:
    async with scripted_session(classroom) as (session, link):
        conversation_id, default_script = tutor.new_conversation_id(), link.script
        first = await await_answer(new_request(session, classroom, conversation=conversation_id))

        def decline(question: TutorQuestion) -> tuple[tutor_protocol.AnswerUpdate, ...]:
            raw = link.sign_answer(
                question, status=tutor_messages.AnswerStatus.DECLINED, reason="Not of this course."
            )
            relevance = tutor_protocol.RelevanceChecked(
                tutor_messages.AnswerStatus.DECLINED, 90, 380, "Not of this course.", None
            )
            return relevance, tutor_protocol.AnswerSigned(raw)

        link.script = decline
        declined = await await_answer(
            new_request(session, classroom, "Who won the cup?", conversation=conversation_id)
        )
        assert (declined.status, declined.reason) == (AnswerStatus.DECLINED, "Not of this course.")
        link.script = default_script
        await await_answer(new_request(session, classroom, "why?", conversation=conversation_id))
        assert link.questions[-1].history == (("Why halve?", first.text),)
        loaded = await conversations.load_conversation(session, conversation=conversation_id)
        assert [exchange.question for exchange in loaded.exchanges] == [
            "Why halve?",
            "Who won the cup?",
            "why?",
        ]


@async_test
async def test_explanation_has_the_history_of_the_deferred_question_and_then_replaces_it(
    classroom: Classroom,
) -> None:
    async with scripted_session(classroom) as (session, link):
        ask = partial(new_request, session, classroom, conversation=tutor.new_conversation_id())
        await await_answer(ask("Why halve?"))
        deferred = await await_answer(ask("Simpler, please"))
        explain = ask(deferred.question)
        explain.explains = deferred
        await await_answer(explain)
        await await_answer(ask("And then?"))
        _, original, repeated, following = link.questions
        assert (repeated.will_wait, repeated.history) == (True, original.history)
        assert [question for question, _ in following.history] == ["Why halve?", "Simpler, please"]


@async_test
async def test_trial_question_has_history_and_is_not_stored(classroom: Classroom) -> None:
    async with scripted_session(classroom) as (session, link):
        before = await count_exchanges(classroom)
        exchange = await tutor_trials.try_question(
            session,
            course=classroom.course,
            assignment=None,
            question=TrialQuestion("Why?", "Why halve?"),
        )
        assert (exchange.question, exchange.status) == ("Why?", AnswerStatus.ANSWERED)
        assert link.questions[-1].history == (("Why halve?", ""),)
        assert await count_exchanges(classroom) == before
        assert await conversations.list_pending_exchanges(session) == []


def _altered(link: ScriptedTutor, question: TutorQuestion) -> bytes:
    raw = link.sign_answer(question).replace(b"halves", b"triple")
    assert TutorAnswer.parse(raw).text != TutorAnswer.parse(link.sign_answer(question)).text
    return raw


def _signed_with_wrong_key(link: ScriptedTutor, question: TutorQuestion) -> bytes:
    return link.sign_answer(question, key=SigningKey(random_bytes(32)))


def _from_unknown_machine(link: ScriptedTutor, question: TutorQuestion) -> bytes:
    return link.sign_answer(question, machine=question.author)


def _to_another_question(link: ScriptedTutor, question: TutorQuestion) -> bytes:
    other = TutorQuestion(
        author=question.author,
        course=question.course,
        assignment=question.assignment,
        question_id=question.question_id,
        time_ms=question.time_ms,
        text="Another question?",
    ).sign(bytes(32), SigningKey(random_bytes(32)))
    return link.sign_answer(other)


def _malformed(link: ScriptedTutor, question: TutorQuestion) -> bytes:
    return b"\x01"


Forgery = Callable[[ScriptedTutor, TutorQuestion], bytes]
FORGERIES: tuple[Forgery, ...] = (
    _altered,
    _signed_with_wrong_key,
    _from_unknown_machine,
    _to_another_question,
    _malformed,
)


@pytest.mark.parametrize("forge", FORGERIES)
@async_test
async def test_forged_answer_is_rejected(classroom: Classroom, forge: Forgery) -> None:
    async with scripted_session(classroom) as (session, link):
        before = await count_exchanges(classroom)
        link.script = lambda question: (
            QUOTED,
            TextDelta("Believe me."),
            tutor_protocol.AnswerSigned(forge(link, question)),
        )
        last = (await collect_updates(new_request(session, classroom)))[-1]
        assert isinstance(last, TutorFailed)
        assert last.code == "false_answer"
        assert last.exchange is not None
        assert (last.exchange.status, last.exchange.text) == (AnswerStatus.UNFINISHED, "")
        assert await count_exchanges(classroom) == before + 1


@async_test
async def test_stored_exchange_with_forged_answer_is_flagged_to_staff(classroom: Classroom) -> None:
    async with scripted_session(classroom) as (session, link):
        await collect_updates(new_request(session, classroom))
        (question,) = link.questions
        staff, own = (
            await session.decryptor.staff_recipient(classroom.course),
            session.decryptor.own_recipient(),
        )
        fields = ExchangeContent(question.raw, _signed_with_wrong_key(link, question), "", "")

        def forged(command_id: CommandRef) -> TutorExchange:
            context = command_id.context(EXCHANGE, classroom.course, classroom.assignment)
            content = encrypt_item(fields, context, staff=staff, student=own)
            conversation_id = tutor.new_conversation_id()
            return TutorExchange(
                classroom.course,
                classroom.assignment,
                conversation_id,
                question.time_ms,
                link.machine,
                1,
                content,
            )

        await session.send(forged, label="forged")
        newest, honest, *_ = await conversations.list_course_exchanges(
            classroom.instructor, course=classroom.course
        )
        assert "did not sign" in newest.error
        assert (newest.question, newest.text, newest.sources) == ("", "", ())
        assert (honest.error, honest.status) == ("", AnswerStatus.ANSWERED)


@async_test
async def test_replayed_exchange_with_new_timestamp_is_flagged_to_staff(classroom: Classroom) -> None:
    async with scripted_session(classroom) as (session, link):
        await collect_updates(new_request(session, classroom))
        (question,) = link.questions
        staff, own = (
            await session.decryptor.staff_recipient(classroom.course),
            session.decryptor.own_recipient(),
        )
        fields = ExchangeContent(question.raw, link.sign_answer(question), "", "")

        def replayed(command_id: CommandRef) -> TutorExchange:
            context = command_id.context(EXCHANGE, classroom.course, classroom.assignment)
            content = encrypt_item(fields, context, staff=staff, student=own)
            conversation_id = tutor.new_conversation_id()
            return TutorExchange(
                classroom.course,
                classroom.assignment,
                conversation_id,
                question.time_ms + HOUR_MS,
                link.machine,
                1,
                content,
            )

        await session.send(replayed, label="again")
        newest, honest, *_ = await conversations.list_course_exchanges(
            classroom.instructor, course=classroom.course
        )
        assert "does not match the signed question" in newest.error
        assert (newest.question, newest.text) == ("", "")
        assert honest.error == ""


@async_test
async def test_stream_resumes_at_its_offset_and_restarts_with_the_node(classroom: Classroom) -> None:
    async with scripted_session(classroom) as (session, link):
        before, updates = await count_exchanges(classroom), list[TutorUpdate]()
        link.script = lambda question: (TextDelta("one "), TextDelta("two "))
        async for update in new_request(session, classroom):
            updates.append(update)
            match update:
                case TextDelta("two "):
                    link.emit(TextDelta("three"))
                case TextDelta("three"):
                    link.script = lambda question: (
                        TextDelta("four"),
                        tutor_protocol.AnswerSigned(link.sign_answer(question)),
                    )
                    link.simulate_restart()
        tokens = [update.text for update in updates if isinstance(update, TextDelta)]
        assert tokens == ["one ", "two ", "three", "four"]
        assert isinstance(updates[3], tutor.AnswerRestarted)
        first, second = link.questions
        assert first == second, "the identical question is resent"
        assert link.reads == [0, 2, 3, 0]
        assert isinstance(updates[-1], TutorAnswered)
        assert await count_exchanges(classroom) == before + 1


@async_test
async def test_cancelled_answer_is_stored_as_unfinished(classroom: Classroom) -> None:
    async with scripted_session(classroom) as (session, link):
        before, conversation_id, last = (
            await count_exchanges(classroom),
            tutor.new_conversation_id(),
            None,
        )
        link.script = lambda question: (QUOTED, TextDelta("Half of "))
        request = new_request(session, classroom, conversation=conversation_id)
        async for last in request:
            if isinstance(last, TextDelta):
                await request.cancel()
        assert isinstance(last, TutorFailed)
        assert last.code == "cancelled"
        assert request.id in link.cancelled
        (exchange,) = (await conversations.load_conversation(session, conversation=conversation_id)).exchanges
        assert exchange == last.exchange
        assert (exchange.status, exchange.text) == (AnswerStatus.UNFINISHED, "")
        assert "stopped" in exchange.reason
        assert await count_exchanges(classroom) == before + 1


@async_test
async def test_closing_the_iterator_cancels_and_stores_one_exchange(classroom: Classroom) -> None:
    async with scripted_session(classroom) as (session, link):
        before, request = await count_exchanges(classroom), new_request(session, classroom)
        link.script = lambda question: (TextDelta("Half of "),)
        async with aclosing(aiter(request)) as updates:
            async for update in updates:
                assert update == TextDelta("Half of ")
                break
        assert link.cancelled == [request.id]
        assert await count_exchanges(classroom) == before + 1


@pytest.mark.parametrize("end_session", [Session.lock, Session.sign_out])
@async_test
async def test_lock_or_sign_out_ends_the_request_and_stores_nothing(
    classroom: Classroom, end_session: Callable[[Session], None]
) -> None:
    async with scripted_session(classroom) as (session, link):
        before, request, last = await count_exchanges(classroom), new_request(session, classroom), None
        link.script = lambda question: (TextDelta("Half of "),)
        async for last in request:
            if isinstance(last, TextDelta):
                end_session(session)
        assert isinstance(last, TutorFailed)
        assert (last.code, last.exchange) == ("locked", None)
        assert request.id in link.cancelled
        assert await count_exchanges(classroom) == before
        with pytest.raises(SignedOutError):
            await collect_updates(new_request(session, classroom))


@async_test
async def test_stalled_tutor_or_unreachable_node_ends_the_request(classroom: Classroom) -> None:
    async with scripted_session(classroom, replace(UNATTENDED, tutor_silence_s=0.3)) as (session, link):
        before = await count_exchanges(classroom)
        link.script = lambda question: (tutor_protocol.QuestionQueued(3, 9_000),)
        last = (await collect_updates(new_request(session, classroom)))[-1]
        assert isinstance(last, TutorFailed)
        assert (last.code, last.retryable) == ("deadline", True)
        assert len(link.cancelled) == 1
    async with scripted_session(classroom) as (session, link):
        link.script = lambda question: (tutor_protocol.QuestionQueued(3, 9_000),)
        updates = []
        async for update in new_request(session, classroom):
            updates.append(update)
            link.is_unreachable = True
        last = updates[-1]
        assert isinstance(last, TutorFailed)
        assert last.code == "unreachable"
        assert await count_exchanges(classroom) == before + 2


@async_test
async def test_disabled_tutor_reports_reason_and_end_time(
    classroom: Classroom,
) -> None:
    async with scripted_session(classroom) as (session, link):
        setting, *_ = await tutor_settings.list_settings(classroom.instructor, course=classroom.course)
        assert (setting.revision, setting.assignment) == (None, 0)
        ends = await session.now_ms() + HOUR_MS
        mode = TutorMode
        staff = classroom.instructor
        await tutor_settings.update_setting(
            staff, setting=setting, mode=mode.OFF, ends_ms=ends, reason="Test."
        )
        with pytest.raises(TutorDisabledError) as caught:
            await collect_updates(new_request(session, classroom))
        assert (caught.value.reason, caught.value.until_ms) == ("Test.", ends)
        assert format_deadline(ends, session.zone) in caught.value.message
        assert not link.questions
        setting, *_ = await tutor_settings.list_settings(staff, course=classroom.course)
        assert (setting.is_active_at(ends), setting.mode) == (True, mode.OFF)
        await tutor_settings.update_setting(staff, setting=setting, mode=mode.ON)
        assert await await_answer(new_request(session, classroom))


@async_test
async def test_rejected_question_fails_early_and_stores_nothing(classroom: Classroom) -> None:
    async with scripted_session(classroom) as (session, link):
        before = await count_exchanges(classroom)
        for text in ("", " \n", "x" * (tutor.MAX_QUESTION_LENGTH + 1)):
            with pytest.raises(InvalidInputError):
                await collect_updates(new_request(session, classroom, text))
        link.rejection = NodeRequestError("tutor_limit", "60 questions an hour may be asked here.")
        with pytest.raises(NodeRequestError, match="60 questions"):
            await collect_updates(new_request(session, classroom))
        link.rejection = None
        link.script = lambda question: (tutor_protocol.WorkerBusy(),)
        assert await collect_updates(new_request(session, classroom)) == [tutor.WorkerBusy()]
        assert await count_exchanges(classroom) == before


@async_test
async def test_a_conversation_is_saved_as_pdf_and_as_text(classroom: Classroom, tmp_path: Path) -> None:
    async with scripted_session(classroom) as (session, _):
        conversation_id = tutor.new_conversation_id()
        await await_answer(new_request(session, classroom, conversation=conversation_id))
        plain = await conversations.export_conversation(
            session, conversation=conversation_id, destination=tmp_path / "conversation.txt"
        )
        for expected in ("Why halve?", QUOTE, session.person.name, "Testing"):
            assert expected in plain.read_text("utf-8")
        assert plain.read_text("utf-8").count(QUOTE) == 1  # with its place alone
        pdf = await conversations.export_conversation(
            session, conversation=conversation_id, destination=tmp_path / "conversation.pdf"
        )
        assert pdf.read_bytes().startswith(b"%PDF-")
