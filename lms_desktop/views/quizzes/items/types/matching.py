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
        self._kept_answers: tuple[str, ...] = ()
        columns = (EditorColumn("prompt", _("Prompt"), in_prompt=True), EditorColumn("answer", _("Answer")))
        self.bind(
            "pairs", RowsEditor(f"{self.prefix}.pairs", columns, MatchingPair("", ""), _("Add pair"), 3)
        )
        self._hint = label(_("Leave the prompt empty to add a wrong answer."), "small", wrap=True)
        self.layout().addWidget(self._hint)
        self.bind_flag("all_or_nothing", _("No partial credit"))

    def lock_prompt(self) -> None:
        """Lock what students see. Their options stay the same, even if the new key leaves one unused."""
        super().lock_prompt()
        self._kept_answers = self.value().fields()[0].options
        self._hint.setText(_("Use only the answers that students can choose from."))

    def value(self) -> Matching:
        body = super().value()
        listed = {pair.answer for pair in body.pairs}
        distractors = tuple(pair.answer for pair in body.pairs if not pair.prompt)
        distractors += tuple(answer for answer in self._kept_answers if answer not in listed)
        return replace(body, pairs=tuple(pair for pair in body.pairs if pair.prompt), distractors=distractors)
