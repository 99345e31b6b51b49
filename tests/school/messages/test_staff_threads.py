"""Threads that staff start: who may start and read them, their state, and read receipts."""

import pytest

from lms_desktop.school import limits
from lms_desktop.school.audit.audit import list_erasable_entries
from lms_desktop.school.courses.courses import CourseArchive, CourseUnenrol
from lms_desktop.school.courses.drafts import DraftSave
from lms_desktop.school.home_access.gateway import run_remote_query
from lms_desktop.school.messages import threads
from lms_desktop.school.messages.threads import (
    ClassAnswer,
    ReplySeen,
    StaffThreadCreate,
    ThreadPost,
    ThreadState,
)
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import Role
from lms_desktop.school.queries import QUERIES
from tests.school.world import Classroom, fake_encrypted_item

CONTENT = fake_encrypted_item(student=1)


def message_to(classroom: Classroom, student: int) -> StaffThreadCreate:
    return StaffThreadCreate(classroom.course, classroom.assignment, student, CONTENT)


def send(classroom: Classroom, student: int) -> int:
    return classroom.world.accept(classroom.instructor, message_to(classroom, student))


def count_unanswered(classroom: Classroom) -> int:
    return sum(
        row.unanswered for row in threads.list_unanswered_counts(classroom.world.db, classroom.instructor)
    )


def test_thread_belongs_to_the_student_and_names_its_sender(classroom: Classroom) -> None:
    db = classroom.world.db
    thread = send(classroom, classroom.ann)
    (row,) = threads.list_student_threads(db, classroom.ann)
    assert (row.question, row.student, row.name) == (thread, classroom.ann, "Ann Lee")
    assert (row.author, row.sender_name) == (classroom.instructor, "Tess Teacher")
    assert row.student_wrapped_key == b"student"
    assert threads.list_student_threads(db, classroom.bo) == []
    assert threads.list_student_threads(db, classroom.instructor) == []
    assert threads.list_unread_replies(db, classroom.bo) == []
    (event,) = classroom.world.audit(1)
    assert event.message == "Tess Teacher sent a message to Ann Lee in “History”."


def test_thread_is_unanswered_only_after_the_student_replies(classroom: Classroom) -> None:
    world = classroom.world
    thread = send(classroom, classroom.ann)
    assert count_unanswered(classroom) == 0
    world.accept(classroom.instructor, ThreadPost(thread, CONTENT))
    assert count_unanswered(classroom) == 0
    world.accept(classroom.ann, ThreadPost(thread, CONTENT))
    assert count_unanswered(classroom) == 1
    assert threads.get_thread(world.db, thread)[0].state is ThreadState.UNANSWERED
    assert [post.staff for post in threads.list_posts(world.db, thread)] == [True, False]


@pytest.mark.parametrize("through_follow_up", [False, True])
def test_only_the_student_marks_the_message_as_read(classroom: Classroom, through_follow_up: bool) -> None:
    world = classroom.world
    thread = send(classroom, classroom.ann)
    (unread,) = threads.list_unread_replies(world.db, classroom.ann)
    assert (unread.item, unread.name, unread.starts_thread) == (thread, "Tess Teacher", True)
    assert threads.get_thread(world.db, thread)[0].unread == 1
    item = world.accept(classroom.instructor, ThreadPost(thread, CONTENT)) if through_follow_up else thread
    for other in (classroom.bo, classroom.instructor):
        assert world.reject(other, ReplySeen(item)) is Outcome.NOT_OWNER
    world.accept(classroom.ann, ReplySeen(item))
    read_at = world.now
    world.now += 60_000
    world.accept(classroom.ann, ReplySeen(item))
    (row,) = threads.get_thread(world.db, thread)
    assert (row.unread, row.seen) == (0, read_at)
    assert threads.list_unread_replies(world.db, classroom.ann) == []


def test_students_cannot_write_to_each_other(classroom: Classroom) -> None:
    world = classroom.world
    assert world.reject(classroom.ann, message_to(classroom, classroom.bo)) is Outcome.NOT_STAFF
    thread = send(classroom, classroom.bo)
    assert world.reject(classroom.ann, ThreadPost(thread, CONTENT)) is Outcome.NOT_STAFF


def test_recipient_must_be_an_enrolled_student_who_can_decrypt_it(classroom: Classroom) -> None:
    world = classroom.world
    instructor = classroom.instructor
    world.accept(instructor, CourseUnenrol(classroom.course, (classroom.bo,)))
    for person in (classroom.bo, classroom.outsider, classroom.other_instructor, instructor):
        assert world.reject(instructor, message_to(classroom, person)) is Outcome.NOT_ENROLLED
    for_staff_only = StaffThreadCreate(classroom.course, None, classroom.ann, fake_encrypted_item())
    assert world.reject(instructor, for_staff_only) is Outcome.WRONG_KEY
    world.accept(instructor, CourseArchive(classroom.course, True))
    assert world.reject(instructor, message_to(classroom, classroom.ann)) is Outcome.COURSE_ARCHIVED


def test_assistants_see_only_the_threads_of_their_group(classroom: Classroom) -> None:
    world = classroom.world
    course = classroom.course
    assistant = world.add_person("tom", Role.INSTRUCTOR)
    world.add_group(classroom.instructor, course, [assistant], classroom.ann)
    to_ann = send(classroom, classroom.ann)
    send(classroom, classroom.bo)
    assert [row.question for row in threads.list_threads(world.db, course, assistant)] == [to_ann]
    assert len(threads.list_threads_of_student(world.db, course, classroom.ann, assistant)) == 1
    assert threads.list_threads_of_student(world.db, course, classroom.bo, assistant) == []
    assert len(threads.list_threads_of_student(world.db, course, classroom.bo, classroom.instructor)) == 1


def test_thread_cannot_be_answered_for_the_class(classroom: Classroom) -> None:
    thread = send(classroom, classroom.ann)
    answer = ClassAnswer(classroom.course, None, thread, "Late work", "See me.", ())
    assert classroom.world.reject(classroom.instructor, answer) is Outcome.PRIVATE_THREAD


def test_student_and_staff_have_separate_limits(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "MAX_THREADS", 1)
    world = classroom.world
    send(classroom, classroom.ann)
    world.add_thread(classroom.ann, classroom.course)
    world.add_thread(classroom.bo, classroom.course)
    send(classroom, classroom.bo)
    outcome = world.reject(classroom.instructor, message_to(classroom, classroom.ann))
    assert outcome is Outcome.TOO_MANY_THREADS


def test_reminder_does_not_prevent_unpublishing(classroom: Classroom) -> None:
    world = classroom.world
    thread = send(classroom, classroom.ann)
    world.accept(
        classroom.instructor, DraftSave(classroom.course, classroom.assignment, fake_encrypted_item())
    )
    world.accept(classroom.ann, ThreadPost(thread, CONTENT))
    (row,) = threads.list_student_threads(world.db, classroom.ann)
    assert (row.assignment, row.assignment_title, row.posts) == (classroom.assignment, "", 1)


def test_message_is_the_students_data_and_the_senders_publication(classroom: Classroom) -> None:
    world = classroom.world
    send(classroom, classroom.ann)

    def is_own(person: int) -> list[bool]:
        return [row.own for row in list_erasable_entries(world.db, person) if row.position == world.index]

    assert is_own(classroom.ann) == [True]
    assert is_own(classroom.instructor) == [False]
    assert is_own(classroom.bo) == []


def test_gateway_serves_a_thread_only_to_its_student(classroom: Classroom) -> None:
    world = classroom.world
    thread = send(classroom, classroom.ann)
    world.accept(classroom.instructor, ThreadPost(thread, CONTENT))
    world.accept(classroom.instructor, ClassAnswer(classroom.course, None, None, "When?", "Friday.", ()))

    def count_rows(student: int, name: str, *arguments: int) -> int:
        return len(
            run_remote_query(world.db, student, (), 0, name, QUERIES[name].encode_arguments(*arguments))
        )

    for name, argument in (
        ("get_thread", thread),
        ("list_posts", thread),
        ("list_student_threads", classroom.ann),
        ("list_unread_replies", classroom.ann),
    ):
        assert count_rows(classroom.ann, name, argument), name
        assert not count_rows(classroom.bo, name, argument), name
    assert count_rows(classroom.bo, "list_class_answers", classroom.course, classroom.bo)
    assert not count_rows(classroom.bo, "list_class_answers", classroom.course, classroom.ann)
    assert not count_rows(classroom.outsider, "list_class_answers", classroom.course, classroom.outsider)
