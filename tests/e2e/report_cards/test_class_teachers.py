"""Class teachers, the records keeper, transcripts and corrected dates, with real keys."""

import io
import zipfile
from datetime import timedelta
from pathlib import Path

import pytest
from msgspec.structs import replace
from pypdf import PdfReader

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.audit import erasure
from lms_desktop.client.class_setup.class_teachers import (
    rename_class_page,
    set_class_teachers,
    set_records_keeper,
)
from lms_desktop.client.cohorts.cohorts import save_cohort
from lms_desktop.client.cohorts.memberships import correct_dates, load_dated_members
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.terms import save_terms
from lms_desktop.client.courses.years import finish_year, load_years
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.gradebook.settings import parse_scale
from lms_desktop.client.key_sharing.hand_over import can_open_keys, hand_over
from lms_desktop.client.people.people import set_active
from lms_desktop.client.personal_data.export import export_student_data
from lms_desktop.client.records import read_blob
from lms_desktop.client.report_cards.class_cards import CardState, load_card_sheet
from lms_desktop.client.report_cards.transcripts import list_sheets_to_sign, load_transcript
from lms_desktop.i18n import format_formal_date
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.cohorts.cohorts import list_cohorts
from lms_desktop.school.report_cards.class_teachers import list_class_teachers
from lms_desktop.school.report_cards.seals import format_code
from tests.e2e.lab import Classroom
from tests.e2e.recovery_kit import read_recovery_key
from tests.e2e.report_cards.year import add_instructor, start_year
from tests.support.async_tests import async_test
from tests.support.courses.attendance import mark_lesson
from tests.support.grades.gradebook import set_scheme
from tests.support.grades.report_cards import add_tutor_group, release_all
from tests.support.grades.terms import define_terms


def kit_of(room: Classroom) -> str:
    return read_recovery_key(room.school.folder / "recovery-kit.pdf")


@async_test
async def test_a_keeper_who_is_named_later_gets_a_leavers_transcript(
    classroom: Classroom, tmp_path: Path
) -> None:
    year = await start_year(classroom)
    admin = classroom.admin
    mia = classroom.students[0].person.number
    await set_active(admin, person=mia, active=False)
    await year.issue("A first attempt.")
    await year.release()
    await year.issue()
    assert [sheet.term for sheet in await list_sheets_to_sign(year.tom, mia)] == [year.term]
    card, _his = await year.release()
    assert await list_sheets_to_sign(year.tom, mia) == []
    await finish_year(admin, (await load_years(admin))[0].id)
    await set_active(admin, person=year.tom.person.number, active=False)
    with pytest.raises(CannotDecryptError):
        await set_records_keeper(admin, person=admin.person.number)
    assert (await load_transcript(admin, mia)).unreadable == [year.term.full_name]

    await set_records_keeper(admin, person=admin.person.number, recovery_key=kit_of(classroom))
    assert (await load_transcript(admin, mia)).cards == [card]
    assert (await load_transcript(classroom.instructor, mia)).cards == []
    assert not await can_open_keys(admin, course=classroom.course)
    await export_student_data(admin, student=mia, destination=tmp_path / "mia.zip")
    with zipfile.ZipFile(tmp_path / "mia.zip") as archive:
        assert any(name.endswith("report-card.pdf") for name in archive.namelist())
        (name,) = (name for name in archive.namelist() if name.endswith("academic-transcript.pdf"))
        text = " ".join(PdfReader(io.BytesIO(archive.read(name))).pages[0].extract_text().split())
    for expected in ("Mia Larsen", "Testing", "90%", format_code(card.code)):
        assert expected in text

    content = await erasure.find_personal_content(admin, person=mia)
    await erasure.erase(admin, entries=content.own + content.published, reason="Asked", person=mia)
    erased = await load_transcript(admin, mia)
    assert (erased.cards, erased.unreadable) == ([], [])


@async_test
async def test_only_the_current_class_teachers_and_keeper_hold_a_classs_key(classroom: Classroom) -> None:
    admin = classroom.admin
    omar = classroom.instructor
    ana = await add_instructor(classroom, "Ana")
    kit = kit_of(classroom)
    await set_records_keeper(admin, person=ana.person.number)
    cohort = await save_cohort(admin, title="7A", added=[classroom.students[0].person.number])
    group = await set_class_teachers(admin, cohort=cohort, teachers=[omar.person.number])
    assert await set_class_teachers(admin, cohort=cohort, teachers=[omar.person.number]) == group
    await rename_class_page(admin, cohort=cohort, title="7 Blue")
    page = await get_course(classroom.students[0], group)
    assert (page.is_class_page, page.content.title) == (True, "7 Blue")

    async def holders() -> list[str]:
        people = (admin, omar, ana)
        return [each.person.username for each in people if await can_open_keys(each, course=group)]

    assert await holders() == ["omar", "ana"]
    assert [row.person for row in await admin.query(list_class_teachers)] == [omar.person.number]
    await set_records_keeper(admin, person=omar.person.number, recovery_key=kit)
    assert await holders() == ["omar"]
    await set_records_keeper(admin, person=admin.person.number, recovery_key=kit)
    assert await holders() == ["ines", "omar"], "he is still the class teacher"
    await set_class_teachers(admin, cohort=cohort, teachers=[ana.person.number])
    assert await holders() == ["ines", "ana"]


@async_test
async def test_corrected_days_read_back_as_they_were_entered(classroom: Classroom) -> None:
    omar = classroom.instructor
    where = {"owner": classroom.course, "student": classroom.students[0].person.number}
    today = await school_today(omar)
    first, left, back = (today - timedelta(days) for days in (30, 20, 10))
    await correct_dates(omar, days=[(first, left), (back, None)], **where)
    for days, message in (
        ([(first, back), (left, None)], "overlap"),
        ([(left, first), (back, None)], "before its first day"),
        ([(today + timedelta(2), None)], "future"),
    ):
        with pytest.raises(InvalidInputError, match=message):
            await correct_dates(omar, days=days, **where)
    assert (await load_dated_members(omar, classroom.course))[0].days == [(first, left), (back, None)]


@async_test
async def test_after_a_change_of_class_the_card_says_which_days_its_attendance_covers(
    classroom: Classroom,
) -> None:
    year = await start_year(classroom)
    admin = classroom.admin
    omar = classroom.instructor
    mia = classroom.students[0].person.number
    today = await school_today(omar)
    await mark_lesson(year.tom, year.group, LessonKey(today - timedelta(1)), {mia: Mark.ABSENT})
    (old,) = await admin.query(list_cohorts)
    await save_cohort(admin, title=old.title, cohort=old.cohort, removed=[mia])
    group = await add_tutor_group(admin, omar, [mia], "8C")
    await mark_lesson(omar, group, LessonKey(today), {mia: Mark.PRESENT})

    assert "in another class: Mia Larsen" in (await year.cards(omar, group)).warning
    assert (await year.cards()).warning == ""
    (card,) = await release_all(omar, group, year.term)
    page = PdfReader(io.BytesIO(await read_blob(omar, card.blob))).pages[0]
    assert f"in this class only: {format_formal_date(today)} to" in " ".join(page.extract_text().split())


@async_test
async def test_the_key_has_the_courses_thresholds(classroom: Classroom) -> None:
    year = await start_year(classroom)
    await set_scheme(classroom, GradingScheme(scale=parse_scale("A 90\nB 0")))
    await year.issue()
    card, _his = await year.release()
    page = PdfReader(io.BytesIO(await read_blob(year.tom, card.blob))).pages[0]
    assert "A: from 90 · B: from 0" in " ".join(page.extract_text().split())


@async_test
async def test_a_term_in_another_class_is_shown_if_the_signer_can_read_it(classroom: Classroom) -> None:
    year = await start_year(classroom)
    admin = classroom.admin
    mia = classroom.students[0].person.number
    await year.issue()
    today = await school_today(admin)
    spring = replace(year.terms[1], first=today.toordinal() - 5)
    await save_terms(
        admin, [replace(year.term, last=spring.first - 1), spring, year.terms[2]], loaded=year.terms
    )
    (old,) = await admin.query(list_cohorts)
    await correct_dates(admin, days=[(year.term.first_day, None)], owner=old.cohort, student=mia)
    await save_cohort(admin, title=old.title, cohort=old.cohort, removed=[mia])
    ana = await add_instructor(classroom, "Ana")
    group = await add_tutor_group(admin, ana, [mia], "8C")
    await set_records_keeper(admin, person=admin.person.number, recovery_key=kit_of(classroom))

    for signer, reader, mark in ((admin, ana, 9000), (ana, admin, None)):
        (card,) = await release_all(signer, group, spring, {classroom.students[0]: signer.person.name})
        assert [subject.marks.terms[0].value for subject in card.text.subjects] == [mark]
        sheet = await load_card_sheet(reader, course=group, term=spring)
        assert sheet.state(sheet.lines[0]) is CardState.RELEASED
        assert ("Mia Larsen" in sheet.describe_unreadable_terms(sheet.lines)) == (reader is ana)


@pytest.mark.parametrize("is_finished", [False, True], ids=["this year", "a finished year"])
@async_test
async def test_the_keeper_teaches_a_current_class_that_is_handed_over_to_her(
    classroom: Classroom, is_finished: bool
) -> None:
    admin = classroom.admin
    tom = await add_instructor(classroom, "Tom")
    await define_terms(admin)
    course_id = await add_tutor_group(admin, tom, classroom.students)
    keeper_id = classroom.instructor.person.number
    await set_records_keeper(admin, person=keeper_id, recovery_key=kit_of(classroom))
    if is_finished:
        await finish_year(admin, (await load_years(admin))[0].id)

    await hand_over(
        admin, successors={course_id: keeper_id}, leaver=tom.person.number, recovery_key=kit_of(classroom)
    )

    teacher_ids = [row.person for row in await admin.query(list_class_teachers)]
    assert teacher_ids == ([] if is_finished else [keeper_id])
    assert await can_open_keys(classroom.instructor, course=course_id)
