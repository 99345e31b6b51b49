"""Students and the tutor get what a slide or a page shows, and nothing else."""

import io
import random
from base64 import b64decode

import pypdfium2
import pytest
from PIL import ExifTags, Image, ImageChops

from lms_desktop.documents.office.conversion import ConversionRequest
from lms_desktop.documents.office.converter import _convert
from lms_desktop.documents.office.odf_html import odf_to_html
from lms_desktop.documents.office.package import OfficePackage
from lms_desktop.documents.office.preview_text import embed_text, read_embedded_text
from lms_desktop.documents.office.reader import read_sections
from lms_desktop.documents.office.student_copy import StudentCopy
from lms_desktop.documents.office.word_blocks import read_word
from lms_desktop.documents.text.pdf import read_page_text
from tests.documents import office_files as files
from tests.documents.office_files import SECRET
from tests.documents.packages import clean, part, relationships
from tests.documents.slides import BESIDE, SLIDE, deck_with, text_box, transform
from tests.tutor.pdfs import with_text

RED = (255, 0, 0)
MEMBERS = '<a:chOff x="0" y="0"/><a:chExt cx="6000000" cy="1200000"/>'  # They are drawn at half their size.


def group(x: int, members: str, attributes: str = "") -> str:
    properties = f"<p:grpSpPr>{transform(x, 500_000, attributes, MEMBERS)}</p:grpSpPr>"
    return f'<p:grpSp><p:nvGrpSpPr><p:cNvPr id="4" name="G"/></p:nvGrpSpPr>{properties}{members}</p:grpSp>'


def timing(*effects: tuple[str, int]) -> str:
    """Return animations that each start with a click, given as (behaviour, shape)."""

    def step(content: str) -> str:
        return f"<p:par><p:cTn><p:childTnLst>{content}</p:childTnLst></p:cTn></p:par>"

    target = '<p:{0}><p:cBhvr><p:tgtEl><p:spTgt spid="{1}"/></p:tgtEl></p:cBhvr></p:{0}>'
    steps = "".join(step(step(target.format(*effect))) for effect in effects)
    builds = "".join(f'<p:bldP spid="{number}"/>' for _behaviour, number in effects)
    return f"<p:timing><p:tnLst>{step(steps)}</p:tnLst><p:bldLst>{builds}</p:bldLst></p:timing>"


def inspect(name: str, data: bytes) -> list[str]:
    return _convert(ConversionRequest(name, data, "inspect")).hidden


# --- Beside a slide ---


@pytest.mark.parametrize(
    "shapes",
    [
        text_box(BESIDE),
        text_box(9_144_000),
        text_box(-3_000_000),
        text_box(0, -700_000),
        text_box(0, 5_200_000),
        text_box(8_000_000, attributes='rot="5400000"'),
        group(BESIDE, text_box(0)),
        group(8_000_000, text_box(0, text="Shown", number=5) + text_box(3_000_000)),
        group(8_000_000, text_box(0), 'flipH="1"'),
    ],
    ids=["right", "touching", "left", "above", "below", "turned", "group", "member", "flipped"],
)
def test_a_shape_beside_the_slide_reaches_neither_students_nor_the_tutor(shapes: str) -> None:
    deck = deck_with(shapes)
    hidden, parts = clean(deck)
    assert hidden == {"beside"}
    assert (b"Shown" in parts[SLIDE]) == ("Shown" in shapes)
    assert SECRET not in read_sections(OfficePackage(deck))[0]


@pytest.mark.parametrize(
    ("shapes", "after"),
    [
        (text_box(8_000_000), ""),
        (text_box(0, -700_000, attributes='rot="5400000"'), ""),
        (group(0, text_box(BESIDE)), ""),
        (text_box(BESIDE), timing(("animMotion", 9))),
        (group(BESIDE, text_box(0)), timing(("animMotion", 4))),
        (text_box(BESIDE), timing(("cMediaNode", 9))),
    ],
    ids=["overlapping", "turned", "scaled", "moving", "moving group", "sound"],
)
def test_a_shape_that_the_show_has_is_kept(shapes: str, after: str) -> None:
    deck = deck_with(shapes, after)
    assert not StudentCopy(deck).hidden
    assert read_sections(OfficePackage(deck)) == [SECRET]


def test_a_placeholder_is_where_its_layout_puts_it() -> None:
    title = text_box(BESIDE).replace("<p:nvPr/>", '<p:nvPr><p:ph type="title"/></p:nvPr>')
    parts = {
        "ppt/slides/_rels/slide3.xml.rels": relationships(("l", "slideLayout", "../layout.xml")),
        "ppt/layout.xml": part("p:sldLayout", title.replace(SECRET, "Title")),
    }
    assert clean(deck_with(title.replace(transform(BESIDE), ""), parts=parts))[0] == {"beside"}


def test_a_shape_that_morphs_onto_the_next_slide_is_kept() -> None:
    parts = files.unzipped(deck_with(text_box(BESIDE, text="Shown") + text_box(BESIDE, number=5)))
    second = files.unzipped(deck_with(text_box(0, text="Shown"), "<p:transition><p:morph/></p:transition>"))
    order = parts["ppt/presentation.xml"].replace(b"</p:sldIdLst>", b'<p:sldId r:id="rId2"/></p:sldIdLst>')
    links = files._relationships("slide", "slides/slide3.xml", "slides/next.xml")
    added = {"ppt/presentation.xml": order, "ppt/_rels/presentation.xml.rels": links}
    _hidden, cleaned = clean(files.zipped({**parts, **added, "ppt/slides/next.xml": second[SLIDE]}))
    assert b"Shown" in cleaned[SLIDE]


def test_only_the_animations_of_a_removed_shape_go_with_it() -> None:
    shown = text_box(0, text="Shown", number=5)
    _hidden, parts = clean(deck_with(shown + text_box(BESIDE), timing(("set", 9), ("set", 5))))
    assert timing(("set", 5)).encode() in parts[SLIDE]
    assert b"timing" not in clean(deck_with(text_box(BESIDE), timing(("set", 9))))[1][SLIDE]


def test_a_shape_beside_an_opendocument_slide_is_hidden() -> None:
    def frame(text: str, position: str) -> str:
        content = f"<draw:text-box><text:p>{text}</text:p></draw:text-box>"
        return f'<draw:frame svg:width="5cm" svg:height="1cm" {position}>{content}</draw:frame>'

    styles = (
        '<style:page-layout style:name="L"><style:page-layout-properties fo:page-width="28cm" '
        'fo:page-height="6in"/></style:page-layout>'
        '<style:master-page style:name="M" style:page-layout-name="L"/>'
    )
    shapes = (
        frame(SECRET, 'svg:x="29cm" svg:y="1cm"')
        + frame(SECRET, 'draw:transform="rotate (1.57) translate (3cm -1cm)"')
        + frame("Shown", 'draw:transform="rotate (-1.57) translate (3cm -2cm)"')
    )
    page = f'<draw:page draw:master-page-name="M">{shapes}</draw:page>'
    package = OfficePackage(files.odf("presentation", page, more_styles=styles))
    assert (package.hidden, read_sections(package)) == ({"beside"}, ["Shown"])


def test_the_tutor_does_not_read_what_was_cropped_off_a_pdf_page(tmp_path) -> None:
    page = pypdfium2.PdfDocument(with_text(tmp_path / "a.pdf", [["Question", *[""] * 40, SECRET]]))[0]
    page.set_cropbox(0, 400, 595, 842)
    assert read_page_text(page.get_textpage()).strip() == "Question"


def test_the_text_of_a_current_preview_needs_no_source(tmp_path) -> None:
    pdf = embed_text(with_text(tmp_path / "a.pdf", [["Drawn"]]).read_bytes(), ["Attached"], "odp")
    assert read_embedded_text(pypdfium2.PdfDocument(pdf), tmp_path / "a.pdf") == ["Attached"]


# --- Cropped pictures ---


def scan(kind: str = "PNG", mode: str = "RGB", **options: object) -> bytes:
    """Return grey noise, with a red answer across its middle."""
    image = Image.frombytes("L", (100, 100), random.Random(1).randbytes(10_000)).convert("RGB")
    image.paste(RED, (0, 45, 100, 55))
    image.convert(mode).save(output := io.BytesIO(), kind, **options)
    return output.getvalue()


def picture(crop: str, inside: str = "", x: int = 0) -> str:
    fill = f'<p:blipFill><a:blip r:embed="scan">{inside}</a:blip>{crop}</p:blipFill>'
    return f"<p:pic>{fill}<p:spPr>{transform(x)}</p:spPr></p:pic>"


def deck_with_picture(shapes: str, data: bytes) -> bytes:
    links = relationships(("scan", "image", "../media/scan"), ("source", "image", "../media/source"))
    parts = {"ppt/slides/_rels/slide3.xml.rels": links, "ppt/media/scan": data}
    return deck_with(shapes, parts={**parts, "ppt/media/source": SECRET if "source" in shapes else "unused"})


def opened(data: bytes) -> Image.Image:
    return Image.open(io.BytesIO(data))


def has_answer(data: bytes) -> bool:
    colours = opened(data).convert("RGB").getcolors(10_000)
    return any(red - green > 200 for _count, (red, green, _blue) in colours)


def largest_difference(first: bytes, second: bytes, box: tuple[int, int, int, int]) -> int:
    return ImageChops.difference(
        *(opened(data).convert("L").crop(box) for data in (first, second))
    ).getextrema()[1]


TOP = '<a:srcRect b="60000"/>'


@pytest.mark.parametrize(
    ("kind", "mode"),
    [
        ("PNG", "RGB"),
        ("PNG", "RGBA"),
        ("PNG", "P"),
        ("GIF", "P"),
        ("BMP", "RGB"),
        ("TIFF", "RGB"),
        ("JPEG", "RGB"),
    ],
)
def test_a_picture_that_is_used_twice_keeps_what_either_use_shows(kind: str, mode: str) -> None:
    original = scan(kind, mode)
    hidden, parts = clean(deck_with_picture(picture(TOP) + picture('<a:srcRect t="60%" l="-5%"/>'), original))
    blanked = parts["ppt/media/scan"]
    assert hidden == {"cropped"}
    assert has_answer(original)
    assert not has_answer(blanked)
    assert (opened(blanked).format, opened(blanked).size) == (kind, (100, 100))
    for box in ((0, 0, 100, 40), (0, 64, 100, 100)):
        assert largest_difference(original, blanked, box) <= (30 if kind == "JPEG" else 0)


@pytest.mark.parametrize(
    "shapes",
    [
        picture('<a:stretch><a:fillRect b="-150000"/></a:stretch>'),
        picture(TOP) + picture("", x=BESIDE),
        picture(TOP, '<a:extLst><a:ext><a:svgBlip r:embed="source"/></a:ext></a:extLst>'),
        picture(
            TOP, '<a:extLst><a:ext><a:imgProps><a:imgLayer r:embed="source"/></a:imgProps></a:ext></a:extLst>'
        ),
        '<p:pict><p:imagedata r:id="scan" cropbottom="39322f"/></p:pict>',
    ],
    ids=["shape's fill", "whole only beside the slide", "vector original", "effects' original", "VML"],
)
def test_no_other_form_of_a_crop_keeps_the_rest(shapes: str) -> None:
    assert not has_answer(clean(deck_with_picture(shapes, scan()))[1]["ppt/media/scan"])


def test_a_photo_keeps_its_orientation_but_no_other_metadata() -> None:
    exif = Image.Exif()
    exif.update({ExifTags.Base.Orientation: 6, ExifTags.Base.ImageDescription: SECRET})
    _hidden, parts = clean(deck_with_picture(picture(TOP), scan("JPEG", exif=exif)))
    assert dict(opened(parts["ppt/media/scan"]).getexif()) == {ExifTags.Base.Orientation: 6}


def test_a_crop_that_hides_nothing_is_not_reported() -> None:
    assert not StudentCopy(deck_with_picture(picture(TOP) + picture(""), scan())).hidden
    bordered = Image.new("RGB", (100, 300), "white")
    bordered.paste(opened(scan()))
    bordered.save(png := io.BytesIO(), "PNG")
    assert not StudentCopy(deck_with_picture(picture(TOP), png.getvalue())).hidden


def with_last_line(*, is_written: bool, is_animated: bool = False) -> bytes:
    """Return a page whose last twentieth is blank, or has an answer in its last frame."""
    frames = [Image.new("RGB", (100, 400), "white") for _frame in range(2 if is_animated else 1)]
    for number, frame in enumerate(frames):
        frame.paste("black", (10, 10, 90, 20 + number))
    if is_written:
        frames[-1].paste(RED, (10, 388, 90, 396))
    frames[0].save(output := io.BytesIO(), "GIF", save_all=True, append_images=frames[1:])
    return output.getvalue()


@pytest.mark.parametrize("is_animated", [False, True])
@pytest.mark.parametrize("is_written", [False, True])
def test_one_cropped_line_is_reported_unless_it_is_blank(is_written: bool, is_animated: bool) -> None:
    page = with_last_line(is_written=is_written, is_animated=is_animated)
    deck = deck_with_picture(picture('<a:srcRect b="5000"/>'), page)
    expected = ["cropped"] if is_written else []
    assert inspect("a.pptm", deck) == expected
    assert inspect("a.odt", odt_with_picture(page, "0.2in")) == expected
    assert StudentCopy(deck).is_clean is not (is_written and is_animated)


def test_any_crop_of_a_vector_drawing_is_reported_unless_it_is_a_sliver() -> None:
    assert not StudentCopy(deck_with_picture(picture('<a:srcRect b="3000"/>'), b"a metafile")).is_clean
    assert not StudentCopy(deck_with_picture(picture('<a:srcRect b="400" l="700"/>'), b"a metafile")).hidden
    assert inspect("a.odt", odt_with_picture(b"a metafile", "0.2in")) == ["cropped"]
    assert inspect("a.odt", odt_with_picture(b"a metafile", "0.01in")) == []


def test_a_word_file_and_the_questions_from_it_get_only_the_shown_part() -> None:
    body = f"<w:p><w:r><w:drawing>{picture(TOP)}</w:drawing></w:r></w:p>"
    links = {"word/_rels/document.xml.rels": relationships(("scan", "image", "media/scan"))}
    sheet = files.zipped(
        {**files.unzipped(files.numbered_docx(body, "")), **links, "word/media/scan": scan()}
    )
    assert not has_answer(clean(sheet)[1]["word/media/scan"])
    pictures: list[bytes] = []
    read_word(sheet, pictures.append)
    assert [opened(data).size for data in pictures] == [(100, 40)]


def odt_with_picture(data: bytes, bottom_crop: str) -> bytes:
    clip = f"rect(0in, 0in, {bottom_crop}, 0in)"
    style = f'<style:style style:name="C"><style:graphic-properties fo:clip="{clip}"/></style:style>'
    frame = '<text:p><draw:frame draw:style-name="C"><draw:image xlink:href="a.png"/></draw:frame></text:p>'
    return files.odf("text", frame, {"a.png": data}, style)


def test_an_opendocument_crop_is_reported_and_applied_to_a_paste() -> None:
    document = odt_with_picture(scan(), "0.625in")
    assert inspect("a.odt", document) == ["cropped"]
    pasted = odf_to_html(document).html.partition("base64,")[2].partition('"')[0]
    assert opened(b64decode(pasted)).size == (100, 40)


# --- Tracked changes ---


def test_tracked_changes_are_accepted() -> None:
    by = f'w:id="1" w:author="{SECRET}"'

    def run(text: str, properties: str = "") -> str:
        return f"<w:r><w:rPr>{properties}</w:rPr><w:t>{text}</w:t></w:r>"

    def row(text: str, mark: str) -> str:
        return f"<w:tr><w:trPr><w:{mark} {by}/></w:trPr><w:tc><w:p>{run(text)}</w:p></w:tc></w:tr>"

    body = (
        f"<w:p><w:pPr><w:rPr><w:del {by}/></w:rPr></w:pPr><w:del {by}>{run(SECRET)}</w:del>"
        f"<w:ins {by}>{run('Double ')}<w:del {by}>{run(SECRET)}</w:del></w:ins></w:p>"
        f"<w:p><w:pPr><w:rPr><w:ins {by}/></w:rPr><w:pPrChange {by}><w:pPr/></w:pPrChange></w:pPr>"
        f"<w:moveToRangeStart {by}/><w:moveTo {by}>{run('the ')}</w:moveTo>"
        + run("number.", f"<w:rPrChange {by}><w:rPr><w:b/></w:rPr></w:rPrChange>")
        + f"</w:p><w:tbl>{row(SECRET, 'del')}{row('Check it.', 'ins')}</w:tbl>"
        + f"<w:tbl>{row(SECRET, 'del')}</w:tbl>"
    )
    document = files.numbered_docx(body, "")
    hidden, parts = clean(document)
    assert hidden == {"changes", "text"}
    assert parts["word/document.xml"].count(b"<w:tbl>") == 1
    for data in (document, files.zipped(parts)):
        assert read_sections(OfficePackage(data)) == ["Double the number.\n\nCheck it."]


def test_an_insertion_alone_gets_a_copy() -> None:
    body = f'<w:p><w:ins w:author="{SECRET}"><w:r><w:t>Double</w:t></w:r></w:ins></w:p>'
    assert clean(files.numbered_docx(body, ""))[0] == {"changes"}
