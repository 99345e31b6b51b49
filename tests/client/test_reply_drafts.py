"""Turning the tutor's answer into the start of a reply."""

from dataclasses import replace

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.messages.reply_drafts import ReplyDraft, draft_from_exchange
from lms_desktop.client.tutor.exchanges import AnswerStatus
from lms_desktop.school.tutor.tutor import DocumentKind
from tests.views.sample_conversations import exchange

NOTES = Source(9, 3, "Ice floats. It is **less** dense.", title="Notes", emphasis=(12, 33))
GENERATED = exchange(engine="generative", text="Ice is *lighter*.", sources=(NOTES,), unsupported=())


def test_supported_generated_text_starts_the_reply() -> None:
    assert draft_from_exchange(GENERATED) == ReplyDraft("Ice is lighter.", (NOTES,))


def test_unsupported_text_gives_way_to_the_best_sentence() -> None:
    draft = draft_from_exchange(replace(GENERATED, unsupported=((0, 3),)))
    assert draft == ReplyDraft("It is less dense.", (NOTES,))


def test_unchecked_feedback_gives_way_to_the_best_sentence() -> None:
    draft = draft_from_exchange(replace(GENERATED, text="Not quite. Try again.", is_in_dialogue=True))
    assert draft == ReplyDraft("It is less dense.", (NOTES,))


def test_a_class_answer_is_repeated_in_full_but_not_cited() -> None:
    answer = replace(NOTES, document=10, kind=DocumentKind.CLASS_ANSWER)
    draft = draft_from_exchange(replace(GENERATED, engine="extractive", sources=(answer, NOTES)))
    assert draft == ReplyDraft("Ice floats. It is less dense.", (NOTES,))


def test_nothing_is_taken_from_a_source_that_was_withdrawn() -> None:
    withdrawn = Source(8, 1, "Ice sinks.")
    draft = draft_from_exchange(replace(GENERATED, text="Ice sinks.", sources=(withdrawn, NOTES)))
    assert draft == ReplyDraft("It is less dense.", (NOTES,))


def test_a_declined_question_gives_no_draft() -> None:
    assert draft_from_exchange(replace(GENERATED, status=AnswerStatus.DECLINED)) is None
