"""Fetching a published model to this machine: only by command, byte for byte what was pinned.

Files come from huggingface.co at a pinned revision, or from a school's own mirror. What has come stays when a
transfer breaks, and the next one goes on from there (RFC 9110, section 14: range requests).
"""

import errno
import http.client
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any, Final

from lms_desktop import files
from lms_desktop.translation import _
from lms_desktop.tutor import models
from lms_desktop.tutor.models import ModelError, ModelFacts, Progress
from lms_desktop.tutor.published import PinnedFile, Published, sha256_of

TIMEOUT_S: Final = 30.0
TRIES: Final = 5  # of one file without a byte between them
CONNECT_TRIES: Final = 2
_PAUSE_S: Final = 1.0
_PIECE: Final = 1 << 18


def get(
    published: Published,
    tutor_dir: Path,
    *,
    address: str = "",
    for_processor: bool = False,
    progress: Progress | None = None,
    pause: Callable[[float], None] = time.sleep,
) -> ModelFacts:
    """Fetch a language model, check it and make it the active one; `for_processor` as in `models.add_model`.
    Raises ModelError, as `fetch` does."""
    folder = models.staging(tutor_dir, published.name)
    fetch(published, folder, address=address, progress=progress, pause=pause)
    if not (for_processor and models.can_be_quantized(folder, models.check(folder))):
        return models.adopt(folder, published.name, tutor_dir)
    facts = models.add_model(folder, tutor_dir, name=published.name, for_processor=True)
    discard(tutor_dir, published.name)
    return facts


def fetch(
    published: Published,
    folder: Path,
    *,
    address: str = "",
    progress: Progress | None = None,
    pause: Callable[[float], None] = time.sleep,
) -> None:
    """Fetch a model's files into `folder` and verify each.

    `address`: the mirror's folder of the same files instead of the hub. Raises ModelError: not reachable, a
    file is not what was published, the disk is full; what has come is kept for the next attempt.
    """
    base = (address or published.address).rstrip("/")
    if not base.startswith(("https://", "http://")):
        raise ModelError(_("{base} is no web address. It begins with https:// or http://.").format(base=base))
    folder.mkdir(parents=True, exist_ok=True)
    missing = published.size - sum(_size(folder / file.name) for file in published.files)
    models.check_disk(folder, published.name, missing)
    done = 0
    for file in published.files:
        place = folder / file.name
        place.parent.mkdir(exist_ok=True)
        transfer = _Transfer(f"{base}/{file.name}", file, place, pause)
        transfer.run(None if progress is None else _from(progress, done, published.size))
        done += file.size


def _from(progress: Progress, done: int, total: int) -> Callable[[int], None]:
    return lambda here: progress(done + here, total)


@dataclass(frozen=True, slots=True)
class _Transfer:
    """One file's way here."""

    url: str
    file: PinnedFile
    place: Path
    pause: Callable[[float], None]

    def run(self, progress: Callable[[int], None] | None) -> None:
        failures = 0
        while (there := _size(self.place)) < self.file.size:
            try:
                self._receive(there, progress)
            except ModelError:
                raise
            except (OSError, http.client.HTTPException) as error:
                if getattr(error, "errno", None) == errno.ENOSPC:
                    raise ModelError(
                        _(
                            "The disk is full at {place}. Make room and run this again: it goes on there."
                        ).format(place=self.place)
                    ) from error
                failures = 1 if _size(self.place) > there else failures + 1
                # Behind a firewall every attempt takes the full timeout, and the set-up is waiting.
                never_connected = type(error) is urllib.error.URLError and not _size(self.place)
                if failures >= (CONNECT_TRIES if never_connected else TRIES) or _is_final(error):
                    raise ModelError(
                        _(
                            "{url} could not be fetched: {words}. What has come is kept: "
                            "check the connection and run this again."
                        ).format(url=self.url, words=_words(error))
                    ) from error
                self.pause(_PAUSE_S * 2 ** (failures - 1))
        found = sha256_of(self.place)
        if found != self.file.sha256 or _size(self.place) != self.file.size:
            files.remove(self.place)
            raise ModelError(
                _(
                    "{url} is not the file that was published: its SHA-256 is {found}. It was deleted; "
                    "run this again, and ask who runs the mirror if it stays so."
                ).format(url=self.url, found=found)
            )

    def _receive(self, there: int, progress: Callable[[int], None] | None) -> None:
        """Take what the server still has to give. It may answer a request for the rest with the whole."""
        headers = {"User-Agent": "lms-desktop", "Accept-Encoding": "identity"}
        if there:
            headers["Range"] = f"bytes={there}-"
        request = urllib.request.Request(self.url, headers=headers)
        with _OPENER.open(request, timeout=TIMEOUT_S) as answer:
            goes_on = answer.status == 206 and answer.headers.get("Content-Range", "").startswith(
                f"bytes {there}-"
            )
            if there and answer.status == 206 and not goes_on:
                raise ModelError(
                    _("{url} answers with another part of the file than it was asked for.").format(
                        url=self.url
                    )
                )
            with self.place.open("ab" if goes_on else "wb") as kept:
                self._copy(answer, kept, there if goes_on else 0, progress)

    def _copy(self, answer: Any, kept: IO[bytes], done: int, progress: Callable[[int], None] | None) -> None:
        while piece := answer.read(_PIECE):
            done += len(piece)
            if done > self.file.size:
                raise ModelError(
                    _("{url} is longer than the file that was published. Nothing of it is used.").format(
                        url=self.url
                    )
                )
            kept.write(piece)
            if progress is not None:
                progress(done)
        if done < self.file.size:
            raise ConnectionError(_("the connection ended early"))


class _SameScheme(urllib.request.HTTPRedirectHandler):
    """The hub redirects to its storage; never from https to http."""

    def redirect_request(
        self, req: urllib.request.Request, fp: Any, code: int, msg: str, headers: Any, newurl: str
    ) -> urllib.request.Request | None:
        if req.full_url.startswith("https://") and not newurl.startswith("https://"):
            raise ModelError(
                _("{full_url} leads to an address without encryption. Nothing was fetched.").format(
                    full_url=req.full_url
                )
            )
        return super().redirect_request(req, fp, code, msg, headers, newurl)


_OPENER: Final = urllib.request.build_opener(_SameScheme)


def _is_final(error: Exception) -> bool:
    """Whether trying again is of no use: the server refuses."""
    return isinstance(error, urllib.error.HTTPError) and error.code < 500 and error.code != 429


def _words(error: Exception) -> str:
    reason = getattr(error, "reason", None) or error
    status = _("status {code}, ").format(code=error.code) if isinstance(error, urllib.error.HTTPError) else ""
    return f"{status}{reason}"


def _size(path: Path) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0


def discard(tutor_dir: Path, name: str) -> None:
    """Forget what has come of a model that was not fetched to its end."""
    files.remove_folder(models.staging(tutor_dir, name), ignore_errors=True)
