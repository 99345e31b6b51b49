"""Declared records: policies, versions, recipients, rewrapping and erasure."""

from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.audit import audit
from lms_desktop.school.courses.drafts import DraftSave
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.grading import rewrap
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import Role
from lms_desktop.school.records import (
    OwnRecordSave,
    RecordContent,
    RecordDelete,
    RecordSave,
    RecordShare,
    SharedKey,
    linked_blob_manifests,
    list_records,
)
from lms_desktop.school.schema import AttachedBlob
from lms_desktop.school.submissions.submissions import encrypted_blob_manifests
from tests.school.audit.test_purge import replay_with_tombstones
from tests.school.sample_records import Diary, Guide, Mark, Paper
from tests.school.world import ADMIN, Classroom, fake_encrypted_item, seed


def save(room: Classroom, kind: type[RecordContent], replaces: int | None = None) -> int:
    student = room.ann if kind.POLICY.per_student else None
    blob = AttachedBlob(seed(str(room.world.index)), 10)
    command = RecordSave(
        kind.TYPE, room.course, room.assignment, student, 0, replaces, fake_encrypted_item(), blob
    )
    return room.world.accept(room.instructor, command)


def share(room: Classroom, item: int, *recipients: int) -> RecordShare:
    return RecordShare(room.course, tuple(SharedKey(item, to, WrappedKey(1, b"shared")) for to in recipients))


def visible(room: Classroom, kind: type[RecordContent], reader: int, *, history: bool = False) -> list[int]:
    return [row.item for row in list_records(room.world.db, kind.TYPE, reader, room.course, history=history)]


def test_student_keeps_the_released_version_while_drafts_are_pruned(classroom: Classroom) -> None:
    released = save(classroom, Mark)
    assert visible(classroom, Mark, classroom.ann) == []
    classroom.world.accept(classroom.instructor, share(classroom, released, classroom.ann))
    drafts = [save(classroom, Mark) for _ in range(4)]
    assert visible(classroom, Mark, classroom.ann) == [released]
    assert visible(classroom, Mark, classroom.instructor) == drafts[-1:]
    assert visible(classroom, Mark, classroom.instructor, history=True) == [released, *drafts[-2:]]
    assert len(encrypted_blob_manifests(classroom.world.db)) == 3


def test_linked_blob_is_kept_while_any_kept_version_links_it(classroom: Classroom) -> None:
    address = classroom.course, classroom.assignment, classroom.ann, 0
    for name in "abc":
        blob, links = AttachedBlob(seed("list"), 10), (seed(name), seed("unchanged"))
        command = RecordSave(Mark.TYPE, *address, None, fake_encrypted_item(), blob, linked_blobs=links)
        classroom.world.accept(classroom.instructor, command)
    assert set(linked_blob_manifests(classroom.world.db)) == set(map(seed, ("b", "c", "unchanged")))


def test_concurrent_edit_is_flagged_and_survives_a_delete(classroom: Classroom) -> None:
    base = save(classroom, Mark)
    first, second = save(classroom, Mark, base), save(classroom, Mark, base)
    rows = list_records(classroom.world.db, Mark.TYPE, 0, classroom.course, history=True)
    assert [row.conflicting for row in rows] == [False, True]
    classroom.world.accept(classroom.instructor, RecordDelete(classroom.course, (first,)))
    assert visible(classroom, Mark, 0, history=True) == [second]


def test_policy_limits_writers_readers_and_slots(classroom: Classroom) -> None:
    world, ann, staff = classroom.world, classroom.ann, classroom.instructor
    diary = OwnRecordSave(Diary.TYPE, classroom.course, None, ann, 0, None, fake_encrypted_item(student=1))
    world.accept(ann, diary)
    assert world.reject(ann, replace(diary, slot=1)) is Outcome.TOO_MANY_RECORDS
    assert world.reject(ann, replace(diary, type=Mark.TYPE)) is Outcome.NOT_STAFF
    assert world.reject(ann, replace(diary, type="unknown")) is Outcome.UNKNOWN_KIND
    assert world.reject(ann, replace(diary, disclosed_key=seed("key"))) is Outcome.WRONG_KEY
    assert world.reject(staff, share(classroom, save(classroom, Mark), classroom.bo)) is Outcome.NOT_OWNER
    assert world.reject(staff, share(classroom, save(classroom, Guide), ann)) is Outcome.UNKNOWN_GROUP


def test_each_recipient_is_rewrapped_separately(classroom: Classroom) -> None:
    world, course, paper = classroom.world, classroom.course, save(classroom, Paper)
    world.accept(classroom.instructor, share(classroom, paper, classroom.ann, classroom.bo))
    world.db.execute("UPDATE school_people SET key = 2 WHERE person = ?", (classroom.ann,))
    assert [row.item for row in rewrap.list_stale_items(world.db, course, classroom.ann)] == [paper]
    key = rewrap.ItemWrappedKey(paper, WrappedKey(2, b"new"))
    world.accept(classroom.instructor, rewrap.StudentRewrap(course, classroom.ann, (key,)))
    for student, expected in ((classroom.ann, b"new"), (classroom.bo, b"shared")):
        assert list_records(world.db, Paper.TYPE, student, course)[0].student_wrapped_key == expected


def test_later_group_gets_course_records_but_not_other_students(classroom: Classroom) -> None:
    world, course, guide = classroom.world, classroom.course, save(classroom, Guide)
    save(classroom, Mark)
    assistant = world.add_person("tom", Role.INSTRUCTOR)
    group = world.add_group(classroom.instructor, course, [assistant], classroom.bo)
    assert [row.item for row in rewrap.list_records_missing_group(world.db, course, group)] == [guide]
    world.accept(classroom.instructor, share(classroom, guide, group))
    assert rewrap.list_records_missing_group(world.db, course, group) == []
    (row,) = list_records(world.db, Guide.TYPE, assistant, course)
    assert (row.staff_group, row.staff_wrapped_key) == (group, b"shared")
    assert visible(classroom, Mark, assistant) == []


def test_record_follows_an_unpublished_assignment(classroom: Classroom) -> None:
    world, course, paper = classroom.world, classroom.course, save(classroom, Paper)
    draft = world.accept(classroom.instructor, DraftSave(course, classroom.assignment, fake_encrypted_item()))
    assert [row.item for row in list_records(world.db, Paper.TYPE, 0, course, draft)] == [paper]


def test_erasure_covers_pruned_versions_and_replays_identically(classroom: Classroom) -> None:
    world = classroom.world
    marks = [save(classroom, Mark) for _ in range(4)]
    world.accept(classroom.instructor, share(classroom, marks[-1], classroom.ann))
    entries = tuple(row.position for row in audit.list_erasable_entries(world.db, classroom.ann) if row.own)
    assert len(entries) == len(marks)
    world.accept(ADMIN, audit.Purge(entries, "Left"))
    assert visible(classroom, Mark, 0, history=True) == []
    assert encrypted_blob_manifests(world.db) == []
    assert replay_with_tombstones(world, entries).tables() == world.tables()


def test_linked_blobs_of_kept_versions_count_towards_the_quota(classroom: Classroom) -> None:
    world, staff, half = classroom.world, classroom.instructor, limits.STUDENT_QUOTA_BYTES // 2
    address, blob = (classroom.course, classroom.assignment, classroom.ann, 0), AttachedBlob(seed("list"), 10)
    command = RecordSave(Mark.TYPE, *address, None, fake_encrypted_item(), blob, linked_bytes=half)
    for _ in range(3):  # The third takes the place of the first.
        world.accept(staff, command)
    assert world.reject(staff, replace(command, linked_bytes=half + 1)) is Outcome.QUOTA_EXCEEDED
    assert world.reject(staff, replace(command, assignment=None, linked_bytes=1)) is Outcome.QUOTA_EXCEEDED
    world.accept(staff, replace(command, assignment=None, linked_bytes=0))
    world.accept(staff, replace(command, student=classroom.bo))
