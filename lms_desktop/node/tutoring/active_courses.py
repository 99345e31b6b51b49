"""The courses in use on this computer, which limit what it indexes."""

import time
from collections.abc import Callable, Iterable
from typing import Final

LEASE_S: Final = 15 * 60
"""How long a course counts as in use. A signed-in app renews its courses every ten minutes."""
MAX_ACTIVE_COURSES: Final = 1_000


class ActiveCourses:
    """A set of course IDs that expire unless they are renewed, since an app may exit without notice."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._expiry: dict[int, float] = {}  # least recently renewed first

    def renew(self, courses: Iterable[int]) -> set[int]:
        """Extend the courses' leases, and return those that were not active."""
        renewed = set(courses)
        added = renewed - self.current()
        for course in renewed:
            self._expiry.pop(course, None)
            self._expiry[course] = self._clock() + LEASE_S
        self._expiry = dict(list(self._expiry.items())[-MAX_ACTIVE_COURSES:])
        return added

    def current(self) -> set[int]:
        """Return the courses whose lease has not expired."""
        now = self._clock()
        return {course for course, expiry in self._expiry.items() if expiry > now}
