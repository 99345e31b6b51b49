"""Show items in a lesson, and read the projector."""

from pathlib import Path

from PySide6.QtGui import QColor
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.views.lessons.projected_item import ProjectedItem
from lms_desktop.views.lessons.projector import ProjectorWindow
from lms_desktop.views.lessons.student_tile import StudentTile
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor
from tests.views.navigation import go

COLOURS = ("#ff0000", "#00ff00", "#0000ff")


def enter_lesson(teacher: Actor) -> int:
    """Open the Lesson page of the teacher's first course, and return the course's ID."""
    course_id = teacher.run(list_courses(teacher.window.session))[0].course
    go(teacher, Route("live", course_id))
    return course_id


def show(teacher: Actor, record: int) -> None:
    """Show a published item from the Lesson page's menu, or from one of its submenus."""
    teacher.settle()
    plan = teacher.run(load_plan(teacher.window.session, teacher.page.course_id))
    (item,) = (item for item in plan.items if item.record == record)
    choose(teacher, "live.show", f"live.show.{item.plan_id}")


def choose(teacher: Actor, button_name: str, action_name: str) -> None:
    """Like `Actor.choose_menu_item`, but also look in submenus."""
    menu = teacher.find(button_name).menu()
    menu.aboutToShow.emit()
    actions = [each for top in menu.actions() for each in (top.menu().actions() if top.menu() else [top])]
    (action,) = (action for action in actions if action.objectName() == action_name)
    action.trigger()
    teacher.settle()


def open_projector(teacher: Actor) -> ProjectorWindow:
    """Open the second screen's window on the only screen that tests have."""
    page = teacher.page
    projector = ProjectorWindow(teacher.window.shell, page.context, page.course_id)
    projector.show_on(teacher.window.screen())
    return projector


def find_tile(teacher: Actor, name: str) -> StudentTile:
    return next(tile for tile in teacher.page.tiles.tiles if tile.name.startswith(name))


def projected_text(item: ProjectedItem) -> str:
    return item.text.view.plain_text() if item.text.isVisible() else ""


def projected_colour(item: ProjectedItem) -> str:
    """Return the colour in the middle of the projected page, or "" until it has been rendered."""
    if not (item.document.isVisible() and item.document.is_rendered):
        return ""
    image = item.document.grab().toImage()
    return image.pixelColor(image.rect().center()).name()


def write_slides(path: Path) -> Path:
    """Write a PDF with a slide in each of `COLOURS`."""
    canvas = Canvas(str(path), pagesize=(960, 540))
    for colour in COLOURS:
        canvas.setFillColorRGB(*QColor(colour).getRgbF()[:3])
        canvas.rect(0, 0, 960, 540, fill=1)
        canvas.showPage()
    canvas.save()
    return path
