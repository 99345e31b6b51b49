"""Documents are read in child processes: whatever a file does harms nobody else, and the reason is told."""

import hashlib
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import psutil
import pytest
from PIL import Image

from lms_desktop import processes
from lms_desktop.tutor import documents, pdftext
from lms_desktop.tutor.documents import Extracted, Extraction, TextCache, clean, extract
from tests.tutor import pdfs, scans

pytestmark = pytest.mark.slow

LINES = ["The harbour of Luma is 14 metres deep.", "Ships wait there for the morning tide."]


@pytest.fixture
def cache(tmp_path: Path) -> TextCache:
    return TextCache(tmp_path / "text")


@pytest.fixture(autouse=True)
def nothing_is_left_running() -> Iterator[None]:
    before = psutil.Process().children()
    yield
    assert [child for child in psutil.Process().children() if child not in before] == []


def read(path: Path, cache: TextCache) -> Extracted:
    found = hashlib.sha256(path.read_bytes()).digest() if path.exists() else bytes(32)
    return extract(path, found, cache)


def test_text_is_read_page_by_page_with_its_lines(tmp_path: Path, cache: TextCache) -> None:
    path = pdfs.with_text(tmp_path / "notes.pdf", [LINES, ["Second page: a lighthouse."]])
    found = read(path, cache)
    assert found == Extracted({1: "\n".join(LINES), 2: "Second page: a lighthouse."}, count=2, problem="")
    assert found.words == ""


def test_a_word_cut_by_a_lines_end_keeps_its_hyphen_and_line(tmp_path: Path, cache: TextCache) -> None:
    path = pdfs.with_text(tmp_path / "cut.pdf", [["The light-", "house keeper sleeps at noon."]])
    assert read(path, cache).pages[1] == "The light-\nhouse keeper sleeps at noon."


def test_what_a_protected_pdf_lets_everybody_read_is_read(tmp_path: Path, cache: TextCache) -> None:
    found = read(pdfs.encrypted(tmp_path / "open.pdf", password=""), cache)
    assert found.pages[1] == "Sealed words on a page that all may read."


def _written(content: bytes) -> Callable[[Path], Path]:
    def write(path: Path) -> Path:
        path.write_bytes(content)
        return path

    return write


def _truncated(path: Path) -> Path:
    data = pdfs.rich(path, 5).read_bytes()
    path.write_bytes(data[: len(data) // 2])
    return path


@pytest.mark.parametrize(
    ("make", "problem", "words"),
    [
        (lambda path: pdfs.encrypted(path, password="secret"), "encrypted", "password"),
        (_truncated, "truncated", "its end is missing"),
        (_written(b"%PDF-1.7\n" + b"\x00\xff" * 4000 + b"startxref\n99\n%%EOF\n"), "damaged", "damaged"),
        (_written(b""), "empty", "empty"),
        (_written(b"PK\x03\x04\x00\x00" * 40), "no_text", "no PDF, picture or text"),
        (pdfs.without_pages, "no_pages", "no pages"),
        (lambda path: path, "missing", "cannot be read"),
    ],
    ids=["encrypted", "truncated", "garbage", "empty", "zip", "no pages", "missing"],
)
def test_what_cannot_be_read_says_why(
    tmp_path: Path, cache: TextCache, make: Callable[[Path], Path], problem: str, words: str
) -> None:
    found = read(make(tmp_path / "file.pdf"), cache)
    assert (found.pages, found.problem) == ({}, problem)
    assert words in found.words


@pytest.mark.parametrize(
    ("data", "text"),
    [("print('Grüße')\n".encode(), "print('Grüße')\n"), (b"Gr\xfc\xdfe", "Grüße")],
    ids=["utf-8", "windows"],
)
def test_a_text_is_read_as_it_is(tmp_path: Path, cache: TextCache, data: bytes, text: str) -> None:
    found = read(_written(data)(tmp_path / "hello.py"), cache)
    assert (found.pages, found.words) == ({1: text}, "")


def test_what_is_left_of_a_pdf_without_its_end_is_read_and_told(tmp_path: Path, cache: TextCache) -> None:
    path = pdfs.with_text(tmp_path / "cut.pdf", [LINES])
    path.write_bytes(path.read_bytes().rstrip().removesuffix(b"%%EOF"))
    found = read(path, cache)
    assert found.pages == {1: "\n".join(LINES)}
    assert "its end is missing" in found.words


LIMITED = """
import io, json, os, sys
from lms_desktop.tutor import pdftext
line = sys.stdin.buffer.readline()
if json.loads(line)["engine"] == "pdfium":
    os.abort()
pdftext.{limit} = {value}
sys.stdin = io.TextIOWrapper(io.BytesIO(line))
pdftext.main()
"""


def limited(monkeypatch: pytest.MonkeyPatch, limit: str, value: int) -> None:
    """Let pypdf read alone, within a smaller limit: what passed the usual ones kept it busy for ever, or took
    all memory."""
    command = [sys.executable, "-c", LIMITED.format(limit=limit, value=value)]
    monkeypatch.setattr(processes, "child_command", lambda *_: command)


def test_a_page_that_unpacks_to_more_than_the_limit_is_left_out(
    tmp_path: Path, cache: TextCache, monkeypatch: pytest.MonkeyPatch
) -> None:
    limited(monkeypatch, "_STREAM", 60)
    assert read(pdfs.with_forms(tmp_path / "forms.pdf", 9), cache).problem == "unreadable"


def test_no_more_forms_on_a_page_are_read_than_the_limit(
    tmp_path: Path, cache: TextCache, monkeypatch: pytest.MonkeyPatch
) -> None:
    limited(monkeypatch, "_FORMS", 2)
    found = read(pdfs.with_forms(tmp_path / "forms.pdf", 9), cache)
    assert found.pages[1].count("mark") == 2


def test_pages_that_are_pictures_are_told_apart(tmp_path: Path, cache: TextCache) -> None:
    words = Image.new("L", (200, 100), "white")
    scan = pdfs.joined(
        tmp_path / "mixed.pdf",
        pdfs.with_text(tmp_path / "text.pdf", [LINES, ["Short."]]),
        scans.scan(tmp_path / "scan.pdf", [words]),
    )
    found = read(scan, cache)
    assert (found.count, found.waiting, found.words) == (3, [3], "")
    words.save(tmp_path / "photo.png")
    assert read(tmp_path / "photo.png", cache).waiting == [1]


def test_no_more_pages_are_read_than_the_limit(tmp_path: Path, cache: TextCache) -> None:
    found = read(pdfs.many_pages(tmp_path / "many.pdf", pdftext.PAGES + 1000), cache)
    assert len(found.pages) == pdftext.PAGES
    assert found.words == "Only the first 5,000 of the PDF's 6,000 pages are read."


def test_no_more_of_a_page_is_read_than_the_limit(tmp_path: Path, cache: TextCache) -> None:
    text = b"BT /F1 1 Tf 72 700 Td %s ET" % (b"(words without end ) Tj " * 60_000)
    found = read(pdfs.raw_page(tmp_path / "long.pdf", text), cache)
    assert len(found.pages[1]) == pdftext.PAGE_CHARACTERS


def test_no_more_of_a_document_is_read_than_the_limit(
    tmp_path: Path, cache: TextCache, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(documents, "DOCUMENT_CHARACTERS", 100_000)
    found = read(pdfs.many_pages(tmp_path / "many.pdf", 5000), cache)
    assert found.problem == "long"
    assert 3000 < len(found.pages) < 4000


ABORTS_AFTER_ONE_PAGE = """
import io, json, os, sys
from lms_desktop.tutor import pdftext
line = sys.stdin.buffer.readline()
if json.loads(line)["engine"] == "pdfium":
    print('{"count": 2, "cut": false}')
    print('{"page": 1, "text": "PDFium read this.", "picture": false}', flush=True)
    os.abort()
sys.stdin = io.TextIOWrapper(io.BytesIO(line))
pdftext.main()
"""


def test_pages_that_pdfium_left_when_it_aborted_are_read_by_pypdf(
    tmp_path: Path, cache: TextCache, monkeypatch: pytest.MonkeyPatch
) -> None:
    command = [sys.executable, "-c", ABORTS_AFTER_ONE_PAGE]
    monkeypatch.setattr(processes, "child_command", lambda *_: command)
    found = read(
        pdfs.with_text(tmp_path / "notes.pdf", [["One."], ["The second page has words too."]]), cache
    )
    assert [text.strip() for text in found.pages.values()] == [
        "PDFium read this.",
        "The second page has words too.",
    ]
    assert found.problem == ""


def test_pages_that_nobody_can_read_are_counted(
    tmp_path: Path, cache: TextCache, monkeypatch: pytest.MonkeyPatch
) -> None:
    script = ABORTS_AFTER_ONE_PAGE.replace("pdftext.main()", "os.abort()")
    monkeypatch.setattr(processes, "child_command", lambda *_: [sys.executable, "-c", script])
    found = read(
        pdfs.with_text(tmp_path / "notes.pdf", [["One."], ["The second page has words too."]]), cache
    )
    assert list(found.pages.values()) == ["PDFium read this."]
    assert found.words.startswith("1 of the PDF's 2 pages cannot be read. Two PDF readers failed")


@pytest.mark.parametrize(
    ("timeout_s", "memory", "problem"),
    [(0.0, 1 << 40, "time"), (90.0, 1, "memory")],
    ids=["time", "memory"],
)
def test_a_child_that_passes_a_limit_is_ended(
    tmp_path: Path,
    cache: TextCache,
    monkeypatch: pytest.MonkeyPatch,
    timeout_s: float,
    memory: int,
    problem: str,
) -> None:
    monkeypatch.setattr(documents, "MEMORY", memory)
    monkeypatch.setattr(processes, "child_command", lambda *_: [sys.executable, "-c", ENDLESS])
    reading = Extraction(tmp_path / "any.pdf", bytes(32), cache, timeout_s)
    while reading.result is None:
        reading.poll(0.001)
    assert reading.result.problem == problem
    assert reading.result.words.startswith("Reading the PDF took too")


@pytest.mark.parametrize(
    ("script", "problem"),
    [
        ("print('x' * 10**7)", "crashed"),
        ("print('[1, 2]', flush=True); import time; time.sleep(99)", "crashed"),
        (
            'print(\'{"count": -1, "cut": 0}\'); print(\'{"page": 10000, "text": "far", "picture": false}\')',
            "unreadable",
        ),
        (
            'print(\'{"count": 2, "cut": false}\'); print(\'{"page": "1", "text": 5, "picture": false}\')',
            "unreadable",
        ),
        ('while True: print(\'{"count": 9, "cut": false}\', flush=True)', "time"),
    ],
    ids=["endless line", "no object", "places", "types", "flood"],
)
def test_what_a_child_says_is_not_trusted(
    cache: TextCache, monkeypatch: pytest.MonkeyPatch, script: str, problem: str
) -> None:
    monkeypatch.setattr(processes, "child_command", lambda *_: [sys.executable, "-c", script])
    timeout_s = 1.0 if problem == "time" else 90.0  # a busy machine is slow to start the others
    found = extract(Path("any.pdf"), bytes(32), cache, timeout_s)
    assert (found.pages, found.problem) == ({}, problem)


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere the parent's watch bounds the memory")
def test_a_child_cannot_take_more_memory_than_its_limit() -> None:
    script = "from lms_desktop.tutor import pdftext\npdftext._limit()\nbytearray(pdftext.MEMORY)"
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, timeout=60)
    assert done.stderr.rstrip().endswith("MemoryError")


def test_reading_can_be_given_up(tmp_path: Path, cache: TextCache) -> None:
    reading = Extraction(pdfs.rich(tmp_path / "rich.pdf", 200), bytes(32), cache)
    reading.poll(0.0)
    reading.close()
    assert reading.result is None


ENDLESS = """
import time
from lms_desktop.tutor import pdftext
pdftext._read = lambda *_: time.sleep(99)
pdftext.main()
"""
PARENT = f"""
import sys
from pathlib import Path
from lms_desktop import processes
from lms_desktop.tutor import documents
processes.child_command = lambda *_: [sys.executable, "-c", {ENDLESS!r}]
reading = documents.Extraction(Path("any.pdf"), bytes(32), documents.TextCache(Path("text")))
reading.poll(0.0)
print(reading._child._process.pid, flush=True)
while reading.result is None:
    reading.poll(0.1)
"""


def test_a_child_ends_with_whoever_started_it() -> None:
    with subprocess.Popen([sys.executable, "-c", PARENT], stdout=subprocess.PIPE) as parent:
        assert parent.stdout is not None
        child = psutil.Process(int(parent.stdout.readline()))
        parent.kill()
    child.wait(90)


def test_a_text_is_read_once(tmp_path: Path, cache: TextCache) -> None:
    path = pdfs.with_text(tmp_path / "notes.pdf", [LINES])
    sha256 = hashlib.sha256(path.read_bytes()).digest()
    found = extract(path, sha256, cache)
    path.unlink()
    assert extract(path, sha256, cache) == found


@pytest.mark.parametrize("damage", [b"", b"{}", b"\xff\xfe", b'{"sha256": "00"}\n{"sha256": "00"}\n'])
def test_a_damaged_cache_is_read_anew(tmp_path: Path, cache: TextCache, damage: bytes) -> None:
    path = pdfs.with_text(tmp_path / "notes.pdf", [LINES])
    found = read(path, cache)
    (kept,) = (tmp_path / "text").iterdir()
    kept.write_bytes(damage)
    assert read(path, cache) == found
    assert read(path, cache) == found
    assert kept.read_bytes() != damage


def test_an_altered_cache_is_not_believed(tmp_path: Path, cache: TextCache) -> None:
    path = pdfs.with_text(tmp_path / "notes.pdf", [LINES])
    found = read(path, cache)
    (kept,) = (tmp_path / "text").iterdir()
    kept.write_bytes(kept.read_bytes().replace(b"14 metres", b"99 metres"))
    assert read(path, cache) == found


def test_the_cache_keeps_within_its_bound_and_drops_what_was_used_longest_ago(tmp_path: Path) -> None:
    cache = TextCache(tmp_path / "text", max_bytes=3_000)
    texts = [Extracted({1: str(number) * 1_000}, 1, "") for number in range(3)]
    for number, text in enumerate(texts):
        cache.put(bytes([number]) * 32, text)
        if number == 1:
            assert cache.get(bytes(32)) == texts[0]
    assert [cache.get(bytes([number]) * 32) for number in range(3)] == [texts[0], None, texts[2]]
    assert sum(file.stat().st_size for file in (tmp_path / "text").iterdir()) <= 3_000


def test_what_is_no_text_or_would_mislead_on_a_screen_is_taken_out() -> None:
    spoilt = "Pay\x00 10\u202e0 euros\x1b[0m\r\nsoft\u00adhyphen\ufeff \udc80end"
    assert clean(spoilt) == "Pay 100 euros[0m\nsofthyphen end"


def test_text_from_right_to_left_is_kept(tmp_path: Path, cache: TextCache) -> None:
    words = "نص عربي מילים בעברית"
    assert clean(words) == words
    path = pdfs.with_text(tmp_path / "rtl.pdf", [["Two languages: " + words] * 3])
    letters = sorted(set(words.replace(" ", "")))
    assert set(letters) <= set(read(path, cache).pages[1])
