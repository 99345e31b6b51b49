"""Dialogs for running and regrading a quiz."""

from collections.abc import Awaitable, Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.quiz import MAX_MINUTES
from lms_desktop.client.gradebook.quiz_changes import preview_rescoring
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults
from lms_desktop.client.quizzes.proctoring import add_time, reopen_attempts
from lms_desktop.client.quizzes.timing import set_extra_time
from lms_desktop.client.session import WriteResult
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.quizzes.quiz_records import MAX_EXTRA_PERCENT
from lms_desktop.school.quizzes.quizzes import QuizRow
from lms_desktop.views.grade_changes.preview import confirm_changes
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import Banner, label, named
from lms_desktop.views.widgets.dialogs import Dialog, form_field
from lms_desktop.views.widgets.number_fields import SpinBox

MAX_NAMES = 40
REOPENED_MINUTES = 10


def report_waiting(page: Page) -> None:
    """Say that an action has not taken effect yet."""
    page.messages.warning(
        _("Not enough computers are online."),
        hint=_("Your change takes effect when they are back. Leave this one on."),
    )


async def send(page: Page, action: Awaitable[WriteResult]) -> None:
    """Await a staff action, and say so if it is waiting for a quorum."""
    if (await action).is_pending:
        report_waiting(page)


class StudentActionDialog(Dialog):
    """Confirms an action, naming the students whom it affects."""

    def __init__(self, page: Page, name: str, title: str, text: str, students: Sequence[GradingRow]) -> None:
        super().__init__(page, name, title, title, page.messages, risk="visible")
        self.students = [row.student for row in students]
        count = ngettext("{n} student", "{n} students", len(students)).format(n=len(students))
        names = ", ".join(row.name for row in students[:MAX_NAMES]) + " ..." * (len(students) > MAX_NAMES)
        self.add(label(text, wrap=True), label(count, "strong"), label(names, "muted", wrap=True))


class AddTimeDialog(StudentActionDialog):
    """Extends attempts that are in progress."""

    def __init__(self, page: Page, quiz: QuizRow, students: Sequence[GradingRow]) -> None:
        super().__init__(
            page, "add_time", _("Add time"), _("This applies to the current attempt only."), students
        )
        minutes = named(SpinBox(minimum=1, maximum=MAX_MINUTES, value=5), "add_time.minutes", _("Minutes"))
        minutes.selectAll()
        self.add(form_field(_("Minutes"), minutes))
        self.on_submit = lambda: send(page, add_time(page.session, quiz, self.students, minutes.value()))
        FormAutosave(self, page.context, f"add-time/{quiz.assignment}")


class ExtraTimeDialog(StudentActionDialog):
    """Sets students' extra time for all quizzes of the course."""

    def __init__(self, page: Page, course: int, students: Sequence[GradingRow], current: int) -> None:
        text = _("This extends every time limit in this course, including attempts in progress.")
        super().__init__(page, "extra_time", _("Set extra time"), text, students)
        percent = named(
            SpinBox(maximum=MAX_EXTRA_PERCENT, singleStep=5), "extra_time.percent", _("Extra time (%)")
        )
        percent.setValue(current)
        percent.selectAll()
        self.add(form_field(_("Extra time (%)"), percent))

        async def save() -> None:
            if not await set_extra_time(page.session, course, dict.fromkeys(self.students, percent.value())):
                report_waiting(page)

        self.on_submit = save
        FormAutosave(self, page.context, f"extra-time/{course}/{self.students[0]}")


class ReopenDialog(StudentActionDialog):
    """Lets students continue attempts that are submitted."""

    def __init__(self, page: Page, quiz: QuizRow, students: Sequence[GradingRow]) -> None:
        text = _(
            "These students can continue with the same questions and their answers. "
            "What they submit then counts instead."
        )
        super().__init__(page, "reopen", _("Reopen attempts"), text, students)
        title = _("Time limit in minutes (0 for none)")
        minutes = named(SpinBox(maximum=MAX_MINUTES), "reopen.minutes", title)
        minutes.setValue(min(quiz.settings.minutes, REOPENED_MINUTES))
        minutes.selectAll()
        self.add(form_field(title, minutes, _("The timer starts when the student continues.")))
        if quiz.settings.show_answers and any(row.released for row in students):
            self.add(
                Banner(_("Results that you released earlier may have shown the correct answers."), "warning")
            )
        self.on_submit = lambda: send(
            page, reopen_attempts(page.session, quiz, self.students, minutes.value())
        )
        FormAutosave(self, page.context, f"reopen/{quiz.assignment}")


async def confirm_rescoring(parent: QWidget, page: Page, before: QuizResults, after: QuizResults) -> None:
    """Show the grade-change preview for a change to a quiz. Declining cancels the calling task."""
    note = _("Points that you entered by hand are kept. Students see the new grades when you release them.")
    await confirm_changes(
        parent, page.context, await preview_rescoring(page.session, before, after), note=note
    )
