"""Terms on a real node: editing them, the documents that name them, and the life cycle of their records."""

import csv
from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme, TermWeight
from lms_desktop.client.audit import erasure
from lms_desktop.client.courses import course
from lms_desktop.client.courses.scheme import load_scheme, save_item_rule
from lms_desktop.client.courses.terms import load_terms, save_terms
from lms_desktop.client.courses.years import load_years
from lms_desktop.client.coursework.posting import PostTarget, post_to_course
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook import editing
from lms_desktop.client.gradebook.change_history import load_change_history
from lms_desktop.client.gradebook.export import export_gradebook
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.reports import create_report
from lms_desktop.client.gradebook.terms import narrow_to_term
from lms_desktop.client.import_export.exporter import export_course
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.people import people
from lms_desktop.client.records import save_record
from lms_desktop.client.recovery import lost_changes, restorer
from lms_desktop.client.report_cards.drafts import ReportText
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.report_cards.term_reports import TermDraft
from lms_desktop.trust.grade_reports import GradeReport
from tests.e2e.lab import DAY_MS, Classroom
from tests.support.async_tests import async_test
from tests.support.courses.course_imports import import_new
from tests.support.grades.gradebook import add_column, load, paste, release, set_scheme
from tests.support.grades.report_cards import add_tutor_group, issue_all
from tests.support.grades.terms import define_terms, suggest_next_year
from tests.support.polling import eventually
from tests.support.recovery.orphans import abandoned_history, session_at


async def term_totals(room: Classroom, session: Session | None = None) -> list[int | None]:
    return [term.percent for term in (await load(room, session)).lines[0].terms]


async def override_autumn(room: Classroom, autumn: SchoolTerm) -> None:
    await issue_all(room.instructor, room.course, autumn, {room.students[0]: ReportText("55%")})


@async_test
async def test_an_edit_never_overwrites_another_administrators(classroom: Classroom) -> None:
    admin = classroom.admin
    loaded = autumn, spring, summer = await define_terms(admin)
    await save_terms(admin, [replace(autumn, name="Fall")], loaded=loaded)
    with pytest.raises(InvalidInputError, match="has just changed Fall"):
        await save_terms(admin, [replace(autumn, first=autumn.first - 1)], loaded=loaded)
    with pytest.raises(InvalidInputError, match="Two terms are called Fall"):
        await save_terms(admin, [replace(spring, name="Fall")], loaded=loaded)
    await save_terms(admin, [autumn, replace(spring, name="Lent"), summer], loaded=loaded)
    assert [term.name for term in await load_terms(admin)] == ["Fall", "Lent", "Summer"]


@async_test
async def test_exports_reports_and_histories_name_their_period(classroom: Classroom, tmp_path: Path) -> None:
    staff, mia = classroom.instructor, classroom.students[0]
    _autumn, spring, _summer = await define_terms(classroom.admin)
    oral = await add_column(classroom)
    await paste(classroom, "15\t6")
    await release(classroom, classroom.assignment)
    await editing.release_manual_grades(staff, course=classroom.course, item=oral)
    await save_item_rule(staff, classroom.course, GradeItemRule(oral, term=spring.id))
    year = await load(classroom)
    for book, period, percent in (
        (year, "Whole year (This year)", "70"),
        (narrow_to_term(year, spring.id), "Spring (This year)", "60"),
    ):
        path = await export_gradebook(book, tmp_path / "book.csv")
        row = next(csv.DictReader(path.read_text("utf-8-sig").splitlines()))
        assert (row["period"], row["percent"], row["Oral (10)"]) == (period, percent, "6")
        assert row.get("Autumn percent") == ("75" if book is year else None)
        summary = dict(GradeReport.extract(await create_report(staff, book, book.lines[0])).summary)
        assert (summary["Period"], summary["Total"]) == (period, f"{percent}%")
    newest, *_older = await load_change_history(mia, course=classroom.course, student=mia.person.number)
    assert (newest.reason, *newest.change[2:5]) == ("Work moved to another term", "Spring", "–", "60%")


@async_test
async def test_a_chosen_term_is_posted_within_its_school_year_and_never_exported(
    classroom: Classroom, tmp_path: Path
) -> None:
    staff, here = classroom.instructor, classroom.course
    terms = await define_terms(classroom.admin)
    await save_terms(classroom.admin, next_year := suggest_next_year(terms))
    content = Assignment("Project", "Build it.", None, NO_DUE_DATE, staff.zone, 1000)
    project = (await course.add_assignment(staff, course=here, content=content)).record_id
    rules = (GradeItemRule(project, term=terms[1].id),)
    weights = (TermWeight(terms[1].id, 100),)
    await set_scheme(classroom, GradingScheme(rules=rules, weighted_by_term=True, term_weights=weights))
    now = await staff.now_ms()
    for starts_in, days, expected in ((0, 2, terms[1].id), (364, 364, next_year[1].id), (364, 0, None)):
        year = (await load_years(staff))[1 if starts_in else 0]
        other = (await course.create_course(staff, Course("Other", "O", ""), year=year.id)).record_id
        first_work = replace(content, title="First", due=now + (starts_in + 1) * DAY_MS)
        await course.add_assignment(staff, course=other, content=first_work)
        await post_to_course(staff, course=here, item=project, target=PostTarget(other, days=days))
        book = await load_gradebook(staff, course=other)
        assert ([item.rule.term for item in book.items], len(book.terms)) == ([None, expected], 3)

    report = await export_course(staff, course=here, path=tmp_path / "course.imscc")
    assert any("terms" in note for note in report.notes)
    imported = await load_scheme(staff, await import_new(staff, tmp_path / "course.imscc"))
    assert imported.rules == imported.without_terms().rules
    assert imported.term_weights == ()


@async_test
async def test_a_term_override_follows_a_key_reset_archiving_and_an_erasure(classroom: Classroom) -> None:
    staff, admin, school = classroom.instructor, classroom.admin, classroom.school
    autumn, *_others = await define_terms(admin)
    await add_tutor_group(admin, staff, classroom.students)
    await override_autumn(classroom, autumn)
    mia_id = classroom.students[0].person.number
    await save_record(staff, TermDraft("99%", ""), course=classroom.course, student=mia_id, slot=autumn.id)
    (account,) = (row for row in await people.list_accounts(admin) if row.username == "mia")
    mia = await school.first_sign_in(school.nodes[0], await people.reinvite(staff, person=account))
    assert (await load(classroom, mia)).lines[0].terms[0].unreadable
    await Rewrapper(staff).run()
    await course.archive_course(staff, course=classroom.course, archived=True)
    assert await term_totals(classroom, mia) == [5500, None, None], "the draft is hidden"
    content = await erasure.find_personal_content(admin, person=account.person)
    await erasure.erase(admin, entries=content.own, reason="Left")
    assert await term_totals(classroom) == [None, None, None]


@async_test
async def test_terms_and_overrides_lost_in_a_disaster_recovery_are_restored(classroom: Classroom) -> None:
    await add_tutor_group(classroom.admin, classroom.instructor, classroom.students)
    async with abandoned_history(classroom):
        terms = await define_terms(classroom.admin)
        await override_autumn(classroom, terms[0])
    for username in ("ines", "omar"):
        session = await session_at(classroom.school, classroom.school.nodes[0], username)
        await eventually(partial(lost_changes.count_lost_changes, session))
        assert (
            await restorer.restore_changes(session, (await lost_changes.load_lost_changes(session)).own) == {}
        )
    assert await load_terms(session) == terms
    assert await term_totals(classroom, session) == [5500, None, None]
