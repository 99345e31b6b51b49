"""A formula is drawn whole or not at all, and its author is told why."""

import numpy as np
import pytest

from lms_desktop.documents.preview.content import Formula, FormulaImage
from lms_desktop.documents.preview.embeds import render_embed
from lms_desktop.documents.preview.formula_check import MAX_NOTES, formula_notes
from lms_desktop.documents.text.markup import read_markdown
from lms_desktop.text.html_to_markdown import html_to_markdown
from lms_desktop.text.markdown import content_to_html
from lms_desktop.text.math_speech import speak_mathml, speak_tex
from tests.support.async_tests import async_test

ISOTOPE = "<mmultiscripts><mi>C</mi><mprescripts/><mn>6</mn><mn>14</mn></mmultiscripts>"


def formula_of(source: str) -> Formula:
    return Formula("", f"<math>{source}</math>") if source.startswith("<") else Formula(f"${source}$")


async def draw(source: str) -> FormulaImage:
    image = await render_embed(formula_of(source))
    assert isinstance(image, FormulaImage)
    return image


@pytest.mark.parametrize(
    ("source", "like"),
    [
        ("<mi>x</mi><mo>=</mo><mn>3</mn><mo>,</mo><mi>y</mi><mo>=</mo><mn>-2</mn>", "x=3,y=-2"),
        ("<mn>7</mn><mo>-</mo><mn>2</mn>", "7-2"),
        ("<mfenced><mn>1</mn><mn>2</mn></mfenced>", "(1,2)"),
        ('<mi mathvariant="italics">x</mi>', "x"),
        ("<mrow>12<mi>x</mi></mrow>", "12x"),
        (r"\ce{H2O}", r"\mathrm{H_2O}"),
        (r"\ce{CuSO4*5H2O(s)}", r"\mathrm{CuSO_4\cdot 5\,H_2O(s)}"),
        (r"\pu{9.8 m/s2}", r"9.8\ \mathrm{m/s^2}"),
        (r"\require{cancel}x", "x"),
        (r"\tg x + \cosec^2 x", r"\operatorname{tg} x + \operatorname{cosec}^2 x"),
        (r"A \nsubset B \napprox 5\cent", "A ⊄ B ≉ 5¢"),
        (r"\bold{v} \emph{if} \mathds{R}", r"\mathbf{v} \textit{if} \mathbb{R}"),
        (r"\wideparen{AB}", r"\overparen{AB}"),
        (r"A\xlongequal{heat}B", r"A\xrightarrow{heat}B"),
        (r"\unicode{x3B1}\unicode{946}", r"\text{αβ}"),
        (r"\verb|a%b|", r"\texttt{a\%b}"),
        ("50% + x", r"50\% + x"),
        (r"\text{a_b}", r"\text{a\_b}"),
        ("क्षेत्र", r"\text{क्षेत्र}"),
    ],
)
@async_test
async def test_a_formula_is_as_wide_as_its_equivalent(source: str, like: str) -> None:
    assert (await draw(source)).width == pytest.approx((await draw(like)).width, rel=0.1)


@pytest.mark.parametrize(
    "sources",
    [
        (r"\text{चाल}", r"\text{समय}", "س^2", "ص^2"),
        [rf"\ce{{A {arrow} B}}" for arrow in ("->", "<-", "<->", "<-->", "<=>", "<=>>", "<<=>", "->[a]")],
        [rf"\ce{{C\bond{{{bond}}}C}}" for bond in ("-", "=", "#", "~", "~-", "...")],
        ("x", r"\cancel{x}", r"\cancelto{0}{x}", r"\boxed{x}", r"\enclose{longdiv}{x}", r"x\tag{1}"),
        (r"\rule{2em}{1pt}", r"\hspace{2em}"),
        [rf"\begin{{array}}{{{columns}}}1&2\end{{array}}" for columns in ("cc", "c|c", "c:c", "|cc|")],
    ],
)
@async_test
async def test_different_formulas_look_different(sources: list[str]) -> None:
    assert len({(await draw(source)).alpha for source in sources}) == len(sources)


@async_test
async def test_a_long_arrow_has_no_gap() -> None:
    image = await draw(r"\xrightarrow{\hspace{8em}}")
    pixels = np.frombuffer(image.alpha, np.uint8).reshape(image.height, image.width)
    assert pixels[:, 15:-15].any(axis=0).all()


@pytest.mark.parametrize(
    ("source", "named"),
    [
        (r"\sqr{x}", r"\sqr is not"),
        (r"\text{a \foo}", r"\foo is not"),
        (r"\ce{H2O \foo}", r"\foo is not"),
        (r"\begin{tabular}a\end{tabular}", r"\begin{tabular} is not"),
        (r"\def\pi{3}", r"\def is not"),
        (r"\DeclareMathOperator{\sin}{cos}", r"\DeclareMathOperator is not"),
        (r"\frac{1}", "cannot be displayed"),
        ("<mtd><mn>1</mn></mtd>", "cannot be displayed"),
        ("<mstack><mn>1</mn></mstack>", "<mstack> is not"),
        ("<msup><mi>x</mi><mn>2</mn><mn>3</mn></msup>", "cannot be displayed"),
        ("<mo>\uf0ae</mo>", "U+F0AE is not"),
    ],
)
@async_test
async def test_what_cannot_be_drawn_is_reported(source: str, named: str) -> None:
    formula = formula_of(source)
    assert await render_embed(formula) is None
    (note,) = formula_notes(content_to_html(formula.mathml or formula.text))
    assert named in note


@pytest.mark.parametrize("source", ["\\text{\u0378}", r"a\hspace{999em}b"])
@async_test
async def test_missing_glyphs_and_oversized_formulas_give_no_picture(source: str) -> None:
    assert await render_embed(formula_of(source)) is None


def test_a_long_list_of_problems_ends_with_a_count() -> None:
    notes = formula_notes(content_to_html(" ".join(rf"$\foo {number}$" for number in range(MAX_NOTES + 2))))
    assert notes[MAX_NOTES:] == ["2 more formulas are shown as text."]


def test_an_imported_formula_keeps_the_thin_space_between_two_numbers() -> None:
    html = "<math><mn>1</mn><mtext>\u2009</mtext><mn>2</mn></math>"
    assert "<mtext>&#8201;</mtext>" in html_to_markdown(html).markdown


def test_chemistry_is_spoken() -> None:
    assert (
        speak_tex(r"\ce{H2O ->[heat] X}") == "capital H sub 2, capital O goes to, with heat above, capital X"
    )
    assert speak_mathml(f"<math>{ISOTOPE}</math>") == "superscript 14, sub 6, capital C"


@pytest.mark.parametrize(
    ("mathml", "text"),
    [
        (ISOTOPE, "₆¹⁴C"),
        ("<mroot><mn>8</mn><mn>3</mn></mroot>", "³√8"),
        ("<mfenced><mn>1</mn><mn>2</mn></mfenced>", "(1,2)"),
    ],
)
def test_the_tutor_does_not_run_a_formulas_numbers_together(mathml: str, text: str) -> None:
    assert read_markdown(f"<math>{mathml}</math>").strip() == text


@async_test
async def test_a_deeply_nested_formula_is_drawn() -> None:
    """It needs more than the interpreter's default stack, as ordinary formulas do on Windows."""
    assert (await draw(r"\sqrt{2+" * 25 + r"\ce{H2O}" + "}" * 25)).width > (await draw(r"\ce{H2O}")).width
