"""The widgets for short-answer questions."""

from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.i18n import _
from lms_desktop.views.quizzes.items.answer_widget import AnswerWidget, TextInput
from lms_desktop.views.quizzes.items.body_editor import BodyEditor, EditorColumn, RowsEditor, credit_columns


class ShortAnswerWidget(AnswerWidget):
    def build(self) -> None:
        super().build()
        field = self.register(TextInput(f"{self.prefix}.answer", _("Your answer")))
        field.setPlaceholderText(_("Your answer"))
        self.body.addWidget(field)


class ShortAnswerEditor(BodyEditor):
    def build(self) -> None:
        columns = (EditorColumn("text", _("Accepted answer"), TextInput), *credit_columns())
        self.bind(
            "answers",
            RowsEditor(f"{self.prefix}.answers", columns, WeightedAnswer("", FULL_CREDIT), _("Add answer")),
        )
        self.bind_flag("case_sensitive", _("Case must match"))
        self.bind_flag("ignore_accents", _("Ignore accents, hamza, Arabic vowel marks and nukta"))
        self.bind_flag("wildcards", _("* matches any text"))
