"""The ways into practice. They fetch its code, which most of the page does without, when it is needed."""

import contextlib
from typing import Final

from lms_desktop.client.errors import ClientError
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.home_access.gateway_client import is_outage
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentRow
from lms_desktop.school.quizzes.practice_results import list_practised_courses
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Effect,
    Element,
    banner,
    button,
    call,
    h,
    link,
    link_button,
    part,
    pill,
    row,
    rows,
)
from lms_desktop.web.practice_folder import ROUNDS, UNSENT

LIBRARY: Final = "lms_desktop.web.practice"


def quiz_entry(quiz: AssignmentRow) -> Element | None:
    """Build the way from a quiz's own screen to its questions, or say why there is none."""
    assert quiz.quiz is not None
    if not quiz.quiz.practice or quiz.quiz.exam_mode:
        return banner(_("Quizzes are taken and reviewed on a school computer."))
    if quiz.archived or not quiz.availability.is_open(now_ms()):
        return banner(_("This practice quiz is not open."))
    href = link("practice-quiz", quiz.course, quiz.assignment)
    return h("div.actions", link_button(_("Start practice"), href, "play", "primary"))


def to_do_parts() -> Element:
    """Return the placeholders for To do. The first needs no connection, so it does not wait for one."""
    return h(
        "div.stack.practice-to-do",
        part("practice.unfinished", "practice"),
        part("practice.reviews", "changed"),
    )


async def show_course(app: App, course: int) -> Element:
    await app.install_library(LIBRARY)
    from lms_desktop.web.screens import practice_lists

    return await practice_lists.show_course(app, course)


async def show_quiz(app: App, course: int, quiz: int) -> Element:
    await app.install_library(LIBRARY)
    from lms_desktop.web.screens import practice_round

    return await practice_round.show_quiz(app, course, quiz)


async def show_review(app: App, course: int, skill: int = 0) -> Element:
    await app.install_library(LIBRARY)
    from lms_desktop.web.screens import practice_round

    return await practice_round.show_review(app, course, skill)


async def unfinished(app: App) -> Element | None:
    if not await _has_stored(app, ROUNDS):
        return None
    await app.install_library(LIBRARY)
    from lms_desktop.web.screens import practice_lists

    return await practice_lists.list_unfinished(app)


async def reviews(app: App) -> Element | None:
    """List the reviews that are due, or nothing while the school cannot be reached."""
    try:
        session = await app.session()
        courses = {each.course for each in await session.query(list_practised_courses, session.person.number)}
        if not courses and not await _has_stored(app, ROUNDS):
            return None
        await app.install_library(LIBRARY)
        from lms_desktop.web.screens import practice_lists

        return await practice_lists.list_reviews(app, courses)
    except ClientError as error:
        if is_outage(error):
            return None
        raise


async def list_unsent(app: App) -> Element | None:
    """Say that the device has results which the school has not committed."""
    if not await _has_stored(app, UNSENT):
        return None
    folder = await app.practice_folder()
    detail = folder.problem or _("They are sent while this page is open.")
    listed = rows("", [row(_("Practice results"), detail, "", "quiz", pill(_("Saved on this device")))])
    if not folder.refused:
        return listed
    delete = button(_("Delete from this device"), call("practice.discard_refused"), kind="danger")
    return h("div.stack", listed, h("div.actions", delete))


async def discard_refused(app: App) -> Effect:
    """Delete the results for courses that she has left. Any others still wait to be sent."""
    folder = await app.practice_folder()
    async with folder.sending:
        await folder.write(dict.fromkeys(folder.refused))
        folder.refused.clear()
        folder.problem = ""
    app.emit("uploads")
    return Effect()


async def send_results(app: App, *, is_leaving: bool = False) -> None:
    """Send the device's results. Those of the round on screen wait, unless she is leaving the page."""
    if not await _has_stored(app, UNSENT):
        return
    with contextlib.suppress(ClientError):  # The next screen that is shown tries again.
        await app.install_library(LIBRARY)
        from lms_desktop.web.practice.sending import send_unsent

        folder = await app.practice_folder()
        is_practising = await folder.read(ROUNDS + app.route) is not None
        await send_unsent(app, folder, with_tries=is_leaving or not is_practising)


async def _has_stored(app: App, prefix: str) -> bool:
    try:
        return bool(await (await app.practice_folder()).names(prefix))
    except ClientError:  # Nobody is paired, she is in an exam or the storage has failed. The status says so.
        return False
