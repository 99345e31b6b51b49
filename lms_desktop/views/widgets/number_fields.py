"""Number fields that take any script's digits, whether typed, pasted or from an input method.

Qt's own take only 0 to 9 and the digits of the interface language.
"""

from typing import Any

from PySide6.QtGui import QIntValidator
from PySide6.QtWidgets import QDoubleSpinBox, QSpinBox

from lms_desktop.assessment.numbers import plain_digits


class AnyDigitsMixin:
    """For a `QAbstractSpinBox` or a `QValidator`. List it before the Qt class."""

    def validate(self: Any, text: str, position: int) -> Any:
        zero = ord(self.locale().zeroDigit())
        text = "".join(chr(zero + int(char)) if char.isdecimal() else char for char in text)
        return super().validate(text, position)  # type: ignore[misc]


class SpinBox(AnyDigitsMixin, QSpinBox):
    """A field for a whole number."""


class DecimalSpinBox(AnyDigitsMixin, QDoubleSpinBox):
    """A field for a decimal number that accepts either a point or a comma as the decimal separator.

    Qt's own field would read one of them as a thousands separator.
    """

    def validate(self, text: str, position: int) -> Any:
        text = plain_digits(text).replace(",", ".").replace(".", self.locale().decimalPoint())
        return super().validate(text, position)


class IntegerValidator(AnyDigitsMixin, QIntValidator):
    """Validates a line edit that holds a whole number, accepting the digits of any script."""
