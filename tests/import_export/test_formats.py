"""A known format is never read as a folder of course files."""

from pathlib import Path

import pytest

from lms_desktop.import_export.courses.formats import is_export
from lms_desktop.import_export.courses.model import CourseFileError
from tests.support.files.course_exports import pack, read_source


@pytest.mark.parametrize(
    ("name", "member", "content"),
    [
        ("H5P", "h5p.json", "{}"),
        ("SCORM", "imsmanifest.xml", '<manifest><resource adlcp:scormType="sco"/></manifest>'),
        ("Open edX", "course.xml", '<course url_name="2026" org="School"/>'),
        ("Perseus", "exercise.json", '{"all_assessment_items": []}'),
        ("Kolibri", "content/databases/abc.sqlite3", ""),
        ("Microsoft Office", "[Content_Types].xml", "<Types/>"),
        ("OpenDocument", "mimetype", "application/vnd.oasis.opendocument.text"),
    ],
)
def test_a_package_is_refused_by_name(tmp_path: Path, name: str, member: str, content: str) -> None:
    files = {member: content, "index.html": "Text"}
    wrapped = {f"inner/{path}": data for path, data in files.items()}
    for source in (
        pack(tmp_path / "a.zip", files),
        pack(tmp_path / "b.zip", wrapped),
        pack(tmp_path / "c", files),
    ):
        assert is_export(source)
        with pytest.raises(CourseFileError, match=name):
            read_source(source, tmp_path)
    model = read_source(pack(tmp_path / "d", {**wrapped, "Notes.md": "Text"}), tmp_path).model
    assert [item.title for item in model.items] == ["Notes"]
    assert name in model.notes[0]


@pytest.mark.parametrize(("name", "start"), [("ZIM", b"ZIM\x04"), ("PDF", b"%PDF-1.7")])
def test_a_file_is_refused_by_name(tmp_path: Path, name: str, start: bytes) -> None:
    (tmp_path / "download").write_bytes(start + bytes(100))
    with pytest.raises(CourseFileError, match=name):
        read_source(tmp_path / "download", tmp_path)


def test_a_common_file_name_alone_is_no_format(tmp_path: Path) -> None:
    folder = pack(tmp_path / "a", {"course.xml": "<course/>", "exercise.json": "[]"})
    assert not is_export(folder)
    assert len(read_source(folder, tmp_path).model.items) == 2


def test_a_stray_marker_is_named_so_that_the_folder_can_be_imported(tmp_path: Path) -> None:
    with pytest.raises(CourseFileError, match=r"geogebra\.xml"):
        read_source(pack(tmp_path / "a", {"geogebra.xml": "", "Notes.md": "Text"}), tmp_path)
    folder = pack(tmp_path / "b", {"Unit/collection.anki2": "", "Notes.md": "Text"})
    assert "collection.anki2" in read_source(folder, tmp_path).model.notes[0]
