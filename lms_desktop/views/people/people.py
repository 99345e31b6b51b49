"""The people of the school: add one by hand, many from a CSV; slips with their invitations."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path

from PySide6.QtWidgets import QLineEdit, QTabWidget, QWidget
from shiboken6 import isValid

from lms_desktop.client.files.documents import Slip
from lms_desktop.client.files.roster import BadRow, NewPerson
from lms_desktop.client.people import erasing
from lms_desktop.client.people import people as api
from lms_desktop.client.session import Role
from lms_desktop.school import limits
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.people import AccountRow
from lms_desktop.translation import _, ngettext
from lms_desktop.views.people.erasing import ErasePersonDialog
from lms_desktop.views.people.slips import NewSlipsDialog, show_invited, show_slips
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context, Page, Place
from lms_desktop.views.widgets.dialogs import Dialog, YesOrNo, confirm, field, open_file
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.flow import Flow
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.widgets import Banner, boxed, button, column, label, named, relabel, row


def account(person: AccountRow) -> tuple[str, str]:
    """Return the state of an account: words and tone."""
    if not person.active:
        return _("Closed"), "danger"
    if person.shares_login:
        return _("Same login"), "danger"
    invited = person.invitation is not None
    if person.signed_in_before:
        return (_("New slip"), "warning") if invited else (_("Active"), "success")
    return (_("Has a slip"), "warning") if invited else (_("No slip"), "danger")


class PeoplePage(Page):
    """Everyone, with what an administrator can do about them."""

    shows = Changes.PEOPLE | Changes.COURSES

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        self._everyone: Sequence[AccountRow] = ()
        self._wanted = place.item  # who is sought, or nobody
        self._importing: ImportDialog | None = None
        self._facts = label("", "muted")
        self._slips = button("", "people.slips", kind="link", symbol="print", on_click=self._ask_slips)
        self.search = named(QLineEdit(), "people.search", _("Find by name or login"))
        self.search.setPlaceholderText(_("Find by name or login"))
        self.search.setClearButtonEnabled(True)
        self.search.setFixedWidth(280)
        self.search.textChanged.connect(lambda _: self._filter())
        self._add = button(
            _("&Add a person"), "people.add", kind="primary", symbol="plus", on_click=self._add_one
        )
        self._import = button(_("&Import CSV ..."), "people.import", symbol="upload", on_click=self._ask_csv)
        self._invite = button(
            _("New &slip ..."),
            "people.invite",
            symbol="key",
            on_click=self._ask_invite,
            tip=_("A new invitation"),
        )
        self._history = button(_("&History"), "people.history", symbol="history", on_click=self._show_history)
        self._edit = button(_("&Edit ..."), "people.edit", symbol="edit", on_click=self._ask_edit)
        self._close = button(_("&Close account ..."), "people.close", symbol="lock", on_click=self._ask_close)
        self._erase = button(
            _("E&rase content ..."), "people.erase", symbol="close", on_click=self._ask_erase
        )
        self.table: Table[AccountRow] = Table(
            "people.table",
            _("People"),
            [
                Column(_("Name"), lambda person: person.name, strong=True),
                Column(_("Login"), lambda person: person.login, 180, muted=True),
                Column(_("Role"), lambda person: _(api.ROLES[person.role]), 130),
                Column(_("Courses"), lambda person: ", ".join(person.courses), muted=True),
                Column(
                    _("Account"), lambda person: account(person)[0], 120, tone=lambda item: account(item)[1]
                ),
            ],
            identity=lambda person: person.person,
        )
        self.table.picked.connect(self._on_pick)
        content = QWidget()
        facts = row(self._facts, self._slips, None)
        head = row(column(label(_("People"), "display"), facts, gap=2), None, self._import, self._add)
        content.setLayout(
            column(
                head,
                row(self.search, Flow(self._history, self._edit, self._invite, self._close, self._erase)),
                self.table,
                gap=12,
                margins=(24, 24, 24, 20),
                stretch=2,
            )
        )
        self.set_content(content)
        self._on_pick(None)

    async def load(self) -> None:
        """Ask and show."""
        self.show_people(await api.people(self.session))

    def show_people(self, everyone: Sequence[AccountRow]) -> None:
        """Show what the client found."""
        self._everyone = everyone
        count = len(everyone)
        self._facts.setText(ngettext("{n} person", "{n} people", count).format(n=count))
        awaited = len(api.never_signed_in(everyone))
        text = ngettext(
            "New slips for {n} who never signed in ...", "New slips for {n} who never signed in ...", awaited
        )
        relabel(self._slips, text.format(n=awaited))
        self._slips.setVisible(awaited > 0)
        self._filter()
        if self._wanted:
            self.table.select(self._wanted)
            self._wanted = None

    def _filter(self) -> None:
        wanted = self.search.text().casefold()
        self.table.show_rows(
            [item for item in self._everyone if wanted in f"{item.name} {item.login}".casefold()]
        )

    def on_changes(self, flags: Changes) -> None:
        """While a list is imported there is a change for every person in it: look once at the end."""
        if self._importing is None or not isValid(self._importing):
            super().on_changes(flags)

    def _on_pick(self, person: AccountRow | None) -> None:
        self._edit.setEnabled(person is not None)
        self._history.setEnabled(person is not None)
        self._invite.setEnabled(person is not None and person.active)
        self._close.setEnabled(person is not None and person.person != self.session.person.number)
        self._erase.setEnabled(person is not None)
        closed = person is not None and not person.active
        relabel(self._close, _("Re&open account ...") if closed else _("&Close account ..."))

    def _add_one(self) -> None:
        AddDialog(self, self.context, self._show_slips).open()

    def _ask_csv(self) -> None:
        open_file(self, _("Choose the list of people"), _("Tables (*.csv)"), self.import_file)

    def import_file(self, path: Path) -> None:
        """Read a CSV and show what importing it would do."""
        self.tasks.start(self._preview(path), busy=self._import)

    async def _preview(self, path: Path) -> None:
        preview = await api.preview_roster(self.session, path=path)
        self._importing = ImportDialog(self, self.context, preview)
        self._importing.destroyed.connect(self.refresh)
        self._importing.open()

    def _show_slips(self, slips: tuple[Slip, ...]) -> None:
        self.refresh()
        show_slips(self.context, slips)

    def _show_history(self) -> None:
        person = self.table.current()
        if person is not None:
            self.context.go(Place("audit", person.person, person.name))

    def _ask_edit(self) -> None:
        person = self.table.current()
        if person is not None:
            EditDialog(self, self.context, person, self.refresh).open()

    def _ask_slips(self) -> None:
        NewSlipsDialog(self, self.context, api.never_signed_in(self._everyone)).open()

    def _ask_invite(self) -> None:
        person = self.table.current()
        if person is None:
            return

        async def work() -> None:
            slip = await api.invite_again(self.session, person=person)
            self._show_slips((slip,))

        confirm(
            self,
            "people.invite_ask",
            YesOrNo(
                _("New slip for {name}?").format(name=person.name),
                _(
                    "For someone who lost slip or passphrase. It makes new keys at the next sign-in; an "
                    "unused slip stops working."
                ),
                _("&Make the slip"),
            ),
            self.messages,
            work,
        )

    def _ask_close(self) -> None:
        person = self.table.current()
        if person is None:
            return
        active = not person.active

        async def work() -> None:
            await api.set_active(self.session, person=person.person, active=active)
            self.refresh()

        confirm(
            self,
            "people.close_ask",
            YesOrNo(
                (_("Reopen {name}'s account?") if active else _("Close {name}'s account?")).format(
                    name=person.name
                ),
                _("They can sign in again.")
                if active
                else _("They can no longer sign in. Their work and grades stay."),
                _("&Reopen") if active else _("&Close the account"),
                danger=not active,
            ),
            self.messages,
            work,
        )

    def _ask_erase(self) -> None:
        person = self.table.current()
        if person is not None:
            self.tasks.start(self._show_erase(person), busy=self._erase)

    async def _show_erase(self, person: AccountRow) -> None:
        content = await erasing.content(self.session, person=person.person)
        ErasePersonDialog(self, self.context, person, content, self.refresh).open()


class AddDialog(Dialog):
    """Add one person by hand."""

    def __init__(self, parent: QWidget, context: Context, then: Callable[[tuple[Slip, ...]], None]) -> None:
        super().__init__(
            parent, "add_person", _("Add a person"), _("&Add and make the slip"), context.messages
        )
        self._session = context.session
        self._then = then
        self.name = named(QLineEdit(), "add_person.name", _("Name"))
        self.name.setMaxLength(limits.NAME)
        self.login = named(QLineEdit(), "add_person.login", _("Login"))
        self.login.setMaxLength(limits.LOGIN)
        self.role = DropDown("add_person.role", _("Role"))
        for role, text in api.ROLES.items():
            self.role.addItem(_(text), int(role))
        self.add(
            field(_("&Name"), self.name),
            field(
                _("&Login"),
                self.login,
                _("Lower-case letters, digits, dot, hyphen."),
            ),
            field(_("&Role"), self.role),
        )
        self.work = self._add_person
        KeptForm(self, context, "new")

    async def _add_person(self) -> None:
        person = NewPerson(self.login.text().strip(), self.name.text().strip(), Role(self.role.currentData()))
        slip = await api.add_person(self._session, person=person)
        self._then((slip,))


class EditDialog(Dialog):
    """Give a person another name, login or role."""

    def __init__(
        self, parent: QWidget, context: Context, person: AccountRow, then: Callable[[], None]
    ) -> None:
        title = _("Edit {name}").format(name=person.name)
        super().__init__(parent, "edit_person", title, _("&Save"), context.messages, care="seen")
        self._session = context.session
        self._person = person
        self._then = then
        self.name = named(QLineEdit(person.name), "edit_person.name", _("Name"))
        self.name.setMaxLength(limits.NAME)
        self.login = named(QLineEdit(person.login), "edit_person.login", _("Login"))
        self.login.setMaxLength(limits.LOGIN)
        self.role = DropDown("edit_person.role", _("Role"))
        for role, text in api.ROLES.items():
            self.role.addItem(_(text), int(role))
        self.role.setCurrentIndex(self.role.findData(int(person.role)))
        self.add(
            field(_("&Name"), self.name),
            field(
                _("&Login"),
                self.login,
                _("Somebody else has this login too: give one of them another.")
                if person.shares_login
                else _("They sign in with the new one from then on; the passphrase stays."),
            ),
            field(
                _("&Role"),
                self.role,
                _("An administrator adds people and machines. Who is in a course leaves it first."),
            ),
        )
        self.work = self._save
        KeptForm(self, context, str(person.person))

    async def _save(self) -> None:
        person, role = self._person, Role(self.role.currentData())
        name, login = self.name.text().strip(), self.login.text().strip()
        if (name, login) != (person.name, person.login):
            await api.rename(self._session, person=person.person, name=name, login=login)
        if role != person.role:
            await api.set_role(self._session, person=person.person, role=role)
        self._then()


class ImportDialog(Dialog):
    """The preview of a CSV. Nothing happens before the button is pressed; bad rows are left out by name."""

    def __init__(self, parent: QWidget, context: Context, preview: api.RosterPreview) -> None:
        roster, count = preview.roster, len(preview.roster.people)
        main = ngettext("&Add {n} person", "&Add {n} people", count).format(n=count)
        super().__init__(
            parent,
            "import",
            _("Import {file_name}").format(file_name=preview.file_name),
            main,
            context.messages,
            width=720,
        )
        self._context = context
        self._preview = preview
        bad = len(roster.bad)
        text = _("{count} to add, {bad} cannot be used.").format(count=count, bad=bad)
        if roster.ignored:
            text = _("{text} Columns not used: {names}.").format(text=text, names=", ".join(roster.ignored))
        tabs = named(QTabWidget(), "import.tabs", _("Parts of the preview"))
        tabs.tabBar().setObjectName("import.tab_bar")
        tabs.tabBar().setAccessibleName(_("Parts of the preview"))
        adds: Table[NewPerson] = Table(
            "import.add",
            _("People to add"),
            [
                Column(_("Name"), lambda person: person.name, strong=True),
                Column(_("Login"), lambda person: person.login, muted=True),
                Column(_("Role"), lambda person: _(api.ROLES[person.role]), 140),
            ],
            identity=lambda person: person.login,
        )
        adds.show_rows(roster.people)
        errors: Table[BadRow] = Table(
            "import.errors",
            _("Rows that cannot be used"),
            [
                Column(_("Row"), lambda row: str(row.line), 60, right=True, key=lambda row: row.line),
                Column(_("What is wrong"), _sentence, strong=True, tip=_sentence),
                Column(_("Row's text"), lambda row: row.text, 240, muted=True, tip=lambda row: row.text),
            ],
            identity=lambda row: row.line,
        )
        errors.show_rows(roster.bad)
        for table in (adds, errors):
            table.setMinimumHeight(260)
        tabs.addTab(_page(adds), _("To add ({count})").format(count=count))
        tabs.addTab(_page(errors), _("Cannot be used ({bad})").format(bad=bad))
        if bad:
            tabs.setCurrentIndex(1)
        self._banner = Banner(text, "warning" if bad else "accent")
        self.add(self._banner)
        if preview.awaited:
            self.add(self._lead_to_slips(parent))
        self.add(tabs)
        self.main.setEnabled(count > 0)
        self.main.setFocus()
        self.work = self._import

    def _lead_to_slips(self, parent: QWidget) -> Banner:
        """Offer slips for who is in the school and never came in: an import that was cut off left none."""
        awaited = self._preview.awaited

        def lead() -> None:
            self.reject()
            NewSlipsDialog(parent, self._context, awaited).open()

        text = ngettext(
            "{n} of this list is in the school and has never signed in.",
            "{n} of this list are in the school and have never signed in.",
            len(awaited),
        ).format(n=len(awaited))
        return Banner(text, "accent", button(_("New &slips ..."), "import.slips", on_click=lead))

    async def _import(self) -> None:
        """The import is the shell's, and ends there whatever becomes of this dialog: once people are handed
        over, the words of their slips are nowhere else."""
        relabel(self.cancel, _("&Close"))
        await asyncio.wait([self._context.later(self._add())])

    async def _add(self) -> None:
        context = self._context
        done = await api.import_roster(context.session, preview=self._preview, on_progress=self._tell)
        show_invited(context, done)

    def _tell(self, decided: int) -> None:
        if isValid(self):
            text = _("{done} of {total} are in the school. This goes on if you close it; the slips follow.")
            self._banner.say(text.format(done=decided, total=len(self._preview.roster.people)), "accent")


def _sentence(row: BadRow) -> str:
    return row.problem[:1].upper() + row.problem[1:]


def _page(content: QWidget) -> QWidget:
    return boxed(column(content, None, margins=(0, 10, 0, 0)))
