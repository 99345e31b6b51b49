"""Chooses the language and region of a school or a course."""

from PySide6.QtCore import QLocale, QTimeZone
from PySide6.QtWidgets import QComboBox, QWidget

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.tutor.languages import describe_limits
from lms_desktop.i18n import _, current_language
from lms_desktop.locales import NO_LOCALE, Locale, all_locales, get_locale
from lms_desktop.views.widgets.common import Banner, label, vbox
from lms_desktop.views.widgets.dialogs import form_field
from lms_desktop.views.widgets.fields import DropDown, make_completer


class LocaleField(QWidget):
    """A searchable drop-down of languages and regions, above a description of the selected one.

    Args:
        tag: The stored locale tag, or "" if none has been chosen.
        inherited: The school's locale, which applies to a course that has not chosen one.
    """

    def __init__(self, object_name: str, tag: str, inherited: Locale = NO_LOCALE, hint: str = "") -> None:
        super().__init__()
        self._inherited = inherited
        default = _("Same as the school: {language}").format(language=inherited.title)
        self.box = DropDown(object_name, _("Language and region"))
        self.box.addItem(default if inherited.tag else _("Not set"), "")
        tags = {locale.title: locale.tag for locale in all_locales().values()}
        titles = sorted(tags, key=str.casefold)
        for title in titles:
            self.box.addItem(title, tags[title])
        self.box.elide_to(20)
        self.box.setEditable(True)
        self.box.setInsertPolicy(QComboBox.InsertPolicy.NoInsert)
        self.box.setCompleter(make_completer(titles, self.box))
        self.note = label("", "small", wrap=True)
        self.limits = Banner()
        self.setLayout(
            vbox(form_field(_("Language and region"), self.box, hint), self.note, self.limits, gap=4)
        )
        self.box.currentTextChanged.connect(self._describe)
        self.set_tag(tag)
        self._describe()

    def set_tag(self, tag: str) -> None:
        self.box.setCurrentIndex(self.box.findData(get_locale(tag).tag))

    def tag(self) -> str:
        """Return the choice to store. Raises `InvalidInputError` if the text is not in the list."""
        tag = self._typed_tag()
        if tag is None:
            self.box.setFocus()
            raise InvalidInputError(_("Choose a language and region from the list."))
        return tag

    def _typed_tag(self) -> str | None:
        tag: str | None = self.box.itemData(self.box.findText(self.box.currentText()))
        return tag

    def _describe(self) -> None:
        tag = self._typed_tag()
        if tag is None:  # still being typed
            return
        locale = get_locale(tag or self._inherited.tag)
        text = _describe_locale(locale)
        self.limits.set_message(describe_limits(locale) if locale.tag else "", "warning")
        self.note.setText(text)
        self.box.setAccessibleDescription(f"{self.box.accessibleName()}. {text}")


def suggest_locale(zone: str) -> Locale:
    """Return the interface language in the country of an IANA time zone, or else in its main region."""
    language = current_language().partition("_")[0]
    region = QLocale.territoryToCode(QTimeZone(zone.encode()).territory())
    return get_locale(f"{language}_{region}")


def _describe_locale(locale: Locale) -> str:
    if not locale.tag:
        return _("Each student's interface language decides how a number such as 1,500 is read.")
    return _("In answers, {thousands} is twenty-five thousand and {decimal} is a little over three.").format(
        thousands=f"25{locale.group}000", decimal=f"3{locale.decimal}142"
    )
