"""A release publishes exactly the grades that its preview showed."""

from pathlib import Path
from unittest.mock import patch

import pytest

from lms_desktop.client.batch import settle_outbox
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.release import grade_release
from lms_desktop.client.grading.release.grade_release import ReleasePreview, preview_release, release_grades
from lms_desktop.client.records import load_records, save_record
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.school.grading.annotations import AnnotationBatch
from lms_desktop.school.outcomes import Outcome
from tests.client import pdfs
from tests.e2e.lab import Classroom, new_assignment, submit_file
from tests.support.async_tests import async_test
from tests.support.polling import eventually


@async_test
async def test_a_grade_written_after_the_preview_is_not_released_by_it(
    classroom: Classroom, tmp_path: Path
) -> None:
    assignment, staff, student = (
        await new_assignment(classroom),
        classroom.instructor,
        classroom.students[0],
    )
    await submit_file(student, assignment, pdfs.sample(tmp_path))

    async def arrived() -> GradingRow | None:
        rows = (await load_grading_list(staff, assignment=assignment)).rows
        return next((row for row in rows if row.current_version is not None), None)

    async def draft(points: int) -> ReleasePreview:
        row = await eventually(arrived)
        await save_grade_draft(staff, assignment=assignment, row=row, points=points, feedback="")
        return await preview_release(staff, assignment=assignment)

    stale = await draft(700)
    newer = await draft(100)
    with pytest.raises(CommandRejectedError) as caught:
        await release_grades(staff, preview=stale)
    assert caught.value.code == Outcome.NOT_CURRENT
    page = await load_assignment_details(student, assignment=assignment)
    assert page.grade is None
    await release_grades(staff, preview=newer)


@async_test
async def test_releasing_again_finishes_an_interrupted_release(classroom: Classroom, tmp_path: Path) -> None:
    staff = classroom.instructor
    student = classroom.students[0]
    assignment = classroom.assignment
    await submit_file(student, assignment, pdfs.sample(tmp_path))
    (row,) = (await load_grading_list(staff, assignment=assignment, students=[student.person.number])).rows
    annotations = AnnotationBatch(row.versions[0].submission, ())
    await save_record(staff, annotations, course=classroom.course, assignment=assignment, student=row.student)
    await save_grade_draft(staff, assignment=assignment, row=row, points=700, feedback="")
    with patch.object(grade_release, "release_attachments"):  # The power fails before this step.
        await release_grades(staff, preview=await preview_release(staff, assignment=assignment))

    await release_grades(staff, preview=await preview_release(staff, assignment=assignment))
    await settle_outbox(staff)
    records = await load_records(student, AnnotationBatch, course=classroom.course, assignment=assignment)
    assert [record.content for record in records] == [annotations]
    assert (await preview_release(staff, assignment=assignment)).release_count == 0
