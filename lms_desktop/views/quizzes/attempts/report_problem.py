"""The dialog in which a student reports a problem with a practice question."""

from PySide6.QtWidgets import QWidget

from lms_desktop.client.messages.problem_reports import describe_question, report_problem
from lms_desktop.client.tutor.practice import PracticeRound
from lms_desktop.client.tutor.practice_queue import QuizQuestion
from lms_desktop.i18n import _
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.widgets.common import label
from lms_desktop.views.widgets.dialogs import Dialog, form_field, text_edit
from lms_desktop.views.widgets.notifications import ToastAction


class ReportProblemDialog(Dialog):
    """Sends a private message to course staff about `question`, the current one of a round."""

    def __init__(
        self, parent: QWidget, context: PageContext, practice: PracticeRound, question: QuizQuestion
    ) -> None:
        super().__init__(
            parent,
            "report_problem",
            _("Report a problem"),
            _("&Send to the instructor"),
            context.messages,
            risk="visible",
            width=600,
        )
        self._context = context
        self._question = question
        self._description = describe_question(question, practice.response, practice.walkthrough)
        self.text = text_edit("report_problem.text", _("What is wrong?"), "", 110)
        self.add(
            form_field(_("What is wrong?"), self.text),
            label(_("Only you and course staff can read your report. It includes:"), "strong", wrap=True),
            label(self._description, "muted", wrap=True),
        )
        self.text.setFocus()
        FormAutosave(self, context, f"{question.quiz.assignment}/{question.prompt.item}")
        self.on_submit = self._send

    async def _send(self) -> None:
        context = self._context
        sent = await report_problem(
            context.session, self._question, self._description, self.text.toPlainText()
        )
        message = (
            _("Your report is saved on this computer and will be sent automatically")
            if sent.is_pending
            else _("Report sent to your instructor")
        )
        action = ToastAction(
            _("View my messages"), lambda: context.navigate(Route("questions", 0, _("Messages")))
        )
        self.messages.success(message, action=action)
