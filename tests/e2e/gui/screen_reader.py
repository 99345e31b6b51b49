"""GUI scenario: a student who uses only the keyboard and what Orca says.

`dbus-run-session python -m tests.e2e.gui.screen_reader FOLDER` needs a dedicated X server (DISPLAY). It
prints the speech, and exits with status 1 at the first failure.
"""

import asyncio
import json
import os
import re
import subprocess
import sys
import threading
from contextlib import suppress
from pathlib import Path

from PySide6.QtWidgets import QApplication, QTextBrowser

from lms_desktop.assessment.quiz import FixedQuestion, QuizKey, QuizPlan, QuizSettings, build_quiz
from lms_desktop.client.courses import course as courses
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.people import people
from lms_desktop.client.quizzes.publishing import publish_quiz
from lms_desktop.client.session import Session
from lms_desktop.demo.content.plan import seed_light_week
from lms_desktop.demo.school import INSTRUCTOR, STUDENTS, DemoSchool, due_in_days
from lms_desktop.import_export.questions.reader import read_questions
from lms_desktop.resources import resource
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.people.people import list_people
from tests.e2e.gui.driver import run_in_qt_loop
from tests.e2e.gui.keyboard_driver import MAX_TAB_PRESSES, KeyboardDriver
from tests.support.polling import eventually
from tests.support.quizzes.exams import open_exam
from tests.views.camera import find_loaded_dialog
from tests.views.school import open_window

QUESTIONS = rb"""
Which value satisfies \(x - 1 < -3\)? {=\(-5\) ~\(2^2\)}

Work out \(7^2\). {#49}

Match the values. {=\(3^2\) -> \(9\) =\(2^3\) -> \(8\) =\(1-2\) -> \(-1\)}
"""
TIMED_QUESTIONS = b"""
Which are mammals? {~%50%whale ~%50%bat ~%-100%owl}

How many legs has a spider? {#8}
"""


class Orca:
    """Runs Orca without a voice. Its log goes to a pseudoterminal, because a file would be buffered."""

    def __init__(self, folder: Path) -> None:
        reader, writer = os.openpty()
        self.speech = ""
        profile = {"profile": ["Default", "default"], "enableKeyEcho": False}
        settings = {
            "general": profile,
            "profiles": {"default": profile},
            "pronunciations": {},
            "keybindings": {},
        }
        (folder / "user-settings.conf").write_text(json.dumps(settings), "utf-8")
        self.process = subprocess.Popen(
            ["orca", "--disable", "braille", "--user-prefs", folder, "--debug-file", os.ttyname(writer)],
            env={**os.environ, "SPEECHD_CMD": "/bin/false", "SPEECHD_ADDRESS": f"unix_socket:{folder}/none"},
        )
        threading.Thread(target=self._read, args=(reader,), daemon=True).start()

    def _read(self, reader: int) -> None:
        with os.fdopen(reader, errors="replace") as log:
            for line in log:
                if said := re.search(r"SPEECH OUTPUT: '(.*?)('\s*(voice=|\{|\[|None)|$)", line):
                    print(said[1], flush=True)
                    self.speech += f"{said[1]} "


class BlindStudent(KeyboardDriver):
    orca: Orca

    async def hear(self, pattern: str) -> str:
        """Wait until Orca has said this since the last key press, and return the match."""
        await eventually(lambda: re.search(pattern, self.orca.speech), f"Orca to say {pattern!r}")
        return str(re.findall(pattern, self.orca.speech)[0])

    async def press(self, *keys: str) -> None:
        self.orca.speech = ""
        await super().press(*keys)

    async def move_to(self, pattern: str, key: str = "Tab") -> None:
        """Press a key until Orca says this."""
        for _press in range(MAX_TAB_PRESSES):
            if re.search(pattern, self.orca.speech):
                return
            before = QApplication.focusWidget()
            await self.press(key)
            with suppress(TimeoutError):
                await eventually(lambda: self.orca.speech, timeout_s=5)
            if not (isinstance(before, QTextBrowser) and before.hasFocus()):  # a link or empty line is silent
                await self.hear(r"\w")
            heard = None
            while heard != self.orca.speech:  # the log does not mark the end of an utterance
                heard = self.orca.speech
                await asyncio.sleep(0.3)
        raise AssertionError(f"Orca never said {pattern!r}")

    async def close_dialog(self) -> None:
        await self.press("Return")
        await eventually(lambda: self.active_window() is self.window)
        await self.activate()  # as a window manager would

    async def choose(self, pattern: str) -> None:
        await self.move_to(pattern)
        await self.press("space")


async def sign_in(mia: BlindStudent, code: str) -> None:
    await mia.press("Tab", "Tab")  # Orca says nothing about the first field of a new window
    await mia.hear("Show passphrase")
    await mia.choose("invitation code")
    await mia.hear("Invitation code")
    await mia.press("Return")
    await mia.hear("Enter your invitation code")
    await mia.write(code)
    await mia.press("Return")
    passphrase = await mia.hear(r"Your passphrase: ([a-z -]+)\.")
    await mia.hear("Your username: mia")
    await mia.choose("written it down")
    await mia.hear("checked")
    await mia.choose("Continue")
    await mia.settle()
    await mia.press("ctrl+l")
    await mia.hear("Passphrase")
    await mia.write(passphrase)
    await mia.press("Return")
    await mia.settle()


async def read_week(mia: BlindStudent) -> None:
    await mia.move_to(r"0 of \d+ done")  # her course's tile on the dashboard
    await mia.move_to("Ask the tutor: Science")
    await mia.press("F6")
    await mia.choose("Course Science")
    await mia.settle()
    await mia.press("F6")
    await mia.move_to("Week 1")
    await mia.move_to("Continue with How light fades")
    await mia.press("Return")
    await mia.settle()
    await mia.hear("Image: The sea fades.*I equals capital I sub 0.*Coast, 0.15")
    await mia.move_to(r"^\s*capital I equals capital I sub 0, e to the power minus k d", "Down")
    await mia.choose("Next: Colours")
    await mia.settle()
    await mia.choose("Play push button")
    await mia.hear("Pause")


async def take_quiz(mia: BlindStudent) -> None:
    await mia.press("ctrl+1")
    await mia.hear("Mia Larsen")  # the heading greets her
    await mia.settle()
    await mia.choose("Midterm")
    await mia.hear("Midterm exam")
    await mia.settle()
    await mia.move_to("Answer all questions")
    await mia.choose("Start attempt")
    await mia.hear(r"Question 1 of 3.*x minus 1 is less than minus 3")
    await mia.move_to("radio button")
    await mia.move_to("minus 5", "Down")
    await mia.press("space")
    await mia.choose("Next")
    await mia.hear("Work out 7 squared")
    await mia.move_to("Your answer")
    await mia.write("49")
    await mia.choose("Next")
    await mia.hear("Match the values")
    answers = {"3 squared": "9", "2 cubed": "8", "1 minus 2": "minus 1"}
    while answers:  # the prompts are shuffled
        await mia.move_to(f"combo box.*({'|'.join(answers)})")
        prompt = await mia.hear("|".join(answers))
        await mia.move_to(rf"^{answers.pop(prompt)}\b", "Down")
    await mia.choose("Submit quiz")
    await mia.hear("You cannot change your answers")
    await mia.close_dialog()
    await mia.hear("Your answers have been received")


async def open_by_search(mia: BlindStudent, title: str) -> None:
    await mia.press("ctrl+k")
    await mia.hear("Go to")
    await eventually(lambda: find_loaded_dialog(mia.window, "palette"), "the search index")
    await mia.write(title)
    await mia.press("Up")
    await mia.hear(f"{title}.*Science")
    await mia.close_dialog()
    await mia.hear(title)
    await mia.settle()


async def take_timed_quiz(mia: BlindStudent) -> None:
    await open_by_search(mia, "Animals")
    await mia.move_to("Science.*due.*label")
    await mia.move_to("5 minutes")
    await mia.press("Tab")
    await mia.hear("Start attempt")
    await mia.press("space")
    await mia.hear("Question 1 of 2. Which are mammals")
    await mia.hear(r"\d:\d\d left.*\d:\d\d left")  # the warning, and its repetition at a pause
    await mia.press("ctrl+Next")
    await mia.hear("Question 2 of 2. How many legs")
    await mia.move_to("Your answer")
    await mia.write("6")  # wrong, so that the grade differs from the maximum
    await mia.press("ctrl+Prior")
    await mia.hear("Question 1 of 2")
    await mia.press("shift+Tab")
    await mia.hear(r"Animals.*\d:\d\d left")
    await mia.move_to("Select all that apply")
    for _option in range(3):
        await mia.press("Tab")
        if await mia.hear("(whale|bat|owl) check box") != "owl":
            await mia.press("space")
            await mia.hear("checked")
    await mia.choose("Submit quiz")
    await mia.hear("You cannot change your answers")
    await mia.close_dialog()
    await mia.hear("Your answers have been received")


async def read_grade(mia: BlindStudent) -> None:
    await mia.choose("View receipt")
    await mia.hear("Animals")
    await mia.settle()
    await mia.move_to("(?i)grade.*1 of 2")
    await mia.choose("Review answers")
    await mia.settle()
    await mia.move_to("whale: selected")


async def submit_file(mia: BlindStudent, path: Path) -> None:
    await open_by_search(mia, "Fieldwork")
    await mia.choose("Choose files")
    await mia.enter_file_path(path)
    await mia.activate()
    await mia.hear("Submit push button")
    await mia.move_to(path.stem, "shift+Tab")
    await mia.press("alt+s")
    await mia.hear("Submitted.*label")


def build_key(questions: bytes, settings: QuizSettings) -> QuizKey:
    bank = dict(enumerate(row.item for row in read_questions(questions) if row.item))
    return build_quiz(QuizPlan(tuple(map(FixedQuestion, bank)), settings), bank, b"seed")


async def prepare(school: DemoSchool) -> tuple[str, Session, int]:
    """Create the course. Return the invitation code, the instructor's session and the timed quiz's ID."""
    administrator = await school.create_cluster()
    teacher, student = [
        await people.add_person(administrator, person=new) for new in (INSTRUCTOR, STUDENTS[0])
    ]
    omar = await school.first_sign_in(school.nodes[0], teacher)
    course = (await courses.create_course(omar, Course("Science", "SCI", ""))).record_id
    [mia] = [row.person for row in await omar.query(list_people) if row.username == "mia"]
    await courses.enrol(omar, course=course, students=(mia,))
    await seed_light_week(omar, course, due_in_days(4, "17:00"))
    await open_exam(omar, course, key=build_key(QUESTIONS, QuizSettings()))
    content = Assignment("Animals", "Work alone.", None, due_in_days(2, "17:00"), omar.zone, 0)
    quiz_id = await publish_quiz(omar, course, content, build_key(TIMED_QUESTIONS, QuizSettings(minutes=5)))
    homework = Assignment("Fieldwork", "Count the birds.", None, due_in_days(3, "17:00"), omar.zone, 1000)
    await courses.add_assignment(omar, course=course, content=homework)
    return student.code, omar, quiz_id


async def play(folder: Path) -> None:
    school, orca = DemoSchool(folder / "school", ("A",)), Orca(folder)
    try:
        code, omar, quiz_id = await prepare(school)
        await eventually(lambda: orca.speech, "Orca to start")
        mia = BlindStudent(school, open_window(school, "A"))
        mia.orca = orca
        await mia.activate()
        await sign_in(mia, code)
        await read_week(mia)
        await take_quiz(mia)
        await take_timed_quiz(mia)
        await QuizScorer(omar, quiz_id).finish()
        await release_grades(omar, preview=await preview_release(omar, assignment=quiz_id))
        await read_grade(mia)
        await submit_file(mia, resource("courses", "sample-profile-1.pdf"))
        await mia.sign_out_and_close()
    finally:
        orca.process.kill()
        await asyncio.to_thread(school.close)


if __name__ == "__main__":
    os.environ["QT_LINUX_ACCESSIBILITY_ALWAYS_ON"] = "1"
    run_in_qt_loop(lambda: play(Path(sys.argv[1])))
