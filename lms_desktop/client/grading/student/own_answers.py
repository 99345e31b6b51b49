"""What a student is told about each question of a quiz on paper. The web page runs this module too.

Numbers and letters are those that were printed on their copy.
"""

import asyncio
import textwrap
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from lms_desktop.assessment.attempt_scores import ScoredResponse
from lms_desktop.assessment.items import option_letter, option_text
from lms_desktop.assessment.paper.layout import Box, BubbleGroup, WrittenArea
from lms_desktop.assessment.paper.responses import AnswerState
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.readings import localise_key
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.types.blanks import BLANK_MARKER, FillInBlanks
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.points import describe_credit
from lms_desktop.client.grading.regrade_requests import RegradeSubject
from lms_desktop.client.paper.annotations import page_positions
from lms_desktop.client.paper.own_scripts import load_own_script
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.quizzes.review import load_own_review
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.locales import Locale
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.paper.scripts import Script

SUBJECT_LENGTH: Final = 80


class AnswerPlace(NamedTuple):
    """Where an answer is among a student's scanned pages.

    Attributes:
        page: 0-based.
        boxes: Empty unless the page is shown as it was printed.
    """

    page: int
    boxes: tuple[Box, ...]


@dataclass(frozen=True, slots=True)
class OwnAnswer:
    """One question with its result. Texts are plain unless they are said to be Markdown."""

    number: int
    scored: ScoredResponse
    place: AnswerPlace | None
    locale: Locale

    @property
    def heading(self) -> str:
        return _("Question {number}").format(number=self.number)

    @property
    def text(self) -> str:
        """The question's Markdown. Its pictures are only on the printed copy."""
        return BLANK_MARKER.sub(lambda blank: f"…({self.number}.{blank[1]})…", self.scored.prompt.text)

    @property
    def options(self) -> list[tuple[str, str]]:
        """The letter and Markdown of each option, unless the question has several parts."""
        if self._has_parts:
            return []
        field = self.scored.prompt.fields[0]
        return [
            (option_letter(position), option_text(field, option))
            for position, (option, _text) in enumerate(field.displayed_options)
        ]

    @property
    def readings(self) -> list[str]:
        """Describes the answer that was read from the scan, with one line for each part of the question.

        A question without options to choose from gets a single line.
        """
        readings = [self._reading(index) for index in range(len(self.scored.prompt.fields))]
        if not any(field.options for field in self.scored.prompt.fields):
            return readings[:1]
        return [self._with_part(index, reading) for index, reading in enumerate(readings)]

    @property
    def verdict(self) -> tuple[str, str]:
        """The points in words, and their colour tone."""
        if self.scored.result.is_withdrawn:
            return _("This question was withdrawn. Everyone gets its full points."), "accent"
        return describe_credit(self.scored.result.review, self.scored.prompt.points)

    @property
    def solutions(self) -> list[str]:
        """The correct answer of each part that lost points, if the results include the answer key."""
        review = self.scored.result.review
        if review.credit == FULL_CREDIT or self.scored.result.is_withdrawn:
            return []
        solution = Response(review.item, review.solution)
        lines = []
        for index, field in enumerate(self.scored.prompt.fields):
            written = localise_key(solution.value(index), field, self.locale)
            answer = self._letters(index, solution) if field.options else written
            is_right = index < len(review.parts) and review.parts[index] == FULL_CREDIT
            if answer and not is_right:
                lines.append(self._with_part(index, _("Correct answer: {answer}").format(answer=answer)))
        return lines

    @property
    def subject(self) -> RegradeSubject:
        """Identifies this question in a regrade request.

        The title quotes the question's text, because classmates' copies may number it differently.
        """
        text = textwrap.shorten(item_plain_text(self.text), SUBJECT_LENGTH, placeholder="…")
        title = _("Question {number} ({text})").format(number=self.number, text=text)
        return RegradeSubject(title, question=self.scored.prompt.item)

    @property
    def _has_parts(self) -> bool:
        fields = self.scored.prompt.fields
        return len(fields) > 1 or bool(fields[0].label) or self.scored.prompt.kind == FillInBlanks.kind()

    def _with_part(self, index: int, text: str) -> str:
        if not self._has_parts:
            return text
        label = item_plain_text(self.scored.prompt.fields[index].label)
        return f"{self.number}.{index + 1} {label}".rstrip() + f" · {text}"

    def _letters(self, index: int, response: Response) -> str:
        """Name the options that a response chose. Those that `options` does not list come with their text."""
        field = self.scored.prompt.fields[index]
        chosen = response.chosen(len(field.options), index)
        names = []
        for position, (option, _text) in enumerate(field.displayed_options):
            if option in chosen:
                text = f" ({item_plain_text(option_text(field, option))})" if self._has_parts else ""
                names.append(option_letter(position) + text)
        return ", ".join(names)

    def _reading(self, index: int) -> str:
        assert self.scored.origin is not None
        state = self.scored.origin.states[index]
        if state is AnswerState.HANDWRITTEN:
            return _("Handwritten answer")
        if state is AnswerState.MISSING:
            return _("The page with this answer is missing")
        if state is AnswerState.UNCLEAR:
            return _("The marks were unclear, so your instructor gave the points")
        answer = self._letters(index, self.scored.response) or _("no answer")
        if state is AnswerState.DECIDED:
            return _("Read as: {answer} (checked by your instructor)").format(answer=answer)
        return _("Read as: {answer}").format(answer=answer)


async def load_own_answers(session: Session, row: AssignmentRow) -> list[OwnAnswer]:
    """Return the student's released results, or nothing if there are none or it is not a quiz on paper.

    The list is also empty if any result came from a scanned page that staff have since removed from the
    student's script, because that page may be a classmate's.

    Raises:
        CannotDecryptError: They are damaged, or staff have yet to restore access after a passphrase reset.
        NodeRequestError: No computer that stores them is reachable.
    """
    if row.quiz is None or not row.content.kind.has_scripts:
        return []
    quiz, script = await asyncio.gather(
        load_quiz(session, row.assignment),
        load_own_script(session, course=row.course, assignment=row.assignment),
    )
    try:
        review = await load_own_review(session, quiz)
    except InvalidInputError:
        return []
    if script is None:
        return []
    read_pages = {page for scored in review.responses if scored.origin for page in scored.origin.pages}
    if not read_pages <= page_positions(script).keys():  # They may be a classmate's answers.
        return []
    return _list_answers(
        [scored.scaled(row.content.scale) for scored in review.responses], script, quiz.locale
    )


def _list_answers(responses: Sequence[ScoredResponse], script: Script, locale: Locale) -> list[OwnAnswer]:
    """Number the questions of a reviewed script, and find their places. Text-only items are left out."""
    questions = [scored for scored in responses if scored.prompt.fields]
    return [
        OwnAnswer(number, scored, find_answer_place(script, scored.prompt.item), locale)
        for number, scored in enumerate(questions, 1)
    ]


def find_answer_place(script: Script, item: int) -> AnswerPlace | None:
    """Return where the answer to an `ItemPrompt.item` starts, or None if its page is missing."""
    for index, page in enumerate(script.pages):
        areas: Sequence[BubbleGroup | WrittenArea] = (
            (*page.printed.bubbles, *page.printed.written) if page.printed else ()
        )
        if boxes := tuple(area.crop for area in areas if area.item == item):
            is_as_printed = page.reading.is_straightened and not page.quarter_turns
            return AnswerPlace(index, boxes if is_as_printed else ())
    return None
