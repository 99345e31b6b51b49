"""The conditions on the reranker's best score."""

from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.protocol.tutor import RelevanceChecked, RelevanceReason
from lms_desktop.trust.tutor_messages import AnswerStatus, QuotedPassage
from lms_desktop.tutor.relevance.coverage import check_coverage, offer_closest_passage
from lms_desktop.tutor.retrieval.evidence import Evidence
from lms_desktop.tutor.retrieval.reranker import MMARCO_CALIBRATION


def make_decision(reason: str) -> RelevanceChecked:
    verdict = AnswerStatus.BORDERLINE if reason == "unsure" else AnswerStatus.ANSWERED
    return RelevanceChecked(verdict, 900, 500, RelevanceReason(reason), None)


@pytest.mark.parametrize(
    ("logit", "has_missing_words", "before", "after"),
    [
        (0.0, False, "weak_match", "on_topic"),
        (0.0, False, "unsure", "on_topic"),
        (0.0, True, "on_topic", "weak_match"),
        (0.0, True, "unsure", "unsure"),
        (-1.0, False, "weak_match", "weak_match"),
        (-1.0, False, "on_topic", "on_topic"),
        (-1.0, True, "on_topic", "weak_match"),
        (-2.0, False, "on_topic", "weak_match"),
        (-2.0, False, "unsure", "unsure"),
        (-9.0, False, "follow_up", "follow_up"),
        (-9.0, True, "follow_up", "weak_match"),
    ],
)
def test_high_score_answers_and_low_score_only_warns(
    logit: float, has_missing_words: bool, before: str, after: str
) -> None:
    revised = check_coverage(
        make_decision(before), Evidence([], logit), MMARCO_CALIBRATION, has_missing_words=has_missing_words
    )
    assert revised == make_decision(after)


@pytest.mark.parametrize(("has_missing_words", "after"), [(False, "on_topic"), (True, "weak_match")])
def test_informal_question_is_judged_by_its_words_alone(has_missing_words: bool, after: str) -> None:
    evidence = Evidence([], -9.0, is_informal=True)
    revised = check_coverage(
        make_decision("on_topic"), evidence, MMARCO_CALIBRATION, has_missing_words=has_missing_words
    )
    assert revised == make_decision(after)


@pytest.mark.parametrize(("count", "reason"), [(1, "only_match"), (2, "unsure")])
def test_borderline_question_gets_the_best_passage(count: int, reason: str) -> None:
    quotes = [QuotedPassage(1, page, "Rivers erode.", 500) for page in range(count)]
    evidence: Any = SimpleNamespace(quotes=quotes)
    revised = offer_closest_passage(make_decision("unsure"), evidence)
    assert (revised.nearest, revised.reason) == (quotes[0], reason)
