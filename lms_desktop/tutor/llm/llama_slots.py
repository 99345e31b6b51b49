"""Chooses llama.cpp's slot for each prompt, and restores and saves the passages that it has read.

A file is restored into a particular slot, so the slots are assigned here instead of by llama.cpp. A slot
reuses whatever tokens it shares with a new prompt, so a wrong guess about its contents only costs time.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from itertools import takewhile
from typing import Final

import msgspec

from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.llm.backend import BackendError, Prompt
from lms_desktop.tutor.llm.prompts import passage_prompt
from lms_desktop.tutor.llm.remote import HttpStatusError, RemoteBackend
from lms_desktop.tutor.llm.saved_slots import SavedSlots

STEP_TOKENS: Final = 32
"""How much is read ahead at once. A question waits for the current step, about two seconds on one core."""
_BOUNDARY_TOKENS: Final = 2  # a passage's last token can merge with what follows it


class _Rendered(msgspec.Struct):
    prompt: str


class _Tokens(msgspec.Struct):
    tokens: list[int]


class _Saved(msgspec.Struct):
    n_saved: int
    n_written: int


class _Ignored(msgspec.Struct):
    pass


class SlotPool:
    """The slots of one llama.cpp server. Use it on one event loop at a time."""

    def __init__(self, server: RemoteBackend, count: int, saved: SavedSlots) -> None:
        self._server = server
        self._saved = saved
        self._contents: dict[int, Sequence[int]] = dict.fromkeys(range(count), ())
        self._free = list(range(count))  # least recently used first
        self._has_free = asyncio.Semaphore(count)
        self._reading_ahead = asyncio.Lock()

    async def _tokenize(self, prompt: Prompt, end: str = "") -> list[int]:
        """Return a prompt's tokens, up to the last occurrence of `end` if that is given."""
        text = (
            await self._server.call("apply-template", _Rendered, self._server.request_body(prompt))
        ).prompt
        if end:
            before, found, _after = text.rpartition(end)
            text = before + found
        body = {"content": text, "add_special": bool(text)}
        return (await self._server.call("tokenize", _Tokens, body)).tokens

    @asynccontextmanager
    async def slot_for(self, prompt: Prompt) -> AsyncIterator[int]:
        """Reserve a slot that has read the prompt's passage, which is saved for the next question too."""
        tokens = await self._tokenize(prompt)
        async with self._reading_ahead:  # its slot may be the only one that has read the instructions
            pass
        async with self._reserve(tokens) as slot:
            if prompt.source is not None:
                await self._load_passage(slot, prompt.source, await self._passage_tokens(prompt.source))
            self._contents[slot] = tokens
            yield slot

    async def read_ahead(
        self, source: QuotedPassage, max_tokens: int, may_continue: Callable[[], bool]
    ) -> bool:
        """See `Backend.read_ahead`."""
        tokens = await self._passage_tokens(source)
        if not 0 < len(tokens) <= max_tokens:
            return True
        while may_continue():
            async with self._reading_ahead, self._reserve(tokens) as slot:
                end = _count_shared(self._contents[slot], tokens) + STEP_TOKENS
                await self._read(slot, tokens[:end])
                if end >= len(tokens):
                    await self._save(slot, source, is_asked=False)
                    return True
        return False

    @asynccontextmanager
    async def _reserve(self, tokens: Sequence[int]) -> AsyncIterator[int]:
        async with self._has_free:
            slot = max(self._free, key=lambda slot: _count_shared(self._contents[slot], tokens))
            self._free.remove(slot)
            try:
                yield slot
            finally:
                self._free.append(slot)

    async def _passage_tokens(self, source: QuotedPassage) -> list[int]:
        start = passage_prompt(source)
        return await self._tokenize(start, end=start.messages[-1]["content"].rstrip())

    async def _load_passage(self, slot: int, source: QuotedPassage, tokens: Sequence[int]) -> None:
        if _count_shared(self._contents[slot], tokens) >= len(tokens) - _BOUNDARY_TOKENS:
            return
        if name := await asyncio.to_thread(self._saved.find, source):
            try:
                await self._server.call(f"slots/{slot}?action=restore", _Ignored, {"filename": name})
                return
            except HttpStatusError:  # another version of llama.cpp wrote it
                await asyncio.to_thread(self._saved.discard, source)
        if await asyncio.to_thread(self._saved.make_room, source):
            await self._read(slot, tokens)
            await self._save(slot, source, is_asked=True)

    async def _read(self, slot: int, tokens: Sequence[int]) -> None:
        self._contents[slot] = ()
        await self._server.call("completion", _Ignored, {"prompt": tokens, "n_predict": 0, "id_slot": slot})
        self._contents[slot] = tokens

    async def _save(self, slot: int, source: QuotedPassage, *, is_asked: bool) -> None:
        temporary = f"{slot}.part"
        try:
            result = await self._server.call(f"slots/{slot}?action=save", _Saved, {"filename": temporary})
            # Any further token could be a student's, left over from an earlier prompt.
            if result.n_written and result.n_saved == len(self._contents[slot]):
                await asyncio.to_thread(self._saved.add, source, temporary, is_asked=is_asked)
        except BackendError:  # as on a full disk; the answer does not need the file
            pass
        finally:
            self._saved.abandon(temporary)


def _count_shared(first: Sequence[int], second: Sequence[int]) -> int:
    return sum(1 for _ in takewhile(lambda pair: pair[0] == pair[1], zip(first, second, strict=False)))
