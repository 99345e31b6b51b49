"""Submission and read-status lists, and the extension and exemption dialogs."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from PySide6.QtWidgets import QCheckBox, QWidget

from lms_desktop.client.batch import BatchResult
from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses import extensions as extensions_api
from lms_desktop.client.courses import submission_list as submission_list_api
from lms_desktop.client.courses.dates import shift_by_days
from lms_desktop.client.courses.submission_list import SubmissionList, load_submission_list
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.exports import remember_export
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.files.printouts import safe_file_name
from lms_desktop.client.formatting import format_datetime, format_deadline, now_ms
from lms_desktop.client.gradebook import changes
from lms_desktop.client.grading.grade_drafts import EnteredGrade, save_grade_drafts
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.students.taught import list_taught_students
from lms_desktop.client.submissions.status_labels import state_badge
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school import limits
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.courses.assignments import get_assignment
from lms_desktop.school.courses.work_kinds import FILES, WorkKind
from lms_desktop.school.deadlines import NO_DUE_DATE, format_lateness
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.revisions import ReaderRow
from lms_desktop.school.submissions.partners import PartnerRow
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow
from lms_desktop.school.submissions.work_status import WorkState
from lms_desktop.views.courses.form_dialog import FormDialog
from lms_desktop.views.grade_changes.preview import confirm_edits
from lms_desktop.views.messages.new_message import NewMessageDialog
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.screen.student_links import student_link
from lms_desktop.views.widgets.common import button, hbox, label, named, relabel, vbox, wrap_layout
from lms_desktop.views.widgets.dialogs import choose_save_path, form_field, line_edit
from lms_desktop.views.widgets.due_date_edit import DueDateEdit, DueDateNotice, zone_hint
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.people_picker import PeoplePicker, PersonChoice
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.view_state import ViewStateMixin, pop_view_state


class _OverrideDialog(FormDialog):
    """Base class for dialogs that apply an override, with a private reason, to selected students."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        name: str,
        title: str,
        assignment: int,
        on_done: Callable[[], None],
        students: Sequence[int],
    ) -> None:
        super().__init__(parent, context, name, title, self.format_submit_label(0), on_done)
        self.assignment = assignment
        self._preselected = frozenset(students)
        self.choices = PeoplePicker(name, _("Students"), _("No students to select."))
        self.choices.changed.connect(self._on_selection_changed)
        self.reason = line_edit(f"{name}.reason", _("Reason"), "", limits.MAX_REASON_LENGTH)
        self.submit_button.setEnabled(False)
        self.tasks.start(self._load(), on_error=self.show_error)

    def format_submit_label(self, count: int) -> str:
        """Return the primary button's label when `count` students are selected."""
        raise NotImplementedError

    def _on_selection_changed(self) -> None:
        count = len(self.choices.selected_people())
        self.submit_button.setEnabled(count > 0)
        relabel(self.submit_button, self.format_submit_label(count))

    def build_reason_field(self) -> QWidget:
        """Return the labelled reason field, for subclasses to add to their layout."""
        return form_field(_("&Reason"), self.reason, _("Visible only to the student and course staff."))

    async def _load(self) -> None:
        submission_list = await load_submission_list(self.session, assignment=self.assignment)
        self.choices.set_choices(
            [
                PersonChoice(
                    status.student,
                    status.name,
                    status.username,
                    self.describe_student(submission_list, status),
                    status.student in self._preselected,
                )
                for status in submission_list.statuses
                if self.is_eligible(status)
            ]
        )
        self.on_submission_list_loaded(submission_list)
        FormAutosave(
            self, self.context, f"{self.assignment}/{self.windowTitle()}/{sorted(self._preselected)}"
        )
        self.fit_to_content()

    def is_eligible(self, status: SubmissionStatusRow) -> bool:
        """Return whether to list this student."""
        return True

    def describe_student(self, submission_list: SubmissionList, status: SubmissionStatusRow) -> str:
        """Return the note shown next to the student's name."""
        return _("submitted") if status.submission is not None else ""

    def on_submission_list_loaded(self, submission_list: SubmissionList) -> None:
        """Hook for subclasses, called once the student list has been filled."""

    async def confirm(self, edit: changes.Edit) -> None:
        """Preview the override's effect on grades."""
        row = await courses_api.get_assignment(self.session, self.assignment)
        await confirm_edits(self, self.context, row.course, edit)

    def report_result(self, batch: BatchResult, success_message: str) -> None:
        """Show the result of the batch.

        Raises:
            InvalidInputError: The change was rejected for some students. This keeps the dialog open.
        """
        if batch.rejected:
            names = "; ".join(f"{name}: {reason}" for name, reason in batch.rejected[:5])
            raise InvalidInputError(
                ngettext(
                    "Could not update {n} student. {names}",
                    "Could not update {n} students. {names}",
                    len(batch.rejected),
                ).format(n=len(batch.rejected), names=names)
            )
        if batch.pending_count:
            self.messages.pending()
        else:
            self.messages.success(success_message)


class ExtensionDialog(_OverrideDialog):
    """Grants or removes extensions for selected students."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        assignment: int,
        on_done: Callable[[], None],
        *,
        students: Sequence[int] = (),
    ) -> None:
        title = _("Grant extension")
        super().__init__(parent, context, "extension_dialog", title, assignment, on_done, students)
        self.due = DueDateEdit("extension_dialog.due", _("New due date"), context.zone)
        self._summary = label("", "muted", wrap=True)
        past_due_note = DueDateNotice(
            self.due,
            _("This date is in the past. New submissions would still be marked late."),
            self.fit_if_visible,
        )
        self._extended: frozenset[int] = frozenset()
        self.remove_button = button(
            _("Re&move extension"), "extension_dialog.remove", kind="link", on_click=self._on_remove_clicked
        )
        self.choices.changed.connect(
            lambda: self.remove_button.setVisible(bool(self._selected_with_extension()))
        )
        self.remove_button.hide()
        self._statuses: Sequence[SubmissionStatusRow] = ()
        self._pairs: Sequence[PartnerRow] = ()
        self.teams = named(QCheckBox(), "extension_dialog.teams", _("Also extend for their team"))
        self.teams.setChecked(True)
        self.teams.hide()
        self.choices.changed.connect(self._offer_teams)
        self.add(
            self._summary,
            self.choices,
            self.teams,
            hbox(self.remove_button, None),
            form_field(_("&New due date"), self.due, zone_hint(context.zone)),
            past_due_note,
            self.build_reason_field(),
        )

    def format_submit_label(self, count: int) -> str:
        text = ngettext("&Grant {n} extension", "&Grant {n} extensions", count)
        return text.format(n=count)

    def describe_student(self, submission_list: SubmissionList, status: SubmissionStatusRow) -> str:
        if status.extended is not None:
            return _("extended to {time}").format(
                time=format_datetime(status.extended, self.context.zone, now_ms())
            )
        return super().describe_student(submission_list, status)

    def on_submission_list_loaded(self, submission_list: SubmissionList) -> None:
        """Show the regular due date and suggest a one-day extension."""
        self._statuses = submission_list.statuses
        self._pairs = submission_list.partners
        self._offer_teams()
        content = submission_list.row.content
        regular = extensions_api.extendable_date(content)
        if regular is None:
            self._summary.setText(_("This assignment has no due date to extend."))
            return
        sentences = []
        if content.due != NO_DUE_DATE:
            due = format_deadline(content.due, self.context.zone)
            sentences.append(_("“{title}” is due {due}.").format(title=content.title, due=due))
        if submission_list.row.availability.has_closed(submission_list.now_ms):
            sentences.append(_("The assignment is closed, but students with an extension can still submit."))
        elif content.closes is not None:
            closes = format_deadline(content.closes, self.context.zone)
            sentences.append(_("It closes on {time}, or when a later extension ends.").format(time=closes))
        self._summary.setText(" ".join(sentences))
        self._extended = frozenset(
            status.student for status in submission_list.statuses if status.extended is not None
        )
        self.remove_button.setVisible(bool(self._selected_with_extension()))
        if not self.due.hasFocus():
            self.due.set_timestamp(shift_by_days(max(regular, now_ms()), 1, self.context.zone)[0])

    def _list_members(self, due_ms: int) -> list[SubmissionStatusRow]:
        selected = self.choices.selected_people()
        return extensions_api.list_members_to_extend(self._statuses, self._pairs, selected, due_ms)

    def _offer_teams(self) -> None:
        names = summarize_names([status.name for status in self._list_members(NO_DUE_DATE)])
        self.teams.setText(_("Also extend for their &team: {names}").format(names=names.replace("&", "&&")))
        self.teams.setVisible(bool(names))

    async def submit_form(self) -> None:
        selected = self.choices.selected_people()
        if self.teams.isChecked():
            selected += tuple(status.student for status in self._list_members(self.due.validated_timestamp()))
        await self.confirm(changes.set_extension(self.assignment, selected, self.due.validated_timestamp()))
        batch = await extensions_api.grant_extension(
            self.session,
            assignment=self.assignment,
            students=selected,
            due_ms=self.due.validated_timestamp(),
            reason=self.reason.text().strip(),
        )
        count = len(selected)
        text = ngettext("{n} extension granted", "{n} extensions granted", count)
        self.report_result(batch, text.format(n=count))

    def _selected_with_extension(self) -> tuple[int, ...]:
        return tuple(student for student in self.choices.selected_people() if student in self._extended)

    def _on_remove_clicked(self) -> None:
        self.error_banner.set_message("")
        self.tasks.start(
            self._remove_extensions(), key="work", busy=self.remove_button, on_error=self.show_error
        )

    async def _remove_extensions(self) -> None:
        selected = self._selected_with_extension()
        await self.confirm(changes.set_extension(self.assignment, selected, None))
        batch = await extensions_api.remove_extension(
            self.session, assignment=self.assignment, students=selected, reason=self.reason.text().strip()
        )
        count = len(selected)
        text = ngettext(
            "{n} extension removed",
            "{n} extensions removed",
            count,
        )
        self.report_result(batch, text.format(n=count))
        self.accept()


class ExemptionDialog(_OverrideDialog):
    """Grants exemptions from an assignment, or removes them if `exempt` is false."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        assignment: int,
        on_done: Callable[[], None],
        *,
        exempt: bool,
        students: Sequence[int] = (),
    ) -> None:
        self._exempt = exempt
        title = _("Exempt students") if exempt else _("Remove exemption")
        super().__init__(parent, context, "exemption_dialog", title, assignment, on_done, students)
        self._summary = label("", "muted", wrap=True)
        self.add(self._summary, self.choices, self.build_reason_field())

    def format_submit_label(self, count: int) -> str:
        text = (
            ngettext("E&xempt {n} student", "E&xempt {n} students", count)
            if self._exempt
            else ngettext("R&emove {n} exemption", "R&emove {n} exemptions", count)
        )
        return text.format(n=count)

    def is_eligible(self, status: SubmissionStatusRow) -> bool:
        return status.exempt != self._exempt

    def describe_student(self, submission_list: SubmissionList, status: SubmissionStatusRow) -> str:
        return (
            submission_list.exemptions.get(status.student, "")
            if status.exempt
            else super().describe_student(submission_list, status)
        )

    def on_submission_list_loaded(self, submission_list: SubmissionList) -> None:
        self._summary.setText(
            _(
                "“{title}” will not be marked missing or late for these students, and will not count "
                "towards their grade."
            ).format(title=submission_list.row.content.title)
            if self._exempt
            else _("“{title}” will count towards these students' grades again.").format(
                title=submission_list.row.content.title
            )
        )

    async def submit_form(self) -> None:
        selected = self.choices.selected_people()
        await self.confirm(changes.set_exempt(self.assignment, selected, self._exempt))
        batch = await extensions_api.set_exemption(
            self.session,
            assignment=self.assignment,
            students=selected,
            exempt=self._exempt,
            reason=self.reason.text().strip(),
        )
        count = len(selected)
        text = (
            ngettext("{n} student exempted", "{n} students exempted", count)
            if self._exempt
            else ngettext("{n} exemption removed", "{n} exemptions removed", count)
        )
        self.report_result(batch, text.format(n=count))


_SUBMISSION_FILTERS: dict[str, Callable[[SubmissionStatusRow], bool]] = {
    N_("Not submitted"): lambda row: row.status_at(now_ms()).is_outstanding,
    N_("Submitted"): lambda row: row.status_at(now_ms()).is_received,
}
_PAPER_FILTERS: dict[str, Callable[[SubmissionStatusRow], bool]] = {
    N_("No script"): lambda row: row.status_at(now_ms()).delivery is WorkState.NO_SCRIPT,
    N_("Absent"): lambda row: row.status_at(now_ms()).delivery is WorkState.ABSENT,
    N_("To grade"): lambda row: row.status_at(now_ms()).is_to_grade,
}


def _is_undecided_absence(status: SubmissionStatusRow) -> bool:
    return status.points > 0 and status.status_at(now_ms()).state is WorkState.ABSENT


def _summarise_scripts(statuses: Sequence[SubmissionStatusRow]) -> str:
    states = Counter(row.status_at(now_ms()).delivery for row in statuses)
    return _("Scanned: {scanned}. Absent: {absent}. No script: {none}.").format(
        scanned=states[WorkState.SCANNED],
        absent=states[WorkState.ABSENT],
        none=states[WorkState.NO_SCRIPT],
    )


class StudentListPage(Page, ViewStateMixin):
    """Base class for pages that show a filterable table of students with CSV export."""

    def __init__(
        self,
        context: PageContext,
        route: Route,
        columns: list[Column[Any]],
        filters: Mapping[str, Callable[[Any], bool]],
        *actions: QWidget,
        identity: Callable[[Any], int],
    ) -> None:
        super().__init__(context)
        self.route = route
        name = route.name
        self._filters = tuple(filters.values())
        self.statuses: Sequence[Any] = ()
        self.title = label("", "title", wrap=True)
        self.summary = label("", "muted", wrap=True)
        self.filter = DropDown(f"{name}.show", _("Filter students"))
        for text in filters:
            self.filter.addItem(_(text))
        self.filter.currentIndexChanged.connect(lambda _index: self.apply_filter())
        self.save = button(
            _("Export CS&V ..."), f"{name}.save", icon_name="download", on_click=self._choose_export_path
        )
        self.count = label("", "muted")
        self.table: Table[Any] = Table(
            f"{name}.table", _("Students"), columns, identity=identity, multi_select=bool(actions)
        )
        self.toolbar = FlowLayout(
            wrap_layout(hbox(self.filter, self.count)), *actions, self.save, first_at_left=True
        )
        self.column = vbox(
            self.title,
            self.summary,
            self.toolbar,
            self.table,
            gap=10,
            margins=(24, 20, 24, 20),
            stretch=3,
        )
        self.set_content(wrap_layout(self.column))

    def show_students(self, title: str, summary: str, statuses: Sequence[Any]) -> None:
        """Set the heading and the unfiltered rows, then apply the current filter."""
        self.title.setText(title)
        self.summary.setText(summary)
        self.statuses = statuses
        if (index := pop_view_state(self)) is not None:
            self.filter.setCurrentIndex(index)
        self.apply_filter()

    def view_state(self) -> int:
        return self.filter.currentIndex()

    def apply_filter(self) -> None:
        """Show the rows that match the selected filter, and their count."""
        statuses = tuple(filter(self._filters[self.filter.currentIndex()], self.statuses))
        self.table.set_rows(statuses)
        self.count.setText(ngettext("{n} student", "{n} students", len(statuses)).format(n=len(statuses)))
        self.save.setEnabled(bool(statuses))

    def _choose_export_path(self) -> None:
        name = safe_file_name(f"{self.default_file_stem()}.csv", fallback="students.csv")
        choose_save_path(self, _("Export list"), name, self.save_to)

    def default_file_stem(self) -> str:
        """Return the suggested name of the exported file, without its extension."""
        return f"{self.route.title} {self.filter.currentText()}".strip()

    def save_to(self, path: Path) -> None:
        """Export the visible rows to `path` in the background."""
        self.tasks.start(self._save(path), busy=self.save)

    async def write_csv(self, path: Path) -> Path:
        """Write the visible rows to a CSV file and return its path."""
        raise NotImplementedError

    async def _save(self, path: Path) -> None:
        written = await self.write_csv(path)
        await remember_export(self.session, path)
        self.messages.success(_("Saved: {name}").format(name=written.name), hint=str(written.parent))


class SubmissionListPage(StudentListPage):
    """The list of students on a coursework page: each student's status, extension and exemption."""

    reload_on = Changes.ASSIGNMENTS | Changes.SUBMISSIONS | Changes.GRADES | Changes.PEOPLE | Changes.COURSES
    shortcut_help = ((N_("Enter"), N_("Grade the selected student")),)

    def __init__(self, context: PageContext, route: Route, kind: WorkKind = FILES) -> None:
        self.kind = kind
        extend = button(
            _("Grant e&xtension ..."), "submission_list.extend", on_click=self._open_extension_dialog
        )
        exempt = button(_("Exe&mpt ..."), "submission_list.exempt", on_click=self._open_exemption_dialog)
        self._remind = button(
            _("Send remi&nder ..."),
            "submission_list.remind",
            tooltip=_("Message students who have not submitted"),
            on_click=self._open_message_dialog,
        )
        self._zero = button(
            _("Give &0"),
            "submission_list.zero",
            tooltip=_("Save a draft grade of 0 for the selected students who were absent"),
            on_click=lambda: self.tasks.start(self._give_zero(), busy=self._zero),
        )
        filters: dict[str, Callable[[SubmissionStatusRow], bool]] = {
            **(_PAPER_FILTERS if kind.has_scripts else _SUBMISSION_FILTERS),
            N_("With an extension"): lambda status: status.extended is not None,
            N_("Exempt"): lambda status: status.exempt,
            N_("Everyone"): lambda status: True,
        }
        super().__init__(
            context,
            route,
            self._build_columns(context),
            filters,
            self._remind,
            extend,
            exempt,
            self._zero,
            identity=lambda status: status.student,
        )
        self.assignment_id = route.key
        self._zero.hide()
        self.title.hide()
        self.column.setContentsMargins(0, 12, 0, 0)
        self.filter.setCurrentIndex(len(filters) - 1)
        self._staff_actions = (extend, exempt)
        self.submission_list: SubmissionList | None = None
        self.table.row_activated.connect(self._open_student)

    def _open_student(self, status: SubmissionStatusRow) -> None:
        self.context.navigate(Route("grading", self.route.key, self.route.title, status.student))

    def _build_columns(self, context: PageContext) -> list[Column[SubmissionStatusRow]]:
        zone = context.zone
        submitted: Column[SubmissionStatusRow] = Column(
            _("Submitted"),
            timestamp_formatter("submitted", zone),
            150,
            key=lambda status: status.submitted or 0,
        )
        return [
            Column(
                _("Name"),
                lambda status: status.name,
                strong=True,
                presorted=True,
                link=student_link(context, lambda status: (status.student, status.name)),
            ),
            Column(_("Username"), lambda status: status.username, 130, muted=True, minor=True),
            Column(
                _("Status"),
                lambda status: self._get_badge(status)[0],
                130,
                tone=lambda status: self._get_badge(status)[1],
            ),
            *([] if self.kind.has_scripts else [submitted]),
            Column(_("Due date"), timestamp_formatter("due", zone), 150, key=lambda status: status.due),
            Column(_("Details"), self._format_note, muted=True, tip=self._format_note),
        ]

    async def load(self) -> None:
        if self.submission_list is not None and not await self.session.query(get_assignment, self.route.key):
            return  # It was unpublished, so this tab is about to close.
        submission_list = await load_submission_list(self.session, assignment=self.route.key)
        course = await courses_api.get_course(self.session, submission_list.row.course)
        for action in self._staff_actions:
            action.setVisible(course.is_staff)
        is_active = not (course.archived or submission_list.row.archived)
        expects_work = submission_list.row.content.expects_work
        self._remind.setVisible(is_active and expects_work)
        has_points = submission_list.row.content.points > 0
        self._zero.setVisible(self.kind.has_scripts and is_active and has_points)
        self._show_submission_list(submission_list)

    async def apply_changes(self, changes: ChangeSet) -> None:
        """After submissions, reload only their students."""
        if self.submission_list is None or not changes.is_student_activity:
            await self.load()
        else:
            self._show_submission_list(
                await submission_list_api.reload_statuses(
                    self.session, self.submission_list, changes.students or ()
                )
            )

    def _show_submission_list(self, submission_list: SubmissionList) -> None:
        self.submission_list = submission_list
        content = submission_list.row.content
        statuses = submission_list.statuses
        self.refresh_after(time for status in statuses for time in status.availability.transitions)
        outstanding = sum(row.status_at(submission_list.now_ms).is_outstanding for row in statuses)
        summary = _("{missing} of {students} not submitted.").format(
            missing=outstanding,
            students=sum(status.is_assigned for status in statuses),
        )
        if content.kind.has_scripts:
            summary = _summarise_scripts(statuses)
        elif not content.expects_work:
            summary = _("There is nothing to submit for this assignment.")
        elif statuses and not outstanding:
            summary = _("No submissions are outstanding.")
        if submission_list.row.availability.has_closed(submission_list.now_ms):
            summary += " " + _("The assignment is closed.")
        self.show_students(content.title, summary, statuses)

    def _get_badge(self, status: SubmissionStatusRow) -> tuple[str, str]:
        assert self.submission_list is not None
        return state_badge(self.submission_list.state(status), status.kind)

    def _format_note(self, status: SubmissionStatusRow) -> str:
        assert self.submission_list is not None
        late = format_lateness(status.due, status.submitted) if status.is_late and status.submitted else ""
        reasons = (
            self.submission_list.extensions.get(status.student),
            self.submission_list.exemptions.get(status.student),
        )
        returned = _("Returned for resubmission") if status.needs_resubmission else ""
        held = _("Work arrived after closing") if status.held else ""
        if status.is_held_rejected:
            held = _("Work was rejected")
        absent = _("No grade: exempt them or give 0") if _is_undecided_absence(status) else ""
        return "  ·  ".join(filter(None, (absent, held, returned, late, *reasons)))

    async def _give_zero(self) -> None:
        selected = self._selected_students()
        grading_list = await load_grading_list(self.session, assignment=self.route.key)
        rows = [
            row
            for row in grading_list.rows
            if row.student in selected and _is_undecided_absence(row) and not row.has_autosave
        ]
        if not rows:
            raise InvalidInputError(_("Select absent students who have no grade first."))
        zeros = [EnteredGrade.of_points(row, 0) for row in rows]
        errors = await save_grade_drafts(self.session, assignment=rows[0].assignment, grades=zeros)
        count = len(rows) - len(errors)
        text = ngettext("{n} draft grade saved", "{n} draft grades saved", count).format(n=count)
        if errors:
            reasons = [f"{row.name}: {errors[row.student]}" for row in rows if row.student in errors]
            self.messages.warning(text, hint="\n".join(reasons))
        else:
            self.messages.success(text, hint=_("Students see grades when you release them."))

    async def write_csv(self, path: Path) -> Path:
        assert self.submission_list is not None
        return await submission_list_api.export_submission_list(
            submission_list=self.submission_list, rows=self.table.rows.rows, destination=path
        )

    def _selected_students(self) -> tuple[int, ...]:
        return tuple(status.student for status in self.table.selected_rows())

    def _open_message_dialog(self) -> None:
        if self.submission_list is not None:
            row = self.submission_list.row
            NewMessageDialog(self, self.context, course=row.course, assignment=row.assignment).open()

    def _open_extension_dialog(self) -> None:
        ExtensionDialog(
            self, self.context, self.route.key, self.refresh, students=self._selected_students()
        ).open()

    def _open_exemption_dialog(self) -> None:
        selected = self.table.selected_rows()
        exempt = not (selected and all(status.exempt for status in selected))
        ExemptionDialog(
            self,
            self.context,
            self.route.key,
            self.refresh,
            exempt=exempt,
            students=self._selected_students(),
        ).open()


class ReadStatusPage(StudentListPage):
    """Shows who has read a material, or an announcement if `route.item` is "announcement"."""

    reload_on = (
        Changes.MATERIALS | Changes.PROGRESS | Changes.ANNOUNCEMENTS | Changes.PEOPLE | Changes.COURSES
    )

    def __init__(self, context: PageContext, route: Route) -> None:
        self._taught: frozenset[int] = frozenset()
        columns: list[Column[ReaderRow]] = [
            Column(
                _("Name"),
                lambda status: status.name,
                strong=True,
                presorted=True,
                link=student_link(context, self._student_of),
            ),
            Column(_("Username"), lambda status: status.username, 160, muted=True),
            Column(
                _("Status"),
                lambda status: _get_read_badge(status)[0],
                170,
                tone=lambda status: _get_read_badge(status)[1],
            ),
            Column(
                _("Read"),
                timestamp_formatter("read", context.zone),
                170,
                key=lambda status: status.read or 0,
            ),
        ]
        filters: dict[str, Callable[[ReaderRow], bool]] = {  # An older revision counts as unread.
            N_("Not read"): lambda status: not status.current,
            N_("Read"): lambda status: status.current,
            N_("Everyone"): lambda status: True,
        }
        super().__init__(context, route, columns, filters, identity=lambda status: status.person)

    def _student_of(self, reader: ReaderRow) -> tuple[int, str] | None:
        return (reader.person, reader.name) if reader.person in self._taught else None

    async def load(self) -> None:
        self._taught = await list_taught_students(self.session)
        statuses = await submission_list_api.list_readers(
            self.session, self.route.key, self.route.item or "material"
        )
        read = sum(status.current for status in statuses)
        summary = _("Read by {read} of {students}").format(read=read, students=len(statuses))
        self.show_students(self.route.title, summary, statuses)

    async def apply_changes(self, changes: ChangeSet) -> None:
        """Reload the page, unless the changes concern only particular assignments."""
        if changes.assignments is None:
            await self.load()

    async def write_csv(self, path: Path) -> Path:
        return await submission_list_api.export_readers(
            self.session, rows=self.table.rows.rows, destination=path
        )


def timestamp_formatter(attribute: str, zone: str) -> Callable[[Any], str]:
    """Return a cell formatter for a row's timestamp `attribute`. None is shown as an empty cell."""

    def text(status: Any) -> str:
        time = getattr(status, attribute)
        return "" if time is None else format_datetime(time, zone, now_ms())

    return text


def _get_read_badge(status: ReaderRow) -> tuple[str, str]:
    if status.read is None:
        return _("Not read"), "accent"
    return (_("Read"), "success") if status.current else (_("Read older version"), "warning")
