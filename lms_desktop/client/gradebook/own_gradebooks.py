"""Loads a student's gradebooks of several courses, with as many queries as one course needs."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace

from lms_desktop.client.courses.granted_time import load_granted_time
from lms_desktop.client.courses.scheme import build_default_scheme
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.courses.years import load_years
from lms_desktop.client.gradebook.book import Gradebook, GradebookLine
from lms_desktop.client.gradebook.issued_totals import open_own_issued_totals
from lms_desktop.client.gradebook.loading import CourseSetup, GradebookLoader, LineRows, build_gradebook
from lms_desktop.client.records import open_records
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.own_work import OwnWork
from lms_desktop.school.courses.assignments import list_student_assignments
from lms_desktop.school.courses.courses import list_courses
from lms_desktop.school.gradebook.gradebook import MANUAL_GRADE_TYPES, CourseScheme, ManualColumn
from lms_desktop.school.gradebook.own_gradebooks import list_own_gradebook_records, list_own_gradebooks
from lms_desktop.school.records import RecordRow
from lms_desktop.school.report_cards.term_reports import IssuedGrade
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow, list_gradebook_statuses
from lms_desktop.school.years import CourseScope


async def load_own_gradebooks(session: Session, work: OwnWork) -> list[Gradebook]:
    """Return a gradebook for each course in `work.scope` that the student takes or took, by title.

    Each has the student's line, with the totals that `load_gradebook` gives. Raises like `load_records`.
    """
    student = session.person.number
    await session.wait_for_keys()
    books, records = await _load_empty_books(session, work.scope)
    quizzes = [
        item.assignment.assignment
        for book in books
        for item in book.columns
        if item.assignment and item.assignment.quiz and book.scheme.late.excuses_granted_time
    ]
    statuses, granted, issued, now = await asyncio.gather(
        _complete_statuses(session, work, books),
        load_granted_time(session, quizzes, [student]),
        open_own_issued_totals(session, [row for row in records if row.type == IssuedGrade.TYPE]),
        session.now_ms(),
    )
    loaded = []
    for book in books:
        course_id = book.course.course
        rows = LineRows(
            statuses=statuses,
            grades=work.grades,
            submission_times=work.submission_times,
            granted=granted,
            manual_grades=[
                row for row in records if row.course == course_id and row.type in MANUAL_GRADE_TYPES
            ],
        )
        loader = GradebookLoader(session, book, work.accommodations, (), complete=False, opened_at=now)
        line = await loader.line_from_rows(book.lines[0], rows, issued.get(course_id, []), now)
        loaded.append(replace(book, lines=(line,)))
    return loaded


async def _complete_statuses(
    session: Session, work: OwnWork, books: Sequence[Gradebook]
) -> list[SubmissionStatusRow]:
    """Add the statuses that `work` omits in courses that the student has left.

    Without its status, an assignment that no longer applies to the student would count as missing work.
    """
    known = {status.assignment for status in work.statuses}
    omitted = tuple(
        item.assignment.assignment
        for book in books
        for item in book.columns
        if book.lines[0].former and item.assignment and item.assignment.assignment not in known
    )
    if not omitted:
        return list(work.statuses)
    students = (session.person.number,)
    statuses = await session.query(list_gradebook_statuses, students, omitted, work.accommodations, True)
    # `work` lacks a grade that was released a moment ago. Its change event reloads the page.
    return [*work.statuses, *(status for status in statuses if status.released is None)]


async def _load_empty_books(session: Session, scope: CourseScope) -> tuple[list[Gradebook], list[RecordRow]]:
    """Return the gradebooks without cells, and the rows of `list_own_gradebook_records`."""
    person = session.person
    courses, enrolments, records, assignments, years, terms = await asyncio.gather(
        session.query(list_courses, person.number, former=True, scope=scope),
        session.query(list_own_gradebooks, person.number, scope),
        session.query(list_own_gradebook_records, person.number, scope),
        session.query(list_student_assignments, person.number, scope),
        load_years(session),
        load_terms(session),
    )
    schemes, columns = await asyncio.gather(
        open_records(session, CourseScheme, [row for row in records if row.type == CourseScheme.TYPE]),
        open_records(session, ManualColumn, [row for row in records if row.type == ManualColumn.TYPE]),
    )
    enrolment_by_course = {row.course: row for row in enrolments}
    books = []
    for course in courses:
        enrolment = enrolment_by_course.get(course.course)
        if enrolment is None:
            continue
        setup = CourseSetup(
            course=course,
            saved_schemes=[record for record in schemes if record.row.course == course.course],
            default_scheme=build_default_scheme(enrolment),
            assignments=[row for row in assignments if row.course == course.course],
            manual_columns=[record for record in columns if record.row.course == course.course],
            years=[year for year in years if year.id in course.years],
            school_terms=terms,
        )
        line = GradebookLine(person.number, person.name, person.username, former=enrolment.former)
        books.append(build_gradebook(setup, (line,), session.zone))
    return books, records
