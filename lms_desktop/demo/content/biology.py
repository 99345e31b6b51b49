"""A small elective in its third week, with a video, a test on paper, a teaching assistant and a lab group."""

from typing import Final

from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.demo.content import columns, paper_test
from lms_desktop.demo.content.homework import (
    Homework,
    StudentWork,
    publish_reading,
    publish_worksheet,
    submit_homework,
)
from lms_desktop.demo.content.lab_group import seed_lab_group
from lms_desktop.demo.content.plan import seed_light_week
from lms_desktop.demo.content.timeline import Classroom, Timeline, school_time, week_start
from lms_desktop.demo.school import sample_courses
from lms_desktop.resources import resource
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.sections import Section
from lms_desktop.school.gradebook.gradebook import ManualColumn

_SAMPLE: Final = sample_courses()[1]
COURSE: Final = Course(_SAMPLE["title"], "BIO-10", _SAMPLE["text"], _SAMPLE["colour"])
STUDENTS: Final = ("mia", "yusuf", "zofia", "amara", "kofi", "linh", "nora", "sofia")
_PROFILES: Final = {"zofia": "sample-profile-1.pdf", "kofi": "sample-profile-2.pdf"}
_ZONES: Final = Section("Week 2: The zones of the ocean", "Follow an instrument down to the sea floor.")
_REEFS: Final = Section("Week 3: Coral reefs", "How tiny animals build reefs, and why warm water harms them.")
_SHORE_WALK: Final = ManualColumn("Shore walk", 1000)


def _write_profile(username: str) -> StudentWork:
    return StudentWork("depth-profile.pdf", resource("courses", _PROFILES[username]).read_bytes(), "")


_PROFILE: Final = Homework(_SAMPLE["assignments"][0]["title"], 4, _write_profile)


def schedule(timeline: Timeline, classroom: Classroom, assistant: int) -> None:
    """Schedule the course's three weeks, and two early submissions."""
    instructor = classroom.instructor
    course = classroom.course
    first, second, third = (school_time(week_start(week) + 1, "12:20") for week in (4, 5, 6))
    timeline.at(first, columns.save_plain_scheme, classroom)
    timeline.at(school_time(week_start(4) + 3, "13:50"), columns.add_column, classroom, _SHORE_WALK)
    timeline.at(first, seed_light_week, instructor, course, school_time(6, "17:00"))
    timeline.at(second, drafts.publish, instructor, course=course, content=_ZONES)
    timeline.at(second, publish_reading, classroom, _SAMPLE["materials"][0])
    timeline.at(second, publish_worksheet, classroom, _SAMPLE["assignments"][0], _PROFILE.due)
    paper_test.schedule(timeline, classroom)
    timeline.at(third, drafts.publish, instructor, course=course, content=_REEFS)
    timeline.at(third, publish_reading, classroom, _SAMPLE["materials"][1])
    timeline.at(third, publish_worksheet, classroom, _SAMPLE["assignments"][1], school_time(10, "12:00"))
    timeline.at(third, _add_lab_group, classroom, assistant)
    timeline.at(school_time(-1, "13:10"), submit_homework, classroom, _PROFILE, ["zofia"])
    timeline.at(school_time(-1, "14:05"), submit_homework, classroom, _PROFILE, ["kofi"])


async def _add_lab_group(classroom: Classroom, assistant: int) -> None:
    group = [classroom.students[username].person.number for username in STUDENTS[:4]]
    reflection = await seed_lab_group(classroom.instructor, classroom.course, assistant, group)
    stable_id = (await get_assignment(classroom.instructor, reflection)).stable_id
    await columns.count_in_current_term(classroom, stable_id)
