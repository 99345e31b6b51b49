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
    """A token bucket for each IP address, which limits the bytes of static files that it downloads.

    A whole school may share one address, so the cost of a visit is refunded when a student signs in.
    """

    def __init__(self, limits: GatewayLimits, security_log: SecurityLog) -> None:
        self._limits = limits
        self._security_log = security_log
        self._buckets = AddressBuckets(limits.page_bytes)
        self._credits: defaultdict[int, TokenBucket] = defaultdict(lambda: TokenBucket(limits.page_credit))
        self._waiting: Counter[str] = Counter()

    async def reserve(self, address: str, size: int) -> bool:
        """Take `size` bytes from an address's budget, and return whether that succeeded.

        If the budget is too low, wait up to `page_wait_s` for it to refill.
        """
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
        """Refund the bytes of one visit to an address, at most once per student and `page_credit` period."""
        size = self._limits.page_credit.amount
        if self._credits[student].take(size):
            self.refund(address, size)


def _subscriber(address: str) -> str:
    """Widen an IPv6 /64 from `client_address`, because one home can have a whole /48 (RFC 6177)."""
    return str(ipaddress.ip_network(address).supernet(new_prefix=48)) if "/" in address else address
