"""The launcher's window, which opens the app for each role and follows the tour."""

import asyncio
import contextlib
from typing import TYPE_CHECKING, Final

from PySide6.QtCore import QSize, Qt, QTimer
from PySide6.QtGui import QCloseEvent, QResizeEvent
from PySide6.QtWidgets import QBoxLayout, QProgressBar, QWidget

from lms_desktop.client.errors import ClientError
from lms_desktop.client.session import Role
from lms_desktop.demo.launcher.accounts import DemoAccountsDialog
from lms_desktop.demo.launcher.app_window import DemoAppWindow
from lms_desktop.demo.launcher.classmates import SampleClassmates, find_open_poll
from lms_desktop.demo.launcher.cluster_picture import ClusterPicture
from lms_desktop.demo.launcher.cluster_watcher import ClusterWatcher
from lms_desktop.demo.launcher.detours import DETOURS, Detour
from lms_desktop.demo.launcher.lesson import find_lesson_course, prepare_sandbox
from lms_desktop.demo.launcher.model_button import ModelCard
from lms_desktop.demo.launcher.options import LauncherOptions
from lms_desktop.demo.launcher.tour import (
    ASK,
    CODE,
    GRADE,
    MISTAKE_TIP,
    NEXT_STEPS,
    POWER_OFF,
    READ,
    ROOM,
    ROUND_HINT,
    SUBMIT,
    WINDOW_STEPS,
    TourStep,
    WindowStep,
    provide_homework,
    read_tour_passage,
)
from lms_desktop.demo.launcher.tour_panel import TourPanel
from lms_desktop.demo.school import ADMINISTRATOR, INSTRUCTOR, STUDENTS
from lms_desktop.demo.week_six import WeekSixSchool
from lms_desktop.errors import UserFacingError
from lms_desktop.i18n import N_, _
from lms_desktop.views.shell.window import MAX_DECORATION_SIZE
from lms_desktop.views.widgets.common import ScrollPage, button, hbox, label, named, restyle, vbox
from lms_desktop.views.widgets.dialogs import set_default_folder
from lms_desktop.views.widgets.focus import bring_to_front, focus_next
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.notifications import Notifier, ToastArea
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.tasks import TaskScope
from lms_desktop.views.widgets.theme import theme

if TYPE_CHECKING:
    from lms_desktop.demo.nodes import DemoNode
    from lms_desktop.demo.school import DemoPerson, DemoSchool

SIZE: Final = QSize(1180, 690)
MIN_TWO_COLUMN_WIDTH: Final = 1000
POLL_INTERVAL_MS: Final = 400
ELECTION_POLL_INTERVAL_MS: Final = 20  # This limits the error in the time that a failover is said to take.
SEED_TASK: Final = "seed"
ROLES: Final = (
    ("teacher", INSTRUCTOR, "grading", N_("Open as &teacher"), N_("{name} teaches and grades")),
    ("student", STUDENTS[0], "book", N_("Open as &student"), N_("{name} has homework to do")),
    ("it", ADMINISTRATOR, "settings", N_("Open as &IT"), N_("{name} looks after the computers")),
)
"""Each role's object name, person, icon, button text and caption."""


class DemoLauncherWindow(QWidget):
    """The demo's first window. Once `closed` is set, call `shutdown`.

    Attributes:
        windows: The open app windows by username.
    """

    def __init__(self, school: DemoSchool, options: LauncherOptions | None = None) -> None:
        super().__init__()
        self.setObjectName("launcher")
        self.setWindowTitle(_("LMS Desktop: demo school"))
        self.resize(SIZE.boundedTo(self.screen().availableSize() - MAX_DECORATION_SIZE))
        self.school = school
        self._options = options or LauncherOptions()
        self.closed = asyncio.Event()
        self.messages = Notifier(self)
        self.tasks = TaskScope(self.messages)
        self.windows: dict[str, DemoAppWindow] = {}
        self._releases = TaskScope(self.messages)
        self._requests: dict[str, WindowStep | Detour | None] = {}  # waiting for the school, by username
        self._power_cuts: dict[str, str] = {}  # the computer with which a window closed, by username
        self._seed_step = ""  # empty unless the school is being created
        self._start_index = 0  # the last log index when the user first signed in
        self._is_inviting = False  # The tour is waiting for the user to power off the leader.
        self.watcher = ClusterWatcher(school.nodes)
        self._classmates = SampleClassmates(school, self._choose_node, self._awaits_power_cut)
        self.status = label("", "muted", wrap=True)
        self.progress = named(QProgressBar(), "launcher.progress", _("Setting up the school"))
        self.progress.setRange(0, 0)
        self.progress.setTextVisible(False)
        self.progress.setFixedWidth(160)
        self.captions = {person.username: label("", "small", wrap=True) for _name, person, *_rest in ROLES}
        self._accounts = button(
            _("Other &accounts ..."), "launcher.accounts", kind="link", on_click=self._show_accounts
        )
        detours = DETOURS if isinstance(school, WeekSixSchool) else ()
        self.tour = TourPanel(self._start_step, detours, lambda detour: self.open_as(detour.username, detour))
        self.model = ModelCard(school, self._options, self.tasks)
        self.picture = ClusterPicture(self.watcher, self._toggle_power)
        self._lay_out()
        theme.apply_to(self)
        self._show_ready()
        self._timer = QTimer(self, interval=POLL_INTERVAL_MS)
        self._timer.timeout.connect(self._poll_soon)
        self._timer.start()
        self._refresh()
        self._poll_soon()

    def _lay_out(self) -> None:
        toasts = ToastArea(self, self.messages)
        title = vbox(hbox(label(_("Demo school"), "display"), toasts, gap=24, stretch=1), self.status, gap=0)
        header = hbox(
            IconLabel("school", "accent", 32), title, self.progress, self._accounts, gap=14, stretch=1
        )
        roles = hbox(gap=6)
        buttons = []
        for name, person, icon_name, text, _caption in ROLES:
            buttons.append(
                button(
                    _(text),
                    f"launcher.{name}",
                    kind="primary",
                    icon_name=icon_name,
                    on_click=lambda person=person: self.open_as(person.username),
                )
            )
            buttons[-1].setMinimumHeight(42)
            caption = self.captions[person.username]
            caption.setAlignment(Qt.AlignmentFlag.AlignHCenter)
            roles.addLayout(vbox(buttons[-1], caption, gap=4), 1)
        panels = self._panels = hbox(gap=16)
        panels.addLayout(vbox(self.tour, self.model, gap=12, stretch=0), 1)
        panels.addWidget(self.picture, 1)
        page = self._page = ScrollPage(header, roles, panels, gap=12, padding=18)
        page.body.setStretch(2, 1)
        self.setLayout(vbox(page))
        buttons[0].setFocus()

    # Creating the school

    def seed_school(self) -> None:
        """Create the demo data in the background. No computer can be powered off until it is complete."""
        self._on_seed_progress(_("Starting"))
        self.tasks.start(self._seed(), key=SEED_TASK, on_error=self._on_seed_error)
        self.model.look_up()

    async def _seed(self) -> None:
        await self.school.seed(self._on_seed_progress)
        if self.school.after_seed is not None:
            await self.school.after_seed()
        await self.watcher.poll()
        self._seed_step = ""
        self._show_ready()
        self.tasks.start(self._finish_seeding())
        self.model.added.connect(self._read_ahead)
        if self.model.is_added:
            self._read_ahead()
        self._refresh()

    async def _finish_seeding(self) -> None:
        """Do what nobody is waiting for yet, one thing at a time."""
        await self.school.ask_sample_questions()
        if self._options.prepares_sandbox:
            await prepare_sandbox()

    def _read_ahead(self) -> None:
        self.tasks.start(read_tour_passage(self.school, self._options))

    def _on_seed_progress(self, step: str) -> None:
        self._seed_step = _("Setting up the school. {step} ...").format(step=step)
        self._show_status(self._seed_step)
        self._refresh()

    def _on_seed_error(self, error: Exception) -> bool:
        is_expected = isinstance(error, UserFacingError)
        self._seed_step = ""
        self.school.seed_error = error
        self._requests.clear()
        text = _("The demo cannot continue. {error}").format(error=error if is_expected else "")
        self._show_status(text, "danger")
        self._refresh()
        return is_expected

    def _show_ready(self) -> None:
        self._show_status(_("A whole school runs on this computer. Open it as anyone, or take the tour."))

    def _show_status(self, text: str, tone: str = "") -> None:
        self.status.setText(text)
        restyle(self.status, tone=tone)
        announce(self, text)
        self.progress.setVisible(bool(self._seed_step))

    # Following the school

    def _poll_soon(self) -> None:
        if not self.tasks.is_running("poll"):  # on a busy computer a poll can outlast the interval
            self.tasks.start(self._poll(), key="poll")

    async def _poll(self) -> None:
        await self.watcher.poll()
        if not self.watcher.is_electing and self._timer.interval() != POLL_INTERVAL_MS:
            self._timer.setInterval(POLL_INTERVAL_MS)
        if any(election.failover for election in self.watcher.elections):
            self.tour.tick_off(POWER_OFF)
        for username, window in list(self.windows.items()):
            if not window.node.is_alive:
                self._power_cuts[username] = window.node.name
                self._release(username)
            elif self._has_sample_work and not self.tasks.is_running(f"check {username}"):
                self._check_steps_soon(window)
                self._keep_class_seated(window)
        self._refresh()

    @property
    def _left_to_user(self) -> set[str]:
        return {SUBMIT.username, *self.windows}

    def _keep_class_seated(self, window: DemoAppWindow) -> None:
        session = window.unlocked_session
        if session is not None and (course := window.lesson_course) and not self.tasks.is_running("seats"):
            self.tasks.start(self._classmates.take_seats(session, course, self._left_to_user), key="seats")

    def _check_steps_soon(self, window: DemoAppWindow) -> None:
        index = self.watcher.states[window.node.name].applied
        if self._start_index and index != window.checked_index and window.unlocked_session is not None:
            self.tasks.start(self._check_steps(window, index), key=f"check {window.person.username}")

    async def _check_steps(self, window: DemoAppWindow, index: int) -> None:
        session = window.unlocked_session
        if session is None:
            return
        after = max(self._start_index, self.school.sample_work_index)
        started = window.step
        with contextlib.suppress(ClientError):  # the next poll tries again
            for step in WINDOW_STEPS:
                if step is READ and started is not READ:
                    continue  # A page that was left open behind other windows also marks a grade as seen.
                if (
                    step not in self.tour.done
                    and step.has_happened
                    and await step.has_happened(session, after)
                ):
                    self.tour.tick_off(step)
            if window.person.role is not Role.STUDENT and (poll := await find_open_poll(session)):
                self._classmates.start(self.tasks, session, poll, self._left_to_user)
            if window.step is started:
                window.checked_index = index

    def _awaits_power_cut(self) -> bool:
        """Return whether the user has yet to power off the leader, and come back to the chart."""
        window = self.windows.get(ROOM.username)
        if window is None or window.step is not ROOM:
            return False
        return not (POWER_OFF in self.tour.done and window.isActiveWindow())

    def _refresh(self) -> None:
        self._open_requested_windows()
        self.picture.refresh(is_ready=not self._seed_step, is_inviting=self._is_inviting)
        self.model.show_encoder_download()
        self.tour.rows[POWER_OFF].button.setEnabled(not self._seed_step)
        self._accounts.setEnabled(self._can_open and bool(self.school.people))
        for _name, person, _icon, _text, caption in ROLES:
            self.captions[person.username].setText(self._caption(person.username, caption, person.name))
        has_mistake = SUBMIT in self.tour.done and self._options.homework is None
        hints = {
            GRADE: f"{_(MISTAKE_TIP) if has_mistake else ''} {_(GRADE.hint)}".strip(),
            ASK: f"{self.model.tour_tip} {_(ASK.hint)}".strip(),
            ROOM: _(ROUND_HINT if isinstance(self.school, WeekSixSchool) else ROOM.hint),
        }
        for window in self.windows.values():
            window.show_tour(self.tour, progress=self._seed_step, hints=hints)

    def _caption(self, username: str, default: str, name: str) -> str:
        if username in self._requests:
            return _("Opens as soon as the school is ready ...")
        if username in self.windows:
            text = _("{name} is on computer {computer}")
            return text.format(name=name, computer=self.windows[username].node.name)
        if username in self._power_cuts:
            text = _("Closed with computer {computer}. Open it on another.")
            return text.format(computer=self._power_cuts[username])
        return _(default).format(name=name)

    # App windows

    def open_as(self, username: str, step: WindowStep | Detour | None = None) -> None:
        """Show a person's window, signed in and at the start of `step`, as soon as that is possible."""
        if self.school.seed_error is not None and self._find_person(username) is None:
            self.messages.warning(self.status.text())
        elif not (self._seed_step or any(node.is_alive for node in self.school.nodes)):
            self.messages.warning(_("Every computer is off."), hint=_("Power one on first."))
        else:
            self._requests[username] = step
            self._refresh()

    @property
    def _can_open(self) -> bool:
        return self.school.has_courses or not self._seed_step

    @property
    def _has_sample_work(self) -> bool:
        """Whether the tour can start. It does not wait for the other computers to join."""
        return self.school.sample_work_index > 0 or not self._seed_step

    def _find_person(self, username: str) -> DemoPerson | None:
        return next((person for person in self.school.people if person.username == username), None)

    def _open_requested_windows(self) -> None:
        if not self._can_open:
            return
        for username, step in list(self._requests.items()):
            person = self._find_person(username)
            node = self._choose_node()
            lacks_content = step is not None and not self._has_sample_work
            if person is None or node is None or lacks_content:
                continue
            del self._requests[username]
            window = self.windows.get(username) or self._create_window(node, person)
            if step is not None:
                window.step = step if isinstance(step, WindowStep) else None
                window.checked_index = 0
            window.show()
            bring_to_front(window)
            window.tasks.start(self._sign_in(window, step), key="demo")

    def _choose_node(self) -> DemoNode | None:
        """Prefer a follower, so that the window stays open when the leader is powered off."""
        taken = [window.node.name for window in self.windows.values()]
        states = [
            state
            for state in self.watcher.states.values()
            if state.is_voter and self.school.node(state.name).is_alive
        ]
        states.sort(key=lambda state: (state.role == "leader", taken.count(state.name)))
        return self.school.node(states[0].name) if states else None

    def _create_window(self, node: DemoNode, person: DemoPerson) -> DemoAppWindow:
        window = DemoAppWindow(node, person)
        window.closed.connect(lambda: self._release(person.username))
        window.tour_requested.connect(lambda: bring_to_front(self))
        window.step_requested.connect(self._start_step)
        window.sign_in_requested.connect(lambda: self.open_as(person.username))
        window.passphrase_changed.connect(self._remember_passphrase)
        self.windows[person.username] = window
        self._power_cuts.pop(person.username, None)
        return window

    def _remember_passphrase(self, username: str, passphrase: str) -> None:
        person = self._find_person(username)
        if person is not None:
            person.passphrase = passphrase

    async def _sign_in(self, window: DemoAppWindow, step: WindowStep | Detour | None) -> None:
        if not await window.sign_in():
            return
        if not self._start_index:
            status = await window.session.status()
            self._start_index = max(status.commit, self.watcher.last_index)
        set_default_folder(window, await asyncio.to_thread(provide_homework, self.school, self._options))
        if step is ROOM and (course := await find_lesson_course(window.session, self._options)):
            await self._classmates.take_seats(window.session, course.course, self._left_to_user)
        if isinstance(step, WindowStep):
            await step.show_page(window.shell, self._options)
            if step is CODE:
                window.after_program_run(lambda: self.tour.tick_off(CODE))
        elif step is not None and (route := await step.find_route(window.session)):
            window.shell.navigate(route)

    def _release(self, username: str) -> None:
        window = self.windows.pop(username, None)
        if window is not None:
            self._releases.start(window.release())

    def _show_accounts(self) -> None:
        DemoAccountsDialog(self, self.messages, self.school.people, self.open_as).open()

    # The tour and the power buttons

    def _start_step(self, step: TourStep) -> None:
        if isinstance(step, WindowStep):
            self.open_as(step.username, step)
        elif step in self.tour.done:
            self._start_step(NEXT_STEPS[step])
        else:
            self._invite_power_cut()

    def _invite_power_cut(self) -> None:
        """Show the picture, and let the user press the button. Otherwise she would miss the election."""
        bring_to_front(self)
        self._page.ensureWidgetVisible(self.picture, 0, 0)
        leader = self.watcher.leader
        if self._seed_step:
            hint = _("Try again in a moment.")
            self.messages.warning(_("The other computers are still joining."), hint=hint)
        elif leader is not None and self.school.node(leader.name).is_alive:
            self._is_inviting = True
            self._refresh()
            self.picture.rows[leader.name].power.setFocus()
        else:
            self.messages.info(_("There is no leader at the moment."))

    def _toggle_power(self, name: str) -> None:
        if not self.tasks.is_running(f"power {name}"):
            self.tasks.start(self._switch(self.school.node(name)), key=f"power {name}")

    async def _switch(self, node: DemoNode) -> None:
        if node.is_alive:
            self._is_inviting = False
            self.watcher.record_power_cut(node.name)
            await self.school.kill(node)
            self._timer.setInterval(ELECTION_POLL_INTERVAL_MS)
            self.tasks.start(self._poll(), key="poll")  # A running poll may be waiting for that node.
            self._refresh()
        else:
            await self.school.restart(node)

    def focusNextPrevChild(self, forward: bool) -> bool:
        return focus_next(self, forward)

    def resizeEvent(self, event: QResizeEvent) -> None:
        super().resizeEvent(event)
        directions = QBoxLayout.Direction
        is_wide = self.width() >= MIN_TWO_COLUMN_WIDTH
        self._panels.setDirection(directions.LeftToRight if is_wide else directions.TopToBottom)

    def closeEvent(self, event: QCloseEvent) -> None:
        super().closeEvent(event)
        self.closed.set()

    async def shutdown(self) -> None:
        """Stop seeding and downloading, and close the app windows. The caller stops the nodes."""
        self._timer.stop()
        self._requests.clear()
        for username in list(self.windows):
            self._release(username)
        self.tasks.cancel()
        await asyncio.gather(*self.tasks.running, *self._releases.running, return_exceptions=True)
        self._classmates.sign_out()
