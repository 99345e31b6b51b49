"""Long lists: what they hold is made as it is asked for, and a list that grew stays as long."""

from types import SimpleNamespace
from typing import Any, cast

import pytest
from msgspec.structs import replace
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QPushButton, QWidget

from lms_desktop.client.home.today import InstructorOverview, StudentOverview
from lms_desktop.school.announcements import Announcement, AnnouncementRow
from lms_desktop.school.courses import Course, CourseRow
from lms_desktop.school.deadlines import DAY, Reason
from lms_desktop.school.materials import Material, MaterialRow
from lms_desktop.school.standings import StandingRow, ToGradeRow
from lms_desktop.views.courses.announcements import AnnouncementCard, AnnouncementList
from lms_desktop.views.home import today
from lms_desktop.views.home.today import BESIDE
from lms_desktop.views.screen.page import Place
from lms_desktop.views.widgets.flow import Columns
from lms_desktop.views.widgets.focus import tab_order
from lms_desktop.views.widgets.formats import now_ms
from lms_desktop.views.widgets.messages import Messages
from lms_desktop.views.widgets.widgets import RowButton, named
from tests.views.gate import all_faults, cut_short, out_of_order

NOW = 1_800_000_000_000


@pytest.fixture
def context(dressed) -> Any:
    session = SimpleNamespace(person=SimpleNamespace(name="Mia Larsen"), school="Harbour School")
    return SimpleNamespace(session=session, messages=Messages(), zone="Europe/Oslo")


BLANK = StandingRow(*[None] * len(StandingRow.__struct_fields__))


def due(number: int, title: str = "Essay") -> StandingRow:
    return replace(
        BLANK,
        assignment=number,
        course=1,
        course_title="History",
        title=f"{title} {number}",
        due=now_ms() + 30 * DAY,
        reason=Reason.ASSIGNMENT,
    )


def to_grade(number: int, title: str) -> ToGradeRow:
    return ToGradeRow("History", number, title, NOW, 9, 5, 5, 0, 0)


def unread(number: int, title: str) -> tuple[CourseRow, MaterialRow]:
    """A material that three of nine have read."""
    course = CourseRow(1, 1, Course("History", "H", ""), False, 1, True, False, False, 9, 1, 1)
    return course, MaterialRow(1, "History", number, 1, Material(title), False, None, 3, NOW, NOW, number)


def home_of(*items: StandingRow) -> StudentOverview:
    return StudentOverview(items, (), (), (), (), (), ())


def rows(root: QWidget) -> list[str]:
    return [row.objectName() for row in root.findChildren(RowButton) if row.parent() is not None]


def test_today_makes_the_rows_that_are_asked_for_and_keeps_to_that(context, qtbot) -> None:
    page = named(today.StudentToday(context, Place("student")), "page.student", "Today")
    qtbot.addWidget(page)
    page.resize(900, 700)
    page.show()
    page.show_today(home_of(*map(due, range(35))))
    page._stack.setCurrentWidget(page._content)
    assert rows(page) == [f"today.due.{number}" for number in range(10)]
    more = page.findChild(QPushButton, "today.later.more")
    assert more.accessibleName() == "Show more: Later"
    assert all_faults(page) == []
    more.setFocus()
    QTest.keyClick(more, Qt.Key.Key_Return)
    assert len(rows(page)) == 20
    page.activateWindow()
    qtbot.waitUntil(lambda: page.focusWidget().objectName() == "today.due.10")
    page.show_today(home_of(*map(due, range(1, 36))))
    assert rows(page) == [f"today.due.{number}" for number in range(1, 21)]
    page.findChild(QPushButton, "today.later.more").click()
    assert len(rows(page)) == 35
    assert page.findChild(QPushButton, "today.later.more").isHidden()


def test_rows_are_whole_in_a_low_window(context, qtbot) -> None:
    page = today.InstructorToday(context, Place("instructor"))
    qtbot.addWidget(page)
    page.resize(740, 300)
    page.show()
    waiting = [to_grade(one, "Essay") for one in range(8)]
    page.show_today(InstructorOverview(tuple(waiting), (), 0, (), (), ()), ())
    page._stack.setCurrentWidget(page._content)
    qtbot.waitUntil(lambda: all(row.isVisible() for row in page.findChildren(RowButton)))
    qtbot.waitUntil(
        lambda: all(row.height() >= row.sizeHint().height() for row in page.findChildren(RowButton))
    )


def test_today_stays_as_it_is_while_only_others_have_news(context, qtbot, run, monkeypatch) -> None:
    found = home_of(due(1))

    async def look(_session: object) -> StudentOverview:
        return found

    monkeypatch.setattr(today.api, "student_today", look)
    monkeypatch.setattr("lms_desktop.views.home.today.now_ms", lambda: NOW)
    page = today.StudentToday(context, Place("student"))
    qtbot.addWidget(page)
    run(page.load())
    (row,) = page.findChildren(RowButton)
    run(page.load())
    assert page.findChildren(RowButton) == [row]
    found = home_of(due(2))
    run(page.load())
    assert rows(page) == ["today.due.2"]


def test_of_a_year_of_announcements_the_newest_are_made(context, qtbot) -> None:
    def told(number: int) -> AnnouncementRow:
        content = Announcement(f"Week {number}", "")
        return AnnouncementRow(
            number, 1, "", number, content, 1, "Omar", NOW, None, False, None, False, 0, 9, True
        )

    shown = AnnouncementList(cast(Any, SimpleNamespace(context=context, session=context.session)), 1)
    qtbot.addWidget(shown)
    shown.show_announcements(tuple(map(told, range(200))), writes=True)
    assert len(shown.findChildren(AnnouncementCard)) == 10
    shown.findChild(QPushButton, "announcements.list.more").click()
    assert len(shown.findChildren(AnnouncementCard)) == 20


def test_a_wide_window_shows_titles_whole_and_cards_side_by_side(context, qtbot) -> None:
    page = today.InstructorToday(context, Place("instructor"))
    qtbot.addWidget(page)
    page.show()
    title = "The causes of the First World War, told by five letters"
    work = [to_grade(one, f"{title} {one}") for one in range(3)]
    reading = [unread(one, f"{title} {one}") for one in range(3)]
    page.show_today(InstructorOverview(tuple(work), (), 0, (), reading, ()), ())
    page._stack.setCurrentWidget(page._content)
    for width, whole in ((800, False), (1640, True)):
        page.resize(width, 900)
        qtbot.waitUntil(lambda whole=whole: (cut_short(page) == []) == whole)


def test_tab_goes_through_today_as_it_is_read_in_either_arrangement(context, qtbot) -> None:
    page = today.InstructorToday(context, Place("instructor"))
    qtbot.addWidget(page)
    page.show()
    work = to_grade(1, "Essay")
    page.show_today(InstructorOverview((work,), (), 0, (), (unread(1, "Letters"),), ()), ())
    page._stack.setCurrentWidget(page._content)
    for width in (BESIDE - 60, BESIDE + 400):
        page.resize(width, 900)
        qtbot.waitUntil(lambda: all(row.isVisible() for row in page.findChildren(RowButton)))
        names = [widget.objectName() for widget in tab_order(page, None)]
        assert [name.rsplit(".", 1)[0] for name in names] == ["today.grade", "today.reading"]
        assert out_of_order(page) == []


def test_columns_are_as_many_as_there_is_room_for(qtbot) -> None:
    box = QWidget()
    qtbot.addWidget(box)
    parts = [QWidget() for _number in range(5)]
    for part in parts:
        part.setMinimumHeight(40)
    box.setLayout(Columns(*parts, least=300, gap=10, between=20))
    box.show()
    for width, lefts in ((400, [0]), (620, [0, 320]), (1000, [0, 340, 680])):
        box.resize(width, 500)
        qtbot.waitUntil(lambda lefts=lefts: sorted({part.x() for part in parts}) == lefts)
        assert [part.x() for part in parts[: len(lefts)]] == lefts, "in the order of reading"
        assert max(part.geometry().right() for part in parts) == width - 1
    parts[0].hide()
    qtbot.waitUntil(lambda: parts[1].x() == 0)
    assert [part.x() for part in parts[1:]] == [0, 510, 0, 510], "four stand two by two"
