"""The demo's rubric for "Search by Halves"."""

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
