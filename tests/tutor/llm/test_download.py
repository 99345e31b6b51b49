"""Model downloads from a local server that drops connections, ignores ranges or serves bad data."""

import errno
import hashlib
import re
import shutil
import threading
import urllib.request
from collections.abc import Iterator
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import IO, Any

import pytest
from safetensors import safe_open

from lms_desktop.cli import tutor
from lms_desktop.tutor.llm import download, model_store
from lms_desktop.tutor.llm.download import download_and_install
from lms_desktop.tutor.llm.model_store import ModelError
from lms_desktop.tutor.model_catalog import GPT2, MODEL_CATALOG, PinnedFile, PinnedModel
from tests.tutor.model_folders import write_model, write_safetensors


class Mirror(ThreadingHTTPServer):
    """Serves a folder. The next `drops_left` responses are cut off after `drop_after` bytes."""

    daemon_threads = True

    def __init__(self, folder: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.folder = folder
        self.supports_ranges = True
        self.drop_after = 0
        self.drops_left = 0
        self.status = 200
        self.location = ""
        self.requests: list[tuple[str, str]] = []

    @property
    def address(self) -> str:
        return f"http://127.0.0.1:{self.server_port}/models"


class Handler(BaseHTTPRequestHandler):
    server: Mirror
    protocol_version = "HTTP/1.1"

    def do_GET(self) -> None:
        mirror, name = self.server, self.path.rsplit("/", 1)[1]
        range_header = self.headers.get("Range", "")
        mirror.requests.append((name, range_header))
        if mirror.status != 200:
            self.send_error(mirror.status)
            return
        if mirror.location and name.endswith(".safetensors") and not self.path.startswith("/storage"):
            self.send_response(302)
            self.send_header("Location", mirror.location + "/" + name)
            self.send_header("Content-Length", "0")
            self.end_headers()
            return
        body = (mirror.folder / name).read_bytes()
        start = 0
        if range_header and mirror.supports_ranges:
            match = re.fullmatch(r"bytes=(\d+)-", range_header)
            assert match is not None
            start = int(match[1])
            self.send_response(206)
            self.send_header("Content-Range", f"bytes {start}-{len(body) - 1}/{len(body)}")
        else:
            self.send_response(200)
        self.send_header("Content-Length", str(len(body) - start))
        self.end_headers()
        rest = body[start:]
        if mirror.drops_left and len(rest) > mirror.drop_after:
            mirror.drops_left -= 1
            self.wfile.write(rest[: mirror.drop_after])
            self.close_connection = True
            return
        self.wfile.write(rest)

    def log_message(self, *_: Any) -> None:
        """Suppress request logging."""


@pytest.fixture
def mirror(tmp_path: Path) -> Iterator[Mirror]:
    folder = write_model(tmp_path / "served")
    write_safetensors(folder / "model.safetensors", {"wte.weight": (4096, 64)})
    server = Mirror(folder)
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    yield server
    server.shutdown()
    server.server_close()
    thread.join()


def pin_model(mirror: Mirror) -> PinnedModel:
    """Return a model pinned to the mirror's current files."""
    files = []
    for path in sorted(mirror.folder.iterdir()):
        raw = path.read_bytes()
        files.append(PinnedFile(path.name, len(raw), hashlib.sha256(raw).hexdigest()))
    return PinnedModel("small", "school/small", "0" * 40, tuple(files))


def no_sleep(_seconds: float) -> None:
    """Skip the delay between retries."""


def test_model_is_downloaded_verified_and_activated(mirror: Mirror, tmp_path: Path) -> None:
    progress_calls: list[tuple[int, int]] = []
    model, tutor = pin_model(mirror), tmp_path / "tutor"
    info = download_and_install(
        model, tutor, address=mirror.address, progress=lambda *both: progress_calls.append(both)
    )
    assert model_store.active_model_path(tutor) == tutor / "models" / "small"
    assert info.name == "small"
    assert progress_calls[-1] == (model.size, model.size)
    assert [done for done, _ in progress_calls] == sorted(done for done, _ in progress_calls)


def test_installed_encoder_is_not_downloaded_again(mirror: Mirror, tmp_path: Path) -> None:
    """Setup runs this after every dependency change, and the download is 0.5 GB."""
    assert tutor.main(["get", "minilm", "--from", mirror.address], data=tmp_path) == 0
    assert not mirror.requests


def test_encoder_is_installed_in_float16_with_subfolders(
    mirror: Mirror, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    small = pin_model(mirror)
    config = next(file for file in small.files if file.name == "config.json")
    encoder = replace(small, files=(*small.files, replace(config, name="1_Pooling/config.json")))
    monkeypatch.setattr(tutor, "MINILM", encoder)
    monkeypatch.setitem(MODEL_CATALOG, "minilm", encoder)
    monkeypatch.setattr(tutor, "MINILM_FOLDER", tmp_path / "share" / "minilm")
    assert tutor.main(["get", "minilm", "--from", mirror.address], data=tmp_path / "data") == 0
    assert str(tmp_path / "share" / "minilm") in capsys.readouterr().out
    installed = {
        path.relative_to(tmp_path / "share" / "minilm") for path in (tmp_path / "share").rglob("*.*")
    }
    assert installed == {Path(file.name) for file in encoder.files}
    modes = {(tmp_path / "share" / "minilm" / name).stat().st_mode for name in installed}
    assert len(modes) == 1, "every account that can read the configuration can read the weights"
    with safe_open(tmp_path / "share" / "minilm" / "model.safetensors", "np") as tensors:
        assert {tensors.get_slice(name).get_dtype() for name in tensors.keys()} == {"F16"}  # noqa: SIM118
    assert not (tmp_path / "data").exists(), "the encoder must not be added to the model store"


def test_download_resumes_after_disconnect(mirror: Mirror, tmp_path: Path) -> None:
    mirror.drop_after, mirror.drops_left = 300_000, 3
    download_and_install(pin_model(mirror), tmp_path / "tutor", address=mirror.address, sleep=no_sleep)
    ranges = [range_header for name, range_header in mirror.requests if name == "model.safetensors"]
    assert ranges[0] == ""
    assert [int(range_header[6:-1]) for range_header in ranges[1:]] == [300_000, 600_000, 900_000]


def test_download_resumes_across_runs(mirror: Mirror, tmp_path: Path) -> None:
    model, tutor = pin_model(mirror), tmp_path / "tutor"
    mirror.drop_after, mirror.drops_left = 0, 10**6
    with pytest.raises(ModelError, match="run the command again"):
        download_and_install(model, tutor, address=mirror.address, sleep=no_sleep)
    staging_dir = model_store.staging_folder(tutor, "small")
    whole = (mirror.folder / "model.safetensors").read_bytes()
    (staging_dir / "model.safetensors").write_bytes(whole[:77_777])
    for name in ("config.json", "tokenizer.json", "tokenizer_config.json"):
        shutil.copy(mirror.folder / name, staging_dir / name)
    mirror.drops_left, mirror.requests = 0, []
    download_and_install(model, tutor, address=mirror.address)
    assert mirror.requests == [("model.safetensors", "bytes=77777-")]


def test_download_restarts_without_range_support(mirror: Mirror, tmp_path: Path) -> None:
    mirror.supports_ranges, mirror.drop_after, mirror.drops_left = False, 500_000, 1
    info = download_and_install(pin_model(mirror), tmp_path / "tutor", address=mirror.address, sleep=no_sleep)
    assert info.parameters == 4096 * 64


def test_file_with_wrong_checksum_is_deleted(mirror: Mirror, tmp_path: Path) -> None:
    model, tutor = pin_model(mirror), tmp_path / "tutor"
    path = mirror.folder / "model.safetensors"
    original = path.read_bytes()
    path.write_bytes(original[:-1] + bytes([original[-1] ^ 1]))
    with pytest.raises(ModelError, match="Checksum mismatch"):
        download_and_install(model, tutor, address=mirror.address)
    assert model_store.active_model_path(tutor) is None
    path.write_bytes(original)
    download_and_install(model, tutor, address=mirror.address)
    assert model_store.active_model_path(tutor) is not None


def test_oversized_file_is_rejected(mirror: Mirror, tmp_path: Path) -> None:
    model = pin_model(mirror)
    with (mirror.folder / "model.safetensors").open("ab") as file:
        file.write(b"more")
    with pytest.raises(ModelError, match="larger than expected"):
        download_and_install(model, tmp_path / "tutor", address=mirror.address)


def test_an_unreachable_hub_is_retried_only_once(
    mirror: Mirror, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HF_ENDPOINT", "http://127.0.0.1:9/")
    pauses: list[float] = []
    with pytest.raises(ModelError, match=r"Could not download http://127\.0\.0\.1:9/\w"):
        download_and_install(pin_model(mirror), tmp_path / "tutor", sleep=pauses.append)
    assert len(pauses) == 1


@pytest.mark.parametrize(("status", "attempts"), [(404, 1), (403, 1), (503, download.MAX_ATTEMPTS)])
def test_server_errors_are_retried_but_client_errors_are_not(
    mirror: Mirror, tmp_path: Path, status: int, attempts: int
) -> None:
    mirror.status = status
    with pytest.raises(ModelError, match=str(status)):
        download_and_install(pin_model(mirror), tmp_path / "tutor", address=mirror.address, sleep=no_sleep)
    assert len(mirror.requests) == attempts


def test_redirect_preserves_range_header(mirror: Mirror, tmp_path: Path) -> None:
    mirror.location = mirror.address.replace("/models", "/storage")
    mirror.drop_after, mirror.drops_left = 1_000, 1
    download_and_install(pin_model(mirror), tmp_path / "tutor", address=mirror.address, sleep=no_sleep)
    assert model_store.active_model_path(tmp_path / "tutor") is not None


def test_redirect_to_http_is_rejected() -> None:
    request = urllib.request.Request("https://huggingface.co/x")
    with pytest.raises(ModelError, match="insecure URL"):
        download._NoDowngradeRedirectHandler().redirect_request(
            request, None, 302, "", {}, "http://elsewhere/x"
        )


def test_unreachable_or_invalid_url_is_reported(tmp_path: Path) -> None:
    with pytest.raises(ModelError, match="Could not download"):
        download_and_install(GPT2, tmp_path / "tutor", address="http://127.0.0.1:1", sleep=no_sleep)
    with pytest.raises(ModelError, match="not a valid URL"):
        download_and_install(GPT2, tmp_path / "tutor", address="file:///etc")


def test_disk_space_is_checked_before_downloading(
    mirror: Mirror, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(model_store, "MIN_FREE_DISK_BYTES", shutil.disk_usage(tmp_path).total)
    with pytest.raises(ModelError, match="Free up space"):
        download_and_install(pin_model(mirror), tmp_path / "tutor", address=mirror.address)
    assert mirror.requests == []


def test_download_resumes_after_disk_full(
    mirror: Mirror, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    model, tutor = pin_model(mirror), tmp_path / "tutor"
    copy = download._FileDownload._copy

    def copy_until_full(self: Any, response: Any, output: IO[bytes], done: int, progress: Any) -> None:
        if self.file.name == "model.safetensors":
            output.write(response.read(100_000))
            raise OSError(errno.ENOSPC, "No space left on device")
        copy(self, response, output, done, progress)

    with monkeypatch.context() as patch:
        patch.setattr(download._FileDownload, "_copy", copy_until_full)
        with pytest.raises(ModelError, match="Not enough disk space for"):
            download_and_install(model, tutor, address=mirror.address)
    mirror.requests.clear()
    download_and_install(model, tutor, address=mirror.address)
    assert ("model.safetensors", "bytes=100000-") in mirror.requests
    assert "config.json" not in dict(mirror.requests)


def test_all_gpt2_files_are_pinned() -> None:
    assert {file.name for file in GPT2.files} >= {"config.json", "tokenizer.json", "model.safetensors"}
    assert all(len(file.sha256) == 64 and file.size > 0 for file in GPT2.files)
    assert GPT2.base_url == (
        "https://huggingface.co/openai-community/gpt2/resolve/607a30d783dfa663caf39e06633721c8d4cfcd7e"
    )
