"""Finds the passages that restate a task of an assignment, and hides them while it is open.

Hints are searched for with the task's own text, so a worked example or an answer key of the same problem
would rank first. Such a passage is recognised by the task's numbers, or as a near copy of its wording. An
example with other numbers is what a hint should show, and is kept. A sentence that states only the task's
result is recognised by calculating it. `answer_keys` and `written_keys` find keys to a whole assignment.

The passages are cut out of the snapshot that a question is answered from (`IndexedCourse.without_solutions`),
so no kind of response needs a check of its own.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, cached_property, lru_cache
from itertools import chain, permutations
from typing import Final, NamedTuple

import numpy as np
from text_to_num import alpha2digit

from lms_desktop.text.content_roles import ContentRole
from lms_desktop.text.folding import fold_text
from lms_desktop.text.words import split_words
from lms_desktop.tutor.answer_keys import find_answer_keys
from lms_desktop.tutor.ingest.assignment_tasks import Task
from lms_desktop.tutor.ingest.chunking import Passage, split_sentences
from lms_desktop.tutor.retrieval.index import CourseIndex
from lms_desktop.tutor.retrieval.text_analysis import detect_language, word_stems
from lms_desktop.tutor.written_keys import find_written_keys

_NUMBER: Final = re.compile(r"\d+(?:[.,]\d+)*")
_SEPARATOR: Final = re.compile(r"[.,]")
_TRAILING_ZEROS: Final = re.compile(r"[.,]00?\Z|(?<=[.,]\d)0\Z")  # three digits may be thousands
_YEAR: Final = re.compile(r"1\d{3}|20\d\d")
_MAX_HEADING_CHARS: Final = 20  # before a task's own number, as in "Exercise no. 2"
_WINDOW_SENTENCES: Final = 3  # a restatement may be spread over this many
_RARE_DIGITS: Final = 3  # numbers with this many digits in all seldom occur together by chance
_WORDS_WITH_RARE_NUMBERS: Final = 0.25  # the share of a task's words that must accompany its numbers
_WORDS_WITH_COMMON_NUMBERS: Final = 0.6
_MAX_OPERANDS: Final = 4  # with more, too many numbers are a possible result
_MIN_RESULT_STEMS: Final = 2
_MIN_COPY_WORDS: Final = 7  # "What is osmosis?" is also the heading of the lesson that it asks about
_COPIED_TRIGRAMS: Final = 0.75
_COPY_CANDIDATES: Final = 10  # the best matches by BM25, which are compared word by word
_SPELLED_LANGUAGES: Final = frozenset({"da", "de", "es", "fr", "it", "nl", "pt"})  # text2num's, and English
_CACHED_TASKS: Final = 4_096


class Solution(NamedTuple):
    """Part of a passage that may solve a task: from sentence number `start` to the passage's end."""

    row: int
    start: int
    task: Task


@dataclass(frozen=True)
class _Wording:
    """A text that is analysed once, however many others it is compared with."""

    text: str

    @cached_property
    def numbers(self) -> list[str]:
        return _numbers(self.text)

    @cached_property
    def stems(self) -> frozenset[str]:
        return word_stems(self.text)

    @cached_property
    def trigrams(self) -> set[tuple[str, ...]]:
        words = split_words(fold_text(self.text))
        return set(zip(words, words[1:], words[2:], strict=False))


@dataclass(frozen=True)
class _Problem(_Wording):
    """A task, or one of its sentences, without the task's number."""

    task: Task

    @cached_property
    def _quantities(self) -> set[str]:
        """The numbers except years, which every page about the same event has too."""
        return {number for number in self.numbers if not _YEAR.fullmatch(number)}

    @cached_property
    def has_quantities(self) -> bool:
        """Whether its numbers say more than the 3 in "Name 3 causes of erosion"."""
        return sum(map(len, self._quantities)) > 1

    @property
    def has_rare_numbers(self) -> bool:
        return len(self._quantities) > 1 and sum(map(len, self._quantities)) >= _RARE_DIGITS

    @property
    def can_be_copied(self) -> bool:
        return len(split_words(self.text)) >= _MIN_COPY_WORDS

    @cached_property
    def results(self) -> set[str]:
        """The other numbers that one arithmetic operation on its own gives, rounded to up to two decimals."""
        if not self.has_rare_numbers or len(self.numbers) > _MAX_OPERANDS:
            return set()
        written = (number.replace(",", ".") for number in _NUMBER.findall(self.text))
        operands = [float(number) for number in written if number.count(".") <= 1]
        values = [
            value
            for first, second in permutations(filter(None, operands), 2)
            for value in (first + second, abs(first - second), first * second, first / second)
        ]
        rounded = " ".join(f"{value:.{decimals}f}" for value in values for decimals in (1, 2))
        # A single digit is more often the number of a step or a section.
        return {number for number in _numbers(rounded) if len(number) > 1}.difference(self.numbers)

    def is_answered_by(self, sentence: _Wording) -> bool:
        """Return whether a sentence has mostly the problem's words, and a result as its only number."""
        if len(sentence.numbers) != 1 or sentence.numbers[0] not in self.results:
            return False
        shared = len(self.stems & sentence.stems)
        return shared >= _MIN_RESULT_STEMS and 2 * shared >= len(sentence.stems)

    def is_restated_by(self, other: _Wording) -> bool:
        if not set(self.numbers).issubset(other.numbers):
            return False
        if not self.has_quantities:
            return len(self.trigrams & other.trigrams) >= _COPIED_TRIGRAMS * len(self.trigrams)
        if self.has_rare_numbers and "=" in other.text and _has_run(other.numbers, self.numbers):
            return True  # an answer key needs no words: "240 / 4 = 60"
        shared = len(self.stems & other.stems) / max(1, len(self.stems))
        return shared >= (_WORDS_WITH_RARE_NUMBERS if self.has_rare_numbers else _WORDS_WITH_COMMON_NUMBERS)


def find_solutions(
    index: CourseIndex, tasks: Mapping[int, Sequence[Task]], titles: Mapping[int, str]
) -> tuple[Solution, ...]:
    """Return the parts of a course's materials that restate a task or list an assignment's results.

    Class answers are left alone, because staff published them for the very task that they mention.

    Args:
        tasks: By assignment ID.
        titles: Of assignments and materials, by ID.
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
    analyse = cache(_Wording)
    for problem in problems:
        rows: set[int] = set()
        if problem.has_quantities:
            rows = set.intersection(*(rows_by_number[number] for number in problem.numbers))
        elif problem.can_be_copied:
            best = np.argsort(-index.lexical.scores(problem.text))[:_COPY_CANDIDATES]
            rows = materials.intersection(best.tolist())
        for row in sorted(rows):
            solutions.update(dict.fromkeys(_locate(problem, index.passages, row, analyse)))
        for row in sorted({row for result in problem.results for row in rows_by_number[result]}):
            solutions.update(dict.fromkeys(_locate_result(problem, index.passages[row], row, analyse)))
    sizes = {assignment: own[-1].number for assignment, own in tasks.items() if own}
    keys = chain(
        find_answer_keys(index.passages, sorted(materials), sizes, titles),
        find_written_keys(index.passages, sorted(materials), tasks, titles),
    )
    for row, start, assignment in keys:
        whole = replace(tasks[assignment][0], number=0)
        solutions[Solution(row, start, whole)] = None
    return tuple(solutions)


def find_task_with_numbers(message: str, tasks: Iterable[Task]) -> Task | None:
    """Return the task whose numbers a student's message has, in digits or in words."""
    wording = _Wording(_with_digits(message))
    numbers = {*_numbers(message), *wording.numbers}
    if not numbers:
        return None
    for problem in _list_problems(tasks):
        is_candidate = problem.has_quantities and numbers.issuperset(problem.numbers)
        if is_candidate and (problem.has_rare_numbers or problem.is_restated_by(wording)):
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
    for task in tasks:
        yield from _split_task(task)


@lru_cache(_CACHED_TASKS)  # every message is compared with every open task
def _split_task(task: Task) -> tuple[_Problem, ...]:
    """Return a task and its sentences, because a task often ends with numbers of its own ("3 marks").

    Each is also returned with its number words as digits. That cannot replace the original, because a
    solution seldom repeats the "two" of "two trains".
    """
    text = task.text
    heading = _NUMBER.search(text, 0, _MAX_HEADING_CHARS)
    if task.number and not task.part and heading:
        text = text[heading.end() :].lstrip(".:) ")
    parts = [text, *(text[start:end] for start, end in split_sentences(text))]
    return tuple(_Problem(part, task) for part in dict.fromkeys((*parts, *map(_with_digits, parts))))


def _locate(
    problem: _Problem, passages: Sequence[Passage], row: int, analyse: Callable[[str], _Wording]
) -> Iterator[Solution]:
    """Yield where a passage restates a problem, if it does, and the passages that continue it."""
    passage = passages[row]
    spans = passage.sentences
    windows = (
        (first, last)
        for last in range(len(spans))
        for first in range(last, max(-1, last - _WINDOW_SENTENCES), -1)
        if problem.is_restated_by(analyse(passage.text[spans[first][0] : spans[last][1]]))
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


def _locate_result(
    problem: _Problem, passage: Passage, row: int, analyse: Callable[[str], _Wording]
) -> Iterator[Solution]:
    for start in range(len(passage.sentences)):
        if problem.is_answered_by(analyse(passage.sentence(start))):
            yield Solution(row, start, problem.task)


def _ends_with_result(problem: _Problem, passage: Passage) -> bool:
    """Return whether a passage ends with a calculation that is not the problem's own equation."""
    return "=" in passage.sentence(len(passage.sentences) - 1) and "=" not in problem.text


def _numbers(text: str) -> list[str]:
    """Return the numbers in order. Separators and trailing zeros are dropped, so that 2.50 equals 2,5."""
    return [_SEPARATOR.sub("", _TRAILING_ZEROS.sub("", number)) for number in _NUMBER.findall(text)]


def _with_digits(text: str) -> str:
    """Rewrite number words as digits. English is also the fallback for a language that was not detected."""
    language = detect_language(text)
    if language in _SPELLED_LANGUAGES:
        text = alpha2digit(text, language, threshold=0)
    return str(alpha2digit(text, "en", threshold=0))


def _has_run(numbers: Sequence[str], wanted: Sequence[str]) -> bool:
    """Return whether the `wanted` numbers occur in any order, with no other number between them."""
    run = sorted(wanted)
    return any(sorted(numbers[start : start + len(run)]) == run for start in range(len(numbers)))
