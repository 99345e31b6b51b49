"""Unlock a locked session with a short PIN.

The user's keys stay in memory, encrypted under a key derived from the PIN and a random salt. Nothing derived
from the PIN is stored or sent. This protects against someone at the keyboard, but an attacker who can read
process memory can brute-force the PIN.
"""

from contextlib import suppress
from itertools import pairwise
from typing import Final

from lms_desktop.client.errors import InvalidInputError, SignInError
from lms_desktop.i18n import _, ngettext
from lms_desktop.text.folding import fold_digits
from lms_desktop.trust.keyring import PersonKeys
from lms_desktop.trust.local_keys import PinWrappedKeys
from lms_desktop.wire import InvalidDataError

PIN_LENGTH_RANGE: Final = (4, 8)
"""Minimum and maximum number of digits."""
MAX_PIN_ATTEMPTS: Final = 5


class PinLock:
    """A session's keys, encrypted under a PIN. The constructor raises `InvalidInputError` for a weak PIN."""

    def __init__(self, digits: str, keys: PersonKeys) -> None:
        _check_strength(fold_digits(digits))
        self._wrapped: PinWrappedKeys | None = PinWrappedKeys(fold_digits(digits), keys)
        self._attempts_left = MAX_PIN_ATTEMPTS

    def unlock(self, digits: str) -> PersonKeys:
        """Return the keys and reset the attempt counter.

        Raises:
            SignInError: The PIN is wrong. The last failed attempt discards the keys.
        """
        if self._wrapped is not None:
            with suppress(InvalidDataError):
                keys = self._wrapped.unwrap(fold_digits(digits))
                self._attempts_left = MAX_PIN_ATTEMPTS
                return keys
        self._attempts_left = max(self._attempts_left - 1, 0)
        if self.is_exhausted:
            self._wrapped = None
            raise SignInError(
                _("Too many incorrect attempts. Your PIN has been removed."), hint=_("Enter your passphrase.")
            )
        raise SignInError(
            _("Incorrect PIN."),
            hint=ngettext("{n} attempt left.", "{n} attempts left.", self._attempts_left).format(
                n=self._attempts_left
            ),
        )

    @property
    def is_exhausted(self) -> bool:
        """Whether all attempts have been used."""
        return self._attempts_left == 0


def is_pin(typed: str) -> bool:
    """Return whether this is meant as a PIN. A passphrase in digits is longer."""
    return typed.isdecimal() and len(typed) <= max(PIN_LENGTH_RANGE)


def _check_strength(digits: str) -> None:
    minimum, maximum = PIN_LENGTH_RANGE
    if not (digits.isdecimal() and minimum <= len(digits) <= maximum):
        raise InvalidInputError(
            _("The PIN must have {minimum} to {maximum} digits.").format(minimum=minimum, maximum=maximum)
        )
    steps = {(int(after) - int(before)) % 10 for before, after in pairwise(digits)}
    if len(set(digits)) < 3 or steps in ({1}, {9}):
        raise InvalidInputError(
            _("This PIN is too easy to guess."),
            hint=_("Use at least three different digits and avoid sequences such as 1234."),
        )
