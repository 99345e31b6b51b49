"""A student's first post is their submission."""

from msgspec.structs import replace

from lms_desktop.school.courses.assignments import (
    AssignmentEdit,
    AssignmentPublish,
    GradingType,
    SubmissionType,
    TopicMode,
    get_assignment,
)
from lms_desktop.school.courses.drafts import DraftReference, DraftSave
from lms_desktop.school.courses.plan_items import CompletionRow, list_completions
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.discussions.listing import list_posts_by_author
from lms_desktop.school.discussions.moderation import TopicPostHide
from lms_desktop.school.gradebook.gradebook import list_submission_times
from lms_desktop.school.grading.grades import GradeDraft
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.submissions.submission_status import (
    get_student_status,
    list_grading_summaries,
    list_late_submissions,
    list_missing_submissions,
    list_outstanding_assignments,
    list_student_progress,
)
from lms_desktop.school.submissions.submissions import SubmissionAccept, list_assignment_submissions
from tests.school.discussions.debate import Debate
from tests.school.world import DAY, START, Classroom, fake_encrypted_item


def to_do(debate: Debate, student: int) -> bool:
    rows = list_outstanding_assignments(debate.world.db, student, START)
    return debate.topic in {row.assignment for row in rows}


def to_grade(debate: Debate) -> int:
    rows = list_grading_summaries(debate.world.db, debate.classroom.instructor)
    return next(row.to_grade for row in rows if row.assignment == debate.topic)


def test_the_first_post_counts_even_if_it_is_held_or_hidden(classroom: Classroom) -> None:
    debate = Debate(classroom, topic_mode=TopicMode.APPROVE_FIRST)
    world = classroom.world
    assert to_do(debate, classroom.ann)
    debate.post(classroom.instructor)
    first = debate.post(classroom.ann)
    world.accept(classroom.instructor, TopicPostHide(debate.topic, (first,), True))
    world.now = START + 2 * DAY
    debate.post(classroom.ann)
    (status,) = get_student_status(world.db, debate.topic, classroom.ann)
    assert (status.submission, status.is_late) == (first, False)
    assert not to_do(debate, classroom.ann)
    missing = list_missing_submissions(world.db, classroom.instructor, world.now)
    assert [row.student for row in missing if row.assignment == debate.topic] == [classroom.bo]
    assert CompletionRow(debate.topic, 1) in list_completions(world.db, classroom.course)
    assert to_grade(debate) == 1


def test_a_late_reply_is_late_work(classroom: Classroom) -> None:
    debate = Debate(classroom)
    world = classroom.world
    post = debate.post(classroom.ann)
    world.now = START + 2 * DAY
    reply = debate.post(classroom.bo, post)
    (late,) = list_late_submissions(world.db, classroom.instructor)
    assert (late.student, late.submission) == (classroom.bo, reply)
    assert [row.submitted for row in list_submission_times(world.db, (reply,))] == [late.submitted]


def test_an_ungraded_topic_without_a_due_date_is_to_do_but_never_missing(classroom: Classroom) -> None:
    db = classroom.world.db
    progress = list_student_progress(db, classroom.ann)
    debate = Debate(classroom)
    debate.change(grading=GradingType.UNGRADED, points=0)
    debate.post(classroom.bo)
    assert to_do(debate, classroom.ann)
    assert to_grade(debate) == 0
    debate.change(due=NO_DUE_DATE, opens=START + DAY)
    assert not to_do(debate, classroom.ann)
    debate.change(opens=None)
    assert to_do(debate, classroom.ann)
    assert not to_do(debate, classroom.bo)
    assert list_student_progress(db, classroom.ann) == progress
    (status,) = get_student_status(db, debate.topic, classroom.ann)
    assert not status.status_at(START + 1000 * DAY).is_missing


def test_a_grade_is_for_a_post_of_that_student_in_that_topic(classroom: Classroom) -> None:
    debate = Debate(classroom)
    world = classroom.world
    draft = GradeDraft(debate.topic, classroom.ann, None, debate.post(classroom.ann), fake_encrypted_item())
    for other in (debate.post(classroom.bo), Debate(classroom).post(classroom.ann)):
        assert (
            world.reject(classroom.instructor, replace(draft, submission=other)) is Outcome.UNKNOWN_SUBMISSION
        )
    world.accept(classroom.instructor, draft)
    assert to_grade(debate) == 1, "only Bo is left"


def test_a_topic_takes_no_files(classroom: Classroom) -> None:
    debate = Debate(classroom)
    world = classroom.world
    submission = world.make_submission(debate.topic)
    assert world.reject(classroom.ann, submission) is Outcome.NOT_FOR_TOPICS
    world.reject_and_record(classroom.ann, world.make_submission(debate.topic))
    assert list_assignment_submissions(world.db, debate.topic, ()) == [], "it is not kept for staff either"


def test_rejected_work_cannot_be_accepted_once_its_draft_is_published_as_a_topic(
    classroom: Classroom,
) -> None:
    world = classroom.world
    staff = classroom.instructor
    (row,) = get_assignment(world.db, classroom.assignment)
    draft = world.accept(staff, DraftSave(classroom.course, row.assignment, fake_encrypted_item()))
    rejected = world.reject_and_record(classroom.ann, world.make_submission(row.assignment))
    content = replace(row.content, submission_type=SubmissionType.DISCUSSION)
    topic = world.accept(
        staff, AssignmentPublish(classroom.course, content, DraftReference(draft, bytes(32), bytes(32)))
    )
    assert world.reject(staff, SubmissionAccept(topic, rejected)) is Outcome.NOT_FOR_TOPICS


def test_neither_a_topic_nor_an_assignment_becomes_the_other(classroom: Classroom) -> None:
    world = classroom.world
    changes = {Debate(classroom).topic: SubmissionType.FILES, classroom.assignment: SubmissionType.DISCUSSION}
    for number, kind in changes.items():
        (row,) = get_assignment(world.db, number)
        edit = AssignmentEdit(number, row.revision, replace(row.content, submission_type=kind))
        assert world.reject(classroom.instructor, edit) is Outcome.INVALID


def test_a_reply_is_listed_with_its_parent_only_as_the_reader_may_see_it(classroom: Classroom) -> None:
    debate = Debate(classroom)
    world = classroom.world
    post = debate.post(classroom.ann)
    debate.post(classroom.ann)
    reply = debate.post(classroom.bo, post)
    world.accept(classroom.instructor, TopicPostHide(debate.topic, (post,), True))

    def listed(reader: int) -> list[tuple[int, bool]]:
        rows = list_posts_by_author(world.db, debate.topic, reader, classroom.bo)
        return [(row.post, row.is_placeholder) for row in rows]

    assert listed(classroom.instructor) == [(post, False), (reply, False)]
    assert listed(classroom.bo) == [(post, True), (reply, False)]
    assert listed(classroom.ann) == []
