"""Selecting and merging change scopes."""

from lms_desktop.school.changes import MAX_SCOPES, ChangeScope, ChangeSet
from lms_desktop.school.outcomes import Changes


def test_select_keeps_the_scopes_that_may_match() -> None:
    changes = ChangeSet([ChangeScope(Changes.GRADES, 1, 10, 7), ChangeScope(Changes.GRADES, 2, 20)])
    assert changes.select(Changes.GRADES, course=1).students == frozenset({7})
    assert changes.select(Changes.GRADES, assignment=20).students is None
    assert changes.select(Changes.GRADES, student=8).assignments == frozenset({20})
    assert not changes.select(Changes.GRADES, course=3)
    assert not changes.select(Changes.PEOPLE)
    assert (changes | ChangeSet.unscoped(Changes.GRADES)).select(Changes.GRADES, course=3)


def test_too_many_scopes_are_widened_instead_of_dropped() -> None:
    ids = range(1, MAX_SCOPES + 2)
    one_assignment = ChangeSet(ChangeScope(Changes.GRADES, 1, 10, student) for student in ids)
    assert one_assignment.scopes == {ChangeScope(Changes.GRADES, 1, 10)}
    many_courses = ChangeSet(ChangeScope(Changes.GRADES, course) for course in ids)
    assert many_courses.scopes == {ChangeScope(Changes.GRADES)}
