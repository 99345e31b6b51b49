"""Course totals: worked examples, and properties checked against brute force."""

from itertools import combinations, product
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import (
    GradeCategory,
    GradeItemRule,
    GradingScheme,
    LatePolicy,
    ScaleStep,
)
from lms_desktop.assessment.totals import GradeEntry, Treatment, compute_total

points, percents = st.integers(0, 10_000), st.integers(0, 10_000)
rarely = st.sampled_from([False] * 5 + [True])
categories = st.builds(GradeCategory, st.just(""), percents, st.integers(0, 3))
schemes = st.builds(
    GradingScheme,
    st.tuples(categories, categories),
    st.booleans(),
    st.just(()),
    st.builds(LatePolicy, percents, percents),
    st.booleans(),
)
rules = st.builds(GradeItemRule, st.just(1), st.sampled_from([0, 0, 1, 1, None]), rarely)
entry_lists = st.lists(
    st.builds(GradeEntry, rules, points, points, rarely, rarely, st.integers(0, 3)), min_size=3, max_size=8
)
deterministic = settings(derandomize=True, deadline=None, max_examples=100)


def entry(
    earned: int | None, possible: int, category: int | None = 0, *, extra: bool = False, **fields: Any
) -> GradeEntry:
    return GradeEntry(GradeItemRule(1, category, extra), possible * 100, earned and earned * 100, **fields)


@deterministic
@given(schemes, entry_lists, points)
def test_more_points_never_lower_the_total(
    scheme: GradingScheme, entries: list[GradeEntry], gain: int
) -> None:
    before = compute_total(scheme, entries).percent or 0
    for index, old in enumerate(entries):
        raised = [*entries[:index], old._replace(points=(old.points or 0) + gain), *entries[index + 1 :]]
        assert (compute_total(scheme, raised).percent or 0) >= before


@deterministic
@given(schemes, entry_lists)
def test_drops_give_the_best_possible_total_in_any_order(
    scheme: GradingScheme, entries: list[GradeEntry]
) -> None:
    plain = replace(scheme, categories=tuple(replace(c, drop_lowest=0) for c in scheme.categories))
    parts, choices = compute_total(plain, entries).contributions, []
    for number, category in enumerate(scheme.categories):
        counted = [i for i, e in enumerate(entries) if e.rule.category == number and parts[i].possible]
        choices.append(combinations(counted, min(category.drop_lowest, len(counted[1:]))))
    best = max(
        compute_total(plain, [e for i, e in enumerate(entries) if i not in first + second]).percent or 0
        for first, second in product(*choices)
    )
    assert (compute_total(scheme, entries).percent or 0) == best
    assert (compute_total(scheme, entries[::-1]).percent or 0) == best


@pytest.mark.parametrize(
    ("entries", "expected"),
    [
        ([entry(90, 100), entry(10, 10), entry(50, 100, 1)], 7000),  # the category's best ratio gives 54.5%
        ([entry(10, 10), entry(5, 10), entry(51, 100)], 7500),  # the lowest percentage gives 55.5%
        ([entry(3, 10), entry(0, 10, exempt=True), entry(1, 5, extra=True)], 4000),
        ([entry(None, 10), entry(5, 10, None)], None),
    ],
)
def test_drop_lowest(entries: list[GradeEntry], expected: int | None) -> None:
    scheme = GradingScheme((GradeCategory(drop_lowest=1), GradeCategory()))
    assert compute_total(scheme, entries).percent == expected


def test_weights_are_scaled_over_the_categories_that_have_grades() -> None:
    scheme = GradingScheme(tuple(GradeCategory("", weight) for weight in (1000, 3000, 5000)), weighted=True)
    total = compute_total(scheme, [entry(100, 100), entry(1, 2, 1), entry(5, 5, 2, extra=True)])
    assert (total.percent, [category.share for category in total.categories]) == (6250, [2500, 7500, 0])


def test_late_penalty_is_capped_and_never_makes_a_score_negative() -> None:
    entries = [entry(8, 10, days_late=2), entry(8, 10, days_late=9), entry(1, 10, days_late=2)]
    total = compute_total(GradingScheme(late=LatePolicy(1000, 3000)), entries)
    assert [(part.earned, part.penalty) for part in total.contributions] == [(600, 200), (500, 300), (0, 100)]


def test_late_penalty_rounds_in_the_students_favour() -> None:
    assert LatePolicy(1000).penalty(points=99, possible=99, days_late=1) == 9


def test_extra_credit_is_penalised_when_late_but_never_missing() -> None:
    scheme = GradingScheme(late=LatePolicy(1000), missing_as_zero=True)
    total = compute_total(
        scheme,
        [
            entry(10, 10),
            entry(5, 10, extra=True, days_late=1),
            entry(1, 0),
            entry(None, 10, extra=True, missing=True),
        ],
    )
    assert total.percent == 15_000
    assert [part.treatment for part in total.contributions[2:]] == [
        Treatment.EXTRA_CREDIT,
        Treatment.UNGRADED,
    ]


def test_zero_counts_but_ungraded_work_does_not() -> None:
    entries = [entry(10, 10), entry(0, 10), entry(None, 10)]
    assert compute_total(GradingScheme(missing_as_zero=True), entries).percent == 5000


def test_each_item_has_its_own_rule_in_an_existing_category() -> None:
    scheme = GradingScheme(rules=(GradeItemRule(1, None), GradeItemRule(2, 0, True)))
    assert [scheme.rule_for(item) for item in (1, 2, 3)] == [*scheme.rules, GradeItemRule(3, 0, False)]
    with pytest.raises(ValueError, match="does not exist"):
        GradingScheme(rules=(GradeItemRule(1, 1),))


def test_missing_work_counts_as_zero_only_if_the_scheme_says_so() -> None:
    entries = [entry(10, 10), entry(None, 10, missing=True), entry(None, 10, missing=True, exempt=True)]
    assert compute_total(GradingScheme(), entries).percent == 10_000
    total = compute_total(GradingScheme(missing_as_zero=True), entries)
    assert (total.percent, total.contributions[2].treatment) == (5000, Treatment.EXEMPT)


@pytest.mark.parametrize(("earned", "label"), [(89_995, "A"), (89_994, "B")])
def test_scale_applies_to_the_displayed_percentage(earned: int, label: str) -> None:
    scheme = GradingScheme(scale=(ScaleStep("B", 0), ScaleStep("A", 9000)))
    assert scheme.scale_label(compute_total(scheme, [entry(earned, 100_000)]).percent) == label
