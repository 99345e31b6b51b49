"""Assignments and quizzes on paper, in the rules and the queries."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.school.courses.assignments import AssignmentEdit, AssignmentPublish
from lms_desktop.school.courses.quiz_definition import QuizDefinition
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.paper.scripts import Script
from lms_desktop.school.quizzes.quizzes import AttemptStart, current_quiz_manifests, get_quiz
from lms_desktop.school.records import RecordSave
from lms_desktop.school.submissions.submission_status import (
    get_student_status,
    list_assignment_statuses,
    list_missing_submissions,
)
from lms_desktop.school.submissions.submissions import SubmissionAccept
from lms_desktop.school.submissions.work_status import ScriptState
from tests.school.sample_assignments import DUE, ESSAY, PAPER, Dated
from tests.school.world import DAY, START, Classroom, fake_encrypted_item, seed

LOCKED = QuizDefinition(QuizSettings(), seed("questions"), 4_136, None)


@pytest.fixture
def quiz(classroom: Classroom) -> int:
    command = AssignmentPublish(classroom.course, PAPER, quiz=LOCKED)
    return classroom.world.accept(classroom.instructor, command)


def test_nobody_is_missing_and_nobody_can_submit(classroom: Classroom) -> None:
    item = Dated(classroom, PAPER)
    missing = list_missing_submissions(item.world.db, item.instructor, DUE + DAY)
    assert item.id not in {row.assignment for row in missing}
    assert item.status().kind.has_scripts
    assert not item.status().status_at(DUE + DAY).is_missing
    assert item.world.apply(item.ann, item.work(START)).result.code == Outcome.NOTHING_TO_SUBMIT


def test_a_quiz_cannot_be_started_or_finished(classroom: Classroom, quiz: int) -> None:
    world = classroom.world
    assert get_quiz(world.db, quiz)[0].is_on_paper
    start = AttemptStart(quiz, 1, fake_encrypted_item(student=1))
    assert world.reject(classroom.ann, start) is Outcome.NOTHING_TO_SUBMIT
    world.start_epoch()  # After a recovery, an attempt needs no start.
    finish = replace(world.make_submission(quiz), attempt=101)
    assert world.apply(classroom.ann, finish).result.code == Outcome.NOTHING_TO_SUBMIT


def test_computers_do_not_fetch_its_questions(classroom: Classroom, quiz: int) -> None:
    assert current_quiz_manifests(classroom.world.db, START) == []


@pytest.mark.parametrize(
    "definition",
    [
        replace(LOCKED, key=seed("key")),
        replace(LOCKED, settings=QuizSettings(practice=True)),
        replace(LOCKED, settings=QuizSettings(exam_mode=True)),
    ],
    ids=["disclosed key", "practice", "exam mode"],
)
def test_a_quiz_cannot_give_students_its_key(classroom: Classroom, definition: QuizDefinition) -> None:
    command = AssignmentPublish(classroom.course, PAPER, quiz=definition)
    assert classroom.world.reject(classroom.instructor, command) is Outcome.INVALID


def test_an_edit_cannot_change_how_a_quiz_is_taken(classroom: Classroom, quiz: int) -> None:
    world = classroom.world
    on_computers = world.add_quiz(classroom.instructor, classroom.course, QuizSettings())
    for edit in AssignmentEdit(quiz, quiz, ESSAY), AssignmentEdit(on_computers, on_computers, PAPER):
        assert world.reject(classroom.instructor, edit) is Outcome.INVALID


def test_an_assignment_with_submissions_cannot_move_to_paper(classroom: Classroom) -> None:
    item = Dated(classroom, ESSAY)
    item.world.accept(item.ann, item.work(START))
    edit = AssignmentEdit(item.id, item.id, PAPER)
    assert item.world.reject(item.instructor, edit) is Outcome.HAS_SUBMISSIONS


def test_an_assignment_with_scripts_stays_on_paper(classroom: Classroom) -> None:
    item = Dated(classroom, PAPER)
    save = RecordSave(Script.TYPE, classroom.course, item.id, item.ann, 0, None, fake_encrypted_item())
    item.world.accept(item.instructor, save)
    assert item.world.reject(item.instructor, AssignmentEdit(item.id, item.id, ESSAY)) is Outcome.HAS_SCRIPTS
    item.world.accept(item.instructor, AssignmentEdit(item.id, item.id, replace(PAPER, title="Test 1")))


def test_a_script_that_waited_offline_is_rejected_once_the_type_has_changed(classroom: Classroom) -> None:
    item = Dated(classroom, PAPER)
    waiting = RecordSave(Script.TYPE, classroom.course, item.id, item.ann, 0, None, fake_encrypted_item())
    item.world.accept(item.instructor, AssignmentEdit(item.id, item.id, ESSAY))
    assert item.world.reject(item.instructor, waiting) is Outcome.NOT_ON_PAPER


def test_only_staff_learn_that_a_script_exists(classroom: Classroom) -> None:
    item = Dated(classroom, PAPER)
    db = item.world.db
    save = RecordSave(Script.TYPE, classroom.course, item.id, item.ann, 0, None, fake_encrypted_item())
    item.world.accept(item.instructor, replace(save, linked_blobs=(seed("page"),), linked_bytes=100))
    (for_staff,) = list_assignment_statuses(db, item.id, item.instructor, (), (item.ann,))
    assert (for_staff.script_state, for_staff.needs_grading) == (ScriptState.TO_GRADE, True)
    assert get_student_status(db, item.id, item.ann)[0].script_state is None


def test_work_that_waited_offline_is_kept_and_counts_once_the_type_is_changed_back(
    classroom: Classroom,
) -> None:
    item = Dated(classroom, ESSAY)
    waiting = item.work(START)
    revision = item.world.accept(item.instructor, AssignmentEdit(item.id, item.id, PAPER))
    held = item.world.reject_and_record(item.ann, waiting)
    assert item.status().held == held
    assert item.world.reject(item.instructor, SubmissionAccept(item.id, held)) is Outcome.IS_ON_PAPER
    item.world.accept(item.instructor, AssignmentEdit(item.id, revision, ESSAY))
    item.world.accept(item.instructor, SubmissionAccept(item.id, held))
    assert item.status().submission == held
