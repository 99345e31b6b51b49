"""Converts the texts of an imported question, and collects its images."""

import re
from collections.abc import Callable
from html import escape
from typing import Final

from lms_desktop.assessment.items import item_image
from lms_desktop.assessment.prompts import ItemImage
from lms_desktop.assessment.text import is_ordinary, literal_text
from lms_desktop.assessment.types.blanks import BLANK_MARKER
from lms_desktop.documents.preview.formula_check import formula_problems
from lms_desktop.i18n import _
from lms_desktop.text.html_to_markdown import data_url_bytes, html_to_markdown, image_suffix
from lms_desktop.text.markdown import content_to_html, markdown_to_html
from lms_desktop.text.svg import SvgError, read_svg

FileFinder = Callable[[str], bytes | None]
"""Returns the file in the package that a URL refers to."""

MATH_SPAN: Final = re.compile(r'<span class="math"[^<>]*>(\$\$?)([^<]*?)\1</span>')
_HAS_TAGS: Final = re.compile(r"</\w+>|<(br|img|hr|p)\b[^<>]*>|&#?\w+;", re.IGNORECASE)


class TextImporter:
    """Converts the texts of one question, collecting its `images` and `notes` on anything that is lost.

    Attributes:
        converted: The HTML of each text that was converted.
        expected: The HTML that students see in the source, which a format lists before it parses the
            question. It reveals a text that the parser never converts.
    """

    def __init__(self, find_file: FileFinder) -> None:
        self.find_file = find_file
        self.images: list[ItemImage] = []
        self.notes: list[str] = []
        self.converted: list[str] = []
        self.expected: list[str] = []

    def convert(self, text: str, text_format: str = "html") -> str:
        """Convert "html", "markdown" or "plain" text. Any other format is HTML if it looks like it."""
        if is_ordinary(text := text.strip()):
            self.converted.append(text)
            return text
        if text_format == "markdown":
            text = markdown_to_html(text)
        elif text_format != "html":
            text = text_to_html(text, guess=not text_format.startswith("plain"))
        self.converted.append(text)
        markdown, notes = html_to_markdown(text, image=self._image)
        self.notes += notes
        html = content_to_html(markdown).strip()
        self.notes += formula_problems(html)
        # In a question, one line of Markdown is never a heading, list or quote.
        return markdown if "\n" in markdown or html.startswith("<p>") else html

    def or_title(self, text: str, title: str) -> str:
        """Return a question's text, or its title if it has none. A note reports a missing text."""
        if not text and title:
            self.notes.append(_("The question has no text, so students see its title."))
        elif text and not BLANK_MARKER.sub("", text).strip():
            self.notes.append(_("The question has blanks, but no text."))
        return text or literal_text(title)

    def _image(self, url: str) -> str | None:
        data = data_url_bytes(url) if url.startswith("data:") else self.find_file(url)
        if not data or not (suffix := image_suffix(data)):
            return None
        if suffix == ".svg":
            try:
                read_svg(data)
            except SvgError:  # the converter reports it, so that the teacher knows before the quiz
                return None
        self.images.append(item_image(data, suffix))
        return self.images[-1].name


def text_to_html(text: str, *, guess: bool) -> str:
    """Keep line breaks and indentation. With `guess`, text that already has tags is not escaped."""
    if guess and _HAS_TAGS.search(text):
        return re.sub(r"(?<!>)\n(?![^<>]*>|\s*<)", "<br>", text)
    text = escape(text, quote=False).expandtabs(4)
    return re.sub(r"\n( *)", lambda match: "<br>" + "&nbsp;" * len(match[1]), text)


def with_mathjax_delimiters(html: str) -> str:
    r"""Replace the math spans of rendered Markdown with the `\(…\)` and `\[…\]` that other systems expect."""
    return MATH_SPAN.sub(lambda match: rf"\({match[2]}\)" if match[1] == "$" else rf"\[{match[2]}\]", html)
