"""How the saves of one lesson combine."""

from collections.abc import Collection, Mapping
from datetime import date
from itertools import permutations

import pytest

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.merging import DisputedMark, Lesson, LessonSave, merge_saves
from lms_desktop.school.attendance.attendance import LessonAction, LessonChange, Mark, StudentMark
from lms_desktop.wire import encode

KEY = LessonKey(date(2026, 9, 7))
ANN, BEN = 11, 12


def marks(item: int, changes: Mapping[int, Mark], seen: Collection[int] = ()) -> LessonSave:
    return LessonSave(item, f"Teacher {item}", LessonAction.MARK, frozenset(seen), changes)


def deletion(item: int, *seen: int) -> LessonSave:
    return LessonSave(item, "", LessonAction.DELETE, frozenset(seen), {})


def undo(item: int, deleted: int) -> LessonSave:
    return LessonSave(item, "", LessonAction.UNDO_DELETE, frozenset({deleted}), {})


def merged(*saves: LessonSave) -> Lesson:
    """Merge, and check that the order of arrival does not matter."""
    lesson = merge_saves(KEY, saves)
    for order in permutations(saves):
        other = merge_saves(KEY, order)
        assert (other.exists, other.marks, set(other.disputes)) == (
            lesson.exists,
            lesson.marks,
            set(lesson.disputes),
        )
    return lesson


TAKEN = marks(1, {ANN: Mark.PRESENT, BEN: Mark.ABSENT})


def test_concurrent_corrections_for_different_students_both_apply() -> None:
    lesson = merged(TAKEN, marks(2, {ANN: Mark.LATE}, [1]), marks(3, {BEN: Mark.EXCUSED}, [1]))
    assert (lesson.marks, lesson.disputes) == ({ANN: Mark.LATE, BEN: Mark.EXCUSED}, {})


def test_a_disagreement_lasts_until_a_save_that_saw_both_marks_replaces_them() -> None:
    other = marks(2, {ANN: Mark.PRESENT, BEN: Mark.LATE})
    lesson = merged(TAKEN, other, marks(3, {ANN: Mark.PRESENT}, [1, 2]))
    assert lesson.marks == {ANN: Mark.PRESENT}
    assert lesson.disputes == {
        BEN: (DisputedMark("Teacher 1", Mark.ABSENT), DisputedMark("Teacher 2", Mark.LATE))
    }
    assert merged(TAKEN, other, marks(3, {BEN: Mark.EXCUSED}, [1])).mark_of(BEN) is None
    assert merged(TAKEN, other, marks(3, {BEN: Mark.EXCUSED}, [1, 2])).mark_of(BEN) is Mark.EXCUSED


def test_clearing_a_mark_loses_to_a_concurrent_one() -> None:
    cleared = marks(2, {BEN: Mark.UNMARKED}, [1])
    assert merged(TAKEN, cleared).mark_of(BEN) is Mark.UNMARKED
    assert merged(TAKEN, cleared, marks(3, {BEN: Mark.LATE}, [1])).mark_of(BEN) is Mark.LATE


def test_a_deletion_loses_to_a_concurrent_correction_and_to_its_undo() -> None:
    assert not merged(TAKEN, deletion(2, 1)).exists
    assert merged(TAKEN, deletion(2, 1), undo(3, 2)).marks == TAKEN.marks
    assert not merged(TAKEN, deletion(2, 1), undo(3, 2), deletion(4, 1, 2, 3)).exists
    corrected = merged(TAKEN, deletion(2, 1), marks(3, {BEN: Mark.LATE}, [1]))
    assert corrected.marks == {ANN: Mark.PRESENT, BEN: Mark.LATE}


def test_a_lesson_that_is_taken_again_after_its_deletion_starts_blank() -> None:
    history = (TAKEN, deletion(2, 1), marks(3, {ANN: Mark.LATE}, [1, 2]))
    assert merged(*history).marks == {ANN: Mark.LATE}
    assert merged(*history, deletion(4, 1, 2, 3), undo(5, 4)).marks == {ANN: Mark.LATE}


@pytest.mark.parametrize("count", [1, 30, 300, 2_000])
def test_size_does_not_depend_on_the_marks(count: int) -> None:
    changes = [
        LessonChange(
            LessonAction.MARK, (), tuple(StudentMark(1_000 + number, mark) for number in range(count))
        )
        for mark in (None, *Mark)
    ]
    assert len({(len(encode(change)), change.padding_size) for change in changes}) == 1
    assert changes[0].padding_size < 12_000
