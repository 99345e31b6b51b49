"""Message threads: states, permissions, limits and unread counts."""

import pytest
from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.courses.courses import CourseArchive, CourseEnrol, CourseSetStaff, CourseUnenrol
from lms_desktop.school.messages import threads
from lms_desktop.school.messages.threads import (
    Citation,
    ClassAnswer,
    ClassAnswerWithdraw,
    ReplySeen,
    ThreadCreate,
    ThreadPost,
    ThreadResolve,
    ThreadState,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.schema import CommandError
from tests.school.tombstones import replay_with_tombstones
from tests.school.world import ADMIN, Classroom, fake_encrypted_item, make_generation

CONTENT = fake_encrypted_item(student=1)
MINUTE = 60_000


def _reply(class_: Classroom, question: int) -> int:
    return class_.world.accept(class_.instructor, ThreadPost(question, CONTENT))


def _answer(class_: Classroom, question: int | None = None, title: str = "Why did it fail?") -> int:
    return class_.world.accept(
        class_.instructor, ClassAnswer(class_.course, class_.assignment, question, title, "Rain.", ())
    )


def _state(class_: Classroom, question: int) -> tuple[int, int | None]:
    (row,) = threads.get_thread(class_.world.db, question)
    return row.state, row.waiting


def _unread(class_: Classroom, person: int) -> list[int]:
    rows = threads.list_unread_replies(class_.world.db, person)
    (counts,) = threads.get_message_counts(class_.world.db, person)
    assert counts.unread == len(rows)
    return [row.item for row in rows]


# Creating threads


def test_new_thread_is_unanswered(classroom: Classroom) -> None:
    world = classroom.world
    command = ThreadCreate(classroom.course, classroom.assignment, b"c" * 16, CONTENT)
    applied = world.apply(classroom.ann, command)
    assert applied.result.changes == Changes.MESSAGES | Changes.AUDIT
    (row,) = threads.list_threads(world.db, classroom.course, classroom.instructor)
    assert threads.list_student_threads(world.db, classroom.ann) == [row]
    assert (row.question, row.author, row.name) == (applied.context.record_id, classroom.ann, "Ann Lee")
    assert (row.course_title, row.assignment_title, row.conversation) == ("History", "Essay", b"c" * 16)
    assert (row.state, row.waiting, row.posts) == (ThreadState.UNANSWERED, world.now, 0)
    assert (row.last_timestamp, row.unread, row.student_wrapped_key) == (world.now, 0, b"student")
    assert threads.list_student_threads(world.db, classroom.bo) == []
    (counts,) = threads.get_message_counts(world.db, classroom.instructor)
    assert counts.unanswered == 1
    (other,) = threads.get_message_counts(world.db, classroom.other_instructor)
    assert other.unanswered == 0
    (event,) = world.audit(1)
    assert event.message == "Ann Lee sent a message to the staff of “History”."


def test_thread_requires_enrolment_valid_references_and_current_keys(classroom: Classroom) -> None:
    world = classroom.world
    art = world.add_course(classroom.other_instructor, title="Art")
    drawing = world.add_assignment(classroom.other_instructor, art, "Drawing")
    world.accept(classroom.bo, world.make_exchange(classroom.course, None, b"b" * 16))
    valid = ThreadCreate(classroom.course, classroom.assignment, None, CONTENT)
    for invalid, expected in (
        (replace(valid, assignment=drawing), Outcome.UNKNOWN_ASSIGNMENT),
        (replace(valid, course=art, assignment=None), Outcome.NOT_ENROLLED),
        (replace(valid, course=drawing, assignment=None), Outcome.UNKNOWN_COURSE),
        (replace(valid, content=fake_encrypted_item()), Outcome.WRONG_KEY),
        (replace(valid, content=fake_encrypted_item(student=2)), Outcome.WRONG_KEY),
        (replace(valid, content=fake_encrypted_item(student=1, generation=2)), Outcome.WRONG_GENERATION),
        (replace(valid, conversation=b"b" * 16), Outcome.NOT_OWNER),
    ):
        assert world.reject(classroom.ann, invalid) is expected
    world.accept(classroom.instructor, CourseUnenrol(classroom.course, (classroom.ann,)))
    assert world.reject(classroom.ann, valid) is Outcome.NOT_ENROLLED
    world.accept(classroom.instructor, CourseArchive(classroom.course, True))
    assert world.reject(classroom.bo, valid) is Outcome.COURSE_ARCHIVED


def test_linked_conversation_cannot_be_claimed_by_another_student(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(classroom.ann, ThreadCreate(classroom.course, None, b"a" * 16, CONTENT))
    assert (
        world.reject(classroom.bo, world.make_exchange(classroom.course, None, b"a" * 16))
        is Outcome.NOT_OWNER
    )
    world.accept(classroom.ann, world.make_exchange(classroom.course, None, b"a" * 16))
    world.accept(classroom.ann, ThreadCreate(classroom.course, None, b"a" * 16, CONTENT))


def test_threads_per_student_are_limited(classroom: Classroom) -> None:
    world = classroom.world
    for _ in range(limits.MAX_THREADS):
        world.add_thread(classroom.ann, classroom.course)
    more = ThreadCreate(classroom.course, None, None, CONTENT)
    assert world.reject(classroom.ann, more) is Outcome.TOO_MANY_THREADS
    world.accept(classroom.bo, more)
    assert len(threads.list_threads(world.db, classroom.course, classroom.instructor)) == limits.MAX_THREADS


# Replies


def test_staff_reply_answers_a_thread_and_student_post_reopens_it(classroom: Classroom) -> None:
    world = classroom.world
    question = world.add_thread(classroom.ann, classroom.course)
    created_at = world.now
    assert _state(classroom, question) == (ThreadState.UNANSWERED, created_at)
    world.accept(classroom.ann, ThreadPost(question, CONTENT))
    assert _state(classroom, question) == (ThreadState.UNANSWERED, created_at), (
        "a follow-up keeps the original time"
    )
    reply = _reply(classroom, question)
    assert _state(classroom, question) == (ThreadState.ANSWERED, None)
    world.accept(classroom.ann, ThreadPost(question, CONTENT))
    assert _state(classroom, question) == (ThreadState.UNANSWERED, world.now)
    rows = threads.list_posts(world.db, question)
    assert [(row.name, row.staff) for row in rows] == [
        ("Ann Lee", False),
        ("Tess Teacher", True),
        ("Ann Lee", False),
    ]
    assert (rows[1].post, rows[1].question, rows[1].author) == (reply, question, classroom.instructor)
    assert (rows[1].course, rows[1].assignment, rows[1].student_wrapped_key) == (
        classroom.course,
        0,
        b"student",
    )
    (row,) = threads.list_threads(world.db, classroom.course, classroom.instructor)
    assert (row.posts, row.last_timestamp) == (3, world.now)


def test_unanswered_threads_sort_first_by_age(classroom: Classroom) -> None:
    world = classroom.world
    numbers = [world.add_thread(student, classroom.course) for student in (classroom.ann, classroom.bo) * 2]
    first, second, third, fourth = numbers
    _reply(classroom, second)
    _reply(classroom, first)
    world.accept(classroom.instructor, ThreadResolve(fourth, True))
    listed = [
        (row.question, row.state)
        for row in threads.list_threads(world.db, classroom.course, classroom.instructor)
    ]
    assert listed == [
        (third, ThreadState.UNANSWERED),
        (first, ThreadState.ANSWERED),
        (second, ThreadState.ANSWERED),
        (fourth, ThreadState.RESOLVED),
    ]
    world.accept(classroom.bo, ThreadPost(second, CONTENT))
    world.accept(classroom.bo, ThreadPost(fourth, CONTENT))
    waiting = [row.question for row in threads.list_threads(world.db, classroom.course, classroom.instructor)]
    assert waiting == [third, second, fourth, first], "a reopened thread is dated from its reopening"


def test_thread_can_be_resolved_without_a_reply_and_reopened(classroom: Classroom) -> None:
    world = classroom.world
    question = world.add_thread(classroom.ann, classroom.course)
    created_at = world.now
    world.accept(classroom.instructor, ThreadResolve(question, True))
    (event,) = world.audit(1)
    assert event.message == "Tess Teacher resolved a message thread in “History”."
    assert _state(classroom, question) == (ThreadState.RESOLVED, None)
    assert threads.list_unanswered_counts(world.db, classroom.instructor) == []
    world.accept(classroom.instructor, ThreadResolve(question, False))
    assert _state(classroom, question) == (ThreadState.UNANSWERED, created_at)
    world.accept(classroom.instructor, ThreadResolve(question, True))
    _reply(classroom, question)
    assert _state(classroom, question) == (ThreadState.ANSWERED, None)


def test_only_the_author_and_course_staff_can_post(classroom: Classroom) -> None:
    world = classroom.world
    question = world.add_thread(classroom.ann, classroom.course)
    post = ThreadPost(question, CONTENT)
    for author, command, expected in (
        (classroom.bo, post, Outcome.NOT_STAFF),
        (classroom.other_instructor, post, Outcome.NOT_STAFF),
        (classroom.ann, ThreadResolve(question, True), Outcome.NOT_STAFF),
        (classroom.instructor, replace(post, question=classroom.course), Outcome.UNKNOWN_THREAD),
        (classroom.instructor, ThreadResolve(classroom.course, True), Outcome.UNKNOWN_THREAD),
        (classroom.instructor, ThreadPost(question, fake_encrypted_item()), Outcome.WRONG_KEY),
        (classroom.instructor, ThreadPost(question, fake_encrypted_item(student=2)), Outcome.WRONG_KEY),
    ):
        assert world.reject(author, command) is expected
    world.accept(
        ADMIN, CourseSetStaff(classroom.course, make_generation(classroom.other_instructor, number=2))
    )
    assert world.reject(classroom.instructor, post) is Outcome.NOT_STAFF
    world.accept(
        classroom.other_instructor, ThreadPost(question, fake_encrypted_item(student=1, generation=2))
    )
    world.accept(classroom.other_instructor, CourseUnenrol(classroom.course, (classroom.ann,)))
    assert world.reject(classroom.ann, post) is Outcome.NOT_ENROLLED
    world.accept(classroom.other_instructor, post)
    world.accept(classroom.other_instructor, CourseArchive(classroom.course, True))
    for command in (post, ThreadResolve(question, True)):
        assert world.reject(classroom.other_instructor, command) is Outcome.COURSE_ARCHIVED


def test_student_posts_per_thread_are_limited(classroom: Classroom) -> None:
    world = classroom.world
    question = world.add_thread(classroom.ann, classroom.course)
    for _ in range(limits.MAX_POSTS):
        world.accept(classroom.ann, ThreadPost(question, CONTENT))
    assert world.reject(classroom.ann, ThreadPost(question, CONTENT)) is Outcome.TOO_MANY_POSTS
    _reply(classroom, question)


# Answers to the whole class


def test_class_answer_reaches_all_students_and_answers_the_thread(classroom: Classroom) -> None:
    world = classroom.world
    notes = world.add_material(classroom.instructor, classroom.course)
    question = world.add_thread(classroom.ann, classroom.course)
    pages = (Citation(notes, 2, "The harvest failed."), Citation(classroom.assignment, 0, ""))
    answer = world.accept(
        classroom.instructor,
        ClassAnswer(classroom.course, None, question, "Why did it fail?", "Rain.\nCold.", pages),
    )
    assert _state(classroom, question) == (ThreadState.ANSWERED, None)
    (row,) = threads.list_class_answers(world.db, classroom.course, classroom.bo)
    assert (row.answer, row.question, row.title, row.text) == (
        answer,
        question,
        "Why did it fail?",
        "Rain.\nCold.",
    )
    assert row.pages == pages
    assert (row.name, row.course_title, row.assignment_title, row.seen, row.new) == (
        "Tess Teacher",
        "History",
        "",
        None,
        True,
    )
    for student, thread in ((classroom.ann, question), (classroom.bo, None)):
        (reply,) = threads.list_unread_replies(world.db, student)
        assert (reply.item, reply.to_class, reply.question, reply.title) == (
            answer,
            True,
            thread,
            "Why did it fail?",
        )
    assert _unread(classroom, classroom.outsider) == _unread(classroom, classroom.instructor) == []
    (event,) = world.audit(1)
    assert event.message == "Tess Teacher answered “Why did it fail?” for the class in “History”."
    for _ in range(3):
        newest = _answer(classroom, question)
        assert threads.list_class_answers(world.db, classroom.course, classroom.bo)[0].answer == newest


def test_withdrawing_a_class_answer_hides_it_and_reopens_the_thread(classroom: Classroom) -> None:
    world = classroom.world
    question, replied = (
        world.add_thread(classroom.ann, classroom.course),
        world.add_thread(classroom.bo, classroom.course),
    )
    _reply(classroom, replied)
    for thread, state in ((question, ThreadState.UNANSWERED), (replied, ThreadState.ANSWERED)):
        answer = _answer(classroom, thread)
        world.accept(classroom.bo, ReplySeen(answer))
        world.accept(classroom.instructor, ClassAnswerWithdraw(answer))
        assert threads.list_class_answers(world.db, classroom.course, classroom.bo) == []
        assert _state(classroom, thread)[0] == state
        assert _unread(classroom, classroom.ann) == []
        assert world.reject(classroom.instructor, ClassAnswerWithdraw(answer)) is Outcome.UNKNOWN_REPLY
    assert _state(classroom, question)[1] is not None
    assert world.audit(2)[1].message == (
        "Tess Teacher unpublished the class answer “Why did it fail?” in “History”."
    )


def test_class_answer_cannot_reference_another_course(classroom: Classroom) -> None:
    world = classroom.world
    art = world.add_course(classroom.other_instructor, classroom.ann, title="Art")
    colours = world.add_material(classroom.other_instructor, art, "Colours")
    drawing = world.add_assignment(classroom.other_instructor, art, "Drawing")
    foreign_thread = world.add_thread(classroom.ann, art)
    valid = ClassAnswer(classroom.course, None, None, "Why?", "So.", ())
    for invalid, expected in (
        (replace(valid, assignment=drawing), Outcome.UNKNOWN_ASSIGNMENT),
        (replace(valid, question=foreign_thread), Outcome.UNKNOWN_THREAD),
        (replace(valid, question=classroom.course), Outcome.UNKNOWN_THREAD),
        (replace(valid, pages=(Citation(colours, 1, ""),)), Outcome.UNKNOWN_MATERIAL),
        (replace(valid, pages=(Citation(drawing, 0, ""),)), Outcome.UNKNOWN_MATERIAL),
        (replace(valid, course=art), Outcome.NOT_STAFF),
    ):
        assert world.reject(classroom.instructor, invalid) is expected
    world.accept(classroom.instructor, CourseArchive(classroom.course, True))
    assert world.reject(classroom.instructor, valid) is Outcome.COURSE_ARCHIVED


def test_largest_class_answer_fits_in_an_envelope() -> None:
    page = Citation(limits.MAX_NUMBER, limits.MAX_PAGES, "𝒳" * limits.MAX_QUOTE_LENGTH)
    longest = ClassAnswer(
        limits.MAX_NUMBER,
        limits.MAX_NUMBER,
        limits.MAX_NUMBER,
        "字" * limits.MAX_TITLE_LENGTH,
        "𝒳" * limits.MAX_POST_LENGTH,
        (page,) * limits.MAX_CITATIONS,
    )
    assert len(longest.body()) < 64 * 1024 - 300
    for invalid in (
        replace(longest, text="x" * (limits.MAX_POST_LENGTH + 1)),
        replace(longest, title=""),
        replace(longest, pages=(page,) * (limits.MAX_CITATIONS + 1)),
        replace(longest, pages=(replace(page, quote="x" * (limits.MAX_QUOTE_LENGTH + 1)),)),
        replace(longest, pages=(replace(page, quote="right-to-left \u202e override"),)),
        replace(longest, pages=(replace(page, page=-1),)),
    ):
        with pytest.raises(CommandError):
            invalid.body()


# Unread counts


def test_reading_a_reply_marks_earlier_replies_as_read(classroom: Classroom) -> None:
    world = classroom.world
    question = world.add_thread(classroom.ann, classroom.course, classroom.assignment)
    first, second = _reply(classroom, question), _reply(classroom, question)
    assert _unread(classroom, classroom.ann) == [second, first]
    (newest, _) = threads.list_unread_replies(world.db, classroom.ann)
    assert (newest.question, newest.course_title, newest.assignment_title, newest.name) == (
        question,
        "History",
        "Essay",
        "Tess Teacher",
    )
    assert threads.get_thread(world.db, question)[0].unread == 2
    assert _unread(classroom, classroom.bo) == []
    assert world.reject(classroom.bo, ReplySeen(second)) is Outcome.NOT_OWNER
    assert world.reject(classroom.instructor, ReplySeen(second)) is Outcome.NOT_OWNER
    assert world.reject(classroom.ann, ReplySeen(question)) is Outcome.UNKNOWN_REPLY
    applied = world.apply(classroom.ann, ReplySeen(second))
    assert applied.result.changes == Changes.MESSAGES, "reads are not audited"
    seen_at = world.now
    third = _reply(classroom, question)
    world.accept(classroom.ann, ReplySeen(first))
    assert _unread(classroom, classroom.ann) == [third]
    assert [row.seen for row in threads.list_posts(world.db, question)] == [seen_at, seen_at, None]


def test_class_answer_is_unread_only_for_students_enrolled_at_the_time(classroom: Classroom) -> None:
    world = classroom.world
    answer = _answer(classroom)
    world.accept(classroom.instructor, CourseEnrol(classroom.course, (classroom.outsider,)))
    later = _answer(classroom, title="And the tax?")
    assert _unread(classroom, classroom.ann) == [later, answer]
    assert _unread(classroom, classroom.outsider) == [later]
    flags = [row.new for row in threads.list_class_answers(world.db, classroom.course, classroom.outsider)]
    assert flags == [True, False], "earlier answers remain visible"
    world.accept(classroom.ann, ReplySeen(later))
    seen_at = world.now
    world.accept(classroom.ann, ReplySeen(later))
    assert _unread(classroom, classroom.ann) == [answer]
    rows = threads.list_class_answers(world.db, classroom.course, classroom.ann)
    assert [(row.seen, row.new) for row in rows] == [(seen_at, False), (None, True)]
    assert _unread(classroom, classroom.bo) == [later, answer]
    world.accept(classroom.instructor, CourseUnenrol(classroom.course, (classroom.bo,)))
    assert _unread(classroom, classroom.bo) == []
    assert world.reject(classroom.bo, ReplySeen(answer)) is Outcome.NOT_ENROLLED


def test_unenrolled_student_still_sees_replies_to_their_thread(classroom: Classroom) -> None:
    world = classroom.world
    question = world.add_thread(classroom.ann, classroom.course)
    world.accept(classroom.instructor, CourseUnenrol(classroom.course, (classroom.ann,)))
    reply, answer = _reply(classroom, question), _answer(classroom, question)
    assert _unread(classroom, classroom.ann) == [answer, reply]
    assert threads.list_student_threads(world.db, classroom.ann)[0].unread == 2
    world.accept(classroom.ann, ReplySeen(reply))
    world.accept(classroom.ann, ReplySeen(answer))
    assert _unread(classroom, classroom.ann) == []
    assert threads.list_student_threads(world.db, classroom.ann)[0].unread == 0


def test_archived_course_has_no_unanswered_or_unread_items(classroom: Classroom) -> None:
    world = classroom.world
    question = world.add_thread(classroom.ann, classroom.course)
    reply = _reply(classroom, question)
    world.add_thread(classroom.bo, classroom.course)
    world.accept(classroom.instructor, CourseArchive(classroom.course, True))
    assert threads.list_unanswered_counts(world.db, classroom.instructor) == []
    assert _unread(classroom, classroom.ann) == []
    world.accept(classroom.ann, ReplySeen(reply))


def test_unanswered_counts_are_per_course_oldest_first(classroom: Classroom) -> None:
    world = classroom.world
    art = world.add_course(classroom.instructor, classroom.ann, title="Art")
    world.add_thread(classroom.ann, art)
    for student in (classroom.ann, classroom.bo):
        world.add_thread(student, classroom.course)
    rows = threads.list_unanswered_counts(world.db, classroom.instructor)
    assert [(row.course, row.unanswered) for row in rows] == [(art, 1), (classroom.course, 2)]
    (counts,) = threads.get_message_counts(world.db, classroom.instructor)
    assert counts.unanswered == 3
    assert threads.list_unanswered_counts(world.db, classroom.ann) == []
    world.accept(
        ADMIN, CourseSetStaff(classroom.course, make_generation(classroom.other_instructor, number=2))
    )
    assert [row.course for row in threads.list_unanswered_counts(world.db, classroom.instructor)] == [art]


def test_a_withdrawn_class_answer_can_be_restored_until_it_is_erased(classroom: Classroom) -> None:
    world = classroom.world
    question = world.add_thread(classroom.ann, classroom.course)
    answer = _answer(classroom, question)
    position = world.index
    published = threads.list_class_answers(world.db, classroom.course, classroom.bo)
    world.accept(classroom.instructor, ClassAnswerWithdraw(answer))
    assert [row.answer for row in threads.list_withdrawn_answers(world.db, classroom.course)] == [answer]
    world.accept(classroom.instructor, ClassAnswerWithdraw(answer, withdrawn=False))
    assert threads.list_class_answers(world.db, classroom.course, classroom.bo) == published
    assert _state(classroom, question)[0] == ThreadState.ANSWERED

    world.accept(classroom.instructor, ClassAnswerWithdraw(answer))
    world.accept(ADMIN, Purge((position,), "Asked for"))
    assert threads.list_withdrawn_answers(world.db, classroom.course) == []
    assert replay_with_tombstones(world, [position]).tables() == world.tables()
