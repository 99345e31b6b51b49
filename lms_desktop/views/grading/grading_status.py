"""How far each student's grading has got."""

from __future__ import annotations

from lms_desktop.assessment.rubrics import Criterion
from lms_desktop.client.grading.grades import GradingRow, awaits_marks
from lms_desktop.client.grading.points import format_grade
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import GradingType
from lms_desktop.views.grading.autosave import grade_content


def grading_badge(student: GradingRow) -> tuple[str, str]:
    """Return the label and colour tone for a student's grading status."""
    if student.has_regrade_request:
        return _("Regrade request"), "accent"
    if student.held is not None:
        return _("After closing"), "warning"
    if student.has_stale_zero:
        return _("Work arrived"), "warning"
    if student.is_outdated:
        return _("Resubmitted"), "accent"
    if student.needs_resubmission:
        return _("Returned"), "warning"
    if student.latest_grade is not None and awaits_marks(student.latest_grade) and not student.exempt:
        return _("To grade"), "accent"
    points = format_grade(student.latest_grade.points, student.grading) if student.latest_grade else ""
    if student.released is not None:
        return (
            (_("{points}, changed").format(points=points), "warning")
            if student.has_unreleased_changes or student.has_autosave
            else (points, "success")
        )
    if (grade := student.latest_grade) and grade.points is None and any(s.selection for s in grade.scores):
        return _("Partly graded"), "accent"
    if student.latest_grade is not None and not student.latest_grade.is_blank:
        return _("Draft: {points}").format(points=points), "warning"
    if student.exempt:
        return _("Exempt") if student.is_assigned else _("Not assigned"), ""
    if student.current_version is None:
        return (_("Unsubmitted"), "warning") if student.versions else (_("Not submitted"), "")
    if student.current_version.is_collected and not student.current_version.attempt:
        return _("Collected"), "accent"
    if student.is_late:
        return _("Late"), "accent"
    return (_("Files missing") if student.missing_files else _("To grade")), "accent"


def needs_grading(student: GradingRow, criterion: Criterion | None = None) -> bool:
    """Return whether a non-exempt student's submission has no score yet, overall or for a criterion."""
    grade = grade_content(student)
    feedback_suffices = student.released is not None or student.grading is GradingType.UNGRADED
    ungraded = student.is_outdated or (grade.is_blank if feedback_suffices else grade.points is None)
    ungraded = ungraded or awaits_marks(grade)
    if criterion is not None and student.latest_grade and student.latest_grade.rubric:
        ungraded = student.latest_grade.rubric.score(criterion) is None or student.is_outdated
    return student.current_version is not None and ungraded and not student.exempt
