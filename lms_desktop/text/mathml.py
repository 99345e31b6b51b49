"""Checks presentation MathML 3, and reduces it to the elements that all of our renderers understand.

Those are MathML Core (https://www.w3.org/TR/mathml-core/) and `menclose`.
"""

import re
import unicodedata
from typing import Final
from xml.etree.ElementTree import Element, ParseError, fromstring

from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import _

MAX_DEPTH: Final = 60
TOKENS: Final = frozenset({"mi", "mn", "mo", "ms", "mtext"})
_ROWS: Final = frozenset({"math", "menclose", "mpadded", "mphantom", "mrow", "msqrt", "mstyle", "mtd"})
_ARITY: Final = {
    **dict.fromkeys(("mprescripts", "mspace", "none"), 0),
    **dict.fromkeys(("mfrac", "mover", "mroot", "msub", "msup", "munder"), 2),
    **dict.fromkeys(("msubsup", "munderover"), 3),
}
_KNOWN: Final = TOKENS | _ROWS | {*_ARITY, "mmultiscripts", "mtable", "mtr"}
_PARENTS: Final = {"mprescripts": "mmultiscripts", "mtd": "mtr", "mtr": "mtable"}
_IGNORED: Final = frozenset({"annotation", "annotation-xml", "maligngroup", "malignmark"})
_ATTRIBUTE: Final = re.compile("[a-z]+|data-(array|frame|mjx)-[a-z-]+")  # the latter hold TeX's spacing
_STYLING: Final = frozenset({"background", "class", "fontfamily", "href", "id", "mathbackground", "style"})
"""Attributes that are dropped, because formulas follow the reader's theme."""
_VARIANT: Final = re.compile(
    "normal|bold|double-struck|monospace|(bold-)?(italic|fraktur|script|sans-serif)|sans-serif-(bold-)?italic"
)
_NOTATIONS: Final = frozenset(
    {"actuarial", "bottom", "box", "circle", "left", "longdiv", "right", "roundedbox", "top"}
    | {"downdiagonalstrike", "horizontalstrike", "updiagonalstrike", "verticalstrike"}
    | {"northeastarrow", "updiagonalarrow"}
)


class FormulaError(UserFacingError):
    """A formula cannot be shown as its author wrote it.

    Args:
        unknown: The command, element or character that is not supported, or "" for a mistake in the syntax.
    """

    def __init__(self, unknown: str = "") -> None:
        if unknown:
            message = _("{name} is not known in formulas.").format(name=unknown[:60])
            super().__init__(message, hint=_("Check its spelling, or write it another way."))
        else:
            super().__init__(_("This formula cannot be displayed."), hint=_("Check its commands and braces."))


def parse_mathml(xml: str) -> Element:
    """Return `normalise_mathml` of a `math` element's XML. Raises `FormulaError`."""
    try:
        return normalise_mathml(fromstring(xml))
    except ParseError as error:
        raise FormulaError from error


def normalise_mathml(source: Element, depth: int = 0) -> Element:
    """Return a copy without namespaces or annotations, in which only `TOKENS` have text.

    Raises:
        FormulaError: A part of it is unknown, or has no place to be drawn.
    """
    if depth > MAX_DEPTH:
        raise FormulaError
    element = Element(_tag(source), _attributes(source))
    if element.tag in TOKENS and len(source) == 0:
        return _token(element.tag, source.text or "", element.attrib)
    element.extend(_loose_text(source.text))
    for child in source:
        if _tag(child) not in _IGNORED:
            element.append(normalise_mathml(child, depth + 1))
        element.extend(_loose_text(child.tail))
    element = _simplify(element)
    _check(element)
    if element.tag in _ROWS:
        _break_lines(element)
    return element


def split_scripts(element: Element) -> tuple[list[Element], list[Element]]:
    """Return the scripts before and after the base of `mmultiscripts`, alternately lower and upper."""
    tags = [child.tag for child in element]
    divider = tags.index("mprescripts") if "mprescripts" in tags else len(tags)
    return element[divider + 1 :], element[1:divider]


def _tag(element: Element) -> str:
    return element.tag.rpartition("}")[2]


def _attributes(element: Element) -> dict[str, str]:
    names = filter(_ATTRIBUTE.fullmatch, element.attrib)
    kept = {name: element.attrib[name] for name in names if name not in _STYLING}
    if not _VARIANT.fullmatch(kept.get("mathvariant", "normal")):  # browsers ignore it, but MathJax fails
        del kept["mathvariant"]
    if _tag(element) == "mspace" and element.get("mathbackground"):  # a rule, such as a line to write on
        kept["mathbackground"] = "currentcolor"
    return kept


def _token(tag: str, text: str, attributes: dict[str, str]) -> Element:
    for char in text:
        if unicodedata.category(char) == "Co":  # means something only in the author's font
            raise FormulaError(f"U+{ord(char):04X}")
    token = Element(tag, attributes)
    token.text = text
    return token


def _loose_text(text: str | None) -> list[Element]:
    return [_token("mtext", text, {})] if text and text.strip() else []


def _parent(tag: str, children: list[Element], **attributes: str) -> Element:
    element = Element(tag, attributes)
    element.extend(children)
    return element


def _simplify(element: Element) -> Element:
    """Replace an element that browsers lack by its equivalent."""
    children = list(element)
    match element.tag:
        case "mfenced":
            return _expand_fences(element)
        case "mlabeledtr" if children and children[0].tag == "mtd":
            label, *cells = children
            label.insert(0, Element("mspace", width="2em"))
            return _parent("mtr", [*cells, label])
        case "maction" if element.get("selection", "1") == "1":
            return _parent("mrow", children[:1])
        case tag if tag in TOKENS or tag == "semantics":
            return _parent("mrow", children)
        case "mtable":
            element.attrib.pop("width", None)  # a share of a line whose width is unknown
        case "menclose":
            element.attrib.setdefault("notation", "longdiv")
    return element


def _expand_fences(element: Element) -> Element:
    separators = "".join(element.get("separators", ",").split())
    children = [_token("mo", element.get("open", "("), {"stretchy": "true"})]
    for number, child in enumerate(element):
        if number and separators:
            children.append(_token("mo", separators[min(number, len(separators)) - 1], {}))
        children.append(child)
    children.append(_token("mo", element.get("close", ")"), {"stretchy": "true"}))
    return _parent("mrow", children)


def _check(element: Element) -> None:
    if element.tag not in _KNOWN:
        raise FormulaError(f"<{element.tag}>")
    if unknown := set(element.get("notation", "").split()) - _NOTATIONS:
        raise FormulaError(min(unknown))
    if len(element) != _ARITY.get(element.tag, len(element)):
        raise FormulaError
    if any(_PARENTS.get(child.tag, element.tag) != element.tag for child in element):
        raise FormulaError
    if element.tag == "mmultiscripts":
        before, after = split_scripts(element)
        if len(element) == 0 or len(before) % 2 or len(after) % 2:
            raise FormulaError


def _break_lines(row: Element) -> None:
    """Turn line breaks, which browsers ignore, into the rows of a table."""
    lines: list[list[Element]] = [[]]
    for child in row:
        if child.attrib.pop("linebreak", "") == "newline":
            lines.append([])
        lines[-1].append(child)
    if len(lines) > 1:
        rows = [_parent("mtr", [_parent("mtd", line)]) for line in lines]
        row[:] = [_parent("mtable", rows, columnalign="left")]
