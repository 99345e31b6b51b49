"""Hidden content and plain text of notebooks, Markdown and HTML."""

import json

import pytest

from lms_desktop.documents.preview.content import RichText
from lms_desktop.documents.preview.decoders import decode_content
from lms_desktop.documents.text.markup import find_hidden_content, message_to_plain_text, read_text_document


def notebook(source: str, output: str, cell_type: str = "code", **metadata: object) -> str:
    outputs = [{"output_type": "display_data", "data": {"text/plain": output}}]
    cell = {"cell_type": cell_type, "source": source, "outputs": outputs, "metadata": metadata}
    return json.dumps({"metadata": {}, "cells": [cell]})


HIDDEN = {
    "notes.html": ('<section>public<aside class="notes">secret</aside></section>', "notes"),
    "slide.html": ('<section data-visibility="hidden">secret</section>public', "text"),
    "pandoc.md": ("Title\n::: notes\n::: tip\na\n:::\n\nsecret\n:::\npublic", "notes"),
    "list.qmd": ("- item\n\n::: {.notes}\nsecret\n:::\n\npublic", "notes"),
    "unclosed.qmd": ("public\n\n::: {#key .hidden}\nsecret", "text"),
    "input.ipynb": (notebook("secret", "public", tags=["remove-input"]), "cells"),
    "output.ipynb": (notebook("public", "secret", tags=["remove_output"]), "cells"),
    "span.ipynb": (notebook("public <span hidden>secret</span>", "", "markdown"), "text"),
}


@pytest.mark.parametrize("name", HIDDEN)
def test_hidden_content_is_reported_but_neither_quoted_nor_previewed(name: str) -> None:
    text, kind = HIDDEN[name]
    assert find_hidden_content(name, text) == [kind]
    preview = decode_content(name, text.encode())
    assert isinstance(preview, RichText)
    for result in (read_text_document(name, text), repr(preview.parts)):
        assert "public" in result
        assert "secret" not in result


def test_collapsed_cell_is_previewed_but_not_quoted() -> None:
    for text in (
        notebook("secret", "", jupyter={"source_hidden": True}),
        notebook("", "secret", tags=["hide-cell"]),
    ):
        assert "secret" not in read_text_document("a.ipynb", text)
        assert "secret" in repr(decode_content("a.ipynb", text.encode()))


def test_placeholder_outputs_are_not_quoted() -> None:
    for output in ("<Figure size 432x288 with 1 Axes>", "[<matplotlib.lines.Line2D at 0x10f695240>]"):
        assert read_text_document("a.ipynb", notebook("plot()", output)).split() == ["plot()"]
    assert "<class 'int'>" in read_text_document("a.ipynb", notebook("type(1)", "<class 'int'>"))


@pytest.mark.parametrize(
    ("markdown", "plain"),
    [
        ("", ""),
        (r"**Use** `<code>` for 2\*3. [1]", "Use <code> for 2*3. [1]"),
        ("```python\nif a:\n    b()\n```", "if a:\n    b()"),
        ("| Unit | Bits |\n| - | - |\n| nibble | 4 |", "Unit | Bits\nnibble | 4"),
    ],
)
def test_message_becomes_plain_text(markdown: str, plain: str) -> None:
    assert message_to_plain_text(markdown) == plain
