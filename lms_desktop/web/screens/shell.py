"""Routing, navigation, and what the page shows when it cannot reach the school."""

import contextlib
import inspect
from collections.abc import Awaitable, Callable
from typing import Final

from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.i18n import N_, _, is_right_to_left
from lms_desktop.text.bidi import has_right_to_left
from lms_desktop.web.app import App
from lms_desktop.web.direction import with_directions
from lms_desktop.web.elements import (
    Effect,
    Element,
    banner,
    button,
    call,
    h,
    icon,
    link,
    not_found_error,
    part,
    screen,
)
from lms_desktop.web.screen_cache import take_copy, take_versions
from lms_desktop.web.screens import (
    announcements,
    assignment,
    courses,
    device,
    discussions,
    due,
    files,
    grades,
    messages,
    offline,
    practice,
    regrades,
    report_cards,
    scripts,
    tutor,
)

STORED_ROUTES: Final = ("", "assignment", "courses", "course", "item", "material")
"""The only screens of which the device keeps a copy."""
MAX_PREFETCHED: Final = 20
TO_DO_MAX_AGE_S: Final = 60
ASSIGNMENT_MAX_AGE_S: Final = 3_600

_TOPIC_ROUTES: Final = ("posts", "own-posts", "post")
_WORK_ROUTES: Final = ("version", "team-version", "file")
_PRACTICE_ROUTES: Final = ("skills", "practice-quiz", "review")
_RETURNED_ROUTES: Final = ("script", "answers", "answer", "regrade")
_TABS: Final = (
    (N_("To do"), "today", ("", "announcements", "announcement")),
    (
        N_("Courses"),
        "book",
        (
            "courses",
            "course",
            "item",
            "material",
            "assignment",
            *_WORK_ROUTES,
            *_TOPIC_ROUTES,
            *_PRACTICE_ROUTES,
        ),
    ),
    (N_("Grades"), "grades", ("grades", "grade", "course-grades", "report-card", *_RETURNED_ROUTES)),
    (N_("Messages"), "inbox", ("messages", "thread", "class-answer", "new-message", "message", "tell")),
    (N_("Tutor"), "tutor", ("tutor", "conversations", "summary", "practice")),
    (N_("Account"), "person", ("device",)),
)


async def show(app: App, *, route: str) -> Element:
    """Return the screen at `route`, such as "course/12", and store what may be stored of it."""
    try:
        content = await _build_and_store(app, route)
    except ClientError:
        app.route = ""
        raise
    app.route = route
    app.is_course_rtl = await _is_course_rtl(app, content)
    return content


async def _is_course_rtl(app: App, content: Element) -> bool:
    if direction := content.attrs.get("data-course-direction"):  # from a screen that works offline
        return bool(direction == "rtl")
    course = int(content.attrs.get("data-course", 0))
    if not course:
        return is_right_to_left()
    session = await app.session()
    if course not in session.course_locales and has_right_to_left(content.text):  # It costs a round trip.
        await list_courses(session, archived=True)
    return session.course_locale(course).is_right_to_left


async def _build_and_store(app: App, route: str) -> Element:
    try:
        content = await _build(app, route)
    except InvalidInputError:
        await app.screens.delete(link(route))
        await offline.discard(app, route)
        raise
    versions = take_versions(content)
    copy = take_copy(content)
    if copy is not None and route.partition("/")[0] in STORED_ROUTES:
        copy = with_directions(copy, is_course_rtl=await _is_course_rtl(app, content))
        await app.store_screen(link(route), copy, versions)
    return content


async def prefetch(app: App, *, is_unmetered: bool = False) -> None:
    """Store the To do screen and its first assignments for use offline, without marking them as seen.

    The page calls it after each screen and each change, so it also sends the results of practice.

    Args:
        is_unmetered: The device is known to be on Wi-Fi or Ethernet, so their small files are stored too.
    """
    await practice.send_results(app)
    if app.prefetch_lock.locked():
        return
    async with app.prefetch_lock:
        with contextlib.suppress(ClientError):  # the next screen that is shown tries again
            await app.session()
            await app.store_screen("navigation", await navigation(app))
            to_do = await _recent_copy(app, "", TO_DO_MAX_AGE_S)
            addresses = [each.attrs["href"] for each in to_do.walk() if each.tag == "a"] if to_do else []
            routes = [address.removeprefix(link("")) for address in addresses[:MAX_PREFETCHED]]
            for route in routes:
                await _recent_copy(app, route, ASSIGNMENT_MAX_AGE_S)
            while app.screens.outdated:
                await _recent_copy(
                    app, app.screens.outdated.pop().removeprefix(link("")), ASSIGNMENT_MAX_AGE_S
                )
            for route in routes:
                if is_unmetered and not any(upload.sending for upload in await app.uploads.list()):
                    await offline.prefetch(app, route)


async def _recent_copy(app: App, route: str, max_age_s: float) -> Element | None:
    if await app.screens.load(link(route), max_age_s) is None:
        with contextlib.suppress(InvalidInputError):
            await _build_and_store(app, route)
    return await app.screens.load(link(route), max_age_s)


async def _build(app: App, route: str) -> Element:
    name, *parts = route.split("/")
    try:
        function = ROUTES[name]
        arguments = inspect.signature(function).bind(app, *map(_parse_id, parts)).args
    except KeyError, TypeError, ValueError:
        raise not_found_error() from None
    try:
        return await function(*arguments)
    except InvalidInputError as error:  # The app's advice, to wait for this computer to sync, does not apply.
        raise not_found_error() from error


def _parse_id(text: str) -> int:
    if not 0 <= int(text) < 1 << 63:
        raise ValueError(text)
    return int(text)


async def navigation(app: App) -> Element:
    tabs = (
        h(
            "a",
            icon(symbol),
            h("span", _(label)),
            routes[0] == "messages" and part("messages.unread_badge", "changed"),
            href=link(routes[0]),
            data_routes=",".join(routes),
        )
        for label, symbol, routes in _TABS
    )
    return h("nav", h("span.brand", h("img", src="icons/lms-desktop.svg", alt=""), "LMS Desktop"), tabs)


async def unsent(app: App) -> Element | None:
    """Fill the part that stored copies of To do know by this name."""
    work = await device.list_unsent(app)
    results = await practice.list_unsent(app)
    return h("div.stack", work, results) if results else work


async def failure(app: App, *, message: str, route: str | None = None) -> Element:
    """Build an error with a Try again button, for a failed part of a screen or the screen at `route`."""
    content = banner(message, "warning"), h("div.actions", button(_("Try again"), call("shell.retry")))
    if route is None:
        return h("div.stack", content)
    return screen(
        _("Not available"),
        h("div.stack.unavailable", content),
        await _local_work(app, route),
        route in ("", "device") and (device.sign_out_card(), device.leftovers_part()),
        back=route and link(""),
    )


async def _local_work(app: App, route: str) -> Element | None:
    """Return the unsent work on this device, to show when the screen at `route` cannot be loaded."""
    try:
        await app.uploads.list()
    except ClientError:  # No student has used this browser, or its storage has failed. The status says which.
        return None
    name, _slash, keys = route.partition("/")
    key = keys.partition("/")[0]
    if name in ("assignment", "grade", *_TOPIC_ROUTES) and key.isdecimal():
        work = part("submission.leftovers", "uploads", assignment=key)
        text = part("discussions.saved_text", "uploads", assignment=key)
        return h("div.stack", work, text, part("assignment.kept_receipts", assignment=key))
    return part("shell.unsent", "uploads", "answer")


async def retry(app: App) -> Effect:
    app.wake()
    return Effect()


async def save_autosave(app: App, *, name: str, text: str) -> None:
    await app.save_autosave(name, text)


ROUTES: Final[dict[str, Callable[..., Awaitable[Element]]]] = {
    "": due.show,
    "announcements": announcements.show_all,
    "announcement": announcements.show,
    "assignment": assignment.show,
    "grade": assignment.show_grade,
    "version": assignment.show_version,
    "team-version": assignment.show_team_version,
    "script": scripts.show,
    "answers": scripts.show_answers,
    "answer": scripts.show_answer,
    "regrade": regrades.show_form,
    "posts": discussions.show_page,
    "own-posts": discussions.show_own,
    "post": discussions.show_post,
    "courses": courses.show_all,
    "course": courses.show,
    "item": courses.show_item,
    "material": courses.show_material,
    "skills": practice.show_course,
    "practice-quiz": practice.show_quiz,
    "review": practice.show_review,
    "file": files.show,
    "grades": grades.show_all,
    "course-grades": grades.show_course,
    "report-card": report_cards.show,
    "tutor": tutor.show,
    "conversations": tutor.show_history,
    "summary": tutor.choose_summary,
    "practice": tutor.choose_practice,
    "messages": messages.show_all,
    "thread": messages.show_thread,
    "class-answer": messages.show_class_answer,
    "new-message": messages.show_new,
    "message": messages.show_form,
    "tell": messages.show_call_form,
    "device": device.show,
}
"""The function for each address, as in #/course/12."""
