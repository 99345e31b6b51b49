"""Finds the review questions that authors put in their materials.

These are the declared exercises. Only in a file that declares no roles are they inferred from the wording.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from operator import attrgetter
from typing import Final, NamedTuple

import numpy as np

from lms_desktop.documents.text.blocks import RoleBlock
from lms_desktop.text.content_roles import ContentRole
from lms_desktop.trust.tutor_messages import QuotedPassage
from lms_desktop.tutor.ingest.chunking import (
    BLOCK_BREAK,
    Passage,
    chunk_page,
    mark_breaks,
    normalize_whitespace,
)
from lms_desktop.tutor.ingest.quoting import fits_in_quote, to_markdown
from lms_desktop.tutor.retrieval.encoder import FloatArray
from lms_desktop.tutor.retrieval.index import CourseIndex

_MAX_EXERCISE_CHARS: Final = 800  # a signed answer must hold four of them with their passages
_QUESTION_CHARS: Final = range(15, 400)
_BLOCK: Final = re.compile(
    rf"(?P<marker>(?:Q?(?P<number>\d{{1,3}}) ?[.):]|[•◦▪●*-])\s)?(?P<text>[^{BLOCK_BREAK}]+)"
)
_LEADING_OPTIONS: Final = re.compile(
    rf"(?:[^?{BLOCK_BREAK}]*{BLOCK_BREAK})??((?:[a-eA-E][.)] [^?{BLOCK_BREAK}]+(?:{BLOCK_BREAK}|$))+)"
)
_PLAIN_PUNCTUATION: Final = str.maketrans("؟？।۔", "??..")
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
_FIRST_OPTION: Final = re.compile(r"\n\n[aA][.)] ")
_ANSWERS_HEADING: Final = re.compile(r"\b(?:Answers|Solutions|Réponses)[.:]? (?=\(?1[.)] )")


class ReviewQuestion(NamedTuple):
    """A question in a material.

    Attributes:
        quote: The `stem` with any options.
        vector: The embedding of the stem's last sentence or of a whole declared exercise, shape (384,).
        answer: The author's answer, if it is published with the question.
    """

    stem: str
    quote: QuotedPassage
    vector: FloatArray
    answer: QuotedPassage | None


def find_review_questions(index: CourseIndex, rows: Iterable[int]) -> list[ReviewQuestion]:
    """Return the distinct questions in these passages that can be understood away from their page."""
    questions: dict[str, ReviewQuestion] = {}
    for _, group in groupby(rows, lambda row: _PAGE_OF(index.passages[row])):
        page_rows = list(group)
        if index.passages[page_rows[0]].block is not None:
            questions |= {question.quote.quote: question for question in _read_exercises(index, page_rows)}
            continue
        if not any(_QUESTION_MARK.search(index.passages[row].text) for row in page_rows):
            continue
        vectors = np.concatenate([index.sentence_vectors[index.sentence_slice(row)] for row in page_rows])
        following = index.passages[page_rows[-1] + 1 : page_rows[-1] + 2]
        passages = [index.passages[row] for row in page_rows]
        page = _join(passages + _continued_options(passages[-1], following))
        for block, end in _question_spans(page):
            start, stem_end = block.span("text")
            vector = vectors[sum(first < stem_end for first, _ in page.sentences) - 1]
            stem = page.text[start:stem_end]
            answer = _listed_answer((page, *following), end, block["number"])
            questions[stem] = ReviewQuestion(stem, page.quote(start, end), vector, answer)
    return list(questions.values())


def _read_exercises(index: CourseIndex, rows: Sequence[int]) -> Iterator[ReviewQuestion]:
    """Yield one page's declared exercises, each after the instructions of the groups that it is in.

    An exercise is left out if a quote cannot show all of it, because of a picture or its length.
    """
    exercises: dict[RoleBlock, list[int]] = {}
    solutions: dict[int, Passage] = {}
    for row in rows:
        block = index.passages[row].block
        if block and block.role is ContentRole.EXERCISE:
            exercises.setdefault(block, []).append(row)
        elif block and block.role is ContentRole.SOLUTION:
            solutions.setdefault(block.parent, index.passages[row])
    groups = {block.parent for block in exercises}
    paths: dict[int, list[RoleBlock]] = {}  # from the outermost group to each exercise
    for block, own_rows in exercises.items():
        path = [*paths.get(block.parent, ()), block]
        paths[block.number] = path
        layout = "\n\n".join(index.passages[row].layout for part in path for row in exercises[part])
        is_too_long = len(layout) > _MAX_EXERCISE_CHARS or not fits_in_quote(layout)
        if block.number in groups or any(part.has_picture for part in path) or is_too_long:
            continue
        first = index.passages[own_rows[0]]
        solution = solutions.get(block.number)
        yield ReviewQuestion(
            stem=normalize_whitespace(_FIRST_OPTION.split(layout)[0]),
            quote=QuotedPassage(first.document, first.page, to_markdown(layout), 0, first.file),
            vector=index.passage_vectors[own_rows][0],
            answer=solution.quote(0, len(solution.text)) if solution else None,
        )


def _continued_options(last: Passage, following: Sequence[Passage]) -> list[Passage]:
    """Return the multiple-choice options that continue at the top of the page after `last`, if any."""
    for passage in following:
        options = _LEADING_OPTIONS.match(mark_breaks(passage.layout))
        if options and _PAGE_OF(passage) == (last.document, last.file, last.page + 1):
            return chunk_page(last.document, last.page, options[1].replace(BLOCK_BREAK, "\n"))
    return []


def _join(passages: Sequence[Passage]) -> Passage:
    """Merge a page's passages into one, because chunking can separate a question from its options."""
    page = passages[0]
    width = max(len(line) for passage in passages for line in passage.layout.split("\n"))
    for passage in passages[1:]:
        last_line = page.layout.rpartition("\n")[2]
        first_line = passage.layout.partition("\n")[0]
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
    """Yield each review question on a page, as its `_BLOCK` match and the offset at which its options end.

    A question is rhetorical unless it has options, follows a heading such as "Review questions", or
    is in a list.
    """
    blocks = _prose_blocks(page)
    is_under_heading = False
    end = 0
    for position, block in enumerate(blocks):
        if block.start() < end:
            continue
        text = block["text"]
        if not (_is_question(block) or (is_under_heading and _INSTRUCTION.search(text))):
            continues_section = is_under_heading and bool(block["number"] or "?" in text)
            is_under_heading = continues_section or bool(_HEADING.search(text))
            continue
        options = _options(blocks[position + 1 :])
        end = (options or [block])[-1].end()
        is_for_review = is_under_heading or options or _is_listed(blocks, position)
        if is_for_review and _is_self_contained(text, has_options=bool(options)):
            yield block, end


def _prose_blocks(page: Passage) -> list[re.Match[str]]:
    """Return each `_BLOCK` that is not code. A question that ends a line also ends its block."""
    layout = page.layout.translate(_PLAIN_PUNCTUATION)
    marked = _RUN_ON_LIST.sub(lambda run: run[0].replace("? ", "?\n"), mark_breaks(layout))
    blocks = _BLOCK.finditer(marked.replace("?\n", f"?{BLOCK_BREAK}"))
    return [block for block in blocks if not page.is_code(*block.span())]


def _is_question(block: re.Match[str]) -> bool:
    return bool(_QUESTION.search(block["text"]))


def _is_entry(block: re.Match[str]) -> bool:
    """Return whether a block could be in a list of questions."""
    return _is_question(block) and bool(block["marker"] or _ONLY_QUESTIONS.fullmatch(block["text"]))


def _is_listed(blocks: Sequence[re.Match[str]], position: int) -> bool:
    block = blocks[position]
    is_alike = _is_question if block["marker"] else _is_entry  # a heading may be followed by a question
    nearby = blocks[max(0, position - 1) : position + 2]
    return _is_entry(block) and sum(map(is_alike, nearby)) > 1


def _is_self_contained(question: str, *, has_options: bool) -> bool:
    if len(question) not in _QUESTION_CHARS or _NEEDS_CONTEXT.search(question):
        return False
    return has_options or not _NEEDS_OPTIONS.search(question)


def _options(blocks: Sequence[re.Match[str]]) -> list[re.Match[str]]:
    """Return the leading blocks that are marked a, b, c or 1, 2, 3, if there are at least three."""
    options = []
    for block, markers in zip(blocks, ("aA1أक", "bB2بख", "cC3جग", "dD4دघ", "eE"), strict=False):
        marker = re.match(rf"\W{{0,3}}([{markers}])[.):]\s", block[0])
        if marker is None or (marker[1].isdecimal() and "?" in block[0]):  # numbered questions are a list
            break
        options.append(block)
    return options if len(options) >= 3 else []
