"""Build what is installed on computers: standard library and PyInstaller, one command each.

    python packaging/build.py frozen                 build/frozen/lms-desktop/: a folder that needs no Python
    python packaging/build.py deb [--revision N]     build/lms-desktop_VERSION-N_ARCH.deb: Debian and Ubuntu
    python packaging/build.py tutor [--revision N]   build/lms-desktop-tutor_VERSION-N_ARCH.deb: its add-on
    python packaging/build.py windows                both for Windows, made on Debian: build/*_VERSION.msi

Any Python 3.11 to 3.13 that has a shared library will do. Where PyInstaller is not installed beside it, the
project's own `.venv` is set up first, as `bootstrap.py` does. What was built from the same files is not built
again. Exit status 0; 2 where it cannot be built, with one sentence that says what to do.
"""

from __future__ import annotations

import argparse
import hashlib
import importlib.util
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import bootstrap
from bootstrap import ROOT, SetupError

BUILD = ROOT / "build"
FROZEN = BUILD / ("windows" if os.name == "nt" else "frozen")
BUNDLE = FROZEN / "lms-desktop"
WORK = FROZEN / "work"
STAMP = FROZEN / "lms-desktop.sha256"
SPEC = ROOT / "packaging" / "frozen" / "lms-desktop.spec"


def sources() -> Iterator[Path]:
    """Yield every file that the frozen program is made of."""
    yield from (ROOT / "pyproject.toml", ROOT / "packaging" / "constraints.txt", ROOT / "LICENSE")
    yield from (ROOT / "packaging" / name for name in ("contents.py", "elf.py", "licences.py"))
    for folder in ("lms_desktop", "resources", "packaging/frozen"):
        files = (path for path in (ROOT / folder).rglob("*") if path.is_file() and path.suffix != ".pyc")
        yield from sorted(files)


def fingerprint() -> str:
    """A hash that changes when the frozen program would."""
    digest = hashlib.sha256(f"{sys.version} {ROOT}".encode())
    for path in sources():
        digest.update(f"{path.relative_to(ROOT)} {path.stat().st_size}\n".encode())
        digest.update(path.read_bytes())
    return digest.hexdigest()


def source_date() -> int:
    """When the sources were last changed, in seconds: SOURCE_DATE_EPOCH, else of the last commit, else of
    CHANGELOG.md. See https://reproducible-builds.org/specs/source-date-epoch/."""
    if given := os.environ.get("SOURCE_DATE_EPOCH"):
        return int(given)
    if shutil.which("git"):
        commit = subprocess.run(
            ["git", "log", "-1", "--format=%ct"], cwd=ROOT, capture_output=True, text=True
        )
        if commit.returncode == 0 and commit.stdout.strip():
            return int(commit.stdout)
    return int((ROOT / "CHANGELOG.md").stat().st_mtime)


def build_frozen() -> Path:
    """Build the frozen program unless it is there already; returns its folder. Raises SetupError."""
    wanted = fingerprint()
    if STAMP.exists() and STAMP.read_text("ascii") == wanted and BUNDLE.exists():
        return BUNDLE
    import licences

    STAMP.unlink(missing_ok=True)
    command = [sys.executable, "-m", "PyInstaller", "--noconfirm", "--log-level", "ERROR"]
    command += ["--distpath", str(BUNDLE.parent), "--workpath", str(WORK), str(SPEC)]
    environment = {**os.environ, "PYTHONHASHSEED": "0", "SOURCE_DATE_EPOCH": str(source_date())}
    print(f"Building {BUNDLE}; this takes half a minute.", flush=True)
    if subprocess.run(command, cwd=ROOT, env=environment).returncode:
        raise SetupError("PyInstaller could not build the program; what it said stands above.")
    if sys.platform.startswith("linux"):
        ask_less()
    licences.gather(BUNDLE, WORK)
    STAMP.write_text(wanted, "ascii")
    return BUNDLE


def ask_less() -> None:
    """Let the bundle's binaries run on the oldest glibc that they can, and say which one that is."""
    import elf

    binaries = elf.binaries(BUNDLE)
    for path in binaries:
        elf.need_less(path)
    oldest = max(map(elf.oldest_glibc, binaries))
    raising = [path.name for path in binaries if elf.oldest_glibc(path) == oldest]
    shown = ", ".join(raising[:3]) + (", ..." if len(raising) > 3 else "")
    print(f"It runs on glibc {'.'.join(map(str, oldest))} and newer (asked for by {shown}).")


def prepare(arguments: list[str]) -> int | None:
    """Where this Python lacks PyInstaller, set the project's environment up and go on in it.

    Returns the exit status from there, None where this Python will do. Raises SetupError.
    """
    if importlib.util.find_spec("PyInstaller") is not None:
        return None
    bootstrap.set_up(frozenset({"dev"}))
    bootstrap.require_encoder()
    if Path(sys.prefix).resolve() == bootstrap.VENV.resolve():
        raise SetupError("PyInstaller is missing from .venv: delete that folder and run this again.")
    return bootstrap.run("python", __file__, *arguments)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="build.py", description=__doc__.partition("\n")[0])
    verbs = parser.add_subparsers(dest="verb", required=True)
    verbs.add_parser("frozen", help="a folder with the program and all that it needs")
    package = verbs.add_parser("deb", help="a package for Debian and Ubuntu, from that folder")
    package.add_argument("--revision", type=int, default=1, metavar="N", help="of the package alone")
    package.add_argument("--bundle", type=Path, metavar="DIR", help="pack this folder, built before")
    more = verbs.add_parser("tutor", help="a package with what language models need, for Debian and Ubuntu")
    more.add_argument("--revision", type=int, default=1, metavar="N", help="of the package alone")
    installer = verbs.add_parser("windows", help="installers of both for Windows, made on Debian under Wine")
    installer.add_argument("--python", type=Path, metavar="DIR", help="an official Python for Windows")
    installer.add_argument("--certificate", type=Path, metavar="FILE", help="sign with this PKCS #12 file")
    installer.add_argument("--lock", action="store_true", help="only write the wheels' hashes anew")
    options = parser.parse_args(arguments)
    try:
        status = prepare(arguments)
        if status is not None:
            return status
        if options.verb == "deb":
            import deb

            made = [deb.build(options.bundle or build_frozen(), BUILD, options.revision, source_date())]
        elif options.verb == "tutor":
            import addon
            import deb

            gathered = addon.gather(FROZEN / addon.FOLDER)
            made = [deb.build_addon(gathered, BUILD, options.revision, source_date())]
        elif options.verb == "windows":
            import windows

            made = (
                [windows.lock()]
                if options.lock
                else windows.build(options.python, options.certificate, source_date())
            )
        else:
            made = [build_frozen()]
        print(*made, sep="\n")
    except SetupError as error:
        print(error, file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
