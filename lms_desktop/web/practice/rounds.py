"""Starts, stores and resumes a device's rounds. Each is named by the route of its screen.

Storage has the only true state, which each tap reads and writes, so that tabs cannot overwrite each other.
"""

import contextlib
import secrets
from collections.abc import AsyncIterator, Sequence
from typing import NamedTuple, Self

from lms_desktop.client.errors import ClientError, NodeUnreachableError
from lms_desktop.client.tutor.practice_queue import MAX_KEPT_ROUNDS
from lms_desktop.client.tutor.practice_quizzes import choose_for_review, draw_questions, without_copies
from lms_desktop.i18n import _
from lms_desktop.web.app import App
from lms_desktop.web.elements import not_found_error
from lms_desktop.web.practice.copies import PracticeCopies
from lms_desktop.web.practice.device_round import DeviceRound, PracticePlan, QuizKeys, StoredRound
from lms_desktop.web.practice.loader import DeviceLoader, estimate_now_ms
from lms_desktop.web.practice.unsent import TRIES, UnsentTry
from lms_desktop.web.practice_folder import ROUNDS, PracticeFolder
from lms_desktop.wire import WireError, decode, encode


class _RestoredRound(NamedTuple):
    """A round in memory, with what it was built from. Drawing it again would slow down each tap."""

    raw: bytes
    stored: StoredRound
    quizzes: QuizKeys
    practice: DeviceRound


class DeviceRounds:
    """The rounds of the student who is paired now. Methods raise `ClientError`."""

    def __init__(self, app: App, folder: PracticeFolder) -> None:
        self.folder = folder
        self._app = app

    @classmethod
    async def open(cls, app: App) -> Self:
        return cls(app, await app.practice_folder())

    async def list_stored(self) -> dict[str, StoredRound]:
        """Return the rounds by route, the most recently used first."""
        routes = [name.removeprefix(ROUNDS) for name in await self.folder.names(ROUNDS)]
        rounds = {route: stored for route in routes if (stored := await self.find_stored(route))}
        return dict(sorted(rounds.items(), key=lambda entry: -entry[1].time))

    async def find_stored(self, route: str) -> StoredRound | None:
        return _decode(await self.folder.read(ROUNDS + route) or b"")

    async def count_remaining(self, stored: StoredRound) -> int:
        """Count the questions in a round's queue, apart from those that are known to be hidden."""
        rows = await PracticeCopies(self._app.files, self.folder, stored.plan.course).load_quizzes()
        if rows is None:
            return len(stored.queue)
        queue = (stored.questions[index] for index in stored.queue)
        return sum(each.quiz in rows and each.item not in rows[each.quiz].withdrawn for each in queue)

    async def start_quiz(self, route: str, course: int, quiz_id: int) -> None:
        """Start a round of one quiz. Offline, the device's copy of it is used."""
        try:
            await self._update(course, {quiz_id})
        except NodeUnreachableError:
            if not await self._load_copies(course, {quiz_id}):
                raise
        quizzes = await self._load_copies(course, {quiz_id})
        if not quizzes:
            raise not_found_error()
        await self._start(route, course, quizzes[quiz_id][0].title, quizzes, ())

    async def start_review(self, route: str, loader: DeviceLoader, skills: Sequence[str]) -> None:
        """Start a review of skills, the most urgent first."""
        loaded = await loader.load_keys(await loader.list_quizzes())
        quizzes = {quiz.assignment: (quiz, key) for quiz, key in loaded}
        title = skills[0] if len(skills) == 1 else _("Review")
        await self._start(route, loader.course, title, quizzes, skills)

    async def _start(
        self, route: str, course: int, title: str, quizzes: QuizKeys, skills: Sequence[str]
    ) -> None:
        plan = PracticePlan(course, title, secrets.token_bytes(16), is_review=bool(skills))
        drawn = (
            question
            for quiz, key in quizzes.values()
            for question in draw_questions(quiz, key, plan.seed, is_review=plan.is_review)
        )
        questions = without_copies(drawn, is_review=plan.is_review)
        practice = DeviceRound(plan, choose_for_review(questions, skills) if skills else questions)
        async with self.folder.lock:
            others = [other for other in await self.list_stored() if other != route]
            changes: dict[str, bytes | None] = {
                ROUNDS + other: None for other in others[MAX_KEPT_ROUNDS - 1 :]
            }
            changes[ROUNDS + route] = encode(practice.snapshot(await estimate_now_ms(self.folder)))
            await self.folder.write(changes)

    async def load(self, route: str) -> DeviceRound:
        """Return a round, which only `changing` may change. It needs a connection if its copies are gone."""
        async with self.folder.lock:
            return (await self._restore(route)).practice

    @contextlib.asynccontextmanager
    async def changing(self, route: str) -> AsyncIterator[DeviceRound]:
        """Yield a round, and then store it atomically with the first tries that it has gained."""
        async with self.folder.lock:
            restored = await self._restore(route)
            practice = restored.practice
            self.folder.cache.pop(ROUNDS + route, None)  # If this fails, it no longer matches the storage.
            yield practice
            now = await estimate_now_ms(self.folder)
            stored = practice.snapshot(now)
            raw = encode(stored)
            changes = {ROUNDS + route: raw}
            for question, response, is_correct, is_self_marked in practice.first_tries:
                results = question.results(now, is_correct=is_correct, is_self_marked=is_self_marked)
                changes[TRIES + question.token] = encode(UnsentTry(practice.plan.course, results, response))
            practice.first_tries.clear()
            await self.folder.write(changes)
            self.folder.cache[ROUNDS + route] = restored._replace(raw=raw, stored=stored)

    async def follow_school(self, route: str) -> bool:
        """Fetch what staff have changed in a round's quizzes. Return whether there was anything."""
        before = self.folder.cache.get(ROUNDS + route)
        stored = await self.find_stored(route)
        if stored is None:
            return False
        await self._update(stored.plan.course, stored.quiz_ids)
        return before is None or before.quizzes != await self._load_copies(
            stored.plan.course, stored.quiz_ids
        )

    async def survives_reload(self, route: str) -> bool:
        """Return whether a round could be finished offline after the page has been closed."""
        stored = await self.find_stored(route)
        if stored is None or self.folder.is_full:
            return False
        quizzes = await self._load_copies(stored.plan.course, stored.quiz_ids)
        copies = PracticeCopies(self._app.files, self.folder, stored.plan.course)
        return quizzes is not None and await copies.survives_reload(set(quizzes))

    async def _update(self, course: int, quiz_ids: set[int]) -> None:
        loader = await DeviceLoader.connect(self._app, self.folder, course)
        await loader.update(quiz_ids)
        if loader.problems and await self._load_copies(course, quiz_ids) is None:
            raise ClientError(" ".join(loader.problems))

    async def _restore(self, route: str) -> _RestoredRound:
        raw = await self.folder.read(ROUNDS + route) or b""
        restored: _RestoredRound | None = self.folder.cache.get(ROUNDS + route)
        stored = restored.stored if restored and restored.raw == raw else _decode(raw)
        if stored is None:
            raise not_found_error()
        quizzes = await self._load_copies(stored.plan.course, stored.quiz_ids)
        if quizzes is None:
            await self._update(stored.plan.course, stored.quiz_ids)
            quizzes = await self._load_copies(stored.plan.course, stored.quiz_ids)
        if quizzes is None:
            raise ClientError(_("The questions could not be loaded."), hint=_("Try again later."))
        if restored is None or (restored.raw, restored.quizzes) != (raw, quizzes):
            restored = _RestoredRound(raw, stored, quizzes, DeviceRound.restore(stored, quizzes))
        self.folder.cache[ROUNDS + route] = restored
        return restored

    async def _load_copies(self, course: int, quiz_ids: set[int]) -> QuizKeys | None:
        """Return those of these quizzes that were last known to be open, or None if a copy is missing."""
        copies = PracticeCopies(self._app.files, self.folder, course)
        rows = await copies.load_quizzes()
        if rows is None:
            return None
        quizzes = {}
        for quiz_id in quiz_ids & rows.keys():
            copy = await copies.load_key(quiz_id)
            if copy is None:
                return None
            quizzes[quiz_id] = rows[quiz_id], copy.key
        return quizzes


def _decode(raw: bytes) -> StoredRound | None:
    try:
        return decode(StoredRound, raw, limit=len(raw))
    except WireError:  # There is none, or another release stored it. Its results are stored apart from it.
        return None
