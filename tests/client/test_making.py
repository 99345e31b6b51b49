"""Texts, code, pictures and PDFs become one PDF in a child process; what cannot is told, by name."""

import asyncio
import os
import struct
import zlib
from collections.abc import Callable, Sequence
from pathlib import Path

import pypdfium2
import pytest
from pypdf import PdfReader
from PySide6.QtGui import QImageReader

from lms_desktop.client.errors import BadFile, BadInput
from lms_desktop.client.files import making
from lms_desktop.client.files.bounded import Bounds
from lms_desktop.client.files.preflight import inspect
from lms_desktop.views.reading import makepdf
from tests.client import pdfs

SCRIPTS = "Hello World\nΩμέγα\nЖивёт\nשלום עולם\nمرحبا"
NAMES = (
    "ł" * 118 + ".py",
    "Aufgabe – Übung 3 (größer).py",
    "宿題.py",
    "واجب.py",
    "-rf --all.py",
    *(() if os.name == "nt" else ("<b>bold & 'x'.py", "tab\tand\nnewline\x07.py")),  # Windows forbids them
)


def make(parts: Sequence[Path] | str, folder: Path, name: str = "work") -> making.Made:
    return asyncio.run(making.make_pdf(parts, name=name, folder=folder / "private"))


def text_of(path: Path) -> str:
    """The words, one space between them: Qt's PDFs call a space a tab."""
    return " ".join(" ".join(page.extract_text() for page in PdfReader(path).pages).split())


def size_of(path: Path, page: int = 0) -> tuple[int, int]:
    width, height = pypdfium2.PdfDocument(path)[page].get_size()
    return round(width), round(height)


def png(path: Path, width: int, height: int) -> Path:
    """A red picture."""

    def chunk(kind: bytes, data: bytes) -> bytes:
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    line = b"\x00" + b"\xff\x00\x00" * width
    data = zlib.compress(line * height)
    header = struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)
    path.write_bytes(
        b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + chunk(b"IDAT", data) + chunk(b"IEND", b"")
    )
    return path


def photo(folder: Path) -> Path:
    """A wide JPEG that says that the camera was held upright: the left third is blue."""
    from PIL import Image  # of reportlab

    image = Image.new("RGB", (600, 300), "red")
    image.paste("blue", (0, 0, 200, 300))
    exif = image.getexif()
    exif[0x0112] = 6
    image.save(folder / "photo.jpg", exif=exif)
    return folder / "photo.jpg"


def test_typed_text_in_any_script_becomes_pages_and_can_be_handed_in(tmp_path: Path) -> None:
    made = make(SCRIPTS + "\n" + "word " * 3000, tmp_path, "My work")
    assert made.path.name == "My work.pdf"
    assert made.missing == ""
    assert made.pages > 2
    text = text_of(made.path)
    assert "Hello World" in text
    assert "Ωμέγα" in text
    assert asyncio.run(inspect(made.path)).pages == made.pages
    if os.name == "posix":
        assert made.path.parent.parent.stat().st_mode & 0o077 == 0, "for this account alone"
    assert [path.name for path in made.path.parent.iterdir()] == [made.path.name]


def test_characters_that_no_font_has_are_told(tmp_path: Path) -> None:
    made = make("plain \U0001364b\U0001364c", tmp_path)  # Egyptian hieroglyphs, Unicode 15
    assert set(made.missing) == {"\U0001364b", "\U0001364c"}


def test_code_has_numbered_lines_and_shows_what_turns_text_around(tmp_path: Path) -> None:
    path = tmp_path / "search.py"
    path.write_text("def find():\n\treturn 1 \u202e\n" + f"x = '{'y' * 400}'\n", encoding="utf-8")
    text = text_of(make([path], tmp_path).path)
    assert "<U+202E>" in text
    assert "1 def find():" in text
    assert "search.py" in text
    assert "4 " not in text, "a line that wraps is still one line"


def test_a_picture_is_turned_as_the_camera_was_held(tmp_path: Path) -> None:
    made = make([photo(tmp_path)], tmp_path)
    assert size_of(made.path) == (595, 842), "the picture stands upright, and so does the page"
    page = pypdfium2.PdfDocument(made.path)[0].render(scale=1).to_numpy()
    blue = [y for y in range(842) if page[y, 297, 0] > 200 and page[y, 297, 2] < 80]
    red = [y for y in range(842) if page[y, 297, 2] > 200 and page[y, 297, 0] < 80]
    assert blue
    assert max(blue) < min(red)


def test_every_page_of_a_scan_in_one_tiff_becomes_a_page(tmp_path: Path) -> None:
    from PIL import Image  # of reportlab

    pages = [Image.new("RGB", size, "red") for size in ((300, 200), (200, 300), (300, 200))]
    pages[0].save(tmp_path / "scan.tif", save_all=True, append_images=pages[1:], compression="tiff_lzw")
    made = make([tmp_path / "scan.tif"], tmp_path)
    assert [size_of(made.path, page) for page in range(made.pages)] == [(842, 595), (595, 842), (842, 595)]


def test_several_files_are_joined_in_the_order_that_is_set(tmp_path: Path) -> None:
    note = tmp_path / "note.txt"
    note.write_bytes("naïve café".encode("cp1252"))
    wide = png(tmp_path / "wide.png", 300, 100)
    made = make([wide, pdfs.sample(tmp_path), note], tmp_path)
    reader = PdfReader(made.path)
    assert made.pages == len(reader.pages) == 3
    assert size_of(made.path, 0) == (842, 595)
    assert text_of(made.path).endswith("naïve café")


def test_a_pdf_that_is_only_locked_against_changes_can_be_joined(tmp_path: Path) -> None:
    made = make([pdfs.locked_against_changes(tmp_path), pdfs.written_on(tmp_path)], tmp_path)
    assert text_of(made.path).startswith(text_of(pdfs.sample(tmp_path))[:100])


def test_a_file_inside_of_a_pdf_comes_along(tmp_path: Path) -> None:
    made = make([pdfs.with_files_inside(tmp_path), pdfs.written_on(tmp_path)], tmp_path)
    assert PdfReader(made.path).attachments["part-a.pdf"] == [pdfs.sample(tmp_path).read_bytes()]


@pytest.mark.parametrize("name", NAMES, ids=range(len(NAMES)))
def test_files_of_any_name_become_pages(tmp_path: Path, name: str) -> None:
    path = tmp_path / name
    path.write_text("print(1)\n", encoding="utf-8")
    made = make([path], tmp_path, name * 3)
    assert made.pages == 1
    assert made.path.parent.parent == tmp_path / "private"
    assert "print(1)" in text_of(made.path)


def _cut(folder: Path) -> Path:
    path = png(folder / "cut.png", 300, 300)
    path.write_bytes(path.read_bytes()[:60])
    return path


def _named(name: str, data: bytes) -> Callable[[Path], Path]:
    def write(folder: Path) -> Path:
        (folder / name).write_bytes(data)
        return folder / name

    return write


def _garbage(folder: Path) -> Path:
    return _named("garbage.pdf", b"%PDF-1.7\n" + b"\x00\xff" * 4000)(folder)


@pytest.mark.parametrize(
    ("spoilt", "what"),
    [
        (_cut, "damaged"),
        (_garbage, "damaged"),
        (pdfs.encrypted, "password"),
        (pdfs.without_pages, "damaged"),
        (pdfs.dynamic_form, "Adobe Reader"),
        (lambda folder: pdfs.with_files_inside(folder, portfolio=True), "portfolio"),
        (_named("letter.docx", b"PK\x03\x04" + b"x" * 99), "archive"),
        (_named("img.heic", b"\x00\x00\x00\x18ftypheic" + b"\x00" * 99), "HEIC"),
        (_named("program", b"\x7fELF\x00\x01\x02"), "kind"),
        (_named("none.txt", b""), "nothing in it"),
        (_named("long.txt", b"word\n" * 900_000), "too large"),
        (_named("lines.c", b"\n" * 200_000 + b";"), "too many pages"),
        (lambda folder: folder / "gone.png", "no file"),
        pytest.param(lambda folder: folder, "no file", id="folder"),
    ],
)
def test_what_cannot_become_pages_is_told_by_name_and_leaves_nothing_behind(
    tmp_path: Path, spoilt: Callable[[Path], Path], what: str
) -> None:
    path = spoilt(tmp_path)
    with pytest.raises(BadFile, match=what) as caught:
        make([png(tmp_path / "sound.png", 40, 40), path], tmp_path)
    assert caught.value.where == path.name
    assert caught.value.next_step
    private = tmp_path / "private"
    assert not private.exists() or not list(private.iterdir())


def test_a_picture_with_too_many_dots_is_refused_unread(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(makepdf, "PIXELS", 1_599)
    monkeypatch.setattr(QImageReader, "read", lambda _reader: pytest.fail("it was read"))
    with pytest.raises(makepdf.CannotMake, match="pixels"):
        makepdf._image(QImageReader(str(png(tmp_path / "p.png", 40, 40))))


def test_ten_thousand_files_are_refused_before_one_is_looked_at(tmp_path: Path) -> None:
    with pytest.raises(BadInput, match="10,000 files"):
        make([tmp_path / f"{number}.png" for number in range(10_000)], tmp_path)


@pytest.mark.parametrize(
    "bounds", [Bounds(0.0, 1 << 40, poll_s=0.001), Bounds(60.0, 1, poll_s=0.001)], ids=["time", "memory"]
)
def test_what_takes_too_much_is_given_up(tmp_path: Path, bounds: Bounds) -> None:
    with pytest.raises(BadFile, match="too much time or memory"):
        asyncio.run(
            making.make_pdf("word " * 20_000, name="work", folder=tmp_path / "private", bounds=bounds)
        )
    assert not list((tmp_path / "private").iterdir())


def test_cancelling_ends_the_child_and_leaves_nothing(tmp_path: Path) -> None:
    async def cancel() -> None:
        work = asyncio.create_task(making.make_pdf("word " * 39_000, name="w", folder=tmp_path / "private"))
        while not (tmp_path / "private").exists():  # noqa: ASYNC110, the folder is made before the child
            await asyncio.sleep(0.01)
        work.cancel()
        with pytest.raises(asyncio.CancelledError):
            await work

    asyncio.run(cancel())
    assert not list((tmp_path / "private").iterdir())


def test_a_file_that_changes_while_it_is_read_is_told(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = png(tmp_path / "p.png", 40, 40)
    longer = os.stat_result((*[0] * 6, path.stat().st_size + 1, *[0] * 3))
    with monkeypatch.context() as changing:
        changing.setattr(Path, "stat", lambda _path: longer)
        with pytest.raises(makepdf.CannotMake, match="changed"):
            makepdf._read(path)
