"""Questions of this machine's apps: handed to a machine that answers, their streams read from there.

That may be this machine itself. One long poll for each machine brings the news of all its questions; a new
question begins it anew. A question whose machine has lost it or handed it back, is lost or answers no more is
handed over again, byte for byte, wherever questions are answered then.
"""

import asyncio
import contextlib
import time
from collections.abc import Callable, Collection, Coroutine, Sequence
from dataclasses import dataclass

from lms_desktop.node.errors import PeerError
from lms_desktop.node.links.transport import PeerLinks
from lms_desktop.node.tutoring.streams import Stream, Streams
from lms_desktop.protocol.peers import GetQuestionNews, RelayAsk, WithdrawAsk
from lms_desktop.protocol.tutor import Failed, Restarted, Token
from lms_desktop.translation import N_
from lms_desktop.trust.asks import Ask
from lms_desktop.trust.wire import encode

ELSEWHERE = ("timeout", "unreachable", "no_tutor")
"""Codes that say nothing of the question: another machine may answer it."""
POLL_MS = 5_000
AGAIN_S = 0.25
VANISHED_S = 30.0
STREAM_BYTES = 1 << 20
_MESSAGE_BYTES = 64  # of memory, beside what it says


@dataclass(slots=True)
class Errand:
    """A question under way at a machine (0: none has it now), until `deadline` (monotonic seconds). `read`
    counts its messages there, `size` the bytes of all that came; `written`: words of an answer came."""

    raw: bytes
    author: int
    machine: int
    stream: Stream
    deadline: float
    read: int = 0
    size: int = 0
    written: bool = False


class Relay:
    """Create on the node's loop; `close` ends it. `me` is this machine, whose apps ask; `answerers` names
    those that may answer a person now, the first to be asked first."""

    def __init__(self, me: int, links: PeerLinks, answerers: Callable[[int], Sequence[int]]) -> None:
        self._me = me
        self._links = links
        self._answerers = answerers
        self._errands: dict[bytes, Errand] = {}
        self._polls: dict[int, asyncio.Task[None]] = {}  # the present one of each machine
        self._placing: asyncio.Task[None] | None = None
        self._tasks: set[asyncio.Task[None]] = set()
        self.streams = Streams()

    async def ask(self, raw: bytes, machine: int = 0) -> None:
        """Hand a question over, to that machine or (0) to whoever answers. Raises PeerError with the refusal,
        or where none answers; WireError."""
        ask = Ask.parse(raw)
        if ask.ask_id in self.streams:
            return
        machines = (machine,) if machine else self._answerers(ask.author)
        machine = await self._hand_over(raw, machines, names=not machine)
        if ask.ask_id in self.streams:  # it was handed in twice at once
            return
        stream = self.streams.open(ask.ask_id, self._me)
        self._errands[ask.ask_id] = Errand(
            raw, ask.author, machine, stream, time.monotonic() + self._links.timeouts.relay_deadline_s
        )
        self._listen(machine)

    def cancel(self, ask_id: bytes) -> None:
        """End a question early."""
        errand = self._errands.get(ask_id)
        if errand is not None:
            self._end(errand, Failed("cancelled", N_("The question was stopped."), True))
            self._begin(self._withdraw(errand.machine, ask_id))

    def tick(self, gone: Collection[int]) -> None:
        """Each second; `gone` are the machines that are lost or answer for others no more."""
        now = time.monotonic()
        for ask_id, errand in list(self._errands.items()):
            if now > errand.deadline:
                self._end(errand, Failed("deadline", N_("The answer took too long. Ask again later."), True))
            elif now - errand.stream.polled > VANISHED_S:
                self.cancel(ask_id)
            elif errand.machine in gone:
                errand.machine = 0
        if any(not each.machine for each in self._errands.values()) and (
            self._placing is None or self._placing.done()
        ):
            self._placing = self._begin(self._place())
        self.streams.sweep()

    @property
    def machines(self) -> set[int]:
        """Those that have questions of ours."""
        return {errand.machine for errand in self._errands.values()}

    async def close(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def _begin(self, work: Coroutine[None, None, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    # --- there ---

    async def _hand_over(self, raw: bytes, machines: Sequence[int], *, names: bool = True) -> int:
        """Give a question to the first of these machines that takes it, or (`names`) to the less busy one
        that it names instead; returns which that was. Raises PeerError."""
        refusal = PeerError(
            "no_tutor",
            N_("The tutor's machine cannot be reached just now"),
            next_step=N_("Ask again in a few seconds: this computer then answers by itself."),
        )
        for machine in machines:
            try:
                taker = await self._links.request(
                    machine, RelayAsk(raw, names), self._links.timeouts.relay_request_timeout_s
                )
                if taker == machine or not names:
                    return machine
                with contextlib.suppress(PeerError):  # whatever that one says: this one may still take it
                    return await self._hand_over(raw, (taker,), names=False)
                return await self._hand_over(raw, (machine,), names=False)
            except PeerError as error:
                # The other's words, not its address.
                refusal = PeerError(error.code, error.what.rstrip("."), next_step=error.next_step)
                if error.code not in ELSEWHERE:
                    break
        raise refusal

    async def _place(self) -> None:
        """Hand over again what no machine has."""
        for errand in [each for each in self._errands.values() if not each.machine]:
            try:
                machine = await self._hand_over(errand.raw, self._answerers(errand.author))
            except PeerError as error:
                if error.code not in ELSEWHERE and self._is_under_way(errand):
                    self._end(errand, Failed("interrupted", str(error), True))
                continue
            if self._is_under_way(errand):
                if errand.written:
                    words = N_("The machine that answered has stopped; the answer begins again.")
                    errand.stream.add(Restarted(words))
                errand.machine, errand.read, errand.written = machine, 0, False
                self._listen(machine)
        await asyncio.sleep(AGAIN_S)  # a machine may forget it at once

    async def _withdraw(self, machine: int, ask_id: bytes) -> None:
        with contextlib.suppress(PeerError):  # unpolled, it is cancelled there all the same
            await self._links.request(
                machine, WithdrawAsk(ask_id), self._links.timeouts.relay_request_timeout_s
            )

    # --- back ---

    def _listen(self, machine: int) -> None:
        if machine in self._polls:
            self._polls[machine].cancel()
        self._polls[machine] = self._begin(self._poll(machine))

    async def _poll(self, machine: int) -> None:
        """Read on while this machine has questions of ours."""
        while errands := [each for each in self._errands.values() if each.machine == machine]:
            read, began = sum(each.read for each in errands), time.monotonic()
            await self._read(machine, errands)
            if sum(each.read for each in errands) <= read and time.monotonic() - began < AGAIN_S:
                await asyncio.sleep(AGAIN_S)  # it failed at once, or has nothing to say and says so at once

    async def _read(self, machine: int, errands: Sequence[Errand]) -> None:
        question = GetQuestionNews(tuple((each.stream.id, each.read) for each in errands), POLL_MS)
        try:
            answer = await self._links.request(
                machine, question, POLL_MS / 1000 + self._links.timeouts.relay_request_timeout_s
            )
        except PeerError:
            return  # `tick` is told whether the machine is lost
        news = {each.ask_id: each.updates for each in answer}
        for errand in errands:
            if not self._is_under_way(errand) or errand.machine != machine:
                continue
            messages = news.get(errand.stream.id, ())
            if messages is None:
                errand.machine = 0
                continue
            for message in messages:
                errand.read += 1
                errand.size += _MESSAGE_BYTES + len(encode(message))
                errand.written |= isinstance(message, Token)
                errand.stream.add(message)
            if errand.stream.ended is not None:
                del self._errands[errand.stream.id]
            elif errand.size > STREAM_BYTES:
                self._end(
                    errand, Failed("interrupted", N_("The machine that answers is not in order."), True)
                )

    def _is_under_way(self, errand: Errand) -> bool:
        return self._errands.get(errand.stream.id) is errand

    def _end(self, errand: Errand, end: Failed) -> None:
        del self._errands[errand.stream.id]
        errand.stream.add(end)
