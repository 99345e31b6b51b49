"""Displays what the visual editor writes."""

from lms_desktop.documents.preview.content import RichText
from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.viewer.rich_text_label import RichTextLabel


class ContentLabel(RichTextLabel):
    """Displays the Markdown of a course page, instructions or an announcement.

    Links to course items are looked up in the course whose ID is `course`, which may be set later.
    """

    def __init__(
        self, context: PageContext, course: int, object_name: str, accessible_name: str, text: str = ""
    ) -> None:
        self._context = context
        self.course = course
        super().__init__(object_name, accessible_name, text)

    def _parse(self, text: str) -> RichText:
        return render_content(text)

    def _scope(self) -> tuple[PageContext, int]:
        return self._context, self.course
