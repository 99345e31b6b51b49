"""Locates the sandbox's compiled Python image, and builds it when running from source."""

import hashlib
import platform
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import msgspec

from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _
from lms_desktop.resources import resource
from lms_desktop.system.limited_process import (
    ProcessCancelledError,
    ResourceLimitError,
    ResourceLimits,
    run_limited,
)

TOOLCHAIN = ("componentize-py==0.26.0", "wasmtime==51.0.0")
"""The versions of the tools that build the image, as pinned in pyproject.toml.

An image loads only in the version of wasmtime that compiled it.
"""
IMAGE_FOLDER = Path(sys.prefix, "share", "lms-desktop", "sandbox")
"""Where the compiled image is stored. It is machine code, so it is never kept in a user's folder."""
_BUILD_LIMITS = ResourceLimits(seconds=900, memory=4 << 30, poll_s=0.5)


class SandboxUnavailableError(UserFacingError):
    """The sandbox could not be prepared or started. It says nothing about a student's program."""


def host_target() -> str:
    """Return this computer's target triple."""
    if platform.system() == "Windows":
        return "x86_64-pc-windows-msvc"
    system = "apple-darwin" if platform.system() == "Darwin" else "unknown-linux-gnu"
    return f"{platform.machine().replace('arm64', 'aarch64')}-{system}"


def image_path() -> Path:
    """Return where the image belongs. Its folder also holds the portable snapshot.

    The folder is named after the toolchain and the sources in `resources/sandbox`, which the image contains.
    """
    files = {path.name: path for pattern in ("*.py", "*.wit") for path in resource("sandbox").glob(pattern)}
    sources = [f"{name}\0{files[name].read_text('utf-8')}\0" for name in sorted(files)]
    version = hashlib.sha256("".join((*TOOLCHAIN, *sources)).encode()).hexdigest()[:12]
    return IMAGE_FOLDER / version / f"{host_target()}.cwasm"


def prepare_image(
    on_progress: Callable[[str], object] = lambda _text: None,
    stop: threading.Event | None = None,
) -> Path:
    """Return the image, first building it if necessary. That blocks for about a minute and needs no network.

    Raises:
        SandboxUnavailableError: The build failed, or an installed program lacks its image.
        ProcessCancelledError: `stop` was set.
    """
    image = image_path()
    if image.exists():
        return image
    if getattr(sys, "frozen", False):
        raise SandboxUnavailableError(
            _("The Python sandbox is missing."), hint=_("Install LMS Desktop again.")
        )
    try:
        _build(image, on_progress, stop)
    except (OSError, ResourceLimitError) as error:
        raise SandboxUnavailableError(
            _("The Python sandbox could not be prepared."),
            location=str(error),
            hint=_("Check that {folder} is writable and has 200 MB free.").format(folder=IMAGE_FOLDER),
        ) from error
    return image


def _build(image: Path, on_progress: Callable[[str], object], stop: threading.Event | None) -> None:
    from filelock import FileLock, Timeout

    from lms_desktop.system import filesystem

    message = _("Preparing Python, step {step} of 2. This happens once and takes about a minute.")
    on_progress(message.format(step=1))
    image.parent.mkdir(parents=True, exist_ok=True)
    snapshot = image.with_name("python.wasm")

    def build(output: Path) -> None:
        if output.exists():
            return
        folder = filesystem.make_staging_folder(image.parent, ".building-")
        try:
            staged = folder / output.name
            request = msgspec.json.encode([str(snapshot), str(staged)])
            report = run_limited("sandbox-build", request, _BUILD_LIMITS, stop)
            if not report.endswith(b"done"):
                raise OSError(report.decode(errors="replace")[-500:])
            filesystem.replace(staged, output)
        finally:
            filesystem.remove_folder(folder, ignore_errors=True)

    while not (stop and stop.is_set()):
        with suppress(Timeout), FileLock(image.with_name("build.lock"), timeout=0.5):
            build(snapshot)
            on_progress(message.format(step=2))
            build(image)
            return
    raise ProcessCancelledError
