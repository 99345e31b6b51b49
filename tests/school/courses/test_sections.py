"""Ordering materials into sections, including concurrent moves."""

from lms_desktop.school.courses.courses import CourseArchive
from lms_desktop.school.courses.materials import MaterialArchive, list_materials
from lms_desktop.school.courses.sections import (
    MaterialMove,
    Section,
    SectionEdit,
    SectionPublish,
    SectionRemove,
    list_sections,
)
from lms_desktop.school.outcomes import Outcome
from tests.school.world import Classroom


def outline(class_: Classroom) -> str:
    """Return the course's outline, with section titles in capitals."""
    db = class_.world.db
    items = [(row.sort_order, row.content.title.upper()) for row in list_sections(db, class_.course)]
    items += [
        (row.sort_order, row.content.title) for row in list_materials(db, class_.course, class_.instructor)
    ]
    return " ".join(title for _position, title in sorted(items))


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
    world.accept(instructor, MaterialMove(three, two))
    assert outline(classroom) == "ONE a THREE c d TWO b"
    world.accept(instructor, MaterialMove(c, None))
    assert outline(classroom) == "ONE a THREE d TWO b c"
    world.accept(instructor, MaterialMove(three, d))  # into itself: a no-op
    world.accept(instructor, SectionRemove(three))
    assert outline(classroom) == "ONE a d TWO b c"
    publish_outline(classroom, "e")
    assert outline(classroom) == "ONE a d TWO b c e"


def test_concurrent_moves_both_apply(classroom: Classroom) -> None:
    one, a, two, b, three, c = publish_outline(classroom, "ONE", "a", "TWO", "b", "THREE", "c")
    world, instructor = classroom.world, classroom.instructor
    world.accept(instructor, MaterialMove(three, two))  # both authors saw the original order
    world.accept(instructor, MaterialMove(b, a))
    world.accept(instructor, MaterialMove(three, two))
    assert outline(classroom) == "ONE b a THREE c TWO"
    world.accept(instructor, SectionRemove(two))
    world.accept(instructor, MaterialArchive(b, True))
    world.accept(instructor, MaterialMove(c, two))  # the author has not seen the section's removal
    world.accept(instructor, MaterialMove(a, one))
    assert outline(classroom) == "a ONE b THREE c"


def test_section_edits_use_revisions_and_require_staff(classroom: Classroom) -> None:
    (one,) = publish_outline(classroom, "ONE")
    world, instructor = classroom.world, classroom.instructor
    world.accept(instructor, SectionEdit(one, one, Section("first")))
    world.accept(instructor, SectionEdit(one, one, Section("other")))
    assert outline(classroom) == "FIRST"
    assert world.reject(instructor, SectionEdit(7, one, Section("x"))) is Outcome.UNKNOWN_SECTION
    assert world.reject(instructor, MaterialMove(7, None)) is Outcome.UNKNOWN_MATERIAL
    assert world.reject(classroom.ann, MaterialMove(one, None)) is Outcome.NOT_STAFF
    world.accept(instructor, CourseArchive(classroom.course, True))
    assert world.reject(instructor, MaterialMove(one, None)) is Outcome.COURSE_ARCHIVED
