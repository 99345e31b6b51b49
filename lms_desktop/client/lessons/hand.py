"""The hand that a student raises from the lesson's bar, on whichever page she is."""

from typing import Final

from lms_desktop.client.session import Session
from lms_desktop.client.workspaces.manager import WorkspaceManager
from lms_desktop.client.workspaces.presence import HandReporter, course_subject

_COURSE_HANDS_SINCE: Final = 4
"""The rules version from which every teacher's app looks for hands that are about no assignment."""


class LessonHand:
    """A student's place in one course's queue for help.

    On an assignment's page the hand is about that assignment, so that her tile opens her work. Elsewhere it
    is about the course.
    """

    def __init__(self, session: Session, workspaces: WorkspaceManager, course: int) -> None:
        self._session = session
        self._workspaces = workspaces
        self._own = HandReporter(session, course_subject(course))
        self.course = course

    @property
    def is_available(self) -> bool:
        """False until all of the school's computers are updated. Assignments keep their button meanwhile."""
        return self._session.rules_version >= _COURSE_HANDS_SINCE

    @property
    def _raised(self) -> list[HandReporter]:
        reporters = (self._own, *self._workspaces.reporters_in(self.course).values())
        return [reporter for reporter in reporters if reporter.hand]

    @property
    def is_raised(self) -> bool:
        return bool(self._raised)

    async def toggle(self, assignment: int | None) -> None:
        """Lower the hand, or raise it about the page's `assignment`. Raises `ClientError`."""
        if raised := self._raised:
            for reporter in raised:
                await reporter.set_hand(False)
            return
        reporter = self._workspaces.reporters_in(self.course).get(assignment or 0, self._own)
        await reporter.report()  # Staff see only the hands of students who are present.
        await reporter.set_hand(True)

    async def report(self) -> None:
        """Keep a hand about the course up, and learn whether staff have lowered it. Call it regularly."""
        if self._own.hand:
            await self._own.report()
