"""17 December and 3 January: report cards, which must match these totals.

History weights Homework at 40% and Assessments at 60%. The reading is ungraded, and the map test
is in Spring.

    Mia     Homework     (17 + 9) / (20 + 10)     = 86.667%
            Assessments  8 / 10                   = 80%       her essay is not due yet
            Total        0.4 × 86.667 + 0.6 × 80  = 82.67% (B)
    Later   Assessments  (8 + 48) / (10 + 50)     = 93.333%   the essay is on time, and counts in Autumn
            Total        0.4 × 86.667 + 0.6 × 93.333 = 90.67% (A)
    Yusuf   Homework     (18 - 4) / 20            = 70%       26 hours late: 2 days × 10% × 20 points;
                                                              exempt from the timeline
            Assessments  (7 + 37.5) / (10 + 50)   = 74.167%
            Total        0.4 × 70 + 0.6 × 74.167  = 72.5% (C)

Science adds up points, and counts missing work as zero.

    Mia     (21 + 0) / (25 + 15)  = 52.5%
    Yusuf   (23 + 12) / (25 + 15) = 87.5%

History's attendance is in `tasks.REGISTER`. The tutor group met on two Wednesdays.
"""

import asyncio
import shutil
from datetime import datetime
from pathlib import Path

import pytest
from pypdf import PdfReader
from PySide6.QtCore import QPoint

from lms_desktop.client.attendance.register import load_register
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.grading.grading_list import load_grading_list, open_submission
from lms_desktop.client.session import Session
from lms_desktop.school.courses.assignments import list_assignments
from tests.e2e.gui.term.desk import Desk, read_table
from tests.e2e.gui.term.story import Story
from tests.e2e.gui.term.tasks import (
    FORM,
    HISTORY,
    MIA,
    SCIENCE,
    YUSUF,
    begin_day,
    december,
    grade,
    submit_at_school,
)
from tests.e2e.lab import Classroom
from tests.support.courses.discussions import crack_posts
from tests.support.polling import eventually
from tests.views.runner import visible_text
from tests.web.chromium import see, tap

MIAS_CARD = """
    Harbour School Report card Autumn (2027–28)
    Student: Mia Larsen Class: 8B
    Dates: 16 August 2027 to 17 December 2027
    Attendance: Attended 2 of 2 lessons
    History Omar Haddad {history} 9/9 Argues from the sources.
    Science Omar Haddad 52.5% – Careful in the lab, but one task is missing. · 1 missing assignment
    Mean {mean}
    Class teacher's comment A strong term, Mia.
"""
YUSUFS_CARD = """
    Harbour School Report card Autumn (2027–28)
    Student: Yusuf Demir Class: 8B
    Dates: 16 August 2027 to 17 December 2027
    Attendance: Attended 1 of 2 lessons, 1 unexcused absence
    History Omar Haddad 72.5% (C) 8/10 Caught up well. Be polite in debates.
    Science Omar Haddad 87.5% – Explains his results clearly.
    Mean 80%
    Class teacher's comment Please come to every lesson.
"""


async def issue_history(story: Story) -> None:
    """The last day: History is issued, and the head of year sees that Science is missing."""
    omar = await begin_day(story, december(17))
    await omar.open_course(HISTORY, "Attendance")
    await story.photograph("attendance-totals", omar)
    await omar.open_course(HISTORY, "Gradebook")
    await omar.choose("gradebook.term", "Autumn")
    await story.photograph("gradebook", omar)
    comments = {MIA: "Argues from the sources.", YUSUF: "Caught up well. Be polite in debates."}
    await _write_comments(omar, HISTORY, comments)
    await story.photograph("term-grades", omar)
    await _issue(omar, "2 go to 8B (Helen Berg).")

    helen = await _open_cards(story)
    await helen.wait_for_text("Grades are missing from Science (Omar Haddad).")
    assert read_table(helen.page.table) == [
        [MIA, "Not signed", "82.67% (B)", "Missing"],
        [YUSUF, "Not signed", "72.5% (C)", "Missing"],
    ]
    await story.photograph("missing-subject", helen)


async def _write_comments(teacher: Desk, course: str, comments: dict[str, str]) -> None:
    await teacher.open_course(course, "Gradebook")
    await teacher.click("gradebook.term_grades")
    for name, comment in comments.items():
        await teacher.select_row(teacher.page.table, name)
        await teacher.fill("term_grades.comment", comment)


async def _issue(teacher: Desk, recipients: str) -> None:
    await teacher.click("term_grades.issue")
    await teacher.wait_for_text(recipients)
    await teacher.confirm("issue_grades")
    assert _statuses(teacher) == ["Up to date", "Up to date"]


def _statuses(teacher: Desk) -> list[str]:
    return [row[-1] for row in read_table(teacher.page.table)]


async def _open_cards(story: Story) -> Desk:
    helen = await story.sit_down("helen")
    await helen.open_course(FORM, "Report cards")
    return helen


async def sign_cards(story: Story) -> None:
    """The last day: Science is issued, and the head of year signs, saves and releases the cards."""
    omar = await story.sit_down("omar")
    comments = {MIA: "Careful in the lab, but one task is missing.", YUSUF: "Explains his results clearly."}
    await _write_comments(omar, SCIENCE, comments)
    await _issue(omar, "2 go to 8B (Helen Berg).")

    helen = await _open_cards(story)
    assert "Grades are missing" not in helen.texts()
    for name, comment in {MIA: "A strong term, Mia.", YUSUF: "Please come to every lesson."}.items():
        await helen.select_row(helen.page.table, name)
        await helen.fill("report_cards.comment", comment)
    await _save_and_release(helen, story.folder / "december")
    await story.photograph("released-cards", helen)
    _check_card(_saved_card(story, "december", "mia"), MIAS_CARD.format(history="82.67% (B)", mean="67.59%"))
    _check_card(_saved_card(story, "december", "yusuf"), YUSUFS_CARD)


async def _save_and_release(helen: Desk, folder: Path) -> None:
    await asyncio.to_thread(folder.mkdir)
    await helen.choose_from_menu("report_cards.output", "Save as PDF")
    await helen.choose_file(folder)
    await helen.confirm("sign_cards")
    await helen.click("report_cards.release")
    await helen.confirm("sign_cards")
    assert [row[1] for row in read_table(helen.page.table)] == ["Released", "Released"]


def _saved_card(story: Story, month: str, username: str) -> Path:
    (path,) = story.folder.glob(f"{month}/*/*({username})*.pdf")
    return path


def _words(text: str) -> str:
    """Normalise white space. pypdf adds some around each name, and so before a comma."""
    return " ".join(text.split()).replace(" ,", ",")


def _check_card(path: Path, expected: str) -> None:
    """Check that a card has one page, with each of the expected lines."""
    (page,) = PdfReader(path).pages
    text = _words(page.extract_text())
    assert "Signed by Helen Berg" in text
    assert [line for line in expected.splitlines() if _words(line) not in text] == [], text


async def change_a_grade(story: Story) -> None:
    """January: Mia's essay changes her Autumn total, so it is issued again. The map test changes nothing."""
    await story.advance_to(datetime(2028, 1, 3, 9))
    mia = await story.sit_down("mia")
    await submit_at_school(mia, HISTORY, "Essay", "The Senate would not share power.")
    omar = await story.sit_down("omar")
    await grade(omar, HISTORY, "Map test", {MIA: "5", YUSUF: "20"})
    await grade(omar, HISTORY, "Essay", {MIA: "48"})
    await omar.open_course(HISTORY, "Gradebook")
    await omar.choose("gradebook.term", "Autumn")
    await omar.click("gradebook.term_grades")
    assert _statuses(omar) == ["Out of date", "Up to date"]
    await story.photograph("out-of-date-grade", omar)

    helen = await _open_cards(story)
    assert read_table(helen.page.table)[0] == [MIA, "Released", "82.67% (B)", "52.5%"]
    await _issue(omar, "1 goes to 8B (Helen Berg).")
    await helen.settle()
    assert read_table(helen.page.table) == [
        [MIA, "Out of date", "90.67% (A)", "52.5%"],
        [YUSUF, "Released", "72.5% (C)", "87.5%"],
    ]
    await story.photograph("out-of-date-card", helen)
    await _save_and_release(helen, story.folder / "january")
    _check_card(_saved_card(story, "january", "mia"), MIAS_CARD.format(history="90.67% (A)", mean="71.59%"))
    unchanged = {_saved_card(story, month, "yusuf").read_bytes() for month in ("december", "january")}
    assert len(unchanged) == 1


async def open_own_cards(story: Story) -> None:
    """Each student reads only their own card, and saves the file that the head of year has."""
    mia = await story.sit_down("mia")
    await mia.click("nav.grades")
    await mia.choose_from_menu("grades.cards", "Autumn")
    for text in ("90.67% (A)", "52.5%", "A strong term, Mia."):
        await mia.wait_for_text(text)
    await story.photograph("own-card", mia)
    await mia.click("report_card.save")
    await mia.choose_file(story.folder / "mia.pdf")
    await mia.wait_for_text("Exported mia.pdf")

    page = await story.pick_up_phone()
    await tap(page, "Grades")
    await tap(page, "Autumn (2027–28)")
    for text in ("72.5% (C)", "87.5%", "Please come to every lesson."):
        await see(page, text)
    await story.photograph("own-card-at-home", page)
    async with page.expect_download() as download:
        await tap(page, "Download the PDF")
    await (await download.value).save_as(story.folder / "yusuf.pdf")
    for username in ("mia", "yusuf"):
        own = story.folder / f"{username}.pdf"
        assert own.read_bytes() == _saved_card(story, "january", username).read_bytes()


async def verify_cards(story: Story) -> None:
    """The app confirms the students' files, and tells Mia's first card from her second."""
    helen = await _open_cards(story)
    await helen.choose_from_menu("report_cards.more", "Check a report card")
    earlier = story.folder / "earlier.pdf"  # xdotool drops characters of the saved name that are not ASCII
    await asyncio.to_thread(shutil.copyfile, _saved_card(story, "december", "mia"), earlier)
    await _verify(helen, story.folder / "mia.pdf", "This report card is genuine.", MIA, "90.67% (A)")
    await _verify(helen, story.folder / "yusuf.pdf", "This report card is genuine.", YUSUF, "72.5% (C)")
    await story.photograph("genuine-card", helen)
    await _verify(helen, earlier, "but a later card has replaced it.", MIA)
    await story.photograph("replaced-card", helen)
    await helen.click("check_card.cancel")


async def _verify(desk: Desk, path: Path, *expected: str) -> None:
    dialog = await desk.find("check_card")
    await desk.click("check_card.file")
    await desk.choose_file(path)
    await eventually(lambda: all(text in visible_text(dialog) for text in expected), str(expected))


async def keep_subjects_private(story: Story) -> None:
    """Apart from the issued grades, the head of year can read no content of History and Science."""
    omar = await story.sit_down("omar")
    helen = await _open_cards(story)
    await helen.click_at(helen.page.table.viewport(), QPoint(18, 18))
    await helen.wait_for_text("Present: 2")
    await story.photograph("head-of-years-student-page", helen)
    assert HISTORY not in helen.texts()
    assert SCIENCE not in helen.texts()
    await helen.click("nav.staff_questions")
    assert helen.page.list.rows.rowCount() == 0
    assert [row.content.title for row in await list_courses(helen.session, archived=True)] == [FORM]

    history, science = await list_courses(omar.session)
    for subject in (history, science):
        await _try_to_read(helen.session, omar.session, subject.course)
    with pytest.raises(CannotDecryptError):
        await load_register(helen.session, course=history.course)
    room = Classroom(story.school, omar.session, omar.session, [], history.course, 0)
    assert len(await crack_posts(room, omar.session)) == 4
    assert await crack_posts(room, helen.session) == set()


async def _try_to_read(outsider: Session, teacher: Session, course: int) -> None:
    """Bypass the screens, as a modified app could. The teacher's session only locates the submissions."""
    for line in (await load_gradebook(outsider, course=course)).lines:
        assert line.unreadable
        assert {cell.latest.points for cell in line.cells} == {None}
    versions = [
        version
        for work in await teacher.query(list_assignments, course)
        if not work.content.kind.has_posts
        for row in (await load_grading_list(teacher, assignment=work.assignment)).rows
        for version in row.versions
    ]
    assert versions
    for version in versions:
        with pytest.raises(CannotDecryptError):
            await open_submission(outsider, version=version)


STEPS = (issue_history, sign_cards, change_a_grade, open_own_cards, verify_cards, keep_subjects_private)
