"""A course's next key generation: a newcomer reads the past, who left reads nothing that comes after."""

import asyncio

import pytest

from lms_desktop.client.courses import course
from lms_desktop.client.errors import Refused
from lms_desktop.client.grading import grading
from lms_desktop.client.sealed import GradeContent, Reader, new_generation
from lms_desktop.client.session import Session
from lms_desktop.school.courses import CourseStaff
from lms_desktop.school.school import SchoolRow
from tests.e2e.lab import Classroom, eventually, new_assignment


async def hand_over(room: Classroom, author: Session, number: int, staff: tuple[Session, ...]) -> None:
    """Make generation `number` of the course's key for these members of staff."""
    readers = {one.person.number: Reader(one.person.key, one.keys.sealing.public) for one in staff}
    recovery = Reader(1, (await author.query(SchoolRow, "school"))[0].recovery)
    previous = await author.opener.course_key(room.course, number - 1)
    generation = new_generation(author.cluster_id, room.course, number, readers, recovery, previous)
    await author.send(CourseStaff(room.course, generation), label="New staff")


async def first(session: Session, assignment: int) -> grading.StudentRow:
    return (await grading.grading_room(session, assignment=assignment)).rows[0]


def test_a_newcomer_opens_the_past_and_who_left_does_not_open_what_follows(room: Classroom) -> None:
    async def run() -> None:
        instructor, substitute = room.instructor, room.admin
        before, after = await new_assignment(room), await new_assignment(room)

        async def grade(session: Session, assignment: int, feedback: str) -> None:
            row = await first(session, assignment)
            await grading.save_draft(session, assignment=assignment, row=row, points=700, feedback=feedback)

        await grade(instructor, before, "Written before")
        row = await first(substitute, before)
        assert row.written is not None
        assert row.problem, "an administrator is no staff of the course"

        await hand_over(room, instructor, 2, (instructor, substitute))
        assert (await first(substitute, before)).written == GradeContent(700, "Written before")

        await hand_over(room, substitute, 3, (substitute,))
        await grade(substitute, after, "Written after")

        async def arrived() -> grading.StudentRow | None:
            row = await first(instructor, after)
            return row if row.written else None

        row = await eventually(arrived)
        assert row.problem, "who left holds no key of the new generation"
        assert (await first(instructor, before)).written == GradeContent(700, "Written before")
        with pytest.raises(Refused, match="Only an instructor of this course"):
            await course.archive_assignment(instructor, assignment=after)

        await hand_over(room, substitute, 4, (instructor, substitute))
        assert (await first(instructor, after)).written == GradeContent(700, "Written after")

    asyncio.run(run())
