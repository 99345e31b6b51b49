"""Limits how much of the page's files one address downloads. The WebSocket has quotas per student instead."""

import asyncio
import ipaddress
import time
from collections import Counter, defaultdict
from typing import Final

from lms_desktop.gateway.limits import AddressBuckets, GatewayLimits, TokenBucket
from lms_desktop.gateway.security_log import SecurityEvent, SecurityLog

_POLL_INTERVAL_S: Final = 0.5
_MAX_WAITING: Final = 2_000
_MAX_WAITING_PER_ADDRESS: Final = 500


class ByteBudget:
    """A whole school may share an address, so each student who signs in gives back what their visit cost."""

    def __init__(self, limits: GatewayLimits, security_log: SecurityLog) -> None:
        self._limits = limits
        self._security_log = security_log
        self._buckets = AddressBuckets(limits.page_bytes)
        self._credits: defaultdict[int, TokenBucket] = defaultdict(lambda: TokenBucket(limits.page_credit))
        self._waiting: Counter[str] = Counter()

    async def reserve(self, address: str, size: int) -> bool:
        """Spend `size` bytes, waiting for them for up to `page_wait_s`. Returns whether they were spent."""
        address = _subscriber(address)
        if self._buckets[address].take(size):
            return True
        self._security_log.record(address, SecurityEvent.BYTE_BUDGET)
        if self._waiting[address] >= _MAX_WAITING_PER_ADDRESS or self._waiting.total() >= _MAX_WAITING:
            return False
        deadline = time.monotonic() + self._limits.page_wait_s
        self._waiting += Counter([address])
        try:
            while time.monotonic() < deadline:
                await asyncio.sleep(_POLL_INTERVAL_S)
                if self._buckets[address].take(size):
                    return True
        finally:
            self._waiting -= Counter([address])
        return False

    def refund(self, address: str, size: int) -> None:
        """Give back bytes. The budget never grows beyond its size."""
        self._buckets[_subscriber(address)].charge(-size)

    def credit_sign_in(self, address: str, student: int) -> None:
        """Refund a visit, unless this student has had one refunded in the period of `page_credit`."""
        size = self._limits.page_credit.amount
        if self._credits[student].take(size):
            self.refund(address, size)


def _subscriber(address: str) -> str:
    """Widen an IPv6 /64 from `client_address`, because one home can have a whole /48 (RFC 6177)."""
    return str(ipaddress.ip_network(address).supernet(new_prefix=48)) if "/" in address else address
