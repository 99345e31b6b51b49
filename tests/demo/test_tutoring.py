"""How the demo prints the tutor's answer."""

import pytest

from lms_desktop.demo.tutoring import _print_answer
from tests.views.sample_conversations import exchange, source


def test_unsupported_text_follows_the_quote_with_a_warning(capsys: pytest.CaptureFixture[str]) -> None:
    text = "The invariant is that the range is always small."
    _print_answer(exchange(text=text, unsupported=((0, len(text)),), sources=(source(quote="Halve it."),)))
    output = capsys.readouterr().out
    assert output.index("Halve it.") < output.index("not confirmed by the course") < output.index(text)
