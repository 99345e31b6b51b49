"""Turns an EPUB's content documents into plain HTML."""

import re
from collections.abc import Mapping
from copy import deepcopy
from html import unescape
from typing import Final

from lxml import etree

from lms_desktop.i18n import _
from lms_desktop.import_export.courses.books.book import (
    BookPage,
    address,
    resolve_url,
)
from lms_desktop.import_export.courses.model import CourseFileError
from lms_desktop.import_export.courses.package import Package
from lms_desktop.import_export.courses.parsing import child, read_text, url_path
from lms_desktop.import_export.courses.source_roles import (
    EPUB_TYPE,
    mark_roles,
    move_equation_numbers,
    semantics,
)
from lms_desktop.import_export.courses.staff_only import (
    STAFF_ONLY,
)
from lms_desktop.import_export.courses.trees import dedent, detach, new_element, prepend, text_of
from lms_desktop.import_export.questions.xml_tree import Element, xml_characters
from lms_desktop.text.encoding import decode_bytes
from lms_desktop.text.html_blocks import svg_replacement
from lms_desktop.text.html_parser import parse_html
from lms_desktop.text.svg import include_definitions, svg_description

_NOTE_TYPES: Final = frozenset({"footnote", "endnote", "rearnote", "note"})
_MATHML: Final = "http://www.w3.org/1998/Math/MathML"
_SHAPES: Final = ("path", "text", "line", "rect", "circle", "ellipse", "polygon", "polyline", "use", "image")
_MAX_CSS_BYTES: Final = 200_000
_MAX_PAGE_NUMBER_LENGTH: Final = 10


def parse_document(package: Package, member: str) -> Element:
    """Parse a file as XML, or else as HTML, and remove its namespaces. Raises `CourseFileError`."""
    data = re.sub(rb"(?s)<!\[CDATA\[.*?(?:\]\]>|\Z)|&\w+;", _numeric_reference, package.read(member).lstrip())
    options = {"remove_comments": True, "remove_pis": True, "huge_tree": True}
    try:
        root = etree.fromstring(data, etree.XMLParser(resolve_entities="internal", **options))
    except etree.XMLSyntaxError:
        root = parse_html(xml_characters(read_text(package, member))).root
        if len(root) == 0:
            raise CourseFileError(_("The file cannot be read."), location=member) from None
    for element in root.iter("*"):
        element.tag = re.split("[}:]", element.tag)[-1]
        attributes = element.items()
        element.attrib.clear()
        for name, value in attributes:
            local_name = re.split("[}:]", name)[-1]
            if re.fullmatch(r"[a-zA-Z][\w-]*", local_name):
                element.set(EPUB_TYPE if local_name == "type" != name else local_name, value)
    etree.cleanup_namespaces(root)
    return root


def _numeric_reference(entity: re.Match[bytes]) -> bytes:
    """Rewrite an entity such as `&nbsp;` as a numeric character reference.

    EPUB 2 relies on XHTML's DTD to define these entities, but the parser loads no DTD.
    """
    if entity[0].startswith(b"<"):  # A CDATA section has no entities.
        return entity[0]
    text = unescape(entity[0].decode())
    return entity[0] if text.endswith(";") else "".join(f"&#{ord(char)};" for char in text).encode()


def read_document(package: Package, page: BookPage) -> None:
    """Fill an empty page from the XHTML or SVG file that its key names. Raises `CourseFileError`."""
    member = url_path(page.key)
    root = parse_document(package, member)
    is_repaired = isinstance(root.getroottree().parser, etree.HTMLParser)
    page.title = text_of(child(root, "head/title")) or page.title
    page.css = _read_styles(package, root, member)
    is_from_pandoc = bool(root.xpath("head/meta[@name='generator' and @content='pandoc']"))
    for head in root.findall("head"):
        detach(head)
    page.body.append(root)
    drawings = page.body.xpath(".//svg[not(ancestor::svg)]")
    for svg in drawings:  # before any drawing that holds shared glyphs is replaced
        include_definitions(svg)
    for svg in drawings:
        _replace_svg(svg, page.notes)
    for element in page.body.xpath(".//*[not(ancestor::math)]"):
        _use_addresses(element, member)
        _simplify(element)
    for code in page.body.iter("pre"):
        dedent(code)
    move_equation_numbers(page.body)
    mark_roles(page.body, is_from_pandoc=is_from_pandoc)
    if is_repaired and page.body.xpath(f".//*[@{STAFF_ONLY}]"):  # The HTML parser may have closed it early.
        page.staff_only_reason = _("Staff only: its file is damaged. Check that it shows no solutions.")


def _read_styles(package: Package, root: Element, member: str) -> str:
    """Return the CSS of a document's linked and inline style sheets.

    It is needed because many books mark italics, subscripts and list numbering only with classes.
    """
    links = root.xpath("head/link[@rel='stylesheet']/@href")
    names = [url_path(resolve_url(link, member)) for link in links]
    sheets = [decode_bytes(package.read(name, _MAX_CSS_BYTES)) for name in names if name in package]
    css = "\n".join(sheets + root.xpath("head/style/text()"))
    return re.sub("@(charset|import|namespace)[^;]*;|</", "", css)


def _use_addresses(element: Element, member: str) -> None:
    if element.tag == "math":
        return
    if name := element.get("id") or (element.tag == "a" and element.get("name")):
        element.set("id", address(member, name))
    for attribute in ("href", "src", "data"):
        if url := element.get(attribute):
            element.set(attribute, resolve_url(url, member))


def _simplify(element: Element) -> None:
    """Rewrite e-reader markup, such as `switch`, ruby text and page breaks, as plain HTML in place."""
    if element.tag in ("html", "body", "noscript"):
        element.tag = "div"
    elif element.tag == "br" and not element.xpath("ancestor::pre"):  # separates the words of a title
        element.tail = f" {element.tail or ''}"
    elif element.tag == "object" and not element.get("type", "").startswith("image/"):
        prepend(element, new_element("object", data=element.get("data", "")))
        element.tag = "div"  # shows the fallback content
    elif element.tag == "rt":
        prepend(element, new_element("span", "("))
        element.append(new_element("span", ")"))
    elif element.tag == "switch":
        usable = element.xpath("case[@required-namespace = $name] | default", name=_MATHML)
        element[:] = usable[:1] or element[:]
    elif "pagebreak" in semantics(element) and len(text_of(element)) <= _MAX_PAGE_NUMBER_LENGTH:
        element.text = None


def _replace_svg(svg: Element, notes: list[str]) -> None:
    """Replace an inline SVG with an `img` for each file that it shows, and `svg_replacement` for the rest.

    Most covers are an SVG that only wraps a picture.
    """
    description = svg_description(svg)
    width = svg.get("width", "")
    layers = []
    for image in svg.xpath(".//image[@href][not(starts-with(@href, 'data:'))]"):
        layers.append(new_element("img", src=image.get("href"), alt=description, width=width))
        detach(image)
    foreign = svg.findall(".//foreignObject")
    for element in foreign:
        detach(element)
        element.tag = "div"
    if any(not shape.xpath("ancestor::defs | ancestor::symbol") for shape in svg.iter(*_SHAPES)):
        if layers or foreign:
            notes.append(_("The layers of a drawing are shown one after another."))
        drawing = svg_replacement(svg)
        if drawing.tag == "img":
            drawing.set("width", drawing.get("width", width))
        layers.append(drawing)
    svg.tag = "span"
    svg.text = None
    svg[:] = layers + foreign


def move_footnotes(pages: list[BookPage], elements: Mapping[str, Element]) -> None:
    """Move each footnote to the end of every page that refers to it.

    `elements` maps each address in the book to its element.
    """
    originals = []
    for page in pages:
        copied = set()
        for link in page.body.findall(".//a[@href]"):
            note = elements.get(link.get("href"))
            if note is None or "noteref" not in semantics(link) or not _is_public_note(note):
                continue
            private = link.xpath(f"ancestor::*[@{STAFF_ONLY}]")
            destination = private[0] if private else page.body
            if (note, destination) not in copied:
                copied.add((note, destination))
                destination.append(_copy_note(note, text_of(link)))
            link.tag = "sup"
            if private or note.tag != "li":  # A list of endnotes keeps its numbering.
                originals.append(note)
    for note in originals:
        note.clear(keep_tail=True)


def _is_public_note(element: Element) -> bool:
    is_note = element.tag in ("li", "aside") or bool(semantics(element) & _NOTE_TYPES)
    return is_note and not element.xpath(f"ancestor-or-self::*[@{STAFF_ONLY}]")


def _copy_note(note: Element, marker: str) -> Element:
    copy = deepcopy(note)
    copy.tag = "blockquote"
    copy.tail = None
    copy.attrib.clear()  # A pop-up note is often hidden.
    if text_of(copy).partition(" ")[0].strip("[].") != marker.strip("[]."):
        starts_with_paragraph = len(copy) and copy[0].tag == "p" and not (copy.text or "").strip()
        prepend(copy[0] if starts_with_paragraph else copy, new_element("sup", f"{marker} "))
    return copy
