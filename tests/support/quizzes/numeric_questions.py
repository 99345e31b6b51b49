"""Builds numeric questions, and checks how typed answers to them are scored."""

from typing import Any

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.readings import read_input
from lms_desktop.assessment.types.base import FULL_CREDIT
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer, NumericUnit
from lms_desktop.locales import NO_LOCALE

METRES = (NumericUnit("m"), NumericUnit("metres"), NumericUnit("cm", "100"))
HALF = FULL_CREDIT // 2


def number(key: str, tolerance: str = "0", **settings: Any) -> Numeric:
    """Return a numeric question whose only correct answer is `key`."""
    return Numeric((NumericAnswer(key).with_tolerance(tolerance),), **settings)


def check(body: Numeric, right: str = "", wrong: str = "", review: str = "", half: str = "") -> None:
    """Score answers that are separated by semicolons. Students are warned of exactly those in `review`."""
    body.validate("")
    groups = {1: right, 0: wrong, None: review, 0.5: half}
    expected = {text: result for result, texts in groups.items() for text in texts.split(";") if text}
    assert {text: body.evaluate(Response(0, (text,))).fraction for text in expected} == expected
    warned = {text for text in expected if read_input(text, body.fields()[0], NO_LOCALE).is_unreadable}
    assert warned == {text for text, result in expected.items() if result is None}
