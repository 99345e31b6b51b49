"""Which of two crossing steps of a lesson's poll stays."""

import pytest
from msgspec.structs import replace

from lms_desktop.school.lessons import LessonPoll, list_recent_polls
from lms_desktop.school.records import RecordSave
from tests.school.world import Classroom, fake_encrypted_item, seed


@pytest.mark.parametrize(("rules_version", "first_wins"), [(3, False), (4, True)])
def test_of_two_steps_from_the_same_version_one_stays(rules_version: int, first_wins: bool) -> None:
    room = Classroom()
    world = room.world
    world.db.execute("UPDATE school_settings SET rules_version = ?", (rules_version,))
    ask = RecordSave(
        LessonPoll.TYPE, room.course, None, None, 1, None, fake_encrypted_item(), disclosed_key=seed("key")
    )
    asked = world.accept(room.instructor, ask)
    step = replace(ask, replaces=asked, parts=(asked,))
    first = world.accept(room.instructor, step)
    second = world.accept(room.instructor, step)
    (stored,) = list_recent_polls(world.db, room.course, 1)
    assert stored.item == (first if first_wins else second)
