"""From confirmed scripts to released grades."""

from PySide6.QtCore import QPointF

from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.student.own_grades import load_own_grades
from lms_desktop.client.key_sharing.rewrap import list_pending_rewraps
from tests.e2e.gui.paper import scanning
from tests.e2e.gui.paper.questions import ESSAY_POINTS, Question
from tests.e2e.gui.paper.story import COURSE, TITLE, PaperStory
from tests.e2e.gui.paper.students import (
    ABSENT,
    CLASS,
    NEVER_SIGNED_IN,
    UNCLEAR_MARKS,
    UNCLEAR_QUESTION,
    answers_of,
    essay_of,
    find_sheet,
    total_of,
)
from tests.e2e.gui.term.desk import Desk, read_table
from tests.e2e.gui.term.tasks import MIA, YUSUF
from tests.support.paper.paper import Mark
from tests.support.polling import eventually

ANNOTATIONS = {MIA: "Cross out more clearly, Mia.", YUSUF: "Fill the bubbles in, Yusuf."}
MAX_UNCLEAR_SHARE = 0.12


def _read_heading(teacher: Desk) -> tuple[str, int]:
    """Return the student's name and the question's number above a crop."""
    name, question = teacher.page.student.full_text.split("  ·  ")
    return name, int(question.removeprefix("Question "))


async def _enter(teacher: Desk, text: str) -> None:
    """Type the answer for a crop, press Enter, and wait for the next one."""
    shown = teacher.page.current.key
    await teacher.type(f"{text}\n")
    page = teacher.page
    await eventually(lambda: page.current is None or page.current.key != shown, "the next crop")


async def _confirm_blanks(story: PaperStory, teacher: Desk) -> list[tuple[str, Question]]:
    """Compare a script's blanks with the paper, confirm them, and return each one's student and question."""
    name, questions = teacher.page.student.full_text.split("  ·  ")
    numbers = questions.partition(" ")[2].split(", ")
    answers = [answers_of(story.sheets, name)[int(number)] for number in numbers]
    assert not any(answer.chosen for answer in answers), f"a mark by {name} looks blank"
    if len(answers) > 1:
        await story.photograph("blank-answers", teacher)
    await _enter(teacher, "")
    return [(name, answer.question) for answer in answers]


async def check_unclear_marks(story: PaperStory) -> None:
    """The teacher types what was meant by each unclear mark, and by those on the page without codes."""
    omar = await story.sit_down("omar")
    await omar.click("scripts.next")
    asked = []
    confirmed = []
    while omar.page.current is not None:
        if omar.page.current.blanks:
            confirmed += await _confirm_blanks(story, omar)
            continue
        name, number = _read_heading(omar)
        answer = answers_of(story.sheets, name)[number]
        if name in (*UNCLEAR_MARKS, scanning.WITHOUT_CODES[0]):
            await story.photograph("unclear-mark", omar)
        asked.append((name, answer.question))
        await _enter(omar, "".join(answer.letters).lower() or "0")
    await omar.wait_for_text("No unclear marks are left")
    await story.photograph("no-unclear-marks", omar)

    by_hand = find_sheet(story.sheets, *scanning.WITHOUT_CODES)
    # Beside some neighbours, the light mark is dark enough to be read. The scores show that it is not lost.
    expected = [(name, UNCLEAR_QUESTION) for name, mark in UNCLEAR_MARKS.items() if mark is not Mark.LIGHT]
    expected += [(by_hand.name, answer.question) for answer in by_hand.answers.values()]
    for sheet in story.sheets:
        expected += [(sheet.name, answer.question) for answer in sheet.answers.values() if not answer.chosen]
    not_asked = [each for each in expected if each not in asked + confirmed]
    assert not not_asked, f"these marks were not queued: {not_asked}"
    assert len(asked) <= MAX_UNCLEAR_SHARE * sum(len(sheet.answers) for sheet in story.sheets)


async def grade_written_answers(story: PaperStory) -> None:
    """The teacher grades the written question from its crops."""
    omar = await story.sit_down("omar")
    await omar.click("unclear.written_answers")
    await omar.wait_for_text("29 written answers to grade")
    await story.photograph("written-answer", omar)
    while omar.page.current is not None:
        name, number = _read_heading(omar)
        printed_number, essay = essay_of(story.sheets, name)
        assert number == printed_number
        await _enter(omar, f"{ESSAY_POINTS[essay] / 100:g}")
    await omar.wait_for_text("No written answers are left to grade")
    await story.photograph("no-written-answers", omar)


async def annotate_scripts(story: PaperStory) -> None:
    """The teacher pins a comment on two scripts."""
    omar = await story.sit_down("omar")
    await omar.click("written.back")
    await story.photograph("progress", omar)
    await omar.click("coursework.grade")
    await omar.select_row(omar.page.list, MIA)
    await story.photograph("grading-answers", omar)
    for name, comment in ANNOTATIONS.items():
        await omar.select_row(omar.page.list, name)
        tabs = (await omar.find("grading.paper_tabs")).tabBar()
        await omar.click_at(tabs, tabs.tabRect(1).center())
        if name == MIA:  # The tool stays on for the next student, and a second click would turn it off.
            await omar.click("annotations.comment")
        canvas = omar.page.reader.view
        await omar.click_at(canvas.viewport(), canvas.page_transform(0).map(QPointF(400, 110)).toPoint())
        await omar.fill("annotation.text", comment)
        await story.photograph("annotation", omar)
        await omar.click("annotation.done")


async def release_grades(story: PaperStory) -> None:
    """The teacher releases. Each grade is the score of what its student meant."""
    mia = await story.sit_down("mia")
    await mia.open_item(COURSE, TITLE)
    assert not mia.visible_widgets("script.view")
    await story.photograph("before-release", mia)
    omar = await story.sit_down("omar")
    await omar.click("grading.release")
    await omar.wait_for_text("29 will be released now.")
    lines = read_table(await omar.find("release.lines"))
    assert len(lines) == 29
    assert ABSENT not in [line[0] for line in lines]
    await story.photograph("release", omar)
    await omar.confirm("release")
    await _check_grades(story)


async def sign_in_the_newcomer(story: PaperStory) -> None:
    """The student who had never signed in does so, and the teacher's app gives him the key to his grade."""
    noah = await story.school.first_sign_in(story.school.node("A"), story.unused_invitation)
    omar = await story.sit_down("omar")

    async def has_his_keys() -> bool:
        return not await list_pending_rewraps(noah)

    await eventually(has_his_keys)
    (grade,) = await load_own_grades(noah)
    assert grade.content.points == total_of(story.sheets, NEVER_SIGNED_IN)
    noah.sign_out()
    await omar.open_item(COURSE, TITLE)
    for tab in ("Students", "Results"):
        await omar.open_tab("coursework.tab_bar", tab)
        await story.photograph(tab.lower(), omar)


async def _check_grades(story: PaperStory) -> None:
    omar = await story.sit_down("omar")
    rows = (await load_grading_list(omar.session, assignment=story.assignment)).rows
    released = {row.name: row.released_grade.points for row in rows if row.released_grade}
    names = [person.name for person in CLASS if person.name != ABSENT]
    expected = {name: total_of(story.sheets, name) for name in names}
    assert released == expected, released.items() ^ expected.items()


STEPS = (
    check_unclear_marks,
    grade_written_answers,
    annotate_scripts,
    release_grades,
    sign_in_the_newcomer,
)
