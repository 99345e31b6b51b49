"""School and course announcements."""

from collections.abc import Iterable

from lms_desktop.client.courses import announcements as api
from lms_desktop.client.formatting import format_time_ago, now_ms
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.announcements import AnnouncementRow
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Element,
    card,
    empty,
    joined,
    link,
    not_found_error,
    pill,
    row,
    rows,
    screen,
    seen_marker,
)
from lms_desktop.web.rich_text import render_content


async def show_all(app: App, course: int = 0) -> Element:
    session = await app.session()
    items = [item for item in await api.list_own_announcements(session) if course in (0, item.course)]
    listed = rows("", announcement_rows(session, items)) or empty("comment", _("No announcements yet"))
    return screen(_("Announcements"), listed, back=link(""))


async def show(app: App, announcement: int) -> Element:
    session = await app.session()
    item = await _find(session, announcement)
    seen = seen_marker("announcements.mark_seen", announcement=announcement, revision=item.revision)
    return screen(
        item.content.title,
        item.content.text and card("", render_content(item.content.text, item.course)),
        item.new and seen,
        subtitle=joined(item.author_name, _byline(session, item)),
        back=link("announcements"),
        course=item.course,
    )


async def mark_seen(app: App, *, announcement: str, revision: str) -> None:
    session = await app.session()
    item = await _find(session, int(announcement))
    if item.revision == int(revision):  # Otherwise it was edited after the screen was built.
        await api.mark_seen(session, item)


async def _find(session: Session, announcement: int) -> AnnouncementRow:
    for item in await api.list_own_announcements(session):
        if item.announcement == announcement:
            return item
    raise not_found_error()


def announcement_rows(session: Session, items: Iterable[AnnouncementRow]) -> list[Element]:
    def entry(item: AnnouncementRow) -> Element:
        href = link("announcement", item.announcement)
        badge = item.new and pill(api.describe_unread(item), "accent")
        return row(item.content.title, _byline(session, item), href, "comment", badge)

    return list(map(entry, items))


def _byline(session: Session, item: AnnouncementRow) -> str:
    return joined(
        item.course_title or session.school, format_time_ago(item.timestamp, session.zone, now_ms())
    )
