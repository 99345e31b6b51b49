"""Tells the `<` of a comparison from the `<` of a tag.

Authoring tools often put an author's text into HTML without escaping it. An HTML parser then takes the rest
of "Is 0<x<5 an interval?" for a tag, and drops it. Untidy real HTML must keep working, so a tag may be
unclosed, and its attributes may lack quotes or values.
"""

import re
from functools import partial
from typing import Final

from lxml.html import defs

ATTRIBUTES: Final = r"""(?>(?:=\s*"[^"]*+"|=\s*'[^']*+'|=|[^<>=]++){0,100})"""
"""Matches a tag's attributes. Their number is limited, because each quoted `<` starts another search."""
_BRACKET: Final = re.compile(
    r"(?P<markup><(?P<raw>script|style)\b.*?(?:</(?P=raw)>|\Z)|<!--.*?(?:-->|\Z)"
    r"|</[a-z][\w:-]*+\s*>|<!\[|<!doctype|<\?xml)"
    r"|<(?P<name>[a-z][\w:-]*+)"
    r"(?:\s++(?P<attribute>[^\s=<>/]*+)(?P<equals>\s*+(?==))?"
    rf"{ATTRIBUTES}|/)?>"
    r"|<",
    re.DOTALL | re.IGNORECASE,
)
_KNOWN_ATTRIBUTES: Final = defs.safe_attrs | {"controls", "hidden", "open", "reversed", "style"}


def escape_stray_brackets(html: str) -> str:
    """Return HTML in which each `<` that starts no tag, comment or declaration is escaped."""
    closed = set(re.findall(r"</([\w:-]+)", html.lower()))
    return _BRACKET.sub(partial(_escape, closed), html)


def _escape(closed: set[str], match: re.Match[str]) -> str:
    is_markup = match["markup"] or (match["name"] and _is_tag(match, closed))
    return match[0] if is_markup else match[0].replace("<", "&lt;")


def _is_tag(match: re.Match[str], closed: set[str]) -> bool:
    name = match["name"].lower()
    attribute = (match["attribute"] or "").lower()
    if match[0].endswith("/>"):
        return True
    is_element = name in defs.tags or name in closed or name.count(":") == 1
    if match["equals"] is not None:
        return is_element or attribute in _KNOWN_ATTRIBUTES
    # Only the first attribute is judged, because unquoted values make the later ones look like words.
    is_compound = bool(re.search(r"\w[-:]\w", attribute))  # such as data-id, or Excel's x:num
    return is_element and (not attribute or attribute in _KNOWN_ATTRIBUTES or is_compound)
