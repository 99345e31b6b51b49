"""Writes TeX formulas as one line of Unicode text, for lists and other places that cannot typeset them."""

import re
from functools import lru_cache
from typing import Final
from xml.etree.ElementTree import Element

from lms_desktop.text.markdown import TEX, read_tex
from lms_desktop.text.mathjax import parse_tex
from lms_desktop.text.mathml import FormulaError

ARROWS: Final = tuple("→⟶←⟵↔⟷⇌⇄⥂⥃")
"""Arrows, as in chemical reactions. Text above or below one is a condition, not an exponent or index."""
_SCRIPTS: Final = {
    "^": dict(zip("0123456789+-−=()nix∘′″‴", "⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻⁻⁼⁽⁾ⁿⁱˣ°′″‴", strict=True)),
    "_": dict(zip("0123456789+-−=()nix", "₀₁₂₃₄₅₆₇₈₉₊₋₋₌₍₎ₙᵢₓ", strict=True)),
}
_ACCENTS: Final = {"→": "\u20d7", "¯": "\u0305", "―": "\u0305", "^": "\u0302", "˙": "\u0307", "~": "\u0303"}
_SPACED: Final = re.compile(r"[=<>≤≥≠≈≡→⟶←⟵⟷⇄⥂⥃⇒⇌∈×÷]|(?<=[\w)⁺⁻])[+−±](?=[\w(√])")
_WORDING: Final = re.compile(r'(?<=[$)\]])\{spoken="[^"]*"\}')


def replace_tex(text: str) -> str:
    """Replace each formula, so that `$x^2 \\le \\frac{1}{2}$` becomes "x² ≤ 1/2". Other text is kept."""
    return TEX.sub(lambda match: _convert(read_tex(match)), _WORDING.sub("", text))


def format_script(mark: str, text: str) -> str:
    """Write a superscript (`mark` "^") or subscript ("_") in Unicode, or else as in 2^(k+1)."""
    letters = _SCRIPTS[mark]
    return "".join(letters[letter] for letter in text) if set(text) <= set(letters) else mark + _group(text)


@lru_cache(maxsize=50_000)  # Every search converts all formulas of the user's courses.
def _convert(tex: str) -> str:
    try:
        text = _linearise(parse_tex(tex))
    except FormulaError:
        return " ".join(tex.strip("$").split())
    return " ".join(_SPACED.sub(r" \g<0> ", text).split())


def _linearise(element: Element) -> str:  # noqa: C901 - one case per MathML element
    parts = [_linearise(child) for child in element]
    match element.tag, parts:
        case "mfrac", [top, bottom]:
            text = (
                f"{top}; {bottom}"
                if element.get("linethickness") == "0"
                else f" {_group(top)}/{_group(bottom)} "
            )
        case "mover", [base, accent] if accent in _ACCENTS:
            text = base + _ACCENTS[accent]
        case "mover" | "munder" | "munderover", [arrow, *conditions] if arrow.strip().startswith(ARROWS):
            text = f"{arrow} [{', '.join(filter(None, map(str.strip, reversed(conditions))))}] "
        case "msup" | "mover", [base, upper]:
            text = base + format_script("^", upper)
        case "msub" | "munder" | "msubsup" | "munderover", [base, *scripts]:
            text = base + "".join(map(format_script, "_^", scripts))
        case "msqrt", _:
            text = "√" + _group("".join(parts))
        case "mroot", [base, degree]:
            text = f"{format_script('^', degree)}√{_group(base)}"
        case "mtable" | "mtr", _:
            text = ("; " if element.tag == "mtable" else " ").join(parts)
        case "mphantom", _:
            text = ""
        case "mspace", _:
            text = "" if element.get("width", "").startswith("-") else " "
        case _:
            text = (element.text or "").replace("\N{FUNCTION APPLICATION}", " ") + "".join(parts)
    return text


def _group(term: str) -> str:
    term = term.strip()
    return term if re.fullmatch(r".?|[0-9.]+", term) else f"({term})"
