"""Hindi and Arabic course files, with the faults that real ones have."""

import re
from collections.abc import Mapping
from io import BytesIO
from pathlib import Path

from pypdf import PdfWriter
from pypdf.generic import DecodedStreamObject, DictionaryObject, NameObject
from reportlab.pdfbase.pdfmetrics import registerFont
from reportlab.pdfbase.ttfonts import TTFont
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.resources import resource

HINDI_LESSON = "पौधों को बढ़ने के लिए पानी चाहिए। जड़ें मिट्टी से पानी सोखती हैं। पत्तियाँ धूप से अपना भोजन बनाती हैं।"
HINDI_LINE = "कमल का पौधा तालाब के पानी पर उगता है।"  # legible without shaping
ENGLISH_LINE = "The lotus grows in ponds, and its leaves are up to 61 cm wide."
ARABIC_LINE = "تتكون الخلايا الحية من غشاء وسيتوبلازم ونواة تحمل المادة الوراثية."


def _stream(text: str) -> DecodedStreamObject:
    stream = DecodedStreamObject()
    stream.set_data(text.encode())
    return stream


def _set_unicode(writer: PdfWriter, letters: Mapping[int, str]) -> None:
    """Replace the meaning of the character codes of every font."""
    pairs = " ".join(f"<{code:02x}> <{text.encode('utf-16-be').hex()}>" for code, text in letters.items())
    cmap = writer._add_object(_stream(f"begincmap {len(letters)} beginbfchar {pairs} endbfchar endcmap"))
    fonts: DictionaryObject = writer.pages[0].get("/Resources", {})["/Font"]
    for font in fonts.values():
        font.get_object()[NameObject("/ToUnicode")] = cmap


def one_line(text: str, font: str = "Courier") -> PdfWriter:
    """Return a small page in a standard or a bundled font."""
    if font.endswith(".ttf"):
        registerFont(TTFont(font, resource("fonts", font)))
    data = BytesIO()
    canvas = Canvas(data, (800, 800))
    canvas.setFont(font, 16)
    canvas.drawString(40, 700, text)
    canvas.save()
    return PdfWriter(clone_from=data)


def painted_pdf(path: Path, glyphs: list[str], operators: str = "{} Tj") -> Path:
    """Paint glyphs from left to right. Each stands for one or more letters."""
    codes = {glyph: 32 if glyph == " " else 65 + n for n, glyph in enumerate(dict.fromkeys(glyphs))}
    writer = one_line("")
    _set_unicode(writer, {code: glyph for glyph, code in codes.items()})
    painted = operators.format(f"<{bytes(codes[glyph] for glyph in glyphs).hex()}>")
    writer.pages[0][NameObject("/Contents")] = writer._add_object(
        _stream(f"BT /F2 12 Tf 20 50 Td {painted} ET")
    )
    writer.write(path)
    return path


def arabic_pdf(path: Path) -> Path:
    """Write `ARABIC_LINE` as PowerPoint does, with one glyph for lam-alef."""
    return painted_pdf(path, re.findall("لا|.", ARABIC_LINE)[::-1])


def legacy_font_pdf(path: Path) -> Path:
    """Write a page that shows `HINDI_LINE` but has Latin nonsense as its text, and a real English page."""
    writer = one_line(HINDI_LINE, "NotoSansDevanagari-Regular.ttf")
    _set_unicode(writer, {code: chr(ord("a") + code) for code in range(26)})
    writer.add_page(one_line(ENGLISH_LINE, "DejaVuSans.ttf").pages[0])
    writer.write(path)
    return path
