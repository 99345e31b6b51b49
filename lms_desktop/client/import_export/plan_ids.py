"""Relates plan IDs, which exports use, to the IDs that grading records use."""

from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.courses.plan import Plan
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import list_assignments


async def load_stable_ids(session: Session, plan: Plan) -> dict[int, int]:
    """Map the plan ID of each assignment and quiz to the ID by which the grading scheme refers to it."""
    published = {
        row.assignment: row.stable_id for row in await session.query(list_assignments, plan.course.course)
    }
    return {
        item.plan_id: item.draft.row.stable_id
        if isinstance(item.draft, Draft)
        else published.get(item.record, item.plan_id)
        for item in plan.items
        if item.is_coursework
    }
