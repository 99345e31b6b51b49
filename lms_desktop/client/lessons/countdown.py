"""The time that is left to answer a question of a round.

It only informs. The teacher's app chooses Reveal when it runs out, and Reveal decides which answers count.
"""

from math import ceil

from lms_desktop.client.lessons.answers import poll_time
from lms_desktop.client.lessons.steps import Poll
from lms_desktop.client.quizzes.timing import elapsed_s
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext


class PollCountdown:
    """Runs on the monotonic clock once started, so a change of leader or of the time does not affect it."""

    def __init__(self) -> None:
        self._ends_s: float | None = None

    async def follow(self, session: Session, poll: Poll) -> None:
        """Start it if the poll is open and has a countdown, and otherwise stop it."""
        place = poll.content.round
        if place is None or not place.seconds or not poll.is_open:
            self._ends_s = None
        elif self._ends_s is None:
            passed_s = max(0, await poll_time(session) - poll.saved_at) / 1000
            self._ends_s = elapsed_s() + place.seconds - passed_s

    @property
    def left_s(self) -> float | None:
        """The seconds that are left, at least 0, or None if it is not running."""
        return None if self._ends_s is None else max(0.0, self._ends_s - elapsed_s())

    def describe(self) -> str:
        """Return a text such as "12 seconds left", or "" if it is not running."""
        left_s = self.left_s
        if left_s is None:
            return ""
        seconds = ceil(left_s)
        if not seconds:
            return _("Time is up")
        return ngettext("{n} second left", "{n} seconds left", seconds).format(n=seconds)
