"""A course page's text, with a Try it link below each Python block."""

import re
from collections.abc import Callable
from html import escape

from PySide6.QtCore import QUrl

from lms_desktop.client.programming.copies import name_examples
from lms_desktop.documents.preview.content import CodeBlock, Markup, RichText
from lms_desktop.i18n import _
from lms_desktop.views.viewer.rich_text_view import RichTextView

_CODE_BLOCK = re.compile(r"<pre><embed\s(\d+)></pre>")


class ExamplesView(RichTextView):
    """`on_try` gets the file name of the chosen block."""

    def __init__(self, area: str, on_try: Callable[[str], object]) -> None:
        self._on_try = on_try
        self._examples: dict[CodeBlock, str] = {}
        super().__init__(area, RichText(()))

    def _render(self) -> None:
        self._examples = name_examples(self._embeds())
        super()._render()

    def _expand(self, markup: Markup) -> str:
        def add_link(match: re.Match[str]) -> str:
            block = markup.embeds[int(match[1])]
            if not isinstance(block, CodeBlock) or block not in self._examples:
                return match[0]
            name = self._examples[block]
            link = f'<a name="{name}" href="{name}"><b>{escape(_("Try it"))}</b></a>'
            return f'{match[0]}<p style="margin-top: 0">{link}</p>'

        return super()._expand(Markup(_CODE_BLOCK.sub(add_link, markup.html), markup.embeds))

    def _on_link_clicked(self, url: QUrl) -> None:
        if url.toString() in self._examples.values():
            self._on_try(url.toString())
        else:
            super()._on_link_clicked(url)

    def scroll_to_example(self, name: str) -> None:
        """Show a block's link near the bottom, so that the block and its explanation are above it."""
        bar = self.verticalScrollBar()
        maximum = bar.maximum()
        bar.setMaximum(maximum + bar.pageStep())  # or a link on the last screen could not reach the top
        self.scrollToAnchor(name)
        position = bar.value() - bar.pageStep() * 3 // 4
        bar.setMaximum(maximum)
        bar.setValue(position)
