"""What course content adds to Markdown."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from lms_desktop.documents.preview.content import AttachedImage, Formula, Markup
from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.text.markdown import content_to_html, formula_markdown, image_markdown, image_url

WORDS = st.text("ab1 \\`*_[]()<>&#;$~|{}\"'!.:-", max_size=20).map(lambda text: " ".join(text.split()))


@pytest.mark.parametrize(
    ("source", "html"),
    [
        ("one\ntwo", "<p>one<br />two</p>"),
        ("Do:\na) walk\nb) run", '<p>Do:</p><ol type="a" data-suffix=")"><li>walk</li><li>run</li></ol>'),
        ("C. x\nD. y", '<ol type="A" start="3"><li>x</li><li>y</li></ol>'),
        ("i. x\nii. y", '<ol type="i"><li>x</li><li>y</li></ol>'),
        ("i. x\nj. y", '<ol type="a" start="9"><li>x</li><li>y</li></ol>'),
        (
            "1. q\n   a. x\n   b. y\n2. r",
            '<ol><li>q<ol type="a"><li>x</li><li>y</li></ol></li><li>r</li></ol>',
        ),
        ("a.\nb.\n\nend", '<ol type="a"><li></li><li></li></ol><p>end</p>'),
        ("E. coli grows.\n\np. 5", "<p>E. coli grows.</p><p>p. 5</p>"),
        ("a {width=3}", "<p>a {width=3}</p>"),
    ],
)
def test_lines_and_lettered_lists_are_kept(source: str, html: str) -> None:
    assert content_to_html(source).replace("\n", "") == html


@given(WORDS)
def test_any_description_or_wording_reaches_the_view(words: str) -> None:
    url = image_url(bytes(32), bytes(range(32)))
    (markup,) = render_content(image_markdown(url, words, 300) + formula_markdown("$f(x)$", words)).parts
    assert isinstance(markup, Markup)
    assert markup.embeds == (AttachedImage(url, words, 300), Formula("$f(x)$", spoken=words))
