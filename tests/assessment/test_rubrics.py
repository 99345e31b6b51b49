"""Properties of rubric scoring and of merging graders' scores."""

from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from lms_desktop.assessment.rubrics import (
    MAX_ID,
    MAX_ITEMS,
    Criterion,
    CriterionKind,
    Rubric,
    RubricAssessment,
    RubricItem,
    RubricSelection,
    Scores,
    merge_scores,
    rescore,
    set_score,
    toggle_item,
)
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.wire import encode
from tests.support.grades.rubrics import ARGUMENT, LENIENT, RUBRIC, SOURCES, SPELLING, STRONG, STYLE, WEAK

Edits = list[tuple[int, RubricSelection | None]]
SELECTIONS = st.builds(RubricSelection, st.lists(st.integers(1, 5), max_size=3, unique=True).map(tuple))
EDITS = st.lists(st.tuples(st.integers(1, 2), st.none() | SELECTIONS), max_size=5)
POINTS = st.integers(0, 2000)
GRADED: Edits = [(ARGUMENT.id, RubricSelection((WEAK.id,))), (STYLE.id, RubricSelection((SPELLING.id,)))]


def edit(scores: Scores, grader: int, edits: Edits) -> Scores:
    for criterion, selection in edits:
        scores = set_score(scores, criterion, grader, selection)
    return scores


def assess(edits: Edits) -> tuple[RubricAssessment, int | None]:
    return rescore(RubricAssessment(RUBRIC), None, RUBRIC, edit((), 1, edits), 2000)


@given(EDITS, EDITS, EDITS, EDITS)
def test_merging_ignores_order_grouping_and_repetition(start: Edits, x: Edits, y: Edits, z: Edits) -> None:
    base = edit((), 1, start)
    a, b, c = edit(base, 1, x), edit(base, 2, y), edit(base, 3, z)
    assert merge_scores(merge_scores(a + b) + c) == merge_scores(merge_scores(c + b) + a + base + a)


@given(EDITS, EDITS, EDITS, SELECTIONS)
def test_concurrent_choices_are_kept_until_someone_chooses_again(
    start: Edits, x: Edits, y: Edits, final: RubricSelection
) -> None:
    base = edit((), 1, start)
    merged = merge_scores(edit(base, 1, x) + edit(base, 2, y))
    assert {(score.criterion, score.selection) for score in merged} >= {*dict(x).items(), *dict(y).items()}
    resolved = merge_scores(set_score(merged, STYLE.id, 3, final) + merged)
    assert RubricAssessment(RUBRIC, resolved).selections(STYLE) == [final]


@given(
    st.sampled_from(CriterionKind), POINTS, st.lists(st.integers(-3000, 3000), max_size=5), SELECTIONS, POINTS
)
def test_score_is_bounded_and_never_falls_when_items_gain_points(
    kind: CriterionKind, maximum: int, values: list[int], selection: RubricSelection, gain: int
) -> None:
    def score(extra: int) -> int:
        items = tuple(RubricItem(number, "", value + extra) for number, value in enumerate(values, 1))
        return selection.score(Criterion(1, "", kind, maximum, items)) or 0

    assert score(0) <= score(gain)
    if maximum or kind not in (CriterionKind.DEDUCTIONS, CriterionKind.ADDITIONS):
        assert 0 <= score(0) <= score(gain) <= maximum


@given(EDITS, st.none() | POINTS)
def test_rescoring_is_idempotent_and_reversible(edits: Edits, typed: int | None) -> None:
    before = rescore(assess(GRADED + edits)[0], typed, RUBRIC, (), 2000)
    assert typed in (None, before[1])
    after = rescore(*before, LENIENT, (), 2000)
    assert after[0] != before[0], "every grade is saved again, with or without the edited item"
    assert rescore(*after, LENIENT, (), 2000) == after
    assert rescore(*after, RUBRIC, (), 2000) == before


@given(st.lists(st.integers(1, MAX_ID), max_size=MAX_ITEMS), st.none() | POINTS)
def test_padded_size_does_not_depend_on_the_selection(items: list[int], points: int | None) -> None:
    def grade(selection: RubricSelection | None) -> GradeContent:
        assessment, total = assess([(ARGUMENT.id, selection), (STYLE.id, selection)])
        return GradeContent(total, rubric=assessment)

    chosen = grade(RubricSelection(tuple(items), points))
    assert len(encode(chosen)) <= chosen.padding_size == grade(None).padding_size


def test_keeping_a_share_rescales_only_the_deductions_that_were_not_edited() -> None:
    spelling, sources = STYLE.items
    halved = replace(STYLE, points=400, items=(spelling, replace(sources, points=-100))).keeping_share(STYLE)
    assert [item.points for item in halved.items] == [-75, -100]
    assert RubricSelection((spelling.id,)).score(halved) == 325
    assert RubricSelection(points=600).score(halved) == 300
    assert RubricSelection(points=300, scale=halved.scale).score(halved) == 300


def test_levels_replace_each_other_and_deductions_add_up() -> None:
    weak, spelling = toggle_item(ARGUMENT, None, WEAK.id), toggle_item(STYLE, None, SPELLING.id)
    assert toggle_item(ARGUMENT, weak, STRONG.id) == RubricSelection((STRONG.id,))
    assert toggle_item(ARGUMENT, weak, WEAK.id) is None
    assert toggle_item(STYLE, spelling, SOURCES.id) == RubricSelection((SPELLING.id, SOURCES.id))
    assert toggle_item(STYLE, spelling, SPELLING.id) == RubricSelection()


def test_one_disagreement_makes_a_grade_disputed() -> None:
    for level, expected in ((WEAK, (False, 1250)), (STRONG, (True, None))):
        scores = (*edit((), 1, GRADED), *edit((), 2, [(ARGUMENT.id, RubricSelection((level.id,)))]))
        assessment = RubricAssessment(RUBRIC, merge_scores(scores))
        assert (assessment.is_disputed, assessment.total) == expected


def test_clearing_typed_points_returns_to_the_rubrics_total() -> None:
    adjusted, _points = rescore(assess(GRADED)[0], 1500, RUBRIC, (), 2000)
    assert rescore(adjusted, None, RUBRIC, (), 2000)[1] == 1250


def test_deleted_deduction_stops_counting_and_deleted_level_needs_grading() -> None:
    graded = assess(GRADED)
    assert graded[1] == 1250
    assert rescore(*graded, Rubric((ARGUMENT, replace(STYLE, items=(SOURCES,)))), (), 2000)[1] == 1400
    assert rescore(*graded, Rubric((replace(ARGUMENT, items=(STRONG,)), STYLE)), (), 2000)[1] is None
    assert rescore(*graded, Rubric((STYLE,)), (), 2000)[1] == 650


def test_manual_adjustment_survives_an_edit_and_rewording_changes_nothing() -> None:
    graded = assess(GRADED)
    assert rescore(graded[0], 1300, LENIENT, (), 2000)[1] == 1400
    assert rescore(*graded, Rubric((replace(ARGUMENT, title="Case"), STYLE)), (), 2000) == graded
