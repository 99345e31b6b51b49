"""Wine, by which Debian runs Windows programs: Python, PyInstaller, and the installer in its tests.

It must be Wine 9 or newer. Debian 13 has that. On Debian 12 the files of Debian 13's are unpacked into
`build/wine`, and a Windows program sees them in place of /usr, in a mount namespace of its own (unshare(1)).
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import time
from dataclasses import dataclass, field
from pathlib import Path

import winegaps
from bootstrap import ROOT
from commands import need, run

OLDEST = 9
RELEASE = "trixie"
UNPACKED = ROOT / "build" / "wine"
PROGRAM = "/usr/lib/wine/wine64"
SERVER = "/usr/lib/wine/wineserver"
ZLIB = Path("usr/x86_64-w64-mingw32/lib/zlib1.dll")
"""Wine's own libraries need it; Debian keeps it where Wine finds it by WINEDLLPATH, and a new prefix not."""
LIBRARIES = Path("usr/lib/x86_64-linux-gnu/wine")
SETTINGS = {
    "WINEDEBUG": "-all",
    # No questions about .NET or a browser, no debugger that waits for somebody; ours before Wine's; and no
    # library for C++ but what a program brings along: not every Windows has one.
    "WINEDLLOVERRIDES": "mscoree=;mshtml=;winedbg.exe=d;ucrtbase,ws2_32=n,b;msvcp140=n",
    "LC_ALL": "C.UTF-8",
}
START_S = 300
LOOK_S = 1.0


def installed_version() -> int:
    """The number of this computer's own Wine; 0 where there is none."""
    if not Path(PROGRAM).exists():
        return 0
    said = subprocess.run([PROGRAM, "--version"], capture_output=True, text=True).stdout
    found = re.match(r"wine-(\d+)", said)
    return int(found[1]) if found else 0


@dataclass(frozen=True)
class Wine:
    """One Windows computer: a Wine prefix, made at once. Raises SetupError."""

    prefix: Path
    _before: tuple[str, ...] = field(init=False, default=())

    def __post_init__(self) -> None:
        files = Path("/")
        if installed_version() < OLDEST:
            files = unpacked()
            mount = 'mount --bind "$0" /usr && exec "$@"'
            namespace = ("unshare", "--map-root-user", "--mount", "sh", "-c", mount, str(files / "usr"))
            object.__setattr__(self, "_before", namespace)
        system = self.prefix / "drive_c" / "windows" / "system32"
        if (system / "icuuc.dll").exists():
            return
        self.prefix.mkdir(parents=True, exist_ok=True)
        self.run("wineboot", "--init")
        shutil.copyfile(files / ZLIB, system / ZLIB.name)
        self.run("winecfg", "-v", "win10")
        need("x86_64-w64-mingw32-gcc", "gcc-mingw-w64-x86-64-win32")
        winegaps.fill(files / LIBRARIES, system, self.prefix / "own")

    def command(self, *words: str) -> list[str]:
        """The command line that runs a Windows program here."""
        return [*self._before, PROGRAM, *words]

    def environment(self, **more: str) -> dict[str, str]:
        """What a Windows program is told of this computer: none of what is meant for Linux' Python."""
        ours = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "PIP_"))}
        libraries = f"/{ZLIB.parent}:{self.prefix / 'own'}"
        place = str(self.prefix)
        return {
            **ours,
            **SETTINGS,
            "WINEPREFIX": place,
            "XDG_RUNTIME_DIR": place,
            "WINEDLLPATH": libraries,
            **more,
        }

    def run(
        self, *words: str, timeout_s: float = START_S, **environment: str
    ) -> subprocess.CompletedProcess[str]:
        """Run a Windows program to its end; what it prints comes back together. Raises TimeoutExpired.

        Under Wine all that a program starts keeps its standard error open, whatever it was given instead. So
        the end is that of the program, not that of its output.
        """
        deadline = time.monotonic() + timeout_s
        with self.start(*words, **environment) as program:
            while True:
                ended = program.poll() is not None
                try:
                    said = program.communicate(timeout=LOOK_S)[0]
                    break
                except subprocess.TimeoutExpired as waited:
                    said = waited.output or b""
                if ended:
                    break
                if time.monotonic() > deadline:
                    program.kill()
                    raise subprocess.TimeoutExpired(words, timeout_s, said)
        text = said.decode("utf-8", "replace").replace("\r\n", "\n")
        return subprocess.CompletedProcess(words, program.returncode, text)

    def start(self, *words: str, **environment: str) -> subprocess.Popen[bytes]:
        """Start a Windows program with pipes, which `communicate` reads: its output must be one."""
        return subprocess.Popen(
            self.command(*words),
            env=self.environment(**environment),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )

    def close(self) -> None:
        """End all that runs in this prefix, and wait for Wine's server: left alone, it writes the registry
        there some time after the last program has ended. Raises TimeoutExpired."""
        for order in ("--kill", "--wait"):
            subprocess.run([*self._before, SERVER, order], env=self.environment(), timeout=START_S)


def path_on(path: Path) -> str:
    """How a Windows program here names a file of this computer."""
    return "Z:" + str(path.resolve()).replace("/", "\\")


def unpacked() -> Path:
    """The folder with Debian 13's Wine, unpacked if it is not there. Raises SetupError."""
    if (UNPACKED / "done").exists():
        return UNPACKED
    need("mmdebstrap", "mmdebstrap")
    shutil.rmtree(UNPACKED, ignore_errors=True)
    UNPACKED.parent.mkdir(exist_ok=True)
    print(f"Unpacking Debian 13's Wine into {UNPACKED}", flush=True)
    options = ("--variant=extract", "--include=wine64,coreutils,dash,libc-bin")
    run("mmdebstrap", *options, RELEASE, str(UNPACKED))
    (UNPACKED / "done").touch()
    return UNPACKED
