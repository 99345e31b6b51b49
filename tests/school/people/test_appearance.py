"""A person's display settings."""

from lms_desktop.school.audit.audit import Purge, list_erasable_entries
from lms_desktop.school.people.appearance import AppearanceRow, AppearanceSet, get_appearance
from tests.school.first_week import reset_person_keys
from tests.school.world import ADMIN, Classroom


def test_settings_survive_a_key_reset_and_are_erased_with_their_owner(classroom: Classroom) -> None:
    world, ann = classroom.world, classroom.ann
    index = world.apply(ann, AppearanceSet("dark", 200)).context.index
    reset_person_keys(world, ann, "ann again")
    assert get_appearance(world.db, ann) == [AppearanceRow("dark", 200)]
    assert get_appearance(world.db, classroom.bo) == [AppearanceRow()]
    assert index in [row.position for row in list_erasable_entries(world.db, ann)]
    world.accept(ADMIN, Purge((index,), "Left the school"))
    assert get_appearance(world.db, ann) == [AppearanceRow()]
