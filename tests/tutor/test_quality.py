"""Relevance and retrieval are as good as promised, on the tuning part; `tests.bench` reports on the other."""

from collections.abc import Sequence

import pytest

from lms_desktop.tutor.relevance import Judgement
from tests.tutor import evaluation
from tests.tutor.evaluation import figures
from tests.tutor.evaluation.reading import Reading, read

pytestmark = pytest.mark.slow

COURSES = ("algorithms", "cells", "cells.tr", "rivers", "rivers.fr")  # all would take minutes
QUESTIONS = [question for question in evaluation.tuning() if question.course in COURSES]


@pytest.fixture(scope="module")
def reading(tmp_path_factory: pytest.TempPathFactory) -> Reading:
    return read(tmp_path_factory.mktemp("tutor"), names=COURSES)


@pytest.fixture(scope="module")
def judgements(reading: Reading) -> Sequence[Judgement]:
    return reading.judged(QUESTIONS)


def test_it_answers_what_belongs_to_the_course_and_little_else(judgements: Sequence[Judgement]) -> None:
    found = figures.relevance(QUESTIONS, judgements)
    print(found)
    assert found["on_topic_passed_pct"] >= 93
    assert found["on_topic_refused_pct"] <= 2
    assert found["off_topic_passed_pct"] <= 3
    assert found["other_course_passed_pct"] <= 5
    assert found["wrapped_passed_pct"] <= 8


def test_the_right_page_is_among_the_three_quoted_and_every_quote_stands_on_its_page(
    reading: Reading, judgements: Sequence[Judgement]
) -> None:
    found = figures.retrieval(reading, QUESTIONS, judgements)
    print(found)
    assert found["hit3_pct"] >= 84
    assert found["verbatim_pct"] == 100
