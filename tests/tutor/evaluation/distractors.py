"""Distractor passages, taken from the Python language reference and standard library docstrings."""

import ast
import hashlib
import random
import re
import sysconfig
import textwrap
from collections.abc import Iterator
from pathlib import Path
from pydoc_data.topics import topics
from typing import Final

from lms_desktop.protocol.tutor import Document, DocumentFile
from tests.tutor import pdfs

SEED: Final = 20_261_122
MIN_CHARS: Final = 300
MAX_CHARS: Final = 800

_MIN_LETTER_FRACTION: Final = 0.75  # excludes code and tables
_MIN_WORDS: Final = 12
_SKIPPED: Final = frozenset(
    {"site-packages", "dist-packages", "test", "tests", "idlelib", "lib2to3", "turtledemo"}
)


def distractors(count: int, seed: int = SEED) -> list[str]:
    """Sample passages, deterministically for a given seed and Python version.

    Raises `ValueError` if fewer than `count` exist.
    """
    candidates = sorted({passage for text in _texts() for passage in _passages(text)})
    return random.Random(seed).sample(candidates, count)


def distractor_document(number: int, folder: Path, count: int, seed: int = SEED) -> Document:
    """Write a PDF with one distractor per page to `folder`, and return it as a material."""
    pages = [textwrap.wrap(passage, 95) for passage in distractors(count, seed)]
    path = pdfs.with_text(folder / f"distractors-{count}.pdf", pages, size=9)
    sha256 = hashlib.sha256(path.read_bytes()).digest()
    return Document(
        number, "material", "From the manual of Python", "", (DocumentFile(0, str(path), sha256),)
    )


def _texts() -> Iterator[str]:
    yield from topics.values()
    for path in sorted(Path(sysconfig.get_path("stdlib")).rglob("*.py")):
        if not _SKIPPED.isdisjoint(path.parts):
            continue
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
            if isinstance(node, (ast.Module, ast.ClassDef, ast.FunctionDef)):
                yield ast.get_docstring(node) or ""


def _passages(text: str) -> Iterator[str]:
    """Merge consecutive prose paragraphs into passages."""
    passage = ""
    for paragraph in re.split(r"\n\s*\n", textwrap.dedent(text)):
        words = paragraph.split()
        if len(words) < _MIN_WORDS or ">>>" in words or not _is_prose("".join(words)):
            continue
        longer = " ".join((passage, *words)).strip()
        if len(longer) > MAX_CHARS:
            if len(passage) >= MIN_CHARS:
                yield passage
            longer = " ".join(words)
        passage = longer
    if MIN_CHARS <= len(passage) <= MAX_CHARS:
        yield passage


def _is_prose(characters: str) -> bool:
    return sum(map(str.isalpha, characters)) >= _MIN_LETTER_FRACTION * len(characters)
