"""Report cards on the web page."""

from lms_desktop.client.courses.course import unenrol
from lms_desktop.client.records import read_blob
from lms_desktop.client.report_cards.drafts import ReportText
from lms_desktop.client.report_cards.own_cards import list_new_cards
from lms_desktop.client.session import Session
from lms_desktop.web.screens import report_cards
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.grades.report_cards import add_tutor_group, issue_all, release_all
from tests.support.grades.terms import define_terms
from tests.support.polling import eventually
from tests.web.phone import paired_phone
from tests.web.tab import Tab


async def has_read_every_card(student: Session) -> bool:
    return not await list_new_cards(student)


@async_test
async def test_student_reads_and_downloads_their_card_after_leaving_the_tutor_group(
    classroom: Classroom,
) -> None:
    async with paired_phone(classroom) as phone:
        staff = classroom.instructor
        mia, yusuf = classroom.students
        group = await add_tutor_group(classroom.admin, staff, classroom.students)
        term, *_later = await define_terms(classroom.admin)
        await issue_all(
            staff, classroom.course, term, {mia: ReportText("A", "Hers"), yusuf: ReportText("", "His")}
        )
        card, _his = await release_all(staff, group, term)
        await unenrol(staff, course=group, student=mia.person.number)
        async with phone.tab() as app:
            tab = Tab(app)
            assert term.full_name in await tab.open("grades")
            assert "Your report card is ready" in await tab.open("")
            shown = await tab.open(f"report-card/{term.id}")
            assert ("Hers" in shown, "His" in shown) == (True, False)
            assert mia.person.name in shown
            await eventually(lambda: has_read_every_card(mia))
            assert "Your report card is ready" not in await tab.open("")
            assert not await has_read_every_card(yusuf)
            effect = await report_cards.save(app, term=str(term.id))
        assert effect.download is not None
        assert effect.download[1] == await read_blob(staff, card.blob)
        assert not any(b"Hers" in value or b"%PDF" in value for value in phone.storage.values())
