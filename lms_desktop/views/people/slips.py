"""Slips: those just made, to be saved, printed and handed out; new ones for all who never signed in."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from pathlib import Path

from PySide6.QtWidgets import QWidget
from shiboken6 import isValid

from lms_desktop.client.files.documents import Slip
from lms_desktop.client.people import people as api
from lms_desktop.school.people import AccountRow
from lms_desktop.translation import _, ngettext
from lms_desktop.views.reading.file_actions import FileActions
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.checklist import CheckList, Choice
from lms_desktop.views.widgets.dialogs import Dialog, field, save_as, was_put_away
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import Banner, button, label, relabel, row

REFUSED_TOLD = 3


def show_slips(context: Context, slips: tuple[Slip, ...]) -> None:
    """Show slips just made; where the seat is locked, once the person is back."""
    context.presence.show(lambda shell: SlipsDialog(shell, context, slips).open())


def show_invited(context: Context, done: api.Invited) -> None:
    """Show what became of many invitations: their slips, and whom the class refused."""
    context.presence.show(lambda _shell: _show_invited(context, done))


def _show_invited(context: Context, done: api.Invited) -> None:
    for slip, why in done.refused[:REFUSED_TOLD]:
        context.messages.warning(
            _("There is no slip for {name} ({login})").format(name=slip.name, login=slip.login), hint=why
        )
    if len(done.refused) > REFUSED_TOLD:
        more = len(done.refused) - REFUSED_TOLD
        context.messages.warning(
            ngettext("{n} more has no slip", "{n} more have no slip", more).format(n=more),
            hint=_("Do the same again: it names who is left."),
        )
    if done.waiting:
        context.messages.warning(
            _("{waiting} of the slips wait for the school's computers").format(waiting=done.waiting),
            hint=_("They work once enough machines are on."),
        )
    if done.slips:
        show_slips(context, done.slips)


class SlipsDialog(Dialog):
    """The slips just made: their words exist only in memory until they are saved."""

    def __init__(self, parent: QWidget, context: Context, slips: tuple[Slip, ...]) -> None:
        count = ngettext("The slip", "{n} slips", len(slips)).format(n=len(slips))
        super().__init__(parent, "slips", count, _("&Save as PDF ..."), context.messages, width=860)
        self._context = context
        self._slips = slips
        relabel(self.cancel, _("&Done"))
        table: Table[Slip] = Table(
            "slips.table",
            _("Slips"),
            [
                Column(_("Name"), lambda slip: slip.name, 180, strong=True),
                Column(_("Login"), lambda slip: slip.login, 140, muted=True),
                Column(_("Seven words"), lambda slip: slip.words),
            ],
            identity=lambda slip: slip.login,
        )
        table.show_rows(slips)
        table.fit(8)
        self.per_page = DropDown("slips.per_page", _("Slips on a page"))
        for number in (3, 2, 1):
            self.per_page.addItem(_("{number} on a page").format(number=number), number)
        self._warning = Banner(
            _("The words are kept nowhere. Save and print them now; a lost slip is replaced by a new one."),
            "warning",
        )
        files = FileActions(self, context, self.tasks)
        paper = button(
            _("&Print ..."),
            "slips.print",
            symbol="print",
            on_click=lambda: files.print(_("Slips"), self._pdf),
        )
        self.add(self._warning, table, row(label(_("PDF:"), "muted"), self.per_page, None, paper))
        self.main.clicked.disconnect()
        self.main.clicked.connect(self._ask_where)
        self._saved = self._warned = False

    def reject(self) -> None:
        """Close. The person gives up words that were never saved only when asked twice; where they leave the
        seat, the slips are shown again when they are back."""
        if was_put_away(self):
            if not self._saved:
                show_slips(self._context, self._slips)
        elif not (self._saved or self._warned):
            self._warned = True
            self._warning.say(
                _(
                    "Not saved: once this closes, the words are gone. Press Done or Esc again to close all "
                    "the same."
                ),
                "danger",
            )
            return
        super().reject()

    async def _pdf(self) -> bytes:
        return await api.slips_pdf(slips=self._slips, per_page=self.per_page.currentData())

    def _ask_where(self) -> None:
        save_as(self, _("Save the slips"), "slips.pdf", self.save_to)

    def save_to(self, path: Path) -> None:
        """Write the slips to `path`."""
        self.tasks.start(self._save(path), busy=self.main, on_error=self.show_problem)

    async def _save(self, path: Path) -> None:
        written = await api.save_slips(
            self._context.session,
            slips=self._slips,
            destination=path,
            per_page=self.per_page.currentData(),
        )
        self._saved = True
        self._warning.say(
            _("Saved: {written}. Print it, hand it out, then delete the file.").format(written=written),
            "success",
        )


class NewSlipsDialog(Dialog):
    """All of `people` are chosen at first; a course narrows them to its own."""

    def __init__(self, parent: QWidget, context: Context, people: Sequence[AccountRow]) -> None:
        title = _("New slips for who never signed in")
        super().__init__(parent, "new_slips", title, "", context.messages, width=560)
        self._context = context
        self._people = tuple(people)
        self._banner = Banner(
            _("Each gets a new slip. A slip that they already have stops working: hand out the new ones."),
            "warning",
        )
        self.course = DropDown("new_slips.course", _("Of which course"))
        self.course.addItem(_("Everyone"), "")
        for course in sorted({title for person in people for title in person.courses}, key=str.casefold):
            self.course.addItem(course, course)
        self.course.currentIndexChanged.connect(lambda _index: self._show())
        self.choices = CheckList("new_slips", _("Who never signed in"), _("Everybody has signed in."))
        self.choices.changed.connect(self._count)
        self.add(self._banner)
        if self.course.count() > 1:
            self.add(field(_("&Of which course"), self.course))
        self.add(self.choices)
        self.work = self._make
        self._show()
        KeptForm(self, context, str([person.person for person in people]))

    def _show(self) -> None:
        course = self.course.currentData()
        self.choices.show_choices(
            [
                Choice(one.person, one.name, one.login, ", ".join(one.courses), checked=True)
                for one in self._people
                if not course or course in one.courses
            ]
        )

    def _count(self) -> None:
        count = len(self.choices.chosen())
        relabel(self.main, ngettext("&Make {n} slip", "&Make {n} slips", count).format(n=count))
        self.main.setEnabled(count > 0)

    async def _make(self) -> None:
        """It is the shell's, and ends there whatever becomes of this dialog: the words are nowhere else."""
        chosen = set(self.choices.chosen())
        people = [one for one in self._people if one.person in chosen]
        relabel(self.cancel, _("&Close"))
        await asyncio.wait([self._context.later(self._invite(people))])

    async def _invite(self, people: Sequence[AccountRow]) -> None:
        def tell(decided: int) -> None:
            if isValid(self):
                text = _("{done} of {total} are made. This goes on if you close it; the slips follow.")
                self._banner.say(text.format(done=decided, total=len(people)), "accent")

        session = self._context.session
        show_invited(self._context, await api.invite_many(session, people=people, on_progress=tell))
