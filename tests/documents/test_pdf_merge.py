"""Merging PDFs preserves each page's appearance, annotations and hidden layers."""

from pathlib import Path
from typing import Any

import pytest
from pypdf import PdfReader, PdfWriter

from lms_desktop.documents.pdf_merge import merge_pdfs
from tests.client import pdfs
from tests.documents.pdfium import open_with_forms


def render_page(path: Path, page: int = 0) -> Any:
    """Render a page with its annotations and form fields."""
    return open_with_forms(path)[page].render(scale=1).to_numpy()


def test_merged_pages_render_like_the_originals(tmp_path: Path) -> None:
    (tmp_path / "marked.pdf").write_bytes(pdfs.annotated("Square", form=True, inherited=True, rotation=90))
    parts = [
        pdfs.sample(tmp_path),
        pdfs.filled_worksheet(tmp_path, "seven"),
        pdfs.filled_worksheet(tmp_path, "eight"),
        pdfs.edit_protected(tmp_path),
        pdfs.with_hidden_layer(tmp_path),
        tmp_path / "marked.pdf",
    ]
    merge_pdfs(parts, tmp_path / "whole.pdf")
    for page, part in enumerate(parts):
        assert (render_page(tmp_path / "whole.pdf", page) == render_page(part)).all(), part.name


def test_form_fields_keep_their_values(tmp_path: Path) -> None:
    merge_pdfs(
        [pdfs.filled_worksheet(tmp_path, answer) for answer in ("seven", "eight")], tmp_path / "whole.pdf"
    )
    assert set(PdfReader(tmp_path / "whole.pdf").get_form_text_fields().values()) == {"seven", "eight"}


def test_pages_that_pypdf_cannot_copy_are_still_included(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    failed: list[PdfReader] = []

    def append(writer: PdfWriter, document: PdfReader) -> None:
        if not failed:
            failed.append(document)
            raise RecursionError
        original_append(writer, document)

    original_append = PdfWriter.append
    monkeypatch.setattr(PdfWriter, "append", append)
    merge_pdfs([pdfs.filled_worksheet(tmp_path), pdfs.sample(tmp_path)], tmp_path / "whole.pdf")
    assert failed
    assert (render_page(tmp_path / "whole.pdf") == render_page(pdfs.filled_worksheet(tmp_path))).all()
