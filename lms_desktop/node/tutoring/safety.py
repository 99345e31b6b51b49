"""Routes safety checks from an app to a tutor worker.

A check names no person and no course, so no tutor setting or quota applies to it, and it needs no quorum.
Neither its text nor its result is stored, counted or logged.
"""

import asyncio
import itertools
from collections.abc import Callable, Sequence

from lms_desktop.node.errors import PeerError
from lms_desktop.node.transport.peer_transport import PeerTransport
from lms_desktop.node.tutoring.supervisor import WorkerSupervisor
from lms_desktop.protocol.peers import RelaySafetyCheck
from lms_desktop.protocol.tutor import SAFETY_TIMEOUT_S, SafetyCheck, SafetyResult

MAX_CHECKS_PER_MACHINE = 4
_RETRY_S = 0.25


class SafetyChecks:
    """Both ends of a check: `route` on the student's machine, `classify` on the one that runs the worker."""

    def __init__(
        self, transport: PeerTransport, supervisor: WorkerSupervisor, machines: Callable[[], Sequence[int]]
    ) -> None:
        """`machines` returns the machines that may run a check now, in order of preference."""
        self._transport = transport
        self._supervisor = supervisor
        self._machines = machines
        self._numbers = itertools.count()
        self._pending: dict[int, tuple[int, asyncio.Future[bool]]] = {}
        """Sender and result of each check that the worker holds, even if the sender has stopped waiting."""

    async def route(self, text: str) -> bool:
        """Classify a message on any machine, retrying while workers start or hosts fail over.

        Raises:
            PeerError: `no_tutor` if every worker is down, `timeout` after `SAFETY_TIMEOUT_S`.
        """
        timeout_s = self._transport.timeouts.safety_request_timeout_s
        try:
            async with asyncio.timeout(SAFETY_TIMEOUT_S):
                while True:
                    errors = []
                    for machine in self._machines():
                        try:
                            return await self._transport.request(machine, RelaySafetyCheck(text), timeout_s)
                        except PeerError as error:
                            errors.append(error)
                    if errors and all(error.code == "no_tutor" for error in errors):
                        raise errors[0]
                    await asyncio.sleep(_RETRY_S)
        except TimeoutError:
            raise PeerError("timeout", "No tutor answered in time") from None

    def classify(self, sender: int, text: str) -> asyncio.Future[bool]:
        """Classify a message with this machine's worker.

        Raises:
            PeerError: `no_tutor` if the worker does not start, `busy` if the sender should retry.
        """
        if self._supervisor.is_down:
            raise PeerError("no_tutor", "The tutor is down")
        number = next(self._numbers)
        queued = sum(machine == sender for machine, _ in self._pending.values())
        if queued >= MAX_CHECKS_PER_MACHINE or not self._supervisor.send(SafetyCheck(number, text)):
            raise PeerError("busy", "The tutor is busy")
        future: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
        self._pending[number] = sender, future
        return future

    def resolve(self, result: SafetyResult) -> None:
        """Deliver the worker's result."""
        _, future = self._pending.pop(result.number, (0, None))
        if future is not None and not future.done():
            future.set_result(result.detected)

    def on_worker_exit(self) -> None:
        """Fail the pending checks, so that their senders retry."""
        for _, future in self._pending.values():
            if not future.done():
                future.set_exception(PeerError("busy", "The tutor is restarting"))
        self._pending.clear()
