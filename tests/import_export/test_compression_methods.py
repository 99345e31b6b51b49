"""Damage is also reported in archives with a compression method that has its own type of error."""

import io
import zipfile
from pathlib import Path

import pytest

from lms_desktop.import_export.courses.package import Package
from lms_desktop.import_export.questions import reader
from lms_desktop.import_export.questions.reader import QuestionFileError

METHODS = {"lzma": zipfile.ZIP_LZMA, "zstd": zipfile.ZIP_ZSTANDARD}
each_method = pytest.mark.parametrize("method", METHODS.values(), ids=METHODS)


def damaged_zip(method: int) -> bytes:
    output = io.BytesIO()
    with zipfile.ZipFile(output, "w") as archive:
        archive.writestr("notes.txt", "Intact")
        archive.writestr("questions.xml", "<quiz>" + "question " * 500, method)
    data = output.getvalue()
    start = data.index(b"questions.xml") + len("questions.xml") + 4  # after the header that LZMA has
    return data[:start] + b"\xff" * 12 + data[start + 12 :]


@each_method
def test_course_skips_a_damaged_member(tmp_path: Path, method: int) -> None:
    source = tmp_path / "course.zip"
    source.write_bytes(damaged_zip(method))
    package = Package(source, tmp_path)
    assert list(package.paths) == ["notes.txt"]
    assert "damaged" in package.problem("questions.xml")


@each_method
def test_damaged_question_package_is_refused(method: int) -> None:
    with pytest.raises(QuestionFileError, match="damaged"):
        reader._ZipReader(damaged_zip(method)).read("questions.xml")
