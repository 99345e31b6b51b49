"""Long lists build their rows lazily and stay expanded across refreshes."""

from types import SimpleNamespace
from typing import Any, cast
from unittest.mock import AsyncMock, Mock

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QPushButton, QWidget

from lms_desktop.client.courses.overrides import Overrides
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.overview.dashboard import InstructorOverview, StudentOverview
from lms_desktop.client.overview.inbox import InboxItem, InboxKind
from lms_desktop.client.students.attention import AttentionTracker
from lms_desktop.school.courses.announcements import Announcement, AnnouncementRow
from lms_desktop.school.courses.assignments import SubmissionType
from lms_desktop.school.courses.courses import Course, CourseRow
from lms_desktop.school.deadlines import DAY, DeadlineSource
from lms_desktop.school.submissions.submission_status import GradingSummaryRow, SubmissionStatusRow
from lms_desktop.views.courses.announcements import AnnouncementCard, AnnouncementList
from lms_desktop.views.dashboard import student
from lms_desktop.views.dashboard.student import StudentDashboard
from lms_desktop.views.dashboard.teaching import InstructorDashboard
from lms_desktop.views.screen.page import InboxEntry, Route
from lms_desktop.views.widgets.common import RowButton, named
from lms_desktop.views.widgets.layouts import MasonryLayout
from lms_desktop.views.widgets.notifications import Notifier
from lms_desktop.views.widgets.reading_order import tab_order
from lms_desktop.views.widgets.theme import theme
from tests.views.accessibility import find_accessibility_problems, find_tab_order_problems
from tests.views.runner import visible_text

NOW = 1_800_000_000_000


@pytest.fixture
def context(themed_app) -> Any:
    session: Any = SimpleNamespace(person=SimpleNamespace(name="Mia Larsen", key=1), school="Harbour School")
    attention = AttentionTracker(session)
    return SimpleNamespace(session=session, messages=Notifier(), zone="Europe/Oslo", attention=attention)


BLANK = SubmissionStatusRow(*[None] * len(SubmissionStatusRow.__struct_fields__))


def due(number: int, title: str = "Essay") -> SubmissionStatusRow:
    return replace(
        BLANK,
        assignment=number,
        course=1,
        course_title="History",
        title=f"{title} {number}",
        due=now_ms() + 30 * DAY,
        reason=DeadlineSource.ASSIGNMENT,
        submission_type=SubmissionType.FILES,
    )


def to_grade(number: int, title: str) -> GradingSummaryRow:
    return GradingSummaryRow("History", number, title, NOW, 9, 5, 5, 0, 0)


def make_overview(*items: SubmissionStatusRow) -> StudentOverview:
    return StudentOverview(items, Overrides((), {}), items, (), (), (), (), (), ())


def rows(root: QWidget) -> list[str]:
    return [row.objectName() for row in root.findChildren(RowButton) if row.parent() is not None]


def test_dashboard_builds_rows_on_demand_and_stays_expanded(context, qtbot) -> None:
    page = named(StudentDashboard(context, Route("student")), "page.student", "Dashboard")
    qtbot.addWidget(page)
    page.resize(900, 700)
    page.show()
    page.show_overview(make_overview(*map(due, range(35))))
    page._stack.setCurrentWidget(page._content)
    assert rows(page) == [f"dashboard.due.{number}" for number in range(10)]
    more = page.findChild(QPushButton, "dashboard.to_do.more")
    assert more.accessibleName() == "Show more: To do"
    assert find_accessibility_problems(page) == []
    more.setFocus()
    QTest.keyClick(more, Qt.Key.Key_Return)
    assert len(rows(page)) == 20
    page.activateWindow()
    qtbot.waitUntil(lambda: page.focusWidget().objectName() == "dashboard.due.10")
    page.show_overview(make_overview(*map(due, range(1, 36))))
    assert rows(page) == [f"dashboard.due.{number}" for number in range(1, 21)]
    page.findChild(QPushButton, "dashboard.to_do.more").click()
    assert len(rows(page)) == 35
    assert page.findChild(QPushButton, "dashboard.to_do.more").isHidden()


def test_a_backlog_does_not_hide_what_is_due_next(context, qtbot) -> None:
    page = StudentDashboard(context, Route("student"))
    qtbot.addWidget(page)
    overdue = [replace(due(number), due=now_ms() - DAY) for number in range(12)]
    page.show_overview(make_overview(*overdue, due(99)))
    assert rows(page)[-1] == "dashboard.due.99"


def test_rows_keep_their_height_in_short_window(context, qtbot) -> None:
    page = InstructorDashboard(context, Route("instructor"))
    qtbot.addWidget(page)
    page.resize(740, 300)
    page.show()
    ungraded = [to_grade(number, "Essay") for number in range(8)]
    page.show_overview(InstructorOverview(tuple(ungraded), (), 0, (), ()), ())
    page._stack.setCurrentWidget(page._content)
    qtbot.waitUntil(lambda: all(row.isVisible() for row in page.findChildren(RowButton)))
    qtbot.waitUntil(
        lambda: all(
            row.height() >= row.heightForWidth(row.width()) > 0 for row in page.findChildren(RowButton)
        )
    )


def test_dashboard_is_not_rebuilt_for_unchanged_data(context, qtbot, run, monkeypatch) -> None:
    overview = make_overview(due(1))

    async def load_overview(*_arguments: object) -> StudentOverview:
        return overview

    monkeypatch.setattr(student.api, "load_student_overview", load_overview)
    monkeypatch.setattr(student, "load_due_reviews", AsyncMock(return_value=()))
    monkeypatch.setattr(student, "send_results", Mock())
    context.run_in_background = Mock()
    monkeypatch.setattr("lms_desktop.views.dashboard.page.now_ms", lambda: NOW)
    page = StudentDashboard(context, Route("student"))
    qtbot.addWidget(page)
    run(page.load())
    (row,) = page.findChildren(RowButton)
    run(page.load())
    assert page.findChildren(RowButton) == [row]
    overview = make_overview(due(2))
    run(page.load())
    assert rows(page) == ["dashboard.due.2"]


def test_announcement_list_builds_only_first_page(context, qtbot) -> None:
    def make_announcement(number: int) -> AnnouncementRow:
        content = Announcement(f"Week {number}", "")
        return AnnouncementRow(
            number, 1, "", number, content, 1, "Omar", NOW, None, False, None, False, 0, 9, True
        )

    announcement_list = AnnouncementList(
        cast(Any, SimpleNamespace(context=context, session=context.session)), 1
    )
    qtbot.addWidget(announcement_list)
    announcement_list.show_announcements(tuple(map(make_announcement, range(200))), can_edit=True)
    assert len(announcement_list.findChildren(AnnouncementCard)) == 10
    announcement_list.findChild(QPushButton, "announcements.list.more").click()
    assert len(announcement_list.findChildren(AnnouncementCard)) == 20


@pytest.mark.parametrize("width", [780, 1670])  # the page in windows of 1024 and 1920 pixels
@pytest.mark.parametrize("count", [1, 4, 12])
def test_every_course_and_the_first_work_are_in_view(context, qtbot, width: int, count: int) -> None:
    title = "The causes of the First World War, told by five old letters."
    courses = [
        CourseRow(number, 1, Course(title, "H", ""), False, 1, True, False, False, 9, 1, 1)
        for number in range(count)
    ]
    page = named(InstructorDashboard(context, Route("instructor")), "page.instructor", "Dashboard")
    qtbot.addWidget(page)
    theme.apply_to(page)
    page.resize(width, 680)
    page.show()
    page.show_overview(InstructorOverview([to_grade(1, title)], (), 0, (), (), courses), ())
    page._stack.setCurrentWidget(page._content)
    assert find_accessibility_problems(page) == []
    assert all(row.height() >= row.heightForWidth(row.width()) for row in page.findChildren(RowButton))
    names = [f"dashboard.new_assignment.{number}" for number in range(count)]
    for name in (*names, "dashboard.grade.1"):
        control = page.findChild(QPushButton, name)
        assert control.visibleRegion().boundingRect() == control.rect(), name
    assert title in visible_text(page.findChild(QPushButton, "dashboard.grade.1"))


def test_dashboard_tab_order_follows_reading_order_at_any_width(context, qtbot) -> None:
    page = InstructorDashboard(context, Route("instructor"))
    qtbot.addWidget(page)
    page.show()
    ungraded = to_grade(1, "Essay")
    item = InboxItem(InboxKind.LATE, "late", "A late submission", "History")
    page.set_inbox([InboxEntry(item, "Late", "warning", is_notification=True)])
    page.show_overview(InstructorOverview((ungraded,), (), 0, (), ()), ())
    page._stack.setCurrentWidget(page._content)
    for width in (700, 1160):
        page.resize(width, 900)
        qtbot.waitUntil(lambda: all(row.isVisible() for row in page.findChildren(RowButton)))
        names = [widget.objectName() for widget in tab_order(page, None)]
        assert [name.rsplit(".", 1)[0] for name in names] == ["dashboard.grade", "dashboard.notification"]
        assert find_tab_order_problems(page) == []


def test_column_count_adapts_to_width(qtbot) -> None:
    box = QWidget()
    qtbot.addWidget(box)
    cards = [QWidget() for _number in range(5)]
    for card in cards:
        card.setMinimumHeight(40)
    box.setLayout(MasonryLayout(*cards, min_width=300, gap=10, column_gap=20))
    box.show()
    for width, lefts in ((400, [0]), (620, [0, 320]), (1000, [0, 340, 680])):
        box.resize(width, 500)
        qtbot.waitUntil(lambda lefts=lefts: sorted({card.x() for card in cards}) == lefts)
        assert [card.x() for card in cards[: len(lefts)]] == lefts, "cards must be in reading order"
        assert max(card.geometry().right() for card in cards) == width - 1
    cards[0].hide()
    qtbot.waitUntil(lambda: cards[1].x() == 0)
    assert [card.x() for card in cards[1:]] == [0, 510, 0, 510], "four cards must form a 2 x 2 grid"
