"""Loads practice from the school, and downloads only what the device does not have yet."""

import asyncio
import time
from collections.abc import Iterable
from typing import Final, Self

from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.client.quizzes.publishing import find_practice_key
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.practice_quizzes import PracticeLoader
from lms_desktop.client.tutor.practice_results import PracticeHistory, load_histories
from lms_desktop.school.deadlines import MINUTE
from lms_desktop.school.quizzes.practice_results import list_practised_courses
from lms_desktop.school.quizzes.quizzes import QuizRow
from lms_desktop.web.app import App
from lms_desktop.web.practice.copies import HistoryCopy, PracticeCopies, QuizKeyCopy
from lms_desktop.web.practice.unsent import list_unsent_results
from lms_desktop.web.practice_folder import PracticeFolder
from lms_desktop.wire import Record, WireError, decode, encode

_CLOCK: Final = "clock"
_CLOCK_TOLERANCE_MS: Final = 1_000
_CLOCK_MAX_AGE_MS: Final = 10 * MINUTE


class _SchoolClock(Record):
    """How far the school's clock was ahead of the device's at `time`, which is the school's Unix ms."""

    SINCE = 4

    ahead_ms: int = 0
    time: int = 0


class DeviceLoader(PracticeLoader):
    """Keeps the device's `PracticeCopies` of a course current as it loads."""

    def __init__(self, app: App, folder: PracticeFolder, session: Session, course: int) -> None:
        super().__init__(session, course)
        self._folder = folder
        self._copies = PracticeCopies(app.files, folder, course)
        self._quizzes: list[QuizRow] | None = None
        self._listing = asyncio.Lock()

    @classmethod
    async def connect(cls, app: App, folder: PracticeFolder, course: int) -> Self:
        """Raises `ClientError` if the school cannot be reached."""
        return cls(app, folder, await app.session_of(folder.owner), course)

    async def list_quizzes(self) -> list[QuizRow]:
        """Ask the school once, for all who share this loader, and delete the copies of hidden quizzes."""
        async with self._listing:
            if self._quizzes is None:
                self._quizzes, _clock = await asyncio.gather(super().list_quizzes(), self._note_clock())
                await self._copies.save_quizzes(self._quizzes)
            return self._quizzes

    async def load_key(self, quiz: QuizRow) -> QuizKey:
        correction = await find_practice_key(self.session, quiz)
        manifest = quiz.manifest if correction is None else correction.manifest
        copy = await self._copies.load_key(quiz.assignment)
        if copy is None or copy.manifest != manifest:
            copy = QuizKeyCopy(manifest, await super().load_key(quiz))
        await self._copies.save_key(quiz.assignment, copy)
        return copy.key

    async def update(self, quiz_ids: Iterable[int]) -> dict[int, QuizKey]:
        """Return the current keys of those of these quizzes that are still open."""
        wanted = set(quiz_ids)
        quizzes = [quiz for quiz in await self.list_quizzes() if quiz.assignment in wanted]
        return {quiz.assignment: key for quiz, key in await self.load_keys(quizzes)}

    async def load_history(self) -> PracticeHistory:
        # Read in the order in which results move, so that none is missed while it is being sent.
        unsent = await list_unsent_results(self._folder, self.course)
        history = await self._load_committed()
        history.results += unsent
        return history

    async def _load_committed(self) -> PracticeHistory:
        student = self.session.person.number
        summaries = await self.session.query(list_practised_courses, student)
        summary = next((row for row in summaries if row.course == self.course), None)
        if summary is None:
            return PracticeHistory()
        copy = await self._copies.load_history()
        if copy is not None and copy.summary == summary:
            return PracticeHistory(list(copy.results))
        history = (await load_histories(self.session, self.course)).get(student, PracticeHistory())
        if not history.unreadable:  # Staff may restore her access to those.
            await self._copies.save_history(HistoryCopy(summary, tuple(history.results)))
        return history

    async def _note_clock(self) -> None:
        """Store how far the school's clock is ahead, because the order of tries decides which is first."""
        now = await self.session.now_ms()
        ahead_ms = now - _device_ms()
        noted = await _load_clock(self._folder)
        if abs(ahead_ms - noted.ahead_ms) > _CLOCK_TOLERANCE_MS or now - noted.time > _CLOCK_MAX_AGE_MS:
            await self._folder.write({_CLOCK: encode(_SchoolClock(ahead_ms, now))})


async def estimate_now_ms(folder: PracticeFolder) -> int:
    """Return the school's Unix time, also offline and after a reload.

    A flat battery can set a phone's clock back by years, so the time is never before the one last noted.
    """
    noted = await _load_clock(folder)
    return max(_device_ms() + noted.ahead_ms, noted.time)


async def _load_clock(folder: PracticeFolder) -> _SchoolClock:
    try:
        return decode(_SchoolClock, await folder.read(_CLOCK) or b"")
    except WireError:  # None has been noted yet.
        return _SchoolClock()


def _device_ms() -> int:
    return time.time_ns() // 1_000_000
