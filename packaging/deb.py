"""The Debian package: the frozen program in /opt, a service, a menu entry. Made by dpkg-deb alone.

The same bundle, revision and date give the same bytes. Who builds it is named by DEBFULLNAME and DEBEMAIL, as
Debian's own tools have it.
"""

from __future__ import annotations

import gzip
import hashlib
import os
import re
import shutil
from collections.abc import Sequence
from pathlib import Path

import commands
import elf
import licences
from bootstrap import ROOT

from lms_desktop import __version__

NAME = "lms-desktop"
FILES = ROOT / "packaging" / "debian"
INSTALLED = {
    "lms-desktop.service": "usr/lib/systemd/system/lms-desktop.service",
    "lms-desktop.desktop": "usr/share/applications/lms-desktop.desktop",
    "../../resources/icons/lms-desktop.svg": "usr/share/icons/hicolor/scalable/apps/lms-desktop.svg",
    "polkit.rules": "usr/share/polkit-1/rules.d/lms-desktop.rules",
    "polkit.pkla": "var/lib/polkit-1/localauthority/10-vendor.d/lms-desktop.pkla",
    "firewalld.xml": "usr/lib/firewalld/services/lms-desktop.xml",
    "ufw": "etc/ufw/applications.d/lms-desktop",
    "default": "etc/default/lms-desktop",
}
SCRIPTS = ("postinst", "prerm", "postrm")
FROM_GLIBC = re.compile(r"(ld-linux|lib(c|m|dl|pthread|rt|resolv|util)\.so)")

CONTROL = """\
Package: {name}
Version: {version}
Architecture: {architecture}
Maintainer: {maintainer}
Section: education
Priority: optional
Installed-Size: {size}
Depends: {depends}
Description: {description}
"""
DESCRIPTION = """\
learning management system for a computer lab that has no server
 Every workstation runs the app and a node; the nodes keep the school together: courses, materials,
 submissions with signed receipts, grades, and a tutor that answers from the course's own pages.
 .
 The package carries its own Python and Qt, and runs this machine's node as a service."""
ADDON = """\
language models for LMS Desktop's tutor
 For the one computer whose tutor answers in its own words, on its processor. The others need it not."""
COPYRIGHT = """\
LMS Desktop is licensed under the Apache License 2.0: /usr/share/common-licenses/Apache-2.0

It carries the work of others, listed here as in /opt/lms-desktop/THIRD-PARTY.txt, each with its version and
licence; the texts are in /opt/lms-desktop/licences.

"""


def build(bundle: Path, folder: Path, revision: int, date: int) -> Path:
    """Make the package of a bundle in a folder; returns its path. `date`: of every file in it, in seconds.

    Raises SetupError where Debian's tools are missing or fail.
    """
    version = f"{__version__}-{revision}"
    root = _empty(folder)
    _fill(root, bundle, version, date)
    meta = root / "DEBIAN"
    meta.mkdir()
    for script in SCRIPTS:
        shutil.copyfile(FILES / script, meta / script)
    settings = sorted(f"/{place}\n" for place in INSTALLED.values() if place.startswith("etc/"))
    (meta / "conffiles").write_text("".join(settings), "utf-8")
    return _pack(root, NAME, version, depends(bundle), DESCRIPTION, date)


def build_addon(addon: Path, folder: Path, revision: int, date: int) -> Path:
    """Make the package of the tutor's add-on, as `build` does."""
    root, name, version = _empty(folder), f"{NAME}-tutor", f"{__version__}-{revision}"
    shutil.copytree(addon, root / "opt" / NAME / addon.name)
    documents = root / "usr" / "share" / "doc" / name
    documents.mkdir(parents=True)
    shutil.copyfile(addon / licences.LIST, documents / "copyright")
    (root / "DEBIAN").mkdir()
    needs = [f"{NAME} (= {version})", *outside(addon)]  # its libraries are for that program's Python
    return _pack(root, name, version, needs, ADDON, date)


def _empty(folder: Path) -> Path:
    """A new folder for what is installed."""
    commands.need("dpkg-deb", "dpkg")
    root = folder / "deb"
    shutil.rmtree(root, ignore_errors=True)
    return root


def _pack(root: Path, name: str, version: str, needs: Sequence[str], description: str, date: int) -> Path:
    """Make a package of what lies under `root`, which goes; returns its path."""
    architecture, meta = commands.run("dpkg", "--print-architecture"), root / "DEBIAN"
    files = [path for path in sorted(root.rglob("*")) if path.is_file() and not path.is_symlink()]
    sums = [f"{_md5(path)}  {path.relative_to(root)}\n" for path in files if not _kept_apart(path, root)]
    (meta / "md5sums").write_text("".join(sums), "utf-8")
    control = CONTROL.format(
        name=name,
        version=version,
        architecture=architecture,
        maintainer=_maintainer(),
        size=sum(path.stat().st_size for path in files) // 1024,
        depends=", ".join(needs),
        description=description,
    )
    (meta / "control").write_text(control, "utf-8")
    _settle(root, date)
    package = root.parent / f"{name}_{version}_{architecture}.deb"
    # zstd is known to every dpkg on a glibc that the bundle runs on. Most of the bundle is hard to press.
    command = ("dpkg-deb", "--root-owner-group", "-Zzstd", "-z3", "--build", str(root), str(package))
    commands.run(*command, SOURCE_DATE_EPOCH=str(date))
    shutil.rmtree(root)
    return package


def depends(bundle: Path) -> list[str]:
    """What the program's package needs."""
    # libxss1 is loaded with ctypes, for the desktop's idle time.
    return [*outside(bundle), "libxss1", "adduser", "init-system-helpers (>= 1.54)"]


def outside(folder: Path) -> list[str]:
    """The packages of the libraries that a folder's binaries were linked with and it does not carry."""
    binaries = elf.binaries(folder)
    carried = {path.name for path in folder.rglob("*.so*")}
    wanted = {name for path in binaries for name in elf.libraries(path)} - carried
    needed = {name for name in wanted if not FROM_GLIBC.match(name)}
    known = licences.packages_of(needed)
    packages = {known.get(name) or package_named_after(name) for name in needed}
    glibc = ".".join(map(str, max(map(elf.oldest_glibc, binaries))))
    return [f"libc6 (>= {glibc})", *sorted(packages)]


def package_named_after(library: str) -> str:
    """The package that a library is in by Debian's rule for names (Policy 8.1): `libwayland-egl.so.1` is in
    libwayland-egl1. For those that only a plugin for another desktop than the build computer's needs."""
    name, _, number = library.partition(".so.")
    return f"{name}{'-' if name[-1:].isdigit() else ''}{number}".lower().replace("_", "-")


def _fill(root: Path, bundle: Path, version: str, date: int) -> None:
    """Lay the files out as they are installed."""
    shutil.copytree(bundle, root / "opt" / NAME, symlinks=True)
    for name, place in INSTALLED.items():
        (root / place).parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(FILES / name, root / place)
    (root / "usr" / "bin").mkdir()
    (root / "usr" / "bin" / NAME).symlink_to(f"../../opt/{NAME}/{NAME}")
    documents = root / "usr" / "share" / "doc" / NAME
    documents.mkdir(parents=True)
    (documents / "copyright").write_text(COPYRIGHT + (bundle / licences.LIST).read_text("utf-8"), "utf-8")
    shutil.copyfile(ROOT / "packaging" / "README.md", documents / "README.md")
    shutil.copyfile(FILES / "provision.json", documents / "provision.json.example")
    changes = (ROOT / "CHANGELOG.md").read_bytes()
    (documents / "changelog.gz").write_bytes(gzip.compress(changes, mtime=0))


def _settle(root: Path, date: int) -> None:
    """The modes and the date of all files, whatever the umask and the clock of the build were."""
    for path in (root, *root.rglob("*")):
        if not path.is_symlink():
            runs = path.is_dir() or path.name in SCRIPTS or path == root / "opt" / NAME / NAME
            path.chmod(0o755 if runs else 0o644)
        os.utime(path, (date, date), follow_symlinks=False)


def _maintainer() -> str:
    name = os.environ.get("DEBFULLNAME", "LMS Desktop contributors")
    return f"{name} <{os.environ.get('DEBEMAIL', 'root@localhost')}>"


def _kept_apart(path: Path, root: Path) -> bool:
    """Whether dpkg checks a file by other means: settings, and its own notes."""
    return path.relative_to(root).parts[0] in ("etc", "DEBIAN")


def _md5(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "md5").hexdigest()
