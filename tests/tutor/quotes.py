"""Compares quotes, which are Markdown, with the plain text of a page."""

import re
from unicodedata import normalize

_FORMATTING = re.compile(r"^```+$|^(\| - )+\|$|[\\|•*-]", re.MULTILINE)


def is_verbatim(quote: str, page: str) -> bool:
    """Return whether the quote is on the page, apart from whitespace, fences, dashes, bullets and rules."""
    needle, haystack = (
        "".join(normalize("NFKC", _FORMATTING.sub("", text)).split()) for text in (quote, page)
    )
    return needle in haystack
