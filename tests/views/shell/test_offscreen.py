"""The windows of the headless demo."""

import pytest

from lms_desktop.client.courses.course import list_courses, load_course_details
from lms_desktop.demo.school import DemoSchool
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.offscreen import OffscreenWindow
from tests.support.timeouts import WAIT_S
from tests.views.runner import Runner
from tests.views.school import open_session


@pytest.mark.usefixtures("themed_app")
def test_another_students_pane_does_not_pass_for_the_graded_one(school: DemoSchool, run: Runner) -> None:
    omar, mia, zofia = (run(open_session(school, username)) for username in ("omar", "mia", "zofia"))
    course = next(row.course for row in run(list_courses(omar)) if "Algorithms" in row.content.title)
    assignments = run(load_course_details(omar, course=course)).assignments
    graded = next(row.assignment for row in assignments if row.content.title == "Search by Halves")

    async def scenario() -> None:
        window = OffscreenWindow(omar, school.nodes[0].user_data, WAIT_S)
        try:
            await window.navigate(Route("grading", graded, item=zofia.person.number))
            assert not await window.wait_for_text("A clear trace.", timeout_s=0)
            await window.navigate(Route("grading", graded, item=mia.person.number))
            assert await window.wait_for_text("A clear trace.", WAIT_S)
        finally:
            await window.close()

    run(scenario())
