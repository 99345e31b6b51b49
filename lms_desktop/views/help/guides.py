"""Reads the installed guides.

A topic is a path under `docs/` with an optional heading anchor, such as `guides/student.md#ask-the-tutor`.
"""

import posixpath
import re
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote, urlsplit

from lxml import html

from lms_desktop.client.errors import ClientError
from lms_desktop.documents.preview.content import RichText
from lms_desktop.documents.preview.sanitizer import render_html
from lms_desktop.i18n import _
from lms_desktop.resources import DOCUMENTATION
from lms_desktop.text.markdown import markdown_to_html

HEADING_TAGS = ("h1", "h2", "h3", "h4")


@dataclass(frozen=True, slots=True)
class GuideSection:
    """A heading of a guide, with the plain text up to the next heading."""

    topic: str
    guide_title: str
    title: str
    text: str


def heading_anchor(heading: str) -> str:
    """Return a heading's anchor as GitHub makes it, which is the form that the guides' links use."""
    return re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-")


def render_guide(path: str) -> RichText:
    """Render a guide for the viewer, with image paths that are relative to `docs/`.

    The sanitiser drops relative links, so a link to a guide becomes `#` and its percent-encoded topic.

    Raises:
        ClientError: The guide is not installed.
    """
    root = _parse(path)
    for link in root.iter("a"):
        url = urlsplit(link.get("href", ""))
        if not url.scheme:
            target = _resolve(path, url.path) if url.path else path
            link.set("href", "#" + quote(f"{target}#{url.fragment}"))
    for image in root.iter("img"):
        image.set("src", _resolve(path, image.get("src")))
    return render_html(html.tostring(root, encoding="unicode"), lambda _url: None, is_file=False)


def list_sections(path: str) -> list[GuideSection]:
    """Return a guide's sections in order. Raises like `render_guide`."""
    root = _parse(path)
    guide_title = root.findtext("h1")
    sections = []
    for heading in root.iterchildren(*HEADING_TAGS):
        paragraphs = []
        for element in heading.itersiblings("*"):
            if element.tag in HEADING_TAGS:
                break
            paragraphs.append(element.text_content())
        title = str(heading.text_content())
        sections.append(
            GuideSection(f"{path}#{heading_anchor(title)}", guide_title, title, " ".join(paragraphs))
        )
    return sections


def _resolve(guide_path: str, relative_path: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(guide_path), relative_path))


def _parse(path: str) -> Any:
    try:
        source = (DOCUMENTATION / path).read_text("utf-8")
    except (OSError, UnicodeDecodeError) as error:
        raise ClientError(
            _("A guide is missing from this computer."), hint=_("Install LMS Desktop again to restore it.")
        ) from error
    return html.fragment_fromstring(markdown_to_html(source), create_parent="div")
