"""The administrator's form for the school's terms."""

from __future__ import annotations

import json
from collections.abc import Sequence
from functools import partial
from typing import NamedTuple

from msgspec.structs import astuple, replace
from PySide6.QtCore import QTimer, Signal
from PySide6.QtWidgets import QLineEdit, QWidget

from lms_desktop.client.courses.terms import save_terms, suggest_next_term, suggest_next_year
from lms_desktop.client.formatting import now_ms
from lms_desktop.i18n import _
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.gradebook.terms import MAX_TERM_NAME_LENGTH, SchoolTerm
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import (
    ScrollPage,
    attach_menu,
    button,
    clear_layout,
    escape_mnemonics,
    hbox,
    icon_button,
    label,
    named,
    vbox,
)
from lms_desktop.views.widgets.dialogs import Dialog, line_edit
from lms_desktop.views.widgets.due_date_edit import DayEdit

YEAR_WIDTH = 130
DAY_WIDTH = 180
LIST_HEIGHT = 270
REMOVE_WIDTH = 42


class _TermFields(NamedTuple):
    year: QLineEdit
    name: QLineEdit
    first: DayEdit
    last: DayEdit


class TermsEditor(QWidget):
    """Edits one term per row. `loaded` includes the deleted terms, which can be restored."""

    input_changed = Signal()

    def __init__(self, loaded: Sequence[SchoolTerm], zone: str) -> None:
        super().__init__()
        named(self, "terms.editor", _("Terms"))
        self._zone = zone
        self._loaded = {term.id: term for term in loaded}
        self._terms = dict(self._loaded)
        self._rows = vbox()
        self._list = ScrollPage(self._rows, None, padding=0)
        self._list.setFixedHeight(LIST_HEIGHT)
        add = button(_("&Add term"), "terms.add", icon_name="plus", on_click=self._add_term)
        self._next_year = button(
            _("Add &next year"),
            "terms.next_year",
            tooltip=_("Repeats the last school year's terms 52 weeks later"),
            on_click=lambda: self._show_added(suggest_next_year(self._active_terms())),
        )
        self._restore = button(_("&Restore"), "terms.restore")
        headings = [
            label(text, "small") for text in (_("School year"), _("Name"), _("First day"), _("Last day"))
        ]
        headings[0].setFixedWidth(YEAR_WIDTH)
        for heading in headings[2:]:
            heading.setFixedWidth(DAY_WIDTH)
        self.setLayout(
            vbox(
                hbox(*headings, REMOVE_WIDTH, stretch=1),
                self._list,
                hbox(add, self._next_year, self._restore, None),
            )
        )
        self._show_terms()

    def changed_terms(self) -> list[SchoolTerm]:
        """Return the terms that were added, edited, deleted or restored."""
        return [term for term in self._terms.values() if term != self._loaded.get(term.id)]

    def input_text(self) -> str:
        """Return the changes as JSON, for autosave."""
        return json.dumps([astuple(term) for term in self.changed_terms()])

    def restore_input(self, text: str) -> None:
        """Restore the changes from `input_text`."""
        changed = [SchoolTerm(*values) for values in json.loads(text)]
        self._terms = self._loaded | {term.id: term for term in changed}
        self._show_terms()

    def _active_terms(self) -> list[SchoolTerm]:
        return sorted(
            (term for term in self._terms.values() if not term.deleted), key=lambda term: term.first
        )

    def _show_terms(self) -> None:
        clear_layout(self._rows)
        active = self._active_terms()
        self._fields = {term.id: self._add_row(number, term) for number, term in enumerate(active)}
        if not active:
            self._rows.addWidget(label(_("No terms yet. Gradebooks show one total per course."), "muted"))
        self._next_year.setEnabled(bool(active))
        entries = [
            (str(number), "calendar", escape_mnemonics(term.full_name), partial(self._undelete, term))
            for number, term in enumerate(self._terms.values())
            if term.deleted
        ]
        if (menu := self._restore.menu()) is not None:
            menu.deleteLater()
        attach_menu(self._restore, "terms.restore", entries)
        self._restore.setEnabled(bool(entries))
        if isinstance(dialog := self.window(), Dialog):
            dialog.update_tab_order()
        self.input_changed.emit()

    def _add_row(self, number: int, term: SchoolTerm) -> _TermFields:
        prefix = f"terms.{number}"
        fields = _TermFields(
            line_edit(f"{prefix}.year", _("School year"), term.year, MAX_TERM_NAME_LENGTH),
            line_edit(f"{prefix}.name", _("Name"), term.name, MAX_TERM_NAME_LENGTH),
            DayEdit(f"{prefix}.first", _("First day"), self._zone, term.first_day),
            DayEdit(f"{prefix}.last", _("Last day"), self._zone, term.last_day),
        )
        fields.year.setFixedWidth(YEAR_WIDTH)
        fields.first.setFixedWidth(DAY_WIDTH)
        fields.last.setFixedWidth(DAY_WIDTH)
        for signal in (
            fields.year.textChanged,
            fields.name.textChanged,
            fields.first.dateChanged,
            fields.last.dateChanged,
        ):
            signal.connect(partial(self._on_edit, term.id))
        remove = icon_button("close", f"{prefix}.remove", _("Delete term"), partial(self._delete, term.id))
        self._rows.addLayout(hbox(*fields, remove, stretch=1))
        for widget in (*fields, remove):
            widget.show()  # now, so that it can take the focus
        return fields

    def _on_edit(self, term: int, _value: object) -> None:
        fields = self._fields[term]
        self._terms[term] = replace(
            self._terms[term],
            year=fields.year.text().strip(),
            name=fields.name.text().strip(),
            first=fields.first.day().toordinal(),
            last=fields.last.day().toordinal(),
        )
        self.input_changed.emit()

    def _add_term(self) -> None:
        today = to_local(now_ms(), self._zone).date()
        self._show_added([suggest_next_term(self._active_terms(), today)])

    def _undelete(self, term: SchoolTerm) -> None:
        self._show_added([replace(term, deleted=False)])

    def _show_added(self, terms: Sequence[SchoolTerm]) -> None:
        self._terms |= {term.id: term for term in terms}
        self._show_terms()
        self._fields[terms[0].id].name.setFocus()
        last = self._fields[terms[-1].id].name
        QTimer.singleShot(0, last, lambda: self._list.ensureWidgetVisible(last))  # after the layout has grown

    def _delete(self, term: int) -> None:
        if term in self._loaded:
            self._terms[term] = replace(self._loaded[term], deleted=True)
        else:
            del self._terms[term]
        self._show_terms()


class TermsDialog(Dialog):
    """Adds, edits, deletes and restores terms. `loaded` includes the deleted ones."""

    def __init__(self, parent: QWidget, context: PageContext, loaded: Sequence[SchoolTerm]) -> None:
        super().__init__(
            parent, "terms", _("Terms"), _("&Save for everyone"), context.messages, risk="visible", width=820
        )
        editor = TermsEditor(loaded, context.zone)
        introduction = _(
            "Work counts in the term in which it is due. Include the holidays if work is due in them."
        )
        warning = _(
            "Moving or deleting a term changes its totals at once, and the year's total in courses that "
            "weight it by term. No grade is lost, and a deleted term can be restored."
        )
        self.add(label(introduction, wrap=True), editor, label(warning, "small", wrap=True))
        self.on_submit = lambda: save_terms(context.session, editor.changed_terms(), loaded=loaded)
        FormAutosave(self, context, "terms")
