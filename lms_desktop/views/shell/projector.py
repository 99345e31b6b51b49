"""Projector mode. Only pages that declare `can_project` are shown, so a new page cannot leak by omission."""

from collections.abc import Callable

from lms_desktop.i18n import _
from lms_desktop.views.screen.page import Page, PageContext, Route, import_page
from lms_desktop.views.widgets.common import EmptyState


class ProjectorCover(Page):
    """Takes the place of a page that could show names or grades."""

    def __init__(self, context: PageContext, _route: Route) -> None:
        super().__init__(context)
        self.set_content(
            EmptyState(
                "shield",
                _("Hidden for the projector"),
                _("This page can show names or grades. Press F9 to see it."),
            )
        )


def projected_page(route: Route) -> Callable[[PageContext, Route], Page]:
    """Return the class to show in place of a page that cannot be projected."""
    if route.name in ("course", "student_view"):
        return import_page("lessons.projected_plan", "ProjectedPlanPage")
    return ProjectorCover
