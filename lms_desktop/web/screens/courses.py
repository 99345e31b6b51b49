"""The list of courses, a course's plan, and its pages, files and links."""

import asyncio
from functools import partial

from lms_desktop.client.courses.course import get_material, list_courses, open_material
from lms_desktop.client.courses.plan import Plan, PlanItem, count_progress, load_plan
from lms_desktop.client.courses.versions import get_stored_files
from lms_desktop.client.courses.years import group_by_year
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.plan.plan_labels import PlanLabels, format_progress, item_icon, link_host
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.years import with_year
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Content,
    Element,
    card,
    course_class,
    empty,
    h,
    icon,
    joined,
    link,
    link_button,
    not_found_error,
    part,
    pill,
    row,
    rows,
    screen,
    storable,
    storable_with_dates,
)
from lms_desktop.web.rich_text import external_link, render_content
from lms_desktop.web.screen_cache import showing_work, storable_badges
from lms_desktop.web.screens import assignment, offline
from lms_desktop.web.screens.due import list_received
from lms_desktop.web.screens.files import FilesAddress, Origin, list_or_preview
from lms_desktop.web.screens.report_cards import list_cards


async def show_all(app: App) -> Element:
    courses = await list_courses(await app.session(), archived=True)
    active = group_by_year(course for course in courses if not course.archived)
    past = group_by_year((course for course in courses if course.archived), newest_first=True)
    current = [
        rows(name if len(active) > 1 else "", map(course_row, group)) for name, group in active.items()
    ]
    archived = [rows(with_year(_("Archived"), name), map(course_row, group)) for name, group in past.items()]
    sections = [*(current or [empty("book", _("No courses yet"))]), *archived]
    return screen(_("Courses"), *map(storable, sections))


def course_row(course: CourseRow, route: str = "course", symbol: str = "book") -> Element:
    content = course.content
    colour = course_class(course.course, course.content.colour)
    return row(content.title, content.code, link(route, course.course), symbol, colour=colour)


async def show(app: App, course: int) -> Element:
    session = await app.session()
    plan, received = await asyncio.gather(load_plan(session, course), list_received(session))
    content = plan.course.content
    announcements = link_button(_("Announcements"), link("announcements", course), "comment")
    if plan.course.is_class_page:
        cards = await list_cards(session) or empty("file", _("No report cards yet"))
        return screen(
            content.title, h("div.actions", announcements), cards, back=link("courses"), course=course
        )
    done, total = count_progress(plan.items)
    plan_rows = partial(_plan_rows, plan, received, session.zone)
    has_practice = any(item.status is not None and item.status.is_practice for item in plan.items)
    shortcuts = (
        announcements,
        has_practice and link_button(_("Practice"), link("skills", course), "quiz"),
        link_button(_("Grades"), link("course-grades", course), "grades"),
        link_button(_("Tutor"), link("tutor", course), "tutor"),
    )
    page = screen(
        content.title,
        content.description and storable(render_content(content.description, course)),
        storable(h("div.actions", shortcuts)),
        storable_with_dates(plan_rows, lambda: plan_rows(is_copy=True)),
        subtitle=joined(content.code, format_progress(done, total) if total else ""),
        back=link("courses"),
        course=course,
    )
    return showing_work(page, (item.status for item in plan.items if item.status is not None))


def _plan_rows(plan: Plan, received: set[int | None], zone: str, *, is_copy: bool = False) -> Element:
    course = plan.course.course
    labels = PlanLabels(plan, zone, True, plan.next_item(now_ms()))
    groups: list[tuple[Content, list[Element]]] = [(None, [])]
    for item in plan.items:
        if item.is_heading:
            summary = item.summary.text and render_content(item.summary.text, course)
            groups.append(((h("h2" if item.row.is_section else "h3", item.title), summary), []))
            continue
        badges = [(_("Submitted"), "success")] if item.record in received else labels.badges(item)
        if item.is_done and not badges:
            badges = [(_("Done"), "success")]
        if is_copy:
            badges = storable_badges(item.status, badges)
        text = joined(*labels.details(item))
        colour = course_class(course, plan.course.content.colour)
        pills = [pill(*badge) for badge in badges]
        groups[-1][1].append(row(item.title, text, _link(item), item_icon(item), pills, colour=colour))
    sections = [
        h("div.group", heading, rows("", entries)) for heading, entries in groups if heading or entries
    ]
    return h("div.stack", sections or empty("book", _("Nothing has been published yet.")))


def _link(item: PlanItem) -> str:
    return link("assignment" if item.is_coursework else "material", item.record)


async def show_item(app: App, course: int, plan_id: int) -> Element:
    """Show the target of an `item:` link."""
    item = (await load_plan(await app.session(), course)).find(plan_id)
    if item is None:
        raise not_found_error()
    if item.is_heading:
        return await show(app, course)
    return await (assignment.show if item.is_coursework else show_material)(app, item.record)


async def show_material(app: App, material: int) -> Element:
    session = await app.session()
    item = await get_material(session, material)
    content = item.content
    plan = await load_plan(session, item.course)
    stored = get_stored_files(session, content)
    files = FilesAddress(Origin.MATERIAL, material)
    await offline.record_listing(app, files, content)
    label = _("Link to {host}").format(host=link_host(content.link))
    before, after = plan.neighbours(material)
    steps = (
        before and row(before.title, _("Previous"), _link(before), "chevron-left"),
        after and row(after.title, _("Next"), _link(after), "chevron-right"),
    )
    return screen(
        content.title,
        content.text and storable(card("", render_content(content.text, item.course, str(files)))),
        content.link and storable(external_link("a.button.primary", content.link, icon("open"), label)),
        content.files is not None and storable(h("div.stack", list_or_preview(files, stored.files))),
        storable(offline.status_part(files, content)),
        storable(rows("", filter(None, steps))),
        h("div", part("courses.mark_read", material=material), hidden=True),
        subtitle=plan.course.content.title,
        back=link("course", item.course),
        course=item.course,
    )


async def mark_read(app: App, *, material: str) -> None:
    await open_material(await app.session(), material=int(material))
