"""Partners on the web page."""

from pathlib import Path

import pytest

from lms_desktop.client.errors import ClientError
from lms_desktop.client.submissions.form_labels import SUBMIT_OWN_WORK
from lms_desktop.client.submissions.team_work import load_team_versions
from lms_desktop.school.gradebook.gradebook import list_submission_times
from lms_desktop.school.submissions.submissions import list_submissions_by_id
from tests.e2e.lab import Classroom, read_single_file
from tests.support.async_tests import async_test
from tests.support.grades.partners import PRIVATE_NOTE, submit_pair_work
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
async def test_a_partner_reads_the_work_and_annotations_until_they_are_removed(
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
            await work.annotate("Which way?")
            await work.grade(work.submitter, 825)
            await work.release()
            tab = Tab(app)
            page = await tab.open(f"assignment/{work.assignment}")
            assert "submitted for you" in page
            assert "8.25" in page
            copy = await app.screens.load(f"#/assignment/{work.assignment}", 3_600)
            assert copy is not None
            assert SUBMIT_OWN_WORK in copy.text
            assert "Your own work has not arrived yet" in copy.text, "page.css shows it beside unsent work"
            assert await session.query(list_submission_times, submissions)
            assert not await session.query(list_submissions_by_id, submissions)
            page = await tab.follow("View annotations on version 1")
            assert "Light bends." in page
            assert "Which way?" in page
            assert PRIVATE_NOTE not in page

            (version,) = await load_team_versions(
                session, course=classroom.course, assignment=work.assignment
            )
            await work.remove()
            assert "View annotations" not in await tab.open(f"assignment/{work.assignment}")
            with pytest.raises(
                ClientError
            ):  # The gateway refuses the files even to someone who kept the key.
                await read_single_file(await version.open(session))
