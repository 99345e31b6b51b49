"""The live class view: presence, progress and the help queue."""

from dataclasses import dataclass

from PySide6.QtCore import QTimer

from lms_desktop.client.formatting import format_time_ago, now_ms
from lms_desktop.client.grading.grading_list import GradingList, GradingRow, load_grading_list
from lms_desktop.client.programming.suites import has_suite
from lms_desktop.client.submissions.status_labels import state_badge
from lms_desktop.client.workspaces.presence import StudentActivity, load_activity, lower_hand
from lms_desktop.i18n import _, ngettext, pgettext
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.submissions.work_status import WorkState
from lms_desktop.views.end_lesson import end_lesson_button
from lms_desktop.views.quizzes.monitor.dialogs import send
from lms_desktop.views.quizzes.monitor.students import POLL_MS, format_duration
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.screen.student_links import student_link
from lms_desktop.views.widgets.common import button, hbox, label, reserve_space, vbox, wrap_layout
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.workspaces.collect_dialog import CollectDialog

TESTS_COLUMN = 4


@dataclass(frozen=True, slots=True)
class LiveRow:
    """A student's row in the live view. In projector mode, `name` is "Hidden" and `tests` is None."""

    grading: GradingRow
    activity: StudentActivity
    name: str
    tests: tuple[int, int] | None
    saved: str
    is_projected: bool = False

    @property
    def hand(self) -> str:
        position = self.activity.queue_position
        return f"#{position}  ·  {format_duration(self.activity.waited_ms)}" if position else ""

    @property
    def status(self) -> tuple[str, str]:
        """The (text, tone) of the student's status label, such as "Started" or "Submitted"."""
        work = self.grading.status_at(now_ms()).without_drafts()
        version = self.grading.current_version
        if version is not None and version.is_collected:
            return _("Collected"), "success"
        if work.is_received:
            return state_badge(WorkState.SUBMITTED, self.grading.kind)
        if work.held:
            return state_badge(work.held, self.grading.kind)
        if self.activity.presence.has_started:
            return _("Started"), "accent"
        # On a projector, the computer's name would tell the class who has an exemption or a grade.
        if work.is_outstanding or self.is_projected:
            return _("Not started"), ""
        return state_badge(work.state, self.grading.kind)

    @property
    def computer_name(self) -> str:
        return self.activity.computer if self.activity.presence.is_present else _("Not here")

    @property
    def queue_order(self) -> tuple[bool, int]:
        return not self.activity.queue_position, self.activity.queue_position


class LiveClassPage(Page):
    """Polls the students' heartbeats. Raised hands come first, in the order in which they went up."""

    reload_on = Changes.SUBMISSIONS | Changes.ASSIGNMENTS | Changes.PEOPLE | Changes.COURSES
    can_project = True

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._assignment = self.assignment_id = route.key
        self._grading_list: GradingList | None = None
        self._activity: dict[int, StudentActivity] = {}
        self._is_projecting = False
        self._title = label("", "title", wrap=True)
        self._summary = label("", "muted", wrap=True)
        self.table: Table[LiveRow] = Table(
            "live.students",
            _("Students"),
            [
                Column(
                    _("Student"),
                    lambda row: row.name,
                    190,
                    strong=True,
                    link=student_link(context, self._student_of),
                ),
                Column(
                    _("Help queue"),
                    lambda row: row.hand,
                    130,
                    tone=lambda row: "warning",
                    key=lambda row: row.queue_order,
                ),
                Column(_("Computer"), lambda row: row.computer_name, 120),
                Column(_("Status"), lambda row: row.status[0], 130, tone=lambda row: row.status[1]),
                Column(
                    _("Tests passed"),
                    lambda row: "{} / {}".format(*row.tests) if row.tests else "",
                    120,
                    key=lambda row: row.tests or (-1, 0),
                ),
                Column(
                    _("Last saved"),
                    lambda row: row.saved,
                    muted=True,
                    key=lambda row: row.activity.presence.saved_at,
                ),
            ],
            identity=lambda row: row.grading.student,
            multi_select=True,
        )
        self.table.row_selected.connect(lambda _row: self._update_actions())
        self.table.row_activated.connect(lambda row: self._grade(row.grading.student))
        self._lower = button(
            _("&Lower hand"),
            "live.lower",
            icon_name="check",
            on_click=lambda: self.tasks.start(self._lower_hands(), key="lower"),
        )
        self._collect = button(
            _("&Collect work ..."), "live.collect", kind="primary", on_click=self._ask_collect
        )
        self._clear = button(
            _("Clear selection"), "live.clear", kind="link", on_click=self.table.clearSelection
        )
        grade = button(
            pgettext("verb", "&Grade"), "live.grade", icon_name="grading", on_click=lambda: self._grade(None)
        )
        hint = _(
            "Students are here once they open this assignment. "
            "Press F9 to hide names and grades for the projector."
        )
        self._tests_hint = label(_("Test results are self-reported."), "small", wrap=True)
        reserve_space(self._clear)
        end = end_lesson_button(self, "live.end", lambda: self.course_id or 0)
        actions = FlowLayout(self._clear, self._lower, grade, end, self._collect)
        self.set_content(
            wrap_layout(
                vbox(
                    hbox(vbox(self._title, self._summary, gap=2), actions, stretch=0),
                    self.table,
                    vbox(label(hint, "small", wrap=True), self._tests_hint, gap=0),
                    gap=12,
                    margins=(24, 16, 24, 16),
                    stretch=1,
                )
            )
        )
        self._timer = QTimer(self, interval=POLL_MS)
        self._timer.timeout.connect(self._on_timer)
        self._timer.start()

    async def load(self) -> None:
        self._grading_list = await load_grading_list(
            self.session, assignment=self._assignment, previous=self._grading_list
        )
        self.course_id = self._grading_list.row.course
        self._title.setText(self._grading_list.row.content.title)
        has_tests = await has_suite(self.session, course=self.course_id, assignment=self._assignment)
        self.table.setColumnHidden(TESTS_COLUMN, not has_tests)
        self._tests_hint.setVisible(has_tests)
        await self._poll()

    def set_projecting(self, is_projecting: bool) -> None:
        self._is_projecting = is_projecting
        self._show_rows()

    def _on_timer(self) -> None:
        if self.is_loaded and not self.tasks.is_running("poll"):
            self.tasks.start(self._poll(), key="poll")

    async def _poll(self) -> None:
        assert self._grading_list is not None
        students = [row.student for row in self._grading_list.rows if row.is_listed and not row.is_inactive]
        self._activity = await load_activity(self.session, self._grading_list.row, students)
        self._show_rows()

    def _show_rows(self) -> None:
        if self._grading_list is None:
            return
        rows = [self._row(row) for row in self._grading_list.rows if row.student in self._activity]
        if self._is_projecting:  # Alphabetical order would give the names away.
            rows.sort(
                key=lambda row: (
                    not row.activity.presence.is_present,
                    row.computer_name,
                    row.status,
                    row.saved,
                )
            )
        self.table.set_rows(sorted(rows, key=lambda row: row.queue_order))
        text = _(
            "{present} of {count} here  ·  {started} started  ·  {submitted} submitted  ·  "
            "{waiting} waiting for help"
        )
        self._summary.setText(
            text.format(
                present=sum(row.activity.presence.is_present for row in rows),
                count=len(rows),
                started=sum(row.activity.presence.has_started for row in rows),
                submitted=sum(row.grading.current_version is not None for row in rows),
                waiting=sum(bool(row.hand) for row in rows),
            )
        )
        self._update_actions()

    def _row(self, row: GradingRow) -> LiveRow:
        activity = self._activity[row.student]
        now = now_ms()
        presence = activity.presence
        notes = []
        if presence.saved_at:
            notes.append(format_time_ago(min(presence.saved_at, now), self.context.zone, now))
        if count := presence.unsynced:
            notes.append(ngettext("{n} file not synced", "{n} files not synced", count).format(n=count))
        name, tests = (_("Hidden"), None) if self._is_projecting else (row.name, presence.tests)
        return LiveRow(row, activity, name, tests, "  ·  ".join(notes), self._is_projecting)

    def _student_of(self, row: LiveRow) -> tuple[int, str] | None:
        return None if self._is_projecting else (row.grading.student, row.name)

    def _hands(self) -> list[LiveRow]:
        """Return the selected students who have raised a hand or, with no selection, the first in line."""
        first = [row for row in self.table.rows.rows if row.activity.queue_position == 1]
        return [row for row in self.table.selected_rows() or first if row.hand]

    def _update_actions(self) -> None:
        self._lower.setEnabled(bool(self._hands()))
        self._clear.setVisible(bool(self.table.selected_rows()))
        self._collect.setEnabled(bool(self._activity))

    async def _lower_hands(self) -> None:
        assert self._grading_list is not None
        hands = self._hands()
        self.table.clearSelection()
        for row in hands:
            await send(self, lower_hand(self.session, self._grading_list.row, row.activity))
        await self._poll()

    def _ask_collect(self) -> None:
        assert self._grading_list is not None
        rows = [row.grading for row in self.table.selected_rows() or self.table.rows.rows]
        CollectDialog(self, self._grading_list, rows, hide_names=self._is_projecting).open()

    def _grade(self, student: int | None) -> None:
        self.context.navigate(Route("grading", self._assignment, self._title.text(), student))

    def close_page(self) -> None:
        self._timer.stop()
        super().close_page()
