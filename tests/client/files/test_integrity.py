"""Files that do not hold the work get a warning and do not satisfy a requirement."""

import io
import wave
import zipfile
from pathlib import Path

import pytest
from PIL import Image

from lms_desktop.client.courses.file_requirements import (
    find_missing_by_name,
    find_missing_files,
    parse_requirements,
)
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.client.files.preflight import inspect_file
from tests.support.async_tests import async_test


def sample(extension: str) -> bytes:
    output = io.BytesIO()
    if extension in ("docx", "sb3", "zip"):
        with zipfile.ZipFile(output, "w") as archive:
            archive.writestr("word/document.xml" if extension == "docx" else "project.json", "x" * 500)
    elif extension == "wav":
        with wave.open(output, "wb") as sound:
            sound.setparams((1, 1, 8000, 0, "NONE", ""))
            sound.writeframes(bytes(800))
    elif extension == "ipynb":
        output.write(b'{"cells": [], "nbformat": 4}\n')
    elif extension == "mp4":
        output.write(b"\0\0\0\x0cftypisom\0\0\0\x08moov\0\0\0\x48mdat" + b"x" * 64)
    else:
        Image.linear_gradient("L").save(output, extension)
    return output.getvalue()


async def is_flagged(path: Path, data: bytes) -> bool:
    path.write_bytes(data)
    checked = await inspect_file(path)
    assert bool(find_missing_files(parse_requirements("Any file"), [checked.file])) == bool(checked.warning)
    return bool(checked.warning)


@pytest.mark.parametrize(
    "extension", ["docx", "sb3", "zip", "png", "jpeg", "gif", "webp", "bmp", "wav", "mp4", "ipynb"]
)
@async_test
async def test_truncated_zeroed_and_misnamed_files_are_flagged(tmp_path: Path, extension: str) -> None:
    path, data = tmp_path / f"work.{extension}", sample(extension)
    assert not await is_flagged(path, data)
    assert await is_flagged(path, data[: len(data) // 2])
    assert await is_flagged(path, bytes(len(data)))
    assert await is_flagged(path, b"<html>Please sign in</html>")


@pytest.mark.parametrize(
    "name", ["~$a.txt", ".~lock.a.odt#", "._a.py", ".a.py.swp", "a.lnk", "a.gdoc", "a.webloc", "a.crdownload"]
)
@async_test
async def test_lock_files_and_shortcuts_are_flagged(tmp_path: Path, name: str) -> None:
    assert await is_flagged(tmp_path / name, b"something")


@async_test
async def test_unusual_but_readable_files_are_not_flagged(tmp_path: Path) -> None:
    assert not await is_flagged(tmp_path / "photo.png", sample("jpeg") + b"a motion photo's video")
    assert not await is_flagged(tmp_path / "notes.txt", "text".encode("utf-16"))


def test_a_shortcut_counts_where_one_is_required() -> None:
    assert not find_missing_by_name(parse_requirements("*.url"), ["site.url"])


def test_an_empty_file_counts_only_as_a_marker() -> None:
    files = [FileEntry(name, 0, bytes(32)) for name in ("main.py", "__init__.py")]
    assert find_missing_files(parse_requirements("main.py, __init__.py"), files) == parse_requirements(
        "main.py"
    )
