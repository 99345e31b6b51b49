"""The first screen: what is due, new grades and announcements."""

import asyncio
from collections.abc import Callable

from lms_desktop.client.audit.rejected_text import has_text, load_rejected_texts
from lms_desktop.client.audit.rejections import RejectionNotice, clear_notice, load_author_notices
from lms_desktop.client.courses.announcements import list_recent_announcements
from lms_desktop.client.courses.overrides import Overrides, load_overrides
from lms_desktop.client.formatting import (
    format_day,
    format_due,
    format_full_date,
    now_ms,
)
from lms_desktop.client.grading.regrade_requests import list_recent_replies
from lms_desktop.client.overview.student_notices import (
    CHANGED_WORK,
    NEW_WORK,
    REGRADE_ANSWERED,
    REPORT_CARD_READY,
    TO_DO_HEADING,
    WorkNews,
    WorkNotice,
    count_new_items,
    describe_material,
    list_work_notices,
)
from lms_desktop.client.paper.own_scripts import describe_return, list_new_scripts
from lms_desktop.client.report_cards.own_cards import list_new_cards
from lms_desktop.client.session import Session
from lms_desktop.client.statuses import load_to_do
from lms_desktop.client.submissions.status_labels import to_do_badge
from lms_desktop.client.submissions.student_assignment import get_outbox_assignment
from lms_desktop.client.submissions.unread_assignments import load_unread_assignments
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.courses.courses import list_courses
from lms_desktop.school.courses.materials import list_unread_materials
from lms_desktop.school.courses.plan_items import ItemKind, list_plan_items
from lms_desktop.school.deadlines import NO_DUE_DATE, DeadlineSource, has_passed, to_local
from lms_desktop.school.discussions.listing import list_unread_topic_replies
from lms_desktop.school.messages.threads import list_unread_replies
from lms_desktop.school.submissions.partners import list_partner_withdrawals
from lms_desktop.school.submissions.submission_status import (
    SubmissionStatusRow,
    list_graded_assignments,
    list_student_statuses,
)
from lms_desktop.school.submissions.submissions import Submission
from lms_desktop.school.years import CURRENT_COURSES
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Content,
    Effect,
    Element,
    banner,
    button,
    call,
    card,
    course_class,
    empty,
    h,
    jump_button,
    link,
    link_button,
    part,
    pill,
    row,
    rows,
    screen,
    storable,
    storable_with_dates,
)
from lms_desktop.web.screen_cache import is_status_private, showing_work
from lms_desktop.web.screens.announcements import announcement_rows
from lms_desktop.web.screens.discussions import unread_rows
from lms_desktop.web.screens.messages import unread_row
from lms_desktop.web.screens.practice import to_do_parts

MAX_NEW_ENTRIES = 3


async def show(app: App) -> Element:
    session = await app.session()
    student = session.person.number
    now = now_ms()
    zone = session.zone
    reasons = await app.uploads.list_failures()
    notices, overrides, received, courses, recent, replies = await asyncio.gather(
        load_author_notices(session, reasons),
        load_overrides(session, CURRENT_COURSES),
        list_received(session),
        session.query(list_courses, student, scope=CURRENT_COURSES),
        list_recent_announcements(session),
        session.query(list_unread_replies, student),
    )
    accommodations = overrides.accommodations
    (cards, materials), coursework, with_grades, topic_replies, quizzes, returned = await asyncio.gather(
        asyncio.gather(list_new_cards(session), session.query(list_unread_materials, student)),
        _load_work(session, overrides, now),
        session.query(list_graded_assignments, student, accommodations, scope=CURRENT_COURSES),
        session.query(list_unread_topic_replies, student),
        _list_quizzes(session, {entry.course for entry in courses if not entry.archived}),
        _list_returned(session),
    )
    statuses, outstanding, work_notices = coursework
    news_of = {notice.status.assignment: notice.news for notice in work_notices}
    colours = {entry.course: course_class(entry.course, entry.content.colour) for entry in courses}

    def entry(
        status: SubmissionStatusRow, detail: str, symbol: str, *badges: Content, route: str = "assignment"
    ) -> Element:
        href = link(route, status.assignment)
        colour = colours.get(status.course, "")
        return row(
            status.title, f"{status.course_title}\n{detail}".strip(), href, symbol, badges, colour=colour
        )

    def work(*, is_copy: bool = False) -> Element:
        groups: dict[str, list[Element]] = {}
        for status in outstanding:
            if status.assignment not in received:
                due = format_due(status.due, zone, now)
                if status.reason is DeadlineSource.EXTENSION:
                    due += " " + _("(extended)")
                badges = _news_pill(news_of.get(status.assignment)), _badge(status, now, zone)
                badge = None if is_copy and is_status_private(status) else badges
                groups.setdefault(_period(status.due, now, zone), []).append(
                    entry(status, due, "quiz", badge, status.kind.has_attempts and pill(_("At school")))
                    if status.assignment in quizzes
                    else entry(status, due, status.kind.wording.icon, badge)
                )
        content = [rows(*group) for group in groups.items()]
        nothing = empty("check-circle", _("Nothing is due right now."))
        return h("div.stack", content or nothing, data_testid="due")

    graded = [
        entry(status, "", "grades", pill(_("New grade"), "accent"), route="grade")
        for status in with_grades
        if status.has_unread_grade and status.assignment not in returned
    ]
    unread = announcement_rows(session, (item for item in recent if item.new))
    ready = [row(_(REPORT_CARD_READY), "", link("report-card", new.slot), "file") for new in cards]
    changed = [_notice_row(notice) for notice in work_notices if notice.news is not WorkNews.NEW]
    changed += [
        row(describe_material(each), each.course_title, link("material", each.material), "file")
        for each in materials
        if each.read is not None
    ]
    messages = [unread_row(reply) for reply in replies]
    grades = [*returned.values(), *graded]
    topics = unread_rows(topic_replies)
    news = [
        *changed,
        *ready,
        *_shortened(messages, "messages", lambda n: ngettext("{n} more message", "{n} more messages", n)),
        *topics,
        *_shortened(grades, "grades", lambda n: ngettext("{n} more new grade", "{n} more new grades", n)),
        *unread,
    ]
    count = count_new_items(sum(map(len, (changed, ready, messages, topics, grades, unread))))
    earlier = rows(_("Announcements"), announcement_rows(session, (item for item in recent if not item.new)))
    more = link_button(_("All announcements"), link("announcements"), "comment")
    problems = [_rejection(notice) for notice in notices], storable(part("shell.unsent", "uploads", "answer"))
    page = screen(
        _(TO_DO_HEADING),
        bool(news) and jump_button(count, "news", "corner"),
        storable(part("due.unsent_button", "uploads")),
        bool(notices) and jump_button(format_notice_count(len(notices)), "news", "corner.danger"),
        h("div.omissions", part("draft.omissions", "changed")),
        h(
            "div.columns",
            # The list of work comes first, so that it stays in place when the live screen replaces the stored
            # copy.
            h("div.stack", storable_with_dates(work, lambda: work(is_copy=True)), storable(to_do_parts())),
            h("div.stack", problems, rows(_("What's new"), news), earlier, more, id="news"),
        ),
        subtitle=format_full_date(now, zone),
    )
    return showing_work(page, statuses)


def format_notice_count(count: int) -> str:
    return ngettext("{n} notice", "{n} notices", count).format(n=count)


async def unsent_button(app: App) -> Element | None:
    """Point to the list of work that is only on this device. Needs no connection."""
    count = len(await app.uploads.list()) + len(await app.selections.load_changed())
    text = ngettext("{n} not sent", "{n} not sent", count).format(n=count)
    return jump_button(text, "news", "corner.danger") if count else None


def _rejection(notice: RejectionNotice) -> Element:
    action = call("due.clear_rejection", rejection=str(notice.row.rejection))
    actions = h("div.actions", button(_("Clear notice"), action))
    texts = has_text(notice.row) and part("due.rejected_texts", rejection=notice.row.rejection)
    return card(notice.heading, banner(notice.text, "danger"), texts, actions)


async def rejected_texts(app: App, *, rejection: str) -> Element:
    """Give back the text of each message or post that a notice is about."""
    session = await app.session()
    notices = [each for each in await load_author_notices(session) if each.row.rejection == int(rejection)]
    texts = await load_rejected_texts(session, notices[0].rows if notices else ())
    return h("div.stack", ((h("h3", each.heading), h("p.verbatim", each.text, dir="auto")) for each in texts))


async def clear_rejection(app: App, *, rejection: str) -> Effect:
    sent = await clear_notice(await app.session(), int(rejection))
    return Effect(_("The notice will be cleared after syncing") if sent.is_pending else "")


async def list_received(session: Session) -> set[int | None]:
    """Return the assignments whose submission has reached the gateway but has not committed yet.

    This happens when too few of the school's computers are on, as at night.
    """
    items = [item for item in await session.pending() if item.kind == Submission.KIND]
    waiting = [item for item in items if not item.state.is_settled]
    return set(await asyncio.gather(*(get_outbox_assignment(session, item) for item in waiting)))


async def _list_returned(session: Session) -> dict[int, Element]:
    """Return an entry for each assignment that has a new script, or a recent reply to a regrade request."""
    scripts, replies = await asyncio.gather(list_new_scripts(session), list_recent_replies(session))
    entries = {}
    for reply in replies:
        title = _(REGRADE_ANSWERED).format(title=reply.title)
        entries[reply.assignment] = row(title, reply.course_title, link("grade", reply.assignment), "grades")
    for script in scripts:
        href = link("grade", script.assignment)
        entries[script.assignment] = row(describe_return(script), script.course_title, href, "grades")
    return entries


async def _load_work(
    session: Session, overrides: Overrides, now: int
) -> tuple[list[SubmissionStatusRow], list[SubmissionStatusRow], list[WorkNotice]]:
    """Return all of the student's current assignments, those that are to do, and the notices about them."""
    student = session.person.number
    statuses, outstanding, unread, withdrawals = await asyncio.gather(
        session.query(list_student_statuses, student, overrides.accommodations, scope=CURRENT_COURSES),
        load_to_do(session, now, overrides.accommodations),
        load_unread_assignments(session, overrides),
        session.query(list_partner_withdrawals, student),
    )
    return (
        statuses,
        outstanding,
        list_work_notices(unread.among(statuses), outstanding, withdrawals, session.zone),
    )


def _notice_row(notice: WorkNotice) -> Element:
    status = notice.status
    detail = f"{status.course_title}\n{notice.detail}".strip()
    return row(notice.heading, detail, link("assignment", status.assignment), status.kind.wording.icon)


def _news_pill(news: WorkNews | None) -> Element | None:
    if news is WorkNews.NEW:
        return pill(_(NEW_WORK), "accent")
    return pill(_(CHANGED_WORK), "warning") if news is WorkNews.CHANGED else None


def _shortened(entries: list[Element], route: str, describe: Callable[[int], str]) -> list[Element]:
    """Replace the entries after the first `MAX_NEW_ENTRIES` with a link. `describe` gives its template."""
    more = len(entries) - MAX_NEW_ENTRIES
    if more <= 1:
        return entries
    return [*entries[:MAX_NEW_ENTRIES], row(describe(more).format(n=more), "", link(route), "chevron-right")]


async def _list_quizzes(session: Session, courses: set[int]) -> set[int]:
    plans = await asyncio.gather(
        *(session.query(list_plan_items, course, session.person.number) for course in courses)
    )
    return {
        item.record for plan in plans for item in plan if item.summary and item.summary.kind is ItemKind.QUIZ
    }


def _badge(status: SubmissionStatusRow, now: int, zone: str) -> Element | None:
    badge = to_do_badge(status, now, zone)
    return None if badge is None else pill(*badge)


def _period(due: int, now: int, zone: str) -> str:
    if due == NO_DUE_DATE:
        return _("No due date")
    if has_passed(due, now):
        return _("Overdue")
    days = (to_local(due, zone).date() - to_local(now, zone).date()).days
    if days <= 1:
        day = format_day(due, zone, now)
        return day[:1].upper() + day[1:]
    return _("Next 7 days") if days <= 7 else _("Due later")
