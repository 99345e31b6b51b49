"""Puts the teacher's own PDF between the corner codes. Each page is stored once, as a form XObject."""

import io
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from functools import cached_property
from typing import Any, Final

import pypdfium2
from PIL import Image
from pypdfium2 import raw
from PySide6.QtCore import QSizeF, Qt

from lms_desktop.documents.paper.printing import PrintError
from lms_desktop.documents.paper.typesetting.pages import body_rect
from lms_desktop.documents.paper.typesetting.pieces import PT
from lms_desktop.documents.pdf_check import has_trailer, placeholder_kind
from lms_desktop.documents.pdf_merge import load_pdf
from lms_desktop.documents.preview.messages import OpenRequest, RenderRequest
from lms_desktop.documents.preview.pdf_render import PdfHandler
from lms_desktop.i18n import _, override_language

RASTER_SIDE: Final = 3_000  # pixels along the longer side, which is over 300 dpi once it is scaled
_UNPRINTED_ANNOTATIONS: Final = (raw.FPDF_ANNOT_LINK, raw.FPDF_ANNOT_POPUP)


class OwnPdf:
    """The teacher's PDF. The constructor and the methods raise `PrintError` if it cannot be read."""

    @override_language(None)
    def __init__(self, data: bytes) -> None:
        if not has_trailer(data):  # PDFium may open it, with some pages empty
            raise _damaged_error()
        self._data = data
        with _pdf_errors():
            self._document = pypdfium2.PdfDocument(data)
            reader = load_pdf(data)
            self._has_layers = "/OCProperties" in reader.root_object
            is_placeholder = bool(placeholder_kind(reader))
        if is_placeholder:
            raise PrintError(
                _("The PDF is a form or portfolio that only some programs can show."),
                hint=_("Print it to a new PDF, then choose that file."),
            )
        self.page_count = len(self._document)
        self._sources: list[tuple[Any, int]] = []

    @override_language(None)
    def load_next_page(self, paper: QSizeF) -> QSizeF:
        """Load the next page of the teacher's PDF, and return the size `paper` in that page's orientation.

        A form XObject has no annotations, form values or hidden layers. A page that may have any is therefore
        replaced by an image of what the viewer shows.
        """
        number = len(self._sources)
        with _pdf_errors(), closing(self._document[number]) as page:
            width, height = page.get_size()
            if self._has_layers or _has_annotations(page):
                self._sources.append((self._rasterize(number, width, height), 0))
            else:
                self._sources.append((self._document, number))
        return paper.transposed() if width > height else paper

    @override_language(None)
    def place(self, frames: bytes, pages_per_copy: int) -> bytes:
        """Return the PDF `frames` with the teacher's pages drawn onto each copy.

        `frames` has every copy's pages, so far with only their headers and corner codes.
        """
        with _pdf_errors(), closing(pypdfium2.PdfDocument(frames)) as output:
            for number, (source, index) in enumerate(self._sources):
                form = source.page_as_xobject(index, output)
                size = QSizeF(*source.get_page_size(index))
                for target in range(number, len(output), pages_per_copy):
                    with closing(output[target]) as page:
                        placed = form.as_pageobject()
                        placed.transform(_fit(size, QSizeF(*page.get_size())))
                        page.insert_obj(placed)
                        page.gen_content()
            result = io.BytesIO()
            output.save(result)
        return result.getvalue()

    @cached_property
    def _viewer(self) -> tuple[PdfHandler, Sequence[tuple[float, float]]]:
        handler = PdfHandler(OpenRequest("", self._data, {}))
        return handler, handler.describe().sizes

    def _rasterize(self, number: int, width: float, height: float) -> Any:
        handler, sizes = self._viewer
        scale = RASTER_SIDE / max(sizes[number])
        shown = (max(round(sizes[number][0] * scale), 1), max(round(height * scale), 1))
        rendered = handler.handle(RenderRequest(number, *shown))
        image = Image.frombytes("RGB", shown, rendered.pixels, "raw", "BGRX")
        # The viewer lists the text of sticky notes in an added margin. They are not meant for students.
        image = image.crop((0, 0, max(int(width * scale) - 1, 1), shown[1]))
        pdf = io.BytesIO()
        image.save(pdf, "PDF", resolution=72 * scale, quality=92)
        return pypdfium2.PdfDocument(pdf.getvalue())


def _has_annotations(page: Any) -> bool:
    for index in range(raw.FPDFPage_GetAnnotCount(page)):
        annotation = raw.FPDFPage_GetAnnot(page, index)
        subtype = raw.FPDFAnnot_GetSubtype(annotation)
        raw.FPDFPage_CloseAnnot(annotation)
        if subtype not in _UNPRINTED_ANNOTATIONS:
            return True
    return False


def _fit(size: QSizeF, paper: QSizeF) -> Any:
    """Return the matrix that scales a page to the top centre of the paper's body. Sizes are in points."""
    area = body_rect(paper * PT)
    fitted = size.scaled(area.size() / PT, Qt.AspectRatioMode.KeepAspectRatio)
    scale = fitted.width() / size.width()
    left = (paper.width() - fitted.width()) / 2
    bottom = paper.height() - area.top() / PT - fitted.height()
    return pypdfium2.PdfMatrix().scale(scale, scale).translate(left, bottom)


@contextmanager
def _pdf_errors() -> Iterator[None]:
    try:
        yield
    except MemoryError:
        raise
    except Exception as error:  # a malformed file can make pypdf raise anything
        if getattr(error, "err_code", None) in (raw.FPDF_ERR_PASSWORD, raw.FPDF_ERR_SECURITY):
            raise PrintError(
                _("The PDF is password-protected."),
                hint=_("Save a copy without a password, then choose that file."),
            ) from error
        raise _damaged_error() from error


def _damaged_error() -> PrintError:
    return PrintError(
        _("The PDF is damaged and cannot be opened."), hint=_("Save it again, then choose that file.")
    )
