"""Keeps the files of submissions that a restore or disaster recovery lost, and that have not been resent.

A submission cannot be resent if its signing key was lost too, or if its computer had to join the school
again. The archived ledger still has the command and the student's wrapped keys, so the student's app can
decrypt the files. Those keys never become valid in the current ledger.
"""

from collections.abc import Sequence

from lms_desktop.node.ledger.client_sessions import CommandKey, EntryOutcome
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.outbox.orphan_reader import ArchivedSubmission
from lms_desktop.node.outbox.orphan_status import is_erased_since, is_submission_recorded
from lms_desktop.protocol.local import AbandonedSubmission, GetAbandonedSubmission
from lms_desktop.school.outcomes import Changes


class AbandonedWork:
    """The archived submissions of which the current ledger has no record, except those of erased students."""

    def __init__(self, ledger: Ledger) -> None:
        self._ledger = ledger
        self._submissions: dict[CommandKey, ArchivedSubmission] = {}

    def add(self, submission: ArchivedSubmission) -> None:
        """Track a submission from an archived ledger or outbox, if it is still missing."""
        if not is_submission_recorded(self._ledger.db, submission.key) and not self._is_erased(submission):
            self._submissions.setdefault(submission.key, submission)

    def on_applied(self, _entries: object, outcomes: Sequence[object]) -> None:
        """Forget the submissions that these log entries delivered or erased."""
        for outcome in outcomes if self._submissions else ():
            assert isinstance(outcome, EntryOutcome)
            key = (outcome.author, outcome.client_session, outcome.seq)
            if key in self._submissions and is_submission_recorded(self._ledger.db, key):
                del self._submissions[key]
            if outcome.changes & Changes.ERASED:
                for erased in list(filter(self._is_erased, self._submissions.values())):
                    del self._submissions[erased.key]

    def manifests(self) -> set[bytes]:
        """Return the manifest hashes of the blobs that must be neither collected nor evicted."""
        return {submission.manifest for submission in self._submissions.values()}

    def get(self, request: GetAbandonedSubmission) -> AbandonedSubmission | None:
        """Answer an app's request."""
        own = [each.details for each in self._submissions.values() if each.student == request.student]
        return own[request.offset] if request.offset < len(own) else None

    def _is_erased(self, submission: ArchivedSubmission) -> bool:
        return is_erased_since(self._ledger.db, (submission.student,), submission.timestamp)
