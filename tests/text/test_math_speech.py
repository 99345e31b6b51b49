"""Formulas as words."""

from functools import cache
from itertools import product

import pytest

from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.documents.preview.speech import spoken_text
from lms_desktop.text.math_speech import speak_mathml, speak_tex


@pytest.mark.parametrize(
    ("tex", "words"),
    [
        ("2x - 3 < -7.5", "2 x minus 3 is less than minus 7.5"),
        (r"\pi r^2 \ge 1{,}5", "pi r squared is greater than or equal to 1,5"),
        (r"3 \times 10^{-8}", "3 times 10 to the power minus 8,"),
        (r"\frac{1}{2} x", "the fraction 1 over 2, x"),
        (r"\sqrt[3]{8}", "the cube root of 8, end root,"),
        (r"\sin 30^\circ", "sine 30 degrees"),
        (r"\mathrm{H_2O} + \text{Na}^+", "capital H sub 2, capital O plus capital N a superscript plus,"),
        (r"\vec{F} = \Delta\lambda", "vector capital F equals delta lambda"),
        (r"\sum_{i=1}^n i", "the sum from i equals 1 to n of i"),
        (
            r"\begin{matrix}1&2\\3&4\end{matrix}",
            "row 1: 1, next column, 2; row 2: 3, next column, 4; end rows,",
        ),
        ("10⁻³", "10 to the power minus 3,"),
        ("5² + x₁₂", "5 squared plus x sub 12,"),
        ("(2, 500)", "open bracket 2 comma 500 close bracket"),
        (r"\{1, 200\}", "open brace 1 comma 200 close brace"),
        (r"\overline{A+B}", "start bar, capital A plus capital B, end bar,"),
        (r"3+\boxed{\phantom{4}}=7", "3 plus blank equals 7"),
        (r"3+\underline{\quad}=7", "3 plus blank equals 7"),
        (r"\_\_+\rule{1cm}{1pt}=\text{___}", "blank plus blank equals blank"),
        (r"3\underline{4}5", "3 start underline, 4, end underline, 5"),
        (r"\overleftrightarrow{AB}", "line capital A capital B, end line,"),
        (r"\overset{\frown}{AB}", "arc capital A capital B, end arc,"),
        (r"4\enclose{longdiv}{128}", "4 long division into 128, end division,"),
        (r"\$5", "dollar sign 5"),
        (r"2\frac{1}{2}", "2 and the fraction 1 over 2,"),
        ("2½", "2 and the fraction 1 over 2,"),
        (r"0.\overline{3}", "0.3, with 3 recurring,"),
        (r"0{,}1\overline{36}", "0,136, with 3 6 recurring,"),
        (r"0.\dot{1}2\dot{3}", "0.123, with 1 2 3 recurring,"),
        (r"\text{If } \text{Area} = 2", "If Area equals 2"),
        ("R^2 - r^2", "capital R squared minus r squared"),
        (r"\left( x - 1", "left open bracket x minus 1"),
    ],
)
def test_school_formulas_are_words(tex: str, words: str) -> None:
    assert speak_tex(f"${tex}$") == words


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (r"\frac{x+1}{2}", r"x+\frac{1}{2}"),
        (r"\frac{1}{x+2}", r"\frac{1}{x}+2"),
        (r"\sqrt{x+1}", r"\sqrt{x}+1"),
        ("2^{n+1}", "2^n+1"),
        ("a_{n-1}", "a_n-1"),
        ("(-2)^2", "-2^2"),
        (r"\sqrt{a\sqrt{b}c}", r"\sqrt{a}\sqrt{bc}"),
        (r"\vec{AB}", r"\vec{A}B"),
        (r"\overset{2}{x}", "x^2"),
        (r"\cancel{3}x", "3x"),
        (r"\mathbf{a}", "a"),
        ("ℝ", "R"),
        ("AA", "aa"),
        ("F(x)", "f(x)"),
        (r"\text{Aa}", r"\text{aa}"),
        (r"\text{AABB}", r"\text{aabb}"),
        (r"\ce{CO}", r"\ce{Co}"),
        (r"5\,\mathrm{MW}", r"5\,\mathrm{mW}"),
        (r"\Sigma", r"\sigma"),
        (r"a \cdot b", r"a \times b"),
        (r"A \subset B", r"A \subseteq B"),
        (r"\ce{Na+ Cl}", r"\ce{Na + Cl}"),
        (r"\ce{^{14}C}", r"\ce{_{14}C}"),
        (r"\begin{matrix}1&-2\end{matrix}", r"\begin{matrix}1-2\end{matrix}"),
    ],
)
def test_different_formulas_differ_in_more_than_pauses(one: str, other: str) -> None:
    assert speak_tex(one).lower().replace(",", "") != speak_tex(other).lower().replace(",", "")


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("Is 2x - 1 < -3 well-known?", "Is 2x minus 1 is less than minus 3 well-known?"),
        ("10<sup>-8</sup> m<sup>2</sup>, 4<sup>th</sup>", "10 to the power minus 8, m squared, 4th"),
        ('Find $|x|${spoken="the modulus of x"}.', "Find the modulus of x."),
        ("Take 10⁻³ g of H<sub>2</sub>O", "Take 10 to the power minus 3, g of H sub 2, O"),
        ('<math aria-label="the mean"><mi>m</mi></math>', "the mean"),
        ("See ![a right triangle](a.png)", "See Image: a right triangle"),
        ("So <math><msup><mi>y</mi><mn>3</mn></msup></math>", "So y cubed"),
        ('<ol type="a" start="2"><li>Add<li>Why?</ol>', "Item b: Add. Item c: Why? End of list."),
        ("| t | v |\n|---|---|\n| | 2 |", "Table. Row 1: t, v. Row 2: blank, 2. End of table."),
        ("Write ~~two~~ **one**.", "Write struck out: two, end struck out, one."),
    ],
)
def test_rich_text_is_spoken_with_its_signs_formulas_and_images(text: str, words: str) -> None:
    assert spoken_text(render_content(text)) == words


STRUCTURES = (
    "<msqrt>{}</msqrt>",
    "<mroot>{}<mn>3</mn></mroot>",
    "<msup><mi>x</mi>{}</msup>",
    "<msub><mi>x</mi>{}</msub>",
    "<mfrac><mi>y</mi>{}</mfrac>",
    "<mfrac>{}<mi>y</mi></mfrac>",
    "<mover>{}<mo>¯</mo></mover>",
    "<mover>{}<mo>→</mo></mover>",
    "<mover>{}<mo>^</mo></mover>",
    "<munder>{}<mo>¯</mo></munder>",
    '<menclose notation="box">{}</menclose>',
)


@cache
def rows(letters: int, structures: int) -> list[str]:
    """Return every sequence that has this many free letters and structures."""
    if letters == 0:
        return [] if structures else [""]
    sequences = ["<mi>x</mi>" + rest for rest in rows(letters - 1, structures)]
    for inner_letters, inner_structures in product(range(1, letters + 1), range(structures)):
        inners = rows(inner_letters, inner_structures)
        rests = rows(letters - inner_letters, structures - inner_structures - 1)
        for structure, inner, rest in product(STRUCTURES, inners, rests):
            sequences.append(structure.format(f"<mrow>{inner}</mrow>") + rest)
    return sequences


def test_no_two_small_formulas_have_the_same_words() -> None:
    formulas: dict[str, str] = {}
    for letters, structures in product((1, 2, 3), (0, 1, 2)):
        for formula in rows(letters, structures):
            words = speak_mathml(f"<math>{formula}</math>").replace(",", "")
            assert formulas.setdefault(words, formula) == formula, words
