"""From scanned pages to responses, without guessing."""

from collections.abc import Sequence

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.attempt_scores import ResponseMark, ScoredResponse, score_response
from lms_desktop.assessment.paper.readings import PageProblem, PageReading
from lms_desktop.assessment.paper.responses import (
    AnswerState,
    BubbleDecision,
    OtherQuestionsError,
    PageRegion,
    PaperAnswer,
    read_answers,
)
from lms_desktop.school.paper.scripts import ScriptPage
from tests.support.paper.answer_pages import scanned_page
from tests.support.quizzes.quiz_items import sample_quiz

KEY = sample_quiz()
PROMPTS = KEY.content().draw(b"seed")
CHOICE = "single_choice"


def answer_to(kind: str, pages: Sequence[ScriptPage], *decisions: BubbleDecision) -> PaperAnswer:
    return next(answer for answer in read_answers(PROMPTS, pages, decisions) if answer.prompt.kind == kind)


def score(answer: PaperAnswer, points: int | None = None) -> ScoredResponse:
    item = KEY.items[answer.prompt.item]
    mark = ResponseMark(points)
    return score_response(item, answer.prompt, answer.response, mark, is_known=answer.origin.is_known)


def decide(page: ScriptPage, text: str) -> BubbleDecision:
    answer = answer_to(CHOICE, [page])
    texts = [option for _option_id, option in answer.prompt.fields[0].displayed_options]
    return answer.bubbles[0].decide([texts.index(text)])


@pytest.mark.parametrize("seed", [b"a", b"b", b"c"])
def test_marks_are_scored_whatever_the_printed_order(seed: bytes) -> None:
    prompts = KEY.content().draw(seed)
    marked = {CHOICE: "Mercury", "multiple_choice": "bat whale", "true_false": "False", "matching": "Paris"}
    answers = read_answers(prompts, [scanned_page(1, prompts, marked)])
    points = {answer.prompt.kind: score(answer).points for answer in answers}
    assert [points[kind] for kind in marked] == [200, 200, 200, 100]


def test_empty_bubbles_are_a_blank_answer() -> None:
    answer = answer_to(CHOICE, [scanned_page(1, PROMPTS, {})])
    assert answer.origin.states == (AnswerState.READ,)
    assert score(answer).points == 0


@pytest.mark.parametrize("kind", ["numeric", "short_answer", "algebraic", "essay", "file_upload", "blanks"])
def test_a_handwritten_answer_waits_for_points(kind: str) -> None:
    answer = answer_to(kind, [scanned_page(1, PROMPTS, {})])
    assert answer.written
    assert score(answer).points is None
    assert score(answer).is_manual
    assert score(answer, 150).points == 150


def test_a_question_can_mix_bubbles_and_handwriting() -> None:
    answer = answer_to("blanks", [scanned_page(1, PROMPTS, {"blanks": "gas"})])
    assert answer.origin.states == (AnswerState.HANDWRITTEN, AnswerState.HANDWRITTEN, AnswerState.READ)
    assert answer.response.value(2) == KEY.items[answer.prompt.item].body.solution()[2]
    assert len(answer.regions) == 2


def test_a_handwritten_answer_gets_no_feedback_for_a_wrong_one() -> None:
    answer = answer_to("short_answer", [scanned_page(1, PROMPTS, {})])
    item = replace(KEY.items[answer.prompt.item], incorrect_feedback="Wrong")
    assert item.review_unknown(answer.response).feedback == item.feedback


def test_an_unclear_mark_counts_only_once_a_person_decides() -> None:
    page = scanned_page(1, PROMPTS, {CHOICE: "Venus"}, unclear=[CHOICE])
    undecided = answer_to(CHOICE, [page])
    assert undecided.bubbles[0].marked is None
    assert not undecided.response.is_answered
    assert score(undecided).points is None
    decided = answer_to(CHOICE, [page], decide(page, "Mercury"))
    assert decided.origin.states == (AnswerState.DECIDED,)
    assert score(decided).points == 200


def test_two_marks_for_one_answer_are_unclear() -> None:
    page = scanned_page(1, PROMPTS, {CHOICE: "Venus Mars"})
    assert answer_to(CHOICE, [page]).origin.states == (AnswerState.UNCLEAR,)


def test_a_question_on_a_missing_page_has_no_score() -> None:
    answer = answer_to(CHOICE, [scanned_page(1, PROMPTS[1:], {}, first=2)])
    assert answer.origin.states == (AnswerState.MISSING,)
    assert score(answer).points is None


def test_a_page_identified_by_hand_is_decided_by_a_person() -> None:
    page = replace(scanned_page(1, PROMPTS, {}), reading=PageReading(None, PageProblem.NO_CODE))
    answer = answer_to(CHOICE, [page])
    assert answer.origin.states == (AnswerState.UNCLEAR,)
    assert answer.regions == (PageRegion(1, answer.bubbles[0].group.crop),)


def test_a_page_that_is_there_twice_is_unclear() -> None:
    pages = [scanned_page(page, PROMPTS, {CHOICE: "Mercury"}) for page in (1, 2)]
    answer = answer_to(CHOICE, pages)
    assert answer.origin.states == (AnswerState.UNCLEAR,)
    assert answer.origin.pages == (1, 2)


@pytest.mark.parametrize(
    ("marked", "unclear", "state"),
    [
        ("Mercury", [CHOICE], AnswerState.UNCLEAR),
        ("Venus", [], AnswerState.UNCLEAR),
        ("Mercury", [], AnswerState.READ),
    ],
)
def test_a_rescan_neither_inherits_nor_silently_overrules_a_decision(
    marked: str, unclear: list[str], state: AnswerState
) -> None:
    decision = decide(scanned_page(1, PROMPTS, {CHOICE: "Venus"}), "Mercury")
    rescan = scanned_page(2, PROMPTS, {CHOICE: marked}, unclear)
    assert answer_to(CHOICE, [rescan], decision).origin.states == (state,)


def test_questions_keep_their_printed_numbers_if_shuffling_is_switched_later() -> None:
    printed = PROMPTS[:3][::-1]
    answers = read_answers(PROMPTS[:3], [scanned_page(1, printed, {})])
    assert [(answer.number, answer.prompt.item) for answer in answers] == [
        (number, prompt.item) for number, prompt in enumerate(printed, 1)
    ]


def test_a_page_with_other_questions_is_refused() -> None:
    with pytest.raises(OtherQuestionsError):
        read_answers(PROMPTS[1:], [scanned_page(1, PROMPTS, {})])
