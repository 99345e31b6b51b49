"""What staff are told before they issue term grades. Mia starts with 18 of 20."""

import dataclasses
from pathlib import Path
from unittest.mock import patch

import pytest

from lms_desktop.assessment.grading_scheme import GradingScheme, LatePolicy
from lms_desktop.client.courses import course
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.book import GradeMark, calculate_line
from lms_desktop.client.gradebook.export import GradebookFormat, export_gradebook
from lms_desktop.client.gradebook.grade_transfers import describe_unsettled, list_offerable
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.reports import create_report, save_reports
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.regrade_requests import load_regrades, reply_to_request, request_regrade
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.grading.student.own_grades import load_own_grades
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.report_cards.issuing import issue_reports, load_term_sheet
from lms_desktop.client.report_cards.unresolved import list_unresolved
from lms_desktop.client.submissions.status_labels import work_badge
from lms_desktop.client.submissions.student_assignment import mark_grade_seen
from lms_desktop.school.submissions.work_status import WorkState
from tests.e2e.lab import DAY_MS, HOUR_MS, Classroom, new_assignment, submit_file
from tests.e2e.report_cards.year import Year, start_year
from tests.support.async_tests import async_test
from tests.support.files.archives import export_archive
from tests.support.grades.gradebook import load, paste, set_scheme
from tests.support.paper.script_grading import grade, put_on_paper, release_all
from tests.support.quizzes.exams import open_exam, write_essay
from tests.support.quizzes.quiz_items import sample_quiz


async def mias_unresolved(year: Year) -> list[tuple[str, str]]:
    (line,) = (line for line in (await year.grades()).lines if line.tutee.username == "mia")
    return [(work.label, work.effect) for work in line.unresolved]


@async_test
async def test_a_leavers_draft_is_reported_and_never_issued_as_zero(
    classroom: Classroom, tmp_path: Path
) -> None:
    year = await start_year(classroom)
    omar = classroom.instructor
    mia = classroom.students[0].person.number
    project = await new_assignment(classroom, due_in_ms=-HOUR_MS)
    await grade(omar, project, mia, 1000)
    await course.unenrol(omar, course=classroom.course, student=mia)
    assert await mias_unresolved(year) == [
        ("Draft grade", "It is left out of the total (points possible: 20).")
    ]

    await set_scheme(classroom, GradingScheme(missing_as_zero=True))
    sheet = await year.grades()
    with pytest.raises(InvalidInputError, match="would count as zero"):
        await issue_reports(omar, sheet, sheet.lines)
    assert [each.points for each in await list_offerable(omar, course=classroom.course, student=mia)] == [
        1800
    ]
    assert "not transferred" in await describe_unsettled(omar, course=classroom.course, student=mia)

    book = await load_gradebook(omar, course=classroom.course, former=True)
    exported = (await export_gradebook(book, tmp_path / "book.csv")).read_text("utf-8-sig")
    assert [row.split(",")[0] for row in exported.splitlines() if "count as zero" in row] == ['"mia"']
    for layout in (GradebookFormat.CANVAS, GradebookFormat.MOODLE):
        with pytest.raises(InvalidInputError, match="Mia Larsen"):
            await export_gradebook(book, tmp_path / "other.csv", layout)
    own = await load_gradebook(omar, course=classroom.course, student=mia, former=True)
    with pytest.raises(InvalidInputError, match="count as zero"):
        await create_report(omar, own, own.lines[0])
    assert await save_reports(omar, own, tmp_path) == []

    await release_grades(omar, preview=await preview_release(omar, assignment=project, former=[mia]))
    sheet = await year.grades()
    assert not sheet.warnings
    (await issue_reports(omar, sheet, sheet.lines)).raise_if_rejected()


@async_test
async def test_answers_and_grades_under_review_are_named(classroom: Classroom) -> None:
    year = await start_year(classroom)
    omar = classroom.instructor
    mia = classroom.students[0]
    await put_on_paper(omar, classroom.assignment)  # It then accepts regrade requests.
    await request_regrade(mia, course=classroom.course, assignment=classroom.assignment, text="Why?")
    assert await mias_unresolved(year) == [("Regrade request", "The released grade counts: 18 / 20.")]
    (thread,) = (await load_regrades(omar, course=classroom.course, assignment=classroom.assignment)).threads
    await reply_to_request(omar, thread, "It stands.")

    quiz = await open_exam(omar, classroom.course, key=sample_quiz("essay"))
    attempt = await start_attempt(mia, quiz.assignment)
    write_essay(attempt, "Because.")
    await mia.wait_for_outcome(await attempt.submit(), "")
    await QuizScorer(omar, quiz.assignment).score()
    ((label, effect),) = await mias_unresolved(year)
    assert label in ("Submitted", "Under review")
    assert effect.startswith("It is left out")


@async_test
async def test_an_unreadable_grade_is_reported_and_is_not_missing(classroom: Classroom) -> None:
    year = await start_year(classroom)
    await set_scheme(classroom, GradingScheme(missing_as_zero=True))
    mia = await year.reset(classroom.students[0])
    await mark_grade_seen(mia, assignment=classroom.assignment)
    (entry,) = await load_own_grades(mia)
    assert entry.has_unread_grade
    assert work_badge(entry, entry.due) == ("Grade not available yet", "")
    assert entry.status_at(entry.due + DAY_MS).state is WorkState.UNREADABLE

    locked = await year.reset(classroom.instructor)
    book = await load_gradebook(locked, course=classroom.course)
    (work,) = list_unresolved(book, year.term, await locked.now_ms())
    assert (work.name, work.label) == ("Mia Larsen", "Cannot be opened")
    assert book.lines[0].percent is None


@async_test
async def test_an_unreadable_draft_is_never_signed_as_zero(classroom: Classroom) -> None:
    await set_scheme(classroom, GradingScheme(missing_as_zero=True))
    omar = classroom.instructor
    project = await new_assignment(classroom, due_in_ms=-HOUR_MS)
    await grade(omar, project, classroom.students[0].person.number, 1000)
    book = await load(classroom)
    line = book.lines[0]
    cells = tuple(cell._replace(latest=GradeMark(unreadable=cell.is_draft)) for cell in line.cells)
    line = calculate_line(book, line._replace(cells=cells), await omar.now_ms())
    damaged = dataclasses.replace(book, lines=(line,))
    with (
        patch("lms_desktop.client.gradebook.reports.load_gradebook", return_value=damaged),
        pytest.raises(InvalidInputError, match="count as zero"),
    ):
        await create_report(omar, book, line)


@async_test
async def test_the_archive_shows_the_points_that_count(classroom: Classroom, tmp_path: Path) -> None:
    mia = classroom.students[0]
    await set_scheme(classroom, GradingScheme(late=LatePolicy(1000)))
    essay = await new_assignment(classroom, due_in_ms=-36 * HOUR_MS)
    file = tmp_path / "essay.txt"
    file.write_text("My essay")
    await submit_file(mia, essay, file)
    await grade(classroom.instructor, essay, mia.person.number, 1800)
    await release_all(classroom.instructor, essay)
    assert "14 / 20" in (await export_archive(mia, mia.person.number, tmp_path)).text


@async_test
async def test_everything_in_the_years_total_is_checked(classroom: Classroom) -> None:
    year = await start_year(classroom)
    await paste(classroom, "12")
    book = await load(classroom)
    await paste(classroom, "75%", column=len(book.columns) - 1)
    listed = []
    for term in year.terms:
        sheet = await load_term_sheet(classroom.instructor, course=classroom.course, term=term)
        listed.append([work.effect for work in sheet.lines[0].unresolved])
    counts = "The released grade counts: 18 / 20."
    earlier = f"It belongs to Autumn, so it affects only the year's total. {counts}"
    assert listed == [[counts], [earlier], [earlier, "Only a released override replaces the total."]]


@async_test
async def test_a_transfer_names_the_draft_for_an_earlier_version(
    classroom: Classroom, tmp_path: Path
) -> None:
    omar = classroom.instructor
    mia = classroom.students[0]
    file = tmp_path / "essay.txt"
    file.write_text("My essay")
    await submit_file(mia, classroom.assignment, file)
    await grade(omar, classroom.assignment, mia.person.number, 1800)
    await submit_file(mia, classroom.assignment, file)
    assert "not transferred" in await describe_unsettled(
        omar, course=classroom.course, student=mia.person.number
    )
