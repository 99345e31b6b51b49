"""A key that is corrected in the bank reaches its quizzes, and no import brings the old one back."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.quizzes.bank.shared_questions import load_stored_key
from lms_desktop.client.quizzes.bank.typed_tests import add_parts
from lms_desktop.import_export.questions.typed.items import read_typed_test
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.views.screen.page import Route
from tests.support.quizzes.quiz_items import answers
from tests.support.quizzes.scheduled_quizzes import WATER
from tests.views.course_page import open_tab
from tests.views.school import open_session

SCHEDULED = 71
PUBLISHED = 72


@pytest.fixture
def bank(school, run):
    session = run(open_session(school, "omar"))
    course = next(row.course for row in run(list_courses(session)) if "Algorithms" in row.content.title)
    return ItemBank(session, course)


@pytest.fixture
def omar(open_app, bank):
    omar = open_app("A").sign_in("omar")
    omar.window.shell.navigate(Route("course", bank.course))
    open_tab(omar, "item_bank")
    return omar


async def publish_both(bank):
    """Publish one quiz that asks for the formula of water, and schedule another. Return the first's ID."""
    (question,), _sent = await bank.add([WATER])
    now = await bank.session.now_ms()
    plan = QuizPlan((FixedQuestion(question),))
    await publish_quiz_draft(bank, SCHEDULED, QuizDraft("Retake", "", now + 3 * DAY, plan), None, now + DAY)
    return await publish_quiz_draft(bank, PUBLISHED, QuizDraft("Check", "", now + DAY, plan))


async def submit(student, assignment, text):
    attempt = await start_attempt(student, assignment)
    attempt.answer(Response(0, (text,)))
    await student.wait_for_outcome(await attempt.submit(), "")


async def copies(bank):
    """Return the question as the scheduled and the published quiz have it."""
    plan = await load_plan(bank.session, bank.course)
    assert plan.find(SCHEDULED).scheduled_at is not None
    return [(await load_stored_key(bank, plan.find(slot))).items[0] for slot in (SCHEDULED, PUBLISHED)]


def edit_water(omar):
    omar.type("bank.search", "formula of water")
    omar.wait_until(lambda: omar.page.browser.table.rows.rows)
    omar.page.browser.table.selectRow(0)
    omar.press("bank.edit")


def test_a_corrected_key_reaches_scheduled_and_published_quizzes(omar, bank, school, run):
    assignment = run(publish_both(bank))
    run(submit(run(open_session(school, "mia")), assignment, "HOH"))
    edit_water(omar)
    omar.type("item_dialog.answers.1.text", "HOH")
    omar.press("item_dialog.ok")

    omar.press("quiz_updates.ok")
    omar.press("grade_changes.ok")
    omar.wait_until_closed("quiz_updates")

    assert [item.body.solution() for item in run(copies(bank))] == [("HOH",), ("HOH",)]
    rows = run(load_grading_list(bank.session, assignment=assignment)).rows
    assert [row.saved_grade.points for row in rows if row.username == "mia"] == [100]


def test_a_published_quiz_keeps_the_wording_that_was_asked(omar, bank, run):
    run(publish_both(bank))
    edit_water(omar)
    omar.find("item_dialog.text").set_value("Write the formula of ice.")
    omar.press("item_dialog.ok")

    omar.wait_for_text("“Check” is published, so it keeps the question as it was asked")
    omar.press("quiz_updates.ok")
    omar.wait_until_closed("quiz_updates")

    assert [item.text for item in run(copies(bank))] == ["Write the formula of ice.", WATER.text]


def correct_the_last_question(run, bank):
    run(bank.load())
    question = max(bank.items)
    for city in ("Cusco", "Lima"):
        corrected = replace(bank.items[question], body=ShortAnswer(answers(**{city: 100})))
        run(bank.change({question: corrected}))
    return question


def test_importing_again_does_not_bring_back_a_wrong_key(omar, bank, run, tmp_path):
    path = tmp_path / "capitals.gift"
    path.write_text("The capital of Peru is?{=Quito}\n")
    omar.press("bank.import")
    omar.choose_file(path)
    omar.wait_for_text("To import: 1 question")
    omar.press("question_import.ok")
    omar.wait_until_closed("question_import")
    question = correct_the_last_question(run, bank)
    omar.wait_until(lambda: omar.page.bank.items[question] == bank.items[question])

    omar.press("bank.import")
    omar.choose_file(path)

    omar.wait_for_text("To import: 0 questions")


def test_pasting_again_uses_the_corrected_question(bank, run):
    parts = [(part, part.settings) for part in read_typed_test("1. The capital of Peru is?\nAnswer: Quito")]
    run(add_parts(bank, parts, category=""))
    question = correct_the_last_question(run, bank)
    added = run(add_parts(bank, parts, category=""))
    assert (added.ids, added.new_count, added.edited_count) == ([question], 0, 1)
