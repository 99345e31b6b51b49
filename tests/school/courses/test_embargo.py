"""Publishing a draft discloses the keys of its public records."""

import pytest

from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.assignments import AssignmentPublish
from lms_desktop.school.courses.drafts import DraftReference
from lms_desktop.school.encrypted_items import EVERYONE
from lms_desktop.school.grading.rubrics import AssignmentRubric
from lms_desktop.school.people.people import Role
from lms_desktop.school.records import RecordSave, list_records
from lms_desktop.school.schema import ERASED_CIPHERTEXT
from lms_desktop.trust.embargo import embargo_id, embargo_secret, wrap_embargoed_key
from tests.school.courses.sample_drafts import ESSAY, NONCE, save_draft
from tests.school.tombstones import replay_with_tombstones
from tests.school.world import ADMIN, Classroom, fake_encrypted_item, seed

KEY = seed("item key")
SECRET = embargo_secret(NONCE)


def save_rubric(room: Classroom, draft: int, secret: bytes = SECRET) -> int:
    """Return its log index."""
    item = fake_encrypted_item()
    wrapped = wrap_embargoed_key(KEY, secret, item.commitment)
    address = room.course, draft, None, 0
    command = RecordSave(
        AssignmentRubric.TYPE, *address, None, item, disclosed_key=wrapped, embargo=embargo_id(SECRET)
    )
    room.world.accept(room.instructor, command)
    return room.world.index


def publish(room: Classroom, draft: int, secret: bytes = SECRET) -> int:
    """Return its log index."""
    reference = DraftReference(draft, NONCE, secret)
    room.world.accept(room.instructor, AssignmentPublish(room.course, ESSAY, reference))
    return room.world.index


def keys(room: Classroom, reader: int) -> list[bytes | None]:
    rows = list_records(room.world.db, AssignmentRubric.TYPE, reader, room.course)
    return [row.student_wrapped_key for row in rows]


def test_only_its_own_draft_discloses_a_key(classroom: Classroom) -> None:
    assistant = classroom.world.add_person("tariq", Role.INSTRUCTOR)
    classroom.world.add_group(classroom.instructor, classroom.course, [assistant], classroom.ann)
    readers = classroom.ann, assistant, classroom.instructor
    draft = save_draft(classroom)
    save_rubric(classroom, draft)
    publish(classroom, save_draft(classroom), seed("another secret"))
    assert [keys(classroom, reader) for reader in readers] == [[], [], [None]]
    assert KEY not in [value for rows in classroom.world.tables().values() for row in rows for value in row]
    publish(classroom, draft)
    assert [keys(classroom, reader) for reader in readers] == [[KEY]] * 3


def test_record_that_commits_after_the_publication_is_disclosed_at_once(classroom: Classroom) -> None:
    draft = save_draft(classroom)
    publish(classroom, draft)
    save_rubric(classroom, draft)
    assert keys(classroom, classroom.ann) == [KEY]


@pytest.mark.parametrize("purged", ["rubric", "publication"])
def test_replay_after_a_purge_gives_the_same_tables(classroom: Classroom, purged: str) -> None:
    world, draft = classroom.world, save_draft(classroom)
    entries = {"rubric": save_rubric(classroom, draft), "publication": publish(classroom, draft)}
    world.accept(ADMIN, Purge((entries[purged],), "Mistake"))
    assert replay_with_tombstones(world, [entries[purged]]).tables() == world.tables()
    assert keys(classroom, classroom.ann) == ([] if purged == "rubric" else [KEY])


def test_key_that_cannot_be_decrypted_neither_stops_publication_nor_hides_the_record(
    classroom: Classroom,
) -> None:
    world, draft = classroom.world, save_draft(classroom)
    index = save_rubric(classroom, draft, seed("another secret"))
    publish(classroom, draft)
    assert keys(classroom, classroom.ann) == [bytes(32)]
    world.accept(ADMIN, Purge((index,), "Mistake"))
    assert replay_with_tombstones(world, [index]).tables() == world.tables()


def test_record_that_is_purged_before_publication_stays_erased(classroom: Classroom) -> None:
    world, draft = classroom.world, save_draft(classroom)
    index = save_rubric(classroom, draft)
    world.accept(ADMIN, Purge((index,), "Mistake"))
    publish(classroom, draft)
    sql = "SELECT wrapped_key FROM school_item_recipients WHERE recipient = ?"
    assert world.db.execute(sql, (EVERYONE,)).fetchall() == [(ERASED_CIPHERTEXT,)]
