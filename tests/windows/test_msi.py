"""The MSI is reproducible, can be signed and passes its properties on."""

import shutil
import subprocess
import time
from pathlib import Path

import pytest

from tests.windows.computer import ROOT as ROOT  # adds `packaging` to sys.path

pytestmark = pytest.mark.windows

DATE = 1_767_225_600
OLD_ADDON_CODE = "{C6DAA030-26DE-5DC1-9418-69D3AECE406C}"
"""The upgrade code of lms-desktop-tutor_0.5.0.msi."""


def certificate(folder: Path, password: str) -> Path:
    """Create a self-signed certificate and key in PKCS #12 format."""
    key, public, packed = (str(folder / name) for name in ("key.pem", "public.pem", "school.p12"))
    new = ("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=Harbour School")
    subprocess.run(["openssl", *new, "-keyout", key, "-out", public], check=True, capture_output=True)
    pack = ("pkcs12", "-export", "-inkey", key, "-in", public, "-passout", f"pass:{password}")
    subprocess.run(["openssl", *pack, "-out", packed], check=True, capture_output=True)
    return Path(packed)


def test_msi_is_signed_with_the_given_certificate(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    import msi
    import windows

    (bundle := tmp_path / "bundle").mkdir()
    for name in (msi.PROGRAM, msi.WINDOW, msi.MODULES, msi.COPY):
        (bundle / name).write_text(name, "ascii")
    installer = msi.build(bundle, tmp_path / "lms-desktop.msi", "1.2.3", DATE)
    monkeypatch.setenv("CERTIFICATE_PASSWORD", "seven words")
    windows.sign(installer, certificate(tmp_path, "seven words"))
    check = ["osslsigncode", "verify", "-CAfile", str(tmp_path / "public.pem"), "-in", str(installer)]
    checked = subprocess.run(check, capture_output=True, text=True)
    assert checked.returncode == 0, checked.stdout
    assert "Harbour School" in checked.stdout


def test_msi_is_reproducible(tmp_path: Path) -> None:
    import msi

    bundle = tmp_path / "bundle"
    bundle.mkdir()
    for name in (msi.PROGRAM, msi.WINDOW, msi.MODULES, msi.COPY, "notes.txt"):
        (bundle / name).write_text(name, "ascii")
    first = msi.build(bundle, tmp_path / "first.msi", "1.2.3", DATE).read_bytes()
    second_of_first = int(time.time())
    while int(time.time()) == second_of_first:
        time.sleep(0.01)
    (again := tmp_path / "elsewhere").mkdir()
    shutil.copytree(bundle, again / "bundle")
    assert msi.build(again / "bundle", again / "second.msi", "1.2.3", DATE).read_bytes() == first
    (bundle / "notes.txt").write_text("other", "ascii")
    assert msi.build(bundle, tmp_path / "third.msi", "1.2.3", DATE).read_bytes() != first


def test_unfrozen_volume_reaches_the_setup_action(tmp_path: Path) -> None:
    import msi

    bundle = tmp_path / "bundle"
    bundle.mkdir()
    for name in (msi.PROGRAM, msi.WINDOW, msi.MODULES, msi.COPY):
        (bundle / name).write_text(name, "ascii")
    installer = msi.build(bundle, tmp_path / "lms-desktop.msi", "1.2.3", DATE)

    def last_column(table: str, key: str) -> str:
        rows = subprocess.check_output(["msiinfo", "export", str(installer), table], text=True).splitlines()
        return next(row.rstrip("\t").split("\t")[-1] for row in rows if row.startswith(f"{key}\t"))

    assert "UNFROZEN_VOLUME" in last_column("Property", "SecureCustomProperties").split(";")
    command = last_column("CustomAction", "PrepareSetUp")
    assert command.endswith('--volume="[UNFROZEN_VOLUME] "')
    assert len(command) <= 255, "the width of the Target column"


def test_an_upgrade_removes_the_old_add_on_and_replaces_every_file(tmp_path: Path) -> None:
    import msi

    bundle = tmp_path / "bundle"
    bundle.mkdir()
    for name in (msi.PROGRAM, msi.WINDOW, msi.MODULES, msi.COPY):
        (bundle / name).write_text(name, "ascii")
    installer = msi.build(bundle, tmp_path / "lms-desktop.msi", "1.2.3", DATE)

    def read_table(table: str) -> list[list[str]]:
        text = subprocess.check_output(["msiinfo", "export", str(installer), table], text=True)
        return [row.split("\t") for row in text.splitlines()[3:]]

    properties = dict(read_table("Property"))
    assert [OLD_ADDON_CODE, "0.0.0", "1.2.3", "", "768", "", "OLD_ADDON"] in read_table("Upgrade")
    assert "OLD_ADDON" in properties["SecureCustomProperties"].split(";")
    assert properties["REINSTALLMODE"] == "amus"
    assert properties["UpgradeCode"].isupper()
    duplicates = subprocess.check_output(["msiinfo", "export", str(installer), "DuplicateFile"], text=True)
    assert duplicates.startswith("FileKey\t")
