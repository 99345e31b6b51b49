"""Importers keep the roles that a source declares, and keep the solutions of exercises from students."""

from pathlib import Path

import pytest

from lms_desktop.import_export.courses.model import CourseModel
from lms_desktop.import_export.courses.splitting import split_markdown
from lms_desktop.text.content_roles import read_terms
from lms_desktop.text.html_parser import parse_html
from lms_desktop.text.markdown import content_to_html
from tests.import_export.course_models import Read
from tests.support.files.books import epub_book, openstax_book
from tests.support.files.course_exports import Files, pack, png, read_source


@pytest.fixture
def read(tmp_path: Path) -> Read:
    return lambda files: read_source(pack(tmp_path / "book.zip", files), tmp_path).model


def text(model: CourseModel, *, drafts: bool = False) -> str:
    return "\n\n".join(item.text for item in model.items if bool(item.draft_reason) == drafts)


def roles(markdown: str) -> list[str]:
    """Return "role headwords: text" for each part with a role."""
    described = []
    for part in parse_html(content_to_html(markdown)).root.xpath("//div[@data-role]"):
        name = " ".join([part.get("data-role"), *read_terms(part.attrib)])
        described.append(f"{name}: {' '.join(part.text_content().split())}")
    return described


def div(names: str, content: str) -> str:
    return f'<div class="{names}">{content}</div>'


def cartridge(html: str) -> Files:
    manifest = """<manifest><organizations><organization><item identifierref="a"><title>A</title></item>
        </organization></organizations><resources><resource identifier="a" type="webcontent" href="a.html"/>
        <resource identifier="p" type="webcontent" href="a cart.png"/></resources></manifest>"""
    return {"imsmanifest.xml": manifest, "a.html": html, "a cart.png": png()}


def test_cnxml_keeps_all_five_roles(read: Read) -> None:
    module = """<definition><term>"g" &amp; G</term><meaning>constants</meaning></definition>
        <example><exercise><problem>P</problem><solution>S</solution></exercise></example>
        <section class="exercises"><exercise><problem>Q</problem><solution>KEY</solution></exercise></section>
        <section class="summary"><para>All</para></section>"""
    model = read(openstax_book({"A": module}))
    assert roles(text(model)) == [
        'definition "g" & G: "g" & G constants',
        "example: P S",
        "solution: S",
        "exercise: Q",
        "summary: All",
    ]
    assert roles(text(model, drafts=True)) == ["solution: KEY"]


@pytest.mark.parametrize(
    ("html", "expected"),
    [
        (div("definition definition-like", "A <dfn>set</dfn> is"), ["definition set: A set is"]),
        (
            '<dl class="glossary"><dt>a</dt><dt>b</dt><dd>x</dd><dt>c</dt><dd>y</dd></dl>',
            ["definition a b: a b x", "definition c: c y"],
        ),
        ("<h2>Exercise</h2><dl><dt>Romeo</dt><dd>Ay</dd></dl>" + div("answer", "Yes"), []),
        (div("textbox textbox--key-takeaways", "All"), ["summary: All"]),
        (div("exercises", div("exercise", "A") + div("exercise", "B")), ["exercise: A", "exercise: B"]),
        ('<ol><li epub:type="question">A</li><li>B</li></ol>', ["exercise: A"]),
        (div("exercise", div("solutions", div("hint solution-like", "H"))), ["exercise: H"]),
        (
            div("example-like", div("task exercise-like", div("answer solution-like", "S"))),
            ["example: S", "solution: S"],
        ),
        (div("theorem example", "P") + div("proof solution", "S"), ["example: P", "solution: S"]),
    ],
)
def test_markup_declares_roles(read: Read, html: str, expected: list[str]) -> None:
    model = read(epub_book({"a": f"<p>Text</p>{html}"}))
    assert roles(text(model)) == expected
    assert not text(model, drafts=True)


KEY = 'KEY <img src="a%20cart.png"/>'


@pytest.mark.parametrize(
    "files",
    [
        epub_book({"a": div("exercise-like", div("answer solution-like", KEY)) + "After"}),
        epub_book({"a": div("example", "P") + div("solution admonition", KEY) + "After"}),
        epub_book({"a": div("example", div("exercise", "Q") + div("solution", KEY)) + "After"}),
        epub_book({"a": f'<h2 class="solution">S</h2><h3>One</h3><p>{KEY}</p><h2>Next</h2>After'}),
        cartridge(f'<div class="hidden-answer" style="display: none">{KEY}</div>After'),
        {"a.md": f"::: {{#sol-one}}\n::: tip\nx\n:::\n- {KEY}\n:::\nAfter", "a cart.png": png()},
    ],
    ids=["pretext", "sphinx", "task_in_example", "heading", "pressbooks", "quarto"],
)
def test_a_solution_and_its_picture_are_drafts(read: Read, files: Files) -> None:
    model = read(files)
    (picture,) = model.images
    for secret in ("KEY", picture):
        assert secret in text(model, drafts=True)
        assert secret not in text(model)
    assert "After" in text(model)
    assert not any(item.files for item in model.items)


MARKDOWN_SOLUTIONS = {
    "myst": "````{solution} one\n:class: dropdown\n```python\nKEY\n```\n````",
    "myst_after_example": "```{prf:example}\nP\n```\n```{solution} one\nKEY\n```",
    "myst_nested": "````{only} html\n```{solution} one\nKEY\n```\n````",
    "myst_class": ":::{admonition} Look\n:class: dropdown, solution\nKEY\n:::",
    "myst_gated": "```{solution-start} one\n```\nKEY\n```{solution-end}\n```",
    "myst_gated_colons": ":::{solution-start} one\n:::\nKEY\n:::{solution-end}\n:::",
    "bookdown": "```{solution, echo=TRUE}\nKEY\n```",
    "kramdown": "> Q\n>\n> > KEY\n> {: .solution}\n{: .challenge}",
    "mkdocs": '??? solution "Look"\n    One\n\n    KEY',
    "class_attribute": '::: {class="wide Solution"}\nKEY\n:::',
    "callout": "::: {.callout-solution}\nKEY\n:::",
    "heading": "## Look {#one .solution}\nKEY\n\n## Next",
    "span": "It is [*KEY*]{.solution}.",
    "instructor": "::: instructor\nKEY\n:::",
    "beside_html": "<p>Q</p>\n::: solution\n<p>KEY</p>\n:::",
    "after_hint": div("exercise", "Q") + div("hint", "H") + div("answer", "KEY"),
    "after_hint_in_example": div("example", div("exercise", "Q") + div("hint", "H") + div("solution", "KEY")),
    "note_in_example": div(
        "example", f'<div data-type="note"><div data-type="exercise">Q{div("solution", "KEY")}</div></div>'
    ),
    "latexml": div("ltx_theorem ltx_theorem_solution", "KEY"),
}


@pytest.mark.parametrize("dialect", MARKDOWN_SOLUTIONS)
def test_a_solution_is_a_draft_in_each_dialect(read: Read, dialect: str) -> None:
    model = read({"a.md": f"{MARKDOWN_SOLUTIONS[dialect]}\n\nAfter"})
    assert "KEY" in text(model, drafts=True)
    assert "KEY" not in text(model)
    assert "After" in text(model)


@pytest.mark.parametrize(
    ("source", "kept"),
    [
        ("::: Never mix acids :::", "Never mix acids"),
        ("```{exercise} A **cart**\n:label: one\nQ\n```", '"exercise">\n\nA **cart**\n\nQ'),
        ("```{python}\n# a\n```", "```\n# a\n```"),
        ("## The set {1, 2}", "{1, 2}"),
        ("## The set {.5}", "{.5}"),
        ("!!! Careful", "!!! Careful"),
        (div("instructor", "Dr Okoye"), "Dr Okoye"),
        (div("example", '<div class="hidden-answer" style="display: none">Steps</div>'), "Steps"),
    ],
)
def test_reading_roles_loses_no_text(read: Read, source: str, kept: str) -> None:
    assert kept in text(read({"a.md": source}))


def test_a_file_that_is_attached_with_its_solutions_is_a_draft(read: Read) -> None:
    script = "<script></script>"
    model = read(
        {"a.html": script + div("solution", "KEY"), "b.qmd": "::: solution\nKEY\n:::", "c.html": script}
    )
    assert [item.title for item in model.items if not item.draft_reason] == ["c"]


@pytest.mark.parametrize(
    "files",
    [
        {"a.md": "Q[^q]\n\n::: solution\nA[^q][^1]\n:::\n\n[^1]: KEY\n[^q]: Shared"},
        {"a.md": "::: solution\nA[^a]\n:::\n\n[^b]: KEY\n\n[^a]: One\nKEY\n\n    KEY[^b]\n\nShared"},
        cartridge(
            '<a href="#q">2</a><div class="solution"><a href="#a">1</a><a href="#q">2</a></div>'
            + div("footnotes", '<ol><li id="a">KEY</li><li id="q">Shared</li></ol>')
        ),
        cartridge(
            div("solution", '<a role="doc-noteref" href="#a">1</a><a href="#q">See</a>')
            + '<p id="q">Shared</p><aside id="a">KEY</aside>'
        ),
    ],
    ids=["markdown", "continued", "list", "aside"],
)
def test_a_footnote_that_only_a_solution_uses_is_a_draft(read: Read, files: Files) -> None:
    model = read(files)
    assert "KEY" in text(model, drafts=True)
    assert "KEY" not in text(model)
    assert "Shared" in text(model)


@pytest.mark.parametrize("mark", ['class="solution"', 'class="os-teacher"', 'epub:type="answers"'])
def test_a_page_whose_body_is_a_solution_is_a_draft(read: Read, mark: str) -> None:
    model = read(cartridge(f"<html><body {mark}>One</div><p>{KEY}</p></body></html>"))
    assert "KEY" in text(model, drafts=True)
    assert "KEY" not in text(model)
    assert not any(item.files for item in model.items)


def test_a_solution_in_the_contents_starts_no_page(read: Read) -> None:
    body = '<p>Before</p><section id="s" class="solution"><h2>Solution</h2>KEY</section><p>After</p>'
    nav = '<li><a href="a.xhtml">Loops</a><ol><li><a href="a.xhtml#s">Solution</a></li></ol></li>'
    model = read(epub_book({"a": body}, nav=nav))
    assert "Solution" not in [item.title for item in model.items]
    assert "Before\n\nAfter" in [item.text for item in model.items]


def test_a_divided_page_keeps_its_roles() -> None:
    short = '<div data-role="exercise">\n\n**One**\n\nA\n\n**Two**\n\nB\n\n</div>\n\n'
    long = '<div data-role="summary">\n\n' + "word\n\n" * 900 + "</div>"
    parts = split_markdown(short * 60 + long, 2_000)
    described = [role for part in parts for role in roles(part)]
    assert described[:60] == ["exercise: One A Two B"] * 60
    assert "".join(described).count("word") == 900
    assert max(map(len, parts)) <= 2_000


def test_a_program_loses_the_indentation_of_its_xml(read: Read) -> None:
    code = "<code>\n    if <emphasis>x</emphasis>:\n\n    &#160;&#160;go()\n  </code>"
    assert "```\nif x:\n\n  go()\n```" in text(read(openstax_book({"A": code})))


def test_an_equations_number_follows_it(read: Read) -> None:
    equation = div("math", r'<span class="eqno">(3)<a class="headerlink" href="#e">¶</a></span>\[f(x)\]')
    assert "$$f(x)$$\n\n(3)\n" in text(read(epub_book({"a": equation})))


def test_wording_never_decides_what_is_staff_only(read: Read) -> None:
    model = read(epub_book({"a": "<h1>Answers</h1><h2>Answers to Chapter 1</h2>42"}))
    assert "Answers to Chapter 1" in text(model)
    assert not any(item.staff_only for item in model.items)
