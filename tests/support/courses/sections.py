"""Divides a classroom's course into sections."""

from collections.abc import Sequence

from lms_desktop.client.cohorts.cohorts import link_cohort, save_cohort
from lms_desktop.client.courses.staff import save_group
from lms_desktop.client.session import Session
from lms_desktop.school.courses.courses import list_groups
from tests.e2e.lab import Classroom

MOVED_ROSTER = """\
username,name,role,class
mia,Mia Larsen,student,Tue
yusuf,Yusuf Demir,student,Tue
zoe,Zoe Quist,student,Mon
ravi,Ravi Rao,student,Choir
tara,Tara Moe,instructor,Mon
"""
"""Moves Mia and adds Zoe. The others have no effect on the course's groups."""


async def set_group(
    room: Classroom, title: str, students: Sequence[Session], assistants: Sequence[int] = ()
) -> None:
    """Create the group with this title, or replace its members."""
    groups = await room.instructor.query(list_groups, room.course)
    await save_group(
        room.instructor,
        course=room.course,
        group=next((row for row in groups if row.title == title), None),
        title=title,
        students=[student.person.number for student in students],
        assistants=assistants,
    )


async def add_sections(room: Classroom, *, with_groups: bool = True) -> None:
    """Put Mia in the class Mon and the group Monday, and Yusuf in Tue and Tuesday."""
    for title, student in zip(("Monday", "Tuesday"), room.students, strict=False):
        cohort_id = await save_cohort(room.admin, title=title[:3], added=[student.person.number])
        await link_cohort(room.admin, course=room.course, cohort=cohort_id)
        if with_groups:
            await set_group(room, title, [student])
