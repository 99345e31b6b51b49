"""Reads XML, HTML, numbers and titles as exports write them."""

import posixpath
import re
from contextlib import suppress
from html import unescape
from typing import Final
from unicodedata import normalize
from urllib.parse import unquote

from lxml import etree

from lms_desktop.i18n import _, current_language
from lms_desktop.import_export.courses.model import CourseFileError
from lms_desktop.import_export.courses.package import Package
from lms_desktop.import_export.questions.xml_tree import Element, child_text
from lms_desktop.school.limits import MAX_TITLE_LENGTH
from lms_desktop.school.schema import FORBIDDEN_CHARACTERS
from lms_desktop.text.encoding import UNICODE_ENCODINGS, decode_bytes, find_encoding
from lms_desktop.text.html_to_markdown import html_to_markdown
from lms_desktop.text.markdown import content_to_html
from lms_desktop.text.words import NaturalKey, natural_key

EMPTY: Final[Element] = etree.Element("empty")
"""Stands for an optional element or document that is absent."""
QUESTION_XML: Final = rb"<(quiz|questestinterop|assessmentItem|qti-assessment-item)[\s>]"
_FORBIDDEN: Final = re.compile(f"[\0-\x08\x0b-\x1f\ufffe\uffff{FORBIDDEN_CHARACTERS}]")


def read_xml(package: Package, name: str) -> Element:
    """Parse a file, without namespaces, entities or DTD. Moodle's null marker becomes empty text.

    Raises:
        CourseFileError: It is missing or malformed. Invalid namespaces, which Canvas writes, are accepted.
    """
    parser = etree.XMLParser(
        resolve_entities=False, remove_comments=True, remove_pis=True, recover=True, huge_tree=True
    )
    root = None
    with suppress(etree.XMLSyntaxError):
        root = etree.fromstring(package.read(name).lstrip().replace(b"$@NULL@$", b""), parser)
    if root is None or parser.error_log.filter_from_fatals():
        raise CourseFileError(_("The XML is malformed"), location=name, hint=_("Export it again."))
    for element in root.iter("*"):
        element.tag = re.split("[}:]", element.tag)[-1]
    return root


def read_text(package: Package, name: str) -> str:
    """Decode a text file. Raises `CourseFileError`."""
    data = package.read(name)
    encoding = find_encoding(data)
    if encoding not in UNICODE_ENCODINGS and b"\0" in data:
        raise CourseFileError(_("The file cannot be read."), location=name)
    return decode_bytes(data, encoding)


def child(element: Element, path: str) -> Element:
    """Return the first match of `path`, or `EMPTY`."""
    return next(element.iterfind(path), EMPTY)


def is_set(element: Element, path: str) -> bool:
    """Return whether a child has a value other than 0 or false."""
    return child_text(element, path) not in ("", "0", "false")


def integer(element: Element, path: str, default: int = 0) -> int:
    return int(float(child_text(element, path, str(default))))


def hundredths(element: Element, path: str) -> int:
    return round(float(child_text(element, path, "0")) * 100)


def clean_text(text: str) -> str:
    """Remove the control characters that commands and XML may not contain."""
    return _FORBIDDEN.sub("", re.sub("[\u2028\u2029]", "\n", text))


def clean_title(title: str, length: int = MAX_TITLE_LENGTH) -> str:
    """Return one line of at most `length` characters."""
    title = " ".join(clean_text(title).split()) or _("Untitled")
    return title if len(title) <= length else f"{title[: length - 1]}…"


def url_path(url: str, folder: str = "") -> str:
    """Resolve a relative URL against a folder of a package, dropping its query and fragment."""
    path = normalize("NFC", unquote(re.split("[?#]", url)[0])).replace("\\", "/")
    return posixpath.normpath(posixpath.join(folder, path))


def natural_order(name: str) -> tuple[list[NaturalKey], NaturalKey]:
    """Sort "Week 2" before "Week 10", and a folder's files before its subfolders."""
    *folders, file = map(natural_key, name.split("/"))
    return folders, file


def plain_text(html: str) -> str:
    """Return a name or description without markup, and in one language if it has several."""
    if re.search(r"</\w+>|<br\b|\{mlang", html):
        markdown = html_to_markdown(html, language=current_language()).markdown
        html = re.sub("<[^>]*>", "", content_to_html(markdown))
    return " ".join(unescape(html).split())
