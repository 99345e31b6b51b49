"""What the demo's students have already read, so that only the latest things are new to them."""

from typing import Final

from lms_desktop.client.batch import BatchWrite, send_all
from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.courses.announcements import list_announcements
from lms_desktop.client.paper.own_scripts import list_new_scripts
from lms_desktop.client.session import Session
from lms_desktop.demo.content.people import performance
from lms_desktop.demo.content.timeline import Classroom, Timeline, school_time
from lms_desktop.school.courses.announcements import AnnouncementSeen
from lms_desktop.school.courses.assignments import AssignmentSeen
from lms_desktop.school.courses.materials import MaterialRead, list_unread_materials
from lms_desktop.school.grading.grades import GradeSeen
from lms_desktop.school.records import RecordSeen
from lms_desktop.school.schema import Command
from lms_desktop.school.submissions.submission_status import list_student_statuses

_LEAST_PERFORMANCE_TO_READ: Final = 0.4


def schedule(timeline: Timeline, classroom: Classroom) -> None:
    """Schedule the students' reading of the course's content for the morning of the last school day."""
    timeline.at(school_time(-1, "08:45"), _catch_up, classroom)


async def _catch_up(classroom: Classroom) -> None:
    announcements = await list_announcements(classroom.instructor, classroom.course)

    async def catch_up(student: Session) -> None:
        person = student.person
        marks: list[Command] = [AnnouncementSeen(row.announcement) for row in announcements]
        for status in await student.query(list_student_statuses, person.number, ()):
            if status.released is not None:
                marks.append(GradeSeen(status.released))
            elif status.submission is None:
                marks.append(AssignmentSeen(status.assignment))
        marks += [RecordSeen(script.item) for script in await list_new_scripts(student)]
        for row in await student.query(list_unread_materials, person.number):
            if performance(person.username, row.content.title) >= _LEAST_PERFORMANCE_TO_READ:
                marks.append(MaterialRead(row.material, row.revision))
        await send_all(student, [BatchWrite(mark, person.name, person.name) for mark in marks])

    await run_concurrently(classroom.students.values(), catch_up, limit=len(classroom.students))
