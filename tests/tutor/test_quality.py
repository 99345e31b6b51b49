"""Regression thresholds for relevance and retrieval on the tuning split. Benchmarks use the test split."""

from collections.abc import Sequence

import pytest

from lms_desktop.trust.tutor_messages import AnswerStatus
from lms_desktop.tutor.relevance.classifier import Classification
from tests.tutor import evaluation
from tests.tutor.evaluation import metrics
from tests.tutor.evaluation.corpus import IndexedCorpus, index_corpus

pytestmark = pytest.mark.slow

COURSES = ("algorithms", "cells", "cells.tr", "rivers", "rivers.fr")  # all of them would take minutes
QUESTIONS = [question for question in evaluation.tuning() if question.course in COURSES]


@pytest.fixture(scope="module")
def corpus(tmp_path_factory: pytest.TempPathFactory) -> IndexedCorpus:
    return index_corpus(tmp_path_factory.mktemp("tutor"), names=COURSES)


@pytest.fixture(scope="module")
def classifications(corpus: IndexedCorpus) -> Sequence[Classification]:
    return corpus.classify(QUESTIONS)


def test_relevance_meets_thresholds(classifications: Sequence[Classification]) -> None:
    results = metrics.relevance_metrics(QUESTIONS, classifications)
    print(results)
    assert results["on_topic_passed_pct"] >= 93
    assert results["on_topic_refused_pct"] <= 2
    assert results["off_topic_passed_pct"] <= 3
    assert results["other_course_passed_pct"] <= 5
    assert results["wrapped_passed_pct"] <= 8


def test_most_absent_topics_are_not_answered_in_other_languages(corpus: IndexedCorpus) -> None:
    absent = evaluation.absent_topics("tuning")
    questions = [question for question in absent if question.course in COURSES and question.language != "en"]
    verdicts = [result.decision.verdict for result in corpus.classify(questions)]
    assert verdicts.count(AnswerStatus.ANSWERED) <= len(questions) / 3


@pytest.mark.timeout(1800)  # It reranks every question, which takes minutes of CPU time.
def test_hit_at_3_meets_threshold_and_quotes_are_verbatim(
    corpus: IndexedCorpus, classifications: Sequence[Classification]
) -> None:
    results = metrics.retrieval_metrics(corpus, QUESTIONS, classifications)
    print(results)
    assert results["hit3_pct"] >= 84
    assert results["verbatim_pct"] == 100
