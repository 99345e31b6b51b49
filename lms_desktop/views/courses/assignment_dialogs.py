"""Dialogs for creating, editing and reusing assignments."""

from __future__ import annotations

from collections.abc import Callable

from msgspec.structs import replace
from PySide6.QtWidgets import (
    QLineEdit,
    QWidget,
)

from lms_desktop.assessment.grading_scheme import GradeItemRule
from lms_desktop.client.courses import copy as copy_api
from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses.drafts import Draft, validate_files
from lms_desktop.client.courses.roster import load_roster
from lms_desktop.client.courses.scheme import save_item_rule
from lms_desktop.client.courses.versions import merge_edit
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook import changes
from lms_desktop.client.grading.grading_type import check_grading_change
from lms_desktop.client.grading.points import format_points, parse_points
from lms_desktop.client.grading.rubric_scores import load_rubric
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow, GradingType, SubmissionType
from lms_desktop.school.deadlines import has_passed
from lms_desktop.views.courses.base import FilesField, FormDialog
from lms_desktop.views.courses.file_requirements import FileRequirementFields
from lms_desktop.views.courses.publishing import PublishDialog
from lms_desktop.views.grade_changes.category import CategoryField
from lms_desktop.views.grade_changes.preview import (
    confirm_edits,
    confirm_new_maximum,
    confirm_publication,
)
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import hbox, label, named, vbox
from lms_desktop.views.widgets.dialogs import form_field, line_edit, text_edit
from lms_desktop.views.widgets.due_date_edit import DueDateNotice, OptionalDueDateEdit, zone_hint
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.formatting import now_ms

DEFAULT_POINTS = 1000
_NEW_ITEM = 1  # stands in for the ID until the assignment is saved


class AssignmentDialog(PublishDialog):
    """Creates an assignment, or edits a published or draft one."""

    WIDTH = 640

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        course: int,
        item: AssignmentRow | Draft[Assignment] | None,
        on_done: Callable[[], None],
    ) -> None:
        title = _("Edit assignment") if item else _("New assignment")
        super().__init__(parent, context, "assignment_dialog", title, (course, item), on_done)
        self._item = item
        self._is_quiz = isinstance(item, AssignmentRow) and item.quiz is not None
        name, zone = "assignment_dialog", context.zone
        self._original = old = item.content if item else Assignment("", "", None, 0, zone, DEFAULT_POINTS)
        self.title = line_edit(f"{name}.title", _("Title"), old.title, limits.MAX_TITLE_LENGTH)
        self.text = text_edit(f"{name}.text", _("Instructions"), old.text, 120)
        self.text.setPlaceholderText(_("You can use Markdown, and formulas such as $x^2$."))
        self.due = OptionalDueDateEdit(
            f"{name}.due", _("Due date ({zone} time)").format(zone=zone), zone, old.due or None
        )
        self.points = named(
            QLineEdit(format_points(DEFAULT_POINTS if old.grading is GradingType.UNGRADED else old.points)),
            f"{name}.points",
            _("Points possible"),
        )
        self.points.setFixedWidth(100)
        past_due_warning = _("This due date is in the past. New submissions will be marked late.")
        note = DueDateNotice(self.due, past_due_warning, self.fit_if_visible)
        self.files = FilesField(self, f"{name}.file", _("Attachments"), old.files)
        self.requirements = FileRequirementFields(context, self.tasks, course, old, self.fit_if_visible)
        stable_id = item.row.stable_id if isinstance(item, Draft) else item.stable_id if item else _NEW_ITEM
        self.category = CategoryField(self, self.session, course, stable_id)
        self._category_field = form_field(_("Category"), self.category)
        self._create_choices(name, old)
        self.add(
            hbox(
                form_field(_("&Title"), self.title),
                self._category_field,
                gap=16,
                stretch=0,
            ),
            form_field(_("Inst&ructions"), self.text),
            hbox(
                vbox(
                    form_field(_("&Due date"), self.due),
                    hbox(self.due.no_date, None, label(zone_hint(zone), "small")),
                    gap=4,
                ),
                vbox(form_field(_("&Grading"), self.grading), None),
                vbox(self._points_field, None),
                None,
                gap=16,
            ),
            note,
            hbox(
                form_field(_("Attachments"), self.files),
                vbox(form_field(_("Students submit"), self.submission_type), None),
                gap=16,
                stretch=0,
            ),
            self.requirements,
        )
        self._update_fields()
        FormAutosave(self, context, self.autosave_key)
        if isinstance(item, AssignmentRow):
            self.tasks.start(self._load(item.assignment, note))

    def _create_choices(self, name: str, old: Assignment) -> None:
        self.grading = DropDown(f"{name}.grading", _("Grading"))
        self.grading.addItems([_("Points"), _("Complete/incomplete"), _("Ungraded")])
        self.submission_type = DropDown(f"{name}.submission_type", _("Students submit"))
        self.submission_type.addItems([_("Files"), _("A typed answer")])
        for choice, value in ((self.grading, old.grading), (self.submission_type, old.submission_type)):
            choice.setCurrentIndex(value)
            choice.setEnabled(not self._is_quiz)
            choice.currentIndexChanged.connect(self._update_fields)
        self._points_field = form_field(_("Po&ints"), self.points)

    def _update_fields(self) -> None:
        for field in (self._points_field, self._category_field):
            field.setVisible(self.grading.currentIndex() != GradingType.UNGRADED)
        self.requirements.setVisible(self.submission_type.currentIndex() == SubmissionType.FILES)
        self.fit_if_visible()

    async def _load(self, assignment: int, note: DueDateNotice) -> None:
        note.set_roster(await load_roster(self.session, assignment=assignment))

    async def submit_form(self) -> None:
        title = self.require_text(self.title, _("a title"))
        grading = GradingType(self.grading.currentIndex())
        submission_type = SubmissionType(self.submission_type.currentIndex())
        is_graded = grading is not GradingType.UNGRADED
        points = (parse_points(self.points.text(), maximum=limits.MAX_POINTS) or 0) if is_graded else 0
        if is_graded and not points:
            self.points.setFocus()
            raise InvalidInputError(_("Enter the points possible."))
        session, old, paths = self.session, self._item, self.files.paths
        requirements, is_restricted, max_bytes = (
            self.requirements.value()
            if submission_type is SubmissionType.FILES
            else ((), False, limits.DEFAULT_SUBMISSION_BYTES)
        )
        due = self.due.validated_timestamp()
        content = replace(
            self._original,
            title=title,
            text=self.text.toPlainText().strip(),
            files=self.files.existing,
            due=due,
            zone=self._original.zone if due == self._original.due else session.zone,
            points=points,
            required_files=requirements,
            required_files_only=is_restricted,
            max_bytes=max_bytes,
            grading=grading,
            submission_type=submission_type,
        )
        rule, scheme = await self.category.value()
        is_moved = rule != scheme.rule_for(rule.item)
        if isinstance(old, AssignmentRow):
            await check_grading_change(session, old, content)
            rescale = await self._confirm_edit(old, content, rule)
            await courses_api.edit_assignment(
                session,
                assignment=old.assignment,
                replaces=old.revision,
                content=content,
                paths=paths,
                rescale=rescale,
            )
        else:
            if self.publish_at or not self.is_saving_draft:
                await confirm_publication(self, self.context, self.course, content, rule, self.publish_at)
            rule = replace(rule, item=await self.publish_or_save(content, await validate_files(paths)))
        if is_moved:
            await save_item_rule(session, self.course, rule)

    async def _confirm_edit(self, old: AssignmentRow, content: Assignment, rule: GradeItemRule) -> bool:
        """Preview the effect on grades, and return whether to rescale them."""
        current = (await courses_api.get_assignment(self.session, old.assignment)).content

        def edits(rescale: bool) -> list[changes.Edit]:
            edited = merge_edit(
                old.content, courses_api.with_scale(old.content, content, rescale=rescale), current
            )
            return [changes.set_assignment(old.assignment, edited), changes.set_rule(rule)]

        if old.content.points in (0, content.points) or content.grading is not GradingType.POINTS:
            await confirm_edits(self, self.context, self.course, *edits(True))
            return True
        choice = await confirm_new_maximum(self, self.context, self.course, old.assignment, edits)
        if choice is not None:
            return choice
        rubric = await load_rubric(self.session, course=self.course, assignment=old.assignment)
        return rubric is None or rubric.factor.apply(rubric.points) == old.content.points


class ReuseAssignmentDialog(FormDialog):
    """Copies an assignment as a draft into one of the user's courses."""

    def __init__(
        self, parent: QWidget, context: PageContext, row: AssignmentRow, on_done: Callable[[], None]
    ) -> None:
        title = _("Copy “{title}” to a course").format(title=row.content.title)
        super().__init__(parent, context, "reuse_dialog", title, _("Co&py as draft"), on_done, "")
        self._row = row
        self.target = DropDown("reuse_dialog.course", _("Course"))
        due = None if has_passed(row.content.due, now_ms()) else row.content.due
        self.due = OptionalDueDateEdit("reuse_dialog.due", _("Due date"), context.zone, due)
        self.add(
            label(
                _("Copies the instructions, attachments, rubric and settings, but no student work."),
                "muted",
                wrap=True,
            ),
            form_field(_("C&ourse"), self.target),
            form_field(_("&Due date"), self.due, zone_hint(context.zone)),
            self.due.no_date,
        )
        self.submit_button.setEnabled(False)
        self.tasks.start(self._load(), on_error=self.show_error)
        FormAutosave(self, context, str(row.assignment))

    async def _load(self) -> None:
        courses = [row for row in await courses_api.list_courses(self.session) if row.is_staff]
        if not courses:
            raise InvalidInputError(_("You have no current course to copy it to. Create one first."))
        for row in sorted(courses, key=lambda row: row.course == self._row.course):
            self.target.addItem(f"{row.content.title} ({row.content.code})", row.course)
        self.submit_button.setEnabled(True)

    async def submit_form(self) -> None:
        batch = await copy_api.reuse_assignment(
            self.session,
            assignment=self._row.assignment,
            course=self.target.currentData(),
            due_ms=self.due.validated_timestamp(),
        )
        if batch.rejected:
            name, reason = batch.rejected[0]
            self.messages.warning(_("“{title}” could not be copied.").format(title=name), hint=reason)
        else:
            self.messages.success(_("Saved as a draft in {course}").format(course=self.target.currentText()))
