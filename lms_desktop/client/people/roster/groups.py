"""Finds the students whose place in a course's groups needs attention because of a roster.

Groups do not follow classes. Moving a student decides which teaching assistants can read her work, so only
the course's instructors may do it. An import therefore leaves the groups alone, and reports these students.
"""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.people.roster.comparison import RosterPlan
from lms_desktop.client.session import Role, Session
from lms_desktop.i18n import _
from lms_desktop.school.cohorts.cohorts import list_cohorts
from lms_desktop.school.courses.courses import get_course, list_groups, list_members


class GroupReview(NamedTuple):
    """A student who joins one of the classes of a course that has groups.

    Attributes:
        group: The title of the group that she stays in, or "" if she has none.
    """

    course_id: int
    course_title: str
    username: str
    name: str
    group: str


class _Joiner(NamedTuple):
    person_id: int | None  # None for a new account
    username: str
    name: str
    classes: tuple[str, ...]


async def list_group_reviews(session: Session, plan: RosterPlan) -> list[GroupReview]:
    """Return the students to review, by course. Call it either before or after importing `plan`."""
    joiners = _list_joiners(plan)
    joined = {title for joiner in joiners for title in joiner.classes}
    classes_by_course = defaultdict(set)
    for cohort in await session.query(list_cohorts):
        if cohort.year == plan.year and cohort.title in joined:
            for course_id in cohort.courses:
                classes_by_course[course_id].add(cohort.title)
    reviews = []
    for course_id, classes in classes_by_course.items():
        own = [joiner for joiner in joiners if not classes.isdisjoint(joiner.classes)]
        reviews += await _review_course(session, course_id, own)
    return reviews


def _list_joiners(plan: RosterPlan) -> list[_Joiner]:
    joiners = [
        _Joiner(None, new.person.username, new.person.name, new.classes)
        for new in plan.new
        if new.person.role is Role.STUDENT
    ]
    for change in plan.changed:
        if (change.role or change.account.role) is Role.STUDENT:
            identity = change.rename or change.account
            joiners.append(_Joiner(change.account.person, identity.username, identity.name, change.joins))
    return joiners


async def _review_course(session: Session, course_id: int, joiners: Sequence[_Joiner]) -> list[GroupReview]:
    titles = {row.group: row.title for row in await session.query(list_groups, course_id)}
    if not titles:
        return []
    (course,) = await session.query(get_course, course_id, session.person.number)
    groups: dict[int | None, str] = {
        member.person: titles.get(member.group, "") for member in await session.query(list_members, course_id)
    }
    return [
        GroupReview(
            course_id, course.content.title, joiner.username, joiner.name, groups.get(joiner.person_id, "")
        )
        for joiner in joiners
    ]


def describe_group_review(review: GroupReview) -> str:
    """Say in a phrase why one student's group needs attention."""
    if review.group:
        text = _("Changes class, but stays in the group “{group}” of {course}")
    else:
        text = _("No group in {course}")
    return text.format(group=review.group, course=review.course_title)


def summarize_group_reviews(reviews: Sequence[GroupReview]) -> str:
    """Name the first few students of each kind and say what to do, or return "" if there are none."""
    if not reviews:
        return ""
    sentences = []
    for has_group, text in (
        (False, _("Left without a group: {names}.")),
        (True, _("Changed class, but not group: {names}.")),
    ):
        names = [f"{each.name} ({each.course_title})" for each in reviews if bool(each.group) == has_group]
        if names:
            sentences.append(text.format(names=summarize_names(names, shown=3)))
    return " ".join([*sentences, _("A course's instructors assign groups under People > Groups.")])
