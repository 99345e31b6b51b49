"""The school that most UI tests start from."""

import asyncio
from typing import Any

from lms_desktop.client.cohorts import cohorts
from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.courses import course
from lms_desktop.client.people import people
from lms_desktop.client.session import Session
from lms_desktop.demo.content.lab_group import ASSISTANT, seed_lab_group
from lms_desktop.demo.school import SEED_CONCURRENCY, DemoSchool, due_in_days, sample_courses
from lms_desktop.demo.tutoring import host_tutor
from lms_desktop.resources import resource
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from tests.e2e.lab import submit_file
from tests.support.courses.course_items import add_material
from tests.support.small_school.gradebook import seed_gradebook
from tests.support.small_school.item_bank import seed_item_bank
from tests.support.small_school.messages import seed_messages
from tests.support.small_school.rubric import grade_sample


async def seed_small_school(school: DemoSchool) -> int:
    """Create the school with two courses, a few submissions and one grade. Return the first course's ID."""
    administrator = await school.create()
    instructor, students = await school.add_people(administrator)
    seeded: dict[int, tuple[int, int]] = {}

    async def fill(numbered: tuple[int, dict[str, Any]]) -> None:
        seeded[numbered[0]] = await _seed_course(school, administrator, instructor, students, *numbered)

    await asyncio.gather(
        run_concurrently(enumerate(sample_courses(), start=1), fill, limit=SEED_CONCURRENCY),
        _join_and_host_tutor(school, administrator),
    )
    first_course, first_assignment = seeded[1]
    members = [student.person.number for student in students]
    cohort = await cohorts.save_cohort(administrator, title="10A", added=members)
    await cohorts.link_cohort(instructor, course=first_course, cohort=cohort)
    await seed_messages(instructor, students, first_course, first_assignment)
    for session in (administrator, instructor, *students):
        session.sign_out()
    return first_course


async def _join_and_host_tutor(school: DemoSchool, administrator: Session) -> None:
    await school.join_other_nodes(administrator)
    for node in school.nodes[1:2]:
        await host_tutor(administrator, node)


async def _seed_course(
    school: DemoSchool,
    administrator: Session,
    instructor: Session,
    students: list[Session],
    number: int,
    spec: dict[str, Any],
) -> tuple[int, int]:
    """Populate one course and return the IDs of the course and its first assignment."""
    code = f"{''.join(word[0] for word in spec['title'].split()).upper()}-{number}"
    course_id = (
        await course.create_course(instructor, Course(spec["title"], code, spec["text"], spec["colour"]))
    ).record_id
    student_ids = tuple(student.person.number for student in students)
    await course.enrol(instructor, course=course_id, students=student_ids)
    for material in spec["materials"]:
        await add_material(
            instructor,
            course=course_id,
            content=Material(material["title"]),
            paths=[resource("courses", material["file"])],
        )
    if number == 2:
        invitation = await people.add_person(administrator, person=ASSISTANT)
        assistant = await school.first_sign_in(school.nodes[0], invitation)
        await seed_lab_group(instructor, course_id, assistant.person.number, student_ids[:2])
        assistant.sign_out()
    assignments = []
    for index, assignment in enumerate(spec["assignments"]):
        sent = await course.add_assignment(
            instructor,
            course=course_id,
            paths=[resource("courses", assignment["file"])],
            content=Assignment(
                assignment["title"],
                assignment["text"],
                None,
                due_in_days(assignment["due_in_days"], assignment["due_at"]),
                instructor.zone,
                assignment["points"] * 100,
            ),
        )
        assignments.append(sent.record_id)
        for student, sample in zip(students, assignment["samples"], strict=False):
            await submit_file(student, sent.record_id, resource("courses", sample))
        if number == 1 and index == 0:
            await grade_sample(instructor, course_id, sent.record_id, students[0].person.number)
    if number == 1:
        await seed_gradebook(instructor, course_id, student_ids)
        await seed_item_bank(instructor, course_id, due_in_days(14, "12:00"))
    return course_id, assignments[0]
