"""Class discussions on the web page: natively against a real gateway, and in Chromium."""

from pathlib import Path

import pytest
from msgspec.structs import replace
from playwright.async_api import Page, expect

from lms_desktop.client.audit.erasure import erase, find_personal_content
from lms_desktop.client.batch import wait_for_all
from lms_desktop.client.courses import course
from lms_desktop.client.discussions import moderation
from lms_desktop.client.discussions.topics import load_discussion, prepare_post, write_post
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.school.courses.assignments import TopicMode
from lms_desktop.school.discussions.listing import POSTS_PER_PAGE, list_unread_topic_replies
from lms_desktop.school.discussions.posts import TopicPost
from lms_desktop.web.elements import call
from tests.e2e.lab import DAY_MS, Classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.courses.discussions import add_topic, texts, topic_content
from tests.support.polling import eventually
from tests.web.chromium import open_phone, see, tap, wait_until_cached
from tests.web.phone import paired_phone
from tests.web.slow_line import open_line
from tests.web.tab import Tab, go_offline, lose_confirmation

WIDTH = 360
HAS_TWO_AUTOSAVES = """async (assignment) => {
    const { call } = await import("./runtime.js");
    return (await call("discussions.saved_text", { assignment })).children.length === 2;
}"""


async def start_topic(room: Classroom, **fields: object) -> int:
    topic = await add_topic(room, **fields)
    await Rewrapper(room.instructor).run()
    return topic


async def post(author: Session, topic: int, text: str, parent: int | None = None) -> int:
    return (await write_post(author, assignment=topic, text=text, parent=parent)).record_id


@async_test
async def test_each_mode_says_who_can_read_a_post(classroom: Classroom) -> None:
    staff = classroom.instructor
    classmate = classroom.students[1]
    async with paired_phone(classroom) as phone:
        approved = await start_topic(classroom, topic_mode=TopicMode.APPROVE_FIRST)
        revealed = await start_topic(classroom, topic_mode=TopicMode.HIDDEN_UNTIL_REVEALED)
        async with phone.tab() as app:
            tab = Tab(app)
            for topic, mode, status in (
                (approved, "once staff have approved it", "Waiting for approval"),
                (revealed, "until an instructor reveals them all", "Not revealed yet"),
            ):
                await post(classmate, topic, "Theirs")
                assert mode in await tab.open(f"assignment/{topic}")
                await tab.press("Write a post", text="Mine")
                assert status in tab.root.text
                assert "Theirs" not in tab.root.text
            await moderation.reveal_posts(staff, assignment=revealed)
            await tab.wait_for("Theirs")

            content = await find_personal_content(classroom.admin, person=classmate.person.number)
            await erase(classroom.admin, entries=content.own, reason="Asked", person=classmate.person.number)
            await tab.wait_for("erased by an administrator")
            assert "Theirs" not in tab.root.text


@async_test
async def test_a_student_without_the_key_or_the_right_to_post_is_told_why(classroom: Classroom) -> None:
    staff = classroom.instructor
    async with paired_phone(classroom) as phone:
        student = phone.student.person.number
        await course.unenrol(staff, course=classroom.course, student=student)
        topic = await start_topic(classroom)
        question = await post(staff, topic, "Who starts?")
        await course.enrol(staff, course=classroom.course, students=(student,))
        async with phone.tab() as app:
            tab = Tab(app)
            assert "once an instructor has signed in" in await tab.open(f"assignment/{topic}")
            await Rewrapper(staff).run()
            await tab.wait_for("Who starts?")

            await tab.run(call("shell.save_autosave", name=f"topic/{topic}/reply/{question}"), text="I do")
            await moderation.set_muted(staff, assignment=topic, student=student, muted=True)
            with pytest.raises(CommandRejectedError, match="muted"):
                await tab.press("Write a post", text="Too late")
            await tab.wait_for("This was not posted")
            for text in ("You can still read it", "Too late", "have not postedI do"):
                assert text in tab.root.text
            await moderation.set_muted(staff, assignment=topic, student=student, muted=False)
            await tab.open()
            await tab.press("Reply to", text="I do")
            assert "have not posted" not in tab.root.text

            await moderation.set_hidden(staff, assignment=topic, posts=[question], hidden=True)
            await moderation.set_locked(staff, assignment=topic, locked=True)
            await tab.wait_for("This discussion is locked")
            assert "This post was hidden by staff." in tab.root.text
            assert not any(each.tag == "form" for each in tab.root.walk())
            yesterday = await staff.now_ms() - DAY_MS
            content = replace(topic_content(staff.zone), due=yesterday, closes=yesterday)
            closed = (await course.add_assignment(staff, course=classroom.course, content=content)).record_id
            assert "This discussion is locked" in await tab.open(f"assignment/{closed}")


@async_test
async def test_a_post_survives_a_lost_confirmation_once_and_its_grade_is_shown(classroom: Classroom) -> None:
    staff = classroom.instructor
    async with paired_phone(classroom) as phone:
        topic = await start_topic(classroom)
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.open(f"course/{classroom.course}")
            await tab.follow("Later school days")
            await tab.run(tab.find("input"), text="Yes")
            await go_offline(phone, app)
            assert "Yes" in (await tab.run(call("discussions.saved_text", assignment=topic))).text
            phone.is_online = True
            await eventually(lambda: app.status.state == "online")
            await lose_confirmation(app, tab.press("Write a post", text="Yes"))
        await eventually(lambda: texts(staff, topic))
        phone.is_online = True
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.open(f"assignment/{topic}")
            await tab.press("Write a post", text="Yes")
            assert await texts(staff, topic) == ["Yes"]
            assert [key for key in phone.storage if "/topic/" in key] == []

            row = (await load_grading_list(staff, assignment=topic)).rows[0]
            await save_grade_draft(staff, assignment=topic, row=row, points=800, feedback="Say why.")
            await release_grades(staff, preview=await preview_release(staff, assignment=topic))
            assert "View grade" in await tab.open(f"assignment/{topic}")
            details = await load_assignment_details(classroom.students[0], assignment=topic)
            assert details.deadline.status.has_unread_grade, "that screen only links to the grade"
            await tab.open("grades")
            text = await tab.follow("Later school days")
            assert text.index("8 of 10") < text.index("Say why.") < text.index("Yes")


@async_test
async def test_a_post_at_night_waits_at_school_and_is_added_once(lab: Classroom) -> None:
    server, *others = lab.school.nodes

    async def is_night() -> bool:
        return not (await server.status()).quorum

    async with paired_phone(lab) as phone:
        topic = await start_topic(lab)
        async with phone.tab() as app:
            tab = Tab(app)
            await tab.open(f"posts/{topic}/0")
            for node in others:
                node.kill()
            await eventually(is_night)
            await lose_confirmation(app, tab.press("Write a post", text="Yes"))
            assert "will be posted later" in (await tab.press("Write a post", text="Yes")).message
            assert (await tab.open()).count("Waiting to syncYes") == 1
            await others[0].restart()
            await tab.wait_for("Edit")
            assert await texts(lab.instructor, topic) == ["Yes"]


async def fill_topic(staff: Session, topic: int, count: int) -> None:
    build = await prepare_post(staff, TopicPost, topic, None, "Sleep matters more than an early start. " * 5)
    writes = await staff.send_batch([(build, "Post")] * count)
    await wait_for_all(staff, [("", write) for write in writes])
    pages = count // POSTS_PER_PAGE

    async def is_complete() -> bool:
        return (await load_discussion(staff, assignment=topic)).pages >= pages

    await eventually(is_complete)


async def check_width(page: Page) -> None:
    assert await page.evaluate("document.documentElement.scrollWidth") <= WIDTH, "no sideways scrolling"


@pytest.mark.slow
@async_test
async def test_a_student_takes_part_in_a_long_discussion_on_a_slow_phone(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    staff = classroom.instructor
    student, classmate = classroom.students

    async def has_read_replies() -> bool:
        return not await student.query(list_unread_topic_replies, student.person.number)

    topic = await start_topic(classroom)
    first = await post(classmate, topic, "<b>No.</b> " + "Buses" * 20 + "\n" * 30 + "The end")
    await fill_topic(staff, topic, 1_000)
    viewport = {"width": WIDTH, "height": 740}
    async with (
        open_line(gateway.port) as line,
        open_phone(tmp_path / "profile", viewport=viewport) as phone,
    ):
        await enable_gateway(classroom.admin, line.url)
        page = await phone.new_page()
        await page.goto((await offer_pairing(student, label="Phone")).url)
        await see(page, "Later school days")
        await wait_until_cached(page)
        line.is_slow = True
        await tap(page, "Later school days")
        await see(page, "Page 1 of 26")
        await expect(page.get_by_role("article")).to_have_count(POSTS_PER_PAGE)
        await check_width(page)

        card = page.locator(f"#post{first}")
        await expect(card).to_contain_text("<b>No.</b>")
        await card.get_by_text("Reply", exact=True).click()
        await card.get_by_role("textbox").fill("Buses can change.")
        await page.get_by_label("Write a post").fill("Yes, for our sleep.")
        await check_width(page)
        await eventually(lambda: page.evaluate(HAS_TWO_AUTOSAVES, str(topic)))
        address = page.url
        await page.close()
        page = await phone.new_page()
        await page.goto(address)
        card = page.locator(f"#post{first}")
        await expect(card.get_by_role("textbox")).to_have_value("Buses can change.")
        await card.get_by_role("button", name="Post", exact=True).click()
        reply = page.locator("article.reply")
        await expect(reply).to_be_focused()
        await expect(reply).to_be_in_viewport()
        await reply.get_by_text("Edit", exact=True).click()
        await reply.get_by_role("textbox").fill("Bus times can change.")
        await reply.get_by_role("button", name="Save").click()
        await expect(reply).to_contain_text("(edited)")
        await expect(reply.get_by_role("textbox")).to_be_hidden()
        await card.locator("summary", has_text="Report post").click()
        await check_width(page)
        await card.get_by_role("button", name="Report post", exact=True).click()
        await expect(card).to_contain_text("You reported this")
        reported, edited, *_others = (await load_discussion(staff, assignment=topic)).posts
        assert (reported.row.reporters, edited.text) == ((student.person.name,), "Bus times can change.")

        await page.locator("form.card").get_by_role("button", name="Post").click()
        await see(page, "Page 26 of 26")
        own = page.locator("article.own")
        await expect(own).to_contain_text("Yes, for our sleep.")
        await tap(page, "Previous page")
        await see(page, "Page 25 of 26")
        await check_width(page)
        await tap(page, "To do")
        mine = (await load_discussion(classmate, assignment=topic, page=25)).posts[-1]
        await post(classmate, topic, "I agree now.", mine.row.post)
        await tap(page, "replied to your post")
        await expect(reply).to_contain_text("I agree now.")
        await expect(reply).to_be_in_viewport()
        await eventually(has_read_replies)
        await expect(reply).to_contain_text("New reply")
        await check_width(page)
