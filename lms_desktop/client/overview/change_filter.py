"""Discard the change events that cannot affect what the signed-in user sees."""

from lms_desktop.client.courses.years import load_past_courses
from lms_desktop.client.session import Role, Session
from lms_desktop.protocol.local import Changed
from lms_desktop.school.changes import ChangeScope, ChangeSet
from lms_desktop.school.courses.courses import CourseRow, list_courses
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.years import CURRENT_COURSES


class ChangeFilter:
    """Drops changes in other courses and, for a student, changes to other students' work.

    After a change that may have enrolled the user, every course passes until `load_courses` has run again.
    """

    def __init__(self, session: Session) -> None:
        self._session = session
        self._courses: set[int] | None = None
        self._version = 0
        self.has_past_courses = False

    async def load_courses(self) -> list[CourseRow]:
        """Return the user's current courses, and filter by them and the past ones from now on."""
        version = self._version
        rows = await self._session.query(list_courses, self._session.person.number, scope=CURRENT_COURSES)
        past = {row.course for row in await load_past_courses(self._session)}
        self.has_past_courses = bool(past)
        if version == self._version:
            self._courses = past | {row.course for row in rows if row.teaches or row.is_student}
        return rows

    def select(self, event: Changed, open_course: int | None = None) -> ChangeSet:
        """Return the changes in an event that can affect the user.

        Changes in `open_course`, the course on screen, are kept even if the user is not a member of it.
        """
        if event.flags & Changes.COURSES:
            self._courses = None
            self._version += 1
        if not event.scopes:
            return ChangeSet.unscoped(event.flags)
        scopes = map(ChangeScope._make, event.scopes)
        return ChangeSet(scope for scope in scopes if self._is_relevant(scope, open_course))

    def _is_relevant(self, scope: ChangeScope, open_course: int | None) -> bool:
        user = self._session.person
        if user.role is Role.STUDENT and scope.student is not None:
            return scope.student == user.number
        if user.role is Role.ADMINISTRATOR and scope.student is None:
            return True
        return self._courses is None or scope.course in (None, open_course) or scope.course in self._courses
