"""What a person has written and not handed over yet: sealed on this computer, one small file a draft.

Their key comes from the person's sealing key, the files' names from that key: a copied folder tells nothing.
"""

import asyncio
import contextlib
import os
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Annotated, TypeVar

import msgspec
from msgspec import Meta

from lms_desktop import files
from lms_desktop.client.errors import BadInput, DocumentFailed
from lms_desktop.translation import _
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.primitives import decrypt, encrypt, keyed_hash, tag
from lms_desktop.trust.sealing import pad, unpad
from lms_desktop.trust.wire import Record, WireError, decode, encode

_KEY_TAG = tag("draft-key")
_NAME_TAG = tag("draft-name")
MAX_DRAFT_BYTES = 4 << 20
"""Sealed; enough for the file list of the largest submission, with its paths on this computer."""
MAX_DRAFTS = 10_000


D = TypeVar("D", bound=Record)
T = TypeVar("T")

_worker = ThreadPoolExecutor(1, "drafts")


async def in_order(work: Callable[..., T], *arguments: object) -> T:
    """Run draft I/O in a thread, in call order, so that a slow write never overtakes a later one."""
    return await asyncio.get_running_loop().run_in_executor(_worker, work, *arguments)


class TypedText(Record):
    """What was typed into one field."""

    text: str


class TypedForm(Record):
    """What was typed and chosen in a form's fields, by their names.

    `bases` holds what the text fields among them contained before they were edited.
    """

    fields: Annotated[tuple[tuple[str, str], ...], Meta(max_length=1000)]
    bases: Annotated[tuple[tuple[str, str], ...], Meta(max_length=1000)] = ()


class _Draft(Record):
    """What a file holds."""

    name: str
    content: msgspec.Raw


class Drafts:
    """The drafts of one person; every method blocks on the disk for a moment (call it in a thread)."""

    def __init__(self, folder: Path, secret: bytes) -> None:
        self._folder = folder
        self._key = keyed_hash(secret, _KEY_TAG)

    def keep(self, name: str, draft: Record) -> None:
        """Write a draft, durably, in place of the last one of that name. Raises DocumentFailed, BadInput."""
        box = encrypt(self._key, pad(encode((name, draft))), b"")
        if len(box) > MAX_DRAFT_BYTES:
            raise BadInput(
                _("What you wrote is too long to be kept on this computer."),
                next_step=_("Shorten it, or save it as a file of your own."),
            )
        path = self._path(name)
        partial = path.with_suffix(".part")
        try:
            self._folder.mkdir(parents=True, exist_ok=True)
            with partial.open("wb") as file:
                file.write(box)
                file.flush()
                os.fsync(file.fileno())
            files.replace(partial, path)
        except OSError as error:
            raise DocumentFailed(
                _("What you wrote could not be saved on this computer: {strerror}.").format(
                    strerror=error.strerror or error
                ),
                where=str(self._folder),
                next_step=_("Make room on the disk, then type on: the next keystroke saves all of it."),
            ) from error

    def load(self, name: str, kind: type[D]) -> D | None:
        """The draft of that name; None when there is none that this person can open. Raises DocumentFailed
        where the disk does not give it now: it may be whole.
        """
        found = self._open(self._path(name))
        if found is None or found.name != name:
            return None
        with contextlib.suppress(WireError):
            return decode(kind, bytes(found.content), limit=MAX_DRAFT_BYTES)
        return None

    def forget(self, name: str) -> None:
        """Remove a draft that has been handed over."""
        with contextlib.suppress(OSError):
            files.remove(self._path(name))

    def names(self, prefix: str) -> Iterator[str]:
        """The names of the drafts that begin with `prefix`. One that cannot be read now is passed over: it
        must not keep anybody from the others, nor from handing in."""
        if not self._folder.is_dir():
            return
        for path in sorted(self._folder.glob("*.draft"))[:MAX_DRAFTS]:
            with contextlib.suppress(DocumentFailed):
                found = self._open(path)
                if found is not None and found.name.startswith(prefix):
                    yield found.name

    def _path(self, name: str) -> Path:
        return self._folder / f"{keyed_hash(self._key, _NAME_TAG, name.encode()).hex()[:32]}.draft"

    def _open(self, path: Path) -> _Draft | None:
        try:
            if path.stat().st_size > MAX_DRAFT_BYTES:
                return None
            return decode(_Draft, unpad(decrypt(self._key, files.read(path), b"")), limit=MAX_DRAFT_BYTES)
        except (FileNotFoundError, TrustError):
            return None
        except OSError as error:
            raise DocumentFailed(
                _("What you wrote before cannot be read now: {strerror}.").format(
                    strerror=error.strerror or error
                ),
                where=str(self._folder),
                next_step=_("It is still on this computer. Close this, and open it again in a moment."),
            ) from error
