"""The tutor in the narrow column beside the code editor."""

from dataclasses import replace

from lms_desktop.client.programming.tutor import ProgramQuestion
from lms_desktop.i18n import _
from lms_desktop.views.chat.tutor_chat import TutorChatPage
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.widgets.common import named


class SideChatPage(TutorChatPage):
    """Asks one question as it opens. `route.item` is (the assignment's ID or None, `ProgramQuestion`).

    It continues the conversation of the tutor's own page, so the same restrictions and homework rules apply.
    """

    is_narrow = True

    def __init__(self, context: PageContext, route: Route) -> None:
        assignment_id, question = route.item
        super().__init__(context, replace(route, item=assignment_id))
        named(self, "code.tutor", _("Tutor"))
        self.loaded.connect(lambda: self._ask_about(question))

    def _ask_about(self, question: ProgramQuestion) -> None:
        last = self._chat.states[-1] if self._chat.states else None
        if last is not None and not last.failure and (last.question, last.attached_text) == question:
            return  # Its answer is on the screen.
        if self._is_available and not self._chat.is_running:
            self._start(question.text, question.attached_text)
        elif not (self.composer.trimmed_text or self.attachment.attached_text):
            # She can send it later, or to the instructor.
            self.composer.setPlainText(question.text)
            self.attachment.text.setPlainText(question.attached_text)
