"""Sort items into categories, by choosing a category for each item."""

from fractions import Fraction
from typing import Annotated, Final

from lms_desktop.assessment.prompts import MAX_PARTS, PARTS, AnswerField, Markdown, Response
from lms_desktop.assessment.types.base import Evaluation, InvalidItemError, ItemBody
from lms_desktop.assessment.types.matching import Matching, MatchingPair
from lms_desktop.i18n import N_, _
from lms_desktop.wire import Record

NO_CATEGORY: Final = N_("None of these")
"""The extra option for items that belong in no category. It is translated when it is shown."""


class Category(Record):
    name: Markdown
    items: Annotated[tuple[Markdown, ...], PARTS] = ()


class Categorisation(ItemBody, tag="categorisation"):
    """A question in which students assign items to categories. Each item earns an equal share.

    Items are shown in sorted order, because the author's order, category by category, would reveal the
    answer.

    Attributes:
        distractors: Items that belong in no category.
        by_category: Instead, each category that holds exactly its own items earns an equal share.
    """

    LABEL = N_("Categorisation")

    categories: Annotated[tuple[Category, ...], PARTS] = ()
    distractors: Annotated[tuple[Markdown, ...], PARTS] = ()
    by_category: bool = False
    all_or_nothing: bool = False

    def fields(self) -> tuple[AnswerField, ...]:
        options = tuple(group.name for group in self._groups())
        return tuple(AnswerField(self.kind(), item, options) for item, _option in self._key())

    def validate(self, text: str) -> None:
        for texts in ([group.name for group in self._groups()], [item for item, _option in self._key()]):
            if not all(map(str.strip, texts)) or not 2 <= len(set(texts)) == len(texts) <= MAX_PARTS:
                raise InvalidItemError(
                    _("The categories are incomplete"),
                    hint=_("Use 2 to {limit} named categories and items, and list each only once.").format(
                        limit=MAX_PARTS
                    ),
                )

    def evaluate(self, response: Response) -> Evaluation:
        placed = [(response.value(index), key) for index, key in enumerate(self.solution())]
        parts = shares = tuple(Fraction(value == key) for value, key in placed)
        if self.by_category and response.is_answered:
            shares = tuple(
                Fraction(all((value == option) == (key == option) for value, key in placed))
                for option in map(str, range(len(self.categories)))
            )
        return Evaluation(
            min(shares) if self.all_or_nothing else Fraction(sum(shares), len(shares)), parts=parts
        )

    def solution(self) -> tuple[str, ...]:
        return tuple(str(option) for _item, option in self._key())

    def as_matching(self) -> Matching:
        """Return the nearest matching question, for formats that have no categorisation."""
        names = [*(category.name for category in self.categories), _(NO_CATEGORY)]
        return Matching(
            tuple(MatchingPair(item, names[option]) for item, option in self._key()),
            tuple(category.name for category in self.categories if not category.items),
        )

    def _groups(self) -> tuple[Category, ...]:
        return self.categories + (Category(NO_CATEGORY, self.distractors),) * bool(self.distractors)

    def _key(self) -> list[tuple[str, int]]:
        return sorted((item, option) for option, group in enumerate(self._groups()) for item in group.items)
