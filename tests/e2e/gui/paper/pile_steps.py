"""From the published quiz to confirmed scripts."""

import asyncio

from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.client.courses.course import create_course, enrol
from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.paper.pile import load_pile
from lms_desktop.client.paper.print_runs import load_layout, load_print_runs
from lms_desktop.client.paper.scripts import load_scripts
from lms_desktop.client.people.people import add_person
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.demo.school import INSTRUCTOR
from lms_desktop.documents.paper.printing import CopyToPrint, PrintOptions, print_quiz
from lms_desktop.protocol.local import CatchUp
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.people.people import Role, list_people
from lms_desktop.school.quizzes.bank import QuizDraft
from tests.e2e.gui.paper import scanning
from tests.e2e.gui.paper.questions import ITEMS
from tests.e2e.gui.paper.story import COURSE, TITLE, PaperStory
from tests.e2e.gui.paper.students import ABSENT, CLASS, NEVER_SIGNED_IN, ON_A_SPARE, find_sheet, write_test
from tests.e2e.gui.term.desk import Desk, read_table
from tests.gateway.support import enable_gateway
from tests.support.name_order import sort_by_first_name
from tests.support.paper.paper import render_pages
from tests.support.polling import eventually
from tests.support.quizzes.quiz_items import sample_quiz
from tests.web.chromium import see

IMPORT_TIMEOUT_S = 300


async def create_class(story: PaperStory) -> None:
    """Without the GUI: Omar teaches a class of 30, and publishes a quiz on paper."""
    school = story.school
    node = school.node("A")
    ines = await school.create_cluster()
    await school.confirm_storage_nodes(ines)
    await sort_by_first_name(ines)
    sessions = {}
    for person in (INSTRUCTOR, *CLASS):
        invitation = await add_person(ines, person=person)
        if person.name == NEVER_SIGNED_IN:
            story.unused_invitation = invitation
        else:
            sessions[person.username] = await school.first_sign_in(node, invitation)
    omar = sessions["omar"]
    story.course = (await create_course(omar, Course(COURSE, "SCI-10", ""))).record_id
    students = tuple(row.person for row in await omar.query(list_people) if row.role is Role.STUDENT)
    await enrol(omar, course=story.course, students=students)

    bank = ItemBank(omar, story.course)
    numbers, _sent = await bank.add(ITEMS)
    plan = QuizPlan(tuple(map(FixedQuestion, numbers)), QuizSettings(shuffle_questions=True))
    draft = QuizDraft(TITLE, "Bring a pen.", await omar.now_ms() + DAY, plan, is_on_paper=True)
    story.assignment = await publish_quiz_draft(bank, random_id(), draft)

    await enable_gateway(ines, story.gateway.url)
    await sessions["yusuf"].link.call(CatchUp())
    page = await story.pick_up_phone((await offer_pairing(sessions["yusuf"], label="Phone")).url)
    await see(page, "To do")
    for session in (ines, *sessions.values()):
        session.sign_out()


async def print_copies(story: PaperStory) -> None:
    """The teacher prints a named copy for everyone, and a spare."""
    omar = await story.sit_down("omar")
    await omar.open_item(COURSE, TITLE)
    await story.photograph("quiz", omar)
    await omar.click("coursework.print")
    await omar.click("print_test.spares")
    await omar.press_keys("Down")
    await omar.wait_for_text("31 copies  ·  62 sheets")
    await story.photograph("print", omar)
    await omar.click("print_test.save")
    await omar.choose_file(story.folder / "copies.pdf")
    await omar.wait_for_text("Saved: copies.pdf")
    await omar.click("print_test.cancel")


async def write_and_scan(story: PaperStory) -> None:
    """Without the GUI: the class writes the test, and the pages are shuffled, damaged and scanned."""
    staff = (await story.sit_down("omar")).session
    (run,) = await load_print_runs(staff, course=story.course, assignment=story.assignment)
    layout = await load_layout(staff, run.content)
    story.sheets = await asyncio.to_thread(write_test, (story.folder / "copies.pdf").read_bytes(), layout)
    other = await print_quiz("Biology", PrintOptions(), [CopyToPrint(ABSENT, b"seed")], sample_quiz("essay"))
    (other_page,) = render_pages(other.copies)
    folder = story.folder / "scans"
    story.scans = await asyncio.to_thread(scanning.scan_pile, folder, story.sheets, other_page)


async def import_pile(story: PaperStory) -> None:
    """The teacher imports a folder with two scanners' PDFs and some photos."""
    omar = await story.sit_down("omar")
    await omar.click("coursework.scripts")
    await story.photograph("nothing-imported", omar)
    await omar.click("scripts.folder")
    await omar.choose_file(story.folder / "scans")
    await eventually(lambda: " imported." in omar.texts(), "the import", timeout_s=IMPORT_TIMEOUT_S)
    await omar.wait_for_text("60 pages imported.")
    await omar.wait_for_text("scanned in black and white")
    await story.photograph("imported", omar)
    await omar.open_tab("scripts.tab_bar", "Pages")
    await story.photograph("pages", omar)


async def review_pile(story: PaperStory) -> None:
    """The review lists exactly what is wrong with the pile, and the teacher applies the remedies."""
    omar = await story.sit_down("omar")
    await omar.click("scripts.next")
    assert [problem for problem, _details in read_table(omar.page.review.table)] == [
        "Spare copy",
        "Unknown or extra page",
        "Another test",
        "Repeated page",
        "Missing page",
        "Missing page",
        "Blank page",
        "No script",
        "No script",
    ], read_table(omar.page.review.table)
    await story.photograph("review", omar)
    await omar.click("scripts.remedy.assign")
    await omar.type(ON_A_SPARE.split()[0])
    await story.photograph("spare", omar)
    await omar.press_keys("Return")
    await omar.wait_for_text(f"Assigned to {ON_A_SPARE}")

    await omar.click("scripts.next")
    await _select_problem(omar, "Unknown or extra page")
    await omar.click("scripts.remedy.identify")
    await omar.choose("identify_page.student", scanning.WITHOUT_CODES[0])
    await story.photograph("identify", omar)
    await omar.confirm("identify_page")
    for problem, details, remedy in (
        ("Another test", "scanner.pdf", "discard"),
        ("Repeated page", scanning.REPEATED[0], "keep_right"),
        ("Blank page", "scanner.pdf", "discard"),
        ("No script", ABSENT, "absent"),
    ):
        await _select_problem(omar, problem, details)
        await story.photograph(remedy, omar)
        await omar.click(f"scripts.remedy.{remedy}")


async def _select_problem(teacher: Desk, problem: str, details: str = "") -> None:
    await teacher.settle()
    table = teacher.page.review.table
    rows = read_table(table)
    matches = [index for index, row in enumerate(rows) if row[0] == problem and details in row[1]]
    assert len(matches) == 1, rows
    await teacher.click_cell(table, table.model().index(matches[0], 0))


async def rescan_and_confirm(story: PaperStory) -> None:
    """The teacher finds the missing page, photographs it, and confirms the scripts."""
    omar = await story.sit_down("omar")
    name, number = scanning.MISSING
    await _select_problem(omar, "Missing page", f"{name}  ·  Page {number}")
    await story.photograph("missing", omar)
    found = story.folder / "found.jpg"
    story.scans[found.name, 0] = find_sheet(story.sheets, name, number)
    scanning.take_photo(found, story.scans[found.name, 0])
    await omar.click("scripts.remedy.rescan")
    await omar.choose_file(found)
    await omar.wait_for_text("The pile is sorted.")
    await story.photograph("sorted", omar)
    scripts = await load_scripts(omar.session, course=story.course, assignment=story.assignment)
    assert [script.content.is_absent for script in scripts.values()] == [True], "nothing counts yet"
    await omar.click("scripts.confirm")
    await omar.wait_for_text("The scripts are confirmed.")
    await story.photograph("confirmed", omar)


async def check_scripts(story: PaperStory) -> None:
    """Every script has exactly the pages that its student wrote, in order."""
    staff = (await story.sit_down("omar")).session
    pile = await load_pile(staff, course=story.course, assignment=story.assignment)
    scans = {page.scan.blob: page.scan for page in pile.pages.values()}
    assert len(pile.students) == len(CLASS) == 30
    for student in pile.students.values():
        name = student.member.name
        assert student.confirmed is not None, name
        sources = [scans[page.image] for page in student.confirmed.content.pages]
        sheets = [story.scans[scan.file_name, scan.index] for scan in sources]
        expected = [] if name == ABSENT else [(name, 1), (name, 2)]
        assert [(sheet.name, sheet.number) for sheet in sheets] == expected, name
        assert student.is_absent == (name == ABSENT)


STEPS = (
    create_class,
    print_copies,
    write_and_scan,
    import_pile,
    review_pile,
    rescan_and_confirm,
    check_scripts,
)
