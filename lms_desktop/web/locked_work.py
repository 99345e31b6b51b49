"""Locks a student's work when her pairing ends, and unlocks it when she pairs the device again.

A device cannot tell a theft from a pairing that has merely expired, so it neither shows nor deletes the work.
Each value is replaced atomically, so an interruption loses nothing, and any tab can finish the job.
"""

import contextlib
import re
from typing import Final

from lms_desktop.client.errors import FileWriteError
from lms_desktop.trust.errors import InvalidKeyError
from lms_desktop.trust.keyring import PersonKeys
from lms_desktop.trust.locked_work import lock_value, unlock_value
from lms_desktop.trust.primitives import KEY_BYTES, EncryptionKey
from lms_desktop.web.storage import DeviceStorage

_OWNED_KEY: Final = re.compile(r"([0-9a-f]+-\d+/)(.+)")
_LOCKED: Final = "locked/"
_RECIPIENTS: Final = "recipients"
_NEVER_LOCKED: Final = (_LOCKED, _RECIPIENTS, "stamp")
_WORK: Final = ("answer/", "draft/", "upload/", "selection/", "arrival/", "practice/unsent/")


class LockedWork:
    """The work of students other than `owner`, who is paired now and may be "". See `storage` for owners."""

    def __init__(self, storage: DeviceStorage) -> None:
        self._storage = storage

    async def lock_others(self, owner: str) -> None:
        """Encrypt everybody else's work. What cannot be written now stays hidden until the next call."""
        with contextlib.suppress(FileWriteError):
            for other, name in await self._list_others(owner):
                if not name.startswith(_NEVER_LOCKED):
                    with contextlib.suppress(FileWriteError, InvalidKeyError):
                        await self._lock(other, name)

    async def unlock(self, owner: str, keys: PersonKeys, escrow: EncryptionKey) -> None:
        """Decrypt a student's work, and note to which keys it is locked next. Raises `FileWriteError`."""
        recipients = keys.encryption.public + escrow.public
        if await self._storage.read(owner + _RECIPIENTS) != recipients:
            with contextlib.suppress(FileWriteError):  # A full device still sends.
                await self._storage.write({owner + _RECIPIENTS: recipients})
        for locked_key in await self._storage.names(owner + _LOCKED):
            key = owner + locked_key.removeprefix(owner + _LOCKED)
            locked = await self._storage.read(locked_key) or b""
            value = unlock_value([keys.encryption, escrow, *keys.earlier], key, locked)
            if value is not None:
                newer = await self._storage.read(key)  # from a tab that was still typing
                await self._storage.write({locked_key: None, key: value if newer is None else newer})

    async def exists(self, owner: str) -> bool:
        """Return whether the device has work that `owner` cannot open. Raises `FileWriteError`."""
        names = [name.removeprefix(_LOCKED) for _other, name in await self._list_others(owner)]
        return any(name.startswith(_WORK) for name in names) or bool(await self._list_unopened(owner))

    async def delete(self, owner: str) -> None:
        """Delete all that `owner` cannot open. Raises `FileWriteError`."""
        keys = [other + name for other, name in await self._list_others(owner)]
        await self._storage.write(dict.fromkeys([*keys, *await self._list_unopened(owner)]))

    async def _lock(self, owner: str, name: str) -> None:
        raw = await self._storage.read(owner + _RECIPIENTS)
        if not raw:  # The pairing ended under 0.5.0, which stored no public key.
            return
        recipients = [raw[start : start + KEY_BYTES] for start in range(0, len(raw), KEY_BYTES)]
        key = owner + name
        if (value := await self._storage.read(key)) is not None:
            await self._storage.write({key: None, owner + _LOCKED + name: lock_value(recipients, key, value)})

    async def _list_others(self, owner: str) -> list[tuple[str, str]]:
        matches = filter(None, map(_OWNED_KEY.fullmatch, await self._storage.names("")))
        return [(match[1], match[2]) for match in matches if match[1] != owner]

    async def _list_unopened(self, owner: str) -> list[str]:
        return await self._storage.names(owner + _LOCKED) if owner else []
