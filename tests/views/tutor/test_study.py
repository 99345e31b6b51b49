"""A student's revision for a test and the instructor's tools, in real windows with a real tutor."""

import asyncio
import json
from collections.abc import Callable
from dataclasses import dataclass
from dataclasses import replace as replace_fields
from pathlib import Path

import pytest
from msgspec.structs import replace
from PySide6.QtCore import QPoint
from PySide6.QtWidgets import QRadioButton

from lms_desktop.assessment.items import PracticeHint, QuizItem
from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, build_quiz
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.client.audit import erasure
from lms_desktop.client.courses import course as courses
from lms_desktop.client.courses import drafts, materials
from lms_desktop.client.courses.extensions import close_assignment
from lms_desktop.client.courses.sources import Source, list_documents, open_document
from lms_desktop.client.errors import InvalidFileError, NodeRequestError
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.messages import threads
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.publishing import edit_quiz_settings, load_quiz, publish_quiz
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.submit import wait_for_submission
from lms_desktop.client.tutor import conversations, tutor
from lms_desktop.client.tutor.chat import ExchangePhase, ExchangeState
from lms_desktop.client.tutor.exchanges import AnswerStatus
from lms_desktop.client.tutor.insights import QuestionGroup
from lms_desktop.client.tutor.practice_queue import QuizQuestion, SelfMarkedQuestion
from lms_desktop.client.tutor.practice_results import load_histories
from lms_desktop.client.tutor.reviews import load_own_skills
from lms_desktop.client.tutor.self_check import SelfCheck, Topic
from lms_desktop.client.tutor.study import suggest_questions
from lms_desktop.demo.language_model import share_model
from lms_desktop.demo.school import DemoSchool, due_in_days
from lms_desktop.demo.tutoring import host_tutor
from lms_desktop.protocol.local import ItemState
from lms_desktop.protocol.tutor import IndexState
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material, MaterialPublish
from lms_desktop.school.schema import ERASED_HASH
from lms_desktop.tutor.llm.remote import EndpointConfig, activate_endpoint
from lms_desktop.views.screen.page import Route
from lms_desktop.views.tutor.class_answer_dialog import ClassAnswerDialog
from tests.support.courses.course_items import add_material, archive_assignment, archive_material
from tests.support.polling import eventually
from tests.support.tutor.model_server import DONE, stub_server
from tests.support.tutor.practice_quizzes import publish_items
from tests.tutor.languages import HINDI_LINE, legacy_font_pdf
from tests.tutor.scripted_gguf import write_scripted_gguf
from tests.views.accessibility import find_label_problems
from tests.views.actor import Actor
from tests.views.messages.threads import current_thread_id, navigate
from tests.views.runner import Runner
from tests.views.sample_conversations import exchange
from tests.views.school import open_session

OpenApp = Callable[..., Actor]
PAGES = {
    "Enzyme action": (
        "An enzyme is a protein that speeds up a reaction. The substrate fits into its active site."
    ),
    "Enzyme conditions": "When it is too hot, an enzyme loses its shape and stops working.",
    "Check yourself": "1. Where does the substrate fit into an enzyme?",
}
GENERATED = "An enzyme that gets too hot loses its shape."
DRAFT = "Question: What is an enzyme?\nCorrect: A protein\nWrong: A sugar\nWrong: a protein\nWrong: Some fat"
TIMEOUT_S = 120.0


@dataclass(frozen=True)
class Biology:
    """A course with one week of pages."""

    school: DemoSchool
    instructor: Session
    student: Session
    course: int

    async def add_quiz(self, text: str, right: str, wrong: str, *, practice: bool) -> int:
        item = QuizItem(
            text, SingleChoice((WeightedAnswer(right, FULL_CREDIT), WeightedAnswer(wrong)), False)
        )
        key = build_quiz(QuizPlan((FixedQuestion(1),), QuizSettings(practice)), {1: item}, bytes(32))
        content = Assignment(
            "Warm-up" if practice else "Quiz", "", None, due_in_days(3, "17:00"), self.instructor.zone, 0
        )
        return await publish_quiz(self.instructor, self.course, content, key)

    async def fail_graded_quiz(self) -> int:
        quiz = await self.add_quiz(
            "What does heat do to an enzyme?", "It loses its shape", "It dies", practice=False
        )
        attempt = await start_attempt(self.student, quiz)
        attempt.answer(Response(0, ("1",)))
        await wait_for_submission(self.student, item=await attempt.submit(), until=ItemState.ACCEPTED)
        await close_assignment(self.instructor, assignment=quiz)  # which shows the correct answers
        await QuizScorer(self.instructor, quiz).score()
        await release_grades(self.instructor, preview=await preview_release(self.instructor, assignment=quiz))
        return quiz

    async def start_tutor(self, model: Path | None) -> None:
        if model is not None:
            share_model(model, self.school.nodes[:1])
        await self.wait_for_tutor("generative" if model else "extractive")

    async def wait_for_tutor(self, engine: str) -> None:
        await host_tutor(await open_session(self.school, "ines"), self.school.nodes[0])
        while True:
            state = await tutor.get_tutor_state(self.student, course=self.course)
            if state.engine == engine and state.done >= len(PAGES):
                return
            await asyncio.sleep(0.1)


@pytest.fixture
def biology(school: DemoSchool, run: Runner) -> Biology:
    async def create() -> Biology:
        omar, mia = await open_session(school, "omar"), await open_session(school, "mia")
        course = (await courses.create_course(omar, Course("Biology", "BIO", ""))).record_id
        await courses.enrol(omar, course=course, students=(mia.person.number,))
        await materials.add_section(omar, course=course, title="Week 2")
        for title, text in PAGES.items():
            await omar.send(MaterialPublish(course, Material(title, None, text=text)), label=title)
        return Biology(school, omar, mia, course)

    return run(create())


def visit(actor: Actor, route: Route) -> None:
    actor.window.shell.navigate(route)
    actor.settle()


def answer(actor: Actor, number: int) -> ExchangeState:
    chat = actor.page._chat
    actor.run.until(lambda: len(chat.states) == number and not chat.is_running, timeout_s=TIMEOUT_S)
    assert not chat.states[-1].failure_message
    return chat.states[-1]


def say(actor: Actor, text: str) -> ExchangeState:
    number = len(actor.page._chat.states) + 1
    actor.type("ask.question", text)
    actor.press("ask.send")
    return answer(actor, number)


def test_explain_asks_for_the_answer_that_the_model_could_not_give(
    biology: Biology, open_app: OpenApp, run: Runner
) -> None:
    prompts: list[bytes] = []

    def respond(body: bytes) -> tuple[int, bytes]:
        *messages, instruction = json.loads(body)["messages"][-1]["content"].splitlines()
        if instruction.startswith("Rewrite the last message"):
            text = messages[-1].removeprefix("Student: ")
        else:
            prompts.append(body)
            text = GENERATED
            if len(prompts) == 1:
                return 500, b"out of memory"
        event = json.dumps({"choices": [{"delta": {"content": text}}]})
        return 200, f"data: {event}\n\n".encode() + DONE

    with stub_server(respond) as address:
        folder = biology.school.nodes[0].data / "tutor"
        folder.mkdir(exist_ok=True)
        activate_endpoint(EndpointConfig(address, "stub"), folder)
        run(biology.wait_for_tutor("generative"), timeout_s=TIMEOUT_S)
        mia = open_app("A").sign_in("mia")
        visit(mia, Route("ask", biology.course))

        quoted = say(mia, "Why does an enzyme stop working when it is too hot?")
        assert "loses its shape" in quoted.sources[0].quote
        assert not quoted.generated_text
        say(mia, "What is an enzyme?")
        quote_y, button_y = (
            mia.find(f"ask.exchange.1.{name}").mapToGlobal(QPoint()).y() for name in ("source.1", "explain")
        )
        assert quote_y < button_y
        mia.press("ask.exchange.1.explain")
        explained = answer(mia, 3)

        say(mia, "What is a restriction enzyme?")
        mia.wait_for_text("The course materials do not mention: restriction.")
        assert answer(mia, 4).sources
    assert not any(b"restriction" in prompt for prompt in prompts), "the course lacks that word"
    assert explained.generated_text.startswith(GENERATED)
    assert explained.exchange is not None
    assert explained.exchange.is_explanation
    assert prompts[0] in prompts[1:], "the question is repeated with its original history"


HEAT = QuizItem(
    "What happens to an enzyme that is too hot?",
    SingleChoice((WeightedAnswer("It loses its shape", FULL_CREDIT), WeightedAnswer("It grows")), False),
    hints=(PracticeHint("Think of a fried egg."), PracticeHint("The substrate no longer fits.")),
    skills=("Enzymes",),
)
WHY_HOT = "Why does an enzyme stop working when it is too hot?"
CHECK = "ask.exchange.1.check"


def reply_to_check(actor: Actor, option: int) -> None:
    [radio for radio in actor.page.findChildren(QRadioButton) if radio.isVisible()][option].click()
    actor.press(f"{CHECK}.check")


def test_student_fails_a_check_gets_a_hint_and_passes(
    biology: Biology, open_app: OpenApp, run: Runner
) -> None:
    unrelated = replace(HEAT, text="What does a volcano release?", skills=("Volcanoes",))
    run(publish_items(biology.instructor, biology.course, "Warm-up", (unrelated, HEAT)))
    run(biology.start_tutor(None), timeout_s=TIMEOUT_S)
    mia = open_app("A").sign_in("mia")
    visit(mia, Route("ask", biology.course))
    say(mia, WHY_HOT)
    mia.press(f"{CHECK}.open")
    assert mia.find(f"{CHECK}.item.text").plain_text() == HEAT.text
    assert isinstance(mia.window.focusWidget(), QRadioButton), "she can answer without another click"

    reply_to_check(mia, 1)
    assert "Incorrect. Try again." in mia.visible_text()
    assert mia.find(f"{CHECK}.hint.1.text").plain_text() == "Think of a fried egg."
    assert find_label_problems(mia.window) == []
    visit(mia, Route("grades"))
    visit(mia, Route("ask", biology.course))
    mia.press(f"{CHECK}.next_hint")
    mia.find(f"{CHECK}.hint.2.text")
    reply_to_check(mia, 0)
    assert "Correct" in mia.visible_text().splitlines()

    (result,) = run(load_histories(biology.instructor, biology.course))[biology.student.person.number].results
    assert (result.skill, result.is_correct) == ("Enzymes", False), "only the first try counts"
    assert [skill.skill for skill in run(load_own_skills(biology.student, biology.course)).skills] == [
        "Enzymes"
    ]

    say(mia, "What does the substrate of an enzyme fit into?")
    mia.press("ask.exchange.2.check.open")
    assert "Where does the substrate fit" in mia.find("ask.exchange.2.check.question").plain_text()
    mia.type("ask.exchange.2.check.answer", "The active site")
    mia.press("ask.exchange.2.check.check")
    assert "fits into its active site" in mia.find("ask.exchange.2.check.passage").accessibleName()
    mia.press("ask.exchange.2.check.right")
    mia.wait_for_text("You marked your answer as right.")
    assert mia.find("ask.exchange.2.check.answer").toPlainText() == "The active site"


def test_a_withdrawn_question_leaves_the_conversation(
    biology: Biology, open_app: OpenApp, run: Runner
) -> None:
    quiz = run(publish_items(biology.instructor, biology.course, "Warm-up", (HEAT,)))
    run(biology.start_tutor(None), timeout_s=TIMEOUT_S)
    mia = open_app("A").sign_in("mia")
    visit(mia, Route("ask", biology.course))
    say(mia, WHY_HOT)
    mia.press(f"{CHECK}.open")
    run(archive_assignment(biology.instructor, assignment=quiz))
    mia.wait_for_text("This question is no longer available.")


def test_a_check_never_asks_a_graded_or_unreleased_question(biology: Biology, run: Runner) -> None:
    omar = biology.instructor
    course = biology.course
    source = Source(1, 0, PAGES["Enzyme conditions"])
    state = ExchangeState(WHY_HOT, phase=ExchangePhase.ENDED, status=AnswerStatus.ANSWERED, sources=(source,))
    topic = Topic.of(replace_fields(state, reason_code="on_topic"))
    assert topic is not None

    def find_check(*asked: str) -> SelfCheck:
        check = SelfCheck(biology.student, course, topic)
        run(check.choose_question(asked), timeout_s=TIMEOUT_S)
        return check

    run(biology.start_tutor(None), timeout_s=TIMEOUT_S)
    graded = replace(HEAT, text="Why does a hot enzyme stop working?")
    run(publish_items(omar, course, "Test", (graded,), QuizSettings()))
    run(publish_items(omar, course, "Exam", (graded,), QuizSettings(exam_mode=True)))
    run(publish_items(omar, course, "Next week", (HEAT,), opens=due_in_days(1, "17:00")))
    run(publish_items(omar, course, "Shared", (graded,)))
    assert not isinstance(find_check().question, QuizQuestion)

    run(publish_items(omar, course, "Warm-up", (HEAT,)))
    check = find_check()
    assert isinstance(check.question, QuizQuestion)
    assert check.question.quiz.title == "Warm-up"
    assert not isinstance(find_check(HEAT.text).question, QuizQuestion), "it was asked already"

    run(publish_items(omar, course, "Second test", (HEAT,), QuizSettings()))
    assert run(check.update())
    assert check.question is None


def find_enzyme_check(biology: Biology, run: Runner) -> SelfCheck:
    source = Source(1, 0, PAGES["Enzyme action"])
    question = "What does the substrate of an enzyme fit into?"
    state = ExchangeState(
        question, phase=ExchangePhase.ENDED, status=AnswerStatus.ANSWERED, sources=(source,)
    )
    topic = Topic.of(replace_fields(state, reason_code="on_topic"))
    assert topic is not None
    check = SelfCheck(biology.student, biology.course, topic)
    run(check.choose_question(()), timeout_s=TIMEOUT_S)
    return check


def test_a_review_question_is_left_out_while_a_graded_quiz_asks_it(biology: Biology, run: Runner) -> None:
    run(biology.start_tutor(None), timeout_s=TIMEOUT_S)
    offered = find_enzyme_check(biology, run)
    assert isinstance(offered.question, SelfMarkedQuestion)

    copied = replace(HEAT, text="Where does the **substrate** fit into an enzyme?")
    run(publish_items(biology.instructor, biology.course, "Test", (copied,), QuizSettings()))
    assert find_enzyme_check(biology, run).question is None
    assert run(offered.update())
    assert offered.question is None


def test_an_erased_graded_quiz_does_not_end_checks(biology: Biology, run: Runner) -> None:
    omar = biology.instructor
    ines = run(open_session(biology.school, "ines"))

    def erasable() -> set[int]:
        return set(run(erasure.find_personal_content(ines, person=omar.person.number)).published)

    before = erasable()
    quiz = run(publish_items(omar, biology.course, "Test", (HEAT,), QuizSettings()))
    run(erasure.erase(ines, entries=sorted(erasable() - before), reason="It named a student"))
    assert run(load_quiz(biology.student, quiz)).manifest == ERASED_HASH
    item = replace(HEAT, text="What does a substrate fit into?")
    run(publish_items(omar, biology.course, "Warm-up", (item,)))
    assert isinstance(find_enzyme_check(biology, run).question, QuizQuestion)


def test_a_review_question_is_compared_with_the_materials_not_a_class_answer(
    biology: Biology, run: Runner
) -> None:
    async def is_indexed() -> bool:
        return (await tutor.get_tutor_state(biology.student, course=biology.course)).done > len(PAGES)

    title = "Where does the substrate fit into an enzyme?"
    text = "We will come back to the substrate on Friday."
    run(threads.publish_class_answer(biology.instructor, course=biology.course, title=title, text=text))
    run(biology.start_tutor(None), timeout_s=TIMEOUT_S)
    run(eventually(is_indexed), timeout_s=TIMEOUT_S)
    check = find_enzyme_check(biology, run)
    assert isinstance(check.question, SelfMarkedQuestion)
    assert check.question.passage.title == "Enzyme action"
    assert not run(check.update())


def test_a_class_answer_cannot_be_about_an_archived_assignment(
    biology: Biology, open_app: OpenApp, run: Runner
) -> None:
    archived = run(publish_items(biology.instructor, biology.course, "Last week", (HEAT,)))
    current = run(publish_items(biology.instructor, biology.course, "This week", (HEAT,)))
    run(archive_assignment(biology.instructor, assignment=archived))
    asked = [exchange(course=biology.course, assignment=each) for each in (archived, archived, current)]
    omar = open_app("A").sign_in("omar")
    dialog = ClassAnswerDialog(omar.page, omar.page.context, QuestionGroup(None, tuple(asked)))
    dialog.open()
    omar.wait_until(dialog.submit_button.isEnabled)
    assert [dialog.about.itemData(index) for index in range(dialog.about.count())] == [current, None]
    dialog.reject()


def test_the_empty_page_suggests_questions_about_the_current_week(
    biology: Biology, open_app: OpenApp, run: Runner
) -> None:
    omar = biology.instructor
    course = biology.course
    text = "## Osmosis\n\nWater crosses a membrane by osmosis. A cell needs no energy for osmosis."
    run(materials.add_section(omar, course=course, title="Week 3"))
    run(add_material(omar, course=course, content=Material("Water in cells", text=text)))
    run(publish_items(omar, course, "Warm-up", (HEAT,)))
    run(materials.add_section(omar, course=course, title="Week 4"))
    run(add_material(omar, course=course, content=Material("Genes", text="A gene is a piece of DNA.")))
    run(biology.start_tutor(None), timeout_s=TIMEOUT_S)
    mia = open_app("A").sign_in("mia")
    visit(mia, Route("ask", course))
    mia.wait_for_text("Can you explain osmosis?")
    assert list(filter(None, mia.visible_text(mia.page._empty.suggestions).splitlines())) == [
        "Week 3",
        "Can you explain osmosis?",
        "Give me the main points of “Water in cells”",
    ]
    mia.press("ask.suggestion.1")
    assert answer(mia, 1).question == "Can you explain osmosis?"


def test_no_question_is_suggested_about_a_file_without_passages(
    biology: Biology, run: Runner, tmp_path: Path
) -> None:
    omar = biology.instructor
    course = biology.course
    (tmp_path / "Tides.txt").write_text("Tides")
    (tmp_path / "Waves.txt").write_text("Wind makes waves. They break where the water is shallow.")
    run(materials.add_section(omar, course=course, title="Week 3"))
    new, _errors = run(materials.prepare_materials([tmp_path / "Tides.txt", tmp_path / "Waves.txt"]))
    run(materials.publish(omar, course=course, materials=new))
    run(biology.start_tutor(None), timeout_s=TIMEOUT_S)

    def suggest(*, asks_tutor: bool) -> list[str]:
        suggestions = run(suggest_questions(omar, course=course, asks_tutor=asks_tutor))
        return [question.text for question in suggestions.questions]

    assert suggest(asks_tutor=True) == ["Give me the main points of “Waves”"]
    assert suggest(asks_tutor=False) == []


def choose(actor: Actor, option: int) -> None:
    [radio for radio in actor.page.findChildren(QRadioButton) if radio.isVisible()][option].click()
    actor.press("practice.check")


@pytest.mark.parametrize(
    "generated", ["", pytest.param(GENERATED, marks=pytest.mark.llm)], ids=["quotes", "llm"]
)
def test_student_revises_for_a_test(
    biology: Biology, open_app: OpenApp, run: Runner, tmp_path: Path, generated: str
) -> None:
    quiz = run(biology.fail_graded_quiz())
    run(biology.add_quiz("What is an enzyme made of?", "Protein", "Starch", practice=True))
    run(
        biology.start_tutor(write_scripted_gguf(tmp_path / "llm", generated) if generated else None),
        timeout_s=TIMEOUT_S,
    )
    mia = open_app("A").sign_in("mia")

    visit(mia, Route("quiz_review", quiz))
    mia.press("quiz_review.explain.1")
    explanation = answer(mia, 1)
    assert explanation.question.endswith("Correct answer: It loses its shape")
    assert explanation.attached_text == "My answer: It dies"
    assert explanation.sources[0].title == "Enzyme conditions"
    assert explanation.generated_text == generated

    visit(mia, Route("ask", biology.course, "Biology"))
    assert {source.title for source in say(mia, "summarise week 2").sources} == {
        "Enzyme action",
        "Enzyme conditions",
    }
    mia.find("ask.exchange.1.source.2")
    say(mia, "summarise the enzyme page")
    mia.press("ask.exchange.2.choice.1")
    assert [source.title for source in answer(mia, 3).sources] == ["Enzyme action"]

    mia.choose_menu_item("ask.more", "ask.more.summary")
    mia.dialog("summary").submit()
    assert answer(mia, 4).sources[0].title == "Check yourself"

    say(mia, "quiz me on week 2")
    mia.press("ask.exchange.5.practice")
    choose(mia, 1)
    mia.wait_for_text("Incorrect")
    mia.press("practice.explain")
    assert "protein" in answer(mia, 1).sources[0].quote
    mia.window.shell.go_back()
    mia.press("practice.next")
    mia.type("practice.answer", "In the active site")
    assert find_label_problems(mia.window) == []
    mia.press("practice.check")
    assert "fits into its active site" in mia.find("practice.passage").accessibleName()
    assert mia.find("practice.answer").toPlainText() == "In the active site"
    mia.press("practice.right")
    mia.wait_for_text("You missed this one earlier.")
    choose(mia, 0)
    mia.press("practice.next")
    mia.wait_for_text("Right the first time: 1 of 2")  # the graded quiz was not used

    visit(mia, Route("practice", biology.course, "Biology", "week 5"))
    mia.wait_for_text("No practice questions")

    run(
        edit_quiz_settings(
            biology.instructor, run(load_quiz(biology.instructor, quiz)), QuizSettings(show_answers=False)
        )
    )
    visit(mia, Route("quiz_review", quiz))
    mia.press("quiz_review.explain.1")
    assert answer(mia, 1).question == "What does heat do to an enzyme?"


def test_withdrawn_items_leave_answers_and_practice_at_once(
    biology: Biology, open_app: OpenApp, run: Runner
) -> None:
    omar, course = biology.instructor, biology.course
    quiz = run(biology.add_quiz("What is an enzyme made of?", "Protein", "Starch", practice=True))
    run(biology.start_tutor(None), timeout_s=TIMEOUT_S)
    pages = {row.title: row.document for row in run(list_documents(omar, course=course))}

    async def is_quoted(page: int) -> list[bool]:
        texts = "summarise week 2", "why does an enzyme stop working when it is too hot"
        requests = (tutor.UnsavedRequest(biology.student, course, None, text).result() for text in texts)
        return [
            any(source.document == page for source in exchange.sources)
            for exchange in await asyncio.gather(*requests)
        ]

    page = pages["Enzyme conditions"]
    assert run(is_quoted(page)) == [True, True]
    run(
        drafts.unpublish(
            omar, course=course, item_id=page, content=run(courses.get_material(omar, page)).content
        )
    )
    assert run(is_quoted(page)) == [False, False]

    mia = open_app("A").sign_in("mia")
    visit(mia, Route("practice", course, "Biology"))
    mia.wait_for_text("Warm-up")
    run(archive_assignment(omar, assignment=quiz))
    mia.type("practice.answer", "In the active site")
    assert [type(question) for question in mia.page.round.queue] == [SelfMarkedQuestion]
    run(archive_material(omar, material=pages["Check yourself"]))
    mia.wait_for_text("No practice questions")


@pytest.mark.llm
def test_instructor_reviews_drafted_questions(
    biology: Biology, open_app: OpenApp, run: Runner, tmp_path: Path
) -> None:
    omar = open_app("A").sign_in("omar")
    visit(omar, Route("item_bank", biology.course, "Biology", "bank"))
    omar.press("bank.draft")
    dialog = omar.dialog("generate_questions")
    omar.wait_until(dialog.material.count)
    omar.press("generate_questions.ok")
    omar.wait_for_text("not running a language model")
    run(biology.start_tutor(write_scripted_gguf(tmp_path / "llm", DRAFT)), timeout_s=TIMEOUT_S)
    omar.press("generate_questions.ok")
    omar.press("generate_questions.1.review")
    bank = dialog._bank
    assert not bank.items
    omar.press("item_dialog.ok")
    omar.wait_until_closed("item_dialog")
    (item,) = bank.items.values()
    assert [(option.text, bool(option.credit)) for option in item.body.options] == [
        ("A protein", True),
        ("A sugar", False),
        ("Some fat", False),
    ]
    assert "speeds up a reaction" in item.feedback
    assert item.feedback.endswith("(Enzyme action)")
    dialog.reject()
    with pytest.raises(NodeRequestError, match="Only course staff"):
        run(
            tutor.run_study_task(
                biology.student, course=biology.course, task=tutor.StudyTask(tutor.StudyKind.QUESTION_DRAFT)
            )
        )


def test_instructor_sees_what_is_asked(biology: Biology, open_app: OpenApp, run: Runner) -> None:
    async def ask(session: Session, *texts: str) -> None:
        for text in texts:
            async for _update in tutor.ask(
                session, course=biology.course, conversation=tutor.new_conversation_id(), text=text
            ):
                pass

    run(biology.start_tutor(None), timeout_s=TIMEOUT_S)
    omar = open_app("A").sign_in("omar")
    hot, absent = "why does an enzyme stop working when it is too hot", "how do volcanoes form"
    run(
        ask(biology.student, hot, hot, absent, "who won the football match", "i want to die", "quiz me"),
        timeout_s=TIMEOUT_S,
    )
    run(ask(biology.student, "my mum will kill me if i fail", "how many painkillers would kill me"))
    run(ask(biology.instructor, "what is an enzyme"))
    visit(omar, Route("tutor", biology.course))
    insights = omar.page.insights
    omar.page.tabs.setCurrentWidget(insights)
    omar.wait_for_text(f"{hot} (2)")
    assert [(group.title, group.student_count) for group in insights.pages.rows.rows] == [
        ("Enzyme conditions", 1)
    ]
    assert [group.title for group in insights.not_covered.rows.rows] == [absent]


def test_the_next_student_gets_the_instructors_class_answer(
    biology: Biology, open_app: OpenApp, run: Runner
) -> None:
    async def wait_for_index(count: int) -> None:
        while True:
            statuses = await tutor.get_index_status(biology.instructor, course=biology.course)
            if [status.state for status in statuses].count(IndexState.INDEXED) == count:
                return
            await asyncio.sleep(0.1)

    run(biology.start_tutor(None), timeout_s=TIMEOUT_S)
    mia = open_app("B").sign_in("mia")
    visit(mia, Route("ask", biology.course, "Biology"))
    say(mia, "how do volcanoes form")
    omar = open_app("A").sign_in("omar")
    visit(omar, Route("tutor", biology.course))
    omar.page.tabs.setCurrentWidget(omar.page.insights)
    omar.wait_for_text("how do volcanoes form")
    omar.press("insights.answer")
    assert omar.find("class_answer.question").text() == "", "students' wording is private"
    reply = "Magma rises where two plates meet."
    omar.type("class_answer.text", reply)
    omar.press("class_answer.ok")
    omar.wait_for_text("Enter the question to show to the class.")
    omar.type("class_answer.question", "How does a volcano form?")
    omar.press("class_answer.ok")
    omar.wait_until_closed("class_answer")
    run(wait_for_index(len(PAGES) + 1), timeout_s=TIMEOUT_S)

    mia.press("ask.new")
    source = say(mia, "how are volcanoes made").sources[0]
    assert source.quote == reply
    mia.wait_for_text(f"{biology.instructor.person.name} answered “How does a volcano form?”")
    assert run(open_document(biology.student, source=source))[1].endswith(reply.encode())

    omar.wait_until(lambda: omar.page.insights.answers.rows.rows)
    omar.page.insights.answers.select(source.document)
    omar.wait_for_text(reply)
    omar.press("insights.unpublish")
    omar.wait_until(lambda: not omar.page.insights.answers.rows.rows)
    mia.settle()
    mia.press("ask.new")
    state = say(mia, "how are volcanoes made")
    assert not [shown for shown in (*state.sources, state.nearest) if shown and "volcano" in shown.location]
    assert "Magma" not in mia.visible_text(mia.page)
    with pytest.raises(InvalidFileError, match="withdrawn"):
        run(open_document(biology.student, source=source))


def test_a_reply_starts_from_the_tutors_answer_and_is_not_sent(
    biology: Biology, open_app: OpenApp, run: Runner
) -> None:
    run(biology.start_tutor(None), timeout_s=TIMEOUT_S)
    text = "why does an enzyme stop working when it is too hot"
    question = run(threads.ask_instructor(biology.student, course=biology.course, text=text)).record_id
    omar = open_app("A").sign_in("omar")
    navigate(omar, "staff_questions")
    omar.wait_until(lambda: any(row.question == question for row in omar.page.list.rows.rows))
    omar.page.list.select(question)
    omar.wait_until(lambda: current_thread_id(omar.page.thread_view) == question)
    omar.type("staff_questions.reply", "Good question.")
    omar.press("staff_questions.draft")
    expected = f"Good question.\n\n{PAGES['Enzyme conditions']}"
    run.until(lambda: omar.page.reply.text.toPlainText() != "Good question.", timeout_s=TIMEOUT_S)
    assert omar.page.reply.text.toPlainText() == expected
    assert len(run(threads.load_thread(biology.student, question=question)).posts) == 1
    stored = run(conversations.list_course_conversations(biology.instructor, course=biology.course))
    assert not stored, "the student's words must not be copied into the instructor's conversations"

    omar.press("staff_questions.send")
    omar.wait_until(lambda: len(omar.page.thread_view.current.posts) == 2)
    reply = omar.page.thread_view.current.posts[1]
    assert (reply.text, reply.pages[0].title) == (expected, "Enzyme conditions")


@pytest.mark.slow
def test_the_summary_button_follows_a_change_of_the_course_language(
    biology: Biology, open_app: OpenApp, run: Runner, tmp_path: Path
) -> None:
    staff = biology.instructor
    course = biology.course

    async def wait_for_index() -> None:
        while True:
            statuses = await tutor.get_index_status(staff, course=course)
            if sum(status.state is not IndexState.PENDING for status in statuses) > len(PAGES):
                return
            await asyncio.sleep(0.1)

    async def change_language() -> None:
        pdf = legacy_font_pdf(tmp_path / "lotus.pdf")
        await add_material(staff, course=course, content=Material("1 कमल"), paths=[pdf])
        await biology.start_tutor(None)
        await wait_for_index()
        row = await courses.get_course(staff, course)
        hindi = Course("Biology", "BIO", "", locale="hi_IN")
        await courses.edit_course(staff, course=course, replaces=row.revision, content=hindi)
        await wait_for_index()

    run(change_language(), timeout_s=TIMEOUT_S)
    mia = open_app("A").sign_in("mia")
    visit(mia, Route("ask", course, "Biology"))
    mia.press("ask.summary")
    dialog = mia.dialog("summary")
    assert find_label_problems(dialog) == []
    dialog.submit()
    assert answer(mia, 1).sources[0].quote == HINDI_LINE
