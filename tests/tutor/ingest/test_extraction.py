"""Text extraction: results, error reporting, subprocess limits and the cache."""

import hashlib
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import psutil
import pytest
from PIL import Image

from lms_desktop.documents import text_extractor
from lms_desktop.system import subprocesses
from lms_desktop.tutor.ingest import extraction
from lms_desktop.tutor.ingest.extraction import (
    ExtractedText,
    ExtractionJob,
    TextCache,
    extract_text,
    sanitize_text,
)
from tests.tutor import pdfs, scans

pytestmark = pytest.mark.slow

LINES = ["The harbour of Luma is 14 metres deep.", "Ships wait there for the morning tide."]


@pytest.fixture
def cache(tmp_path: Path) -> TextCache:
    return TextCache(tmp_path / "text")


@pytest.fixture(autouse=True)
def no_leaked_processes() -> Iterator[None]:
    before = psutil.Process().children()
    yield
    assert [child for child in psutil.Process().children() if child not in before] == []


def extract_file(path: Path, cache: TextCache) -> ExtractedText:
    sha256 = hashlib.sha256(path.read_bytes()).digest() if path.exists() else bytes(32)
    return extract_text(path, sha256, cache)


def test_extracts_pages_with_line_breaks(tmp_path: Path, cache: TextCache) -> None:
    path = pdfs.with_text(tmp_path / "notes.pdf", [LINES, ["Second page: a lighthouse."]])
    result = extract_file(path, cache)
    assert result == ExtractedText(
        {1: "\n".join(LINES), 2: "Second page: a lighthouse."}, page_count=2, problem=""
    )
    assert result.problem_message == ""


def test_end_of_line_hyphen_is_preserved(tmp_path: Path, cache: TextCache) -> None:
    path = pdfs.with_text(tmp_path / "cut.pdf", [["The light-", "house keeper sleeps at noon."]])
    assert extract_file(path, cache).pages[1] == "The light-\nhouse keeper sleeps at noon."


def test_pdf_with_empty_user_password_is_read(tmp_path: Path, cache: TextCache) -> None:
    result = extract_file(pdfs.encrypted(tmp_path / "open.pdf", password=""), cache)
    assert result.pages[1] == "Sealed words on a page that all may read."


def _file_writer(content: bytes) -> Callable[[Path], Path]:
    def write(path: Path) -> Path:
        path.write_bytes(content)
        return path

    return write


def _truncated(path: Path) -> Path:
    data = pdfs.with_random_prose(path, 5).read_bytes()
    path.write_bytes(data[: len(data) // 2])
    return path


@pytest.mark.parametrize(
    ("make", "problem", "message"),
    [
        (lambda path: pdfs.encrypted(path, password="secret"), "encrypted", "password"),
        (_truncated, "truncated", "is incomplete"),
        (_file_writer(b"%PDF-1.7\n" + b"\x00\xff" * 4000 + b"startxref\n99\n%%EOF\n"), "damaged", "damaged"),
        (_file_writer(b""), "empty", "empty"),
        (_file_writer(b"PK\x03\x04\x00\x00" * 40), "no_text", "binary data"),
        (pdfs.without_pages, "no_pages", "no pages"),
        (lambda path: path, "missing", "cannot be read"),
    ],
    ids=["encrypted", "truncated", "garbage", "empty", "zip", "no pages", "missing"],
)
def test_unreadable_file_reports_problem(
    tmp_path: Path, cache: TextCache, make: Callable[[Path], Path], problem: str, message: str
) -> None:
    result = extract_file(make(tmp_path / "file.pdf"), cache)
    assert (result.pages, result.problem) == ({}, problem)
    assert message in str(result.problem_message)


@pytest.mark.parametrize(
    ("data", "text"),
    [("print('Grüße')\n".encode(), "print('Grüße')\n"), (b"Gr\xfc\xdfe", "Grüße")],
    ids=["utf-8", "windows"],
)
def test_text_file_is_decoded(tmp_path: Path, cache: TextCache, data: bytes, text: str) -> None:
    result = extract_file(_file_writer(data)(tmp_path / "hello.txt"), cache)
    assert (result.pages, result.problem_message) == ({1: text}, "")


def test_truncated_pdf_is_read_with_warning(tmp_path: Path, cache: TextCache) -> None:
    path = pdfs.with_text(tmp_path / "cut.pdf", [LINES])
    path.write_bytes(path.read_bytes().rstrip().removesuffix(b"%%EOF"))
    result = extract_file(path, cache)
    assert result.pages == {1: "\n".join(LINES)}
    assert "is incomplete" in str(result.problem_message)


LIMITED = """
import io, json, os, sys
from lms_desktop.documents import text_extractor
line = sys.stdin.buffer.readline()
if json.loads(line)["engine"] == "pdfium":
    os.abort()
text_extractor.{limit} = {value}
sys.stdin = io.TextIOWrapper(io.BytesIO(line))
text_extractor.main()
"""


def force_pypdf_with_limit(monkeypatch: pytest.MonkeyPatch, limit: str, value: int) -> None:
    """Make PDFium abort and lower one of pypdf's limits, so that a small file can exceed it."""
    command = [sys.executable, "-c", LIMITED.format(limit=limit, value=value)]
    monkeypatch.setattr(subprocesses, "subprocess_command", lambda *_: command)


def test_page_over_decompression_limit_is_skipped(
    tmp_path: Path, cache: TextCache, monkeypatch: pytest.MonkeyPatch
) -> None:
    force_pypdf_with_limit(monkeypatch, "_MAX_STREAM_BYTES", 60)
    assert extract_file(pdfs.with_forms(tmp_path / "forms.pdf", 9), cache).problem == "unreadable"


def test_form_xobjects_per_page_are_limited(
    tmp_path: Path, cache: TextCache, monkeypatch: pytest.MonkeyPatch
) -> None:
    force_pypdf_with_limit(monkeypatch, "_MAX_FORM_XOBJECTS", 2)
    result = extract_file(pdfs.with_forms(tmp_path / "forms.pdf", 9), cache)
    assert result.pages[1].count("mark") == 2


def test_scanned_pages_are_flagged_for_ocr(tmp_path: Path, cache: TextCache) -> None:
    image = Image.new("L", (200, 100), "white")
    scan = pdfs.merged(
        tmp_path / "mixed.pdf",
        pdfs.with_text(tmp_path / "text.pdf", [LINES, ["Short."]]),
        scans.write_pdf(tmp_path / "scan.pdf", [image]),
    )
    result = extract_file(scan, cache)
    assert (result.page_count, result.pending_ocr, result.problem_message) == (3, [3], "")
    image.save(tmp_path / "photo.png")
    assert extract_file(tmp_path / "photo.png", cache).pending_ocr == [1]


def test_page_count_is_limited(tmp_path: Path, cache: TextCache) -> None:
    result = extract_file(pdfs.many_pages(tmp_path / "many.pdf", text_extractor.MAX_PAGES + 1000), cache)
    assert len(result.pages) == text_extractor.MAX_PAGES
    assert str(result.problem_message) == "Only the first 5,000 of 6,000 pages were read."


def test_page_length_is_limited(tmp_path: Path, cache: TextCache) -> None:
    text = b"BT /F1 1 Tf 72 700 Td %s ET" % (b"(words without end ) Tj " * 60_000)
    result = extract_file(pdfs.raw_page(tmp_path / "long.pdf", text), cache)
    assert len(result.pages[1]) == text_extractor.MAX_PAGE_CHARS


def test_document_length_is_limited(
    tmp_path: Path, cache: TextCache, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(extraction, "MAX_DOCUMENT_CHARS", 100_000)
    result = extract_file(pdfs.many_pages(tmp_path / "many.pdf", 5000), cache)
    assert result.problem == "long"
    assert 3000 < len(result.pages) < 4000


ABORTS_AFTER_ONE_PAGE = """
import io, json, os, sys
from lms_desktop.documents import text_extractor
line = sys.stdin.buffer.readline()
if json.loads(line)["engine"] == "pdfium":
    print('{"count": 2, "truncated": false}')
    print('{"page": 1, "text": "PDFium read this.", "scanned": false}', flush=True)
    os.abort()
sys.stdin = io.TextIOWrapper(io.BytesIO(line))
text_extractor.main()
"""


def test_pypdf_reads_remaining_pages_after_pdfium_aborts(
    tmp_path: Path, cache: TextCache, monkeypatch: pytest.MonkeyPatch
) -> None:
    command = [sys.executable, "-c", ABORTS_AFTER_ONE_PAGE]
    monkeypatch.setattr(subprocesses, "subprocess_command", lambda *_: command)
    result = extract_file(
        pdfs.with_text(tmp_path / "notes.pdf", [["One."], ["The second page has words too."]]), cache
    )
    assert [text.strip() for text in result.pages.values()] == [
        "PDFium read this.",
        "The second page has words too.",
    ]
    assert result.problem == ""


def test_unreadable_pages_are_counted(
    tmp_path: Path, cache: TextCache, monkeypatch: pytest.MonkeyPatch
) -> None:
    script = ABORTS_AFTER_ONE_PAGE.replace("text_extractor.main()", "os.abort()")
    monkeypatch.setattr(subprocesses, "subprocess_command", lambda *_: [sys.executable, "-c", script])
    result = extract_file(
        pdfs.with_text(tmp_path / "notes.pdf", [["One."], ["The second page has words too."]]), cache
    )
    assert list(result.pages.values()) == ["PDFium read this."]
    assert str(result.problem_message).startswith(
        "1 of 2 pages could not be read. The file could not be processed"
    )


@pytest.mark.parametrize(
    ("timeout_s", "memory", "problem"),
    [(0.0, 1 << 40, "time"), (90.0, 1, "memory")],
    ids=["time", "memory"],
)
def test_subprocess_exceeding_limit_is_killed(
    tmp_path: Path,
    cache: TextCache,
    monkeypatch: pytest.MonkeyPatch,
    timeout_s: float,
    memory: int,
    problem: str,
) -> None:
    monkeypatch.setattr(extraction, "MEMORY_LIMIT_BYTES", memory)
    monkeypatch.setattr(subprocesses, "subprocess_command", lambda *_: [sys.executable, "-c", ENDLESS])
    job = ExtractionJob(tmp_path / "any.pdf", bytes(32), cache, timeout_s)
    while job.result is None:
        job.poll(0.001)
    assert job.result.problem == problem
    assert str(job.result.problem_message).startswith(
        ("The file took too long", "The file needs too much memory")
    )


@pytest.mark.parametrize(
    ("script", "problem"),
    [
        ("print('x' * 10**7)", "crashed"),
        ("print('[1, 2]', flush=True); import time; time.sleep(99)", "crashed"),
        (
            'print(\'{"count": -1, "truncated": 0}\'); '
            'print(\'{"page": 10000, "text": "far", "scanned": false}\')',
            "unreadable",
        ),
        (
            'print(\'{"count": 2, "truncated": false}\'); '
            'print(\'{"page": "1", "text": 5, "scanned": false}\')',
            "unreadable",
        ),
        ('while True: print(\'{"count": 9, "truncated": false}\', flush=True)', "time"),
    ],
    ids=["endless line", "no object", "out of range", "types", "flood"],
)
def test_malformed_subprocess_output_is_rejected(
    cache: TextCache, monkeypatch: pytest.MonkeyPatch, script: str, problem: str
) -> None:
    monkeypatch.setattr(subprocesses, "subprocess_command", lambda *_: [sys.executable, "-c", script])
    timeout_s = 1.0 if problem == "time" else 90.0  # allow for slow startup on a busy machine
    result = extract_text(Path("any.pdf"), bytes(32), cache, timeout_s)
    assert (result.pages, result.problem) == ({}, problem)


@pytest.mark.skipif(sys.platform != "linux", reason="on other platforms the parent enforces the memory limit")
def test_subprocess_cannot_exceed_memory_limit() -> None:
    script = (
        "from lms_desktop.documents import text_extractor\n"
        "text_extractor.limit_this_process(text_extractor.MEMORY_LIMIT_BYTES, text_extractor.TIME_LIMIT_S)\n"
        "bytearray(text_extractor.MEMORY_LIMIT_BYTES)"
    )
    process = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, timeout=60)
    assert process.stderr.rstrip().endswith("MemoryError")


@pytest.mark.skipif(sys.platform == "win32", reason="needs setrlimit")
def test_other_limits_apply_where_the_memory_limit_is_refused() -> None:
    """macOS can refuse any limit on the address space. Here, the request is made invalid instead."""
    script = (
        "import resource\n"
        "from lms_desktop.system.limited_process import limit_this_process\n"
        "resource.RLIMIT_AS = 999\n"
        "limit_this_process(2**30, 60)\n"
        "print(resource.getrlimit(resource.RLIMIT_CPU), resource.getrlimit(resource.RLIMIT_FSIZE))"
    )
    assert subprocess.check_output([sys.executable, "-c", script], text=True) == "(60, 60) (0, 0)\n"


def test_extraction_can_be_cancelled(tmp_path: Path, cache: TextCache) -> None:
    job = ExtractionJob(pdfs.with_random_prose(tmp_path / "rich.pdf", 200), bytes(32), cache)
    job.poll(0.0)
    job.close()
    assert job.result is None


ENDLESS = """
import time
from lms_desktop.documents import text_extractor
text_extractor._extract = lambda *_: time.sleep(99)
text_extractor.main()
"""
PARENT = f"""
import sys
from pathlib import Path
from lms_desktop.system import subprocesses
from lms_desktop.tutor.ingest.extraction import ExtractionJob, TextCache
subprocesses.subprocess_command = lambda *_: [sys.executable, "-c", {ENDLESS!r}]
job = ExtractionJob(Path("any.pdf"), bytes(32), TextCache(Path("text")))
job.poll(0.0)
print(job._extractor._process.pid, flush=True)
while job.result is None:
    job.poll(0.1)
"""


def test_subprocess_exits_with_parent() -> None:
    with subprocess.Popen([sys.executable, "-c", PARENT], stdout=subprocess.PIPE) as parent:
        assert parent.stdout is not None
        child = psutil.Process(int(parent.stdout.readline()))
        parent.kill()
    child.wait(90)


def test_extracted_text_is_cached(tmp_path: Path, cache: TextCache) -> None:
    path = pdfs.with_text(tmp_path / "notes.pdf", [LINES])
    sha256 = hashlib.sha256(path.read_bytes()).digest()
    result = extract_text(path, sha256, cache)
    path.unlink()
    assert extract_text(path, sha256, cache) == result


@pytest.mark.parametrize("damage", [b"", b"{}", b"\xff\xfe", b'{"sha256": "00"}\n{"sha256": "00"}\n'])
def test_corrupt_cache_entry_is_replaced(tmp_path: Path, cache: TextCache, damage: bytes) -> None:
    path = pdfs.with_text(tmp_path / "notes.pdf", [LINES])
    result = extract_file(path, cache)
    (cache_file,) = (tmp_path / "text").iterdir()
    cache_file.write_bytes(damage)
    assert extract_file(path, cache) == result
    assert extract_file(path, cache) == result
    assert cache_file.read_bytes() != damage


def test_modified_cache_entry_fails_checksum(tmp_path: Path, cache: TextCache) -> None:
    path = pdfs.with_text(tmp_path / "notes.pdf", [LINES])
    result = extract_file(path, cache)
    (cache_file,) = (tmp_path / "text").iterdir()
    cache_file.write_bytes(cache_file.read_bytes().replace(b"14 metres", b"99 metres"))
    assert extract_file(path, cache) == result


def test_cache_evicts_least_recently_used(tmp_path: Path) -> None:
    cache = TextCache(tmp_path / "text", max_bytes=3_000)
    texts = [ExtractedText({1: str(number) * 1_000}, 1, "") for number in range(3)]
    for number, text in enumerate(texts):
        cache.put(bytes([number]) * 32, text)
        if number == 1:
            assert cache.get(bytes(32)) == texts[0]
    assert [cache.get(bytes([number]) * 32) for number in range(3)] == [texts[0], None, texts[2]]
    assert sum(file.stat().st_size for file in (tmp_path / "text").iterdir()) <= 3_000


def test_sanitize_strips_control_and_bidi_characters() -> None:
    unsafe = "Pay\x00 10\u202e0 euros\x1b[0m\r\nsoft\u00adhyphen\ufeff \udc80end"
    assert sanitize_text(unsafe) == "Pay 100 euros[0m\nsofthyphen end"


def test_right_to_left_text_is_preserved(tmp_path: Path, cache: TextCache) -> None:
    text = "نص عربي מילים בעברית"
    assert sanitize_text(text) == text
    path = pdfs.with_text(tmp_path / "rtl.pdf", [["Two languages: " + text] * 3])
    letters = sorted(set(text.replace(" ", "")))
    assert set(letters) <= set(extract_file(path, cache).pages[1])
