"""An item is unread again when something that its reader can see has changed."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.scaling import PointScale
from lms_desktop.school.courses import announcements, assignments, materials
from lms_desktop.school.courses.announcements import Announcement, AnnouncementEdit, AnnouncementSeen
from lms_desktop.school.courses.assignments import AssignmentChange, AssignmentEdit, AssignmentSeen
from lms_desktop.school.courses.materials import MaterialEdit, MaterialRead
from lms_desktop.school.machines.lifecycle import RulesUpgrade
from lms_desktop.school.outcomes import Outcome
from tests.school.world import ADMIN, DAY, Classroom


@dataclass
class Item:
    """A published item of any type, as Ann and her instructor use it."""

    classroom: Classroom
    item_id: int
    edit_command: Callable[..., Any]
    read_command: Callable[..., Any]
    load: Callable[[], Any]
    is_unread: Callable[[], bool]

    def edit(self, **fields: Any) -> int:
        row = self.load()
        command = self.edit_command(self.item_id, row.revision, replace(row.content, **fields))
        return self.classroom.world.accept(self.classroom.instructor, command)

    def read(self, revision: int | None) -> None:
        self.classroom.world.accept(self.classroom.ann, self.read_command(self.item_id, revision))


def material(classroom: Classroom) -> Item:
    db = classroom.world.db
    material_id = classroom.world.add_material(classroom.instructor, classroom.course)
    return Item(
        classroom,
        material_id,
        MaterialEdit,
        MaterialRead,
        lambda: materials.get_material(db, material_id, classroom.ann)[0],
        lambda: material_id in [row.material for row in materials.list_unread_materials(db, classroom.ann)],
    )


def assignment(classroom: Classroom) -> Item:
    return Item(
        classroom,
        classroom.assignment,
        AssignmentEdit,
        AssignmentSeen,
        lambda: assignments.get_assignment(classroom.world.db, classroom.assignment)[0],
        lambda: bool(changes(classroom)),
    )


def announcement(classroom: Classroom) -> Item:
    command = announcements.AnnouncementPublish(classroom.course, Announcement("Test", "On Friday."))
    announcement_id = classroom.world.accept(classroom.instructor, command)

    def load() -> announcements.AnnouncementRow:
        return announcements.list_announcements(classroom.world.db, classroom.ann, classroom.course)[0]

    return Item(classroom, announcement_id, AnnouncementEdit, AnnouncementSeen, load, lambda: load().new)


def changes(classroom: Classroom, *also_read: int) -> list[AssignmentChange]:
    rows = assignments.list_unseen_assignments(classroom.world.db, classroom.ann, also_read)
    return [row.change for row in rows]


Publish = Callable[[Classroom], Item]
each_type = pytest.mark.parametrize("publish", [material, assignment, announcement])


@each_type
def test_an_edit_makes_an_item_unread_until_that_revision_is_read(
    classroom: Classroom, publish: Publish
) -> None:
    item = publish(classroom)
    assert item.is_unread()
    item.read(item.item_id)
    assert not item.is_unread()
    revision = item.edit(text="On Thursday.")
    assert item.is_unread()
    item.read(item.item_id)
    assert item.is_unread(), "a mark from a computer that had not received the edit"
    item.read(revision)
    assert not item.is_unread()


@each_type
def test_an_edit_that_is_undone_leaves_an_item_read(classroom: Classroom, publish: Publish) -> None:
    item = publish(classroom)
    original = item.load().content.text
    item.read(item.item_id)
    item.edit(text="On Thursday.")
    item.edit(text=original)
    assert not item.is_unread()


@each_type
def test_a_mark_must_name_a_revision_of_its_item(classroom: Classroom, publish: Publish) -> None:
    item = publish(classroom)
    command = item.read_command(item.item_id, classroom.course)
    assert classroom.world.reject(classroom.ann, command) is Outcome.UNKNOWN_REVISION


@pytest.mark.parametrize(
    ("publish", "list_readers"),
    [(material, materials.list_material_readers), (announcement, announcements.list_announcement_readers)],
)
def test_readers_are_counted_for_the_current_version(
    classroom: Classroom, publish: Publish, list_readers: Callable[..., Any]
) -> None:
    item = publish(classroom)

    def readers() -> tuple[int, list[str]]:
        rows = list_readers(classroom.world.db, item.item_id)
        return item.load().readers, [row.username for row in rows if row.current]

    item.read(item.item_id)
    assert readers() == (1, ["ann"])
    revision = item.edit(text="On Thursday.")
    assert readers() == (0, [])
    item.read(revision)
    assert readers() == (1, ["ann"])


@pytest.mark.parametrize("publish", [assignment, announcement])
def test_marks_of_the_first_release_count_until_an_edit_after_the_update(
    classroom: Classroom, publish: Publish
) -> None:
    classroom.world.db.execute("UPDATE school_settings SET rules_version = 1")
    item = publish(classroom)
    item.read(None)
    item.edit(text="On Thursday.")
    assert not item.is_unread(), "she could not clear a notification before the school is updated"
    classroom.world.accept(ADMIN, RulesUpgrade(2))
    assert not item.is_unread()
    item.edit(text="On Wednesday.")
    assert item.is_unread()
    item.read(None)
    assert item.is_unread(), "a mark that waited in an old outbox does not say what she read"


def test_a_conflicting_edit_leaves_an_item_read(classroom: Classroom) -> None:
    item = announcement(classroom)
    item.read(item.edit(text="On Thursday."))
    stale = AnnouncementEdit(item.item_id, item.item_id, Announcement("Test", "On Monday."))
    classroom.world.accept(classroom.instructor, stale)
    assert not item.is_unread()


def test_an_assignment_says_what_changed_for_students(classroom: Classroom) -> None:
    item = assignment(classroom)
    assert changes(classroom) == [AssignmentChange.NEW]
    item.read(item.item_id)
    item.edit(scale=PointScale(2, 1), selected_only=True, zone="Asia/Tokyo")
    assert changes(classroom) == []
    item.edit(text="Write less.")
    assert changes(classroom) == [AssignmentChange.CONTENT]
    item.read(item.edit(text="Write more."))
    item.edit(due=item.load().content.due - DAY)
    assert changes(classroom) == [AssignmentChange.DUE_DATE]


def test_the_newest_mark_counts_whether_or_not_it_is_in_the_ledger(classroom: Classroom) -> None:
    item = assignment(classroom)
    assert changes(classroom, item.item_id) == []
    second = item.edit(due=item.load().content.due - DAY)
    assert changes(classroom, item.item_id) == [AssignmentChange.DUE_DATE]
    item.read(second)
    third = item.edit(text="Write less.")
    assert changes(classroom, item.item_id) == [AssignmentChange.CONTENT]
    assert changes(classroom, item.item_id, third) == []
