"""13 to 16 December: a power cut, a debate, an exemption and an extension."""

import asyncio
from datetime import date, datetime

from playwright.async_api import Locator, Page, expect

from lms_desktop.views.discussions.post_text import PostText
from tests.e2e.gui.term.desk import Desk, read_table
from tests.e2e.gui.term.story import Story
from tests.e2e.gui.term.tasks import (
    HISTORY,
    MIA,
    SCIENCE,
    YUSUF,
    begin_day,
    december,
    enter_grades,
    fill_details,
    grade,
    mark_lesson,
    open_on_phone,
    publish,
    submit_at_school,
    submit_on_phone,
    take_history_attendance,
)
from tests.support.polling import eventually
from tests.web.chromium import see, tap

DEBATE = "Was Caesar a tyrant?"
MIAS_POST = "Yes. He made himself dictator for life."
YUSUFS_POST = "No. He pardoned his enemies and gave land to the poor."
MIAS_REPLY = "A pardon is what a king gives."
RUDE_REPLY = "Only an idiot would think that."


async def lose_the_quorum(story: Story) -> None:
    """Monday: attendance is taken while two of the three computers are off, and syncs later."""
    await story.advance_to(datetime(2027, 12, 13, 9))
    omar = await story.sit_down("omar")
    others = [story.school.node(name) for name in ("A", "C")]
    for node in others:
        await story.school.kill(node)

    async def has_no_quorum() -> bool:
        return not (await omar.session.status()).quorum

    await eventually(has_no_quorum, "the loss of the quorum")
    await take_history_attendance(omar, december(13))
    await omar.wait_for_text("Saved on this computer")
    await story.photograph("attendance-without-quorum", omar)
    await asyncio.gather(*(node.restart() for node in others))
    await story.wait_for_cluster()
    await omar.settle()
    await submit_on_phone(story, SCIENCE, "Circuits", "The bulbs are dimmer in series.")  # Mia never does.


async def exempt_a_student(story: Story) -> None:
    """Monday: Yusuf is exempt from the timeline, which was explained while he was absent."""
    omar = await story.sit_down("omar")
    await _select_student(omar, "Timeline", YUSUF)
    await omar.click("submission_list.exempt")
    await omar.fill("exemption_dialog.reason", "Absent when it was explained")
    await omar.confirm("exemption_dialog")
    await story.photograph("exemption", omar)
    mia = await story.sit_down("mia")
    await submit_at_school(mia, HISTORY, "Timeline", "509 BC: the Republic. 44 BC: the Ides of March.")


async def _select_student(teacher: Desk, title: str, name: str) -> None:
    await teacher.open_item(HISTORY, title)
    await teacher.open_tab("coursework.tab_bar", "Submissions")
    await teacher.select_row(await teacher.find("submission_list.table"), name)


async def open_the_debate(story: Story) -> None:
    """Tuesday: both students post in a graded debate, and read each other only after approval."""
    omar = await begin_day(story, december(14))
    await omar.open_course(HISTORY)
    await omar.choose_from_menu("course.add", "Discussion")
    await omar.fill("coursework.text", "Give one reason, then answer a classmate.")
    await omar.click("coursework.due.none")
    await fill_details(omar, DEBATE, december(15), 10, "Assessments")
    await omar.open_tab("coursework.tab_bar", "Settings")
    await omar.click("coursework.approve_first")
    await publish(omar)

    mia = await story.sit_down("mia")
    await mia.open_item(HISTORY, DEBATE)
    await mia.fill("discussion.text", MIAS_POST)
    await mia.click("discussion.send")
    await mia.wait_for_text("Waiting for approval")
    page = await open_on_phone(story, HISTORY, DEBATE)
    await page.get_by_label("Write a post").fill(YUSUFS_POST)
    await page.get_by_role("button", name="Post", exact=True).click()
    await expect(_card(page, YUSUFS_POST)).to_contain_text("Waiting for approval")
    await expect(page.get_by_role("article")).to_have_count(1)
    await story.photograph("held-post", page)
    await mia.settle()
    await _wait_for_posts(mia, [MIAS_POST])

    await omar.open_item(HISTORY, DEBATE)
    await _wait_for_posts(omar, [MIAS_POST, YUSUFS_POST])
    await story.photograph("posts-to-approve", omar)
    for text in (MIAS_POST, YUSUFS_POST):
        await _act_on_post(omar, text, "approve")
    await _wait_for_posts(mia, [MIAS_POST, YUSUFS_POST])


async def moderate_the_debate(story: Story) -> None:
    """Tuesday: both reply. The teacher approves a rude reply unread, Mia reports it, and he hides it."""
    mia = await story.sit_down("mia")
    await mia.open_item(HISTORY, DEBATE)
    await _act_on_post(mia, YUSUFS_POST, "reply")
    await mia.fill("topic_reply.text", MIAS_REPLY)
    await mia.confirm("topic_reply")
    page = await open_on_phone(story, HISTORY, DEBATE)
    card = _card(page, MIAS_POST)
    await card.get_by_text("Reply", exact=True).click()
    await card.get_by_role("textbox").fill(RUDE_REPLY)
    await card.get_by_role("button", name="Post", exact=True).click()
    await expect(page.locator("article.reply")).to_contain_text("Waiting for approval")

    omar = await story.sit_down("omar")
    await omar.open_item(HISTORY, DEBATE)
    everything = [MIAS_POST, RUDE_REPLY, YUSUFS_POST, MIAS_REPLY]
    await _wait_for_posts(omar, everything)
    await omar.click("discussion.approve_page")
    await omar.confirm("approve_posts")
    await _wait_for_posts(mia, everything)
    await _act_on_post(mia, RUDE_REPLY, "report")
    await mia.confirm("report_post")
    await mia.wait_for_text("You reported this")
    await omar.wait_for_text(f"Reported by {MIA}")
    await story.photograph("reported-post", omar)
    await _act_on_post(omar, RUDE_REPLY, "hide")
    await _wait_for_posts(mia, [MIAS_POST, YUSUFS_POST, MIAS_REPLY])
    await story.photograph("debate", mia)

    page = await open_on_phone(story, HISTORY, DEBATE)
    await see(page, MIAS_REPLY)
    await expect(_card(page, RUDE_REPLY)).to_contain_text("Hidden by staff")
    await story.photograph("hidden-post", page)


def _card(page: Page, text: str) -> Locator:
    return page.get_by_role("article").filter(has_text=text)


def _posts(desk: Desk) -> dict[str, str]:
    """Return the object name of each post on the page by its text, from top to bottom."""
    widgets = [widget for widget in desk.page.findChildren(PostText) if widget.isVisible()]
    widgets.sort(key=lambda widget: widget.mapToGlobal(widget.rect().topLeft()).y())
    return {widget.toPlainText(): widget.objectName().removesuffix(".text") for widget in widgets}


async def _wait_for_posts(desk: Desk, texts: list[str]) -> None:
    await eventually(lambda: list(_posts(desk)) == texts, f"the posts {texts}")


async def _act_on_post(desk: Desk, text: str, action: str) -> None:
    name = await eventually(lambda: _posts(desk).get(text), text)
    await desk.settle()
    await desk.click(f"{name}.{action}")


async def release_to_one_student(story: Story) -> None:
    """Wednesday: the debate is graded from each student's posts, and only Mia gets her grade."""
    omar = await begin_day(story, december(15))
    helen = await story.sit_down("helen")
    await helen.click("dashboard.attendance")
    await mark_lesson(helen, {})
    await helen.wait_for_text("Attendance saved.")
    await grade(omar, SCIENCE, "Circuits", {YUSUF: "12"})
    await grade(omar, HISTORY, "Timeline", {MIA: "9"})

    await enter_grades(omar, HISTORY, DEBATE, {YUSUF: "7"})
    await _wait_for_posts(omar, [YUSUFS_POST, MIAS_POST, RUDE_REPLY])
    await story.photograph("grading-posts", omar)
    await omar.select_row(omar.page.list, MIA)
    await omar.fill("grading.points", "8")
    await omar.choose_from_menu("grading.more", "Release to this student")
    await story.photograph("release-to-one", omar)
    await omar.confirm("release")

    mia = await story.sit_down("mia")
    await mia.open_item(HISTORY, DEBATE)
    await mia.wait_for_text("8 of 10")
    page = await story.pick_up_phone()
    await tap(page, "Grades")
    await see(page, "12 / 15")  # released a moment ago, so the page is current
    await expect(page.get_by_role("link", name=DEBATE)).not_to_contain_text("7 / 10")
    await story.photograph("grade-not-released", page)


async def extend_past_the_term(story: Story) -> None:
    """Thursday: Mia is ill and gets until January for her essay. Yusuf submits his, and gets both grades."""
    omar = await begin_day(story, december(16))
    await _select_student(omar, "Essay", MIA)
    await omar.click("submission_list.extend")
    await omar.set_date("extension_dialog.due", date(2028, 1, 4))
    await omar.fill("extension_dialog.reason", "Ill")
    await story.photograph("extension", omar)
    await omar.confirm("extension_dialog")
    mias_row, _yusufs_row = read_table(await omar.find("submission_list.table"))
    assert "4 Jan" in mias_row[4], mias_row

    await submit_on_phone(story, HISTORY, "Essay", "The Republic fell because armies obeyed their generals.")
    await grade(omar, HISTORY, "Essay", {YUSUF: "37.5"})
    await omar.open_item(HISTORY, DEBATE)
    await omar.click("coursework.grade")
    await omar.click("grading.release")
    await omar.wait_for_text("1 will be released now")
    await omar.confirm("release")
    page = await story.pick_up_phone()
    await tap(page, "Grades")
    await expect(page.get_by_role("link", name=DEBATE)).to_contain_text("7 / 10")


STEPS = (
    lose_the_quorum,
    exempt_a_student,
    open_the_debate,
    moderate_the_debate,
    release_to_one_student,
    extend_past_the_term,
)
