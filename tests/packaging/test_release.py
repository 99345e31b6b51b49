"""The files that accompany the installers of a release."""

import hashlib
import json
import zipfile
from importlib import metadata
from pathlib import Path

import licences
import pytest
import release
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator

from lms_desktop import __version__

CONTENTS = {"lms-desktop_1.deb": ("pyzmq", "PySide6_Essentials"), "lms-desktop_1.msi": ("PyNaCl",)}


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A release of two placeholder installers, written over an earlier one."""
    root = tmp_path_factory.mktemp("release")
    installers = {root / name: tmp_path_factory.mktemp("bundle") for name in CONTENTS}
    for installer, bundle in installers.items():
        installer.write_text(installer.name)
        packages = map(metadata.distribution, CONTENTS[installer.name])
        (bundle / "libheif-7a3e919c.so.1").touch()
        licences.write(bundle, [*map(licences.distribution, packages), *licences.native_libraries(bundle)])
    (root / "out").mkdir()
    (root / "out" / "earlier.msi").touch()
    release.assemble(installers, root / "out", 1_767_225_600)
    return root / "out"


def test_the_checksums_cover_exactly_the_files_of_this_release(folder: Path) -> None:
    listed = {
        name: digest for digest, name in map(str.split, (folder / "SHA256SUMS").read_text().splitlines())
    }
    assert set(listed) == {
        *CONTENTS,
        *(f"{name}.cdx.json" for name in CONTENTS),
        f"lms_desktop-{__version__}-py3-none-any.whl",
        f"lms-desktop_{__version__}_licences.zip",
        f"lms-desktop_{__version__}_documentation.zip",
        f"lms-desktop_{__version__}_ansible.zip",
    }
    assert listed == {name: hashlib.sha256((folder / name).read_bytes()).hexdigest() for name in listed}


def test_each_installer_has_a_valid_bill_of_its_own_materials(folder: Path) -> None:
    for name, packages in CONTENTS.items():
        text = (folder / f"{name}.cdx.json").read_text("utf-8")
        assert JsonStrictValidator(SchemaVersion.V1_6).validate_str(text) is None
        bill = json.loads(text)
        assert {component["purl"] for component in bill["components"]} == {
            f"pkg:pypi/{package.lower().replace('_', '-')}@{metadata.version(package)}"
            for package in packages
        } | {"pkg:generic/libheif"}
        (checksum,) = bill["metadata"]["component"]["hashes"]
        assert checksum["content"] == hashlib.sha256(name.encode()).hexdigest()


def test_the_notices_contain_the_licence_texts(folder: Path) -> None:
    with zipfile.ZipFile(next(folder.glob("*_licences.zip"))) as archive:
        assert b"pyzmq" in archive.read("lms-desktop_1.deb/THIRD-PARTY.txt")
        assert b"Apache License" in archive.read("lms-desktop_1.msi/licences/pynacl/LICENSE")
        assert b"github.com/strukturag/libheif" in archive.read("lms-desktop_1.msi/THIRD-PARTY.txt")


def test_the_ansible_archive_has_the_role_and_an_inventory_for_this_release(folder: Path) -> None:
    with zipfile.ZipFile(next(folder.glob("*_ansible.zip"))) as archive:
        assert {"ansible/alerts.yml", "ansible/roles/lms_desktop/tasks/main.yml"} <= set(archive.namelist())
        assert f"lms_desktop_version: {__version__}-1" in archive.read("ansible/inventory.yml").decode()


def test_the_documentation_has_its_pages_and_pictures(folder: Path) -> None:
    with zipfile.ZipFile(next(folder.glob("*_documentation.zip"))) as archive:
        assert b'href="guides/usb-stick.html"' in archive.read("documentation/index.html")
        assert b"Prepare a USB stick" in archive.read("documentation/guides/usb-stick.html")
        assert "documentation/images/plan-student.png" in archive.namelist()
