"""Finds the sentences that name a topic without explaining it: review questions, objectives and contents.

They resemble a student's question more than its answer does, so every ranker favours them.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from typing import Final

from lms_desktop.tutor.ingest.chunking import Passage

_MAX_SETUP_SENTENCES: Final = 4  # statements in a row within an exercise; more mean that the exercises ended

_QUESTION: Final = re.compile(r"[?؟？][\"'”»)\s]*$|_{4}")
_LIST_ITEM: Final = re.compile(r"[•◦▪‣⁃●○■□➢✓*·–—\uf0a7\uf0b7-]\s|\(?\d+(?:\.\d+)*[.)]?\s")
_OPTION: Final = re.compile(r"\W*[A-Ea-e1-5][.):]\s")
_SECOND_OPTION: Final = re.compile(r"(?:^|[\s(])[Bb][.):]\s")
_HEADER_ABOVE_OPTION: Final = re.compile(r".*\n[A-Ea-e][.)]\s")
_ITEM_START: Final = r"(?:[A-Z][\w ]{0,18}\n)?\W*(?:\w{1,3}[.)]\s+)?"
_INSTRUCTION: Final = re.compile(
    rf"{_ITEM_START}(?:Describe|Explain|Discuss|Understand|Distinguish|Summari[sz]e|Compare and contrast"
    r"|Show that|Give an example|Expliquez|Décrivez|Erkläre|Beschreibe)\s|\([a-e]\) (?:Calculate|Find)\s"
)
# These also start the steps of a method, so they count only beside other objectives or questions.
_IMPERATIVE: Final = re.compile(
    rf"{_ITEM_START}(?:Analy[sz]e|Apply|Calculate|Compare|Define|Determine|Draw|Estimate|Evaluate|Express|Find"
    r"|Identify|List|Name|Outline|Recogni[sz]e|Relate|State)\s"
)
_OVERVIEW: Final = re.compile(
    r"^[\W\d]*(?:(?:learning|lesson|chapter|course|lecture|today.s) )?(?:objectives|outline|agenda)\W*$"
    r"|^[\W\d]*(?:(?:learning|lesson|today.s) (?:outcomes|goals|targets|intentions|topics)"
    r"|(?:table of )?contents|objectifs.{0,20}|sommaire|lernziele|inhalt|objetivos.{0,20})\W*$"
    r"|\b(?:you|students)(?:.ll|\s+will|\s+should)\s+(?:be\s+able\s+to|learn)[^.:]{0,20}:\s*$"
    r"|\bserez\s+capables?\s+de\s*:\s*$",
    re.IGNORECASE | re.MULTILINE,
)
_EXERCISES: Final = re.compile(
    r"^[\W\d]*(?:(?:review|revision|practice|study|discussion|conceptual|critical thinking|self-check)"
    r" (?:questions|problems)|(?:problems? (?:& |and )?)?exer[cs]i[cs]es|multiple choice|free response"
    r"|quiz|test yourself|check your understanding|questions de révision|aufgaben|ejercicios)[\s:]*$",
    re.IGNORECASE | re.MULTILINE,
)
_END_OF_EXERCISES: Final = re.compile(
    r"^\W*(?:Answers?|Solutions?|Glossary|Key Terms|(?:\w+ )?Summary)\s*(?::|$)", re.MULTILINE
)
_ASKS_FOR_OVERVIEW: Final = re.compile(
    r"\b(?:objectives|learning (?:outcomes|goals)|agenda|table of contents|topics"
    r"|objectifs|lernziele|objetivos)\b",
    re.IGNORECASE,
)


def is_question(sentence: str) -> bool:
    """Return whether a sentence ends in a question mark or has a blank to fill in."""
    return bool(_QUESTION.search(sentence))


def is_list_item(sentence: str) -> bool:
    """Return whether a sentence starts with a bullet or a number."""
    return bool(_LIST_ITEM.match(sentence))


def asks_for_overview(question: str) -> bool:
    """Return whether a student asks for objectives or contents, which then are the answer."""
    return bool(_ASKS_FOR_OVERVIEW.search(question))


def mark_non_answers(passages: Iterable[Passage]) -> Iterator[Passage]:
    """Yield the passages, which must be in reading order, with their `non_answers` filled in."""
    for _, group in groupby(passages, lambda passage: (passage.document, passage.file)):
        file = list(group)
        sentences = [sentence for passage in file for sentence in passage.sentences_with_lines()]
        pages = [passage.page for passage in file for _ in passage.sentences]
        marked = {*_find_overviews(sentences, pages), *_find_exercises(sentences, pages)}
        for order in (range(len(sentences)), range(len(sentences))[::-1]):
            for index in order:
                beside = {index - 1, index + 1} & marked
                if _IMPERATIVE.match(sentences[index]) and any(
                    not is_question(sentences[other]) for other in beside
                ):
                    marked.add(index)
        first = 0
        for passage in file:
            indices = range(len(passage.sentences))
            yield replace(
                passage, non_answers=frozenset(index for index in indices if first + index in marked)
            )
            first += len(indices)


def _find_overviews(sentences: Sequence[str], pages: Sequence[int]) -> Iterator[int]:
    """Yield each heading of objectives or contents, and the list that follows it on its page."""
    page, has_markers = None, False
    for index, sentence in enumerate(sentences):
        if heading := _OVERVIEW.search(sentence):
            first_item = sentence[heading.end() :].strip() or "".join(sentences[index + 1 : index + 2])
            page, has_markers = pages[index], bool(_LIST_ITEM.match(first_item))
        elif _LIST_ITEM.match(sentence) and (has_markers or sentences[index - 1].endswith(":")):
            has_markers = True
        elif has_markers or sentence.endswith(".") or "%" in sentence:  # a syllabus goes on to its weights
            page = None
        if page == pages[index]:
            yield index


def _find_exercises(sentences: Sequence[str], pages: Sequence[int]) -> Iterator[int]:
    """Yield questions and their options and, under a heading, the statements that set them up."""
    is_in_exercises = is_multiple_choice = False
    last = -2  # the latest sentence that was yielded
    for index, sentence in enumerate(sentences):
        if index - last > _MAX_SETUP_SENTENCES + 1 or _END_OF_EXERCISES.search(sentence):
            is_in_exercises = False
        if _EXERCISES.search(sentence):
            is_in_exercises, last = True, index - 1
        elif is_question(sentence) or _INSTRUCTION.match(sentence):
            following = "\n".join(sentences[index + 1 : index + 4])
            is_multiple_choice = "of the following" in sentence or bool(_SECOND_OPTION.search(following))
        elif (
            last == index - 1
            and (is_in_exercises or is_multiple_choice)
            and (
                _OPTION.match(sentence)
                or (
                    pages[index] != pages[last]
                    and _HEADER_ABOVE_OPTION.match("\n".join(sentences[index : index + 2]))
                )
            )
        ):
            pass
        elif not (is_in_exercises and _IMPERATIVE.match(sentence)):
            continue
        yield from range(last + 1 if is_in_exercises else index, index + 1)
        last = index
