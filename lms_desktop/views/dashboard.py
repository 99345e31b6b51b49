"""Dashboard pages for students, instructors and administrators."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses.announcements import mark_seen
from lms_desktop.client.courses.key_rotation import (
    ColleagueApproval,
    KitApproval,
    approve_colleague,
    list_colleague_approvals,
    list_kit_approvals,
)
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.formatting import (
    MINUTE_MS,
    format_datetime,
    format_due,
    format_full_date,
    format_time_ago,
    now_ms,
)
from lms_desktop.client.key_sharing.rewrap import RewrapApproval
from lms_desktop.client.machines.machines import load_space_warning
from lms_desktop.client.messages.threads import ThreadSummary
from lms_desktop.client.overview import dashboard as api
from lms_desktop.client.overview.inbox import InboxKind
from lms_desktop.client.people.old_key_grants import OldKeyReview, list_old_key_reviews
from lms_desktop.client.submissions.status_labels import to_do_badge
from lms_desktop.client.tutor.practice_results import send_results
from lms_desktop.client.tutor.reviews import DueReview, load_due_reviews
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school import deadlines
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.courses.announcements import AnnouncementRow
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.courses.materials import MaterialRow
from lms_desktop.school.deadlines import DeadlineSource, DueBucket, has_passed, to_local
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.submissions.submission_status import (
    GradingSummaryRow,
    ProgressRow,
    SubmissionStatusRow,
)
from lms_desktop.text.tex_text import replace_tex
from lms_desktop.views.attendance.dashboard_button import take_attendance_button
from lms_desktop.views.courses.announcements import AnnouncementCard
from lms_desktop.views.screen.page import InboxEntry, Page, PageContext, Route
from lms_desktop.views.screen.student_links import StudentButton
from lms_desktop.views.students.attention import AttentionSection
from lms_desktop.views.submissions.sync_status import pending_rewrap_text
from lms_desktop.views.tutor.skills import review_cards
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    EmptyState,
    RowButton,
    ScrollPage,
    button,
    clear_layout,
    hbox,
    label,
    list_row,
    pill,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.focus import restore_focus
from lms_desktop.views.widgets.icons import IconLabel, IconTile
from lms_desktop.views.widgets.layouts import MasonryLayout
from lms_desktop.views.widgets.lists import LazyList, ListCard, with_menu
from lms_desktop.views.widgets.theme import course_role

MAX_PAGE_WIDTH = 1100  # pixels
ICON_SIZE = 30
TILE_WIDTH = 110
SHORT_LIST_ROWS = 3
SAFE_STORAGE_NODES = 3


def _greeting(hour: int) -> str:
    if hour < 12:
        return _("Good morning, {name}")
    return _("Good afternoon, {name}") if hour < 18 else _("Good evening, {name}")


def _list_card(
    name: str,
    heading: str,
    items: Sequence[Any],
    build_row: Callable[[Any], QWidget],
    count: int | None = None,
) -> list[QWidget]:
    """Return one card that lists `items`, or none if there are no items."""
    return [ListCard(f"dashboard.{name}", heading, items, build_row, count=count)] if items else []


def _short_card(
    name: str, heading: str, items: Sequence[Any], build_row: Callable[[Any], QWidget], count: int = 0
) -> list[QWidget]:
    """Like `_list_card`, but with few rows at first, so that the cards below it stay within reach."""
    if not items:
        return []
    return [
        ListCard(
            f"dashboard.{name}",
            heading,
            items,
            build_row,
            count=count or len(items),
            initial_count=SHORT_LIST_ROWS,
        )
    ]


def _format_received(item: GradingSummaryRow) -> str:
    if item.expects_work:
        text = _("{submitted} of {enrolled} submitted")
    elif item.kind.has_scripts and item.submitted:
        text = _("{submitted} of {enrolled} scanned")
    else:
        return _(item.kind.wording.no_work_phrase)
    return text.format(submitted=item.submitted, enrolled=item.enrolled)


def _subtitle(*parts: str) -> str:
    return "  ·  ".join(filter(None, parts))


Approval = RewrapApproval | ColleagueApproval | KitApproval | OldKeyReview


class DashboardPage(Page):
    """Base class for dashboards: a greeting and notices above one column of cards."""

    reload_on = ~Changes(0)

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self.zone = context.zone
        now = to_local(now_ms(), context.zone)
        name = context.session.person.name  # Its first word may be a surname, or half of a given name.
        self._announcements: Sequence[AnnouncementRow] = ()
        self._last_rendered: tuple[int, tuple[object, ...]] | None = None
        self._render: Callable[[], None] | None = None
        self._colours: api.CourseColours = {}
        self._top = wrap_layout(vbox(gap=12))
        self._inbox: Sequence[InboxEntry] = ()
        self._announcement_cards = vbox(gap=12)
        self._cards = vbox(gap=12)
        greeting = vbox(
            label(_greeting(now.hour).format(name=name), "display", wrap=True),
            label(format_full_date(now_ms(), context.zone), "muted"),
            gap=2,
        )
        self._header_actions = vbox()
        header = hbox(greeting, wrap_layout(self._header_actions), gap=0, stretch=0)
        self._announcement_panel = wrap_layout(self._announcement_cards)
        self._announcement_panel.hide()
        sections = (header, self._top, self._announcement_panel, wrap_layout(self._cards))
        self.set_content(ScrollPage(*sections, None, gap=12, width=MAX_PAGE_WIDTH))

    def set_inbox(self, entries: Sequence[InboxEntry]) -> None:
        if list(entries) != list(self._inbox):
            self._inbox = entries
            self.on_inbox_changed()

    def on_inbox_changed(self) -> None:
        """Show the new notifications. Whatever else their cause has changed raises its own event."""
        self.redraw()

    def show_loaded(self, render: Callable[[], None]) -> None:
        """Call `render`, which shows the data that has just been loaded, and keep it for `redraw`."""
        self._render = render
        render()

    def redraw(self) -> None:
        """Rebuild the cards after a part that loads separately has changed, without reloading the rest."""
        if self._render is not None:
            self._render()
            QTimer.singleShot(0, self, lambda: restore_focus(self.window()))

    def _build_notification_row(self, numbered: tuple[int, InboxEntry]) -> RowButton:
        number, entry = numbered
        item = entry.item
        age = format_time_ago(item.timestamp_ms, self.zone, now_ms()) if item.timestamp_ms else ""
        return list_row(
            f"dashboard.notification.{number}",
            item.title,
            _subtitle(item.subtitle, age),
            leading=self.course_icon("inbox", item.course),
            trailing=(pill(entry.badge, entry.tone),),
            on_click=lambda: self.context.open_inbox_item(item),
        )

    def needs_render(self, *data: object) -> bool:
        """Record `data` and return whether the page must be rebuilt to show it.

        Most ledger changes do not affect this user. Unchanged data is still rendered again in each new
        minute, to update relative times.
        """
        previous = self._last_rendered
        self._last_rendered = (now_ms() // MINUTE_MS, (self._inbox, *data))
        return previous != self._last_rendered

    def show_cards(self, cards: Sequence[QWidget], banners: Sequence[QWidget]) -> None:
        """Replace the banners, notifications and cards, preserving how far each list was expanded."""
        notifications = list(enumerate(entry for entry in self._inbox if entry.is_notification))
        top = [
            *banners,
            *_short_card("notifications", _("Notifications"), notifications, self._build_notification_row),
        ]
        shown = {rows.objectName(): rows.visible_count for rows in self.findChildren(LazyList)}
        for card in (*top, *cards):
            if isinstance(card, ListCard):
                card.rows.grow_to(shown.get(card.rows.objectName(), 0))
        for box, widgets in ((self._top.layout(), top), (self._cards, cards)):
            clear_layout(box)
            for widget in widgets:
                box.addWidget(widget)
        self._top.setVisible(bool(top))

    def course_icon(self, icon_name: str, course: int) -> QWidget:
        """Return a row's icon in the colour that its course has in the sidebar."""
        role = course_role(course, self._colours[course]) if course in self._colours else "muted"
        return IconTile(icon_name, role, ICON_SIZE)

    def navigate_to(self, name: str, key: int, title: str, item: int | None = None) -> None:
        """Open the page with the given route fields."""
        self.context.navigate(Route(name, key, title, item))

    async def load_approvals(self) -> Sequence[Approval]:
        """Return the questions about access that wait for the user, the most urgent first."""
        return (
            *await list_old_key_reviews(self.session),
            *await list_kit_approvals(self.session),
            *await list_colleague_approvals(self.session),
            *await self.context.rewrapper.pending_approvals(),
        )

    def _build_colleague_banner(self, colleague: ColleagueApproval) -> Banner:
        key = f"dashboard.restore_colleague.{colleague.person}"

        def approve() -> None:
            if not self.tasks.is_running(key):
                self.tasks.start(approve_colleague(self.session, colleague), key=key)

        accessible_name = _("Restore access for {name}").format(name=colleague.name)
        text = _(
            "The account of {name} was reset or reactivated. Ask {name} whether they have signed in "
            "themselves, then restore their access to {courses}."
        )
        courses = summarize_names([course.title for course in colleague.courses])
        restore_button = button(_("Restore access"), key, accessible_name=accessible_name, on_click=approve)
        return Banner(text.format(name=colleague.name, courses=courses), "warning", restore_button)

    def build_restore_access_banner(self, pending: Approval) -> Banner:
        """Return a banner that asks staff to verify who gets or keeps access."""
        # Students never need these dialogs.
        from lms_desktop.views.machines.recovery_kit import build_kit_banner
        from lms_desktop.views.people.old_key_grants import build_old_key_banner

        if isinstance(pending, OldKeyReview):
            return build_old_key_banner(self, pending)
        if isinstance(pending, KitApproval):
            return build_kit_banner(self, pending)
        if isinstance(pending, ColleagueApproval):
            return self._build_colleague_banner(pending)
        student = pending.student
        title = pending.course.content.title
        restore_button = button(
            _("Restore access"),
            f"dashboard.restore_access.{pending.course.course}.{student.student}",
            accessible_name=_("Restore {name}'s access to past work in {course}").format(
                name=student.name, course=title
            ),
            on_click=lambda: self._restore_access(pending),
        )
        text = _(
            "{inviter} reset the passphrase of {name} ({date}). "
            "Check that it was {name} who used the invitation, "
            "then restore their access to {course}. Until then, they cannot open its grades or exams."
        )
        date = format_datetime(student.invited, self.context.zone, now_ms())
        text = text.format(name=student.name, inviter=student.inviter_name, date=date, course=title)
        return Banner(text, "warning", restore_button)

    def _restore_access(self, pending: RewrapApproval) -> None:
        self.context.run_in_background(self.context.rewrapper.approve(pending))
        self.refresh()

    def show_announcements(self, items: Sequence[AnnouncementRow]) -> None:
        """Show announcements at the top of the page, and mark each as seen once it has been viewed.

        An unchanged list is not rebuilt, so that frequent refreshes do not interrupt the reader.
        """
        if items == self._announcements:
            return
        self._announcements = items
        clear_layout(self._announcement_cards)
        self._announcement_panel.setVisible(bool(items))
        for item in items:
            card = AnnouncementCard(item, self.context, origin=item.course_title or self.session.school)
            card.seen.connect(lambda item=item: self.context.run_in_background(mark_seen(self.session, item)))
            self._announcement_cards.addWidget(card)


class TeachingDashboard(DashboardPage):
    """Base class for dashboards that include the courses the user teaches."""

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context, route)
        self.attention = AttentionSection(self, self.redraw)
        self._attendance_offered: Sequence[object] = ()

    def on_leave(self) -> None:
        self.attention.stop()

    def show_attendance_button(self, overview: api.InstructorOverview) -> None:
        """Show the button for taking attendance.

        It is rebuilt only if the courses have changed, so that a refresh does not close its menu.
        """
        courses = overview.attendance_courses
        offered = [(row.course, row.content) for row in courses]
        if offered != self._attendance_offered:
            self._attendance_offered = offered
            clear_layout(self._header_actions)
            if courses:
                self._header_actions.addWidget(take_attendance_button(self.context, courses))

    def build_grading_cards(self, overview: api.InstructorOverview) -> list[QWidget]:
        """Return the "To grade" card, unless there is nothing to grade or release."""
        waiting = [item for item in overview.to_grade if item.to_grade or item.drafts]
        return _list_card("to_grade", _("To grade"), waiting, self._build_grading_row, len(waiting))

    def build_class_cards(self, overview: api.InstructorOverview) -> list[QWidget]:
        """Return the cards that follow "To grade", with the most pressing first."""
        now = now_ms()
        others = [
            item for item in overview.to_grade if not (item.to_grade or item.drafts or item.is_practice)
        ]
        upcoming = [item for item in others if not has_passed(item.due, now)]
        past = [item for item in reversed(others) if has_passed(item.due, now)]
        missing = Counter(status.assignment for status in overview.missing)

        def build_row(item: GradingSummaryRow) -> RowButton:
            return self._build_grading_row(item, missing[item.assignment])

        heading = _("Unanswered messages")
        return [
            *_short_card(
                "unanswered",
                heading,
                overview.unanswered,
                self._build_question_row,
                overview.unanswered_count,
            ),
            *self.attention.build_cards(),
            *_list_card("upcoming", _("Upcoming"), upcoming, build_row),
            *_short_card("past", _("Past assignments"), past, build_row),
            *_short_card("unread", _("Unread materials"), overview.unread_materials, self._build_unread_row),
        ]

    def _build_grading_row(self, item: GradingSummaryRow, missing: int = 0) -> RowButton:
        counts = [_format_received(item)]
        if item.released:
            counts.append(ngettext("{n} released", "{n} released", item.released).format(n=item.released))
        pills = []
        if item.to_grade:
            pills.append(pill(_("{to_grade} to grade").format(to_grade=item.to_grade), "accent"))
        elif item.drafts:
            drafts = ngettext("{n} draft", "{n} drafts", item.drafts).format(n=item.drafts)
            pills.append(pill(drafts, "warning"))
        elif missing:
            pills.append(pill(ngettext("{n} overdue", "{n} overdue", missing).format(n=missing), "danger"))
        return list_row(
            f"dashboard.grade.{item.assignment}",
            item.title,
            _subtitle(item.course_title, format_due(item.due, self.zone, now_ms()), counts[0]),
            leading=self.course_icon("grading", item.course),
            trailing=tuple(pills),
            accessible_name=_("{title}, {course_title}: {to_grade} to grade, {counts}").format(
                title=item.title,
                course_title=item.course_title,
                to_grade=item.to_grade,
                counts=", ".join(counts),
            ),
            on_click=lambda: self.navigate_to(
                "coursework" if missing else "grading", item.assignment, item.title
            ),
        )

    def _build_question_row(self, card: ThreadSummary) -> QWidget:
        text = " ".join(replace_tex(card.text).split()) or card.error
        age = _("waiting {age}").format(age=card.age) if card.age else _("new")
        row = list_row(
            f"dashboard.question.{card.question}",
            text,
            _subtitle(card.name, card.course_title),
            leading=self.course_icon("question", card.course),
            trailing=(pill(card.age or _("New"), "warning"),),
            accessible_name=_("Unanswered message from {name}, {age}: {text}").format(
                name=card.name, age=age, text=text
            ),
            on_click=lambda: self.navigate_to("staff_questions", 0, _("Messages"), card.question),
        )
        link = StudentButton(self.context, f"dashboard.question_student.{card.question}")
        link.set_student(card.student, card.name)
        return with_menu(row, link)

    def _build_unread_row(self, pair: tuple[CourseRow, MaterialRow]) -> RowButton:
        course, item = pair
        title = item.content.title
        values = {"course_title": item.course_title, "read": item.readers, "students": course.students}
        return list_row(
            f"dashboard.unread.{item.material}",
            title,
            _("{course_title}  ·  read by {read} of {students}").format(**values),
            leading=self.course_icon("file", item.course),
            accessible_name=_("{title}, {course_title}: read by {read} of {students}").format(
                title=title, **values
            ),
            on_click=lambda: self.navigate_to("read_status", item.material, title),
        )


DUE_GROUP_HEADINGS = {
    DueBucket.OVERDUE: (N_("Overdue"), "danger"),
    DueBucket.TODAY: (N_("Due today"), "warning"),
    DueBucket.THIS_WEEK: (N_("Next 7 days"), "accent"),
    DueBucket.UPCOMING: (N_("Upcoming"), ""),
}


class StudentDashboard(DashboardPage):
    """Shows a student's due assignments and reviews, new materials and progress."""

    _reviews: tuple[DueReview, ...] = ()

    async def load(self) -> None:
        overview = await api.load_student_overview(self.session)
        self.show_loaded(partial(self.show_overview, overview))
        self.refresh_after(time for item in overview.due for time in item.availability.transitions)
        if not self.is_loaded:  # A power cut may have interrupted a round of practice.
            self.context.run_in_background(send_results(self.session))
        self.tasks.start(self._load_reviews(), key="reviews")

    async def _load_reviews(self) -> None:
        """Load the practice reviews that are due, and redraw the page if they have changed.

        This is separate from `load`, so that downloading a quiz cannot delay the page.
        """
        reviews = await load_due_reviews(self.session)
        if reviews != self._reviews:
            self._reviews = reviews
            self.redraw()

    def show_overview(self, overview: api.StudentOverview) -> None:
        """Rebuild the cards if the data has changed."""
        if not self.needs_render(overview, self._reviews):
            return
        self._colours = overview.colours
        self.show_announcements(overview.announcements)
        reviews = review_cards(self.context, self._reviews, self.course_icon)
        progress = [row for row in overview.progress if row.assignments or row.materials]
        cards = [
            *self._build_due_cards(overview.due, DueBucket.OVERDUE, DueBucket.TODAY),
            *reviews,  # They are due today too.
            *self._build_due_cards(overview.due, DueBucket.THIS_WEEK, DueBucket.UPCOMING),
            *self._build_empty_cards(overview),
            *_list_card("practice", _("Practice"), overview.practice, self._build_practice_row),
            *_list_card("materials", _("New materials"), overview.materials, self._build_material_row),
            *_list_card("progress", _("My progress"), progress, self._build_progress_row),
        ]
        pending = overview.pending_rewraps
        notice = pending_rewrap_text(pending, self.session.person.key)
        self.show_cards(cards, [Banner(notice, "warning")] if pending else [])

    def _build_due_cards(self, due: Sequence[SubmissionStatusRow], *groups: DueBucket) -> list[QWidget]:
        now = now_ms()
        cards = []
        for group in groups:
            heading, tone = DUE_GROUP_HEADINGS[group]
            items = [item for item in due if deadlines.due_bucket(item.due, now, self.zone) is group]
            build_row = partial(self._build_due_row, tone=tone)
            cards += _list_card(group.name.lower(), _(heading), items, build_row, len(items))
        return cards

    def _build_empty_cards(self, overview: api.StudentOverview) -> list[QWidget]:
        if not overview.progress:
            message = _("Your courses will appear here once an instructor enrols you.")
            return [Card(EmptyState("book", _("You are not enrolled in any courses"), message))]
        if overview.due or self._reviews:
            return []
        return [Banner(_("Nothing due"), "success")]

    def _build_progress_row(self, item: ProgressRow) -> RowButton:
        work = _("{submitted} of {assignments} submitted").format(
            submitted=item.submitted, assignments=item.assignments
        )
        reading = _("Materials read: {read} of {materials}").format(read=item.read, materials=item.materials)
        return list_row(
            f"dashboard.progress.{item.course}",
            item.title,
            _subtitle(work if item.assignments else "", reading),
            leading=self.course_icon("book", item.course),
            on_click=lambda: self.navigate_to("course", item.course, ""),
        )

    def _is_new(self, work: SubmissionStatusRow) -> bool:
        kinds = (InboxKind.ASSIGNMENT, InboxKind.DISCUSSION)
        announced = {entry.item.number for entry in self._inbox if entry.item.kind in kinds}
        return work.assignment in announced and not work.needs_resubmission

    def _build_practice_row(self, item: SubmissionStatusRow) -> RowButton:
        has_due_date = item.due != deadlines.NO_DUE_DATE
        return list_row(
            f"dashboard.practice.{item.assignment}",
            item.title,
            _subtitle(item.course_title, format_due(item.due, self.zone, now_ms()) if has_due_date else ""),
            leading=self.course_icon("quiz", item.course),
            on_click=lambda: self.navigate_to("assignment", item.assignment, item.course_title),
        )

    def _build_due_row(self, item: SubmissionStatusRow, tone: str) -> RowButton:
        due = format_due(item.due, self.zone, now_ms())
        if item.reason is DeadlineSource.EXTENSION:
            due = _("{due} (extended for you)").format(due=due)
        has_due_date = item.due != deadlines.NO_DUE_DATE
        badge = deadlines.format_time_left(item.due, now_ms(), self.zone) if has_due_date else ""
        if item.expects_work:  # Otherwise the note below gives the status.
            badge, tone = to_do_badge(item, now_ms(), self.zone) or (badge, tone)
        note = "" if item.expects_work else _(item.kind.wording.no_work_phrase)
        return list_row(
            f"dashboard.due.{item.assignment}",
            item.title,
            _subtitle(_("New") if self._is_new(item) else "", item.course_title, due, note),
            leading=self.course_icon(item.kind.wording.icon, item.course),
            trailing=(pill(badge, tone),) if badge else (),
            accessible_name=", ".join(filter(None, (badge, item.title, item.course_title, due))),
            on_click=lambda: self.navigate_to("assignment", item.assignment, item.course_title),
        )

    def _build_material_row(self, item: MaterialRow) -> RowButton:
        is_new = item.read is None
        title = item.content.title
        text = _("{course_title}  ·  added {ago}") if is_new else _("{course_title}  ·  updated {ago}")
        return list_row(
            f"dashboard.material.{item.material}",
            title,
            text.format(
                course_title=item.course_title, ago=format_time_ago(item.timestamp, self.zone, now_ms())
            ),
            leading=self.course_icon("file", item.course),
            trailing=() if is_new else (pill(_("Updated"), "warning"),),
            on_click=lambda: self.navigate_to("material", item.material, item.course_title, item.course),
        )


class InstructorDashboard(TeachingDashboard):
    """Shows an instructor's grading queue, unanswered questions and students who need attention."""

    async def load(self) -> None:
        pending = await self.load_approvals()
        overview = await api.load_instructor_overview(self.session)
        self.show_loaded(partial(self.show_overview, overview, pending))
        self.refresh_after(item.due for item in overview.to_grade)
        self.attention.schedule()

    def show_overview(self, overview: api.InstructorOverview, pending: Sequence[Approval]) -> None:
        """Rebuild the cards if the data has changed."""
        if not self.needs_render(overview, pending, self.attention.report):
            return
        self.show_announcements(overview.announcements)
        self._colours = overview.colours
        self.show_attendance_button(overview)
        to_grade = self.build_grading_cards(overview)
        if not (overview.to_grade or overview.has_students):
            courses_button = button(
                _("Go to &courses"),
                "dashboard.to_courses",
                kind="primary",
                on_click=lambda: self.navigate_to("courses", 0, _("Courses")),
            )
            if overview.has_courses:
                title = _("Your courses have no students yet")
                message = _("Open a course to prepare its materials and assignments, or to enrol students.")
            else:
                title = _("Get started with a course")
                message = _("Create a course, then add materials and assignments and enrol students.")
            to_grade = [Card(EmptyState("book", title, message, courses_button))]
        elif not to_grade:
            to_grade = [Banner(_("Nothing to grade"), "success")]
        notices = [self.build_restore_access_banner(rewrap) for rewrap in pending]
        self.show_cards([*to_grade, *self.build_class_cards(overview)], notices)


class AdministratorDashboard(TeachingDashboard):
    """Shows school totals, warnings and quick actions, and any courses the administrator teaches."""

    _space_warning = ""
    _access = api.AccessOverview()
    _access_changes = 0
    _access_loaded_at: int | None = None  # the value of `_access_changes` at the time

    def on_changes(self, changes: ChangeSet) -> None:
        if changes.areas & (Changes.PEOPLE | Changes.COURSES | Changes.SCHOOL):
            self._access_changes += 1
        super().on_changes(changes)

    def on_inbox_changed(self) -> None:
        """Load everything again, because no event reports an overdue backup or an offline machine."""
        self.refresh_if_idle()  # A load that is running has yet to build its cards.

    def _reload_access(self) -> None:
        self._access_changes += 1
        self.refresh()

    async def _load_access(self) -> None:
        """Check the keys of all courses, but not after every submission, because there may be hundreds."""
        changes = self._access_changes
        if changes != self._access_loaded_at:
            self._access = await api.load_access_overview(self.session)
            self._access_loaded_at = changes

    async def load(self) -> None:
        await self._load_access()
        pending = await self.load_approvals()
        overview = await api.load_administrator_overview(self.session)
        self.show_loaded(partial(self.show_overview, overview, pending))
        self.tasks.start(self._check_space(), key="free_space")
        self.attention.schedule()

    async def _check_space(self) -> None:
        """Load any warning about storage space, and redraw the page if it has changed.

        This is separate from `load`, so that a storage node that is switched off cannot delay the page.
        """
        if (warning := await load_space_warning(self.session)) != self._space_warning:
            self._space_warning = warning
            self.redraw()

    def show_overview(self, overview: api.AdministratorOverview, pending: Sequence[Approval]) -> None:
        """Rebuild the cards if the data has changed."""
        if not self.needs_render(overview, pending, self._access, self._space_warning, self.attention.report):
            return
        from lms_desktop.views.access_notices import build_access_notices  # Students never need its dialogs.

        teaching = overview.teaching
        self._colours = teaching.colours
        self.show_attendance_button(teaching)
        top = [
            *map(self.build_restore_access_banner, pending),
            *build_access_notices(self, self._access, self._reload_access),
            *self._build_notices(overview),
        ]
        cards = [
            *self.build_grading_cards(teaching),
            *self.build_class_cards(teaching),
        ]
        if overview.is_small_school:
            top.append(self._build_backup_line(overview))
        else:
            cards.append(self._build_tiles(overview))
        cards.append(self._build_actions(teaching.editable_courses))
        if overview.is_only_staff and not teaching.has_students:
            top.insert(0, self._build_setup_card())
        self.show_cards(cards, top)

    def _build_setup_card(self) -> QWidget:
        start = button(
            _("Set up your class"),
            "dashboard.class_setup",
            kind="primary",
            on_click=lambda: self.context.navigate(Route("class_setup")),
        )
        return Card(
            hbox(
                label(_("Start with a list of your students' names."), "strong", wrap=True), start, stretch=0
            )
        )

    def _build_backup_line(self, overview: api.AdministratorOverview) -> QWidget:
        """Return the line that a small school has instead of totals and advice."""
        # Students never need these dialogs.
        from lms_desktop.views.machines.machine_dialogs import ProvisioningDialog
        from lms_desktop.views.machines.stick_backup import StickBackupDialog

        def back_up() -> None:
            dialog = StickBackupDialog(self, self.context)
            dialog.finished.connect(lambda _result: self.refresh())
            dialog.open()

        if overview.machines > 1:
            text = _describe_computers(overview, self.zone)
        elif overview.last_backup_ms is None and overview.was_ever_restored:
            text = _(
                "Everything is on this computer, with no backup on another drive "
                "since the school was restored."
            )
        elif overview.last_backup_ms is None:
            text = _("Everything is on this computer, with no backup on another drive.")
        else:
            age = format_time_ago(overview.last_backup_ms, self.zone, now_ms())
            text = _("Everything is on this computer. Last backup: {age}.").format(age=age)
        stick = button(_("Back up to a USB stick"), "dashboard.back_up", kind="link", on_click=back_up)
        add = button(
            _("Add a computer"),
            "dashboard.add_computer",
            kind="link",
            on_click=lambda: ProvisioningDialog(self, self.context).open(),
        )
        return Card(hbox(label(text, "muted", wrap=True), stick, add, gap=12, stretch=0), padding=12)

    def _build_notices(self, overview: api.AdministratorOverview) -> list[QWidget]:
        """Return a banner for each page that has something to attend to."""
        advice = _(
            "You are the only administrator. If you lose your passphrase, only a registered recovery kit can "
            "appoint another. Add a second administrator on the People page."
        )
        warnings = "\n".join(
            filter(None, (self._space_warning, *overview.machine_warnings, _rejected_joins_text(overview)))
        )
        machines = "\n".join(filter(None, (warnings, _storage_advice(overview))))
        needs_deputy = overview.is_sole_administrator and not overview.is_small_school
        people = "\n".join(filter(None, (overview.retention_reminder, advice if needs_deputy else "")))
        notices = (
            (overview.backup_warning, "warning", _("&Backups"), Route("backup", 0, _("Backups"))),
            (
                machines,
                "warning" if warnings else "accent",
                _("Review computers"),
                Route("machines", 0, _("Computers")),
            ),
            (
                people,
                "warning" if overview.retention_reminder else "accent",
                _("People"),
                Route("people", 0, _("People")),
            ),
        )
        return [
            Banner(
                text,
                tone,
                button(action, f"dashboard.to_{route.name}", on_click=partial(self.context.navigate, route)),
            )
            for text, tone, action, route in notices
            if text
        ]

    def _build_tiles(self, overview: api.AdministratorOverview) -> QWidget:
        tile_layout = MasonryLayout(min_width=TILE_WIDTH)
        headings = {"people": _("People"), "machines": _("Computers")}
        for name, number, text, route in (
            ("people", str(overview.people), ngettext("person", "people", overview.people), "people"),
            ("awaiting", str(overview.awaiting_first_sign_in), _("not yet signed in"), "people"),
            (
                "online",
                _("{machines_online} of {machines}").format(
                    machines_online=overview.machines_online, machines=overview.machines
                ),
                _("computers online"),
                "machines",
            ),
            (
                "storage_nodes",
                str(overview.storage_nodes),
                ngettext("storage computer", "storage computers", overview.storage_nodes),
                "machines",
            ),
        ):
            content = vbox(label(number, "display"), label(text, "muted"), gap=2, margins=(16, 14, 16, 14))
            tile = RowButton(f"dashboard.{name}", f"{number} {text}", content, kind="tile")
            tile.clicked.connect(lambda _=False, route=route: self.navigate_to(route, 0, headings[route]))
            tile_layout.addWidget(tile)
        return wrap_layout(tile_layout)

    def _build_actions(self, courses: Sequence[CourseRow]) -> QWidget:
        new_assignments = [
            (
                f"new_assignment.{row.course}",
                _("New assignment"),
                row.content.title,
                "plus",
                Route("new_assignment", row.course, row.content.title),
            )
            for row in courses[:SHORT_LIST_ROWS]
        ]
        actions = (
            *new_assignments,
            (
                "add_people",
                _("Add people"),
                _("Invite people individually or import a roster"),
                "people",
                Route("people", 0, _("People")),
            ),
            (
                "teach",
                _("Set up a class"),
                _("Create a course and invitations from a list of names"),
                "book",
                Route("class_setup"),
            ),
            (
                "announce",
                _("Post an announcement"),
                _("Shown on everyone's Dashboard"),
                "inbox",
                Route("announcements", 0, _("Announcements")),
            ),
        )
        return ListCard("dashboard.actions", _("Quick actions"), actions, self._build_action_row)

    def _build_action_row(self, action: tuple[str, str, str, str, Route]) -> RowButton:
        name, title, text, icon_name, route = action
        lead = IconLabel(icon_name, "accent", 22)
        return list_row(
            f"dashboard.{name}", title, text, leading=lead, on_click=lambda: self.context.navigate(route)
        )


def _describe_computers(overview: api.AdministratorOverview, zone: str) -> str:
    if overview.last_backup_ms is None:
        text = _("Computers online: {online} of {total}. There is no current backup.")
        return text.format(online=overview.machines_online, total=overview.machines)
    age = format_time_ago(overview.last_backup_ms, zone, now_ms())
    text = _("Computers online: {online} of {total}. Last backup: {age}.")
    return text.format(online=overview.machines_online, total=overview.machines, age=age)


def _rejected_joins_text(overview: api.AdministratorOverview) -> str:
    count = overview.rejected_joins
    text = ngettext(
        "{n} attempt to join the school was rejected. See the Computers page.",
        "{n} attempts to join the school were rejected. See the Computers page.",
        count,
    )
    return text.format(n=count) if count else ""


def _storage_advice(overview: api.AdministratorOverview) -> str:
    count = overview.storage_nodes
    text = ngettext(
        "You have {n} storage computer. Use at least three so that the school keeps running if one fails.",
        "You have {n} storage computers. Use at least three so that the school keeps running if one fails.",
        count,
    )
    return text.format(n=count) if not overview.is_small_school and count < SAFE_STORAGE_NODES else ""
