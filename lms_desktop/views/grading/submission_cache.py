"""Prefetches and caches the submissions that a grader is about to see."""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Sequence

from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.grading.grades import open_submission
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.decryption import DecryptedSubmission
from lms_desktop.errors import UserFacingError
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.views.viewer.file_pages import default_file

MAX_CACHE_BYTES = 256_000_000
MAX_PREFETCH_BYTES = 32_000_000


CachedSubmission = tuple[DecryptedSubmission, FileEntry, bytes]
"""A decrypted submission, the file to show first, and that file's content."""


class SubmissionCache:
    """A size-limited LRU cache of decrypted submissions. Concurrent requests share one fetch."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._entries: OrderedDict[int, CachedSubmission] = OrderedDict()
        self._in_flight: dict[int, asyncio.Task[CachedSubmission]] = {}

    def peek(self, version: SubmissionRow) -> CachedSubmission | None:
        """Return the submission if it is cached, without fetching it."""
        return self._entries.get(version.submission)

    async def get(self, version: SubmissionRow) -> CachedSubmission:
        """Return a submission, fetching it if necessary.

        Raises CannotDecryptError, NodeRequestError or NodeUnreachableError.
        """
        cached = self._entries.get(version.submission)
        if cached is not None:
            self._entries.move_to_end(version.submission)
            return cached
        return await asyncio.shield(self._fetch(version))

    def prefetch(self, versions: Sequence[SubmissionRow]) -> None:
        """Start fetching submissions in order. Failures are reported only by `get`."""
        for version in versions:
            if version.submission not in self._entries:
                self._fetch(version)

    def clear(self) -> None:
        """Cancel all fetches and empty the cache."""
        for task in self._in_flight.values():
            task.cancel()
        self._in_flight.clear()
        self._entries.clear()

    def _fetch(self, version: SubmissionRow) -> asyncio.Task[CachedSubmission]:
        task = self._in_flight.get(version.submission)
        if task is None:
            task = asyncio.get_event_loop().create_task(self._load(version))
            self._in_flight[version.submission] = task
            task.add_done_callback(lambda done: self._on_loaded(version, done))
        return task

    async def _load(self, version: SubmissionRow) -> CachedSubmission:
        submission = await open_submission(self._session, version=version)
        required = (await get_assignment(self._session, version.assignment)).content.required_files
        first = await asyncio.to_thread(default_file, submission.files, required)
        return submission, first, await submission.read(first)

    def _on_loaded(self, version: SubmissionRow, task: asyncio.Task[CachedSubmission]) -> None:
        if self._in_flight.get(version.submission) is task:
            del self._in_flight[version.submission]
        if task.cancelled():
            return
        error = task.exception()
        if error is None:
            self._entries[version.submission] = task.result()
            while (
                len(self._entries) > 1
                and sum(len(data) for *_, data in self._entries.values()) > MAX_CACHE_BYTES
            ):
                self._entries.popitem(last=False)
        elif not isinstance(error, UserFacingError):
            asyncio.get_event_loop().call_exception_handler(
                {"message": "could not open a submission", "exception": error}
            )
