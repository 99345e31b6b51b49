"""Logs abuse of the gateway. No line has anything that a visitor sent, or identifies a student."""

import ipaddress
import logging
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from enum import StrEnum
from typing import Final

WINDOW_S: Final = 3600
MAX_NETWORKS: Final = 20
"""How many networks are counted separately for each kind of event in a window. The rest share one count."""

log = logging.getLogger(__name__)


class SecurityEvent(StrEnum):
    """A kind of suspicious activity. Each value is the text that appears in the log."""

    BYTE_BUDGET = "download over the byte budget"
    REQUEST_RATE = "request over the rate limit"
    HANDSHAKE_FLOOD = "handshake dropped in a flood"
    FAILED_PAIRING = "failed pairing"
    FAILED_SIGN_IN = "failed sign-in"
    FORBIDDEN_CALL = "forbidden call by a paired device"
    QUOTA = "call over a student's quota"
    UNKNOWN_PROXY = "ignored X-Forwarded-For (see --proxy)"


class SecurityLog:
    """Logs the 1st, 2nd, 4th, 8th... event of each kind and network in a window, so floods stay short."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._window_end = clock() + WINDOW_S
        self._counts: defaultdict[SecurityEvent, Counter[str]] = defaultdict(Counter)

    def record(self, address: str, event: SecurityEvent) -> None:
        """Count an event from a result of `client_address`, of which only the /24 or /48 is logged."""
        if self._clock() >= self._window_end:
            self._window_end = self._clock() + WINDOW_S
            self._counts.clear()
        counts = self._counts[event]
        network = _network_of(address)
        if network not in counts and len(counts) >= MAX_NETWORKS:
            network = "other networks"
        counts[network] += 1
        if counts[network].bit_count() == 1:
            log.warning("%s from %s: %d this hour", event, network, counts[network])


def _network_of(address: str) -> str:
    try:
        network = ipaddress.ip_network(address)
    except ValueError:
        return "an unknown network"
    return str(network.supernet(new_prefix=24 if network.version == 4 else 48))
