"""Course content is untrusted in the page's origin."""

import pytest

from lms_desktop.documents.preview import sanitizer
from lms_desktop.documents.preview.speech import spoken_text
from lms_desktop.web.rich_text import MAX_ELEMENTS, embolden, render_content, render_message
from tests.web.elements import find


@pytest.mark.parametrize(
    "source",
    [
        "<script>steal()</script><style>steal</style>",
        '<div id="steal" class="steal" style="color: steal" onclick="steal()" data-icon="steal">a</div>',
        '<div part="steal" action="steal" input="steal" file="steal">a</div>',
        '<div><a href="javascript:steal()">a</a><a href="#pair=steal">b</a><a href="blob:steal">c</a></div>',
        '<div><img src="https://example.org/steal" onerror="steal()"><iframe src="steal"></iframe></div>',
        '<div><svg onload="steal()"><a href="steal">a</a></svg><form action="steal"></div>',
        '<math href="steal"><mtext><p.steal>a</p.steal></mtext></math>',
        r"$\mmlToken{mi}[href='steal',style='steal',class='steal']{x}$",
        "::: notes\nsteal\n:::\n\n<p hidden>steal</p><!-- steal -->",
    ],
)
def test_content_cannot_add_scripts_links_or_actions(source: str) -> None:
    assert "steal" not in repr(render_content(source, course=1))


def test_formatting_links_and_formulas_are_kept() -> None:
    page = render_content(
        "# Title\n\na) $x^2 < 4$\nb) [Next](item:9007199254740993), [web](https://a.org)", 7
    )
    assert find(page, "h2")[0].text == "Title"
    assert find(page, "ol")[0].attrs["type"] == "a"
    assert (find(page, "math")[0].text, find(page, "msup")[0].text) == ("x2<4", "x2")
    assert [link.attrs["href"] for link in find(page, "a")] == ["#/item/7/9007199254740993", "https://a.org"]


@pytest.mark.parametrize(
    ("source", "shown"),
    [
        (r"$\mathbb{R}\mathbf{F}$", "ℝ𝐅"),
        (r"$\ce{A <=> B}$", "A⇌B"),
        (r"$\unknown{x}$", r"$\unknown{x}$"),
        ('<math><mfenced open="["><mn>1</mn><mn>2</mn></mfenced></math>', "[1,2)"),
        ("<math><mstack><mn>1</mn></mstack></math>", "[Formula not shown – 1]"),
    ],
)
def test_formulas_keep_what_browsers_would_ignore(source: str, shown: str) -> None:
    assert render_content(source).text.strip() == shown


def test_cancelled_units_and_empty_scripts_are_kept() -> None:
    isotope = "<mmultiscripts><mi>C</mi><mprescripts/><none/><mn>14</mn></mmultiscripts>"
    page = render_content(rf"$\cancel{{g}}$ <math>{isotope}</math>")
    assert find(page, "menclose")[0].attrs == {"notation": "updiagonalstrike"}
    assert len(find(page, "mmultiscripts")[0].children) == 4


def test_a_formula_is_never_cut_short() -> None:
    page = render_content("<div>" + "<br>" * (MAX_ELEMENTS - 3) + "<math><mn>1</mn><mn>2</mn></math>")
    assert "1" not in page.text


def test_invalid_formulas_and_html_in_feedback_are_shown_as_typed() -> None:
    text = r"Use <b> in $x^2^3$"
    assert render_message(text).text.strip() == text


@pytest.mark.parametrize("unit", ["<div>", "<p>a</p>"])
def test_oversized_content_is_cut_with_a_notice(unit: str) -> None:
    page = render_content(unit * (MAX_ELEMENTS + 100))
    assert len(list(page.walk())) < MAX_ELEMENTS + 10
    assert "Only the beginning is shown" in page.text


def test_bold_ranges_span_formatting() -> None:
    answer = render_message("Ice *is very* hot.")
    marked = embolden(answer, [(7, 15)])
    assert marked.text == answer.text
    assert [mark.text for mark in find(marked, "strong")] == ["very", " hot"]


def test_formula_is_aligned_at_the_ampersand_macro_of_pretext() -> None:
    page = render_content(r"$$\begin{align*} 6 \amp = 2 \times 3 \end{align*}$$")
    assert len(list(find(page, "mtd"))) == 2


@pytest.mark.parametrize(
    ("body", "shown"),
    [
        ("Research.", "Definition · R&D Research."),
        ("**R&D**", "Definition R&D"),
        ("**Definition · R&D**", "Definition · R&D"),  # exported and imported again
    ],
)
def test_a_definition_shows_its_headword_once(body: str, shown: str) -> None:
    source = f'<div data-role="definition" data-term="R&amp;D">\n\n{body}\n\n</div>'
    assert render_content(source).text.split() == shown.split()
    assert spoken_text(sanitizer.render_content(source)).split() == shown.split()


@pytest.mark.parametrize(
    ("role", "title", "shown"),
    [
        ("example", "Speed", "Worked example Speed"),
        ("exercise", "Exercise 2", "Exercise 2"),
        ("new", "A", "A"),
    ],
)
def test_a_role_is_named_once_on_the_web_page_and_in_the_app(role: str, title: str, shown: str) -> None:
    source = f'<div data-role="{role}">\n\n**{title}**\n\n</div>'
    assert render_content(source).text.split() == shown.split()
    assert spoken_text(sanitizer.render_content(source)).split() == shown.split()
