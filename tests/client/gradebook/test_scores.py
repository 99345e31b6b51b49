"""Which attempt counts, and how rubric grades survive a rescale."""

import pytest

from lms_desktop.assessment.grading_scheme import LatePolicy
from lms_desktop.assessment.rubrics import (
    AttemptScore,
    Criterion,
    CriterionKind,
    Rubric,
    RubricAssessment,
    RubricSelection,
    set_score,
)
from lms_desktop.assessment.scaling import UNSCALED, PointScale
from lms_desktop.client.grading.rubric_scores import rescore_grade
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.submissions.scores import Score
from lms_desktop.school.deadlines import DAY, HOUR


@pytest.mark.parametrize(
    ("due", "per_day", "expected"),
    [(DAY, 5000, (600, 0)), (DAY, 1000, (1000, 1)), (2 * DAY, 5000, (1000, 0))],
)
def test_best_attempt_after_its_own_deduction_counts(
    due: int, per_day: int, expected: tuple[int, int]
) -> None:
    score = Score(600, UNSCALED, HOUR, (AttemptScore(DAY + HOUR, 1000), AttemptScore(9 * DAY, 0)))
    assert score.counted(UNSCALED, 1000, due, LatePolicy(per_day)) == expected


@pytest.mark.parametrize("maximum", [100, 700, 1000, 3333])
def test_rounding_does_not_turn_an_adjusted_grade_into_a_draft(maximum: int) -> None:
    rubric = Rubric((Criterion(1, "Work", CriterionKind.POINTS, 2000),))
    scored = rescore_grade(GradeContent(), 2000, rubric, set_score((), 1, 1, RubricSelection((), 1333)))
    for points in range(1300, 1400):
        adjusted = rescore_grade(GradeContent(points, rubric=scored.rubric), 2000)
        scaled = adjusted.at_scale(UNSCALED.rescaled(2000, maximum))
        assert rescore_grade(scaled, maximum) == scaled


@pytest.mark.parametrize(("adjustment", "points"), [(0, 800), (100, 900), (300, 1000), (-900, 0)])
def test_manual_adjustment_applies_to_the_attempt_that_counts(adjustment: int, points: int) -> None:
    attempts = AttemptScore(HOUR, 600), AttemptScore(HOUR, 800), AttemptScore(HOUR, None)
    assessment = RubricAssessment(Rubric(), adjustment=adjustment, attempts=attempts)
    score = Score.of(GradeContent(max(0, 600 + adjustment), rubric=assessment), UNSCALED, 9 * DAY)
    assert score is not None
    assert score.counted(UNSCALED, 1000, DAY, LatePolicy(1000)) == (points, 0)


def test_grade_entered_between_two_rescales_follows_only_the_second() -> None:
    doubled = UNSCALED.rescaled(1000, 2000)
    assert Score(1500, doubled).counted(doubled.rescaled(2000, 400), 400, DAY, LatePolicy()) == (300, 0)
    assert doubled.rescaled(0, 400) == doubled.rescaled(400, 0) == doubled


def test_undoing_a_scale_rounds_up() -> None:
    assert [PointScale(3, 2).unapply(points) for points in (300, 302)] == [200, 202]
