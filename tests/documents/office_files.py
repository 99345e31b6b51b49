"""Builds small office documents. Everything that they hide contains the word `SECRET`."""

import io
import struct
import zipfile
from collections.abc import Mapping

import openpyxl

SECRET = "Zanzibar"
CODE = ("while n != 0:", "    n = n - 1", "print(n)")
TABLE = (("Unit", "Bits"), ("nibble", "4"))
STACK = "A stack returns the newest value first, and pop takes the top value off."
ENCRYPTED = (b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1" + "EncryptedPackage".encode("utf-16-le")).ljust(512, b"\0")
"""Has the signature and stream name of a password-protected Office Open XML file."""
LEGACY = b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1".ljust(512, b"\0")
"""Has the signature of a .doc or .ppt file."""
FORMULA = (
    '<math xmlns="http://www.w3.org/1998/Math/MathML" display="block"><semantics><mi>x</mi>'
    '<annotation encoding="StarMath 5.0">x</annotation></semantics></math>'
)

_OOXML = "http://schemas.openxmlformats.org"
_RELATIONSHIPS = f"{_OOXML}/officeDocument/2006/relationships"
NAMESPACES = (
    f'xmlns:w="{_OOXML}/wordprocessingml/2006/main" xmlns:a="{_OOXML}/drawingml/2006/main" '
    f'xmlns:p="{_OOXML}/presentationml/2006/main" xmlns:m="{_OOXML}/officeDocument/2006/math" '
    f'xmlns:r="{_RELATIONSHIPS}"'
)
_ODF = "urn:oasis:names:tc:opendocument:xmlns"


def zipped(parts: Mapping[str, str | bytes]) -> bytes:
    output = io.BytesIO()
    with zipfile.ZipFile(output, "w") as archive:
        for name, content in parts.items():
            archive.writestr(zipfile.ZipInfo(name), content)
    return output.getvalue()


def unzipped(data: bytes) -> dict[str, bytes]:
    with zipfile.ZipFile(io.BytesIO(data)) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


def _relationships(kind: str, *targets: str) -> str:
    links = "".join(
        f'<Relationship Id="rId{number}" Type="{_RELATIONSHIPS}/{kind}" Target="{target}"/>'
        for number, target in enumerate(targets, 1)
    )
    return f'<Relationships xmlns="{_OOXML}/package/2006/relationships">{links}</Relationships>'


def _ooxml(content_type: str, parts: dict[str, str]) -> bytes:
    main, prefix = next(iter(parts)), "application/vnd.openxmlformats"
    types = (
        f'<Types xmlns="{_OOXML}/package/2006/content-types">'
        f'<Default Extension="rels" ContentType="{prefix}-package.relationships+xml"/>'
        '<Default Extension="xml" ContentType="application/xml"/>'
        f'<Override PartName="/{main}" '
        f'ContentType="{prefix}-officedocument.{content_type}.main+xml"/></Types>'
    )
    return zipped(
        {"[Content_Types].xml": types, "_rels/.rels": _relationships("officeDocument", main), **parts}
    )


def _wrap(tag: str, *contents: str) -> str:
    return "".join(f"<{tag}>{content}</{tag.split()[0]}>" for content in contents)


def docx() -> bytes:
    """Two pages: a power, a fraction, `CODE` and `TABLE`, then `STACK`."""

    def run(text: str, properties: str = "") -> str:
        return f'<w:r><w:rPr>{properties}</w:rPr><w:t xml:space="preserve">{text}</w:t></w:r>'

    fraction = "<m:num><m:r><m:t>3</m:t></m:r></m:num><m:den><m:r><m:t>4</m:t></m:r></m:den>"
    rows = (_wrap("w:tc", *(_wrap("w:p", run(cell)) for cell in row)) for row in TABLE)
    body = (
        _wrap(
            "w:p",
            run("A byte has 2") + run("8", '<w:vertAlign w:val="superscript"/>') + run(" values."),
            run("Six bits are") + f"<m:oMath><m:f>{fraction}</m:f></m:oMath>" + run("of a byte."),
            run(SECRET, "<w:vanish/>") + run(SECRET, '<w:rStyle w:val="Answer"/>'),
            f"<w:del><w:r><w:delText>{SECRET}</w:delText></w:r></w:del>",
            *(run(line, '<w:rFonts w:ascii="Consolas"/>') for line in CODE),
        )
        + _wrap("w:tbl", _wrap("w:tblGrid", '<w:gridCol w:w="3000"/>' * 2) + _wrap("w:tr", *rows))
        + _wrap("w:p", '<w:r><w:br w:type="page"/></w:r>', run(STACK, '<w:vanish w:val="0"/>'))
    )
    styles = (
        '<w:style w:type="character" w:styleId="Key"><w:name w:val="Key"/>'
        "<w:rPr><w:vanish/></w:rPr></w:style>"
        '<w:style w:type="character" w:styleId="Answer"><w:name w:val="Answer"/>'
        '<w:basedOn w:val="Key"/></w:style>'
    )
    parts = {
        "word/document.xml": _wrap(f"w:document {NAMESPACES}", _wrap("w:body", body)),
        "word/styles.xml": _wrap(f"w:styles {NAMESPACES}", styles),
        "word/_rels/document.xml.rels": _relationships("styles", "styles.xml"),
    }
    return _ooxml("wordprocessingml.document", parts)


def numbered_docx(body: str, numbering: str) -> bytes:
    parts = {
        "word/document.xml": _wrap(f"w:document {NAMESPACES}", _wrap("w:body", body)),
        "word/numbering.xml": _wrap(f"w:numbering {NAMESPACES}", numbering),
        "word/_rels/document.xml.rels": _relationships("numbering", "numbering.xml"),
    }
    return _ooxml("wordprocessingml.document", parts)


def pptx() -> bytes:
    """Three slides: a power and `CODE`, a hidden one, and `STACK`."""

    def run(text: str, baseline: int = 0, font: str = "Arial") -> str:
        return (
            f'<a:r><a:rPr baseline="{baseline}"><a:latin typeface="{font}"/></a:rPr><a:t>{text}</a:t></a:r>'
        )

    def shape(*paragraphs: str, hidden: int = 0) -> str:
        return (
            f'<p:sp><p:nvSpPr><p:cNvPr id="{2 + hidden}" name="T" hidden="{hidden}"/><p:cNvSpPr txBox="1"/>'
            '<p:nvPr/></p:nvSpPr><p:spPr><a:xfrm><a:off x="500000" y="500000"/>'
            '<a:ext cx="8000000" cy="4000000"/></a:xfrm></p:spPr>'
            f"<p:txBody><a:bodyPr/>{_wrap('a:p', *paragraphs)}</p:txBody></p:sp>"
        )

    def slide(tag: str, shapes: str) -> str:
        return _wrap(f"{tag} {NAMESPACES}", f"<p:cSld><p:spTree>{shapes}</p:spTree></p:cSld>")

    power = run("A byte has 2") + run("8", 30000) + run(" values.")
    order = "".join(f'<p:sldId id="{255 + number}" r:id="rId{number}"/>' for number in (1, 2, 3))
    parts = {
        "ppt/presentation.xml": _wrap(
            f"p:presentation {NAMESPACES}",
            _wrap("p:sldIdLst", order) + '<p:sldSz cx="9144000" cy="5143500"/>',
        ),
        "ppt/_rels/presentation.xml.rels": _relationships(
            "slide", *(f"slides/slide{n}.xml" for n in (3, 2, 1))
        ),
        "ppt/slides/slide3.xml": slide("p:sld", shape(power, *(run(line, font="Courier") for line in CODE))),
        "ppt/slides/slide2.xml": slide('p:sld show="0"', shape(run(SECRET))),
        "ppt/slides/slide1.xml": slide("p:sld", shape(run(STACK)) + shape(run(SECRET), hidden=1)),
        "ppt/slides/_rels/slide1.xml.rels": _relationships("notesSlide", "../notesSlides/notesSlide1.xml"),
        "ppt/notesSlides/notesSlide1.xml": slide("p:notes", shape(run(SECRET))),
    }
    return _ooxml("presentationml.presentation", parts)


def xlsx() -> bytes:
    """`TABLE`, with a hidden column, row and sheet."""
    workbook = openpyxl.Workbook()
    sheet, answers = workbook.active, workbook.create_sheet("Answers")
    for row in (*TABLE, (SECRET,)):
        sheet.append([*row, SECRET])
    sheet.column_dimensions["C"].hidden = sheet.row_dimensions[3].hidden = True
    answers.append([SECRET])
    answers.sheet_state = "hidden"
    output = io.BytesIO()
    workbook.save(output)
    return output.getvalue()


def odf(kind: str, body: str, parts: Mapping[str, str | bytes] = {}, more_styles: str = "") -> bytes:
    """An OpenDocument text, presentation or spreadsheet."""
    names = {name: name for name in ("office", "text", "style", "table", "presentation")}
    names |= {"draw": "drawing", "fo": "xsl-fo-compatible", "svg": "svg-compatible"}
    namespaces = " ".join(f'xmlns:{prefix}="{_ODF}:{name}:1.0"' for prefix, name in names.items())
    styles = "".join(
        _wrap(
            f'style:style style:name="{name}" style:family="{family}"',
            f"<style:{family}-properties {value}/>",
        )
        for name, family, value in (
            ("Raised", "text", 'style:text-position="super 58%"'),
            ("Dingbat", "text", 'fo:font-family="Wingdings"'),
            ("Hidden", "text", 'text:display="none"'),
            ("Skipped", "drawing-page", 'presentation:visibility="hidden"'),
            ("Answers", "table", 'table:display="false"'),
        )
    )
    media_type = f"application/vnd.oasis.opendocument.{kind}"
    entries = "".join(
        f'<manifest:file-entry manifest:full-path="{path}" manifest:media-type="{value}"/>'
        for path, value in (("/", media_type), ("content.xml", "text/xml"))
    )
    content = _wrap("office:automatic-styles", styles + more_styles) + _wrap(
        "office:body", _wrap(f"office:{kind}", body)
    )
    root = f'office:document-content {namespaces} xmlns:xlink="http://www.w3.org/1999/xlink"'
    manifest = _wrap(f'manifest:manifest xmlns:manifest="{_ODF}:manifest:1.0"', entries)
    return zipped(
        {
            "mimetype": media_type,
            "content.xml": _wrap(root, content),
            "META-INF/manifest.xml": manifest,
            **parts,
        }
    )


_ODF_TEXT = _wrap(
    "text:p",
    'A byte has 2<text:span text:style-name="Raised">8</text:span>'
    f'<text:span text:style-name="Hidden">{SECRET}</text:span> values.',
    *(line.replace("    ", '<text:s text:c="4"/>') for line in CODE),
)
_ODF_SECRET = _wrap("text:p", SECRET)


def _odf_table(*rows: tuple[str, ...], style: str = "Plain") -> str:
    cells = (_wrap("table:table-cell", *(_wrap("text:p", cell) for cell in row)) for row in rows)
    columns = '<table:table-column table:number-columns-repeated="2"/>'
    return _wrap(f'table:table table:style-name="{style}"', columns + _wrap("table:table-row", *cells))


def odf_frame(content: str, anchor: str = "as-char") -> str:
    return _wrap(f'draw:frame text:anchor-type="{anchor}"', content)


def odt() -> bytes:
    comment = _wrap("text:p", _wrap("office:annotation", _ODF_SECRET))
    return odf(
        "text",
        _ODF_TEXT + _odf_table(*TABLE) + comment + _wrap('text:section text:display="none"', _ODF_SECRET),
    )


def odp() -> bytes:
    def frame(content: str) -> str:
        return _wrap('draw:frame svg:width="20cm" svg:height="9cm"', _wrap("draw:text-box", content))

    return odf(
        "presentation",
        _wrap("draw:page", frame(_ODF_TEXT) + _wrap("presentation:notes", frame(_ODF_SECRET)))
        + _wrap('draw:page draw:style-name="Skipped"', frame(_ODF_SECRET))
        + _wrap("draw:page", frame(_wrap("text:p", STACK))),
    )


def ods() -> bytes:
    return odf("spreadsheet", _odf_table(*TABLE) + _odf_table((SECRET,), style="Answers"))


def compound_file(name: str, stream: bytes) -> bytes:
    """An OLE object with one stream of up to 60 kB ([MS-CFB]), after the FAT and the directory."""

    def entry(name: str, kind: int, child: int, start: int, size: int) -> bytes:
        encoded = f"{name}\0".encode("utf-16-le")
        return struct.pack("<64sHBB3i36xiQ", encoded, len(encoded), kind, 1, -1, -1, child, start, size)

    count = max(8, -(-len(stream) // 512))  # A shorter stream would belong in the mini stream.
    header = LEGACY[:8] + struct.pack("<16x5H10x8i", 0x3E, 3, 0xFFFE, 9, 6, 1, 1, 0, 4096, -2, 0, -2, 0)
    fat = struct.pack(f"<{count + 2}i", -3, -2, *range(3, count + 2), -2)
    directory = entry("Root Entry", 5, 1, -2, 0) + entry(name, 2, -1, 2, 512 * count)
    sectors = [(header + bytes(4)).ljust(512, b"\xff"), fat.ljust(512, b"\xff"), directory.ljust(512, b"\0")]
    return b"".join(sectors) + stream.ljust(512 * count, b"\0")


def excel_97_object(shown_rows: int) -> bytes:
    """A workbook with a number in each of A1 to A3, of which the page shows the first rows ([MS-XLS])."""

    def record(kind: int, layout: str = "", *values: object) -> bytes:
        return struct.pack(f"<HH{layout}", kind, struct.calcsize(f"<{layout}"), *values)

    def workbook(sheet_offset: int) -> bytes:
        return (
            record(0x809, "HH12x", 0x600, 0x05)  # BOF
            + record(0xE0, "20x")  # XF
            + record(0x85, "I2xBxc", sheet_offset, 1, b"S")  # BoundSheet8
            + record(0xDE, "2xHHBB", 0, shown_rows - 1, 0, 0)  # OleSize
            + record(0x0A)  # EOF
        )

    numbers = b"".join(record(0x203, "HHHd", row, 0, 0, 50.0 + row) for row in range(3))
    sheet = record(0x809, "HH12x", 0x600, 0x10) + numbers + record(0x0A)
    return compound_file("Workbook", workbook(len(workbook(0))) + sheet)


def with_embedded(workbook: bytes, *, in_chart: bool) -> bytes:
    """A Word file that embeds a workbook, as an object or as the data of a chart of A1:B2."""
    kind = "oleObject" if workbook.startswith(LEGACY[:8]) else "package"
    link = _relationships(kind, "/word/embeddings/data.xlsx")
    body = _wrap("w:p", "<w:r><w:t>Results</w:t></w:r>")
    parts = {"word/document.xml": _wrap(f"w:document {NAMESPACES}", _wrap("w:body", body))}
    if in_chart:
        chart = f'c:chartSpace {NAMESPACES} xmlns:c="{_OOXML}/drawingml/2006/chart"'
        ranges = _wrap("c:f", "Sheet!$B$1", "Sheet!$A$2", "'Sheet'!$B$2:$B$2")
        parts["word/_rels/document.xml.rels"] = _relationships("chart", "charts/chart1.xml")
        parts["word/charts/chart1.xml"] = _wrap(chart, f'{ranges}<c:externalData r:id="rId1"/>')
        parts["word/charts/_rels/chart1.xml.rels"] = link
    else:
        parts["word/_rels/document.xml.rels"] = link
    return zipped(
        {**unzipped(_ooxml("wordprocessingml.document", parts)), "word/embeddings/data.xlsx": workbook}
    )


def workbook_of(*sheets: tuple[tuple[str, ...], ...]) -> bytes:
    workbook = openpyxl.Workbook()
    for number, rows in enumerate(sheets):
        sheet = workbook.create_sheet() if number else workbook.active
        for row in rows:
            sheet.append(row)
    workbook.save(output := io.BytesIO())
    return output.getvalue()
