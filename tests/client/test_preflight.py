"""A file is looked at before it is handed in: what cannot be opened is refused, saying what to do."""

import asyncio
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from lms_desktop.client.errors import BadFile, BadInput
from lms_desktop.client.files import bounded, preflight
from lms_desktop.client.files.bounded import Bounds
from lms_desktop.client.files.files import WorkFile
from tests.client import pdfs
from tests.e2e.lab import sha256_of

pytestmark = pytest.mark.real_subprocesses


def test_a_sound_pdf_is_described(tmp_path: Path) -> None:
    path = pdfs.sample(tmp_path)
    found = asyncio.run(preflight.inspect(path))
    assert found.pages == 1
    assert found.path == path
    assert found.file == WorkFile(path.name, path.stat().st_size, sha256_of(path))


def test_a_pdf_that_is_only_locked_against_changes_is_taken_as_it_is(tmp_path: Path) -> None:
    path = pdfs.locked_against_changes(tmp_path)
    assert asyncio.run(preflight.inspect(path)).file.sha256 == sha256_of(path)


@pytest.mark.parametrize(
    ("make", "words"),
    [
        (pdfs.dynamic_form, "Print it there to a new PDF"),
        (lambda folder: pdfs.with_files_inside(folder, portfolio=True), "Print each of them to a new PDF"),
        (pdfs.with_files_inside, ""),
        (pdfs.written_on, ""),
    ],
    ids=["dynamic form", "portfolio", "file inside", "filled in"],
)
def test_pages_that_are_only_a_placeholder_are_told(
    tmp_path: Path, make: Callable[[Path], Path], words: str
) -> None:
    warning = asyncio.run(preflight.inspect(make(tmp_path))).warning
    assert words in warning
    assert bool(words) == bool(warning)


def _empty(folder: Path) -> Path:
    path = folder / "empty.pdf"
    path.touch()
    return path


def _text(folder: Path) -> Path:
    path = folder / "text.pdf"
    path.write_text("My homework is in another file. " * 100)
    return path


def _garbage(folder: Path) -> Path:
    path = folder / "garbage.pdf"
    path.write_bytes(b"%PDF-1.7\n" + b"\x00\xff" * 4000 + b"startxref\n99999999\n%%EOF\n")
    return path


@pytest.mark.parametrize(
    ("make", "what"),
    [
        (_empty, "empty"),
        (_text, "not a PDF"),
        (pdfs.truncated, "cut off"),
        (pdfs.encrypted, "password"),
        (pdfs.half_encrypted, "password"),
        (pdfs.without_pages, "no pages"),
        (_garbage, "damaged"),
        (lambda folder: folder / "gone.pdf", "cannot be read"),
    ],
)
def test_a_file_that_cannot_be_handed_in_is_refused_saying_why_and_what_to_do(
    tmp_path: Path, make: Callable[[Path], Path], what: str
) -> None:
    path = make(tmp_path)
    with pytest.raises(BadFile, match=what) as caught:
        asyncio.run(preflight.inspect(path))
    assert caught.value.where == path.name
    assert caught.value.next_step


def test_a_file_over_the_limit_is_refused_before_it_is_opened(tmp_path: Path) -> None:
    path = pdfs.sample(tmp_path)
    with pytest.raises(BadFile, match="more than the limit"):
        asyncio.run(preflight.inspect(path, limit=path.stat().st_size - 1))


@pytest.mark.parametrize(
    "bounds", [Bounds(0.0, 1 << 40, poll_s=0.001), Bounds(60.0, 1, poll_s=0.001)], ids=["time", "memory"]
)
def test_a_pdf_that_exceeds_the_resource_limits_is_rejected(tmp_path: Path, bounds: Bounds) -> None:
    with pytest.raises(BadFile, match="too much time or memory"):
        asyncio.run(preflight.inspect(pdfs.sample(tmp_path), bounds=bounds))


def test_files_of_every_kind_and_folders_are_taken_and_what_cannot_be_is_told(tmp_path: Path) -> None:
    project = tmp_path / "game"
    (project / "levels").mkdir(parents=True)
    (project / "main.py").write_text("print('%PDF-')")
    (project / "__init__.py").touch()
    (project / "levels" / "1.json").write_text("{}")
    (project / "__pycache__").mkdir()
    (project / "__pycache__" / "main.pyc").write_bytes(b"made again at each run")
    (tmp_path / "other").mkdir()
    twin = pdfs.sample(tmp_path / "other", "Plan.pdf")
    chosen = [
        pdfs.sample(tmp_path, "plan.pdf"),
        twin,
        project,
        pdfs.truncated(tmp_path),
        tmp_path / "gone.txt",
    ]
    found = asyncio.run(preflight.inspect_all(chosen))
    files = {each.file.name: each.path for each in found if isinstance(each, preflight.Preflight)}
    assert files == {
        "plan.pdf": chosen[0],
        "Plan (2).pdf": twin,
        "game/main.py": project / "main.py",
        "game/__init__.py": project / "__init__.py",
        "game/levels/1.json": project / "levels" / "1.json",
    }
    refused = {each.where: each.what for each in found if isinstance(each, BadFile)}
    assert refused == {
        "truncated.pdf": "The PDF is cut off: its end is missing.",
        "gone.txt": "The file cannot be read.",
    }


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere no file is at hand that grows when it is read")
def test_a_file_that_changes_while_it_is_read_is_told() -> None:
    with pytest.raises(BadFile, match="changed while it was read"):
        asyncio.run(preflight.inspect(Path("/proc/self/maps")))


def test_files_that_were_chosen_before_are_looked_at_again(tmp_path: Path) -> None:
    for name in ("a.txt", "b.txt", "__init__.py"):
        (tmp_path / name).write_text("")
    (tmp_path / "a.txt").write_text("one")
    (tmp_path / "b.txt").write_text("two")
    before = [asyncio.run(preflight.inspect(tmp_path / name)) for name in ("a.txt", "b.txt")]
    (tmp_path / "a.txt").write_text("three")
    (tmp_path / "b.txt").unlink()
    new = preflight.CandidateFile("__init__.py", tmp_path / "__init__.py")
    changed, gone, added = preflight.inspect_candidates([new], beside=before)
    assert isinstance(changed, preflight.Preflight)
    assert changed.file.sha256 == sha256_of(tmp_path / "a.txt")
    assert isinstance(gone, BadFile)
    assert isinstance(added, preflight.Preflight), "an empty file belongs to others that have content"


def test_a_pdf_that_ends_the_child_does_not_hide_what_others_are(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Child(bounded.Child):
        """Dies of the second file."""

        def ask(self, request: bytes) -> bytes:
            if request.endswith(b"1.pdf"):
                self.close()
            return super().ask(request)

    monkeypatch.setattr(preflight, "Child", Child)
    found = asyncio.run(preflight.inspect_all([pdfs.sample(tmp_path, f"{n}.pdf") for n in range(4)]))
    assert [isinstance(each, BadFile) or each.pages for each in found] == [1, True, 1, 1]


def test_too_many_files_are_refused_before_any_is_read(tmp_path: Path) -> None:
    (tmp_path / "many").mkdir()
    for number in range(101):
        (tmp_path / "many" / f"{number}.txt").touch()
    with pytest.raises(BadInput, match="These are 101 files, more than 100"):
        asyncio.run(preflight.inspect_all([tmp_path / "many"]))
    with pytest.raises(BadFile, match="empty"):
        asyncio.run(preflight.inspect(tmp_path / "many" / "1.txt"))
