"""Roster imports on a real node, and the order of names and invitations."""

import io

from pypdf import PdfReader

from lms_desktop.client.cohorts import cohorts
from lms_desktop.client.courses import course
from lms_desktop.client.people import people
from lms_desktop.client.people.roster import importer
from lms_desktop.client.people.roster.comparison import RosterOptions, RosterPlan
from lms_desktop.client.people.roster.files import RosterTable
from lms_desktop.client.rollover.planning import RolloverChoices
from lms_desktop.client.rollover.starting import preview_rollover, start_next_year
from lms_desktop.client.session import Role, Session
from lms_desktop.school.cohorts.cohorts import list_cohorts
from tests.e2e.lab import Classroom, sign_in
from tests.support.async_tests import async_test
from tests.support.files.pdf_text import page_text
from tests.support.grades.gradebook import load, paste, percents, release


async def plan(admin: Session, *rows: str) -> RosterPlan:
    lines = [row.split(",") for row in ("Forename,Surname,Form", *rows)]
    table = RosterTable("", tuple(enumerate(lines, 1))).with_headings(1)
    options = RosterOptions(Role.STUDENT)
    return await importer.preview_table(admin, table, options)


@async_test
async def test_interrupted_import_into_next_year_resumes_and_keeps_the_gradebook(
    classroom: Classroom,
) -> None:
    admin = classroom.admin
    mia, yusuf = (student.person.number for student in classroom.students)
    for title, student in (("8B", mia), ("8C", yusuf)):
        await course.unenrol(admin, course=classroom.course, student=student)
        cohort = await cohorts.save_cohort(admin, title=title, added=[student])
        await cohorts.link_cohort(admin, course=classroom.course, cohort=cohort)
    await paste(classroom, "18\n10")
    await release(classroom, classroom.assignment)
    swap = await plan(admin, "Mia,Larsen,8C", "Yusuf,Demir,8B")
    assert await importer.preview_roster_departures(admin, swap, ()) == []
    rows = ("Mia,Larsen,9B", "Yusuf,Demir,9C", "Nils,Holm,8B")
    (leaving,) = await importer.preview_roster_departures(admin, await plan(admin, *rows), [mia])
    assert (leaving.student, leaving.course) == (mia, classroom.course)

    rollover = await preview_rollover(admin, RolloverChoices(levels=("8", "9")))
    await start_next_year(admin, rollover)
    progress = [0]
    result = await importer.import_roster(
        admin,
        await plan(admin, *rows),
        on_progress=lambda done, _total: progress.append(done),
        should_stop=lambda: progress[-1] == 3,
    )
    assert not result.is_complete
    admin = await sign_in(classroom.school, "ines")
    await importer.import_roster(admin, await plan(admin, *rows))
    sizes = {row.title: len(row.members) for row in await admin.query(list_cohorts)}
    assert sizes == {"8B": 1, "8C": 0, "9B": 1, "9C": 1}
    assert await percents(classroom) == [9000, 5000]


@async_test
async def test_people_are_sorted_by_surname_and_each_class_starts_a_page(classroom: Classroom) -> None:
    admin = classroom.admin
    await people.edit_school(admin, name=admin.school, zone=admin.zone, student_pins=False, safety_message="")
    assert [line.name for line in (await load(classroom)).lines] == ["Yusuf Demir", "Mia Larsen"]
    rows = ("Al,Holm,7B", "Bo,García Ruiz,7B", "Cy,Young,7A", "Di,Émery,7B")
    result = await importer.import_roster(admin, await plan(admin, *rows))
    invitations = await people.sort_by_class(admin, result.invited.invitations)
    assert [entry.name[:2] for entry in invitations] == ["Cy", "Di", "Bo", "Al"]
    pdf = PdfReader(io.BytesIO(await people.render_invitations_pdf(invitations=invitations, per_page=3)))
    pages = [page_text(page) for page in pdf.pages]
    assert [(text.count("· 7A"), text.count("· 7B")) for text in pages] == [(1, 0), (0, 3)]
