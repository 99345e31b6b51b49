"""Text that an input method is still composing counts as typed."""

from collections.abc import Callable

import pytest

from lms_desktop.views.editor.text_edit import RichTextEdit
from lms_desktop.views.quizzes.items.answer_widget import TextInput
from lms_desktop.views.quizzes.items.types.essay import EssayInput
from tests.views.input_method import compose

Field = TextInput | EssayInput | RichTextEdit
FIELDS: dict[str, Callable[[], Field]] = {
    "line": lambda: TextInput("answer", "Answer"),
    "plain": lambda: EssayInput("answer", "Answer", lines=3),
    "rich": lambda: RichTextEdit("answer", "Answer"),
}


@pytest.fixture(params=FIELDS)
def field(qtbot, request: pytest.FixtureRequest) -> Field:
    field = FIELDS[request.param]()
    qtbot.addWidget(field)
    return field


def test_every_step_of_a_composition_is_reported(field: Field) -> None:
    reported = []
    field.changed.connect(lambda: reported.append(field.value()))
    steps = [
        ("", "ज्", "ज्"),
        ("", "ज", "ज"),
        ("ज", "ल", "जल"),
        ("", "", "ज"),
        ("", "ल", "जल"),
        ("ल", "", "जल"),
    ]
    for committed, preedit, expected in steps:
        compose(field, preedit, committed=committed)
        assert reported[-1:] == [expected]


def test_replacing_the_content_ends_the_composition(field: Field) -> None:
    compose(field, "ल", committed="ज")
    field.set_value("Next student")
    assert field.value() == "Next student"


def test_composed_text_is_at_the_cursor_and_within_the_length_limit(qtbot) -> None:
    field = TextInput("answer", "Answer")
    qtbot.addWidget(field)
    field.set_value("💧!")
    field.setMaxLength(5)
    field.cursorBackward(False)
    compose(field, "जलज")
    assert field.value() == "💧जल!"


def test_an_answer_that_is_locked_keeps_what_was_displayed(qtbot) -> None:
    field = TextInput("answer", "Answer")
    qtbot.addWidget(field)
    compose(field, "ल", committed="ज")
    field.set_read_only(True)
    compose(field, "", committed="ल")
    assert field.value() == "जल"


@pytest.mark.parametrize(
    "text", ["## X", "1. **X**\n2. $y$", "> X", "```python\nX\n```", "| a | b |\n|---|---|\n| X | 2 |\n\nEnd"]
)
def test_formatted_text_is_the_same_before_and_after_the_commit(qtbot, text: str) -> None:
    field = RichTextEdit("page", "Page")
    qtbot.addWidget(field)
    field.set_value(text)
    assert field.find("X")
    compose(field, "ल", committed="ज")
    composing = field.value()
    compose(field, "", committed="ल")
    assert "जल" in composing
    assert composing == field.value()
