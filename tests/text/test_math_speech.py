"""Formulas as words."""

import pytest

from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.documents.preview.speech import spoken_text
from lms_desktop.text.math_speech import speak_tex


@pytest.mark.parametrize(
    ("tex", "words"),
    [
        ("2x - 3 < -7.5", "2 x minus 3 is less than minus 7.5"),
        (r"\pi r^2 \ge 1{,}5", "pi r squared is greater than or equal to 1,5"),
        (r"3 \times 10^{-8}", "3 times 10 to the power minus 8,"),
        (r"\frac{1}{2} x", "the fraction 1 over 2, x"),
        (r"\sqrt[3]{8}", "the cube root of 8, end root,"),
        (r"\sin 30^\circ", "sine 30 degrees"),
        (r"\mathrm{H_2O} + \text{Na}^+", "H sub 2, O plus Na plus"),
        (r"\vec{F} = \Delta\lambda", "vector F equals delta lambda"),
        (r"\sum_{i=1}^n i", "the sum from i equals 1 to n of i"),
        (r"\begin{matrix}1&2\\3&4\end{matrix}", "row 1: 1, 2; row 2: 3, 4;"),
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
    ],
)
def test_different_formulas_differ_in_more_than_pauses(one: str, other: str) -> None:
    assert speak_tex(one).replace(",", "") != speak_tex(other).replace(",", "")


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("Is 2x - 1 < -3 well-known?", "Is 2x minus 1 is less than minus 3 well-known?"),
        ("10<sup>-8</sup> m<sup>2</sup>, 4<sup>th</sup>", "10 to the power minus 8, m squared, 4th"),
        ('Find $|x|${spoken="the modulus of x"}.', "Find the modulus of x."),
        ("See ![a right triangle](a.png)", "See Image: a right triangle"),
        ("So <math><msup><mi>y</mi><mn>3</mn></msup></math>", "So y cubed"),
    ],
)
def test_rich_text_is_spoken_with_its_signs_formulas_and_images(text: str, words: str) -> None:
    assert spoken_text(render_content(text)) == words
