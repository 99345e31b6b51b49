"""The warnings that precede a reset or deactivation."""

from lms_desktop.client.people.access import AccessDependencies
from lms_desktop.school.courses.key_holders import CourseKeyRow
from lms_desktop.school.people.people import AccountRow, Role


def account(person: int, name: str, role: Role) -> AccountRow:
    return AccountRow(person, name, name.lower(), role, True, 1, None, (), False, b"", b"")


def test_course_is_named_only_if_all_of_its_key_holders_lose_access() -> None:
    teachers = [account(1, "Omar", Role.INSTRUCTOR), account(2, "Nora", Role.INSTRUCTOR)]
    shared = CourseKeyRow(10, "Algebra", False, 1, False, (1, 2))
    already_lost = CourseKeyRow(11, "Biology", False, 1, True, ())
    dependencies = AccessDependencies(courses=[shared, already_lost])
    assert dependencies.describe_loss(teachers[:1]) == []
    (warning,) = dependencies.describe_loss(teachers)
    assert "these courses: Algebra." in warning


def test_students_in_an_exam_are_named() -> None:
    students = [account(1, "Mia", Role.STUDENT), account(2, "Zofia", Role.STUDENT)]
    (warning,) = AccessDependencies(examinees={2, 3}).describe_loss(students)
    assert "an exam for: Zofia." in warning


def test_resetting_a_student_after_a_restore_names_the_risk_to_their_work() -> None:
    students = [account(2, "Mia", Role.STUDENT)]
    restored = AccessDependencies(was_restored=True)
    (warning,) = restored.describe_reset(students)
    assert "Unsent work" in warning
    assert restored.describe_reset([account(1, "Omar", Role.INSTRUCTOR)]) == []
    assert AccessDependencies().describe_reset(students) == []
