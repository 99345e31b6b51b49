"""Pasted and imported HTML keeps its meaning, or the loss is noted."""

import re
from html import escape

import lxml.html
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from lms_desktop.text.html_to_markdown import data_url_bytes, html_to_markdown
from lms_desktop.text.markdown import content_to_html


def word_item(level: int, marker: str, text: str) -> str:
    return (
        f"<p style='mso-list:l0 level{level} lfo1'><![if !supportLists]><span style='mso-list:Ignore'>"
        f"{marker}<span>&nbsp; </span></span><![endif]>{text}<o:p></o:p></p>\n"
    )


@pytest.mark.parametrize(
    ("html", "markdown"),
    [
        ("", ""),
        (r"&#x24;R/2&#x24; at $3^\circ$", r"$R/2$ at $3^\circ$"),
        (r"\(x\)2", r"\(x\)2"),
        (
            "<h2>A</h2><div><p>b <strong>c </strong><em>d</em><br>e</p><p>&nbsp;</p></div>",
            "## A\n\nb **c** *d*\ne",
        ),
        ('10<sup>8</sup> H<span style="vertical-align: sub">2</span>O', "10<sup>8</sup> H<sub>2</sub>O"),
        ("a<b>(b)</b>c", "a<b>(b)</b>c"),
        ('<b style="font-weight:normal"><p>a <span style="font-weight:700">b</span></p></b>', "a **b**"),
        ("<style><!-- .x {font-style:italic} --></style><p class=x>a</p>", "*a*"),
        ('5 <span style="font-family:Symbol">m</span>m', "5 μm"),
        ('<ol type="a" start="3"><li>x<li>y</ol>', "c) x\nd) y"),
        ("<ul><li>a</li><ul><li>b</li></ul></ul>", "- a\n  - b"),
        (word_item(1, "a)", "x") + word_item(2, "o", "y") + word_item(1, "b)", "z"), "a) x\n   - y\nb) z"),
        ("<ol><li>a</ol><ol><li>b</ol>", "1. a\n\n<ol>\n<li>b</li>\n</ol>"),
        ("<table><tr><th>a<th>b<tr><td>1|2<td></table>", "| a | b |\n| --- | --- |\n| 1\\|2 |  |"),
        (
            "<table><tr><td rowspan=2>a<td>b<tr><td>c</table>",
            '<table>\n<tr><td rowspan="2">a</td><td>b</td></tr>\n<tr><td>c</td></tr>\n</table>',
        ),
        ("<table><tr><td><h1>Layout</h1></table>", "# Layout"),
        ('<div style="white-space: pre">if a:\n    b</div>', "```\nif a:\n    b\n```"),
        (
            '<div style="font-family: Consolas; white-space: pre"><div>a</div><br><div>  b</div></div>',
            "```\na\n\n  b\n```",
        ),
        (r"\(a<b\) and $\pi r^2$ cost $5 or $6", r"$a<b$ and $\pi r^2$ cost $5 or $6"),
        ('<img class="equation_image" title="x^2"><span class="hidden-readable">x2</span>', "$x^2$"),
        (
            "<math><mfrac><mn>1</mn><mn>2</mn></mfrac></math>",
            "<math><mfrac><mn>1</mn><mn>2</mn></mfrac></math>",
        ),
        ('<span style="text-decoration: overline">A</span>', r"$\overline{A}$"),
        ('<img src="a b.png" alt="Leaf" style="width: 1in" width="9">', "![Leaf](a%20b.png){width=96}"),
        ('<a href="https://example.org/a_(b)"><u>x</u></a>', "[x](https://example.org/a_%28b%29)"),
        ("<html><body>a</body></html><p>b", "a\n\nb"),
    ],
)
def test_meaning_is_kept(html: str, markdown: str) -> None:
    assert html_to_markdown(html, image=str) == (markdown, ())


@pytest.mark.parametrize(
    ("html", "markdown", "note"),
    [
        ('a<p style="DISPLAY: none">key<img src="key.png"></p>', "a", "Hidden"),
        ("<script>alert(1)</script>a", "a", "script"),
        ('<a href="javascript:x">a</a>', "a", "link"),
        ('<img src="a.png" alt="Leaf">', "[Leaf]", "a.png"),
        ('<img src="https://example.org/a" alt="Leaf">', "[Leaf](https://example.org/a)", "on the web"),
        (
            '<iframe title="Film" src="//www.youtube.com/embed/abcdefghijk"></iframe>',
            "[Film](https://www.youtube.com/watch?v=abcdefghijk)",
            "became a link",
        ),
        ('<font color="red">a</font>', "a", "colours"),
        ('<td bgcolor="#888">&nbsp;</td>', "■", "shaded"),
        ("<details><summary>a</summary>b</details>", "**a**\n\nb", "Collapsed"),
        ("{mlang de}Rot{mlang} {mlang fr}Rouge{mlang}!", "Rouge!", "(fr)"),
        (
            '<span lang="de" class="multilang">Rot</span><span class="multilang" lang="it">Rosso</span>',
            "Rot",
            "(de)",
        ),
        pytest.param("a" + "<div>" * 150 + "b", "a\n\nb", "nested", id="deep"),
    ],
)
def test_losses_are_noted(html: str, markdown: str, note: str) -> None:
    converted, (reported,) = html_to_markdown(html, language="fr")
    assert converted == markdown
    assert note in reported


def test_hooks_choose_the_urls() -> None:
    converted = html_to_markdown(
        '<a href="page"><img src="data:;base64,YQ"></a>',
        image=lambda url: (data_url_bytes(url) or b"").decode(),
        link={"page": "item:7"}.get,
    )
    assert converted == ("[![](a)](item:7)", ())


_TAGS = [
    f"<{end}{tag}>"
    for tag in ["b", "i", "sup", "code", "p", "br", "ol", "li", "h1", "table", "tr", "th", "pre"]
    for end in ("", "/")
]


@settings(derandomize=True, deadline=None)
@given(st.lists(st.sampled_from([*_TAGS, *map(escape, "a1. *_`<>&#-|[]():!~")]), max_size=30).map("".join))
def test_every_character_is_displayed_and_no_other(html: str) -> None:
    def characters(source: str) -> list[str]:
        return sorted("".join(lxml.html.document_fromstring(f"<body>{source}").text_content().split()))

    assert characters(content_to_html(html_to_markdown(html).markdown)) == characters(html)


@pytest.mark.parametrize(
    ("html", "starts"),
    [
        ('<ol><li value="5">a<li value="6">b<li>c</ol>', ["5"]),
        ('<ol start="3"><li>a<li value="7">b<ul><li value="2">c</ul><li>d</ol>', ["3", "7"]),
        ("<ol reversed><li>a<li>b<li>c</ol>", ["3", "2", ""]),
    ],
)
def test_list_items_keep_their_own_numbers(html: str, starts: list[str]) -> None:
    shown = content_to_html(html_to_markdown(html).markdown)
    assert re.findall(r'<ol(?: start="(\d+)")?', shown) == starts
    assert "value" not in shown
