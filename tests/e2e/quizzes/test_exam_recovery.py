"""Attempts through backups, disaster recoveries, key resets and other faults."""

import asyncio
import dataclasses
import sqlite3
from contextlib import closing
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from lms_desktop.assessment.prompts import Response
from lms_desktop.client.audit import erasure
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.people import people
from lms_desktop.client.quizzes import autosaves, proctoring
from lms_desktop.client.quizzes.attempt import ACK_WAIT_S, SAVE_INTERVAL_S, resume_attempt, start_attempt
from lms_desktop.client.quizzes.autosaves import AttemptAnswers
from lms_desktop.client.quizzes.collecting import collect_attempts, load_attempt_histories
from lms_desktop.client.quizzes.publishing import load_staff_questions
from lms_desktop.client.quizzes.submitting import (
    read_response_file,
    read_submitted_answers,
    upload_response_file,
    uploaded_blobs,
)
from lms_desktop.client.quizzes.timing import AttemptClock
from lms_desktop.client.session import Session
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.node.blobs.reader import BlobReader
from lms_desktop.node.latest_values.replicator import FALLBACK_DELAY_S
from lms_desktop.protocol.latest_values import GetValues, ReadValues
from lms_desktop.school.deadlines import HOUR
from lms_desktop.school.people.people import list_accounts
from lms_desktop.school.quizzes.quiz_records import AttemptCheckpoint
from lms_desktop.school.records import linked_blob_manifests, list_records
from tests.e2e.lab import Classroom, sign_in
from tests.e2e.recovery_kit import read_recovery_key
from tests.node.blobs.files import overwrite_object
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.quizzes.exam_attempts import begin, essay, history_of, texts, wait_for_quorum
from tests.support.quizzes.exams import open_exam, write_essay
from tests.support.recovery.backups import back_up, restore_latest
from tests.support.recovery.orphans import abandoned_history


@pytest.fixture
def drawing(tmp_path: Path) -> Path:
    path = tmp_path / "drawing.txt"
    path.write_bytes(b"a cell")
    return path


async def drain_outbox(session: Session) -> None:
    async def is_drained() -> bool:
        return not await session.uncommitted_ids()

    await eventually(is_drained)


@async_test
async def test_backup_restores_submitted_and_open_attempts(
    classroom: Classroom, tmp_path: Path, drawing: Path
) -> None:
    school = classroom.school
    (share := tmp_path / "share").mkdir()
    (machine,) = create_demo_nodes(tmp_path / "new", ("N",))
    try:
        quiz = await open_exam(classroom.instructor, classroom.course, classroom.students)
        for student, text in zip(classroom.students, ("open", "submitted"), strict=True):
            attempt = await start_attempt(student, quiz.assignment)
            file = await upload_response_file(student, quiz, drawing, ())
            attempt.answer(Response(attempt.prompts[-2].item, files=(file,)))
            write_essay(attempt, text)
            await (attempt.tick() if text == "open" else attempt.submit())
            await drain_outbox(student)
        await back_up(classroom.admin, share)
        school.nodes[0].kill()
        await machine.restart()
        key = read_recovery_key(school.folder / "recovery-kit.pdf")
        await restore_latest(machine, share, key, classroom.passphrase("ines"))
        staff, student = [await sign_in(school, name, machine) for name in ("omar", "mia")]
        resumed = await resume_attempt(student, quiz.assignment)
        assert (resumed.is_autosave_missing, resumed.has_unreachable_uploads) == (False, False)
        (restored,) = resumed.responses[resumed.prompts[-2].item].files
        assert await read_response_file(student, restored) == b"a cell"
        await student.wait_for_outcome(await resumed.submit(), "")
        first, second = await load_attempt_histories(staff, quiz)
        assert (texts(first), texts(second)) == (["open"], ["submitted"])
        assert first.submitted is not None
        assert second.prompts(await load_staff_questions(staff, quiz)) == attempt.prompts
        assert await read_response_file(staff, file, second.versions[0].submission) == b"a cell"
    finally:
        machine.close()


@pytest.mark.parametrize("ending", ["submitted", "erased"])
@async_test
async def test_checkpoint_keeps_an_upload_until_it_is_submitted_or_erased(
    classroom: Classroom, drawing: Path, ending: str
) -> None:
    (node,), student = classroom.school.nodes, classroom.students[0]

    async def linked_blobs() -> list[bytes]:
        await drain_outbox(student)
        await student.query(list_records, AttemptCheckpoint.TYPE, 0, classroom.course)  # Commits the ledger.
        with closing(sqlite3.connect(node.data / "ledger.db")) as db:
            return linked_blob_manifests(db)

    quiz = await open_exam(classroom.instructor, classroom.course, [student])
    attempt = await start_attempt(student, quiz.assignment)
    file = await upload_response_file(student, quiz, drawing, ())
    attempt.answer(Response(attempt.prompts[-2].item, files=(file,)))
    (blob,) = uploaded_blobs(attempt.responses.values())
    await attempt.checkpoint()  # There is no autosave, so nothing else refers to the file.
    assert await linked_blobs() == [blob]

    async def is_deleted() -> bool:
        with closing(BlobReader(node.data / "blobs")) as blobs:
            return blobs.raw_manifest(blob) is None

    if ending == "submitted":
        await student.wait_for_outcome(await attempt.submit(), "")
    else:
        person = student.person.number
        content = await erasure.find_personal_content(classroom.admin, person=person)
        await erasure.erase(classroom.admin, entries=content.own, reason="Asked", person=person)
        await eventually(is_deleted)
    assert await linked_blobs() == []


@pytest.mark.slow
@async_test
async def test_autosaves_survive_a_recovery_that_lost_their_start(classroom: Classroom) -> None:
    school, numbers = classroom.school, [student.person.number for student in classroom.students]

    quiz = await open_exam(classroom.instructor, classroom.course)
    async with abandoned_history(classroom):
        await proctoring.start_sitting(classroom.instructor, quiz, numbers)
        for student, text in zip(classroom.students, ("continued", "collected"), strict=True):
            attempt = await start_attempt(student, quiz.assignment)
            write_essay(attempt, text)
            await attempt.tick()
    await wait_for_quorum(classroom.admin, True)
    staff, student = [await sign_in(school, name) for name in ("omar", "mia")]
    for session in classroom.students:
        await drain_outbox(session)  # The starts are resent, and rejected for lack of a sitting.
    live = await proctoring.load_live_attempts(staff, quiz)
    assert [attempt.is_start_missing for attempt in live] == [True, True]

    await proctoring.start_sitting(staff, quiz, numbers[:1])
    attempt = await start_attempt(student, quiz.assignment)
    await student.wait_for_outcome(await attempt.submit(), "")
    await collect_attempts(staff, quiz, await load_attempt_histories(staff, quiz))
    histories = await load_attempt_histories(staff, quiz)
    assert [(texts(history), history.is_start_missing) for history in histories if history.submitted] == [
        (["continued"], False),
        (["collected"], True),
    ]


@async_test
async def test_answers_signed_before_a_key_reset_stay_readable(classroom: Classroom) -> None:
    submitted, student, attempt = await begin(classroom)
    await student.wait_for_outcome(await attempt.submit(), "")
    abandoned, student, attempt = await begin(classroom)
    student.on_access_ended = lambda _reason: None  # A modified app stays signed in.
    (account,) = [row for row in await classroom.admin.query(list_accounts) if row.username == "mia"]
    invitation = await people.reinvite(classroom.admin, person=account)
    student = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
    write_essay(attempt, "written with the old key")
    await attempt.tick()
    assert attempt.error is not None
    await collect_attempts(classroom.instructor, abandoned, [await history_of(classroom, abandoned)])
    await Rewrapper(classroom.instructor).run()
    for quiz in (submitted, abandoned):
        history = await history_of(classroom, quiz)
        assert texts(history)[0] == "tilt"
        (version,) = (version for version in history.versions if not version.save.is_quarantined)
        assert version.submission is not None
        assert (await read_submitted_answers(student, version.submission)).answers == version.save.answers


def test_autosave_timers_add_up_to_less_than_two_seconds() -> None:
    assert ACK_WAIT_S + SAVE_INTERVAL_S + FALLBACK_DELAY_S < 2


@pytest.mark.slow
@async_test
async def test_typing_survives_a_kill_despite_a_stalled_query_and_upload(
    lab: Classroom, drawing: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    a, _b, c = lab.school.nodes
    quiz, student, attempt = await begin(lab)
    stalled = asyncio.Event()

    async def stall() -> None:
        stalled.set()
        await asyncio.Event().wait()

    async def is_replicated() -> bool:
        (version,) = (await history_of(lab, quiz)).versions
        request = GetValues(AttemptAnswers.TOPIC, quiz.assignment, 0)
        page = await a.link.call(ReadValues((await a.link.hello()).machine or 0, request))
        return (
            attempt.is_saved
            and upload in version.save.answers.responses
            and version.save.value.raw in dict(page.values)
        )

    file = await upload_response_file(student, quiz, drawing, ())
    upload = Response(attempt.prompts[-2].item, files=(file,))
    (blob,) = uploaded_blobs([upload])
    overwrite_object(c.data / "blobs", blob, b"lost")
    monkeypatch.setattr(attempt, "refresh", stall)
    attempt.set_away(True)  # Makes a heartbeat due.
    autosave = asyncio.create_task(attempt.run())
    await stalled.wait()
    attempt.answer(upload)
    write_essay(attempt, "last words")
    await eventually(is_replicated)
    assert attempt.ack is not None
    assert not attempt.ack.durable
    autosave.cancel()
    c.kill()
    resumed = await resume_attempt(await sign_in(lab.school, "mia", a), quiz.assignment)
    assert (essay(resumed), resumed.has_unreachable_uploads) == ("last words", True)
    assert (await resumed.save(10)).durable


@pytest.mark.parametrize("has_checkpoint", [False, True])
@async_test
async def test_opening_an_attempt_without_its_autosave_does_not_displace_it(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch, has_checkpoint: bool
) -> None:
    quiz, student, attempt = await begin(classroom, "")
    if has_checkpoint:
        await attempt.checkpoint()
        await drain_outbox(student)
    write_essay(attempt, "tilt")
    await attempt.save()
    with monkeypatch.context() as unreachable:
        unreachable.setattr(autosaves, "read_values", AsyncMock(side_effect=lambda *_args, **_kwargs: []))
        await (await resume_attempt(student, quiz.assignment)).save()
    assert texts(await history_of(classroom, quiz))[0] == "tilt"
    assert essay(await resume_attempt(student, quiz.assignment)) == "tilt"


@async_test
async def test_a_jump_of_the_leaders_clock_does_not_end_attempts(classroom: Classroom) -> None:
    quiz, student, attempt = await begin(classroom)
    before_jump = attempt.row.started - HOUR
    clock = AttemptClock(before_jump, lambda: 0.0)
    await clock.sync(student)
    assert clock.now_ms() == before_jump
    (live,) = await proctoring.load_live_attempts(classroom.instructor, quiz)
    assert not dataclasses.replace(live, now=live.now + HOUR).is_overdue
    assert dataclasses.replace(live, now=live.now + HOUR, silent_ms=HOUR).is_overdue
