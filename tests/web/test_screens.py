"""The page's screens, run natively against a real gateway."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import GradingScheme, LatePolicy
from lms_desktop.client.courses import announcements, course, drafts, extensions
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.preflight import inspect_file
from lms_desktop.client.gradebook.settings import save_scheme
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.offline.returned_files import upload_returned_files
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.messages.threads import list_course_threads
from lms_desktop.client.tutor.safety import get_safety_message
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import Assignment, SubmissionType
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.trust.receipts import FileReceipt
from lms_desktop.web.elements import call
from lms_desktop.web.uploads import ChosenFile
from lms_desktop.wire import encode
from tests.client import pdfs
from tests.e2e.lab import DAY_MS, HOUR_MS, Classroom, new_assignment, sign_in, submit_file
from tests.support.async_tests import async_test
from tests.support.courses.course_items import add_material, archive_assignment
from tests.support.grades.gradebook import edit
from tests.support.paper.paper_quizzes import publish_test
from tests.support.polling import eventually
from tests.support.small_school.rubric import grade_sample
from tests.tutor.languages import HINDI_LESSON
from tests.web.phone import ESSAY, failure, paired_phone
from tests.web.stranded_work import list_rejected, strand_work
from tests.web.tab import Tab, go_offline


@async_test
async def test_a_quiz_on_paper_says_so_and_does_not_send_students_to_a_computer(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        quiz = await publish_test(classroom.instructor, classroom.course)
        async with phone.tab() as app:
            tab = Tab(app)
            for route in ("", "grades", f"course/{classroom.course}", f"assignment/{quiz.record}"):
                text = (await tab.open(route)).casefold()
                assert "on paper" in text
                assert "at school" not in text
            assert "school computer" not in text


@async_test
async def test_reading_is_listed_until_its_date_and_has_no_form(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        staff = classroom.instructor
        now = await staff.now_ms()
        for title, due in (("Chapter 2", now - HOUR_MS), ("Chapter 3", now + DAY_MS)):
            content = Assignment(title, "", None, due, staff.zone, 1000, submission_type=SubmissionType.NONE)
            await course.add_assignment(staff, course=classroom.course, content=content)
        async with phone.tab() as app:
            tab = Tab(app)
            to_do = await tab.open("")
            assert ("Chapter 2" in to_do, "Chapter 3" in to_do) == (False, True)
            for route in ("grades", f"course/{classroom.course}"):
                text = await tab.open(route)
                assert "Nothing to submit" in text
                assert "Missing" not in text
                assert "overdue" not in text
            assert "There is nothing to submit" in await tab.follow("Chapter 2")
            assert not [each for each in tab.root.walk() if each.attrs.get("id") == "form"]


@async_test
async def test_grades_follow_the_late_policy_and_extensions(classroom: Classroom, tmp_path: Path) -> None:
    async with paired_phone(classroom) as phone:
        staff, student = classroom.instructor, phone.student.person.number
        scheme = GradingScheme(late=LatePolicy(1000, 5000))
        await save_scheme(staff, course=classroom.course, scheme=scheme, replaces=None)
        work = await new_assignment(classroom, due_in_ms=-HOUR_MS)
        async with phone.tab() as app:
            tab = Tab(app)
            assert "Overdue" in await tab.open("")
            await submit_file(phone.student, work, path := pdfs.sample(tmp_path))
            await grade_sample(staff, classroom.course, work, student)
            assert "Overdue" not in await tab.open()
            text = await tab.follow("New")
            assert "16 of 20 after the late deduction" in text
            assert "No reason why the loop endsApplied" in text
            assert "2. Say why the loop must end" in await tab.follow("View annotations")
            assert (tab.find("file")["data"], len(tab.find("file")["marks"])) == (path.read_bytes(), 3)
            assert "New grade" not in await tab.open("")
            assert "16 / 20 (late)" in await tab.open("grades")
            assert "1 day late: 18 − 2" in await tab.follow("80%")

            due = await staff.now_ms() + DAY_MS
            await extensions.grant_extension(
                staff, assignment=work, students=[student], due_ms=due, reason="Flu"
            )
            assert "90%" in await tab.open()
            assert "Reason: Flu" in await tab.open(f"assignment/{work}")

            grading_list = await load_grading_list(staff, assignment=work)
            row = next(row for row in grading_list.rows if row.student == student)
            (notes := tmp_path / "notes.md").write_text("See *chapter 2*.")
            files = await upload_returned_files(
                staff, assignment=work, row=row, files=[await inspect_file(notes)]
            )
            await save_grade_draft(staff, assignment=work, row=row, points=1900, feedback="", returned=files)
            await release_grades(staff, preview=await preview_release(staff, assignment=work))
            assert "Regraded" in await tab.open()
            assert "See chapter 2." in await tab.follow("notes.md")


@async_test
async def test_announcements_pages_and_files_are_read(classroom: Classroom, tmp_path: Path) -> None:
    (svg := tmp_path / "map.svg").write_text("<svg><script>steal()</script></svg>")
    async with paired_phone(classroom) as phone:
        staff, number = classroom.instructor, classroom.course
        await announcements.publish(staff, course=number, content=Announcement("Trip", "Bring **boots**."))
        await add_material(staff, course=number, content=Material("Ice", text="It *floats*."))
        await add_material(staff, course=number, content=Material("Map"), paths=[svg])
        async with phone.tab() as app:
            await (tab := Tab(app)).open("")
            assert "Bring boots." in await tab.follow("Trip")
            assert "Trip" in await tab.open(f"announcements/{number}")
            await tab.open("courses")
            assert "0 of 3 done" in await tab.follow("Testing")
            assert "It floats." in await tab.follow("Ice")
            assert svg.read_text() in await tab.follow("Next"), "shown as source code"
            assert (await tab.press("Download")).download == (svg.name, svg.read_bytes())
            await tab.open(f"course/{number}")
            await tab.wait_for("2 of 3 done")
            assert not (await announcements.list_own_announcements(phone.student))[0].new
            for route in (
                "nowhere",
                "course",
                "course/x",
                "course/-1",
                "grades/1",
                "assignment/5",
                f"item/{number}/5",
            ):
                with pytest.raises(InvalidInputError, match="not available"):
                    await tab.open(route)


@async_test
async def test_chosen_photos_survive_a_closed_tab_and_are_sent_after_an_outage(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            await (tab := Tab(app)).open(f"assignment/{classroom.assignment}")
            for photo in (b"one", b"two"):
                await tab.choose(ChosenFile("image.jpg", photo))
        async with phone.tab() as app:
            await (tab := Tab(app)).open("")
            assert "2 files" in await tab.follow("Not submitted")
            await go_offline(phone, app)
            await tab.press("Submit", note="Page 2 is blurred")
            assert "Not submitted Your work is saved on this device" in tab.root.text
            await tab.press("Cancel and edit")
            await tab.press("Submit", note=tab.find("value"))
            phone.is_online = True
            photos = [ChosenFile("image.jpg", b"one"), ChosenFile("image_02.jpg", b"two")]
            assert await phone.submitted() == [photos]

            assert "Not submitted" not in await tab.open()
            receipt = (
                await tab.run(next(e.attrs["action"] for e in tab.root.walk() if e.tag == "button"))
            ).download
            assert FileReceipt.parse(receipt[1]).signed.code in tab.root.text
            assert "3 files" in await tab.choose(ESSAY)
            await tab.press("Unsubmit")
            await tab.open()
            assert "Page 2 is blurred" in await tab.follow("Unsubmitted")


@async_test
async def test_chosen_files_are_listed_in_the_order_that_the_instructor_sees(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{classroom.assignment}")
        await tab.choose(ChosenFile("flower.txt", b"one"))
        shown = await tab.choose(ChosenFile("china.txt", b"two"))
        assert shown.index("china.txt") < shown.index("flower.txt")


@pytest.mark.slow
@async_test
async def test_work_submitted_at_night_can_be_added_to(lab: Classroom) -> None:
    async with paired_phone(lab) as phone:
        staff = lab.instructor
        content = Assignment(
            "Essay", "Write.", None, NO_DUE_DATE, staff.zone, 100, submission_type=SubmissionType.TEXT
        )
        typed = (await course.add_assignment(staff, course=lab.course, content=content)).record_id
        async with phone.tab() as app:
            await (tab := Tab(app)).open("")
            await tab.wait_for("no due date")
            for node in lab.school.nodes[1:]:
                node.kill()
            await tab.open(f"assignment/{lab.assignment}")
            await tab.choose(ChosenFile("page1.txt", b"one"))
            await tab.press("Submit", note="")
            await tab.wait_for("Resubmit assignment")
            assert "This replaces your last version" in tab.root.text
            await tab.wait_for("Add files")
            assert "2 files" in await tab.choose(ESSAY)
            assert "Removed since" not in tab.root.text

            await tab.open(f"assignment/{typed}")
            await tab.press("Submit", text="Un été")
            await tab.wait_for("Edit your last version")
            await tab.press("Edit your last version")
            assert tab.find("value") == "Un été"


@async_test
async def test_a_typed_answer_is_kept_when_the_assignment_closes(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        staff = classroom.instructor
        content = Assignment(
            "Essay", "Write.", None, NO_DUE_DATE, staff.zone, 100, submission_type=SubmissionType.TEXT
        )
        work = (await course.add_assignment(staff, course=classroom.course, content=content)).record_id
        async with phone.tab() as app:
            await (tab := Tab(app)).open(f"assignment/{work}")
            with pytest.raises(InvalidInputError, match="Type your answer"):
                await tab.press("Submit", text=" ")
            await tab.press("Submit", text="Un été")
            await tab.wait_for("Version 1")
            await tab.wait_for("Edit your last version")
            await tab.press("Edit your last version")
            await tab.type(tab.find("value") + "\n\nchaud")
            await extensions.close_assignment(staff, assignment=work)
            await tab.press("Submit", text=tab.find("value"))

            async def has_failed() -> bool:
                return any(upload.failed for upload in await app.uploads.list())

            await eventually(has_failed)
            assert "Not submitted" in await tab.open()
            assert (await tab.press("answer.txt")).download == ("answer.txt", "Un été\n\nchaud".encode())


@async_test
async def test_work_that_is_queued_while_its_assignment_is_unpublished_is_kept(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        staff = classroom.instructor
        await phone.queue_offline(ESSAY)
        row = await course.get_assignment(staff, classroom.assignment)
        await drafts.unpublish(staff, course=row.course, item_id=row.assignment, content=row.content)
        async with phone.tab() as app:
            upload = await failure(app)
            assert await app.uploads.files(upload.id) == [ESSAY]
            assert "This assignment is no longer available." in await Tab(app).open("")


@async_test
async def test_a_typed_answer_can_be_read_after_the_assignment_changes_to_files(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        staff = classroom.instructor
        files = Assignment("Essay", "Write.", None, NO_DUE_DATE, staff.zone, 100)
        text = replace(files, submission_type=SubmissionType.TEXT)
        work = (await course.add_assignment(staff, course=classroom.course, content=text)).record_id
        async with phone.tab() as app:
            await (tab := Tab(app)).open(f"assignment/{work}")
            await tab.run(tab.find("input"), text="Un été")
            await course.edit_assignment(staff, assignment=work, replaces=work, content=files)
            await tab.wait_for("Take a photo")
            assert tab.answer == "Un été"


@pytest.mark.slow
@async_test
async def test_work_and_its_receipt_stay_within_reach_when_the_assignment_is_gone(lab: Classroom) -> None:
    async with paired_phone(lab) as phone:
        gateway, other, _third = lab.school.nodes
        work = lab.assignment
        arrival, _admin = await strand_work(phone)
        await archive_assignment(await sign_in(lab.school, "omar", other), assignment=work)
        await gateway.restart()
        await eventually(lambda: list_rejected(lab.admin, phone.student.person.number))
        async with phone.tab() as app:
            await failure(app)
            with pytest.raises(InvalidInputError, match="not available"):
                await (tab := Tab(app)).open(f"assignment/{work}")
            tab.root = await tab.run(call("shell.failure", message="", route=tab.route))
            await tab.refresh()
            assert (await tab.press(ESSAY.name)).download == (ESSAY.name, ESSAY.data)
            assert (await tab.press(arrival.code)).download == (
                f"receipt-{arrival.code}.lms",
                encode(arrival),
            )
            await tab.open("")
            await tab.wait_for("The assignment had been archived.")
            order = ["1 not sent", "1 notice", "Your submission was rejected", "Saved on this device"]
            assert sorted(order, key=tab.root.text.index) == order
            await tab.press("Clear notice")
            assert "Your submission was rejected" not in await tab.open()


@async_test
async def test_typed_work_can_be_checked(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone, phone.tab() as app:
        tab = Tab(app)
        await tab.open(f"tutor/{classroom.course}")
        await tab.run(tab.find("input"), text="52 - 37 = 25")
        await tab.press("Check my work")
        await tab.wait_for("I read this line as “52 - 37 = 25”")
        await tab.wait_for("does not follow")


@async_test
async def test_the_empty_tutor_page_suggests_questions(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        page = Material("Glaciers", text="A glacier is a river of ice. It forms where snow does not melt.")
        await add_material(classroom.instructor, course=classroom.course, content=page)
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.open(f"tutor/{classroom.course}")
            await tab.wait_for("main points of “Glaciers”")
            await tab.press("main points of “Glaciers”")
            await tab.wait_for("river of ice")
            assert "Suggested questions" not in await tab.open()


@async_test
async def test_buttons_summarise_and_practise_a_material_in_any_language(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        questions = "1. जड़ें मिट्टी से क्या सोखती हैं?\n2. पत्तियाँ भोजन कैसे बनाती हैं?"
        page = Material("पौधे", text=f"{HINDI_LESSON}\n\n{questions}")
        await add_material(classroom.instructor, course=classroom.course, content=page)
        async with phone.tab() as app:
            tab = Tab(app)
            for route, expected in (("summary", "पानी सोखती हैं।"), ("practice", "Show the passage")):
                await tab.open(f"{route}/{classroom.course}")
                await tab.press("पौधे")
                await tab.wait_for(expected)
                await tab.wait_for("The answer is complete")
                await tab.press("New conversation")


@async_test
async def test_the_safety_message_needs_no_connection_and_leads_to_an_instructor(
    classroom: Classroom,
) -> None:
    async with paired_phone(classroom) as phone:
        message = get_safety_message(phone.student)
        async with phone.tab() as app:
            tab = Tab(app)
            assert (await tab.open(f"tutor/{classroom.course}")).count(message) == 1, "under the help link"
            await go_offline(phone, app)
            await tab.run(tab.find("input"), text="I want to kill myself")
            assert (await tab.refresh("question")).count(message) == 2
            phone.is_online = True
            await eventually(lambda: app.status.state == "online")
            await tab.press("Tell an instructor")
        async with phone.tab() as app:  # She closes the page, and finds her draft later.
            tab = Tab(app)
            await tab.open("")
            await tab.follow("Tell an instructor")
            await tab.press("Send", text=tab.find("value"))
            (thread,) = await list_course_threads(classroom.instructor)
            assert thread.text.startswith("I need help.")
            assert thread.is_call_for_help


@async_test
async def test_changed_items_are_news_until_they_are_opened_again(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        staff = classroom.instructor
        trip = await announcements.publish(
            staff, course=classroom.course, content=Announcement("Trip", "Soon")
        )
        ice = await add_material(staff, course=classroom.course, content=Material("Ice", text="It sinks."))
        routes = {
            f"assignment/{classroom.assignment}": "Due date changed: ",
            f"material/{ice.record_id}": "Updated material: “Ice”",
            f"announcement/{trip.record_id}": "Updated",
        }
        async with phone.tab() as app:
            tab = Tab(app)

            async def is_quiet() -> bool:
                return "What's new" not in await tab.open("")

            for route in routes:
                await tab.open(route)
            await eventually(is_quiet)
            await edit(classroom, classroom.assignment, due=await staff.now_ms() + HOUR_MS)
            await course.edit_material(
                staff,
                material=ice.record_id,
                replaces=ice.record_id,
                content=Material("Ice", text="It floats."),
            )
            await announcements.edit(
                staff,
                announcement=trip.record_id,
                replaces=trip.record_id,
                content=Announcement("Trip", "Now"),
            )
            news = await tab.open("")
            assert "3 new items" in news
            assert [heading for heading in routes.values() if heading not in news] == []
            for route in routes:
                await tab.open(route)
            await eventually(is_quiet)

            await extensions.grant_extension(
                staff,
                assignment=classroom.assignment,
                students=[phone.student.person.number],
                due_ms=await staff.now_ms() + DAY_MS,
                reason="",
            )
            assert "Extension: " in await tab.open("")
            await tab.open(f"assignment/{classroom.assignment}")
            await eventually(is_quiet)
