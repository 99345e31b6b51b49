"""Screenshots of the course plan and of reading its items."""

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.session import Session
from lms_desktop.demo.content.plan import seed_light_week
from lms_desktop.demo.school import DemoSchool, due_in_days
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.sections import Section
from lms_desktop.views.plan.page import PlanPage
from lms_desktop.views.screen.item_routes import item_route
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from tests.screens.files import video_screen
from tests.views.barrier import wait_for_render
from tests.views.camera import Camera
from tests.views.school import current_page, open_window, sign_in

TITLE = "Science 8B"  # sorts after the courses used by other screenshots


async def plan_screens(camera: Camera, school: DemoSchool, window: AppWindow) -> None:
    assert window.session is not None
    course = await _ensure_course(window.session)
    plan = await load_plan(window.session, course)
    await camera.capture_page("plan-staff", window, Route("course", course))
    page = current_page(window)
    assert isinstance(page, PlanPage)
    page.list.select(plan.items[-1].section, True)
    await wait_for_render(window)
    camera.capture("plan-selection", window)
    student = open_window(school, "B", camera.size)
    await sign_in(school, student, "mia")
    await camera.capture_page("plan-page", student, item_route(plan, plan.items[1]))
    await camera.capture_page("plan-student", student, Route("course", course))
    await video_screen(camera, student, item_route(plan, plan.items[2]))
    await student.shutdown()
    student.close()


async def _ensure_course(session: Session) -> int:
    for row in await courses_api.list_courses(session):
        if row.content.title == TITLE:
            return row.course
    course = (await courses_api.create_course(session, Course(TITLE, "SCI-8B", "", colour=1))).record_id
    candidates = await courses_api.list_students(session, course=course)
    await courses_api.enrol(session, course=course, students=tuple(row.person for row in candidates))
    await seed_light_week(session, course, due_in_days(30, "17:00"))
    for content in (
        Section("Week 2: Pressure"),
        Material("Facts about the deep ocean", link="https://oceanexplorer.noaa.gov"),
        Assignment("Lab report: the leaking bottle", "", None, due_in_days(37, "17:00"), session.zone, 1_000),
    ):
        await drafts.save_draft(session, course=course, content=content)
    return course
