"""PDF rendering includes every visible annotation and omits hidden content."""

import io
from collections.abc import Callable
from pathlib import Path
from queue import SimpleQueue
from typing import Any

import numpy as np
import pytest
from pypdf.generic import ArrayObject, DictionaryObject, NameObject, NumberObject, PdfObject, TextStringObject
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.documents.pdf_merge import merge_pdfs
from lms_desktop.documents.preview.document import PreviewDocument
from lms_desktop.documents.preview.messages import (
    FindRequest,
    RenderedPage,
    RenderRequest,
    TextRequest,
    TextSpan,
)
from lms_desktop.system.limited_process import ResourceLimitError, ResourceLimits
from lms_desktop.views.viewer import printing
from tests.client import pdfs
from tests.client.pdfs import numbers
from tests.views.viewer.printers import pdf_printer

DIAGONAL = numbers(30, 70, 190, 130)
QUAD_POINTS = numbers(20, 140, 200, 140, 20, 60, 200, 60)
ANSWER = "ł → Ω: a long answer that needs several lines, and ends here"
ANNOTATIONS: dict[str, dict[str, PdfObject]] = {
    "Ink": {"InkList": ArrayObject([DIAGONAL])},
    "Highlight": {"QuadPoints": QUAD_POINTS},
    "Underline": {"QuadPoints": QUAD_POINTS},
    "StrikeOut": {"QuadPoints": QUAD_POINTS},
    "Square": {},
    "Circle": {},
    "Line": {"L": DIAGONAL},
    "Polygon": {"Vertices": DIAGONAL},
    "PolyLine": {"Vertices": DIAGONAL},
    "FreeText": {"Contents": TextStringObject(ANSWER)},
    "Stamp": {"Contents": TextStringObject("Seen")},
    "Text": {},
    "Caret": {},
}
HIDDEN, NO_VIEW = 2, 32


class Rendering:
    """The pixels and text of a document's first page."""

    def __init__(self, data: bytes) -> None:
        document = PreviewDocument(data)
        self.size = document.open().sizes[0]
        width, height = map(round, self.size)
        pixels = document.request(RenderRequest(0, width, height), RenderedPage).pixels
        self.image = np.frombuffer(pixels, np.uint8).reshape(height, width, 4)[..., :3].astype(int)
        self.text = " ".join(document.request(TextRequest(0), str).split())
        document.close()

    @property
    def coloured_pixels(self) -> int:
        """The number of pixels that are neither grey nor white."""
        return int((self.image.max(2) - self.image.min(2) > 60).sum())


@pytest.mark.parametrize("form", [False, True], ids=["", "form"])
@pytest.mark.parametrize("kind", ANNOTATIONS)
def test_annotation_without_appearance_stream_is_rendered(kind: str, form: bool) -> None:
    page = Rendering(pdfs.annotated(kind, form=form, **ANNOTATIONS[kind]))
    assert page.coloured_pixels > 50
    assert page.text.startswith(pdfs.PAGE_TEXT)


def test_ink_annotation_outside_its_rect_is_rendered() -> None:
    inside, outside = (
        Rendering(pdfs.annotated("Ink", InkList=ArrayObject([DIAGONAL]), Rect=numbers(*sides)))
        for sides in ((30, 70, 190, 130), (0, 0, 20, 20))
    )
    assert (inside.image == outside.image).all()


@pytest.mark.parametrize("kind", ["Line", "PolyLine"])
def test_line_annotation_respects_width_and_arrowhead(kind: str) -> None:
    wide = {"BS": DictionaryObject({NameObject("/W"): NumberObject(4)})}
    arrow = {"LE": ArrayObject([NameObject("/None"), NameObject("/OpenArrow")])}
    thin, thick, pointed = (
        Rendering(pdfs.annotated(kind, **ANNOTATIONS[kind], **style)).coloured_pixels
        for style in ({}, wide, wide | arrow)
    )
    assert thin * 2 < thick < pointed < thick * 1.5


@pytest.mark.parametrize("flag", [HIDDEN, NO_VIEW])
@pytest.mark.parametrize("kind", ["Square", "Line", "FreeText"])
def test_hidden_annotation_is_not_rendered(kind: str, flag: int) -> None:
    page = Rendering(pdfs.annotated(kind, F=NumberObject(flag), **ANNOTATIONS[kind]))
    assert page.coloured_pixels == 0
    assert page.text == pdfs.PAGE_TEXT


def test_hidden_layer_is_not_rendered(tmp_path: Path) -> None:
    plain, layered = (
        Rendering(make(tmp_path).read_bytes()) for make in (pdfs.sample, pdfs.with_hidden_layer)
    )
    assert (plain.image == layered.image).all()


def test_free_text_annotation_is_extracted_in_full() -> None:
    assert ANSWER in Rendering(pdfs.annotated("FreeText", **ANNOTATIONS["FreeText"])).text


@pytest.mark.parametrize("rotation", [0, 90, 180, 270])
@pytest.mark.parametrize("kind", ["Text", "Highlight"])
def test_note_contents_are_rendered_in_margin(kind: str, rotation: int) -> None:
    note = {"T": TextStringObject("Ms Okafor"), "Contents": TextStringObject("Why? Show your working.")}
    page = Rendering(pdfs.annotated(kind, rotation=rotation, **ANNOTATIONS[kind], **note))
    assert "1 Ms Okafor: Why? Show your working." in page.text
    width, height = pdfs.PAGE_SIZE if rotation % 180 == 0 else pdfs.PAGE_SIZE[::-1]
    assert page.size[0] > width
    assert page.size[1] == height
    assert (page.image[:, width + 5 :].min(2) < 150).any(), "the margin must contain the note's text"


@pytest.mark.parametrize("rotation", [0, 90])
def test_page_inherits_attributes_from_page_tree(rotation: int) -> None:
    on_page, above = (
        Rendering(pdfs.annotated("Square", inherited=inherited, rotation=rotation))
        for inherited in (False, True)
    )
    assert above.text == on_page.text == pdfs.PAGE_TEXT
    assert (above.image == on_page.image).all()


@pytest.mark.parametrize("kind", ["Highlight", "Line", "FreeText"])
def test_annotations_survive_merging(tmp_path: Path, kind: str) -> None:
    (tmp_path / "a.pdf").write_bytes(pdfs.annotated(kind, inherited=True, **ANNOTATIONS[kind]))
    merge_pdfs([tmp_path / "a.pdf", pdfs.sample(tmp_path)], tmp_path / "whole.pdf")
    alone, joined = (Rendering((tmp_path / name).read_bytes()) for name in ("a.pdf", "whole.pdf"))
    assert (alone.image == joined.image).all()
    assert alone.text == joined.text


def test_annotations_are_printed(themed_app, tmp_path: Path) -> None:
    printing.print_pages(pdf_printer(tmp_path / "out.pdf"), pdfs.annotated("Line", **ANNOTATIONS["Line"]))
    assert Rendering((tmp_path / "out.pdf").read_bytes()).coloured_pixels > 50


def test_encrypted_document_is_rendered_with_annotations() -> None:
    locked = io.BytesIO()
    writer = pdfs.PdfWriter(clone_from=io.BytesIO(pdfs.annotated("Square", inherited=True)))
    writer.encrypt("", "owner", algorithm="AES-128")
    writer.write(locked)
    page = Rendering(locked.getvalue())
    assert page.coloured_pixels > 50
    assert page.text == pdfs.PAGE_TEXT


def test_hyphenated_word_is_rejoined_in_extracted_text() -> None:
    sheet = io.BytesIO()
    canvas = Canvas(sheet)
    canvas.drawString(72, 700, "This is an exam-")
    canvas.drawString(72, 686, "ple of a divided word.")
    canvas.save()
    assert Rendering(sheet.getvalue()).text == "This is an example of a divided word."


def _kill_renderer(document: PreviewDocument, monkeypatch: pytest.MonkeyPatch) -> None:
    document._process.close()


def _force_timeout(document: PreviewDocument, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(document._process, "_limits", ResourceLimits(0.0, 0))
    monkeypatch.setattr(document._process, "_responses", SimpleQueue())


@pytest.mark.parametrize("inject_fault", [_kill_renderer, _force_timeout])
def test_renderer_restarts_after_crash_or_timeout(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, inject_fault: Callable[..., Any]
) -> None:
    document = PreviewDocument(pdfs.sample(tmp_path).read_bytes())
    document.open()
    inject_fault(document, monkeypatch)
    with pytest.raises(ResourceLimitError):
        document.request(TextRequest(0), str)
    assert document.request(FindRequest(0, "the"), list[TextSpan])
    document.close()
