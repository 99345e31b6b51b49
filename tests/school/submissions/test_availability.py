"""Opening and closing dates, and work that arrives after closing."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.school import limits
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.assignments import (
    Assignment,
    AssignmentClose,
    AssignmentEdit,
    AssignmentPublish,
)
from lms_desktop.school.courses.quiz_definition import QuizDefinition
from lms_desktop.school.deadlines import NO_DUE_DATE, end_of_minute
from lms_desktop.school.home_access.settings import AccessSet, AccessSettings
from lms_desktop.school.machines.lifecycle import Void
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.quizzes.quizzes import AttemptStart
from lms_desktop.school.submissions.receipt_verification import ReceiptClaim
from lms_desktop.school.submissions.submission_status import list_held_statuses, list_outstanding_assignments
from lms_desktop.school.submissions.submissions import (
    SubmissionAccept,
    SubmissionWithdraw,
    list_submission_versions,
)
from tests.school.sample_assignments import CLOSED, CLOSES, CONTENT, DUE, OPENS, Dated
from tests.school.world import ADMIN, DAY, HOUR, MACHINE_A, START, Classroom, fake_encrypted_item, seed


@pytest.fixture
def essay(classroom: Classroom) -> Dated:
    return Dated(classroom)


@pytest.fixture
def quiz(classroom: Classroom) -> Dated:
    return Dated(classroom, quiz=QuizDefinition(QuizSettings(attempts=2), seed("quiz"), 4_136, seed("key")))


@pytest.mark.parametrize(
    ("time", "outcome"),
    [
        (OPENS - 1, Outcome.ASSIGNMENT_NOT_OPEN),
        (OPENS, Outcome.ACCEPTED),
        (CLOSED - 1, Outcome.ACCEPTED),
        (CLOSED, Outcome.ASSIGNMENT_CLOSED),
    ],
)
def test_rules_and_screens_agree_on_the_dates(essay: Dated, quiz: Dated, time: int, outcome: Outcome) -> None:
    start = AttemptStart(quiz.id, 1, fake_encrypted_item(student=1))
    for item, command in ((essay, essay.work(time)), (quiz, start)):
        item.go_to(time)
        assert item.world.apply(item.ann, command).result.code == outcome
        assert item.status().accepts_submissions(time) == (outcome is Outcome.ACCEPTED)


@pytest.mark.parametrize(("time", "is_listed"), [(START, True), (CLOSED - 1, True), (CLOSED, False)])
def test_work_is_on_the_to_do_list_until_it_closes(essay: Dated, time: int, is_listed: bool) -> None:
    listed = {row.assignment for row in list_outstanding_assignments(essay.world.db, essay.ann, time)}
    assert (essay.id in listed) == is_listed


@pytest.mark.parametrize(
    "content",
    [
        replace(CONTENT, closes=DUE - 1),
        replace(CONTENT, opens=DUE + 1),
        replace(CONTENT, due=NO_DUE_DATE, closes=OPENS - 1),
    ],
)
def test_dates_out_of_order_are_rejected(classroom: Classroom, essay: Dated, content: Assignment) -> None:
    for command in (
        AssignmentPublish(classroom.course, content),
        AssignmentEdit(essay.id, essay.id, content),
    ):
        assert essay.world.reject(essay.instructor, command) is Outcome.DATES_OUT_OF_ORDER


@pytest.mark.parametrize("due", [DUE, NO_DUE_DATE])
@pytest.mark.parametrize("closed_by_hand", [False, True])
def test_extension_moves_the_closing(classroom: Classroom, due: int, closed_by_hand: bool) -> None:
    essay = Dated(classroom, replace(CONTENT, due=due))
    essay.world.accept(essay.instructor, AssignmentClose(essay.id, closed_by_hand))
    until = CLOSES + DAY
    permit = essay.extend(until)
    essay.go_to(until)
    submission = essay.world.accept(essay.ann, replace(essay.work(until), permit=permit))
    assert essay.status(until).submission == submission
    assert essay.status(until).accepts_submissions(until)
    over = end_of_minute(until)
    essay.go_to(over)
    assert (
        essay.world.reject(essay.ann, replace(essay.work(over), permit=permit)) is Outcome.ASSIGNMENT_CLOSED
    )
    assert not essay.status(until).accepts_submissions(over)


def test_short_extension_does_not_bring_the_closing_forward(essay: Dated) -> None:
    permit = essay.extend(DUE + HOUR)
    essay.go_to(CLOSES)
    submission = essay.world.accept(essay.ann, replace(essay.work(CLOSES), permit=permit))
    assert essay.status().submission == submission


def test_attempt_started_before_closing_can_be_submitted(quiz: Dated) -> None:
    quiz.go_to(CLOSES)
    attempt = quiz.world.accept(quiz.ann, AttemptStart(quiz.id, 1, fake_encrypted_item(student=1)))
    quiz.go_to(CLOSED + DAY)
    submission = quiz.world.accept(quiz.ann, replace(quiz.work(CLOSED + DAY), attempt=attempt))
    assert quiz.status().submission == submission


def test_recovery_does_not_let_students_invent_an_attempt_after_closing(quiz: Dated) -> None:
    quiz.go_to(CLOSED)
    quiz.world.start_epoch()
    answers = replace(quiz.work(DUE), attempt=101)
    assert quiz.world.reject(quiz.ann, answers) is Outcome.ASSIGNMENT_CLOSED
    quiz.world.accept(quiz.instructor, replace(answers, collected_from=quiz.ann))


@pytest.mark.parametrize(("arrived", "is_held"), [(CLOSED - 1, False), (CLOSED, True)])
def test_arrival_at_the_gateway_counts_for_the_closing(essay: Dated, arrived: int, is_held: bool) -> None:
    essay.world.accept(ADMIN, AccessSet(AccessSettings(True, "https://school.example", MACHINE_A)))
    essay.go_to(CLOSED + DAY)
    applied = essay.world.apply(
        essay.ann, replace(essay.work(DUE), remote=True), arrival=(MACHINE_A, arrived)
    )
    status = essay.status()
    assert (status.held if is_held else status.submission) == applied.context.record_id
    assert None in (status.held, status.submission)


def test_held_work_counts_only_once_staff_accept_it(essay: Dated) -> None:
    essay.go_to(DUE)
    first = essay.world.accept(essay.ann, essay.work(DUE))
    held = essay.hold(first)
    arrived = essay.world.now
    assert (essay.status().submission, essay.status().held) == (first, held)
    assert [row.held for row in list_held_statuses(essay.world.db, essay.instructor)] == [held]
    essay.world.accept(essay.instructor, SubmissionAccept(essay.id, held))
    status = essay.status()
    assert (status.submission, status.held, status.submitted, status.is_late) == (held, None, arrived, True)
    assert list_held_statuses(essay.world.db, essay.instructor) == []
    assert (
        essay.world.reject(essay.instructor, SubmissionAccept(essay.id, held)) is Outcome.SUBMISSION_REPLACED
    )


def test_other_staff_do_not_see_held_work(classroom: Classroom, essay: Dated) -> None:
    essay.hold()
    assert list_held_statuses(essay.world.db, classroom.other_instructor) == []


def test_held_work_is_accepted_only_for_its_own_assignment(classroom: Classroom, essay: Dated) -> None:
    accept = SubmissionAccept(classroom.assignment, essay.hold())
    assert essay.world.reject(essay.instructor, accept) is Outcome.UNKNOWN_SUBMISSION


def test_newest_held_version_is_offered(essay: Dated) -> None:
    second = essay.hold(essay.hold())
    assert essay.status().held == second


def test_version_that_counts_supersedes_held_work(essay: Dated) -> None:
    essay.go_to(DUE)
    held = essay.hold(essay.world.accept(essay.ann, essay.work(DUE)))
    permit = essay.extend(CLOSES + DAY)
    latest = essay.world.accept(essay.ann, replace(essay.work(CLOSED, held), permit=permit))
    assert (essay.status().submission, essay.status().held) == (latest, None)
    assert (
        essay.world.reject(essay.instructor, SubmissionAccept(essay.id, held)) is Outcome.SUBMISSION_REPLACED
    )


def test_held_work_counts_towards_the_quota(essay: Dated, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "STUDENT_QUOTA_BYTES", essay.work(DUE).size)
    essay.hold()
    assert essay.world.reject(essay.ann, essay.work(DUE)) is Outcome.QUOTA_EXCEEDED


def test_held_work_can_be_erased(essay: Dated) -> None:
    essay.hold()
    essay.world.accept(ADMIN, Purge((essay.world.index,), "Wrong file"))
    (version,) = list_submission_versions(essay.world.db, essay.id, essay.ann)
    assert version.file_commitment == bytes(32)
    assert list_held_statuses(essay.world.db, essay.instructor) == []


def test_work_without_a_due_date_cannot_be_unsubmitted_after_closing(classroom: Classroom) -> None:
    essay = Dated(classroom, replace(CONTENT, due=NO_DUE_DATE))
    essay.go_to(DUE)
    submission = essay.world.accept(essay.ann, essay.work(DUE))
    essay.go_to(CLOSED)
    assert essay.world.reject(essay.ann, SubmissionWithdraw(submission)) is Outcome.ASSIGNMENT_CLOSED


@pytest.mark.parametrize(("accepted", "counts"), [(DUE, True), (CLOSED + HOUR, False)])
def test_work_lost_in_a_recovery_is_judged_by_its_receipt(essay: Dated, accepted: int, counts: bool) -> None:
    world = essay.world
    world.start_epoch()
    world.accept(ADMIN, Void())
    world.now = accepted
    claim = world.make_claim(essay.ann, "ann", essay.id)
    essay.go_to(CLOSED + DAY)
    world.accept(essay.ann, claim)
    new_work = replace(essay.work(world.now), file_commitment=seed("other"))
    assert world.reject(essay.ann, new_work) is Outcome.ASSIGNMENT_CLOSED
    submission = world.accept(essay.ann, essay.work(claim.queued_at))
    assert (essay.status().submission if counts else essay.status().held) == submission


def lose_and_claim(work: Dated) -> ReceiptClaim:
    """Claim work that was accepted on its due date. The next command is a day after closing."""
    world = work.world
    world.start_epoch()
    world.accept(ADMIN, Void())
    world.now = DUE
    claim = world.make_claim(work.ann, "ann", work.id)
    work.go_to(CLOSED + DAY)
    world.accept(work.ann, claim)
    return claim


def test_erasing_a_claim_does_not_change_whether_its_work_counts(essay: Dated) -> None:
    """A replay sees the erased claim, and must get the same result."""
    claim = lose_and_claim(essay)
    essay.world.accept(ADMIN, Purge((essay.world.index,), "Wrong file"))
    submission = essay.world.accept(essay.ann, essay.work(claim.queued_at))
    assert essay.status().submission == submission


def test_claim_lets_one_attempt_with_a_lost_start_be_submitted_after_closing(quiz: Dated) -> None:
    claim = lose_and_claim(quiz)
    quiz.world.accept(quiz.ann, replace(quiz.work(claim.queued_at), attempt=101))
    invented = replace(quiz.work(claim.queued_at), attempt=102)
    assert quiz.world.reject(quiz.ann, invented) is Outcome.ASSIGNMENT_CLOSED
