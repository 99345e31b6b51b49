"""Previous and next links between the items of a course plan."""

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QSizePolicy, QWidget

from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.plan import load_published_plan
from lms_desktop.i18n import N_, _
from lms_desktop.school.courses.overrides import Accommodations
from lms_desktop.views.screen.item_routes import item_route
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.widgets.common import ElidedLabel, RowButton, clear_layout, hbox, shortcut, vbox
from lms_desktop.views.widgets.icons import IconLabel

STEP_SHORTCUTS = (("Alt+PgUp", N_("Previous item")), ("Alt+PgDown", N_("Next item")))


class PlanSteps(QWidget):
    """Links to an item's neighbours and, between them, to its place in the plan."""

    def __init__(self, context: PageContext) -> None:
        super().__init__()
        self._context = context
        self._links: list[tuple[str, str, Route] | None] = []
        self._box = hbox()
        self.setLayout(self._box)
        self.setSizePolicy(QSizePolicy.Policy.Preferred, QSizePolicy.Policy.Fixed)

    async def load(self, course: int, record: int, accommodations: Accommodations | None = None) -> None:
        """Show the links for a published material or assignment. See `load_published_plan`."""
        session = self._context.session
        row = await get_course(session, course)
        state = self._context.plan_views.get(course)
        is_student_view = state is not None and state.is_student_view
        plan = await load_published_plan(
            session, row.as_visitor() if is_student_view else row, accommodations
        )
        item = next((item for item in plan.items if item.record == record), None)
        section = plan.find(item.section) if item else None
        title = plan.course.content.title
        previous, following = plan.neighbours(record)
        links = [
            (_("Previous"), previous.title, item_route(plan, previous)) if previous else None,
            (
                _("Back to the plan"),
                section.title if section else title,
                Route("student_view" if is_student_view else "course", course, title, item),
            ),
            (_("Next"), following.title, item_route(plan, following)) if following else None,
        ]
        if links != self._links:
            self._links = links
            clear_layout(self._box)
            for side, link in enumerate(links):
                self._box.addWidget(QWidget() if link is None else self._build_link(side, *link), 1)

    def _build_link(self, side: int, caption: str, title: str, route: Route) -> QWidget:
        name, alignment = (
            ("previous", Qt.AlignmentFlag.AlignLeft),
            ("plan", Qt.AlignmentFlag.AlignHCenter),
            ("next", Qt.AlignmentFlag.AlignRight),
        )[side]
        texts = ElidedLabel(caption, "small"), ElidedLabel(title, "" if name == "plan" else "strong")
        for text in texts:
            text.setAlignment(alignment)
        content = hbox(vbox(*texts, gap=0), margins=(10, 5, 10, 5), stretch=0)
        link = RowButton(f"steps.{name}", f"{caption}: {title}", content)
        link.clicked.connect(lambda: self._context.navigate(route))
        if name != "plan":
            is_next = name == "next"
            content.insertWidget(
                int(is_next), IconLabel("chevron-right" if is_next else "chevron-left", "accent")
            )
            shortcut(link, STEP_SHORTCUTS[is_next][0], link.click)
        return link
