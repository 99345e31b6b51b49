"""A quiz that the demo's class takes in a lesson."""

from collections.abc import Collection, Sequence
from typing import Final

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.courses.extensions import close_assignment
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.quizzes.attempt import QuizAttempt, start_attempt
from lms_desktop.client.quizzes.publishing import load_quiz, load_staff_questions
from lms_desktop.demo.content.homework import release
from lms_desktop.demo.content.people import knows_answer
from lms_desktop.demo.content.timeline import Classroom, Timeline
from lms_desktop.demo.nodes import DEMO_TIMEOUT_S
from lms_desktop.school.deadlines import MINUTE

_MINUTES_TAKEN: Final = (7, 10, 13)


class QuizLesson:
    """Simulates a class taking a quiz: all but the `absent` start together and finish within 15 minutes.

    Every answer field of the quiz must take a whole number or a choice.
    """

    _key: QuizKey

    def __init__(self, timeline: Timeline, classroom: Classroom, title: str, absent: Collection[str]) -> None:
        self._timeline = timeline
        self._classroom = classroom
        self._title = title
        self._present = [username for username in classroom.students if username not in absent]
        self._attempts: dict[str, QuizAttempt] = {}

    def schedule(self, start_ms: int, release_ms: int) -> None:
        """Schedule the attempts, and the end of the quiz with the release of their scores."""
        self._timeline.at(start_ms, self._start)
        for index, minutes in enumerate(_MINUTES_TAKEN):
            self._timeline.at(
                start_ms + minutes * MINUTE, self._finish, self._present[index :: len(_MINUTES_TAKEN)]
            )
        self._timeline.at(release_ms, self._score)

    async def _start(self) -> None:
        classroom = self._classroom
        quiz = await load_quiz(classroom.instructor, classroom.assignments[self._title])
        key = (await load_staff_questions(classroom.instructor, quiz)).answer_key
        assert key is not None
        self._key = key

        async def start(username: str) -> None:
            self._attempts[username] = await start_attempt(
                classroom.students[username], quiz.assignment, lambda: self._timeline.clock.now_ms() / 1000
            )

        await run_concurrently(self._present, start, limit=len(self._present))

    async def _finish(self, usernames: Sequence[str]) -> None:
        async def finish(username: str) -> None:
            attempt = self._attempts[username]
            for prompt in attempt.prompts:
                attempt.answer(self._respond(username, prompt.item))
            item = await attempt.submit()
            await self._classroom.students[username].wait_for_outcome(item, item.label, wait_s=DEMO_TIMEOUT_S)

        await run_concurrently(usernames, finish, limit=len(usernames))

    def _respond(self, username: str, item: int) -> Response:
        """Return the right answer, or one whose last field is off by one."""
        question = self._key.items[item]
        *others, last = question.body.solution()
        if not knows_answer(username, question.name):
            last = str(abs(int(last) - 1))
        return Response(item, (*others, last))

    async def _score(self) -> None:
        instructor = self._classroom.instructor
        assignment = self._classroom.assignments[self._title]
        # Otherwise the correct answers would wait for the absent students.
        await close_assignment(instructor, assignment=assignment)
        await QuizScorer(instructor, assignment).score()
        await release(self._classroom, self._title)
