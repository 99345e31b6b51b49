"""Random selection of peers to download from, with backoff for those that fail."""

import random
import time
from collections.abc import Callable, Sequence
from typing import Final

from lms_desktop.node.errors import PeerError
from lms_desktop.node.transport.peer_transport import PeerTransport
from lms_desktop.protocol.rpc import Request, ResponseT

INVALID_DATA_BACKOFF_S: Final = 600.0
BUSY_BACKOFF_S: Final = 0.1

PeerSupplier = Callable[[], Sequence[int]]


class PeerSelector:
    """Sends download requests and tracks a backoff deadline for each peer.

    A failed request backs a peer off for `backoff_s`, or only briefly if it was busy. Callers apply
    `INVALID_DATA_BACKOFF_S` to a peer that sends bad data.
    """

    def __init__(self, transport: PeerTransport, backoff_s: float, rng: random.Random | None = None) -> None:
        self._transport = transport
        self._backoff_s = backoff_s
        self.rng = rng or random.Random()
        self._backoff_until: dict[int, float] = {}

    def available(self, sources: PeerSupplier) -> list[int]:
        """Return the machine IDs from `sources` that are not in backoff, shuffled."""
        machines = [machine for machine in sources() if self.is_available(machine)]
        self.rng.shuffle(machines)
        return machines

    def is_available(self, machine: int) -> bool:
        """Return whether the peer is out of backoff."""
        return time.monotonic() >= self._backoff_until.get(machine, 0.0)

    async def request(
        self, machine: int, request: Request[ResponseT], on_progress: Callable[[int], None] | None = None
    ) -> ResponseT:
        """Send a request and return the response.

        `on_progress` is called with the number of bytes of the encoded response that have arrived so far.

        Raises:
            PeerError: The request failed. The peer is put into backoff.
        """
        timeout_s = self._transport.timeouts.transfer_request_timeout_s
        try:
            return await self._transport.request(machine, request, timeout_s, on_progress)
        except PeerError as error:
            busy_s = BUSY_BACKOFF_S * (1 + self.rng.random())
            self.back_off(machine, busy_s if error.code == "busy" else self._backoff_s)
            raise

    def back_off(self, machine: int, seconds: float | None = None) -> None:
        """Avoid a peer for at least `seconds`, which defaults to `backoff_s`."""
        until = time.monotonic() + (self._backoff_s if seconds is None else seconds)
        self._backoff_until[machine] = max(self._backoff_until.get(machine, 0.0), until)
