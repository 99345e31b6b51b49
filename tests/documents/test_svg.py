"""SVG is drawn completely and at its declared size, or refused."""

import io
from base64 import b64encode
from pathlib import Path

import pytest
from PIL import Image

from lms_desktop.documents.preview.image_render import shrink_image
from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.documents.preview.speech import spoken_text
from lms_desktop.documents.preview.svg import MAX_SIDE, rasterize_svg
from lms_desktop.import_export.questions.reader import read_questions
from lms_desktop.text.html_to_markdown import data_url_bytes, html_to_markdown
from lms_desktop.text.svg import MAX_DEPTH, MAX_TAGS, SvgError, read_svg
from tests.support.files.books import epub_book
from tests.support.files.course_exports import pack, read_source

SQUARE = '<rect width="20" height="20"/>'
GLYPHS = '<svg style="display: none"><defs><path id="glyph" d="M0 0H900V-600H0Z"/></defs></svg>'
DIGIT = '<g data-mml-node="mn"><use data-c="33" href="#glyph"/></g>'


def svg(content: str, attributes: str = 'width="20" height="20"') -> str:
    return f'<svg xmlns="http://www.w3.org/2000/svg" {attributes}>{content}</svg>'


def embedded(drawing: str) -> str:
    data = b64encode(drawing.encode()).decode()
    return f'<image width="20" height="20" href="data:image/svg+xml;base64,{data}"/>'


def draw(drawing: str) -> Image.Image:
    return rasterize_svg(drawing.encode(), 40_000).convert("L")


def import_formula(tmp_path: Path, content: str) -> tuple[str, list[Image.Image]]:
    """Import a formula as PreTeXt writes it, and return the page and its pictures."""
    formula = svg(
        f'<title>Math Expression</title><desc>3 with bar</desc><g data-mml-node="math">{content}</g>',
        'width="5ex" height="2.5ex" viewBox="0 -1000 2000 1000"',
    )
    book = epub_book({"one": f'{GLYPHS}<p>So <span class="mjpage">{formula}</span> recurs.</p>'})
    model = read_source(pack(tmp_path / "book.epub", book), tmp_path).model
    (text,) = (item.text for item in model.items if "recurs" in item.text)
    files = [shrink_image(Path(path).read_bytes()) or b"" for path in model.images.values()]
    return text, [Image.open(io.BytesIO(file)).convert("L") for file in files]


def test_a_picture_of_a_formula_has_its_bar_its_description_and_the_size_of_text(tmp_path: Path) -> None:
    rule = '<path d="M0 0H2000V150H0Z"/>'
    bar = f'<svg x="1000" y="-950" width="1000" height="150" viewBox="500 0 1000 150">{rule}</svg>'
    text, (image,) = import_formula(tmp_path, f'<use href="#glyph"/>{bar}')
    assert "![3 with bar](" in text
    assert "{width=44}" in text
    assert image.size == (88, 48)
    assert image.getpixel((10, 30)) == 0, "the glyph, which another drawing defines"
    assert image.getpixel((64, 9)) == 0, "the bar"
    assert image.getpixel((34, 9)) == 255, "the bar does not cover its neighbour"


def test_a_formula_with_declared_structure_becomes_mathml_with_its_description(tmp_path: Path) -> None:
    arrow = '<g data-mml-node="mo"><use data-c="2192"/><svg><use data-c="2212"/></svg></g>'
    text, images = import_formula(tmp_path, f'<g data-mml-node="mover">{DIGIT}{arrow}</g>')
    assert '<mover><mn>3</mn><mo stretchy="true">→</mo></mover>' in text
    assert spoken_text(render_content(text)) == "So 3 with bar recurs."
    assert not images


@pytest.mark.parametrize(
    "content",
    [
        f'<g data-mml-node="mstyle" fill="red">{DIGIT}</g>',
        f'{DIGIT}<g data-mml-node="mspace">{SQUARE}</g>',
        f'<g data-mml-node="mtable"><g data-mml-node="mtr"><g data-mml-node="mtd">{DIGIT}</g></g></g>',
    ],
)
def test_a_formula_stays_a_picture_if_mathml_would_lose_a_part(tmp_path: Path, content: str) -> None:
    text, images = import_formula(tmp_path, content)
    assert "<math" not in text
    assert len(images) == 1


def test_a_rebuilt_formula_keeps_its_dashes_spaces_and_bold_words(tmp_path: Path) -> None:
    dash = '<g data-mml-node="mo"><use data-c="2013"/></g>'
    space = '<g data-mml-node="mspace" transform="translate(500,0)"/>'
    word = '<g data-mml-node="mtext" transform="translate(1500,0)"><use data-c="1D41A"/></g>'
    text, _images = import_formula(tmp_path, dash + space + word)
    assert '<mo>–</mo><mspace width="1.00em"/><mtext mathvariant="bold">a</mtext>' in text


def test_a_table_from_mathjax_has_rules_and_is_not_a_black_box() -> None:
    table = (
        '<g data-mml-node="mtable" stroke="currentColor" fill="currentColor" stroke-width="0">'
        '<rect data-frame="true" width="1000" height="1000"/>'
        '<line data-line="v" x1="500" x2="500" y2="1000"/></g>'
    )
    image = draw(svg(table, 'width="100" viewBox="0 0 1000 1000"'))
    assert [image.getpixel((x, 50)) for x in (1, 25, 50)] == [0, 255, 0]


@pytest.mark.parametrize(
    ("attributes", "size"),
    [
        ('width="2em" height="2ex"', (32, 16)),
        ('width="1in" height="36pt"', (96, 48)),
        ('width="100%" viewBox="0 0 30 20"', (30, 20)),
        ('style="height: 1em" viewBox="0 0 3000 1000"', (48, 16)),
        ('width="4000" height="1000"', (400, 100)),
        ('width="20000" height="2"', (MAX_SIDE, 1)),
        ("", (200, 200)),
    ],
)
def test_a_drawing_has_its_declared_size_within_limits(attributes: str, size: tuple[int, int]) -> None:
    assert draw(svg(SQUARE, attributes)).size == size


@pytest.mark.parametrize(
    "content",
    [
        '<text y="18" font-family="Unknown Font" font-size="14pt">M</text>',
        f'<a href="https://example.org">{SQUARE}</a>',
        embedded(svg(SQUARE)),
        f"<switch><foreignObject>Label</foreignObject>{SQUARE}</switch>",
    ],
)
def test_text_links_and_embedded_drawings_are_drawn(content: str) -> None:
    assert min(draw(svg(content)).tobytes()) < 50


def test_plain_html_labels_are_drawn_in_their_boxes() -> None:
    html = '<div xmlns="http://www.w3.org/1999/xhtml"><span><p>Heat <b>it</b><br/>Stir</p></span></div>'
    label = f'<foreignObject x="100" width="100" height="48">{html}</foreignObject>'
    drawing = svg(label, 'width="200" height="48"')
    assert [line.text for line in read_svg(drawing.encode()).iter("text")] == ["Heat it", "Stir"]
    assert min(draw(drawing).crop((0, 0, 100, 48)).tobytes()) == 255
    assert min(draw(drawing).crop((100, 24, 200, 48)).tobytes()) < 100


def test_a_drawing_in_html_keeps_its_description_and_case_sensitive_names() -> None:
    urls = []

    def store(url: str) -> str:
        urls.append(url)
        return "a.svg"

    clip = '<clipPath id="half"><rect width="10" height="20"/></clipPath>'
    html = svg(f'<title>Flag</title><desc>Half black</desc>{clip}<g clip-path="url(#half)">{SQUARE}</g>')
    assert "![Flag: Half black]" in html_to_markdown(html, image=store).markdown
    image = draw((data_url_bytes(urls[0]) or b"").decode())
    assert [image.getpixel((x, 5)) for x in (5, 15)] == [0, 255]


REFUSED = {
    "picture": '<image href="photo.png"/>',
    "xlink": '<image xmlns:x="http://www.w3.org/1999/xlink" x:href="photo.png"/>',
    "filter": '<filter><feImage href="photo.png"/></filter>',
    "shape": '<use href="shapes.svg#star"/>',
    "paint": '<rect fill="url(paints.svg#sky)"/>',
    "style sheet": '<style>@import "book.css";</style>',
    "embedded": embedded(svg('<image href="photo.png"/>')),
    "html": "<foreignObject>Label</foreignObject>",
    "power": '<foreignObject width="20" height="20">10<sup>2</sup></foreignObject>',
    "many": "<g/>" * MAX_TAGS,
    "deep": "<g>" * MAX_DEPTH + SQUARE + "</g>" * MAX_DEPTH,
}


@pytest.mark.parametrize("case", REFUSED)
def test_a_drawing_that_is_huge_or_not_self_contained_is_refused(case: str) -> None:
    data = svg(REFUSED[case]).encode()
    with pytest.raises(SvgError):
        read_svg(data)
    assert shrink_image(data) is None


def test_importing_a_question_reports_a_drawing_that_would_be_refused() -> None:
    drawing = svg(REFUSED["picture"])
    text = f"<questiontext format='html'><text><![CDATA[Describe {drawing}]]></text></questiontext>"
    (question,) = read_questions(f"<quiz><question type='essay'>{text}</question></quiz>".encode())
    assert "missing or unreadable" in " ".join(question.notes)
