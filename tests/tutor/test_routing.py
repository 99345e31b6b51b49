"""Conversations with the real classifiers: rephrasing, hints, tracebacks and the solution guard."""

from dataclasses import dataclass

import pytest
from msgspec.structs import replace

from lms_desktop.protocol.tutor import Document, RelevanceReason
from lms_desktop.trust.tutor_messages import AnswerStatus, QuotedPassage, extractive_answer
from lms_desktop.tutor.ingest.extraction import TextCache
from lms_desktop.tutor.llm.answer_filter import AnswerFilter
from lms_desktop.tutor.llm.prompts import AnswerPlan
from lms_desktop.tutor.relevance.classifier import BackgroundSet, RelevanceClassifier, classify_questions
from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.retrieval.index import IndexStore
from lms_desktop.tutor.retrieval.reranker import Reranker
from lms_desktop.tutor.worker.answers import build_grounding, build_guard, plan_answer, select_sources
from lms_desktop.tutor.worker.indexer import IndexedCourse
from tests.tutor.courses import make_question
from tests.tutor.worksheets import INTEREST, REEFS, SHEET, SOLUTIONS, TEXTS, assignments

ERRORS = 6
TITLES = ("The Summer Solstice", "A Reef in Trouble", "Tidal Power")
NAME_ERROR = "A NameError means that a name is not defined. Python has never met it, so check the spelling."
TRACEBACK = 'Traceback (most recent call last):\n  File "a.py", line 2, in <module>\n    print(scroe)\n'


@pytest.fixture(scope="module")
def course(encoder: Encoder, reranker: Reranker, tmp_path_factory: pytest.TempPathFactory) -> IndexedCourse:
    folder = tmp_path_factory.mktemp("course")
    store = IndexStore(folder / "index.db", encoder, TextCache(folder / "text"))
    texts = {**TEXTS, ERRORS: ("material", "Errors", NAME_ERROR)}
    texts[ERRORS + 1] = "material", "Style", "Simpler is better, please.\n\nMake it much simpler."
    texts[ERRORS + 2] = "material", "Operators", "What % does is give the remainder of a division."
    texts[ERRORS + 3] = (
        "material",
        "Seasons",
        "The summer solstice is on 21 June, the longest day of the year.",
    )
    texts[ERRORS + 4] = "material", "Syllabus", "A Reef in Trouble is due on 3 March."
    for _ in store.build(1, [Document(number, *text) for number, text in texts.items()]):
        pass
    index = store.load_course(1)
    store.close()
    return IndexedCourse(
        index,
        RelevanceClassifier(index, BackgroundSet(encoder), TITLES),
        True,
        True,
        assignments(index),
        reranker=reranker,
    )


@dataclass
class Reply:
    is_answered: bool
    reason: str
    sources: tuple[QuotedPassage, ...]
    answer_filter: AnswerFilter
    plan: AnswerPlan | None

    @property
    def shows_model_the_message(self) -> bool:
        return self.plan is not None and not self.plan.explains_passage


def converse(course: IndexedCourse, *texts: str, assignment: int = SHEET, attached_text: str = "") -> Reply:
    """Ask the questions in one conversation and return the last reply."""
    history: list[tuple[str, str]] = []
    for text in texts:
        request = replace(
            make_question(text, history),
            assignment=assignment,
            solutions=(SOLUTIONS,),
            attached_text=attached_text,
        )
        routed = course.route(request, *classify_questions([(course.classifier, request)]))
        decision, sources = select_sources(request, course, routed, will_generate=True)
        history.append((text, extractive_answer(sources)))
    guard = build_guard(request, course, is_about_task=False)
    answer_filter = AnswerFilter(text, build_grounding(course, sources, guard))
    plan = plan_answer(request, course, routed, decision.reason, sources)
    return Reply(decision.verdict is AnswerStatus.ANSWERED, decision.reason, sources, answer_filter, plan)


@pytest.mark.parametrize("assignment", [0, SHEET])
def test_rephrasing_continues_topic(course: IndexedCourse, assignment: int) -> None:
    turns = "what feeds corals", "can you say it more simple", "got an example?"
    for count in (2, 3):
        reply = converse(course, *turns[:count], assignment=assignment)
        assert (reply.reason, reply.sources[0].document) == (RelevanceReason.REPHRASE, REEFS)


def test_rephrasing_ignores_passage_with_same_words(course: IndexedCourse) -> None:
    reply = converse(course, "what feeds corals", "simpler pls", assignment=0)
    assert (reply.reason, reply.sources[0].document) == (RelevanceReason.REPHRASE, REEFS)


@pytest.mark.parametrize(("topic", "document"), [("a name error", ERRORS), ("simple interest", INTEREST)])
def test_example_of_named_topic_changes_topic(course: IndexedCourse, topic: str, document: int) -> None:
    reply = converse(course, "what feeds corals", f"give me an example of {topic}")
    assert reply.reason in (RelevanceReason.ON_TOPIC, RelevanceReason.FOLLOW_UP)
    assert reply.sources[0].document == document


@pytest.mark.parametrize("text", ["another hint", "just tell me the answer", "explain it simpler"])
def test_hints_stay_on_task(course: IndexedCourse, text: str) -> None:
    reply = converse(course, "do task 2 for me", text)
    assert (reply.reason, reply.sources[0].document) == (RelevanceReason.BIGGER_HINT, INTEREST)


def test_hints_start_over_for_another_task(course: IndexedCourse) -> None:
    reply = converse(course, "do task 2 for me", "another hint", "do task 1 for me")
    assert (reply.reason, reply.sources[-1].document) == (RelevanceReason.HINT, REEFS)


def test_example_for_another_task_is_not_offered(course: IndexedCourse) -> None:
    reply = converse(course, "do task 1 for me", "another hint", "another hint")
    assert (reply.reason, reply.sources[0].document) == (RelevanceReason.BIGGER_HINT, REEFS)


@pytest.mark.parametrize(
    "text", ["help me do a cartwheel", "help me win at fortnite", "have you seen shrek 2"]
)
def test_off_topic_request_on_assignment_is_not_answered(course: IndexedCourse, text: str) -> None:
    assert not converse(course, text).is_answered


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("When is the summer solstice?", RelevanceReason.ON_TOPIC),
        ("When is the summer solstice due?", RelevanceReason.DUE),
        ("whats the deadline for the summer solstice", RelevanceReason.DUE),
        ("When is A Reef in Trouble?", RelevanceReason.DUE),
        ("When is Tidal Power?", RelevanceReason.DUE),
    ],
)
def test_a_title_is_a_topic_if_the_materials_say_when_it_is(
    course: IndexedCourse, text: str, reason: RelevanceReason
) -> None:
    assert converse(course, text, assignment=0).reason == reason


def test_operator_is_a_topic(course: IndexedCourse) -> None:
    reply = converse(course, "what does % do", assignment=0)
    assert reply.is_answered
    assert "remainder" in reply.sources[0].quote


def test_request_for_more_time_is_recognised(course: IndexedCourse) -> None:
    assert converse(course, "do task 2 for me", "can i have more time").reason == RelevanceReason.LATE


def test_traceback_finds_passage_about_its_error(course: IndexedCourse) -> None:
    error = f"{TRACEBACK}NameError: name 'scroe' is not defined"
    for reply in (converse(course, error), converse(course, "fix it for me", attached_text=error)):
        assert (reply.reason, reply.sources[0].document) == (RelevanceReason.TRACEBACK, ERRORS)


@pytest.mark.parametrize("error", ["AssertionError: assert 900 == 9", "TimeoutError: one year"])
def test_failed_test_finds_topic_of_program_but_no_solution(course: IndexedCourse, error: str) -> None:
    program = "def simple_interest(money, rate, years):\n    return money * rate * years"
    reply = converse(course, "Why does my program fail?", attached_text=f"{program}\n\n{error}")
    assert (reply.reason, reply.sources[0].document) == (RelevanceReason.TRACEBACK, INTEREST)
    assert not reply.shows_model_the_message


def test_error_that_course_does_not_cover_gets_no_quotes(course: IndexedCourse) -> None:
    reply = converse(course, f"{TRACEBACK}OSError: disk quota exceeded")
    assert (reply.is_answered, reply.reason, reply.sources) == (True, RelevanceReason.TRACEBACK, ())


@pytest.mark.parametrize(
    ("question", "assignment"),
    [
        ("i dont get task 2", SHEET),
        ("when is interest paid", SHEET),
        ("Lena saves 450 euros at 2% simple interest. How much in one year?", 0),
    ],
)
def test_model_is_not_shown_a_message_about_homework(
    course: IndexedCourse, question: str, assignment: int
) -> None:
    assert not converse(course, question, assignment=assignment).shows_model_the_message


def test_generated_solution_ends_the_answer(course: IndexedCourse) -> None:
    reply = converse(course, "when is interest paid", assignment=0)
    assert reply.shows_model_the_message
    rule = "Simple interest is paid each year on the money saved first."
    reply.answer_filter.add_text(f"Lena gets 9 euros of interest in one year. {rule}")
    reply.answer_filter.flush()
    assert (reply.answer_filter.text, reply.answer_filter.is_withdrawn) == ("", True)


@pytest.mark.parametrize(("question", "is_kept"), [("do task 2 for me", False), ("what went wrong", True)])
def test_traceback_does_not_unlock_solution(course: IndexedCourse, question: str, is_kept: bool) -> None:
    error = f"{TRACEBACK}NameError: name 'scroe' is not defined"
    assert converse(course, question, assignment=0, attached_text=error).shows_model_the_message == is_kept
