"""A school at the end of its year."""

from datetime import timedelta

from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.class_setup.class_teachers import set_class_teachers
from lms_desktop.client.cohorts.cohorts import link_cohort, load_cohorts, save_cohort
from lms_desktop.client.courses.drafts import list_drafts, publish
from lms_desktop.client.courses.terms import new_term, save_terms
from lms_desktop.client.people.people import list_accounts
from lms_desktop.client.session import Session
from lms_desktop.school.gradebook.terms import SchoolTerm
from tests.e2e.lab import Classroom

LEVELS = ("7", "8")


async def reach_last_day(room: Classroom, *, days_ago: int = 0) -> list[SchoolTerm]:
    """Add two terms that ended `days_ago`. Mia is in 7A, which takes the course, and Yusuf in 8A."""
    last = await school_today(room.admin) - timedelta(days_ago)
    terms = [
        new_term("Old", "Term 1", last - timedelta(280), last - timedelta(150)),
        new_term("Old", "Term 2", last - timedelta(140), last),
    ]
    await save_terms(room.admin, terms)
    mia, yusuf = (student.person.number for student in room.students)
    cohort = await save_cohort(room.admin, title="7A", added=[mia])
    await save_cohort(room.admin, title="8A", added=[yusuf])
    await link_cohort(room.admin, course=room.course, cohort=cohort)
    await set_class_teachers(room.admin, cohort=cohort, teachers=[room.instructor.person.number])
    return terms


async def class_lists(admin: Session, year_id: int | None = None) -> dict[str, list[str]]:
    """Return the usernames in each of a year's classes."""
    names = {row.person: row.username for row in await list_accounts(admin)}
    rows = await load_cohorts(admin, year_id)
    return {row.title: sorted(names[person] for person in row.members) for row in rows}


async def publish_drafts(teacher: Session, course_id: int) -> None:
    """Publish the drafts of a course that a rollover has filled, except quizzes."""
    for draft in await list_drafts(teacher, course=course_id):
        if not draft.is_quiz:
            await publish(teacher, course=course_id, content=draft.content, draft=draft)
