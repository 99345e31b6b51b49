"""What a student sees and sends. No record here has a field for an answer key or for feedback."""

from typing import Annotated, Final, Literal, Self

from msgspec import Meta
from msgspec.structs import replace

from lms_desktop.i18n import decimal_separator
from lms_desktop.locales import DECIMAL_COMMA, Locale, LocaleTag, get_locale
from lms_desktop.wire import Count, Record

MAX_TEXT_LENGTH: Final = 100_000
MAX_PARTS: Final = 100
"""The limit on a question's options, accepted answers, blanks, pairs and images."""
MAX_IMAGE_BYTES: Final = 5_000_000
MAX_ITEM_POINTS: Final = 100_000
MAX_ANSWER_LENGTH: Final = 250
MAX_ESSAY_LENGTH: Final = 20_000
MAX_RESPONSE_FILES: Final = 10

PARTS: Final = Meta(max_length=MAX_PARTS)
Markdown = Annotated[str, Meta(max_length=MAX_TEXT_LENGTH)]
"""The dialect of `text.markdown`, with HTML. Images are referenced by `ItemImage.name`."""
Line = Annotated[str, Meta(max_length=1_000)]
ItemPoints = Annotated[int, Meta(ge=0, le=MAX_ITEM_POINTS)]
"""Hundredths of a point."""
AlgebraicForm = Literal["any", "expanded", "collected", "factorised"]
NumberForm = Literal["digits", "decimal", "simplified", "any"]
"""How a number may be written, strictest first. Each form also accepts those before it.

"digits" accepts `1500` and `1.5`. "decimal" adds scientific notation, "simplified" adds fractions and mixed
numbers in lowest terms, and "any" adds what is still to be worked out, such as `56/7` and `10^3`.
"""


class ItemImage(Record):
    """An image file. It is named after its hash, because the original name could give the answer away."""

    name: Line
    data: Annotated[bytes, Meta(max_length=MAX_IMAGE_BYTES)]


class AnswerField(Record):
    """One input of a question.

    Attributes:
        kind: The question type whose input this is. The blanks of one question can differ.
        label: The left side of a matching pair.
        options: What can be chosen. An option's ID is its index.
        shuffle: Each attempt shows the options in its own order.
        has_unit: A unit may follow the number.
        order: Option IDs in the order of one attempt, or empty for the stored order.
        variables: The variables that an algebraic expression may use.
        form: How an expression must be written.
        is_percentage: "50%" is read as 50.
        units: The accepted spellings of the unit, so that a student who types another can be warned.
        percent_is_hundredths: "50%" is read as 0.5.
        significant_figures: How many are asked for, or 0.
        simplified: An expression must be simplified.
        number_form: How a number must be written.
    """

    kind: Line
    label: Markdown = ""
    options: Annotated[tuple[Markdown, ...], PARTS] = ()
    shuffle: bool = False
    has_unit: bool = False
    order: Annotated[tuple[Count, ...], PARTS] = ()
    variables: Annotated[tuple[Line, ...], Meta(max_length=500)] = ()
    form: AlgebraicForm = "any"
    is_percentage: bool = False
    units: Annotated[tuple[Line, ...], PARTS] = ()
    percent_is_hundredths: bool = False
    significant_figures: Count = 0
    simplified: bool = False
    number_form: NumberForm = "any"

    @property
    def displayed_options(self) -> list[tuple[int, str]]:
        """(ID, text) of each option, in display order."""
        return [(index, self.options[index]) for index in self.order or range(len(self.options))]


class ItemPrompt(Record):
    """A question as students see it. `item` is its index in the published quiz, not its ID in the bank."""

    item: Count
    kind: Line
    text: Markdown
    points: ItemPoints
    fields: Annotated[tuple[AnswerField, ...], PARTS]
    images: Annotated[tuple[ItemImage, ...], PARTS] = ()
    attribution: Markdown = ""

    def as_asked(self) -> Self:
        """Return a copy without the settings for reading units and percent signs.

        Two prompts ask the same question if these copies are equal, so staff can correct those settings after
        publishing.
        """
        fields = tuple(
            replace(field, has_unit=False, units=(), is_percentage=False, percent_is_hundredths=False)
            for field in self.fields
        )
        return replace(self, fields=fields)


class ResponseFile(Record):
    """An uploaded file. `reference` tells the client where it is stored and how to decrypt it."""

    name: Line
    size: Count
    reference: Annotated[bytes, Meta(max_length=2_048)] = b""


class Response(Record):
    """A student's raw answer to one question, kept so that it can be regraded.

    Attributes:
        item: `ItemPrompt.item`.
        values: One per field: the typed text, or the chosen option IDs separated by commas.
        decimal_comma: The student's language writes 1.5 as "1,5", so "1,500" was shown to them as 1.5.
            It applies only without `locale`.
        locale: The course's locale when the student answered. It is stored so that numbers are scored as they
            were explained to the student then.
    """

    item: Count
    values: Annotated[tuple[Annotated[str, Meta(max_length=MAX_ESSAY_LENGTH)], ...], PARTS] = ()
    files: Annotated[tuple[ResponseFile, ...], Meta(max_length=MAX_RESPONSE_FILES)] = ()
    decimal_comma: bool = False
    locale: LocaleTag = ""

    @classmethod
    def blank(cls, item: int, locale: Locale) -> Self:
        """Return an empty response, whose numbers are read in the course's locale or else the user's."""
        return cls(item, decimal_comma=not locale.tag and decimal_separator() == ",", locale=locale.tag)

    @property
    def number_locale(self) -> Locale:
        """The locale in which the numbers of this response are read."""
        return DECIMAL_COMMA if self.decimal_comma and not self.locale else get_locale(self.locale)

    @property
    def is_answered(self) -> bool:
        return bool(self.files) or any(value.strip() for value in self.values)

    def value(self, field: int = 0) -> str:
        """Return a field's value, or "" if it is missing."""
        return self.values[field] if field < len(self.values) else ""

    def chosen(self, option_count: int, field: int = 0) -> list[int]:
        """Return the valid option IDs chosen in a field, ascending and without repeats."""
        tokens = set(self.value(field).split(","))
        return [index for index in range(option_count) if str(index) in tokens]
