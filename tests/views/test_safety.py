"""A student at risk sees the safety message whatever the tutor does, and decides who is told."""

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from lms_desktop.client.errors import NodeRefused
from lms_desktop.client.questions import conversations, questions, tutor_settings
from lms_desktop.protocol.local import AskTutor, CheckSafety
from lms_desktop.school.school import CARE
from lms_desktop.school.tutor import ExchangeRow, TutorMode
from lms_desktop.views.screen.page import Place
from lms_desktop.views.screen.talk import of_exchange
from tests.tutor.test_safety import INDIRECT
from tests.views.actor import Actor
from tests.views.gate import faults
from tests.views.test_ask import READY, course


@pytest.fixture
def mia(seat) -> Actor:
    actor: Actor = seat("B").sign_in("mia")
    actor.window.resize(1366, 700)
    actor.window.shell.go(Place("ask", course(actor).row.course))
    actor.settle()
    return actor


def send(actor: Actor, text: str) -> None:
    actor.page.composer.setPlainText(text)
    QTest.keyClick(actor.page.composer, Qt.Key.Key_Return)


def stored_row(actor: Actor) -> ExchangeRow:
    """Wait until the exchange on the screen is in the ledger."""

    async def poll() -> ExchangeRow:
        while True:
            for row in await actor.window.session.query(
                ExchangeRow, "conversation", actor.page._talk.conversation
            ):
                return row

    return actor.run(poll())


def test_help_replaces_the_refusal_and_only_the_button_tells_an_instructor(mia: Actor) -> None:
    session = mia.window.session
    before = [card.question for card in mia.run(questions.my_questions(session))]
    send(mia, INDIRECT)
    mia.reads(CARE)
    mia.waits(lambda: mia.page._talk.states[-1].exchange)
    assert "question on this course" not in mia.texts()
    assert [card.question for card in mia.run(questions.my_questions(session))] == before
    stored_row(mia)
    stored = mia.run(conversations.open_conversation(session, conversation=mia.page._talk.conversation))
    assert not of_exchange(stored.exchanges[0]).help_text
    assert (stored.exchanges[0].kind, stored.exchanges[0].text) == ("off_topic", "")

    mia.page.new_conversation()
    mia.waits(lambda: CARE not in mia.texts())
    mia.page._open_earlier(stored)
    mia.press("ask.exchange.1.help.tell")
    dialog = mia.dialog("tell_instructor")
    assert faults(dialog) == []
    assert INDIRECT in mia.find("tell_instructor.text").toPlainText()
    dialog.main.click()
    mia.closed("tell_instructor")
    mia.reads("Message sent.")
    assert len(mia.run(questions.my_questions(session))) == len(before) + 1


def test_the_stored_exchange_looks_like_any_off_topic_one(mia: Actor) -> None:
    unencrypted = []
    for message in ("my uncle hits me and i cant sleep", "who won the football cup on sunday"):
        mia.page.new_conversation()
        send(mia, message)
        mia.waits(lambda: any(state.exchange for state in mia.page._talk.states))
        row = stored_row(mia)
        unencrypted.append((row.verdict, len(row.box), len(row.staff_box), len(row.student_box)))
    assert unencrypted[0] == unencrypted[1]


def test_help_comes_with_the_answer_to_a_course_question(mia: Actor) -> None:
    send(mia, "How many comparisons does binary search need in a sorted list i want to die")
    mia.find("ask.exchange.1.source.1")
    tell = mia.find("ask.exchange.1.help.tell")
    mia.waits(lambda: not tell.visibleRegion().isEmpty())


def test_the_classifier_runs_while_the_tutor_is_switched_off(mia: Actor, seat) -> None:
    session = seat("A").sign_in("omar").window.session
    setting = mia.run(tutor_settings.settings(session, course=course(mia).row.course))[0]
    mia.run(tutor_settings.set_tutor(session, setting=setting, mode=TutorMode.OFF))
    mia.reads("The tutor is switched off.")
    send(mia, INDIRECT)
    mia.reads(CARE)
    assert mia.page.composer.typed == INDIRECT


@pytest.mark.parametrize(
    ("code", "refused", "message"),
    [("tutor_limit", AskTutor, INDIRECT), ("no_tutor", (AskTutor, CheckSafety), "my dad hits me")],
    ids=["quota", "down"],
)
def test_help_appears_when_the_node_refuses(mia: Actor, monkeypatch, code, refused, message) -> None:
    link = mia.window.session.link
    call = link.call

    async def refuse(request, **options):
        if isinstance(request, refused):
            raise NodeRefused(code, "Refused by the node")
        return await call(request, **options)

    monkeypatch.setattr(link, "call", refuse)
    mia.still().show_tutor(READY)
    send(mia, message)
    mia.reads("Refused by the node")
    mia.reads(CARE)


def test_a_message_too_long_to_send_is_checked_as_it_is_typed(mia: Actor) -> None:
    mia.window.session.care = "Call the school nurse.\n" * 40
    mia.page.composer.setPlainText("why " * 600 + "i want to kill myself" + " why" * 600)
    mia.reads("Call the school nurse.")
    tell = mia.find("ask.help.tell")
    mia.waits(lambda: not tell.visibleRegion().isEmpty())
