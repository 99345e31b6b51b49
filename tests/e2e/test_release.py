"""What a release shows to students is what its preview showed to staff."""

import asyncio
from pathlib import Path

import pytest

from lms_desktop.client.errors import Refused
from lms_desktop.client.grading import grading
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.school.outcomes import Outcome
from tests.client import pdfs
from tests.e2e.lab import Classroom, eventually, hand_in, new_assignment


def test_a_grade_written_after_the_preview_is_not_released_by_it(room: Classroom, tmp_path: Path) -> None:
    async def run() -> None:
        assignment, staff, student = await new_assignment(room), room.instructor, room.students[0]
        await hand_in(student, assignment, pdfs.sample(tmp_path))

        async def arrived() -> grading.StudentRow | None:
            rows = (await grading.grading_room(staff, assignment=assignment)).rows
            return next((row for row in rows if row.counting is not None), None)

        async def draft(points: int) -> grading.ReleasePreview:
            row = await eventually(arrived)
            await grading.save_draft(staff, assignment=assignment, row=row, points=points, feedback="")
            return await grading.release_preview(staff, assignment=assignment)

        seen = await draft(700)
        newer = await draft(100)
        with pytest.raises(Refused) as refused:
            await grading.release(staff, preview=seen)
        assert refused.value.code == Outcome.NOT_CURRENT
        page = await assignment_page(student, assignment=assignment)
        assert page.grade is None
        await grading.release(staff, preview=newer)

    asyncio.run(run())
