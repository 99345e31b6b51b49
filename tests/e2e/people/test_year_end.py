"""A year end on a real node, and the order of names and invitations."""

import asyncio
import io

from pypdf import PdfReader

from lms_desktop.client.cohorts import cohorts, year_end
from lms_desktop.client.courses import copy, course
from lms_desktop.client.inbox import InboxKind, load_inbox
from lms_desktop.client.people import people
from lms_desktop.client.people.roster import importer
from lms_desktop.client.people.roster.comparison import RosterOptions, RosterPlan
from lms_desktop.client.people.roster.files import RosterTable
from lms_desktop.client.session import Role, Session
from lms_desktop.school.cohorts.cohorts import list_cohorts
from tests.e2e.lab import Classroom, sign_in
from tests.support.gradebook import load, paste, percents, release
from tests.support.pdf_text import page_text


async def plan(admin: Session, *rows: str) -> RosterPlan:
    table = RosterTable("", ("Forename", "Surname", "Form"), tuple(enumerate(row.split(",") for row in rows)))
    options = RosterOptions(Role.STUDENT, new_year=await year_end.is_awaiting_roster(admin))
    return await importer.preview_table(admin, table, options)


async def inbox(session: Session) -> set[InboxKind]:
    return {item.kind for item in await load_inbox(session)}


def test_interrupted_year_end_resumes_and_keeps_the_gradebook(classroom: Classroom) -> None:
    async def scenario() -> None:
        admin, omar = classroom.admin, classroom.instructor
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
        (leaving,) = await importer.preview_roster_departures(admin, await plan(admin, *rows), ())
        assert (leaving.student, leaving.course) == (mia, classroom.course)

        await year_end.end_year(admin, courses=[classroom.course])
        progress = [0]
        result = await importer.import_roster(
            admin,
            await plan(admin, *rows),
            on_progress=lambda done, _total: progress.append(done),
            should_stop=lambda: progress[-1] == 3,
        )
        assert not result.is_complete
        admin = await sign_in(classroom.school, "ines")
        assert InboxKind.YEAR_END in await inbox(admin)
        await importer.import_roster(admin, await plan(admin, *rows))
        assert InboxKind.YEAR_END not in await inbox(admin)
        sizes = {row.title: len(row.members) for row in await admin.query(list_cohorts)}
        assert sizes == {"8B": 1, "8C": 0, "9B": 1, "9C": 1}
        assert await percents(classroom) == [9000, 5000]

        assert InboxKind.COPY_COURSE in await inbox(omar)
        preview = await copy.preview_copy(omar, course=classroom.course, days=365)
        await copy.copy_course(omar, plan=preview, content=preview.content)
        assert InboxKind.COPY_COURSE not in await inbox(omar)

    asyncio.run(scenario())


def test_people_are_sorted_by_surname_and_each_class_starts_a_page(classroom: Classroom) -> None:
    async def scenario() -> None:
        admin = classroom.admin
        await people.edit_school(
            admin, name=admin.school, zone=admin.zone, student_pins=False, safety_message=""
        )
        assert [line.name for line in (await load(classroom)).lines] == ["Yusuf Demir", "Mia Larsen"]
        rows = ("Al,Holm,7B", "Bo,García Ruiz,7B", "Cy,Young,7A", "Di,Émery,7B")
        result = await importer.import_roster(admin, await plan(admin, *rows))
        invitations = await people.sort_by_class(admin, result.invited.invitations)
        assert [entry.name[:2] for entry in invitations] == ["Cy", "Di", "Bo", "Al"]
        pdf = PdfReader(io.BytesIO(await people.render_invitations_pdf(invitations=invitations, per_page=3)))
        pages = [page_text(page) for page in pdf.pages]
        assert [(text.count("· 7A"), text.count("· 7B")) for text in pages] == [(1, 0), (0, 3)]

    asyncio.run(scenario())
