"""The Aiken format (https://docs.moodle.org/en/Aiken_Format). Questions may also span several lines."""

import re
from collections.abc import Iterator
from functools import partial
from typing import Final

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.types.base import FULL_CREDIT, InvalidItemError, WeightedAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.i18n import _
from lms_desktop.import_export.questions.conversion import ConvertedItem, convert_item, source_label
from lms_desktop.import_export.questions.html_text import TextImporter

AIKEN_ANSWER: Final = re.compile(r"^[ \t]*ANSWER ?:(.*)$", re.MULTILINE | re.IGNORECASE)
_OPTION: Final = re.compile(r"\n[ \t]*([A-Z])[.)][ \t]")


def read_aiken(text: str) -> Iterator[ConvertedItem]:
    lines: list[str] = []
    start = 1
    has_options = False
    for number, line in enumerate([*text.split("\n"), None], 1):
        continues = line is not None and (
            not line.strip() or _OPTION.match(f"\n{line}") or AIKEN_ANSWER.match(line)
        )
        if lines and (
            line is None or AIKEN_ANSWER.match(lines[-1]) or (has_options and not lines[-1] and not continues)
        ):
            yield convert_item(source_label(lines[0], start), partial(_read_question, "\n".join(lines)))
            lines = []
        if not lines:
            start = number
            has_options = False
        if line is not None and (lines or line.strip()):
            has_options |= bool(lines and _OPTION.match(f"\n{line}"))
            lines.append(line.rstrip())


def _read_question(source: str, texts: TextImporter) -> QuizItem:
    if (answer := AIKEN_ANSWER.search(source)) is None:
        raise InvalidItemError(_("The question has no ANSWER line"), hint=_("Add one below the options."))
    text, *parts = _OPTION.split(source[: answer.start()])
    letters = "".join(parts[::2])
    key = answer[1].strip().upper()
    if not "ABCDEFGHIJKLMNOPQRSTUVWXYZ".startswith(letters):
        raise InvalidItemError(
            _("The options are not lettered in order"), hint=_("Check for a missing option or ANSWER line.")
        )
    if key[1:].strip(".)"):
        texts.notes.append(_("Only the first letter of the ANSWER line counts."))
    options = (
        WeightedAnswer(texts.convert(option, "plain"), FULL_CREDIT * (letter == key[:1]))
        for letter, option in zip(letters, parts[1::2], strict=True)
    )
    return QuizItem(texts.convert(text, "plain"), SingleChoice(tuple(options)))
