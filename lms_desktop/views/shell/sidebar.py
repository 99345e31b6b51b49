"""The navigation sidebar and the table that maps routes to pages."""

from collections.abc import Callable, Sequence

from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtGui import QFontMetrics
from PySide6.QtWidgets import QFrame, QPushButton, QWidget

from lms_desktop.client.courses.years import group_by_year
from lms_desktop.client.session import Role
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.views.screen.page import Route
from lms_desktop.views.widgets.common import (
    FillScrollArea,
    badge,
    button,
    clear_layout,
    escape_mnemonics,
    hbox,
    label,
    plain_tooltip,
    relabel,
    strong_font,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.direction import logical_margins
from lms_desktop.views.widgets.icons import IconLabel, icon
from lms_desktop.views.widgets.theme import course_role

# Route name -> (module, class). Modules are imported on first use, so that the window opens sooner.
PAGES = {
    "student": ("dashboard.student", "StudentDashboard"),
    "instructor": ("dashboard.teaching", "InstructorDashboard"),
    "administrator": ("dashboard.administrator", "AdministratorDashboard"),
    "calendar": ("calendar", "CalendarPage"),
    "courses": ("courses.course_list", "CoursesPage"),
    "course": ("courses.course_page", "CoursePage"),
    "student_view": ("courses.course_page", "CoursePage"),
    "assignment_preview": ("submissions.assignment_page", "AssignmentPreviewPage"),
    "coursework": ("coursework.page", "CourseworkPage"),
    "quiz_question": ("coursework.page", "CourseworkPage"),
    "review_posts": ("coursework.page", "CourseworkPage"),
    "edit_coursework": ("coursework.page", "CourseworkPage"),
    "new_assignment": ("coursework.page", "CourseworkPage"),
    "new_program": ("coursework.page", "CourseworkPage"),
    "new_quiz": ("coursework.page", "CourseworkPage"),
    "new_discussion": ("coursework.page", "CourseworkPage"),
    "item_bank": ("courses.course_page", "CoursePage"),
    "read_status": ("courses.submission_list", "ReadStatusPage"),
    "announcements": ("courses.announcements", "AnnouncementsPage"),
    "revision": ("courses.versions", "RevisionPage"),
    "new_page": ("plan.page_editor", "PageEditor"),
    "edit_page": ("plan.page_editor", "PageEditor"),
    "material": ("plan.material_page", "MaterialPage"),
    "attachments": ("viewer.file_pages", "AssignmentFilesPage"),
    "code": ("submissions.code_page", "CodePage"),
    "code_copy": ("programming.copy_page", "CopyPage"),
    "version": ("submissions.submission_files", "SubmissionFilesPage"),
    "script": ("submissions.own_script", "OwnScriptPage"),
    "returned": ("viewer.file_pages", "ReturnedFilesPage"),
    "assignment": ("submissions.assignment_page", "AssignmentPage"),
    "attempt": ("quizzes.attempts.attempt_page", "AttemptPage"),
    "quiz_review": ("quizzes.attempts.review", "QuizReviewPage"),
    "live": ("lessons.page", "LiveLessonPage"),
    "grades": ("submissions.grades", "MyWorkPage"),
    "grading": ("grading.grading_page", "GradingPage"),
    "unclear_marks": ("quizzes.monitor.unclear_marks", "UnclearMarksPage"),
    "written_answers": ("quizzes.monitor.written_answers", "WrittenAnswersPage"),
    "scripts": ("paper.scripts_page", "ScriptsPage"),
    "gradebook": ("courses.course_page", "CoursePage"),
    "attendance": ("courses.course_page", "CoursePage"),
    "lesson": ("attendance.lesson_page", "LessonPage"),
    "course_grades": ("gradebook.course_grades", "CourseGradesPage"),
    "attention": ("students.attention", "AttentionPage"),
    "student_page": ("students.student_page", "StudentPage"),
    "term_grades": ("report_cards.term_grades", "TermGradesPage"),
    "report_cards": ("courses.course_page", "CoursePage"),
    "report_card": ("report_cards.card_view", "OwnCardPage"),
    "transcripts": ("report_cards.transcripts", "TranscriptsPage"),
    "practice": ("quizzes.attempts.practice", "PracticePage"),
    "ask": ("chat.tutor_chat", "TutorChatPage"),
    "questions": ("messages.student_messages", "StudentMessagesPage"),
    "staff_questions": ("messages.staff_messages", "StaffMessagesPage"),
    "tutor": ("tutor.tutor_management", "TutorManagementPage"),
    "people": ("people.people", "PeoplePage"),
    "class_setup": ("class_setup", "ClassSetupPage"),
    "next_year": ("rollover.page", "NextYearPage"),
    "machines": ("machines.machines", "MachinesPage"),
    "audit": ("audit.audit", "AuditPage"),
    "backup": ("machines.backup", "BackupPage"),
    "school_settings": ("shell.school_settings", "SchoolSettingsPage"),
    "settings": ("shell.settings", "SettingsPage"),
}
UNLISTED_TITLES = {"class_setup": N_("Set up your class"), "next_year": N_("Start next year")}
"""The titles of pages that have neither a sidebar item nor a course."""
ANNOUNCEMENT_ROUTES = {
    Role.STUDENT: "student",
    Role.INSTRUCTOR: "instructor",
    Role.ADMINISTRATOR: "announcements",
}
"""The page on which each role reads school-wide announcements."""
NAV_ITEMS = {
    Role.STUDENT: (
        ("student", N_("Dashboard"), "today"),
        ("grades", N_("My work"), "grades"),
        ("questions", N_("Messages"), "question"),
        ("calendar", N_("Calendar"), "calendar"),
    ),
    Role.INSTRUCTOR: (
        ("instructor", N_("Dashboard"), "today"),
        ("staff_questions", N_("Messages"), "question"),
        ("calendar", N_("Calendar"), "calendar"),
        ("transcripts", N_("Transcripts"), "file"),
    ),
    Role.ADMINISTRATOR: (
        ("administrator", N_("Dashboard"), "today"),
        ("people", N_("People"), "people"),
        ("machines", N_("Computers"), "machine"),
        ("backup", N_("Backups"), "shield"),
        ("audit", N_("Audit log"), "history"),
        ("announcements", N_("Announcements"), "inbox"),
        ("staff_questions", N_("Messages"), "question"),
        ("calendar", N_("Calendar"), "calendar"),
        ("transcripts", N_("Transcripts"), "file"),
        ("school_settings", N_("School settings"), "school"),
    ),
}
"""Each role's sidebar items as (route name, label, icon). The first is the home page."""
TEACHING_ITEMS = ("staff_questions", "calendar")
"""The items that an administrator has only while they teach a course."""
SCHOOL_ITEMS = ("people", "machines", "backup", "audit", "announcements", "transcripts", "school_settings")
"""The items that an administrator has under School."""
NAV_ICONS = {name: icon_name for items in NAV_ITEMS.values() for name, _title, icon_name in items} | {
    "settings": "settings",
    "courses": "archive",
}


MIN_WIDTH = 220
MAX_WIDTH = 320
SCHOOL_PADDING = 17  # pixels of the sidebar's margins and border
TITLE_PADDING = 74  # pixels of the sidebar's width that a course title cannot use


class Sidebar(QFrame):
    """Links to the user's pages and courses. `badges` holds each page's unread counter."""

    def __init__(self, school: str, role: Role, navigate: Callable[[Route], None]) -> None:
        super().__init__()
        self.setObjectName("sidebar")
        self.setFixedWidth(MIN_WIDTH)
        self._role = role
        self._navigate = navigate
        self._current = Route("")
        self._items: dict[tuple[str, int], QPushButton] = {}
        self._titles: dict[QPushButton, str] = {}
        self.badges = {name: badge(0) for name, *_texts in NAV_ITEMS[role]}
        self._has_past = False
        self._listed_courses: Sequence[CourseRow] | None = None
        self._course_box = vbox(gap=2)
        self._courses = wrap_layout(self._course_box)
        self._school = label(school, "strong", wrap=True)
        items = [
            self._create_item(Route(name), _(text), icon_name) for name, text, icon_name in NAV_ITEMS[role]
        ]
        for item, count_badge in zip(items, self.badges.values(), strict=True):
            item.setLayout(hbox(None, count_badge, margins=(0, 0, 4, 0)))
        if role == Role.ADMINISTRATOR:
            for name in TEACHING_ITEMS:
                self._items[name, 0].hide()
        self.show_transcripts(is_keeper=False)
        settings = self._create_item(Route("settings"), _("Settings"), "settings")
        school_items = [self._items[name, 0] for name in SCHOOL_ITEMS if role == Role.ADMINISTRATOR]
        items = [item for item in items if item not in school_items]
        self._school_section = self._build_school_section(school_items)
        inner = QWidget()
        for part in (*items, self._school_section, self._courses, settings):
            part.setParent(inner)  # sets the tab order
        inner.setLayout(
            vbox(
                hbox(IconLabel("school", "accent", 22), self._school, gap=10, margins=(6, 4, 4, 12)),
                vbox(*items, gap=2),
                self._school_section,
                self._courses,
                None,
                settings,
                gap=2,
                margins=(8, 14, 8, 12),
            )
        )
        self._school_section.setVisible(bool(school_items))
        self._expand_school(is_expanded=True)
        scroll_area = FillScrollArea(inner)
        self.setLayout(vbox(scroll_area))
        self._scroll_bar = scroll_area.verticalScrollBar()
        self._scroll_bar.rangeChanged.connect(self._refit, Qt.ConnectionType.QueuedConnection)

    def _build_school_section(self, items: Sequence[QPushButton]) -> QWidget:
        self._school_pages = wrap_layout(vbox(*items, gap=2, margins=(12, 0, 0, 0)))
        self._school_toggle = button(
            _("School"),
            "nav.school",
            kind="nav",
            icon_name="school",
            on_click=lambda: self._expand_school(is_expanded=self._school_pages.isHidden()),
        )
        self._school_arrow = IconLabel("chevron-down", "muted", 16)
        self._school_toggle.setLayout(hbox(None, self._school_arrow, margins=(0, 0, 8, 0)))
        return wrap_layout(vbox(self._school_toggle, self._school_pages, gap=2, margins=(0, 12, 0, 0)))

    def _expand_school(self, *, is_expanded: bool) -> None:
        self._school_pages.setVisible(is_expanded)
        self._school_arrow.set_icon("chevron-down" if is_expanded else "chevron-right", "muted")
        self._school_toggle.setAccessibleDescription(_("expanded") if is_expanded else _("collapsed"))

    def _refit(self) -> None:
        self.fit_width(self.window().width())

    def _create_item(self, route: Route, text: str, icon_name: str) -> QPushButton:
        name = f"nav.{route.name}" + (f".{route.key}" if route.key else "")
        item = button(text, name, kind="nav", icon_name=icon_name, on_click=lambda: self._navigate(route))
        item.setCheckable(True)
        item.setToolTip(plain_tooltip(text.replace("&", "")))
        self._items[route.name, route.key] = item
        return item

    def set_school_name(self, name: str) -> None:
        self._school.setText(name)

    def show_transcripts(self, *, is_keeper: bool) -> None:
        """Show the Transcripts item only to the records keeper."""
        if item := self._items.get(("transcripts", 0)):
            item.setVisible(is_keeper)

    def set_courses(self, courses: Sequence[CourseRow], *, has_past: bool) -> None:
        """List the user's active courses. Archived and past ones are reached through "All courses"."""
        # The counts are not shown, and change whenever something is published.
        courses = [replace(row, students=0, materials=0, assignments=0) for row in courses]
        if courses == self._listed_courses and has_past == self._has_past:
            return
        is_first_load = self._listed_courses is None
        self._listed_courses = courses
        self._has_past = has_past
        for key in [key for key in self._items if key[0] in ("course", "courses")]:
            del self._items[key]
        clear_layout(self._course_box)
        self._titles.clear()
        active = [row for row in courses if not row.archived]
        if classes := [row for row in active if row.is_class_page]:
            self._add_section(ngettext("CLASS", "CLASSES", len(classes)), classes, "people")
        if courses or has_past or self._role != Role.STUDENT:
            self._add_section(_("COURSES"), [row for row in active if not row.is_class_page], "book")
        self.fit_width(self.window().width())
        if self._role == Role.ADMINISTRATOR:
            self._adapt_to_teaching(active, is_first_load=is_first_load)
        if self._role != Role.STUDENT or has_past or any(course.archived for course in courses):
            self._course_box.addWidget(self._create_item(Route("courses"), _("All courses"), "archive"))
        for item in self._courses.findChildren(QPushButton):
            item.show()  # Qt would show it only after `restore_focus`, which skips hidden widgets.
        self.set_current(self._current)

    def _adapt_to_teaching(self, courses: Sequence[CourseRow], *, is_first_load: bool) -> None:
        """Show an administrator's teaching items. School starts collapsed if they teach every course."""
        for name in TEACHING_ITEMS:
            self._items[name, 0].setVisible(any(row.teaches for row in courses))
        if is_first_load and courses and all(row.teaches for row in courses):
            self._expand_school(is_expanded=False)

    def _add_section(self, title: str, courses: Sequence[CourseRow], icon_name: str) -> None:
        heading = label(title, "eyebrow")
        heading.setContentsMargins(logical_margins(8, 16, 0, 4))
        self._course_box.addWidget(heading)
        groups = group_by_year(sorted(courses, key=lambda row: not row.teaches))
        for year_name, group in groups.items():
            if year_name and len(groups) > 1:
                heading = label(year_name, "eyebrow", wrap=True)
                heading.setContentsMargins(logical_margins(8, 4, 0, 4))
                self._course_box.addWidget(heading)
            for course in group:
                item = self._create_item(Route("course", course.course), course.content.title, icon_name)
                item.setIcon(icon(icon_name, course_role(course.course, course.content.colour)))
                self._titles[item] = course.content.title
                self._course_box.addWidget(item)

    def fit_width(self, window_width: int) -> None:
        """Widen to fit the course titles, up to a fifth of the window, and elide longer ones."""
        metrics = QFontMetrics(strong_font(self.font()))  # the current item is bold
        padding = TITLE_PADDING
        if self._scroll_bar.maximum() > 0:
            padding += self._scroll_bar.sizeHint().width()
        needed = max(map(metrics.horizontalAdvance, self._titles.values()), default=0) + padding
        self.setFixedWidth(max(self._narrowest_width(), min(needed, window_width // 5, MAX_WIDTH)))
        available = self.width() - padding
        for item, title in self._titles.items():
            elided = metrics.elidedText(title, Qt.TextElideMode.ElideRight, available)
            relabel(item, escape_mnemonics(elided), _("Course {title}").format(title=title))

    def _narrowest_width(self) -> int:
        """Return a width that fits the school's pages beside a scroll bar. Their names are never elided."""
        pages = self._school_pages.minimumSizeHint().width()
        return max(MIN_WIDTH, pages + SCHOOL_PADDING + self._scroll_bar.sizeHint().width())

    def set_badge(self, name: str, count: int, description: str) -> None:
        """Set a page's badge. Screen readers announce the count followed by `description`."""
        count_badge = self.badges[name]
        item = self._items[name, 0]
        count_badge.setText(str(count))
        count_badge.setVisible(count > 0)
        item.setAccessibleName(f"{item.text().strip()}, {count} {description}")

    def visible_pages(self) -> list[tuple[Route, str]]:
        """Return the route and label of each visible item other than a course."""
        return [
            (Route(*key), item.text().strip())
            for key, item in self._items.items()
            if key[0] != "course" and not item.isHidden()
        ]

    def has_route(self, route: Route) -> bool:
        """Return whether the sidebar has an item for the route."""
        return (route.name, route.key) in self._items

    def set_current(self, route: Route) -> None:
        """Highlight the item for the route."""
        self._current = route
        if route.name in SCHOOL_ITEMS:
            self._expand_school(is_expanded=True)
        for (name, key), item in self._items.items():
            item.setChecked((name, key) == (route.name, route.key))

    def title_for(self, route: Route) -> str:
        """Return the route's label. An unknown route is taken to be a course that has not loaded yet."""
        item = self._items.get((route.name, route.key))
        if item is None:
            return _(UNLISTED_TITLES.get(route.name, N_("Course")))
        return self._titles.get(item) or item.text().strip()

    def activate_item(self, number: int) -> None:
        """Click the visible item at a 1-based position."""

        def section_of(item: QPushButton) -> int:
            for position, section in enumerate((self._school_section, self._courses)):
                if section.isAncestorOf(item):
                    return position
            return 2 if item.objectName() == "nav.settings" else -1

        items = sorted((item for item in self._items.values() if item.isVisibleTo(self)), key=section_of)
        if number <= len(items):
            items[number - 1].click()

    def focus_first_item(self) -> None:
        next(iter(self._items.values())).setFocus(Qt.FocusReason.ShortcutFocusReason)
