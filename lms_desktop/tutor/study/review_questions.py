"""Finds the review questions that authors put in their materials."""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from operator import attrgetter
from typing import Final, NamedTuple

import numpy as np

from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.ingest.chunking import BLOCK_BREAK, Passage, chunk_page, mark_breaks
from lms_desktop.tutor.retrieval.encoder import FloatArray
from lms_desktop.tutor.retrieval.index import CourseIndex

_QUESTION_CHARS: Final = range(15, 400)
_BLOCK: Final = re.compile(
    rf"(?P<marker>(?:Q?(?P<number>\d{{1,3}}) ?[.):]|[•◦▪●*-])\s)?(?P<text>[^{BLOCK_BREAK}]+)"
)
_LEADING_OPTIONS: Final = re.compile(
    rf"(?:[^?{BLOCK_BREAK}]*{BLOCK_BREAK})??((?:[a-eA-E][.)] [^?{BLOCK_BREAK}]+(?:{BLOCK_BREAK}|$))+)"
)
_PAGE_OF: Final = attrgetter("document", "file", "page")
_HEADING: Final = re.compile(
    r"^.{0,30}(?:questions?|exer[cs]i[cs]es|quiz|yourself|understanding|review|r[eé]vision|choice|response"
    r"|fragen|preguntas)\W*$",
    re.IGNORECASE,
)
_QUESTION_MARK: Final = re.compile(r"[?？؟]|___|Explain|Describe")
_QUESTION: Final = re.compile(r"[?？؟]\W?(?:\s(?:Explain|Why|Give|Justify)[^?]*)?$|_{3}")
_RUN_ON_LIST: Final = re.compile(rf"(?<![^{BLOCK_BREAK}])(?:[^.?{BLOCK_BREAK}]+\?){{3,}}")
_ONLY_QUESTIONS: Final = re.compile(r"(?:[^.?]+\?)+")
_INSTRUCTION: Final = re.compile(
    r"(?:Explain|Describe|Compare|Define|Name|List|State|Calculate|Compute|Expliquez|Décrivez)\s.*\.$",
    re.DOTALL,
)
_NEEDS_OPTIONS: Final = re.compile(r"\b(?:the\sfollowing|of\sthese|which\sstatement)\b", re.IGNORECASE)
_NEEDS_CONTEXT: Final = re.compile(
    r"^(?-i:[a-z.,ˆ]|\([b-z]\))|\b(?:figure|above|below|shown|previous|preceding|prior"
    r"|th(?:is|e)\s(?:image|picture|photo|map|video|graph|diagram|table|result))\b",
    re.IGNORECASE,
)
_ANSWERS_HEADING: Final = re.compile(r"\b(?:Answers|Solutions|Réponses)[.:]? (?=\(?1[.)] )")


class ReviewQuestion(NamedTuple):
    """A question in a material.

    Attributes:
        quote: The `stem` with any options.
        vector: The embedding of the stem's last sentence, shape (384,).
        answer: The author's own, if a list of answers follows the questions.
    """

    stem: str
    quote: QuotedPassage
    vector: FloatArray
    answer: QuotedPassage | None


def find_review_questions(index: CourseIndex, rows: Iterable[int]) -> list[ReviewQuestion]:
    """Return the distinct questions in these passages that can be understood away from their page."""
    questions = {}
    for _, group in groupby(rows, lambda row: _PAGE_OF(index.passages[row])):
        page_rows = list(group)
        if not any(_QUESTION_MARK.search(index.passages[row].text) for row in page_rows):
            continue
        vectors = np.concatenate([index.sentence_vectors[index.sentence_slice(row)] for row in page_rows])
        following = index.passages[page_rows[-1] + 1 : page_rows[-1] + 2]
        passages = [index.passages[row] for row in page_rows]
        page = _join(passages + _continued_options(passages[-1], following))
        for block, end in _question_spans(page):
            start, stem_end = block.span("text")
            vector = vectors[sum(first < stem_end for first, _ in page.sentences) - 1]
            stem, answer = page.text[start:stem_end], _listed_answer((page, *following), end, block["number"])
            questions[stem] = ReviewQuestion(stem, page.quote(start, end), vector, answer)
    return list(questions.values())


def _continued_options(last: Passage, following: Sequence[Passage]) -> list[Passage]:
    """Return the options at the top of the next page, without its running header."""
    for passage in following:
        options = _LEADING_OPTIONS.match(mark_breaks(passage.layout))
        if options and _PAGE_OF(passage) == (last.document, last.file, last.page + 1):
            return chunk_page(last.document, last.page, options[1].replace(BLOCK_BREAK, "\n"))
    return []


def _join(passages: Sequence[Passage]) -> Passage:
    """Undo the chunking of a page, which can separate a question from its options."""
    page, width = passages[0], max(len(line) for passage in passages for line in passage.layout.split("\n"))
    for passage in passages[1:]:
        last_line, first_line = page.layout.rpartition("\n")[2], passage.layout.partition("\n")[0]
        is_same_line = (
            len(last_line + first_line) <= width
            and passage.layout[len(first_line) + 1 :][:1].islower()
            and not re.match(r"\w{1,2}[.)] ", first_line)
        )
        shift = len(page.text) + 1
        page = replace(
            page,
            text=f"{page.text} {passage.text}",
            times_ms=page.times_ms + passage.times_ms,
            layout=page.layout + (" " if is_same_line else "\n") + passage.layout,
            sentences=(*page.sentences, *((start + shift, end + shift) for start, end in passage.sentences)),
        )
    return page


def _listed_answer(passages: Sequence[Passage], after: int, number: str | None) -> QuotedPassage | None:
    """Return entry `number` of a list such as "Answers. (1) ... (2) ..." after an offset in `passages[0]`."""
    for passage in passages:
        heading = _ANSWERS_HEADING.search(passage.text, after if passage is passages[0] else 0)
        if number and heading and passage.document == passages[0].document:
            marker = r"\({}\)" if passage.text[heading.end()] == "(" else r"\b{}[.)]"
            pattern = re.compile(f"{marker.format(number)} (.+?)(?= {marker.format(int(number) + 1)} |$)")
            if entry := pattern.search(passage.text, heading.end()):
                return passage.quote(*entry.span(1))
    return None


def _question_spans(page: Passage) -> Iterator[tuple[re.Match[str], int]]:
    """Yield each question's `_BLOCK` and the end of its options.

    A question is rhetorical unless it has options, follows a heading such as "Review questions", or
    is in a list.
    """
    marked = _RUN_ON_LIST.sub(lambda run: run[0].replace("? ", "?\n"), mark_breaks(page.layout))
    blocks = list(_BLOCK.finditer(marked.replace("?\n", f"?{BLOCK_BREAK}")))
    blocks = [block for block in blocks if not page.is_code(*block.span())]
    is_question = [bool(_QUESTION.search(block["text"])) for block in blocks]
    is_entry = [
        asks and bool(block["marker"] or _ONLY_QUESTIONS.fullmatch(block["text"]))
        for block, asks in zip(blocks, is_question, strict=True)
    ]
    is_under_heading, end = False, 0
    for position, block in enumerate(blocks):
        if block.start() < end:
            continue
        text = block["text"]
        if not (is_question[position] or (is_under_heading and _INSTRUCTION.search(text))):
            is_under_heading = bool(
                _HEADING.search(text) or (is_under_heading and (block["number"] or "?" in text))
            )
            continue
        options = _options(blocks[position + 1 :])
        end = (options or [block])[-1].end()
        neighbours = is_question if block["marker"] else is_entry  # a heading may be followed by a question
        is_listed = is_entry[position] and sum(neighbours[max(0, position - 1) : position + 2]) > 1
        is_incomplete = _NEEDS_CONTEXT.search(text) or (_NEEDS_OPTIONS.search(text) and not options)
        if (is_under_heading or options or is_listed) and len(text) in _QUESTION_CHARS and not is_incomplete:
            yield block, end


def _options(blocks: Sequence[re.Match[str]]) -> list[re.Match[str]]:
    """Return the leading blocks that are marked a, b, c or 1, 2, 3, if there are at least three."""
    options = []
    for block, markers in zip(blocks, ("aA1", "bB2", "cC3", "dD4", "eE"), strict=False):
        marker = re.match(rf"\W{{0,3}}([{markers}])[.):]\s", block[0])
        if marker is None or (marker[1].isdecimal() and "?" in block[0]):  # numbered questions are a list
            break
        options.append(block)
    return options if len(options) >= 3 else []
