"""One line over everything in the window: this computer holds work that is nowhere else yet. Leave it on."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from typing import TYPE_CHECKING

from PySide6.QtCore import QObject, QTimer, Signal

from lms_desktop.client.errors import ClientError
from lms_desktop.translation import _, ngettext
from lms_desktop.views.widgets.widgets import Banner

if TYPE_CHECKING:
    from lms_desktop.client.link import Event, Link
    from lms_desktop.protocol.local import NodeStatus

SHOWN_AFTER_MS = 3000
"""What is handed over within seconds needs no warning."""


class Bridge(QObject):
    """Carries the link's events from its thread to Qt's."""

    arrived = Signal(object)


class KeepOn(Banner):
    """Follows the node's status, whoever is signed in, and tells it on; hidden while all work is safe."""

    status_changed = Signal(object)

    def __init__(self) -> None:
        super().__init__()
        self.setObjectName("keep_on")
        self._bridge = Bridge(self)
        self._bridge.arrived.connect(self._on_event)
        self._status: NodeStatus | None = None
        self._waiting = QTimer(self, singleShot=True, interval=SHOWN_AFTER_MS)
        self._waiting.timeout.connect(self._warn)
        self._unsubscribe: Callable[[], None] | None = None
        self._link: Link | None = None
        self._asking: asyncio.Future[None] | None = None

    def begin(self, link: Link) -> None:
        """Follow this link's node until `end`."""
        self._link = link
        self._unsubscribe = link.subscribe(self._bridge.arrived.emit)

    def end(self) -> None:
        """Follow it no more."""
        if self._unsubscribe is not None:
            self._unsubscribe()
            self._unsubscribe = None

    def show_status(self, status: NodeStatus) -> None:
        """Say what is true of this computer now."""
        self._status = status
        self.status_changed.emit(status)
        if not status.unsafe:
            self._waiting.stop()
            self.say("")
        elif self.text():
            self._warn()
        elif not self._waiting.isActive():
            self._waiting.start()

    def _on_event(self, event: Event) -> None:
        from lms_desktop.client.link import LinkChanged
        from lms_desktop.protocol.local import StatusChanged

        match event:
            case StatusChanged(status=status):
                self.show_status(status)
            case LinkChanged(connected=True):  # a node tells of its status only when that changes
                self._asking = asyncio.ensure_future(self._ask())

    async def _ask(self) -> None:
        from lms_desktop.protocol.local import Status

        with contextlib.suppress(ClientError):  # gone again: the next connection asks anew
            self.show_status(await self._link.call(Status()))

    def _warn(self) -> None:
        status = self._status
        if status is None or not status.unsafe:
            return
        text = (
            ngettext(
                "Keep this computer on: it forgets everything when it restarts, and {n} piece of work is not "
                "safe elsewhere yet.",
                "Keep this computer on: it forgets everything when it restarts, and {n} pieces of work are "
                "not safe elsewhere yet.",
                status.unsafe,
            )
            if status.guest
            else ngettext(
                "Keep this computer on: {n} piece of work is not safe elsewhere yet.",
                "Keep this computer on: {n} pieces of work are not safe elsewhere yet.",
                status.unsafe,
            )
        )
        if not status.quorum:
            text += " " + _("It waits for the school's other computers.")
        self.say(text.format(n=status.unsafe), "danger" if status.guest else "warning")
