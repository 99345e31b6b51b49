"""Decides which files are shown as prose, so that the app, the web page and exports agree."""

from typing import Final

ANSWER_FILE_NAME: Final = "answer.txt"
MAX_ANSWER_CHARS: Final = 200_000
MAX_PARAGRAPHS: Final = 5_000
MAX_PARAGRAPH_CHARS: Final = 20_000
SPLIT_AFTER_CHARS: Final = 4_000  # Qt's layout time is superlinear in a paragraph's length.


def as_prose(file_name: str, text: str) -> str | None:
    """Return a typed answer with one paragraph per line, or None for a file to show as numbered lines.

    A very long paragraph is split by replacing spaces with line breaks, so every character keeps its offset.
    """
    if file_name != ANSWER_FILE_NAME or len(text) > MAX_ANSWER_CHARS:
        return None
    paragraphs = []
    for line in text.split("\n"):
        start = 0
        while (space := line.find(" ", start + SPLIT_AFTER_CHARS)) >= 0:
            paragraphs.append(line[start:space])
            start = space + 1
        paragraphs.append(line[start:])
    if len(paragraphs) > MAX_PARAGRAPHS or max(map(len, paragraphs)) > MAX_PARAGRAPH_CHARS:
        return None
    return "\n".join(paragraphs)
