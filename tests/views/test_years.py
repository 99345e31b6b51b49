"""School years in real windows."""

from lms_desktop.client.cohorts.cohorts import load_cohorts
from lms_desktop.client.courses.years import load_years
from lms_desktop.views.screen.page import Route
from tests.support.grades.terms import define_terms


def test_a_school_prepares_the_next_year_and_finishes_this_one(open_app) -> None:
    ines = open_app("A").sign_in("ines")
    session = ines.window.session
    _autumn, spring, _summer = ines.run(define_terms(session))
    ines.window.shell.navigate(Route("school_settings"))
    ines.press("settings.terms")

    ines.find("terms.holidays").setPlainText(spring.first_day.isoformat())
    ines.press("terms.next_year")
    ines.press("terms.ok")
    ines.wait_until_closed("terms")
    this_year, next_year = ines.run(load_years(session))
    assert [holiday.first for holiday in this_year.holidays] == [spring.first]

    ines.window.shell.navigate(Route("people"))
    ines.press("people.classes")
    ines.find("classes.year").setCurrentText(next_year.name)
    ines.press("classes.new")
    ines.type("edit_class.title", "8A")
    ines.press("edit_class.ok")
    ines.wait_until_closed("edit_class")
    ines.press("classes.ok")
    assert [row.title for row in ines.run(load_cohorts(session, next_year.id))] == ["8A"]

    ines.window.shell.navigate(Route("courses"))
    ines.press("courses.new")
    ines.type("course_dialog.title", "Maths 8A")
    ines.type("course_dialog.code", "M8")
    ines.find("course_dialog.years").setCurrentText(next_year.name)
    ines.press("course_dialog.ok")
    ines.wait_until_closed("course_dialog")

    ines.window.shell.navigate(Route("school_settings"))
    ines.press("settings.terms")
    ines.press("terms.finish")
    ines.press("terms.finish_ask.ok", settle=False)
    ines.reauthenticate()
    ines.wait_until_closed("terms")
    ines.window.shell.navigate(Route("courses"))
    ines.wait_for_text("Archived courses (This year)")
    ines.wait_for_text(next_year.name)
