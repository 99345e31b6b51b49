"""The forms of the Details and Settings tabs."""

from contextlib import suppress
from typing import cast

from msgspec.structs import replace
from PySide6.QtCore import Signal
from PySide6.QtWidgets import QBoxLayout, QCheckBox, QRadioButton, QWidget

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.client.courses.attachments import StoredAttachments
from lms_desktop.client.courses.audience import Audience
from lms_desktop.client.courses.dates import require_ordered_dates
from lms_desktop.client.courses.file_requirements import PYTHON_FILE, format_requirements, requires_code
from lms_desktop.client.coursework.coursework import DEFAULT_POINTS, Coursework
from lms_desktop.client.coursework.on_paper import format_readable_warning
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.points import format_points, parse_points
from lms_desktop.i18n import N_, _
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import (
    Assignment,
    GradingType,
    SubmissionType,
    TopicMode,
)
from lms_desktop.school.courses.plan_items import ItemKind
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.quizzes.quizzes import FIXED_SETTINGS
from lms_desktop.text.tex_text import replace_tex
from lms_desktop.views.courses.file_requirements import FileRequirementFields
from lms_desktop.views.courses.form_dialog import FilesField
from lms_desktop.views.editor.editor import ContentEditor
from lms_desktop.views.grade_changes.category import CategoryField
from lms_desktop.views.quizzes.bank.settings_fields import SettingsFields
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner, hbox, label, named, set_visible, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import FormHost, form_field, line_edit
from lms_desktop.views.widgets.due_date_edit import (
    DueDateNotice,
    OptionalDueDateEdit,
    OptionalTimeField,
    PublishTimeField,
    default_publish_time,
    zone_hint,
)
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.people_picker import PeoplePicker, PersonChoice


class DetailsForm(QWidget):
    """The Details tab: the text that students read, the dates and how the work is graded."""

    def __init__(
        self,
        host: FormHost,
        context: PageContext,
        work: Coursework,
        scheme: GradingScheme,
        suggested_due: int,
    ) -> None:
        super().__init__()
        self.setObjectName("coursework.details")
        self._work = work
        self._zone = context.zone
        old = work.content
        self._has_optional_points = work.is_quiz and work.row is None
        self.title = line_edit("coursework.title", _("Title"), old.title, limits.MAX_TITLE_LENGTH)
        text_title = _(old.kind.wording.text_title)
        self.text = ContentEditor(context, work.course, "coursework.text", text_title, old.text)
        self.text.field.setPlaceholderText(text_title)
        stored = StoredAttachments(work.course, work.plan_id, old.files, work.draft)
        self.files = FilesField(host, "coursework.file", _("Attachments"), stored)
        due_title = _("Due date ({zone} time)").format(zone=self._zone)
        self.due = OptionalDueDateEdit("coursework.due", due_title, self._zone, old.due or suggested_due)
        self.opens = OptionalTimeField(
            "coursework.opens", _("Opens"), self._zone, old.opens, lambda: default_publish_time(self._zone)
        )
        self.opens.setToolTip(_("Until then, students can read the instructions but cannot submit."))
        self.closes = OptionalTimeField(
            "coursework.closes", _("Closes"), self._zone, old.closes, self._suggest_closing
        )
        self.closes.setToolTip(_("After that, only students with an extension can submit."))
        if old.kind.has_posts:
            self.opens.setToolTip(_("Until then, students can read the prompt but cannot post."))
            self.closes.setToolTip(_("After that, only students with an extension can post."))
        self.due_notice = DueDateNotice(self.due, "", self.updateGeometry, self.closes)
        points = old.points or (0 if work.is_quiz else DEFAULT_POINTS)
        self.points = line_edit(
            "coursework.points", _("Points possible"), format_points(points) if points else "", 10
        )
        self.points.setPlaceholderText(_("Sum of the questions") if self._has_optional_points else "")
        self.grading = DropDown("coursework.grading", _("Grading"))
        self.grading.addItems([_("Points"), _("Complete/incomplete"), _("Ungraded")])
        self.grading.setCurrentIndex(old.grading)
        self.grading.currentIndexChanged.connect(self._update_fields)
        self.category = CategoryField(context.session, work.course, work.stable_id, scheme)
        grading = form_field(_("Grading"), self.grading)
        self._graded_fields = form_field(_("Points"), self.points), form_field(_("Category"), self.category)
        task = vbox(
            form_field(_("&Title"), self.title),
            self.text,
            self.files,
            stretch=1,
        )
        due = vbox(form_field(_("&Due date"), self.due, zone_hint(self._zone)), self.due.no_date, gap=2)
        self._availability = wrap_layout(vbox(self.opens, self.closes, gap=4))
        side = vbox(due, self._availability, self.due_notice, grading, *self._graded_fields, None, gap=12)
        columns = hbox(task, side, gap=24)
        columns.setStretch(0, 3)
        columns.setStretch(1, 1)
        self.setLayout(columns)
        self.files.setVisible(work.kind is ItemKind.ASSIGNMENT or old.files is not None)
        grading.setVisible(not work.is_quiz)
        self._is_grading_suggested = False
        self.set_expects_work(old.expects_work)
        self._update_fields()

    def set_expects_work(self, expects_work: bool) -> None:
        """Adapt the date fields to whether students submit anything.

        If they do not, the warning about a past due date does not mention late submissions, and the opening
        and closing dates are hidden unless one is already set.
        """
        has_dates = self.opens.enabled.isChecked() or self.closes.enabled.isChecked()
        self._availability.setVisible(expects_work or has_dates)
        self.due_notice.set_past_warning(
            _("This due date is in the past. New submissions will be marked late.")
            if expects_work
            else _("This due date is in the past.")
        )

    def suggest_grading(self, submission_type: SubmissionType) -> None:
        """Make a new item with nothing to submit ungraded, unless the user has chosen its points."""
        is_reading = submission_type is SubmissionType.NONE
        is_default = self.grading.currentIndex() == GradingType.POINTS and not self.points.isModified()
        if self._work.is_new and is_default and is_reading:
            self._is_grading_suggested = True
            self.grading.setCurrentIndex(GradingType.UNGRADED)
        elif not is_reading and self._is_grading_suggested:
            self._is_grading_suggested = False
            if self.grading.currentIndex() == GradingType.UNGRADED:
                self.grading.setCurrentIndex(GradingType.POINTS)

    def _suggest_closing(self) -> int:
        with suppress(InvalidInputError):  # a time that daylight saving skips
            if self.due.timestamp() != NO_DUE_DATE:
                return self.due.timestamp()
        return default_publish_time(self._zone)

    def _update_fields(self) -> None:
        for field in self._graded_fields:
            field.setVisible(self.grading.currentIndex() != GradingType.UNGRADED)

    def with_points(self) -> Assignment:
        """Return the assignment as it was loaded, with the grading type and points from the form.

        Raises:
            InvalidInputError: The points are missing or invalid.
        """
        grading = GradingType(self.grading.currentIndex())
        points = 0
        if grading is not GradingType.UNGRADED:
            points = parse_points(self.points.text(), maximum=limits.MAX_POINTS) or 0
            if not (points or self._has_optional_points):
                raise InvalidInputError(_("Enter the points possible."))
        return replace(self._work.content, grading=grading, points=points)

    def value(self) -> Assignment:
        """Return the loaded content with this tab's fields. Raises `InvalidInputError`."""
        if not (title := replace_tex(self.title.text().strip())):
            self.title.setFocus()
            raise InvalidInputError(_("Enter {what}.").format(what=_("a title")))
        old = self.with_points()
        due = self.due.validated_timestamp()
        content = replace(
            old,
            title=title,
            text=self.text.value(),
            files=self.files.existing,
            opens=self.opens.value(),
            due=due,
            closes=self.closes.value(),
            zone=old.zone if due == old.due else self._zone,
        )
        require_ordered_dates(content)
        return content


class SubmissionForm(QWidget):
    """The form that sets what students submit for an assignment.

    A program has no submission type of its own, and is stored as `SubmissionType.FILES`. The form shows it as
    a program if the assignment has tests or requires a source code file.
    """

    _PROGRAM = N_("A Python program")
    _CHOICES = (
        (N_("A typed answer and files"), SubmissionType.TEXT_AND_FILES),
        (N_("Files"), SubmissionType.FILES),
        (N_("A typed answer"), SubmissionType.TEXT),
        (_PROGRAM, SubmissionType.FILES),
        (N_("On paper"), SubmissionType.PAPER),
        (N_("Nothing (reading or an activity in class)"), SubmissionType.NONE),
    )
    """The choices of the drop-down, each with the `SubmissionType` that is stored for it."""

    type_changed = Signal()
    type_chosen = Signal()
    """Emitted when the user picks a submission type, but not when an autosave restores one."""

    def __init__(self, host: FormHost, context: PageContext, work: Coursework, *, has_tests: bool) -> None:
        super().__init__()
        self.setObjectName("coursework.settings")
        old = work.content
        self._type = DropDown("coursework.submission_type", _("Students submit"))
        offered = [(text, stored) for text, stored in self._CHOICES if context.session.supports(stored)]
        self._types = [stored for _text, stored in offered]
        self._type.addItems([_(text) for text, _stored in offered])
        self._program_index = self._type.findText(_(self._PROGRAM))
        self._is_default = work.is_new
        self._files = FileRequirementFields(context, host.tasks, work.course, old)
        self._paper_note = label(
            _(
                "You collect the work, and can scan it to grade and return it. Nobody is missing or late. "
                "Do not attach the test: students can open attachments."
            ),
            "small",
            wrap=True,
        )
        self._paper_note.hide()
        self._partners = named(QCheckBox(_("Allow partners")), "coursework.partners", _("Allow partners"))
        self._partners.setToolTip(
            _("One student submits and names classmates. You confirm them as you grade.")
        )
        self._partners.setChecked(old.allows_partners)
        choice = hbox(form_field(_("Students submit"), self._type), None)
        self.setLayout(vbox(choice, self._files, self._partners, self._paper_note, gap=12))
        self._type.currentIndexChanged.connect(self._on_type_changed)
        self._type.activated.connect(self._suggest_files)
        self._type.activated.connect(self.type_chosen)
        self._files.files.textChanged.connect(self._follow_required_files)
        is_code = old.submission_type is SubmissionType.FILES and (
            has_tests or requires_code(old.required_files)
        )
        self._type.setCurrentIndex(self._program_index if is_code else self._types.index(old.submission_type))
        self._show_examples()

    @property
    def asks_for_program(self) -> bool:
        return self._type.currentIndex() == self._program_index

    @property
    def submission_type(self) -> SubmissionType:
        return self._types[self._type.currentIndex()]

    def _on_type_changed(self) -> None:
        self._files.setVisible(self.submission_type.kind.takes_files)
        set_visible(self._partners, self.submission_type.kind.can_have_partners)
        self._paper_note.setVisible(self.submission_type is SubmissionType.PAPER)
        self._show_examples()
        self.type_changed.emit()

    def _show_examples(self) -> None:
        self._files.files.setPlaceholderText(
            _("Optional, e.g. main.py") if self.asks_for_program else _("Optional, e.g. PDF or report.docx")
        )

    def _follow_required_files(self, required: str) -> None:
        """Ask for files alone once a new assignment requires some, unless the user has chosen a type."""
        if required.strip() and self._is_default and self.submission_type.kind.takes_text_and_files:
            self._type.setCurrentIndex(self._types.index(SubmissionType.FILES))

    def _suggest_files(self) -> None:
        """Require "*.py" while the assignment asks for a program, unless the user typed a requirement."""
        self._is_default = False
        field = self._files.files
        suggestion = format_requirements([PYTHON_FILE])
        if field.text().strip() in ("", suggestion):
            field.setText(suggestion if self.asks_for_program else "")

    def apply(self, content: Assignment) -> Assignment:
        """Return `content` with this tab's fields. Raises `InvalidInputError`."""
        chosen = self.submission_type
        files, only, max_bytes = (
            self._files.value() if chosen.kind.takes_files else ((), False, limits.DEFAULT_SUBMISSION_BYTES)
        )
        return replace(
            content,
            submission_type=chosen,
            required_files=files,
            required_files_only=only,
            max_bytes=max_bytes,
            allows_partners=self._partners.isChecked(),
        )


class TopicForm(QWidget):
    """The form that sets when classmates can read a student's post in a discussion."""

    def __init__(self, work: Coursework) -> None:
        super().__init__()
        self.setObjectName("coursework.settings")
        choices = {
            TopicMode.OPEN: (_("Open to the class"), _("Classmates can read each post at once.")),
            TopicMode.APPROVE_FIRST: (
                _("Approve first"),
                _("Classmates can read a post once you approve it."),
            ),
            TopicMode.HIDDEN_UNTIL_REVEALED: (
                _("Hidden until revealed"),
                _("Students write without seeing their classmates' posts, until you reveal them."),
            ),
        }
        self._modes: dict[TopicMode, QRadioButton] = {}
        column = vbox(gap=4)
        for mode, (name, explanation) in choices.items():
            self._modes[mode] = named(QRadioButton(name), f"coursework.{mode.name.lower()}", name)
            self._modes[mode].setAccessibleDescription(explanation)
            column.addWidget(self._modes[mode])
            column.addLayout(vbox(label(explanation, "small", wrap=True), margins=(28, 0, 0, 6)))
        if work.row is not None:
            note = _("A change applies to new posts. Earlier ones that are held still need your decision.")
            column.addWidget(label(note, "small", wrap=True))
        self.setLayout(column)
        self._modes[work.content.topic_mode].setChecked(True)

    def apply(self, content: Assignment) -> Assignment:
        """Return `content` with the chosen mode."""
        mode = next(mode for mode, choice in self._modes.items() if choice.isChecked())
        return replace(content, topic_mode=mode)


class QuizSettingsForm(SettingsFields):
    """How a quiz is taken. Some settings are fixed once it is published."""

    medium_changed = Signal()
    """Emitted when the quiz is switched between paper and computers (`is_on_paper`)."""

    def __init__(self, context: PageContext, work: Coursework, settings: QuizSettings) -> None:
        super().__init__("coursework", settings)
        self.setObjectName("coursework.settings")
        self._is_published = work.row is not None
        self._was_readable = work.quiz_draft is not None and work.quiz_draft.content.was_readable
        self._medium = DropDown("coursework.medium", _("Students take it"))
        self._medium.addItems([_("On computers"), _("On paper")])
        self._medium.setCurrentIndex(int(work.content.kind.has_scripts))
        medium = wrap_layout(hbox(form_field(_("Students take it"), self._medium), None))
        self._notice = Banner()
        column = cast(QBoxLayout, self.layout())
        column.insertWidget(0, medium)
        column.addWidget(self._notice)
        if self._is_published:
            for field in (self._medium, *(self.flags[name] for name in FIXED_SETTINGS)):
                field.setEnabled(False)
        self._medium.currentIndexChanged.connect(self._update_fields)
        self._medium.currentIndexChanged.connect(self.medium_changed)
        self.flags["practice"].toggled.connect(self._update_fields)
        self._update_fields()

    @property
    def is_on_paper(self) -> bool:
        return self._medium.currentIndex() == 1

    def value(self) -> QuizSettings:
        """Return the settings as entered, without those that are hidden."""
        return super().value().on_paper() if self.is_on_paper else super().value()

    def _update_fields(self) -> None:
        for field in (self.limits, self.flags["exam_mode"], self.flags["practice"]):
            field.setHidden(self.is_on_paper)
        is_practice = self.flags["practice"].isChecked()
        for field in (self.limits, self.flags["show_answers"]):  # Practice has neither limits nor a release.
            field.setEnabled(self.is_on_paper or not is_practice)
        if not self._is_published:
            self.flags["exam_mode"].setEnabled(not is_practice)
            if is_practice:
                self.flags["exam_mode"].setChecked(False)
        self._notice.set_message(*self._find_notice())

    def _find_notice(self) -> tuple[str, str]:
        """Return the (text, tone) of the notice that explains the consequences of the current settings."""
        if self._is_published:
            running = _("Attempts in progress get a longer time limit, but never a shorter one.")
            fixed = _("To change the questions or a disabled setting, unpublish the quiz or duplicate it.")
            has_attempts = not (self.is_on_paper or self.flags["practice"].isChecked())
            return f"{running} {fixed}" if has_attempts else fixed, "accent"
        if self.is_on_paper and self._was_readable:
            return format_readable_warning(), "warning"
        if self.is_on_paper:
            advice = _(
                "Publish it, then choose Print. Its questions stay secret, unless you also use them in a "
                "quiz on computers."
            )
            return advice, "accent"
        warning = _(
            "A practice quiz's answer key is stored on students' computers, for every question that it can "
            "draw. When you publish it, you can leave out the questions of graded quizzes."
        )
        return warning if self.flags["practice"].isChecked() else "", "warning"


class AudienceForm(QWidget):
    """The form that sets which students get the work and, for unpublished work, when it is published."""

    def __init__(self, context: PageContext, work: Coursework, audience: Audience) -> None:
        super().__init__()
        self.setObjectName("coursework.audience")
        everyone, self._selected = (
            named(QRadioButton(text), f"coursework.{name}", text)
            for name, text in (
                ("everyone", _("Everyone in the course")),
                ("selected", _("Selected students")),
            )
        )
        assigned = work.quiz_draft.content.students if work.quiz_draft else audience.assigned
        self._students = PeoplePicker("coursework.students", _("Students"), _("No students to select."))
        self._students.set_choices(
            [
                PersonChoice(
                    row.person,
                    row.name,
                    row.username,
                    checked=audience.selected_only and row.person in assigned,
                )
                for row in audience.students
            ]
        )
        notice = _(
            "For other students, including those who enrol later, it is not listed, due or counted. "
            "Your selection is private, but the instructions, attachments and questions are not secret."
        )
        picker = wrap_layout(vbox(self._students, Banner(notice), margins=(28, 0, 0, 0)))
        self.schedule = PublishTimeField(
            "coursework.schedule", _("Publish later"), context.zone, work.scheduled_at
        )
        timing = wrap_layout(vbox(12, label(_("Publication"), "strong"), self.schedule, gap=4))
        self.setLayout(
            vbox(label(_("Assign to"), "section"), 4, everyone, self._selected, picker, timing, gap=4)
        )
        timing.setVisible(work.row is None)
        picker.hide()
        self._selected.toggled.connect(picker.setVisible)
        (self._selected if audience.selected_only else everyone).setChecked(True)
        self.initial_selection = self.selection

    @property
    def selection(self) -> tuple[int, ...] | None:
        """The selected students, or None for everyone."""
        return self._students.selected_people() if self._selected.isChecked() else None
