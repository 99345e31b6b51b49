"""Rebuilds MathML from the CommonHTML or SVG output of MathJax 3 and 4.

Browsers do not copy the MathML that MathJax hides beside its output. But the output has one element for each
MathML node, in drawing order, with the characters' codes in class names or attributes.
"""

import re
import unicodedata
from collections.abc import Iterator
from typing import Any, Final

from lms_desktop.text.mathml_markup import UnsupportedFormulaError, node, row, token

_ARGUMENT_COUNTS: Final = {
    **dict.fromkeys(("mfrac", "mroot", "msub", "msup", "munder", "mover"), 2),
    **dict.fromkeys(("msubsup", "munderover"), 3),
}
_SIDE_SCRIPTS: Final = {"munder": "msub", "mover": "msup", "munderover": "msubsup"}
_DRAWN_AS: Final = {"\u20d7": "→", "–": "‾"}  # the glyphs that MathJax takes for these operators
_ITALIC_H: Final = "\N{PLANCK CONSTANT}"
_ASSEMBLED_ARROWS: Final = {"→−": "→", "←−": "←", "←→−": "↔"}  # the heads, and then the shaft
_LAYOUT: Final = (
    ".//g[@data-mml-node='mtable' or @data-mml-node='mphantom' or @data-mml-node='mpadded']"
    " | .//g[@data-mml-node='munder']//g[@data-mml-node='mspace']"
    " | .//g[@data-mml-node][@fill or @style]"
    " | .//g[not(@data-mml-node='mfrac' or @data-mml-node='msqrt' or @data-mml-node='mroot')]/rect"
    " | .//g/path[not(@data-c)]"
)
_RULED: Final = re.compile(r"border[\w-]*:(?! *0px)[^;]*(solid|dashed)")


def read_mathjax(container: Any) -> str:
    """Return the MathML of an `mjx-container` or `svg` element of lxml, or "" if it cannot be rebuilt."""
    try:
        content = [_convert(part) for part in _parts(container) if _characters(part)]
    except UnsupportedFormulaError, ValueError, RecursionError:
        return ""
    display = "block" if container.get("display") == "true" else ""
    return node("math", *content, display=display) if content else ""


def needs_layout(svg: Any) -> bool:
    """Return whether a formula has alignment, blanks, colours or shapes that `read_mathjax` would lose."""
    return bool(svg.xpath(_LAYOUT))


def _kind(element: Any) -> str:
    """Return the MathML tag that an element stands for, or "" if it only positions others."""
    if element.tag == "mjx-munder" and element.xpath("parent::mjx-box/parent::mjx-munderover"):
        return ""
    name = re.fullmatch("mjx-(m(?!ark$).+|texatom)", element.tag)
    return str(name[1] if name else element.get("data-mml-node", "").lower())


def _parts(element: Any) -> Iterator[Any]:
    for child in element:
        if _kind(child):
            yield child
        elif child.tag != "mjx-surd":
            yield from _parts(child)


def _convert(element: Any) -> str:
    kind = _kind(element)
    if kind in ("mi", "mn", "mo", "mtext"):
        return _token(kind, element)
    if kind in ("mspace", "mphantom"):
        return node("mspace", width=_space_width(element) if kind == "mspace" else "0em")
    parts = [_convert(part) for part in _arguments(kind, element)]
    match kind:
        case "math" | "mrow" | "mstyle" | "texatom":
            return row(*parts)
        case "mpadded" if all(map(str.isalnum, _characters(element))):  # symbols may be overprinted
            return row(*parts)
        case "mfrac" if not element.xpath("rect | mjx-frac/mjx-dbox/*/mjx-line"):
            return node(kind, *parts, linethickness="0")
        case "mfrac" if element.xpath("g[not(contains(@transform, 'scale'))]"):
            return node("mstyle", node(kind, *parts), displaystyle="true")
        case "mtable" | "mtr" | "mtd" if not _has_rules(element):
            return node(kind, *parts)
        case _ if kind == "msqrt" or kind in _ARGUMENT_COUNTS:
            return node(_SIDE_SCRIPTS.get(kind, kind) if element.get("limits") == "false" else kind, *parts)
    raise UnsupportedFormulaError


def _has_rules(element: Any) -> bool:
    return bool(element.xpath("line | rect") or _RULED.search(element.get("style", "")))


def _arguments(kind: str, element: Any) -> list[Any]:
    """Return a node's children in MathML's order."""
    parts = list(_parts(element))
    is_svg = element.tag == "g"
    if is_svg and kind in ("msqrt", "mroot"):
        parts = [part for part in parts if part not in element.xpath("g[@data-mml-node='mo']")]  # the sign
    if len(parts) != _ARGUMENT_COUNTS.get(kind, len(parts)):  # only a part of the formula was selected
        raise UnsupportedFormulaError
    if element.xpath("mjx-over | mjx-root"):
        return [*parts[1:], *parts[:1]]
    if kind in ("msubsup", "munderover"):
        base, *scripts = parts
        if is_svg:
            return [base, *sorted(scripts, key=lambda script: _position(script)[1])]
        return [base, *reversed(scripts)]
    return parts


def _position(element: Any) -> tuple[float, float]:
    """Return an SVG element's offset to the right and upwards, in thousandths of an em."""
    position = re.search(r"translate\(([^, ]+)[, ]+([^)]+)\)", element.get("transform", ""))
    return (float(position[1]), float(position[2])) if position else (0, 0)


def _space_width(space: Any) -> str:
    """Return the distance to the next part of the row in SVG. Where that is unknown, the space is thin."""
    while len(space.getparent()) == 1 and _kind(space.getparent()) in ("mstyle", "texatom"):
        space = space.getparent()
    following = space.getnext()
    if space.tag != "g" or following is None:
        return "0.2em"
    return f"{(_position(following)[0] - _position(space)[0]) / 1000:.2f}em"


def _token(kind: str, element: Any) -> str:
    text = _characters(element)
    if len(text) > 1 and element.xpath("svg"):  # a long arrow or bracket, assembled from other characters
        if text not in _ASSEMBLED_ARROWS:
            raise UnsupportedFormulaError
        return token(kind, _ASSEMBLED_ARROWS[text], stretchy="true")
    fonts = " ".join(element.xpath("*/@*"))
    if kind == "mo" and text in "()[]{}|":
        is_enlarged = re.search(r"TEX-(S[O1-4]|LO)\b", fonts) or element.xpath("mjx-stretchy-v | svg")
        return token(kind, text, stretchy="true" if is_enlarged else "false")
    if variant := _variant(text, kind):  # plain letters can be searched for and spoken
        return token(kind, unicodedata.normalize("NFKC", text), mathvariant=variant)
    if kind != "mi" or len(text) != 1:
        is_in_row = _kind(element.getparent()) in ("math", "mrow", "mstyle", "mtd", "texatom")
        return token(kind, _DRAWN_AS.get(text, text) if kind == "mo" and not is_in_row else text)
    if unicodedata.name(text, "").startswith("MATHEMATICAL ITALIC") or text == _ITALIC_H:
        upright = unicodedata.decomposition(text).removeprefix("<font> ")  # NFKC would also turn ϕ into φ
        return token(kind, chr(int(upright, 16)))
    is_calligraphic = re.search(r"TEX-C\b", fonts)
    return token(kind, text, mathvariant="script" if is_calligraphic else "normal")


def _variant(text: str, kind: str) -> str:
    """Return the `mathvariant` of Latin text that is all bold, or of prose that is all italic, or else ""."""
    names = [unicodedata.name(char, "") for char in text if char.isalnum()]
    for variant in ("bold", "italic") if kind == "mtext" else ("bold",):
        pattern = f"MATHEMATICAL {variant.upper()} (CAPITAL .|SMALL .|DIGIT .+)|PLANCK CONSTANT"
        if names and text != _ITALIC_H and all(re.fullmatch(pattern, name) for name in names):
            return variant
    return ""


def _characters(element: Any) -> str:
    names = f"{element.get('class', '')} mjx-c{element.get('data-c', '')}"
    if code := re.search(r"\bmjx-c(1?[0-9A-F]{2,4})\b", names):
        return chr(int(code[1], 16))
    return "".join(map(_characters, element)) if len(element) else element.text or ""
