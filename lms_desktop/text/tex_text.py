"""Writes TeX formulas as one line of Unicode text, for lists and other places that cannot typeset them."""

import re
from functools import lru_cache
from html import unescape
from typing import Final
from xml.etree.ElementTree import Element

from lms_desktop.text.markdown import TEX, read_tex

MAX_DEPTH: Final = 60
_SCRIPTS: Final = {
    "^": dict(zip("0123456789+-−=()nix∘′", "⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻⁻⁼⁽⁾ⁿⁱˣ°′", strict=True)),
    "_": dict(zip("0123456789+-−=()nix", "₀₁₂₃₄₅₆₇₈₉₊₋₋₌₍₎ₙᵢₓ", strict=True)),
}
_ACCENTS: Final = {"→": "\u20d7", "¯": "\u0305", "―": "\u0305", "^": "\u0302", "˙": "\u0307", "~": "\u0303"}
_SPACED: Final = re.compile(r"[=<>≤≥≠≈≡→⇒⇌∈×÷]|(?<=[\w)])[+−±](?=[\w(√])")
_WORDING: Final = re.compile(r'(?<=[$)\]])\{spoken="[^"]*"\}')


def replace_tex(text: str) -> str:
    """Replace each formula, so that `$x^2 \\le \\frac{1}{2}$` becomes "x² ≤ 1/2". Other text is kept."""
    return TEX.sub(lambda match: _convert(read_tex(match).strip("$")), _WORDING.sub("", text))


def format_script(mark: str, text: str) -> str:
    """Write a superscript (`mark` "^") or subscript ("_") in Unicode, or else as in 2^(k+1)."""
    letters = _SCRIPTS[mark]
    return "".join(letters[letter] for letter in text) if set(text) <= set(letters) else mark + _group(text)


def parse_tex(tex: str) -> Element | None:
    """Return TeX without delimiters as MathML, or None if it is invalid or defines macros."""
    from latex2mathml.converter import convert_to_element  # reads its symbol table on import

    if re.search(r"\\(def|(re)?new)", tex):  # macros can grow exponentially
        return None
    try:
        root = convert_to_element(tex)
    except Exception:  # latex2mathml has no common base class for its errors
        return None
    level = [root]
    for _depth in range(MAX_DEPTH):
        level = [child for element in level for child in element]
    return None if level else root


@lru_cache(maxsize=1024)
def _convert(tex: str) -> str:
    text = tex if (root := parse_tex(tex)) is None else _linearise(root)
    return " ".join(_SPACED.sub(r" \g<0> ", text.replace("\\", " ")).split())


def _linearise(element: Element) -> str:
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
        case "mspace" | "mphantom", _:
            text = " "
        case _:
            text = unescape(element.text or "") + "".join(parts)
    return text + " " if element.tag == "mi" and len(text) > 1 else text


def _group(term: str) -> str:
    term = term.strip()
    return term if re.fullmatch(r".?|[0-9.]+", term) else f"({term})"
