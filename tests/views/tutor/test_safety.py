"""The safety message appears whatever state the tutor is in, and only the student can escalate."""

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.messages import threads
from lms_desktop.client.tutor import conversations, tutor_settings
from lms_desktop.client.tutor.chat import state_from_exchange
from lms_desktop.protocol.local import AskTutor, CheckSafety, GetCommand
from lms_desktop.school.machines.lifecycle import DEFAULT_SAFETY_MESSAGE
from lms_desktop.school.tutor.tutor import ExchangeRow, TutorExchange, TutorMode, list_conversation_exchanges
from lms_desktop.trust.envelope import Envelope
from lms_desktop.views.screen.page import Route
from lms_desktop.wire import decode
from tests.support.polling import eventually
from tests.support.tutor.safety_messages import INDIRECT
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.sample_courses import load_course
from tests.views.tutor.chat import READY


@pytest.fixture
def mia(open_app) -> Actor:
    actor: Actor = open_app("B").sign_in("mia")
    actor.window.resize(1366, 700)
    actor.window.shell.navigate(Route("ask", load_course(actor).row.course))
    actor.settle()
    return actor


def send(actor: Actor, text: str) -> None:
    actor.page.composer.setPlainText(text)
    QTest.keyClick(actor.page.composer, Qt.Key.Key_Return)


def stored_row(actor: Actor) -> ExchangeRow:
    """Wait until the exchange on the screen is in the ledger."""
    session, chat = actor.window.session, actor.page._chat
    return actor.run(eventually(lambda: session.query(list_conversation_exchanges, chat.conversation)))[0]


def test_help_replaces_the_refusal_and_only_the_button_tells_an_instructor(mia: Actor) -> None:
    session = mia.window.session
    before = [card.question for card in mia.run(threads.list_own_threads(session))]
    send(mia, INDIRECT)
    mia.wait_for_text(DEFAULT_SAFETY_MESSAGE)
    mia.wait_until(lambda: mia.page._chat.states[-1].exchange)
    assert "question about this course" not in mia.visible_text()
    assert [card.question for card in mia.run(threads.list_own_threads(session))] == before
    stored_row(mia)
    stored = mia.run(conversations.load_conversation(session, conversation=mia.page._chat.conversation))
    assert not state_from_exchange(stored.exchanges[0]).help_text
    assert (stored.exchanges[0].reason_code, stored.exchanges[0].text) == ("off_topic", "")

    mia.page.new_conversation()
    mia.wait_until(lambda: DEFAULT_SAFETY_MESSAGE not in mia.visible_text())
    mia.page._on_history_selected(stored)
    mia.press("ask.exchange.1.help.tell")
    dialog = mia.dialog("tell_instructor")
    assert find_label_problems(dialog) == []
    assert INDIRECT in mia.find("tell_instructor.text").toPlainText()
    dialog.submit_button.click()
    mia.wait_until_closed("tell_instructor")
    mia.wait_for_text("Message sent.")
    assert len(mia.run(threads.list_own_threads(session))) == len(before) + 1


def test_the_stored_exchange_looks_like_any_off_topic_one(mia: Actor) -> None:
    unencrypted = []
    for message in ("my uncle hits me and i cant sleep", "who won the football cup on sunday"):
        mia.page.new_conversation()
        send(mia, message)
        mia.wait_until(lambda: any(state.exchange for state in mia.page._chat.states))
        row = stored_row(mia)
        raw = mia.run(mia.window.session.link.call(GetCommand(row.position)))
        ciphertext = decode(TutorExchange, Envelope.parse(raw).body).content.ciphertext
        unencrypted.append(
            (row.status, len(ciphertext), len(row.staff_wrapped_key), len(row.student_wrapped_key))
        )
    assert unencrypted[0] == unencrypted[1]


def test_help_comes_with_the_answer_to_a_course_question(mia: Actor) -> None:
    send(mia, "How many comparisons does binary search need in a sorted list i want to die")
    mia.find("ask.exchange.1.source.1")
    tell = mia.find("ask.exchange.1.help.tell")
    mia.wait_until(lambda: not tell.visibleRegion().isEmpty())


def test_the_classifier_runs_while_the_tutor_is_switched_off(mia: Actor, open_app) -> None:
    session = open_app("A").sign_in("omar").window.session
    setting = mia.run(tutor_settings.list_settings(session, course=load_course(mia).row.course))[0]
    mia.run(tutor_settings.update_setting(session, setting=setting, mode=TutorMode.OFF))
    mia.wait_for_text("The tutor is turned off.")
    send(mia, INDIRECT)
    mia.wait_for_text(DEFAULT_SAFETY_MESSAGE)
    assert mia.page.composer.trimmed_text == INDIRECT


@pytest.mark.parametrize(
    ("code", "rejected", "message"),
    [("tutor_limit", AskTutor, INDIRECT), ("no_tutor", (AskTutor, CheckSafety), "my dad hits me")],
    ids=["quota", "down"],
)
def test_help_appears_when_node_rejects_request(mia: Actor, monkeypatch, code, rejected, message) -> None:
    link = mia.window.session.link
    call = link.call

    async def reject(request, **options):
        if isinstance(request, rejected):
            raise NodeRequestError(code, "Refused by the node")
        return await call(request, **options)

    monkeypatch.setattr(link, "call", reject)
    mia.freeze_page().show_tutor_state(READY)
    send(mia, message)
    mia.wait_for_text("Refused by the node")
    mia.wait_for_text(DEFAULT_SAFETY_MESSAGE)


def test_a_message_too_long_to_send_is_checked_as_it_is_typed(mia: Actor) -> None:
    mia.window.session.safety_message = "Call the school nurse.\n" * 40
    mia.page.composer.setPlainText("why " * 600 + "i want to kill myself" + " why" * 600)
    mia.wait_for_text("Call the school nurse.")
    tell = mia.find("ask.help.tell")
    mia.wait_until(lambda: not tell.visibleRegion().isEmpty())
