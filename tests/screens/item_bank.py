"""Screenshots of the question bank and the quiz editor."""

from pathlib import Path

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.quizzes.bank.quiz_drafts import build_key
from lms_desktop.client.records import load_records
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.views.quizzes.bank.bank_page import ItemBankPage
from lms_desktop.views.quizzes.bank.browser import edit_question
from lms_desktop.views.quizzes.bank.import_export import QuestionImportDialog
from lms_desktop.views.quizzes.bank.paste_questions import PasteQuestionsDialog
from lms_desktop.views.quizzes.bank.quiz_preview import QuizPreviewDialog
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from tests.support.files.typed_tests import SCIENCE_TEST
from tests.views.barrier import wait_for_render
from tests.views.camera import Camera
from tests.views.school import current_page


async def item_bank_screens(camera: Camera, window: AppWindow) -> None:
    assert window.shell is not None
    context = window.shell.context
    course = next(
        row.course for row in await list_courses(context.session) if "Algorithms" in row.content.title
    )
    await camera.capture_page("bank", window, Route("item_bank", course, "Quizzes"))
    page = current_page(window)
    assert isinstance(page, ItemBankPage)
    page.browser.table.selectRow(3)
    await wait_for_render(window)
    camera.capture("bank-questions", window)
    for row in page.bank.questions.values():
        if (kind := row.item.body.kind()) in ("single_choice", "numeric", "blanks"):
            edit_question(page, context, page.bank, row)
            await camera.capture_open_dialog(f"bank-edit-{kind}", window, "item_dialog")
    record, *_others = await load_records(context.session, QuizDraft, course=course)
    await camera.capture_dialog(
        "bank-preview",
        window,
        QuizPreviewDialog(page, context, await build_key(page.bank, record.content.plan), page.bank.locale),
    )
    paste = PasteQuestionsDialog(page, context, page.bank)
    paste.text.setPlainText(SCIENCE_TEST)
    paste.submit()
    await camera.capture_dialog("bank-paste", window, paste)
    export = Path(__file__).parents[1] / "import_export" / "exports" / "rexams_moodle_raw_key.xml"
    await camera.capture_dialog("bank-import", window, QuestionImportDialog(page, context, page.bank, export))
