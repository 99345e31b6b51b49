"""Finds answer keys that are written in sentences, such as "2. The rope gets hot because of friction".

One such sentence cannot be told from the lesson that the task asks about, and that lesson must stay
quotable. A key is therefore recognised by its shape: it goes through an assignment's tasks in order, says
little about each, and says nothing else. Its parts are numbered like the tasks, or it names the assignment.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import groupby
from typing import Final, NamedTuple

from lms_desktop.text.titles import find_title
from lms_desktop.tutor.answer_keys import AnswerKey
from lms_desktop.tutor.ingest.assignment_tasks import Task
from lms_desktop.tutor.ingest.chunking import Passage
from lms_desktop.tutor.retrieval.text_analysis import word_stems

_LABEL: Final = re.compile(
    r"\W*(?:(?P<word>[^\W\d]+) ?)?(?P<number>\d\d?)(?P<part> ?\(?[a-z])?(?:[.:)](?:\s|$)| \()"
)
_MAX_ANSWER_CHARS: Final = 600  # the numbered sections of a lesson are longer
_MAX_NAMED_ANSWER_CHARS: Final = 2_500  # in a document whose heading names the assignment
_MAX_ANSWER_LINES: Final = 3  # for each task, on average, in a key without numbers
_MIN_SHARED_STEMS: Final = 2
_MIN_ANSWERS: Final = 2
_CACHED_TASKS: Final = 4_096

_stems_of_task = lru_cache(_CACHED_TASKS)(word_stems)


class _KeyLine(NamedTuple):
    """A sentence of a passage, or one of its lines, because a heading is part of the sentence after it."""

    row: int
    sentence: int
    text: str


def find_written_keys(
    passages: Sequence[Passage],
    rows: Iterable[int],
    tasks: Mapping[int, Sequence[Task]],
    titles: Mapping[int, str],
) -> Iterator[AnswerKey]:
    """Yield the keys in some `rows` of a course's `passages`.

    Args:
        rows: In ascending order.
        tasks: By assignment ID.
        titles: Of assignments and materials, by ID.
    """
    numbered = {
        assignment: {task.number: task for task in own if task.number and not task.part}
        for assignment, own in tasks.items()
    }
    for (document, _file), group in groupby(rows, lambda row: (passages[row].document, passages[row].file)):
        lines = [
            _KeyLine(row, index, text)
            for row in group
            for index, sentence in enumerate(passages[row].sentences_with_lines())
            for text in sentence.split("\n")
        ]
        short_lists = list(_split_lists(lines, _MAX_ANSWER_CHARS))
        long_lists = list(_split_lists(lines, _MAX_NAMED_ANSWER_CHARS))
        heading = "\n".join([titles.get(document, ""), *(line.text for line in lines[:1])])
        for assignment, own in numbered.items():
            title = titles.get(assignment, "")
            is_named = find_title(heading, [title]) is not None
            # A lesson can have the very title of its assignment. A key's title says more.
            is_dedicated = is_named and title.casefold() != titles.get(document, "").casefold()
            lists = long_lists if is_dedicated else short_lists
            keys = [
                _join(answers)
                for answers in lists
                if _answers_by_number(answers, own) or (is_dedicated and _has_same_labels(answers, own))
            ]
            if is_named and _answers_in_order(lines, own, heading, title):
                keys.append(lines)
            for key in keys:
                for row, part in groupby(key, lambda line: line.row):
                    yield AnswerKey(row, next(part).sentence, assignment)


def _split_lists(lines: Sequence[_KeyLine], max_item_chars: int) -> Iterator[list[list[_KeyLine]]]:
    """Yield each list that is numbered from 1, as the lines of its items. A long item ends its list."""
    items: list[list[_KeyLine]] = []
    for line in lines:
        label = _LABEL.match(line.text)
        number = int(label["number"]) if label else 0
        is_next_part = label is not None and label["part"] is not None and len(items) == 1
        if number == 1 and not is_next_part:
            yield items
            items = [[line]]
        elif number == len(items) + 1:
            items.append([line])
        elif items and len(_text(items[-1])) + len(line.text) <= max_item_chars:
            items[-1].append(line)
        elif items:
            yield items
            items = []
    yield items


def _answers_by_number(answers: Sequence[Sequence[_KeyLine]], tasks: Mapping[int, Task]) -> bool:
    """Return whether a list has an item for each task, and most are about the task with their number."""
    if len(answers) != len(tasks) or not answers:
        return False
    matches = sum(_find_subject(_text(answer), tasks) == number for number, answer in enumerate(answers, 1))
    return matches >= _MIN_ANSWERS and 2 * matches >= len(tasks)


def _has_same_labels(answers: Sequence[Sequence[_KeyLine]], tasks: Mapping[int, Task]) -> bool:
    """Return whether a list repeats the tasks' own labels, such as "Task 1", unlike a lesson's."""
    words = [_label_word(answer[0].text) for answer in answers]
    return (
        len(words) >= _MIN_ANSWERS
        and all(words)
        and words == [_label_word(task.text) for task in tasks.values()]
    )


def _label_word(text: str) -> str:
    label = _LABEL.match(text)
    return (label["word"] or "").casefold() if label else ""


def _answers_in_order(lines: Sequence[_KeyLine], tasks: Mapping[int, Task], heading: str, title: str) -> bool:
    """Return whether a short text under an assignment's title goes through most of its tasks."""
    if len(lines) > _MAX_ANSWER_LINES * len(tasks):
        return False
    body = [line for line in lines if find_title(line.text, [title]) is None or line.text not in heading]
    if word_stems(title) <= word_stems(_text(body)):  # It only names the topic, as a lesson's title does.
        return False
    subjects = [number for line in body if (number := _find_subject(line.text, tasks))]
    count = len(set(subjects))
    return subjects == sorted(subjects) and count >= _MIN_ANSWERS and 2 * count >= len(tasks)


def _find_subject(text: str, tasks: Mapping[int, Task]) -> int | None:
    """Return the number of the one task with which a text shares the most words."""
    stems = word_stems(text)
    shared = {number: len(stems & _stems_of_task(task.text)) for number, task in tasks.items()}
    most = max([_MIN_SHARED_STEMS, *shared.values()])
    best = [number for number, count in shared.items() if count == most]
    return best[0] if len(best) == 1 else None


def _join(items: Iterable[Sequence[_KeyLine]]) -> list[_KeyLine]:
    return [line for item in items for line in item]


def _text(lines: Iterable[_KeyLine]) -> str:
    return " ".join(line.text for line in lines)
