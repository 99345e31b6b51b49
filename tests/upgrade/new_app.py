"""What tests do in the next release's app. Run these functions with `Release.call`."""

import asyncio
import pickle
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path
from pkgutil import resolve_name
from typing import Any, NamedTuple
from unittest.mock import patch

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, build_quiz
from lms_desktop.client.connection.node_client import NodeClient
from lms_desktop.client.connection.rules_gate import RulesGate
from lms_desktop.client.connection.timeouts import UNATTENDED
from lms_desktop.client.courses.course import add_assignment, get_assignment
from lms_desktop.client.errors import CommandRejectedError, FeatureUnavailableError
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.settings import save_scheme
from lms_desktop.client.quizzes.attempt import resume_attempt
from lms_desktop.client.records import load_records, save_record
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.client.submissions.submit import wait_for_submission
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.school.deadlines import DAY
from tests.support.fast_kdf import derive_quickly, use_kdf
from tests.support.quizzes.exam_attempts import essay
from tests.support.quizzes.exams import open_exam, write_essay


class Desk(NamedTuple):
    """Where the instructor signs in, and the IDs that they work with."""

    data: Path
    user_data: Path
    passphrase: str
    course: int
    assignment: int
    student: int


def _new(name: str) -> Any:
    """Import something that only the next release has, or has in this form."""
    return resolve_name(f"lms_desktop.{name}")


@asynccontextmanager
async def _signed_in(desk: Desk) -> AsyncIterator[Session]:
    with closing(NodeClient(desk.data, UNATTENDED)) as link:
        link.start()
        yield await signin.sign_in(
            link, username="omar", passphrase=desk.passphrase, user_data=desk.user_data
        )


async def _use_field(session: Session, desk: Desk) -> int:
    due = await session.now_ms() + DAY
    content = _new("school.courses.assignments:Assignment")(
        "Timed", "", None, due, session.zone, 100, made_up_number=45
    )
    sent = await add_assignment(session, course=desk.course, content=content, paths=())
    assert (await get_assignment(session, sent.record_id)).content == content
    return sent.record_id


async def _use_encrypted_field(session: Session, desk: Desk, grace_minutes: int = 15) -> int:
    late = _new("assessment.grading_scheme:LatePolicy")(1000, grace_minutes=grace_minutes)
    await save_scheme(session, course=desk.course, scheme=GradingScheme(late=late), replaces=None)
    assert (await load_gradebook(session, course=desk.course)).scheme.late == late
    return desk.course


async def _use_record_type(session: Session, desk: Desk) -> int:
    note = _new("school.reading_notes:ReadingNote")("p. 4")
    sent = await save_record(session, note, course=desk.course, student=desk.student)
    assert [record.content for record in await load_records(session, type(note), course=desk.course)] == [
        note
    ]
    return sent.record_id


async def _use_question_type(session: Session, desk: Desk) -> int:
    bank = {0: QuizItem("Exams are fun.", _new("assessment.types.poll:Poll")())}
    key = build_quiz(QuizPlan((FixedQuestion(0),), QuizSettings()), bank, b"secret")
    return (await open_exam(session, desk.course, key=key)).assignment


async def _use_command(session: Session, desk: Desk) -> int:
    module = _new("school.courses.assignments")
    sent = await session.send(module.AssignmentPin(desk.assignment), label="Pin")
    assert await session.query(module.list_pins) == [module.PinRow(desk.assignment)]
    return sent.record_id


FEATURES = {
    "field": _use_field,
    "encrypted field": _use_encrypted_field,
    "record type": _use_record_type,
    "question type": _use_question_type,
    "command": _use_command,
}


async def use_new_features(desk: Desk, names: tuple[str, ...] = tuple(FEATURES)) -> dict[str, int]:
    """Save the unchanged grading scheme and try `FEATURES`. Return an ID for each that is available."""
    written = {}
    async with _signed_in(desk) as session:
        await _use_encrypted_field(session, desk, grace_minutes=0)
        for name in names:
            with suppress(FeatureUnavailableError):
                written[name] = await FEATURES[name](session, desk)
    return written


async def send_without_asking(desk: Desk) -> list[int]:
    """Send a new field, record type and command as a faulty app would. Return the rejection codes."""
    codes = []
    async with _signed_in(desk) as session:
        with patch.object(RulesGate, "allows", return_value=True):
            for use in (_use_field, _use_record_type, _use_command):
                try:
                    await use(session, desk)
                except CommandRejectedError as error:
                    codes.append(error.code)
    return codes


async def compare_with(frozen: Path) -> str:
    """Describe how this release is incompatible with a frozen one, or return ""."""
    from tests.upgrade.freeze import find_changes  # It is slow to import.

    return find_changes(frozen)


async def finish_exam(folder: Path, passphrase: str, exam: int) -> str:
    """Resume Yusuf's attempt on the computer with this folder, add a word, submit and return the essay."""
    with closing(DemoNode(folder.name, folder, 0, 0, ())) as computer:
        student = await signin.sign_in(
            computer.link, username="yusuf", passphrase=passphrase, user_data=computer.user_data
        )
        attempt = await resume_attempt(student, exam)
        write_essay(attempt, essay(attempt) + "updated")
        await wait_for_submission(student, item=await attempt.submit())
        return essay(attempt)


async def read_totals(desk: Desk) -> list[int | None]:
    """Return the students' course totals, in hundredths of a percent."""
    async with _signed_in(desk) as session:
        return [line.percent for line in (await load_gradebook(session, course=desk.course)).lines]


if __name__ == "__main__":
    use_kdf(derive_quickly)
    function, args, kwargs = pickle.load(sys.stdin.buffer)
    pickle.dump(asyncio.run(function(*args, **kwargs)), sys.stdout.buffer)
