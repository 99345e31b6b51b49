"""Finds the sentences that name a topic without explaining it: review questions, objectives and contents.

They resemble a student's question more than its answer does, so every ranker favours them. So do the options
of a multiple-choice question, most of which are false, headings with nothing under them, and program output.

Exercises are inferred from wording only in files that declare no roles.
"""

import re
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence, Set
from dataclasses import replace
from enum import StrEnum
from itertools import groupby, pairwise
from statistics import median_low
from typing import Final

from lms_desktop.text.content_roles import ContentRole
from lms_desktop.tutor.ingest.chunking import Passage, Span, is_title, normalize_whitespace

_MAX_SETUP_SENTENCES: Final = 4  # statements in a row within an exercise; more mean that the exercises ended
_MAX_OPTION_DISTANCE: Final = 8  # sentences from a question to its first option, and between options
_MAX_ITEM_CHARS: Final = 160  # of an objective that has no bullet or number

_QUESTION: Final = re.compile(r"[?؟？][\"'”»)\s]*$|_{4}")
_LIST_ITEM: Final = re.compile(r"[•◦▪‣⁃●○■□➢✓*·–—\uf0a7\uf0b7-]\s|\(?\d+(?:\.\d+)*[.)]?\s")
_LATER_ITEM: Final = re.compile(r"\(?(?:[2-9]|[1-9]\d{1,2})[.)]\s")  # item 1 may be an answer's first step
_OPTION: Final = re.compile(r"\W*[A-Ea-e1-5][.):]\s")
_OPTION_LETTERS: Final = ("abcdef", "ABCDEF", "أبجده", "कखगघ")
_LETTER_MARKER: Final = re.compile(r"(?:^\W{0,3}|\s\()([^\W\d_])[.):]\s|\s([^\W\d_])\)\s", re.MULTILINE)
_ASKS: Final = re.compile(r"[?؟？](?!\w)|_{4}")
_HEADING: Final = re.compile(r"(?:[\d.]+ )?[^\W\d_][^\d.,:;=%!?。।]{0,100}")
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


class ExclusionRule(StrEnum):
    """The reason why a sentence is not quoted as an answer."""

    OVERVIEW = "overview"  # objectives or contents
    EXERCISE = "exercise"  # a question or an instruction, and the statements that set it up
    MULTIPLE_CHOICE = "multiple_choice"
    IMPERATIVE = "imperative"  # next to another excluded sentence
    BARE_HEADING = "bare_heading"
    PROGRAM_OUTPUT = "program_output"


def is_question(sentence: str) -> bool:
    """Return whether a sentence ends in a question mark or has a blank to fill in."""
    return bool(_QUESTION.search(sentence))


def introduces_answer(passage: Passage, index: int) -> bool:
    """Return whether one of a passage's `non_answers` is a lone question that the next sentence answers.

    In a numbered list of exercises, the statement after a question only sets up the next exercise. A single
    question does not make such a list, because a step of a method can end in one.
    """
    following = index + 1
    is_lone = following < len(passage.sentences) and passage.non_answers.isdisjoint((index - 1, following))
    if not is_lone or not is_question(passage.sentence(index)):
        return False
    ends_item = _LATER_ITEM.match(passage.sentence(following)) and not passage.continued_lines()[following]
    return not ends_item or len(passage.non_answers) == 1


def without_heading(passage: Passage, index: int) -> Span:
    """Return the span of a sentence, without the short heading that `split_sentences` joined to it."""
    start, end = passage.sentences[index]
    heading = normalize_whitespace(passage.excerpt(start, end).rpartition("\n\n")[0])
    return (start + len(heading) + 1 if _HEADING.fullmatch(heading) else start), end


def is_heading(passage: Passage, index: int) -> bool:
    """Return whether a sentence is a heading: a line without punctuation above a paragraph of prose."""
    if index + 1 == len(passage.sentences) or not passage.sentence(index + 1).endswith("."):
        return False
    start = passage.sentences[index][0]
    first_paragraph = passage.excerpt(start, passage.sentences[index + 1][1]).partition("\n\n")[0]
    return first_paragraph == passage.sentence(index) and bool(_HEADING.fullmatch(first_paragraph))


def asks_for_overview(question: str) -> bool:
    """Return whether a question asks for objectives or contents, which are normally not quoted."""
    return bool(_ASKS_FOR_OVERVIEW.search(question))


def mark_non_answers(passages: Iterable[Passage]) -> Iterator[Passage]:
    """Yield the passages, which must be in reading order, with their `non_answers` filled in."""
    for _, group in groupby(passages, lambda passage: (passage.document, passage.file)):
        file = list(group)
        if file[0].is_class_answer:  # all of it is declared to be an answer
            yield from file
            continue
        if file[0].block is not None:
            yield from (replace(passage, non_answers=_declared_non_answers(passage)) for passage in file)
            continue
        exclusions = find_exclusions(file)
        marked = set().union(*exclusions.values())
        multiple_choice = exclusions[ExclusionRule.MULTIPLE_CHOICE]
        first = 0
        for passage in file:
            count = len(passage.sentences)
            yield replace(
                passage,
                non_answers=frozenset(index for index in range(count) if first + index in marked),
                multiple_choice=frozenset(
                    index for index in range(count) if first + index in multiple_choice
                ),
            )
            first += count


def _declared_non_answers(passage: Passage) -> frozenset[int]:
    """Return the indices of the sentences that explain nothing, for a passage of a file with roles."""
    sentences = passage.sentences_with_lines()
    is_label = is_title(passage.layout) or _LIST_ITEM.fullmatch(f"{passage.text} ")
    if passage.role is ContentRole.EXERCISE or (passage.role is None and is_label):
        return frozenset(range(len(sentences)))
    marked: set[int] = set()
    if passage.role is None:  # objectives have no role that an author could declare
        marked.update(_find_overviews(sentences, [passage.page] * len(sentences)))
    for index, span in enumerate(passage.sentences):
        is_asking = is_question(sentences[index]) and not passage.is_code(*span)
        if is_asking or passage.is_code(*span, only_output=True):
            marked.add(index)
    return frozenset(marked)


def find_exclusions(file: Sequence[Passage]) -> dict[ExclusionRule, set[int]]:
    """Return the indices of the sentences that each rule excludes, in a file that declares no roles.

    Sentences are counted through all of the file's passages. Several rules can exclude the same one.
    """
    sentences = [sentence for passage in file for sentence in passage.sentences_with_lines()]
    spans = [(passage, *span) for passage in file for span in passage.sentences]
    pages = [passage.page for passage, _start, _end in spans]
    prose = [
        "" if passage.is_code(start, end) else sentence
        for sentence, (passage, start, end) in zip(sentences, spans, strict=True)
    ]
    continues_line = [flag for passage in file for flag in passage.continued_lines()]
    exclusions = {
        ExclusionRule.OVERVIEW: set(_find_overviews(prose, pages)),
        ExclusionRule.EXERCISE: set(_find_exercises(prose)),
        ExclusionRule.MULTIPLE_CHOICE: set(_find_options(prose, pages, continues_line)),
    }
    marked = set().union(*exclusions.values())
    exclusions[ExclusionRule.IMPERATIVE] = _find_adjoining_imperatives(sentences, marked)
    marked |= exclusions[ExclusionRule.IMPERATIVE]
    exclusions[ExclusionRule.BARE_HEADING] = set(_find_bare_headings(prose, pages, marked))
    exclusions[ExclusionRule.PROGRAM_OUTPUT] = {
        index
        for index, (passage, start, end) in enumerate(spans)
        if passage.is_code(start, end, only_output=True)
    }
    return exclusions


def _find_adjoining_imperatives(sentences: Sequence[str], marked: Set[int]) -> set[int]:
    """Return the indices of imperatives such as "Calculate…" that adjoin the `marked` non-answers.

    A neighbouring question is not enough, because the imperative may be the first step of its answer.
    """
    excluded = set(marked)
    indices = range(len(sentences))
    for index in (*indices, *reversed(indices)):
        beside = {index - 1, index + 1} & excluded
        if _IMPERATIVE.match(sentences[index]) and not all(is_question(sentences[other]) for other in beside):
            excluded.add(index)
    return excluded - marked


def _find_overviews(sentences: Sequence[str], pages: Sequence[int]) -> Iterator[int]:
    """Yield the sentence indices of each "Objectives" or "Contents" heading and of the list below it."""
    end = 0
    for index, sentence in enumerate(sentences):
        heading = _OVERVIEW.search(sentence)
        if heading is None or index < end:
            continue
        rest_of_page = sentences[index + 1 : bisect_right(pages, pages[index])]
        if first_item := sentence[heading.end() :].strip():  # a short heading is part of the next sentence
            end = index + _count_list_items([first_item, *rest_of_page])
        else:
            end = index + 1 + _count_list_items(rest_of_page)
        yield from range(index, end)


def _count_list_items(sentences: Sequence[str]) -> int:
    """Return how many sentences at the start form one list, with or without markers.

    A number that does not continue the list's own numbering starts a section, as in "1. Insertion sort".
    """
    numbers: list[tuple[int, ...]] = []  # of the markers so far; a bullet has none
    for count, sentence in enumerate(sentences):
        marker = _LIST_ITEM.match(sentence)
        if marker and (numbers or count == 0 or sentences[count - 1].endswith(":")):
            number = tuple(map(int, re.findall(r"\d+", marker[0])))
            if number and numbers and (not numbers[0] or number <= max(numbers)):
                return count
            numbers.append(number)
        elif numbers or _is_prose(sentence):
            return count
    return len(sentences)


def _is_prose(sentence: str) -> bool:
    """Return whether a sentence without a marker ends a list. A syllabus often goes on to its weights."""
    is_paragraph = len(sentence) > _MAX_ITEM_CHARS and not sentence.endswith(":")
    return is_paragraph or sentence.endswith(".") or "%" in sentence


def _find_options(
    sentences: Sequence[str], pages: Sequence[int], continues_line: Sequence[bool]
) -> Iterator[int]:
    """Yield the sentence indices of each multiple-choice question, from the question to its last option."""
    question = None
    index = 0
    while index < len(sentences):
        sentence = sentences[index]
        if question is not None and (
            index - question > _MAX_OPTION_DISTANCE
            or pages[index] > pages[question] + 1
            or _END_OF_EXERCISES.search(sentence)
        ):
            question = None
        if _ASKS.search(sentence):
            question = index
        if question is not None and (end := _end_of_options(sentences, index)):
            while end < len(sentences) and continues_line[end]:
                end += 1
            yield from range(question, end)
            question = None
            index = end
        else:
            index += 1


def _end_of_options(sentences: Sequence[str], first: int) -> int | None:
    """Return the index after the list of options that starts in a sentence, or None if none does."""
    letters = _letter_markers(sentences[first])
    alphabet = next((alphabet for alphabet in _OPTION_LETTERS if letters[:1] == [alphabet[0]]), "")
    starts: list[int] = []
    index = first
    while alphabet and index < len(sentences) and index - max(starts, default=first) <= _MAX_OPTION_DISTANCE:
        letters = _letter_markers(sentences[index])
        if starts and alphabet[0] in letters:
            break
        for letter in letters:
            if alphabet[len(starts) :].startswith(letter):
                starts.append(index)
        index += 1
    if len(starts) < 2:
        return None
    lengths = [after - before for before, after in pairwise(starts)]
    return min(starts[-1] + max(1, median_low(lengths)), index)  # the last option is as long as most others


def _letter_markers(sentence: str) -> list[str]:
    return [match[1] or match[2] for match in _LETTER_MARKER.finditer(sentence)]


def _find_bare_headings(sentences: Sequence[str], pages: Sequence[int], marked: Set[int]) -> Iterator[int]:
    """Yield the indices of headings that are followed only by `marked` sentences, which explain nothing.

    A heading is not yielded if it is followed by one marked sentence, such as a question, and then an
    explanation.
    """
    for index, sentence in enumerate(sentences[:-1]):
        is_page_start = index == 0 or pages[index - 1] != pages[index]
        starts_section = is_page_start or index - 1 in marked or sentences[index - 1].endswith(".")
        is_answered = pages[index + 2 : index + 3] == [pages[index]] and index + 2 not in marked
        first_line, _, rest = sentence.partition("\n")
        looks_like_heading = _HEADING.fullmatch(sentence) and len(rest) < len(first_line)
        if starts_section and looks_like_heading and index + 1 in marked and not is_answered:
            yield index


def _find_exercises(sentences: Sequence[str]) -> Iterator[int]:
    """Yield the sentence indices of questions and their options.

    Under a heading such as "Exercises", the statements that set up each question are included too.
    """
    is_in_exercises = is_multiple_choice = False
    last = -2  # the latest sentence that was yielded
    for index, sentence in enumerate(sentences):
        if index - last > _MAX_SETUP_SENTENCES + 1 or _END_OF_EXERCISES.search(sentence):
            is_in_exercises = False
        if _EXERCISES.search(sentence):
            is_in_exercises = True
            last = index - 1
        elif is_question(sentence) or _INSTRUCTION.match(sentence):
            is_multiple_choice = "of the following" in sentence
        elif last == index - 1 and (is_in_exercises or is_multiple_choice) and _OPTION.match(sentence):
            pass
        elif not (is_in_exercises and _IMPERATIVE.match(sentence)):
            continue
        yield from range(last + 1 if is_in_exercises else index, index + 1)
        last = index
