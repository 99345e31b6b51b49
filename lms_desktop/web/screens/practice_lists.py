"""What there is to practise: a course's quizzes and skills, due reviews, and unfinished rounds."""

import asyncio
import hashlib
from collections.abc import Set
from typing import Final

from lms_desktop.client.courses.course import get_course, list_courses
from lms_desktop.client.tutor.reviews import VISIBILITY_NOTE, OwnSkills, derive_own_skills, describe_skill
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.deadlines import DAY
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Element,
    banner,
    course_class,
    empty,
    h,
    link,
    link_button,
    pill,
    row,
    rows,
    screen,
)
from lms_desktop.web.practice.loader import DeviceLoader, estimate_now_ms
from lms_desktop.web.practice.rounds import DeviceRounds

MAX_LISTED_ROUNDS: Final = 3
LISTED_ROUND_AGE_MS: Final = 7 * DAY


def skill_id(skill: str) -> int:
    """Return a number that stands for a skill in an address. It is never 0."""
    return 1 + int.from_bytes(hashlib.sha256(skill.encode()).digest()[:6])


async def show_course(app: App, course: int) -> Element:
    loader = await DeviceLoader.connect(app, await app.practice_folder(), course)
    details, quizzes, own = await asyncio.gather(
        get_course(loader.session, course), loader.list_quizzes(), derive_own_skills(loader)
    )
    colour = course_class(course, details.content.colour)
    entries = [
        row(quiz.title, "", link("practice-quiz", course, quiz.assignment), "quiz", colour=colour)
        for quiz in quizzes
    ]
    skills = []
    for state in own.skills:
        result, when = describe_skill(state)
        href = link("review", course, skill_id(state.skill))
        badge = pill(when, "accent" if state.is_due else "")
        skills.append(row(state.skill, result, href, "history", badge, colour=colour))
    is_due = any(state.is_due for state in own.skills)
    return screen(
        _("Practice"),
        is_due
        and h("div.actions", link_button(_("Start review"), link("review", course), "play", "primary")),
        banner(" ".join(own.problems), "warning"),
        rows(_("Practice quizzes"), entries) or empty("question", _("No practice questions")),
        rows(_("Your skills"), skills),
        h("p.muted", _(VISIBILITY_NOTE)),
        subtitle=details.content.title,
        back=link("course", course),
        course=course,
    )


async def list_reviews(app: App, practised: Set[int]) -> Element | None:
    """List the due reviews of her current courses. The school has results of hers in the `practised` ones."""
    rounds = await DeviceRounds.open(app)
    session = await app.session_of(rounds.folder.owner)
    opened = {stored.plan.course for stored in (await rounds.list_stored()).values()}
    loaders = {each: DeviceLoader(app, rounds.folder, session, each) for each in {*practised, *opened}}
    # Listing a course's quizzes takes the hidden ones off the device, and out of the unfinished rounds.
    current, _listed = await asyncio.gather(
        list_courses(session), asyncio.gather(*(loaders[course].list_quizzes() for course in opened))
    )
    app.emit("practice")
    courses = [course for course in current if course.course in loaders]
    due = await asyncio.gather(*(derive_own_skills(loaders[each.course], due_only=True) for each in courses))
    reviews = list(zip(courses, due, strict=True))
    entries = [_review_row(course, own) for course, own in reviews if own.skills]
    problems = [
        banner(" ".join((f"{course.content.title}:", *own.problems)), "warning")
        for course, own in reviews
        if own.problems
    ]
    return h("div.stack", rows(_("Due for review"), entries), problems) if entries or problems else None


def _review_row(course: CourseRow, own: OwnSkills) -> Element:
    count = len(own.skills)
    title = ngettext("{n} skill", "{n} skills", count).format(n=count) if count > 1 else own.skills[0].skill
    colour = course_class(course.course, course.content.colour)
    return row(title, course.content.title, link("review", course.course), "history", colour=colour)


async def list_unfinished(app: App) -> Element | None:
    """List the latest rounds that she can carry on with, also offline."""
    rounds = await DeviceRounds.open(app)
    since = await estimate_now_ms(rounds.folder) - LISTED_ROUND_AGE_MS
    entries = []
    for route, stored in (await rounds.list_stored()).items():
        count = await rounds.count_remaining(stored)
        if count and stored.time > since:
            detail = ngettext("{n} question left", "{n} questions left", count).format(n=count)
            entries.append(row(stored.plan.title, detail, link(route), "quiz"))
    return rows(_("Continue practising"), entries[:MAX_LISTED_ROUNDS])
