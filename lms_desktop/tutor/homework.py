"""Finds the passages that restate a task of an assignment, and hides them while it is open.

Hints are searched for with the task's own text, so a worked example or an answer key of the same problem
would rank first. Such a passage is recognised by the task's numbers, or as a near copy of its wording. An
example with other numbers is what a hint should show, and is kept.

The passages are cut out of the snapshot that a question is answered from (`IndexedCourse.without_solutions`),
so no kind of response needs a check of its own.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Final, NamedTuple

import numpy as np

from lms_desktop.text.content_roles import ContentRole
from lms_desktop.text.folding import fold_text
from lms_desktop.text.words import split_words
from lms_desktop.tutor.ingest.assignment_tasks import Task
from lms_desktop.tutor.ingest.chunking import Passage, split_sentences
from lms_desktop.tutor.retrieval.index import CourseIndex
from lms_desktop.tutor.retrieval.text_analysis import content_words, detect_language

_NUMBER: Final = re.compile(r"\d+(?:[.,]\d+)*")
_SEPARATOR: Final = re.compile(r"[.,]")
_TRAILING_ZEROS: Final = re.compile(r"[.,]00?\Z|(?<=[.,]\d)0\Z")  # three digits may be thousands
_YEAR: Final = re.compile(r"1\d{3}|20\d\d")
_MAX_HEADING_CHARS: Final = 20  # before a task's own number, as in "Exercise no. 2"
_WINDOW_SENTENCES: Final = 3  # a restatement may be spread over this many
_STEM_LENGTH: Final = 5
_RARE_DIGITS: Final = 3  # numbers with this many digits in all seldom occur together by chance
_WORDS_WITH_RARE_NUMBERS: Final = 0.25  # the share of a task's words that must accompany its numbers
_WORDS_WITH_COMMON_NUMBERS: Final = 0.6
_MIN_COPY_WORDS: Final = 7  # "What is osmosis?" is also the heading of the lesson that it asks about
_COPIED_TRIGRAMS: Final = 0.75
_COPY_CANDIDATES: Final = 10  # the best matches by BM25, which are compared word by word


class Solution(NamedTuple):
    """Part of a passage that may solve a task: from sentence number `start` to the passage's end."""

    row: int
    start: int
    task: Task


@dataclass(frozen=True)
class _Problem:
    """A task, or one of its sentences, without the task's number."""

    task: Task
    text: str

    @cached_property
    def numbers(self) -> list[str]:
        return _numbers(self.text)

    @cached_property
    def _quantities(self) -> set[str]:
        """The numbers except years, which every page about the same event has too."""
        return {number for number in self.numbers if not _YEAR.fullmatch(number)}

    @property
    def has_quantities(self) -> bool:
        """Whether its numbers say more than the 3 in "Name 3 causes of erosion"."""
        return sum(map(len, self._quantities)) > 1

    @property
    def has_rare_numbers(self) -> bool:
        return len(self._quantities) > 1 and sum(map(len, self._quantities)) >= _RARE_DIGITS

    @cached_property
    def _word_stems(self) -> set[str]:
        return _stems(self.text)

    @cached_property
    def _word_trigrams(self) -> set[tuple[str, ...]]:
        return _trigrams(self.text)

    @property
    def can_be_copied(self) -> bool:
        return len(split_words(self.text)) >= _MIN_COPY_WORDS

    def is_restated_by(self, text: str) -> bool:
        numbers = _numbers(text)
        if not set(self.numbers) <= set(numbers):
            return False
        if not self.has_quantities:
            copied = self._word_trigrams & _trigrams(text)
            return len(copied) >= _COPIED_TRIGRAMS * len(self._word_trigrams)
        if self.has_rare_numbers and "=" in text and _has_run(numbers, self.numbers):
            return True  # an answer key needs no words: "240 / 4 = 60"
        shared = len(self._word_stems & _stems(text)) / max(1, len(self._word_stems))
        return shared >= (_WORDS_WITH_RARE_NUMBERS if self.has_rare_numbers else _WORDS_WITH_COMMON_NUMBERS)


def find_solutions(index: CourseIndex, tasks: Mapping[int, Sequence[Task]]) -> tuple[Solution, ...]:
    """Return the parts of a course's materials that restate one of `tasks`, which is keyed by assignment ID.

    Class answers are left alone, because staff published them for the very task that they mention.
    """
    problems = [problem for own in tasks.values() for problem in _list_problems(own)]
    if not problems:
        return ()
    materials = {
        row
        for row, passage in enumerate(index.passages)
        if passage.document not in tasks and not passage.is_class_answer
    }
    rows_by_number: defaultdict[str, set[int]] = defaultdict(set)
    for row in materials:
        for number in _numbers(index.passages[row].text):
            rows_by_number[number].add(row)
    solutions: dict[Solution, None] = {}
    for problem in problems:
        rows: set[int] = set()
        if problem.has_quantities:
            rows = set.intersection(*(rows_by_number[number] for number in problem.numbers))
        elif problem.can_be_copied:
            best = np.argsort(-index.lexical.scores(problem.text))[:_COPY_CANDIDATES]
            rows = materials.intersection(best.tolist())
        for row in sorted(rows):
            solutions.update(dict.fromkeys(_locate(problem, index.passages, row)))
    return tuple(solutions)


def find_task_with_numbers(message: str, tasks: Iterable[Task]) -> Task | None:
    """Return the task whose numbers a student's message has, however the message is worded."""
    numbers = set(_numbers(message))
    if not numbers:
        return None
    for problem in _list_problems(tasks):
        is_candidate = problem.has_quantities and numbers.issuperset(problem.numbers)
        if is_candidate and (problem.has_rare_numbers or problem.is_restated_by(message)):
            return problem.task
    return None


def hide_solutions(index: CourseIndex, solutions: Iterable[Solution]) -> CourseIndex:
    """Return an index without the text of `solutions`. Every passage keeps its row, even if it is empty."""
    passages = list(index.passages)
    is_kept = np.ones(len(index.sentence_rows), bool)
    for row, start, _task in solutions:
        if start < len(passages[row].sentences):
            passages[row] = _truncate(passages[row], start)
            sentences = index.sentence_slice(row)
            is_kept[sentences.start + start : sentences.stop] = False
    return replace(
        index,
        passages=tuple(passages),
        sentence_vectors=index.sentence_vectors.select(is_kept),
        sentence_rows=index.sentence_rows[is_kept],
        unembedded=frozenset(row for row in index.unembedded if passages[row].sentences),
    )


def _truncate(passage: Passage, count: int) -> Passage:
    """Keep the first `count` sentences."""
    if not count:
        return Passage(passage.document, passage.page, passage.start, "", (), passage.file)
    end = passage.sentences[count - 1][1]
    kept = frozenset(range(count))
    return replace(
        passage,
        text=passage.text[:end],
        layout=passage.excerpt(0, end),
        sentences=passage.sentences[:count],
        times_ms=passage.times_ms[:count],
        non_answers=passage.non_answers & kept,
        multiple_choice=passage.multiple_choice & kept,
    )


def _list_problems(tasks: Iterable[Task]) -> Iterator[_Problem]:
    """Yield each task and its sentences, because a task often ends with numbers of its own ("3 marks")."""
    for task in tasks:
        text = task.text
        heading = _NUMBER.search(text, 0, _MAX_HEADING_CHARS)
        if task.number and not task.part and heading:
            text = text[heading.end() :].lstrip(".:) ")
        yield _Problem(task, text)
        sentences = split_sentences(text)
        if len(sentences) > 1:
            yield from (_Problem(task, text[start:end]) for start, end in sentences)


def _locate(problem: _Problem, passages: Sequence[Passage], row: int) -> Iterator[Solution]:
    """Yield where a passage restates a problem, if it does, and the passages that continue it."""
    passage = passages[row]
    spans = passage.sentences
    windows = (
        (first, last)
        for last in range(len(spans))
        for first in range(last, max(-1, last - _WINDOW_SENTENCES), -1)
        if problem.is_restated_by(passage.text[spans[first][0] : spans[last][1]])
    )
    window = next(windows, None)
    if window is None:
        return
    first, last = window
    yield Solution(row, first, problem.task)
    # If the passage ends soon after the problem, the result is probably in the next one.
    is_cut_off = last + _WINDOW_SENTENCES >= len(spans) and not _ends_with_result(problem, passage)
    for following in range(row + 1, len(passages)):
        other = passages[following]
        is_same_example = passage.role is not None and other.block == passage.block
        is_next = is_cut_off and following == row + 1 and other.role is None
        continues = is_same_example or is_next or other.role is ContentRole.SOLUTION
        if not continues or (other.document, other.file) != (passage.document, passage.file):
            return
        yield Solution(following, 0, problem.task)


def _ends_with_result(problem: _Problem, passage: Passage) -> bool:
    """Return whether a passage ends with a calculation that is not the problem's own equation."""
    return "=" in passage.sentence(len(passage.sentences) - 1) and "=" not in problem.text


def _numbers(text: str) -> list[str]:
    """Return the numbers in order. Separators and trailing zeros are dropped, so that 2.50 equals 2,5."""
    return [_SEPARATOR.sub("", _TRAILING_ZEROS.sub("", number)) for number in _NUMBER.findall(text)]


def _has_run(numbers: Sequence[str], wanted: Sequence[str]) -> bool:
    """Return whether the `wanted` numbers occur in any order, with no other number between them."""
    run = sorted(wanted)
    return any(sorted(numbers[start : start + len(run)]) == run for start in range(len(numbers)))


def _stems(text: str) -> set[str]:
    words = content_words(text, detect_language(text))
    return {fold_text(word)[:_STEM_LENGTH] for word in words if word.isalpha()}


def _trigrams(text: str) -> set[tuple[str, ...]]:
    words = split_words(fold_text(text))
    return set(zip(words, words[1:], words[2:], strict=False))
