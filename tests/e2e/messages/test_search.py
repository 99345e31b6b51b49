"""Search finds a conversation by any of its messages."""

from lms_desktop.client.messages.threads import ask_instructor, post_reply
from lms_desktop.client.overview.search import build_index, find_matches
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test


@async_test
async def test_a_reply_is_found_only_by_the_people_in_its_thread(classroom: Classroom) -> None:
    student, classmate = classroom.students
    question_id = (await ask_instructor(student, course=classroom.course, text="What do we need?")).record_id
    await post_reply(classroom.instructor, question=question_id, text="Boots and a clipboard.")
    await post_reply(student, question=question_id, text="I only have sandals.")
    for session in (student, classroom.instructor):
        index = await build_index(session)
        for word in ("clipboard", "sandals"):
            (result,) = find_matches(index, word)
            assert (result.entry.number, result.entry.title) == (question_id, "What do we need?")
            assert word in result.excerpt
    assert find_matches(await build_index(classmate), "clipboard") == ()
