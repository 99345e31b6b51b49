"""Matching, with one drop-down per prompt."""

from msgspec.structs import replace

from lms_desktop.assessment.types.matching import Matching, MatchingPair
from lms_desktop.i18n import _
from lms_desktop.views.quizzes.items.answer_widget import AnswerWidget, OptionInput
from lms_desktop.views.quizzes.items.body_editor import BodyEditor, EditorColumn, RowsEditor
from lms_desktop.views.widgets.common import hbox, label, vbox


class MatchingWidget(AnswerWidget):
    def build(self) -> None:
        super().build()
        for number, field in enumerate(self.prompt.fields, 1):
            text = self.rich_text(f"label.{number}", field.label)
            choice = self.register(OptionInput(f"{self.prefix}.match.{number}", text.accessibleName(), field))
            row = hbox(vbox(text, margins=(0, 8, 0, 0)), choice, gap=12, stretch=0)
            row.setStretch(1, 1)
            self.body.addLayout(row)
        if legend := self.inputs[0].legend:
            self.body.insertWidget(1, self.rich_text("legend", legend))


class MatchingEditor(BodyEditor):
    def build(self) -> None:
        extra = (MatchingPair("", text) for text in self.original.distractors)
        self.original = replace(self.original, pairs=(*self.original.pairs, *extra))
        columns = (EditorColumn("prompt", _("Prompt")), EditorColumn("answer", _("Answer")))
        self.bind(
            "pairs", RowsEditor(f"{self.prefix}.pairs", columns, MatchingPair("", ""), _("Add pair"), 3)
        )
        self.layout().addWidget(label(_("Leave the prompt empty to add a wrong answer."), "small", wrap=True))
        self.bind_flag("all_or_nothing", _("No partial credit"))

    def value(self) -> Matching:
        body = super().value()
        distractors = tuple(pair.answer for pair in body.pairs if not pair.prompt)
        return replace(body, pairs=tuple(pair for pair in body.pairs if pair.prompt), distractors=distractors)
