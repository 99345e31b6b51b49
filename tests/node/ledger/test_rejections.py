"""Rejected commands are recorded for their authors and staff, and erasures cover work that was waiting."""

import functools
from collections.abc import Callable

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.node.ledger.erasure import erased_command_ids
from lms_desktop.node.snapshots.rows import dump_chunks, load_chunk, prepare_load
from lms_desktop.school import limits
from lms_desktop.school.attendance.attendance import LessonChange
from lms_desktop.school.audit import held_changes
from lms_desktop.school.audit.audit import Purge, list_erasable_entries
from lms_desktop.school.audit.held_changes import HeldChangesDecide, list_held_changes
from lms_desktop.school.audit.rejections import (
    RejectionRow,
    RejectionSeen,
    SubmissionDismiss,
    UnsentWorkReport,
    is_recorded_rejection,
    list_own_rejections,
    list_rejected_work,
)
from lms_desktop.school.courses.assignments import (
    Assignment,
    AssignmentArchive,
    AssignmentClose,
    AssignmentPublish,
)
from lms_desktop.school.courses.courses import CourseArchive, CourseUnenrol
from lms_desktop.school.courses.quiz_definition import QuizDefinition
from lms_desktop.school.grading.grades import GradeDraft, GradeFile
from lms_desktop.school.machines.lifecycle import starts_epoch
from lms_desktop.school.messages.threads import ThreadCreate
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.appearance import AppearanceSet
from lms_desktop.school.people.erasures import get_erasure_stamp, scheduled_erasures
from lms_desktop.school.people.people import PersonInvite, PersonSetActive
from lms_desktop.school.quizzes.quizzes import AttemptStart
from lms_desktop.school.quotas import add_declared_bytes
from lms_desktop.school.records import RecordSave
from lms_desktop.school.rules import is_erasable
from lms_desktop.school.schema import Command, derive_record_id
from lms_desktop.school.submissions.submission_status import get_current_records
from lms_desktop.school.submissions.submissions import (
    Submission,
    SubmissionAccept,
    SubmissionRow,
    encrypted_blob_manifests,
    list_assignment_submissions,
    list_student_submissions,
)
from lms_desktop.trust.envelope import Envelope, encode_payload, is_erased
from tests.node.ledger.signed_log import SignedLog, are_identical
from tests.node.log_builder import LedgerReplica
from tests.school.sample_commands import Scenario, scenario
from tests.school.world import (
    ADMIN,
    DAY,
    MACHINE_A,
    START,
    ZONE,
    Classroom,
    fake_encrypted_item,
    seed,
    signing_key_for,
)

__all__ = ["scenario"]


class Room:
    """A classroom on a real ledger, where Ann's commands can be signed now and delivered later."""

    def __init__(self, classroom: Classroom) -> None:
        self.classroom = classroom
        self.log = SignedLog(classroom.world)
        self.db = self.log.replica.db
        self.ann = classroom.ann
        self.staff = classroom.instructor
        self.assignment = classroom.assignment
        self.work = classroom.world.make_submission(self.assignment)
        self._signed = 0

    def sign(self, command: Command, key: str = "ann") -> Envelope:
        self._signed += 1
        client_session = seed(f"waiting {self._signed}")[:16]
        envelope = Envelope(self.ann, client_session, 0, command.KIND, command.body())
        return envelope.sign(self.log.cluster_id, signing_key_for(key))

    def deliver(self, envelope: Envelope) -> int:
        return self.log.put(encode_payload(envelope.raw))

    def send(self, author: int, command: Command) -> int:
        return self.log.submit(author, command)[1]

    def accept(self, author: int, command: Command) -> int:
        envelope, code = self.log.submit(author, command)
        assert code == Outcome.ACCEPTED, Outcome(code).name
        return record_id(envelope)

    def reset_passphrase(self) -> None:
        self.accept(ADMIN, PersonInvite(self.ann, signing_key_for("second invitation").public))
        invitation = self.log.replica.ledger.max_principal_number()
        self.accept(invitation, self.classroom.world.make_acceptance(self.ann, "new ann"))

    def close(self) -> None:
        self.accept(self.staff, AssignmentClose(self.assignment, True))

    def erase(self) -> None:
        entries = tuple(row.position for row in list_erasable_entries(self.db, self.ann))
        self.accept(ADMIN, Purge(entries, "Request", self.ann))

    def run_scheduled_erasures(self) -> None:
        self.accept(MACHINE_A, Purge(tuple(scheduled_erasures(self.db)), "Automatic"))

    def versions(self) -> list[SubmissionRow]:
        return list_assignment_submissions(self.db, self.assignment)

    def own(self) -> list[RejectionRow]:
        return list_own_rejections(self.db, self.ann)

    def undecided(self) -> list[int]:
        return [row.rejection for row in list_rejected_work(self.db, self.staff)]

    def current(self) -> int | None:
        return get_current_records(self.db, self.assignment, self.ann).submission

    def assert_replays(self) -> None:
        replayed = self.log.replay()
        assert replayed.ledger.first_unverified_erasure() is None
        assert are_identical(self.log.replica, replayed)


def record_id(envelope: Envelope) -> int:
    return derive_record_id(envelope.author, envelope.client_session, envelope.seq)


_classroom = functools.cache(Classroom)


@pytest.fixture
def room() -> Room:
    return Room(_classroom())


CAUSES: dict[Outcome, Callable[[Room], object]] = {
    Outcome.BAD_SIGNATURE: Room.reset_passphrase,
    Outcome.ASSIGNMENT_CLOSED: Room.close,
    Outcome.ASSIGNMENT_ARCHIVED: lambda room: room.accept(
        room.staff, AssignmentArchive(room.assignment, True)
    ),
    Outcome.AUTHOR_INACTIVE: lambda room: room.accept(ADMIN, PersonSetActive(room.ann, False)),
    Outcome.NOT_ENROLLED: lambda room: room.accept(
        room.staff, CourseUnenrol(room.classroom.course, (room.ann,))
    ),
}


@pytest.mark.parametrize("code", CAUSES, ids=lambda code: code.name)
def test_rejected_work_is_kept_and_counts_only_once_staff_accept_it(room: Room, code: Outcome) -> None:
    waiting = room.sign(room.work)
    CAUSES[code](room)
    assert room.deliver(waiting) == code

    (notice,) = room.own()
    assert (notice.code, notice.title, notice.queued_at) == (code, "Essay", room.work.queued_at)
    assert notice.is_kept
    assert room.undecided() == [record_id(waiting)]
    assert list_rejected_work(room.db, room.classroom.other_instructor) == []
    assert room.work.manifest in dict(encrypted_blob_manifests(room.db))
    assert room.current() is None
    assert list_student_submissions(room.db, room.ann) == []
    assert room.versions()[0].is_key_replaced == (code is Outcome.BAD_SIGNATURE)

    room.accept(room.staff, SubmissionAccept(room.assignment, record_id(waiting)))
    (version,) = list_student_submissions(room.db, room.ann)
    assert version.is_current
    assert version.penalty_time == notice.timestamp
    assert room.own()[0].is_resolved
    assert room.undecided() == []

    room.erase()
    assert room.work.manifest not in dict(encrypted_blob_manifests(room.db))
    room.assert_replays()


def test_work_in_an_archived_course_can_be_dismissed(room: Room) -> None:
    room.accept(room.staff, CourseArchive(room.classroom.course, True))
    waiting = [room.sign(room.work), room.sign(room.work)]
    assert {room.deliver(each) for each in waiting} == {Outcome.COURSE_ARCHIVED}
    newest = record_id(waiting[-1])
    room.accept(room.ann, RejectionSeen(newest))
    assert all(row.is_seen for row in room.own())

    room.accept(room.staff, SubmissionDismiss(newest))
    assert room.undecided() == []
    assert [(row.is_dismissed, row.is_seen) for row in room.own()] == [(True, False)] * 2
    room.accept(room.staff, CourseArchive(room.classroom.course, False))
    for each in waiting:
        assert room.send(room.staff, SubmissionAccept(room.assignment, record_id(each)))


def test_a_later_reset_adds_the_warning(room: Room) -> None:
    room.close()
    room.deliver(room.sign(room.work))
    room.reset_passphrase()
    assert room.versions()[0].is_key_replaced


def test_only_the_students_own_later_version_supersedes_rejected_work(room: Room) -> None:
    room.close()
    rejected = room.sign(room.work)
    room.deliver(rejected)
    collected = room.accept(room.staff, replace(room.work, collected_from=room.ann))
    assert room.undecided() == [record_id(rejected)]
    room.accept(room.staff, AssignmentClose(room.assignment, False))
    room.accept(room.ann, replace(room.work, replaces=collected))
    assert room.undecided() == []
    accept = SubmissionAccept(room.assignment, record_id(rejected))
    assert room.send(room.staff, accept) == Outcome.SUBMISSION_REPLACED


def test_forged_and_repeated_commands_tell_nobody(room: Room) -> None:
    accepted = room.sign(room.work)
    waiting = room.sign(room.work)
    assert room.deliver(accepted) == Outcome.ACCEPTED
    room.reset_passphrase()
    for envelope in (accepted, room.sign(room.work, key="bo"), waiting, waiting):
        assert room.deliver(envelope) == Outcome.BAD_SIGNATURE
    assert [row.rejection for row in room.own()] == [record_id(waiting)]
    assert len(room.versions()) == 2
    room.erase()
    room.assert_replays()


def test_a_flood_with_an_old_key_is_bounded_and_blocks_no_real_work(room: Room) -> None:
    room.reset_passphrase()
    for _ in range(limits.MAX_KEPT_REJECTIONS + 3):
        last = room.sign(room.work)
        room.deliver(last)
    assert len(room.versions()) == limits.MAX_KEPT_REJECTIONS
    assert room.undecided() == [record_id(last)]
    assert not room.own()[0].is_kept
    assert not room.log.replica.ledger.keeps_rejected(room.sign(room.work), room.log.timestamp)
    room.accept(room.ann, room.work)


def test_kept_work_stays_within_the_quota(room: Room) -> None:
    large = replace(room.work, size=limits.MAX_SUBMISSION_BYTES)
    room.accept(room.ann, room.work)
    room.db.execute("UPDATE school_submissions SET size = ?", (limits.STUDENT_QUOTA_BYTES - large.size,))
    add_declared_bytes(room.db, room.ann, limits.STUDENT_QUOTA_BYTES - large.size)
    room.close()
    waiting = [room.sign(large), room.sign(large)]
    for envelope in waiting:
        room.deliver(envelope)
    assert [row.is_kept for row in room.own()] == [False, True]
    room.accept(room.staff, replace(room.work, collected_from=room.ann))
    accept = SubmissionAccept(room.assignment, record_id(waiting[0]))
    assert room.send(room.staff, accept) == Outcome.QUOTA_EXCEEDED


def test_every_kind_of_rejected_command_is_recorded(scenario: Scenario) -> None:
    room = Room(scenario.classroom)
    room.reset_passphrase()
    for command in scenario.commands.values():
        assert room.deliver(room.sign(command)) == Outcome.BAD_SIGNATURE
        assert is_recorded_rejection(room.db, room.log.replica.ledger.applied), command
    room.erase()
    room.assert_replays()


def test_rejected_commands_of_staff_leave_only_ids_in_the_tables(scenario: Scenario) -> None:
    room = Room(scenario.classroom)
    room.accept(ADMIN, PersonSetActive(room.staff, False))
    first = room.log.replica.ledger.applied + 1
    for command in scenario.commands.values():
        assert room.send(room.staff, command)
    ids = room.db.execute("SELECT course, assignment, student FROM school_rejections").fetchall()
    # A recovery command outside a RESTART entry is refused before the rules run, and leaves no notice.
    assert len(ids) >= sum(not starts_epoch(command.KIND) for command in scenario.commands.values())
    assert all(isinstance(value, int) for row in ids for value in row)
    kinds = enumerate((command.KIND for command in scenario.commands.values()), first)
    room.accept(ADMIN, Purge(tuple(index for index, kind in kinds if is_erasable(kind)), "Request"))
    room.assert_replays()


def test_an_older_version_that_arrives_later_does_not_hide_rejected_work(room: Room) -> None:
    room.close()
    final = room.sign(room.work)
    room.deliver(final)
    room.accept(room.staff, AssignmentClose(room.assignment, False))
    room.accept(room.ann, replace(room.work, queued_at=START - 1))
    assert not room.own()[0].is_resolved
    assert room.undecided() == [record_id(final)]
    room.accept(room.staff, SubmissionAccept(room.assignment, record_id(final)))
    assert room.own()[0].is_resolved


def test_a_clock_that_was_ahead_does_not_keep_a_notice_open(room: Room) -> None:
    room.close()
    room.deliver(room.sign(replace(room.work, queued_at=limits.MAX_TIMESTAMP)))
    room.accept(room.staff, AssignmentClose(room.assignment, False))
    room.accept(room.ann, replace(room.work, queued_at=room.log.timestamp))
    assert room.undecided() == []


@pytest.mark.parametrize("is_kept", [True, False], ids=["an old key", "no files"])
def test_dismissing_doubtful_work_leaves_earlier_work_undecided(room: Room, is_kept: bool) -> None:
    room.close()
    honest = room.sign(room.work)
    room.deliver(honest)
    if is_kept:
        room.reset_passphrase()
    doubtful = room.sign(room.work if is_kept else replace(room.work, details=fake_encrypted_item()))
    room.deliver(doubtful)
    assert room.own()[0].is_kept == is_kept
    room.accept(room.staff, SubmissionDismiss(record_id(doubtful)))
    assert room.undecided() == [record_id(honest)]
    room.accept(room.staff, SubmissionAccept(room.assignment, record_id(honest)))


def test_staff_hear_nothing_from_students_of_other_courses(room: Room) -> None:
    room.db.execute("DELETE FROM school_enrolments WHERE student = ?", (room.ann,))
    assert room.deliver(room.sign(room.work)) == Outcome.NOT_ENROLLED
    assert room.undecided() == []
    assert room.versions() == []


def test_an_assistant_hears_only_of_their_own_group(scenario: Scenario) -> None:
    room = Room(scenario.classroom)
    room.close()
    rejected = room.sign(room.work)
    room.deliver(rejected)
    assert list_rejected_work(room.db, scenario.authors["assistant"])[0].rejection == record_id(rejected)
    assert list_rejected_work(room.db, scenario.authors["other assistant"]) == []


def test_accepted_work_cannot_end_a_classmates_attempt(room: Room) -> None:
    content = Assignment("Quiz", "", None, START + DAY, ZONE, 1_000)
    definition = QuizDefinition(QuizSettings(), seed("questions"), 4_136, seed("key"))
    quiz = room.accept(room.staff, AssignmentPublish(room.classroom.course, content, quiz=definition))
    attempt = room.accept(room.classroom.bo, AttemptStart(quiz, 1, fake_encrypted_item(student=1)))
    rejected = room.sign(replace(room.work, assignment=quiz, attempt=attempt))
    assert room.deliver(rejected) == Outcome.NO_OPEN_ATTEMPT
    assert room.send(room.staff, SubmissionAccept(quiz, record_id(rejected))) == Outcome.NO_OPEN_ATTEMPT


def test_only_the_first_decision_counts(room: Room) -> None:
    room.close()
    accepted = room.sign(room.work)
    room.deliver(accepted)
    room.accept(room.staff, SubmissionAccept(room.assignment, record_id(accepted)))
    assert room.send(room.staff, SubmissionDismiss(record_id(accepted))) == Outcome.UNKNOWN_SUBMISSION
    assert room.current() == record_id(accepted)


def test_an_old_key_cannot_take_the_ids_of_the_students_next_commands(room: Room) -> None:
    """Every computer can read a client session in the log, and so predict them."""
    room.reset_passphrase()
    question = ThreadCreate(room.classroom.course, None, None, fake_encrypted_item(student=1))
    session = seed("signed in")[:16]

    def send(command: Command, seq: int, key: str) -> int:
        envelope = Envelope(room.ann, session, seq, command.KIND, command.body())
        return room.deliver(envelope.sign(room.log.cluster_id, signing_key_for(key)))

    assert send(question, 0, "new ann") == Outcome.ACCEPTED
    for seq in (1, 2):
        assert send(room.work, seq, "ann") == Outcome.BAD_SIGNATURE
    assert send(question, 1, "new ann") == Outcome.ACCEPTED
    room.accept(room.staff, CourseArchive(room.classroom.course, True))
    assert send(question, 2, "new ann") == Outcome.COURSE_ARCHIVED
    assert room.own()[0].code == Outcome.COURSE_ARCHIVED
    room.accept(room.ann, RejectionSeen(room.own()[0].rejection))
    assert all(row.is_seen for row in room.own())


def test_an_erased_forgery_does_not_erase_the_waiting_command_with_its_id(room: Room) -> None:
    room.reset_passphrase()
    room.erase()
    forged = room.sign(room.work)
    room.deliver(forged)
    room.run_scheduled_erasures()
    key = (forged.author, forged.client_session, forged.seq)
    honest = Envelope(*key, Submission.KIND, forged.body).sign(
        room.log.cluster_id, signing_key_for("new ann")
    )
    assert key in erased_command_ids(room.db, [forged])
    assert key not in erased_command_ids(room.db, [honest])


@pytest.mark.parametrize(
    "change",
    [
        {"collected_from": 1},
        {"attempt": 1},
        {"size": limits.MAX_SUBMISSION_BYTES + 1},
        {"details": fake_encrypted_item()},
        {"details": replace(fake_encrypted_item(student=1), group=999)},
    ],
    ids=["collected", "an attempt at no quiz", "too large", "not for its author", "for an unknown group"],
)
def test_malformed_work_is_reported_but_not_kept(room: Room, change: dict[str, object]) -> None:
    room.reset_passphrase()
    room.deliver(room.sign(replace(room.work, **change)))
    assert [row.is_kept for row in room.own()] == [False]


def test_unsent_work_can_name_the_closing_as_its_reason(room: Room) -> None:
    room.accept(room.ann, UnsentWorkReport(room.assignment, room.work.queued_at, is_closed=True))
    assert [row.code for row in room.own()] == [Outcome.ASSIGNMENT_CLOSED]


def test_unsent_work_is_reported_until_it_is_submitted_or_erased(room: Room) -> None:
    report = UnsentWorkReport(room.assignment, room.work.queued_at)
    room.accept(room.ann, report)
    assert [(row.code, row.is_kept) for row in room.own()] == [(Outcome.NOT_SENT, False)]
    room.accept(room.ann, room.work)
    assert room.undecided() == []

    CAUSES[Outcome.NOT_ENROLLED](room)
    second = room.accept(room.ann, report)
    assert room.own()[0].code == Outcome.NOT_ENROLLED
    assert room.undecided() == [second]
    room.erase()
    assert room.own() == []
    assert room.undecided() == []
    assert scheduled_erasures(room.db) == []
    room.assert_replays()


def test_a_snapshot_has_rejections_and_erasures_that_are_due(room: Room) -> None:
    room.erase()
    room.deliver(room.sign(room.work))
    copy = LedgerReplica().db
    prepare_load(copy)
    for chunk in dump_chunks(room.db):
        load_chunk(copy, chunk)
    assert list_own_rejections(copy, room.ann) == room.own() != []
    assert scheduled_erasures(copy) == scheduled_erasures(room.db) != []
    assert get_erasure_stamp(copy) == get_erasure_stamp(room.db)


def test_staff_are_told_of_their_own_rejected_grades(room: Room) -> None:
    room.accept(room.staff, CourseArchive(room.classroom.course, True))
    room.send(room.staff, GradeDraft(room.assignment, room.ann, None, None, fake_encrypted_item()))
    (row,) = list_own_rejections(room.db, room.staff)
    assert (row.kind, row.code, row.title) == (GradeDraft.KIND, Outcome.COURSE_ARCHIVED, "Essay")
    assert room.own() == []


@pytest.mark.parametrize(
    "cause", [lambda room: None, *CAUSES.values()], ids=["alone", *(code.name for code in CAUSES)]
)
def test_an_erasure_covers_waiting_work(room: Room, cause: Callable[[Room], object]) -> None:
    in_the_future = replace(room.work, queued_at=limits.MAX_TIMESTAMP)
    question = ThreadCreate(room.classroom.course, None, None, fake_encrypted_item(student=1))
    waiting = [room.sign(command) for command in (AppearanceSet("dark", 100), question, in_the_future)]
    cause(room)
    room.erase()
    first = room.log.replica.ledger.applied + 1
    assert not room.log.replica.ledger.keeps_rejected(waiting[-1], room.log.timestamp)
    assert all(room.deliver(envelope) for envelope in waiting)
    room.run_scheduled_erasures()

    assert all(is_erased(room.log.replica.log[first + offset].payload) for offset in range(len(waiting)))
    assert list_erasable_entries(room.db, room.ann) == []
    assert room.versions() == []
    assert room.undecided() == []
    told = [(row.kind, row.code) for row in room.own()]
    assert told == [(kind.KIND, Outcome.WRITTEN_BEFORE_ERASURE) for kind in (Submission, ThreadCreate)]
    room.assert_replays()


def test_an_erasure_covers_what_staff_wrote_about_the_student(room: Room) -> None:
    room.erase()
    grade = GradeDraft(room.assignment, room.ann, None, None, fake_encrypted_item())
    for command in (grade, GradeFile(room.assignment, room.ann, seed("file"), 10)):
        assert room.send(room.staff, command) == Outcome.WRITTEN_BEFORE_ERASURE
    assert len(scheduled_erasures(room.db)) == 2
    room.accept(room.staff, replace(grade, student=room.classroom.bo))


def test_work_written_after_an_erasure_is_accepted(room: Room) -> None:
    room.erase()
    details = replace(room.work.details, erasure_stamp=get_erasure_stamp(room.db)[0].stamp)
    submission = room.accept(room.ann, replace(room.work, details=details, queued_at=0))
    assert room.current() == submission
    assert scheduled_erasures(room.db) == []


def test_an_erasure_covers_work_that_overtook_it(room: Room) -> None:
    room.accept(room.ann, room.work)
    room.close()
    rejected = room.sign(room.work)
    room.deliver(rejected)
    room.accept(ADMIN, Purge((), "Prepared before they arrived", room.ann))
    accept = SubmissionAccept(room.assignment, record_id(rejected))
    assert room.send(room.staff, accept) == Outcome.WRITTEN_BEFORE_ERASURE
    room.run_scheduled_erasures()
    assert list_erasable_entries(room.db, room.ann) == []
    room.assert_replays()


def test_erased_work_cannot_be_accepted(room: Room) -> None:
    room.close()
    rejected = room.sign(room.work)
    room.deliver(rejected)
    purge = Purge((room.log.replica.ledger.applied,), "One entry")
    assert room.send(MACHINE_A, purge) == Outcome.NOT_ADMINISTRATOR
    room.accept(ADMIN, purge)
    accept = SubmissionAccept(room.assignment, record_id(rejected))
    assert room.send(room.staff, accept) == Outcome.WRITTEN_BEFORE_ERASURE
    assert room.undecided() == []


def sign_as(room: Room, author: int, key: str, command: Command, seq: int = 0) -> Envelope:
    envelope = Envelope(author, seed("laptop")[:16], seq, command.KIND, command.body())
    return envelope.sign(room.log.cluster_id, signing_key_for(key))


def test_held_changes_are_deduplicated_bounded_and_only_by_staff(
    room: Room, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(held_changes, "MAX_HELD_CHANGES", 2)
    grade = GradeDraft(room.assignment, room.ann, None, None, fake_encrypted_item())
    outsider = room.classroom.other_instructor
    room.accept(ADMIN, PersonSetActive(outsider, False))
    assert room.deliver(sign_as(room, outsider, "omar", grade)) == Outcome.AUTHOR_INACTIVE
    room.accept(ADMIN, PersonInvite(room.staff, signing_key_for("reset").public))
    for seq, held in ((0, 1), (0, 1), (1, 2), (2, 2)):
        assert room.deliver(sign_as(room, room.staff, "tess", grade, seq)) == Outcome.BAD_SIGNATURE
        assert len(list_held_changes(room.db, room.staff)) == held
    assert len(list_own_rejections(room.db, room.staff)) == 3
    assert list_held_changes(room.db, outsider) == []
    assert get_current_records(room.db, room.assignment, room.ann).grade is None
    room.assert_replays()


def test_held_changes_are_erased_with_their_student_and_outlive_their_author(room: Room) -> None:
    course = room.classroom.course
    grade = GradeDraft(room.assignment, room.ann, None, None, fake_encrypted_item())
    lesson = RecordSave(LessonChange.TYPE, course, None, None, 101, None, fake_encrypted_item())
    envelopes = [
        sign_as(room, room.staff, "tess", each, seq) for seq, each in enumerate((grade, grade, lesson))
    ]
    room.accept(ADMIN, PersonSetActive(room.staff, False))
    for envelope in envelopes:
        room.deliver(envelope)
    positions = [row.position for row in list_held_changes(room.db, room.staff)]
    assert {row.position for row in list_erasable_entries(room.db, room.staff)}.isdisjoint(positions)
    room.accept(ADMIN, PersonSetActive(room.staff, True))
    room.accept(room.staff, HeldChangesDecide(course, (record_id(envelopes[0]),), False))
    room.erase()
    assert sorted(scheduled_erasures(room.db)) == positions[:2]
    assert [row.position for row in list_held_changes(room.db, room.staff)] == positions[2:]
    room.run_scheduled_erasures()
    room.assert_replays()
