"""The node decides how much work may be checked, and signs the result in a form that the school can read."""

import pytest

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.errors import translatable
from lms_desktop.node.tutoring.authorisation import checking_level
from lms_desktop.protocol.tutor import (
    AnswerFinished,
    AnswerSigned,
    AuthorisedQuestion,
    CheckingLevel,
    QuestionUpdate,
    RelevanceChecked,
    RelevanceReason,
)
from lms_desktop.school.courses.assignments import (
    Assignment,
    AssignmentClose,
    AssignmentPublish,
    list_assignments,
)
from lms_desktop.school.courses.quiz_definition import QuizDefinition
from lms_desktop.school.deadlines import DAY, NO_DUE_DATE
from lms_desktop.school.quizzes.quizzes import AttemptStart, SittingEnd
from lms_desktop.school.tutor.tutor import TutorConfigure, TutorHelpLevel, TutorMode
from lms_desktop.trust.tutor_messages import AnswerStatus, CheckedLine, LineVerdict, TutorAnswer
from tests.node.tutoring.dispatcher_harness import Harness
from tests.school.conftest import classroom
from tests.school.world import START, ZONE, Classroom, fake_encrypted_item, seed

__all__ = ["classroom"]

CHECK = translatable("The arithmetic holds in {step}.", step="1 + 1 = 2")
LINES = (CheckedLine(1, LineVerdict.FOLLOWS, "1 + 1 = 2", is_tex=True),)


def level(room: Classroom, student: int, now: int = START) -> CheckingLevel:
    return checking_level(room.world.db, student, room.course, 0, now)


def test_checking_is_off_during_a_graded_attempt_in_any_course(classroom: Classroom) -> None:
    world, ann = classroom.world, classroom.ann
    course = world.add_course(classroom.instructor, ann, title="Physics")
    practice = world.add_quiz(classroom.instructor, course, QuizSettings(practice=True))
    graded = world.add_quiz(classroom.instructor, course, QuizSettings())
    world.accept(ann, AttemptStart(practice, 1, fake_encrypted_item(student=1)))
    assert level(classroom, ann) is CheckingLevel.FULL
    world.accept(ann, AttemptStart(graded, 1, fake_encrypted_item(student=1)))
    assert level(classroom, ann) is CheckingLevel.OFF
    assert level(classroom, classroom.bo) is CheckingLevel.FULL
    world.accept(classroom.instructor, SittingEnd(graded, (ann,)))
    assert level(classroom, ann) is CheckingLevel.FULL


@pytest.mark.parametrize(
    ("mode", "steps"),
    [
        (TutorMode.HINTS, TutorHelpLevel.WORKED_EXAMPLE),
        (TutorMode.OFF, TutorHelpLevel.WORKED_EXAMPLE),
        (TutorMode.ON, TutorHelpLevel.HINT),
    ],
)
def test_limit_of_an_assignment_applies_on_the_course_page_until_it_is_due_and_submitted(
    classroom: Classroom, mode: TutorMode, steps: TutorHelpLevel
) -> None:
    world, course = classroom.world, classroom.course
    assignment = world.add_assignment(classroom.instructor, course, due=START + DAY)
    world.accept(
        classroom.instructor, TutorConfigure(course, assignment, None, mode, None, None, None, "", steps)
    )
    world.accept(classroom.ann, world.make_submission(assignment))
    later = START + 2 * DAY
    assert level(classroom, classroom.ann) is CheckingLevel.ARITHMETIC
    assert level(classroom, classroom.ann, later) is CheckingLevel.FULL
    assert level(classroom, classroom.bo, later) is CheckingLevel.ARITHMETIC, "he can still submit late"
    world.accept(classroom.instructor, AssignmentClose(assignment, True))
    assert level(classroom, classroom.bo, later) is CheckingLevel.FULL


def test_limit_of_an_assignment_applies_on_its_own_page_after_it_is_due(classroom: Classroom) -> None:
    world, course = classroom.world, classroom.course
    assignment = world.add_assignment(classroom.instructor, course, due=START + DAY)
    world.accept(
        classroom.instructor, TutorConfigure(course, assignment, None, TutorMode.HINTS, None, None, None, "")
    )
    later = START + 2 * DAY
    assert checking_level(world.db, classroom.ann, course, assignment, later) is CheckingLevel.ARITHMETIC


def test_worker_is_told_to_check_nothing_for_the_student_who_has_an_attempt() -> None:
    harness = Harness()
    school = harness.school
    definition = QuizDefinition(QuizSettings(), seed("questions"), 4_136, seed("key"))
    content = Assignment("Quiz", "", None, NO_DUE_DATE, ZONE, 1_000)
    school.execute(school.instructor, AssignmentPublish(school.course, content, None, definition))
    harness.apply()
    (quiz,) = [row for row in list_assignments(harness.replica.db, school.course) if row.quiz]
    school.execute(school.alice, AttemptStart(quiz.assignment, 1, fake_encrypted_item(student=1)))
    harness.apply()
    harness.ask()
    (request,) = harness.sent
    assert isinstance(request, AuthorisedQuestion)
    assert request.checking is CheckingLevel.OFF


def test_worker_is_told_the_level() -> None:
    harness = Harness()
    school = harness.school
    school.execute(
        school.instructor, TutorConfigure(school.course, None, None, TutorMode.HINTS, None, None, None, "")
    )
    harness.apply()
    harness.ask()
    (request,) = harness.sent
    assert isinstance(request, AuthorisedQuestion)
    assert request.checking is CheckingLevel.ARITHMETIC


def signed_check() -> TutorAnswer:
    harness = Harness()
    question = harness.ask("1 + 1 = 2")
    decision = RelevanceChecked(AnswerStatus.ANSWERED, 0, 0, RelevanceReason.WORK_CHECK, None)
    for update in (decision, AnswerFinished("extractive", "", (), work_check=CHECK, checked_lines=LINES)):
        harness.dispatcher.on_update(QuestionUpdate(question, update))
    end = harness.messages(question)[-1]
    assert isinstance(end, AnswerSigned)
    return TutorAnswer.parse(end.answer)


def test_check_is_signed_untranslated() -> None:
    answer = signed_check()
    assert (answer.reason, answer.work_check) == (RelevanceReason.WORK_CHECK, CHECK)
    assert answer.checked_lines == LINES
