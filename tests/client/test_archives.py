"""Zips and folders that somebody else made: what is refused, and that nothing leaves its place."""

import inspect
import os
import random
import struct
import subprocess
import sys
import zipfile
from contextlib import suppress
from pathlib import Path

import pytest

from lms_desktop.client.errors import BadFile
from lms_desktop.client.files import archives
from lms_desktop.client.files.archives import Archive, Folder, FoundFile
from lms_desktop.school import limits


def zipped(path: Path, *entries: tuple[str | zipfile.ZipInfo, bytes]) -> Archive:
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in entries:
            archive.writestr(name, data)
    return Archive(path)


def only(archive: Archive | Folder) -> FoundFile:
    (entry,) = archive.entries()
    return entry


@pytest.mark.parametrize(
    "name",
    [
        "../evil.pdf",
        "a/../../evil.pdf",
        "..\\evil.pdf",
        "/etc/evil.pdf",
        "C:\\evil.pdf",
        "C:evil.pdf",
        "\\\\pc\\x\\e.pdf",
    ],
)
def test_paths_that_climb_or_are_absolute_are_told_and_never_used(name: str, tmp_path: Path) -> None:
    entry = only(zipped(tmp_path / "a.zip", (name, b"%PDF")))
    assert entry.problem
    assert not list(tmp_path.parent.rglob("evil.pdf")), "listing writes nothing"


def test_a_symlink_in_a_zip_is_not_a_file(tmp_path: Path) -> None:
    info = zipfile.ZipInfo("mia.pdf")
    info.external_attr = 0o120777 << 16
    assert "link" in only(zipped(tmp_path / "a.zip", (info, b"/etc/passwd"))).problem


def test_a_link_in_a_folder_is_not_followed(tmp_path: Path) -> None:
    (tmp_path / "outside").mkdir()
    (tmp_path / "outside" / "secret.pdf").write_bytes(b"%PDF")
    inside = tmp_path / "inside"
    inside.mkdir()
    with suppress(OSError):
        (inside / "mia.pdf").symlink_to(tmp_path / "outside" / "secret.pdf")
        (inside / "more").symlink_to(tmp_path / "outside", target_is_directory=True)
    if not (inside / "more").is_symlink():
        pytest.skip("this system makes no links without rights")
    entries = Folder(inside).entries()
    assert [entry.name for entry in entries] == ["mia.pdf", "more"]
    assert all("link" in entry.problem for entry in entries)


@pytest.mark.skipif(os.name != "nt", reason="only Windows has junctions")
def test_a_junction_in_a_folder_is_not_followed(tmp_path: Path) -> None:
    (tmp_path / "outside").mkdir()
    (tmp_path / "outside" / "secret.pdf").write_bytes(b"%PDF")
    inside = tmp_path / "inside"
    inside.mkdir()
    command = ["cmd", "/c", "mklink", "/J", str(inside / "more"), str(tmp_path / "outside")]
    if subprocess.run(command, capture_output=True).returncode or not (inside / "more").exists():
        pytest.skip("this disk has no junctions")
    assert "link" in only(Folder(inside)).problem


@pytest.mark.skipif(not hasattr(os, "mkfifo"), reason="this system has no named pipes")
def test_a_pipe_in_a_folder_is_no_file_and_is_never_opened(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "mia.pdf")
    assert only(Folder(tmp_path)).problem == "This is no file."


def test_folders_within_folders_end_nothing_however_deep(tmp_path: Path) -> None:
    deep = tmp_path.joinpath(*["a"] * 200)
    deep.mkdir(parents=True)
    (deep / "mia.pdf").write_bytes(b"%PDF")
    limit = sys.getrecursionlimit()
    sys.setrecursionlimit(len(inspect.stack()) + 150)
    try:
        assert only(Folder(tmp_path)).name == "a/" * 200 + "mia.pdf"
    finally:
        sys.setrecursionlimit(limit)


def test_too_many_files_are_refused_before_they_are_listed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(archives, "MAX_FILES", 20)
    path = tmp_path / "many.zip"
    with zipfile.ZipFile(path, "w") as archive:
        for number in range(21):
            archive.writestr(f"{number}.pdf", b"")
    monkeypatch.setattr(zipfile.ZipFile, "_RealGetContents", lambda self: pytest.fail("it was listed"))
    with pytest.raises(BadFile, match=str(archives.MAX_FILES)):
        Archive(path)


def test_too_many_files_in_a_folder_are_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archives, "MAX_FILES", 20)
    for number in range(20):
        (tmp_path / str(number)).touch()
    assert len(Folder(tmp_path).entries()) == 20
    (tmp_path / "one more").touch()
    with pytest.raises(BadFile, match="20"):
        Folder(tmp_path).entries()


def test_a_list_that_only_the_larger_numbers_tell_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    zipped(path, ("mia.pdf", b"%PDF")).close()
    raw = path.read_bytes()
    end = raw.rfind(b"PK\x05\x06")
    end64 = struct.pack("<4sQ2H2L4Q", b"PK\x06\x06", 44, 45, 45, 0, 0, 10**9, 10**9, 46 * 10**9, 0)
    locator = struct.pack("<4sLQL", b"PK\x06\x07", 0, end, 1)
    path.write_bytes(raw[:end] + end64 + locator + raw[end:])
    with pytest.raises(BadFile, match=str(archives.MAX_FILES)):
        Archive(path)


def test_a_file_that_would_be_too_large_is_told_before_it_is_unpacked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "FILE_BYTES", 1_000)
    entry = only(zipped(tmp_path / "a.zip", ("mia.pdf", bytes(1_001))))
    assert entry.too_large
    assert entry.problem


def test_files_that_are_too_large_together_are_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(archives, "MAX_TOTAL_BYTES", 10_000)
    archive = zipped(tmp_path / "a.zip", *((f"{n}.pdf", bytes(3_000)) for n in range(4)))
    with pytest.raises(BadFile, match="Unpacked"):
        archive.entries()


def test_a_file_larger_than_the_zip_says_is_cut_off(tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    zipped(path, ("mia.pdf", bytes(50_000))).close()
    raw = bytearray(path.read_bytes())
    local, central = raw.find(b"PK\x03\x04"), raw.find(b"PK\x01\x02")
    struct.pack_into("<L", raw, local + 22, 1000)
    struct.pack_into("<L", raw, central + 24, 1000)
    path.write_bytes(raw)
    archive = Archive(path)
    entry = only(archive)
    assert entry.size == 1000
    out = tmp_path / "out.pdf"
    with pytest.raises(BadFile, match="as the zip says"):
        archive.extract(entry, out)
    assert out.stat().st_size <= 1000


def test_an_encrypted_file_says_so(tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    zipped(path, ("mia.pdf", b"%PDF")).close()
    raw = bytearray(path.read_bytes())
    raw[raw.find(b"PK\x03\x04") + 6] |= 1
    raw[raw.find(b"PK\x01\x02") + 8] |= 1
    path.write_bytes(raw)
    assert "password" in only(Archive(path)).problem


def test_names_that_are_not_utf8_or_do_not_say_so(tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    zipped(path, ("Bj(mia)rk.pdf", b"%PDF"), ("Zo(yu)fia.pdf", b"%PDF")).close()
    raw = path.read_bytes().replace(b"Bj(mia)rk", b"Bj\xf6rk(mia").replace(b"Zo(yu)fia", "Zoë(yuan".encode())
    path.write_bytes(raw)
    names = [entry.name for entry in Archive(path).entries()]
    assert "Zoë(yuan.pdf" in names, "UTF-8 that is not flagged, as macOS writes it"
    assert any(name.endswith("rk(mia.pdf") for name in names), "another code page: still a name"


def test_system_metadata_is_not_listed(tmp_path: Path) -> None:
    archive = zipped(
        tmp_path / "a.zip",
        ("__MACOSX/._mia.pdf", b""),
        ("x/.DS_Store", b""),
        ("game\\Thumbs.db", b""),
        ("mia.pdf", b"1"),
    )
    assert only(archive).name == "mia.pdf"


@pytest.mark.parametrize("data", [b"", b"PK", b"not a zip at all" * 10, b"PK\x05\x06" + b"\xff" * 18])
def test_what_is_no_zip_is_said_to_be_none(data: bytes, tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    path.write_bytes(data)
    with pytest.raises(BadFile):
        Archive(path)


def test_a_file_that_grew_since_it_was_listed_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "in" / "mia.pdf"
    path.parent.mkdir()
    path.write_bytes(b"1234")
    folder = Folder(path.parent)
    entry = only(folder)
    with path.open("ab") as file:
        file.write(random.Random(1).randbytes(100))
    with pytest.raises(BadFile):
        folder.extract(entry, tmp_path / "out")
