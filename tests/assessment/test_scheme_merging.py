"""Three-way merges of grading schemes."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradeCategory, GradeItemRule, GradingScheme
from lms_desktop.assessment.scheme_merging import MissingCategoryError, merge_schemes

HOMEWORK, LABS, TESTS = (GradeCategory(name) for name in ("Homework", "Labs", "Tests"))
BASE = GradingScheme((HOMEWORK, LABS, TESTS), rules=(GradeItemRule(1, 2), GradeItemRule(2, None)))
WITHOUT_LABS = GradingScheme((HOMEWORK, TESTS), rules=(GradeItemRule(1, 1), GradeItemRule(2, None)))


def test_an_item_keeps_its_category_when_the_other_side_removes_an_earlier_one() -> None:
    edited = BASE.with_rule(GradeItemRule(3, 2, term=7))
    expected = WITHOUT_LABS.with_rule(GradeItemRule(3, 1, term=7))
    assert merge_schemes(BASE, edited, WITHOUT_LABS) == expected
    assert merge_schemes(BASE, WITHOUT_LABS, edited) == expected


def test_an_item_is_never_moved_silently_out_of_a_removed_category() -> None:
    with pytest.raises(MissingCategoryError, match="Labs"):
        merge_schemes(BASE, BASE.with_rule(GradeItemRule(3, 1)), WITHOUT_LABS)


def test_a_removed_rule_becomes_the_default() -> None:
    merged = merge_schemes(BASE, replace(BASE, rules=()), replace(BASE, weighted=True))
    assert (merged.weighted, merged.rule_for(1), merged.rule_for(2)) == (
        True,
        GradeItemRule(1),
        GradeItemRule(2),
    )
