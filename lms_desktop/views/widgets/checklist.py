"""People to choose from with check boxes: found by typing, chosen all at once or by a pasted list."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from PySide6.QtCore import Qt, Signal
from PySide6.QtGui import QGuiApplication
from PySide6.QtWidgets import QLineEdit, QListWidget, QListWidgetItem, QWidget

from lms_desktop.client.files.naming import Line, People
from lms_desktop.translation import _, ngettext
from lms_desktop.views.widgets.widgets import button, column, label, named, row

KEY = Qt.ItemDataRole.UserRole
UNKNOWN_SHOWN = 5
PASTED_AT_MOST = 200_000  # characters
ASKED_AT_MOST = 100  # lines
MEANT_AT_MOST = 20  # people by one line: more share a first name


@dataclass(frozen=True, slots=True)
class Choice:
    """Somebody on offer; `note` is said after the name, and one who is not `enabled` cannot be chosen."""

    person: int
    name: str
    login: str
    note: str = ""
    checked: bool = False
    enabled: bool = True


def find(choices: Sequence[Choice], text: str) -> tuple[list[int], list[Line[Choice]]]:
    """Find whom a pasted list means: the persons, and the lines that do not name one of them alone."""
    lines = People(choices).read(text[:PASTED_AT_MOST])
    found = [line.people[0].person for line in lines if line.sure]
    return list(dict.fromkeys(found)), [line for line in lines if not line.sure]


class CheckList(QWidget):
    """People with check boxes. `changed` tells that others are chosen now."""

    changed = Signal()
    draft_changed = Signal()

    def __init__(self, object_name: str, accessible: str, empty: str) -> None:
        super().__init__()
        self.setObjectName(f"{object_name}.choices")
        self.changed.connect(self.draft_changed)
        self._choices: tuple[Choice, ...] = ()
        self._empty = empty
        self.search = named(QLineEdit(), f"{object_name}.search", _("Find by name or login"))
        self.search.setPlaceholderText(_("Find by name or login"))
        self.search.setClearButtonEnabled(True)
        self.search.setMaxLength(PASTED_AT_MOST)  # a list may be pasted here too
        self.search.textChanged.connect(self._filter)
        self.list = named(QListWidget(), f"{object_name}.list", accessible)
        self.list.setMinimumHeight(120)
        self.list.itemChanged.connect(lambda _item: self._count())
        self._asked = label(_("Who is meant here? Nobody was chosen for these lines."), "strong", wrap=True)
        self.asked = named(QListWidget(), f"{object_name}.asked", _("Who is meant"))
        self.asked.setMinimumHeight(120)
        self.asked.itemChanged.connect(self._answer)
        self._state = label("", "muted", wrap=True)
        self.everyone = button(
            _("Choose &all shown"), f"{object_name}.all", kind="link", on_click=self._choose_all
        )
        self.paste = button(
            _("&Paste logins or names"), f"{object_name}.paste", kind="link", on_click=self._paste
        )
        choose = row(self._state, self.paste, self.everyone, stretch=0)
        self.setLayout(column(self.search, self.list, choose, self._asked, self.asked, gap=6))
        self._ask(())

    def show_choices(self, choices: Sequence[Choice]) -> None:
        """Show these people; what was chosen before is forgotten."""
        self._choices = tuple(choices)
        self._ask(())
        self.list.blockSignals(True)
        self.list.clear()
        for choice in choices:
            self.list.addItem(_item(choice, choice.checked))
        self.list.blockSignals(False)
        if choices:
            self.list.setCurrentRow(0)
        self._filter(self.search.text())
        self._count()

    def chosen(self) -> tuple[int, ...]:
        """Who is checked, hidden or not."""
        checked = (item for item in self._items() if item.checkState() == Qt.CheckState.Checked)
        return tuple(item.data(KEY) for item in checked)

    def check(self, persons: Iterable[int]) -> None:
        """Check these too."""
        wanted = set(persons)
        before = self.chosen()
        self.list.blockSignals(True)  # each that is checked would have all counted anew
        for item in self._items():
            if item.data(KEY) in wanted and item.flags() & Qt.ItemFlag.ItemIsEnabled:
                item.setCheckState(Qt.CheckState.Checked)
        self.list.blockSignals(False)
        if self.chosen() != before:
            self._count()

    def draft_text(self) -> str:
        """Return the user's changes only ("+3 -5"), so that restoring them does not undo a colleague's."""
        chosen = set(self.chosen())
        return " ".join(
            _toggle(choice)
            for choice in self._choices
            if choice.enabled and choice.checked != (choice.person in chosen)
        )

    def restore_draft(self, text: str) -> None:
        """Apply the changes from `draft_text`."""
        changes = set(text.split())
        self.list.blockSignals(True)
        for choice, item in zip(self._choices, self._items(), strict=True):
            if choice.enabled and _toggle(choice) in changes:
                item.setCheckState(Qt.CheckState.Unchecked if choice.checked else Qt.CheckState.Checked)
        self.list.blockSignals(False)
        self._count()

    def _items(self) -> list[QListWidgetItem]:
        return [self.list.item(number) for number in range(self.list.count())]

    def _filter(self, text: str) -> None:
        if "\n" in text or "\t" in text:  # a pasted list: nobody is called so
            self.search.clear()
            self._read(text)
            return
        for item in self._items():
            item.setHidden(text.casefold() not in item.text().casefold())

    def _choose_all(self) -> None:
        self.check(item.data(KEY) for item in self._items() if not item.isHidden())

    def _paste(self) -> None:
        self._read(QGuiApplication.clipboard().text())

    def _read(self, text: str) -> None:
        """Check those whom a pasted list names, a line each; who may be meant by the others is asked."""
        found, unclear = find(self._choices, text)
        self.check(found)
        self._ask([line for line in unclear if line.people])
        if not found and not unclear:
            self._state.setText(_("There is no text to paste: copy logins or names first."))
            return
        grey = sum(choice.person in found and not choice.enabled for choice in self._choices)
        count = len(found) - grey
        said = [ngettext("{n} found.", "{n} found.", count).format(n=count)]
        if grey:
            text = ngettext("{n} is grey in the list.", "{n} are grey in the list.", grey)
            said.append(text.format(n=grey))
        unknown = [line.text[:60] for line in unclear if not line.people]
        if unknown:
            more = " …" if len(unknown) > UNKNOWN_SHOWN else ""
            names = "; ".join(unknown[:UNKNOWN_SHOWN])
            said.append(_("Not in this list: {names}").format(names=f"{names}{more}"))
        self._state.setText(" ".join(said))

    def _ask(self, lines: Sequence[Line[Choice]]) -> None:
        """Show these lines, and under each whom it may mean."""
        self.asked.blockSignals(True)
        self.asked.clear()
        for line in lines[:ASKED_AT_MOST]:
            many = len(line.people) > MEANT_AT_MOST
            text = _("{line}: {n} people are called so") if many else "{line}"
            self._head(text.format(line=" ".join(line.text.split()), n=len(line.people)))
            for choice in () if many else line.people:
                self.asked.addItem(_item(choice, choice.checked))
        if len(lines) > ASKED_AT_MOST:
            self._head(_("{n} more: paste those anew").format(n=len(lines) - ASKED_AT_MOST))
        self.asked.blockSignals(False)
        self._show_answers()
        self._asked.setVisible(bool(lines))
        self.asked.setVisible(bool(lines))

    def _head(self, text: str) -> None:
        heading = QListWidgetItem(text)
        heading.setFlags(Qt.ItemFlag.NoItemFlags)
        self.asked.addItem(heading)

    def _answer(self, answered: QListWidgetItem) -> None:
        for item in self._items():
            if item.data(KEY) == answered.data(KEY):
                item.setCheckState(answered.checkState())

    def _show_answers(self) -> None:
        """Check those among the asked who are checked above."""
        chosen = self.chosen()
        self.asked.blockSignals(True)
        for item in map(self.asked.item, range(self.asked.count())):
            if item.flags() & Qt.ItemFlag.ItemIsEnabled:
                checked = item.data(KEY) in chosen
                item.setCheckState(Qt.CheckState.Checked if checked else Qt.CheckState.Unchecked)
        self.asked.blockSignals(False)

    def _count(self) -> None:
        count = len(self.chosen())
        chosen = ngettext("{n} chosen", "{n} chosen", count).format(n=count)
        self._state.setText(chosen if any(choice.enabled for choice in self._choices) else self._empty)
        self._show_answers()
        self.changed.emit()


def _toggle(choice: Choice) -> str:
    return f"{'-' if choice.checked else '+'}{choice.person}"


def _item(choice: Choice, checked: bool) -> QListWidgetItem:
    text = f"{choice.name}  ({choice.login})"
    item = QListWidgetItem(f"{text}  ·  {choice.note}" if choice.note else text)
    item.setData(KEY, choice.person)
    flags = Qt.ItemFlag.ItemIsUserCheckable | Qt.ItemFlag.ItemIsSelectable
    item.setFlags(flags | Qt.ItemFlag.ItemIsEnabled if choice.enabled else Qt.ItemFlag.NoItemFlags)
    item.setCheckState(Qt.CheckState.Checked if checked else Qt.CheckState.Unchecked)
    return item
