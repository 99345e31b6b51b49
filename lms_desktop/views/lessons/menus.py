"""The Lesson page's menus: the item to show the class, the work that the tiles follow, a quiz's actions."""

from collections.abc import Callable, Mapping
from functools import partial

from PySide6.QtWidgets import QMenu

from lms_desktop.client.courses.plan import Plan, PlanItem
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizResults
from lms_desktop.client.grading.release.automatic_release import set_automatic_release
from lms_desktop.client.lessons.projected import public_items
from lms_desktop.client.plan.plan_labels import item_icon
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.courses.plan import NO_SECTION
from lms_desktop.views.quizzes.monitor.dialogs import send
from lms_desktop.views.screen.page import Page, Route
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


def add_progress_menu(
    menu: QMenu, work: Mapping[int, AssignmentRow], followed: int, follow: Callable[[int], None]
) -> None:
    """Add a submenu of the work that the tiles can follow. `follow` gets an ID, or 0 for none."""
    choices = QMenu(_("Progress in"), menu)
    menu.addMenu(choices)
    titles = {0: _("No assignment")} | {number: row.content.title for number, row in work.items()}
    checked = followed if followed in work else 0
    for number, title in titles.items():
        action = choices.addAction(escape_mnemonics(title), partial(follow, number))
        action.setObjectName(f"live.follow.{number}")
        action.setCheckable(True)
        action.setChecked(number == checked)


def add_quiz_actions(menu: QMenu, page: Page, results: QuizResults, *, can_release: bool) -> None:
    """Add what a teacher needs while the tiles follow a quiz."""
    quiz = results.quiz
    is_automatic = results.release.is_automatic

    def switch_release() -> None:
        page.tasks.start(send(page, set_automatic_release(page.session, quiz, is_on=not is_automatic)))

    open_attempts = partial(page.context.navigate, Route("coursework", quiz.assignment))
    menu.addAction(_("Attempts"), open_attempts).setObjectName("live.attempts")
    if can_release and not quiz.settings.practice:
        action = menu.addAction(_("Release scores as they arrive"), switch_release)
        action.setObjectName("live.automatic")
        action.setCheckable(True)
        action.setChecked(is_automatic)
    menu.addSeparator()
