"""Accepting or dismissing held submissions.

A submission is held if it was rejected, or if it arrived after the closing date but claims to have been sent
earlier. It counts only if staff accept it.
"""

from collections.abc import Callable
from functools import partial

from lms_desktop.client.audit.rejections import describe_key_warning, describe_reason, dismiss_submission
from lms_desktop.client.courses.extensions import accept_held_submission
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.gradebook import changes
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.i18n import _
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.views.grade_changes.preview import confirm_edits
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import Banner, button, set_visible
from lms_desktop.views.widgets.dialogs import ConfirmPrompt, confirm


def describe_held(version: SubmissionRow, zone: str) -> str:
    """Say why a version is held, and what accepting it would mean."""
    fields = {
        "number": version.number,
        "received": format_datetime(version.timestamp, zone, now_ms()),
        "claimed": format_datetime(version.queued_at, zone, now_ms()),
    }
    if not version.rejection:
        return _(
            "Version {number} arrived after closing ({received}). The student's device claims that it was "
            "sent earlier ({claimed}). If you accept it, it counts from when it arrived."
        ).format(**fields)
    text = _(
        "Version {number} was rejected when it arrived ({received}). {reason} The device claims that it was "
        "sent {claimed}. If you accept it, it counts from when it arrived."
    ).format(reason=describe_reason(version.rejection), **fields)
    return f"{text}\n{describe_key_warning(version)}".strip()


class HeldWorkBanner(Banner):
    """Says that the selected student has a held submission, and offers to show, accept or dismiss it."""

    def __init__(self, page: Page, show_version: Callable[[SubmissionRow], None]) -> None:
        super().__init__()
        self._page = page
        self._student: GradingRow | None = None
        self._show = button(
            _("View"), "grading.view_held", kind="link", on_click=lambda: show_version(self._version())
        )
        self._dismiss = button(_("Dismiss"), "grading.dismiss_held", on_click=self._on_dismiss)
        self._accept = button(_("Accept"), "grading.accept_held", on_click=self._on_accept)
        for control in (self._show, self._dismiss, self._accept):
            self.layout().addWidget(control)

    def show_student(self, student: GradingRow) -> None:
        """Describe this student's held submission, or hide the banner if they have none."""
        self._student = student
        if student.held is None:
            self.set_message("")
            return
        version = self._version()
        set_visible(self._dismiss, bool(version.rejection))
        tone = "danger" if version.is_key_replaced else "warning"
        self.set_message(describe_held(version, self._page.context.zone), tone)

    def _version(self) -> SubmissionRow:
        return next(version for version in self._student.versions if version.submission == self._student.held)

    def _on_dismiss(self) -> None:
        page = self._page
        message = _("It will not count, and you cannot accept it later. The student will be told.")
        prompt = ConfirmPrompt(_("Dismiss this work?"), message, _("Dismiss"))
        action = partial(dismiss_submission, page.session, self._version().submission)
        confirm(page, "dismiss_work", prompt, page.messages, action)

    def _on_accept(self) -> None:
        self._page.tasks.start(self._accept_work(self._student), busy=self._accept)

    async def _accept_work(self, student: GradingRow) -> None:
        page = self._page
        edit = changes.set_submitted(student.assignment, [student.student], True)
        await confirm_edits(page, page.context, student.course, edit, student=student.student)
        sent = await accept_held_submission(page.session, student)
        page.messages.success(_("Will be accepted after syncing") if sent.is_pending else _("Work accepted"))
