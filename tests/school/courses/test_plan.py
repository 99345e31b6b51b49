"""The order of a course plan, including concurrent moves."""

from lms_desktop.school import limits
from lms_desktop.school.courses.courses import CourseArchive
from lms_desktop.school.courses.materials import Material, MaterialArchive, MaterialPublish
from lms_desktop.school.courses.plan import NO_SECTION, PlanMove
from lms_desktop.school.courses.plan_items import list_plan_items
from lms_desktop.school.courses.sections import (
    Section,
    SectionEdit,
    SectionPublish,
    SectionRemove,
)
from lms_desktop.school.outcomes import Outcome
from tests.school.world import Classroom


def outline(class_: Classroom) -> str:
    """Return the course's outline, with section titles in capitals."""
    rows = list_plan_items(class_.world.db, class_.course, class_.instructor)
    return " ".join(
        row.summary.title.upper() if row.is_section else row.summary.title
        for row in rows
        if row.summary and row.record != class_.assignment
    )


def publish_outline(class_: Classroom, *titles: str) -> list[int]:
    """Publish items in order. A title in capitals is a section."""
    world, instructor, course = class_.world, class_.instructor, class_.course
    return [
        world.accept(instructor, SectionPublish(course, Section(title.lower())))
        if title.isupper()
        else world.add_material(instructor, course, title)
        for title in titles
    ]


def test_section_moves_with_its_materials(classroom: Classroom) -> None:
    _one, _a, two, _b, three, c, d = publish_outline(classroom, "ONE", "a", "TWO", "b", "THREE", "c", "d")
    world, instructor = classroom.world, classroom.instructor
    world.accept(instructor, PlanMove(classroom.course, (three,), before=two))
    assert outline(classroom) == "ONE a THREE c d TWO b"
    world.accept(instructor, PlanMove(classroom.course, (c,), before=None))
    assert outline(classroom) == "ONE a THREE d TWO b c"
    world.accept(instructor, PlanMove(classroom.course, (three,), before=d))  # into itself: a no-op
    world.accept(instructor, SectionRemove(three))
    assert outline(classroom) == "ONE a d TWO b c"
    publish_outline(classroom, "e")
    assert outline(classroom) == "ONE a d TWO b c e"


def test_concurrent_moves_both_apply(classroom: Classroom) -> None:
    one, a, two, b, three, c = publish_outline(classroom, "ONE", "a", "TWO", "b", "THREE", "c")
    world, instructor = classroom.world, classroom.instructor
    world.accept(
        instructor, PlanMove(classroom.course, (three,), before=two)
    )  # both authors saw the original order
    world.accept(instructor, PlanMove(classroom.course, (b,), before=a))
    world.accept(instructor, PlanMove(classroom.course, (three,), before=two))
    assert outline(classroom) == "ONE b a THREE c TWO"
    world.accept(instructor, SectionRemove(two))
    world.accept(instructor, MaterialArchive(b, True))
    world.accept(
        instructor, PlanMove(classroom.course, (c,), before=two)
    )  # the author has not seen the section's removal
    world.accept(instructor, PlanMove(classroom.course, (a,), before=one))
    assert outline(classroom) == "a ONE b THREE c"


def test_section_edits_use_revisions_and_require_staff(classroom: Classroom) -> None:
    (one,) = publish_outline(classroom, "ONE")
    world, instructor = classroom.world, classroom.instructor
    world.accept(instructor, SectionEdit(one, one, Section("first")))
    world.accept(instructor, SectionEdit(one, one, Section("other")))
    assert outline(classroom) == "FIRST"
    assert world.reject(instructor, SectionEdit(7, one, Section("x"))) is Outcome.UNKNOWN_SECTION
    assert world.reject(classroom.ann, PlanMove(classroom.course, (one,), before=None)) is Outcome.NOT_STAFF
    world.accept(instructor, CourseArchive(classroom.course, True))
    assert (
        world.reject(instructor, PlanMove(classroom.course, (one,), before=None)) is Outcome.COURSE_ARCHIVED
    )


def test_item_reaches_its_section_although_a_colleague_moved_its_neighbour(classroom: Classroom) -> None:
    one, a, two, b, three, c = publish_outline(classroom, "ONE", "a", "TWO", "b", "THREE", "c")
    world, instructor, course = classroom.world, classroom.instructor, classroom.course
    world.accept(instructor, PlanMove(course, (b,), three))
    world.accept(instructor, PlanMove(course, (a,), two, b))
    assert outline(classroom) == "ONE TWO a THREE c b"
    world.accept(instructor, PlanMove(course, (three,), before=one))
    world.accept(instructor, PlanMove(course, (b, c), NO_SECTION))
    assert outline(classroom) == "b c THREE ONE TWO a"


def test_section_does_not_capture_the_items_of_a_removed_section(classroom: Classroom) -> None:
    _one, _a, two, _b, three, _c = publish_outline(classroom, "ONE", "a", "TWO", "b", "THREE", "c")
    classroom.world.accept(classroom.instructor, SectionRemove(two))
    classroom.world.accept(classroom.instructor, PlanMove(classroom.course, (three,), before=two))
    assert outline(classroom) == "ONE a b THREE c"


def test_reserved_places_are_filled_in_any_order_and_only_once(classroom: Classroom) -> None:
    world, instructor, course = classroom.world, classroom.instructor, classroom.course
    world.accept(instructor, PlanMove(course, (1, 2, 3)))
    world.accept(instructor, MaterialPublish(course, Material("b"), plan_id=3))
    world.accept(instructor, MaterialPublish(course, Material("a"), plan_id=2))
    world.accept(instructor, SectionPublish(course, Section("one"), plan_id=1))
    assert (
        world.reject(instructor, MaterialPublish(course, Material("a"), plan_id=2)) is Outcome.ALREADY_EXISTS
    )
    assert outline(classroom) == "ONE a b"


def test_plan_is_bounded(classroom: Classroom) -> None:
    world, instructor, course = classroom.world, classroom.instructor, classroom.course
    world.accept(instructor, PlanMove(course, tuple(range(1, limits.MAX_PLAN_ENTRIES))))
    assert world.reject(instructor, PlanMove(course, (1 << 60,))) is Outcome.PLAN_FULL
    assert world.reject(instructor, MaterialPublish(course, Material("a"))) is Outcome.PLAN_FULL
    world.accept(instructor, MaterialPublish(course, Material("a"), plan_id=1))
