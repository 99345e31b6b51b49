"""Two edits of a record are merged only if they changed different things."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.rubrics import Rubric
from lms_desktop.client.gradebook.record_merging import merge_records
from lms_desktop.school.gradebook.gradebook import ManualColumn, ManualGrade
from lms_desktop.school.grading.rubrics import AssignmentRubric
from tests.support.grades.rubrics import ARGUMENT, LENIENT, RUBRIC, STYLE

BASE = AssignmentRubric(RUBRIC)
EDITED = AssignmentRubric(LENIENT)
SOURCES = replace(STYLE, id=3, title="Sources")


def test_a_new_criterion_is_kept_beside_a_changed_deduction() -> None:
    added = AssignmentRubric(Rubric((SOURCES, ARGUMENT, STYLE)))
    assert merge_records(BASE, added, EDITED) == AssignmentRubric(Rubric((SOURCES, *LENIENT.criteria)))


@pytest.mark.parametrize(
    "other",
    [AssignmentRubric(Rubric((ARGUMENT,))), replace(BASE, scale=BASE.scale.rescaled(2000, 4000))],
    ids=["criterion removed", "assignment rescaled"],
)
def test_a_deduction_is_not_merged_into_what_it_no_longer_fits(other: AssignmentRubric) -> None:
    assert merge_records(BASE, EDITED, other) is None


def test_two_values_for_one_field_overlap() -> None:
    base = ManualColumn("Oral", 1000)
    assert merge_records(base, replace(base, points=2000), replace(base, points=3000)) is None


def test_a_mark_is_never_merged_with_an_exemption() -> None:
    assert merge_records(ManualGrade(100), ManualGrade(200), ManualGrade(100, exempt=True)) is None
