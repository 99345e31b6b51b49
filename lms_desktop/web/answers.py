"""Runs the app's `AnswerAutosave` in a browser, where it must work offline and beside other tabs.

Tabs cannot lock the storage, so a stored copy is never overwritten. Each write adds a copy under a new key,
and atomically deletes the copies that it includes. Whichever tab reads next merges what is left.
"""

import asyncio
import contextlib
import hashlib
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

from msgspec.structs import replace

from lms_desktop.client.errors import ClientError, FileWriteError
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.answer_autosaves import AnswerAutosave, LocalAnswer, TypedAnswer
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.web.storage import DeviceStorage
from lms_desktop.wire import WireError, decode, encode

FETCH_TIMEOUT_S: Final = 4.0
"""Submit waits this long for the school's text. Until the work is queued, closing the page sends nothing."""


class BrowserAnswer:
    """One student's answer to one assignment in this tab, and the `AnswerDevice` of its `autosave`.

    Attributes:
        is_loaded: The device's copies have been read at least once.
        storage_error: Why the newest text is not stored on the device, or None.
    """

    is_remote = True

    def __init__(
        self, storage: DeviceStorage, owner: str, assignment: int, session: Callable[[], Awaitable[Session]]
    ) -> None:
        self.is_locked = False
        self.is_loaded = False
        self.storage_error: FileWriteError | None = None
        self._started_with: str | None = None
        self._session = session
        self._storage = storage
        self._owner = owner
        self._prefix = f"{owner}answer/{assignment}/"
        self._plain_key = f"{owner}draft/answer/{assignment}"
        self._included: set[str] = set()
        self._saved: LocalAnswer | None = None
        self._pending: tuple[LocalAnswer | None, set[str]] | None = None
        self._writing: asyncio.Task[None] | None = None
        self.autosave = AnswerAutosave(self, assignment)

    @property
    def is_started(self) -> bool:
        """Whether the student is writing a new version in this tab, even if the box is empty.

        It ends when the text changes elsewhere, as it does when she submits at school.
        """
        return self._started_with == self.autosave.answer.text

    @is_started.setter
    def is_started(self, value: bool) -> None:
        self._started_with = self.autosave.answer.text if value else None

    async def fetch(self) -> bool:
        """Merge in the school's text, and return whether all of it arrived within `FETCH_TIMEOUT_S`."""
        try:
            await asyncio.wait_for(self.autosave.load(), FETCH_TIMEOUT_S)
        except TimeoutError:
            return False
        return not self.autosave.warning

    async def wait_until_unlocked(self) -> None:
        """A browser has no lock screen."""

    async def session(self) -> Session:
        return await self._session()

    async def load(self) -> Sequence[LocalAnswer]:
        copies: dict[str, LocalAnswer] = {}
        missing: set[str] = set()
        # A copy that another tab replaces during the scan has a successor that the scan did not list.
        while keys := set(await self._storage.names(self._prefix)) - copies.keys() - missing:
            for key in keys:
                raw = await self._storage.read(key) or b""
                try:
                    copies[key] = decode(LocalAnswer, raw, limit=len(raw))
                except WireError:  # It is gone, or from a newer release, and is left alone.
                    missing.add(key)
        if text := await self._storage.read(self._plain_key):
            copies[self._plain_key] = _from_plain_text(text)
        self._included.update(copies)
        self.is_loaded = True
        return list(copies.values())

    def save_soon(self, local: LocalAnswer | None, *, is_sent: bool) -> None:
        is_current = local == self._saved and len(self._included) == (local is not None)
        if self.is_locked or (is_current and self.storage_error is None):
            return
        self._saved = local
        self._pending = local, set(self._included)
        if self._writing is None or self._writing.done():
            self._writing = asyncio.create_task(self._write_pending())

    async def flush(self) -> None:
        """Wait until the newest text is stored on the device. Raises `FileWriteError`."""
        if self._writing is not None:
            await asyncio.shield(self._writing)
        if self.storage_error is not None:
            raise self.storage_error.with_traceback(None)

    async def close(self) -> None:
        """Stop syncing, and store nothing more."""
        self.is_locked = True
        self.autosave.stop()
        with contextlib.suppress(FileWriteError):
            await self.flush()

    async def _write_pending(self) -> None:
        written: set[str] = set()
        while self._pending is not None:
            local, replaced = self._pending
            self._pending = None
            replaced |= written
            key = self._prefix + random_bytes(8).hex()
            try:
                added = {key: encode(await self._stamped(local))} if local else {}
                await self._storage.write({**dict.fromkeys(replaced), **added})
            except FileWriteError as error:
                self.storage_error = error
                continue
            self.storage_error = None
            written = set(added)
            self._included = (self._included - replaced) | written

    async def _stamped(self, local: LocalAnswer) -> LocalAnswer:
        """Date text that was typed before the school was reached, so that a later erasure covers it."""
        if local.log_time:
            return local
        stamp = await self._storage.read(f"{self._owner}stamp")
        return replace(local, log_time=now_ms(), erasure_stamp=int(stamp or 0))


def _from_plain_text(text: bytes) -> LocalAnswer:
    """Convert a draft of 0.5.0. Its replica is derived from the text, so that all tabs get one version."""
    replica = int.from_bytes(hashlib.sha256(text).digest()[:6]) + 1
    answer = TypedAnswer(text.decode(errors="replace"), ((replica, 1),), now_ms())
    return LocalAnswer(answer, is_synced=False, log_time=0)


class BrowserAnswers:
    """The typed answers that this tab has opened. Methods need no connection, and raise `ClientError`.

    Args:
        owner: Returns the prefix of the current student's keys in the storage.
        session: Returns the session of the student with a given prefix, and never anybody else's.
    """

    def __init__(
        self,
        storage: DeviceStorage,
        owner: Callable[[], Awaitable[str]],
        session: Callable[[str], Awaitable[Session]],
        on_change: Callable[[], None],
    ) -> None:
        self._storage = storage
        self._owner = owner
        self._session = session
        self._on_change = on_change
        self._answers: dict[tuple[str, int], BrowserAnswer] = {}
        self.lock = asyncio.Lock()
        """Keeps the page's keystrokes and reads in the order in which they arrived."""

    async def get(self, assignment: int) -> BrowserAnswer:
        """Return an answer, without reading the device's copies."""
        owner = await self._owner()
        if (owner, assignment) not in self._answers:
            answer = BrowserAnswer(self._storage, owner, assignment, lambda: self._session(owner))
            answer.autosave.on_change = self._on_change
            self._answers[owner, assignment] = answer
        return self._answers[owner, assignment]

    async def open(self, assignment: int) -> BrowserAnswer:
        """Return an answer with all that was typed on this device, in any tab."""
        async with self.lock:
            answer = await self.get(assignment)
            await answer.autosave.load_local()
        return answer

    async def load_unsynced(self) -> dict[int, str]:
        """Return by assignment the stored text that the school may not have. It is empty if it was erased."""
        prefix = f"{await self._owner()}answer/"
        texts: dict[int, str] = {}
        for key in await self._storage.names(prefix):
            raw = await self._storage.read(key) or b""
            with contextlib.suppress(WireError):
                local = decode(LocalAnswer, raw, limit=len(raw))
                if not local.is_synced:
                    assignment = int(key.removeprefix(prefix).partition("/")[0])
                    texts[assignment] = texts.get(assignment) or local.answer.text
        return texts

    async def sync_all(self) -> None:
        """Send the school all the text that only this device has, including that of closed tabs."""
        with contextlib.suppress(ClientError):  # Each answer's box shows its own status.
            for assignment in await self.load_unsynced():
                if not (await self.get(assignment)).is_loaded:
                    await (await self.open(assignment)).autosave.load()
            await asyncio.gather(*(answer.autosave.sync() for answer in self._answers.values()))

    async def close(self) -> None:
        """Forget all answers, when the student's session ends. What is stored stays."""
        while self._answers:
            await self._answers.popitem()[1].close()
