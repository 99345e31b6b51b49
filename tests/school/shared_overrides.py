"""Saves an override of a student's total, and shares its key with her."""

from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.gradebook.gradebook import FINAL_OVERRIDE, FinalOverride
from lms_desktop.school.records import RecordSave, RecordShare, SharedKey
from tests.school.world import Classroom, fake_encrypted_item


def save_override(room: Classroom) -> int:
    content = fake_encrypted_item()
    save = RecordSave(FinalOverride.TYPE, room.course, None, room.ann, FINAL_OVERRIDE, None, content)
    return room.world.accept(room.instructor, save)


def share(room: Classroom, item: int, key: WrappedKey) -> RecordShare:
    return RecordShare(room.course, (SharedKey(item, room.ann, key),))
