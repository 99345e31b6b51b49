"""A quiz that is built again keeps the indexes of its printed copies only if it asks the same questions."""

from collections.abc import Mapping

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import FixedQuestion, QuizKey, QuizPlan, QuizSettings, RandomDraw, build_quiz
from lms_desktop.assessment.types.single_choice import SingleChoice
from tests.support.quizzes.quiz_items import ITEMS, answers

PLANET = ITEMS[SingleChoice.kind()]
ORDERED = QuizItem("Which is largest?", SingleChoice(answers(one=0, two=0, three=100), shuffle=False), 100)
BANK = dict(enumerate((PLANET, ORDERED, *list(ITEMS.values())[1:])))
PLAN = QuizPlan((FixedQuestion(0), FixedQuestion(1), RandomDraw("", 4)))
PRINTED = build_quiz(PLAN, BANK, b"first")


def rebuild(bank: Mapping[int, QuizItem] = BANK, plan: QuizPlan = PLAN) -> QuizKey | None:
    return build_quiz(plan, bank, b"second").arranged_like(PRINTED)


def test_the_same_questions_get_the_same_indexes() -> None:
    assert build_quiz(PLAN, BANK, b"second") != PRINTED
    assert rebuild() == PRINTED


def test_new_answers_and_points_apply_even_from_another_entry_in_the_bank() -> None:
    corrected = replace(PLANET, body=SingleChoice(answers(Mercury=0, Venus=100, Mars=0)), points=500)
    bank = {number: item for number, item in BANK.items() if number} | {99: corrected}
    key = rebuild(bank, replace(PLAN, entries=(FixedQuestion(99), *PLAN.entries[1:])))
    assert key is not None
    prompt = key.content().draw(b"seed")[0]
    assert prompt == replace(PRINTED.content().draw(b"seed")[0], points=500)
    (solution,) = key.items[prompt.item].body.solution()
    assert prompt.fields[0].options[int(solution)] == "Venus"


@pytest.mark.parametrize(
    "changes",
    [
        {0: replace(PLANET, text="Which planet is hottest?")},
        {0: replace(PLANET, body=SingleChoice(answers(Mercury=100, Venus=0, Earth=0)))},
        {1: replace(ORDERED, body=SingleChoice(answers(three=100, two=0, one=0), shuffle=False))},
        {99: ORDERED},
    ],
    ids=["text", "option", "fixed order", "larger pool"],
)
def test_other_questions_do_not_fit(changes: dict[int, QuizItem]) -> None:
    assert rebuild(BANK | changes) is None


@pytest.mark.parametrize(
    "plan",
    [
        replace(PLAN, entries=(*PLAN.entries[:2], RandomDraw("", 5))),
        replace(PLAN, entries=(FixedQuestion(0), FixedQuestion(2), PLAN.entries[2])),
        replace(PLAN, settings=QuizSettings(shuffle_options=False)),
    ],
    ids=["count", "slot", "shuffling"],
)
def test_other_draws_do_not_fit(plan: QuizPlan) -> None:
    assert rebuild(plan=plan) is None
