"""Tells graders of annotations on pages that were moved to another student or removed."""

from collections.abc import Callable, Sequence

from PySide6.QtWidgets import QLabel

from lms_desktop.assessment.annotations import Annotation
from lms_desktop.i18n import _, ngettext
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import Banner, ScrollPage, button, label
from lms_desktop.views.widgets.dialogs import Dialog


class StrayAnnotationsBanner(Banner):
    """Counts the annotations on pages that have left a student's script, and offers to read or delete them.

    Unless they are deleted, the annotations reappear when their page is moved back.

    Args:
        delete: Called with a student's ID and the annotations to delete.
    """

    def __init__(self, page: Page, delete: Callable[[int, Sequence[Annotation]], None]) -> None:
        super().__init__(action=button(_("View ..."), "annotations.view_strays", on_click=self._view))
        self._page = page
        self._delete = delete
        self._student = 0
        self._strays: Sequence[Annotation] = ()

    def show_strays(self, student: int, strays: Sequence[Annotation]) -> None:
        """Describe a student's stray annotations, or hide the banner if they have none."""
        self._student = student
        self._strays = strays
        text = ngettext(
            "{n} annotation is on a page that is no longer in this script. It will not be released.",
            "{n} annotations are on pages that are no longer in this script. They will not be released.",
            len(strays),
        )
        self.set_message(text.format(n=len(strays)) if strays else "", "warning")

    def _view(self) -> None:
        student = self._student
        strays = self._strays

        async def delete() -> None:
            self._delete(student, strays)

        title = _("Annotations on removed pages")
        dialog = Dialog(self._page, "strays", title, _("&Delete"), self._page.messages, risk="danger")
        hint = _("They come back if their page returns to this script. You can copy their text from here.")
        comments = ScrollPage(*map(_describe, strays), None, padding=0)
        comments.setMinimumHeight(160)
        dialog.add(label(hint, "muted", wrap=True), comments)
        dialog.on_submit = delete
        dialog.open()


def _describe(annotation: Annotation) -> QLabel:
    text = _("{author}: {comment}").format(
        author=annotation.author_name, comment=annotation.text or _("No comment")
    )
    return label(text, wrap=True, selectable=True)
