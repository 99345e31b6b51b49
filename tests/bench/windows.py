"""Startup time, installer size and installation time of the Windows build under Wine.

Metrics:
    sign_in_s: From launch until the sign-in screen is painted.
    empty_s: The same for an empty PySide6 window, frozen the same way and run in alternation.
    msi_mb: Installer size.
    without_encoder_mb: Installer size without the tutor's encoder.
    all_collected_mb: The same, but with everything that PyInstaller collects by default.
    install_s: From starting a silent installation until the machine has joined and caught up, while 29 Linux
    machines also join.
"""

from __future__ import annotations

import ast
import asyncio
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from PIL import ImageGrab

from lms_desktop.client.machines import machines, setup
from lms_desktop.demo.nodes import DemoNode, reserve_ports
from lms_desktop.demo.school import DemoSchool
from tests.bench.frozen import DEADLINE_S, stub_node
from tests.e2e.gui.driver import x_server
from tests.windows.computer import ROOT, Computer, windows_path

STARTS, STARTS_QUICK = 7, 3
OTHERS, OTHERS_QUICK = 29, 2
DATE = 1_767_225_600
ENCODER = "_internal/share"
EMPTY_APP_SCRIPT = """
import sys
from PySide6.QtWidgets import QApplication, QWidget

app = QApplication(sys.argv)
window = QWidget()
window.showMaximized()
app.exec()
"""
BUTTON_POSITION = (640, 500)
"""A pixel of the blue sign-in button on an X display without a window manager."""


def measure(quick: bool) -> Mapping[str, float]:
    """Build the installer if necessary and return all metrics."""
    build = [sys.executable, str(ROOT / "packaging" / "build.py"), "windows"]
    result = subprocess.run(build, check=True, stdout=subprocess.PIPE, text=True)
    installer = Path(result.stdout.splitlines()[-1])
    with tempfile.TemporaryDirectory() as name, x_server() as display:
        os.environ["DISPLAY"] = display
        folder = Path(name)
        computer = Computer(folder / "computer")
        with computer.running():
            metrics = _measure_startup(computer, folder, display, STARTS_QUICK if quick else STARTS)
            metrics |= _sizes(installer, folder)
            others = OTHERS_QUICK if quick else OTHERS
            (folder / "school").mkdir()
            metrics["install_s"] = asyncio.run(_install(computer, installer, folder / "school", others))
    return metrics


def _measure_startup(computer: Computer, folder: Path, display: str, repeats: int) -> dict[str, float]:
    import windows

    script = folder / "empty.py"
    script.write_text(EMPTY_APP_SCRIPT, "ascii")
    frozen = computer.run(
        str(windows.PYTHON / "python.exe"), "-m", "PyInstaller", "--noconfirm", "--windowed",
        "--log-level", "ERROR",
        "--distpath", windows_path(folder), "--workpath", windows_path(folder / "work"),
        "--specpath", windows_path(folder),
        windows_path(script),
    )  # fmt: skip
    assert frozen.returncode == 0, frozen.stdout
    ours, empty = [], []
    for number in range(repeats + 1):
        data = folder / f"machine-{number}"
        with stub_node(data):
            program = str(windows.BUNDLE / "LMS Desktop.exe")
            command = (program, "--data", windows_path(data), "--attach")
            ours.append(_until_painted(computer, display, command, lambda pixel: pixel[2] > pixel[0] + 60))
        empty.append(_until_painted(computer, display, [str(folder / "empty" / "empty.exe")], any))
    sign_in, window = statistics.median(ours[1:]), statistics.median(empty[1:])  # skip the cold start
    return {"sign_in_s": sign_in, "empty_s": window, "start_ratio": sign_in / window}


def _until_painted(
    computer: Computer, display: str, command: Sequence[str], is_painted: Callable[[bytes], bool]
) -> float:
    """Start a program, return the seconds until it paints the button's pixel, and kill it."""
    _wait_for_pixel(display, lambda pixel: not any(pixel))
    started = time.perf_counter()
    with computer.start(*command) as program:
        try:
            _wait_for_pixel(display, is_painted)
            return time.perf_counter() - started
        finally:
            computer.run("taskkill", "/f", "/im", Path(command[0]).name)
            program.kill()


def _wait_for_pixel(display: str, is_painted: Callable[[bytes], bool]) -> None:
    left, top = BUTTON_POSITION
    deadline = time.perf_counter() + DEADLINE_S
    while not is_painted(ImageGrab.grab((left, top, left + 1, top + 1), xdisplay=display).tobytes()):
        assert time.perf_counter() < deadline, "timed out waiting for the screen to change"
        time.sleep(0.003)


def _sizes(installer: Path, folder: Path) -> dict[str, float]:
    """Return the sizes in MB of the installer and of two variants."""
    import msi
    import windows

    bare = folder / "bare"
    shutil.copytree(windows.BUNDLE, bare)
    shutil.rmtree(bare / ENCODER)
    without = _size(msi.build(bare, folder / "bare.msi", "1.0.0", DATE))
    for name, source, kind in _collected(windows.HOME / "work"):
        target = bare / "_internal" / name.replace("\\", "/")
        if kind in ("BINARY", "DATA", "EXTENSION") and not (target.exists() or "share" in target.parts):
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(source.removeprefix("Z:").replace("\\", "/"), target)
    (bare / msi.COPY).rename(bare / "each program has its own.pkg")
    everything = _size(msi.build(bare, folder / "all.msi", "1.0.0", DATE))
    return {
        "msi_mb": _size(installer),
        "without_encoder_mb": without,
        "all_collected_mb": everything,
        "size_ratio": without / everything,
    }


def _collected(work: Path) -> list[tuple[str, str, str]]:
    """Return (bundle path, source, kind) for every file in PyInstaller's analysis."""
    toc = ast.literal_eval((work / "lms-desktop" / "Analysis-00.toc").read_text("utf-8"))
    lists = (part for part in toc if isinstance(part, list) and part and isinstance(part[0], tuple))
    return [entry for part in lists for entry in part if len(entry) == 3]


def _size(file: Path) -> float:
    return file.stat().st_size / 1e6


async def _install(computer: Computer, installer: Path, folder: Path, others: int) -> float:
    """Return the seconds from starting the installer until the node has caught up, while others join."""
    from tests.windows.test_installer import wait_until_synced

    names = ("A", *(f"PC-{number:02}" for number in range(others)))
    school = DemoSchool(folder, names)
    try:
        administrator = await school.create()
        file = await machines.create_provisioning_file(
            administrator, destination=folder / "join.json", uses=others + 1
        )

        async def join(machine: DemoNode) -> None:
            machine.start()
            await machine.wait_until_ready()
            await setup.join_school(machine.link, provisioning=file, timeout_s=600)

        joining = [asyncio.create_task(join(machine)) for machine in school.nodes[1:]]
        port, files_port = reserve_ports(2)
        options = f'NODE_OPTIONS="--host 127.0.0.1 --port {port} --files-port {files_port}"'
        started = time.perf_counter()
        arguments = f"/i {windows_path(installer)} PROVISION={windows_path(file)} {options}"
        status, log = await asyncio.to_thread(computer.msiexec, arguments)
        assert status == 0, log
        await wait_until_synced(computer, school.nodes[0])
        elapsed = time.perf_counter() - started
        await asyncio.gather(*joining)
        return elapsed
    finally:
        school.close()
