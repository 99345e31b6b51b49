"""Returning a submission for the student to revise."""

from lms_desktop.client.formatting import now_ms
from lms_desktop.client.gradebook import changes
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.grading.points import format_grade
from lms_desktop.client.grading.release.resubmission import return_for_resubmission, withdraw_resubmission
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.i18n import _
from lms_desktop.school.deadlines import NO_DUE_DATE, has_passed
from lms_desktop.school.quizzes.quizzes import get_quiz
from lms_desktop.views.grade_changes.preview import ChangesTable
from lms_desktop.views.grading.grading_form import GradingForm
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.confirmations import notify_done
from lms_desktop.views.screen.page import Page
from lms_desktop.views.viewer.rich_text_label import RichTextLabel
from lms_desktop.views.widgets.common import Banner, Card, label
from lms_desktop.views.widgets.dialogs import Dialog, form_field
from lms_desktop.views.widgets.due_date_edit import DueDateEdit, zone_hint


def toggle_resubmission(page: Page, form: GradingForm) -> None:
    """Offer to ask the selected student to resubmit or, if they were already asked, withdraw the request."""
    row = form.row
    grade = form.value()
    if row is None or form.error_banner.text():
        return
    if row.needs_resubmission:
        page.tasks.start(withdraw_resubmission(page.session, row=row), busy=form.resubmit_button)
    elif grade.is_blank:
        page.messages.info(_("First write feedback that says what to change"))
        form.feedback.setFocus()
    else:
        dialog = ResubmissionDialog(page, row, grade)
        dialog.accepted.connect(form.mark_clean)
        dialog.accepted.connect(page.refresh)
        dialog.open()


class ResubmissionDialog(Dialog):
    """Shows the feedback that the student will get, and asks when the new version is due."""

    def __init__(self, page: Page, row: GradingRow, grade: GradeContent) -> None:
        title = _("Return to {name} for resubmission").format(name=row.name)
        super().__init__(page, "resubmission", title, _("&Return work"), page.messages, risk="visible")
        self._session = page.session
        self._row = row
        self._grade = grade
        self._due: DueDateEdit | None = None
        self.add(
            label(
                _("This is released now, and the assignment returns to the student's to-do list."),
                "muted",
                wrap=True,
            ),
            Card(
                label(format_grade(grade.points, row.grading), "strong"),
                RichTextLabel("resubmission.feedback", _("Feedback"), grade.feedback),
                role="inset",
            ),
        )
        self._retake = Banner()
        self.add_status(self._retake)
        self.tasks.start(self._explain_retake(), on_error=self.show_error)
        if row.due != NO_DUE_DATE:
            zone = page.context.zone
            due = None if has_passed(row.due, now_ms()) else row.due
            self._due = DueDateEdit("resubmission.due", _("Resubmit by"), zone, due)
            self.add(form_field(_("Resubmit &by"), self._due, zone_hint(zone)))
        if row.counted_version is not None and row.counted_version.is_late:
            text = _(
                "This work was late. The new due date removes any late penalty, even without a resubmission."
            )
            self.add(Banner(text, "warning"))
        extension = changes.set_extension(row.assignment, [row.student], NO_DUE_DATE)  # like any future date
        effects = ChangesTable("resubmission.changes")
        self.add(effects)
        self.tasks.start(effects.preview_grade(page.context, row, grade, extension), on_error=self.show_error)
        self.on_submit = self._return
        FormAutosave(self, page.context, str(row.current_submission))

    async def _explain_retake(self) -> None:
        for quiz in await self._session.query(get_quiz, self._row.assignment):
            text = _(
                "The student can start one more attempt now. "
                "The correct answers are hidden until it is submitted."
            )
            if self._row.released and quiz.settings.show_answers:
                text += " " + _("Results that you released earlier may have shown the correct answers.")
            self._retake.set_message(text)

    async def _return(self) -> None:
        due_ms = NO_DUE_DATE if self._due is None else self._due.validated_timestamp()
        await return_for_resubmission(self._session, row=self._row, grade=self._grade, due_ms=due_ms)
        await notify_done(self._session, self.messages, _("Returned to {name}").format(name=self._row.name))
