"""The jobs that a session runs without showing them, unless they find lost work."""

from collections.abc import Callable

from PySide6.QtCore import QObject, QTimer

from lms_desktop.client.attendance import signed_in
from lms_desktop.client.courses.published_files import clean_published_files
from lms_desktop.client.courses.scheduled_files import clean_scheduled_files
from lms_desktop.client.errors import ClientError
from lms_desktop.client.grading import team_sharing
from lms_desktop.client.grading.release.arriving_scores import ARRIVAL_CHANGES, ArrivingScores
from lms_desktop.client.home_access.devices import refresh_pins
from lms_desktop.client.session import Role
from lms_desktop.client.submissions.lost_submissions import LostSubmissionMonitor
from lms_desktop.school.changes import ChangeSet
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.tasks import TaskScope

QUARANTINE_POLL_MS = 60_000
HELD_ANSWERS_POLL_MS = 120_000


class BackgroundJobs(QObject):
    """Starts the jobs in `tasks`. `is_present` returns False while the app is locked."""

    def __init__(
        self, parent: QObject, context: PageContext, tasks: TaskScope, is_present: Callable[[], bool]
    ) -> None:
        super().__init__(parent)
        self._context = context
        self._session = context.session
        self._tasks = tasks
        self._is_present = is_present
        self._lost_submissions = LostSubmissionMonitor(context.session)
        self._scores: ArrivingScores | None = None
        self._has_checked_published_files = False
        self._timers = (
            self._repeat(self._restore_quarantined_saves, QUARANTINE_POLL_MS),
            self._repeat(self._send_held_answers, HELD_ANSWERS_POLL_MS),
            self._repeat(self.report_signed_in, signed_in.REPORT_INTERVAL_MS),
        )
        QTimer.singleShot(0, self, self.report_signed_in)  # once the first page is open

    def stop(self) -> None:
        """Stop the periodic jobs."""
        for timer in self._timers:
            timer.stop()

    def recover_work(self) -> None:
        """Resend a student's lost submissions, or rewrap earlier work for a staff member's students."""
        if self._session.person.role is Role.STUDENT:
            self._tasks.start(self._recover_lost_submissions())
        else:
            self._tasks.start(self._context.rewrapper.run())
            if not self._tasks.is_running("scheduled_files"):
                self._tasks.start(self._clean_scheduled_files(), key="scheduled_files", on_error=_is_expected)
            if not (self._has_checked_published_files or self._tasks.is_running("published_files")):
                self._tasks.start(self._clean_published_files(), key="published_files", on_error=_is_expected)
            self.share_team_work()

    def release_scores(self, changes: ChangeSet) -> None:
        """Release the quiz scores that arrive with these changes, if their quiz asks for that."""
        if self._session.person.role is Role.STUDENT or not self._is_present():
            return
        self._scores = self._scores or ArrivingScores(self._session, self._report_unreleased)
        self._scores.note(changes)
        if changes.areas & ARRIVAL_CHANGES and not self._tasks.is_running("scores"):
            self._tasks.start(self._scores.run(), key="scores")

    def _report_unreleased(self, error: ClientError) -> None:
        self._context.messages.error(error, "scores")

    def suspend(self) -> None:
        """Stop the jobs that hold decrypted data, before the app is locked."""
        self._tasks.cancel_key("scores")
        self._scores = None

    def share_team_work(self) -> None:
        """Give the members of a staff member's teams any new version or released annotation.

        Failures are not shown, because the next change or sign-in tries again.
        """
        self._tasks.start(team_sharing.share_team_work(self._session), on_error=_is_expected)

    def report_signed_in(self) -> None:
        """Report whether a student is signed in here, which teachers see when they take attendance.

        Failures are not shown, because the report is only a suggestion to the teacher.
        """
        if self._session.person.role is Role.STUDENT:
            report = signed_in.report_signed_in(self._session, is_signed_in=self._is_present())
            self._tasks.start(report, key="signed_in", on_error=_is_expected)

    def refresh_pins(self) -> None:
        """Update the pins of a student's paired browsers: the signed list of their courses' public keys.

        Failures are not shown, because the next sign-in tries again.
        """
        if self._session.person.role is Role.STUDENT:
            self._tasks.start(refresh_pins(self._session), key="pins", on_error=_is_expected)

    def _repeat(self, job: Callable[[], None], interval_ms: int) -> QTimer:
        timer = QTimer(self, interval=interval_ms)
        timer.timeout.connect(job)
        timer.start()
        return timer

    def _restore_quarantined_saves(self) -> None:
        if not (self._session.locked or self._tasks.is_running("quarantine")):
            self._tasks.start(self._context.rewrapper.run_if_saves_arrived(), key="quarantine")

    def _send_held_answers(self) -> None:
        if self._session.person.role is Role.STUDENT or not self._is_present():
            return
        from lms_desktop.client.grading.quizzes.held_answers import send_held_answers  # not needed at sign-in

        if not self._tasks.is_running("held_answers"):
            self._tasks.start(send_held_answers(self._session), key="held_answers", on_error=_is_expected)

    async def _clean_scheduled_files(self) -> None:
        async for warning in clean_scheduled_files(self._session):
            self._context.messages.warning(warning, source=warning)  # It stays until it is dismissed.

    async def _clean_published_files(self) -> None:
        if not (await self._session.status()).quorum:  # Offline, an item may be out of date.
            return
        self._has_checked_published_files = True  # After a failure, the next sign-in continues.
        async for warning in clean_published_files(self._session):
            self._context.messages.warning(warning, source=warning)

    async def _recover_lost_submissions(self) -> None:
        for warning in await self._lost_submissions.run():
            self._context.messages.warning(warning)


def _is_expected(error: BaseException) -> bool:
    return isinstance(error, ClientError)
