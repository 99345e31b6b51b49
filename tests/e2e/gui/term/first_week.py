"""6 to 10 December: Yusuf falls behind, and his teacher notices."""

from datetime import datetime

from playwright.async_api import expect

from lms_desktop.school.attendance.attendance import Mark
from tests.e2e.gui.term.desk import read_table
from tests.e2e.gui.term.story import Story
from tests.e2e.gui.term.tasks import (
    HISTORY,
    MIA,
    SCIENCE,
    YUSUF,
    begin_day,
    december,
    grade,
    mark_lesson,
    submit_at_school,
    submit_on_phone,
)
from tests.web.chromium import see, tap

REMINDER = "Your source questions were due yesterday. Can you send them tonight?"
REPLY = "Sorry, I missed two lessons. I will send them after dinner."


async def see_the_reading(story: Story) -> None:
    """Monday: both students see the reading, and have nothing to submit for it."""
    await begin_day(story, december(6))
    mia = await story.sit_down("mia")
    await mia.click("nav.calendar")
    await story.photograph("calendar", mia)
    await mia.click_text("Read chapter 4")
    await mia.wait_for_text("othing to submit")
    assert not mia.visible_widgets("submission.submit")

    page = await story.pick_up_phone()
    await see(page, "Read chapter 4")
    await story.photograph("to-do", page)
    await tap(page, "Read chapter 4")
    await see(page, "othing to submit")
    await expect(page.get_by_role("button", name="Submit")).to_have_count(0)


async def miss_the_homework(story: Story) -> None:
    """Tuesday and Wednesday: Yusuf is absent, and only Mia submits the homework."""
    await begin_day(story, december(7))
    mia = await story.sit_down("mia")
    await submit_at_school(mia, HISTORY, "Source questions", "Livy wrote two centuries later.")

    omar = await begin_day(story, december(8))
    await story.photograph("attendance", omar)
    helen = await story.sit_down("helen")
    await helen.click("dashboard.attendance")
    await mark_lesson(helen, {YUSUF: Mark.ABSENT})
    await helen.wait_for_text("Attendance saved.")


async def send_a_reminder(story: Story) -> None:
    """Thursday: a reminder goes to those who have not submitted, and Yusuf replies from his phone."""
    omar = await begin_day(story, december(9))
    await omar.open_item(HISTORY, "Source questions")
    await omar.open_tab("coursework.tab_bar", "Submissions")
    statuses = read_table(await omar.find("submission_list.table"))
    assert [(name, status) for name, _username, status, *_rest in statuses] == [
        (MIA, "Submitted"),
        (YUSUF, "Missing"),
    ]
    await omar.click("submission_list.remind")
    await omar.fill("new_message.text", REMINDER)
    await story.photograph("reminder", omar)
    await omar.confirm("new_message")
    await omar.wait_for_text("Message sent to 1 student.")

    page = await story.pick_up_phone()
    await see(page, "Omar Haddad sent you a message")
    await expect(page.locator("#screen")).not_to_contain_text("Read chapter 4")
    await tap(page, "Omar Haddad sent you a message")
    await see(page, REMINDER)
    await page.get_by_label("Your reply").fill(REPLY)
    await tap(page, "Send")
    await expect(page.locator("article.own")).to_contain_text(REPLY)
    await story.photograph("reply", page)

    mia = await story.sit_down("mia")
    await mia.click("nav.questions")
    await mia.wait_for_text("No messages yet")


async def follow_up(story: Story) -> None:
    """Thursday: Needs attention names only Yusuf. His page leads to his reply."""
    reasons = "1 overdue  ·  absent 2 of the last 4 lessons"  # The reading is past its date too.
    omar = await story.sit_down("omar")
    await omar.click("nav.instructor")
    await omar.wait_for_text(f"History: {reasons}")
    await story.photograph("needs-attention", omar)
    await omar.click("dashboard.attention.all")
    assert read_table(omar.page.table) == [[YUSUF, HISTORY, reasons]]
    await omar.click("header.back")
    await omar.click_text(f"{YUSUF}. History")
    await omar.wait_for_text(f"Needs attention: {reasons}")
    await omar.wait_for_text("Present: 2  ·  Absent: 2")
    await omar.wait_for_text("Source questions")
    assert "Read chapter 4" not in omar.texts()
    await story.photograph("student-page", omar)
    await omar.click_text(REPLY)
    await omar.wait_for_text(REMINDER)
    await story.photograph("thread", omar)


async def submit_late(story: Story) -> None:
    """Thursday night and Friday: Yusuf submits 26 hours late, and the week's work is graded."""
    await story.advance_to(datetime(2027, 12, 9, 19))
    page = await submit_on_phone(story, HISTORY, "Source questions", "Polybius was an eyewitness.")
    await story.photograph("late-work", page)
    await submit_on_phone(story, SCIENCE, "Lab report", "The salt dissolved faster in warm water.")

    omar = await begin_day(story, december(10))
    mia = await story.sit_down("mia")
    await submit_at_school(mia, SCIENCE, "Lab report", "Stirring halved the time.")
    await grade(omar, SCIENCE, "Lab report", {MIA: "21", YUSUF: "23"})
    await grade(omar, HISTORY, "Source questions", {MIA: "17", YUSUF: "18"})
    await story.photograph("late-penalty", omar)


STEPS = (see_the_reading, miss_the_homework, send_a_reminder, follow_up, submit_late)
