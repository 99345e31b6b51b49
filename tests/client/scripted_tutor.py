"""A link to a real node whose tutor says what a test wants: also what no honest machine would."""

import asyncio
import json
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import cast

from lms_desktop.client.errors import NodeRefused, NodeUnreachable
from lms_desktop.client.link import Link
from lms_desktop.client.timeouts import ClientTimeouts
from lms_desktop.node.machine import identity
from lms_desktop.protocol.calls import A, Request
from lms_desktop.protocol.local import AskTutor, CancelAsk, CheckSafety, GetTutorState, ReadAnswer, TutorState
from lms_desktop.protocol.tutor import RECORDS, Failed, Update
from lms_desktop.trust.asks import Answer, Ask, QuotedPassage, Verdict
from lms_desktop.trust.primitives import SigningKey

QUOTE = "Each step halves what is left."
DOCUMENT = 7


class ScriptedTutor(Link):
    """What the node's tutor says, by script; every other request goes to the node of `data`.

    `script` gives what an ask leads to at once; `say` adds to it. `asks`, `cancelled` and `reads` (the
    numbers read on from) are what the app did.
    """

    def __init__(self, data: Path, timeouts: ClientTimeouts) -> None:
        super().__init__(data, timeouts)
        self.key = SigningKey(bytes.fromhex(json.loads((data / identity.FILE).read_bytes())["ed25519"]))
        self.script: Callable[[Ask], Sequence[Update]] = lambda ask: ()
        self.refusal: NodeRefused | None = None
        self.asks: list[Ask] = []
        self.cancelled: list[bytes] = []
        self.reads: list[int] = []
        self.gone = False
        self._known = False
        self._messages: list[Update] = []
        self._news = asyncio.Event()

    @property
    def machine(self) -> int:
        """The number of the machine whose node this is."""
        assert self.node is not None
        assert self.node.machine is not None
        return self.node.machine

    def say(self, *messages: Update) -> None:
        """Say more."""
        self._messages += messages
        self._news.set()

    def forget(self) -> None:
        """Forget the ask, as a node that was restarted does."""
        self._known = False
        self._news.set()

    async def call(self, request: Request[A], *, timeout_s: float | None = None) -> A:
        """The tutor's requests by script, all others by the node."""
        answer: object = None
        match request:
            case GetTutorState():
                answer = TutorState("here", "A", "extractive", "", "ready", 0, 3, 3, "", self.machine)
            case AskTutor():
                self._ask(Ask.parse(request.ask))
            case ReadAnswer():
                answer = await self._next(request.after, request.wait_ms)
            case CheckSafety():
                answer = False
            case CancelAsk():
                self.cancelled.append(request.ask_id)
                self.say(Failed("cancelled", "The question was stopped.", True))
            case _:
                return await super().call(request, timeout_s=timeout_s)
        return cast(A, answer)

    def _ask(self, ask: Ask) -> None:
        if self.refusal is not None:
            raise self.refusal
        self.asks.append(ask)
        self._known = True
        self._messages = list(self.script(ask))

    async def _next(self, after: int, wait_ms: int) -> tuple[Update, ...]:
        self.reads.append(after)
        while True:
            if self.gone:
                raise NodeUnreachable("The node does not answer.")
            if not self._known:
                raise NodeRefused("unknown_ask", "This node has no such question.")
            if self._messages[after:]:
                return tuple(self._messages[after:])
            self._news.clear()
            try:
                async with asyncio.timeout(wait_ms / 1000):
                    await self._news.wait()
            except TimeoutError:
                return ()

    def answer(
        self,
        ask: Ask,
        *,
        key: SigningKey | None = None,
        machine: int | None = None,
        verdict: Verdict = Verdict.ANSWERED,
        reason: str = "",
        text: str = f"“{QUOTE}” [1]",
        quotes: Sequence[str] = (QUOTE,),
    ) -> bytes:
        """An answer to an ask, signed by this machine or as the test wants it; to what the school's records
        answer it says nothing."""
        assert self.node is not None
        assert self.node.cluster_id is not None
        answered = verdict is Verdict.ANSWERED and reason not in RECORDS
        return (
            Answer(
                machine=machine or self.machine,
                ask_digest=ask.digest(self.node.cluster_id),
                time_ms=ask.time_ms,
                verdict=verdict,
                score=512,
                reason=reason,
                engine="extractive" if answered else "",
                text=text if answered else "",
                sources=tuple(QuotedPassage(DOCUMENT, 2, quote, 512) for quote in quotes if answered),
            )
            .sign(self.node.cluster_id, key or self.key)
            .raw
        )
