"""A page's notices share one area, in order of importance, and leave the page to its content."""

from collections.abc import Callable

import pytest
from PySide6.QtWidgets import QListWidget, QWidget

from lms_desktop.views.widgets.common import Banner
from lms_desktop.views.widgets.notice_area import ContentWithNotices, critical
from tests.views.barrier import wait_for_layout
from tests.views.runner import Runner, find

ShowPage = Callable[..., ContentWithNotices]


@pytest.fixture
def show_page(qtbot, run: Runner) -> ShowPage:
    def show(*notices: QWidget) -> ContentWithNotices:
        page = ContentWithNotices(QListWidget(), *notices)
        qtbot.addWidget(page)
        page.resize(800, 700)
        page.show()
        run(wait_for_layout())
        return page

    return show


def shown_notices(page: QWidget, run: Runner) -> list[str]:
    run(wait_for_layout())
    banners = [banner for banner in page.findChildren(Banner) if banner.isVisible()]
    return [banner.text() for banner in sorted(banners, key=lambda item: item.mapTo(page, item.pos()).y())]


def test_lost_work_and_errors_come_first_and_are_never_folded(show_page: ShowPage, run: Runner) -> None:
    page = show_page(
        Banner("Tip"),
        Banner("No backup", "warning"),
        Banner("Disk failed", "danger"),
        critical(Banner("Work is missing", "warning")),
        critical(Banner("A grade changed")),
    )
    serious = ["Work is missing", "A grade changed", "Disk failed"]
    assert shown_notices(page, run) == serious
    more = find(page, "notices.more")
    assert more.accessibleName() == "2 more notices"
    more.click()
    assert shown_notices(page, run) == [*serious, "No backup", "Tip"]


def test_folded_notice_appears_when_an_earlier_one_is_resolved(show_page: ShowPage, run: Runner) -> None:
    first = Banner("First", "warning")
    page = show_page(first, Banner("Second", "warning"), Banner("Third"))
    assert shown_notices(page, run) == ["First", "Second"]
    first.set_message("")
    assert shown_notices(page, run) == ["Second", "Third"]
    assert not page.findChild(QWidget, "notices.more").isVisible()


def test_short_page_shows_one_warning(show_page: ShowPage, run: Runner) -> None:
    page = show_page(Banner("First", "warning"), Banner("Second", "warning"))
    page.resize(800, 400)
    assert shown_notices(page, run) == ["First"]


def test_notice_moves_up_when_it_becomes_an_error(show_page: ShowPage, run: Runner) -> None:
    last = Banner("Checking")
    page = show_page(Banner("First"), Banner("Second"), last)
    last.set_message("Check failed", "danger")
    assert shown_notices(page, run) == ["Check failed", "First"]


def test_notices_take_their_space_from_the_list_and_give_it_back(show_page: ShowPage, run: Runner) -> None:
    page = show_page(Banner())
    rows = page.findChild(QListWidget)
    assert rows.height() == page.height()
    notice = Banner("No backup", "warning")
    page.set_notices([notice])
    assert shown_notices(page, run) == ["No backup"]
    assert notice.visibleRegion().boundingRect() == notice.rect()
    assert rows.geometry().bottom() < notice.mapTo(page, notice.rect().topLeft()).y()
    page.set_notices([])
    assert shown_notices(page, run) == []
    assert rows.height() == page.height()
