"""Loads and stores a course's grading scheme."""

import asyncio

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme, LatePolicy
from lms_desktop.assessment.scheme_merging import MissingCategoryError, merge_schemes
from lms_desktop.client.courses.years import holidays_of, load_course_years
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.records import load_record, save_record
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import get_course
from lms_desktop.school.gradebook.gradebook import CourseScheme, LateDefaultRow, get_late_default


async def load_scheme(session: Session, course: int) -> GradingScheme:
    """Return a course's scheme with the user's unsynced edits. Raises like `load_record`."""
    return (await load_latest_scheme(session, course))[1]


async def load_default_scheme(session: Session, course: int) -> GradingScheme:
    """Return the scheme that a course has until one is saved."""
    rows = await session.query(get_late_default, course)
    return build_default_scheme(rows[0]) if rows else GradingScheme()


def build_default_scheme(row: LateDefaultRow) -> GradingScheme:
    """Return a course's default scheme.

    Its late policy follows the school's clock and excuses granted time. A course that was created in a
    school year also averages its terms and skips school holidays.
    """
    follows_calendar = row.follows_calendar
    late = LatePolicy(zone=row.zone, excuses_granted_time=True, skips_school_holidays=follows_calendar)
    return GradingScheme(late=late, weighted_by_term=follows_calendar, equal_terms=follows_calendar)


async def load_late_policy(session: Session, course: int) -> LatePolicy:
    """Return the policy by which a course's late days are counted, including the school's holidays."""
    late = (await load_scheme(session, course)).late
    if not late.skips_school_holidays:
        return late
    (row,) = await session.query(get_course, course, session.person.number)
    return late.including(holidays_of(await load_course_years(session, row)))


async def store_scheme(session: Session, course: int, scheme: GradingScheme, replaces: int | None) -> None:
    """Save a scheme in place of the version `replaces`."""
    await save_record(session, CourseScheme(scheme), course=course, replaces=replaces)


async def save_item_rule(session: Session, course: int, rule: GradeItemRule) -> None:
    """Save an item's rule in the grading scheme: its category, its term and whether it is extra credit.

    Raises:
        InvalidInputError: The category no longer exists.
    """
    replaces, scheme = await load_latest_scheme(session, course)
    if (rule.category or 0) >= len(scheme.categories):
        raise category_changed_error()
    if rule not in scheme.rules:
        await store_scheme(session, course, scheme.with_rule(rule), replaces)


def rebase_scheme(base: GradingScheme, edited: GradingScheme, current: GradingScheme) -> GradingScheme:
    """Apply the changes between `base` and `edited` to the `current` grading scheme (a three-way merge).

    Raises:
        InvalidInputError: The changes need a category that has been renamed or removed.
    """
    try:
        return merge_schemes(base, edited, current)
    except MissingCategoryError as error:
        raise InvalidInputError(
            _("The category “{name}” has been renamed or removed meanwhile.").format(name=error),
            hint=_("Open the grading scheme again, and make these changes there."),
        ) from error


def category_changed_error() -> InvalidInputError:
    """Return the error for a category that was removed while a form was open."""
    return InvalidInputError(_("The course's categories have changed."), hint=_("Choose the category again."))


async def load_latest_scheme(session: Session, course: int) -> tuple[int | None, GradingScheme]:
    """Return a course's grading scheme, with the user's unsynced edits, as (version ID, scheme).

    The ID is None if the course still has the default scheme.
    """
    record, default = await asyncio.gather(
        load_record(session, CourseScheme, course=course), load_default_scheme(session, course)
    )
    if record is None:
        return None, default
    return record.row.item, record.content.scheme
