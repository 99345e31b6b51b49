"""What a teacher's modified app can do to the cards of a closed term, and how it is undone."""

import pytest
from msgspec.structs import replace

from lms_desktop.client.batch import commit
from lms_desktop.client.courses import course
from lms_desktop.client.courses.removed_items import load_removed_items
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.records import read_blob, save_record
from lms_desktop.client.report_cards import issuing, signing
from lms_desktop.client.report_cards.checking import CardVerdict
from lms_desktop.client.report_cards.closing import close_terms
from lms_desktop.client.report_cards.transcripts import list_sheets_to_sign, load_transcript
from lms_desktop.client.session import Session
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.school.report_cards.seals import Seal, WithdrawalReason, format_code
from lms_desktop.school.report_cards.term_reports import ReportedTotal, TermCorrection, TermFigures
from tests.e2e.lab import Classroom
from tests.e2e.report_cards.year import Year, start_year
from tests.support.async_tests import async_test
from tests.support.grades.report_cards import add_tutor_group

FALSE_FIGURES = TermFigures(ReportedTotal(3100))


async def forge(year: Year, author: Session, group: int, card: ReportCard, code: int) -> None:
    line = (await year.cards()).lines[0]
    subjects = (replace(card.text.subjects[0], figures=FALSE_FIGURES),)
    forged = replace(card, code=code, text=replace(card.text, subjects=subjects))
    seal = Seal(code, bytes(32), card.signed)
    sent = await save_record(
        author,
        forged,
        course=group,
        student=line.student,
        slot=year.term.id,
        parts=line.report_ids,
        seal=seal,
    )
    await commit(author, sent)


async def withdraw(year: Year) -> None:
    sheet = await year.cards()
    await signing.withdraw_cards(year.tom, sheet, sheet.lines[:1], WithdrawalReason.UNAUTHORISED)


@async_test
async def test_no_teacher_rewrites_a_closed_term(classroom: Classroom) -> None:
    year = await start_year(classroom)
    mia = classroom.students[0].person.number
    await year.issue()
    card, _his = await year.release()
    await close_terms(classroom.admin, [year.term])
    with pytest.raises(CommandRejectedError, match="closed"):
        await withdraw(year)
    eve = await year.add_instructor("Eve")
    later_class = await add_tutor_group(classroom.admin, eve, classroom.students[:1], "Form 9")
    for author, group, code in (
        (year.tom, year.group, card.code),
        (year.tom, year.group, card.code + 1),
        (eve, later_class, card.code + 1),
    ):
        with pytest.raises(CommandRejectedError):
            await forge(year, author, group, card, code)
    physics = (await course.create_course(eve, Course("Physics", "", ""))).record_id
    await course.enrol(eve, course=physics, students=(mia,))
    correction = TermCorrection(year.group, FALSE_FIGURES, "", "", reason="Resit")
    with pytest.raises(CommandRejectedError, match="had not taken"):
        await save_record(eve, correction, course=physics, student=mia, slot=year.term.id)

    grades = await year.grades()
    await issuing.correct_grade(classroom.instructor, grades, grades.lines[0], reason="False", grade="31%")
    await year.release()
    grades = await year.grades()
    await issuing.withdraw_reports(classroom.instructor, grades, grades.lines[:1])
    assert await list_sheets_to_sign(year.tom, mia)
    await withdraw(year)
    assert not await list_sheets_to_sign(year.tom, mia)
    assert (await load_transcript(year.tom, mia)).cards == [card]
    assert await year.verdict(await read_blob(year.tom, card.blob)) is CardVerdict.GENUINE


@async_test
async def test_a_false_card_from_before_the_closing_is_reported_and_replaced(classroom: Classroom) -> None:
    year = await start_year(classroom)
    await year.issue()
    card, _his = await year.release()
    await forge(year, year.tom, year.group, card, card.code + 1)
    await close_terms(classroom.admin, [year.term])
    (sheet,) = await list_sheets_to_sign(year.tom, classroom.students[0].person.number)
    ((_name, reason),) = (await signing.sign_cards(year.tom, sheet, sheet.lines)).skipped
    assert "ask a teacher to correct" in reason
    grades = await year.grades()
    await issuing.correct_grade(classroom.instructor, grades, grades.lines[0], reason="The card is false")
    replacement, _his = await year.release()
    assert replacement.text.subjects == card.text.subjects


@async_test
async def test_an_unreadable_card_is_withdrawn_and_the_real_one_reinstated(classroom: Classroom) -> None:
    year = await start_year(classroom)
    await year.issue()
    card, _his = await year.release()
    file = await read_blob(year.tom, card.blob)
    await forge(
        year, year.tom, year.group, replace(card, text=replace(card.text, comment="\0")), card.code + 1
    )
    assert "cannot be opened" in (await year.cards()).warning
    await withdraw(year)
    assert await year.verdict(file) is CardVerdict.WITHDRAWN
    _false, real = await load_removed_items(year.tom, year.group)
    assert real.text.endswith(f"{year.term.full_name} · {format_code(card.code)}")
    assert real.restore
    await commit(year.tom, await real.restore())
    assert await year.verdict(file) is CardVerdict.GENUINE
    assert (await year.release())[0] == card
