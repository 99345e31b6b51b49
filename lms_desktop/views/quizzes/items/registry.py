"""The widgets of each question type."""

from typing import NamedTuple

from lms_desktop.views.quizzes.items.answer_widget import AnswerWidget
from lms_desktop.views.quizzes.items.body_editor import BodyEditor
from lms_desktop.views.quizzes.items.types.algebraic import AlgebraicEditor, AlgebraicWidget
from lms_desktop.views.quizzes.items.types.blanks import BlanksEditor, BlanksWidget
from lms_desktop.views.quizzes.items.types.categorisation import CategorisationEditor
from lms_desktop.views.quizzes.items.types.choice import (
    ChoiceWidget,
    MultipleChoiceEditor,
    SingleChoiceEditor,
    TrueFalseEditor,
)
from lms_desktop.views.quizzes.items.types.essay import EssayWidget, GradingNotesEditor
from lms_desktop.views.quizzes.items.types.file_upload import FileUploadWidget
from lms_desktop.views.quizzes.items.types.matching import MatchingEditor, MatchingWidget
from lms_desktop.views.quizzes.items.types.numeric import NumericEditor, NumericWidget
from lms_desktop.views.quizzes.items.types.short_answer import ShortAnswerEditor, ShortAnswerWidget


class TypeWidgets(NamedTuple):
    answer: type[AnswerWidget]
    editor: type[BodyEditor]


TYPE_WIDGETS = {
    "single_choice": TypeWidgets(ChoiceWidget, SingleChoiceEditor),
    "multiple_choice": TypeWidgets(ChoiceWidget, MultipleChoiceEditor),
    "true_false": TypeWidgets(ChoiceWidget, TrueFalseEditor),
    "numeric": TypeWidgets(NumericWidget, NumericEditor),
    "algebraic": TypeWidgets(AlgebraicWidget, AlgebraicEditor),
    "short_answer": TypeWidgets(ShortAnswerWidget, ShortAnswerEditor),
    "blanks": TypeWidgets(BlanksWidget, BlanksEditor),
    "matching": TypeWidgets(MatchingWidget, MatchingEditor),
    "categorisation": TypeWidgets(MatchingWidget, CategorisationEditor),
    "essay": TypeWidgets(EssayWidget, GradingNotesEditor),
    "file_upload": TypeWidgets(FileUploadWidget, GradingNotesEditor),
    "text_only": TypeWidgets(AnswerWidget, BodyEditor),
}
