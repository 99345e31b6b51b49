"""What a tile says about one student, on the Lesson page and on a quiz's Attempts tab."""

from dataclasses import dataclass
from typing import Final

from lms_desktop.client.overview.class_answers import AnswerSummary, Correctness
from lms_desktop.i18n import N_, _
from lms_desktop.views.quizzes.monitor.students import MonitorRow, format_duration

_CORRECTNESS_WORDS: Final = {
    Correctness.BLANK: N_("No answer"),
    Correctness.RIGHT: N_("Correct"),
    Correctness.PARTLY_RIGHT: N_("Partly correct"),
    Correctness.WRONG: N_("Incorrect"),
    Correctness.UNMARKED: N_("Not marked"),
}


@dataclass(frozen=True, slots=True)
class StudentTile:
    """One student's place in the class.

    Attributes:
        hand: Their place in the queue for help, from 1, or 0.
        status: The (text, tone) of their progress.
        figure: Follows the status: the time left in a quiz, or its score.
        tests: (passed, total) of their last test run.
        detail: Shown only where there is room, such as their computer and last save.
        note: Something that staff should know. The tile has only an icon for it.
        answers: Their answers in a quiz.
        answer: Their answer to the poll, in brief.
        total: Their running total in a round of polls.
    """

    student: int
    name: str
    is_here: bool = True
    hand: int = 0
    status: tuple[str, str] = ("", "")
    figure: str = ""
    tests: tuple[int, int] | None = None
    detail: str = ""
    note: str = ""
    answers: tuple[AnswerSummary, ...] = ()
    answer: str = ""
    is_correct: bool | None = None
    total: str = ""

    def describe(self, separator: str) -> str:
        """Return everything on the tile, in words."""
        verdicts = {True: _("Correct"), False: _("Incorrect"), None: ""}
        parts = [
            self.name,
            "" if self.is_here else _("Not here"),
            _("Hand raised, number {position} in line").format(position=self.hand) if self.hand else "",
            _("Answered {answer}").format(answer=self.answer) if self.answer else "",
            verdicts[self.is_correct],
            self.total,
            self.status[0],
            self.figure,
        ]
        if self.tests:
            passed, total = self.tests
            parts.append(_("{passed} of {total} tests passed").format(passed=passed, total=total))
        parts += (self.detail, self.note)
        for number, answer in enumerate(self.answers, 1):
            text = _("{number}: {answer} ({result})") if answer.text else _("{number}: {result}")
            result = _(_CORRECTNESS_WORDS[answer.correctness])
            parts.append(text.format(number=number, answer=answer.text, result=result))
        return separator.join(filter(None, parts))


def build_quiz_tile(row: MonitorRow) -> StudentTile:
    """Return the tile of a student in a quiz."""
    return StudentTile(
        row.grading.student,
        row.grading.name,
        status=row.status,
        figure=format_duration(row.remaining_ms) if row.is_open else row.score,
        note=row.notes,
        answers=row.answers,
    )
