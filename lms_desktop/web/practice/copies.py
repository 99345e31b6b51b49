"""A device's copies of a course's open practice quizzes, and of the student's results that the school has.

They are in the `FileCache`, so they are deleted when an exam starts or the pairing ends. Nothing in them is
her work.
"""

import contextlib
from typing import Final

from lms_desktop.assessment.quiz import QuizKey
from lms_desktop.school.quizzes.practice_results import PracticeResult, PractisedCourseRow
from lms_desktop.school.quizzes.quizzes import QuizRow
from lms_desktop.web.file_cache import FileCache
from lms_desktop.web.practice_folder import PracticeFolder
from lms_desktop.wire import Record, WireError, decode, encode

_LISTING: Final = "open"
_HISTORY: Final = "history"


class OpenQuizzesCopy(Record):
    """The quizzes that were open when the device last asked."""

    SINCE = 4

    quizzes: tuple[QuizRow, ...]


class QuizKeyCopy(Record):
    """A quiz's questions. `manifest` identifies the publication or correction that they come from."""

    SINCE = 4

    manifest: bytes
    key: QuizKey


class HistoryCopy(Record):
    """The committed results that `summary` describes."""

    SINCE = 4

    summary: PractisedCourseRow
    results: tuple[PracticeResult, ...]


class PracticeCopies:
    """One course's copies. The methods need no connection, and return None for what the device lacks."""

    def __init__(self, files: FileCache, folder: PracticeFolder, course: int) -> None:
        self._files = files
        self._memory = folder.cache
        self._item = f"practice/{folder.owner}{course}"

    async def load_quizzes(self) -> dict[int, QuizRow] | None:
        listing = await self._load(_LISTING, OpenQuizzesCopy)
        return None if listing is None else {quiz.assignment: quiz for quiz in listing.quizzes}

    async def save_quizzes(self, quizzes: list[QuizRow]) -> None:
        """Note which quizzes are open, and delete the keys of all others."""
        await self._save(_LISTING, OpenQuizzesCopy(tuple(quizzes)))
        kept = {_LISTING, _HISTORY, *(str(quiz.assignment) for quiz in quizzes)}
        for name in await self._files.names(self._item) - kept:
            self._memory.pop(f"{self._item}/{name}", None)
            await self._files.delete(f"{self._item}/{name}")

    async def load_key(self, quiz_id: int) -> QuizKeyCopy | None:
        return await self._load(str(quiz_id), QuizKeyCopy)

    async def save_key(self, quiz_id: int, copy: QuizKeyCopy) -> None:
        await self._save(str(quiz_id), copy)

    async def load_history(self) -> HistoryCopy | None:
        return await self._load(_HISTORY, HistoryCopy)

    async def save_history(self, copy: HistoryCopy) -> None:
        await self._save(_HISTORY, copy)

    async def survives_reload(self, quiz_ids: set[int]) -> bool:
        """Return whether these quizzes are in storage, and not only in memory."""
        return {_LISTING, *map(str, quiz_ids)} <= await self._files.names(self._item)

    async def _load[R: Record](self, name: str, kind: type[R]) -> R | None:
        path = f"{self._item}/{name}"
        if path not in self._memory and (raw := await self._files.load(self._item, name)):
            with contextlib.suppress(WireError):  # Another release stored it.
                self._memory[path] = decode(kind, raw, limit=len(raw))
        return self._memory.get(path)

    async def _save(self, name: str, copy: Record) -> None:
        is_stored = name in await self._files.names(self._item)
        if await self._load(name, type(copy)) != copy or not is_stored:
            self._memory[f"{self._item}/{name}"] = copy
            await self._files.save(self._item, name, encode(copy))
