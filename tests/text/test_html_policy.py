"""The viewer, the web page, the tutor and the importers read the same HTML in the same way."""

import re
from collections.abc import Callable

import pytest

from lms_desktop.documents.preview.sanitizer import render_html
from lms_desktop.documents.text.markup import find_hidden_content, read_text_document
from lms_desktop.text.html_blocks import HtmlReader, leaves
from lms_desktop.text.html_parser import MAX_OPEN_TAGS
from lms_desktop.text.html_policy import MAX_DEPTH
from lms_desktop.web.rich_text import render_content

Reader = Callable[[str], str]
NOTICE = "nested too deeply was left out"
UNCLOSED = "<font size=2>" * 300


def viewer(html: str) -> str:
    return str(render_html(html, lambda _url: None).parts)


def web_page(html: str) -> str:
    page = render_content(f"<div>{html}")
    own_texts = (
        "".join(child if isinstance(child, str) else " " for child in element.children)
        for element in page.walk()
    )
    return " ".join(own_texts)


def tutor(html: str) -> str:
    return read_text_document("page.html", html)


def importer(html: str) -> str:
    return " ".join(span.text for span in leaves(HtmlReader(str, str).read(html)))


every_reader = pytest.mark.parametrize("read", [viewer, web_page, tutor, importer])


@every_reader
@pytest.mark.parametrize(
    "line", ["<font color=#{0}>w{0}<br>", "<b><i>w{0} ", "<div>w{0}", "<blockquote><o:p>w{0}", "w{0} <wbr>"]
)
def test_unclosed_tags_lose_no_text(read: Reader, line: str) -> None:
    text = read("".join(map(line.format, range(300))))
    assert re.findall(r"\bw\d+\b", text) == [f"w{number}" for number in range(300)]


@every_reader
@pytest.mark.parametrize(("start", "line"), [("<ul>", "<li><font>w{0} "), ("<table>", "<tr><td><font>w{0} ")])
def test_unclosed_items_and_cells_lose_no_text(read: Reader, start: str, line: str) -> None:
    text = read(start + "".join(map(line.format, range(120))))
    assert re.findall(r"\bw\d+\b", text) == [f"w{number}" for number in range(120)]


@every_reader
def test_text_after_the_end_of_the_document_is_read(read: Reader) -> None:
    assert "appendix" in read("<html><body><p>text</p></body></HTML><p>appendix</p>")


@every_reader
def test_text_below_the_depth_limit_of_libxml2_is_read(read: Reader) -> None:
    assert read("<font>ééé " * 3_000).count("ééé") == 3_000


@every_reader
@pytest.mark.parametrize("tag", ["center", "section", "address", "main", "figure"])
def test_blocks_stay_apart(read: Reader, tag: str) -> None:
    assert re.search(r"12\D+34", read(f"<{tag}>12</{tag}><{tag}>34</{tag}>"))


@every_reader
def test_flattening_reveals_nothing_hidden(read: Reader) -> None:
    text = read(f"{UNCLOSED}<font hidden><font>secret</font>secret</font><script>secret</script>shown")
    assert "shown" in text
    assert "secret" not in text


def test_staff_are_warned_of_deeply_nested_hidden_text() -> None:
    assert find_hidden_content("page.html", f"{UNCLOSED}<p hidden>secret</p>") == ["text"]


def test_flattening_keeps_exponents_tables_and_escaped_text() -> None:
    html = "10<sup>2</sup> &lt;b&gt;<table><tr><td>1<td>2</table>"
    assert viewer(UNCLOSED + html) == viewer(html)


@every_reader
@pytest.mark.parametrize(
    "deep",
    [
        "<ul><li>" * MAX_DEPTH + "777" + "</li></ul>" * MAX_DEPTH,
        "<math><mn>777</mn>" + "<msqrt>" * MAX_DEPTH + "</msqrt>" * MAX_DEPTH + "</math>",
        "<table><tr><td>" * MAX_DEPTH + "777" + "</td></tr></table>" * MAX_DEPTH,
    ],
    ids=["list", "formula", "table"],
)
def test_a_notice_replaces_what_cannot_be_flattened(read: Reader, deep: str) -> None:
    text = read(f"before {deep} after")
    assert [part for part in ("before", NOTICE, "777", "after") if part in text] == [
        "before",
        NOTICE,
        "after",
    ]


def test_too_many_open_tags_are_reported() -> None:
    shown = render_html("<font>" * 2 * MAX_OPEN_TAGS + "end", lambda _url: None)
    assert shown.is_truncated
    assert NOTICE in str(shown.parts)


@pytest.mark.parametrize("html", ["", " ", "<!-- comment -->"])
def test_a_document_may_be_empty(html: str) -> None:
    assert tutor(html) == ""
