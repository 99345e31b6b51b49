"""What the tour's lesson needs: its course, the race's page, and a sandbox to run the race in."""

import asyncio
import threading
from contextlib import suppress

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.plan import PlanItem, load_published_plan
from lms_desktop.client.lessons.steps import load_step
from lms_desktop.client.lessons.teaching import show_item
from lms_desktop.client.session import Session
from lms_desktop.demo.content import race
from lms_desktop.demo.launcher.options import LauncherOptions
from lms_desktop.sandbox.image import SandboxUnavailableError, prepare_image
from lms_desktop.school.courses.courses import CourseRow


async def find_lesson_course(session: Session, options: LauncherOptions) -> CourseRow | None:
    """Return the tour's course or, if the user has renamed it, another of theirs."""
    courses = await list_courses(session)
    return min(courses, key=lambda course: course.content.title != options.course, default=None)


async def find_race_page(session: Session, course: CourseRow) -> PlanItem | None:
    """Return the race's page, which a course that the user has brought lacks."""
    plan = await load_published_plan(session, course)
    return next((item for item in plan.items if item.title == race.PAGE.title), None)


async def show_race_page(teacher: Session, course: CourseRow) -> None:
    """Show the race's page to the class, unless the user has already shown something."""
    page = await find_race_page(teacher, course)
    if page is not None and (await load_step(teacher, course.course)).item is None:
        await show_item(teacher, course.course, page.plan_id)


async def prepare_sandbox() -> None:
    """Build the sandbox in another process, unless it exists. That takes about a minute."""
    stop = threading.Event()
    try:
        with suppress(SandboxUnavailableError):  # Run tries again, and says why it failed.
            await asyncio.to_thread(prepare_image, stop=stop)
    finally:
        stop.set()
