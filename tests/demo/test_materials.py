"""How `demo --materials` selects files and reports the others."""

import os
import sys
from pathlib import Path

import pytest

from lms_desktop.demo.console import report
from lms_desktop.demo.course import MAX_BOOK_PAGES, exported_course, folder_course
from lms_desktop.demo.materials import FolderScan, derive_question, scan_folder
from lms_desktop.demo.nodes import DemoError
from lms_desktop.demo.tutoring import has_encoder
from lms_desktop.resources import resource
from lms_desktop.school import limits
from tests.support.async_tests import async_test
from tests.support.files.books import epub_book
from tests.support.files.course_exports import moodle_course, pack


def write(folder: Path, *names: str) -> None:
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("ten bytes.")


def titles(scan: FolderScan) -> dict[str, list[str]]:
    return {title: [material.title for material in section] for title, section in scan.sections.items()}


def note_on(scan: FolderScan, name: str) -> str:
    (message,) = (message for message, names in scan.notes.items() if name in names)
    return message


@async_test
async def test_subfolders_become_sections(tmp_path: Path) -> None:
    write(tmp_path, "syllabus.txt", "1. Cells/cell_walls.txt", "1. Cells/Lab/onions.txt")
    scan = await scan_folder(tmp_path)
    assert titles(scan) == {"": ["syllabus"], "1. Cells": ["cell walls"], "1. Cells / Lab": ["onions"]}
    assert not scan.notes


@async_test
async def test_each_unusable_file_is_reported_with_its_reason(tmp_path: Path) -> None:
    write(tmp_path, ".secret.txt", ".git/config", "fake.pdf", "out/run-1/notes.txt", "huge.txt")
    (tmp_path / "talk.mp3").write_bytes(b"ID3\x04" + bytes(6) + b"\xff\xfb\x90\x00" + bytes(413))
    (tmp_path / "empty.txt").touch()
    (tmp_path / "cut.pdf").write_bytes(resource("courses", "reefs.pdf").read_bytes()[:5000])
    os.truncate(tmp_path / "huge.txt", limits.MAX_UPLOAD_BYTES + 1)
    scan = await scan_folder(tmp_path, exclude=tmp_path / "out")
    assert titles(scan) == {"": ["talk"]}
    for name, reason in {
        ".secret.txt": "Hidden",
        ".git": "Hidden",
        "fake.pdf": "not a PDF",
        "cut.pdf": "incomplete",
        "empty.txt": "empty",
        "huge.txt": "maximum size",
        "out": "output folder",
        "talk.mp3": "the tutor cannot read this format",
    }.items():
        assert reason in note_on(scan, name)


@pytest.mark.skipif(sys.platform == "win32", reason="needs symbolic links and named pipes")
@async_test
async def test_link_cycles_broken_links_and_pipes_are_skipped(tmp_path: Path) -> None:
    (tmp_path / "cycle").symlink_to(tmp_path)
    (tmp_path / "broken.txt").symlink_to("nowhere")
    os.mkfifo(tmp_path / "pipe.txt")
    scan = await scan_folder(tmp_path)
    assert not scan.materials
    assert "Links" in note_on(scan, "cycle")
    assert "cannot be read" in note_on(scan, "broken.txt")
    assert "Skipped" in note_on(scan, "pipe.txt")


@pytest.mark.parametrize(("max_files", "max_bytes"), [(2, 1000), (1000, 20)])
@async_test
async def test_formats_that_the_tutor_reads_are_preferred_at_the_limit(
    tmp_path: Path, max_files: int, max_bytes: int
) -> None:
    write(tmp_path, *(f"{number}.mp3" for number in range(25)), "y.txt", "z.txt")
    scan = await scan_folder(tmp_path, max_files=max_files, max_bytes=max_bytes)
    assert titles(scan) == {"": ["y", "z"]}
    assert "at most" in note_on(scan, "0.mp3")
    assert list(scan.summary())[-1] == "  - and 15 more"


@pytest.mark.skipif(sys.platform != "linux", reason="other systems only have Unicode file names")
@async_test
async def test_names_in_a_legacy_encoding_are_accepted(tmp_path: Path) -> None:
    write(tmp_path, os.fsdecode("unité/café.txt".encode("latin-1")))
    assert titles(await scan_folder(tmp_path)) == {"unit": ["caf"]}


@pytest.mark.parametrize("name", ["missing", "file.txt"])
@async_test
async def test_missing_folder_or_plain_file_is_an_error(tmp_path: Path, name: str) -> None:
    write(tmp_path, "file.txt")
    with pytest.raises(DemoError, match="Give --materials a folder"):
        await scan_folder(tmp_path / name)


@async_test
async def test_the_question_is_about_a_sentence_or_else_a_title(tmp_path: Path) -> None:
    write(tmp_path, "Enzymes.txt")
    assert "“Enzymes”" in derive_question((await scan_folder(tmp_path)).materials)
    sentence = "Chloroplasts convert sunlight into chemical energy for the plant"
    (tmp_path / "plants.txt").write_text(f"{sentence}.\n\n6 CO2 + 6 H2O = C6H12O6 + 6 O2\n")
    assert f"“{sentence}”" in derive_question((await scan_folder(tmp_path)).materials)


def test_the_question_about_an_export_comes_from_a_visible_page(tmp_path: Path) -> None:
    backup, sentence = moodle_course(), "Chloroplasts convert sunlight into chemical energy for the plant"
    backup.add("page", "Hidden", content=f"{sentence} and its neighbours.")
    backup.section("Plants")
    backup.add("page", "Leaves", content=f"{sentence}.")
    (scratch := tmp_path / "scratch").mkdir()
    course = exported_course(pack(tmp_path / "a.mbz", backup.finish()), None, scratch)
    assert course.title == "Biology"
    assert f"“{sentence}”" in course.question


def test_unprintable_file_names_do_not_reach_the_terminal(capsys: pytest.CaptureFixture[str]) -> None:
    report("caf\udce9\a.txt")
    assert capsys.readouterr().out == "caf  .txt\n"


@async_test
async def test_the_tutor_reads_markdown_and_source_code_on_every_python(tmp_path: Path) -> None:
    write(tmp_path, "notes.md", "README.MD", "guide.rst", "C# basics.txt", "game.js")
    assert not (await scan_folder(tmp_path)).notes


@pytest.mark.skipif(sys.platform == "win32", reason="needs symbolic links")
def test_a_folder_that_links_to_itself_is_an_error(tmp_path: Path) -> None:
    loop = tmp_path / "loop"
    loop.symlink_to(loop)
    with pytest.raises(DemoError, match="Give --materials a folder"):
        folder_course(loop, None, exclude=loop)


def test_the_installed_encoder_is_recognised() -> None:
    assert has_encoder()


def test_a_zipped_folders_files_are_published(tmp_path: Path) -> None:
    (tmp_path / "scratch").mkdir()
    course = exported_course(
        pack(tmp_path / "a.zip", {"Cells.md": "They divide."}), "Why?", tmp_path / "scratch"
    )
    assert course.export is not None
    assert [(item.title, item.draft_reason) for item in course.export.model.items] == [("Cells", "")]


def test_the_start_of_a_long_book_is_taken(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "scratch").mkdir()
    files = epub_book({f"c{number}": "<p>Text</p>" for number in range(MAX_BOOK_PAGES + 1)})
    course = exported_course(pack(tmp_path / "a.epub", files), "Why?", tmp_path / "scratch")
    assert course.export is not None
    assert sum(item.text == "Text" for item in course.export.model.items) == MAX_BOOK_PAGES
    assert "--chapters" in capsys.readouterr().out
