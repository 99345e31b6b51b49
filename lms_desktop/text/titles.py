"""Finds the title of an assignment in a student's question."""

import re
from collections.abc import Iterable


def find_title(text: str, titles: Iterable[str]) -> tuple[str, tuple[int, int]] | None:
    """Return the longest title that the text has as whole words, in any case, with its (start, end)."""
    for title in sorted(titles, key=len, reverse=True):
        words = r"\s+".join(map(re.escape, title.split()))
        if words and (match := re.search(rf"(?<!\w){words}(?!\w)", text, re.IGNORECASE)):
            return title, match.span()
    return None
