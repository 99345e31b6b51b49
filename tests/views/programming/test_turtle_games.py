"""A student plays a turtle game beside her code, and no program takes the window from her."""

import pytest
from PySide6.QtCore import QPoint, Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QTextBrowser

from tests.views.accessibility import find_accessibility_problems
from tests.views.forms import write
from tests.views.navigation import navigate
from tests.views.sample_courses import publish

GAME = """from turtle import *
tracer(0); color("red"); shape("square"); shapesize(4); penup()
onkeypress(lambda: setx(xcor() + 100), "Right")
onkeyrelease(lambda: print("released at", xcor()), "Right")
onkey(lambda: 1 / 0, "x")
onkey(bye, "Escape")
onclick(lambda x, y: print("clicked"))
listen()
while True:
    update()
"""


@pytest.fixture
def student(open_app, tmp_path):
    zofia = open_app("A").sign_in("zofia")
    navigate(zofia, "code", publish(zofia, [write(tmp_path / "main.py")]))
    return zofia


def start(student, code):
    editor = student.find("code.text")
    editor.selectAll()
    editor.insertPlainText(code)
    student.press("code.run", settle=False)


def output_view(student):
    return student.page.findChild(QTextBrowser, "run.output")


def output_of(student):
    return output_view(student).toPlainText()


def finish(student):
    stop = student.find("code.stop")
    student.wait_until(lambda: not stop.isEnabled())
    student.settle()
    return output_of(student)


def test_a_game_takes_the_side_column_and_the_keys(student):
    start(student, GAME)
    page = student.page
    view = page.results.drawing.view
    student.wait_until(view.hasFocus)
    assert page.side.currentWidget().isAncestorOf(view)
    assert not output_view(student).isVisible()

    QTest.keyClick(view, Qt.Key.Key_Right)
    student.wait_until(lambda: "released at 100" in output_of(student))
    assert output_view(student).isVisible()
    assert output_view(student).height() > 50
    square = view.rect().center() + QPoint(round(100 * view.width() / 800), 0)
    student.wait_until(lambda: view.grab().toImage().pixelColor(square).name() == "#ff0000")
    QTest.mouseClick(view, Qt.MouseButton.LeftButton, pos=square)
    student.wait_until(lambda: "clicked" in output_of(student))
    assert find_accessibility_problems(page) == []

    hand = student.find("code.hand")
    hand.setFocus()
    hand.click()
    student.wait_until(lambda: "Lower hand" in hand.text())
    assert view.hasFocus(), "The game goes on while she waits."

    QTest.keyClick(view, Qt.Key.Key_X)
    QTest.keyClick(view, Qt.Key.Key_Escape)
    assert "ZeroDivisionError" in finish(student)
    assert view.hasFocus(), "The keys that she still presses must not go into her code."

    start(student, "print('text')")
    assert finish(student) == "text\n"
    assert not view.isVisible()


def test_endless_drawing_and_output_can_be_stopped(student):
    start(student, "from turtle import *\ntracer(9, 0)\nwhile True:\n fd(300); lt(179); print('x' * 9999)")
    student.wait_until(lambda: "output is skipped" in output_of(student))
    student.press("code.stop")
    assert "You stopped the program" in student.visible_text()


def test_the_end_of_long_output_and_what_was_ignored_are_shown(student):
    start(student, "print(*range(50_001), sep='\\n')\nimport turtle; turtle.getcanvas().postscript()")
    lines = finish(student).splitlines()
    assert lines[-4_001:] == [*map(str, range(46_001, 50_001)), "Run has ignored this: postscript()"]


def test_a_program_gets_the_arguments_that_she_types(student):
    student.choose_menu_item("code.more", "code.arguments")
    student.type("run.arguments", "3 'a b'")
    start(student, "import sys; print(sys.argv)")
    assert finish(student) == "['main.py', '3', 'a b']\n"
