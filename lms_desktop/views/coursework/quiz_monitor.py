"""The live monitor of a quiz: each student's progress, and actions such as adding time."""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace

from lms_desktop.client.courses.extensions import close_assignment
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.gradebook.changes import set_submitted
from lms_desktop.client.grading.grading_list import GradingRow
from lms_desktop.client.quizzes import proctoring
from lms_desktop.client.quizzes.proctoring import LiveAttempt
from lms_desktop.client.tutor.first_tries import FirstTries
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.courses.work_kinds import WorkKind
from lms_desktop.school.deadlines import has_passed
from lms_desktop.school.grading.rewrap import list_stale_students
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow
from lms_desktop.views.courses.submission_list import SubmissionListPage
from lms_desktop.views.grade_changes.preview import confirm_edits
from lms_desktop.views.lessons.student_tile import StudentTile, build_quiz_tile
from lms_desktop.views.lessons.tiles import TableTiles
from lms_desktop.views.quizzes.monitor.dialogs import (
    AddTimeDialog,
    ExtraTimeDialog,
    ReopenDialog,
    StudentActionDialog,
    send,
)
from lms_desktop.views.quizzes.monitor.live_quiz import LiveQuiz
from lms_desktop.views.quizzes.monitor.students import MonitorRow, format_duration
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.screen.student_links import open_student
from lms_desktop.views.widgets.common import (
    Banner,
    ElidedLabel,
    add_to_layout,
    button,
    hbox,
    label,
    relabel,
    reserve_space,
)
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.lists import fold_into_menu
from lms_desktop.views.widgets.tables import Column


class StudentMonitor(SubmissionListPage):
    """A quiz's submission list, with each student's live progress and the actions of a proctor.

    Those actions apply to the selected students, or to all who are listed if none is selected.

    Attributes:
        rows: The result of the latest poll, by student ID. The table loads separately, and can be ahead.
    """

    def __init__(self, page: Page, route: Route, kind: WorkKind) -> None:
        super().__init__(page.context, route, kind)
        self._page = page
        self.live: LiveQuiz
        self._hint_text = ""
        self.rows: dict[int, MonitorRow] = {}
        self.summary.hide()  # The page's heading has the counts.
        self.table.row_selected.connect(self._update_actions)
        self._start = button(_("&Start exam ..."), "monitor.start", kind="primary", on_click=self._ask_start)
        self._add = button(_("Add &time ..."), "monitor.add_time", on_click=self._ask_time)
        self._set_extra = button(_("E&xtra time ..."), "monitor.extra_time", on_click=self._ask_extra)
        self._collect = button(_("C&ollect ..."), "monitor.collect", on_click=self._ask_collect)
        self._end = button(_("&End now ..."), "monitor.end", on_click=self._ask_end)
        self._reopen = button(_("Reo&pen ..."), "monitor.reopen", on_click=self._ask_reopen)
        self._clear = button(
            _("Clear selection"), "monitor.clear", kind="link", on_click=self.table.clearSelection
        )
        self._refund = button(
            _("Give back time"),
            "monitor.give_back",
            on_click=lambda: page.tasks.start(self._give_back(), busy=self._refund),
        )
        self._offline = Banner()
        self._lost = Banner(action=self._refund)
        self._hint = label("", "small", wrap=True)
        more = button(_("&More"), "monitor.more")
        fold_into_menu(more, self._remind, *self._staff_actions, self.save)
        # The row is aligned at its end, so the buttons that come and go are first and move no others.
        for action in (self._end, self._add, self._start):
            self.toolbar.addWidget(action)
        self._switch = button("", "monitor.view", on_click=lambda: self._show_tiles(self.tiles.isHidden()))
        self.toolbar.addWidget(self._switch)
        self.toolbar.addWidget(more)
        self.tiles = TableTiles("monitor.tiles", self.table, self._build_tile)
        self.column.insertWidget(self.column.indexOf(self.table), self.tiles, 1)
        self._selected = ElidedLabel("", "muted")
        self._statuses = ElidedLabel("", "muted")
        details = hbox(self._selected, self._statuses, gap=16, stretch=0)
        # These are below the tiles, in a row of fixed height, so that selecting a tile moves no tile.
        for_selected = (reserve_space(self._collect), self._reopen, self._set_extra, self._clear)
        footer = hbox(self._hint, *for_selected, stretch=0)
        add_to_layout(self.column, (details, self._lost, self._offline, footer))
        self.column.setSpacing(6)
        for action in (self._end, self._add, self._start, *for_selected):
            action.hide()  # Which of them apply is not known until the quiz has loaded.
        self._show_tiles(True)

    def _show_tiles(self, is_tiled: bool) -> None:
        self.tiles.setVisible(is_tiled)
        self.table.setVisible(not is_tiled)
        relabel(self._switch, _("Show list") if is_tiled else _("Show tiles"))

    def _build_tile(self, status: SubmissionStatusRow) -> StudentTile:
        row = self.rows.get(status.student)
        return build_quiz_tile(row) if row else StudentTile(status.student, status.name)

    def _describe(self, status: SubmissionStatusRow, separator: str) -> str:
        return replace(self._build_tile(status), note=self._format_note(status)).describe(separator)

    def _build_columns(self, context: PageContext) -> list[Column[SubmissionStatusRow]]:
        name, _username, status, submitted, _due, details = super()._build_columns(context)
        return [
            replace(
                name,
                width=190,
                tip=lambda status: self._describe(status, "\n"),
                spoken=lambda status: self._describe(status, ". "),
            ),
            status,
            self._live_column(_("Computer"), lambda row: row.computer, 95),
            self._live_column(_("Answered"), lambda row: row.progress, 90, lambda row: row.answered),
            self._live_column(
                _("Time left"),
                lambda row: format_duration(row.remaining_ms),
                85,
                lambda row: row.remaining_ms,
            ),
            self._live_column(
                _("Last contact"), lambda row: format_duration(row.silent_ms), 105, lambda row: row.silent_ms
            ),
            self._live_column(
                _("Points"), lambda row: row.points, 85, lambda row: self.live.totals.get(row.grading.student)
            ),
            replace(submitted, width=110, minor=True),
            details,
        ]

    def _live_column(
        self,
        title: str,
        text: Callable[[MonitorRow], str],
        width: int,
        number: Callable[[MonitorRow], int | None] | None = None,
    ) -> Column[SubmissionStatusRow]:
        """Return a column of polled values. A numeric one is sorted by `number`."""

        def cell_text(status: SubmissionStatusRow) -> str:
            row = self.rows.get(status.student)
            return text(row) if row else ""

        if number is None:
            return Column(title, cell_text, width)

        def sort_key(status: SubmissionStatusRow) -> int:
            row = self.rows.get(status.student)
            return (number(row) or 0) if row else 0

        return Column(title, cell_text, width, right=True, key=sort_key)

    def _open_student(self, status: SubmissionStatusRow) -> None:
        if status.is_practice and status.submission is None:  # Practice leaves nothing to grade.
            open_student(self.context, status.student, status.name)
        else:
            super()._open_student(status)

    def _get_badge(self, status: SubmissionStatusRow) -> tuple[str, str]:
        row = self.rows.get(status.student)
        return row.status if row else super()._get_badge(status)

    def _format_note(self, status: SubmissionStatusRow) -> str:
        row = self.rows.get(status.student)
        notes = [row.notes] if row else []
        if status.extended is not None:
            time = format_datetime(status.extended, self.context.zone, now_ms())
            notes.append(_("extended to {time}").format(time=time))
        notes.append(super()._format_note(status))
        return " · ".join(filter(None, notes))

    def apply_filter(self) -> None:
        super().apply_filter()
        if not self.statuses:
            return
        for number, column in enumerate(self.table.rows.columns):  # leaves room for the notes
            if column.right or column.title == _("Computer"):
                self.table.setColumnHidden(number, not any(map(column.text, self.statuses)))
        self._update_actions()
        if self.rows:
            self.tiles.redraw()
            self._count_statuses()

    def _count_statuses(self) -> None:
        counts = Counter(self._get_badge(status)[0] for status in self.table.rows.rows)
        parts = (_("{label}: {value}").format(label=text, value=counts[text]) for text in sorted(counts))
        self._statuses.set_full_text("  ·  ".join(parts))

    async def show_quiz(self, live: LiveQuiz) -> None:
        """Show new results."""
        self.live = live
        if live.tries is not None:
            self._use_practice_wording(live.tries)
        hints = [_("Actions apply to everyone listed. Select students for more actions.")]
        if live.results.quiz.settings.exam_mode:
            hints.append(_("Exam mode cannot block other programs, other devices or a modified app."))
        if live.tries is not None:
            hints = [_("First tries arrive when a student finishes or leaves the practice.")]
        self._hint_text = " ".join(hints)
        await self.poll()

    def _use_practice_wording(self, tries: FirstTries) -> None:
        """Filter by who has practised, because nothing is submitted."""
        self.filter.setItemText(0, _("Not started"))
        self.filter.setItemText(1, _("Practised"))
        self._filters = (
            lambda status: status.student not in tries.by_student,
            lambda status: status.student in tries.by_student,
            *self._filters[2:],
        )

    async def poll(self) -> None:
        """Update each student's live status. See `LiveQuiz.poll`."""
        live = self.live
        await live.poll()
        if live is not self.live:  # Newer results have arrived meanwhile.
            return
        self.rows = live.rows
        self.apply_filter()
        offline = _(
            "Not enough computers are online. Students who have started can continue; your actions wait."
        )
        self._offline.set_message(offline if live.lacks_quorum else "", "warning")

    def _scope(self) -> Sequence[MonitorRow]:
        statuses = self.table.selected_rows() or self.table.rows.rows
        return [self.rows[status.student] for status in statuses if status.student in self.rows]

    def _targets(self, applies: Callable[[MonitorRow], bool]) -> list[GradingRow]:
        return [row.grading for row in self._scope() if applies(row) and not row.grading.is_inactive]

    def _can_start(self, row: MonitorRow) -> bool:
        used = 0 if row.live is None else row.live.row.number - (row.is_open and row.live.is_start_missing)
        has_attempts = used < self.live.results.quiz.allowed_attempts(row.grading.student)
        return has_attempts and not row.is_admitted and row.grading.has_signed_in and row.grading.is_assigned

    def _can_end(self, row: MonitorRow) -> bool:
        return row.is_running or row.is_reopened or row.grading.student in self.live.results.quiz.sitting

    def _update_actions(self) -> None:
        if not self.rows:
            return
        settings = self.live.results.quiz.settings
        is_instructor = self.live.results.grading_list.course.is_staff
        selected = self.table.selected_rows()
        legend = _(
            "✓ correct    ✗ incorrect, or the letter that was chosen    ½ partly correct    • not marked"
        )
        self._selected.set_full_text(self._describe(selected[0], "  ·  ") if len(selected) == 1 else legend)
        is_timed = any(row.remaining_ms is not None for row in self.rows.values())
        can_end = any(map(self._can_end, self.rows.values()))
        is_running = settings.exam_mode or any(row.is_open for row in self.rows.values())
        for action, is_offered, students in (
            (self._start, settings.exam_mode and is_instructor, self._targets(self._can_start)),
            (
                self._add,
                is_timed or (settings.minutes and is_running),
                self._targets(lambda row: row.is_running),
            ),
            (
                self._set_extra,
                selected and settings.minutes and is_instructor and not settings.practice,
                self._scope(),
            ),
            (self._collect, selected and is_running, self._targets(lambda row: row.is_disconnected)),
            (self._end, is_running or can_end, self._targets(self._can_end)),
            (self._reopen, selected and not settings.practice, self._targets(lambda row: row.is_submitted)),
            (self._clear, selected, selected),
        ):
            action.setVisible(bool(is_offered))
            action.setEnabled(bool(students))
        self._hint.setText("" if selected else self._hint_text)
        count = len(self._interrupted())
        text = ngettext(
            "{n} student has lost time to an interruption.",
            "{n} students have lost time to an interruption.",
            count,
        )
        self._lost.set_message(text.format(n=count) if count else "", "warning")

    def _interrupted(self) -> list[LiveAttempt]:
        return [row.live for row in self._scope() if row.live and row.live.lost_minutes]

    def _ask_start(self) -> None:
        page = self._page
        quiz = self.live.results.quiz
        text = _(
            "These students can open the questions. If anyone is absent, select only those who are here."
        )
        dialog = StudentActionDialog(
            page, "start_exam", _("Start exam"), text, self._targets(self._can_start)
        )
        dialog.on_submit = lambda: send(page, proctoring.start_sitting(page.session, quiz, dialog.students))
        dialog.open()
        dialog.tasks.start(self._warn_of_unconfirmed(dialog))

    async def _warn_of_unconfirmed(self, dialog: StudentActionDialog) -> None:
        rows = await self._page.session.query(list_stale_students, self.live.results.quiz.course)
        names = [row.name for row in rows if row.is_withheld and row.student in dialog.students]
        if names:
            text = _("{names} cannot open the exam until you choose Restore access on your Dashboard.")
            dialog.add(Banner(text.format(names=", ".join(names)), "warning"))
            dialog.fit_to_content()

    def _ask_end(self) -> None:
        page = self._page
        quiz = self.live.results.quiz
        text = _("Attempts in progress are submitted as they are.")
        dialog = StudentActionDialog(page, "end_exam", _("End now"), text, self._targets(self._can_end))

        async def end() -> None:
            await self._confirm_submission(dialog, dialog.students)
            await send(page, proctoring.end_sitting(page.session, quiz, dialog.students))

        dialog.on_submit = end
        dialog.open()

    def ask_end_quiz(self) -> None:
        """Offer to close the quiz and end every attempt, after which the correct answers are shown."""
        page = self._page
        quiz = self.live.results.quiz
        students = [row.grading.student for row in self.rows.values() if self._can_end(row)]
        text = _(
            "Attempts in progress are submitted as they are, and the quiz closes. Students then see the "
            "correct answers with their results. If anyone has an extension, the answers stay hidden until "
            "it ends or they have taken the quiz."
        )
        title = _("End quiz")
        dialog = Dialog(page, "end_quiz", title, title, page.messages, risk="visible")
        dialog.add(label(text, wrap=True))

        async def end() -> None:
            await self._confirm_submission(dialog, students)
            await send(page, close_assignment(page.session, assignment=quiz.assignment))
            if working := [row.grading.student for row in self.rows.values() if self._can_end(row)]:
                await send(page, proctoring.end_sitting(page.session, quiz, working))

        dialog.on_submit = end
        dialog.open()

    async def _confirm_submission(self, dialog: Dialog, students: Sequence[int]) -> None:
        """Preview how course totals change when staff submit attempts that are past the due date.

        Until it is submitted, such an attempt may count as missing work.
        """
        quiz = self.live.results.quiz
        overdue = {
            row.grading.student
            for row in self.rows.values()
            if row.live and row.is_open and has_passed(row.grading.due, row.live.now)
        }
        if affected := overdue.intersection(students):
            edit = set_submitted(quiz.assignment, affected, True)
            await confirm_edits(dialog, self._page.context, quiz.course, edit)

    def _ask_reopen(self) -> None:
        ReopenDialog(self._page, self.live.results.quiz, self._targets(lambda row: row.is_submitted)).open()

    def _ask_time(self) -> None:
        AddTimeDialog(self._page, self.live.results.quiz, self._targets(lambda row: row.is_running)).open()

    def _ask_extra(self) -> None:
        students = [row.grading for row in self._scope()]
        ExtraTimeDialog(
            self._page,
            self.live.results.quiz.course,
            students,
            self.live.extra_time.get(students[0].student, 0),
        ).open()

    def _ask_collect(self) -> None:
        students = self._targets(lambda row: row.is_disconnected)
        text = _(
            "Their last saved answers are submitted. They can then no longer continue on another computer."
        )
        dialog = StudentActionDialog(self._page, "collect", _("Collect answers"), text, students)

        async def collect() -> None:
            await self._confirm_submission(dialog, dialog.students)
            await self.live.collect(students)

        dialog.on_submit = collect
        dialog.open()

    async def _give_back(self) -> None:
        for live in self._interrupted():
            await send(self._page, proctoring.give_back_time(self._page.session, live))
