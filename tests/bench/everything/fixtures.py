"""Content that only a few steps need, added while they run. It is not timed."""

import asyncio
import io
import random
from pathlib import Path
from typing import TYPE_CHECKING

from PIL import Image
from reportlab.lib.utils import ImageReader
from reportlab.pdfgen.canvas import Canvas

from lms_desktop.assessment.paper.layout import PrintLayout
from lms_desktop.assessment.prompts import Response
from lms_desktop.client.courses.course import add_assignment
from lms_desktop.client.courses.drafts import publish
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.paper.print_runs import save_print_run
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.publishing import load_quiz
from lms_desktop.client.report_cards import issuing, signing
from lms_desktop.client.report_cards.class_cards import load_card_sheet
from lms_desktop.client.session import Session
from lms_desktop.client.signin.signin import sign_in
from lms_desktop.demo.content.programming import publish_programming
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.gradebook.gradebook import list_gradebook_students
from tests.bench.school_year.school import SchoolYear, now_ms
from tests.e2e.lab import submit_file
from tests.support.courses.course_items import add_material
from tests.support.paper.paper import print_bubble_test, scan, scanner_pdf, write_copies
from tests.support.paper.paper_quizzes import ITEMS, publish_test
from tests.support.paper.piles import add_paper_test
from tests.support.paper.quiz_scripts import scan_script
from tests.support.small_school.programming import start_workspace

if TYPE_CHECKING:
    from tests.bench.everything.window import TimedWindow

CLASS_SIZE = 30
SLIDES = 12
PROGRAM = "".join(f"def add_{n}(x):\n    return x + {n}\n\n\n" for n in range(50)) + "print(add_1(1))\n"


def write_scans(path: Path, copies: bytes, layout: PrintLayout) -> None:
    """Write a scanner's PDF of printed copies that simulated students have marked."""
    rng = random.Random(1)
    path.write_bytes(scanner_pdf([scan(page.image, rng) for page in write_copies(copies, layout, 1)]))


async def _sign_in(app: TimedWindow, username: str = "teacher") -> Session:
    passphrase = SchoolYear.load(app.folder).passphrases[username]
    user_data = app.folder / "others"
    return await sign_in(app.session.link, username=username, passphrase=passphrase, user_data=user_data)


async def _list_students(teacher: Session, course_id: int) -> list[int]:
    return [
        row.student for row in await teacher.query(list_gradebook_students, course_id, teacher.person.number)
    ]


async def add_printed_test(app: TimedWindow) -> None:
    """Publish `printed`, print it for one class, and write their scans."""
    course_id = app.ids["course"]
    app.ids["printed"] = await add_paper_test(app.session, course_id)
    students = (await _list_students(app.session, course_id))[:CLASS_SIZE]
    test = await asyncio.to_thread(print_bubble_test, 9, len(students))
    await save_print_run(
        app.session, test.layout, course=course_id, assignment=app.ids["printed"], students=students
    )
    write_scans(app.folder / "class.pdf", test.copies, test.layout)


async def add_scanned_quiz(app: TimedWindow) -> None:
    """Publish `scanned`, with a script for each student. Every tenth has unclear marks."""
    if "scanned" in app.ids:
        return
    teacher = await _sign_in(app)
    work = await publish_test(teacher, app.ids["course"], kinds=tuple(ITEMS))
    app.ids["scanned"] = work.row.assignment
    quiz = await load_quiz(teacher, work.row.assignment)
    for number, student in enumerate(await _list_students(teacher, quiz.course)):
        await scan_script(teacher, quiz, student, {}, () if number % 10 else ("single_choice",))
    teacher.sign_out()


async def add_program(app: TimedWindow) -> None:
    """Publish `program`, whose starter file has 200 lines."""
    if "program" in app.ids:
        return
    teacher = await _sign_in(app)
    path = app.folder / "main.py"
    path.write_text(PROGRAM)
    content = Assignment("Program", "Add.", None, now_ms() + DAY, teacher.zone, 2000)
    sent = await add_assignment(teacher, course=app.ids["course"], content=content, paths=[path])
    app.ids["program"] = sent.record_id
    teacher.sign_out()


async def add_python_work(app: TimedWindow) -> None:
    """Publish `python`, with tests. `python_student` has saved work, and has submitted `python_version`."""
    if "python" in app.ids:
        return
    teacher = await _sign_in(app)
    app.ids["python"] = assignment = await publish_programming(teacher, app.ids["course"], now_ms() + DAY)
    student = await _sign_in(app, SchoolYear.load(app.folder).courses[0].roster[1])
    workspace = await start_workspace(student, assignment)
    await submit_file(student, assignment, workspace.folder.path / "main.py")
    app.ids["python_student"] = student.person.number
    (row,) = (await load_grading_list(teacher, assignment=assignment, students=[student.person.number])).rows
    app.ids["python_version"] = row.current_version
    student.sign_out()
    teacher.sign_out()


async def add_examples(app: TimedWindow) -> None:
    """Publish `examples`, a page with 20 Python blocks. Each stops with an error."""
    teacher = await _sign_in(app)
    text = "\n\n".join(f"Example {n}\n\n```python\nprint({n} + total)\n```" for n in range(20))
    sent = await publish(teacher, course=app.ids["course"], content=Material("Examples", text=text))
    app.ids["examples"] = sent.record_id
    teacher.sign_out()


async def release_own_card(app: TimedWindow) -> None:
    """Give the student a report card for `term`."""
    teacher = await _sign_in(app)
    (term,) = await load_terms(teacher)
    app.ids["term"] = term.id
    grades = await issuing.load_term_sheet(teacher, course=app.ids["course"], term=term)
    own = [line for line in grades.lines if line.student == app.ids["student"]]
    (await issuing.issue_reports(teacher, grades, own)).raise_if_rejected()
    cards = await load_card_sheet(teacher, course=app.ids["form"], term=term)
    own_cards = [line for line in cards.lines if line.student == app.ids["student"]]
    await signing.release_cards(teacher, await signing.sign_cards(teacher, cards, own_cards))
    teacher.sign_out()


async def start_attempts(app: TimedWindow) -> None:
    """Let a class answer half of `open_quiz`. The first student starts it in a step of their own."""
    for username in SchoolYear.load(app.folder).courses[0].roster[1:CLASS_SIZE]:
        student = await _sign_in(app, username)
        attempt = await start_attempt(student, app.ids["open_quiz"])
        for prompt in attempt.prompts[::2]:
            attempt.answer(Response(prompt.item, ("0",)))
        await attempt.close()
        student.sign_out()


async def add_team_work(app: TimedWindow) -> None:
    """Publish `team_work`, and submit it as the first student. The next three are `members`."""
    submitter = await _sign_in(app, "student0")
    students = await _list_students(app.session, app.ids["course"])
    app.ids["members"] = [student for student in students if student != submitter.person.number][:3]
    content = Assignment("Poster", "", None, now_ms() + DAY, app.session.zone, 1000, allows_partners=True)
    sent = await add_assignment(app.session, course=app.ids["course"], content=content)
    app.ids["team_work"] = sent.record_id
    await submit_file(submitter, sent.record_id, app.folder / "kit.pdf")
    submitter.sign_out()


async def release_own_quiz(app: TimedWindow) -> None:
    """Score and release the student's `quiz`, unless the grader's steps have done so."""
    teacher = await _sign_in(app)
    students = [app.ids["student"]]
    (row,) = (await load_grading_list(teacher, assignment=app.ids["quiz"], students=students)).rows
    if row.released is None:
        await QuizScorer(teacher, app.ids["quiz"], students=students).score()
        await release_grades(teacher, preview=await preview_release(teacher, assignment=app.ids["quiz"]))
    teacher.sign_out()


async def add_slides(app: TimedWindow) -> None:
    """Publish `slides`: a PDF with a title, some lines and a photograph on each."""
    path = app.folder / "slides.pdf"
    canvas = Canvas(str(path), pagesize=(960, 540))
    for number in range(SLIDES):
        photo = io.BytesIO()
        Image.effect_noise((800, 600), 20 + number).convert("RGB").save(photo, "JPEG")
        canvas.drawImage(ImageReader(photo), 520, 120, 400, 300)
        canvas.setFontSize(24)
        for line in range(8):
            canvas.drawString(40, 460 - 50 * line, f"Point {line} of slide {number}")
        canvas.showPage()
    canvas.save()
    sent = await add_material(app.session, course=app.ids["course"], content=Material("Slides"), paths=[path])
    app.ids["slides"] = sent.record_id


def open_projector(app: TimedWindow) -> None:
    """Open the second screen's window, at the size of a full HD projector."""
    from lms_desktop.views.lessons.projector import ProjectorWindow  # or else an earlier step would import it

    projector = ProjectorWindow(app.window.shell, app.page.context, app.ids["course"])
    projector.show_on(app.window.screen())
    projector.showNormal()
    projector.resize(1920, 1080)
