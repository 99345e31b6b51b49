"""Partners on the web page."""

from pathlib import Path

from lms_desktop.school.gradebook.gradebook import list_submission_times
from lms_desktop.school.submissions.submissions import list_submissions_by_id
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.grades.partners import submit_pair_work
from tests.web.phone import paired_phone
from tests.web.tab import Tab


@async_test
async def test_a_student_names_and_removes_a_partner(classroom: Classroom, tmp_path: Path) -> None:
    async with paired_phone(classroom) as phone:
        partner = classroom.students[1].person
        work = await submit_pair_work(
            classroom.instructor, classroom.course, phone.student, partner.number, tmp_path
        )
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.open(f"assignment/{work.assignment}")
            await tab.press(partner.name)
            assert "not confirmed by staff" in await tab.open()
            await tab.press("Remove")
            assert "not confirmed by staff" not in await tab.open()


@async_test
async def test_a_partner_gets_the_grade_and_time_but_not_the_work(
    classroom: Classroom, tmp_path: Path
) -> None:
    async with paired_phone(classroom) as phone:
        partner = phone.student.person.number
        work = await submit_pair_work(
            classroom.instructor, classroom.course, classroom.students[1], partner, tmp_path
        )
        submissions = ((await work.row(work.submitter)).versions[0].submission,)
        async with phone.tab() as app:
            session = await app.session()
            assert not await session.query(list_submission_times, submissions)
            await work.confirm()
            await work.grade(work.submitter, 825)
            await work.release()
            page = await Tab(app).open(f"assignment/{work.assignment}")
            assert "submitted for you" in page
            assert "8.25" in page
            assert await session.query(list_submission_times, submissions)
            assert not await session.query(list_submissions_by_id, submissions)
