"""The pages and actions that Search offers to each role, besides the sidebar's."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field

from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses.course import list_courses, load_course_header
from lms_desktop.client.programming.copies import BlankProgram
from lms_desktop.client.session import Role
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.text.folding import fold_text
from lms_desktop.views.attendance.routes import lesson_route
from lms_desktop.views.cohorts.cohorts import CohortsDialog
from lms_desktop.views.courses.course_page import TABS, list_tabs
from lms_desktop.views.machines.stick_backup import StickBackupDialog
from lms_desktop.views.programming.copy_route import copy_route
from lms_desktop.views.report_cards.card_view import CheckCardDialog
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.shell.diagnostics import DiagnosticsDialog
from lms_desktop.views.shell.passphrase_dialogs import ChangePassphraseDialog
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.years.calendar_dialog import open_calendar


@dataclass(frozen=True, slots=True)
class PaletteItem:
    """One row of the palette, which opens `route` or else calls `action`.

    Attributes:
        keywords: Other words that people use for it, which are searched but not shown.
    """

    route: Route | None
    title: str
    subtitle: str
    icon_name: str
    keywords: str = ""
    action: Callable[[], object] | None = field(default=None, compare=False)

    def matches(self, terms: list[str]) -> bool:
        """Return whether it has all the folded terms.

        The subtitle only narrows a search, so that a course's name does not find each of its tabs.
        """
        name = fold_text(f"{self.title} {self.keywords}")
        text = f"{name} {fold_text(self.subtitle)}"
        return any(f" {term}" in f" {name}" for term in terms) and all(term in text for term in terms)


async def load_commands(parent: QWidget, context: PageContext) -> list[PaletteItem]:
    """Return what the user may do in their active courses and in the school. Dialogs open over `parent`."""
    session = context.session
    items: list[PaletteItem] = []
    for course in await list_courses(session):
        if course.is_listed and (course.teaches or course.is_student):
            header = await load_course_header(session, course.course)
            tabs = list_tabs(course, has_report_cards=header.has_report_cards)
            items += _course_pages(context, course, tabs)
    return [*items, *_actions(parent, context), *_page_features(session.person.role)]


def _course_pages(context: PageContext, course: CourseRow, tabs: list[str]) -> Iterator[PaletteItem]:
    title = course.content.title
    for name in tabs:
        keywords = _("marks, scores") if name == "gradebook" else ""
        yield PaletteItem(
            Route("course", course.course, title, name), _(TABS[name].title), title, "book", keywords
        )
    if "attendance" in tabs:
        yield PaletteItem(
            lesson_route(course), _("Take attendance"), title, "check", _("roll call, register")
        )
    if course.is_class_page:
        return
    if course.teaches:
        yield PaletteItem(copy_route(BlankProgram(course.course)), _("Python editor"), title, "code")
    if course.is_student:
        yield PaletteItem(Route("ask", course.course, title), _("Ask the tutor"), title, "tutor")
    if course.is_staff:
        yield PaletteItem(
            Route("new_assignment", course.course, title), _("New assignment"), title, "plus", _("homework")
        )
        yield PaletteItem(
            Route("new_quiz", course.course, title), _("New quiz"), title, "plus", _("exam, test")
        )
    if course.is_staff:
        route = Route("term_grades", course.course, title)
        yield PaletteItem(route, _("Term grades"), title, "grades", _("Report cards"))


def _actions(parent: QWidget, context: PageContext) -> Iterator[PaletteItem]:
    def item(title: str, icon_name: str, action: Callable[[], object], keywords: str = "") -> PaletteItem:
        return PaletteItem(None, title, "", icon_name, keywords, action)

    def opener(dialog_class: Callable[[QWidget, PageContext], Dialog]) -> Callable[[], None]:
        return lambda: dialog_class(parent, context).open()

    session = context.session
    yield item(_("Change passphrase ..."), "key", opener(ChangePassphraseDialog), _("password"))
    yield item(_("Check a report card ..."), "shield", opener(CheckCardDialog))
    yield item(_("Check this computer"), "machine", opener(DiagnosticsDialog))
    if session.person.role is not Role.STUDENT:
        yield item(
            _("Back up to a USB stick"), "shield", opener(StickBackupDialog), _("backups, safety copy")
        )
    if session.person.role is Role.ADMINISTRATOR:
        start = context.run_in_background
        yield item(_("Classes"), "people", opener(CohortsDialog), _("Class teacher"))
        yield item(
            _("School calendar"),
            "calendar",
            lambda: start(open_calendar(parent, context)),
            _("terms, holidays"),
        )
        yield item(_("Start next year"), "calendar", lambda: context.navigate(Route("next_year")))
    yield item(_("Sign out"), "sign-out", context.sign_out, _("log out, logout"))


def _page_features(role: Role) -> Iterator[PaletteItem]:
    """Yield the features that are part of a page. Each row names that page and leads to it."""
    for title in (_("Language"), _("Theme"), _("Display size")):
        yield PaletteItem(Route("settings"), title, _("Settings"), "settings")
    if role is not Role.STUDENT:
        yield PaletteItem(Route("courses"), _("New course"), _("All courses"), "plus")
    if role is Role.ADMINISTRATOR:
        yield PaletteItem(
            Route("people"), _("Reset passphrases"), _("People"), "key", _("forgotten passwords")
        )
        for title in (_("Add person"), _("Import roster")):
            yield PaletteItem(Route("people"), title, _("People"), "plus", _("students, invitations"))
        yield PaletteItem(Route("machines"), _("Add a computer"), _("Computers"), "machine")
        for title in (_("Report cards"), _("Close a term"), _("Home access"), _("Safety message")):
            yield PaletteItem(Route("school_settings"), title, _("School settings"), "school")
