"""Resumable model downloads, verified against pinned SHA-256 hashes.

Downloads start only on an explicit command. Files come from huggingface.co at a pinned revision, or from a
school's mirror. Interrupted transfers resume with range requests (RFC 9110, section 14).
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

from lms_desktop.i18n import _
from lms_desktop.system import filesystem
from lms_desktop.tutor.llm import model_store
from lms_desktop.tutor.llm.model_store import ModelError, ModelInfo, ProgressCallback
from lms_desktop.tutor.model_catalog import PinnedFile, PinnedModel, file_sha256

TIMEOUT_S: Final = 30.0
MAX_ATTEMPTS: Final = 5  # consecutive attempts at one file without progress
MAX_CONNECT_ATTEMPTS: Final = 2
_INITIAL_BACKOFF_S: Final = 1.0
_CHUNK_BYTES: Final = 1 << 18


def download_and_install(
    published: PinnedModel,
    tutor_dir: Path,
    *,
    address: str = "",
    progress: ProgressCallback | None = None,
    sleep: Callable[[float], None] = time.sleep,
) -> ModelInfo:
    """Download, validate and activate a language model.

    Args:
        published: The model to download.
        tutor_dir: The tutor's data directory.
        address: Base URL of a mirror to use instead of the Hugging Face Hub.
        progress: Called with the downloaded and total bytes.
        sleep: Waits between retries.

    Raises:
        ModelError: The download failed (see `download_files`) or the model is invalid.
    """
    folder = model_store.staging_folder(tutor_dir, published.name)
    download_files(published, folder, address=address, progress=progress, sleep=sleep)
    return model_store.install_staged(folder, published.name, tutor_dir)


def download_files(
    published: PinnedModel,
    folder: Path,
    *,
    address: str = "",
    progress: ProgressCallback | None = None,
    sleep: Callable[[float], None] = time.sleep,
) -> None:
    """Download a model's files into `folder` and verify their hashes.

    Partial files are kept for resuming. The keyword arguments are those of `download_and_install`.

    Raises:
        ModelError: The server is unreachable, a file does not match its hash, or the disk is full.
    """
    base = (address or published.base_url).rstrip("/")
    if not base.startswith(("https://", "http://")):
        raise ModelError(
            _("{base} is not a valid URL. It must start with https:// or http://.").format(base=base)
        )
    folder.mkdir(parents=True, exist_ok=True)
    missing = published.size - sum(_file_size(folder / file.name) for file in published.files)
    model_store.check_disk_space(folder, published.name, missing)
    done = 0
    for file in published.files:
        path = folder / file.name
        path.parent.mkdir(exist_ok=True)
        transfer = _FileDownload(f"{base}/{file.name}", file, path, sleep)
        transfer.run(None if progress is None else _offset_progress(progress, done, published.size))
        done += file.size


def _offset_progress(progress: ProgressCallback, done: int, total: int) -> Callable[[int], None]:
    return lambda received: progress(done + received, total)


@dataclass(frozen=True, slots=True)
class _FileDownload:
    """The download of one file, with retries and exponential backoff."""

    url: str
    file: PinnedFile
    path: Path
    sleep: Callable[[float], None]

    def run(self, progress: Callable[[int], None] | None) -> None:
        failures = 0
        while (offset := _file_size(self.path)) < self.file.size:
            try:
                self._receive(offset, progress)
            except ModelError:
                raise
            except (OSError, http.client.HTTPException) as error:
                if getattr(error, "errno", None) == errno.ENOSPC:
                    raise ModelError(
                        _(
                            "Not enough disk space for {path}. Free up space and run the command again to "
                            "resume."
                        ).format(path=self.path)
                    ) from error
                failures = 1 if _file_size(self.path) > offset else failures + 1
                # Give up sooner: behind a firewall, every attempt blocks the installer for the full timeout.
                never_connected = type(error) is urllib.error.URLError and not _file_size(self.path)
                if failures >= (
                    MAX_CONNECT_ATTEMPTS if never_connected else MAX_ATTEMPTS
                ) or _is_permanent_error(error):
                    raise ModelError(
                        _(
                            "Could not download {url}: {reason}. Check your connection and run the command "
                            "again to resume."
                        ).format(url=self.url, reason=_describe_error(error))
                    ) from error
                self.sleep(_INITIAL_BACKOFF_S * 2 ** (failures - 1))
        digest = file_sha256(self.path)
        if digest != self.file.sha256 or _file_size(self.path) != self.file.size:
            filesystem.remove(self.path)
            raise ModelError(
                _(
                    "Checksum mismatch for {url} (SHA-256 is {digest}). The file was deleted. Try again, "
                    "and contact the mirror's administrator if the problem persists."
                ).format(url=self.url, digest=digest)
            )

    def _receive(self, offset: int, progress: Callable[[int], None] | None) -> None:
        """Download from `offset` onwards. The server may ignore the range and send the whole file."""
        headers = {"User-Agent": "lms-desktop", "Accept-Encoding": "identity"}
        if offset:
            headers["Range"] = f"bytes={offset}-"
        request = urllib.request.Request(self.url, headers=headers)
        with _OPENER.open(request, timeout=TIMEOUT_S) as response:
            is_resumed = response.status == 206 and response.headers.get("Content-Range", "").startswith(
                f"bytes {offset}-"
            )
            if offset and response.status == 206 and not is_resumed:
                raise ModelError(_("{url} returned the wrong byte range.").format(url=self.url))
            with self.path.open("ab" if is_resumed else "wb") as output:
                self._copy(response, output, offset if is_resumed else 0, progress)

    def _copy(
        self, response: Any, output: IO[bytes], done: int, progress: Callable[[int], None] | None
    ) -> None:
        while chunk := response.read(_CHUNK_BYTES):
            done += len(chunk)
            if done > self.file.size:
                raise ModelError(_("{url} is larger than expected and was rejected.").format(url=self.url))
            output.write(chunk)
            if progress is not None:
                progress(done)
        if done < self.file.size:
            raise ConnectionError(_("the connection closed unexpectedly"))


class _NoDowngradeRedirectHandler(urllib.request.HTTPRedirectHandler):
    """Follows redirects (the Hub redirects to its CDN), but never from HTTPS to HTTP."""

    def redirect_request(
        self, req: urllib.request.Request, fp: Any, code: int, msg: str, headers: Any, newurl: str
    ) -> urllib.request.Request | None:
        if req.full_url.startswith("https://") and not newurl.startswith("https://"):
            raise ModelError(
                _("{full_url} redirects to an insecure URL. The download was cancelled.").format(
                    full_url=req.full_url
                )
            )
        return super().redirect_request(req, fp, code, msg, headers, newurl)


_OPENER: Final = urllib.request.build_opener(_NoDowngradeRedirectHandler)


def _is_permanent_error(error: Exception) -> bool:
    return isinstance(error, urllib.error.HTTPError) and error.code < 500 and error.code != 429


def _describe_error(error: Exception) -> str:
    reason = getattr(error, "reason", None) or error
    status = _("status {code}, ").format(code=error.code) if isinstance(error, urllib.error.HTTPError) else ""
    return f"{status}{reason}"


def _file_size(path: Path) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0


def discard_download(tutor_dir: Path, name: str) -> None:
    """Delete the partially downloaded files of a model."""
    filesystem.remove_folder(model_store.staging_folder(tutor_dir, name), ignore_errors=True)
