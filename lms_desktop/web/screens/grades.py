"""Released grades with their feedback and rubrics, and course totals."""

import asyncio

from lms_desktop.assessment.rubrics import RubricAssessment
from lms_desktop.assessment.scaling import UNSCALED
from lms_desktop.client.courses.years import load_own_periods
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.gradebook.book import Gradebook
from lms_desktop.client.gradebook.explanation import (
    explain_items,
    explain_scheme,
    explain_total,
    format_term_totals,
    format_total,
    total_title,
)
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.own_totals import load_own_totals
from lms_desktop.client.gradebook.terms import narrow_to_term
from lms_desktop.client.grading.points import format_points, format_points_with_unit
from lms_desktop.client.grading.rubrics.rubric_labels import (
    describe_adjustment,
    format_criterion_score,
    format_item_points,
)
from lms_desktop.client.grading.student import own_grades
from lms_desktop.client.key_sharing.rewrap_requests import request_rewraps
from lms_desktop.client.submissions.labels import view_annotations_label
from lms_desktop.client.submissions.student_assignment import ReleasedGrade
from lms_desktop.i18n import _
from lms_desktop.school.years import CURRENT_COURSES, CourseScope
from lms_desktop.text.tex_text import replace_tex
from lms_desktop.web.app import App
from lms_desktop.web.elements import (
    Element,
    banner,
    card,
    course_class,
    disclosure,
    empty,
    facts,
    h,
    joined,
    link,
    link_button,
    not_found_error,
    part,
    pill,
    row,
    rows,
    screen,
)
from lms_desktop.web.rich_text import render_message
from lms_desktop.web.screens.due import list_received
from lms_desktop.web.screens.files import FilesAddress, Origin, list_files
from lms_desktop.web.screens.report_cards import list_cards


async def show_all(app: App, year: int = 0) -> Element:
    """List the grades of the finished year with the ID `year`, or else of the default period."""
    session = await app.session()
    scope = _scope_of(year)
    periods, entries, received, cards = await asyncio.gather(
        load_own_periods(session),
        own_grades.load_own_grades(session, scope),
        list_received(session),
        list_cards(session),
    )
    if scope not in periods:
        if year:
            raise not_found_error()
        scope = next(iter(periods))
        entries = await own_grades.load_own_grades(session, scope)
    await request_rewraps(session, scope)

    def grade_row(entry: own_grades.StudentGradeEntry) -> Element:
        badge = (
            pill(_("Submitted")) if entry.assignment in received else pill(*own_grades.status_badge(entry))
        )
        score = entry.released is not None and h("strong", own_grades.format_score(entry))
        symbol = entry.kind.wording.icon
        return row(entry.title, entry.course_title, link("grade", entry.assignment), symbol, score, badge)

    newest = sorted(entries, key=lambda entry: entry.released_at or 0, reverse=True)
    listed = rows(_("Assignments"), map(grade_row, newest))
    listed = listed or empty("grades", _("Grades will appear here once released."))
    others = [
        link_button(name, link("grades", period.year) if period.year else link("grades"))
        for period, name in periods.items()
        if period != scope
    ]
    return screen(
        _("Grades"),
        h("div.actions", others) if others else None,
        cards,
        part("grades.totals", "changed", year=str(scope.year)),
        listed,
        subtitle=periods[scope] if scope.year else "",
    )


def _scope_of(year_id: int) -> CourseScope:
    return CourseScope(year=year_id) if year_id else CURRENT_COURSES


async def totals(app: App, *, year: str = "0") -> Element | None:
    entries = []
    for own in await load_own_totals(await app.session(), _scope_of(int(year))):
        href = link("course-grades", own.course.course)
        colour = course_class(own.course.course, own.course.content.colour)
        entries.append(row(own.title, own.terms, href, "grades", h("strong", own.total), colour=colour))
    return rows(_("Course totals"), entries)


async def show_course(app: App, course: int) -> Element:
    session = await app.session()
    book = await load_gradebook(session, course=course, former=True)
    if book.course.finished:
        await request_rewraps(session, CourseScope(course=course))
    if not book.lines:
        raise not_found_error()
    line = book.lines[0]
    term_totals = format_term_totals(book, line)
    terms = [
        _term_details(narrow_to_term(book, term.id), _("{term}: {total}").format(term=name, total=total))
        for term, (name, total) in zip(book.terms, term_totals, strict=True)
    ]
    total = card(
        total_title(book),
        h("p.score", format_total(book.scheme, line.percent)),
        facts([step for step in explain_total(book, line) if step not in term_totals]),
        h("p.muted", explain_scheme(book.scheme)),
    )
    content = h("div.columns", total, _item_rows(book))
    by_term = card(_("Terms"), terms) if terms else None
    return screen(_("Grades"), by_term, content, subtitle=book.title, back=link("grades"))


def _term_details(book: Gradebook, summary: str) -> Element:
    return disclosure(summary, facts(explain_total(book, book.lines[0])), _item_rows(book))


def _item_rows(book: Gradebook) -> Element | None:
    entries = []
    for item, category, score, note, _cell in explain_items(book, book.lines[0]):
        href = link("grade", item.assignment.assignment) if item.assignment else ""
        entries.append(row(item.title, joined(category, note), href, "assignment", h("strong", score)))
    return rows("", entries)


def grade_card(grade: ReleasedGrade, zone: str) -> Element:
    content = grade.content
    assignment = grade.row.assignment
    annotations = []
    for version in grade.annotated_versions:
        text = view_annotations_label(version.number, is_current=version.is_current)
        href = link("version", assignment, version.submission)
        annotations.append(link_button(text, href, "highlighter", "primary"))
    too_high = _("This grade exceeds the maximum points. Contact your instructor.")
    return card(
        _("Grade"),
        h(
            "p.score",
            own_grades.format_released_grade(grade),
            grade.is_regraded and pill(_("Regraded"), "accent"),
        ),
        banner(own_grades.describe_graded_version(grade), "accent"),
        banner(own_grades.describe_late_deduction(grade), "warning"),
        content.feedback and render_message(content.feedback),
        h("p.muted", joined(grade.row.author_name, format_datetime(grade.row.released or 0, zone, now_ms()))),
        h("div.actions", annotations),
        content.returned is not None
        and list_files(FilesAddress(Origin.RETURNED, assignment), content.returned.files),
        (content.points or 0) > grade.max_points and banner(too_high, "warning"),
        id="grade",
    )


def rubric_card(assessment: RubricAssessment) -> Element:
    rubric = assessment.rubric
    content = []
    for criterion in rubric.criteria:
        selection = assessment.selection(criterion)
        score = format_points_with_unit(criterion.points) if criterion.points else ""
        if assessment.scores:
            score = format_criterion_score(criterion, assessment.score(criterion))
        lines = [h("h3.line", h("span", replace_tex(criterion.title)), score)]
        for item in criterion.items:
            mark = selection is not None and item.id in selection.items and pill(_("Applied"), "accent")
            text = h("span", replace_tex(item.text))
            points = format_item_points(criterion, item)
            lines.append(h("p.line" if mark else "p.line.muted", text, mark, points))
        content.append(
            h("div.criterion", lines, selection is not None and h("p.verbatim", selection.comment))
        )
    if rubric.factor != UNSCALED:
        old = format_points(rubric.points)
        new = format_points(rubric.factor.apply(rubric.points))
        content.append(h("strong", _("Rescaled from {old} to {new} points").format(old=old, new=new)))
    if assessment.adjustment and assessment.points is not None:
        content.append(h("strong", describe_adjustment(assessment.adjustment)))
    return card(_("Rubric"), content)
