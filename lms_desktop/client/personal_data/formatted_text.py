"""Shows the Markdown of pages and questions in an archive as the app shows it."""

import re
from collections.abc import Callable, Sequence
from html import escape
from urllib.parse import quote

from lms_desktop.documents.preview.content import AttachedImage, Embed, Formula, Markup
from lms_desktop.documents.preview.sanitizer import render_html
from lms_desktop.documents.preview.speech import speak_embed


class FormattedText:
    """Untrusted Markdown, and the function that converts its dialect to unsanitised HTML."""

    def __init__(self, source: str, to_html: Callable[[str], str]) -> None:
        self.source = source
        self._to_html = to_html

    def render(self, files: Sequence[str]) -> str:
        """Return safe HTML. A text that is too long to format appears as its source.

        Args:
            files: The paths in the archive among which images are looked up. Nothing else is loaded.
        """
        content = render_html(self._to_html(self.source), lambda _url: None, is_file=False)
        if content.is_truncated:
            return escape(self.source)
        (markup,) = content.parts
        assert isinstance(markup, Markup)
        html = re.sub(r' href="item:[^"]*"', "", markup.html)  # Only the app can follow these links.
        html = re.sub(r"<embed (\d+)>", lambda tag: _render_embed(markup.embeds[int(tag[1])], files), html)
        return f'<div class="formatted">{html}</div>'


def _render_embed(embed: Embed, files: Sequence[str]) -> str:
    if isinstance(embed, Formula) and not embed.mathml:
        return escape(embed.text)
    if isinstance(embed, AttachedImage):
        for path in files:
            if path.endswith(f"/{embed.path}"):
                return f'<img src="{quote(path)}" alt="{escape(embed.description)}">'
    return escape(speak_embed(embed))
