"""The pages on which the items of a course plan open."""

from lms_desktop.client.courses.plan import Plan, PlanItem
from lms_desktop.views.screen.page import Route


def item_route(plan: Plan, item: PlanItem) -> Route:
    """Return the route that opens an item. One without a page of its own is shown in the plan."""
    course = plan.course.course
    title = plan.course.content.title
    if item.is_coursework and plan.course.teaches:
        return Route("coursework", course, title, item.plan_id)
    if item.record and item.is_coursework:
        return Route("assignment" if plan.course.is_student else "assignment_preview", item.record, title)
    if item.record and not item.is_heading:
        return Route("material", item.record, title, course)
    return Route("course", course, title, item)
