"""Keeps the read marks that stay off the ledger in the browser's storage, so that they survive a reload."""

import contextlib
from dataclasses import dataclass

from lms_desktop.client.errors import FileWriteError
from lms_desktop.school.schema import Numbers
from lms_desktop.web.storage import DeviceStorage
from lms_desktop.wire import WireError, decode, encode


@dataclass(frozen=True, slots=True)
class BrowserMarks:
    """A `MarkStore` for the student whose keys start with `owner`. If the storage fails, notices stay."""

    storage: DeviceStorage
    owner: str

    async def load(self, name: str) -> tuple[int, ...]:
        try:
            return decode(Numbers, await self.storage.read(f"{self.owner}marks/{name}") or b"")
        except FileWriteError, WireError:
            return ()

    async def save(self, name: str, ids: tuple[int, ...]) -> None:
        with contextlib.suppress(FileWriteError):
            await self.storage.write({f"{self.owner}marks/{name}": encode(ids)})
