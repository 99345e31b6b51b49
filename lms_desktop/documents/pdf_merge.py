"""Merge PDFs without re-rendering, preserving annotations, form values, hidden layers and attachments.

pypdf copies the pages. Forms, optional content and attachments are document-level and are merged here. PDFium
rewrites each input first, because it tolerates more malformed files than pypdf.
"""

import io
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

from pypdf import PdfReader, PdfWriter
from pypdf.generic import ArrayObject, BooleanObject, DictionaryObject, NameObject, TextStringObject


def merge_pdfs(parts: Sequence[Path], destination: Path) -> None:
    """Concatenate PDFs in order.

    Raises:
        OSError: A file cannot be read or written.
        PdfiumError: An input is not a valid PDF.
    """
    merged = PdfWriter()
    hidden = ArrayObject()
    for number, part in enumerate(parts, 1):
        document = _append(merged, part, number)
        _merge_form_resources(merged, document)
        hidden += _hidden_layers(merged, document)
        for name, contents in document.attachments.items():
            for content in contents:
                merged.add_attachment(name, content)
    if hidden:
        default_config = DictionaryObject({NameObject("/OFF"): hidden})
        layers = DictionaryObject({NameObject("/OCGs"): hidden, NameObject("/D"): default_config})
        merged.root_object[NameObject("/OCProperties")] = layers
    merged.write(destination)


def load_pdf(data: bytes) -> PdfReader:
    """Open a PDF with pypdf after PDFium has repaired and decrypted it. Raises `PdfiumError`."""
    return _load(_rewrite_with_pdfium(data))


def _append(merged: PdfWriter, part: Path, number: int) -> PdfReader:
    try:
        document = _load(_rewrite_with_pdfium(part))
        for field in _get_array(_get_dictionary(document.root_object, "/AcroForm"), "/Fields"):
            # Fields with the same name share a value, so two copies of a worksheet need distinct names.
            field = field.get_object()
            field[NameObject("/T")] = TextStringObject(f"{field.get('/T', '')} ({number})")
        merged.append(document)
    except Exception:  # pypdf failed on a malformed file; fall back to pages and annotations
        document = _load(_rewrite_with_pdfium(part, pages_only=True))
        merged.append(document)
    return document


def _load(buffer: io.BytesIO) -> PdfReader:
    document = PdfReader(buffer)
    for page in document.pages:
        if annotations := _get_array(page, "/Annots"):  # pypdf cannot handle null annotations
            valid = (
                annotation
                for annotation in annotations
                if isinstance(annotation.get_object(), DictionaryObject)
            )
            page[NameObject("/Annots")] = ArrayObject(valid)
    return document


def _rewrite_with_pdfium(part: Path | bytes, *, pages_only: bool = False) -> io.BytesIO:
    """Return the document without encryption, or only its pages and their annotations."""
    import pypdfium2
    from pypdfium2 import raw

    buffer = io.BytesIO()
    with closing(pypdfium2.PdfDocument(part)) as document:
        if pages_only:
            with closing(pypdfium2.PdfDocument.new()) as pages:
                pages.import_pages(document)
                pages.save(buffer)
        else:
            document.save(buffer, flags=raw.FPDF_REMOVE_SECURITY)
    return buffer


def _merge_form_resources(merged: PdfWriter, document: PdfReader) -> None:
    """Copy the fonts and encodings that the document's form fields use."""
    form, source_form = (_get_dictionary(pdf.root_object, "/AcroForm") for pdf in (merged, document))
    form.pop("/XFA", None)  # it refers to one input's fields by their old names
    if source_form.get("/NeedAppearances"):
        form[NameObject("/NeedAppearances")] = BooleanObject(True)
    for kind in ("/Font", "/Encoding"):
        for name, entry in _get_dictionary(_get_dictionary(source_form, "/DR"), kind).items():
            resources = form.setdefault(NameObject("/DR"), DictionaryObject()).get_object()
            value = resources.setdefault(NameObject(kind), DictionaryObject()).get_object()
            if name not in value:
                value[NameObject(name)] = entry.clone(merged)


def _hidden_layers(merged: PdfWriter, document: PdfReader) -> ArrayObject:
    """Return the document's hidden optional content groups, cloned into `merged`."""
    layers = _get_dictionary(document.root_object, "/OCProperties")
    default_config = _get_dictionary(layers, "/D")
    off = _get_array(default_config, "/OFF")
    if default_config.get("/BaseState") == "/OFF":
        off = ArrayObject(
            layer for layer in _get_array(layers, "/OCGs") if layer not in _get_array(default_config, "/ON")
        )
    return ArrayObject(layer.clone(merged) for layer in off)


def _get_dictionary(parent: DictionaryObject, key: str) -> DictionaryObject:
    """Return `parent[key]`, or an empty dictionary if it is missing or has another type."""
    value = parent.get(key, parent).get_object()
    return value if value is not parent and isinstance(value, DictionaryObject) else DictionaryObject()


def _get_array(parent: DictionaryObject, key: str) -> ArrayObject:
    value = parent.get(key, parent).get_object()
    return value if isinstance(value, ArrayObject) else ArrayObject()
