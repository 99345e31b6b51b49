"""Compares everything that shows a grade, total or status with the oracle."""

import csv
import dataclasses
import io
import re
from collections.abc import Mapping, Sequence
from decimal import Decimal
from pathlib import Path

import pytest
from pypdf import PdfReader

from lms_desktop.client.courses.overrides import load_accommodations
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.book import Gradebook, GradebookLine
from lms_desktop.client.gradebook.change_history import load_change_history
from lms_desktop.client.gradebook.changes import GradeChange
from lms_desktop.client.gradebook.explanation import explain_items
from lms_desktop.client.gradebook.export import GradebookFormat, TotalColumn, export_gradebook
from lms_desktop.client.gradebook.false_zeros import list_false_zeros
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.own_gradebooks import load_own_gradebooks
from lms_desktop.client.gradebook.reports import create_report
from lms_desktop.client.gradebook.terms import narrow_to_term, period_results
from lms_desktop.client.grading.student.own_grades import load_own_grades
from lms_desktop.client.report_cards.class_cards import load_card_sheet
from lms_desktop.client.report_cards.issuing import load_term_sheet
from lms_desktop.client.session import Session
from lms_desktop.client.statuses import load_to_do
from lms_desktop.client.submissions.own_work import load_own_work
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.submissions.work_status import WorkState, WorkStatus
from lms_desktop.school.years import ALL_COURSES
from lms_desktop.trust.grade_reports import GradeReport
from tests.e2e.gradebook.model.oracle import NO_TERM, Course, Status, View, letter_for
from tests.support.files.pdf_text import page_text

Snapshot = tuple[int | None, int | None]
"""An issued term total, and the year's total so far."""


def _number(text: str) -> int | None:
    """Read the number at the start of a text as hundredths. A Spanish course prints a decimal comma."""
    match = re.match(r"\d+([.,]\d+)?", text)
    return int(Decimal(match[0].replace(",", ".")) * 100) if match else None


def _ratio(text: str) -> tuple[int, int] | None:
    points, maximum = map(_number, text.partition(" / ")[::2])
    return None if points is None or maximum is None else (points, maximum)


def _work_for_others(book: Gradebook, line: GradebookLine) -> dict[str, None]:
    """The oracle has these items without a grade, and the student does not see them."""
    cells = zip(book.items, line.cells, strict=False)
    return {item.title: None for item, cell in cells if not cell.status.is_listed}


def _view(book: Gradebook, line: GradebookLine) -> View:
    explained = {row.item.title: _ratio(row.score) for row in explain_items(book, line)}
    grades = _work_for_others(book, line) | explained
    terms = {term.name: period_results(book, term.id)[line.student].percent for term in book.terms}
    return View(grades, line.percent, _present(terms))


def _present(totals: Mapping[str, int | None]) -> dict[str, int]:
    return {name: total for name, total in totals.items() if total is not None}


def expect(what: str, actual: object, predicted: object) -> None:
    assert actual == predicted, f"{what}:\n  actual    {actual}\n  predicted {predicted}"


async def check_cached(session: Session, fresh: Gradebook, *, former: bool = False) -> None:
    """Check that the grades that the session's pages share are those that were just loaded afresh."""
    cached = await load_gradebook(
        session, course=fresh.course.course, include_drafts=fresh.include_drafts, former=former, cached=True
    )
    expect(f"cached lines of {session.person.username}", cached.lines, fresh.lines)


async def check_gradebook(staff: Session, course: int, model: Course) -> Gradebook:
    """Check the gradebook with and without drafts, and return the latter."""
    for drafts, students in ((True, model.students), (False, model.students | model.former)):
        book = await load_gradebook(staff, course=course, include_drafts=drafts, former=not drafts)
        await check_cached(staff, book, former=not drafts)
        expect("students", {line.username for line in book.lines}, students)
        undecided = {
            title
            for title, item in model.items.items()
            if model.terms and item.category is not None and item.term != NO_TERM and not model.term_of(item)
        }
        expect("items without a term", {item.title for item in book.items_without_term}, undecided)
        for line in book.lines:
            predicted = model.view(line.username, drafts=drafts)
            expect(f"gradebook of {line.username}, {drafts=}", _view(book, line), predicted)
    return book


async def check_student(student: Session, course: int, predicted: View) -> None:
    book = await load_gradebook(student, course=course)
    await check_cached(student, book)
    expect("student's view", _view(book, book.lines[0]), predicted)


async def check_own_gradebook(student: Session, course: int) -> None:
    """Check that My work, which loads all courses together, agrees with the course's own gradebook."""
    book = await load_gradebook(student, course=course, former=True)
    books = await load_own_gradebooks(student, await load_own_work(student, ALL_COURSES))
    (own,) = (each for each in books if each.course.course == course)
    expect("My work's totals", _view(own, own.lines[0]), _view(book, book.lines[0]))


def _status(status: WorkStatus) -> Status:
    delivery = status.delivery.name.lower().replace("_", " ")
    return Status(delivery, status.is_required, status.held is not None, status.is_counted)


async def check_statuses(student: Session, book: Gradebook, line: GradebookLine, model: Course) -> None:
    """Check a current student's Grades page and To do list, and their line in the staff's gradebook."""
    name = line.username
    now = await student.now_ms()
    own = {entry.assignment: entry.status_at(now) for entry in await load_own_grades(student)}
    to_do = {row.assignment for row in await load_to_do(student, now, await load_accommodations(student))}
    for column, cell in zip(book.items, line.cells, strict=False):
        if column.assignment is None:
            continue
        assignment = column.assignment.assignment
        item = model.items[column.title]
        work = item.work[name]
        what = f"{column.title} of {name}"
        predicted = model.status(item, name)
        if predicted.delivery != "not assigned":
            expect(f"own status in {what}", _status(own[assignment]), predicted)
            assert work.released or not own[assignment].is_graded, what
        if item.is_on_paper:
            expect(f"script for {what}", cell.status.is_received, bool(work.script))
            continue
        expect(f"status in {what}", _status(cell.status.without_drafts()), predicted)
        if item.expects_work and not work.days:
            expect(f"{what} is to do", assignment in to_do, model.owes(item, name))
        if not (work.days or work.released or work.exempt):
            expect(f"draft in {what}", cell.status.state is WorkState.DRAFT, bool(work.draft))


async def check_own_records(student: Session, book: Gradebook, line: GradebookLine, predicted: View) -> None:
    """Check the student's list of grades against the checked gradebook, and their history of changes."""
    await check_own_gradebook(student, book.course.course)
    entries = {entry.assignment: entry for entry in await load_own_grades(student)}
    own = {number: entry.content.points for number, entry in entries.items()}
    for item, cell in zip(book.items, line.cells, strict=False):
        if item.assignment:
            expect(f"own {item.title}", own.get(item.assignment.assignment), cell.released.points)
            if cell.released.points is not None and (counted := predicted.grades[item.title]):
                grade = (await load_assignment_details(student, assignment=item.assignment.assignment)).grade
                assert grade is not None
                expect(f"listed {item.title}", entries[item.assignment.assignment].earned, counted[0])
                expect(f"own penalty in {item.title}", grade.late_penalty, cell.released.points - counted[0])
    if not line.former:
        total = predicted.total
        for past in await load_change_history(student, course=book.course.course, student=line.student):
            expect(f"history at {past}", _number(past.change.total_after), total)
            if past.change.total_after != past.change.total_before:
                return
        expect("total without a history", None, total)


async def _check_exported_total(book: Gradebook, predicted: int | None, folder: Path) -> None:
    """Check the total of a gradebook's only student in the files for Canvas and Moodle."""
    for layout in (GradebookFormat.CANVAS, GradebookFormat.MOODLE):
        cells = []
        for as_letters in (False, True):
            path = await export_gradebook(book, folder / "total.csv", layout, TotalColumn("Sum", as_letters))
            *_others, row = csv.DictReader(io.StringIO(path.read_text("utf-8-sig")))
            cells.append(row["Sum"])
        percent, letter = cells
        expect(f"total for {layout}", (_number(percent), letter), (predicted, letter_for(predicted)))


async def check_documents(
    staff: Session, book: Gradebook, line: GradebookLine, predicted: View, folder: Path
) -> None:
    """Check the exports and the signed report."""
    book = dataclasses.replace(
        book, lines=(line,)
    )  # A classmate's false zero would stop the export for Moodle.

    async def export(layout: GradebookFormat, key: str) -> dict[str, str]:
        text = (await export_gradebook(book, folder / "export.csv", layout)).read_text("utf-8-sig")
        return next(row for row in csv.DictReader(io.StringIO(text)) if row[key] == line.username)

    own = await export(GradebookFormat.CSV, "username")
    expect("exported total", _number(own["percent"]), predicted.total)
    terms = _present({term.name: _number(own[f"{term.name} percent"]) for term in book.terms})
    expect("exported term totals", terms, predicted.terms)
    if line.former and list_false_zeros(book, line):
        assert own["warning"]
        with pytest.raises(InvalidInputError):
            await create_report(staff, book, line)
        return
    moodle = await export(GradebookFormat.MOODLE, "Username")
    for title, grade in predicted.grades.items():
        expect(f"exported {title}", _number(moodle[title]), grade and grade[0])
    await _check_exported_total(book, predicted.total, folder)
    for term in book.terms:
        await _check_exported_total(narrow_to_term(book, term.id), predicted.terms.get(term.name), folder)
    pdf = await create_report(staff, book, line)
    report, page = GradeReport.extract(pdf), page_text(PdfReader(io.BytesIO(pdf)).pages[0])
    assert report.covers(pdf)
    printed = {
        title: _ratio(score)
        for title, score in re.findall(r"(\w+)\s+(\S+ / \S+)", page)
        if title in predicted.grades
    }
    for_others = _work_for_others(book, line)
    assert not for_others.keys() & printed.keys()
    printed |= for_others
    expect("signed report", View(printed, _number(dict(report.summary)["Total"]), terms), predicted)


def check_preview(
    preview: Sequence[GradeChange], before: Course, after: Course, students: Mapping[str, int]
) -> None:
    """Applying a preview to what each of `students` saw must give what they see afterwards."""
    for name, number in students.items():
        old = before.view(name)
        grades, total = dict(old.grades), old.total
        terms: dict[str, int | None] = dict(old.terms)
        own = [change for change in preview if change.student == number]
        for change in own:
            expect(f"total before {change}", _number(change.total_before), old.total)
            total = _number(change.total_after)
            if change.title in before.terms:
                expect(f"term total before {change}", _number(change.before), old.terms.get(change.title))
                terms[change.title] = _number(change.after)
            elif change.title:
                expect(f"grade before {change}", _ratio(change.before), old.grades[change.title])
                grades[change.title] = _ratio(change.after)
        new = after.view(name)
        lists_terms = all(change.title in ("", *before.terms) for change in own)
        expect(f"preview for {name}", View(grades, total, _present(terms) if lists_terms else new.terms), new)


async def check_issued(
    staff: Session, course: int, model: Course, group: int, term: SchoolTerm, issued: Mapping[str, Snapshot]
) -> None:
    """The tutor group still has what was issued, and the instructor sees which totals have changed."""
    cards = await load_card_sheet(staff, course=group, term=term)
    received = {
        line.tutee.username: (report.figures.term.percent, report.figures.year.percent)
        for line in cards.lines
        if course in line.cells and (report := line.cells[course].report)
    }
    expect(f"reports received for {term.name}", received, issued)
    sheet = await load_term_sheet(staff, course=course, term=term)
    for line in (line for line in sheet.lines if line.issued):
        name = line.tutee.username
        has_changed = model.calculated_term_total(name, term.name) != issued[name][0]
        is_told = any(change.startswith("Term total") for change in sheet.changes(line))
        expect(f"out-of-date report of {name}", is_told, has_changed)
