"""A typed answer until it is submitted: a local autosave that is replicated like a workspace.

It is a multi-value register with version vectors (Shapiro et al., 2011). Versions that were typed without
knowledge of each other are joined into one text, so the student sees both and deletes what they do not need.
"""

import asyncio
import hashlib
import secrets
import time
from collections.abc import Callable, Iterable
from typing import Annotated, Final

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.client.autosaves.latest_values import ReceivedValue
from lms_desktop.client.autosaves.synced_autosaves import (
    TYPED_ANSWER_TOPIC,
    AutosaveSlot,
    own_erasure,
    read_saved,
    release_slot,
)
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import ClientError, FileWriteError
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.encrypted_items import ItemPlaintext
from lms_desktop.school.schema import Timestamp
from lms_desktop.school.workspaces.workspaces import Dot
from lms_desktop.wire import Count, Record

SAVE_INTERVAL_S: Final = 0.5
ACK_WAIT_S: Final = 1.0
DIVIDER: Final = "\n\n<<<<<<<<<< >>>>>>>>>>\n\n"
_AUTOSAVE_PREFIX: Final = "answer/"


class TypedAnswer(ItemPlaintext):
    """One version of the text.

    Attributes:
        time: When it last changed, in Unix ms.
        submitted: The number of the student's latest submission at that time, or 0.
    """

    TYPE = TYPED_ANSWER_TOPIC

    text: str = ""
    clock: Annotated[tuple[Dot, ...], Meta(max_length=20_000)] = ()
    time: Timestamp = 0
    submitted: Count = 0

    @property
    def digest(self) -> bytes:
        """The SHA-256 hash of the text, which tells whether a file made from it is still up to date."""
        return hashlib.sha256(self.text.encode()).digest()

    def includes(self, other: "TypedAnswer") -> bool:
        """Return whether this is `other` or was edited from it."""
        clock = dict(self.clock)
        return all(clock.get(replica, 0) >= counter for replica, counter in other.clock)


def merge_answers(answers: Iterable[TypedAnswer]) -> TypedAnswer:
    """Return the latest version. Concurrent ones are joined, newest first, unless one contains the other."""
    heads: list[TypedAnswer] = []
    for answer in sorted(answers, key=lambda answer: -sum(counter for _replica, counter in answer.clock)):
        if not any(head.includes(answer) for head in heads):
            heads.append(answer)
    kept: list[TypedAnswer] = []
    for head in sorted(heads, key=lambda head: (-len(head.text), -head.time)):
        if not any(head.text.strip() in other.text for other in kept):
            kept.append(head)
    if not kept:
        return TypedAnswer()
    kept.sort(key=lambda head: (-head.time, head.text))
    clock = tuple(dict(sorted(dot for head in heads for dot in head.clock)).items())
    return TypedAnswer(DIVIDER.join(head.text for head in kept), clock, kept[0].time, kept[0].submitted)


class LocalAnswer(Record):
    """This computer's autosave of a typed answer.

    `log_time` (cluster time, or 0 if unknown) and `erasure_stamp` show whether it predates an erasure of the
    student's data, in which case it is discarded.
    """

    answer: TypedAnswer
    is_synced: bool
    log_time: Timestamp
    erasure_stamp: Count = 0

    @property
    def is_only_copy(self) -> bool:
        """Whether the answer has not been synced, so that a key reset would lose it."""
        return not self.is_synced


async def load_local_answers(session: Session) -> dict[int, LocalAnswer]:
    """Return this computer's copies by assignment."""
    autosaves = await session.local_autosaves.load_all(_AUTOSAVE_PREFIX, LocalAnswer)
    return {int(name.removeprefix(_AUTOSAVE_PREFIX)): autosave for name, autosave in autosaves.items()}


class AnswerAutosave:
    """The signed-in student's answer to one assignment. It can be edited while `load` is still running.

    Attributes:
        is_synced: `answer` is on enough computers to survive the loss of this one.
        synced_at: The `TypedAnswer.time` of the last version that was synced, or 0.
        is_delayed: The last attempt to sync failed. `error` gives the reason, if it is known.
        warning: Why earlier work may be missing from `answer`, or "". That work is never overwritten.
        quarantined: Saves from before a passphrase reset that await `resolve_quarantined`.
        on_change: Called after a load or a sync.
    """

    def __init__(self, session: Session, assignment: int) -> None:
        self.answer = TypedAnswer()
        self.is_synced = True
        self.synced_at = 0
        self.is_delayed = False
        self.error = self.warning = ""
        self.on_change: Callable[[], None] = lambda: None
        self.quarantined: list[tuple[ReceivedValue, TypedAnswer]] = []
        self._session = session
        self._assignment = assignment
        self._name = f"{_AUTOSAVE_PREFIX}{assignment}"
        self._slot = AutosaveSlot(session)
        self._replica = secrets.randbits(52) + 1
        self._log_time = self._erasure_stamp = self._ahead_ms = 0
        self._has_read_local = False
        self._lock = asyncio.Lock()
        self._task: asyncio.Task[None] | None = None

    async def load(self) -> None:
        """Merge in the student's work from this and all other computers. Failures go to `warning`."""
        session = self._session
        await session.wait_for_keys()
        async with self._lock:
            local_warning = await self._load_local()
            try:
                await self._drop_if_erased()
                row = await get_assignment(session, self._assignment)
                saved = await read_saved(session, row, TypedAnswer, session.person.number, thorough=True)
            except ClientError as error:
                self.warning = str(error)
                self.on_change()
                return
            answers = saved.of(session.person.number)
            merged = merge_answers([self.answer, *answers])
            included = [pair for pair in saved.quarantined if merged.includes(pair[1])]
            self.quarantined = [pair for pair in saved.quarantined if pair not in included]
            self.warning = saved.warning(session) or local_warning
            if self.quarantined:
                self.warning = _(
                    "Text saved with your old passphrase arrived after the reset. "
                    "It is not in your answer yet."
                )
            self._merge(answers)
            self._slot.supersede(received.value for received, _answer in (*saved.values, *included))

    async def resolve_quarantined(self, *, keep: bool) -> None:
        """Add the `quarantined` texts below the answer, or delete them. They never replace anything."""
        if keep:
            texts = [answer.text for _received, answer in self.quarantined]
            clocks = [dot for _received, answer in self.quarantined for dot in answer.clock]
            added = [text for text in texts if text.strip() not in self.answer.text]
            if not all(self.answer.text.strip() in text for text in added) or not added:
                added.insert(0, self.answer.text)
            self.edit(DIVIDER.join(filter(None, added)), self.answer.submitted)
            clock = tuple(dict(sorted([*self.answer.clock, *clocks])).items())
            self._set(replace(self.answer, clock=clock))
        else:
            for received, _answer in self.quarantined:
                await release_slot(self._session, received.value)
        await self.load()

    def edit(self, text: str, submitted: int = 0) -> None:
        """Replace the text, which is then saved in the background. See `TypedAnswer` for `submitted`."""
        if text != self.answer.text:
            clock = dict(self.answer.clock)
            now = max(int(time.time() * 1000) + self._ahead_ms, self._log_time + 1)
            clock[self._replica] = clock.get(self._replica, 0) + 1
            self._set(
                TypedAnswer(
                    text.encode(errors="replace").decode(), tuple(sorted(clock.items())), now, submitted
                )
            )

    async def clear(self, digest: bytes | None = None) -> None:
        """Delete the text that was submitted here. What was typed elsewhere in the meantime is kept.

        Args:
            digest: The `TypedAnswer.digest` of the submitted text, if the answer may have changed since.
        """
        await self._load_local()
        if digest in (None, self.answer.digest):
            self.edit("")
        self.on_change()

    async def sync(self, wait_s: float = ACK_WAIT_S) -> None:
        """Replicate the text now, waiting up to `wait_s` for it to be durable. Failures go to `error`."""
        async with self._lock:
            if self.is_synced:
                return
            try:
                row = await get_assignment(self._session, self._assignment)
                answer = self.answer
                self.is_delayed = not await self._slot.save(row, answer, wait_s, is_empty=not answer.text)
                self.error = ""
                if not self.is_delayed:
                    self.is_synced = answer is self.answer
                    self.synced_at = answer.time
                    self._save_locally()
            except ClientError as error:
                self.is_delayed, self.error = True, str(error)
        self.on_change()

    def resume(self) -> None:
        """Sync in the background until the text is durable or the session is locked."""
        if not self.is_synced and (self._task is None or self._task.done()):
            self._task = asyncio.get_event_loop().create_task(self._keep_syncing())

    def stop(self) -> None:
        """Cancel background syncing."""
        if self._task is not None:
            self._task.cancel()
            self._task = None

    async def _keep_syncing(self) -> None:
        while not (self.is_synced or self._session.locked):
            await asyncio.sleep(SAVE_INTERVAL_S)
            await self.sync()

    async def _load_local(self) -> str:
        """Merge in this computer's copy, once. Return why it cannot be read, or ""."""
        if not self._has_read_local:
            try:
                local = await self._session.local_autosaves.load(self._name, LocalAnswer)
            except FileWriteError as error:
                return str(error)
            self._has_read_local = True
            self._log_time = local.log_time if local else 0
            self._erasure_stamp = local.erasure_stamp if local else 0
            self._merge([local.answer] if local else [])
            self._save_locally()
        return ""

    async def _drop_if_erased(self) -> None:
        """Discard the local answer if it predates an erasure of the student's data.

        Syncing it would undo the erasure. It is kept if the student has edited it since signing in.
        """
        session = self._session
        status = await session.status()
        erasure = await own_erasure(session)
        stamp = await session.erasure_stamp()
        is_erased = self._log_time and erasure.covers(self._log_time, self._erasure_stamp)
        if is_erased and self._replica not in dict(self.answer.clock):
            self.answer = TypedAnswer()
            self.is_synced = True
        self._log_time = max(status.timestamp_ms, erasure.timestamp)
        self._erasure_stamp = stamp
        self._ahead_ms = status.ahead_ms
        self._save_locally()

    def _merge(self, answers: Iterable[TypedAnswer]) -> None:
        # Saving what was read frees the other slots, and encrypts it for the current keys.
        if (merged := merge_answers([self.answer, *answers])) != self.answer:
            self._set(merged)
        self.on_change()

    def _set(self, answer: TypedAnswer) -> None:
        self.answer = answer
        self.is_synced = False
        self._save_locally()
        self.resume()

    def _save_locally(self) -> None:
        if self._has_read_local:  # Otherwise it would be overwritten.
            local = LocalAnswer(self.answer, self.is_synced, self._log_time, self._erasure_stamp)
            self._session.local_autosaves.save_soon(
                self._name, local if self.answer.text or not self.is_synced else None
            )
