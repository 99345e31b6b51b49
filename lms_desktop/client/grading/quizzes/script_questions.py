"""The questions of a quiz on paper that need a person: unclear marks and written answers."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from lms_desktop.assessment.attempt_scores import ScoredResponse
from lms_desktop.assessment.paper.responses import AnswerState, BubbleField, PaperAnswer
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults, ScoredAttempt
from lms_desktop.school.paper.scripts import Script


@dataclass(frozen=True, slots=True)
class ScriptQuestion:
    """One student's answer to one question."""

    row: GradingRow
    script: Script
    attempt: ScoredAttempt
    answer: PaperAnswer
    scored: ScoredResponse

    @property
    def unclear(self) -> list[BubbleField]:
        """The answer fields whose bubbles could not be read clearly, and which staff must check.

        The list is empty once the question has points, because a grader gave them or it was withdrawn.
        """
        if self.scored.points is not None:
            return []
        return [field for field in self.answer.bubbles if field.state is AnswerState.UNCLEAR]

    @property
    def is_graded_by_hand(self) -> bool:
        """Whether a person must grade the question: it has a part without bubbles, and is not withdrawn."""
        has_other_fields = len(self.answer.bubbles) < len(self.answer.prompt.fields)
        return has_other_fields and not self.scored.result.is_withdrawn

    @property
    def awaits_points(self) -> bool:
        """Whether the question must be graded by hand, and has no points yet."""
        return self.is_graded_by_hand and self.scored.points is None


def list_script_questions(results: QuizResults, rows: Iterable[GradingRow]) -> list[ScriptQuestion]:
    """Return these students' answers by question, in the author's order, and then in the order of `rows`."""
    items = dict.fromkeys(item for slot in results.key.slots for item in slot.pool)
    ranks = {item: rank for rank, item in enumerate(items)}
    questions = (question for row in rows for question in script_questions(results, row))
    return sorted(questions, key=lambda question: ranks[question.answer.prompt.item])


def script_questions(results: QuizResults, row: GradingRow) -> Iterator[ScriptQuestion]:
    """Yield one student's answers in printed order, or nothing if they have no script that can be scored."""
    if source := results.scripts.sources.get(row.student):
        attempt = results.score(source)
        for answer, scored in zip(source.answers.values(), attempt.responses, strict=True):
            yield ScriptQuestion(row, source.script, attempt, answer, scored)


@dataclass(frozen=True, slots=True)
class ScriptProgress:
    """How much of a class's quiz on paper still needs a person.

    Attributes:
        unclear: The number of answer fields whose bubbles must be checked.
        written: The number of answers that are graded by hand.
        ungraded: How many of the written answers have no points yet.
    """

    unclear: int
    written: int
    ungraded: int


def count_progress(results: QuizResults) -> ScriptProgress:
    """Count the unclear bubbles and ungraded answers of a quiz on paper. Call it in a worker thread."""
    questions = list_script_questions(results, results.active_rows)
    written = [question for question in questions if question.is_graded_by_hand]
    return ScriptProgress(
        sum(len(question.unclear) for question in questions),
        len(written),
        sum(question.awaits_points for question in written),
    )
