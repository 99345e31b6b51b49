"""The Print command of an assignment or quiz."""

from lms_desktop.client.coursework.coursework import Coursework
from lms_desktop.client.coursework.on_paper import format_readable_warning, move_to_paper, require_movable
from lms_desktop.client.coursework.printing import load_print_source
from lms_desktop.client.quizzes.publishing import could_students_read, load_quiz
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.views.paper.print_dialog import PrintTestDialog
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.dialogs import ConfirmPrompt, confirm


def can_print(page: Page, work: Coursework, course: CourseRow) -> bool:
    """Return whether to offer the Print command for an assignment or quiz.

    The item must be published and not archived. It must also be on paper already, or be a graded quiz that
    the user may switch to paper.
    """
    row = work.row
    if row is None or row.archived or course.archived:
        return False
    if row.content.kind.can_print:
        return True
    is_graded_quiz = row.quiz is not None and not row.quiz.practice
    return is_graded_quiz and course.is_staff


async def open_print_dialog(page: Page, work: Coursework) -> None:
    """Open the Print dialog. For a quiz on computers, first ask to move it to paper."""
    assert work.row is not None
    if work.row.content.kind.can_print:
        await _open(page, work.record)
        return
    quiz = await load_quiz(page.session, work.record)
    await require_movable(page.session, quiz)
    message = _(
        "Students take this quiz on computers, and nobody has started it. On paper, it keeps its questions, "
        "and students can no longer start it on a computer."
    )
    if await could_students_read(page.session, quiz):
        message += f"\n\n{format_readable_warning()}"
    assignment = 0

    async def move() -> None:
        nonlocal assignment
        assignment = await move_to_paper(page.session, work)

    prompt = ConfirmPrompt(_("Set this quiz on paper?"), message, _("&Set on paper"))
    dialog = confirm(page, "move_to_paper", prompt, page.messages, move)
    dialog.accepted.connect(lambda: page.tasks.start(_open(page, assignment)))


async def _open(page: Page, assignment: int) -> None:
    dialog = PrintTestDialog(page, page.context, await load_print_source(page.session, assignment))
    dialog.rejected.connect(page.refresh)
    dialog.open()
