"""The route to the editor with the turtle race. It is apart from `lesson`, because it is slow to import."""

from dataclasses import dataclass

from lms_desktop.client.courses.course import get_material
from lms_desktop.client.programming.copies import PageExamples, ProgramCopy, ProgramOrigin
from lms_desktop.client.programming.projects import TemporaryCopy
from lms_desktop.client.session import Session
from lms_desktop.demo.content import race
from lms_desktop.demo.launcher.lesson import find_race_page
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.views.programming.copy_route import copy_route
from lms_desktop.views.screen.page import Route


@dataclass(frozen=True)
class _RaceProgram(ProgramOrigin):
    """The race without its page, for a course that the user has brought."""

    is_scratch = True
    course: int

    async def load(self, session: Session) -> ProgramCopy:
        return ProgramCopy(TemporaryCopy({"main.py": race.PROGRAM.encode()}), "main.py", self.course)


async def find_race(session: Session, course: CourseRow) -> Route:
    """Return the editor with the race, beside its page if the course has that."""
    page = await find_race_page(session, course)
    if page is None:
        return copy_route(_RaceProgram(course.course))
    return copy_route(PageExamples(page.record, (await get_material(session, page.record)).revision))
