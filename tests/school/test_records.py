"""Declared records: policies, versions, recipients, rewrapping and erasure."""

from collections.abc import Iterator
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.school import limits
from lms_desktop.school.audit import audit
from lms_desktop.school.courses.courses import CourseSetStaff, CourseUnenrol
from lms_desktop.school.courses.drafts import DraftSave
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.gradebook.grade_transfers import TransferOffer
from lms_desktop.school.gradebook.gradebook import FINAL_OVERRIDE, FinalOverride, ManualGrade
from lms_desktop.school.grading import rewrap
from lms_desktop.school.import_history import ImportHistory
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import Role
from lms_desktop.school.quizzes.quiz_records import AttemptCheckpoint
from lms_desktop.school.quizzes.quizzes import AttemptStart, close_attempt
from lms_desktop.school.quotas import add_declared_bytes
from lms_desktop.school.record_history import list_replaced_versions
from lms_desktop.school.records import (
    NO_BASE,
    RECORD_TYPES,
    GroupItemKey,
    OwnRecordSave,
    Readers,
    RecordContent,
    RecordDelete,
    RecordSave,
    RecordShare,
    SharedKey,
    Writers,
    linked_blob_manifests,
    list_records,
    unlink_blobs,
)
from lms_desktop.school.schema import AttachedBlob
from lms_desktop.school.submissions.submissions import encrypted_blob_manifests
from tests.school.first_week import reset_person_keys
from tests.school.sample_records import Diary, Guide, Mark, Paper, sample_types
from tests.school.tombstones import replay_with_tombstones
from tests.school.world import ADMIN, Classroom, bank_comment, fake_encrypted_item, make_generation, seed


@pytest.fixture(autouse=True)
def _with_sample_types() -> Iterator[None]:
    with sample_types():
        yield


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
    assert len(encrypted_blob_manifests(classroom.world.db)) == 5, "pruned versions keep their files"


@pytest.mark.parametrize("kind", [Mark, Diary])
def test_only_a_students_pruned_versions_lose_their_linked_blobs(
    classroom: Classroom, kind: type[RecordContent]
) -> None:
    address = classroom.course, classroom.assignment, classroom.ann, 0
    author = classroom.ann if kind is Diary else classroom.instructor
    files = [seed(str(number)) for number in range(kind.POLICY.versions + 1)]
    for file in files:
        links = file, seed("unchanged")
        classroom.world.accept(
            author, RecordSave(kind.TYPE, *address, None, fake_encrypted_item(student=1), linked_blobs=links)
        )
    kept = files[1:] if kind is Diary else files
    assert set(linked_blob_manifests(classroom.world.db)) == {*kept, seed("unchanged")}


def test_concurrent_edit_is_flagged_and_survives_a_delete(classroom: Classroom) -> None:
    base = save(classroom, Mark)
    first, colleague = save(classroom, Mark, base), classroom.other_instructor
    staff = make_generation(classroom.instructor, colleague, number=2)
    classroom.world.accept(classroom.instructor, CourseSetStaff(classroom.course, staff))
    address = classroom.course, classroom.assignment, classroom.ann, 0
    second = classroom.world.accept(
        colleague, RecordSave(Mark.TYPE, *address, base, fake_encrypted_item(generation=2))
    )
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


def record(room: Classroom, kind: type[RecordContent], student: int | None = None) -> RecordSave:
    return RecordSave(kind.TYPE, room.course, None, student, 0, None, fake_encrypted_item())


def add_anns_assistant(room: Classroom) -> tuple[int, int]:
    """Return the IDs of the assistant and of their group."""
    assistant = room.world.add_person("tom", Role.INSTRUCTOR)
    return assistant, room.world.add_group(room.instructor, room.course, [assistant], room.ann)


def test_assistant_marks_only_their_own_group(classroom: Classroom) -> None:
    world, (assistant, _group) = classroom.world, add_anns_assistant(classroom)
    own = world.accept(assistant, record(classroom, Mark, classroom.ann))
    other = world.accept(classroom.instructor, record(classroom, Mark, classroom.bo))
    for command in (
        record(classroom, Mark, classroom.bo),
        share(classroom, other, classroom.bo),
        RecordDelete(classroom.course, (own, other)),
    ):
        assert world.reject(assistant, command) is Outcome.NOT_STAFF


def test_assistant_cannot_change_or_release_what_instructors_write(classroom: Classroom) -> None:
    world, (assistant, _group), paper = classroom.world, add_anns_assistant(classroom), save(classroom, Paper)
    override = replace(record(classroom, FinalOverride, classroom.ann), slot=FINAL_OVERRIDE)
    for command in (
        override,
        record(classroom, Paper),
        share(classroom, paper, classroom.ann),
        RecordDelete(classroom.course, (paper,)),
    ):
        assert world.reject(assistant, command) is Outcome.NOT_STAFF
        world.accept(classroom.instructor, command)
    assert world.reject(assistant, replace(override, type=ManualGrade.TYPE)) is Outcome.INVALID
    world.accept(assistant, replace(override, type=ManualGrade.TYPE, slot=7))


def test_only_the_courses_graders_write_their_shared_records(classroom: Classroom) -> None:
    world, (assistant, _group) = classroom.world, add_anns_assistant(classroom)
    world.add_course(classroom.other_instructor)
    command = bank_comment(classroom.course, None, fake_encrypted_item())
    for author in (classroom.ann, classroom.other_instructor, ADMIN):
        assert world.reject(author, command) is Outcome.NOT_STAFF
    world.accept(assistant, command)


def test_only_an_enrolled_student_writes_their_own_records(classroom: Classroom) -> None:
    world, ann, staff = classroom.world, classroom.ann, classroom.instructor
    diary = OwnRecordSave(Diary.TYPE, classroom.course, None, ann, 0, None, fake_encrypted_item(student=1))
    item = world.accept(ann, diary)
    forged = replace(record(classroom, Diary, ann), content=diary.content)
    for command in (forged, replace(diary, type=Mark.TYPE), RecordDelete(classroom.course, (item,))):
        assert world.reject(staff, command) is Outcome.NOT_OWNER
    assert world.reject(staff, share(classroom, item, ann)) is Outcome.FOR_STAFF_ONLY
    assert world.reject(ann, replace(diary, content=fake_encrypted_item())) is Outcome.WRONG_KEY
    world.accept(staff, CourseUnenrol(classroom.course, (ann,)))
    assert world.reject(ann, diary) is Outcome.NOT_ENROLLED


def test_address_must_be_inside_the_course(classroom: Classroom) -> None:
    world, other = classroom.world, classroom.other_instructor
    foreign = world.add_assignment(other, world.add_course(other, classroom.ann, classroom.outsider))
    for command, outcome in (
        (record(classroom, Mark), Outcome.INVALID),
        (record(classroom, Paper, classroom.ann), Outcome.INVALID),
        (record(classroom, Mark, classroom.outsider), Outcome.NOT_A_STUDENT),
        (replace(record(classroom, Mark, classroom.ann), assignment=foreign), Outcome.UNKNOWN_ASSIGNMENT),
        (replace(record(classroom, Paper), assignment=foreign), Outcome.UNKNOWN_ASSIGNMENT),
    ):
        assert world.reject(classroom.instructor, command) is outcome


def test_instructor_cannot_reach_records_through_another_course(classroom: Classroom) -> None:
    world, other, mark = classroom.world, classroom.other_instructor, save(classroom, Mark)
    course = world.add_course(other, classroom.ann)
    for command in (
        RecordDelete(course, (mark,)),
        replace(share(classroom, mark, classroom.ann), course=course),
    ):
        assert world.reject(other, command) is Outcome.UNKNOWN_ITEM


def test_keys_go_only_to_the_readers_in_the_policy(classroom: Classroom) -> None:
    (_assistant, group), paper = add_anns_assistant(classroom), save(classroom, Paper)
    current, future, course = WrappedKey(1, b"key"), WrappedKey(2, b"key"), classroom.course
    for command, outcome in (
        (replace(record(classroom, Paper), groups=(GroupItemKey(group, current),)), Outcome.FOR_STAFF_ONLY),
        (replace(record(classroom, Paper), content=fake_encrypted_item(group=group)), Outcome.FOR_STAFF_ONLY),
        (replace(record(classroom, Guide), groups=(GroupItemKey(group, future),)), Outcome.WRONG_GENERATION),
        (share(classroom, paper, classroom.outsider), Outcome.NOT_A_STUDENT),
        (RecordShare(course, (SharedKey(paper, classroom.ann, future),)), Outcome.WRONG_KEY),
    ):
        assert classroom.world.reject(classroom.instructor, command) is outcome


def test_grades_are_transferred_only_to_another_course_of_the_student(classroom: Classroom) -> None:
    def transfer(student: int, course: int, recipient: int, generation: int = 1) -> RecordSave:
        key = GroupItemKey(recipient, WrappedKey(generation, b"key"))
        return replace(record(classroom, TransferOffer, student), slot=course, groups=(key,))

    world, ann, old = classroom.world, classroom.ann, classroom.course
    new = world.add_course(classroom.other_instructor, ann)
    for command, outcome in (
        (transfer(classroom.bo, new, new), Outcome.NOT_A_STUDENT),
        (transfer(ann, old, old), Outcome.INVALID),
        (transfer(ann, new, old), Outcome.WRONG_KEY),
        (transfer(ann, new, new, generation=2), Outcome.WRONG_GENERATION),
    ):
        assert world.reject(classroom.instructor, command) is outcome
    world.accept(classroom.instructor, transfer(ann, new, new))


def test_attached_blobs_may_fill_the_quota_exactly(classroom: Classroom) -> None:
    world, staff, mark = classroom.world, classroom.instructor, record(classroom, Mark, classroom.ann)
    world.db.execute(
        "UPDATE school_items SET size = ? WHERE item = ?",
        (limits.STUDENT_QUOTA_BYTES - 10, save(classroom, Mark)),
    )
    add_declared_bytes(world.db, classroom.ann, limits.STUDENT_QUOTA_BYTES - 10)
    assert world.reject(staff, replace(mark, blob=AttachedBlob(seed("a"), 11))) is Outcome.QUOTA_EXCEEDED
    world.accept(staff, replace(mark, blob=AttachedBlob(seed("a"), 10)))


def test_each_recipient_is_rewrapped_separately(classroom: Classroom) -> None:
    world, course, paper = classroom.world, classroom.course, save(classroom, Paper)
    world.accept(classroom.instructor, share(classroom, paper, classroom.ann, classroom.bo))
    world.db.execute("UPDATE school_people SET key = 2, first_key = 2 WHERE person = ?", (classroom.ann,))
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


def test_a_students_last_version_before_a_reset_outlasts_later_saves(classroom: Classroom) -> None:
    world = classroom.world
    ann = classroom.ann
    diary = OwnRecordSave(Diary.TYPE, classroom.course, None, ann, 0, None, fake_encrypted_item(student=1))
    world.accept(ann, diary)
    world.accept(ann, world.make_passphrase_change(ann, "changed"))
    last = world.accept(ann, replace(diary, linked_blobs=(seed("work"),)))
    reset_person_keys(world, ann, "reset")
    later = [world.accept(ann, diary) for _ in range(Diary.POLICY.versions + 1)]
    assert visible(classroom, Diary, 0, history=True) == [last, *later[1:]]
    unlink_blobs(world.db, Diary.TYPE, diary.address)
    assert linked_blob_manifests(world.db) == [seed("work")]


@pytest.mark.parametrize("is_collected", [False, True])
def test_a_collected_attempt_keeps_the_uploads_of_its_checkpoint(
    classroom: Classroom, is_collected: bool
) -> None:
    world = classroom.world
    ann = classroom.ann
    item = fake_encrypted_item(student=1)
    quiz = world.add_quiz(classroom.instructor, classroom.course, QuizSettings())
    attempt = world.accept(ann, AttemptStart(quiz, 1, item))
    checkpoint = OwnRecordSave(
        AttemptCheckpoint.TYPE, classroom.course, quiz, ann, 0, None, item, linked_blobs=(seed("upload"),)
    )
    context = world.apply(ann, checkpoint).context
    author = classroom.instructor if is_collected else ann
    close_attempt(world.db, attempt, quiz, ann, 1, replace(context, author=author))
    assert bool(linked_blob_manifests(world.db)) == is_collected


def test_a_type_with_one_version_keeps_no_other(classroom: Classroom) -> None:
    command = RecordSave(ImportHistory.TYPE, classroom.course, None, None, 0, None, fake_encrypted_item())
    saved = [classroom.world.accept(classroom.instructor, command) for _ in range(2)]
    assert visible(classroom, ImportHistory, 0, history=True) == saved[1:]


def test_every_type_that_staff_save_whole_reports_a_version_that_was_replaced_unseen(
    classroom: Classroom,
) -> None:
    def save_on(kind: type[RecordContent], base: int) -> int:
        policy = kind.POLICY
        command = RecordSave(
            kind.TYPE,
            classroom.course,
            None,
            classroom.ann if policy.per_student else None,
            0,
            None,
            fake_encrypted_item(student=1) if policy.readers is Readers.STUDENT else fake_encrypted_item(),
            disclosed_key=seed("key") if policy.readers is Readers.EVERYONE else None,
            parts=(base,),
        )
        with patch.object(kind, "validate"):
            return classroom.world.accept(classroom.instructor, command)

    expected = []
    for kind in RECORD_TYPES.values():
        if not kind.names_base():
            continue
        base = save_on(kind, NO_BASE)
        replaced = save_on(kind, base)
        rival = current = save_on(kind, base)
        for _ in range(kind.POLICY.versions):  # The fork is no longer among the versions in use.
            current = save_on(kind, current)
        expected.append((kind.TYPE, replaced, rival, base, current))
    rows = list_replaced_versions(classroom.world.db, classroom.instructor)
    assert [(row.type, row.item, row.rival, row.base, row.current) for row in rows] == expected
    assert {"rubric", "grading-scheme", "quiz-draft", "manual-column"} < {row.type for row in rows}
    assert list_replaced_versions(classroom.world.db, classroom.ann) == []


def test_only_these_staff_records_may_be_replaced_without_a_notice() -> None:
    staff_types = [kind for kind in RECORD_TYPES.values() if kind.POLICY.writers is not Writers.STUDENT]
    unreported = {kind.__name__ for kind in staff_types if not kind.names_base()}
    merged = {"AnnotationBatch", "BankBatch", "LessonChange"}
    needs_quorum = {"LostPage", "ReportCard", "Script", "StoredScan", "TermCorrection", "TermReport"}
    markers = {"ConflictClosed", "LoweredHand", "OfferClosed", "SubjectWithoutReports"}
    live = {"LessonPoll", "PollNotes", "ShownItem"}  # The room sees the latest step at once.
    derived = {
        *("CopyLinks", "ExamKey", "ImportHistory", "IssuedGrade", "PrintRun", "QuizReview", "RestoredKeys"),
        *("QuizReleaseState", "RevealedQuestions", "TeamAnnotations", "TeamWork"),
        *("QuestionRound", "TransferMapping", "TransferOffer"),
    }
    assert unreported == merged | needs_quorum | markers | live | derived
