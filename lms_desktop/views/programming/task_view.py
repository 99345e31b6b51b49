"""An assignment's title and instructions, beside the code editor."""

from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.courses.versions import get_stored_files
from lms_desktop.client.submissions.form_labels import SEE_ATTACHMENTS
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.viewer.content_label import ContentLabel
from lms_desktop.views.widgets.common import ScrollPage, button, hbox, label, pill, restyle, vbox

ASSIGNMENT_DETAILS = "details"
"""As a `Route.item`, keeps an assignment's page from going on to the editor."""


class TaskView(ScrollPage):
    """`details_page` names the route of the assignment's own page, if there is to be a link to it."""

    _row: AssignmentRow

    def __init__(self, context: PageContext, details_page: str = "") -> None:
        title = label("", "title", wrap=True)
        title.setMinimumWidth(1)  # or one long word takes the editor's room
        subtitle = label("", "muted", wrap=True)
        instructions = ContentLabel(context, 0, "code.instructions", _("Instructions"))
        attachments = button(_("View attachments"), "code.attachments", kind="link")
        details = button(_("Details and submission"), "code.details", kind="link")
        # The link comes first, where long instructions cannot push it out of view.
        grade = pill()
        heading = vbox(title, subtitle, hbox(grade, None), hbox(details, None), gap=2, margins=(0, 4, 0, 0))
        super().__init__(heading, instructions, hbox(attachments, None), None, gap=12, padding=0)
        attachments.clicked.connect(self._view_attachments)
        details.clicked.connect(lambda: self._view_details(details_page))
        details.setVisible(bool(details_page))
        grade.hide()
        self._grade = grade
        self._context = context
        self._title = title
        self._subtitle = subtitle
        self._instructions = instructions
        self._attachments = attachments

    def show_assignment(self, row: AssignmentRow, subtitle: str) -> None:
        """Show the instructions, with a line such as the due date."""
        self._row = row
        content = row.content
        self._title.setText(content.title)
        self._subtitle.setText(subtitle)
        self._subtitle.setVisible(bool(subtitle))
        attachments = content.files.files if content.files is not None else ()
        if attachments:
            self._instructions.set_attachments(get_stored_files(self._context.session, content))
        self._instructions.course = row.course
        self._instructions.set_text(content.text or (_(SEE_ATTACHMENTS) if attachments else ""))
        self._attachments.setVisible(not all(is_program(file.name) for file in attachments))

    def show_grade(self, text: str = "", tone: str = "") -> None:
        """Show a released grade above the link that leads to its feedback, or hide it."""
        self._grade.setText(text)
        restyle(self._grade, tone=tone)
        self._grade.setVisible(bool(text))

    def _view_details(self, page: str) -> None:
        row = self._row
        self._context.navigate(Route(page, row.assignment, row.content.title, ASSIGNMENT_DETAILS))

    def _view_attachments(self) -> None:
        row = self._row
        self._context.navigate(Route("attachments", row.assignment, row.content.title, row.course))
