"""The Lesson page: the whole class at a glance, and everything that a teacher does while teaching."""

import contextlib
from collections.abc import Callable, Sequence
from functools import partial

from PySide6.QtCore import Qt, QTimer
from PySide6.QtGui import QGuiApplication, QResizeEvent
from PySide6.QtWidgets import QHBoxLayout, QMenu

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.groups import load_course_groups
from lms_desktop.client.courses.plan import PlanItem
from lms_desktop.client.errors import CannotDecryptError, ClientError, InvalidInputError, NodeRequestError
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.grading_list import GradingList, GradingRow, load_grading_list
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.class_state import (
    list_followable_work,
    list_taught_students,
)
from lms_desktop.client.lessons.projected import can_project
from lms_desktop.client.lessons.questions import PollQuestion
from lms_desktop.client.lessons.steps import LessonStep
from lms_desktop.client.programming.copies import BlankProgram
from lms_desktop.client.session import WriteResult
from lms_desktop.client.workspaces.presence import HelpRequest, lower_hand
from lms_desktop.i18n import N_, _, pgettext
from lms_desktop.protocol.local import OutboxItem
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.courses.courses import CourseRow, MemberRow
from lms_desktop.school.lessons import LessonPoll
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.attendance.routes import lesson_route
from lms_desktop.views.end_lesson import end_lesson_button
from lms_desktop.views.lessons.ask_dialog import AskDialog
from lms_desktop.views.lessons.class_progress import ClassProgress, name_computer
from lms_desktop.views.lessons.feed import LessonFeed
from lms_desktop.views.lessons.history import PollHistoryDialog
from lms_desktop.views.lessons.menus import add_progress_menu, add_quiz_actions, fill_show_menu
from lms_desktop.views.lessons.page_turner import PageTurner
from lms_desktop.views.lessons.poll_panel import KEY_TASK, PollButtons, PollPanel
from lms_desktop.views.lessons.projector import LessonScreen, ProjectorWindow
from lms_desktop.views.lessons.round_control import ROUND_KEY, LessonAction
from lms_desktop.views.lessons.round_dialog import RoundDialog
from lms_desktop.views.lessons.saved_work import SavedWorkDialog
from lms_desktop.views.lessons.student_tile import StudentTile
from lms_desktop.views.lessons.tiles import ClassTiles
from lms_desktop.views.programming.copy_route import copy_route
from lms_desktop.views.quizzes.monitor.dialogs import send
from lms_desktop.views.quizzes.monitor.students import format_duration
from lms_desktop.views.screen.group_filter import GroupFilter
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.screen.student_links import open_student
from lms_desktop.views.widgets.common import (
    Banner,
    ElidedLabel,
    button,
    escape_mnemonics,
    hbox,
    label,
    relabel,
    reserve_space,
    restyle,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.lists import attach_lazy_menu
from lms_desktop.views.workspaces.collect_dialog import CollectDialog

CLASS_POLL_MS = 3_000
SHOWN_TITLE_PX = 170
NARROW_PX = 1_100
_QUIZ_CHANGES = Changes.QUIZZES | Changes.TUTOR
"""Attempts, and the results of practice."""


class LiveLessonPage(Page):
    """`route.key` is the course's ID. `route.item` may be that of the assignment or quiz to follow.

    The page keeps nothing of its own, so a colleague sees the same lesson, and the teacher can continue on
    another computer. In projector mode, a `LessonScreen` replaces the tiles and the teacher's chart.
    """

    reload_on = (
        Changes.SUBMISSIONS
        | Changes.ASSIGNMENTS
        | Changes.PEOPLE
        | Changes.COURSES
        | Changes.GRADES
        | _QUIZ_CHANGES
    )
    can_project = True
    needs_full_width = True
    shortcut_help = (
        (N_("Enter"), N_("Open the student's saved work")),
        ("Alt+Enter", N_("Open the student's page")),
        ("PgUp / PgDown", N_("Turn the projected page")),
        (ROUND_KEY, N_("In a round: reveal, and then ask the next question")),
    )

    _course: CourseRow

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self.course_id = self._course_id = route.key
        self._followed: int = route.item or 0
        """The ID of the assignment or quiz whose progress the tiles show, or 0."""
        self._last_work = 0
        self._followable: dict[int, AssignmentRow] = {}
        self._progress = ClassProgress(self, route.key)
        self._step: LessonStep | None = None
        self._students: Sequence[MemberRow] = ()
        self._is_projecting = False
        self._is_waiting = False
        self.feed = LessonFeed(self, context, route.key)
        self.feed.changed.connect(self._on_step)
        self.tiles = ClassTiles()
        self.tiles.opened.connect(self._open_work)
        self.tiles.student_opened.connect(lambda tile: open_student(context, tile.student, tile.name))
        self.screen_view = LessonScreen(context, self.feed, "live.screen")
        self.panel = PollPanel(self, self.feed)
        self._poll_buttons = PollButtons(self.session, self.feed, self._act)
        self._poll_buttons.focus_released.connect(self._focus_results)
        self._waiting = Banner()
        middle = hbox(self.tiles, self.screen_view, self.panel, gap=4)
        for index in (0, 1):
            middle.setStretch(index, 1)
        body = vbox(
            self._build_header(),
            self._build_toolbar(),
            middle,
            self._waiting,
            self._build_footer(),
            gap=10,
            margins=(20, 12, 20, 10),
            stretch=2,
        )
        self.set_content(wrap_layout(body))
        self._timer = QTimer(self, interval=CLASS_POLL_MS)
        self._timer.timeout.connect(self._on_timer)
        self._timer.start()

    def _build_header(self) -> FlowLayout:
        self._summary = ElidedLabel("", "muted")
        self._attendance = button(
            _("A&ttendance"),
            "live.attendance",
            icon_name="check",
            on_click=lambda: self.context.navigate(lesson_route(self._course)),
        )
        self._projector = button(
            _("&Projector"), "live.projector", icon_name="full-screen", on_click=self._project
        )
        end = end_lesson_button(self, "live.end", lambda: self._course_id, before=self._close_poll)
        self._ask = button(
            _("&Ask"), "live.ask", kind="primary", icon_name="question", on_click=self._open_ask
        )
        heading = wrap_layout(hbox(label(_("Lesson"), "title"), self._summary, gap=14))
        return FlowLayout(heading, self._attendance, self._projector, end, self._ask, first_at_left=True)

    def _build_toolbar(self) -> FlowLayout:
        self._shown = attach_lazy_menu(
            button(_("&Show the class"), "live.show", icon_name="send"), self._fill_items
        )
        self._turner = PageTurner(self)
        self._more = attach_lazy_menu(button(_("&More"), "live.more", kind="quiet"), self._fill_more)
        self._collect = button(
            _("&Collect work ..."),
            "live.collect",
            kind="quiet",
            icon_name="download",
            on_click=self._collect_all,
        )
        self._grade = button(
            pgettext("verb", "Grade"),
            "live.grade",
            kind="quiet",
            icon_name="grading",
            on_click=self._open_grading,
        )
        self._groups = GroupFilter("live.group", self.context)
        self._groups.changed.connect(self._show)
        self._history = button(
            _("Earlier &questions"),
            "live.history",
            kind="quiet",
            icon_name="history",
            on_click=self._open_history,
        )
        self._tool_labels = {
            tool: tool.text().strip() for tool in (self._collect, self._grade, self._history)
        }
        tools = (self._collect, self._grade, self._history)
        controls = (self._shown, self._turner, self._groups, *tools, self._more)
        return FlowLayout(*controls, align_left=True)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """In a narrow window the toolbar's last buttons lose their text, which leaves a row to the tiles."""
        super().resizeEvent(event)
        is_narrow = self.width() < NARROW_PX
        for tool, text in self._tool_labels.items():
            relabel(tool, "" if is_narrow else text, text)
            tool.setToolTip(tool.accessibleName() if is_narrow else "")

    def _build_footer(self) -> QHBoxLayout:
        self._lower = button(_("&Lower hand"), "live.lower", icon_name="flag", on_click=self._lower_first)
        self._queue = ElidedLabel("")
        reserve_space(self._poll_buttons)
        return hbox(self._lower, self._queue, self._poll_buttons, gap=12, margins=(3, 0, 0, 0), stretch=1)

    # Loading

    async def load(self) -> None:
        session = self.session
        self._course = course = await get_course(session, self._course_id)
        if not course.teaches:
            raise InvalidInputError(
                _("Only this course's instructors and teaching assistants can teach a lesson.")
            )
        self.retitled.emit(course.content.title)
        groups = await load_course_groups(session, course)
        self._groups.show_groups(course.course, groups.groups)
        self._students = await list_taught_students(session, course, groups)
        if not self.is_loaded:
            await self.feed.load()
        self._is_waiting = await teaching.has_waiting_step(session)
        await self._load_work()
        await self._load_class()

    async def apply_changes(self, changes: ChangeSet) -> None:
        """Reload only the followed work if just students' work has changed."""
        if changes.select(Changes.ASSIGNMENTS | Changes.PEOPLE | Changes.COURSES):
            await self.load()
        elif self._progress.quiz is not None or changes.select(~_QUIZ_CHANGES):
            await self._load_work()
            await self._load_class()

    async def _load_work(self) -> None:
        rows = await list_followable_work(self.session, self._course_id)
        self._followable = {row.assignment: row for row in rows}
        try:
            await self._progress.follow(self._followable.get(self._followed))
        except (CannotDecryptError, NodeRequestError) as error:  # The lesson goes on without this work.
            await self._progress.follow(None)
            self.messages.error(error, "live.follow")

    def _on_step(self) -> None:
        step = self.feed.step
        if step is not self._step:
            self._step = step
            self._follow_step(step)
            self.tasks.start(self._load_attendance(), key="attendance")
        self._show()

    def _follow_step(self, step: LessonStep) -> None:
        """Follow work when it is shown, here or by a colleague. The route's work comes first on opening."""
        if step.last_work in (0, self._last_work):
            return
        self._last_work = step.last_work
        if not self.is_loaded:
            self._followed = self._followed or step.last_work
        elif step.last_work != self._followed:
            self._follow_work(step.last_work)

    async def _load_attendance(self) -> None:
        with contextlib.suppress(ClientError):  # The status bar reports a lost connection.
            await self._progress.load_attendance(self.feed.counter)
            self._show()

    def _on_timer(self) -> None:
        if self.is_loaded and not (self.tasks.is_running("poll") or self.tasks.is_running("load")):
            self.tasks.start(self._poll_quietly(), key="poll")

    async def _poll_quietly(self) -> None:
        with contextlib.suppress(ClientError):  # The status bar reports a lost connection.
            await self._progress.poll()
            self._show()
        quiz = self._progress.quiz
        self._timer.setInterval(CLASS_POLL_MS if quiz is None else quiz.poll_ms)

    async def _load_class(self) -> None:
        await self._progress.load_state()
        self._show()

    def on_outbox_item(self, item: OutboxItem) -> None:
        if self._is_waiting:
            self.tasks.start(self._check_waiting(), key="waiting")

    async def _check_waiting(self) -> None:
        self._is_waiting = await teaching.has_waiting_step(self.session)
        self._show()

    def set_projecting(self, is_projecting: bool) -> None:
        self._is_projecting = is_projecting
        self.tiles.setVisible(not is_projecting)
        self.screen_view.setVisible(is_projecting)
        self.panel.hide()
        self._queue.set_full_text("")
        self.screen_view.show_lesson()
        self._show()

    def close_page(self) -> None:
        self._timer.stop()
        self.feed.stop()
        self._poll_buttons.round.stop()
        self.screen_view.item.show_item(None)
        super().close_page()

    # Showing

    @property
    def _can_teach(self) -> bool:
        """Whether the user can ask and show. An assistant cannot, because they read only some answers."""
        return self._course.is_staff and not self._course.archived and self.session.supports(LessonPoll)

    @property
    def _members(self) -> list[MemberRow]:
        group = self._groups.group
        return [member for member in self._students if group is None or member.person in group.students]

    @property
    def _hands(self) -> list[HelpRequest]:
        return self._progress.list_hands(self._members)

    def _show(self) -> None:
        if self._progress.state is None:
            return
        tiles = self._progress.build_tiles(self._members, self.feed.counter)
        self.tiles.set_tiles(tiles)
        self._summary.set_full_text(
            "  ·  ".join(filter(None, (self._progress.summarise(tiles), self._work_title)))
        )
        self._show_queue()
        self._show_controls()
        counter = self.feed.counter
        self.panel.setVisible(counter is not None and not self._is_projecting)
        if counter is not None and not self._is_projecting:
            self.panel.show_poll(counter, can_teach=self._can_teach)

    @property
    def _work_title(self) -> str:
        """The title of the followed work, unless the Show button has it or it could name students."""
        work = self._progress.work
        shown = self.feed.step.item
        if work is None or self._is_projecting or (shown and shown.record == work.row.assignment):
            return ""
        return self._shorten(work.row.content.title)

    def _shorten(self, title: str) -> str:
        return self.fontMetrics().elidedText(title, Qt.TextElideMode.ElideRight, SHOWN_TITLE_PX)

    def _show_queue(self) -> None:
        hands = self._hands
        names = {member.person: member.name for member in self._students}
        parts = [
            _("{waiting} waiting for help").format(waiting=len(hands)) if hands else _("No hands are raised")
        ]
        if not self._is_projecting:
            for position, hand in enumerate(hands, 1):
                activity = hand.activity
                where = ", ".join(
                    filter(None, (name_computer(activity), format_duration(activity.waited_ms)))
                )
                parts.append(f"{position}. {names[activity.student]} ({where})")
        self._queue.set_full_text("  ·  ".join(parts))
        restyle(self._queue, role="strong" if hands else "muted", tone="warning" if hands else "")
        self._lower.setEnabled(bool(hands))

    def _show_controls(self) -> None:
        can_teach = self._can_teach
        has_poll = self.feed.counter is not None
        for control in (self._ask, self._shown):
            control.setVisible(can_teach)
            control.setEnabled(not self._is_waiting)
        poll = self.feed.step.poll
        has_next_step = (poll is not None and poll.is_open) or self._poll_buttons.round.poll is not None
        if self._ask.property("kind") != (kind := "" if has_next_step else "primary"):
            restyle(self._ask, kind=kind)
            self._ask.setIcon(icon("question", "on_accent" if kind else "text"))
        self._poll_buttons.setVisible(can_teach and has_poll)
        self._poll_buttons.update_state(is_waiting=self._is_waiting)
        is_private = not self._is_projecting
        self._attendance.setVisible(self._course.is_staff and is_private)
        self._history.setVisible(self._course.is_staff and self.session.supports(LessonPoll) and is_private)
        work = self._progress.work
        self._collect.setVisible(work is not None and work.row.quiz is None)
        self._grade.setVisible(
            work is not None and not (work.row.quiz and work.row.quiz.practice) and is_private
        )
        self._show_turner()
        text = _("&Show the class")
        item = self.feed.step.item
        # The title of work for selected students can name them.
        if item is not None and (is_private or not item.summary.selected_only):
            title = self._shorten(item.title)
            text = _("&Showing: {title}").format(title=escape_mnemonics(title))
        relabel(self._shown, text + "   ")  # room for the menu's arrow
        waiting = _(
            "Students do not have your last step yet, because not enough computers are online. "
            "They get it if those are back within five minutes. Answers and raised hands still arrive."
        )
        self._waiting.set_message(waiting if self._is_waiting else "", "warning")

    def _focus_results(self) -> None:
        if self._is_projecting:
            self._ask.setFocus()
        else:
            self.panel.focus_results()

    # Actions

    def _act(self, action: LessonAction) -> None:
        if not self.tasks.is_running("act"):  # or else it is the second of a double click
            self.tasks.start(self._send(action), key="act")

    async def _send(self, action: LessonAction) -> None:
        await self.tasks.wait_for(KEY_TASK)  # Reveal must publish the key that was just chosen.
        if (await action()).is_pending:
            await self._check_waiting()
        await self.feed.load()

    def _open_ask(self) -> None:
        async def ask(question: PollQuestion) -> None:
            await self._send(partial(teaching.ask, self.session, self._course_id, question))

        AskDialog(self, self._course, ask, self._open_round, is_projected=self._is_projecting).open()

    def _open_round(self) -> None:
        shown = self.feed.step.item
        RoundDialog(self, self._poll_buttons.round.player, self._send, shown.plan_id if shown else 0).open()

    def _open_history(self) -> None:
        can_ask = self._can_teach and not self._is_waiting
        PollHistoryDialog(self, self._course_id, self._send if can_ask else None).open()

    async def _close_poll(self) -> None:
        if self._can_teach and self.feed.step.poll is not None:
            await teaching.close_poll(self.session, self.feed.step.poll)

    def _fill_items(self, menu: QMenu) -> None:
        feed = self.feed
        assert feed.plan is not None
        fill_show_menu(menu, feed.plan, feed.step.item, self._show_item, is_projected=self._is_projecting)

    def _show_item(self, item: PlanItem | None) -> None:
        if item is None:
            self._act(partial(teaching.show_item, self.session, self._course_id, 0))
            return
        poll = self.feed.step.poll
        is_asking = poll is not None and (poll.is_open or self._poll_buttons.round.poll is not None)

        async def show() -> WriteResult:
            result = await teaching.show_item(self.session, self._course_id, item.plan_id)
            if poll is None or is_asking or result.is_pending:
                return result
            return await teaching.close_poll(self.session, poll)  # Its result would cover the item.

        self._act(show)
        if item.record in self._followable:
            self._follow_work(item.record)
        if not (self._is_projecting or self._find_projector()):
            return
        if not can_project(item, now_ms()):
            self.messages.info(_("The projector shows only items that are open to the whole class."))
        elif is_asking:
            self.messages.info(_("The projector shows this item once you close the question or the round."))

    def _fill_more(self, menu: QMenu) -> None:
        editor = partial(self.context.navigate, copy_route(BlankProgram(self._course_id)))
        menu.addAction(icon("code"), _("Python editor"), editor).setObjectName("live.editor")
        if self._is_projecting or not self._followable:
            return
        quiz = self._progress.quiz
        if quiz is not None:
            add_quiz_actions(menu, self, quiz.results, can_release=self._can_teach)
        add_progress_menu(menu, self._followable, self._followed, self._follow_work)

    def _follow_work(self, assignment: int) -> None:
        self._followed = assignment
        self.rerouted.emit(Route("live", self._course_id, self._course.content.title, assignment))
        self.refresh()

    def _list_projectors(self) -> list[ProjectorWindow]:
        return [window for window in self.context.shell.findChildren(ProjectorWindow) if window.isVisible()]

    def _find_projector(self) -> ProjectorWindow | None:
        return next((window for window in self._list_projectors() if window.course == self._course_id), None)

    def _show_turner(self) -> None:
        item = None
        if self.feed.counter is None and self.feed.step.item is not None:
            projector = self._find_projector()
            item = (projector.lesson if projector else self.screen_view).item
        self._turner.follow(item)

    def _project(self) -> None:
        """Open or close the lesson on another screen. With only one screen, switch projector mode."""
        was_open = self._find_projector() is not None
        for window in self._list_projectors():
            window.close()
        others = [screen for screen in QGuiApplication.screens() if screen is not self.screen()]
        if not was_open:
            if others and not self._is_projecting:
                ProjectorWindow(self.context.shell, self.context, self._course_id).show_on(others[0])
            else:
                self.context.toggle_projector()
        self._show_turner()

    def _lower_first(self) -> None:
        self._lower_hands(self._hands[:1])

    def _lower_hands(self, hands: Sequence[HelpRequest]) -> None:
        async def lower() -> None:
            for hand in hands:
                await send(self, lower_hand(self.session, hand.subject, hand.activity))
            await self._load_class()

        if not self.tasks.is_running("lower"):
            self.tasks.start(lower(), key="lower")

    def _open_work(self, tile: StudentTile) -> None:
        if not self.tasks.is_running("open"):
            self.tasks.start(self._show_work(tile), key="open")

    async def _show_work(self, tile: StudentTile) -> None:
        """Open the work that a student wants help with, or else the followed one, or else their page."""
        hands = [hand for hand in self._hands if hand.activity.student == tile.student]
        work = self._progress.work
        about = next((hand.assignment for hand in hands if hand.assignment), 0)
        if about and (work is None or work.row.assignment != about):
            work = await load_grading_list(self.session, assignment=about, students=[tile.student])
        row = next((row for row in work.rows if row.student == tile.student), None) if work else None
        if work is None or row is None:
            open_student(self.context, tile.student, tile.name)
            return
        grading = Route("grading", work.row.assignment, work.row.content.title, tile.student)
        if work.row.quiz is not None:  # The tile itself has the answers of an attempt in progress.
            if row.has_submitted and not work.row.quiz.practice:
                self.context.navigate(grading)
            else:
                open_student(self.context, tile.student, tile.name)
            return
        actions: dict[str, tuple[str, Callable[[], object]]] = {
            "student": (_("Student's page"), partial(open_student, self.context, tile.student, tile.name)),
            "grade": (pgettext("verb", "Grade"), partial(self.context.navigate, grading)),
            "collect": (_("Collect work ..."), partial(self._collect_from, work, [row])),
        }
        if hands:
            actions["lower"] = _("Lower hand"), partial(self._lower_hands, hands)
        SavedWorkDialog(self, work, row, actions).open()

    def _collect_all(self) -> None:
        if (work := self._progress.work) is not None:
            students = {member.person for member in self._members}
            rows = [
                row for row in work.rows if row.student in students and row.is_listed and not row.is_inactive
            ]
            self._collect_from(work, rows)

    def _collect_from(self, work: GradingList, rows: Sequence[GradingRow]) -> None:
        CollectDialog(self, work, rows, hide_names=self._is_projecting).open()

    def _open_grading(self) -> None:
        if (work := self._progress.work) is not None:
            row = work.row
            self.context.navigate(Route("grading", row.assignment, row.content.title))
