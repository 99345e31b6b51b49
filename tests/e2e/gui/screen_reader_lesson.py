"""GUI scenario: a lesson, first for a student and then for a teacher who rely on what Orca says.

It runs like `tests.e2e.gui.screen_reader`.
"""

import asyncio
import os
import sys
from pathlib import Path

from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.questions import choice_question
from lms_desktop.demo.content.programming import TITLE, publish_programming
from lms_desktop.demo.school import DemoSchool, due_in_days
from lms_desktop.views.screen.page import Route
from tests.e2e.gui.driver import run_in_qt_loop
from tests.e2e.gui.screen_reader import BlindStudent, Orca
from tests.e2e.lab import Classroom, create_classroom
from tests.support.courses.lessons import answer_poll, open_poll
from tests.support.polling import eventually
from tests.views.school import open_window


async def sit_down(school: DemoSchool, orca: Orca, username: str) -> BlindStudent:
    user = BlindStudent(school, open_window(school, "A"))
    user.orca = orca
    await user.sign_in_by_keyboard(username)
    return user


async def answer_question(mia: BlindStudent, room: Classroom) -> None:
    question = choice_question("Which sort is stable?", ("Heap sort", "Merge sort", "Quicksort"), 1)
    await teaching.ask(room.instructor, room.course, question)
    await mia.hear("Which sort is stable.*F8")
    await mia.press("F8")
    await mia.hear("A Heap sort")
    await mia.press("c")
    await mia.hear("C Quicksort")
    await mia.hear("Answer sent")
    poll = await open_poll(room.students[0])
    await teaching.reveal(room.instructor, poll)
    await mia.hear("Correct answer: B")
    await teaching.close_poll(room.instructor, poll)


async def write_program(mia: BlindStudent, assignment: int) -> None:
    mia.shell.navigate(Route("code", assignment, TITLE))
    await mia.hear(r"main.*py")
    await mia.settle()
    await mia.move_to("Write your loop here", "Down")
    await mia.press("End", "Return")
    await mia.type("if target in item: return items.index(target)")
    await mia.press("ctrl+r")
    await mia.hear("Numbers:")
    await mia.write("4 8")
    await mia.press("Return")
    await mia.hear("Target:")
    await mia.write("8")
    await mia.press("Return")
    await mia.hear("Line 4, NameError")
    await mia.press("shift+End")
    await mia.type("if target in items: return items.index(target)")
    await mia.press("ctrl+t")
    await mia.hear("3 of 3 tests passed")
    await mia.press("Escape")
    await mia.move_to("Raise hand", "shift+Tab")
    await mia.press("space")
    await mia.hear("Lower hand")


async def teach(omar: BlindStudent, room: Classroom) -> None:
    omar.shell.navigate(Route("live", room.course))
    await omar.settle()
    await omar.move_to("Mia Larsen, ")
    await omar.press("alt+a")
    await omar.hear("Ask aloud: A, B, C or D")
    await omar.press("space")
    await eventually(lambda: omar.active_window() is omar.window)
    await omar.activate()
    await omar.move_to("Reveal push button")
    await answer_poll(room.students[0], 1)
    await omar.hear("1 of 1 answered")
    await omar.press("space")
    await omar.hear("Revealed.*B: 1")
    await omar.move_to("Mia Larsen, .*Answered B", "shift+Tab")


async def play(folder: Path) -> None:
    school = DemoSchool(folder / "school", ("A",))
    orca = Orca(folder)
    try:
        room = await create_classroom(school)
        assignment = await publish_programming(room.instructor, room.course, due_in_days(1, "17:00"))
        await eventually(lambda: orca.speech, "Orca to start")
        mia = await sit_down(school, orca, "mia")
        await answer_question(mia, room)
        await write_program(mia, assignment)
        await mia.sign_out_and_close()
        omar = await sit_down(school, orca, "omar")
        await teach(omar, room)
        await omar.sign_out_and_close()
    finally:
        orca.process.kill()
        await asyncio.to_thread(school.close)


if __name__ == "__main__":
    os.environ["QT_LINUX_ACCESSIBILITY_ALWAYS_ON"] = "1"
    run_in_qt_loop(lambda: play(Path(sys.argv[1])))
