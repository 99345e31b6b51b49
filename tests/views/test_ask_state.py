"""What one ask has come to, update by update, in words for people."""

from dataclasses import replace

import pytest
from msgspec import structs
from PySide6.QtWidgets import QLabel, QPushButton

from lms_desktop.client.questions import tutor as api
from lms_desktop.client.questions.questions import similar
from lms_desktop.protocol.local import TutorState
from lms_desktop.school.school import CARE
from lms_desktop.trust.asks import Verdict
from lms_desktop.views.questions.exchange import Acts, ExchangeCard
from lms_desktop.views.screen.talk import (
    AskState,
    Phase,
    check_text,
    of_exchange,
    progress_text,
    where_text,
)
from tests.views import talks


def test_what_the_check_found_is_told_in_words() -> None:
    states = talks.states()
    assert check_text(states["answered"]) == "Belongs to this course"
    assert check_text(states["declined"]) == "Not found in this course"
    assert check_text(of_exchange(talks.exchange())) == "Belongs to this course"
    assert check_text(states["queued"]) == ""
    confirmed = replace(states["answered"], confirmed=True)
    assert check_text(confirmed) == "Confirmed as a question on this course"


def test_the_safety_message_comes_first_and_replaces_a_refusal(dressed, qtbot) -> None:
    card = ExchangeCard("exchange", Acts(print, instructor=print, tell=print), "Europe/Oslo")
    qtbot.addWidget(card)
    state = talks.states()["care"]
    card.show_state(state)
    card.show()
    _note, message, _author, question = (
        each.text() for each in card.findChildren(QLabel) if each.isVisible() and each.text()
    )
    assert (message, question) == (CARE, state.question)
    assert [each.text() for each in card.findChildren(QPushButton) if each.isVisible()] == [
        "Tell an instructor"
    ]


@pytest.mark.parametrize(
    ("position", "eta", "words"),
    [
        (0, 0, "Yours is next"),
        (1, 4_000, "1 question is before yours, about 4 s"),
        (12, 150_000, "12 questions are before yours, about 2 minutes"),
    ],
)
def test_the_place_in_the_queue_is_told(position: int, eta: int, words: str) -> None:
    assert progress_text(AskState("?").take(api.Accepted(position, eta))) == words


def test_tokens_add_up_and_a_restart_voids_them() -> None:
    state = AskState("?")
    for update in talks.streaming():
        state = state.take(update)
    assert talks.WRITTEN.startswith(state.text.strip())
    assert state.phase is Phase.ANSWERING
    again = state.take(api.Restarted("It begins again."))
    assert (again.text, again.note, again.sources) == ("", "It begins again.", state.sources)


def test_the_signed_answer_stands_in_the_place_of_what_was_streamed() -> None:
    state = AskState("?").take(api.Token("something else"))
    ended = state.take(api.TutorAnswered(talks.exchange(), None, "The disk is full."))
    assert ended.text == talks.WRITTEN
    assert not ended.running
    assert ended.not_kept == "The disk is full."


def test_an_extractive_answer_is_its_passages_and_no_generated_text() -> None:
    assert talks.states()["extractive"].generated == ""
    assert talks.states()["doubted"].generated == talks.WRITTEN


def test_what_was_declined_keeps_its_nearest_page_when_read_again() -> None:
    state = of_exchange(talks.exchange(**talks.DECLINED))
    assert state.verdict is Verdict.DECLINED
    assert state.nearest is not None
    assert state.nearest.page == 1
    assert state.sources == ()


def test_where_the_tutor_runs_is_told() -> None:
    state = TutorState("host", "LAB-B", "generative", "gpt2", "ready", 0, 4, 4, "")
    assert where_text(state) == ("Tutor on LAB-B, with gpt2", "success")
    here = structs.replace(state, where="here", machine="", model="", state="indexing", done=2)
    assert where_text(here) == ("Tutor on this computer: reading the course, 2 of 4 documents", "warning")
    gone = structs.replace(state, where="none", state="unreachable", words="No machine answers.")
    assert where_text(gone) == ("No machine answers.", "danger")


def test_class_answers_that_resemble_what_is_typed_are_found() -> None:
    twice = talks.class_answer()
    due = talks.class_answer(42, title="When is the second assignment due?", text="On Friday.")
    assert similar("may my list contain the same numbers twice", (due, twice)) == (twice,)
    assert similar("is the second assignment due on friday", (due, twice)) == (due,)
    assert similar("what is a coral reef made of", (due, twice)) == ()
    assert similar("the", (due, twice)) == ()
