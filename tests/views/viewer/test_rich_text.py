"""Markdown, formulas and images in real widgets, with the real subprocess."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from PIL import Image

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.files.blobs import FileEntry
from lms_desktop.documents.preview.content import Formula, Markup, RichText
from lms_desktop.documents.preview.embeds import render_embed
from lms_desktop.documents.text.markup import read_markdown
from lms_desktop.views.tutor.exchange_card import create_source_card
from lms_desktop.views.viewer.rich_text_label import RichTextLabel
from lms_desktop.views.viewer.rich_text_view import MAX_PICTURES
from lms_desktop.views.widgets.common import ScrollPage
from lms_desktop.views.widgets.tasks import LatestTask
from lms_desktop.views.widgets.theme import theme
from tests.views.barrier import wait_for_layout
from tests.views.runner import Runner

IMAGE = "\N{OBJECT REPLACEMENT CHARACTER}"


@pytest.fixture
def view(themed_app, qtbot) -> RichTextLabel:
    view = RichTextLabel("answer", "Answer")
    qtbot.addWidget(view)
    view.resize(400, 200)
    view.show()
    return view


@pytest.fixture
def red_image(tmp_path: Path) -> Path:
    Image.new("RGB", (100, 100), "red").save(path := tmp_path / "red.png")
    return path


def show(view: RichTextLabel, run: Runner, text: str) -> None:
    view.set_text(text)
    run.until(lambda: not view.findChild(LatestTask).is_running)


def test_wide_table_scrolls_instead_of_breaking_its_words(view: RichTextLabel) -> None:
    cell = "<td><ul><li>Photosynthesis<ul><li>Chlorophyll</ul></ul></td>"
    view.update_content(RichText((Markup(f"<table><tr>{cell * 6}</table><p>{'word ' * 200}</p>", ()),)))
    document = view.document()
    assert document.size().width() > view.width()
    assert document.find("Chlorophyll").block().layout().lineCount() == 1
    assert document.lastBlock().layout().lineAt(0).naturalTextWidth() <= view.width()


def colours(view: RichTextLabel) -> set[str]:
    image = view.grab().toImage()
    return {image.pixelColor(x, y).name() for x in range(60) for y in range(40)}


@pytest.mark.parametrize(
    "text",
    [
        "What is 2*3*4?",
        "2**3+2**4 and (a+b)*(c+d)*e",
        "It costs $5 or $10.",
        "echo $a+$b;",
        "Call __init__ with a List<String>.",
    ],
)
def test_arithmetic_prices_and_code_are_not_markup(view: RichTextLabel, run: Runner, text: str) -> None:
    show(view, run, text)
    assert view.toPlainText() == read_markdown(text) == text


def test_feedback_keeps_its_lines_and_indentation(view: RichTextLabel) -> None:
    view.set_text("**T**ry *this*:\nif x:\n    stop()\n\n[1]: Loops")
    assert view.plain_text() == "Try this:\nif x:\n    stop()\n[1]: Loops"


@pytest.mark.parametrize(
    ("source", "copied"),
    [
        ("$V = 2*3*5$",) * 2,
        (r"$$\begin{pmatrix} 1 \\ 2 \end{pmatrix}$$",) * 2,
        (r"$\text{a < b}$",) * 2,
        (r"\(a<b\)", "$a<b$"),
        ("\\[\na\n- b\n\\]", "$$a\n- b$$"),
        ("<math><mfrac><mn>3</mn><mn>2</mn></mfrac></math>", "3/2"),
    ],
)
def test_formula_is_typeset_and_copied_as_text(
    view: RichTextLabel, run: Runner, source: str, copied: str
) -> None:
    show(view, run, source)
    assert view.toPlainText() == IMAGE
    view.selectAll()
    assert view.createMimeDataFromSelection().text() == copied
    assert read_markdown(source).split() == copied.split()


def test_quoted_mathml_keeps_its_spaces_and_skips_empty_rows() -> None:
    amount = '<mn>1</mn><mspace width="0.2em"/><mtext>mol</mtext><mspace width="0.2em"/><mtext>Cu</mtext>'
    rows = "".join(f"<mtr><mtd>{row}</mtd></mtr>" for row in ("", amount, "", "<mn>2</mn>"))
    assert read_markdown(f"<math><mtable>{rows}</mtable></math>") == "1 mol Cu; 2"


def test_formula_follows_the_theme(view: RichTextLabel, run: Runner) -> None:
    show(view, run, r"$\blacksquare$")
    theme.apply("dark")
    assert theme.palette.text.lower() in colours(view)


@pytest.mark.parametrize(
    ("short", "full"), [(r"$\binom52$", r"$\binom{5}{2}$"), (r"$a\not=b$", r"$a\neq b$")]
)
def test_equivalent_tex_looks_the_same(run: Runner, short: str, full: str) -> None:
    assert run(render_embed(Formula(short))) == run(render_embed(Formula(full))) is not None


def test_invalid_formula_is_shown_as_typed(view: RichTextLabel, run: Runner) -> None:
    show(view, run, r"$a^b^c$ and $x$")
    assert view.toPlainText() == f"$a^b^c$ and {IMAGE}"


def test_mathml_that_cannot_be_drawn_is_marked(view: RichTextLabel, run: Runner) -> None:
    show(view, run, "<math><mstack><mn>12</mn></mstack></math>")
    assert view.toPlainText() == "[Formula not shown – 12]"


def test_ten_thousand_formulas_are_cut_with_a_notice(view: RichTextLabel, run: Runner) -> None:
    show(view, run, ("$x$ " * 20 + "\n\n") * 500)
    assert view.toPlainText().count(IMAGE) == MAX_PICTURES
    assert "too many formulas" in view.toPlainText()
    assert view.toPlainText().endswith("Only part of this file is shown.")


def test_code_block_is_highlighted_and_keeps_its_layout(view: RichTextLabel, run: Runner) -> None:
    show(view, run, "```py\nwhile a < b:\n\n    pass\n```")
    assert view.plain_text() == "while a < b:\n\n    pass"
    assert view.document().find("while").charFormat().foreground().color() == theme.palette.accent


def test_local_files_are_never_displayed(view: RichTextLabel, run: Runner, red_image: Path) -> None:
    show(view, run, f"![map]({red_image.as_posix()})")
    assert view.plain_text() == "[Image not shown – map]"
    for url in (red_image, red_image.as_uri()):  # even if the sanitiser let one through
        view.update_content(RichText((Markup(f'<img src="{url}">'),)))
        assert "#ff0000" not in colours(view)


def test_attached_image_is_displayed(view: RichTextLabel, run: Runner, red_image: Path) -> None:
    data = red_image.read_bytes()

    async def read(_file: FileEntry) -> bytes:
        return data

    files = SimpleNamespace(files=(FileEntry("images/a b.png", len(data), bytes(32)),), read=read)
    view.set_attachments(files, "notes/week1.md")
    show(view, run, "![](../images/a%20b.png)")
    assert "#ff0000" in colours(view)


def test_quote_card_fits_its_text_at_any_width(qtbot, run: Runner) -> None:
    card = create_source_card("card", Source(1, 1, "- halve the list " * 30, None), 1, lambda: None)
    qtbot.addWidget(page := ScrollPage(card, None))
    page.show()
    quote = card.findChild(RichTextLabel)
    for width in (900, 300, 600):
        page.resize(width, 300)
        run(wait_for_layout())
        assert 0 <= quote.viewport().height() - quote.document().size().height() < 5


def test_a_short_formula_sits_on_the_baseline(view: RichTextLabel, run: Runner) -> None:
    def lowest_ink(text: str) -> int:
        show(view, run, text)
        image = view.grab().toImage()
        return max(y for x in range(60) for y in range(min(40, image.height())) if is_ink(image, x, y))

    def is_ink(image, x: int, y: int) -> bool:
        return image.pixelColor(x, y).alpha() > 128 > image.pixelColor(x, y).lightness()

    assert abs(lowest_ink("$c$ '") - lowest_ink("c '")) <= 1
