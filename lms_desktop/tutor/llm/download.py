"""Looks up and downloads models with huggingface_hub, only ever when a user has asked for one.

Files are fetched with the library's `http_get`, because `hf_hub_download` discards an interrupted file and
schools may have unreliable connections. `HF_ENDPOINT` selects a mirror, and `HF_TOKEN` unlocks gated models.
"""

import contextlib
import errno
import os
import re
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path, PurePosixPath
from types import SimpleNamespace
from typing import Any, Final

from lms_desktop.errors import translatable
from lms_desktop.system import filesystem
from lms_desktop.system.filesystem import file_sha256
from lms_desktop.tutor.llm import model_store
from lms_desktop.tutor.llm.model_store import ModelError, ProgressCallback
from lms_desktop.tutor.model_catalog import PinnedFile, PinnedModel

HUB_URL: Final = "https://huggingface.co"
TIMEOUT_S: Final = 30.0
PREFERRED_QUANTIZATIONS: Final = ("Q4_K_M", "Q4_0", "Q8_0")
_SOURCE: Final = re.compile(r"(\w[\w.-]*/\w[\w.-]*)(?::([\w.-]+))?", re.ASCII)
_SAFETENSORS: Final = re.compile(r"model(-\d+-of-\d+)?\.safetensors")
_SINGLE_GGUF: Final = re.compile(r"(?!.*(mmproj|-\d+-of-\d+))\w[\w.-]*\.gguf", re.ASCII)


class DownloadInterruptedError(ModelError):
    """The connection, the server or the disk failed, so another attempt may succeed."""


def hub_url(mirror: str = "") -> str:
    """Return the URL of the Hub or its mirror. Raises `ModelError` unless it is HTTP or HTTPS."""
    base = (mirror or os.environ.get("HF_ENDPOINT") or HUB_URL).rstrip("/")
    if not base.startswith(("https://", "http://")):
        raise ModelError(
            translatable("{base} is not a valid URL. It must start with https:// or http://.", base=base)
        )
    return base


def look_up(source: str, mirror: str = "") -> PinnedModel:
    """Pin a repository's current revision and select its model files, without downloading any.

    Args:
        source: "owner/repository" or its URL. ":Q8_0" or ":file.gguf" after it selects a GGUF file.
        mirror: The URL of a mirror of the Hub.

    Raises:
        ModelError: The Hub is unreachable, or the repository is missing or has no usable model.
    """
    match = _SOURCE.fullmatch(source.removeprefix(f"{HUB_URL}/").rstrip("/"))
    if match is None:
        raise ModelError(
            translatable(
                "“{name}” is not a known model. Enter a Hugging Face repository as owner/name.", name=source
            )
        )
    repository, variant = match.groups("")
    with _hub(repository, mirror) as api:
        info = api.model_info(repository, timeout=TIMEOUT_S)
        names = _select_files(repository, [file.rfilename for file in info.siblings or ()], variant)
        owner, name = repository.split("/")
        if names[0].endswith(".gguf"):
            name = PurePosixPath(names[0]).stem
        elif info.config:
            model_store.validate_architecture(repository, info.config)
        files = tuple(_pin_file(api, repository, info.sha, file) for file in names)
    parameters = info.safetensors.total if info.safetensors else sum(file.size for file in files) // 2
    name = f"{owner}--{name}"[-model_store.MAX_NAME_LENGTH :].lstrip("._-")
    return PinnedModel(name, repository, info.sha, files, parameters)


def check_available(model: PinnedModel, mirror: str = "") -> None:
    """Raise `ModelError` unless the Hub is reachable and offers the model's weights. Downloads nothing."""
    weights = max(model.files, key=lambda file: file.size)
    with _hub(model.repository, mirror) as api:
        _pin_file(api, model.repository, model.revision, weights.name)


def download_files(
    model: PinnedModel, folder: Path, *, mirror: str = "", progress: ProgressCallback | None = None
) -> None:
    """Download a model's files into `folder` and verify them, resuming any partial files.

    Raises:
        ModelError: The server is unreachable, a file does not match its hash, or the disk is full.
    """
    folder.mkdir(parents=True, exist_ok=True)
    paths = _local_paths(model, folder)
    for stale in set(folder.iterdir()) - {path for file, path in paths.items() if file.sha256}:
        if stale.is_file():  # it may belong to another revision, and no hash would reveal that
            filesystem.remove(stale)
    model_store.check_disk_space(folder, model.name, missing_bytes(model, folder))

    def report() -> None:
        if progress is not None:
            progress(sum(map(_file_size, paths.values())), model.size)

    for file, path in paths.items():
        path.parent.mkdir(exist_ok=True)
        path.touch()
        if _file_size(path) < file.size:
            with _hub(model.repository, mirror) as api:
                _download_file(api, model, file, path, report)
        report()
        if _file_size(path) != file.size or (file.sha256 and file_sha256(path).hex() != file.sha256):
            filesystem.remove(path)
            raise ModelError(
                translatable("Checksum mismatch for {name}. The file was deleted. Try again.", name=file.name)
            )


def missing_bytes(model: PinnedModel, folder: Path) -> int:
    """Return how much of a model remains to be downloaded into `folder`."""
    return model.size - sum(map(_file_size, _local_paths(model, folder).values()))


def _local_paths(model: PinnedModel, folder: Path) -> dict[PinnedFile, Path]:
    return {file: folder / (model_store.GGUF_FILE if model.is_gguf else file.name) for file in model.files}


def _download_file(
    api: Any, model: PinnedModel, file: PinnedFile, path: Path, report: Callable[[], None]
) -> None:
    from huggingface_hub import hf_hub_url
    from huggingface_hub.file_download import http_get
    from huggingface_hub.utils import build_hf_headers

    url = hf_hub_url(model.repository, file.name, revision=model.revision, endpoint=api.endpoint)
    api.get_hf_file_metadata(url=url, timeout=TIMEOUT_S)  # fails at once if offline; `http_get` would retry
    with path.open("ab") as output:

        def before_write(length: int) -> None:
            if output.tell() + length > file.size:
                raise ModelError(translatable("{url} is larger than expected and was rejected.", url=url))
            report()

        http_get(
            url,
            output,
            resume_size=output.tell(),
            headers={**build_hf_headers(token=api.token), "Accept-Encoding": "identity"},
            expected_size=file.size,
            tqdm_class=lambda **_options: contextlib.nullcontext(SimpleNamespace(update=before_write)),
        )
        filesystem.fsync(output)


def _select_files(repository: str, names: Sequence[str], variant: str) -> list[str]:
    """Return the files of a safetensors model, or one GGUF file. Never selects code or pickles."""
    weights = list(filter(_SAFETENSORS.fullmatch, names))
    if weights and not variant and {"config.json", "tokenizer.json"} <= set(names):
        return [*sorted(model_store.METADATA_FILES.intersection(names)), *weights]
    candidates = sorted(filter(_SINGLE_GGUF.fullmatch, names), key=len)
    if not candidates:
        raise ModelError(
            translatable(
                "{name} has no complete safetensors model or single-file GGUF model. Choose another model.",
                name=repository,
            )
        )
    if len(candidates) == 1 and not variant:
        return candidates
    for wanted in (variant,) if variant else PREFERRED_QUANTIZATIONS:
        for name in candidates:
            if name.lower().endswith(wanted.lower().removesuffix(".gguf") + ".gguf"):
                return [name]
    raise ModelError(
        translatable(
            "Choose a file by entering {name}:FILE. Available files: {files}.",
            name=repository,
            files=", ".join(candidates[:30]),
        )
    )


def _pin_file(api: Any, repository: str, revision: str, name: str) -> PinnedFile:
    """Return a file's size and hash. The Hub publishes a SHA-256, as the ETag, only for large files."""
    from huggingface_hub import hf_hub_url

    url = hf_hub_url(repository, name, revision=revision, endpoint=api.endpoint)
    metadata = api.get_hf_file_metadata(url=url, timeout=TIMEOUT_S)
    digest = metadata.etag if re.fullmatch(r"[0-9a-f]{64}", metadata.etag or "") else ""
    return PinnedFile(name, int(metadata.size), digest)


@contextlib.contextmanager
def _hub(repository: str, mirror: str) -> Iterator[Any]:
    """Yield an `HfApi` without telemetry, and convert its errors to `ModelError`."""
    import httpx2
    from huggingface_hub import HfApi, constants, errors, get_session

    base = hub_url(mirror)
    constants.HF_HUB_DISABLE_TELEMETRY = True
    was_offline, constants.HF_HUB_OFFLINE = constants.HF_HUB_OFFLINE, False  # loading a model sets it
    try:
        get_session().event_hooks["response"] = [_reject_downgrade]
        yield HfApi(base, token=(not mirror and os.environ.get("HF_TOKEN")) or False)
    except (httpx2.HTTPError, httpx2.InvalidURL, OSError, ValueError, KeyError, TypeError) as error:
        status = error.response.status_code if isinstance(error, errors.HfHubHTTPError) else None
        if status in (401, 403, 404):
            message = translatable(
                "{name} is not available from {url} (status {status}). Check the name. A private or gated "
                "model needs an access token in HF_TOKEN.",
                name=repository,
                url=base,
                status=status,
            )
            raise ModelError(message) from error
        if getattr(error, "errno", None) == errno.ENOSPC:
            message = translatable("The disk is full. Free up space and try again to resume the download.")
        else:
            reason = f"HTTP {status}" if status else str(error).partition("\n")[0][:200]
            message = translatable(
                "Could not download {name} from {url} ({reason}). Check the connection and try again to "
                "resume.",
                name=repository,
                url=base,
                reason=reason,
            )
        raise DownloadInterruptedError(message) from error
    finally:
        constants.HF_HUB_OFFLINE = was_offline


def _reject_downgrade(response: Any) -> None:
    if response.url.scheme == "https" and response.headers.get("Location", "").lower().startswith("http:"):
        raise ModelError(
            translatable(
                "{full_url} redirects to an insecure URL. The download was cancelled.", full_url=response.url
            )
        )


def _file_size(path: Path) -> int:
    return path.stat().st_size if path.exists() else 0
