"""Converts normalised MathML to elements that browsers typeset and screen readers speak.

Chromium implements only MathML Core. Letter styles become Unicode's mathematical letters here, and `page.css`
draws overlaps, the alignment and rules of tables, and enclosures if the browser does not.
"""

import re
import unicodedata
from contextlib import suppress
from typing import Final
from xml.etree import ElementTree

from lms_desktop.text.mathml import TOKENS
from lms_desktop.web.elements import Element, h

_LENGTH: Final = r"0|-?[0-9]?\.?[0-9]{1,4}(em|ex|pt|px)"
_ATTRIBUTES: Final = {
    "columnalign": "left|right",
    "dir": "ltr|rtl",
    "display": "block",
    "form": "prefix|infix|postfix",
    "lspace": f"{_LENGTH}|-1width",
    "mathbackground": "currentcolor",
    "voffset": rf"\+?({_LENGTH})",
    "notation": "[a-z ]+",
    "scriptlevel": "[012]",
    **dict.fromkeys(("columnlines", "frame", "rowlines"), "solid|dashed|dotted"),
    **dict.fromkeys(("columnspan", "rowspan"), "[0-9]{1,2}"),
    **dict.fromkeys(("accent", "accentunder", "displaystyle", "movablelimits", "stretchy"), "true|false"),
    **dict.fromkeys(("linethickness", "mathsize", "maxsize", "minsize", "rspace", "width"), _LENGTH),
}
_BARS: Final = frozenset("_¯―‾")
_BAR_SIDES: Final = {"mover": "top", "munder": "bottom"}
_UNICODE_STYLES: Final = {"bold-sans-serif": "sans-serif-bold"}


def math_element(node: ElementTree.Element, variant: str = "") -> Element:
    """Convert a result of `normalise_mathml`. `variant` is the `mathvariant` that it inherits."""
    variant = node.get("mathvariant", "bold" if node.get("fontweight") == "bold" else variant)
    attrs = {
        name: value
        for name, value in node.items()
        if name in _ATTRIBUTES and re.fullmatch(_ATTRIBUTES[name], value)
    }
    if node.tag == "mspace" and re.fullmatch(_LENGTH, node.get("height", "")):
        attrs["height"] = node.attrib["height"]
    if node.tag == "mpadded" and "width" not in attrs:  # browsers cannot add to a width
        attrs.pop("lspace", None)
    if node.text == "\N{FUNCTION APPLICATION}":
        attrs["rspace"] = "0.17em"
    if node.tag in _BAR_SIDES and "".join(node[1].itertext()).strip() in _BARS:  # few fonts can stretch one
        return h("menclose", math_element(node[0], variant), notation=_BAR_SIDES[node.tag])
    if node.tag in TOKENS:
        text = "".join(_styled(char, variant) for char in node.text or "")
        return h(node.tag, text, mathvariant="normal" if variant else None, **attrs)
    if node.tag == "mtable":
        _move_styles_to_cells(node)
    children = [math_element(child, variant) for child in node]
    return h(node.tag, h("mrow", children) if node.tag == "mpadded" else children, **attrs)


def _styled(char: str, variant: str) -> str:
    """Return a letter or digit in a style such as "double-struck", if Unicode has it."""
    if variant in ("", "normal"):
        return char
    style = re.sub("(?<!double)(?<!sans)-", " ", _UNICODE_STYLES.get(variant, variant))
    letter = re.sub("LATIN |GREEK |LETTER ", "", unicodedata.name(char, ""))
    older_style = style.replace("fraktur", "black-letter")  # ℝ and ℜ are in another block
    for prefix in (f"MATHEMATICAL {style}", older_style):
        with suppress(KeyError):
            return unicodedata.lookup(f"{prefix} {letter}".upper())
    return char


def _move_styles_to_cells(table: ElementTree.Element) -> None:
    """Give each cell its alignment, and the rules before and above it."""
    for row_number, row in enumerate(table):
        alignments = row.get("columnalign", table.get("columnalign", ""))
        for column, cell in enumerate(row):
            cell.attrib.setdefault("columnalign", _entry(alignments, column))
            if column:
                cell.set("columnlines", _entry(table.get("columnlines", ""), column - 1))
            if row_number:
                cell.set("rowlines", _entry(table.get("rowlines", ""), row_number - 1))


def _entry(values: str, index: int) -> str:
    """Return an entry of a space-separated MathML attribute. An index past the end gives the last entry."""
    entries = values.split() or [""]
    return entries[min(index, len(entries) - 1)]
