"""Set up LMS Desktop from a source folder, then run the demo or the tests.

    python3 packaging/bootstrap.py demo [ARGS]         start a school on this computer
    python3 packaging/bootstrap.py demo --model NAME   also generate answers, with smollm3, smollm2 or gpt2
    python3 packaging/bootstrap.py demo --web          also serve the students' web page
    python3 packaging/bootstrap.py test [ARGS]         run lint, type checks and the quick test tier
    python3 packaging/bootstrap.py test --integration  run the other process, cluster and UI tests
    python3 packaging/bootstrap.py test --all          run both, plus campaigns, installers, Wine and LLMs
    python3 packaging/bootstrap.py test --coverage     also measure coverage, with any tier
    python3 packaging/bootstrap.py explore [ARGS]      run `test` with a random seed, in random order

This script needs only the standard library. It installs missing system packages through apt and creates
`.venv` with the versions in `constraints.txt`. The demo then downloads the tutor's encoder in the background
and builds the Python sandbox on first use. Later runs skip finished steps and resume interrupted ones.
The exit status is 0 on success, 1 if a check failed and 2 if the set-up failed.
"""

from __future__ import annotations  # lets an old Python reach the version check

import argparse
import ctypes.util
import hashlib
import importlib.util
import json
import os
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys
import sysconfig
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from subprocess import PIPE, STDOUT

ROOT = Path(__file__).resolve().parent.parent
VENV = ROOT / ".venv"
INSTALL_MARKER = VENV / "installed.json"
LOG = VENV / "install.log"
CONSTRAINTS = ROOT / "packaging" / "constraints.txt"
MIN_PYTHON = (3, 11)
MAX_PYTHON = (3, 13)
TORCH_CPU_WHEELS = "https://download.pytorch.org/whl/cpu/torch/"
PROGRAM = ("python", "-P", "-m", "lms_desktop")
MEGABYTE = 1_000_000
# Approximate sizes by extra; "" is the application. On Linux, PyPI's torch includes CUDA.
DOWNLOAD_MB = {"": 400, "dev": 80, "tutor": 35, "gpu": 3_000, "served": 10, "web": 50}
DISK_MB = {"": 2_200, "dev": 400, "tutor": 150, "gpu": 6_000, "served": 50, "web": 170}
LIBATOMIC = f"/usr/lib/{sysconfig.get_config_var('MULTIARCH')}/libatomic.so.1"
"""Playwright's Node.js needs it."""
PACKAGING_TOOLS = {
    "binutils": "/usr/bin/objdump",
    "gcc-mingw-w64-x86-64-win32": "/usr/bin/x86_64-w64-mingw32-gcc",
    "mmdebstrap": "/usr/bin/mmdebstrap",
    "libatomic1": LIBATOMIC,
    "msitools": "/usr/bin/msibuild",
    "osslsigncode": "/usr/bin/osslsigncode",
    "wixl": "/usr/bin/wixl",
}
INTEGRATION_PACKAGES = {
    "chromium": "/usr/bin/chromium",
    "libatomic1": LIBATOMIC,
    "caddy": "/usr/bin/caddy",
}
"""The browser, a library for Playwright's driver, and the HTTPS proxy that the web page is tested with."""
FULL_TIER_PACKAGES = {
    **INTEGRATION_PACKAGES,
    # Real windows on a virtual display
    "xvfb": "/usr/bin/Xvfb",
    "xdotool": "/usr/bin/xdotool",
    # A screen reader
    "orca": "/usr/bin/orca",
    "at-spi2-core": "/usr/libexec/at-spi-bus-launcher",
    "dbus": "/usr/bin/dbus-run-session",
    # Students' editors
    "thonny": "/usr/bin/thonny",
    "libreoffice-writer": "/usr/bin/lowriter",
    "libreoffice-impress": "/usr/bin/loimpress",
    "libreoffice-calc": "/usr/bin/localc",
    # A second PDF renderer
    "poppler-utils": "/usr/bin/pdftoppm",
    # Network and disk faults
    "iproute2": "/sbin/tc",
    "iptables": "/usr/sbin/iptables",
    "util-linux": "/usr/bin/nsenter",
    "e2fsprogs": "/sbin/mkfs.ext4",
    # Model checking
    "spin": "/usr/bin/spin",
    "gcc": "/usr/bin/gcc",
    "libc6-dev": "/usr/include/stdio.h",
    # Installers and Wine
    "adduser": "/usr/sbin/adduser",
    **PACKAGING_TOOLS,
}
"""Debian packages that `test --all` needs, each with a file that shows it is installed."""
CHECKS = {
    "style (ruff)": ("ruff", "check", "--output-format", "concise"),
    "layout (ruff format)": ("ruff", "format", "--check", "--output-format", "concise"),
    "layers (import-linter)": ("lint-imports", "--no-logo"),
    "types (mypy)": ("mypy",),
}
# Tests spend about half of their time waiting for nodes, so four workers keep two cores busy.
PARALLEL = ("-n", "4", "--dist", "worksteal")
BACKGROUND_NICENESS = 10
"""That of the tutor's indexer and OCR. The full tier shares it, or its other tests would starve those."""
TIERS: dict[str, dict[str, tuple[str, ...]]] = {
    "quick": {"quick tests (pytest)": (*PARALLEL, "--tier", "quick")},
    "integration": {"integration tests (pytest)": (*PARALLEL, "--tier", "integration")},
    "all": {
        "tests (pytest)": (*PARALLEL, "-m", "not (installer or windows)"),
        "installers and Wine (pytest)": ("-m", "installer or windows"),  # one process: all write to build/
    },
}
"""The pytest runs of each tier. `tests/tiers.py` assigns the tests."""
TIER_CONTENTS = {
    "quick": "lint, types, unit tests and one process or UI test per feature",
    "integration": "the other process, cluster and UI tests, restore and upgrade",
    "all": "also fault campaigns, installers, Wine and language models",
}
COVERAGE = ("--cov", "--cov-report=term:skip-covered", "--cov-report=html")
NO_TESTS_SELECTED = 5  # pytest's exit status

# Patterns in pip's output, with an explanation for the user. The first match wins.
PIP_FAILURES = {
    "No space left on device|Errno 28": "The disk is full. Free some space and run this again.",
    "Permission denied|Read-only file system": "{root} cannot be written. Copy it to a folder of your own.",
    "CERTIFICATE_VERIFY_FAILED": (
        "The package index's certificate is not trusted. If you are behind a TLS-inspecting proxy, set "
        "PIP_CERT to its certificate file and run this again."
    ),
    "NewConnectionError|NameResolutionError|Name or service not known|Temporary failure in name resolution"
    "|Connection refused"
    "|Network is unreachable|ReadTimeoutError|ConnectTimeoutError|ProxyError|getaddrinfo failed": (
        "The package index cannot be reached. Check the network, or pip's proxy settings, and run this again."
    ),
    "No matching distribution found": (
        "The package index lacks a version that LMS Desktop needs for this computer, or cannot be reached."
    ),
}


class SetupError(Exception):
    """Set-up failed. The message tells the user what to do."""


def check_python(version: tuple[int, int], executable: str, which: Callable[[str], str | None]) -> None:
    """Raise SetupError if `version` is unsupported, suggesting an installed Python that is supported."""
    if MIN_PYTHON <= version <= MAX_PYTHON:
        return
    names = [f"python3.{minor}" for minor in range(MAX_PYTHON[1], MIN_PYTHON[1] - 1, -1)]
    alternative = next((name for name in names if which(name)), None)
    advice = f"Run this with {alternative}." if alternative else "Install one of them and run this with it."
    current = f"{executable} is {version[0]}.{version[1]}"
    raise SetupError(f"LMS Desktop needs Python 3.{MIN_PYTHON[1]} to 3.{MAX_PYTHON[1]}; {current}. {advice}")


def check_folder(root: Path, needed: int, free: int) -> None:
    """Raise SetupError unless `root` is writable and `free` is at least `needed` bytes."""
    if not os.access(root, os.W_OK):
        raise SetupError(f"{root} cannot be written. Copy it to a folder of your own and run this there.")
    if free < needed:
        space = f"{free // MEGABYTE} MB free on its disk; {needed // MEGABYTE} MB are needed"
        raise SetupError(f"{root} has {space}. Free some space and run this again.")


def missing_system_packages(tier: str) -> list[str]:
    """Return the missing Debian packages. Always empty on platforms other than Linux."""
    from lms_desktop.system import qt_libraries

    packages = qt_libraries.missing_packages()
    if sys.platform == "linux":
        python = f"python3.{sys.version_info.minor}"
        if importlib.util.find_spec("ensurepip") is None:
            packages.append(f"{python}-venv")
        tools = {"integration": INTEGRATION_PACKAGES, "all": FULL_TIER_PACKAGES}.get(tier, {})
        packages += [name for name, file in tools.items() if not (Path(file).exists() or shutil.which(name))]
        if tier == "all" and sys.base_prefix == "/usr" and not ctypes.util.find_library(python):
            packages.append(f"lib{python}")  # for PyInstaller
    return packages


def install_system_packages(packages: list[str], *, as_root: bool) -> None:
    """Install Debian packages with apt, through sudo unless `as_root`. apt prints the download size.

    Raises:
        SetupError: apt or sudo is missing or failed. The message has the command to run by hand.
    """
    command = ["apt-get", "install", "-y", "--no-install-recommends", *packages]
    manual_command = f"\n  apt-get update && {' '.join(command)}"
    if not shutil.which("apt-get"):
        raise SetupError(
            "This system has no apt. Install the equivalent packages with its package manager, then run "
            f"this again. On Debian the command is:{manual_command}"
        )
    prefix = ["env", "DEBIAN_FRONTEND=noninteractive"]
    if not as_root:
        print("Installing them needs administrator rights, so sudo may ask for your password.", flush=True)
        if not shutil.which("sudo") or subprocess.run(["sudo", "true"]).returncode:
            raise SetupError(f"sudo is missing or refused. Run this as root, then try again:{manual_command}")
        prefix.insert(0, "sudo")
    # One unreachable third-party repository fails the update, but not the installation.
    subprocess.run([*prefix, "apt-get", "update", "-qq"])
    if subprocess.run([*prefix, *command, "-q", "-o", "DPkg::Lock::Timeout=300"]).returncode:
        raise SetupError(
            f"apt failed. Fix the error above and try again, or run this as root:{manual_command}"
        )
    if "caddy" in packages and shutil.which("systemctl"):  # its package starts a web server on port 80
        for action in ("stop", "disable"):
            subprocess.run([*prefix, "systemctl", action, "caddy.service"], capture_output=True)


def fingerprint() -> str:
    """Return a hash of everything that determines the contents of `.venv`."""
    digest = hashlib.sha256(f"{sys.version} {ROOT}".encode())
    for file in (CONSTRAINTS, ROOT / "pyproject.toml"):
        digest.update(file.read_bytes())
    return digest.hexdigest()


def installed_extras() -> frozenset[str] | None:
    """Return the extras installed in `.venv`, or None if it is missing or out of date."""
    try:
        marker = json.loads(INSTALL_MARKER.read_text("utf-8"))
        return frozenset(marker["extras"]) if marker["fingerprint"] == fingerprint() else None
    except (OSError, ValueError, KeyError, TypeError):
        return None


def venv_python() -> Path:
    return VENV / ("Scripts/python.exe" if os.name == "nt" else "bin/python")


def make_venv() -> None:
    """Create `.venv`, replacing one that is incomplete or uses another Python."""
    probe_arguments = ["-c", "import pip, sys; print(sys.version)"]
    if venv_python().exists():
        probe = subprocess.run([venv_python(), *probe_arguments], capture_output=True, text=True)
        if probe.returncode == 0 and probe.stdout.strip() == sys.version.strip():
            return
    print(f"Creating {VENV}")
    result = subprocess.run([sys.executable, "-m", "venv", "--clear", VENV], capture_output=True, text=True)
    if result.returncode == 0:
        return
    output = result.stdout + result.stderr
    raise SetupError(explain(output) or f"Could not create {VENV}: {last_line(output)}")


def install(extras: frozenset[str]) -> None:
    """Install the project and `extras` at the pinned versions. Raises SetupError."""
    project = f"{ROOT}[{','.join(sorted(extras))}]" if extras else str(ROOT)
    LOG.unlink(missing_ok=True)
    requirements = ("-c", str(CONSTRAINTS), "-e", project)
    if "gpu" in extras:
        pip_install(*requirements, *torch_options())
    elif not install_with_uv(project):
        pip_install(*requirements)


def install_with_uv(project: str) -> bool:
    """Try uv, which downloads in parallel, and return whether it installed the project.

    uv ignores pip's settings, so it is not used where those name a mirror or a proxy.
    """
    settings = subprocess.run(in_venv("python", "-m", "pip", "config", "list"), capture_output=True)
    if re.search(rb"\.(index-url|no-index|proxy)=", settings.stdout):
        return False
    pip_install("-c", str(CONSTRAINTS), "uv")
    constraints = str(CONSTRAINTS.relative_to(ROOT))  # uv splits this argument at spaces
    options = ("--system-certs", "--python", str(venv_python()), "-c", constraints)
    return run("uv", "pip", "install", *options, "-e", project, folder=ROOT) == 0


def torch_options(wheels_url: str = TORCH_CPU_WHEELS) -> tuple[str, ...]:
    """Return pip options that prefer torch's CPU build on Linux without an NVIDIA GPU.

    PyPI's Linux build includes gigabytes of CUDA libraries. "2.0+cpu" satisfies the pin "==2.0" and sorts
    above it. The page is probed first, because pip retries an unreachable one for every package.
    """
    from lms_desktop.system.gpu import gpu_memory

    if sys.platform != "linux" or gpu_memory():
        return ()
    try:
        urllib.request.urlopen(wheels_url, timeout=10).close()
    except OSError:
        return ()
    return ("--find-links", wheels_url)


def require_encoder() -> None:
    """Download the tutor's encoder unless it is installed. Raises SetupError."""
    if run(*PROGRAM, "tutor", "get", "minilm"):
        raise SetupError(
            "Tests and installers need the tutor's encoder. Check the connection to huggingface.co, or set "
            "HF_ENDPOINT to a mirror, and run this again. The demo works without it."
        )


def pip_install(*arguments: str) -> None:
    """Run pip in `.venv`, showing a progress line. Raises SetupError."""
    command = [str(venv_python()), "-m", "pip", "install", "--disable-pip-version-check", "--no-input"]
    progress = Progress()
    with LOG.open("a", encoding="utf-8") as log:
        pip = subprocess.Popen(
            [*command, "--progress-bar", "off", "--no-compile", *arguments],  # few modules are ever imported
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        assert pip.stdout is not None
        for line in pip.stdout:
            log.write(line)
            progress.show(line)
        status = pip.wait()
    progress.finish()
    if status != 0:
        output = LOG.read_text("utf-8")
        reason = explain(output) or f"Installation failed: {last_line(output)}"
        raise SetupError(f"{reason}\nThe full pip output is in {LOG}")


def explain(output: str) -> str | None:
    """Return an explanation of a known pip or venv failure, or None."""
    for pattern, message in PIP_FAILURES.items():
        if re.search(pattern, output):
            return message.format(root=ROOT)
    return None


def last_line(output: str) -> str:
    lines = [line.strip() for line in output.splitlines() if line.strip()]
    return lines[-1] if lines else "no reason was given"


class Progress:
    """Shows pip's progress: one updating line on a terminal, otherwise one line per major step."""

    def __init__(self) -> None:
        self._rewrite = sys.stdout.isatty()
        self._packages = 0
        self._started = time.monotonic()

    def show(self, line: str) -> None:
        words = line.split()
        if line.startswith("Collecting "):
            self._packages += 1
            self._print(f"{self._packages} packages found, now {words[1]}", minor=True)
        elif line.lstrip().startswith("Downloading "):
            self._print(f"downloading {words[1].rpartition('/')[2]} {' '.join(words[2:])}", minor=True)
        elif line.startswith("Installing collected packages"):
            self._print(f"copying {self._packages} packages into {VENV.name}")

    def finish(self) -> None:
        if self._rewrite:
            print("\r\033[K", end="")

    def _print(self, message: str, *, minor: bool = False) -> None:
        text = f"Installing ({time.monotonic() - self._started:3.0f} s): {message}"
        if self._rewrite:
            print(f"\r\033[K{text[: shutil.get_terminal_size().columns - 1]}", end="", flush=True)
        elif not minor:
            print(text, flush=True)


def set_up(extras: frozenset[str], tier: str = "quick") -> None:
    """Install missing system packages, then the project and `extras` into `.venv`. Raises SetupError."""
    check_python(sys.version_info[:2], sys.executable, shutil.which)
    sys.path.append(str(ROOT))  # for the project's list of system libraries
    if packages := missing_system_packages(tier):
        purpose = "its Qt user interface" if tier == "quick" else "Qt and these tests"
        print(f"LMS Desktop needs these system packages for {purpose}: {' '.join(packages)}", flush=True)
        install_system_packages(packages, as_root=os.geteuid() == 0)
    present = installed_extras() if venv_python().exists() else None
    missing = {"", *extras} if present is None else extras - present
    if not missing:
        return
    check_folder(ROOT, sum(DISK_MB[name] for name in missing) * MEGABYTE, shutil.disk_usage(ROOT).free)
    make_venv()
    INSTALL_MARKER.unlink(missing_ok=True)
    wanted = extras | (present or frozenset())
    size = sum(DOWNLOAD_MB[name] for name in missing)
    print(f"Installing Python packages (a download of up to about {size:,} MB).", flush=True)
    install(wanted)
    INSTALL_MARKER.write_text(json.dumps({"fingerprint": fingerprint(), "extras": sorted(wanted)}), "utf-8")


def demo_extras(arguments: list[str]) -> frozenset[str]:
    """Return the extras for the demo's --web and --model: llama.cpp if it can, and otherwise transformers."""
    parser = argparse.ArgumentParser(prog="bootstrap.py demo", add_help=False)
    parser.add_argument("--model", default="")
    parser.add_argument("--web", action="store_true")
    options = parser.parse_known_args(arguments)[0]
    extras = {"web"} if options.web else set()
    if model := options.model:
        extras.add("tutor" if model.startswith("smollm") or "gguf" in model.lower() else "gpu")
    return frozenset(extras)


def demo(arguments: list[str]) -> int:
    set_up(demo_extras(arguments))
    run("python", str(ROOT / "packaging" / "strings.py"), "--compile")
    run("python", str(ROOT / "packaging" / "mathjax.py"))
    return run(*PROGRAM, "demo", "--download-encoder", "--constraints", str(CONSTRAINTS), *arguments)


def test(arguments: list[str], tier: str) -> int:
    """Run every check of a tier, even after one has failed. Then list the other tiers and the failures."""
    set_up(frozenset({"dev", "gpu", "served"} if tier == "all" else {"dev"}), tier)
    require_encoder()
    if tier == "all":
        print("The full tier also downloads Wine, Windows wheels and a language model (about 1 GB) once.")
        if sys.platform == "linux":
            os.nice(BACKGROUND_NICENESS)
    checks = {name: start_check(*command) for name, command in CHECKS.items() if tier != "integration"}
    statuses = {"Python sandbox": 1} if run(*PROGRAM, "autograde", "--prepare") else {}
    for number, (name, options) in enumerate(TIERS[tier].items()):
        print(f"\n== {name}", flush=True)
        append = ["--cov-append"] if number else []
        statuses[name] = run("pytest", *options, *append, *arguments, folder=ROOT)
    # `arguments` may leave one stage without tests, but not all of them.
    accepted = (0, NO_TESTS_SELECTED) if arguments and 0 in statuses.values() else (0,)
    failed = [name for name, status in statuses.items() if status not in accepted]
    failed += [name for name, check in checks.items() if not has_passed(name, check)]
    if tier != "all":
        print("\nLeft out of this run:")
        for other, contents in TIER_CONTENTS.items():
            if other != tier:
                print(f"  {tier_command(other):<52}{contents}")
    if failed:
        print(f"\nFailed: {', '.join(failed)}")
    return 1 if failed else 0


def tier_command(tier: str) -> str:
    return "python3 packaging/bootstrap.py test" + ("" if tier == "quick" else f" --{tier}")


def explore(arguments: list[str], tier: str) -> int:
    """Run the tests with a new seed and order, and print the command that repeats the run."""
    seed = random.randrange(1 << 30)
    arguments = [f"--seed={seed}", f"--random-order-seed={seed}", "--random-order-bucket=global", *arguments]
    status = test(arguments, tier)
    print(f"\nTo repeat this run: {tier_command(tier)} {shlex.join(arguments)}")
    return status


def start_check(*command: str) -> subprocess.Popen[str]:
    """Start a static check in the background."""
    return subprocess.Popen(
        in_venv(*command), cwd=ROOT, env=environment(), stdout=PIPE, stderr=STDOUT, text=True
    )


def has_passed(name: str, check: subprocess.Popen[str]) -> bool:
    """Wait for a check and print its result."""
    output, _ = check.communicate()
    print(f"\n== {name} failed\n{output}" if check.returncode else f"{name}: passed", flush=True)
    return not check.returncode


def run(program: str, *arguments: str, folder: Path | None = None) -> int:
    """Run a program from `.venv` and return its exit status."""
    with subprocess.Popen(in_venv(program, *arguments), cwd=folder, env=environment()) as process:
        try:
            return process.wait()
        except KeyboardInterrupt:
            process.wait()  # it got the same Ctrl+C: let it stop its nodes and remove their files
            raise
        except SystemExit:  # SIGTERM, which may have been sent to this process alone
            process.terminate()
            raise


def in_venv(program: str, *arguments: str) -> list[str]:
    return [str(venv_python().with_name(program)), *arguments]


def environment() -> dict[str, str]:
    """Return the environment with bytecode caching enabled, since the tests start many processes."""
    return {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bootstrap.py", description=__doc__.partition("\n")[0])
    subparsers = parser.add_subparsers(dest="command", required=True)
    subparsers.add_parser(
        "demo", add_help=False, help="run a demo school; further arguments go to `lms-desktop demo`"
    )
    for name, summary in (("test", "run the checks"), ("explore", "run them with a random seed and order")):
        testing = subparsers.add_parser(
            name, help=f"{summary}; further arguments go to pytest", allow_abbrev=False
        )
        tiers = testing.add_mutually_exclusive_group()
        for tier in ("integration", "all"):
            tiers.add_argument(
                f"--{tier}", dest="tier", action="store_const", const=tier, help=TIER_CONTENTS[tier]
            )
        testing.add_argument(
            "--coverage", action="store_true", help="report coverage, also in build/coverage"
        )
    options, rest = parser.parse_known_args(arguments)
    try:
        if options.command == "demo":
            return demo(rest)
        rest = [*COVERAGE, *rest] if options.coverage else rest
        return (test if options.command == "test" else explore)(rest, options.tier or "quick")
    except SetupError as error:
        print(error, file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda number, _frame: sys.exit(128 + number))
    sys.exit(main(sys.argv[1:]))
