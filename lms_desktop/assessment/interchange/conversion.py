"""What all importers share: the result for one question, and number conversions."""

from collections.abc import Callable
from fractions import Fraction
from typing import NamedTuple

from msgspec.structs import replace

from lms_desktop.assessment.interchange.html_text import FileFinder, TextImporter
from lms_desktop.assessment.items import QuizItem, normalise_category
from lms_desktop.assessment.numbers import format_number
from lms_desktop.assessment.types.base import FULL_CREDIT, InvalidItemError
from lms_desktop.assessment.types.numeric import NumericAnswer, exact_number
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.i18n import _


class ConvertedItem(NamedTuple):
    """What became of one question in an import or export.

    Attributes:
        source: Its name and where to find it.
        item: None if it was skipped.
        notes: Why it was skipped, or how it differs from the original.
    """

    source: str
    item: QuizItem | None
    notes: tuple[str, ...] = ()


def convert_item(
    source: str, read: Callable[[TextImporter], QuizItem], find_file: FileFinder = lambda _url: None
) -> ConvertedItem:
    """Read and validate one question. A broken one is reported, so that it cannot stop the import."""
    texts = TextImporter(find_file)
    try:
        item = read(texts)
        item = replace(
            item,
            name=" ".join(item.name.split())[:200],
            category=normalise_category(item.category[:1_000]),
            points=0 if isinstance(item.body, TextOnly) else item.points,
            images=tuple(dict.fromkeys(texts.images)),
        )
        item.validate()
    except InvalidItemError as error:
        return ConvertedItem(source, None, (str(error),))
    except (ValueError, LookupError, ArithmeticError, TypeError, AttributeError, RecursionError):
        return ConvertedItem(
            source, None, (_("The question is incomplete or malformed. Correct it in the file."),)
        )
    return ConvertedItem(source, item, tuple(dict.fromkeys(texts.notes)))


def source_label(name: str, line: int) -> str:
    return _("Line {line}: {name}").format(line=line, name=" ".join(name.split())[:80])


def unsupported(feature: str) -> InvalidItemError:
    return InvalidItemError(
        _("“{feature}” is not supported").format(feature=feature),
        hint=_("Rewrite the question in the editor."),
    )


def percent_credit(text: str) -> int:
    return round(exact_number(text) * FULL_CREDIT / 100)


def to_hundredths(points: Fraction, texts: TextImporter) -> int:
    if abs(points - round(points, 2)) > Fraction(1, 1000):
        texts.notes.append(_("The points were rounded to two decimal places."))
    return round(points * 100)


def range_answer(low: Fraction, high: Fraction) -> NumericAnswer:
    return NumericAnswer(format_number((low + high) / 2), format_number(abs(high - low) / 2))
