"""The live picture of the cluster: who leads, in which term, and the end of each node's log.

Everything that is painted is also stated by a label, for screen readers. Nothing is animated.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from PySide6.QtCore import QPointF, QRect, QRectF, Qt
from PySide6.QtGui import QColor, QPainter, QPainterPath, QPaintEvent, QPen
from PySide6.QtWidgets import QWidget

from lms_desktop.demo.launcher.cluster_watcher import MAX_EVENTS, ClusterWatcher, WatchedNode
from lms_desktop.i18n import N_, _, format_integer, ngettext
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    button,
    hbox,
    label,
    pill,
    relabel,
    restyle,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.icons import icon
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.theme import theme

ROW_HEIGHT: Final = 70
DISC_RADIUS: Final = 23
LINK_REACH: Final = 20
"""How far left of the discs the link between two neighbours bends, in pixels."""
LOG_CELLS: Final = 10
LOG_STEP: Final = 6
"""The number of entries by which the row of log boxes shifts when it is nearly full.

Shifting in steps leaves empty boxes, so that the user sees the log grow.
"""
TERM_TONES: Final = ("accent", "success", "warning")
ROLE_BADGES: Final = {
    "leader": (N_("Leader"), "accent"),
    "voter": (N_("Follower"), ""),
    "learner": (N_("Catching up"), "warning"),
    "off": (N_("Powered off"), "danger"),
}
STARTING_BADGE: Final = (N_("Starting"), "warning")


class ClusterPicture(Card):
    """Shows a `ClusterWatcher`. `on_power` receives the name of the computer to power off or on."""

    def __init__(self, watcher: ClusterWatcher, on_power: Callable[[str], None]) -> None:
        super().__init__(gap=8)
        self._watcher = watcher
        self._shown: object = None
        self.term = pill("", "accent")
        self.headline = Banner()
        self.headline.setMinimumHeight(3 * self.fontMetrics().lineSpacing() + 22)
        self.rows = {name: NodeRow(watcher, name, on_power) for name in watcher.states}
        self._diagram = _NodeDiagram(watcher)
        self.latest_change = label("", "small", wrap=True)
        self.events = label("", wrap=True)
        self.events.setMinimumHeight(MAX_EVENTS * self.fontMetrics().lineSpacing() + 4)
        for text in (self.latest_change, self.events):
            text.setAlignment(Qt.AlignmentFlag.AlignTop)
        legend = _("Each box is an entry in the school's log. Its colour changes with each election.")
        self.body.addLayout(hbox(label(_("Three computers, no server"), "section"), None, self.term))
        self.body.addWidget(self.headline)
        self.body.addLayout(hbox(self._diagram, vbox(*self.rows.values(), gap=0), gap=10, stretch=1))
        self.body.addLayout(vbox(label(legend, "small", wrap=True), self.latest_change, gap=2))
        self.body.addStretch(1)
        self.body.addLayout(vbox(label(_("What happened"), "strong"), self.events, gap=2))

    def refresh(self, *, is_ready: bool) -> None:
        """Show the watcher's state. Computers can be powered off once the school `is_ready`."""
        watcher = self._watcher
        shown = (tuple(watcher.states.values()), watcher.latest_change, is_ready)
        if shown == self._shown:
            return
        self._shown = shown
        term = max(state.term for state in watcher.states.values())
        self.term.setText(_("Election {number}").format(number=term))
        text, tone = describe_cluster(watcher)
        if text != self.headline.text():
            self.headline.set_message(text, tone)
        events = "\n".join(watcher.events)
        if events != self.events.text():
            self.events.setText(events)
            announce(self, watcher.events[-1])
        change = watcher.latest_change
        self.latest_change.setText(_("Latest change: {change}").format(change=change) if change else "")
        for row in self.rows.values():
            row.refresh(is_ready=is_ready)
        self._diagram.update()


def describe_cluster(watcher: ClusterWatcher) -> tuple[str, str]:
    """Return a sentence on whether class can continue, and its tone."""
    leader = watcher.leader
    if len(watcher.off) == len(watcher.states):
        return _("Every computer is off. Nothing is lost: power two on to continue."), "warning"
    if not watcher.has_majority:
        text = _(
            "Two of three computers are off, so there is no majority. New work waits on the last one, "
            "without a receipt. Power another on to continue."
        )
        return text, "warning"
    if leader is None:
        return _("The computers are electing a leader ...") if watcher.elections else _(
            "Starting ..."
        ), "accent"
    if watcher.off:
        text = _(
            "Class continues without computer {off}. Two of three are a majority, and {leader} is the leader."
        )
        return text.format(off=", ".join(watcher.off), leader=leader.name), "success"
    text = _("Computer {leader} is the leader. It puts every change in order and copies it to the others.")
    return text.format(leader=leader.name), "accent"


class NodeRow(QWidget):
    """One computer's role, log and power button."""

    def __init__(self, watcher: ClusterWatcher, name: str, on_power: Callable[[str], None]) -> None:
        super().__init__()
        self._watcher = watcher
        self._name = name
        self.role = pill()
        self.entries = label("", "small")
        self._log = _LogStrip(watcher, name)
        self.power = button(
            _("Power off"), f"machine.{name}.power", icon_name="power", on_click=lambda: on_power(name)
        )
        widest = max(map(self.fontMetrics().horizontalAdvance, (_("Power off"), _("Power on"))))
        self.power.setMinimumWidth(widest + 60)  # the icon and the padding
        title = label(_("Computer {name}").format(name=name), "strong")
        summary = wrap_layout(vbox(None, hbox(title, self.role, None, self.entries), self._log, None, gap=4))
        self.setLayout(hbox(summary, self.power, gap=12, stretch=0))
        self.setFixedHeight(ROW_HEIGHT)

    def refresh(self, *, is_ready: bool) -> None:
        """Show the node's latest state."""
        state = self._watcher.states[self._name]
        role, tone = _role_badge(self._watcher, state)
        if role != self.role.text():
            self.role.setText(role)
            restyle(self.role, tone=tone)
        entries = ngettext("{n} entry", "{n} entries", state.applied).format(n=format_integer(state.applied))
        self.entries.setText(entries)
        if state.role == "off":
            relabel(self.power, _("Power on"), _("Power on computer {name}").format(name=state.name))
        else:
            relabel(self.power, _("Power off"), _("Power off computer {name}").format(name=state.name))
        self.power.setAccessibleDescription(f"{role}, {entries}")
        self.power.setEnabled(is_ready)
        self._log.update()


def _role_badge(watcher: ClusterWatcher, state: WatchedNode) -> tuple[str, str]:
    if state.is_voter and not watcher.has_majority:
        return _("Waiting"), "warning"
    text, tone = ROLE_BADGES.get(state.role, STARTING_BADGE)
    return _(text), tone


class _NodeDiagram(QWidget):
    """A disc for each node, and a link from the leader to each of its followers."""

    def __init__(self, watcher: ClusterWatcher) -> None:
        super().__init__()
        self._watcher = watcher
        self.setFixedSize(2 * DISC_RADIUS + 2 * LINK_REACH + 4, ROW_HEIGHT * len(watcher.states))

    def paintEvent(self, event: QPaintEvent) -> None:
        painter = QPainter(self)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        if self.isRightToLeft():
            painter.translate(self.width(), 0)
            painter.scale(-1, 1)
        states = list(self._watcher.states.values())
        leader = self._watcher.leader
        for row, state in enumerate(states):
            if leader is not None and state is not leader:
                self._paint_link(painter, states.index(leader), row, is_up=state.is_voter)
        for row, state in enumerate(states):
            self._paint_disc(painter, self._centre(row), state, is_leader=state is leader)
        painter.end()

    def _centre(self, row: int) -> QPointF:
        return QPointF(self.width() - DISC_RADIUS - 2, (row + 0.5) * ROW_HEIGHT)

    def _paint_link(self, painter: QPainter, leader_row: int, row: int, *, is_up: bool) -> None:
        start = self._centre(leader_row)
        end = self._centre(row)
        bend = QPointF(4 / 3 * (DISC_RADIUS + LINK_REACH * abs(leader_row - row) - 4), 0)
        path = QPainterPath(start)
        path.cubicTo(start - bend, end - bend, end)
        if is_up:
            painter.strokePath(path, QPen(QColor(theme.palette.accent), 2))
        else:
            painter.strokePath(path, QPen(QColor(theme.palette.field), 1, Qt.PenStyle.DashLine))

    def _paint_disc(self, painter: QPainter, centre: QPointF, state: WatchedNode, *, is_leader: bool) -> None:
        if is_leader:
            fill = "accent"
            ink = "on_accent"
        elif state.role == "off":
            fill = "danger_soft"
            ink = "danger"
        elif state.is_voter:
            fill = "accent_soft"
            ink = "accent"
        else:
            fill = "hover"
            ink = "muted"
        painter.setPen(Qt.PenStyle.NoPen)
        painter.setBrush(QColor(theme.colour(fill)))
        painter.drawEllipse(centre, DISC_RADIUS, DISC_RADIUS)
        box = QRect(0, 0, 24, 24)
        box.moveCenter(centre.toPoint())
        icon("power" if state.role == "off" else "machine", ink).paint(painter, box)


class _LogStrip(QWidget):
    """The last entries of one node's log as numbered boxes. The strips of all nodes are aligned."""

    def __init__(self, watcher: ClusterWatcher, name: str) -> None:
        super().__init__()
        self._watcher = watcher
        self._name = name
        self.setFixedHeight(24)
        self.setMinimumWidth(LOG_CELLS * 26)

    def paintEvent(self, event: QPaintEvent) -> None:
        painter = QPainter(self)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        font = painter.font()
        font.setPointSizeF(7.5)
        painter.setFont(font)
        state = self._watcher.states[self._name]
        first = max(0, self._watcher.last_index - 4) // LOG_STEP * LOG_STEP + 1
        width = self.width() / LOG_CELLS
        for cell in range(LOG_CELLS):
            box = QRectF(cell * width + 0.5, 0.5, width - 3, self.height() - 1)
            self._paint_entry(painter, box, first + cell, state)
        painter.end()

    def _paint_entry(self, painter: QPainter, box: QRectF, index: int, state: WatchedNode) -> None:
        if index > state.applied:
            painter.setPen(QPen(QColor(theme.palette.border), 1, Qt.PenStyle.DashLine))
            painter.setBrush(Qt.BrushStyle.NoBrush)
            painter.drawRoundedRect(box, 4, 4)
            return
        elections = [election for election in self._watcher.elections if election.after < index]
        tone = TERM_TONES[max(0, len(elections) - 1) % len(TERM_TONES)]
        fill, ink = ("hover", "muted") if state.role == "off" else (f"{tone}_soft", tone)
        painter.setPen(QColor(theme.colour(ink)))
        painter.setBrush(QColor(theme.colour(fill)))
        painter.drawRoundedRect(box, 4, 4)
        painter.drawText(box, Qt.AlignmentFlag.AlignCenter, str(index))
