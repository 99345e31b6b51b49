"""Algebraic answers, with the required form and a line that shows how the input was read."""

from lms_desktop.assessment.readings import read_input
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.i18n import N_, _
from lms_desktop.views.quizzes.items.answer_widget import TextInput
from lms_desktop.views.quizzes.items.body_editor import (
    BodyEditor,
    ChoiceInput,
    EditorColumn,
    RowsEditor,
    credit_columns,
)
from lms_desktop.views.quizzes.items.types.numeric import reading_label
from lms_desktop.views.quizzes.items.types.short_answer import ShortAnswerWidget
from lms_desktop.views.widgets.common import label

FORM_TITLES = {
    "any": N_("Any equivalent form"),
    "expanded": N_("Expanded"),
    "collected": N_("Expanded, with like terms collected"),
    "factorised": N_("Factorised"),
}


class AlgebraicWidget(ShortAnswerWidget):
    def build(self) -> None:
        super().build()
        field, rules = self.prompt.fields[0], []
        if field.variables:
            rules.append(_("Variables: {names}.").format(names=", ".join(field.variables)))
        if field.form != "any":
            rules.append(_("Required form: {form}.").format(form=_(FORM_TITLES[field.form])))
        if rules:
            self.body.insertWidget(1, label(" ".join(rules), "muted", wrap=True))
            self.inputs[0].setAccessibleName(f"{_('Your answer')}. {' '.join(rules)}")
        self.body.addWidget(reading_label(self, 0))


class AlgebraicEditor(BodyEditor):
    PROMPT_ATTRIBUTES = ("variables", "form")

    def build(self) -> None:
        title, hint = _("Variables"), _("List names such as x, y, v0.")
        self.bind("variables", TextInput(f"{self.prefix}.variables", title), title, hint)
        columns = (EditorColumn("text", _("Accepted answer"), TextInput), *credit_columns())
        self.bind(
            "answers",
            RowsEditor(f"{self.prefix}.answers", columns, WeightedAnswer("", FULL_CREDIT), _("Add answer")),
        )
        self._readings = label("", "small", wrap=True)
        self.layout().addWidget(self._readings)
        title = _("Required form")
        self.bind("form", ChoiceInput(f"{self.prefix}.form", title, FORM_TITLES), title)
        self.on_edit()

    def on_edit(self, *_args: object) -> None:
        body = self.value()
        texts = [answer.text for answer in body.answers] or [""]
        self._readings.setText("\n".join(read_input(text, body.fields()[0], False).text for text in texts))
        super().on_edit()
