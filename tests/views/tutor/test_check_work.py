"""A student has a calculation checked in a real window, and their instructor reads the result."""

import pytest

from lms_desktop.client.tutor import conversations
from lms_desktop.client.tutor.exchanges import tabulate_lines
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.school import open_session
from tests.views.tutor.chat import INDEXING_TIMEOUT_S, mia

__all__ = ["mia"]


@pytest.mark.usefixtures("tutor_host")
def test_wrong_calculation_is_pointed_out_and_saved(mia: Actor, school, run) -> None:
    page = mia.page
    mia.run.until(
        lambda: page._state is not None and page._state.state == "ready", timeout_s=INDEXING_TIMEOUT_S
    )
    assert not page._check_action.isEnabled()
    page.composer.setPlainText("2x + 3 = 11\n2x = 14\nx = 7")
    mia.choose_menu_item("ask.actions", "ask.check")
    mia.wait_for_text("I read this line as “2x = 14” (line 2)")
    mia.wait_for_text("without changing its sign")
    mia.wait_until(lambda: not page._chat.is_running)
    mia.settle()
    assert mia.find("ask.exchange.1.instructor").isVisible()
    assert not page._cards[0]._check_row.isVisible(), "a label would look like a verdict"
    table = mia.find("ask.exchange.1.lines")
    assert table.isVisible()
    assert "2x = 14$ | **does not follow**" in table.text()
    assert find_label_problems(mia.window) == []

    page.attachment.text.setPlainText("1 - 0.3 * 0.3 = 0.91")
    mia.choose_menu_item("ask.actions", "ask.check")
    mia.wait_for_text("I cannot tell whether your method")
    mia.wait_until(lambda: not page._chat.is_running)
    mia.settle()

    staff = run(open_session(school, "omar"))
    saved = run(conversations.load_conversation(staff, conversation=page._chat.conversation))
    assert saved.first_exchange.reason == page._chat.states[0].reason
    assert tabulate_lines(saved.first_exchange.checked_lines) == table.text()
    _, answer = conversations.to_transcript_entries([saved.first_exchange], staff.zone)
    assert "2x = 14$ | does not follow" in answer.text
