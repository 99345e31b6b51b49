"""The student's Grades page: assignments, feedback, grade history and course totals."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from lms_desktop.client.gradebook.own_totals import load_own_totals
from lms_desktop.client.grading import own_grades as api
from lms_desktop.client.grading.grade_revisions import HistoryEntry, load_grade_history
from lms_desktop.client.grading.own_grades import format_score, status_badge
from lms_desktop.client.report_cards.own_cards import OwnCard, load_own_cards
from lms_desktop.client.submissions.labels import assignment_badge
from lms_desktop.client.submissions.student_assignment import (
    AssignmentDetails,
    load_assignment_details,
    mark_grade_seen,
)
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.submissions.work_status import WorkState
from lms_desktop.views.grade_changes.change_history import history_card
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.submissions.assignment_page import grade_card
from lms_desktop.views.submissions.rubric_card import rubric_card
from lms_desktop.views.submissions.sync_status import PendingRewrapBanner
from lms_desktop.views.viewer.file_actions import FileActions
from lms_desktop.views.widgets.common import (
    Card,
    MenuEntry,
    ScrollPage,
    button,
    clear_layout,
    escape_mnemonics,
    hbox,
    label,
    list_row,
    make_splitter,
    menu_button,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.tables import Column, Table

MAX_TOTALS_HEIGHT = 220
MIN_SIDE_PANEL_WIDTH = 320
MAX_SIDE_PANEL_WIDTH = 480


class GradesPage(Page):
    """Lists the signed-in student's assignments and released grades."""

    reload_on = Changes.GRADES | Changes.SUBMISSIONS | Changes.ASSIGNMENTS

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._files = FileActions(self, context, self.tasks)
        self._rewrap_banner = PendingRewrapBanner(context, self.tasks)
        self.table: Table[api.StudentGradeEntry] = Table(
            "grades.list",
            _("My grades"),
            [
                Column(_("Assignment"), lambda item: item.title, strong=True),
                Column(_("Course"), lambda item: item.course_title, 170, muted=True),
                Column(
                    _("Points"),
                    format_score,
                    100,
                    right=True,
                    key=lambda item: -1 if item.earned is None else item.earned,
                ),
                Column("", lambda item: status_badge(item)[0], 140, tone=lambda item: status_badge(item)[1]),
            ],
            identity=lambda item: item.assignment,
        )
        self.table.row_selected.connect(self._on_select)
        self.table.row_activated.connect(self._open)
        self._detail = vbox(gap=14)
        self._totals = ScrollPage(padding=0)
        self._totals.hide()
        side = ScrollPage(padding=0, gap=14)
        side.setMaximumWidth(MAX_SIDE_PANEL_WIDTH)
        side.body.addLayout(self._detail)
        side.body.addStretch(1)
        side.setMinimumWidth(MIN_SIDE_PANEL_WIDTH)
        panes = (wrap_layout(vbox(self.table, self._rewrap_banner, self._totals, gap=14, stretch=0)), side)
        splitter = make_splitter("grades.split", _("Grades and details"), *panes, sizes=[690, 330], gap=16)
        self._cards = hbox()
        self._shown_cards: Sequence[OwnCard] = []
        content = wrap_layout(
            vbox(
                hbox(label(_("Grades"), "display"), None, self._cards),
                splitter,
                gap=14,
                margins=(24, 24, 24, 20),
                stretch=1,
            )
        )
        self.set_content(content)

    async def load(self) -> None:
        """Load the student's grades and totals."""
        self.show_grades(await api.load_own_grades(self.session))
        self._rewrap_banner.refresh()
        self.tasks.start(self._load_totals(), key="totals")
        self._show_cards(await load_own_cards(self.session))

    def _show_cards(self, cards: Sequence[OwnCard]) -> None:
        entries: list[MenuEntry] = [
            (
                str(number),
                "file",
                escape_mnemonics(card.title),
                partial(self.context.navigate, Route("report_card", card.row.slot, card.title)),
            )
            for number, card in enumerate(cards)
        ]
        if cards != self._shown_cards:
            self._shown_cards = cards
            clear_layout(self._cards)
            if entries:
                self._cards.addWidget(menu_button("grades.cards", _("&Report cards"), entries))

    async def _load_totals(self) -> None:
        rows = [
            list_row(
                f"grades.total.{number}",
                own.title,
                own.terms,
                trailing=(label(own.total, "strong"),),
                accessible_name=", ".join(filter(None, (own.title, own.total, own.terms))),
                on_click=partial(self.context.navigate, Route("course_grades", own.course.course, own.title)),
            )
            for number, own in enumerate(await load_own_totals(self.session))
        ]
        clear_layout(self._totals.body)
        self._totals.setVisible(bool(rows))
        if rows:
            heading = hbox(label(_("Course totals"), "section"), margins=(12, 10, 12, 4))
            card = Card(heading, *rows, gap=0, padding=4)
            self._totals.body.addWidget(card)
            card.show()  # so that it is styled before it is measured
            self._totals.setFixedHeight(min(card.sizeHint().height(), MAX_TOTALS_HEIGHT))

    def show_grades(self, entries: tuple[api.StudentGradeEntry, ...]) -> None:
        """Fill the table, keeping the selection or else selecting the first unread grade."""
        self.table.set_rows(entries)
        current = self.table.selected_row()
        if current is not None:
            self._on_select(current)
        elif entries:
            candidates = [item for item in entries if item.has_unread_grade] or list(entries)
            self.table.select(candidates[0].assignment)
        else:
            clear_layout(self._detail)
            message = label(_("Grades will appear here once released."), "muted", wrap=True)
            self._detail.addWidget(Card(label(_("No assignments yet"), "strong", wrap=True), message, gap=4))

    def _on_select(self, item: api.StudentGradeEntry | None) -> None:
        if item is not None:
            self.tasks.start(self._load_detail(item), key="detail")

    def _open(self, item: api.StudentGradeEntry) -> None:
        self.context.navigate(Route("assignment", item.assignment, item.course_title))

    async def _load_detail(self, item: api.StudentGradeEntry) -> None:
        details = await load_assignment_details(self.session, assignment=item.assignment)
        history: tuple[HistoryEntry, ...] = ()
        if details.grade is not None:
            history = await load_grade_history(
                self.session, assignment=item.assignment, student=self.session.person.number
            )
        self.show_detail(details, history)
        if details.deadline.status.has_unread_grade:
            await mark_grade_seen(self.session, assignment=item.assignment)

    def show_detail(self, details: AssignmentDetails, history: tuple[HistoryEntry, ...]) -> None:
        """Show one assignment's grade, feedback and history."""
        clear_layout(self._detail)
        status = details.deadline.status
        open_button = button(
            _(status.kind.wording.open_action),
            "grades.open",
            icon_name=status.kind.wording.icon,
            on_click=lambda: self.context.navigate(
                Route("assignment", status.assignment, status.course_title)
            ),
        )
        self._detail.addLayout(hbox(open_button, None))
        self._detail.addWidget(label(details.row.content.title, "section", wrap=True))
        if details.grade is not None:
            self._detail.addWidget(grade_card(details.grade, self.context, self._files))
            if details.grade.content.rubric is not None:
                self._detail.addWidget(rubric_card(details.grade.content.rubric))
        else:
            self._detail.addWidget(_ungraded_card(details))
        if len(history) > 1:
            self._detail.addWidget(history_card(history, self.context.zone))


def _ungraded_card(details: AssignmentDetails) -> Card:
    """Build a card that says where work without a released grade stands."""
    deadline = details.deadline
    if deadline.held_text():
        text = deadline.held_text()
    elif deadline.status.is_practice:
        text = _("Practice quizzes are not graded.")
    elif deadline.status.is_ungraded_topic:
        text = _("This discussion is not graded.")
    elif deadline.work.state in (WorkState.EXEMPT, WorkState.NOT_ASSIGNED):
        text = deadline.late_policy_text()
    elif deadline.work.is_received:
        text = _("Your grade will appear here once it is released.")
    elif deadline.has_due_date:
        text = _("Due {due_text}.").format(due_text=deadline.due_text)
    else:
        text = _("No due date")
    status, _tone = assignment_badge(details)
    return Card(label(status, "strong", wrap=True), label(text, "muted", wrap=True), gap=4)
