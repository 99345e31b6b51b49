"""How far each student's grading has got."""

from __future__ import annotations

from lms_desktop.assessment.rubrics import Criterion
from lms_desktop.client.grading.grading_list import GradingRow, awaits_marks
from lms_desktop.client.grading.points import format_grade
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import GradingType
from lms_desktop.views.grading.autosave import grade_content

Badge = tuple[str, str]
"""A label and its colour tone."""


def grading_badge(student: GradingRow) -> Badge:
    """Return what a student's work is waiting for, or else the state of their grade or submission."""
    return _waiting_badge(student) or _grade_badge(student) or _submission_badge(student)


def _waiting_badge(student: GradingRow) -> Badge | None:
    if student.has_regrade_request:
        return _("Regrade request"), "accent"
    if student.is_script_changed:
        return _("Script changed"), "warning"
    if student.held is not None:
        return _("Rejected") if student.is_held_rejected else _("After closing"), "warning"
    if student.has_stale_zero:
        return _("Work arrived"), "warning"
    if student.is_outdated:
        return _("Work arrived") if student.kind.has_posts else _("Resubmitted"), "accent"
    if student.needs_resubmission:
        return _("Returned"), "warning"
    if student.latest_grade is not None and awaits_marks(student.latest_grade) and not student.exempt:
        return _("To grade"), "accent"
    return None


def _grade_badge(student: GradingRow) -> Badge | None:
    grade = student.latest_grade
    points = format_grade(grade.points, student.grading) if grade else ""
    if student.released is not None:
        if student.has_unreleased_changes or student.has_autosave:
            return _("{points}, changed").format(points=points), "warning"
        return points, "success"
    if grade is None:
        return None
    if grade.points is None and any(score.selection for score in grade.scores):
        return _("Partly graded"), "accent"
    return None if grade.is_blank else (_("Draft: {points}").format(points=points), "warning")


def _submission_badge(student: GradingRow) -> Badge:
    if student.exempt:
        return _("Exempt") if student.is_assigned else _("Not assigned"), ""
    if student.kind.has_posts:
        return _post_badge(student)
    if student.kind.has_scripts:
        return _script_badge(student)
    if student.current_version is None and not student.expects_work:
        return _("Not graded"), ""
    if student.current_version is None:
        return (_("Unsubmitted"), "warning") if student.has_submitted else (_("Not submitted"), "")
    if student.current_version.is_collected and not student.current_version.attempt:
        return _("Collected"), "accent"
    if student.is_late:
        return _("Late"), "accent"
    return (_("Files missing") if student.missing_files else _("To grade")), "accent"


def _script_badge(student: GradingRow) -> Badge:
    if student.script.unconfirmed_pages:
        return _("Not confirmed"), "warning"
    if student.has_script:
        return _("To grade"), "accent"
    return _("Absent") if student.script.content.is_absent else _("No script"), ""


def _post_badge(student: GradingRow) -> Badge:
    if student.first_post is None:
        return _("Not posted"), ""
    if student.is_ungraded_topic:
        return _("Posted"), ""
    return _("Late") if student.is_late else _("To grade"), "accent"


def release_badge(student: GradingRow) -> Badge:
    """Return whether the student can see their grade."""
    if student.released is None:
        return (_("Draft"), "warning") if student.latest_grade else (_("Not graded"), "")
    if student.is_script_changed_since_release:
        return _("Script changed"), "warning"
    if student.has_unreleased_changes:
        return _("Changed since release"), "warning"
    return _("Released") if student.seen_at is None else _("Released, viewed"), "success"


def needs_grading(student: GradingRow, criterion: Criterion | None = None) -> bool:
    """Return whether a non-exempt student's work has no score yet, overall or for a criterion.

    A script that has changed needs grading again.
    """
    if student.is_script_changed:
        return not student.exempt
    grade = grade_content(student)
    feedback_suffices = student.released is not None or student.grading is GradingType.UNGRADED
    ungraded = student.is_outdated or (grade.is_blank if feedback_suffices else grade.points is None)
    ungraded = ungraded or awaits_marks(grade)
    if criterion is not None and student.latest_grade and student.latest_grade.rubric:
        ungraded = student.latest_grade.rubric.score(criterion) is None or student.is_outdated
    is_expected = not (student.exempt or student.is_ungraded_topic)
    return _has_work(student) and ungraded and is_expected


def _has_work(student: GradingRow) -> bool:
    if student.kind.has_scripts:
        return student.has_script
    is_done_in_class = not student.expects_work and student.grading is not GradingType.UNGRADED
    return student.current_submission is not None or is_done_in_class
