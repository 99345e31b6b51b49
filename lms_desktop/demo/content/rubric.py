"""The demo's rubrics: for "Search by Halves", for "Sorting by Hand", and for an assignment on any subject."""

from lms_desktop.assessment.rubrics import (
    Criterion,
    CriterionKind,
    Rubric,
    RubricItem,
)

SAMPLE_RUBRIC = Rubric(
    (
        Criterion(
            1,
            "Trace",
            CriterionKind.LEVELS,
            1000,
            (
                RubricItem(1, "Every step is correct", 1000),
                RubricItem(2, "One slip", 700),
                RubricItem(3, "Steps are missing", 300),
            ),
        ),
        Criterion(
            2,
            "Explanation",
            CriterionKind.DEDUCTIONS,
            1000,
            (RubricItem(4, "No reason why the loop ends", -200), RubricItem(5, "Wrong worst case", -300)),
        ),
    )
)
SORTING_RUBRIC = Rubric(
    (
        Criterion(
            1,
            "Steps",
            CriterionKind.LEVELS,
            2000,
            (
                RubricItem(1, "Every round is correct", 2000),
                RubricItem(5, "One card is out of order", 1700),
                RubricItem(2, "Rounds are missing", 1000),
            ),
        ),
        Criterion(
            2,
            "Explanation",
            CriterionKind.LEVELS,
            1000,
            (RubricItem(3, "Easy to follow", 1000), RubricItem(4, "Hard to follow", 500)),
        ),
    )
)
NOTES_RUBRIC = Rubric(
    (
        Criterion(
            1,
            "Content",
            CriterionKind.LEVELS,
            1000,
            (RubricItem(1, "Covers every main idea", 1000), RubricItem(2, "Covers some of them", 500)),
        ),
        Criterion(
            2,
            "Clarity",
            CriterionKind.LEVELS,
            1000,
            (RubricItem(3, "Easy to follow", 1000), RubricItem(4, "Hard to follow", 500)),
        ),
    )
)
