"""An instructor's window on a new course, and drag-and-drop of files into it."""

from pathlib import Path

import pytest
from PySide6.QtCore import QMimeData, QPointF, Qt, QUrl
from PySide6.QtGui import QDropEvent
from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.school.courses.courses import Course
from lms_desktop.views.screen.page import Route
from tests.views.actor import Actor


@pytest.fixture
def omar(open_app) -> Actor:
    """The instructor's window on a new course in which Mia is enrolled."""
    actor = open_app("A").sign_in("omar")
    course = Course("Scratch", "SCR", "")
    course_id = actor.run(courses_api.create_course(actor.window.session, course)).record_id
    mia = next(
        student.person
        for student in actor.run(courses_api.list_students(actor.window.session, course=course_id))
        if student.username == "mia"
    )
    actor.run(courses_api.enrol(actor.window.session, course=course_id, students=(mia,)))
    actor.window.shell.navigate(Route("course", course_id))
    actor.settle()
    return actor


def drop(onto: QWidget, data: QMimeData, position: QPointF) -> None:
    """Send a drop event to a widget."""
    buttons, keys = Qt.MouseButton.LeftButton, Qt.KeyboardModifier.NoModifier
    onto.dropEvent(QDropEvent(position, Qt.DropAction.CopyAction, data, buttons, keys))


def mime_data_for(*paths: Path) -> QMimeData:
    data = QMimeData()
    data.setUrls([QUrl.fromLocalFile(str(path)) for path in paths])
    return data
