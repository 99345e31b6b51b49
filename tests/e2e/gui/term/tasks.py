"""What teachers and students do again and again."""

from collections.abc import Mapping
from datetime import date, datetime, time

from playwright.async_api import Page, expect

from lms_desktop.school.attendance.attendance import Mark
from tests.e2e.gui.term.desk import Desk
from tests.e2e.gui.term.story import Story
from tests.support.polling import eventually
from tests.views.attendance.grid_buttons import button_centre
from tests.web.chromium import see, tap

MIA = "Mia Larsen"
YUSUF = "Yusuf Demir"
HISTORY = "History"
SCIENCE = "Science"
FORM = "8B"

TYPED = "A typed answer"
NOTHING = "Nothing"


def december(day: int) -> date:
    """Return a day of the term's last month. The 6th and the 13th are Mondays."""
    return date(2027, 12, day)


REGISTER: Mapping[date, Mapping[str, Mark]] = {
    december(6): {},
    december(7): {YUSUF: Mark.ABSENT},
    december(8): {YUSUF: Mark.ABSENT},
    december(9): {},
    december(10): {MIA: Mark.LATE},
    december(13): {YUSUF: Mark.LATE},
    december(14): {},
    december(15): {},
    december(16): {MIA: Mark.EXCUSED},
    december(17): {},
}
"""Who is not simply present in each of the ten History lessons."""


async def begin_day(story: Story, day: date) -> Desk:
    """Skip to a school day's morning, on which Omar takes attendance in History. Return his window."""
    await story.advance_to(datetime.combine(day, time(9)))
    omar = await story.sit_down("omar")
    await take_history_attendance(omar, day)
    await omar.wait_for_text("Attendance saved.")
    return omar


async def take_history_attendance(omar: Desk, day: date) -> None:
    """Go from the dashboard to today's lesson, and mark it as in `REGISTER`."""
    await omar.choose_from_menu("dashboard.attendance", HISTORY)
    await mark_lesson(omar, REGISTER[day])


async def mark_lesson(teacher: Desk, exceptions: Mapping[str, Mark]) -> None:
    """Mark everyone in the open lesson as present, then the exceptions, and save."""
    await teacher.click("lesson.all_present")
    grid = teacher.page.grid
    names = [entry.name for entry in grid.entries]
    for name, mark in exceptions.items():
        await teacher.click_at(grid.viewport(), button_centre(grid, names.index(name), mark))
    await teacher.click("lesson.save")


async def set_work(
    teacher: Desk, course: str, title: str, due: date, submits: str, points: int = 0, category: str = ""
) -> None:
    """Publish an assignment that is due at 17:00. Without `points`, it is ungraded."""
    await teacher.open_course(course)
    await teacher.choose_from_menu("course.add", "Assignment")
    await teacher.open_tab("coursework.tab_bar", "Settings")
    await teacher.choose("coursework.submission_type", submits)
    await fill_details(teacher, title, due, points, category)
    await publish(teacher)


async def fill_details(teacher: Desk, title: str, due: date, points: int, category: str) -> None:
    """Fill in the Details tab of the open editor."""
    await teacher.open_tab("coursework.tab_bar", "Details")
    await teacher.fill("coursework.title", title)
    await teacher.set_date("coursework.due", due)
    if points:
        await teacher.choose("coursework.grading", "Points")
        await teacher.fill("coursework.points", str(points))
    if category:
        await teacher.choose("coursework.category", category)


async def publish(teacher: Desk) -> None:
    """Publish the item in the open editor."""
    await teacher.click("coursework.ok")
    await eventually(lambda: teacher.page.work.row, "the published item")


async def submit_at_school(student: Desk, course: str, title: str, answer: str) -> None:
    """Type an answer and submit it."""
    await student.open_item(course, title)
    await student.fill("submission.answer", answer)
    await student.click("submission.submit_answer")
    await student.wait_for_text("RECEIPT")


async def open_on_phone(story: Story, course: str, title: str) -> Page:
    """Open an item from its course's plan on Yusuf's phone."""
    page = await story.pick_up_phone()
    for link in ("Courses", course, title):
        await tap(page, link)
        await expect(page.get_by_role("heading", level=1)).to_contain_text(link)
    return page


async def submit_on_phone(story: Story, course: str, title: str, answer: str) -> Page:
    """Type an answer on Yusuf's phone and submit it."""
    page = await open_on_phone(story, course, title)
    await page.get_by_label("Your answer").fill(answer)
    await page.get_by_role("button", name="Submit", exact=True).click()
    await see(page, "Version 1")
    return page


async def enter_grades(teacher: Desk, course: str, title: str, points: Mapping[str, str]) -> None:
    """Open an item's grading page, and enter each student's points as a draft."""
    await teacher.open_item(course, title)
    await teacher.click("coursework.grade")
    for name, text in points.items():
        await teacher.select_row(teacher.page.list, name)
        await teacher.fill("grading.points", text)


async def grade(teacher: Desk, course: str, title: str, points: Mapping[str, str]) -> None:
    """Enter grades and release them."""
    await enter_grades(teacher, course, title, points)
    await teacher.click("grading.release")
    await teacher.wait_for_text(f"{len(points)} will be released now")
    await teacher.confirm("release")
