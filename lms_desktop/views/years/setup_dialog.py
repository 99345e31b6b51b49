"""The preview in which an administrator confirms the years of an existing school."""

from collections.abc import Sequence

from msgspec.structs import replace
from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses.terms import load_terms, save_terms
from lms_desktop.client.courses.years import check_calendar, years_named_by
from lms_desktop.client.gradebook.year_setup import confirm_years, describe_setup, preview_years
from lms_desktop.i18n import _
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.years import MAX_YEAR_NAME_LENGTH
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import button, escape_mnemonics, label
from lms_desktop.views.widgets.dialogs import Dialog, form_field, line_edit, text_edit

PREVIEW_HEIGHT = 320


class YearSetupDialog(Dialog):
    """Lists each year with its classes and courses, and saves them when the user confirms."""

    def __init__(self, parent: QWidget, context: PageContext) -> None:
        super().__init__(
            parent,
            "year_setup",
            _("Confirm school years"),
            _("&Confirm"),
            context.messages,
            risk="visible",
            width=700,
        )
        self._context = context
        introduction = _(
            "Classes and courses now belong to a school year. These years follow from your terms and from "
            "each course's work. Confirming them changes no total and no report card."
        )
        self._preview = text_edit("year_setup.preview", _("School years"), "", PREVIEW_HEIGHT)
        self._preview.setReadOnly(True)
        self.add(label(introduction, wrap=True), self._preview)
        correct = button(
            _("Correct &years ..."),
            "year_setup.correct",
            on_click=lambda: self.tasks.start(self._correct(), key="correct", on_error=self.show_error),
        )
        self.footer.insertWidget(0, correct)
        self._refresh()

    def _refresh(self) -> None:
        self.submit_button.setEnabled(False)
        self.error_banner.set_message("")
        self.tasks.start(self._load(), key="load", on_error=self.show_error)

    async def _load(self) -> None:
        session = self._context.session
        setup = await preview_years(session, self._show_progress)
        self._preview.setPlainText("\n".join(describe_setup(setup)))
        self.on_submit = lambda: confirm_years(session, setup)
        self.submit_button.setEnabled(True)

    def _show_progress(self, done: int, total: int) -> None:
        self._preview.setPlainText(_("Reading course {n} of {total} ...").format(n=done + 1, total=total))

    async def _correct(self) -> None:
        dialog = TermYearsDialog(self, self._context, await load_terms(self._context.session))
        dialog.accepted.connect(self._refresh)
        dialog.open()


class TermYearsDialog(Dialog):
    """Corrects the year that each existing term names, for example if one year was spelt in two ways."""

    def __init__(self, parent: QWidget, context: PageContext, terms: Sequence[SchoolTerm]) -> None:
        super().__init__(
            parent,
            "term_years",
            _("Correct years"),
            _("&Save for everyone"),
            context.messages,
            risk="visible",
        )
        self._session = context.session
        self._terms = terms
        self._fields = []
        self.add(
            label(_("Enter each term's school year. Spell it alike for the terms of one year."), wrap=True)
        )
        for number, term in enumerate(terms):
            title = f"{term.name} ({term.first_day} – {term.last_day})"
            field = line_edit(f"term_years.{number}", title, term.year, MAX_YEAR_NAME_LENGTH)
            self._fields.append(field)
            self.add(form_field(escape_mnemonics(title), field))
        self.on_submit = self._save
        FormAutosave(self, context, "years")

    async def _save(self) -> None:
        edited = [
            replace(term, year=field.text().strip())
            for term, field in zip(self._terms, self._fields, strict=True)
        ]
        check_calendar(years_named_by(edited), edited)
        await save_terms(self._session, edited, loaded=self._terms)
