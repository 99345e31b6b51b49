"""Decides which devices may be connected to the gateway.

The decision uses a cache of a few facts from the ledger, so unauthenticated visitors cost the node nothing.
"""

import asyncio
import time

from lms_desktop.client.connection.link import Link
from lms_desktop.gateway.errors import RefusedError, require
from lms_desktop.protocol.gateway import Refusal
from lms_desktop.protocol.local import ALL_CHANGE_FLAGS, GetStatus, NodeStatus
from lms_desktop.school.home_access.gateway import (
    PairedDeviceRow,
    list_active_enrolments,
    list_examinees,
    list_paired_devices,
)
from lms_desktop.school.home_access.settings import get_access_settings
from lms_desktop.school.outcomes import Changes

_SETTINGS = int(Changes.SCHOOL | Changes.MACHINES)
_DEVICES = int(Changes.PEOPLE | Changes.ERASED)
_ENROLMENTS = int(Changes.COURSES)
_EXAMS = int(Changes.QUIZZES | Changes.ASSIGNMENTS)


class Admission:
    """Caches the settings, paired devices, enrolments and running exams that decide who may connect.

    Call `invalidate` for each change to the ledger, and `refresh` before using the cache.

    Attributes:
        origin: The gateway's public URL, or "" unless home access is on and this machine is designated.
        enrolments: (student, course) pairs.
    """

    def __init__(self, node: Link) -> None:
        self._node = node
        self._stale = ALL_CHANGE_FLAGS
        self._lock = asyncio.Lock()
        self._devices: dict[bytes, PairedDeviceRow] = {}
        self._exam_ends: dict[int, int] = {}
        self.cluster_id = b""
        self.origin = ""
        self.enrolments: set[tuple[int, int]] = set()
        self.status: NodeStatus | None = None

    def invalidate(self, flags: int) -> None:
        """Note which areas of the ledger have changed."""
        self._stale |= flags
        if self._exam_ends and flags & Changes.SUBMISSIONS.value:
            self._stale |= _EXAMS

    async def refresh(self) -> None:
        """Reload what has changed.

        Raises:
            RefusedError: The node is not running.
            ClientError: It cannot answer.
        """
        async with self._lock:
            require(self._node.connected, Refusal.BUSY)
            stale = self._stale
            self._stale = 0
            try:
                await self._load(stale)
            except BaseException:
                self._stale |= stale
                raise

    def student_of(self, public: bytes) -> int:
        """Return the student whose device this is.

        Raises:
            RefusedError: The device may not be connected now.
        """
        require(self.origin, Refusal.DISABLED)
        device = self._devices.get(public)
        now = self.now_ms()
        if device is None or device.expires <= now:
            is_behind = self.status is None or self.status.catch_up_percent is not None
            raise RefusedError(Refusal.BUSY if is_behind else Refusal.NOT_PAIRED)
        require(self._exam_ends.get(device.person, 0) <= now, Refusal.EXAM)
        return device.person

    def now_ms(self) -> int:
        return int(time.time() * 1000) + (self.status.ahead_ms if self.status else 0)

    async def _load(self, stale: int) -> None:
        node = self._node
        if stale & _SETTINGS:
            info = await node.hello()
            self.status = await node.call(GetStatus())
            (settings,) = await node.query(get_access_settings)
            is_designated = settings.machine == info.machine and not self.status.is_removed
            self.cluster_id = info.cluster_id or b""
            self.origin = settings.url if settings.gateway_enabled and is_designated else ""
        if stale & _DEVICES:
            self._devices = {row.public: row for row in await node.query(list_paired_devices)}
        if stale & _ENROLMENTS:
            self.enrolments = {(row.student, row.course) for row in await node.query(list_active_enrolments)}
        if stale & _EXAMS:
            self._exam_ends = {
                row.student: row.until for row in await node.query(list_examinees, self.now_ms())
            }
