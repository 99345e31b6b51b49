"""An instructor's dashboard, and the part of it that administrators who teach have too."""

import asyncio
from collections import Counter
from collections.abc import Sequence
from functools import partial

from PySide6.QtWidgets import QWidget

from lms_desktop.client.courses.key_rotation import (
    ColleagueApproval,
    KitApproval,
    approve_colleague,
    list_colleague_approvals,
    list_kit_approvals,
)
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.formatting import format_datetime, format_due, now_ms
from lms_desktop.client.key_sharing.rewrap import RewrapApproval
from lms_desktop.client.messages.threads import ThreadSummary
from lms_desktop.client.overview import dashboard as api
from lms_desktop.client.people.old_key_grants import OldKeyReview, list_old_key_reviews
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.deadlines import has_passed
from lms_desktop.school.submissions.submission_status import GradingSummaryRow
from lms_desktop.text.tex_text import replace_tex
from lms_desktop.views.attendance.dashboard_button import take_attendance_button
from lms_desktop.views.dashboard.page import DashboardPage
from lms_desktop.views.dashboard.rows import (
    Meter,
    dashboard_row,
    join_details,
    list_cards,
    quiet_card,
    short_cards,
)
from lms_desktop.views.dashboard.tiles import CourseSummary, NextItem, TileAction
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.screen.student_links import StudentButton
from lms_desktop.views.students.attention import AttentionSection
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    EmptyState,
    RowButton,
    button,
    clear_layout,
    hbox,
    label,
    pill,
    wrap_layout,
)
from lms_desktop.views.widgets.lists import with_menu

Approval = RewrapApproval | ColleagueApproval | KitApproval | OldKeyReview

GRADING_STAGES = ((N_("Released"), "success"), (N_("Draft"), "warning"), (N_("To grade"), "accent"))
"""The name and colour of each part of a grading row's bar."""
MAX_MESSAGE_CHARS = 80


def _format_received(item: GradingSummaryRow) -> str:
    if item.expects_work:
        text = _("{submitted} of {enrolled} submitted")
    elif item.kind.has_scripts and item.submitted:
        text = _("{submitted} of {enrolled} scanned")
    else:
        return _(item.kind.wording.no_work_phrase)
    return text.format(submitted=item.submitted, enrolled=item.enrolled)


def _build_legend() -> QWidget:
    legend = hbox(gap=6, margins=(12, 4, 12, 8))
    for name, role in GRADING_STAGES:
        swatch = Meter([(1, role)], 1)
        swatch.setFixedWidth(14)
        legend.addWidget(swatch)
        legend.addWidget(label(_(name), "small"))
        legend.addSpacing(6)
    legend.addStretch(1)
    return wrap_layout(legend)


class TeachingDashboard(DashboardPage):
    """Base class for dashboards that include the courses the user teaches."""

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context, route)
        self.attention = AttentionSection(self, self.redraw)
        self._attendance_offered: Sequence[object] = ()

    def on_leave(self) -> None:
        self.attention.stop()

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
        # Rarely needed, and slow to import.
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

    def show_teaching(self, overview: api.InstructorOverview) -> None:
        """Show the course tiles and the button for taking attendance."""
        self.show_courses(overview.courses, partial(self._summarize, overview))
        self._show_attendance_button(overview)

    def _summarize(self, overview: api.InstructorOverview, course: CourseRow) -> CourseSummary:
        upcoming = (
            item
            for item in overview.to_grade
            if item.course == course.course and not (item.is_practice or has_passed(item.due, now_ms()))
        )
        # Work to submit comes first, because it has progress to show.
        item = min(upcoming, key=lambda item: not item.expects_work, default=None)
        next_item = None
        if item is not None:
            route = Route("grading", item.assignment, item.title)
            next_item = NextItem(item.title, format_due(item.due, self.zone, now_ms()), route)
        students = ngettext("{n} student", "{n} students", course.students).format(n=course.students)
        return CourseSummary(
            course.course,
            course.content.title,
            subtitle=course.content.code,
            colour=self.course_colour(course.course),
            next_item=next_item,
            idle_text=_("Nothing due") if course.students else _("No students yet"),
            done=item.submitted if item else 0,
            total=item.enrolled if item and item.expects_work else 0,
            status=_format_received(item) if item and item.expects_work else students,
            action=TileAction(_("New assignment"), "plus", "new_assignment") if course.is_staff else None,
        )

    def _show_attendance_button(self, overview: api.InstructorOverview) -> None:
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

    def build_work_cards(self, overview: api.InstructorOverview) -> list[QWidget]:
        """Return "To grade", followed by the upcoming and past assignments that need no grading."""
        now = now_ms()
        waiting = [item for item in overview.to_grade if item.to_grade or item.drafts]
        others = [
            item for item in overview.to_grade if not (item.to_grade or item.drafts or item.is_practice)
        ]
        upcoming = [item for item in others if not has_passed(item.due, now)]
        past = [item for item in reversed(others) if has_passed(item.due, now)]
        missing = Counter(status.assignment for status in overview.missing)

        def build_row(item: GradingSummaryRow) -> RowButton:
            return self._build_grading_row(item, missing[item.assignment])

        cards: list[QWidget] = []
        for card in list_cards(
            "to_grade", _("To grade"), waiting, self._build_grading_row, count=len(waiting)
        ):
            card.body.addWidget(_build_legend())
            cards.append(card)
        if not waiting and overview.has_students:
            cards.append(quiet_card("check-circle", "success", _("Nothing to grade")))
        return [
            *cards,
            *list_cards("upcoming", _("Upcoming"), upcoming, build_row),
            *short_cards("past", _("Past assignments"), past, build_row),
        ]

    def build_news_cards(self, overview: api.InstructorOverview) -> list[QWidget]:
        """Return the unanswered messages, and last, because it loads late, who needs attention."""
        messages = short_cards(
            "unanswered",
            _("Unanswered messages"),
            overview.unanswered,
            self._build_question_row,
            overview.unanswered_count,
        )
        return [*messages, *self.attention.build_cards()]

    def _build_grading_row(self, item: GradingSummaryRow, missing: int = 0) -> RowButton:
        received = _format_received(item)
        drafts = ngettext("{n} draft", "{n} drafts", item.drafts).format(n=item.drafts)
        released = ngettext("{n} released", "{n} released", item.released).format(n=item.released)
        counts = ", ".join(
            filter(None, (received, drafts if item.drafts else "", released if item.released else ""))
        )
        badge = None
        if item.to_grade:
            badge = pill(_("{to_grade} to grade").format(to_grade=item.to_grade), "accent")
        elif item.drafts:
            badge = pill(drafts, "warning")
        elif missing:
            badge = pill(ngettext("{n} overdue", "{n} overdue", missing).format(n=missing), "danger")
        meter = None
        if item.to_grade or item.drafts:
            stages = zip((item.released, item.drafts, item.to_grade), GRADING_STAGES, strict=True)
            meter = Meter([(count, role) for count, (_name, role) in stages], item.enrolled)
        row = dashboard_row(
            f"grade.{item.assignment}",
            self.course_icon("grading", item.course),
            item.title,
            join_details(item.course_title, format_due(item.due, self.zone, now_ms()), received),
            badge=badge,
            meter=meter,
            accessible_name=_("{title}, {course_title}: {to_grade} to grade, {counts}").format(
                title=item.title, course_title=item.course_title, to_grade=item.to_grade, counts=counts
            ),
            on_click=lambda: self.navigate_to(
                "coursework" if missing else "grading", item.assignment, item.title
            ),
        )
        row.setToolTip(counts)
        return row

    def _build_question_row(self, card: ThreadSummary) -> QWidget:
        text = " ".join(replace_tex(card.text).split()) or card.error
        if card.is_call_for_help:  # A student at the teacher's desk must not read it in passing.
            text = _("Private message")
        age = _("waiting {age}").format(age=card.age) if card.age else _("new")
        row = dashboard_row(
            f"question.{card.question}",
            self.course_icon("question", card.course),
            text if len(text) <= MAX_MESSAGE_CHARS else f"{text[:MAX_MESSAGE_CHARS].rstrip()}…",
            join_details(card.name, card.course_title, age),
            accessible_name=_("Unanswered message from {name}, {age}: {text}").format(
                name=card.name, age=age, text=text
            ),
            on_click=lambda: self.navigate_to("staff_questions", 0, _("Messages"), card.question),
        )
        link = StudentButton(self.context, f"dashboard.question_student.{card.question}")
        link.set_student(card.student, card.name)
        return with_menu(row, link)


class InstructorDashboard(TeachingDashboard):
    """Shows an instructor's grading queue, unanswered questions and students who need attention."""

    async def load(self) -> None:
        pending = await self.load_approvals()
        overview = await api.load_instructor_overview(self.session, self.shown_announcement_ids)
        self.show_loaded(partial(self.show_overview, overview, pending))
        self.refresh_after(item.due for item in overview.to_grade)
        if not self.is_loaded:
            await asyncio.sleep(0)  # Building the cards and laying them out would together stall the window.
        self.attention.schedule()

    def show_overview(self, overview: api.InstructorOverview, pending: Sequence[Approval]) -> None:
        """Rebuild the cards if the data has changed."""
        if not self.needs_render(overview, pending, self.attention.report):
            return
        self.show_announcements(overview.announcements)
        self.show_teaching(overview)
        work = self.build_work_cards(overview) or [self._build_getting_started(overview)]
        notices = [self.build_restore_access_banner(approval) for approval in pending]
        self.show_cards(work, self.build_news_cards(overview), notices)

    def _build_getting_started(self, overview: api.InstructorOverview) -> QWidget:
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
        return Card(EmptyState("book", title, message, courses_button))
