"""The installers of a made-up previous release: the last commit, with a lower version and other tables."""

import shutil
import subprocess
import sys
from pathlib import Path
from typing import Final

import wine

from lms_desktop import __version__
from tests.bench.against import environment
from tests.upgrade.next_release import INDEX, ROOT, edit_sources, replace_text

PREVIOUS_VERSION: Final = "0.3.99"
BUILD_FOLDER: Final = ROOT / "build" / "previous-release"
ACCEPTS_TUTOR_ADDON: Final = replace_text("deb.py", ', "Conflicts": [OLD_ADDON], "Replaces": [OLD_ADDON]', "")
"""Like 0.5.0, its Debian package can be installed beside the tutor add-on."""


def _unpack() -> None:
    """Fill `BUILD_FOLDER`, unless it already has the last commit."""
    commit = subprocess.check_output(("git", "rev-parse", "HEAD"), cwd=ROOT, text=True).strip()
    marker = BUILD_FOLDER / commit
    if marker.exists():
        return
    shutil.rmtree(BUILD_FOLDER, ignore_errors=True)
    (BUILD_FOLDER / "build").mkdir(parents=True)
    (BUILD_FOLDER / "build" / "wine").symlink_to(wine.UNPACKED)
    archive = BUILD_FOLDER / "source.zip"
    subprocess.run(("git", "archive", "-0", "--output", str(archive), commit), cwd=ROOT, check=True)
    shutil.unpack_archive(archive, BUILD_FOLDER)
    archive.unlink()
    version = replace_text("__init__.py", f'"{__version__}"', f'"{PREVIOUS_VERSION}"')
    edit_sources(BUILD_FOLDER / "lms_desktop", (version, INDEX))
    script = BUILD_FOLDER / "packaging" / ACCEPTS_TUTOR_ADDON.file
    script.write_text(ACCEPTS_TUTOR_ADDON.apply(script.read_text("utf-8")), "utf-8")
    marker.touch()


def build_installer(command: str) -> Path:
    """Return what its `packaging/build.py COMMAND` builds. It runs once per commit."""
    output = BUILD_FOLDER / "build"
    log = output / f"{command}.log"
    _unpack()
    if not log.exists():
        if command == "windows" and wine.installed_version() < wine.MIN_VERSION:
            wine.ensure_unpacked()
        # -S hides our packages, so the script sets up a .venv with that release's versions and models.
        script = (sys.executable, "-S", "packaging/build.py", command)
        log.write_bytes(subprocess.check_output(script, cwd=BUILD_FOLDER, env=environment(BUILD_FOLDER)))
    return output / Path(log.read_text("utf-8").splitlines()[-1]).name
