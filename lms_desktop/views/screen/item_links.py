"""Follows links to course items."""

from lms_desktop.client.courses.plan import load_plan
from lms_desktop.i18n import _
from lms_desktop.views.screen.item_routes import item_route
from lms_desktop.views.screen.page import PageContext


async def open_item_link(context: PageContext, course: int, plan_id: int) -> None:
    """Open an item of a course, or say why that is not possible."""
    plan = await load_plan(context.session, course) if course else None
    if plan and (item := plan.find(plan_id)):
        context.navigate(item_route(plan, item))
        if item.archived or not item.record:
            context.messages.info(_("Students cannot follow this link until its item is published."))
    elif plan and plan.can_edit:
        context.messages.warning(
            _("The linked item is not in this course."),
            hint=_("Import it, or edit the text to change or remove the link."),
        )
    else:
        context.messages.warning(
            _("The linked item is not published, or has been deleted."),
            hint=_("Ask your instructor about it."),
        )
