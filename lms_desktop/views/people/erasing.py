"""Erasing content for good: what goes and what stays in numbers, then a confirmation typed out."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from PySide6.QtWidgets import QCheckBox, QLineEdit, QWidget

from lms_desktop.client.people import erasing as api
from lms_desktop.school import limits
from lms_desktop.school.people import AccountRow
from lms_desktop.translation import N_, _, ngettext
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context
from lms_desktop.views.widgets.dialogs import Dialog, field
from lms_desktop.views.widgets.formats import size_text
from lms_desktop.views.widgets.widgets import as_given, label, named

STAYS = N_(
    "What stays: that there was work, questions and grades, whose, when and how large; "
    "receipts and files that somebody saved elsewhere."
)
DECIDED = N_(
    "The reasons of extensions and excuses go as soon as one of their instructors is signed in: nobody else "
    "can tell whose they are."
)
BACKUPS = N_(
    "Backups made before today still hold it, and restoring one brings it back: delete them, or erase again "
    "after a restore. So do databases and evidence that a damaged machine keeps aside. Machines that are off "
    "erase it when they are next on."
)


class _EraseDialog(Dialog):
    """A reason, a word to type, and a main button that waits for both."""

    def __init__(
        self, parent: QWidget, context: Context, object_name: str, title: str, word: str, hint: str
    ) -> None:
        super().__init__(parent, object_name, title, _("&Erase for good"), context.messages, care="danger")
        self._word = word
        self.reason = named(QLineEdit(), f"{object_name}.reason", _("Reason"))
        self.reason.setMaxLength(limits.REASON)
        self.typed = named(QLineEdit(), f"{object_name}.typed", _("Confirmation"))
        self._reason_field = field(_("&Reason"), self.reason, _("The audit shows it to every administrator."))
        self._typed_field = field(_("&Confirmation"), self.typed, hint)
        self.typed.textChanged.connect(lambda _text: self.judge())
        self.reason.textChanged.connect(lambda _text: self.judge())

    @property
    def entries(self) -> Sequence[int]:
        """What is to be erased."""
        raise NotImplementedError

    def judge(self) -> None:
        """The main button waits until it is clear what is meant."""
        ready = bool(self.reason.text().strip()) and self.typed.text().strip() == self._word
        self.main.setEnabled(ready and bool(self.entries))

    def tell(self, decided: bool) -> None:
        """Say that it is done, or that it waits."""
        if decided:
            self.messages.success(_("The content was erased"), hint=_("Machines that are off follow later."))
        else:
            self.messages.warning(
                _("The content is not erased yet"),
                hint=_("It happens by itself once enough machines are on."),
            )


class ErasePersonDialog(_EraseDialog):
    """Erase what a person made and what is about them."""

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        person: AccountRow,
        content: api.PersonalContent,
        then: Callable[[], None],
    ) -> None:
        super().__init__(
            parent,
            context,
            "erase_person",
            _("Erase the content of {name}").format(name=person.name),
            person.login,
            _("Type the login {login} to confirm. This cannot be taken back.").format(login=person.login),
        )
        self._content = content
        self._person = person
        self._session = context.session
        self._then = then
        count = len(content.published)
        self.published = named(
            QCheckBox(
                ngettext(
                    "Also {n} text or file that they &published for classes",
                    "Also {n} texts and files that they &published for classes",
                    count,
                ).format(n=count)
            ),
            "erase_person.published",
            _("Also what they published for classes"),
        )
        self.names = named(
            QCheckBox(
                _("Also their &name and login: they become “{name}” and “{login}” everywhere").format(
                    name=api.erased_name(person.person), login=api.erased_login(person.person)
                )
            ),
            "erase_person.names",
            _("Also their name and login"),
        )
        self.add(self._what_goes())
        if content.published:
            self.add(self.published)
        if content.names:
            self.add(self.names)
        self.add(
            label(_(STAYS), wrap=True),
            label(_(DECIDED), wrap=True),
            label(_(BACKUPS), "muted", wrap=True),
            self._reason_field,
            self._typed_field,
        )
        for box in (self.published, self.names):
            box.toggled.connect(lambda _on: self.judge())
        self.work = self._erase
        self.judge()
        KeptForm(self, context, str(person.person), only=[self.reason])

    def _what_goes(self) -> QWidget:
        lines = list(self._content.lines)
        if not lines:
            return label(_("There is no work, question or grade of theirs to erase."), wrap=True)
        head = _("What goes, on every machine, for good:")
        if self._content.file_bytes:
            lines.append(_("files of {size} in all").format(size=size_text(self._content.file_bytes)))
        return label("\n".join((head, *(f"•  {line}" for line in lines))), wrap=True)

    @property
    def entries(self) -> Sequence[int]:
        chosen = list(self._content.own)
        if self.published.isChecked():
            chosen += self._content.published
        return chosen + list(self._content.names if self.names.isChecked() else ())

    async def _erase(self) -> None:
        names = set(self._content.names)
        reason = self.reason.text()
        decided = True
        entries = [entry for entry in self.entries if entry not in names]
        if self.names.isChecked():
            decided = await api.erase_names(
                self._session, person=self._person.person, entries=self._content.names, reason=reason
            )
        if entries:
            decided = (
                await api.erase(self._session, entries=entries, reason=reason, person=self._person.person)
                and decided
            )
        self.tell(decided)
        self._then()


class EraseEntryDialog(_EraseDialog):
    """Erase the content of one command, which a line of the audit tells of."""

    def __init__(
        self, parent: QWidget, context: Context, position: int, sentence: str, then: Callable[[], None]
    ) -> None:
        super().__init__(
            parent,
            context,
            "erase_entry",
            _("Erase the content of one entry"),
            str(position),
            _("Type the entry's number {number} to confirm. This cannot be taken back.").format(
                number=position
            ),
        )
        self._position = position
        self._session = context.session
        self._then = then
        self.add(
            label(as_given(sentence), wrap=True),
            label(
                _(
                    "Its words, its file and its keys go, on every machine, for good. That it was there, "
                    "whose and when, stays."
                ),
                wrap=True,
            ),
            label(_(BACKUPS), "muted", wrap=True),
            self._reason_field,
            self._typed_field,
        )
        self.work = self._erase
        self.judge()
        KeptForm(self, context, str(position), only=[self.reason])

    @property
    def entries(self) -> Sequence[int]:
        return (self._position,)

    async def _erase(self) -> None:
        self.tell(await api.erase(self._session, entries=self.entries, reason=self.reason.text()))
        self._then()
