"""A student who still does not understand gets something new each time, with the real classifiers."""

import shutil
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

import pytest
from msgspec.structs import replace

from lms_desktop.protocol.question_lists import TrialQuestion
from lms_desktop.protocol.tutor import Document, RelevanceReason
from lms_desktop.resources import resource
from lms_desktop.trust.tutor_messages import QuotedPassage, extractive_answer, truncate_history
from lms_desktop.tutor.ingest.extraction import TextCache
from lms_desktop.tutor.llm.prompts import REWORDINGS, AnswerPlan, build_prompts
from lms_desktop.tutor.relevance.classifier import BackgroundSet, RelevanceClassifier, classify_questions
from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.retrieval.index import IndexStore
from lms_desktop.tutor.retrieval.reranker import Reranker
from lms_desktop.tutor.standalone import Trial, load_trial_course
from lms_desktop.tutor.worker.answers import plan_answer, select_sources
from lms_desktop.tutor.worker.indexer import IndexedCourse
from tests.tutor.courses import make_question
from tests.tutor.worksheets import SHEET, SOLUTIONS, TEXTS, assignments

AGAIN = "i still dont get it"
CHANCE, OSMOSIS, RAISIN, EROSION, CANYON = range(10, 15)
MATERIALS = {
    CHANCE: (
        "The probability of an event A is written P(A). It lies between 0 and 1. The complement rule says "
        "that P(not A) = 1 - P(A). For independent events, P(A and B) = P(A) * P(B). Events are independent "
        "if one does not change the chance of the other."
    ),
    OSMOSIS: (
        "Osmosis is the diffusion of water through a partially permeable membrane. The water moves from the "
        "dilute solution to the concentrated one. No energy is needed for this, so it is a passive process. "
        "The movement stops when the concentrations on both sides are equal."
    ),
    RAISIN: "For example, a raisin swells in water, because osmosis draws water through its membrane.",
    EROSION: (
        "L'érosion est l'usure des roches par l'eau, le vent ou la glace. Les débris sont ensuite emportés "
        "vers la vallée. Ce processus dure des milliers d'années et transforme lentement le paysage."
    ),
    CANYON: "Par exemple, l'érosion des roches par un fleuve a creusé le Grand Canyon.",
}


@pytest.fixture(scope="module")
def course(encoder: Encoder, reranker: Reranker, tmp_path_factory: pytest.TempPathFactory) -> IndexedCourse:
    folder = tmp_path_factory.mktemp("course")
    store = IndexStore(folder / "index.db", encoder, TextCache(folder / "text"))
    documents = [Document(number, *text) for number, text in TEXTS.items()]
    documents += [Document(number, "material", "", text) for number, text in MATERIALS.items()]
    for _ in store.build(1, documents):
        pass
    index = store.load_course(1)
    store.close()
    classifier = RelevanceClassifier(index, BackgroundSet(encoder))
    return IndexedCourse(index, classifier, True, True, assignments(index), reranker=reranker)


class Turn(NamedTuple):
    reason: str
    sources: tuple[QuotedPassage, ...]
    plan: AnswerPlan | None


def converse(
    course: IndexedCourse,
    texts: Sequence[str],
    *,
    has_model: bool = False,
    assignment: int = 0,
    steps: int = 3,
) -> list[Turn]:
    """Ask the questions in one conversation. As with a real model, generated answers omit their quotes."""
    history: list[tuple[str, str]] = []
    turns = []
    for text in texts:
        question = make_question(text, truncate_history(history))
        request = replace(question, assignment=assignment, solutions=(SOLUTIONS,), steps=steps)
        routed = course.route(request, *classify_questions([(course.classifier, request)]))
        decision, sources = select_sources(request, course, routed, will_generate=has_model)
        plan = plan_answer(request, course, routed, decision.reason, sources) if has_model else None
        turns.append(Turn(decision.reason, sources, plan))
        history.append((text, "Generated text." if plan else extractive_answer(sources)))
    return turns


@pytest.mark.parametrize(
    ("topic", "again", "documents"),
    [
        ("what are independent events", AGAIN, []),
        ("what is osmosis", AGAIN, [RAISIN, OSMOSIS]),
        ("qu'est-ce que l'érosion", "je comprends toujours pas", [CANYON, EROSION]),
    ],
)
def test_each_request_gets_a_new_passage_until_none_is_left(
    course: IndexedCourse, topic: str, again: str, documents: list[int]
) -> None:
    answer, *replies = converse(course, [topic, *[again] * 8])
    assert {reply.reason for reply in replies} == {RelevanceReason.REPHRASE}
    sources = [source for reply in replies[: len(documents)] for source in reply.sources]
    assert [source.document for source in sources] == documents
    assert answer.sources[0] not in sources
    assert not any(reply.sources for reply in replies[len(documents) :])


@pytest.mark.usefixtures("search_models")
def test_a_similar_passage_about_another_topic_is_not_offered(tmp_path: Path) -> None:
    readings = tmp_path / "readings"
    readings.mkdir()
    for name in ("searching.pdf", "sorting.pdf"):
        shutil.copy(resource("courses", name), readings)
    other_topics = {
        "How does insertion sort work?": ("quicksort", "merge"),
        "How does merge sort work?": ("quicksort", "insertion"),
        "Why does binary search need a sorted list?": ("answers.", "linear search", "merge"),
    }
    with closing(Trial(load_trial_course(readings), tmp_path, None)) as trial:
        trial.build_index(lambda _done, _total: None)
        for question, words in other_topics.items():
            previous = question
            trial.ask(TrialQuestion(question))
            for again in ("i dont get it, can you explain it simpler", AGAIN, "I don't get it"):
                result = trial.ask(TrialQuestion(again, previous))
                previous = again
                assert result.reason == RelevanceReason.REPHRASE
                shown = " ".join(quote.quote for quote in result.quotes).casefold()
                assert not any(word in shown for word in words), question


def test_new_topic_starts_over(course: IndexedCourse) -> None:
    *_, reply = converse(course, ["what are independent events", AGAIN, AGAIN, "what is osmosis", AGAIN])
    assert [source.document for source in reply.sources] == [RAISIN]


def test_model_rewords_the_answer_in_a_new_way_each_time(course: IndexedCourse) -> None:
    answer, *replies, last = converse(
        course, ["what is osmosis", *[AGAIN] * (len(REWORDINGS) + 1)], has_model=True
    )
    assert [reply.plan and reply.plan.rewording for reply in replies] == [1, 2, 3]
    assert {reply.sources[-1] for reply in replies} == {answer.sources[0]}
    assert [len(reply.sources) for reply in replies] == [2, 2, 1]
    assert (last.sources, last.plan) == ((), None)


@pytest.mark.parametrize("steps", [1, 2, 3])
def test_hints_end_at_the_course_limit_and_never_reach_the_model(course: IndexedCourse, steps: int) -> None:
    turns = converse(
        course, ["do task 2 for me", *[AGAIN] * 7], has_model=True, assignment=SHEET, steps=steps
    )
    levels = [RelevanceReason.HINT, RelevanceReason.BIGGER_HINT, RelevanceReason.WORKED_EXAMPLE]
    assert [turn.reason for turn in turns if turn.sources] == levels[:steps]
    assert not any(turn.plan for turn in turns)


def test_explanation_of_a_task_is_not_repeated_or_reworded(course: IndexedCourse) -> None:
    answer, reply = converse(course, ["i dont get task 2", AGAIN], has_model=True, assignment=SHEET)
    assert (answer.reason, reply.reason) == (RelevanceReason.TASK, RelevanceReason.REPHRASE)
    assert reply.plan is None
    assert not {*reply.sources} & {*answer.sources}


def test_rewording_does_not_solve_a_pasted_task(course: IndexedCourse) -> None:
    task = "Lena saves 450 euros at 2% simple interest. How much in one year?"
    _, reply = converse(course, [task, AGAIN], has_model=True)
    assert reply.plan is not None
    assert (reply.plan.explains_passage, reply.plan.topic) == (True, "")


def test_model_reads_the_whole_passage(course: IndexedCourse) -> None:
    (answer,) = converse(course, ["does osmosis need energy"], has_model=True)
    assert answer.plan is not None
    prompt = next(build_prompts(make_question("does osmosis need energy"), answer.plan, answer.sources))
    assert MATERIALS[OSMOSIS] in prompt.text
