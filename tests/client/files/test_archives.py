"""Untrusted ZIP archives and folders: limits, path traversal and links."""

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

from lms_desktop.client.errors import InvalidFileError
from lms_desktop.client.files import archives
from lms_desktop.client.files.archives import FolderSource, SourceEntry, ZipSource
from lms_desktop.school import limits


def write_zip(path: Path, *entries: tuple[str | zipfile.ZipInfo, bytes]) -> ZipSource:
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in entries:
            archive.writestr(name, data)
    return ZipSource(path)


def single_entry(archive: ZipSource | FolderSource) -> SourceEntry:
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
def test_traversal_and_absolute_paths_are_flagged(name: str, tmp_path: Path) -> None:
    entry = single_entry(write_zip(tmp_path / "a.zip", (name, b"%PDF")))
    assert entry.problem
    assert not list(tmp_path.parent.rglob("evil.pdf")), "listing must not write files"


def test_a_symlink_in_a_zip_is_not_a_file(tmp_path: Path) -> None:
    info = zipfile.ZipInfo("mia.pdf")
    info.external_attr = 0o120777 << 16
    assert "Links" in single_entry(write_zip(tmp_path / "a.zip", (info, b"/etc/passwd"))).problem


def test_a_link_in_a_folder_is_not_followed(tmp_path: Path) -> None:
    (tmp_path / "outside").mkdir()
    (tmp_path / "outside" / "secret.pdf").write_bytes(b"%PDF")
    inside = tmp_path / "inside"
    inside.mkdir()
    with suppress(OSError):
        (inside / "mia.pdf").symlink_to(tmp_path / "outside" / "secret.pdf")
        (inside / "more").symlink_to(tmp_path / "outside", target_is_directory=True)
    if not (inside / "more").is_symlink():
        pytest.skip("creating symlinks requires privileges on this system")
    entries = FolderSource(inside).entries()
    assert [entry.name for entry in entries] == ["mia.pdf", "more"]
    assert all("Links" in entry.problem for entry in entries)


@pytest.mark.skipif(os.name != "nt", reason="only Windows has junctions")
def test_a_junction_in_a_folder_is_not_followed(tmp_path: Path) -> None:
    (tmp_path / "outside").mkdir()
    (tmp_path / "outside" / "secret.pdf").write_bytes(b"%PDF")
    inside = tmp_path / "inside"
    inside.mkdir()
    command = ["cmd", "/c", "mklink", "/J", str(inside / "more"), str(tmp_path / "outside")]
    if subprocess.run(command, capture_output=True).returncode or not (inside / "more").exists():
        pytest.skip("this file system does not support junctions")
    assert "Links" in single_entry(FolderSource(inside)).problem


@pytest.mark.skipif(not hasattr(os, "mkfifo"), reason="this system has no named pipes")
def test_named_pipe_is_flagged_and_never_opened(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "mia.pdf")
    assert single_entry(FolderSource(tmp_path)).problem == "This is not a regular file."


def test_deeply_nested_folders_do_not_overflow_the_stack(tmp_path: Path) -> None:
    deep = tmp_path.joinpath(*["a"] * 200)
    deep.mkdir(parents=True)
    (deep / "mia.pdf").write_bytes(b"%PDF")
    limit = sys.getrecursionlimit()
    sys.setrecursionlimit(len(inspect.stack()) + 150)
    try:
        assert single_entry(FolderSource(tmp_path)).name == "a/" * 200 + "mia.pdf"
    finally:
        sys.setrecursionlimit(limit)


def test_zip_with_too_many_files_is_rejected_before_listing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(archives, "MAX_FILES", 20)
    path = tmp_path / "many.zip"
    with zipfile.ZipFile(path, "w") as archive:
        for number in range(21):
            archive.writestr(f"{number}.pdf", b"")
    monkeypatch.setattr(zipfile.ZipFile, "_RealGetContents", lambda self: pytest.fail("it was listed"))
    with pytest.raises(InvalidFileError, match=str(archives.MAX_FILES)):
        ZipSource(path)


def test_folder_with_too_many_files_is_rejected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archives, "MAX_FILES", 20)
    for number in range(20):
        (tmp_path / str(number)).touch()
    assert len(FolderSource(tmp_path).entries()) == 20
    (tmp_path / "one more").touch()
    with pytest.raises(InvalidFileError, match="20"):
        FolderSource(tmp_path).entries()


def test_oversized_zip64_directory_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    write_zip(path, ("mia.pdf", b"%PDF")).close()
    raw = path.read_bytes()
    end = raw.rfind(b"PK\x05\x06")
    end64 = struct.pack("<4sQ2H2L4Q", b"PK\x06\x06", 44, 45, 45, 0, 0, 10**9, 10**9, 46 * 10**9, 0)
    locator = struct.pack("<4sLQL", b"PK\x06\x07", 0, end, 1)
    path.write_bytes(raw[:end] + end64 + locator + raw[end:])
    with pytest.raises(InvalidFileError, match=str(archives.MAX_FILES)):
        ZipSource(path)


def test_oversized_file_is_flagged_before_extraction(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "MAX_UPLOAD_BYTES", 1_000)
    entry = single_entry(write_zip(tmp_path / "a.zip", ("mia.pdf", bytes(1_001))))
    assert entry.too_large
    assert entry.problem


def test_total_size_limit_is_enforced(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(archives, "MAX_TOTAL_BYTES", 10_000)
    archive = write_zip(tmp_path / "a.zip", *((f"{n}.pdf", bytes(3_000)) for n in range(4)))
    with pytest.raises(InvalidFileError, match="when extracted"):
        archive.entries()


def test_extraction_stops_at_the_declared_size(tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    write_zip(path, ("mia.pdf", bytes(50_000))).close()
    raw = bytearray(path.read_bytes())
    local, central = raw.find(b"PK\x03\x04"), raw.find(b"PK\x01\x02")
    struct.pack_into("<L", raw, local + 22, 1000)
    struct.pack_into("<L", raw, central + 24, 1000)
    path.write_bytes(raw)
    archive = ZipSource(path)
    entry = single_entry(archive)
    assert entry.size == 1000
    out = tmp_path / "out.pdf"
    with pytest.raises(InvalidFileError, match="ZIP file is damaged"):
        archive.extract(entry, out)
    assert out.stat().st_size <= 1000


def test_password_protected_entry_is_flagged(tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    write_zip(path, ("mia.pdf", b"%PDF")).close()
    raw = bytearray(path.read_bytes())
    raw[raw.find(b"PK\x03\x04") + 6] |= 1
    raw[raw.find(b"PK\x01\x02") + 8] |= 1
    path.write_bytes(raw)
    assert "password" in single_entry(ZipSource(path)).problem


def test_unflagged_utf8_and_legacy_names_are_decoded(tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    write_zip(path, ("Bj(mia)rk.pdf", b"%PDF"), ("Zo(yu)fia.pdf", b"%PDF")).close()
    raw = path.read_bytes().replace(b"Bj(mia)rk", b"Bj\xf6rk(mia").replace(b"Zo(yu)fia", "Zoë(yuan".encode())
    path.write_bytes(raw)
    names = [entry.name for entry in ZipSource(path).entries()]
    assert "Zoë(yuan.pdf" in names, "UTF-8 that is not flagged, as macOS writes it"
    assert any(name.endswith("rk(mia.pdf") for name in names), "names in other code pages are still listed"


def test_system_metadata_is_not_listed(tmp_path: Path) -> None:
    archive = write_zip(
        tmp_path / "a.zip",
        ("__MACOSX/._mia.pdf", b""),
        ("x/.DS_Store", b""),
        ("game\\Thumbs.db", b""),
        ("mia.pdf", b"1"),
    )
    assert single_entry(archive).name == "mia.pdf"


@pytest.mark.parametrize("data", [b"", b"PK", b"not a zip at all" * 10, b"PK\x05\x06" + b"\xff" * 18])
def test_invalid_zip_is_rejected(data: bytes, tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    path.write_bytes(data)
    with pytest.raises(InvalidFileError):
        ZipSource(path)


def test_file_that_grew_after_listing_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "in" / "mia.pdf"
    path.parent.mkdir()
    path.write_bytes(b"1234")
    folder = FolderSource(path.parent)
    entry = single_entry(folder)
    with path.open("ab") as file:
        file.write(random.Random(1).randbytes(100))
    with pytest.raises(InvalidFileError):
        folder.extract(entry, tmp_path / "out")
