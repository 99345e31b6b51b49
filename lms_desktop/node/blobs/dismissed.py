"""The missing files that an administrator has acknowledged, so that only further losses raise the alarm.

The node keeps asking its peers for them, and backups keep any copy that they have.
"""

import asyncio
from collections.abc import Set
from contextlib import suppress
from pathlib import Path
from typing import Final

from lms_desktop.errors import translatable
from lms_desktop.node.errors import NodeError
from lms_desktop.system import filesystem

FILE: Final = "dismissed-files"


class DismissedFiles:
    """A set of manifest hashes, stored in a data folder. If it is unreadable, the alarm returns."""

    def __init__(self, data_dir: Path) -> None:
        self._path = data_dir / FILE
        self._hashes: Set[bytes] = frozenset()
        with suppress(OSError, ValueError):
            self._hashes = set(map(bytes.fromhex, filesystem.read(self._path).decode("ascii").split()))

    def others(self, missing: Set[bytes]) -> Set[bytes]:
        """Return those of the missing files that have not been dismissed."""
        return missing - self._hashes

    async def dismiss(self, missing: Set[bytes]) -> None:
        """Replace the set with the files that are missing now. Raises `NodeError` if it cannot be saved."""
        content = "\n".join(digest.hex() for digest in missing).encode("ascii")
        try:
            await asyncio.to_thread(filesystem.write_atomically, self._path, content, 0o600)
        except OSError as error:
            raise NodeError(
                translatable("Could not save the settings ({reason})", reason=error.strerror)
            ) from error
        self._hashes = missing
