"""The MSI is reproducible, can be signed and follows Windows Installer's rules."""

import re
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


@pytest.fixture(scope="module")
def installer(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The MSI of a program with one library."""
    import msi

    bundle = tmp_path_factory.mktemp("bundle")
    for name in (msi.PROGRAM, msi.WINDOW, msi.MODULES, msi.COPY, "python313.dll"):
        (bundle / name).write_text(name, "ascii")
    return msi.build(bundle, tmp_path_factory.mktemp("msi") / "lms-desktop.msi", "1.2.3", DATE)


def read_table(installer: Path, table: str) -> list[dict[str, str]]:
    text = subprocess.check_output(["msiinfo", "export", str(installer), table], text=True)
    columns, _types, _keys, *rows = (line.split("\t") for line in text.splitlines())
    return [dict(zip(columns, row, strict=True)) for row in rows]


def read_properties(installer: Path) -> dict[str, str]:
    return {row["Property"]: row["Value"] for row in read_table(installer, "Property")}


def list_files_lost_in_an_upgrade(installer: Path, on_disk: dict[str, tuple[int, ...]]) -> list[str]:
    """Return the files that a major upgrade removes and does not install again. Wine lacks this rule.

    Costing skips a component whose key file is on the disk with a higher version, and any version is higher
    than none. Removing the old product afterwards deletes that file. See
    https://learn.microsoft.com/windows/win32/msi/file-versioning-rules.
    """
    order = {row["Action"]: int(row["Sequence"]) for row in read_table(installer, "InstallExecuteSequence")}
    forces_all_files = "a" in read_properties(installer).get("REINSTALLMODE", "omus")
    if forces_all_files or order["RemoveExistingProducts"] < order["CostInitialize"]:
        return []
    key_files = {row["KeyPath"] for row in read_table(installer, "Component")}
    lost = []
    for row in read_table(installer, "File"):
        name = row["FileName"].rpartition("|")[2]
        version = tuple(int(part) for part in row["Version"].split(".") if part)
        if row["File"] in key_files and version < on_disk.get(name, ()):
            lost.append(name)
    return sorted(lost)


def test_an_upgrade_replaces_versioned_files(installer: Path, tmp_path: Path) -> None:
    import msi

    on_disk = {msi.PROGRAM: (0, 5, 0), msi.WINDOW: (0, 5, 0), "python313.dll": (3, 13, 5150)}
    assert list_files_lost_in_an_upgrade(installer, on_disk) == []
    control = shutil.copyfile(installer, tmp_path / "control.msi")
    msi.execute_sql(control, "UPDATE `Property` SET `Value` = 'omus' WHERE `Property` = 'REINSTALLMODE'")
    assert list_files_lost_in_an_upgrade(control, on_disk) == sorted(on_disk)


def test_an_upgrade_removes_the_old_add_on(installer: Path) -> None:
    rows = [list(row.values()) for row in read_table(installer, "Upgrade")]
    assert [OLD_ADDON_CODE, "0.0.0", "1.2.3", "", "768", "", "OLD_ADDON"] in rows


def test_a_failed_upgrade_restores_the_old_program_and_removes_nothing_else(installer: Path) -> None:
    """Only what happens between InstallInitialize and InstallFinalize is rolled back."""
    actions = {row["Action"]: row for row in read_table(installer, "InstallExecuteSequence")}
    order = sorted(actions, key=lambda name: int(actions[name]["Sequence"]))
    assert order[order.index("InstallInitialize") + 1] == "RemoveExistingProducts"
    assert "NOT UPGRADINGPRODUCTCODE" in actions["CleanUp"]["Condition"]
    assert "NOT OLDER" in actions["UndoSetUp"]["Condition"]


def test_a_silent_installation_never_restarts_the_computer(installer: Path) -> None:
    """By default it does so without warning if a file is in use, as when a student has the app open."""
    assert read_properties(installer).get("REBOOT") == "ReallySuppress"


def test_properties_survive_the_elevation_of_a_standard_user(installer: Path) -> None:
    """Searches run once, before the elevation, and only secure properties are passed on.

    See https://learn.microsoft.com/windows/win32/msi/restricted-public-properties.
    """
    needed = {row["Property"] for row in read_table(installer, "AppSearch")}
    needed |= {row["ActionProperty"] for row in read_table(installer, "Upgrade")}
    for row in read_table(installer, "CustomAction"):
        needed |= set(re.findall(r"\[([A-Z_]+)\]", row["Target"])) - {"INSTALLDIR"}
    assert "UNFROZEN_VOLUME" in needed
    assert needed <= set(read_properties(installer)["SecureCustomProperties"].split(";"))


def test_tables_follow_the_schema(installer: Path) -> None:
    properties = read_properties(installer)
    codes = [properties["UpgradeCode"], properties["ProductCode"]]
    codes += [row["UpgradeCode"] for row in read_table(installer, "Upgrade")]
    codes += [row["ComponentId"] for row in read_table(installer, "Component")]
    assert [code for code in codes if not re.fullmatch(r"\{[0-9A-F-]{36}\}", code)] == []
    assert "FileKey" in read_table(installer, "DuplicateFile")[0]
    assert max(len(row["Target"]) for row in read_table(installer, "CustomAction")) <= 255
