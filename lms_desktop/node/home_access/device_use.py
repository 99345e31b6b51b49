"""Records when each student's paired browser last connected.

The times are kept in a file on the gateway's node, so that connections do not add entries to the log.
"""

import asyncio
import contextlib
import logging
from pathlib import Path
from typing import Final

import msgspec

from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.transport.local_server import LocalServer
from lms_desktop.protocol.pairing import GetDeviceUse, RecordDeviceUse
from lms_desktop.school.home_access.gateway import list_paired_devices
from lms_desktop.school.home_access.settings import gateway_machine
from lms_desktop.system import filesystem

FILE: Final = "device-use.json"
_RESOLUTION_MS: Final = 60_000

log = logging.getLogger(__name__)


class DeviceUseService:
    """Records and reports when each paired browser last connected (`RecordDeviceUse`, `GetDeviceUse`).

    Each save forgets the browsers that are no longer paired.
    """

    def __init__(self, folder: Path, host: RaftHost, server: LocalServer) -> None:
        self._path = folder / FILE
        self._host = host
        self._saving = asyncio.Lock()
        self._times: dict[bytes, int] = {}
        with contextlib.suppress(OSError, ValueError, msgspec.DecodeError):  # The times are then unknown.
            self._times = msgspec.json.decode(filesystem.read(self._path), type=dict[bytes, int])
        server.register(RecordDeviceUse, self._record)
        server.register(GetDeviceUse, self._relay)
        host.transport.on_request(GetDeviceUse, lambda _sender, request: self._look_up(request))

    async def _record(self, request: RecordDeviceUse) -> None:
        async with self._saving:
            now = self._host.clock.utc_ms() // _RESOLUTION_MS * _RESOLUTION_MS
            known = self._times | dict.fromkeys(request.devices, now)
            paired = {row.public for row in list_paired_devices(self._host.ledger.db)}
            times = {device: used for device, used in known.items() if device in paired}
            if times == self._times:
                return
            try:
                await asyncio.to_thread(filesystem.write_atomically, self._path, msgspec.json.encode(times))
            except OSError as error:
                log.warning("could not save %s: %s", FILE, error.strerror)
            self._times = times

    async def _relay(self, request: GetDeviceUse) -> int | None:
        gateway = gateway_machine(self._host.ledger.db)
        if gateway is None:
            return self._look_up(request)
        return await self._host.transport.request(gateway, request, self._host.timeouts.pairing_timeout_s)

    def _look_up(self, request: GetDeviceUse) -> int | None:
        return self._times.get(request.device)
