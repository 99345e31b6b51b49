"""Nothing is issued, signed or closed from grades that the app knows to be out of date."""

import asyncio

import pytest

from lms_desktop.client.courses.sync_guard import require_synced
from lms_desktop.client.courses.years import finish_year, load_years
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.reports import create_report
from lms_desktop.client.inbox import InboxKind, load_inbox
from lms_desktop.client.report_cards import issuing, signing
from lms_desktop.client.report_cards.closing import close_terms, load_unresolved
from lms_desktop.client.report_cards.drafts import ReportText
from lms_desktop.client.rollover.course_setup import set_up_courses
from lms_desktop.school.report_cards.tutor_groups import list_tutor_groups
from tests.e2e.lab import Classroom, sign_in
from tests.e2e.laptop import add_laptop
from tests.e2e.report_cards.year import start_year
from tests.support.async_tests import async_test
from tests.support.gradebook import paste, release
from tests.support.report_cards import issue_all, release_all
from tests.support.rollover import reach_last_day
from tests.support.script_grading import grade


def test_a_waiting_mark_stops_everyone_on_that_computer(classroom: Classroom) -> None:
    async def scenario() -> None:
        year = await start_year(classroom)
        mia = classroom.students[0]
        await laptop.leave()
        omar = await laptop.restart_offline()
        tom, ines = [await sign_in(classroom.school, name, laptop.node) for name in ("tom", "ines")]
        cards = await year.cards(tom)
        with pytest.raises(InvalidInputError, match="unavailable"):
            await signing.sign_cards(tom, cards, cards.lines)
        for comment in ("Good.", "Very good."):
            await issue_all(omar, classroom.course, year.term, {mia: ReportText("", comment)})
        with pytest.raises(InvalidInputError, match="waiting to sync"):
            await issue_all(omar, classroom.course, year.terms[1])

        await grade(omar, classroom.assignment, mia.person.number, 2000)
        sheet = await year.grades(omar)
        book = await load_gradebook(omar, course=classroom.course)
        with pytest.raises(InvalidInputError, match=r"1 change .* waiting to sync"):
            await issuing.issue_reports(omar, sheet, sheet.lines)
        with pytest.raises(InvalidInputError, match="waiting to sync"):
            await create_report(omar, book, book.lines[0])
        with pytest.raises(InvalidInputError, match="another user's work"):
            await signing.sign_cards(tom, cards, cards.lines)
        with pytest.raises(InvalidInputError, match="waiting to sync"):
            await close_terms(ines, [year.term])
        with pytest.raises(InvalidInputError, match="waiting to sync"):
            await finish_year(ines, (await load_years(ines))[0].id)
        await require_synced(tom, [year.group])

        await laptop.sync()
        await require_synced(omar)
        (work,) = await load_unresolved(omar, year.term)
        assert (work.name, work.remedy) == (mia.person.name, "Release the grade.")
        assert await load_unresolved(tom, year.term) == []

    with add_laptop(classroom) as laptop:
        asyncio.run(scenario())


@pytest.mark.parametrize("is_released", [False, True])
@async_test
async def test_a_mark_that_syncs_during_the_confirmation_stops_issuing(
    classroom: Classroom, is_released: bool
) -> None:
    year = await start_year(classroom)
    sheet = await year.grades()
    await paste(classroom, "20")
    if is_released:
        await release(classroom, classroom.assignment)
    with pytest.raises(InvalidInputError, match="have just changed"):
        await issuing.issue_reports(classroom.instructor, sheet, sheet.lines)


@async_test
async def test_a_class_teacher_is_reminded_on_the_last_day_until_she_signs(classroom: Classroom) -> None:
    omar = classroom.instructor
    term = (await reach_last_day(classroom))[-1]
    group = (await omar.query(list_tutor_groups))[0].course

    async def is_reminded() -> bool:
        return any((item.kind, item.course) == (InboxKind.TERM_END, group) for item in await load_inbox(omar))

    assert await is_reminded()
    await set_up_courses(omar)
    await release_all(omar, group, term)
    assert not await is_reminded()
