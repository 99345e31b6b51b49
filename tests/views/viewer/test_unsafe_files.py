"""The app warns before it opens a file that could run code in another program."""

import pytest

from lms_desktop.views.viewer.file_actions import _security_warning


@pytest.mark.parametrize(
    ("name", "data", "title"),
    [
        ("essay.pdf", b"%PDF-1.7", None),
        ("essay.docx", b"word/document.xml", None),
        ("essay.docx", b"word/vbaProject.bin", "Open a document with macros?"),
        ("essay.DOCM", b"", "Open a document with macros?"),
        ("essay.pdf.exe", b"", "Open a potentially unsafe file?"),
        ("essay", b"", "Open a potentially unsafe file?"),
    ],
)
def test_programs_and_macros_need_a_confirmation(name: str, data: bytes, title: str | None) -> None:
    warning = _security_warning(name, data)
    assert (warning and warning.title) == title
