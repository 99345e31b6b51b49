"""`lms-desktop course inspect`, and the subprocess that it reads with."""

import json
from pathlib import Path

import pytest

from lms_desktop.cli.course import main
from lms_desktop.client.errors import InvalidFileError
from lms_desktop.client.import_export.reading import read_course
from lms_desktop.system.limited_process import ResourceLimits
from tests.support.async_tests import async_test
from tests.support.files.books import openstax_book
from tests.support.files.course_exports import moodle_course, pack
from tests.support.files.oatutor import small_collection


def test_inspect_reports_every_item(tmp_path: Path) -> None:
    backup = moodle_course()
    backup.attach(backup.add("resource", "Slides"), "mod_resource/content", "slides.pdf", b"%PDF-1.4 cut")
    assert (
        main(["inspect", str(pack(tmp_path / "a.mbz", backup.finish())), "--json", str(tmp_path / "out")])
        == 0
    )
    report = json.loads((tmp_path / "out").read_text())
    items = {
        item["title"]: (item["kind"], item["published"], item["status"], item["notes"])
        for item in report["items"]
    }
    assert report["questions"] == 4
    assert items["Cells"] == ("page", True, "ready", [])
    assert items["Test"][:3] == ("quiz", True, "ready")
    assert items["Game"][:3] == ("other", True, "skipped")
    assert items["Slides"] == ("file", False, "skipped", ["slides.pdf: The PDF is incomplete."])


@pytest.mark.parametrize(
    ("name", "message"), [("missing.mbz", "Check the path"), ("text.mbz", "not a course export")]
)
def test_an_unusable_file_gets_a_message(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], name: str, message: str
) -> None:
    (tmp_path / "text.mbz").write_text("Please sign in")
    assert main(["inspect", str(tmp_path / name)]) == 2
    assert message in capsys.readouterr().err


@async_test
async def test_the_reader_is_stopped_at_its_memory_limit(tmp_path: Path) -> None:
    source = pack(tmp_path / "a.mbz", moodle_course().finish())
    (scratch := tmp_path / "scratch").mkdir()
    with pytest.raises(InvalidFileError, match="too much time or memory"):
        await read_course(source, scratch, limits=ResourceLimits(60, 1 << 20, poll_s=0))


@async_test
async def test_students_files_do_not_stay_on_disk(tmp_path: Path) -> None:
    (scratch := tmp_path / "scratch").mkdir()
    await read_course(pack(tmp_path / "a.mbz", moodle_course().finish()), scratch)
    contents = {path.read_bytes() for path in scratch.iterdir()}
    assert b"Method:" in contents
    assert b"SECRET submission" not in contents


def test_inspect_reads_chosen_chapters_and_shows_the_licence(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    book = str(pack(tmp_path / "book", openstax_book()))
    assert main(["inspect", book, "--chapters", "motion", "--chapters", "heat"]) == 0
    report = capsys.readouterr().out
    assert "creativecommons.org/licenses/by/4.0" in report
    assert [title in report for title in ("1 Motion", "2 Forces", "3 Heat")] == [True, False, True]


def test_inspect_shows_a_folders_files_as_drafts(tmp_path: Path) -> None:
    folder = pack(tmp_path / "course", {"Soluciones.md": "x = 4", "Notes.md": "x"})
    assert main(["inspect", str(folder), "--json", str(tmp_path / "out")]) == 0
    assert [item["draft"] for item in json.loads((tmp_path / "out").read_text())["items"]] == [True, True]


def test_inspect_reads_the_matching_lessons_of_oatutor(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    archive = str(pack(tmp_path / "content.zip", small_collection().files))
    assert main(["inspect", archive, "--lessons", "algebra"]) == 0
    report = capsys.readouterr().out
    assert "Questions: 2." in report
    assert "Practice (cube2)" in report
    assert main(["inspect", archive, "--lessons", "botany"]) == 2
