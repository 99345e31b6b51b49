"""Opens a script as one PDF, to show, save or print it."""

import asyncio
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import Final

from lms_desktop.assessment.annotations import UNITS_PER_POINT, Annotation
from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.files.annotated_pdf import export_annotated_pdf
from lms_desktop.client.paper.annotations import SCRIPT_FILE, ScriptGeometry
from lms_desktop.client.paper.scripts import read_page_image
from lms_desktop.client.records import LoadedRecord
from lms_desktop.client.session import Session
from lms_desktop.documents.paper.page_images import PageImage, compose_pdf
from lms_desktop.documents.preview.document import open_file
from lms_desktop.school.paper.scripts import Script, ScriptPage

MAX_CONCURRENT_PAGES: Final = 4


@dataclass(frozen=True, slots=True)
class ScriptDocument:
    """One version of a student's script, with a PDF of its pages in their final order and rotation.

    `AnnotatedView.show_script` displays it.
    """

    record: LoadedRecord[Script]
    pdf: bytes

    def geometry(self, page_sizes: Sequence[tuple[float, float]]) -> ScriptGeometry:
        """Return where annotations go, given the sizes in points that a PDF reader reports for `pdf`."""
        script = self.record.content
        sizes = []
        for page, shown in zip(script.pages, page_sizes, strict=True):
            width, height = (round(side * UNITS_PER_POINT) for side in shown)
            sizes.append((height, width) if page.quarter_turns % 2 else (width, height))
        return ScriptGeometry(self.record.row.item, script, tuple(sizes))


async def open_script(session: Session, record: LoadedRecord[Script]) -> ScriptDocument:
    """Download a script's scanned pages and combine them into a PDF. The script must have pages.

    A straightened page has its printed size. Any other keeps its proportions, with the longer side of A4.

    Raises:
        NodeRequestError: No computer that has a page is online.
        CannotDecryptError: A page fails verification.
        UserFacingError: A page's image is damaged.
    """
    images: dict[int, PageImage] = {}

    async def fetch(page: ScriptPage) -> None:
        jpeg = await read_page_image(session, page)
        images[page.id] = PageImage(jpeg, page.quarter_turns, _printed_size(page))

    pages = record.content.pages
    await run_concurrently(pages, fetch, limit=MAX_CONCURRENT_PAGES)
    return ScriptDocument(record, await asyncio.to_thread(compose_pdf, [images[page.id] for page in pages]))


def _printed_size(page: ScriptPage) -> tuple[float, float] | None:
    if page.printed is None or not page.reading.is_straightened:
        return None
    return page.printed.width / UNITS_PER_POINT, page.printed.height / UNITS_PER_POINT


async def export_script(document: ScriptDocument, stored: Sequence[Annotation]) -> bytes:
    """Return the PDF with the annotations from `load_script_annotations`. Raises `FileWriteError`."""
    if not stored:
        return document.pdf
    preview, opened = await open_file(document.pdf, SCRIPT_FILE)
    with closing(preview):
        placed = document.geometry(opened.sizes).place(stored) if opened.sizes else []
    return await export_annotated_pdf(SCRIPT_FILE, document.pdf, placed)
