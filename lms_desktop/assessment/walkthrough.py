"""Tracks a student's progress through the hints and sub-questions of one practice question."""

from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.assessment.items import ItemReview, QuizItem
from lms_desktop.assessment.prompts import ItemPrompt, Response
from lms_desktop.assessment.quiz import shuffle_options
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.locales import NO_LOCALE, Locale


@dataclass(slots=True)
class HintProgress:
    """A hint that has been shown, with the student's work on it if it is a sub-question.

    Attributes:
        number: Its position among the hints, from 1.
        item: The hint as a question of its own. It is text only unless it is a sub-question.
        response: What the student has entered.
        review: The result of the last check. It has no solution unless the student asked for it.
    """

    number: int
    title: str
    item: QuizItem
    prompt: ItemPrompt
    response: Response
    review: ItemReview | None = None
    is_revealed: bool = False

    @property
    def is_done(self) -> bool:
        """Whether nothing is left to answer."""
        is_solved = self.review is not None and self.review.credit == FULL_CREDIT
        return not self.prompt.fields or is_solved or self.is_revealed

    def check(self) -> None:
        """Mark the response. A wrong one can be changed and checked again."""
        self.review = replace(self.item.review(self.response, self.prompt.points), solution=())

    def reveal(self) -> None:
        """Give up on the sub-question and get its solution."""
        self.review = self.item.review(self.response, self.prompt.points)
        self.is_revealed = True


class Walkthrough:
    """Gives a question's hints one at a time, starting with the first.

    Args:
        item: A question that has hints.
        seed: Shuffles the options of sub-questions. None keeps the author's order.
        locale: The course's locale, in which typed numbers are read.

    Attributes:
        shown: The hints so far. Only the last one can be unfinished.
    """

    def __init__(self, item: QuizItem, seed: bytes | None, locale: Locale = NO_LOCALE) -> None:
        self._item = item
        self.seed = seed
        self._locale = locale
        self.shown: list[HintProgress] = []
        self.show_next()

    @property
    def total(self) -> int:
        return len(self._item.hints)

    @property
    def has_next(self) -> bool:
        return len(self.shown) < self.total

    @property
    def can_continue(self) -> bool:
        """Whether there is a next hint and the current one is finished.

        The next hint waits, because it could give away the answer to the current sub-question.
        """
        return self.has_next and self.shown[-1].is_done

    def show_next(self) -> HintProgress:
        """Add the next hint to `shown` and return it."""
        hint = self._item.hints[len(self.shown)]
        number = len(self.shown) + 1
        item = hint.as_item(self._item.images)
        prompt = item.prompt(number)
        if self.seed is not None:
            prompt = shuffle_options(prompt, self.seed)
        response = Response(number, locale=self._locale.tag)
        self.shown.append(HintProgress(number, hint.title, item, prompt, response))
        return self.shown[-1]
