"""A banner that appears in a page or dialog after it is shown can be seen, and moves no control."""

import pytest
from PySide6.QtCore import QPoint
from PySide6.QtWidgets import QAbstractButton, QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import drafts
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.views.courses.material_dialogs import MaterialFilesDialog
from lms_desktop.views.machines.machine_dialogs import ProvisioningDialog
from lms_desktop.views.screen.page import Route
from lms_desktop.views.widgets.common import Banner, find_ancestor
from lms_desktop.views.widgets.notice_area import ContentWithNotices
from tests.views.accessibility import find_interactive_widgets
from tests.views.actor import Actor
from tests.views.barrier import wait_for_layout
from tests.views.navigation import navigate
from tests.views.sample_courses import publish
from tests.views.widgets.positions import Controls


def is_on_visible_part(banner: Banner) -> bool:
    """Return whether showing the banner would display it. An empty notice area is itself hidden."""
    parent = banner.parentWidget()
    page = find_ancestor(banner, ContentWithNotices)
    return (page if page is not None and page._area.isAncestorOf(banner) else parent).isVisible()


def find_disturbances(actor: Actor, root: QWidget) -> list[str]:
    """Show each hidden banner in turn, and describe those that move a control or are out of view."""
    actor.run(wait_for_layout())
    tops = {control: control.mapToGlobal(QPoint()).y() for control in find_interactive_widgets(root)}
    hidden = [banner for banner in root.findChildren(Banner) if banner.isHidden()]
    banners = [banner for banner in hidden if is_on_visible_part(banner)]
    assert banners
    problems = []
    for number, banner in enumerate(banners):
        banner.set_message("Something needs your attention.", "warning")
        actor.run(wait_for_layout())
        moved = [item.objectName() for item, top in tops.items() if item.mapToGlobal(QPoint()).y() != top]
        if moved:
            problems.append(f"banner {number} moves {moved}")
        if banner.visibleRegion().boundingRect() != banner.rect():
            problems.append(f"banner {number} is out of view")
        banner.set_message("")
    return problems


@pytest.mark.parametrize(
    ("username", "routes"), [("ines", ("machines", "backup", "audit")), ("mia", ("grades",))]
)
def test_banners_of_a_page_move_no_control(open_app, username: str, routes: tuple[str, ...]) -> None:
    actor: Actor = open_app("A").sign_in(username)
    problems = {}
    for name in routes:
        actor.window.shell.navigate(Route(name))
        actor.settle()
        page = actor.freeze_page()
        for banner in page.findChildren(Banner):
            banner.set_message("")
        problems[name] = find_disturbances(actor, page)
    assert problems == {name: [] for name in routes}


def test_banners_of_an_assignment_move_no_control(open_app) -> None:
    zofia: Actor = open_app("A").sign_in("zofia")
    navigate(zofia, "assignment", publish(zofia))
    assert find_disturbances(zofia, zofia.freeze_page()) == []


def test_many_banners_leave_half_of_the_page_to_its_content(open_app) -> None:
    ines: Actor = open_app("A").sign_in("ines")
    ines.press("nav.machines")
    page = ines.freeze_page()
    for banner in page.findChildren(Banner):
        banner.set_message("Something needs your attention. " * 12, "warning")
    ines.run(wait_for_layout())
    assert page.table.visibleRegion().boundingRect() == page.table.rect()
    assert not page._alarm.visibleRegion().isEmpty()


def test_banners_of_a_dialog_move_no_control(open_app) -> None:
    ines: Actor = open_app("A").sign_in("ines")
    window = ines.window
    context = ines.page.context
    course = ines.run(courses_api.create_course(window.session, Course("History", "HIS", ""))).record_id
    files = MaterialFilesDialog(window, context, course, lambda: None)
    files.publisher.notice.setParent(None)  # It is only ever shown from the start.
    problems = []
    for dialog in (files, ProvisioningDialog(window, context)):
        dialog.open()
        ines.settle()
        problems += find_disturbances(ines, dialog)
        dialog.reject()
    assert problems == []


def test_completing_a_set_up_step_moves_no_other(open_app) -> None:
    omar: Actor = open_app("A").sign_in("omar")
    session = omar.window.session
    course = omar.run(courses_api.create_course(session, Course("History", "HIS", ""))).record_id
    navigate(omar, "course", course)
    steps: list[QAbstractButton] = [
        omar.find(f"course.setup.{name}") for name in ("import", "material", "assignment", "enrol")
    ]
    controls = Controls(steps[0].parentWidget(), omar.run)
    students = omar.run(courses_api.list_students(session, course=course))
    omar.run(courses_api.enrol(session, course=course, students=(students[0].person,)))
    omar.settle()
    assert controls.moved() == []
    omar.run(drafts.publish(session, course=course, content=Material("Notes", text="Read.")))
    omar.settle()
    assert controls.moved() == []
    assert [step.isEnabled() for step in steps] == [True, False, True, False]
