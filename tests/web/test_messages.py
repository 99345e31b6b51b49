"""Messages on the web page, run natively against a real gateway."""

import pytest

from lms_desktop.client.courses import course
from lms_desktop.client.errors import CommandRejectedError, InvalidInputError, NodeUnreachableError
from lms_desktop.client.messages import sending, threads
from lms_desktop.web.elements import call
from lms_desktop.web.screens import messages
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.courses.course_items import archive_assignment
from tests.support.polling import eventually
from tests.web.phone import paired_phone
from tests.web.tab import Tab, go_offline, lose_confirmation


@async_test
async def test_student_reads_a_message_and_keeps_their_reply_through_an_outage(classroom: Classroom) -> None:
    staff = classroom.instructor
    async with paired_phone(classroom) as phone:
        everyone = [student.person.number for student in classroom.students]
        await sending.message_students(
            staff, course=classroom.course, assignment=classroom.assignment, students=everyone, text="See me."
        )
        await archive_assignment(staff, assignment=classroom.assignment)
        (own,) = await threads.list_threads_with(staff, student=everyone[0])
        (other,) = await threads.list_threads_with(staff, student=everyone[1])
        async with phone.tab() as app:
            tab = Tab(app)

            async def is_read() -> bool:
                return await messages.unread_badge(app) is None

            assert "1 unread" in (await tab.run(call("messages.unread_badge"))).text
            assert (await tab.open("messages")).count("See me.") == 1
            with pytest.raises(InvalidInputError, match="not available"):
                await tab.open(f"thread/{other.question}")
            await tab.open("")
            assert "See me." in await tab.follow(f"{staff.person.name} sent you a message")
            await eventually(is_read)
            assert {row.question: row.unread for row in await threads.list_course_threads(staff)} == {
                own.question: 0,
                other.question: 1,
            }

            await go_offline(phone, app)
            await tab.run(tab.find("input"), text="At noon?")
            with pytest.raises(NodeUnreachableError):
                await tab.press("Send", text="At noon?")
            phone.is_online = True
            await eventually(lambda: app.status.state == "online")
            await tab.open()
            await tab.press("Send", text=tab.find("value"))
            assert "At noon?" in await tab.open()
            assert not any(b"At noon?" in value for value in phone.storage.values())
            assert (await threads.load_counts(staff)).unanswered == 1


@async_test
async def test_student_starts_a_thread_and_reads_the_class_answer(classroom: Classroom) -> None:
    staff = classroom.instructor
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)

        async def is_read() -> bool:
            return await messages.unread_badge(app) is None

        assert "No messages yet" in await tab.open("messages")
        await tab.follow("New message")
        await tab.press("Send", text="Is there a test?")
        assert "Unanswered" in tab.root.text
        await threads.publish_class_answer(staff, course=classroom.course, title="The test", text="Friday.")
        assert not await is_read()
        await tab.open("messages")
        assert "Friday." in await tab.follow("The test")
        await eventually(is_read)
        await course.unenrol(staff, course=classroom.course, student=phone.student.person.number)
        await tab.open("messages")
        assert "no longer in this course" in await tab.follow("Is there a test?")


@async_test
async def test_retry_after_a_lost_confirmation_sends_the_message_once(classroom: Classroom) -> None:
    staff = classroom.instructor
    async with paired_phone(classroom) as phone:
        question = (
            await threads.ask_instructor(phone.student, course=classroom.course, text="Why?")
        ).record_id

        async def replies() -> list[str]:
            return [post.text for post in (await threads.load_thread(staff, question=question)).posts[1:]]

        async with phone.tab() as app:
            tab = Tab(app)
            await tab.wait_for("To do")
            await tab.open(f"thread/{question}")
            await tab.run(tab.find("input"), text="OK")
            await lose_confirmation(app, tab.press("Send", text="OK"))
        assert await eventually(replies) == ["OK"]
        phone.is_online = True
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.open(f"thread/{question}")
            assert (await tab.press("Send", text=tab.find("value"))).message == "Sent to your instructor"
            assert await replies() == ["OK"]
            await tab.press("Send", text="OK")  # typed again, on purpose
            assert await replies() == ["OK", "OK"]


@async_test
async def test_a_rejected_message_can_be_sent_again(classroom: Classroom) -> None:
    staff = classroom.instructor
    async with paired_phone(classroom) as phone:
        student = phone.student.person.number
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.open("new-message")
            await tab.press("Send", text="First")
            await tab.follow("First")
            await course.archive_course(staff, course=classroom.course, archived=True)
            with pytest.raises(CommandRejectedError):
                await tab.press("Send", text="Second")
            await course.archive_course(staff, course=classroom.course, archived=False)
            await tab.press("Send", text="Second")
            (thread,) = await threads.list_threads_with(staff, student=student)
            posts = (await threads.load_thread(staff, question=thread.question)).posts
            assert [post.text for post in posts] == ["First", "Second"]


@async_test
async def test_to_do_gives_back_every_rejected_message(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        student = phone.student
        asked = await threads.ask_instructor(student, course=classroom.course, text="Why?")
        await course.archive_course(classroom.instructor, course=classroom.course)
        for text in ("First reply", "Second reply"):
            with pytest.raises(CommandRejectedError):
                await threads.post_reply(student, question=asked.record_id, text=text)
        with pytest.raises(CommandRejectedError):
            await threads.ask_instructor(student, course=classroom.course, text="New question")
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.wait_for("New question")
            assert "Message to the instructorFirst reply" in tab.root.text
            assert "Second reply" in tab.root.text
        assert not any(b"First reply" in value for value in phone.storage.values())
