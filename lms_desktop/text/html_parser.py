"""Parses HTML with lxml, within the depth limit of `html_policy`.

libxml2 stops building a tree at its own depth limit, and returns the beginning without raising an error. Its
event interface has no such limit, so a document that is too deep is read again through that, and flattened.
"""

import re
from collections.abc import Iterable, Iterator
from html import escape
from typing import Any, Final, NamedTuple

from lms_desktop.text.html_policy import MAX_DEPTH, DepthLimiter, EndTag, StartTag, Token

MAX_OPEN_TAGS: Final = 20_000  # libxml2 searches all of them for each stray end tag
_CHUNK_BYTES: Final = 16_384
_IS_TOO_DEEP: Final = f"boolean({'/*' * (MAX_DEPTH + 1)})"
_RAW_TEXT_TAGS: Final = ("script", "style", "xmp")
_DOCUMENT_END: Final = re.compile(r"</(?:body|html)\s*>", re.IGNORECASE)
"""Browsers display what follows these tags, but libxml2 leaves it out of the document."""


class ParsedHtml(NamedTuple):
    """A parsed document.

    Attributes:
        root: The root `lxml.html` element, without comments.
        is_flattened: The document was too deep, so repeated wrappers were removed with their styles.
        is_cut: Some content was still too deep, and a notice has taken its place.
    """

    root: Any
    is_flattened: bool = False
    is_cut: bool = False


def parse_html(html: str) -> ParsedHtml:
    """Parse a document or a fragment, which may be empty or malformed."""
    source = _DOCUMENT_END.sub("", html).encode(errors="replace")
    root = _build_tree(source)
    if not root.xpath(_IS_TOO_DEEP):
        return ParsedHtml(root)
    limiter = DepthLimiter()
    parser = _create_parser(limiter)
    for offset in range(0, len(source), _CHUNK_BYTES):
        if limiter.source_depth > MAX_OPEN_TAGS:
            limiter.cut()
            break
        parser.feed(source[offset : offset + _CHUNK_BYTES])
    flattened = "".join(_serialise(parser.close()))
    return ParsedHtml(_build_tree(flattened.encode()), is_flattened=True, is_cut=limiter.is_cut)


def _create_parser(target: DepthLimiter | None = None) -> Any:
    import lxml.html  # not available in a web browser, which imports this module

    return lxml.html.HTMLParser(
        encoding="utf-8", remove_comments=True, remove_pis=True, huge_tree=True, target=target
    )


def _build_tree(source: bytes) -> Any:
    from lxml import etree

    parser = _create_parser()
    root = etree.fromstring(source or b" ", parser)
    return parser.makeelement("html") if root is None else root


def _serialise(tokens: Iterable[Token]) -> Iterator[str]:
    is_raw_text = False
    for token in tokens:
        if isinstance(token, StartTag):
            is_raw_text = token.tag in _RAW_TEXT_TAGS
            attributes = "".join(f' {name}="{escape(value)}"' for name, value in token.attributes.items())
            yield f"<{token.tag}{attributes}>"
        elif isinstance(token, EndTag):
            is_raw_text = False
            if token.tag != "br":  # HTML reads </br> as another line break.
                yield f"</{token.tag}>"
        else:
            yield token if is_raw_text else escape(token)
