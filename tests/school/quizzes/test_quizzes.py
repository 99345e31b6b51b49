"""The rules of sittings, attempts and collected submissions."""

import pytest
from msgspec.structs import asdict, replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.assignments import (
    Assignment,
    AssignmentArchive,
    AssignmentClose,
    AssignmentPublish,
)
from lms_desktop.school.courses.courses import CourseUnenrol
from lms_desktop.school.courses.drafts import DraftReference, DraftSave, PublishSchedule, schedule_commitment
from lms_desktop.school.courses.materials import material_manifests
from lms_desktop.school.courses.overrides import OverrideIdRow, list_override_ids
from lms_desktop.school.courses.quiz_definition import QuizDefinition
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import Role
from lms_desktop.school.quizzes.quiz_records import PracticeKey
from lms_desktop.school.quizzes.quizzes import (
    LOST_START_WINDOW_MS,
    AttemptExtend,
    AttemptGrant,
    AttemptReopen,
    AttemptStart,
    QuizItemWithdraw,
    QuizSettingsEdit,
    SittingEnd,
    SittingStart,
    current_quiz_manifests,
    get_quiz,
    list_attempts,
    list_running_exams,
)
from lms_desktop.school.records import RecordSave
from lms_desktop.school.schema import AttachedBlob
from lms_desktop.school.submissions.submission_status import list_assignment_statuses
from lms_desktop.school.submissions.submissions import (
    Submission,
    SubmissionWithdraw,
    list_submission_versions,
)
from tests.school.world import (
    ADMIN,
    MACHINE_A,
    START,
    ZONE,
    Classroom,
    fake_encrypted_item,
    make_override,
    seed,
)

QUIZ = Assignment("Quiz", "", None, START + 3 * DAY, ZONE, 1_000)
DEFINITION = QuizDefinition(QuizSettings(), seed("new questions"), 4_136, seed("new key"), key_slot=5)
NONCE = seed("nonce")


@pytest.fixture
def exam(classroom: Classroom) -> int:
    """An exam with two attempts that Ann may start."""
    settings = QuizSettings(attempts=2, minutes=30, exam_mode=True)
    quiz = classroom.world.add_quiz(classroom.instructor, classroom.course, settings)
    classroom.world.accept(classroom.instructor, SittingStart(quiz, (classroom.ann,)))
    return quiz


def start(quiz: int, number: int = 1) -> AttemptStart:
    return AttemptStart(quiz, number, fake_encrypted_item(student=1))


def finish(classroom: Classroom, quiz: int, attempt: int, **fields: int) -> Submission:
    return replace(classroom.world.make_submission(quiz), attempt=attempt, **fields)


def test_attempts_need_a_sitting_and_run_one_at_a_time(classroom: Classroom, exam: int) -> None:
    world, ann = classroom.world, classroom.ann
    assert world.reject(classroom.bo, start(exam)) is Outcome.NOT_IN_SITTING
    attempt = world.accept(ann, start(exam))
    assert {world.reject(ann, start(exam, number)) for number in (1, 2)} == {Outcome.ATTEMPT_IN_PROGRESS}
    assert list_running_exams(world.db, ann)
    world.accept(classroom.instructor, SittingEnd(exam, (ann,)))
    assert not list_running_exams(world.db, ann)
    world.accept(ann, finish(classroom, exam, attempt))
    assert world.reject(ann, start(exam, 2)) is Outcome.NOT_IN_SITTING


def test_closing_stops_new_attempts_but_not_open_ones(classroom: Classroom, exam: int) -> None:
    world, ann = classroom.world, classroom.ann
    attempt = world.accept(ann, start(exam))
    world.accept(classroom.instructor, AssignmentClose(exam, True))
    world.accept(ann, finish(classroom, exam, attempt))
    assert world.reject(ann, start(exam, 2)) is Outcome.ASSIGNMENT_CLOSED


def test_student_cannot_replace_or_withdraw_a_submitted_attempt(classroom: Classroom, exam: int) -> None:
    world, ann = classroom.world, classroom.ann
    attempt = world.accept(ann, start(exam))
    first = world.accept(ann, finish(classroom, exam, attempt))
    world.accept(ann, finish(classroom, exam, attempt, replaces=first))
    assert [row.submission for row in list_attempts(world.db, exam)] == [first]
    assert world.reject(ann, SubmissionWithdraw(first)) is Outcome.NOT_FOR_QUIZZES
    assert world.reject(ann, world.make_submission(exam, first)) is Outcome.NOT_FOR_QUIZZES


def test_attempts_are_limited(classroom: Classroom) -> None:
    world, ann = classroom.world, classroom.ann
    quiz = world.add_quiz(classroom.instructor, classroom.course, QuizSettings(attempts=2))
    for number in (1, 2):
        world.accept(ann, finish(classroom, quiz, world.accept(ann, start(quiz, number))))
    assert world.reject(ann, start(quiz, 3)) is Outcome.NO_ATTEMPTS_LEFT


def test_attempt_needs_a_visible_quiz_and_keys_for_student_and_staff(classroom: Classroom, exam: int) -> None:
    world, ann = classroom.world, classroom.ann
    assert world.reject(ann, AttemptStart(exam, 1, fake_encrypted_item())) is Outcome.WRONG_KEY
    assert (
        world.reject(ann, AttemptStart(exam, 1, fake_encrypted_item(student=1, generation=2)))
        is Outcome.WRONG_GENERATION
    )
    world.accept(classroom.instructor, AssignmentArchive(exam, True))
    assert world.reject(ann, start(exam)) is Outcome.ASSIGNMENT_ARCHIVED


def test_attempts_are_only_for_quizzes_and_the_courses_students(classroom: Classroom, exam: int) -> None:
    world = classroom.world
    assert (
        world.reject(classroom.instructor, AttemptGrant(exam, classroom.outsider, 1)) is Outcome.NOT_A_STUDENT
    )
    assert world.reject(classroom.ann, finish(classroom, classroom.assignment, 101)) is Outcome.NOT_A_QUIZ


def test_student_who_has_left_cannot_submit_an_attempt(classroom: Classroom, exam: int) -> None:
    world, ann = classroom.world, classroom.ann
    attempt = world.accept(ann, start(exam))
    world.accept(classroom.instructor, CourseUnenrol(classroom.course, (ann,)))
    assert world.reject(ann, finish(classroom, exam, attempt)) is Outcome.NOT_ENROLLED


def test_assistant_must_teach_every_student_that_they_proctor(classroom: Classroom, exam: int) -> None:
    world, ann, bo = classroom.world, classroom.ann, classroom.bo
    assistant = world.add_person("tom", Role.INSTRUCTOR)
    world.add_group(classroom.instructor, classroom.course, [assistant], bo)
    collected = finish(classroom, exam, world.accept(ann, start(exam)), collected_from=ann)
    for command in (SittingStart(exam, (ann, bo)), SittingEnd(exam, (bo, ann)), collected):
        assert world.reject(assistant, command) is Outcome.NOT_STAFF


def test_proctoring_needs_a_quiz_distinct_students_and_an_attempt_to_extend(
    classroom: Classroom, exam: int
) -> None:
    world, ann, staff, essay = classroom.world, classroom.ann, classroom.instructor, classroom.assignment
    assert world.reject(staff, AttemptExtend(exam, (ann,), 5)) is Outcome.NO_OPEN_ATTEMPT
    world.accept(ann, start(exam))
    assert world.reject(staff, AttemptExtend(exam, (ann, ann), 5)) is Outcome.DUPLICATE
    for command in (SittingStart(essay, (ann,)), QuizItemWithdraw(essay, 0, True)):
        assert world.reject(staff, command) is Outcome.NOT_A_QUIZ


def test_collecting_replaces_only_a_submission_that_staff_have_seen(classroom: Classroom, exam: int) -> None:
    world, ann, staff = classroom.world, classroom.ann, classroom.instructor
    attempt = world.accept(ann, start(exam))
    own = world.accept(ann, finish(classroom, exam, attempt))
    world.accept(staff, finish(classroom, exam, attempt, collected_from=ann))
    assert [row.submission for row in list_attempts(world.db, exam)] == [own]
    collected = world.accept(staff, finish(classroom, exam, attempt, collected_from=ann, replaces=own))
    assert [row.submission for row in list_attempts(world.db, exam)] == [collected]


def test_only_the_students_staff_can_collect(classroom: Classroom, exam: int) -> None:
    world, ann = classroom.world, classroom.ann
    attempt = world.accept(ann, start(exam))
    collected = finish(classroom, exam, attempt, collected_from=ann)
    assert world.reject(MACHINE_A, collected) is Outcome.WRONG_AUTHOR
    for author in (ann, classroom.bo, classroom.other_instructor, ADMIN):
        assert world.reject(author, collected) is Outcome.NOT_STAFF
    assert world.reject(classroom.bo, finish(classroom, exam, attempt)) is Outcome.NO_OPEN_ATTEMPT
    world.accept(classroom.instructor, collected)


def test_submission_survives_a_recovery_that_lost_its_start(classroom: Classroom, exam: int) -> None:
    world, ann = classroom.world, classroom.ann
    assert world.reject(ann, finish(classroom, exam, 101)) is Outcome.NO_OPEN_ATTEMPT
    world.start_epoch()
    submissions = [world.accept(ann, finish(classroom, exam, attempt)) for attempt in (101, 102)]
    assert [row.submission for row in list_attempts(world.db, exam)] == submissions
    assert world.reject(ann, finish(classroom, exam, 103)) is Outcome.NO_ATTEMPTS_LEFT


def test_quiz_can_be_unpublished_until_an_attempt_starts(classroom: Classroom, exam: int) -> None:
    unpublish = DraftSave(classroom.course, exam, fake_encrypted_item())
    started = classroom.copy().world
    started.accept(classroom.ann, start(exam))
    assert started.reject(classroom.instructor, unpublish) is Outcome.HAS_STUDENT_ACTIVITY
    classroom.world.accept(classroom.instructor, unpublish)
    assert classroom.world.reject(classroom.ann, start(exam)) is Outcome.UNKNOWN_ASSIGNMENT


def test_republished_quiz_keeps_extensions_and_extra_attempts_only(classroom: Classroom, exam: int) -> None:
    world, staff = classroom.world, classroom.instructor
    override = world.accept(staff, make_override(exam, classroom.ann, world.now + 9 * DAY))
    world.accept(staff, AttemptGrant(exam, classroom.ann, 3))
    world.accept(staff, QuizItemWithdraw(exam, 0, True))
    draft = world.accept(staff, DraftSave(classroom.course, exam, fake_encrypted_item()))
    assert material_manifests(world.db) == []
    quiz = world.accept(
        staff, AssignmentPublish(classroom.course, QUIZ, DraftReference(draft, NONCE, bytes(32)), DEFINITION)
    )
    (row,) = get_quiz(world.db, quiz)
    assert (row.grants, row.sitting, row.withdrawn, row.key_slot) == (((classroom.ann, 3),), (), (), 5)
    assert list_override_ids(world.db, classroom.ann) == [OverrideIdRow(override, quiz)]


def test_machine_can_publish_only_the_scheduled_questions(classroom: Classroom) -> None:
    world = classroom.world
    commitment = schedule_commitment(AssignmentPublish.KIND, QUIZ, NONCE, DEFINITION)
    save = DraftSave(
        classroom.course, None, fake_encrypted_item(), PublishSchedule(world.now, commitment, ())
    )
    draft = world.accept(classroom.instructor, save)
    publish = AssignmentPublish(classroom.course, QUIZ, DraftReference(draft, NONCE, bytes(32)), DEFINITION)
    for other in (
        None,
        replace(DEFINITION, manifest=seed("other questions")),
        replace(DEFINITION, settings=QuizSettings(attempts=9)),
        replace(DEFINITION, key_slot=6),
    ):
        assert world.reject(MACHINE_A, replace(publish, quiz=other)) is Outcome.NOT_SCHEDULED
    world.accept(MACHINE_A, publish)
    assert get_quiz(world.db, draft)[0].manifest == DEFINITION.manifest


def test_questions_are_distributed_and_backed_up_until_erased(classroom: Classroom, exam: int) -> None:
    world, published_at = classroom.world, classroom.world.index - 1
    assert material_manifests(world.db) == current_quiz_manifests(world.db, world.now) == [seed("questions")]
    world.accept(ADMIN, Purge((published_at,), "Wrong course"))
    assert material_manifests(world.db) == current_quiz_manifests(world.db, world.now) == []


def test_latest_correction_of_a_practice_quiz_is_distributed_with_it(classroom: Classroom) -> None:
    world, course = classroom.world, classroom.course
    quiz = world.add_quiz(classroom.instructor, course, QuizSettings(practice=True))
    save = RecordSave(PracticeKey.TYPE, course, quiz, None, 0, None, fake_encrypted_item())
    for name in ("first", "second"):
        blob = AttachedBlob(seed(name), 100)
        world.accept(classroom.instructor, replace(save, blob=blob, disclosed_key=seed("key")))
    assert current_quiz_manifests(world.db, world.now, [course]) == [seed("questions"), seed("second")]
    assert current_quiz_manifests(world.db, world.now, []) == []


def test_a_recovery_does_not_let_students_skip_the_start_for_ever(classroom: Classroom, exam: int) -> None:
    world, ann = classroom.world, classroom.ann
    world.start_epoch()
    world.accept(classroom.instructor, AssignmentClose(exam, True))
    assert world.reject(ann, finish(classroom, exam, 101)) is Outcome.ASSIGNMENT_CLOSED
    world.accept(classroom.instructor, AssignmentClose(exam, False))
    world.now += LOST_START_WINDOW_MS + DAY
    assert world.reject(ann, finish(classroom, exam, 101)) is Outcome.NO_OPEN_ATTEMPT
    world.accept(classroom.instructor, finish(classroom, exam, 101, collected_from=ann))


@pytest.mark.parametrize("is_collected", [False, True])
def test_collecting_after_the_due_date_does_not_make_an_attempt_late(
    classroom: Classroom, exam: int, is_collected: bool
) -> None:
    world, ann, staff = classroom.world, classroom.ann, classroom.instructor
    saved = finish(classroom, exam, world.accept(ann, start(exam)))
    world.now += 100 * DAY
    world.accept(staff if is_collected else ann, replace(saved, collected_from=ann if is_collected else None))
    (version,) = list_submission_versions(world.db, exam, ann)
    (status,) = [row for row in list_assignment_statuses(world.db, exam, staff) if row.student == ann]
    assert version.is_late == bool(version.late_text) == status.is_late == (not is_collected)


def test_a_reopening_works_once_uses_no_attempt_and_ends_with_the_sitting(
    classroom: Classroom, exam: int
) -> None:
    world, ann, staff = classroom.world, classroom.ann, classroom.instructor
    reopen = AttemptReopen(exam, (ann,), 5)
    assert world.reject(staff, reopen) is Outcome.UNKNOWN_SUBMISSION
    world.accept(ann, finish(classroom, exam, world.accept(ann, start(exam))))
    world.accept(staff, reopen)
    assert get_quiz(world.db, exam)[0].retaking == (ann,)
    for number in (1, 2):
        world.accept(ann, finish(classroom, exam, world.accept(ann, start(exam, number))))
        assert world.reject(ann, start(exam, number)) is Outcome.ATTEMPT_IN_PROGRESS
    assert [row.quiz.minutes for row in list_attempts(world.db, exam)] == [30, 5, 30]
    world.accept(staff, reopen)
    world.accept(staff, SittingEnd(exam, (ann,)))
    assert world.reject(ann, start(exam, 2)) is Outcome.NOT_IN_SITTING
    assert get_quiz(world.db, exam)[0].retaking == ()
    world.accept(staff, AttemptGrant(exam, ann, 3))
    world.accept(ann, start(exam, 3))


def test_new_settings_never_shorten_an_attempt_or_unlock_an_exam(classroom: Classroom, exam: int) -> None:
    world, ann, staff = classroom.world, classroom.ann, classroom.instructor
    settings = get_quiz(world.db, exam)[0].settings
    world.accept(ann, finish(classroom, exam, world.accept(ann, start(exam))))
    world.accept(ann, start(exam, 2))
    for minutes, running in ((10, 30), (45, 45), (0, 0), (20, 0)):
        world.accept(staff, QuizSettingsEdit(exam, replace(settings, minutes=minutes)))
        assert [row.quiz.minutes for row in list_attempts(world.db, exam)] == [30, running]
    assert world.reject(staff, QuizSettingsEdit(exam, replace(settings, exam_mode=False))) is Outcome.INVALID


def test_each_switch_of_a_published_quiz_is_fixed_unless_it_is_known_to_be_safe(
    classroom: Classroom, exam: int
) -> None:
    world = classroom.world
    settings = get_quiz(world.db, exam)[0].settings
    switches = {name: value for name, value in asdict(settings).items() if isinstance(value, bool)}
    editable = {
        name
        for name, value in switches.items()
        if not world.dry_run(
            classroom.instructor, QuizSettingsEdit(exam, replace(settings, **{name: not value}))
        )
    }
    assert editable == {"show_answers", "shuffle_questions"}
