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
_RULED: Final = re.compile(r"border[\w-]*:(?! *0px)[^;]*(solid|dashed)")


def read_mathjax(container: Any) -> str:
    """Return the MathML of an `mjx-container` element of lxml, or "" if it cannot be rebuilt exactly."""
    try:
        content = [_convert(part) for part in _parts(container) if _characters(part)]
    except (UnsupportedFormulaError, ValueError, RecursionError):
        return ""
    display = "block" if container.get("display") == "true" else ""
    return node("math", *content, display=display) if content else ""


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
        return node("mspace", width="0.2em" if kind == "mspace" else "0em")
    parts = [_convert(part) for part in _arguments(kind, element)]
    match kind:
        case "math" | "mrow" | "mstyle" | "texatom":
            return row(*parts)
        case "mpadded" if all(map(str.isalnum, _characters(element))):  # symbols may be overprinted
            return row(*parts)
        case "mfrac" if not element.xpath("rect | mjx-frac/mjx-dbox/*/mjx-line"):
            return node(kind, *parts, linethickness="0")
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
        return [base, *(sorted(scripts, key=_height) if is_svg else reversed(scripts))]
    return parts


def _height(element: Any) -> float:
    position = re.search(r"translate\([^, ]+[, ]+([^)]+)\)", element.get("transform", ""))
    return float(position[1]) if position else 0


def _token(kind: str, element: Any) -> str:
    text = _characters(element)
    if len(text) > 1 and element.xpath("svg"):  # a long arrow or bracket, assembled from other characters
        raise UnsupportedFormulaError
    fonts = " ".join(element.xpath("*/@*"))
    if kind == "mo" and text in "()[]{}|":
        is_enlarged = re.search(r"TEX-(S[O1-4]|LO)\b", fonts) or element.xpath("mjx-stretchy-v | svg")
        return token(kind, text, stretchy="true" if is_enlarged else "false")
    if kind != "mi" or len(text) != 1:
        return token(kind, _DRAWN_AS.get(text, text) if kind == "mo" else text)
    if unicodedata.name(text, "").startswith("MATHEMATICAL ITALIC"):
        upright = unicodedata.decomposition(text).removeprefix("<font> ")  # NFKC would also turn ϕ into φ
        return token(kind, chr(int(upright, 16)))
    is_calligraphic = re.search(r"TEX-C\b", fonts)
    return token(kind, text, mathvariant="script" if is_calligraphic else "normal")


def _characters(element: Any) -> str:
    names = f"{element.get('class', '')} mjx-c{element.get('data-c', '')}"
    if code := re.search(r"\bmjx-c(1?[0-9A-F]{2,4})\b", names):
        return chr(int(code[1], 16))
    return "".join(map(_characters, element)) if len(element) else element.text or ""
