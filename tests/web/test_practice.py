"""Practice on the web page, without a browser: its screens, its storage and a real gateway."""

import asyncio
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.items import BODY_TYPES, QuizItem, item_image
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.blanks import Blank, FillInBlanks
from lms_desktop.assessment.types.matching import Matching, MatchingPair
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.client.courses import course
from lms_desktop.client.courses.audience import assign_to
from lms_desktop.client.errors import ClientError, InvalidInputError, NodeUnreachableError
from lms_desktop.client.home_access.devices import load_devices, revoke_device
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.quizzes.proctoring import end_sitting, withdraw_question
from lms_desktop.client.quizzes.publishing import load_quiz, load_staff_questions
from lms_desktop.client.tutor.practice_results import load_histories
from lms_desktop.client.tutor.reviews import describe_skill, load_own_skills
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import DAY, MINUTE
from lms_desktop.school.quizzes.practice_results import PracticeResults
from lms_desktop.school.records import list_records
from lms_desktop.web.app import App
from lms_desktop.web.elements import Element, call, h
from lms_desktop.web.practice_folder import PracticeFolder
from lms_desktop.web.screens.practice_question import QuestionInputs, read_form
from tests.e2e.lab import Classroom
from tests.support.async_tests import async_test
from tests.support.courses.course_items import archive_assignment
from tests.support.courses.discussions import reset_passphrase
from tests.support.polling import eventually
from tests.support.quizzes.exams import open_exam
from tests.support.quizzes.practice import correct_question, practise, publish_practice, skill_question
from tests.support.quizzes.quiz_items import GUIDED, HINT_IMAGE, ITEMS
from tests.web.elements import find
from tests.web.phone import MemoryStorage, Phone, paired_phone
from tests.web.tab import Tab, go_offline

HALF = skill_question("Half of 4?", "Fractions")
SQUARE = skill_question("Square of 3?", "Powers")
RIGHT = {"field0": "0"}
WRONG = {"field0": "1"}


async def publish(room: Classroom, *items: QuizItem) -> tuple[int, str]:
    """Publish a practice quiz, and return its ID and the route of its round."""
    quiz = await publish_practice(room.instructor, room.course, *items)
    return quiz, f"practice-quiz/{room.course}/{quiz}"


async def answer(tab: Tab, values: dict[str, str]) -> str:
    await tab.press("Check answer", **values)
    await tab.press("Next")
    return tab.root.text


async def leave(app: App) -> None:
    """Do what the page does when it is hidden."""
    await Tab(app).run(call("practice.send_results", is_leaving=True))


async def go_online(phone: Phone, app: App) -> None:
    phone.is_online = True
    app.wake()
    await eventually(lambda: app.status.state == "online")


async def school_results(room: Classroom) -> list[tuple[str, bool]]:
    """Return every result that the teacher can read, with any duplicates."""
    histories = await load_histories(room.instructor, room.course)
    return sorted((each.skill, each.is_correct) for history in histories.values() for each in history.results)


def has_unsent(phone: Phone) -> bool:
    return any("practice/unsent/" in key for key in phone.storage)


def is_stored(phone: Phone, text: str) -> bool:
    return any(text.encode() in value for value in phone.storage.values())


@contextmanager
def device_clock_moved(days: int) -> Iterator[None]:
    real_ns = time.time_ns
    with patch("lms_desktop.web.practice.loader.time") as clock:
        clock.time_ns = lambda: real_ns() + days * DAY * 1_000_000
        yield


def build_inputs(item: QuizItem) -> Element:
    return h("form", QuestionInputs(item.prompt(), Response(0), "q", {}, is_locked=False).build())


@pytest.mark.parametrize("kind", sorted(BODY_TYPES.keys() - {"file_upload", "text_only"}))
def test_each_type_of_question_has_inputs_that_can_give_its_best_answer(kind: str) -> None:
    item = ITEMS[kind]
    best = Response(0, item.body.solution() or ("Because of the tilt.",))
    form = {}
    for box in build_inputs(item).walk():
        if "name" not in box.attrs:
            continue
        value = best.value(int(box.attrs["name"].removeprefix("field").partition("-")[0]))
        if box.tag == "select":
            assert value in [option.attrs["value"] for option in find(box, "option")]
        if "type" not in box.attrs:
            form[box.attrs["name"]] = value
        elif box.attrs["value"] in value.split(","):
            form[box.attrs["name"]] = box.attrs["value"]
    assert read_form(item.prompt(), Response(0), form) == best


def test_options_that_a_drop_down_cannot_show_are_listed_with_their_pictures() -> None:
    drawing = item_image(b'<svg xmlns="http://www.w3.org/2000/svg"/>', ".svg")
    pairs = MatchingPair("A", f"![Scales]({HINT_IMAGE.name})"), MatchingPair("B", f"![Line]({drawing.name})")
    form = build_inputs(QuizItem("Match.", Matching(pairs), images=(HINT_IMAGE, drawing)))
    pictures = {each.attrs["alt"]: each.attrs for each in find(form, "img")}
    assert [option.text for option in find(form, "option")][:3] == ["Choose ...", "Option 1", "Option 2"]
    assert pictures["Scales"]["file"]["data"] == HINT_IMAGE.data
    assert pictures["Line"]["src"].startswith("data:image/svg+xml;base64,"), "a blob could run its scripts"


def test_a_blank_inside_a_formula_gets_its_input_below() -> None:
    blank = Blank(ShortAnswer((WeightedAnswer("2", FULL_CREDIT),)))
    form = build_inputs(QuizItem("$x = [[blank 1]]$ and [[blank 2]]", FillInBlanks((blank, blank))))
    assert [box.attrs["aria-label"] for box in find(form, "input")] == ["Blank 2", "Blank 1"]


@async_test
async def test_a_set_is_finished_offline_across_reloads_and_arrives_once(classroom: Classroom) -> None:
    _quiz, route = await publish(classroom, GUIDED, HALF)
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            assert "Solve" in await Tab(app).open(route)
        phone.is_online = False
        async with phone.tab() as app:
            tab = Tab(app)
            assert "Warm-up2 questions left" in (await tab.run(call("practice.unfinished"))).text
            await tab.open(route)
            assert (await tab.press("Check answer", field0=" ")).message == "Enter an answer first."
            await tab.press("Check answer", field0="10")
            assert "Incorrect. Try again." in tab.root.text
            assert "worked solution" not in tab.root.text
            await tab.press("Next hint")
            await tab.run(tab.find("input"), text="14")
        async with phone.tab() as app:
            tab = Tab(app)
            assert "Hint 2 of 4. Answer it to go on." in await tab.open(route)
            assert [box.attrs["value"] for box in find(tab.root, "input")] == ["10", "14"]
            assert "Read as 14" in tab.root.text
            await tab.press("Check", field0="14")
            await tab.press("Check answer", field0="7")
            assert "You needed hints" in tab.root.text
            await tab.press("Next")
            assert "You missed this one earlier." in await answer(tab, RIGHT)
            text = await answer(tab, {"field0": "7"})
            assert "Right the first time: 1 of 2" in text
            assert "saved on this device" in text
            assert "Practice results" in (await tab.run(call("shell.unsent"))).text
        phone.is_online = True
        phone.cut_at = ("Submit", phone.sent.count("Submit") + 1)
        async with phone.tab() as app:
            sending = asyncio.create_task(leave(app))
            await eventually(lambda: phone.lost, "the confirmation is lost")
        await sending
        assert has_unsent(phone)
        phone.is_online = True
        async with phone.tab() as first, phone.tab() as second:
            await asyncio.gather(*(Tab(app).run(call("shell.prefetch")) for app in (first, second)))
            assert await school_results(classroom) == [
                ("Fractions", True),
                ("SECRET equations", False),
                ("SECRET inverse operations", False),
            ]
            assert not has_unsent(phone)
            text = await Tab(first).open(f"skills/{classroom.course}")
        for state in (await load_own_skills(phone.student, classroom.course)).skills:
            assert "".join((state.skill, *describe_skill(state))) in text


@async_test
async def test_results_wait_until_she_leaves_a_round_and_a_late_tap_does_nothing(
    classroom: Classroom,
) -> None:
    _quiz, route = await publish(classroom, HALF, SQUARE)
    async with paired_phone(classroom) as phone, phone.tab() as first, phone.tab() as second:
        tab = Tab(first)
        stale = Tab(second)
        await tab.open(route)
        await stale.open(route)
        await tab.press("Check answer", **WRONG)
        await stale.run(stale.find("action", "Check answer"), **RIGHT)
        going_on = tab.find("action", "Next")
        await asyncio.gather(tab.run(going_on), tab.run(going_on))
        await stale.press("Skip")
        assert "Square of 3?" in stale.root.text

        await tab.run(call("shell.prefetch"))
        assert await school_results(classroom) == []
        await tab.open("courses")
        await tab.run(call("shell.prefetch"))
        assert await school_results(classroom) == [("Fractions", False)]


@async_test
async def test_the_earlier_of_two_devices_gives_the_first_try_despite_a_wrong_clock(
    classroom: Classroom,
) -> None:
    quiz, route = await publish(classroom, HALF)
    async with paired_phone(classroom) as phone:
        with device_clock_moved(-3):
            async with phone.tab() as app:
                await Tab(app).open(route)
            await practise(phone.student, classroom.course, "Fractions", is_correct=False)
            phone.is_online = False
            async with phone.tab() as app:
                tab = Tab(app)
                await tab.open(route)
                await asyncio.sleep(0.01)  # Her tries differ by more than the clocks' resolution.
                await answer(tab, RIGHT)
                await go_online(phone, app)
                await leave(app)
                assert "FractionsRight the first time: 0 of 1" in await tab.open(f"skills/{classroom.course}")
    (history,) = (await load_histories(classroom.instructor, classroom.course)).values()
    assert len(history.results) == 2
    assert not history.first_tries(quiz)[0].is_correct


@pytest.mark.parametrize("days", [-3, -30_000])
@async_test
async def test_a_clock_that_is_reset_offline_does_not_backdate_her_tries(
    classroom: Classroom, days: int
) -> None:
    _quiz, route = await publish(classroom, HALF)
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        opened = await phone.student.now_ms()
        await tab.open(route)
        await go_offline(phone, app)
        with device_clock_moved(days):
            await answer(tab, RIGHT)
        await go_online(phone, app)
        await leave(app)
        assert not has_unsent(phone)
    (history,) = (await load_histories(classroom.instructor, classroom.course)).values()
    assert history.results[0].time > opened - MINUTE


@async_test
async def test_due_reviews_are_those_of_the_app_and_download_a_quiz_once(classroom: Classroom) -> None:
    await publish(classroom, HALF, SQUARE)
    student = classroom.students[0]
    await practise(student, classroom.course, "Fractions", is_correct=True)
    await practise(student, classroom.course, "Powers", is_correct=False)
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            assert "Due for review" not in await Tab(app).open("")
        with patch("time.time", lambda: time.time_ns() / 1e9 + DAY / 1000):
            for _visit in range(2):
                async with phone.tab() as app:
                    assert "Due for reviewPowers" in await Tab(app).open("")
            assert phone.sent.count("FetchPiece") == 1
            async with phone.tab() as app:
                tab = Tab(app)
                assert "Square of 3?" in await tab.open(f"review/{classroom.course}")
                assert "Right the first time: 1 of 1" in await answer(tab, RIGHT)
                await tab.follow("Your skills")
                assert "Half of 4?" in await tab.follow("Fractions")


@async_test
async def test_an_answer_that_was_given_offline_is_marked_with_the_corrected_key(
    classroom: Classroom,
) -> None:
    options = WeightedAnswer("Right"), WeightedAnswer("Wrong", FULL_CREDIT)
    miskeyed = replace(HALF, body=SingleChoice(options, False))
    quiz, route = await publish(classroom, miskeyed, SQUARE)
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        await tab.open(route)
        await go_offline(phone, app)
        await correct_question(classroom.instructor, quiz, miskeyed, HALF)
        assert "To try again: 1" in await answer(tab, RIGHT)
        await go_online(phone, app)
        await leave(app)
        assert await school_results(classroom) == [("Fractions", True)]

        assert "To try again: 0" in await tab.open()
        await answer(tab, RIGHT)
        assert "Right the first time: 2 of 2" in await answer(tab, RIGHT)
        text = await tab.open(f"skills/{classroom.course}")
        assert "FractionsRight the first time: 1 of 1" in text


@async_test
async def test_hidden_questions_leave_the_round_and_the_phone_but_her_results_arrive(
    classroom: Classroom,
) -> None:
    staff = classroom.instructor
    quiz, route = await publish(classroom, HALF, SQUARE, ITEMS["true_false"])
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        await tab.open(f"assignment/{quiz}")
        await tab.follow("Start practice")
        await answer(tab, RIGHT)
        row = await load_quiz(staff, quiz)
        texts = [prompt.text for prompt in (await load_staff_questions(staff, row)).content.prompts]
        await withdraw_question(staff, row, texts.index(SQUARE.text))
        await tab.refresh("changed")
        assert "Sound travels" in await tab.refresh("practice")

        await archive_assignment(staff, assignment=quiz)
        await tab.refresh("changed")
        assert "no longer available" in await tab.refresh("practice")
        assert not is_stored(phone, "Sound travels")
        assert await school_results(classroom) == [("Fractions", True)]
        assert "Continue practising" not in await tab.open("")
        with pytest.raises(InvalidInputError):
            await tab.open(route)


@async_test
async def test_a_quiz_that_is_shown_again_goes_on_from_her_place(classroom: Classroom) -> None:
    staff = classroom.instructor
    quiz, route = await publish(classroom, HALF, ITEMS["essay"])
    await assign_to(staff, assignment=quiz, students=[classroom.students[0].person.number])
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        await tab.open(route)
        await answer(tab, RIGHT)
        await tab.run(tab.find("input"), text="The axis is")
        await archive_assignment(staff, assignment=quiz)
        await tab.open("")
        assert not is_stored(phone, HALF.text)
        await archive_assignment(staff, assignment=quiz, archived=False)
        assert "seasons" in await tab.open(route)
        assert find(tab.root, "textarea")[0].attrs["value"] == "The axis is"


@async_test
async def test_an_exam_takes_the_questions_off_the_phone_but_not_her_work(classroom: Classroom) -> None:
    staff = classroom.instructor
    _quiz, route = await publish(classroom, HALF, ITEMS["essay"])
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.open(route)
            await answer(tab, WRONG)
            await tab.run(tab.find("input"), text="The axis is")
            exam = await open_exam(staff, classroom.course, [phone.student])
            await eventually(lambda: app.status.state == "refused" and not is_stored(phone, HALF.text))
            with pytest.raises(ClientError, match="exam"):
                await tab.press("Check answer", field0="The axis is tilted.")
            await go_offline(phone, app)
            with pytest.raises(NodeUnreachableError):
                await tab.open(route)
        await end_sitting(staff, exam, [phone.student.person.number])
        phone.is_online = True
        async with phone.tab() as app:
            await eventually(lambda: app.status.state == "online")
            tab = Tab(app)
            await tab.open(route)
            assert find(tab.root, "textarea")[0].attrs["value"] == "The axis is"
            await leave(app)
        assert await school_results(classroom) == [("Fractions", False)]


@async_test
async def test_a_removed_phone_keeps_her_results_from_a_sibling_until_she_pairs_again(
    classroom: Classroom,
) -> None:
    student = classroom.students[0]
    _quiz, route = await publish(classroom, HALF, ITEMS["essay"])
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.open(route)
            await answer(tab, WRONG)
            await tab.run(tab.find("input"), text="My own words")
            (device,) = await load_devices(student, student.person.number)
            await revoke_device(student, device.public)
            await eventually(lambda: app.status.state == "unpaired" and not is_stored(phone, "Fractions"))
            await eventually(lambda: not is_stored(phone, "My own words"))
            assert await app.has_locked_work()

            await app.pair(await phone.link(1))
            await tab.run(call("shell.prefetch"))
            assert "Practice results" not in await tab.open("")
            assert "Continue practising" not in tab.root.text
            assert "Half of 4?" in await tab.open(route)
            assert await school_results(classroom) == []
            await app.forget()

        classroom.students[0] = await reset_passphrase(classroom, student, classroom.admin)
        await Rewrapper(classroom.instructor).run()
        async with phone.tab(await phone.link()) as app:
            await leave(app)
        histories = await load_histories(classroom.instructor, classroom.course)
        assert list(histories) == [student.person.number]
        assert await school_results(classroom) == [("Fractions", False)]


@async_test
async def test_a_result_that_was_committed_before_a_key_reset_is_not_added_again(
    classroom: Classroom,
) -> None:
    _quiz, route = await publish(classroom, HALF, SQUARE)
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.open(route)
            await answer(tab, RIGHT)
            phone.cut_at = ("Submit", phone.sent.count("Submit") + 1)
            sending = asyncio.create_task(leave(app))
            await eventually(lambda: school_results(classroom))
        await sending
        assert has_unsent(phone)
        classroom.students[0] = await reset_passphrase(classroom, phone.student, classroom.admin)
        await Rewrapper(classroom.instructor).run()
        phone.is_online = True
        async with phone.tab(await phone.link()) as app:
            await leave(app)
        assert not has_unsent(phone)
        assert await school_results(classroom) == [("Fractions", True)]


@async_test
async def test_a_full_phone_says_so_and_sends_each_result_at_once(classroom: Classroom) -> None:
    _quiz, route = await publish(classroom, HALF, SQUARE, ITEMS["true_false"])
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        phone.storage.is_full = True
        assert "cannot store your practice" in await tab.open(route)
        await tab.press("Check answer", **RIGHT)
        assert await school_results(classroom) == [("Fractions", True)]

        await go_offline(phone, app)
        await tab.press("Next")
        assert "cannot store your results" in await answer(tab, WRONG)
        phone.storage.is_full = False
        await tab.press("Skip")
        assert has_unsent(phone)
        assert "cannot store your results" not in tab.root.text


@async_test
async def test_a_write_that_is_slow_or_cancelled_does_not_make_the_phone_seem_full() -> None:
    is_writing = asyncio.Event()

    class SlowStorage(MemoryStorage):
        async def write(self, changes: Mapping[str, bytes | None]) -> None:
            is_writing.set()
            await asyncio.Event().wait()

    folder = PracticeFolder(SlowStorage(), "owner/", lambda: asyncio.sleep(0))
    writing = asyncio.create_task(folder.write({"name": b"value"}))
    await is_writing.wait()
    assert not folder.is_full
    writing.cancel()
    await asyncio.wait([writing])
    assert not folder.is_full


@async_test
async def test_results_of_a_course_that_she_was_removed_from_wait_and_hold_up_no_others(
    classroom: Classroom,
) -> None:
    staff = classroom.instructor
    student = classroom.students[0].person.number
    other = (await course.create_course(staff, Course("Physics", "P", ""))).record_id
    await course.enrol(staff, course=other, students=(student,))
    other_quiz = await publish_practice(staff, other, SQUARE)
    _quiz, route = await publish(classroom, HALF)
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        for each in (f"practice-quiz/{other}/{other_quiz}", route):
            await tab.open(each)
            await tab.press("Check answer", **RIGHT)
        await course.unenrol(staff, course=other, student=student)
        await leave(app)
        assert await school_results(classroom) == [("Fractions", True)]
        assert "a course that you are no longer in" in await tab.open("")
        assert not is_stored(phone, SQUARE.text)
        await course.enrol(staff, course=other, students=(student,))
        await leave(app)
        assert list(await load_histories(staff, other)) == [student]
        assert not has_unsent(phone)


@async_test
async def test_results_of_a_course_that_she_has_left_stay_until_she_deletes_them(
    classroom: Classroom,
) -> None:
    _quiz, route = await publish(classroom, HALF)
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        await tab.open(route)
        await tab.press("Check answer", **RIGHT)
        session = await app.session()
        await course.unenrol(classroom.instructor, course=classroom.course, student=session.person.number)
        with patch.object(session, "now_ms", return_value=await session.now_ms() + 60 * DAY):
            await leave(app)
        assert "a course that you are no longer in" in await tab.open("")
        await tab.press("Delete from this device")
        assert not has_unsent(phone)
        assert "Practice results" not in await tab.open("")


@pytest.mark.slow
@async_test
async def test_practice_at_night_counts_on_the_phone_at_once_and_arrives_once(lab: Classroom) -> None:
    server, *others = lab.school.nodes
    _quiz, route = await publish(lab, HALF)

    async def is_night() -> bool:
        return not (await server.status()).quorum

    async def has_arrived() -> bool:
        await leave(app)
        return not has_unsent(phone)

    async with paired_phone(lab) as phone, phone.tab() as app:
        tab = Tab(app)
        await tab.open(route)
        for node in others:
            node.kill()
        await eventually(is_night)
        assert "saved on this device" in await answer(tab, RIGHT)
        assert "FractionsRight the first time: 1 of 1" in await tab.open(f"skills/{lab.course}")
        assert "Half of 4?" in await tab.follow("Fractions")
        await leave(app)
        await others[0].restart()
        await eventually(has_arrived)
        session = await app.session()
        batches = await session.query(list_records, PracticeResults.TYPE, session.person.number, lab.course)
        assert len(batches) == 1
        assert phone.sent.count("Submit") == 1
