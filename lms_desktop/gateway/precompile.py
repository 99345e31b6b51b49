"""The optional steps of building the web page: bytecode for Pyodide's Python, and Brotli copies.

Both run in the Node.js that Playwright bundles. Their results are cached by a hash of all their inputs.
"""

import contextlib
import hashlib
import importlib.util
import logging
import os
import tempfile
from collections.abc import Callable, Mapping
from pathlib import Path
from subprocess import TimeoutExpired
from typing import Final

import msgspec

from lms_desktop.gateway.assets import SiteError
from lms_desktop.i18n import _
from lms_desktop.resources import resource
from lms_desktop.system import filesystem
from lms_desktop.system.subprocesses import run_subprocess

MAX_CACHED_RESULTS: Final = 30
"""How many results the build cache keeps. One build of the site produces about a dozen."""
TIMEOUT_S: Final = 900
_PYC_MTIME: Final = slice(8, 12)  # PEP 552

Files = dict[str, bytes]
"""Contents by relative path, with slashes."""

log = logging.getLogger(__name__)


def find_nodejs() -> Path | None:
    """Return Playwright's Node.js, or None if it is not installed or cannot run."""
    package = importlib.util.find_spec("playwright")
    if package is not None and package.origin is not None:
        program = Path(package.origin).with_name("driver") / ("node.exe" if os.name == "nt" else "node")
        with contextlib.suppress(OSError, TimeoutExpired):
            if run_subprocess([str(program), "--version"], timeout_s=TIMEOUT_S).returncode == 0:
                return program
    log.info("Playwright's Node.js is not available, so the web page will start more slowly on a first visit")
    return None


class Precompiler:
    """Compiles and compresses the web page's files with Node.js, and caches the results in `cache`.

    The methods block. They return None if no result is cached and `nodejs` is missing, and raise `SiteError`
    or `OSError` on failure.
    """

    def __init__(self, nodejs: Path | None, cache: Path) -> None:
        self._nodejs = nodejs
        self._cache = cache

    def compile_imports(self, files: Files, program: str) -> Files | None:
        """Run a program in Pyodide, and return the bytecode of all that it imports, by its source's path.

        Args:
            files: Pyodide under `vendor/`, and Python's library under `python/`.
        """
        inputs = files | {
            "bytecode.mjs": resource("web_build", "bytecode.mjs").read_bytes(),
            "program.py": program.encode(),
        }

        def compile_all() -> bytes:
            with tempfile.TemporaryDirectory() as folder:
                write_files(Path(folder), inputs)
                self._run(Path(folder, "bytecode.mjs"))
                return msgspec.msgpack.encode(_collect_bytecode(Path(folder)))

        result = self._cached(inputs, compile_all)
        return None if result is None else msgspec.msgpack.decode(result, type=Files)

    def compress(self, data: bytes) -> bytes | None:
        """Return `data` in the Brotli format (RFC 7932)."""
        script = resource("web_build", "brotli.mjs")
        return self._cached({"data": data, script.name: script.read_bytes()}, lambda: self._run(script, data))

    def _cached(self, inputs: Files, produce: Callable[[], bytes]) -> bytes | None:
        path = self._cache / digest_files(inputs)
        if path.exists():
            path.touch()
            return path.read_bytes()
        if self._nodejs is None:
            return None
        result = produce()
        self._cache.mkdir(parents=True, exist_ok=True)
        filesystem.write_atomically(path, result, 0o644)
        for old in sorted(self._cache.iterdir(), key=os.path.getmtime)[:-MAX_CACHED_RESULTS]:
            filesystem.remove(old, missing_ok=True)
        return result

    def _run(self, script: Path, request: bytes = b"") -> bytes:
        try:
            done = run_subprocess([str(self._nodejs), str(script)], request=request, timeout_s=TIMEOUT_S)
        except TimeoutExpired as error:
            raise _failed_error(script) from error
        if done.returncode:
            log.error("%s failed:\n%s", script.name, done.stderr.decode(errors="replace")[-4000:])
            raise _failed_error(script)
        return done.stdout


def _collect_bytecode(folder: Path) -> Files:
    """Read the `__pycache__` folders, without the sources' times, so that builds are reproducible."""
    compiled = {}
    for path in folder.rglob("__pycache__/*.pyc"):
        module = path.name.rsplit(".", 3)[0]  # as in "due.cpython-314.opt-2.pyc"
        source = path.parent.with_name(f"{module}.py")
        bytecode = bytearray(path.read_bytes())
        bytecode[_PYC_MTIME] = bytes(4)
        compiled[source.relative_to(folder).as_posix()] = bytes(bytecode)
    return compiled


def _failed_error(script: Path) -> SiteError:
    return SiteError(
        _("The web page could not be built."),
        location=script.name,
        hint=_("Try again. If it fails again, report the messages in the log."),
    )


def write_files(folder: Path, files: Mapping[str, bytes]) -> None:
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)


def digest_files(files: Mapping[str, bytes]) -> str:
    """Return a SHA-256 of paths and contents, in hexadecimal."""
    digest = hashlib.sha256()
    for name, data in sorted(files.items()):
        digest.update(f"{name} {len(data)}\n".encode() + data)
    return digest.hexdigest()
