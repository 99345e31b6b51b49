"""Take screenshots of every page in both themes: `python -m tests.screens DIR [NAME ...]`.

NAME filters the screenshots by substring. `--display 1920x1080` sets the window size and `--scale 1.5`
simulates 150% display scaling.
"""

import argparse
import asyncio
import os
import tempfile
from pathlib import Path

from tests.screens.data_protection import download_screen
from tests.screens.languages import PSEUDO, use_language
from tests.screens.paper_pile import paper_pile_screens
from tests.screens.paper_printing import paper_printing_screens
from tests.screens.plan import plan_screens
from tests.screens.rubrics import rubric_screens
from tests.screens.workspace import workspace_screens
from tests.views.course_page import show_tab

os.environ.setdefault("QT_QPA_PLATFORM", "offscreen")

from msgspec.structs import replace
from PySide6.QtGui import QAction

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.assessment.walkthrough import Walkthrough
from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import staff as staff_api
from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.home_access.pairing import Pairing
from lms_desktop.client.overview import dashboard as dashboard_api
from lms_desktop.client.people import people as people_api
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.people.recovery_kit import build_kit_text
from lms_desktop.client.people.roster import importer
from lms_desktop.client.session import Role, Session
from lms_desktop.client.signin import signin
from lms_desktop.client.submissions import my_submissions as history_api
from lms_desktop.client.submissions import submit as submit_api
from lms_desktop.client.tutor.chat import state_from_exchange
from lms_desktop.client.tutor.insights import group_questions
from lms_desktop.client.tutor.practice_queue import QuizQuestion
from lms_desktop.client.tutor.self_check import SelfCheck, Topic
from lms_desktop.client.tutor.study import Suggestion, Suggestions
from lms_desktop.client.tutor.tutor import TutorState
from lms_desktop.demo.content.guided_practice import PROBLEMS
from lms_desktop.demo.launcher.window import DemoLauncherWindow
from lms_desktop.demo.school import DemoSchool
from lms_desktop.protocol.local import ItemState, QuorumShortfall
from lms_desktop.protocol.question_lists import TrialQuestion
from lms_desktop.resources import resource
from lms_desktop.school.messages.threads import ThreadState
from lms_desktop.school.quizzes.quizzes import QuizRow
from lms_desktop.school.tutor.tutor import TutorMode, TutorPolicyRow
from lms_desktop.trust.keyring import RecoveryKey, generate_invitation_code
from lms_desktop.views.courses.dialogs import CourseDialog
from lms_desktop.views.home_access.pairing import PairDeviceDialog, PairingCodeDialog
from lms_desktop.views.machines.kit_sheet import RecoveryKitDialog
from lms_desktop.views.machines.machine_dialogs import ProvisioningDialog
from lms_desktop.views.messages.new_message import NewMessageDialog
from lms_desktop.views.messages.reply_form import PagePickerDialog
from lms_desktop.views.people.invitations import InvitationsDialog
from lms_desktop.views.people.people import AddPersonDialog
from lms_desktop.views.people.roster_import import ImportRosterDialog
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.event_loop import QtEventLoop
from lms_desktop.views.shell.settings import PinDialog
from lms_desktop.views.shell.window import AppWindow
from lms_desktop.views.signin.signin import LockView, PassphraseView
from lms_desktop.views.signin.welcome import WelcomeView
from lms_desktop.views.submissions.receipt import ReceiptCard
from lms_desktop.views.tutor.class_answer_dialog import ClassAnswerDialog
from lms_desktop.views.tutor.tutor_management import TutorSettingDialog
from lms_desktop.views.tutor.tutor_trial import TutorTrialDialog
from lms_desktop.views.widgets.theme import PALETTES, make_application, theme
from tests.screens.administrator import administrator_screens
from tests.screens.after_school import after_school_screens
from tests.screens.attempts import capture_attempt
from tests.screens.attendance import attendance_screens
from tests.screens.course import course_screens, school_announcements
from tests.screens.discussions import discussion_screens
from tests.screens.files import file_screens, graded_file_screens
from tests.screens.grading import grading_screens
from tests.screens.item_bank import item_bank_screens
from tests.screens.materials import material_screens
from tests.screens.paper_scoring import paper_scoring_screens
from tests.screens.programming import programming_screens
from tests.screens.quiz_results import quiz_result_screens
from tests.screens.report_cards import report_card_screens
from tests.screens.returned_scripts import returned_script_screens
from tests.screens.script_grading import script_grading_screens
from tests.screens.student import (
    catching_up_screen,
    feedback_file_screens,
    submission_screens,
    withdraw_screen,
)
from tests.support.small_school.seed import seed_small_school
from tests.views import sample_conversations
from tests.views.barrier import wait_for_layout, wait_for_render, wait_until_shown
from tests.views.camera import Camera
from tests.views.school import (
    SEED_TIMEOUT_S,
    WINDOW_SIZE,
    current_page,
    get_demo_person,
    open_window,
    sign_in,
)

ROSTER = """First name;Last name;Email;Role;Class
Nils;Holm;nils.holm@example.org;student;10B
Ada;Berg;;student;10B
Søren;Lund;;student;10B
Grace;Okafor;g.okafor@example.org;teacher;10B
;;nobody@example.org;student;10B
"""
PASSPHRASE = "marble lantern quiet orchard kayak"
ASSISTANT = "tilda"


async def capture_sign_in(camera: Camera, school: DemoSchool) -> None:
    welcome = WelcomeView("PC-01")
    for page, name in enumerate(("welcome", "create-school", "join-school")):
        welcome.show_page(page)
        await camera.capture_view(name, welcome)
    await camera.capture_view("passphrase", PassphraseView("Mia Larsen", "mia", PASSPHRASE))
    window = open_window(school, "B", camera.size)
    await wait_until_shown(lambda: not window.tasks.running)
    camera.capture("sign-in", window)
    kit = build_kit_text(RecoveryKey.generate(), "Harbour School", b"", "Ines Dahl", "ines", "")
    dialog = RecoveryKitDialog(window, kit, window.user_data, window.messages)
    dialog.open()
    await wait_until_shown(dialog.isVisible)
    camera.capture("recovery-kit", window, dialog)
    dialog.reject()
    status = await school.node("B").status()
    window.shutdown_guard.show_status(
        replace(status, quorum=False, quorum_shortfall=QuorumShortfall(2, ("A", "C", "D")))
    )
    camera.capture("sign-in-offline", window)
    window.shutdown_guard.show_status(status)
    window.sign_in_view.set_invitation_mode(True)
    camera.capture("first-sign-in", window)
    window.close()
    camera.release_views()


def is_durable(card: ReceiptCard | None) -> bool:
    """Return whether the card shows a receipt for a fully replicated submission."""
    return card is not None and card.receipt.state == ItemState.DURABLE


async def capture_student(camera: Camera, school: DemoSchool) -> None:
    window = open_window(school, "B", camera.size)
    await sign_in(school, window, "mia")
    session, shell = window.session, window.shell
    assert session is not None
    assert shell is not None
    camera.capture("student-dashboard", window)
    await camera.capture_view("lock", LockView(session.person, has_pin=True))
    camera.release_views()
    first, *_ = await courses_api.list_courses(session)
    page = await courses_api.load_course_details(session, course=first.course)
    await camera.capture_page("student-course", window, Route("course", first.course))
    material = page.materials[0]
    await camera.capture_page(
        "viewer", window, Route("material", material.material, material.course_title, first.course)
    )
    dashboard = await dashboard_api.load_student_overview(session)
    due = dashboard.due[0]
    await camera.capture_page("assignment", window, Route("assignment", due.assignment, due.course_title))
    sample = resource("courses", "sample-halving-1.pdf")
    checked = await submit_api.prepare_submission(session, assignment=due.assignment, paths=[sample])
    submit_panel = current_page(window).submit_panel
    submit_panel.selection.show_selection(checked)
    await wait_for_render(window)
    camera.capture("submission-review", window)
    submit_panel.selection.start_over()
    await submission_screens(camera, window)
    done = next(item for item in page.assignments if page.statuses[item.assignment].submission)
    shell.navigate(Route("assignment", done.assignment, page.row.content.title))
    await wait_for_render(window)
    await wait_until_shown(lambda: is_durable(current_page(window).submit_panel.receipt.card))
    camera.capture("submitted", window)
    await catching_up_screen(camera, window)
    await withdraw_screen(camera, window)
    await feedback_file_screens(camera, window)
    await file_screens(camera, window)
    await capture_tutor(
        camera, window, Route("ask", first.course, page.row.content.title, due.assignment), material.material
    )
    await camera.capture_page("messages-empty", window, Route("questions"))
    questions = current_page(window)
    own_threads = (
        sample_conversations.card(state=ThreadState.ANSWERED, unread=1),
        sample_conversations.card(22, text=sample_conversations.ARABIC),
    )
    questions.show_questions(
        own_threads,
        (
            sample_conversations.class_answer(),
            sample_conversations.class_answer(42, title=sample_conversations.LONG_QUESTION[:200]),
        ),
    )
    questions.tasks.cancel()
    questions.show_thread(sample_conversations.thread(own_threads[0], answered=True))
    await wait_for_layout()
    camera.capture("messages", window)
    questions.tabs.setCurrentIndex(1)
    questions._on_answer(sample_conversations.class_answer(new=False))
    await wait_for_layout()
    camera.capture("class-answers", window)
    await camera.capture_page("grades", window, Route("grades"))
    await camera.capture_page("calendar", window, Route("calendar"))
    submission, *_older = (await history_api.load_submission_history(session)).entries
    name = submission.name
    await camera.capture_page(
        "version", window, Route("version", submission.row.submission, name, submission.row)
    )
    await camera.capture_page(
        "attachments", window, Route("attachments", due.assignment, "Task", first.course)
    )
    await camera.capture_page("settings", window, Route("settings"))
    settings = current_page(window)
    pairing = Pairing("https://homework.example.org/#pair=7K2QD-M9XWA-4TRB0-HZ6NE", bytes(32), bytes(32))
    await download_screen(camera, window, settings.context)
    await camera.capture_dialog("pair-device", window, PairDeviceDialog(settings, settings.context))
    await camera.capture_dialog(
        "pairing-code", window, PairingCodeDialog(settings, settings.context, pairing)
    )
    shell.show_palette()
    await camera.capture_open_dialog("palette", window, "palette")
    window.show_help(window)
    await camera.capture_open_dialog("help", window, "help")
    shell.show_status_history()
    await camera.capture_open_dialog("status-history", window, "status_history")
    shell.show_sync_status()
    await camera.capture_open_dialog("sync-status", window, "waiting")
    await window.shutdown()
    window.close()


def sample_check(session: Session, course: int) -> SelfCheck:
    """Return a **Check yourself** that shows its first hint."""
    item = PROBLEMS[1]
    quiz = QuizRow(course, 1, "Practice: counting steps", 0, QuizSettings(practice=True), b"", None, (), ())
    check = SelfCheck(session, course, Topic("binary search", frozenset(), frozenset()))
    check.queue.append(QuizQuestion(quiz, item, item.prompt(), None, ""))
    check.is_open = True
    check.needs_retry = True
    check.walkthrough = Walkthrough(item, None)
    return check


async def capture_tutor(camera: Camera, window: AppWindow, route: Route, material: int) -> None:
    """Capture the tutor page in each of its states."""
    await camera.capture_page("ask-empty", window, route)
    page = current_page(window)
    questions = (
        Suggestion("Can you explain merge sort?"),
        Suggestion(sample_conversations.LONG_QUESTION[:150]),
    )
    page._empty.show_suggestions(Suggestions("Week 6: Sorting", questions), print)
    await wait_for_layout()
    camera.capture("ask-suggestions", window)
    states = sample_conversations.states()
    page._chat.checks[0] = sample_check(page.session, route.key)
    page._chat.states.append(states["extractive"])
    page._on_change(0)
    await wait_for_layout()
    camera.capture("ask-check", window)
    states["answered"] = states.pop("answered")  # last, so that it is shown beside the cited page
    for name, state in states.items():
        page.new_conversation()
        await wait_for_render(window)
        page.show_tutor_state(TutorState("host", "B", "generative", "gpt2-sample", "ready", 0, 4, 4, ""))
        page.show_setting(TutorPolicyRow(TutorMode.ON, "", None, 60))
        page._chat.states.append(state)
        page._on_change(0)
        await wait_until_shown(lambda: not page._cards[0]._redraw_timer.isActive())
        camera.capture(f"ask-{name}", window)
    page.composer.setPlainText("May the list hold the same number more than once?")
    page.open_source(sample_conversations.source(document=material))
    await wait_for_render(window)
    camera.capture("ask-cited", window)
    page.cited.close_panel()
    page.show_setting(TutorPolicyRow(TutorMode.OFF, "Test on Friday", sample_conversations.NOW, 60))
    page.show_tutor_state(TutorState("host", "B", "", "", "indexing", 0, 2, 4, ""))
    page._chat.states.append(sample_conversations.states()["answered"])
    page._on_change(1)
    page._chat.states.append(
        state_from_exchange(
            sample_conversations.exchange(
                sample_conversations.LONG_QUESTION, text=sample_conversations.ARABIC * 3, unsupported=()
            )
        )
    )
    page._on_change(2)
    page.composer.setPlainText(sample_conversations.LONG_QUESTION + " and more")
    await wait_for_layout()
    page._scroll.verticalScrollBar().setValue(page._scroll.verticalScrollBar().maximum())
    await wait_for_layout()
    camera.capture("ask-off-long", window)
    page.composer.setPlainText("Who won the match?")
    page.ask_instructor(sample_conversations.states()["declined"])
    await camera.capture_open_dialog("ask-instructor", window, "ask_instructor")
    page._history = (
        sample_conversations.conversation_card(),
        sample_conversations.conversation_card(2, first=sample_conversations.LONG_QUESTION),
    )
    page.show_history()
    await camera.capture_open_dialog("ask-history", window, "conversations")
    page.composer.clear()
    page.new_conversation()


async def capture_staff_messages(camera: Camera, window: AppWindow, course: int, title: str) -> None:
    """Capture the instructor's messages and tutor settings."""
    assert window.shell is not None
    await camera.capture_page("staff-messages-empty", window, Route("staff_questions"))
    page = current_page(window)
    cards = (
        sample_conversations.card(text=sample_conversations.LONG_QUESTION),
        sample_conversations.card(
            22, name=sample_conversations.LONG_NAME, text=sample_conversations.ARABIC, age="5 hours"
        ),
        sample_conversations.card(23, age="20 minutes"),
    )
    page.show_questions(cards)
    page.tasks.cancel()
    page.show_thread(sample_conversations.thread(cards[2]))
    page.reply.text.setPlainText("Yes. Say which of the two your search finds.")
    page.reply.add_page(sample_conversations.source())
    await wait_for_layout()
    camera.capture("staff-messages", window)
    page.reply.to_class.setChecked(True)
    page.reply.public_question.setText("May the list hold the same number twice?")
    page.thread_view._toggle_conversation()
    await wait_for_layout()
    camera.capture("staff-messages-class", window)
    await camera.capture_dialog("new-message", window, NewMessageDialog(page, page.context))
    page.reply.text.clear()
    await camera.capture_dialog(
        "page-picker", window, PagePickerDialog(window, window.shell.context, course, lambda _: None)
    )
    await camera.capture_page("tutor-conversations-empty", window, Route("tutor", course, title))
    page = current_page(window)
    page.conversations.show_conversations(
        title,
        (
            sample_conversations.conversation_card(declined=1),
            sample_conversations.conversation_card(
                2, name=sample_conversations.LONG_NAME, author=7, first=sample_conversations.LONG_QUESTION
            ),
        ),
    )
    page.tasks.cancel()
    page.conversations.show_conversation(
        sample_conversations.conversation(
            sample_conversations.exchange(),
            sample_conversations.exchange("Who won?", **sample_conversations.DECLINED),
        )
    )
    await wait_for_layout()
    camera.capture("tutor-conversations", window)
    absent = {**sample_conversations.DECLINED, "reason_code": "not_in_material"}
    asked = (
        sample_conversations.exchange(),
        sample_conversations.exchange("What is a hash table?", **absent),
        sample_conversations.exchange("why halve it tho", **sample_conversations.UNCONFIRMED),
    )
    page.insights.show_insights(
        group_questions(asked, {asked[0].author}), (sample_conversations.class_answer(),), is_staff=True
    )
    page.tabs.setCurrentWidget(page.insights)
    await wait_for_layout()
    camera.capture("tutor-insights", window)
    class_answer = ClassAnswerDialog(window, window.shell.context, page.insights.not_covered.rows.rows[0])
    await camera.capture_dialog("tutor-class-answer", window, class_answer)
    page.tabs.setCurrentIndex(1)
    await wait_for_layout()
    camera.capture("tutor-settings", window)
    settings = page.settings.rows.rows
    trial_dialog = TutorTrialDialog(window, window.shell.context, course, title, settings)
    trials = [
        (TrialQuestion(exchange.question), exchange)
        for exchange in (
            sample_conversations.exchange(),
            sample_conversations.exchange("Who won?", **sample_conversations.DECLINED),
        )
    ]
    trial_dialog.questions.setPlainText("\n".join(question.question for question, _exchange in trials))
    trial_dialog.show_results(trials)
    trial_dialog.table.select(trials[0][0])
    await camera.capture_dialog("tutor-test", window, trial_dialog)
    setting = settings[1]
    await camera.capture_dialog(
        "tutor-setting", window, TutorSettingDialog(window, window.shell.context, setting, lambda: None)
    )


async def capture_instructor(camera: Camera, school: DemoSchool) -> None:
    window = open_window(school, "C", camera.size)
    await sign_in(school, window, "omar")
    session, shell = window.session, window.shell
    assert session is not None
    assert shell is not None
    camera.capture("instructor-dashboard", window)
    first, *_ = await courses_api.list_courses(session)
    page = await courses_api.load_course_details(session, course=first.course)
    await camera.capture_page("course-people", window, Route("course", first.course, item="people"))
    context = shell.context
    card = next(row for row in page.assignments if not row.archived)
    await camera.capture_dialog(
        "course-dialog", window, CourseDialog(window, context, page.row, lambda: None)
    )
    await camera.capture_dialog("pin", window, PinDialog(window, session, shell.messages))
    await camera.capture_page("courses", window, Route("courses"))
    await camera.capture_page("settings-staff", window, Route("settings"))
    route = Route("grading", card.assignment, page.row.content.title)
    await camera.capture_page("grading", window, route)
    shell.show_shortcuts()
    await camera.capture_open_dialog("keyboard", window, "shortcuts")
    grading = current_page(window)
    grading.list.select(
        next(row.student for row in grading.list.rows.rows if row.versions and not row.released)
    )
    await wait_for_render(window)
    grading.form.points.setText("17.5")
    grading.form.points.textEdited.emit("17.5")
    grading.form.feedback.setPlainText("Good: every step is shown. Say in part B why the loop must end.")
    grading.release()
    await camera.capture_open_dialog("release", window, "release")
    await grading_screens(camera, window)
    await graded_file_screens(camera, window)
    await rubric_screens(camera, school, window)
    rows = grading.list.rows.rows
    grading.list.select(next(row.student for row in rows if row.released))
    await wait_for_render(window)
    grading.annotated.select(grading.annotated.annotations[0])
    camera.capture("grading-annotations", window)
    grading.list.select(next(row.student for row in rows if not row.versions))
    await wait_for_render(window)
    camera.capture("grading-not-submitted", window)
    await programming_screens(camera, school, window)
    await camera.capture_page("gradebook", window, Route("gradebook", first.course, page.row.content.title))
    for name in ("scheme", "statistics"):
        current_page(window).findChild(QAction, f"gradebook.more.{name}").trigger()
        await camera.capture_open_dialog(f"gradebook-{name}", window, name)
    current_page(window).findChild(QAction, "gradebook.export.canvas").trigger()
    await camera.capture_open_dialog("gradebook-export", window, "grade_export")
    await camera.capture_page(
        "course-grades", window, Route("course_grades", first.course, item=rows[0].student)
    )
    await camera.capture_page("student-page", window, Route("student_page", rows[0].student, rows[0].name))
    await camera.capture_page("needs-attention", window, Route("attention", 0, "Needs attention"))
    await course_screens(camera, window, page)
    await item_bank_screens(camera, window)
    await material_screens(camera, school, window)
    await plan_screens(camera, school, window)
    await attendance_screens(camera, window, first.course)
    await workspace_screens(camera, school, window, first.course)
    await capture_staff_messages(camera, window, first.course, page.row.content.title)
    await window.shutdown()
    window.close()


async def add_assistant(school: DemoSchool) -> None:
    """Add a teaching assistant to a group in the first course, unless she already exists."""
    if any(member.username == ASSISTANT for member in school.people):
        return
    node = school.node("A")
    ines, omar = [
        await signin.sign_in(
            node.link,
            username=username,
            passphrase=get_demo_person(school, username).passphrase,
            user_data=node.user_data,
        )
        for username in ("ines", "omar")
    ]
    invitation = await people_api.add_person(ines, person=NewPerson(ASSISTANT, "Tilda Moe", Role.INSTRUCTOR))
    tilda = await school.first_sign_in(node, invitation)
    first, *_ = await courses_api.list_courses(omar)
    page = await courses_api.load_course_details(omar, course=first.course)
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


async def capture_assistant(camera: Camera, school: DemoSchool) -> None:
    window = open_window(school, "A", camera.size)
    await sign_in(school, window, ASSISTANT)
    assert window.session is not None
    camera.capture("assistant-dashboard", window)
    first, *_ = await courses_api.list_courses(window.session)
    page = await courses_api.load_course_details(window.session, course=first.course)
    await camera.capture_page("assistant-course", window, Route("course", first.course))
    await show_tab(window, "people")
    camera.capture("assistant-people", window)
    work, title = next(row for row in page.assignments if not row.archived), page.row.content.title
    for screen, number in (
        ("grading", work.assignment),
        ("coursework", work.assignment),
        ("gradebook", first.course),
        ("tutor", first.course),
        ("staff_questions", 0),
    ):
        await camera.capture_page(f"assistant-{screen}", window, Route(screen, number, title))
    await window.shutdown()
    window.close()


async def capture_administrator(camera: Camera, school: DemoSchool, folder: Path) -> None:
    window = open_window(school, "A", camera.size)
    await sign_in(school, window, "ines")
    session, shell = window.session, window.shell
    assert session is not None
    assert shell is not None
    camera.capture("administrator-dashboard", window)
    await camera.capture_page("class-setup", window, Route("class_setup"))
    await camera.capture_page("next-year", window, Route("next_year"))
    await camera.capture_page("people", window, Route("people"))
    await camera.capture_page("backup", window, Route("backup"))
    roster = folder / "class-2b.csv"
    roster.write_text(ROSTER, "utf-8")
    preview = await importer.preview_students(session, path=roster)
    await camera.capture_dialog(
        "import",
        window,
        ImportRosterDialog(window, shell.context, roster.name, await importer.open_roster(roster)),
    )
    invitations = tuple(
        PrintableInvitation(new.name, new.username, new.role, generate_invitation_code(), "", ("10B",))
        for new in (newcomer.person for newcomer in preview.new)
    )
    await camera.capture_dialog(
        "person-dialog", window, AddPersonDialog(window, shell.context, lambda _: None)
    )
    await camera.capture_dialog("invitations", window, InvitationsDialog(window, shell.context, invitations))
    await administrator_screens(camera, window, shell.context, session)
    first, *_ = await courses_api.list_courses(session)
    await school_announcements(camera, window, first.course)
    await camera.capture_dialog("provisioning", window, ProvisioningDialog(window, shell.context))
    await window.shutdown()
    window.close()


async def capture_demo_launcher(camera: Camera, school: DemoSchool) -> None:
    window = DemoLauncherWindow(school)
    window.show()
    window.model.look_up()
    await wait_until_shown(lambda: window.model.button.isEnabled() and window.watcher.leader)
    camera.capture("demo-launcher", window)
    await window.shutdown()
    window.close()


async def capture_all(
    folder: Path, wanted: list[str], size: tuple[int, int], schemes: list[str]
) -> list[Path]:
    """Seed a school, take all screenshots and return their paths."""
    paths: list[Path] = []
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as work:
        school = DemoSchool(Path(work))
        try:
            await asyncio.wait_for(seed_small_school(school), SEED_TIMEOUT_S)
            await add_assistant(school)
            for scheme in schemes:
                theme.apply(scheme)
                camera = Camera(folder / scheme, wanted, size)
                await capture_sign_in(camera, school)
                await capture_student(camera, school)
                await capture_instructor(camera, school)
                await capture_assistant(camera, school)
                await capture_administrator(camera, school, Path(work))
                await capture_demo_launcher(camera, school)
                await capture_attempt(camera, school)
                paths += camera.taken
            for scheme in schemes:
                theme.apply(scheme)
                camera = Camera(folder / scheme, wanted, size)
                await quiz_result_screens(camera, school)
                await returned_script_screens(camera, school)
                await paper_scoring_screens(camera, school)
                await discussion_screens(camera, school)
                await script_grading_screens(camera, school)
                await report_card_screens(camera, school)
                await paper_printing_screens(camera, school)
                await paper_pile_screens(camera, school)
                await after_school_screens(camera, school)
                paths += camera.taken
        finally:
            await asyncio.to_thread(school.close)
    return paths


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.screens", description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("names", nargs="*")
    parser.add_argument("--scale", type=float, default=1.0)
    parser.add_argument("--theme", choices=PALETTES, help="only this theme")
    parser.add_argument("--display", default="x".join(map(str, WINDOW_SIZE)))
    parser.add_argument("--language", default="en", help=f"a language tag, or {PSEUDO}")
    options = parser.parse_intermixed_args(arguments)
    os.environ["QT_SCALE_FACTOR"] = str(options.scale)
    width, height = (round(int(pixels) / options.scale) for pixels in options.display.split("x"))
    size = (width, height)
    schemes = [options.theme] if options.theme else list(PALETTES)
    app = make_application()
    use_language(app, options.language)
    loop = QtEventLoop(app)
    asyncio.set_event_loop(loop)
    with loop:
        paths = loop.run_until_complete(capture_all(options.folder, options.names, size, schemes))
    print(f"{len(paths)} screenshots in {options.folder}")
    return 0
