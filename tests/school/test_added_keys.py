"""A wrapped key never replaces an earlier one, and only an erasure removes them."""

import pytest
from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.courses import CourseSetStaff, list_key_generations
from lms_desktop.school.courses.drafts import DraftDelete, DraftSave, list_removed_drafts
from lms_desktop.school.discussions.keys import list_topic_keys
from lms_desktop.school.discussions.listing import list_unshared_versions
from lms_desktop.school.discussions.posts import TopicPostShare
from lms_desktop.school.encrypted_items import MAX_EARLIER_KEYS, WrappedKey, key_candidates
from lms_desktop.school.grading.grades import GradeFile
from lms_desktop.school.grading.rewrap import ItemWrappedKey, StudentRewrap, list_doubtful_items
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonInvite, PersonSetActive, key_generation_of
from lms_desktop.school.submissions.submissions import SubmissionRow, list_submission_versions
from tests.school.discussions.debate import Debate
from tests.school.first_week import reset_person_keys
from tests.school.tombstones import replay_with_tombstones
from tests.school.world import ADMIN, Classroom, fake_encrypted_item, make_generation, seed


@pytest.fixture
def room(classroom: Classroom) -> Classroom:
    classroom.world.accept(classroom.ann, classroom.world.make_submission(classroom.assignment))
    return classroom


def essay(room: Classroom) -> SubmissionRow:
    return list_submission_versions(room.world.db, room.assignment, room.ann)[0]


def keys_of(room: Classroom) -> list[bytes]:
    row = essay(room)
    return [
        key.ciphertext
        for key in key_candidates(row.student_key, row.student_wrapped_key, row.earlier_student_keys)
    ]


def add_key(room: Classroom, ciphertext: bytes) -> None:
    key = WrappedKey(key_generation_of(room.world.db, room.ann), ciphertext)
    room.world.accept(
        room.instructor, StudentRewrap(room.course, room.ann, (ItemWrappedKey(essay(room).submission, key),))
    )


def change_passphrase(room: Classroom, person: int) -> None:
    room.world.accept(person, room.world.make_passphrase_change(person, f"changed {room.world.index}"))


def test_a_flood_of_keys_does_not_push_out_the_authors(room: Classroom) -> None:
    for _ in range(MAX_EARLIER_KEYS + 2):
        add_key(room, b"false")
        change_passphrase(room, room.instructor)
    assert keys_of(room) == [b"false", b"student", *[b"false"] * (MAX_EARLIER_KEYS - 1)]


def test_a_passphrase_change_keeps_earlier_keys_and_a_reset_drops_them(room: Classroom) -> None:
    change_passphrase(room, room.ann)
    add_key(room, b"second")
    assert keys_of(room) == [b"second", b"student"]
    reset_person_keys(room.world, room.ann, "again")
    add_key(room, b"third")
    assert keys_of(room) == [b"third"]


def test_bytes_cannot_imitate_an_erasure(classroom: Classroom) -> None:
    command = classroom.world.make_submission(classroom.assignment)
    details = replace(command.details, ciphertext=b"\0", staff=WrappedKey(1, b"\0"))
    classroom.world.accept(classroom.ann, replace(command, details=details))
    assert not essay(classroom).is_erased


def test_an_erasure_removes_earlier_and_later_keys_as_a_replay_does(room: Classroom) -> None:
    position = room.world.index
    add_key(room, b"before")
    room.world.accept(ADMIN, Purge((position,), "Asked"))
    change_passphrase(room, room.instructor)
    assert list_doubtful_items(room.world.db, room.course) == []
    add_key(room, b"after")
    assert essay(room).is_erased
    assert keys_of(room) == [b"\0"]
    assert replay_with_tombstones(room.world, [position]).tables() == room.world.tables()


@pytest.mark.parametrize("event", ["reset", "change", "deactivation"])
def test_a_key_is_doubtful_once_its_authors_keys_stop_working(room: Classroom, event: str) -> None:
    world = room.world
    world.accept(room.bo, world.make_submission(room.assignment))
    add_key(room, b"false")
    assert list_doubtful_items(world.db, room.course) == []
    if event == "reset":
        reset_person_keys(world, room.instructor, "again")
    elif event == "change":
        change_passphrase(room, room.instructor)
    else:
        world.accept(ADMIN, PersonSetActive(room.instructor, False))
    assert [row.item for row in list_doubtful_items(world.db, room.course)] == [essay(room).submission]
    reset_person_keys(world, room.ann, "ann again")
    assert list_doubtful_items(world.db, room.course) == [], "it is stale now, which may need a confirmation"


def test_only_a_reset_gives_back_the_quota_that_a_key_used(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "STUDENT_QUOTA_BYTES", 60_000)
    world = classroom.world
    commands = {
        classroom.instructor: GradeFile(classroom.assignment, classroom.ann, seed("file"), 50_000),
        classroom.ann: world.make_submission(classroom.assignment),
    }
    for author, command in commands.items():
        world.accept(author, command)
        change_passphrase(classroom, author)
        assert world.reject(author, command) is Outcome.QUOTA_EXCEEDED
        reset_person_keys(world, author, f"again {author}")
        world.accept(author, command)
        assert world.reject(author, command) is Outcome.QUOTA_EXCEEDED


def test_a_discussions_doubtful_keys_are_shared_again(classroom: Classroom) -> None:
    world = classroom.world
    debate = Debate(classroom)
    share = TopicPostShare(debate.topic, debate.version_keys(debate.post(classroom.ann)))
    world.accept(classroom.instructor, share)
    change_passphrase(classroom, classroom.instructor)
    assert list_unshared_versions(world.db, debate.topic, classroom.instructor)
    world.accept(classroom.instructor, share)
    assert not list_unshared_versions(world.db, debate.topic, classroom.instructor)
    debate.share_key(classroom.ann)
    (key,) = list_topic_keys(world.db, debate.topic, classroom.instructor)
    assert key.doubtful_holders == (classroom.bo,)


def test_an_item_is_erased_as_soon_as_its_tombstone_is_replayed(room: Classroom) -> None:
    room.world = replay_with_tombstones(room.world, [room.world.index])
    assert essay(room).is_erased


def test_deleting_an_erased_draft_does_not_make_it_restorable(classroom: Classroom) -> None:
    world = classroom.world
    draft = world.accept(classroom.instructor, DraftSave(classroom.course, None, fake_encrypted_item()))
    world.accept(ADMIN, Purge((world.index,), "Asked"))
    world.accept(classroom.instructor, DraftDelete(draft))
    assert list_removed_drafts(world.db, classroom.course) == []


def test_quota_returns_before_the_new_invitation_is_used(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "STUDENT_QUOTA_BYTES", 60_000)
    world = classroom.world
    thief = classroom.other_instructor
    world.add_group(classroom.instructor, classroom.course, [thief], classroom.ann)
    upload = GradeFile(classroom.assignment, classroom.ann, seed("file"), 50_000)
    world.accept(thief, upload)
    world.accept(ADMIN, PersonInvite(thief, seed("reset")))
    world.accept(classroom.instructor, upload)


def test_only_a_repair_adds_recovered_keys_to_a_course(classroom: Classroom) -> None:
    generation = replace(make_generation(classroom.instructor, number=2), recovered=b"false")
    classroom.world.accept(classroom.instructor, CourseSetStaff(classroom.course, generation))
    assert not any(row.recovered for row in list_key_generations(classroom.world.db, classroom.course))
