"""The sidebar keeps the keyboard focus while other people change its courses."""

from msgspec.structs import replace

from lms_desktop.client.courses.course import list_courses
from tests.views.actor import OpenApp
from tests.views.sample_courses import publish


def test_the_focus_stays_on_a_course_that_changes(open_app: OpenApp) -> None:
    zofia = open_app("A").sign_in("zofia")
    course = zofia.run(list_courses(zofia.window.session))[0]
    name = f"nav.course.{course.course}"
    zofia.press(name)
    item = zofia.find(name)
    item.setFocus()
    publish(zofia)
    zofia.wait_for_text("Planets")
    zofia.settle()
    assert zofia.window.focusWidget().objectName() == name
    assert zofia.window.focusWidget() is item

    renamed = replace(course, content=replace(course.content, title="Astronomy"))
    zofia.window.shell.sidebar.set_courses([renamed], has_past=False)
    zofia.settle()
    assert zofia.window.focusWidget().objectName() == name
