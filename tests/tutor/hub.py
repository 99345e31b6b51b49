"""A Hugging Face Hub on loopback that serves one folder as the repository "school/small"."""

import contextlib
import hashlib
import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from lms_desktop.tutor.model_catalog import PinnedFile, PinnedModel

REPOSITORY = "school/small"
REVISION = "0" * 40


class Mirror(ThreadingHTTPServer):
    """The server. The next `drops_left` responses are cut off after `drop_after` bytes.

    Attributes:
        requests: The file name and Range header of each download.
        seen: The path and headers of every request.
        forbidden: The names of files that are listed, but refused with status 403.
        flowing: While it is clear, downloads stall before their last byte.
    """

    daemon_threads = True

    def __init__(self, folder: Path) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.folder = folder
        self.address = f"http://127.0.0.1:{self.server_port}"
        self.supports_ranges = True
        self.drop_after = self.drops_left = 0
        self.status = 200
        self.redirects = False
        self.forbidden: set[str] = set()
        self.requests: list[tuple[str, str]] = []
        self.seen: list[str] = []
        self.flowing = threading.Event()
        self.flowing.set()


@contextlib.contextmanager
def serve(folder: Path) -> Iterator[Mirror]:
    with Mirror(folder) as server:
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}).start()
        try:
            yield server
        finally:
            server.flowing.set()
            server.shutdown()


def pin_model(mirror: Mirror) -> PinnedModel:
    """Return a model pinned to the mirror's current files."""
    files = []
    for path in sorted(mirror.folder.iterdir()):
        raw = path.read_bytes()
        files.append(PinnedFile(path.name, len(raw), hashlib.sha256(raw).hexdigest()))
    return PinnedModel("small", REPOSITORY, REVISION, tuple(files))


def offer_only_the_original(mirror: Mirror, modules: Path) -> None:
    """Make model jobs fetch "smollm3" from the mirror, which has its original weights but no GGUF file.

    Args:
        modules: A folder on the jobs' `PYTHONPATH`.
    """
    (mirror.folder / "model.safetensors").write_bytes(bytes(100))
    weights = PinnedFile("model.safetensors", 100, "0" * 64)
    original = PinnedModel("smollm3", REPOSITORY, REVISION, (weights,))
    (modules / "sitecustomize.py").write_text(
        "import sys\n"
        "sys.modules['torch'] = None\n"
        "from lms_desktop.tutor.model_catalog import *\n"
        f"QUANTIZED_MODELS['smollm3'] = QuantizedModel({original!r}, 'school/missing', 'Q4_0', 10)\n"
    )


class _Handler(BaseHTTPRequestHandler):
    server: Mirror

    def do_GET(self) -> None:
        mirror = self.server
        mirror.seen.append(f"{self.path}\n{self.headers}")
        if mirror.status != 200 or REPOSITORY not in self.path:
            self.send_error(404 if mirror.status == 200 else mirror.status)
        elif self.path.rsplit("/", 1)[1] in mirror.forbidden:
            self.send_error(403)
        elif self.path.startswith("/api/"):
            config = mirror.folder / "config.json"
            info = {
                "id": REPOSITORY,
                "sha": REVISION,
                "siblings": [{"rfilename": path.name} for path in mirror.folder.iterdir()],
                "config": json.loads(config.read_bytes()) if config.exists() else None,
            }
            self._start(200, {})
            self.wfile.write(json.dumps(info).encode())
        elif mirror.redirects and not self.path.startswith("/storage"):
            self._start(302, {"Location": f"/storage{self.path}"})
        elif not (mirror.folder / self.path.rsplit("/", 1)[1]).is_file():
            self.send_error(404)
        else:
            with contextlib.suppress(ConnectionError):
                self._send_file(self.path.rsplit("/", 1)[1])

    def do_HEAD(self) -> None:
        self.do_GET()

    def _send_file(self, name: str) -> None:
        mirror, wanted = self.server, self.headers.get("Range", "")
        body = (mirror.folder / name).read_bytes()
        start = int(wanted[6:-1]) if wanted and mirror.supports_ranges else 0
        digest = hashlib.sha1(body) if name.endswith(".json") else hashlib.sha256(body)
        headers = {"Content-Length": len(body) - start, "ETag": digest.hexdigest(), "X-Repo-Commit": REVISION}
        self._start(206 if start else 200, headers)
        if self.command == "HEAD":
            return
        mirror.requests.append((name, wanted))
        if mirror.drops_left and len(body) - start > mirror.drop_after:
            mirror.drops_left -= 1
            self.wfile.write(body[start : start + mirror.drop_after])
            return
        self.wfile.write(body[start:-1])
        mirror.flowing.wait()
        self.wfile.write(body[-1:])

    def _start(self, status: int, headers: dict[str, Any]) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, str(value))
        self.end_headers()

    def log_message(self, *_: Any) -> None:
        """Suppress request logging."""
