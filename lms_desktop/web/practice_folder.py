"""Where a device keeps one student's rounds of practice and her unsent results.

What they mean is up to `web.practice`, which a device downloads when it first needs it.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final

from lms_desktop.client.errors import FileWriteError
from lms_desktop.web.storage import DeviceStorage

ROUNDS: Final = "round/"
UNSENT: Final = "unsent/"


class PracticeFolder:
    """A `DeviceStorage` under `OWNER/practice/`. What a full device refuses stays in memory until it fits.

    Args:
        require_access: Raises `ClientError` unless the student may still use this device.

    Attributes:
        lock: Held from reading a round until it has been written.
        sending: Held while results are sent.
        problem: Why the latest attempt to send them failed, unless the school was out of reach.
        refused: The names of the results that it left because she is no longer in their course.
        cache: Decoded rounds, answer keys and histories. It is emptied with the device's other copies.
    """

    def __init__(
        self, storage: DeviceStorage, owner: str, require_access: Callable[[], Awaitable[None]]
    ) -> None:
        self.owner = owner
        self.lock = asyncio.Lock()
        self.sending = asyncio.Lock()
        self.problem = ""
        self.refused: set[str] = set()
        self.cache: dict[str, Any] = {}
        self._storage = storage
        self._prefix = f"{owner}practice/"
        self._require_access = require_access
        self._held: dict[str, bytes | None] = {}
        self._was_refused = False

    @property
    def is_full(self) -> bool:
        """Whether the device has refused changes, which would be lost if the page were closed."""
        return self._was_refused and any(self._held.values())

    async def read(self, key: str) -> bytes | None:
        stored = await self._storage.read(self._prefix + key)
        return self._held.get(key, stored)

    async def names(self, prefix: str) -> list[str]:
        names = {key.removeprefix(self._prefix) for key in await self._storage.names(self._prefix + prefix)}
        names |= {key for key in self._held if key.startswith(prefix)}
        return sorted(name for name in names if self._held.get(name, True))

    async def write(self, changes: Mapping[str, bytes | None]) -> None:
        """Apply changes, with any that are held. Raises `ClientError` if her access has ended."""
        await self._require_access()
        self._held.update(changes)
        writing = dict(self._held)
        try:
            await self._storage.write({self._prefix + key: value for key, value in writing.items()})
        except FileWriteError:  # The screen says so, and results are sent at once.
            self._was_refused = True
            return
        self._was_refused = False
        for key, value in writing.items():
            if key in self._held and self._held[key] is value:
                del self._held[key]
