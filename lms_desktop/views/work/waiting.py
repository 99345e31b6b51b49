"""What is not safe yet, and how far it has come; and past work that waits for somebody after new keys."""

from __future__ import annotations

import asyncio
from collections.abc import Hashable, Sequence
from dataclasses import dataclass

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QProgressBar, QWidget

from lms_desktop.client.files.file_names import in_short
from lms_desktop.client.grading.rewrap import awaited
from lms_desktop.client.session import Role, Session
from lms_desktop.client.work import unsubmitted, working_copies
from lms_desktop.client.work.submit import HandInStep, unfinished
from lms_desktop.protocol.local import ItemState, NodeStatus, OutboxItem
from lms_desktop.school.outcomes import sentence
from lms_desktop.school.rewrap import AwaitedRow
from lms_desktop.school.school import Void
from lms_desktop.translation import N_, _, ngettext
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.formats import ago, now_ms
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.messages import Messages
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.tasks import Tasks
from lms_desktop.views.widgets.widgets import Banner, EmptyState, clear, column, label, restyle, row

LOOK_MS = 1000
REFUSED_SHOWN = 3

STATES = {
    ItemState.SAVED: (N_("Only on this computer"), "warning"),
    ItemState.SENDING: (N_("Sending"), "accent"),
    ItemState.ACCEPTED: (N_("Accepted"), "accent"),
    ItemState.SAFE: (N_("Safe"), "success"),
}
STAGES = (
    N_("Saved on this computer"),
    N_("Copied to other machines"),
    N_("Accepted by the school's computers"),
)
REACHED = {
    ItemState.SAVED: 1,
    ItemState.SENDING: 1,
    ItemState.ACCEPTED: 3,
    ItemState.SAFE: 3,
    ItemState.REFUSED: 1,
    ItemState.DROPPED: 1,
}


@dataclass(frozen=True, slots=True)
class Waiting:
    """One line: a write in this computer's outbox, or a hand-in that is not even there yet (`since_ms` 0)."""

    key: Hashable
    label: str
    since_ms: int
    text: str
    tone: str
    accepted: bool = False  # by the school's computers, of which only one holds it yet


async def all_waiting(session: Session) -> tuple[Waiting, ...]:
    """What the person did here and is not safe yet. Raises SignedOut."""
    cut = [
        Waiting(
            item.lane,
            _("Hand-in of “{title}”").format(title=item.title),
            0,
            _("A file of it is gone") if item.gone else _("Not saved yet"),
            "danger" if item.gone else "warning",
        )
        for item in await unfinished(session)
    ]
    items = [
        Waiting(
            item.key,
            _label(item),
            item.queued_ms,
            state_text(item),
            STATES[item.state][1],
            item.state == ItemState.ACCEPTED,
        )
        for item in await session.pending()
    ]
    return (*cut, *items)


async def fewest_copies(session: Session) -> int:
    """The lowest number of copies among the person's work that the school is too small to make safe, or 0."""
    items = [item for item in await session.outbox() if item.finished and item.state is ItemState.ACCEPTED]
    if not items:
        return 0
    own_copy = 0 if (await session.status()).guest else 1  # a guest computer is wiped at each boot
    return min(len(item.holders) for item in items) + own_copy


def stored_text(copies: int) -> str:
    """Say how many computers hold a piece of work."""
    return ngettext("Stored on {n} computer", "Stored on {n} computers", copies).format(n=copies)


async def refused_text(session: Session) -> str:
    """What the class did not accept of what the person did here, the newest first, and why."""
    refused = [item for item in await session.outbox() if item.state is ItemState.REFUSED]
    refused.sort(key=lambda item: item.queued_ms, reverse=True)
    told = [
        _("Not accepted: {label}").format(label=item.label) + f". {sentence(item.code or 0)}"
        for item in refused[:REFUSED_SHOWN]
    ]
    return "\n".join(told)


def _label(item: OutboxItem) -> str:
    return _("{label}: taken back").format(label=item.label) if item.kind == Void.KIND else item.label


def state_text(item: OutboxItem) -> str:
    """The item's state in words, with the share that the slowest machine has while it is sent."""
    text = _(STATES[item.state][0])
    if item.copies and item.state == ItemState.SAVED:
        count = len(item.copies)
        return ngettext(
            "Here, and sealed on {count} other machine", "Here, and sealed on {count} other machines", count
        ).format(count=count)
    if item.state == ItemState.SENDING and any(step.full for step in item.progress):
        return _("Waits for room on other machines")
    if item.state == ItemState.SENDING and item.progress:
        least = min(step.done / max(step.total, 1) for step in item.progress)
        return f"{text}, {least:.0%}"
    return text


def hint_text(items: Sequence[Waiting]) -> str:
    """What becomes of these, and what their person must see to."""
    told = []
    if any(item.accepted for item in items):
        told.append(
            _("What is accepted counts. It is safe as soon as one more machine holds it: leave this one on.")
        )
    if any(item.since_ms and not item.accepted for item in items):
        told.append(
            _(
                "Each item goes on by itself, also after you sign out. Leave this computer switched on until "
                "it is accepted."
            )
        )
    if not all(item.since_ms for item in items):
        told.append(
            _("What is not saved yet goes on when you sign in here again, with the file still in its place.")
        )
    return " ".join(told)


def copies_text(count: int) -> str:
    """What is told of a hand-in that waits for the class, and lies on so many other machines as well."""
    return ngettext(
        "Your work is saved on this computer and, sealed, on {count} other as well until the school's "
        "computers can accept it: it goes in from there too.",
        "Your work is saved on this computer and, sealed, on {count} others as well until the school's "
        "computers can accept it: it goes in from there too.",
        count,
    ).format(count=count)


def forgotten_text(machine: str, *, here: bool, role: Role) -> str:
    """What a person is told while most keepers lack records that `machine` has, which may be the one here."""
    if role is Role.STUDENT:
        return _(
            "Some of the latest work does not show at the moment. It is still on another of the school's "
            "computers, and comes back. Keep your receipts; you need do nothing else."
        )
    told = [_("Most keepers were put back to an earlier day, and lack the school's latest records.")]
    if role is not Role.ADMINISTRATOR:
        told += [
            _("This computer still has them: leave it on, and tell your IT.")
            if here
            else _("“{machine}” still has them: tell your IT.").format(machine=machine),
            _("Leave for later what can wait: what is written now may be lost."),
        ]
        return " ".join(told)
    told += [
        _("This computer still has them: bring them back under Machines.")
        if here
        else _("“{machine}” still has them: sign in there, and bring them back under Machines.").format(
            machine=machine
        ),
        _("Until then rebuild and remove nothing; what is written now may be lost."),
    ]
    return " ".join(told)


def standing_text(older: str, status: NodeStatus, role: Role = Role.STUDENT) -> str:
    """What stands over every screen: that most keepers forgot something, that this computer is `older` than
    was seen, or out of the school, or who is to be switched on; nothing where all is well."""
    if status.forgotten is not None and not status.removed:
        return forgotten_text(status.forgotten.machine, here=status.forgotten.here, role=role)
    return older or status.cut_off


async def _local_work_text(session: Session) -> str:
    lines = []
    if titles := await unsubmitted.titles(session):
        text = _("Not submitted yet: {names}. Your instructor cannot see this work.")
        lines.append(text.format(names=in_short(list(titles.values()))))
    edited = await asyncio.to_thread(working_copies.edited, session)
    if names := [file.name for file in edited if file.needs_reminder]:
        text = _("Only on this computer: {names}. See “Edited files” in the menu under your name.")
        lines.append(text.format(names=in_short(names)))
    return "\n".join(lines)


class WaitingDialog(Dialog):
    """The list behind the status pill."""

    def __init__(self, parent: QWidget, session: Session, messages: Messages) -> None:
        super().__init__(parent, "waiting", _("Your work on this computer"), _("&Close"), messages, width=700)
        self.cancel.hide()
        self._session = session

        def since(item: Waiting) -> str:
            return ago(item.since_ms, session.zone, now_ms()) if item.since_ms else _("now")

        self._table: Table[Waiting] = Table(
            "waiting.items",
            _("Items that are not safe yet"),
            [
                Column(_("What"), lambda item: item.label, strong=True),
                Column(_("Since"), since, 120, muted=True),
                Column(_("State"), lambda item: item.text, 190, tone=lambda item: item.tone),
            ],
            identity=lambda item: item.key,
        )
        self._empty = EmptyState("shield", _("All work is safe"), _("Nothing is waiting to be sent."))
        self._hint = label("", "muted", wrap=True)
        self._refused = Banner("", "danger")
        self._cut_off = Banner("", "warning")
        self._table.hide()
        self._hint.hide()
        self._local = Banner("", "warning")
        self.add(self._local, self._refused, self._cut_off, self._hint, self._table, self._empty)
        self._timer = QTimer(self, interval=LOOK_MS)
        self._timer.timeout.connect(self._look)
        self._timer.start()
        self._look()

    def _look(self) -> None:
        if not self.tasks.runs("load"):
            self.tasks.start(self._load(), key="load")

    async def _load(self) -> None:
        items = await all_waiting(self._session)
        refused = await refused_text(self._session)
        local = await _local_work_text(self._session)
        self._local.say(local, "warning")
        school = await self._session.status()
        copies = await fewest_copies(self._session)
        self._empty.title.setText(stored_text(copies) if copies else _("All work is safe"))
        self._cut_off.say(school.cut_off, "warning")
        self._refused.say(refused, "danger")
        self._hint.setText(hint_text(items))
        self._table.show_rows(items)
        self._table.fit(8)
        self._table.setVisible(bool(items))
        self._hint.setVisible(bool(items))
        self._empty.setVisible(not (items or refused or local))
        self.fit()


NAMED = 3


class AwaitedBanner(Banner):
    """Hidden where nothing is awaited."""

    def __init__(self, context: Context, tasks: Tasks) -> None:
        super().__init__("", "warning")
        self._context = context
        self._tasks = tasks

    def look(self) -> None:
        """Ask again."""
        self._tasks.start(self._look(), key="awaited")

    async def _look(self) -> None:
        self.say(awaited_text(await awaited(self._context.session)), "warning")


def awaited_text(found: Sequence[AwaitedRow]) -> str:
    """Return what is awaited, and of whom; empty for nothing."""
    if not found:
        return ""
    items = sum(course.items for course in found)
    people = list(dict.fromkeys(name for course in found for name in course.staff))
    first = ngettext(
        "You have new keys. What you do now works at once; {n} earlier item cannot be read yet.",
        "You have new keys. What you do now works at once; {n} earlier items cannot be read yet.",
        items,
    ).format(n=items)
    if not people:
        return first + " " + _("Nobody teaches that course any more: ask an administrator.")
    names = ", ".join(people[:NAMED])
    if len(people) > NAMED:
        names = _("{names} and others").format(names=names)
    return first + " " + _("That ends by itself once one of these signs in: {names}.").format(names=names)


class StageProgress(QWidget):
    """Three stages, the one under way with a bar; below them one bar a machine."""

    def __init__(self) -> None:
        super().__init__()
        self._icons = [IconLabel("clock", "muted", 18) for _ in STAGES]
        self._texts = [label(_(text)) for text in STAGES]
        self.bar = QProgressBar()
        self.bar.setTextVisible(False)
        self.bar.setAccessibleName(_("Saving on this computer"))
        self._bars: dict[str, QProgressBar] = {}
        self._machines = column(gap=6, margins=(28, 0, 0, 0))
        lines = [row(icon, text, None, gap=10) for icon, text in zip(self._icons, self._texts, strict=True)]
        self.setLayout(column(lines[0], self.bar, lines[1], self._machines, *lines[2:], gap=10))
        self.reached = 0
        self.show_step(HandInStep(None, 0, 0))

    def show_step(self, step: HandInStep) -> None:
        """Show where the hand-in stands."""
        before, self.reached = self.reached, 0 if step.state is None else REACHED[step.state]
        held = step.copies and all(copy.done >= copy.total for copy in step.copies)
        if self.reached == 1 and (held or before == 2):  # a copy that begins later takes nothing back
            self.reached = 2
        for number, (icon, text) in enumerate(zip(self._icons, self._texts, strict=True)):
            done, now = number < self.reached, number == self.reached
            icon.show_icon("check-circle" if done else "clock", "success" if done else "muted")
            restyle(text, role="strong" if now else "" if done else "muted")
        self.bar.setVisible(step.state is None)
        self.bar.setRange(0, max(step.total // 1000, 1) if step.total else 0)
        self.bar.setValue(step.done // 1000)
        if step.state is None:  # a hand-in begins: forget the copies of the one before
            self._bars.clear()
            clear(self._machines)
        for copy in step.copies:
            self._bar(copy.name).setValue(round(1000 * copy.done / max(copy.total, 1)))
            if copy.done >= copy.total:
                restyle(self._bar(copy.name), tone="success")

    def _bar(self, machine: str) -> QProgressBar:
        if machine not in self._bars:
            bar = QProgressBar()
            bar.setRange(0, 1000)
            bar.setTextVisible(False)
            bar.setAccessibleName(_("Copy on {machine}").format(machine=machine))
            name = label(machine, "small")
            name.setFixedWidth(110)
            self._machines.addLayout(row(name, bar))
            self._bars[machine] = bar
        return self._bars[machine]
