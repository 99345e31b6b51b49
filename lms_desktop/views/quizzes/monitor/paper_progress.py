"""Shows how much of a quiz on paper is left to check and grade, with buttons that lead to that work."""

from PySide6.QtWidgets import QWidget

from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults
from lms_desktop.client.grading.quizzes.response_sources import UnscoredReason
from lms_desktop.client.grading.quizzes.script_questions import ScriptProgress
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.views.screen.page import Page, Route
from lms_desktop.views.widgets.common import button, vbox
from lms_desktop.views.widgets.layouts import FlowLayout

MAX_NAMES = 10
UNSCORED_MESSAGES = {
    UnscoredReason.OTHER_QUESTIONS: N_(
        "Not scored, because the pages were not printed from this quiz's current questions: {names}. "
        "Check the pages, or enter the total by hand."
    ),
    UnscoredReason.LOCKED: N_(
        "Not scored, because you cannot open the pages yet: {names}. Ask an instructor to open the course."
    ),
}


def describe_unclear(count: int) -> str:
    return ngettext("{n} unclear mark", "{n} unclear marks", count).format(n=count)


def describe_ungraded(count: int) -> str:
    return ngettext("{n} written answer to grade", "{n} written answers to grade", count).format(n=count)


def describe_unscored(results: QuizResults) -> str:
    """Name the students whose scripts give no score, and say why. Returns "" if there are none."""
    lines = []
    for reason, text in UNSCORED_MESSAGES.items():
        rows = [
            row for row in results.grading_list.rows if results.scripts.unscored.get(row.student) is reason
        ]
        if rows:
            names = ", ".join(row.name for row in rows[:MAX_NAMES]) + " ..." * (len(rows) > MAX_NAMES)
            lines.append(_(text).format(names=names))
    return "\n".join(lines)


class ScriptQueueButtons(QWidget):
    """Buttons that open the pages for checking unclear bubbles and for grading handwritten answers.

    Attributes:
        unfinished: The buttons whose queues have work left, in the order in which it is done.
    """

    def __init__(self, page: Page, area: str, assignment: int) -> None:
        super().__init__()
        navigate = page.context.navigate
        self._unclear = button(
            _("Check unclear marks"),
            f"{area}.unclear_marks",
            on_click=lambda: navigate(Route("unclear_marks", assignment, _("Unclear marks"))),
        )
        self._written = button(
            _("Grade by question"),
            f"{area}.written_answers",
            on_click=lambda: navigate(Route("written_answers", assignment, _("Grade by question"))),
        )
        self.setLayout(vbox(FlowLayout(self._unclear, self._written)))
        self.show_progress(ScriptProgress(0, 0, 0))

    def show_progress(self, progress: ScriptProgress) -> None:
        self._unclear.setEnabled(progress.unclear > 0)
        self._written.setEnabled(progress.written > 0)
        self.unfinished = [self._unclear] * bool(progress.unclear) + [self._written] * bool(progress.ungraded)
