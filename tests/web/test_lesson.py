"""A lesson on the web page, through a real gateway."""

import pytest

from lms_desktop.client.autosaves.latest_values import read_values
from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.questions import choice_question, number_question
from lms_desktop.school.lessons import ANSWER_TOPIC
from lms_desktop.web.elements import call, h
from tests.support.async_tests import async_test
from tests.support.courses.lessons import count_poll, open_poll
from tests.support.polling import eventually
from tests.web.phone import paired_phone
from tests.web.tab import Tab


async def show_bar(tab):
    tab.root = h("div", await tab.run(call("lesson.follow")))
    return await tab.refresh()


async def wait_until_sent(tab):
    async def is_sent():
        return "Answer sent" in await show_bar(tab)

    await eventually(is_sent)


@async_test
async def test_a_student_answers_with_one_tap_and_sees_the_key_after_reveal(classroom):
    teacher = classroom.instructor
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        assert await show_bar(tab) == ""
        await teaching.ask(teacher, classroom.course, choice_question("Which?", ("Heap", "<b>Merge</b>"), 1))
        first = await open_poll(phone.student)
        await show_bar(tab)
        await tab.press("<b>Merge</b>")
        await wait_until_sent(tab)
        assert (await count_poll(teacher, first)).result.totals.options == (0, 1)
        await teaching.reveal(teacher, first)
        await tab.press("Heap")  # before the page has heard of Reveal
        assert "your earlier answer counts. Correct" in await show_bar(tab)
        with pytest.raises(InvalidInputError):
            await tab.press("Heap")

        await teaching.ask(teacher, classroom.course, number_question("Half of 3?", "1.5"))
        await show_bar(tab)
        await tab.press("Send", text="3/2")
        await wait_until_sent(tab)
        second = await open_poll(phone.student)
        assert (await count_poll(teacher, second)).result.totals.correct == 1

        session = await app.session()
        outdated = OwnPollAnswer(session, first)
        outdated.choose(0)
        with pytest.raises(ClientError):
            await outdated.send()
        assert (
            await read_values(session, ANSWER_TOPIC, second.id, author=classroom.students[1].person.number)
            == []
        )
