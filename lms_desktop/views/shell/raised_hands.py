"""The count of raised hands in a teacher's top bar."""

from PySide6.QtCore import QTimer

from lms_desktop.client.errors import ClientError
from lms_desktop.client.session import Role
from lms_desktop.client.workspaces.presence import HelpRequest, list_raised_hands
from lms_desktop.i18n import _, ngettext
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.widgets.common import button, relabel, restyle
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.tasks import TaskScope


class RaisedHandsIndicator:
    """Shows `button` while students wait for help. It polls, because hands are not in the log."""

    def __init__(self, context: PageContext) -> None:
        self._context = context
        self._tasks = TaskScope(context.messages)
        self._hands: list[HelpRequest] = []
        title = _("Lesson")
        self.button = button(title, "header.hands", kind="pill", tooltip=title, on_click=self._open_lesson)
        restyle(self.button, tone="warning")
        self.button.hide()
        self._timer = QTimer(self.button, interval=context.intervals.hand_poll_ms)
        self._timer.timeout.connect(self._poll)
        if context.session.person.role is not Role.STUDENT:
            self._timer.start()

    def stop(self) -> None:
        self._timer.stop()
        self._tasks.cancel()

    def _poll(self) -> None:
        if not self._context.session.locked and not self._tasks.is_running("count"):
            self._tasks.start(self._count(), key="count")

    async def _count(self) -> None:
        before = len(self._hands)
        try:
            self._hands = await list_raised_hands(self._context.session)
        except ClientError:  # The status bar reports a lost connection.
            self._hands = []
        count = len(self._hands)
        text = ngettext("{n} raised hand", "{n} raised hands", count).format(n=count)
        relabel(self.button, text)
        self.button.setVisible(count > 0)
        if count > before:
            announce(self.button, text)

    def _open_lesson(self) -> None:
        first = self._hands[0]
        self._context.navigate(Route("live", first.subject.course, item=first.assignment or None))
