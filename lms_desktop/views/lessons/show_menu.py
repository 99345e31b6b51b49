"""The menu from which a teacher chooses the item to show the class."""

from collections.abc import Callable
from functools import partial

from PySide6.QtWidgets import QMenu

from lms_desktop.client.courses.plan import Plan, PlanItem
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.lessons.projected import public_items
from lms_desktop.client.plan.plan_labels import item_icon
from lms_desktop.i18n import _
from lms_desktop.school.courses.plan import NO_SECTION
from lms_desktop.views.widgets.common import escape_mnemonics
from lms_desktop.views.widgets.icons import icon


def fill_show_menu(
    menu: QMenu,
    plan: Plan,
    shown: PlanItem | None,
    show: Callable[[PlanItem | None], None],
    *,
    is_projected: bool,
) -> None:
    """List the published items. Those outside the section that the class has reached are in submenus."""
    if shown is not None:
        menu.addAction(icon("close"), _("Stop showing"), partial(show, None)).setObjectName("live.show.0")
        menu.addSeparator()
    items = [item for item in (public_items(plan) if is_projected else plan.items) if not item.is_heading]
    current = shown.section if shown else plan.current_section(now_ms())
    submenus = {NO_SECTION: menu, current: menu}
    for item in sorted(items, key=lambda item: item.section != current):
        if item.section not in submenus:
            section = plan.find(item.section)
            submenus[item.section] = QMenu(escape_mnemonics(section.title if section else ""), menu)
            menu.addMenu(submenus[item.section])
        action = submenus[item.section].addAction(
            icon(item_icon(item)), escape_mnemonics(item.title), partial(show, item)
        )
        action.setObjectName(f"live.show.{item.plan_id}")
    if menu.isEmpty():
        menu.addAction(_("Nothing is published yet")).setEnabled(False)
