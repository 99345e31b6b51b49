"""The commands that define and finish school years, and choose the years of a course."""

from collections.abc import Collection
from itertools import pairwise
from typing import Annotated, Final

from lms_desktop.i18n import N_
from lms_desktop.school.courses.courses import require_active_course, require_staff_or_administrator
from lms_desktop.school.gradebook.terms import MAX_TERMS_PER_SAVE, SchoolTerm, check_terms, store_terms
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import require_administrator
from lms_desktop.school.report_cards.closed_terms import close_with_year, reopen_with_year
from lms_desktop.school.report_cards.term_reports import TermCorrection, TermReport
from lms_desktop.school.rules import CommandContext, RuleResult, require, require_no_row, require_row, rule
from lms_desktop.school.schema import Command, Database, Number, Trait, length_range
from lms_desktop.school.waits import WaitKind, cancel_wait, running_wait
from lms_desktop.school.year_archives import has_listed_files, lapse_listings
from lms_desktop.school.years import (
    MAX_YEARS,
    SchoolYear,
    YearIds,
    course_finished_sql,
    list_years,
    require_open_year,
    utc_day,
    year_of_term,
    years_of_course,
)
from lms_desktop.wire import Count

MAX_POSTPONEMENT_DAYS: Final = 180
"""How much later a year that has been taught may be made to start."""

_CHANGES: Final = Changes.SCHOOL | Changes.GRADES | Changes.COURSES | Changes.PEOPLE


class CalendarSave(Command):
    """Atomically add years and terms, or replace those with the same IDs (administrators).

    Attributes:
        removed: Years to delete. They must have no classes or courses, unless no year remains.
        default_year: Unless 0, the year of all classes and unarchived courses that still have none.
    """

    TRAITS = Trait.RESTORABLE

    years: Annotated[tuple[SchoolYear, ...], length_range(0, MAX_YEARS)] = ()
    terms: Annotated[tuple[SchoolTerm, ...], length_range(0, MAX_TERMS_PER_SAVE)] = ()
    removed: YearIds = ()
    default_year: Count = 0


class YearFinish(Command):
    """Finish a year, close its terms and archive its courses, except those that continue (administrators).

    If ``finished`` is false, the year is reopened instead. That reopens a term which was still running when
    the year was finished, and cancels any freeing of its files that is still waiting. Courses stay archived.
    """

    TRAITS = Trait.RESTORABLE

    year: Number
    finished: bool = True


class CourseSetYears(Command):
    """Move a course to another year, or continue it into one (course staff, administrators)."""

    TRAITS = Trait.RESTORABLE

    course: Number
    years: YearIds


def find_year_overlap(years: Collection[SchoolYear]) -> tuple[SchoolYear, SchoolYear] | None:
    """Return the first two years that share a day."""
    ordered = sorted(years, key=lambda year: year.first)
    return next(((one, other) for one, other in pairwise(ordered) if other.first <= one.last), None)


@rule(
    CalendarSave,
    760,
    N_("{who} tried to change the school calendar."),
    N_("{who} changed the school calendar."),
)
def _apply_calendar_save(db: Database, command: CalendarSave, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    years = _merge_years(db, command, ctx)
    check_terms(db, command.terms, years.values())
    if command.default_year:
        require(command.default_year in years, Outcome.UNKNOWN_YEAR)
        require(not years[command.default_year].finished, Outcome.YEAR_FINISHED)

    for year in command.years:
        _store_year(db, year)
    for year_id in command.removed:
        db.execute("DELETE FROM school_years WHERE id = ?", (year_id,))
        for table in ("school_holidays", "school_course_years", "school_cohort_years"):
            db.execute(f"DELETE FROM {table} WHERE year = ?", (year_id,))
    terms = store_terms(db, command.terms)
    if command.default_year:
        _assign_default_year(db, command.default_year)
    spans = tuple((year.id, year.first, year.last) for year in command.years)
    return RuleResult((spans, terms, command.removed, command.default_year), _CHANGES)


def _merge_years(db: Database, command: CalendarSave, ctx: CommandContext) -> dict[int, SchoolYear]:
    """Return the years that the school would have after a command, by ID, or reject the command."""
    saved = {year.id: year for year in list_years(db)}
    for year in command.years:
        require(year.first <= year.last, Outcome.INVALID)
        require(all(year.first <= days.first <= days.last for days in year.holidays), Outcome.INVALID)
        if year.id not in saved:
            require(not year.finished, Outcome.INVALID)
        elif year != saved[year.id]:
            _check_edit(db, saved[year.id], year, ctx)
    years = {year.id: year for year in (*saved.values(), *command.years) if year.id not in command.removed}
    for year_id in command.removed:
        require_open_year(db, year_id)
        require(not has_listed_files(db, year_id), Outcome.YEAR_HAS_ARCHIVE)
        if years:
            for table in ("school_course_years", "school_cohort_years"):
                require_no_row(db, Outcome.YEAR_IN_USE, f"SELECT 1 FROM {table} WHERE year = ?", (year_id,))
    require(len(years) <= MAX_YEARS, Outcome.TOO_MANY_TERMS)
    require(find_year_overlap(years.values()) is None, Outcome.YEARS_OVERLAP)
    require(len({year.name for year in years.values()}) == len(years), Outcome.DUPLICATE)
    return years


def _check_edit(db: Database, old: SchoolYear, new: SchoolYear, ctx: CommandContext) -> None:
    require(not old.finished, Outcome.YEAR_FINISHED)
    require(not new.finished, Outcome.INVALID)
    # Typing next year's dates over this year's would leave all its work outside the terms. Mistyped dates can
    # still be corrected, because they are in the future or ended before the year's courses were created.
    if new.first - old.first > MAX_POSTPONEMENT_DAYS and old.first <= utc_day(ctx.timestamp):
        sql = "SELECT timestamp FROM school_course_years JOIN school_courses USING (course) WHERE year = ?"
        was_taught = any(utc_day(created) <= old.last for (created,) in db.execute(sql, (old.id,)))
        require(not was_taught, Outcome.YEAR_IN_USE)


def _store_year(db: Database, year: SchoolYear) -> None:
    values = (year.id, year.name, year.first, year.last, year.finished)
    db.execute("INSERT OR REPLACE INTO school_years VALUES (?, ?, ?, ?, ?)", values)
    db.execute("DELETE FROM school_holidays WHERE year = ?", (year.id,))
    holidays = [(year.id, holiday.first, holiday.last) for holiday in year.holidays]
    db.executemany("INSERT OR IGNORE INTO school_holidays VALUES (?, ?, ?)", holidays)


def _assign_default_year(db: Database, year_id: int) -> None:
    sql = """INSERT INTO school_course_years SELECT course, ? FROM school_courses
        WHERE NOT archived AND course NOT IN (SELECT course FROM school_course_years)"""
    db.execute(sql, (year_id,))
    db.execute("INSERT OR IGNORE INTO school_cohort_years SELECT cohort, ? FROM school_cohorts", (year_id,))


@rule(
    YearFinish,
    761,
    N_("{who} tried to finish or reopen a school year."),
    N_("{who} reopened the school year {subject}."),
    N_("{who} finished the school year {subject}."),
)
def _apply_year_finish(db: Database, command: YearFinish, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    sql = "SELECT name, finished FROM school_years WHERE id = ?"
    name, was_finished = require_row(db, Outcome.UNKNOWN_YEAR, sql, (command.year,))
    db.execute("UPDATE school_years SET finished = ? WHERE id = ?", (command.finished, command.year))
    if not command.finished:
        reopen_with_year(db, name)
        lapse_listings(db, command.year)
        if wait := running_wait(db, WaitKind.FREE, command.year):
            cancel_wait(db, wait.wait)
    elif not was_finished:
        close_with_year(db, name, ctx)
        db.execute(
            f"""UPDATE school_courses SET archived = 1, archived_at = ?
            WHERE NOT archived AND {course_finished_sql("school_courses.course")}
                AND course IN (SELECT course FROM school_course_years WHERE year = ?)""",
            (ctx.timestamp, command.year),
        )
    return RuleResult((command.year, command.finished), _CHANGES, count=int(command.finished), subject=name)


@rule(
    CourseSetYears,
    762,
    N_("{who} tried to change the school years of a course."),
    N_("{who} changed the school years of “{course}”."),
)
def _apply_course_set_years(db: Database, command: CourseSetYears, ctx: CommandContext) -> RuleResult:
    require_active_course(db, command.course)
    require_staff_or_administrator(db, command.course, ctx)
    require(command.years, Outcome.INVALID)
    before = years_of_course(db, command.course)
    added = sorted(set(command.years) - set(before))
    dropped = sorted(set(before) - set(command.years))
    for year_id in (*added, *dropped):
        require_open_year(db, year_id)
    for year_id in dropped:
        sql = """SELECT 1 FROM school_cohort_courses JOIN school_cohort_years USING (cohort)
            WHERE course = ? AND year = ?"""
        require_no_row(db, Outcome.COURSE_HAS_CLASS, sql, (command.course, year_id))
        sql = "SELECT DISTINCT slot FROM school_records WHERE course = ? AND type IN (?, ?)"
        issued = db.execute(sql, (command.course, TermReport.TYPE, TermCorrection.TYPE)).fetchall()
        require(all(year_of_term(db, term_id) != year_id for (term_id,) in issued), Outcome.COURSE_HAS_GRADES)
    if before and before[0] in dropped:
        # Moving a course that has been taught would leave its grades outside its terms.
        sql = """SELECT 1 FROM school_assignments a JOIN school_submission_status s USING (assignment)
            WHERE a.course = ? AND s.released NOT NULL"""
        require_no_row(db, Outcome.COURSE_HAS_GRADES, sql, (command.course,))

    for year_id in dropped:
        db.execute("DELETE FROM school_course_years WHERE course = ? AND year = ?", (command.course, year_id))
    for year_id in added:
        db.execute("INSERT INTO school_course_years VALUES (?, ?)", (command.course, year_id))
    return RuleResult(
        (command.course, command.years), Changes.COURSES | Changes.GRADES, course=command.course
    )
