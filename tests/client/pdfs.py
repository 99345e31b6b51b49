"""Builders of valid and malformed PDFs for tests."""

import io
import random
from pathlib import Path

from pypdf import PdfReader, PdfWriter
from pypdf.annotations import Rectangle
from pypdf.generic import (
    ArrayObject,
    BooleanObject,
    DictionaryObject,
    FloatObject,
    NameObject,
    NumberObject,
    PdfObject,
    StreamObject,
    TextStringObject,
)
from reportlab.pdfbase import pdfmetrics
from reportlab.pdfbase.ttfonts import TTFont
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.resources import resource

ANSWER = "forty-two"
ANNOTATION_COLOUR = "#ff0000"
PAGE_SIZE = (300, 200)
PAGE_TEXT = "x = 3², so it is → 9"


def sample(folder: Path, name: str = "work.pdf") -> Path:
    """Write a valid one-page PDF."""
    path = folder / name
    path.write_bytes(resource("courses", "sample-halving-1.pdf").read_bytes())
    return path


def unique(folder: Path, name: str, seed: int, size: int = 300_000) -> Path:
    """Write a blank page with `size` random bytes attached, so that it shares only its header with others."""
    writer = PdfWriter()
    writer.add_blank_page(595, 842)
    writer.add_attachment("data.bin", random.Random(seed).randbytes(size))
    return _write(writer, folder / name)


def grow_pdf(source: Path, destination: Path, extra: bytes) -> Path:
    """Copy a PDF and enlarge it by attaching `extra`."""
    writer = PdfWriter(clone_from=PdfReader(io.BytesIO(source.read_bytes())))
    writer.add_attachment("measurements.bin", extra)
    return _write(writer, destination)


def filled_worksheet(folder: Path, answer: str = ANSWER) -> Path:
    """Write a worksheet with a filled-in form field and a red square annotation in the middle."""
    buffer = io.BytesIO()
    canvas = Canvas(buffer, pagesize=(400, 400))
    canvas.acroForm.textfield(name="answer", value=answer, x=20, y=20, width=300, height=30)
    canvas.showPage()
    canvas.save()
    writer = PdfWriter(clone_from=PdfReader(buffer))
    appearance = StreamObject()
    appearance.set_data(b"1 0 0 rg 0 0 200 200 re f")
    appearance.update(
        {
            NameObject("/Subtype"): NameObject("/Form"),
            NameObject("/BBox"): ArrayObject(map(NumberObject, (0, 0, 200, 200))),
        }
    )
    annotation = Rectangle(rect=(100, 100, 300, 300))
    annotation[NameObject("/AP")] = DictionaryObject({NameObject("/N"): writer._add_object(appearance)})
    annotation[NameObject("/F")] = NumberObject(4)
    writer.add_annotation(0, annotation)
    return _write(writer, folder / f"worksheet {answer}.pdf")


def annotated(
    kind: str, *, form: bool = False, inherited: bool = False, rotation: int = 0, **entries: PdfObject
) -> bytes:
    """Return a page with `PAGE_TEXT` and a large red annotation that has no appearance stream.

    With `inherited`, the resources, size and rotation are set on the page tree instead of the page.
    """
    buffer = io.BytesIO()
    canvas = Canvas(buffer, pagesize=PAGE_SIZE)
    pdfmetrics.registerFont(TTFont("DejaVu", resource("fonts", "DejaVuSans.ttf")))
    canvas.setFont("DejaVu", 12)
    canvas.drawString(20, 180, PAGE_TEXT)
    if form:
        canvas.acroForm.textfield(name="answer", x=20, y=5, width=40, height=12)
    canvas.showPage()
    canvas.save()
    writer = PdfWriter(clone_from=PdfReader(buffer))
    page = writer.pages[0]
    page.rotate(rotation)
    if inherited:
        for key in ("/Resources", "/MediaBox", "/Rotate"):
            page["/Parent"][NameObject(key)] = page.pop(NameObject(key))  # type: ignore[index]
    annotation = {"Type": NameObject("/Annot"), "Subtype": NameObject(f"/{kind}"), "F": NumberObject(4)}
    annotation |= {"Rect": numbers(20, 60, 200, 140), "C": numbers(1, 0, 0), **entries}
    added = writer._add_object(
        DictionaryObject({NameObject(f"/{key}"): annotation[key] for key in annotation})
    )
    page[NameObject("/Annots")] = ArrayObject([*page.get("/Annots", ()), added])
    output = io.BytesIO()
    writer.write(output)
    return output.getvalue()


def with_hidden_layer(folder: Path) -> Path:
    """Write a page whose solution, a large red area, is on a hidden layer."""
    writer = PdfWriter(clone_from=PdfReader(sample(folder)))
    layer = writer._add_object(_dictionary(Type=NameObject("/OCG"), Name=TextStringObject("Solution")))
    solution = StreamObject()
    solution.set_data(b"/OC /Solution BDC 1 0 0 rg 0 0 600 800 re f EMC")
    page = writer.pages[0]
    page["/Resources"][NameObject("/Properties")] = _dictionary(Solution=layer)  # type: ignore[index]
    page[NameObject("/Contents")] = ArrayObject([page.raw_get("/Contents"), writer._add_object(solution)])
    layers = _dictionary(OCGs=ArrayObject([layer]), D=_dictionary(OFF=ArrayObject([layer])))
    writer.root_object[NameObject("/OCProperties")] = layers
    return _write(writer, folder / "layers.pdf")


def _dictionary(**entries: PdfObject) -> DictionaryObject:
    return DictionaryObject({NameObject(f"/{key}"): entry for key, entry in entries.items()})


def numbers(*values: float) -> ArrayObject:
    """Return a PDF array of numbers."""
    return ArrayObject(map(FloatObject, values))


def encrypted(folder: Path) -> Path:
    """Write a password-protected PDF."""
    writer = PdfWriter(clone_from=PdfReader(sample(folder)))
    writer.encrypt("secret", algorithm="AES-256")
    return _write(writer, folder / "encrypted.pdf")


def empty_owner_password(folder: Path) -> Path:
    """Write a PDF with a user password and an empty owner password. Only some viewers prompt for it."""
    writer = PdfWriter(clone_from=PdfReader(sample(folder)))
    writer.encrypt("secret", "\N{SOFT HYPHEN}", algorithm="AES-256")  # normalises to an empty password
    return _write(writer, folder / "half.pdf")


def edit_protected(folder: Path) -> Path:
    """Write a PDF that opens without a password but forbids editing, as past papers often do."""
    writer = PdfWriter(clone_from=PdfReader(sample(folder)))
    writer.encrypt("", "owner", algorithm="AES-256")
    return _write(writer, folder / "locked.pdf")


def truncated(folder: Path) -> Path:
    """Write the first half of a PDF."""
    data = sample(folder).read_bytes()
    path = folder / "truncated.pdf"
    path.write_bytes(data[: len(data) // 2])
    return path


def without_pages(folder: Path) -> Path:
    """Write a PDF with an empty page tree."""
    return _write(PdfWriter(), folder / "no-pages.pdf")


def dynamic_form(folder: Path) -> Path:
    """Write a dynamic XFA form, for which most viewers show only a "Please wait ..." page."""
    writer = PdfWriter(clone_from=PdfReader(sample(folder)))
    answers = StreamObject()
    answers.set_data(b"<xdp><answer>x = 3</answer></xdp>")
    form = {
        "/Fields": ArrayObject(),
        "/XFA": ArrayObject([TextStringObject("datasets"), writer._add_object(answers)]),
    }
    writer.root_object[NameObject("/AcroForm")] = DictionaryObject(
        {NameObject(key): value for key, value in form.items()}
    )
    writer.root_object[NameObject("/NeedsRendering")] = BooleanObject(True)
    return _write(writer, folder / "form.pdf")


def with_attachment(folder: Path, *, portfolio: bool = False) -> Path:
    """Write a PDF with another one attached. A portfolio has only a cover page of its own."""
    writer = PdfWriter(clone_from=PdfReader(sample(folder)))
    writer.add_attachment("part-a.pdf", sample(folder).read_bytes())
    if portfolio:
        writer.root_object[NameObject("/Collection")] = DictionaryObject()
    return _write(writer, folder / "portfolio.pdf")


def _write(writer: PdfWriter, path: Path) -> Path:
    output = io.BytesIO()
    writer.write(output)
    path.write_bytes(output.getvalue())
    return path
