"""The administrator's pages say what they are, and what is set."""

from lms_desktop.client.audit.retention import set_retention
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.demo.content.terms import define_terms
from lms_desktop.views.screen.page import Route
from tests.views.actor import OpenApp
from tests.views.school import open_session


def test_school_settings_show_their_current_values(open_app: OpenApp, school) -> None:
    ines = open_app("A").sign_in("ines")
    ines.press("nav.school_settings")
    for text in ("No term includes today", "Home access is off", "No reminder", "Scale: Per cent"):
        assert text in ines.visible_text()
    assert "Close a term" not in ines.visible_text()
    session = ines.run(open_session(school, "ines"))
    ines.run(define_terms(session))
    ines.run(set_retention(session, 18))
    first, second = ines.run(load_terms(session))
    ines.settle()
    for text in (f"Current term: {second.name}", f"Oldest open term: {first.name}", "after 18 months"):
        assert text in ines.visible_text()


def test_pages_outside_the_sidebar_have_their_own_window_title(open_app: OpenApp) -> None:
    ines = open_app("A").sign_in("ines")
    for name, title in (("class_setup", "Set up your class"), ("next_year", "Start next year")):
        ines.window.shell.navigate(Route(name))
        ines.settle()
        assert ines.window.windowTitle().startswith(title)


def test_back_returns_to_the_same_tab_of_school_settings(open_app: OpenApp) -> None:
    ines = open_app("A").sign_in("ines")
    ines.press("nav.school_settings")
    ines.page.tabs.setCurrentIndex(2)
    ines.window.shell.navigate(Route("next_year"))
    ines.press("header.back")
    assert ines.page.tabs.currentIndex() == 2
