"""Turn a frozen build into the next release without running PyInstaller again."""

import shutil
from pathlib import Path

from tests.upgrade.next_release import EVERYTHING, edit_sources


def build_next_bundle(bundle: Path, target: Path) -> Path:
    """Copy a Linux or Windows bundle to `target`, apply the next release's edits, and return `target`.

    The edited modules are added as source files. PyInstaller imports those only if its archive has no module
    of that name, so they are renamed in the archive's table of contents, a marshalled list.
    """
    shutil.copytree(bundle, target, symlinks=True)
    modules = edit_sources(target / "_internal" / "lms_desktop", EVERYTHING)
    for archive in list(target.glob("*.pkg")) or [target / "lms-desktop"]:
        content = archive.read_bytes()
        for module in modules:
            length, name = bytes([len(module)]), module.encode()
            content = content.replace(length + name, length + name.upper())
        archive.write_bytes(content)
    return target
