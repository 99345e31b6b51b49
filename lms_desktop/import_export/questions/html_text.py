"""Converts the texts of an imported question, and collects its images."""

import re
from collections.abc import Callable
from functools import lru_cache
from html import escape
from typing import Final

from latex2mathml.converter import convert

from lms_desktop.assessment.items import item_image
from lms_desktop.assessment.prompts import ItemImage
from lms_desktop.assessment.text import is_ordinary
from lms_desktop.i18n import _
from lms_desktop.text.html_to_markdown import data_url_bytes, html_to_markdown, image_suffix
from lms_desktop.text.markdown import content_to_html, markdown_to_html

FileFinder = Callable[[str], bytes | None]
"""Returns the file in the package that a URL refers to."""

MATH_SPAN: Final = re.compile(r'<span class="math"[^<>]*>(\$\$?)([^<]*?)\1</span>')
_HAS_TAGS: Final = re.compile(r"</\w+>|<(br|img|hr|p)\b[^<>]*>|&#?\w+;", re.IGNORECASE)


class TextImporter:
    """Converts the texts of one question, collecting its `images` and `notes` on anything that is lost."""

    def __init__(self, find_file: FileFinder) -> None:
        self.find_file = find_file
        self.images: list[ItemImage] = []
        self.notes: list[str] = []

    def convert(self, text: str, text_format: str = "html") -> str:
        """Convert "html", "markdown" or "plain" text. Any other format is HTML if it looks like it."""
        if is_ordinary(text := text.strip()):
            return text
        if text_format == "markdown":
            text = markdown_to_html(text)
        elif text_format != "html":
            text = text_to_html(text, guess=not text_format.startswith("plain"))
        markdown, notes = html_to_markdown(text, image=self._image)
        self.notes += notes
        html = content_to_html(markdown).strip()
        for _delimiter, tex in MATH_SPAN.findall(html):
            for command in filter(is_unknown_command, re.findall(r"\\\\|\\[a-zA-Z]+", tex)):
                self.notes.append(
                    _("The formula command {command} will be shown as text.").format(command=command)
                )
        # In a question, one line of Markdown is never a heading, list or quote.
        return markdown if "\n" in markdown or html.startswith("<p>") else html

    def _image(self, url: str) -> str | None:
        data = data_url_bytes(url) if url.startswith("data:") else self.find_file(url)
        if not data or not (suffix := image_suffix(data)):
            return None
        self.images.append(item_image(data, suffix))
        return self.images[-1].name


def text_to_html(text: str, *, guess: bool) -> str:
    """Keep line breaks and indentation. With `guess`, text that already has tags is not escaped."""
    if guess and _HAS_TAGS.search(text):
        return re.sub(r"(?<!>)\n(?![^<>]*>|\s*<)", "<br>", text)
    text = escape(text, quote=False).expandtabs(4)
    return re.sub(r"\n( *)", lambda match: "<br>" + "&nbsp;" * len(match[1]), text)


@lru_cache(maxsize=2_000)
def is_unknown_command(command: str) -> bool:
    if command in (r"\\", r"\begin", r"\end", r"\hline", r"\label", r"\tag", r"\nonumber", r"\notag"):
        return False
    try:
        return command in convert(f"x{command}{{a}}{{b}}")
    except Exception:  # it is known, and needs other arguments; the library's errors have no base class
        return False


def with_mathjax_delimiters(html: str) -> str:
    """Mark the TeX in rendered Markdown as other systems expect it."""
    return MATH_SPAN.sub(lambda match: rf"\({match[2]}\)" if match[1] == "$" else rf"\[{match[2]}\]", html)
