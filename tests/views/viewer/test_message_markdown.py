"""Feedback, answers and quotes are shown with the numbers and signs that were typed."""

import re

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from lms_desktop.text.markdown import markdown_to_html
from lms_desktop.tutor.ingest.quoting import to_markdown
from lms_desktop.views.viewer.rich_text_label import RichTextLabel
from lms_desktop.web.rich_text import render_message

NUMBERS = st.sampled_from(["0", "1", "2", "3", "5", "9", "07", "12", "1914", "0.5", "½"])
STARTS = st.sampled_from(
    ["{}. ", "{}) ", "- {} ", "+ {} ", "> {} ", ">= {} ", "# {} ", "-{} ", "{}. 1. ", "{} "]
)
PHRASES = st.sampled_from(
    ["", "for units", "is 2*3*4", "2 *3 + 4* 5", "a[1](2)", "5$, 6$", "$3 and a book 4$", "x < 3", "(1+2)**2"]
)
LINES = st.builds(
    lambda indent, start, number, phrase: indent + start.format(number) + phrase,
    st.sampled_from(["", "", "", "   ", "\n"]),
    STARTS,
    NUMBERS,
    PHRASES,
)


def shown_in_the_app(text):
    label = RichTextLabel("feedback", "Feedback", text)
    block = label.document().begin()
    lines = []
    while block.isValid():
        numbered = block.textList() and block.textList().itemText(block)
        lines.append(f"{numbered if numbered and numbered[0].isdigit() else ''} {block.text()}")
        block = block.next()
    label.deleteLater()
    return "\n".join(lines)


def shown_in_a_browser(element):
    if isinstance(element, str):
        return element
    children = [shown_in_a_browser(child) for child in element.children]
    if element.tag == "ol":
        items = filter(str.strip, children)
        children = [f"{n}. {item}" for n, item in enumerate(items, int(element.attrs.get("start", 1)))]
    return " ".join(children)


def numbers_and_signs(text):
    return re.findall(r"\d+|[-+*<>=#$½]", text)


@given(st.lists(LINES, min_size=1, max_size=5).map("\n".join))
@example("2. Wrong unit\n5. Not answered\n9. Check the sign")
@example("- 2 for units\n+ 1 for the graph")
@example("- Neat\n- 2 for units")
@example("+ clear graph\n- no units")
@example("The answer is\n\n42.")
def test_digits_and_signs_are_shown_as_typed(qapp, text):
    typed = numbers_and_signs(text)
    assert numbers_and_signs(shown_in_the_app(text)) == typed
    assert numbers_and_signs(shown_in_a_browser(render_message(text))) == typed


@pytest.mark.parametrize(
    ("text", "tag"),
    [
        ("1. Read\n2. Write", "<ol>"),
        ("4. Read\n5. Write", '<ol start="4">'),
        ("- Neat\n- a clear graph", "<ul>"),
        ("* 2 graphs", "<ul>"),
        ("> As you wrote", "<blockquote>"),
        ("### 1. Method", "<h3>"),
        ("You got *3* right", "<em>"),
        ("[Notes](https://example.org)", "<a "),
        ("$2 x + 4$", 'class="math"'),
    ],
)
def test_ordinary_formatting_is_kept(text, tag):
    assert tag in markdown_to_html(text, is_message=True)


@pytest.mark.parametrize(
    "passage",
    [
        "3. Find the mean.\n7. Find the mode.",
        "• 5 kg of flour\n• 2 eggs\n• salt",
        "Each round changes the total:\n- 2 for a miss\n+ 1 for a hit",
    ],
)
def test_a_quote_has_the_numbers_and_signs_of_its_source(qapp, passage):
    assert numbers_and_signs(shown_in_the_app(to_markdown(passage))) == numbers_and_signs(passage)
