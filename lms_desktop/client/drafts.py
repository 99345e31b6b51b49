"""Encrypted local autosave, with one file per draft.

The key is derived from the user's private encryption key and file names are keyed hashes, so a copy of the
folder reveals neither names nor contents.
"""

import asyncio
import contextlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Annotated, TypeVar

import msgspec
from msgspec import Meta

from lms_desktop.client.errors import FileWriteError, InvalidInputError
from lms_desktop.i18n import _
from lms_desktop.system import filesystem
from lms_desktop.trust.item_encryption import pad, unpad
from lms_desktop.trust.primitives import decrypt, domain_tag, encrypt, keyed_hash
from lms_desktop.wire import InvalidDataError, Record, WireError, decode, encode

_KEY_TAG = domain_tag("draft-key")
_NAME_TAG = domain_tag("draft-name")
MAX_DRAFT_BYTES = 4 << 20
"""Maximum ciphertext size. Fits the file list of the largest submission, including local paths."""
MAX_DRAFTS = 10_000


D = TypeVar("D", bound=Record)
T = TypeVar("T")

_worker = ThreadPoolExecutor(1, "drafts")


async def run_draft_io(function: Callable[..., T], *arguments: object) -> T:
    """Run draft I/O in a thread, in call order, so that a slow write never overtakes a later one."""
    return await asyncio.get_running_loop().run_in_executor(_worker, function, *arguments)


class TextDraft(Record):
    """The autosaved contents of a single text field."""

    text: str


class FormDraft(Record):
    """The autosaved contents of a form.

    Attributes:
        fields: (field name, current value) pairs.
        bases: (field name, value before editing) pairs for the text fields.
    """

    fields: Annotated[tuple[tuple[str, str], ...], Meta(max_length=1000)]
    bases: Annotated[tuple[tuple[str, str], ...], Meta(max_length=1000)] = ()


class _Draft(Record):
    """The plaintext of a draft file."""

    name: str
    content: msgspec.Raw


class DraftStore:
    """One user's drafts. All methods do blocking I/O, so call them through `run_draft_io`."""

    def __init__(self, folder: Path, secret: bytes) -> None:
        self._folder = folder
        self._key = keyed_hash(secret, _KEY_TAG)

    def save(self, name: str, draft: Record) -> None:
        """Write a draft atomically and fsync it, replacing any draft with the same name.

        Raises:
            InvalidInputError: The draft exceeds `MAX_DRAFT_BYTES`.
            FileWriteError: The file cannot be written.
        """
        ciphertext = encrypt(self._key, pad(encode((name, draft))), b"")
        if len(ciphertext) > MAX_DRAFT_BYTES:
            raise InvalidInputError(
                _("This draft is too long to save."),
                hint=_("Shorten it or copy it into a file."),
            )
        path = self._path(name)
        try:
            self._folder.mkdir(parents=True, exist_ok=True)
            filesystem.write_atomically(path, ciphertext)
        except OSError as error:
            raise FileWriteError(
                _("Your draft could not be saved: {strerror}.").format(strerror=error.strerror or error),
                location=str(self._folder),
                hint=_("Free up disk space, then continue typing to save it again."),
            ) from error

    def load(self, name: str, record_type: type[D]) -> D | None:
        """Return the named draft, or None if it is missing, corrupt or encrypted with another key.

        Raises:
            FileWriteError: An I/O error occurred. The draft may still be intact.
        """
        draft = self._read(self._path(name))
        if draft is None or draft.name != name:
            return None
        with contextlib.suppress(WireError):
            return decode(record_type, bytes(draft.content), limit=MAX_DRAFT_BYTES)
        return None

    def delete(self, name: str) -> None:
        """Delete a draft, ignoring errors."""
        with contextlib.suppress(OSError):
            filesystem.remove(self._path(name))

    def names(self, prefix: str) -> Iterator[str]:
        """Yield the draft names that start with `prefix`, skipping unreadable files."""
        if not self._folder.is_dir():
            return
        for path in sorted(self._folder.glob("*.draft"))[:MAX_DRAFTS]:
            with contextlib.suppress(FileWriteError):
                draft = self._read(path)
                if draft is not None and draft.name.startswith(prefix):
                    yield draft.name

    def _path(self, name: str) -> Path:
        return self._folder / f"{keyed_hash(self._key, _NAME_TAG, name.encode()).hex()[:32]}.draft"

    def _read(self, path: Path) -> _Draft | None:
        try:
            if path.stat().st_size > MAX_DRAFT_BYTES:
                return None
            return decode(
                _Draft, unpad(decrypt(self._key, filesystem.read(path), b"")), limit=MAX_DRAFT_BYTES
            )
        except (FileNotFoundError, InvalidDataError):
            return None
        except OSError as error:
            raise FileWriteError(
                _("Your draft could not be loaded: {strerror}.").format(strerror=error.strerror or error),
                location=str(self._folder),
                hint=_("It has not been deleted. Close this page and try again in a moment."),
            ) from error
