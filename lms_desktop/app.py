"""The app's process: Qt, the node it finds or starts, one window, and a good end.

Nothing heavy is imported before the first window is on the screen.
"""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import logging
import os
import signal
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Coroutine, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from PySide6.QtCore import (
    QCryptographicHash,
    QDeadlineTimer,
    QDir,
    QEventLoop,
    QLockFile,
    QObject,
    QProcess,
    QThread,
    QTimer,
    Signal,
)
from PySide6.QtWidgets import QApplication, QWidget

from lms_desktop.config import machine_data, service_data, user_data
from lms_desktop.files import is_writable
from lms_desktop.processes import child_command
from lms_desktop.qtcheck import ENDING_SIGNALS
from lms_desktop.translation import _, use_environment
from lms_desktop.views.frame.crash import CrashReports, LastRun, details_of, last_crash_dialog
from lms_desktop.views.frame.language import speak
from lms_desktop.views.frame.loop import Loop
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.preferences import Preferences
from lms_desktop.views.widgets.theme import make_application, theme

if TYPE_CHECKING:
    from lms_desktop.client.link import Link
    from lms_desktop.demo.school import DemoSchool

SHUTDOWN_MS = 4000  # Windows waits for 5 s
NODE_STOP_MS = 3000
NODE_ANSWER_MS = 5000
NODE_STEADY_S = 10.0
CONNECT_MS = 500
ANSWER_MS = 3000
AGAIN_MS = 50
MAX_SAID = 20
SCALE = "QT_SCALE_FACTOR"

log = logging.getLogger(__name__)


def main(
    arguments: Sequence[str] | None = None, asked: Sequence[int] = (), *, shutdown_ms: int = SHUTDOWN_MS
) -> int:
    """Open the app; returns the exit status. `asked` has the signals that asked for its end already.

    `shutdown_ms` is how long the app may go on saving after the system has announced a log-off.
    """
    use_environment()
    parser = argparse.ArgumentParser(prog="lms-desktop", description=_("Open LMS Desktop."))
    parser.add_argument("--data", type=Path, help=_("the folder of this machine's node"))
    parser.add_argument(
        "--attach", action="store_true", help=_("use a node that runs already, never start one")
    )
    options = parser.parse_args(arguments)
    data = (options.data or machine_data()).absolute()
    preferences = Preferences(user_data())
    app = _application(preferences.size)
    speak(app, preferences.language)
    instance = SingleInstance(data)
    if not instance.begin():
        print(_("LMS Desktop is open already; its window was brought to the front."), file=sys.stderr)
        return 0
    if os.name == "nt":
        from lms_desktop.windows import session

        session.come_back()
    theme.apply(preferences.scheme)
    theme.follow_system()
    last_run = LastRun(user_data(), instance.name)
    try:
        return _run(
            app,
            _session(
                app,
                data,
                preferences,
                instance,
                last_run,
                asked,
                attach=options.attach,
                shutdown_ms=shutdown_ms,
            ),
        )
    except BaseException as error:
        last_run.note(details_of(error))
        raise


def run_demo(school: DemoSchool, asked: Sequence[int] = ()) -> int:
    """Open the seat chooser of a demo school and fill the school; close its machines at the end. `asked` has
    the signals that asked for the end already."""
    app = _application()
    speak(app, "")
    theme.apply("system")
    return _run(app, _demo(app, school, asked))


def _application(size: int = 100) -> QApplication:
    """The application, with all that it shows so many percent as large as the computer would have it."""
    if os.name == "nt":
        from lms_desktop.windows import session

        session.take_name()
    scale = os.environ.get(SCALE)
    os.environ[SCALE] = str(float(scale or 1) * size / 100)  # Qt reads it here alone, and has no other way
    app = make_application()
    if scale is None:
        del os.environ[SCALE]  # nor is it for what we start
    else:
        os.environ[SCALE] = scale
    app.setApplicationName("LMS Desktop")
    app.setDesktopFileName("lms-desktop")
    app.setWindowIcon(icon("lms-desktop"))
    return app


def _run(app: QApplication, work: Coroutine[Any, Any, None]) -> int:
    loop = Loop(app)
    asyncio.set_event_loop(loop)
    crashes = CrashReports()
    sys.excepthook = crashes.take
    threading.excepthook = lambda args: crashes.take(
        args.exc_type, args.exc_value or args.exc_type(), args.exc_traceback
    )

    def on_loop_error(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        error = context.get("exception") or RuntimeError(context["message"])
        crashes.take(type(error), error, error.__traceback__)

    loop.set_exception_handler(on_loop_error)
    with loop:
        task = loop.create_task(work)
        try:
            loop.run_until_complete(task)
        except RuntimeError:
            if task.done():
                raise
            log.warning("the system ended the app before it was done")  # which is no crash to report
    return 0


def _closed(app: QApplication) -> asyncio.Future[None]:
    """Be done once the last window is closed."""
    done: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def finish() -> None:
        if not done.done():
            done.set_result(None)

    app.lastWindowClosed.connect(finish)
    return done


async def _session(  # noqa: PLR0913
    app: QApplication,
    data: Path,
    preferences: Preferences,
    instance: SingleInstance,
    last_run: LastRun,
    asked: Sequence[int],
    *,
    attach: bool,
    shutdown_ms: int,
) -> None:
    closed = _closed(app)
    left = last_run.begin()
    window = AppWindow(user_data(), preferences, known=(data / "ledger.db").exists())
    instance.asked_for.connect(lambda: _bring_to_front(window))
    window.show()
    _end_when_asked(app, window.close, asked, shutdown_ms)
    await window.painted.wait()  # the sign-in is on the screen before anything else is imported
    instance.listen()
    if left:
        last_crash_dialog(window, left).open()
    elif left is not None:
        window.messages.info(
            _("The app was ended in the middle of its work last time. What you were typing is there again.")
        )
    from lms_desktop.client.link import Link
    from lms_desktop.logs import APP_LOG, log_to

    with contextlib.suppress(OSError):  # a disk that is full: the app works without its log
        log_to(user_data(), APP_LOG)
    link = Link(data)
    link.start()
    node = None if attach else EmbeddedNode(data, link)
    if node is not None:
        node.failed.connect(lambda reason: window.node_failed(reason, node.start))
        node.started.connect(window.node_restarted)
        node.find_or_start()
    window.begin(link)
    await closed
    await window.finish()
    await asyncio.to_thread(link.close)
    if node is not None:
        node.stop()
    last_run.end()


async def _demo(app: QApplication, school: DemoSchool, asked: Sequence[int]) -> None:
    closed = _closed(app)
    _end_when_asked(app, lambda: chooser.close(), asked)
    from lms_desktop.views.machines.chooser import ChooserWindow

    chooser = ChooserWindow(school)
    chooser.show()
    chooser.fill()
    await closed
    chooser.finish()
    await asyncio.to_thread(school.close)


def _end_when_asked(
    app: QApplication, close: Callable[[], object], asked: Sequence[int], shutdown_ms: int = SHUTDOWN_MS
) -> None:
    """End the current task well when the system asks for it: by a signal, which may have `asked` while the
    app started, or by Qt's last word. So Windows announces a log-off, a shut-down and an upgrade, and the
    process may be gone once that is answered."""
    loop = asyncio.get_running_loop()
    work = asyncio.current_task()

    def end_now() -> None:
        if work is not None and not work.done():
            close()
            rest = QEventLoop()  # ends with the task, which ends the app's own
            QTimer.singleShot(shutdown_ms, rest.quit)
            rest.exec()

    app.aboutToQuit.connect(end_now)
    for name in ENDING_SIGNALS:
        if hasattr(signal, name):
            signal.signal(getattr(signal, name), lambda *ignored: loop.call_soon_threadsafe(close))
    if asked:
        loop.call_soon(close)


def _bring_to_front(window: QWidget) -> None:
    window.setWindowState(window.windowState() & ~window.windowState().WindowMinimized)
    window.raise_()
    window.activateWindow()


class SingleInstance(QObject):
    """One app for each data folder and OS user, on Windows for each of their sessions: a second one shows the
    first's window, and ends. Qt's part for that is loaded once there is a window."""

    asked_for = Signal()
    """Another one was started."""

    def __init__(self, data: Path) -> None:
        super().__init__()
        where = f"{user_data()}\0{data}".encode()
        digest = QCryptographicHash.hash(where, QCryptographicHash.Algorithm.Blake2b_160)
        self.name = "lms-desktop-" + bytes(digest.data()).hex()
        self._place = self.name
        if os.name == "nt":
            from lms_desktop.windows import session

            self._place += f"-{session.number()}"  # pipes are the whole computer's
        self._lock = QLockFile(QDir.temp().filePath(f"{self._place}.lock"))
        self._lock.setStaleLockTime(0)  # an app may be open for weeks; a dead one's lock is taken over

    def begin(self) -> bool:
        """Be the one app, or ask for the other's window and return False."""
        return self._lock.tryLock(0) or not self._ask()

    def _ask(self) -> bool:
        """Whether another one answers: it may be about to show its window, and not listen yet."""
        from PySide6.QtNetwork import QLocalSocket

        if os.name == "nt":
            from lms_desktop.windows import session

            session.give_way()
        deadline = QDeadlineTimer(ANSWER_MS)
        while not deadline.hasExpired():
            socket = QLocalSocket()
            socket.connectToServer(self._place)
            if socket.waitForConnected(CONNECT_MS):
                socket.disconnectFromServer()
                return True
            QThread.msleep(AGAIN_MS)
        return False

    def listen(self) -> None:
        """Hear from now on of those that are started later."""
        from PySide6.QtNetwork import QLocalServer

        server = QLocalServer(self)
        server.setSocketOptions(QLocalServer.SocketOption.UserAccessOption)

        def on_asked() -> None:
            while server.hasPendingConnections():
                visitor = server.nextPendingConnection()
                visitor.close()
                visitor.deleteLater()
            self.asked_for.emit()

        server.newConnection.connect(on_asked)
        QLocalServer.removeServer(self._place)  # what a crash left behind
        server.listen(self._place)


class EmbeddedNode(QObject):
    """This machine's node as a child of the app, where none runs yet.

    The child stops by itself when its standard input ends: also when the app is killed. One that dies after
    it has run for `steady_s` is started again; one that dies at once has a reason, which `failed` tells.
    """

    failed = Signal(str)
    started = Signal()

    def __init__(self, data: Path, link: Link, *, steady_s: float = NODE_STEADY_S) -> None:
        super().__init__()
        self._steady_s = steady_s
        self._data = data
        self._link = link
        self._said: deque[str] = deque(maxlen=MAX_SAID)
        self._process = QProcess(self)
        self._process.setStandardOutputFile(QProcess.nullDevice())
        self._process.readyReadStandardError.connect(self._on_said)
        self._process.finished.connect(self._on_finished)
        self._process.errorOccurred.connect(self._on_error)
        self._started_at = 0.0
        self._stopping = False
        self._restarted = False

    def find_or_start(self) -> None:
        """Start a node unless one answers at the address that the data folder names."""
        if not self._answers():
            self._start()
            return
        # Something listens; if it proves not to be our node, start one after all.
        QTimer.singleShot(NODE_ANSWER_MS, self, self._start_if_alone)

    def _start_if_alone(self) -> None:
        if not self._link.connected:
            self._start()

    def start(self) -> None:
        """Start it again after a failure."""
        self._restarted = True
        self._start()

    def _start(self) -> None:
        if self._process.state() != QProcess.ProcessState.NotRunning:
            return
        if self._is_a_services():
            if not self._answers():
                self.failed.emit(
                    _("It is not running. Restart the computer, or ask IT to start it (service lms-desktop).")
                )
            elif self._restarted:
                self.started.emit()
            return
        self._said.clear()
        self._started_at = time.monotonic()
        program, *arguments = child_command("node", "--data", str(self._data), "--embedded")
        self._process.start(program, arguments)
        if self._restarted:
            self.started.emit()

    def stop(self) -> None:
        """Let it hand over and stop; end it if it does not."""
        self._stopping = True
        if self._process.state() == QProcess.ProcessState.NotRunning:
            return
        self._process.closeWriteChannel()
        if not self._process.waitForFinished(NODE_STOP_MS):
            self._process.kill()
            self._process.waitForFinished(NODE_STOP_MS)

    def _is_a_services(self) -> bool:
        """Whether the folder is a service's, or another account's: then its node is not ours to start."""
        return self._data.is_dir() and (self._data == service_data() or not is_writable(self._data))

    def _answers(self) -> bool:
        from lms_desktop.client.link import is_listening

        return is_listening(self._data)

    def _on_said(self) -> None:
        text = bytes(self._process.readAllStandardError().data()).decode("utf-8", "replace")
        self._said.extend(line for line in text.splitlines() if line.strip())

    def _on_finished(self, status: int) -> None:
        if self._stopping:
            return
        if time.monotonic() - self._started_at > self._steady_s:
            log.error("the node ended with status %s and is started again", status)
            self._start()
        else:
            reason = (
                _(self._said[-1].removeprefix("lms-desktop node: "))
                if self._said
                else _("It ended with status {status} and said nothing.").format(status=status)
            )
            log.error("the node ended: %s", " / ".join(self._said))
            self.failed.emit(reason)

    def _on_error(self, error: QProcess.ProcessError) -> None:
        if error == QProcess.ProcessError.FailedToStart:
            reason = self._process.errorString()
            self.failed.emit(_("Its program cannot be started: {reason}.").format(reason=reason))
