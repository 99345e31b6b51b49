"""Splits an assignment into tasks ("Task 2", "Aufgabe 2", "2.", "b)") and resolves references to them.

Parsing is language-independent: it looks for consecutive numbers at the start of sentences that all follow
the same word, or no word. References in questions are resolved with multilingual word lists.
"""

import re
import unicodedata
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import groupby, pairwise
from typing import Final, NamedTuple

from lms_desktop.tutor.ingest.chunking import BLOCK_BREAK, Passage, mark_breaks
from lms_desktop.tutor.ingest.quoting import excerpt

_HEADING: Final = re.compile(
    r"(?P<word>(?:[^\W\d_]+\s*(?:n[or]\.?\s*)?)?)(?P<number>\d{1,2})(?!\w|[.,:]\d)(?P<mark>\s?[.:()]|)"
)
_PART: Final = re.compile(r"(?<!\S)\(?(?P<letter>[^\W\d_])\)\s")
_BEFORE_HEADING: Final = re.compile(r"[.!?:;)\]…؟؛।。]\s?[-•*]?\s?$")  # precedes a mid-line heading


@dataclass(frozen=True, slots=True)
class Task:
    """A task of an assignment, or one lettered part of a task.

    Attributes:
        number: The task number, or 0 if the tasks are not numbered.
        part: The letter of the part, or "" for a whole task.
        text: Verbatim text from `page` of the assignment's `file`. Page 0 is the assignment's own
            instructions.
        layout: `text` with its original whitespace.
    """

    number: int
    part: str
    text: str
    document: int
    file: int
    page: int
    layout: str = field(default="", compare=False)


class _Page(NamedTuple):
    """A page reassembled from its passages, with the offsets at which its sentences and paragraphs start."""

    first: Passage
    text: str
    starts: frozenset[int]
    layout: str


_Position = tuple[int, int]
"""A position in an assignment's text: (page index, character offset)."""


def parse_tasks(passages: Iterable[Passage]) -> tuple[Task, ...]:
    """Return the tasks in an assignment's ordered passages, each followed by its parts.

    An assignment without any numbering is a single task.
    """
    pages = list(_reassemble_pages(passages))
    sequences: dict[str, list[_Position]] = {}  # positions of 1, 2, 3 ... by preceding word
    for row, page in enumerate(pages):
        for heading in _HEADING.finditer(page.text):
            # the preceding word ends another sentence
            is_bare_number = heading.start("number") in page.starts
            word, start = (
                ("", heading.start("number")) if is_bare_number else (heading["word"], heading.start())
            )
            positions = sequences.setdefault(word.strip().casefold(), [])
            if int(heading["number"]) == len(positions) + 1 and _is_heading(
                page, word, start, heading["mark"]
            ):
                positions.append((row, start))
    starts = max(sequences.values(), key=_extent, default=[])
    parsed: list[Task] = []
    for number, (row, start) in enumerate(starts, 1):
        following = starts[number] if number < len(starts) else (-1, 0)
        end = following[1] if following[0] == row else None
        task = _make_task(pages[row], number, start, end)
        parsed += [task, *_parse_parts(task)]
    parsed = parsed or [part for page in pages for part in _parse_parts(_make_task(page, 0))]
    return tuple(parsed or [_make_task(page, 0) for page in pages[:1]])


def _is_heading(page: _Page, word: str, start: int, mark: str) -> bool:
    """Return whether a number is a task's heading, as opposed to a mention such as "for tasks 1 to 3"."""
    starts_sentence = (
        start in page.starts or _BEFORE_HEADING.search(page.text[max(0, start - 4) : start]) is not None
    )
    return starts_sentence or bool(mark) if word else starts_sentence and mark in (".", ")", ":")


def _extent(positions: Sequence[_Position]) -> tuple[int, int]:
    """Return the distance, as (pages, characters), from the first of some numbered headings to the last.

    The longest sequence is taken to be the tasks, because they span more text than any list inside one task.
    """
    return (positions[-1][0] - positions[0][0], positions[-1][1] - positions[0][1]) if positions else (-1, 0)


def _reassemble_pages(passages: Iterable[Passage]) -> Iterator[_Page]:
    for _, group in groupby(passages, lambda passage: (passage.file, passage.page)):
        parts = list(group)
        text = ""
        starts = set[int]()
        for passage in parts:
            starts.update(len(text) + start for start, _ in passage.sentences)
            starts.update(len(text) + start for start in _paragraph_starts(passage))
            text += f"{passage.text} "
        yield _Page(
            parts[0], text[:-1], frozenset(starts), "\n".join(part.layout or part.text for part in parts)
        )


def _paragraph_starts(passage: Passage) -> Iterator[int]:
    """Yield offsets into a passage's text. A short title is part of the sentence that follows it."""
    start = 0
    for paragraph in mark_breaks(passage.layout).split(BLOCK_BREAK):
        yield start
        start += len(paragraph) + 1


def _make_task(page: _Page, number: int, start: int = 0, end: int | None = None) -> Task:
    text = page.text[start:end].strip(" -•*")
    start = page.text.index(text, start)
    layout = excerpt(page.layout, page.text, start, start + len(text))
    return Task(number, "", text, page.first.document, page.first.file, page.first.page, layout)


def _parse_parts(task: Task) -> Iterator[Task]:
    """Yield parts a), b), c) and so on. Non-ASCII letters are accepted in any order."""
    markers: list[re.Match[str]] = []
    for marker in _PART.finditer(task.text):
        letter = marker["letter"].lower()
        if not letter.isascii() or letter == chr(ord("a") + len(markers)):
            markers.append(marker)
    for index, marker in enumerate(markers, 1):
        end = markers[index].start() if index < len(markers) else None
        text = task.text[marker.start() : end].rstrip(" -•*")
        layout = excerpt(task.layout, task.text, marker.start(), marker.start() + len(text))
        yield replace(task, part=marker["letter"].lower(), text=text, layout=layout)


# --- references to tasks ---


def _fold(text: str) -> str:
    """Case-fold the text and strip accents, which students often omit."""
    decomposed = unicodedata.normalize("NFKD", text.casefold())
    return "".join(letter for letter in decomposed if not unicodedata.combining(letter))


def _word_set(text: str) -> frozenset[str]:
    return frozenset(_fold(text).split())


_STEM_LENGTH: Final = 4
_TASK_STEMS: Final = frozenset(
    word[:_STEM_LENGTH]
    for word in _word_set(
        "task exercise question problem number part aufgabe frage übung nummer tarea ejercicio pregunta "
        "exercice numéro zadanie pytanie ćwiczenie tarefa exercício questão pergunta görev soru alıştırma "
        "завдання вправа питання номер задание вопрос упражнение مهمة المهمة سؤال السؤال تمرين opdracht "
        "vraag esercizio domanda compito uppgift oppgave opgave tehtävä feladat úloha cvičení"
    )
)
_NUMBER_PREFIXES: Final = _word_set("nr no num n q ex t")
_ORDINALS: Final = {  # -1 means "last"
    word: number
    for number, words in {
        1: "first 1st erste ersten primera première premier pierwsze ilk birinci перше первое الأول eerste",
        2: "second 2nd zweite zweiten segunda deuxième drugie ikinci друге второе الثاني tweede seconda",
        3: "third 3rd dritte dritten tercera troisième trzecie terceira üçüncü третє третье الثالث derde",
        4: "fourth 4th vierte vierten cuarta quatrième czwarte quarta dördüncü четверте четвертое الرابع",
        5: "fifth 5th fünfte fünften quinta cinquième piąte beşinci п'яте пятое الخامس vijfde",
        -1: "last letzte letzten última último dernière dernier ostatnie son останнє последнее الأخير",
    }.items()
    for word in _word_set(words)
}
_ADVERBS: Final = frozenset({"first", "second", "last"})  # "first i drew it": these need a noun
_NOUNS: Final = frozenset({"one", "bit", "thing", "q"})
_QUANTITY_PREFIXES: Final = _word_set(
    "at all um alle a todas tous toutes wszystkie"
)  # "football at 4", "for all 4"
_TRAILING_WORDS: Final = _word_set("and or for pls plz please thx is und bitte y por et e i ve")
_TOKEN: Final = re.compile(r"\d+(?:[.,:]\d+)+|\d+(?:st|nd|rd|th)\b|\d+|[^\W\d_]+|[^\w\s]")


def find_referenced_task(question: str, candidates: Sequence[Task], *, explicit: bool = False) -> Task | None:
    """Return the task that a question refers to by number, letter or ordinal, or None.

    The most explicit reference wins: "task 2", then "2b", then "the last one", then a bare number ("i dont
    get 4"). With `explicit`, only the first two count.
    """
    words = _TOKEN.findall(_fold(question))
    parts: dict[int, dict[str, Task]] = {}
    for task in candidates:
        parts.setdefault(task.number, {})[task.part] = task
    if 0 in parts:
        letters = [word for word, after in pairwise(words) if after == ")"] if explicit else words
        return next((parts[0][word] for word in letters if word in parts[0]), None)
    best_confidence = 2 if explicit else 0
    best_task = None
    for index, word in enumerate(words):
        number = int(word) if word.isdecimal() else _ORDINALS.get(word, 0)
        number = max(parts, default=0) if number < 0 else number
        if number in parts:
            letter = _part_letter(words[index + 1 :], parts[number])
            confidence = _reference_confidence(words, index, letter)
            if confidence > best_confidence:
                best_confidence = confidence
                best_task = parts[number][letter]
    return best_task


def _reference_confidence(words: Sequence[str], index: int, letter: str) -> int:
    """Rate from 0 (not a reference) to 4 how clearly `words[index]` refers to a task."""
    word = words[index]
    before = words[:index][::-1]
    after = words[index + 1 :]
    neighbours = [next((token for token in side if token not in ".:#"), "") for side in (before, after)]
    if neighbours[0] in _NUMBER_PREFIXES or any(token[:_STEM_LENGTH] in _TASK_STEMS for token in neighbours):
        return 4
    if not word.isdecimal():
        return 2 if word not in _ADVERBS or neighbours[1] in _NOUNS else 0
    if letter:
        return 3
    if not before:
        return int(not after or after[0] not in {*"x+*/×=%"})  # "3x + 7" and "3/4" are sums
    is_standalone = before[0] not in _QUANTITY_PREFIXES if before[0].isalpha() else before[0] in ".,;:!?#"
    return int(is_standalone and (not after or after[0] in ".,;:!?)" or after[0] in _TRAILING_WORDS))


def _part_letter(after: Sequence[str], parts: Mapping[str, Task]) -> str:
    """Return the part letter after a task number: "2b", "2 d)", "the last one, b", "nr 3 part c"."""
    rest = [
        word
        for word in after[:4]
        if word not in _NOUNS and word not in ",.(:" and word[:_STEM_LENGTH] not in _TASK_STEMS
    ]
    is_article = len(rest) > 1 and rest[0] == "a" and len(rest[1]) > 1  # "2 a day"
    return rest[0] if rest and rest[0] in parts and not is_article else ""
