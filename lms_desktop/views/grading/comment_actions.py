"""The grading page's comment bank, and its suggestions from the grader's earlier comments."""

from collections.abc import Callable

from lms_desktop.assessment.annotations import Annotation, AnnotationKind
from lms_desktop.client.grading.feedback.comment_bank import (
    Comment,
    apply_points_adjustment,
    earlier_comments,
)
from lms_desktop.client.grading.grading_list import GradingList, GradingRow
from lms_desktop.i18n import _
from lms_desktop.views.annotations.annotated_view import AnnotatedView
from lms_desktop.views.annotations.editor import AnnotationEditor
from lms_desktop.views.grading.autosave import GradeAutosaver, grade_content
from lms_desktop.views.grading.comment_bank import CommentBankDialog, EditCommentDialog
from lms_desktop.views.grading.grading_form import GradingForm
from lms_desktop.views.grading.suggestions import CommentSuggestions
from lms_desktop.views.screen.page import Page


class CommentActions:
    """Reuses comments in the feedback and in annotations. `shown` returns the page's list and student."""

    def __init__(
        self,
        page: Page,
        form: GradingForm,
        annotated: AnnotatedView,
        annotator: AnnotationEditor,
        autosaver: GradeAutosaver,
        shown: Callable[[], tuple[GradingList | None, GradingRow | None]],
    ) -> None:
        self._page = page
        self._form = form
        self._annotator = annotator
        self._autosaver = autosaver
        self._shown = shown
        self._earlier_annotations: tuple[Comment, ...] = ()
        annotated.created.connect(self._on_annotation_created)
        CommentSuggestions(page, form.feedback, self._earlier_feedback)
        CommentSuggestions(page, annotated.card.text, lambda: self._earlier_annotations)

    def _earlier_feedback(self) -> tuple[Comment, ...]:
        grading_list, student = self._shown()
        if grading_list is None or student is None:
            return ()
        others = (row for row in grading_list.rows if row.student != student.student)
        return earlier_comments(
            grade_content(self._autosaver.with_local_edits(row)).feedback for row in others
        )

    def _on_annotation_created(self, annotation: Annotation) -> None:
        if annotation.kind is not AnnotationKind.INK:
            self._page.tasks.start(self._load_earlier_annotations(), key="comments")

    async def _load_earlier_annotations(self) -> None:
        await self._annotator.store.load_comments()
        self._earlier_annotations = earlier_comments(self._annotator.store.comments())

    def _selected_text(self) -> str:
        return self._form.feedback.textCursor().selection().toPlainText()

    def open_bank(self) -> None:
        """Open the comment bank to insert a comment into the feedback."""
        page = self._page
        grading_list, student = self._shown()
        if grading_list is not None and student is not None:
            dialog = CommentBankDialog(
                page, page.context, grading_list.row.course, self._selected_text(), self._earlier_feedback()
            )
            dialog.chosen.connect(self._insert)
            dialog.open()

    def add_selection_to_bank(self) -> None:
        """Open a dialog that saves the selected feedback text in the comment bank."""
        page = self._page
        grading_list, _student = self._shown()
        selected = self._selected_text().strip()
        if not selected:
            page.messages.info(_("Select some feedback text first"))
        elif grading_list is not None:
            EditCommentDialog(page, page.context, grading_list.row.course, selected).open()

    def _insert(self, comment: Comment) -> None:
        grading_list, _student = self._shown()
        if grading_list is not None:
            maximum = grading_list.row.content.points
            points = apply_points_adjustment(self._form.value().points, comment.points, maximum)
            self._form.insert_comment(comment.text, points)
            self._form.feedback.setFocus()
