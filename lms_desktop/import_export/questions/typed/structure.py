"""Groups the lines of a typed test into questions, answer lists and unused text."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise, takewhile
from statistics import mode
from typing import Final

from lms_desktop.import_export.questions.typed.answer_lists import letter_entries
from lms_desktop.import_export.questions.typed.labels import (
    BULLET,
    LETTER,
    LabelledLine,
    LineKind,
    without_caption,
)
from lms_desktop.import_export.questions.typed.lines import OBJECT, TypedLine
from lms_desktop.import_export.questions.typed.listings import unlabel_listings
from lms_desktop.import_export.questions.typed.numbering import resolve_numbers
from lms_desktop.import_export.questions.typed.unlabelled import is_prose, read_option_table, split_options

_LOOKAHEAD: Final = 150  # lines
_BARE_LETTER: Final = re.compile(rf"\s*{LETTER}", re.IGNORECASE)
_QUANTITY: Final = re.compile(r"\s*+\d++ ?(?P<unit>\w)")
_BULLET: Final = re.compile(rf"\s*+(?:{BULLET}\s*){{1,2}}")
_TASK: Final = re.compile(r"[.…_]{8}|\w ?\?|\d ?[^\W\d]{2,6} ?[)\]]\W*$")  # as in "(2 marks)"
_STATEMENT: Final = re.compile(r"\w\(|[=←]|<-")  # a call or an assignment
_ROMAN: Final = re.compile(r"\s*+\(?(i{1,3}|iv|vi{0,3})[.)]\s*", re.IGNORECASE)


@dataclass
class TypedOption:
    """An option's first line, and any others."""

    row: LabelledLine
    more: list[TypedLine] = field(default_factory=list)

    @property
    def lines(self) -> list[TypedLine]:
        return [self.row.content, *self.more]


@dataclass(eq=False)
class Segment:
    """Consecutive lines that belong together. An instance of this base class is unused text."""

    rows: list[LabelledLine]


class AnswerListSegment(Segment):
    """The answers to the questions since the previous list."""


@dataclass(eq=False)
class QuestionSegment(Segment):
    """A question.

    Attributes:
        answers: The text of each answer line, without its label.
        is_split_uncertain: Its text may include options, or its options may include other text.
    """

    stem: list[TypedLine] = field(default_factory=list)
    options: list[TypedOption] = field(default_factory=list)
    answers: list[list[TypedLine]] = field(default_factory=list)
    explanation: list[TypedLine] = field(default_factory=list)
    is_split_uncertain: bool = False

    @property
    def number(self) -> int | None:
        first = self.rows[0]
        return first.ordinal if first.kind is LineKind.NUMBER and first.name else None

    @property
    def has_lettered_options(self) -> bool:
        return bool(self.options) and all(option.row.kind is LineKind.OPTION for option in self.options)


def look_like_parts(options: Sequence[TypedOption]) -> bool:
    """Return whether half of the lettered lines ask something, carry points or have a line to write on."""
    tasks = sum(any(_TASK.search(line.text) for line in option.lines) for option in options)
    return tasks * 2 >= len(options)


def find_segments(rows: Sequence[LabelledLine]) -> list[Segment]:
    """Return segments that hold each of the rows once, in order."""
    rows = unlabel_listings(rows, _find_option_lists(rows).values())
    segments = _Segmenter(resolve_numbers(rows)).read()
    if all(type(segment) is Segment for segment in segments):
        unlabelled = _Segmenter(_mark_unlabelled_questions(rows)).read()
        return unlabelled if _find_unlabelled_options(unlabelled) else segments
    _find_unlabelled_options(segments)
    return segments


def _continues(previous: LabelledLine, row: LabelledLine) -> bool:
    """Return whether a row is a further option. Letters may be skipped, repeated or in columns."""
    if row.kind is not LineKind.OPTION or row.ordinal == 1 or abs(row.ordinal - previous.ordinal) > 3:
        return False
    if row.name.isdecimal() != previous.name.isdecimal():
        return False
    return row.style == previous.style or row.name.isupper() == previous.name.isupper()


def _find_option_lists(rows: Sequence[LabelledLine]) -> dict[int, list[int]]:
    """Return the indexes of the rows of each lettered list, by its first index."""
    lists: list[list[int]] = [[]]
    for index, row in enumerate(rows):
        current = lists[-1]
        is_adjacent = current[-1:] == [index - 1]
        is_empty_answer = row.kind is LineKind.ANSWER and not row.content.text
        if current and _continues(rows[current[-1]], row):
            if is_adjacent or row.ordinal > rows[current[-1]].ordinal:
                current.append(index)
        elif row.kind is LineKind.OPTION and (row.ordinal == 1 or not current):
            gaps = [rows[option].line.follows_gap for option in current[1:]]
            if is_adjacent and gaps[-2:] == [False, True]:
                current.pop()  # It is the new list's question, as in "E. coli is a".
            lists.append([index])
        elif row.kind not in (LineKind.TEXT, LineKind.OPTION) and not is_empty_answer:
            lists.append([])
    return {
        indexes[0]: indexes
        for indexes in lists
        if len(indexes) > 2 or (len(indexes) == 2 and rows[indexes[0]].ordinal == 1)
    }


class _Segmenter:
    """A recursive-descent parser. Each `_read` method consumes rows from `_index` onwards."""

    def __init__(self, rows: Sequence[LabelledLine]) -> None:
        self._rows = rows
        self._lists = _find_option_lists(rows)
        numbered = sum(rows[start].name.isdecimal() for start in self._lists)
        self._has_numbered_options = numbered * 2 >= len(self._lists)
        self._index = 0

    def read(self) -> list[Segment]:
        segments: list[Segment] = []
        while self._index < len(self._rows):
            start = self._index
            if self._starts_answer_list(start):
                self._read_answer_list()
                segments.append(AnswerListSegment(list(self._rows[start : self._index])))
            elif self._kind(start) is LineKind.NUMBER or self._starts_unnumbered(start):
                segments.append(self._read_question())
            else:
                if not segments or type(segments[-1]) is not Segment:
                    segments.append(Segment([]))
                segments[-1].rows.append(self._take())
        return segments

    def _kind(self, index: int) -> LineKind | None:
        """Return a row's kind, or None past the end. A letter that starts no list is ordinary text."""
        if index >= len(self._rows):
            return None
        kind = self._rows[index].kind
        return LineKind.TEXT if kind is LineKind.OPTION and index not in self._lists else kind

    def _take(self) -> LabelledLine:
        self._index += 1
        return self._rows[self._index - 1]

    def _ahead(self, start: int) -> range:
        return range(start, min(start + _LOOKAHEAD, len(self._rows)))

    def _skip_text(self, start: int) -> int:
        later = self._ahead(start)
        return next((index for index in later if self._kind(index) is not LineKind.TEXT), later.stop)

    def _starts_answer_list(self, index: int) -> bool:
        if self._kind(index) is LineKind.LIST_HEADING:
            return index + 1 not in self._lists
        entries = takewhile(bool, (letter_entries(row.line) for row in self._rows[index : index + 2]))
        return sum(map(len, entries)) > 1

    def _read_answer_list(self) -> None:
        has_heading = self._take().kind is LineKind.LIST_HEADING
        while self._index < len(self._rows):
            is_entry = letter_entries(self._rows[self._index].line)
            is_question = self._skip_text(self._index + 1) in self._lists or self._asks_with_bullets(
                self._index
            )
            if not is_entry and (is_question or not has_heading):
                return
            self._index += 1

    def _starts_unnumbered(self, start: int) -> bool:
        """Return whether one paragraph, with its code and pictures, leads to options or to an answer."""
        if self._kind(start) not in (LineKind.TEXT, LineKind.HEADING):
            return False
        end = self._skip_text(start + 1)
        if self._kind(start) is LineKind.HEADING and end > start + 1 and not self._rows[start + 1].line.block:
            return False
        asks = self._rows[start].line.text.endswith("?")
        for above, row in pairwise(self._rows[start:end]):
            line = row.line
            is_listing = asks and not _is_sentence(line.with_comment_sign().text.strip())
            is_attached = OBJECT in (above.line.text, line.text) or _BULLET.match(line.text) or is_listing
            if line.follows_gap and not is_attached:
                return False
        if self._kind(end) is LineKind.ANSWER:
            return bool(self._rows[end].content.text)
        return end in self._lists or self._asks_with_bullets(start)

    def _asks_with_bullets(self, index: int) -> bool:
        bullets = [row for row in self._rows[index + 1 : index + 3] if _BULLET.match(row.line.text)]
        return "?" in self._rows[index].line.text and len(bullets) == 2

    def _read_question(self) -> QuestionSegment:
        start = self._index
        question = QuestionSegment([self._take()])
        self._read_stem(question)
        stem = question.rows = list(self._rows[start : self._index])
        if (
            self._kind(self._index) in (LineKind.ANSWER, LineKind.LIST_HEADING)
            and self._index + 1 in self._lists
        ):
            question.answers.append([self._take().content])
        if self._index in self._lists:
            question.options = self._read_options()
        self._read_fields(question)
        question.answers = [
            lines for lines in question.answers if any(line.text.strip(" _.…") for line in lines)
        ]
        if not question.options:
            question.options = _unlettered_options(stem)
            stem = stem[: len(stem) - sum(len(option.lines) for option in question.options)]
        first = stem[0].line if question.number is None else stem[0].content
        others = (row.line.with_comment_sign() for row in stem[1:] if row.kind is not LineKind.RULE)
        question.stem = [without_caption(line) for line in (first, *others)]
        question.rows = list(self._rows[start : self._index])
        question.is_split_uncertain = bool(question.options) and _may_hold_question(stem)
        return question

    def _read_stem(self, question: QuestionSegment) -> None:
        while kind := self._kind(self._index):
            if kind is LineKind.OPTION and question.number is not None and self._is_list_of_statements():
                self._index = self._lists[self._index][-1] + 1
            elif self._continues_stem(kind):
                self._index += 1
            else:
                return

    def _continues_stem(self, kind: LineKind) -> bool:
        if kind in (LineKind.HEADING, LineKind.RULE):
            follows_number = not self._rows[self._index - 1].content.text
            return follows_number or self._skip_text(self._index + 1) in self._lists
        bullets = [
            bool(_BULLET.match(row.line.text)) for row in self._rows[self._index - 2 : self._index + 1]
        ]
        restarts = self._kind(self._index + 1) is LineKind.NUMBER and self._rows[self._index + 1].ordinal == 1
        is_title = bullets == [True, True, False] and restarts
        is_answer_list = self._starts_answer_list(self._index) and not self._lists_quantities(self._index)
        return kind is LineKind.TEXT and not is_title and not is_answer_list

    def _lists_quantities(self, start: int) -> bool:
        """Return whether lines that look like an answer list are options with one unit, as "2 s" is."""
        lines = takewhile(letter_entries, (self._rows[index].line for index in self._ahead(start)))
        quantities = [_QUANTITY.fullmatch(line.text) for line in lines]
        return all(quantities) and len({match["unit"] for match in quantities if match}) == 1

    def _is_list_of_statements(self) -> bool:
        """Return whether this list is followed by the real options, in another style, or by what is asked."""
        end = self._lists[self._index][-1] + 1
        following = self._skip_text(end)
        first = self._rows[self._index]
        if following not in self._lists or self._starts_answer_list(following):
            return first.name.isdecimal() and any("?" in row.line.text for row in self._rows[end:following])
        second = self._rows[following]
        if second.name.isdecimal() and not self._has_numbered_options:
            return False  # It may explain the answer.
        return (first.name, first.style) != (second.name, second.style)

    def _read_options(self) -> list[TypedOption]:
        indexes = self._lists[self._index]
        options: list[TypedOption] = []
        while self._index <= indexes[-1]:
            is_option = self._index in indexes
            row = self._take()
            if is_option:
                options.append(TypedOption(row))
            elif row.kind is not LineKind.ANSWER:
                options[-1].more.append(row.line)
        while self._kind(self._index) is LineKind.TEXT and self._continues_last(options):
            options[-1].more.append(self._take().line)
        if len({option.row.ordinal for option in options}) == len(options):
            options.sort(key=lambda option: option.row.ordinal)
        return options

    def _continues_last(self, options: Sequence[TypedOption]) -> bool:
        """Return whether a line is part of the last option. If in doubt it is not, as it may tell the key."""
        line = self._rows[self._index].line
        if not any(part.text for part in options[-1].lines):
            return True
        is_next_question = self._skip_text(self._index) in self._lists
        if look_like_parts(options) and not is_next_question:
            return not self._starts_answer_list(self._index)
        if line.follows_gap or is_next_question:
            return False
        is_wrapped = line.text.lstrip()[0].islower() and len(options[-1].lines[-1].text) > 50
        return is_wrapped or all(option.more for option in options[:-1])

    def _read_fields(self, question: QuestionSegment) -> None:
        """Read the answers and the explanation."""
        while kind := self._kind(self._index):
            row = self._rows[self._index]
            if kind is LineKind.ANSWER:
                question.answers.append(self._read_answer(question))
            elif kind is LineKind.EXPLANATION:
                question.explanation += [self._take().content, *self._read_prose(question)]
            elif (
                question.options
                and _BARE_LETTER.fullmatch(row.line.text)
                and self._index + 1 not in self._lists
            ):
                question.answers.append([self._take().line])
            elif kind is LineKind.RULE:
                self._index += 1
            elif question.options and not question.answers and self._leads_to_answer():
                question.options[-1].more.append(self._take().line)
            else:
                return

    def _leads_to_answer(self) -> bool:
        """Return whether the text up to an answer line continues the question, and asks nothing new."""
        end = self._skip_text(self._index)
        lines = (row.line for row in self._rows[self._index : end])
        return self._kind(end) is LineKind.ANSWER and not any(
            line.follows_gap or "?" in line.text for line in lines
        )

    def _read_answer(self, question: QuestionSegment) -> list[TypedLine]:
        lines = [self._take().content]
        if not (question.options or _unlettered_options(question.rows)):
            return lines + self._read_prose(question)
        while self._kind(self._index) in (LineKind.TEXT, LineKind.OPTION):
            row = self._rows[self._index]
            is_letter = row.kind is LineKind.OPTION or _BARE_LETTER.fullmatch(row.line.text)
            if self._index + 1 in self._lists or (lines[-1].text and not is_letter):
                break
            lines.append(self._take().line)
        return lines

    def _read_prose(self, question: QuestionSegment) -> list[TypedLine]:
        """Read the rest of a paragraph, with its lists."""
        start = self._index
        while kind := self._kind(self._index):
            line = self._rows[self._index].line
            previous = self._rows[self._index - 1]
            is_attached = not line.follows_gap or line.block or not previous.content.text
            is_question = (
                self._kind(self._index + 1) in (LineKind.OPTION, LineKind.ANSWER) and question.number is None
            )
            if kind is LineKind.OPTION and not previous.line.text.endswith("?"):
                self._index = self._lists[self._index][-1] + 1
            elif kind is LineKind.TEXT and is_attached and not is_question and not line.text.endswith("?"):
                self._index += 1
            else:
                break
        return [row.line for row in self._rows[start : self._index]]


def _unlettered_options(stem: Sequence[LabelledLine]) -> list[TypedOption]:
    """Return the options at the end of a question's text, if they have Roman numerals or bullets."""
    rows = stem[1:] if stem[0].content.text else stem[2:]
    for pattern in (_ROMAN, _BULLET):
        options: list[TypedOption] = []
        for row in reversed(rows):
            if not (match := pattern.match(row.line.text)):
                break
            options.insert(
                0, TypedOption(LabelledLine(row.line, end=match.end(), name="".join(match.groups())))
            )
        if len(options) > 1:
            return options
    return []


def _may_hold_question(stem: Sequence[LabelledLine]) -> bool:
    """Return whether a question's text may include an earlier question, whose options have no labels."""
    for index, row in enumerate(stem):
        if not row.line.text.endswith("?"):
            continue
        below = stem[index + 1 : index + 4]  # two options, and the next question
        is_labelled = any(other.name or _ROMAN.match(other.line.text) for other in below[:2])
        lines = [other.line.with_comment_sign() for other in stem[index + 1 :]]
        if len(below) == 3 and not is_labelled and is_prose(lines) and not _is_program(lines):
            return True
    return False


def _is_program(lines: Sequence[TypedLine]) -> bool:
    """Return whether lines have an indented block, or no sentence after the two that could be options."""
    if any(line.text.endswith(":") and below.indent > line.indent for line, below in pairwise(lines)):
        return True
    has_statement = any(_STATEMENT.search(line.text) for line in lines)
    return has_statement and not any(_is_sentence(line.text.strip()) for line in lines[2:])


def _is_sentence(text: str) -> bool:
    if text.startswith(("#", "//")):
        return False
    first, _space, rest = text.partition(" ")
    starts_with_word = first.isalpha() and first.istitle() and not rest.startswith("=")
    return starts_with_word or text.endswith((".", "?", "؟", "।", "。", "？"))


def _mark_unlabelled_questions(rows: Sequence[LabelledLine]) -> list[LabelledLine]:
    """Start a question at each line that asks something, or is directly above a table of options."""
    marked = list(rows)
    for index, (row, below) in enumerate(pairwise(rows)):
        if row.line.text.endswith("?") or read_option_table(below.line):
            marked[index] = LabelledLine(row.line, LineKind.NUMBER)
    return marked


def _find_unlabelled_options(segments: Sequence[Segment]) -> bool:
    """Take the last block of each question for its options, and return True, if most have three to five."""
    questions = [segment for segment in segments if isinstance(segment, QuestionSegment)]
    splits = {
        question: split
        for question in questions
        if not question.options and (split := split_options(question.stem))
    }
    counts = [len(split.options) for split in splits.values()]
    if sum(3 <= count <= 5 for count in counts) < max(len(questions) / 2, 2):
        return False
    usual = mode(counts)
    for question, split in splits.items():
        question.stem = split.stem
        question.options = [TypedOption(LabelledLine(first), more) for first, *more in split.options]
        question.is_split_uncertain = len(split.options) != usual
    return True
