"""Edits of the grading scheme that are made without seeing each other."""

from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme, ScaleStep
from lms_desktop.client.courses.scheme import load_scheme, save_item_rule, store_scheme
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.gradebook.scheme_conflicts import (
    close_scheme_conflict,
    find_scheme_conflict,
    merge_lost_settings,
)
from lms_desktop.client.gradebook.settings import save_scheme
from tests.e2e.lab import Classroom
from tests.e2e.laptop import Laptop
from tests.support.async_tests import async_test
from tests.support.grades.gradebook import add_column
from tests.support.grades.terms import define_terms
from tests.support.people.staff import add_co_teacher

SCALE = (ScaleStep("Pass", 5000), ScaleStep("Fail", 0))


@async_test
async def test_term_choices_that_an_offline_edit_replaced_are_shown_and_restored(
    classroom: Classroom,
    laptop: Laptop,
) -> None:
    ines = classroom.admin
    course = classroom.course
    await add_co_teacher(classroom)
    autumn, spring, _summer = await define_terms(ines)
    oral = await add_column(classroom)
    await store_scheme(ines, course, GradingScheme(missing_as_zero=True), None)
    await laptop.leave()
    await save_item_rule(ines, course, GradeItemRule(oral, term=spring.id))
    await save_item_rule(ines, course, GradeItemRule(oral, extra_credit=True, term=spring.id))

    away = await laptop.restart_offline()
    book = await load_gradebook(away, course=course)  # Both forms start from this.
    (work, _oral) = book.items
    first = book.scheme.with_rule(GradeItemRule(work.id, term=autumn.id))
    for scheme in (first, replace(book.scheme, scale=SCALE, missing_as_zero=False)):
        await save_scheme(away, course=course, scheme=scheme, replaces=book.scheme_record)
    await laptop.sync()
    his = replace(first, scale=SCALE, missing_as_zero=False)
    assert await load_scheme(ines, course) == his

    conflict = await find_scheme_conflict(ines, course)
    assert conflict is not None
    assert conflict.describe(book.items).endswith(
        f"by {ines.person.name} were replaced: Extra credit for Oral, Term of Oral."
    )
    latest, merged = await merge_lost_settings(ines, conflict)
    assert merged == his.with_rule(GradeItemRule(oral, extra_credit=True, term=spring.id))
    await save_scheme(ines, course=course, scheme=merged, replaces=latest)
    await close_scheme_conflict(ines, conflict)
    await save_item_rule(ines, course, GradeItemRule(oral, term=autumn.id))
    assert await find_scheme_conflict(ines, course) is None
