"""Settings: of this person on this computer, their PIN for the seat, and the school's for administrators."""

from __future__ import annotations

from collections.abc import Callable

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QCheckBox, QLabel, QLineEdit, QWidget

from lms_desktop import __version__
from lms_desktop.client.errors import BadInput
from lms_desktop.client.people.people import edit_school
from lms_desktop.client.pin import LENGTHS
from lms_desktop.client.session import Role, Session
from lms_desktop.school import limits
from lms_desktop.school.school import CARE
from lms_desktop.translation import _, languages
from lms_desktop.views.entry.signin import secret_field
from lms_desktop.views.frame.doctor import DoctorDialog
from lms_desktop.views.frame.shortcuts import ShortcutsDialog
from lms_desktop.views.questions.safety import SafetyCard
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context, Page, Place
from lms_desktop.views.widgets.dialogs import Dialog, field, text_edit
from lms_desktop.views.widgets.fields import DropDown, zone_box
from lms_desktop.views.widgets.flow import Columns
from lms_desktop.views.widgets.messages import Messages
from lms_desktop.views.widgets.preferences import IDLE_MINUTES, SCHEMES, SIZES
from lms_desktop.views.widgets.theme import theme
from lms_desktop.views.widgets.widgets import Card, Scroll, button, column, label, named, relabel, row

CARD_WIDTH = 440  # at least, in pixels, where cards stand side by side


class SettingsPage(Page):
    """A few choices, in force at once but for the size and the language."""

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        preferences = context.preferences
        self.scheme = DropDown("settings.scheme", _("Colours"))
        for scheme, text in zip(SCHEMES, (_("As the computer"), _("Light"), _("Dark")), strict=True):
            self.scheme.addItem(text, scheme)
        self.scheme.setCurrentIndex(SCHEMES.index(preferences.scheme))
        self.scheme.currentIndexChanged.connect(self._on_scheme)
        self.idle = DropDown("settings.idle", _("Lock when idle"))
        for minutes in IDLE_MINUTES:
            self.idle.addItem(_("after {minutes} minutes").format(minutes=minutes), minutes)
        self.idle.setCurrentIndex(IDLE_MINUTES.index(preferences.idle_minutes))
        self.idle.currentIndexChanged.connect(self._on_idle)
        self.scale = DropDown("settings.size", _("Size of text and buttons"))
        for size in SIZES:
            self.scale.addItem(f"{size} %", size)
        self.scale.setCurrentIndex(SIZES.index(preferences.size))
        self.scale.currentIndexChanged.connect(self._on_size)
        self.language = DropDown("settings.language", _("Language"))
        self.language.addItem(_("As the computer"), "")
        for tag, language in languages().items():
            self.language.addItem(language.name, tag)
        self.language.setCurrentIndex(self.language.findData(preferences.language))
        self.language.currentIndexChanged.connect(self._on_language)
        self.notifies = named(
            QCheckBox(_("&Tell me on the desktop what is new while the window is not in front")),
            "settings.notifies",
            _("Tell me on the desktop what is new while the window is not in front"),
        )
        self.notifies.setChecked(preferences.notifies)
        self.notifies.toggled.connect(self._on_notifies)
        for combo in (self.scheme, self.scale, self.idle, self.language):
            combo.setFixedWidth(240)
        keys = button(
            _("&Keyboard shortcuts (?)"), "settings.keys", symbol="keyboard", on_click=self._show_keys
        )
        self._back = label("", "small", wrap=True)
        self.pin = button("", "settings.pin", symbol="lock", on_click=self._on_pin)
        self._show_pin()
        person = context.session.person
        self._school = label("", selectable=True)
        self._zone = label("", selectable=True)
        self._show_school()
        about = (
            (_("Person"), label(f"{person.name} ({person.login})", selectable=True)),
            (_("School"), self._school),
            (_("Time zone"), self._zone),
            (
                _("Program"),
                label(_("LMS Desktop {version}").format(version=__version__), selectable=True),
            ),
        )
        school = button(
            _("Name, time &zone, PINs and emergency numbers ..."),
            "settings.school",
            symbol="edit",
            on_click=self._edit_school,
        )
        school.setVisible(person.role == Role.ADMINISTRATOR)
        check = button(
            _("Check this com&puter ..."), "settings.doctor", symbol="search", on_click=self._show_doctor
        )
        self.set_content(
            Scroll(
                label(_("Settings"), "display"),
                Columns(
                    Card(
                        label(_("Appearance"), "section"),
                        field(_("&Colours"), self.scheme),
                        field(
                            _("&Size of text and buttons"),
                            self.scale,
                            _("From the next start of LMS Desktop on this computer."),
                        ),
                        field(
                            _("Lan&guage"),
                            self.language,
                            _("From the next start of LMS Desktop on this computer."),
                        ),
                        gap=12,
                    ),
                    Card(
                        label(_("Security"), "section"),
                        field(_("&Lock when idle"), self.idle),
                        self._back,
                        row(self.pin, None),
                        gap=12,
                    ),
                    Card(
                        label(_("Notifications"), "section"),
                        self.notifies,
                        label(
                            _("Never a grade or feedback itself: only that there is one."), "small", wrap=True
                        ),
                        gap=8,
                    ),
                    Card(label(_("Keyboard"), "section"), row(keys, None), gap=12),
                    Card(
                        label(_("This computer"), "section"),
                        row(check, None),
                        label(
                            _("Disk, ports, clock, versions, who hears whom, backup; each with what to do."),
                            "small",
                            wrap=True,
                        ),
                        gap=8,
                    ),
                    Card(
                        label(_("About"), "section"),
                        *(_fact(name, value) for name, value in about),
                        row(school, None),
                    ),
                    least=CARD_WIDTH,
                ),
                None,
            )
        )

    def _on_scheme(self, number: int) -> None:
        self.context.preferences.scheme = SCHEMES[number]
        theme.apply(SCHEMES[number])

    def _on_size(self, number: int) -> None:
        self.context.preferences.size = SIZES[number]

    def _on_language(self) -> None:
        self.context.preferences.language = self.language.currentData()

    def _on_idle(self, number: int) -> None:
        self.context.preferences.idle_minutes = IDLE_MINUTES[number]

    def _on_pin(self) -> None:
        if self.session.has_pin:
            self.session.choose_pin("")
            self._show_pin()
        else:
            dialog = PinDialog(self, self.session, self.messages)
            dialog.accepted.connect(self._show_pin)
            dialog.open()

    def _show_pin(self) -> None:
        relabel(self.pin, _("Forget the P&IN") if self.session.has_pin else _("Choose a P&IN ..."))
        self.pin.setVisible(self.session.may_have_pin)
        self._back.setText(
            _("Your passphrase unlocks the seat again, or a PIN.")
            if self.session.may_have_pin
            else _("Your passphrase unlocks the seat again.")
        )

    def _on_notifies(self, on: bool) -> None:
        self.context.preferences.notifies = on

    async def load(self) -> None:
        """Show what the school is called now, and whether it allows a PIN."""
        self._show_school()
        self._show_pin()

    def _show_school(self) -> None:
        self._school.setText(self.session.school)
        self._zone.setText(self.context.zone.replace("_", " "))

    def _edit_school(self) -> None:
        SchoolDialog(self, self.context, self._show_school).open()

    def _show_doctor(self) -> None:
        DoctorDialog(self, self.context).open()

    def _show_keys(self) -> None:
        ShortcutsDialog(self, self.messages, ()).open()


def _fact(name: str, value: QLabel):
    title = label(name, "muted")
    title.setFixedWidth(120)
    return row(title, value, None)


class SchoolDialog(Dialog):
    """What holds for the whole school: its name and zone, PINs, and whom a child in danger calls."""

    def __init__(self, parent: QWidget, context: Context, then: Callable[[], None]) -> None:
        super().__init__(
            parent,
            "school",
            _("The school"),
            _("&Save for everyone"),
            context.messages,
            care="seen",
            width=900,
        )
        self._session = context.session
        self._then = then
        self.name = named(QLineEdit(context.session.school), "school.name", _("Name of the school"))
        self.name.setMaxLength(limits.NAME)
        self.zone = zone_box("school.zone", _("Time zone of the school"), context.zone)
        self.pins = named(
            QCheckBox(_("Students may unlock their seat with a short &PIN")),
            "school.pins",
            _("Students may unlock their seat with a short PIN"),
        )
        self.pins.setChecked(context.session.student_pins)
        about = _("Safety message for students at risk")
        height = self.fontMetrics().lineSpacing() * 7
        self.care = text_edit("school.care", about, context.session.care, height)
        self.care.setMaximumHeight(height)
        self.care.setPlaceholderText(_("Whom to call, with numbers. Empty: as below."))
        self.care.textChanged.connect(self._preview)
        self.shown = SafetyCard("school.care.shown")
        self._preview()
        settings = column(
            field(_("&Name"), self.name),
            field(
                _("&Time zone"),
                self.zone,
                _("Work stays due at the same moment; the new zone only tells it differently."),
            ),
            self.pins,
            label(
                _("Each student chooses one, which works until they sign out. Staff always may."),
                "small",
                wrap=True,
            ),
            None,
            gap=12,
        )
        care = column(
            field(
                _("Safety &message"),
                self.care,
                _(
                    "Shown when a message to the tutor suggests danger. Detection is incomplete and notifies "
                    "nobody: it is not a safeguarding system. This text stays in the school's records, so "
                    "name a role, such as the school nurse, rather than a person."
                ),
            ),
            field(_("Students see"), self.shown),
            None,
            gap=12,
        )
        self.add(row(settings, care, gap=32, stretch=1))
        self.work = self._edit
        KeptForm(self, context, "settings")

    def _preview(self) -> None:
        self.shown.set_text(self.care.toPlainText().strip() or _(CARE))

    async def _edit(self) -> None:
        await edit_school(
            self._session,
            name=self.name.text(),
            zone=self.zone.currentText(),
            student_pins=self.pins.isChecked(),
            care=self.care.toPlainText(),
        )
        self._then()


class PinDialog(Dialog):
    """Asks for a PIN, twice."""

    def __init__(self, parent: QWidget, session: Session, messages: Messages) -> None:
        title = _("Come back with a short PIN?")
        super().__init__(parent, "pin", title, _("&Use this PIN"), messages, width=440)
        self._session = session
        relabel(self.cancel, _("Not now"))
        self.pin = _digits("pin.first", _("PIN"))
        self.again = _digits("pin.again", _("The same PIN again"))
        text = _(
            "When this seat is locked, the PIN is then enough, until you sign out. It is saved nowhere. At "
            "other computers, and after five wrong tries, your passphrase counts."
        )
        self.add(
            label(text, "muted", wrap=True),
            field(_("&PIN, {fewest} to {most} digits").format(fewest=LENGTHS[0], most=LENGTHS[1]), self.pin),
            field(_("The same &again"), self.again),
        )
        self.work = self._choose

    async def _choose(self) -> None:
        if self.pin.text() != self.again.text():
            self.again.clear()
            self.again.setFocus()
            raise BadInput(_("The two are not the same."), next_step=_("Type the PIN again."))
        self._session.choose_pin(self.pin.text())
        self.messages.success(_("Your PIN unlocks this seat until you sign out"))


def _digits(object_name: str, accessible: str) -> QLineEdit:
    edit = secret_field(object_name, accessible)
    edit.setMaxLength(LENGTHS[1])
    edit.setInputMethodHints(edit.inputMethodHints() | Qt.InputMethodHint.ImhDigitsOnly)
    return edit
