"""Print on scans and photos is read, whichever way it lies; what is not clear is told, and never guessed."""

import hashlib
import sys
from pathlib import Path

import pytest
from PIL import Image, ImageOps

from lms_desktop import processes
from lms_desktop.tutor.documents import Extracted, TextCache, extract
from lms_desktop.tutor.scans import Recognition
from tests.tutor import scans

REEF = "Korallenriffe wachsen in warmem, klarem Wasser.\nAb 30 °C bleichen sie völlig aus."
HARBOUR = "The harbour of Luma is 14 metres deep.\nShips wait there for the morning tide."


@pytest.fixture
def cache(tmp_path: Path) -> TextCache:
    return TextCache(tmp_path / "text")


def sha256(path: Path) -> bytes:
    return hashlib.sha256(path.read_bytes()).digest()


def recognition(path: Path, cache: TextCache) -> Recognition:
    return Recognition(path, sha256(path), cache, extract(path, sha256(path), cache))


def read(path: Path, cache: TextCache) -> Extracted:
    reading = recognition(path, cache)
    while reading.result is None:
        reading.poll(0.1)
    return reading.result


def test_print_is_read_whichever_way_it_lies_and_nothing_else(tmp_path: Path, cache: TextCache) -> None:
    harbour, reef = scans.page(HARBOUR), scans.page(REEF)
    unclear = ImageOps.mirror(harbour)  # as little a text as handwriting is
    pages = [
        harbour,
        reef.rotate(180),
        harbour.rotate(90, expand=True),
        Image.new("L", scans.A4, 230),
        unclear,
    ]
    found = read(scans.scan(tmp_path / "scan.pdf", pages), cache)
    assert found.pictures == {1: HARBOUR, 2: REEF, 3: HARBOUR, 4: ""}
    assert found.words.startswith("1 of the PDF's 5 pages cannot be read. The tutor reads clear print")


def test_a_photo_is_read_though_it_lies_in_shadow(tmp_path: Path, cache: TextCache) -> None:
    photo = scans.page(REEF).convert("RGB")
    shadow = Image.linear_gradient("L").resize(photo.size).point(lambda value: 90 + value * 0.6)
    lies = Image.Exif()
    lies[0x0112] = 8  # the camera was held upright
    dark = Image.composite(photo, Image.new("RGB", photo.size), shadow).rotate(-90, expand=True)
    dark.save(tmp_path / "photo.jpg", exif=lies)
    assert read(tmp_path / "photo.jpg", cache).pictures == {1: REEF}


def test_what_was_recognised_is_kept_when_reading_is_left(tmp_path: Path, cache: TextCache) -> None:
    path = scans.scan(tmp_path / "scan.pdf", [scans.page(text) for text in (REEF, HARBOUR, REEF)])
    reading = Recognition(path, sha256(path), cache, extract(path, sha256(path), cache), save_interval_s=0.0)
    waiting = [1, 2, 3]
    while waiting == [1, 2, 3]:
        reading.poll(0.1)
        waiting = extract(path, sha256(path), cache).waiting
    reading.close()
    found = extract(path, sha256(path), cache)
    assert 1 not in found.waiting
    gone = Recognition(tmp_path / "gone.pdf", bytes(32), cache, found)
    while gone.result is None:
        gone.poll(0.1)
    assert gone.result.problem == "missing"
    assert read(path, cache).pictures == {1: REEF, 2: HARBOUR, 3: REEF}


DIES_OF_PAGE_2 = """
import json, os, sys
skip = json.loads(sys.stdin.buffer.readline())["skip"]
for page in {1, 2, 3} - {*skip}:
    if page == 2:
        os.abort()
    print(json.dumps({"page": page, "text": f"page {page}", "picture": False}), flush=True)
"""


def test_a_page_that_ends_the_child_is_left_out(
    tmp_path: Path, cache: TextCache, monkeypatch: pytest.MonkeyPatch
) -> None:
    reading = recognition(scans.scan(tmp_path / "scan.pdf", [Image.new("L", (99, 99))] * 3), cache)
    monkeypatch.setattr(processes, "child_command", lambda *_: [sys.executable, "-c", DIES_OF_PAGE_2])
    while reading.result is None:
        reading.poll(0.1)
    assert reading.result.pictures == {1: "page 1", 3: "page 3"}
    assert reading.result.problem == "unclear"
