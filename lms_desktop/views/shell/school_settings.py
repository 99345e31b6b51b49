"""The administrator's page of settings that apply to the whole school."""

import asyncio
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from functools import partial
from typing import Any

from PySide6.QtWidgets import QTabWidget, QWidget

from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.class_setup.class_teachers import is_records_keeper
from lms_desktop.client.courses.terms import load_closed_terms, load_terms
from lms_desktop.client.people.people import edit_school
from lms_desktop.client.session import Session
from lms_desktop.client.tutor.languages import describe_safety_languages
from lms_desktop.i18n import _, ngettext
from lms_desktop.school import limits
from lms_desktop.school.audit.retention import get_retention
from lms_desktop.school.home_access.settings import get_access_settings
from lms_desktop.school.machines.lifecycle import DEFAULT_SAFETY_MESSAGE, MAX_IDLE_MINUTES
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.report_cards.card_style import get_card_style
from lms_desktop.school.report_cards.class_teachers import get_records_keeper
from lms_desktop.views.audit.erasure import RetentionDialog
from lms_desktop.views.cohorts.class_teachers import RecordsKeeperDialog
from lms_desktop.views.home_access.settings import AccessSettingsDialog
from lms_desktop.views.report_cards.school_dialogs import (
    SCALE_NAMES,
    open_card_style,
    open_close_term,
    open_reopen_term,
)
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.tutor.safety import SafetyCard
from lms_desktop.views.widgets.common import (
    Card,
    LayoutItem,
    ScrollPage,
    button,
    clear_layout,
    hbox,
    label,
    list_row,
    named,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.composition import LineEdit
from lms_desktop.views.widgets.dialogs import check_box, form_field, text_edit
from lms_desktop.views.widgets.fields import DropDown, time_zone_combo
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.layouts import MAX_TEXT_WIDTH, MasonryLayout
from lms_desktop.views.widgets.locale_field import LocaleField
from lms_desktop.views.years.calendar_dialog import open_calendar

IDLE_MINUTES = (2, 5, 10, 15, MAX_IDLE_MINUTES)
MIN_COLUMN_WIDTH = 340  # pixels
GENERAL_TAB_WIDTH = 1100  # pixels, for two columns


@dataclass(frozen=True, slots=True)
class _SettingRow:
    """A setting that has its own dialog, with its current value in words."""

    name: str
    icon_name: str
    title: str
    value: str
    open_dialog: Callable[[Page, PageContext], Coroutine[Any, Any, None]]


class SchoolSettingsPage(Page):
    """One form in several tabs, with a row for each setting that has its own dialog."""

    reload_on = Changes.SCHOOL

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self.tabs = named(QTabWidget(), "school.tabs", _("School settings"))
        for title, items, width in (
            (_("General"), self._build_general_tab(), GENERAL_TAB_WIDTH),
            (_("Sign-in"), self._build_sign_in_tab(), MAX_TEXT_WIDTH),
            (_("Safety message"), self._build_safety_tab(), MAX_TEXT_WIDTH),
        ):
            self.tabs.addTab(ScrollPage(*items, None, gap=12, padding=12, width=width), title)
        self._show_saved_values()
        form = named(QWidget(), "school", _("School settings"))
        self._save_button = button(
            _("&Save for everyone"), "school.ok", kind="primary", on_click=self._on_save
        )
        self._discard_button = button(_("Discard"), "school.discard", on_click=self._reset_form)
        footer = hbox(self._save_button, self._discard_button, None)
        title_label = label(_("School settings"), "display")
        form.setLayout(vbox(title_label, self.tabs, footer, margins=(24, 16, 24, 12), stretch=1))
        self.set_content_later(form)
        self._autosave = FormAutosave(form, context, "settings")
        self._autosave.changed.connect(self._update_discard_button)
        footer.addWidget(self._autosave.notice)
        for keys in ("Ctrl+Return", "Ctrl+Enter"):
            shortcut(self, keys, self._save_button.click)

    def _build_general_tab(self) -> list[LayoutItem]:
        self.name = named(LineEdit(), "school.name", _("School name"))
        self.name.setMaxLength(limits.MAX_NAME_LENGTH)
        self.zone = time_zone_combo("school.zone", _("School time zone"), self.context.zone)
        zone_hint = _("Existing due dates do not move. They are shown in the new time zone.")
        scope = _("For courses that have none of their own. No grade changes until an instructor accepts it.")
        self.language = LocaleField("school.locale", "", hint=scope)
        self.by_surname = check_box("school.by_surname", _("Sort people by &last name"))
        form = vbox(
            form_field(_("&Name"), self.name),
            form_field(_("&Time zone"), self.zone, zone_hint),
            self.language,
            self.by_surname,
            gap=12,
        )
        self._rows = Card(gap=0, padding=4)
        self._shown_rows: list[_SettingRow] = []
        return [MasonryLayout(wrap_layout(form), self._rows, min_width=MIN_COLUMN_WIDTH, column_gap=24)]

    def _show_rows(self, rows: list[_SettingRow]) -> None:
        if rows == self._shown_rows:
            return
        self._shown_rows = rows
        clear_layout(self._rows.body)
        for row in rows:
            self._rows.body.addWidget(
                list_row(
                    f"settings.{row.name}",
                    row.title,
                    row.value,
                    leading=IconLabel(row.icon_name, "muted", 20),
                    wrap=True,
                    on_click=partial(self._open_dialog, row),
                )
            )

    def _open_dialog(self, row: _SettingRow) -> None:
        self.tasks.start(row.open_dialog(self, self.context), key="dialog")

    def _build_sign_in_tab(self) -> list[LayoutItem]:
        self.pins = check_box("school.pins", _("Allow students to unlock with a &PIN"))
        hint = _("Each student sets a PIN that works until they sign out. Staff can always use one.")
        return [
            self._build_idle_fields(),
            vbox(self.pins, label(hint, "small", wrap=True), gap=4),
            self._build_keep_codes_field(),
        ]

    def _build_safety_tab(self) -> list[LayoutItem]:
        accessible_name = _("Safety message for students at risk")
        height = self.fontMetrics().lineSpacing() * 7
        self.safety_message = text_edit("school.safety_message", accessible_name, "", height)
        self.safety_message.setMaximumHeight(height)
        self.safety_message.setPlaceholderText(
            _("Emergency contacts and phone numbers. Leave blank to use the default below.")
        )
        self.safety_message.textChanged.connect(self._update_preview)
        self.preview = SafetyCard("school.safety_preview")
        self._update_preview()
        return [
            form_field(
                _("Safety &message"),
                self.safety_message,
                _(
                    "Shown when a message to the tutor suggests danger. Detection is incomplete and notifies "
                    "nobody: it is not a safeguarding system. This text stays in the school's records, so "
                    "name a role, such as the school nurse, rather than a person."
                ),
            ),
            label(describe_safety_languages(), "small", wrap=True),
            form_field(_("Preview"), self.preview),
        ]

    def _build_keep_codes_field(self) -> QWidget:
        text = _("Students &keep their invitation as their passphrase")
        self._keep_codes = check_box("school.keep_codes", text)
        risk = _(
            "Anyone who prints or finds an invitation could then read that student's work and sign as them. "
            "This applies to invitations used from now on, and changes no existing passphrase."
        )
        return wrap_layout(vbox(self._keep_codes, label(risk, "small", wrap=True), gap=4))

    def _build_idle_fields(self) -> QWidget:
        students = _("Lock idle students")
        staff = _("Lock idle staff")
        self._student_idle = DropDown("school.student_idle", students)
        self._staff_idle = DropDown("school.staff_idle", staff)
        return wrap_layout(
            hbox(form_field(students, self._student_idle), form_field(staff, self._staff_idle))
        )

    def _update_preview(self) -> None:
        self.preview.set_text(self.safety_message.toPlainText().strip() or _(DEFAULT_SAFETY_MESSAGE))

    @property
    def help_key(self) -> str:
        return ("", "school_settings.sign_in", "school_settings.safety")[self.tabs.currentIndex()]

    async def load(self) -> None:
        """Show another administrator's changes, unless the user has unsaved ones."""
        await asyncio.shield(self._autosave.restoring)
        if not self._autosave.has_changes:
            self._reset_form()
        self._show_rows([*await _load_term_rows(self.session), *await _load_other_rows(self.session)])

    def _show_saved_values(self) -> None:
        session = self.session
        self.name.setText(session.school)
        self.zone.setCurrentText(session.zone)
        self.language.set_tag(session.school_locale.tag)
        self.by_surname.setChecked(session.sort_by_surname)
        self.pins.setChecked(session.student_pins)
        self._keep_codes.setChecked(session.keep_invitation_codes)
        _fill_idle_choices(self._student_idle, session.student_idle_minutes)
        _fill_idle_choices(self._staff_idle, session.staff_idle_minutes)
        self.safety_message.setPlainText(session.safety_message)

    def _reset_form(self) -> None:
        self._show_saved_values()
        self._autosave.clear()
        self._update_discard_button()

    def _update_discard_button(self) -> None:
        self._discard_button.setVisible(self._autosave.has_changes)

    def _on_save(self) -> None:
        self.tasks.start(self._save(), key="save", busy=self._save_button)

    async def _save(self) -> None:
        result = await edit_school(
            self.session,
            name=self.name.text(),
            zone=self.zone.currentText(),
            locale=self.language.tag(),
            student_idle_minutes=self._student_idle.currentData(),
            staff_idle_minutes=self._staff_idle.currentData(),
            keep_invitation_codes=self._keep_codes.isChecked(),
            student_pins=self.pins.isChecked(),
            sort_by_surname=self.by_surname.isChecked(),
            safety_message=self.safety_message.toPlainText(),
        )
        if result.is_pending:
            self._autosave.clear()
            self.messages.info(_("This takes effect when the school network is back."))
        else:
            self._reset_form()
            self.messages.success(_("School settings saved"))


async def _load_term_rows(session: Session) -> list[_SettingRow]:
    """Return the calendar's row, and those for closing and reopening if there is a term to do that to."""
    terms = await load_terms(session)
    closed_ids = await load_closed_terms(session)
    today = await school_today(session)
    current = [term.full_name for term in terms if term.first_day <= today <= term.last_day]
    open_terms = [term.full_name for term in terms if term.id not in closed_ids and term.first_day <= today]
    closed = [term.full_name for term in terms if term.id in closed_ids and today <= term.last_day]
    calendar = _("Current term: {term}").format(term=current[0]) if current else _("No term includes today.")
    rows = [_SettingRow("terms", "calendar", _("School calendar"), calendar, open_calendar)]
    if open_terms:
        value = _("Oldest open term: {term}").format(term=open_terms[0])
        rows.append(_SettingRow("close_term", "lock", _("Close a term"), value, open_close_term))
    if closed:
        value = _("Closed early: {term}").format(term=closed[0])
        rows.append(_SettingRow("reopen_term", "undo", _("Reopen a term"), value, open_reopen_term))
    return rows


async def _load_other_rows(session: Session) -> list[_SettingRow]:
    (cards,) = await session.query(get_card_style)
    (access,) = await session.query(get_access_settings)
    (retention,) = await session.query(get_retention)
    keeper = _("Nobody can print transcripts.")
    if await is_records_keeper(session):  # A school's only member of staff needs no appointment.
        keeper = _("{name} prints transcripts.").format(name=session.person.name)
    for row in await session.query(get_records_keeper):
        keeper = _("{name} prints transcripts.").format(name=row.name)
    home = _("Home access is on.") if access.gateway_enabled else _("Home access is off.")
    sign_in = _("School sign-in is on.") if access.school_sign_in else _("School sign-in is off.")
    reminder = _("No reminder to erase a leaver's data.")
    if retention.months:
        reminder = ngettext(
            "A reminder to erase a leaver's data after {n} month.",
            "A reminder to erase a leaver's data after {n} months.",
            retention.months,
        ).format(n=retention.months)
    scale = _("{name}: {value}").format(name=_("Scale"), value=_(SCALE_NAMES[cards.style.scale]))
    return [
        _SettingRow("card_style", "grades", _("Report cards"), scale, open_card_style),
        _SettingRow("keeper", "person", _("Records keeper"), keeper, _open_keeper),
        _SettingRow("access", "globe", _("Access settings"), f"{home} {sign_in}", _open_access),
        _SettingRow("retention", "history", _("Retention period"), reminder, _open_retention),
    ]


async def _open_keeper(page: Page, context: PageContext) -> None:
    RecordsKeeperDialog(page, context).open()


async def _open_access(page: Page, context: PageContext) -> None:
    (await AccessSettingsDialog.load(page, context)).open()


async def _open_retention(page: Page, context: PageContext) -> None:
    (retention,) = await context.session.query(get_retention)
    RetentionDialog(page, context, retention.months).open()


def _fill_idle_choices(box: DropDown, current: int) -> None:
    box.clear()
    for minutes in sorted({*IDLE_MINUTES, current}):
        text = ngettext("After {minutes} minute", "After {minutes} minutes", minutes)
        box.addItem(text.format(minutes=minutes), minutes)
    box.setCurrentIndex(box.findData(current))
