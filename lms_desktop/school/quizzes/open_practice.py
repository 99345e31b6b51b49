"""Decides which quizzes may leave the lab.

Whoever has a practice quiz's questions has its answer key too. Every way to them from home therefore asks
`is_open_practice`: the quiz's row, its corrections and its files.
"""

from lms_desktop.school.courses.assignments import get_assignment
from lms_desktop.school.remote import Viewer
from lms_desktop.school.schema import ERASED_HASH


def is_open_practice(viewer: Viewer, assignment: int) -> bool:
    """Return whether an assignment is a practice quiz that the student may take now."""
    rows = get_assignment(viewer.db, assignment)
    if not rows or rows[0].quiz is None or not rows[0].quiz.practice or rows[0].quiz.exam_mode:
        return False
    row = rows[0]
    # `Viewer.sees_assignment` is not enough, because it includes work that she once submitted.
    is_assigned = not row.content.selected_only or assignment in viewer.selected
    is_listed = row.course in viewer.courses and is_assigned and not row.archived
    return is_listed and row.availability.is_open(viewer.now) and not _is_erased(viewer, assignment)


def _is_erased(viewer: Viewer, assignment: int) -> bool:
    sql = "SELECT quiz_manifest FROM school_assignments WHERE assignment = ?"
    (manifest,) = viewer.db.execute(sql, (assignment,)).fetchone()
    return bool(manifest == ERASED_HASH)


def corrects_open_practice(viewer: Viewer, stable_id: int, key_slot: int) -> bool:
    """Return whether the correction at this address belongs to the current questions of open practice.

    A quiz that is unpublished and then published as a graded one keeps its stable ID, but not its key slot.
    """
    sql = """
        SELECT a.assignment FROM school_enrolments e CROSS JOIN school_assignments a ON a.course = e.course
        WHERE e.student = ? AND a.stable_id = ? AND a.quiz_key_slot = ?"""
    rows = viewer.db.execute(sql, (viewer.student, stable_id, key_slot)).fetchall()
    return any(is_open_practice(viewer, assignment) for (assignment,) in rows)
