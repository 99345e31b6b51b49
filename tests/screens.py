"""A picture of every screen, light and dark, from a real school: `python -m tests.screens DIR [NAME ...]`.

With names, only the screens whose name contains one of them are written. `--display 1920x1080` takes them in
a window of that size, and `--scale 1.5` on a display that is set to 150 %, where it has less room.
"""

from __future__ import annotations

import argparse
import asyncio
import os
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

os.environ.setdefault("QT_QPA_PLATFORM", "offscreen")

from msgspec.structs import replace
from PySide6.QtWidgets import QTabWidget

from lms_desktop.client import signin
from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import staff as staff_api
from lms_desktop.client.files.documents import Slip
from lms_desktop.client.files.roster import NewPerson
from lms_desktop.client.home import today as today_api
from lms_desktop.client.people import people as people_api
from lms_desktop.client.questions.tutor import TutorState
from lms_desktop.client.session import Role
from lms_desktop.client.work import mywork as mywork_api
from lms_desktop.client.work import submit as submit_api
from lms_desktop.demo.school import DemoSchool
from lms_desktop.protocol.local import Awaited, ItemState
from lms_desktop.protocol.trials import TrialQuestion
from lms_desktop.resources import resource
from lms_desktop.school.questions import QuestionState
from lms_desktop.school.tutor import TutorMode, TutorStateRow
from lms_desktop.views.courses.dialogs import AssignmentDialog, CourseDialog
from lms_desktop.views.entry.signin import LockView, PassphraseView
from lms_desktop.views.entry.welcome import KitView, WelcomeView
from lms_desktop.views.frame.loop import Loop
from lms_desktop.views.frame.settings import PinDialog
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.machines.chooser import ChooserWindow
from lms_desktop.views.machines.machine_dialogs import ProvisioningDialog
from lms_desktop.views.people.people import AddDialog, ImportDialog
from lms_desktop.views.people.slips import SlipsDialog
from lms_desktop.views.questions.reply import PagePickerDialog
from lms_desktop.views.questions.trying import TryingDialog
from lms_desktop.views.questions.tutor import TutorSettingDialog
from lms_desktop.views.screen.page import Place
from lms_desktop.views.screen.talk import of_exchange
from lms_desktop.views.widgets.theme import PALETTES, make_application, theme
from lms_desktop.views.work.receipt import ReceiptCard
from tests.screens_administrator import administrator_screens
from tests.screens_course import course_screens, school_announcements
from tests.screens_files import file_screens, graded_file_screens
from tests.screens_grading import grading_screens
from tests.screens_materials import material_screens
from tests.screens_student import hand_in_screens, returned_screens, withdraw_screen
from tests.views import talks
from tests.views.barrier import laid_out, rendered, shown_when
from tests.views.camera import Camera
from tests.views.school import SEED_S, SIZE, open_window, page_of, person, sign_in

ROSTER = "name;login;room\nNils Holm;nils;12\n;nobody;12\nAda Berg;ada;14\nMia Again;mia;12\n"
WORDS = "marble lantern quiet orchard kayak"
ASSISTANT = "tilda"


async def before_sign_in(camera: Camera, school: DemoSchool) -> None:
    """What is seen before anybody is signed in."""
    welcome = WelcomeView("PC-01")
    for page, name in enumerate(("welcome", "create-school", "join-school")):
        welcome.turn_to(page)
        await camera.view(name, welcome)
    await camera.view("recovery-kit", KitView(Path("/home/ines/Documents/recovery-kit.pdf")))
    await camera.view("passphrase", PassphraseView("Mia Larsen", "mia", WORDS))
    window = open_window(school, "B", camera.size)
    await shown_when(lambda: not window.tasks.running)
    camera.shoot("sign-in", window)
    status = await school.seat("B").status()
    window.keep_on.show_status(replace(status, quorum=False, awaits=Awaited(2, ("A", "C", "D"))))
    camera.shoot("sign-in-cut-off", window)
    window.keep_on.show_status(status)
    window.sign_in_view.show_slip(True)
    camera.shoot("first-sign-in", window)
    window.close()
    camera.put_down()


def is_safe(card: ReceiptCard | None) -> bool:
    """Whether a receipt is there, and tells that several machines hold the work."""
    return card is not None and card.receipt.state == ItemState.SAFE


async def student(camera: Camera, school: DemoSchool) -> None:
    """Mia, at B."""
    window = open_window(school, "B", camera.size)
    await sign_in(school, window, "mia")
    session, shell = window.session, window.shell
    assert session is not None
    assert shell is not None
    camera.shoot("student-today", window)
    await camera.view("lock", LockView(session.person, has_pin=True))
    camera.put_down()
    first, *_ = await courses_api.courses(session)
    page = await courses_api.course_page(session, course=first.course)
    await camera.screen("student-course", window, Place("course", first.course))
    material = page.materials[0]
    await camera.screen(
        "reader", window, Place("material", material.material, material.content.title, first.course)
    )
    today = await today_api.student_today(session)
    due = today.due[0]
    await camera.screen("assignment", window, Place("assignment", due.assignment, due.course_title))
    sample = resource("courses", "sample-halving-1.pdf")
    checked = await submit_api.check(session, assignment=due.assignment, paths=[sample])
    hand_in = page_of(window).hand_in
    hand_in.show_checked(checked)
    camera.shoot("hand-in-check", window)
    hand_in.start_over()
    await hand_in_screens(camera, window)
    done = next(item for item in page.assignments if page.standings[item.assignment].submission)
    shell.go(Place("assignment", done.assignment, page.row.content.title))
    await rendered(window)
    await shown_when(lambda: is_safe(page_of(window).hand_in.receipt.card))
    camera.shoot("handed-in", window)
    await withdraw_screen(camera, window)
    await returned_screens(camera, window)
    await file_screens(camera, window)
    await asking(
        camera, window, Place("ask", first.course, page.row.content.title, due.assignment), material.material
    )
    await camera.screen("questions-empty", window, Place("questions"))
    questions = page_of(window)
    mine = (talks.card(state=QuestionState.ANSWERED, unread=1), talks.card(22, text=talks.ARABIC))
    questions.show_questions(mine, (talks.class_answer(), talks.class_answer(42, title=talks.LONG[:200])))
    questions.tasks.cancel()
    questions.show_thread(talks.thread(mine[0], answered=True))
    await laid_out()
    camera.shoot("questions", window)
    questions.tabs.setCurrentIndex(1)
    questions._on_answer(talks.class_answer(new=False))
    await laid_out()
    camera.shoot("questions-class", window)
    await camera.screen("grades", window, Place("grades"))
    await camera.screen("my-work", window, Place("mywork"))
    piece, *_older = (await mywork_api.my_work(session)).pieces
    name = piece.name
    await camera.screen("version", window, Place("version", piece.row.submission, name, piece.row))
    await camera.screen("brief", window, Place("brief", due.assignment, "Task", first.course))
    await camera.screen("settings", window, Place("settings"))
    shell.show_palette()
    await camera.opened("palette", window, "palette")
    shell.show_inbox()
    await camera.opened("inbox", window, "inbox")
    shell.show_waiting()
    await camera.opened("waiting", window, "waiting")
    await window.finish()
    window.close()


async def asking(camera: Camera, window: AppWindow, place: Place, material: int) -> None:
    """The tutor's screen: what the client may tell, one after the other."""
    await camera.screen("ask-empty", window, place)
    page = page_of(window)
    for name, state in talks.states().items():
        page.new_conversation()
        await rendered(window)
        page.show_tutor(TutorState("host", "B", "generative", "gpt2-sample", "ready", 0, 4, 4, ""))
        page.show_force(TutorStateRow(TutorMode.ON, "", None, 60))
        page._talk.states.append(state)
        page._on_change(0)
        await shown_when(lambda: not page._cards[0]._frame.isActive())
        camera.shoot(f"ask-{name}", window)
    page.composer.setPlainText("May the list hold the same number more than once?")
    page._answers = (talks.class_answer(),)
    page._on_edit()
    page.open_source(talks.source(document=material))
    await rendered(window)
    camera.shoot("ask-cited", window)
    page.cited.close_panel()
    page.show_force(TutorStateRow(TutorMode.OFF, "Test on Friday", talks.NOW, 60))
    page.show_tutor(TutorState("host", "B", "", "", "indexing", 0, 2, 4, ""))
    page._talk.states.append(talks.states()["answered"])
    page._on_change(1)
    page._talk.states.append(of_exchange(talks.exchange(talks.LONG, text=talks.ARABIC * 3, unsupported=())))
    page._on_change(2)
    page.composer.setPlainText(talks.LONG + " and more")
    await laid_out()
    page._scroll.verticalScrollBar().setValue(page._scroll.verticalScrollBar().maximum())
    await laid_out()
    camera.shoot("ask-off-long", window)
    page.composer.setPlainText("Who won the match?")
    page.ask_instructor(talks.states()["declined"])
    await camera.opened("ask-instructor", window, "ask_instructor")
    page._earlier = (talks.conversation_card(), talks.conversation_card(2, first=talks.LONG))
    page.show_earlier()
    await camera.opened("ask-earlier", window, "conversations")
    page.composer.clear()
    page.new_conversation()


async def answering(camera: Camera, window: AppWindow, course: int, title: str) -> None:
    """Omar's questions and his tutor."""
    assert window.shell is not None
    await camera.screen("answering-empty", window, Place("answering"))
    page = page_of(window)
    cards = (
        talks.card(text=talks.LONG),
        talks.card(22, name=talks.LONG_NAME, text=talks.ARABIC, age="5 hours"),
        talks.card(23, age="20 minutes"),
    )
    page.show_questions(cards)
    page.tasks.cancel()
    page.show_thread(talks.thread(cards[2]))
    page.reply.text.setPlainText("Yes. Say which of the two your search finds.")
    page.reply.add_page(talks.source())
    await laid_out()
    camera.shoot("answering", window)
    page.reply.to_class.setChecked(True)
    page.reply.wording.setText("May the list hold the same number twice?")
    page.thread_view._toggle_talk()
    await laid_out()
    camera.shoot("answering-class", window)
    page.reply.text.clear()
    await camera.dialog(
        "page-picker", window, PagePickerDialog(window, window.shell.context, course, lambda _: None)
    )
    await camera.screen("tutor-asked-empty", window, Place("tutor", course, title))
    page = page_of(window)
    page.asked.show_cards(
        title,
        (
            talks.conversation_card(declined=1),
            talks.conversation_card(2, name=talks.LONG_NAME, author=7, first=talks.LONG),
        ),
    )
    page.tasks.cancel()
    page.asked.show_conversation(
        talks.conversation(talks.exchange(), talks.exchange("Who won?", **talks.DECLINED))
    )
    await laid_out()
    camera.shoot("tutor-asked", window)
    page.tabs.setCurrentIndex(1)
    await laid_out()
    camera.shoot("tutor-settings", window)
    settings = page.settings.rows.rows
    trying = TryingDialog(window, window.shell.context, course, title, settings)
    tried = [
        (TrialQuestion(exchange.question), exchange)
        for exchange in (talks.exchange(), talks.exchange("Who won?", **talks.DECLINED))
    ]
    trying.questions.setPlainText("\n".join(question.question for question, _exchange in tried))
    trying.show_tried(tried)
    trying.table.select(tried[0][0])
    await camera.dialog("tutor-trying", window, trying)
    setting = settings[1]
    await camera.dialog(
        "tutor-setting", window, TutorSettingDialog(window, window.shell.context, setting, lambda: None)
    )


async def instructor(camera: Camera, school: DemoSchool) -> None:
    """Omar, at C."""
    window = open_window(school, "C", camera.size)
    await sign_in(school, window, "omar")
    session, shell = window.session, window.shell
    assert session is not None
    assert shell is not None
    camera.shoot("instructor-today", window)
    first, *_ = await courses_api.courses(session)
    page = await courses_api.course_page(session, course=first.course)
    await camera.screen("course-assignments", window, Place("course", first.course))
    tabs = window.findChild(QTabWidget, "course.tabs")
    for number, name in ((1, "course-materials"), (2, "course-announcements"), (3, "course-people")):
        tabs.setCurrentIndex(number)
        await rendered(window)
        camera.shoot(name, window)
    context = shell.context
    card = page.assignments[0]
    for name, dialog in (
        ("course-dialog", CourseDialog(window, context, page.row, lambda: None)),
        ("assignment-dialog", AssignmentDialog(window, context, first.course, card, lambda: None)),
    ):
        await camera.dialog(name, window, dialog)
    await camera.dialog("pin", window, PinDialog(window, session, shell.messages))
    await camera.screen("courses", window, Place("courses"))
    await camera.screen("settings-staff", window, Place("settings"))
    place = Place("grading", page.assignments[0].assignment, page.row.content.title)
    await camera.screen("grading", window, place)
    shell.show_keys()
    await camera.opened("keyboard", window, "shortcuts")
    grading = page_of(window)
    grading.form.points.setText("17.5")
    grading.form.points.textEdited.emit("17.5")
    grading.form.feedback.setPlainText("Good: every step is shown. Say in part B why the loop must end.")
    grading.release()
    await camera.opened("release", window, "release")
    await grading_screens(camera, window)
    await graded_file_screens(camera, window)
    rows = grading.list.rows.rows
    grading.list.select(next(row.student for row in rows if not row.versions))
    await rendered(window)
    camera.shoot("grading-nothing-handed-in", window)
    await camera.screen("gradebook", window, Place("gradebook", first.course, page.row.content.title))
    await course_screens(camera, window, page)
    await material_screens(camera, school, window)
    await answering(camera, window, first.course, page.row.content.title)
    await window.finish()
    window.close()


async def add_assistant(school: DemoSchool) -> None:
    """Let an instructor who teaches nothing assist a group of Omar's first course, unless she does."""
    if any(one.login == ASSISTANT for one in school.people):
        return
    seat = school.seat("A")
    ines, omar = [
        await signin.sign_in(
            seat.link, login=login, passphrase=person(school, login).passphrase, user_data=seat.user_data
        )
        for login in ("ines", "omar")
    ]
    slip = await people_api.add_person(ines, person=NewPerson(ASSISTANT, "Tilda Moe", Role.INSTRUCTOR))
    tilda = await school.first_sign_in(seat, slip)
    first, *_ = await courses_api.courses(omar)
    page = await courses_api.course_page(omar, course=first.course)
    await staff_api.save_group(
        omar,
        course=first.course,
        group=None,
        title="Monday",
        students=[member.person for member in page.members if not member.staff][:2],
        assistants=[tilda.person.number],
    )
    for session in (ines, omar, tilda):
        session.sign_out()


async def assistant(camera: Camera, school: DemoSchool) -> None:
    """Tilda, at A."""
    window = open_window(school, "A", camera.size)
    await sign_in(school, window, ASSISTANT)
    assert window.session is not None
    camera.shoot("assistant-today", window)
    first, *_ = await courses_api.courses(window.session)
    page = await courses_api.course_page(window.session, course=first.course)
    await camera.screen("assistant-course", window, Place("course", first.course))
    window.findChild(QTabWidget, "course.tabs").setCurrentIndex(3)
    await rendered(window)
    camera.shoot("assistant-people", window)
    work, title = page.assignments[0], page.row.content.title
    for screen, number in (
        ("grading", work.assignment),
        ("roll", work.assignment),
        ("gradebook", first.course),
        ("tutor", first.course),
        ("answering", 0),
    ):
        await camera.screen(f"assistant-{screen}", window, Place(screen, number, title))
    await window.finish()
    window.close()


async def administrator(camera: Camera, school: DemoSchool, folder: Path) -> None:
    """Ines, at A."""
    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "ines")
    session, shell = window.session, window.shell
    assert session is not None
    assert shell is not None
    camera.shoot("administrator-today", window)
    await camera.screen("people", window, Place("people"))
    await camera.screen("backup", window, Place("backup"))
    roster = folder / "class-2b.csv"
    roster.write_text(ROSTER, "utf-8")
    preview = await people_api.preview_roster(session, path=roster)
    await camera.dialog("import", window, ImportDialog(window, shell.context, preview))
    slips = tuple(
        Slip(new.name, new.login, new.role, "marble lantern quiet orchard tunnel breeze", "")
        for new in preview.roster.people
    )
    await camera.dialog("person-dialog", window, AddDialog(window, shell.context, lambda _: None))
    await camera.dialog("slips", window, SlipsDialog(window, shell.context, slips))
    await administrator_screens(camera, window, shell.context, session)
    first, *_ = await courses_api.courses(session)
    await school_announcements(camera, window, first.course)
    await camera.dialog("provisioning", window, ProvisioningDialog(window, shell.context))
    await window.finish()
    window.close()


async def chooser(camera: Camera, school: DemoSchool) -> None:
    """The demo's first window."""
    window = ChooserWindow(school)
    window.show()
    await shown_when(lambda: not window.tasks.running)
    camera.shoot("demo-chooser", window)
    window.finish()
    window.close()


async def take_all(
    folder: Path, wanted: list[str], say: Callable[[str], None], size: tuple[int, int] = SIZE
) -> list[Path]:
    """Seed a school and write every picture; returns their paths."""
    taken: list[Path] = []
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as work:
        school = DemoSchool(Path(work))
        try:
            await asyncio.wait_for(school.seed(say), SEED_S)
            await add_assistant(school)
            for scheme in PALETTES:
                theme.apply(scheme)
                camera = Camera(folder / scheme, wanted, size)
                await before_sign_in(camera, school)
                await student(camera, school)
                await instructor(camera, school)
                await assistant(camera, school)
                await administrator(camera, school, Path(work))
                await chooser(camera, school)
                taken += camera.taken
        finally:
            await asyncio.to_thread(school.close)
    return taken


def main(arguments: list[str]) -> int:
    """Run from the command line; returns the exit status."""
    parser = argparse.ArgumentParser(prog="python -m tests.screens", description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("names", nargs="*")
    parser.add_argument("--scale", type=float, default=1.0)
    parser.add_argument("--display", default="x".join(map(str, SIZE)))
    options = parser.parse_intermixed_args(arguments)
    os.environ["QT_SCALE_FACTOR"] = str(options.scale)
    width, height = (round(int(pixels) / options.scale) for pixels in options.display.split("x"))
    size = (width, height)
    app = make_application()
    loop = Loop(app)
    asyncio.set_event_loop(loop)
    with loop:
        taken = loop.run_until_complete(take_all(options.folder, options.names, print, size))
    print(f"{len(taken)} pictures in {options.folder}")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
