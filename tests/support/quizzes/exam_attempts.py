"""Starts a student's exam attempt in a classroom, and reads the answers that were saved."""

from lms_desktop.client.quizzes.attempt import QuizAttempt, start_attempt
from lms_desktop.client.quizzes.collecting import AttemptHistory, load_attempt_histories
from lms_desktop.client.session import Session
from lms_desktop.school.quizzes.quizzes import QuizRow
from tests.e2e.lab import Classroom
from tests.support.polling import eventually
from tests.support.quizzes.exams import open_exam, write_essay


def texts(history: AttemptHistory) -> list[str]:
    """Return the text of the answers in each saved version of an attempt."""
    return [
        "".join(answer.value() for answer in version.save.answers.responses) for version in history.versions
    ]


def essay(attempt: QuizAttempt) -> str:
    """Return the current text of an attempt's answers."""
    return "".join(response.value() for response in attempt.responses.values())


async def history_of(room: Classroom, quiz: QuizRow) -> AttemptHistory:
    (history,) = await load_attempt_histories(room.instructor, quiz)
    return history


async def begin(room: Classroom, text: str = "tilt") -> tuple[QuizRow, Session, QuizAttempt]:
    """Open an exam, and have the first student start it and save `text` durably."""
    student = room.students[0]
    quiz = await open_exam(room.instructor, room.course, [student])
    attempt = await start_attempt(student, quiz.assignment)
    write_essay(attempt, text)
    assert (await attempt.save(10)).durable
    await attempt.send_heartbeat()
    return quiz, student, attempt


async def wait_for_quorum(session: Session, expected: bool) -> None:
    async def matches() -> bool:
        return (await session.status()).quorum == expected

    await eventually(matches)
