"""What each role does in a window. The product is imported on first use, so a step pays for its imports."""

from collections.abc import Callable, Collection, Iterator, Sequence
from importlib import import_module
from typing import TYPE_CHECKING, Any, NamedTuple

from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QDialog, QLineEdit, QWidget

from lms_desktop.views.screen.page import Route
from tests.bench.everything import programs

if TYPE_CHECKING:
    from tests.bench.everything.window import TimedWindow

Action = Callable[["TimedWindow"], object]
"""It may return an awaitable."""


class Step(NamedTuple):
    """One timed action. A step without `page` continues the one before it.

    Attributes:
        page: The name of the route that it opens.
        times: How often it is repeated. The mean is reported.
        quiet_s: If a task never ends, such as a quiz's clock, the step is over after this long without work.
        prepare: Runs first, and is not timed.
        needs: A module of `client` that an earlier build may lack. The step is then skipped.
    """

    name: str
    action: Action
    page: str = ""
    times: int = 1
    quiet_s: float = 25
    prepare: Action | None = None
    needs: str = ""


def with_prerequisites(steps: Sequence[Step], selected: Collection[str]) -> Iterator[Step]:
    """Yield the sign-in, the selected steps, and the steps that these continue."""
    sign_in, *others = steps
    yield sign_in
    skipped: list[Step] = []
    for step in others:
        skipped = [step] if step.page else [*skipped, step]
        if step.name in selected:
            yield from skipped
            skipped = []


def api(name: str) -> Any:
    return import_module(f"lms_desktop.client.{name}")


def visit(name: str, page: str = "", key: str = "", item: object = None, **options: Any) -> Step:
    """Return a step that opens a route. `key`, and `item` if it is in `TimedWindow.ids`, name records."""
    page = page or name

    def navigate(app: TimedWindow) -> None:
        app.window.shell.navigate(Route(page, app.ids[key] if key else 0, "", app.ids.get(item, item)))

    return Step(name, navigate, page, **options)


def _fixture(name: str) -> Action:
    return lambda app: getattr(import_module("tests.bench.everything.fixtures"), name)(app)


def _sign_in(username: str, home: str) -> Step:
    return Step(
        "sign_in",
        lambda app: app.window.sign_in_view.sign_in_button.click(),
        home,
        prepare=lambda app: app.enter_credentials(username),
    )


def _find(name: str) -> Any:
    widgets = QApplication.allWidgets()
    return next(widget for widget in widgets if widget.objectName() == name and widget.isVisible())


def open_dialogs() -> list[QDialog]:
    return [w for w in QApplication.topLevelWidgets() if isinstance(w, QDialog) and w.isVisible()]


def _typing(name: str, find_field: Callable[[TimedWindow], QWidget], *texts: str) -> Step:
    remaining = iter(texts)
    return Step(name, lambda app: find_field(app).setText(next(remaining)), times=len(texts))


def _search() -> tuple[Step, Step]:
    return (
        Step("search_open", lambda app: app.window.shell.show_palette()),
        _typing("search_key", lambda _app: _find("palette.query"), "t", "th", "the", "the s", "the se"),
    )


def _run_program(name: str, source: str) -> Step:
    def enter(app: TimedWindow) -> None:
        programs.enter(app, source)

    return Step(name, programs.run, prepare=enter, quiet_s=1, needs="programming.projects")


def _next(name: str, times: int) -> Step:
    return Step(name, lambda app: app.page.move_selection(1), times=times)


def _open_copy(name: str, origin: str, *records: str, prepare: str = "add_python_work") -> Step:
    """Return a step that opens the editor on a copy. `records` name the arguments of the origin's class."""

    def navigate(app: TimedWindow) -> None:
        source = getattr(api("programming.copies"), origin)(*(app.ids[record] for record in records))
        app.window.shell.navigate(
            import_module("lms_desktop.views.programming.copy_route").copy_route(source)
        )

    return Step(name, navigate, "code_copy", prepare=_fixture(prepare), quiet_s=3)


def _duplicate_question(app: TimedWindow) -> object:
    app.page._select(next(iter(app.page.bank.items)))
    return app.page._duplicate()


def _save_and_next(app: TimedWindow) -> None:
    app.page.form.points.setText("7")
    app.page.form.points.textEdited.emit("7")
    app.page.save_and_next()


async def _release_quiz(app: TimedWindow) -> None:
    module = api("grading.release.grade_release")
    preview = await module.preview_release(app.session, assignment=app.ids["quiz"])
    await module.release_grades(app.session, preview=preview)


async def _publish(app: TimedWindow) -> None:
    module = api("courses.course")
    content = module.Assignment(
        "New", "Text", None, api("formatting").now_ms() + 10**9, app.session.zone, 2000
    )
    await module.add_assignment(app.session, course=app.ids["course"], content=content)


async def _save_grade_reports(app: TimedWindow) -> None:
    book = await api("gradebook.reports").load_book_to_sign(app.session, app.ids["course"], None)
    await api("gradebook.reports").save_reports(app.session, book, app.folder / "reports")


async def _issue_term_grades(app: TimedWindow) -> None:
    issuing = api("report_cards.issuing")
    (term,) = await api("courses.terms").load_terms(app.session)
    sheet = await issuing.load_term_sheet(app.session, course=app.ids["course"], term=term)
    lines = [line for line in sheet.due_lines() if not sheet.obstacle(line)]
    assert lines, {sheet.obstacle(line) for line in sheet.lines}
    (await issuing.issue_reports(app.session, sheet, lines)).raise_if_rejected()


async def _sign_report_cards(app: TimedWindow) -> None:
    (term,) = await api("courses.terms").load_terms(app.session)
    sheet = await api("report_cards.class_cards").load_card_sheet(
        app.session, course=app.ids["form"], term=term
    )
    signed = await api("report_cards.signing").sign_cards(app.session, sheet, sheet.lines)
    assert signed.cards, signed.skipped[:1]
    await api("report_cards.class_files").merge_cards(app.session, signed)


async def _export_student_data(app: TimedWindow) -> None:
    export = api("personal_data.export").export_student_data
    await export(app.session, student=app.ids["student"], destination=app.folder / "data.zip")


async def _export_course(app: TimedWindow) -> None:
    export = api("import_export.exporter").export_course
    await export(app.session, course=app.ids["course"], path=app.folder / "course.imscc")


async def _copy_course(app: TimedWindow) -> None:
    plan = await api("courses.copy").preview_copy(app.session, course=app.ids["course"], days=365)
    await api("courses.copy").copy_course(app.session, plan=plan, content=plan.content)


async def _post(app: TimedWindow) -> None:
    await api("discussions.topics").write_post(app.session, assignment=app.ids["topic"], text="I agree.")


async def _submit(app: TimedWindow) -> None:
    panel = import_module("lms_desktop.views.submissions.submit_panel").SubmitPanel
    prepared = await api("submissions.submit").prepare_submission(
        app.session, assignment=app.ids["open"], paths=[app.folder / "kit.pdf"]
    )
    app.page.findChild(panel).submit_selection(prepared, False)


async def _start_quiz(app: TimedWindow) -> None:
    await (await api("quizzes.attempt").start_attempt(app.session, app.ids["open_quiz"])).close()
    app.window.shell.navigate(Route("attempt", app.ids["open_quiz"]))


async def _ask_class(app: TimedWindow) -> None:
    await api("lessons.teaching").ask(
        app.session, app.ids["course"], api("lessons.questions").choice_question()
    )


async def _start_round(app: TimedWindow) -> None:
    await import_module("tests.support.courses.lessons").start_round(app.session, app.ids["course"], 5)


def _round_step(name: str, button: str) -> Step:
    return Step(name, lambda _app: _find(button).click(), quiet_s=0.8, needs="lessons.rounds")


def _show(name: str, key: str, **options: Any) -> Step:
    async def show(app: TimedWindow) -> None:
        items = (item for item in app.page.feed.plan.items if item.record == app.ids[key])
        await api("lessons.teaching").show_item(app.session, app.ids["course"], next(items).plan_id)

    return Step(name, show, quiet_s=0.8, needs="lessons.projected", **options)


def _turn(name: str, times: int) -> Step:
    return Step(name, lambda _app: _find("live.next_page").click(), times=times, needs="lessons.projected")


async def _stop_projecting(app: TimedWindow) -> None:
    _find("projector").close()
    await api("lessons.teaching").show_item(app.session, app.ids["course"], 0)


async def _set_team(app: TimedWindow) -> None:
    await api("grading.partners").update_team(
        app.session, app.page.list.selected_row(), add=app.ids["members"]
    )


_TEACHER = (
    _sign_in("teacher", "instructor"),
    visit("course", "course", "course"),
    visit("gradebook", "gradebook", "course"),
    visit("attendance", "attendance", "course"),
    visit("register", "lesson", "course"),
    Step("register_all_present", lambda app: app.page._all_present.click()),
    Step("register_save", lambda app: app.page._save.click()),
    visit("bank", "item_bank", "course"),
    _typing("bank_key", lambda app: app.page.findChild(QLineEdit), "t", "th", "the", ""),
    Step("bank_save", _duplicate_question),
    visit("people", "course", "course", "people"),
    visit("messages", "staff_questions"),
    _next("messages_next", 3),
    visit("calendar"),
    visit("attention"),
    visit("student_page", "student_page", "student"),
    visit("term_grades", "term_grades", "course"),
    visit("tutor", "tutor", "course", quiet_s=3),
    visit("assignment", "coursework", "homework"),
    visit("discussion", "coursework", "topic"),
    visit("new_assignment", "new_assignment", "course"),
    visit("new_quiz", "new_quiz", "course"),
    visit("settings"),
    visit("dashboard", "instructor"),
    *_search(),
    visit("gradebook_again", "gradebook", "course"),
    visit("course_again", "course", "course"),
    visit("courses"),
    visit("student_view", "student_view", "course"),
    visit("assignment_preview", "assignment_preview", "open"),
    visit("new_program", "new_program", "course"),
    _open_copy("editor_student_view", "StarterProgram", "python"),
    _open_copy("editor_submission", "StudentSubmission", "python_version"),
    _open_copy("editor_saved_work", "UnsubmittedWork", "python", "python_student"),
    Step("editor_project", lambda app: app.window.toggle_projector(), times=2, quiet_s=3),
    visit("edit_assignment", "edit_coursework", "open"),
    visit("new_discussion", "new_discussion", "course"),
    visit("new_page", "new_page", "course"),
    visit("read_status", "read_status", "pdf"),
    visit("announcements", "announcements", "course"),
    visit("report_cards", "report_cards", "form"),
    visit("quiz_attempts", "coursework", "open_quiz", prepare=_fixture("start_attempts"), quiet_s=0.8),
    visit("lesson_empty", "live", "course", prepare=_fixture("add_slides"), needs="lessons.projected"),
    _show("project_slides", "slides", prepare=_fixture("open_projector")),
    _turn("turn_slide", 6),
    _show("project_page", "formulas"),
    _turn("turn_page", 1),
    _show("project_assignment", "open"),
    _show("project_quiz", "open_quiz"),
    Step("project_stop", _stop_projecting, quiet_s=0.8, needs="lessons.projected"),
    visit("lesson", "live", "course", "open", quiet_s=0.8, needs="lessons"),
    Step("lesson_ask", _ask_class, quiet_s=0.8, needs="lessons"),
    Step("round_start", _start_round, quiet_s=0.8, needs="lessons.rounds"),
    _round_step("round_reveal", "live.reveal"),
    _round_step("round_next", "live.next"),
    _round_step("round_end", "live.close"),
    Step("projector", lambda app: app.window.shell.toggle_projector(), quiet_s=0.8, needs="lessons"),
)
_GRADER = (
    _sign_in("teacher", "instructor"),
    visit("grading", "grading", "homework"),
    _next("open_next", 5),
    Step("save_and_next", _save_and_next, times=5),
    Step("release_preview", lambda app: app.page.release()),
    Step("release_all", lambda _app: open_dialogs()[-1].submit()),
    visit("quiz_score_all", "grading", "quiz"),
    _next("quiz_next", 3),
    Step("quiz_release", _release_quiz),
    visit("quiz_page", "coursework", "quiz", quiet_s=4),
    Step("quiz_results", lambda app: app.page.tabs.setCurrentIndex(1), quiet_s=4),
    visit("course", "course", "course"),
    Step("publish", _publish),
    visit("dashboard", "instructor"),
    Step("dashboard_publish", _publish),
    visit(
        "team_work", "grading", "team_work", prepare=_fixture("add_team_work"), needs="grading.team_sharing"
    ),
    Step("team_set", _set_team, needs="grading.team_sharing"),
    Step("team_grade", _save_and_next, needs="grading.team_sharing"),
)
_STUDENT = (
    _sign_in("student0", "student"),
    visit("course", "course", "course"),
    visit("my_work", "grades"),
    visit("course_grades", "course_grades", "course"),
    visit("feedback", "assignment", "released"),
    visit("quiz_review", "quiz_review", "quiz", prepare=_fixture("release_own_quiz")),
    visit("discussion", "assignment", "topic"),
    Step("discussion_post", _post),
    visit("messages", "questions"),
    visit("calendar"),
    visit("pdf", "material", "pdf", "course", quiet_s=8),
    visit("word", "material", "word", "course", quiet_s=60),
    visit("formulas", "material", "formulas", "course", quiet_s=8),
    visit("assignment", "assignment", "open"),
    Step("assignment_submit", _submit, quiet_s=4),
    visit("dashboard", "student"),
    *_search(),
    visit("formulas_again", "material", "formulas", "course", quiet_s=8),
    visit("word_again", "material", "word", "course", quiet_s=60),
    visit("course_again", "course", "course"),
    visit("ask", "ask", "course", quiet_s=3),
    visit("attachments", "attachments", "program", "course", prepare=_fixture("add_program"), quiet_s=3),
    visit("code", "code", "program", prepare=_fixture("add_program"), quiet_s=3),
    Step("code_key", lambda _app: QTest.keyClicks(_find("code.text"), "x"), times=5, quiet_s=0.8),
    _run_program("run_hello", programs.HELLO),
    _run_program("run_long_output", programs.LONG_OUTPUT),
    _run_program("run_turtle_race", programs.RACE),
    _run_program("run_turtle_scribble", programs.SCRIBBLE),
    visit(
        "python_assignment",
        "assignment",
        "python",
        prepare=_fixture("add_python_work"),
        quiet_s=3,
        needs="programming.copies",
    ),
    _open_copy("try_it", "PageExamples", "examples", "examples", prepare="add_examples"),
    Step(
        "tutor_beside_code",
        lambda _app: _find("code.ask").click(),
        prepare=lambda _app: _find("code.run").click(),
        quiet_s=3,
    ),
    visit("report_card", "report_card", "term", prepare=_fixture("release_own_card")),
    Step("quiz_start", _start_quiz, "attempt", quiet_s=0.8),
)
_ADMIN_PAGES = (
    "people",
    "machines",
    "backup",
    "audit",
    "school_settings",
    "transcripts",
    "next_year",
    "class_setup",
)
_ADMIN = (_sign_in("admin", "administrator"), *(visit(name, quiet_s=5) for name in _ADMIN_PAGES), *_search())
_OFFICE = (  # Long jobs. They call what their dialogs call, on the Qt thread, while Settings is open.
    _sign_in("teacher", "instructor"),
    visit("settings"),
    Step("course_export", _export_course),
    Step("student_data", _export_student_data),
    Step("issue_term_grades", _issue_term_grades),
    Step("report_cards_30", _sign_report_cards),
    Step("grade_reports_pdf", _save_grade_reports),
    Step("course_copy", _copy_course),
)
_PAPER = (
    _sign_in("teacher", "instructor"),
    visit("unclear_marks", "unclear_marks", "scanned", prepare=_fixture("add_scanned_quiz")),
    visit("written_answers", "written_answers", "scanned", prepare=_fixture("add_scanned_quiz")),
    visit("grading", "grading", "scanned", prepare=_fixture("add_scanned_quiz")),
    _next("grading_next", 3),
    visit("scripts", "scripts", "printed", prepare=_fixture("add_printed_test")),
    Step("import_30", lambda app: app.page._start_import([app.folder / "class.pdf"]), quiet_s=120),
)
ROLES = {
    "teacher": _TEACHER,
    "grader": _GRADER,
    "student": _STUDENT,
    "admin": _ADMIN,
    "office": _OFFICE,
    "paper": _PAPER,
}
"""The roles run in this order on one copy of the school, each in a new window."""
