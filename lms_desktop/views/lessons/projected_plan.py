"""A course's page in projector mode."""

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.plan import load_published_plan
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.lessons.projected import public_items
from lms_desktop.client.plan.plan_labels import item_icon
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.screen.item_routes import item_route
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.widgets.common import (
    ElidedLabel,
    RowButton,
    ScrollPage,
    clear_layout,
    hbox,
    label,
)
from lms_desktop.views.widgets.icons import IconLabel


class ProjectedPlanPage(Page):
    """Stands in for a course's page in projector mode: its published items, in large type."""

    reload_on = Changes.COURSES | Changes.MATERIALS | Changes.ASSIGNMENTS

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self.course_id = self._course = route.key
        self._scroll = ScrollPage(gap=2, padding=32)
        self._scroll.setProperty("role", "projected")
        self.set_content(self._scroll)

    async def load(self) -> None:
        course = await get_course(self.session, self._course)
        plan = await load_published_plan(self.session, course.as_visitor())
        body = self._scroll.body
        clear_layout(body)
        lesson = Route("live", self._course, course.content.title)
        body.addWidget(label(course.content.title, "display", wrap=True))
        if course.teaches and not course.archived and not course.is_class_page:
            body.addWidget(self._build_row("projected.lesson", "people", _("Lesson"), lesson))
        current = plan.current_section(now_ms())
        sections = [item.plan_id for item in plan.items if item.row.is_section]
        for item in public_items(plan):
            if not item.is_heading:
                name = f"projected.item.{item.plan_id}"
                body.addWidget(self._build_row(name, item_icon(item), item.title, item_route(plan, item)))
                continue
            heading = label(item.title, "title" if item.row.is_section else "subheading", wrap=True)
            body.addSpacing(20)
            body.addWidget(heading)
            if item.plan_id == current and current in sections[1:] and not self.is_loaded:
                self._scroll.anchor_to(heading)
        body.addStretch(1)

    def _build_row(self, name: str, icon_name: str, title: str, route: Route) -> RowButton:
        content = hbox(
            IconLabel(icon_name, "accent", 30), ElidedLabel(title), gap=16, margins=(8, 8, 8, 8), stretch=1
        )
        row = RowButton(name, title, content)
        row.clicked.connect(lambda: self.context.navigate(route))
        return row
