"""Algebraic answers, with the required form and a line that shows how the input was read."""

from collections.abc import Sequence
from functools import partial

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QGridLayout, QWidget

from lms_desktop.assessment.algebra.comparison import Domains
from lms_desktop.assessment.numbers import localise_numbers
from lms_desktop.assessment.readings import FORM_TITLES, read_input, written_rules
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.i18n import N_, _
from lms_desktop.views.quizzes.items.answer_widget import TextInput
from lms_desktop.views.quizzes.items.body_editor import (
    BodyEditor,
    ChoiceInput,
    EditorColumn,
    NumberKeyInput,
    RowsEditor,
    credit_columns,
)
from lms_desktop.views.quizzes.items.types.numeric import reading_label
from lms_desktop.views.quizzes.items.types.short_answer import ShortAnswerWidget
from lms_desktop.views.widgets.common import clear_layout, label
from lms_desktop.views.widgets.dialogs import form_field

_DOMAIN_TITLES = {
    "real": N_("Real numbers"),
    "positive": N_("Positive numbers"),
    "whole": N_("Whole numbers (1, 2, 3 ...)"),
}
_DOMAIN_COLUMNS = 3


class AlgebraicWidget(ShortAnswerWidget):
    def build(self) -> None:
        super().build()
        field = self.prompt.fields[0]
        if rules := written_rules(field):
            self.body.insertWidget(1, label(rules, "muted", wrap=True))
            self.inputs[0].setAccessibleName(f"{_('Your answer')}. {rules}")
        self.body.addWidget(reading_label(self, 0))


class _DomainsInput(QWidget):
    """Chooses the domain of each variable in an algebraic answer, with one drop-down per variable.

    A choice is remembered while the author retypes its variable.
    """

    changed = Signal()

    def __init__(self, prefix: str) -> None:
        super().__init__()
        self._prefix = prefix
        self._chosen: dict[str, str] = {}
        self._names: Sequence[str] = ()
        self._grid = QGridLayout(self)
        self._grid.setContentsMargins(0, 0, 0, 0)
        for column in range(_DOMAIN_COLUMNS):
            self._grid.setColumnStretch(column, 1)

    def value(self) -> tuple[tuple[str, str], ...]:
        domains = ((name, self._chosen.get(name, "real")) for name in self._names)
        return tuple((name, domain) for name, domain in domains if domain != "real")

    def set_value(self, domains: Domains) -> None:
        self._chosen = dict(domains)

    def show_variables(self, names: Sequence[str]) -> None:
        if names == self._names:
            return
        self._names = names
        clear_layout(self._grid)
        for position, name in enumerate(names):
            title = _("Values of {variable}").format(variable=name)
            field = ChoiceInput(f"{self._prefix}.{name}", title, _DOMAIN_TITLES)
            field.set_value(self._chosen.get(name, "real"))
            field.changed.connect(lambda _index, name=name, field=field: self._choose(name, field.value()))
            self._grid.addWidget(form_field(title, field), *divmod(position, _DOMAIN_COLUMNS))

    def _choose(self, name: str, domain: str) -> None:
        self._chosen[name] = domain
        self.changed.emit()


class AlgebraicEditor(BodyEditor):
    PROMPT_ATTRIBUTES = ("variables", "form", "simplified")

    def build(self) -> None:
        title = _("Variables")
        hint = _("List names such as x, y, v0.")
        self.bind("variables", TextInput(f"{self.prefix}.variables", title), title, hint)
        self._domains = _DomainsInput(f"{self.prefix}.domain")
        self.bind("domains", self._domains)
        expression = partial(NumberKeyInput, locale=self.number_locale)
        columns = (EditorColumn("text", _("Accepted answer"), expression), *credit_columns())
        self.bind(
            "answers",
            RowsEditor(f"{self.prefix}.answers", columns, WeightedAnswer("", FULL_CREDIT), _("Add answer")),
        )
        self._readings = label("", "small", wrap=True)
        self.layout().addWidget(self._readings)
        title = _("Required form")
        self.bind("form", ChoiceInput(f"{self.prefix}.form", title, FORM_TITLES), title)
        self.bind_flag("simplified", _("Must be simplified, as far as the accepted answer"))
        self.on_edit()

    def on_edit(self, *_args: object) -> None:
        body = self.value()
        self._domains.show_variables(body.names)
        locale = self.number_locale
        texts = [localise_numbers(answer.text, locale) for answer in body.answers] or [""]
        self._readings.setText("\n".join(read_input(text, body.fields()[0], locale).text for text in texts))
        super().on_edit()
