"""Definitions, examples, practice and absent topics, with the real encoder and reranker."""

from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.protocol.question_lists import TrialQuestion
from lms_desktop.tutor import standalone
from lms_desktop.tutor.relevance.classifier import classify_questions
from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.retrieval.reranker import Reranker
from lms_desktop.tutor.standalone import Trial, load_trial_course
from tests.tutor.courses import make_question
from tests.tutor.textbook import role

FORCES = "".join(
    [
        "## Friction\n\nFriction is a nuisance in engines. Tiny bumps on surfaces cause friction.\n\n",
        role(
            "example", "A 5 N pull moves a sledge steadily.\n\n" + role("solution", "So 5 N holds it back.")
        ),
        "## Magnets\n\nA compass points north because the Earth is a magnet.\n\n",
        role("exercise", "Oil increases friction.\n\na) True\nb) False"),
        role("exercise", "Convert to newtons.\n\n" + role("exercise", "3 kN") + role("solution", "3000 N")),
        role("exercise", "Name this force.\n\n![An arrow](arrow.png)"),
        role("summary", "Surfaces rub, and magnets attract."),
        role("definition", "**friction**\n\nforce that opposes sliding", "friction"),
        role("definition", "**work (W)**\n\nforce times distance", "work (W)"),
    ]
)
COLLISIONS = "".join(
    [
        "## Collisions\n\nImpulse is the change in momentum. Cars don't bounce, and a wall doesn't move. ",
        "A camera can't follow the crash. Engineers worked on this idea.\n\n## Problems with impulse\n\n",
        role("example", "Venus served at the French Open in 2007."),
    ]
)
PROBABILITY = "A probability lies between 0 and 1.\n\nHow likely is the impossible?\n\na) 0\nb) 0.5\nc) 1"
PLANTS = (
    "La raíz sujeta la planta y absorbe agua del suelo. El suelo también aporta sales minerales.\n\n"
    "Las hojas captan la luz del sol. El oxígeno sale de las hojas por los estomas."
)
STILL_STUCK = "I still don't get it"


@contextmanager
def start(folder: Path, pages: Mapping[str, str], encoder: Encoder, reranker: Reranker) -> Iterator[Trial]:
    (folder / "course").mkdir()
    for title, text in pages.items():
        (folder / "course" / f"{title}.md").write_text(text, "utf-8")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(standalone, "load_encoder", lambda prefer_addon: encoder)
        patch.setattr(standalone, "load_optional_reranker", lambda prefer_addon: (reranker, ""))
        trial = Trial(load_trial_course(folder / "course"), folder, None)
    with closing(trial):
        trial.build_index(lambda done, total: None)
        yield trial


@pytest.fixture(scope="module")
def book(tmp_path_factory: pytest.TempPathFactory, encoder: Encoder, reranker: Reranker) -> Iterator[Trial]:
    pages = {"Forces": FORCES, "Impacts": COLLISIONS, "Probability": PROBABILITY}
    with start(tmp_path_factory.mktemp("book"), pages, encoder, reranker) as trial:
        yield trial


@pytest.fixture(scope="module")
def plants(tmp_path_factory: pytest.TempPathFactory, encoder: Encoder, reranker: Reranker) -> Iterator[Trial]:
    if not reranker.calibration.is_multilingual:
        pytest.skip("needs the multilingual reranker")
    with start(tmp_path_factory.mktemp("plants"), {"Plantas": PLANTS}, encoder, reranker) as trial:
        yield trial


def quotes(trial: Trial, question: str, previous: str = "") -> list[str]:
    return [quote.quote for quote in trial.ask(TrialQuestion(question, previous)).quotes]


@pytest.mark.parametrize("question", ["What is friction?", "define friction", "what is fricton"])
def test_glossary_entry_comes_first(book: Trial, question: str) -> None:
    assert quotes(book, question)[0] == "friction\n\nforce that opposes sliding"


def test_near_miss_of_a_term_is_named_as_missing(
    tmp_path: Path, encoder: Encoder, reranker: Reranker
) -> None:
    page = "A sulfate is a salt of sulfuric acid. Polymers are long chains of small molecules.\n\n"
    page += role("definition", "**alkane**\n\nhydrocarbon with only single bonds", "alkane")
    with start(tmp_path, {"Compounds": page}, encoder, reranker) as trial:
        for word in ("alkene", "sulfite"):
            question = f"What is {word}?"
            assert trial.ask(TrialQuestion(question, "")).missing_words == (word,)
            assert trial.ask(TrialQuestion(STILL_STUCK, question)).missing_words == (word,)
        for question in ("What are alkanes?", "What is a polymer?"):
            assert trial.ask(TrialQuestion(question, "")).missing_words == ()


def test_headword_can_be_a_stop_word_and_have_a_symbol(book: Trial) -> None:
    assert "force times distance" in quotes(book, "What is work?", "What is friction?")[0]


def test_other_question_about_a_headword_gets_the_explanation(book: Trial) -> None:
    assert "Tiny bumps" in quotes(book, "what causes friction")[0]


@pytest.mark.parametrize("question", ["does oil increase friction", "which topics cover oil", "oil prices"])
def test_exercise_is_never_quoted(book: Trial, question: str) -> None:
    assert "Oil increases" not in " ".join(quotes(book, question))


def test_stuck_student_gets_the_sections_example_and_then_the_instructor(book: Trial) -> None:
    (example,) = quotes(book, STILL_STUCK, "What is friction?")
    assert example == "A 5 N pull moves a sledge steadily.\n\nSo 5 N holds it back."
    assert not quotes(book, STILL_STUCK, STILL_STUCK)


@pytest.mark.parametrize(
    "message", ["I don’t understand", "that doesn't make sense", "I can't follow", "show me a worked example"]
)
def test_everyday_words_that_the_book_also_uses_are_not_a_new_topic(book: Trial, message: str) -> None:
    assert "sledge" in quotes(book, message, "What is friction?")[0]


def test_example_under_a_heading_that_names_the_topic_is_offered(book: Trial) -> None:
    assert quotes(book, "an example please", "What is impulse?") == [
        "Venus served at the French Open in 2007."
    ]


@pytest.mark.parametrize("between", [STILL_STUCK, "why does that happen?", "thanks"])
def test_practice_keeps_the_topic_after_a_follow_up(book: Trial, between: str) -> None:
    quotes(book, between, "What is friction?")
    assert quotes(book, "quiz me on this", between) == quotes(book, "quiz me on friction")


def test_example_of_another_section_is_not_offered(book: Trial) -> None:
    result = book.ask(TrialQuestion(STILL_STUCK, "why does a compass point north"))
    assert (result.reason, result.quotes) == ("rephrase", ())


def test_practice_asks_whole_exercises_apart_from_their_solutions(book: Trial) -> None:
    sources = quotes(book, "quiz me on friction")
    assert sources[::2] == ["Oil increases friction.\n\na) True\n\nb) False", "Convert to newtons.\n\n3 kN"]
    assert sources[-1] == "3000 N"


def test_practice_keeps_the_letters_of_options_in_a_file_without_roles(book: Trial) -> None:
    assert quotes(book, "quiz me on probability")[0].endswith("impossible?\n\na) 0\n\nb) 0.5\n\nc) 1")


def test_practice_finds_a_topic_that_only_exercises_mention(
    tmp_path: Path, encoder: Encoder, reranker: Reranker
) -> None:
    sheet = role("exercise", "Name two uses of friction.") + role("exercise", "Draw a magnet.")
    with start(tmp_path, {"Sheet": sheet}, encoder, reranker) as trial:
        assert quotes(trial, "quiz me on friction")[::2] == ["Name two uses of friction."]


def test_summary_is_the_authors(book: Trial) -> None:
    assert quotes(book, "summarise forces") == ["Surfaces rub, and magnets attract."]


def test_hidden_document_gives_neither_definitions_nor_clues_about_its_words(book: Trial) -> None:
    course = book._indexer.get_snapshot(1)
    assert course is not None
    forces_id = course.index.passages[0].document
    request = replace(make_question("What is friction?"), solutions=(forces_id,))
    routed = course.route(request, *classify_questions([(course.classifier, request)]))
    assert routed.missing_words == ("friction",)
    assert routed.evidence is not None
    assert forces_id not in {quote.document for quote in routed.evidence.quotes}


@pytest.mark.parametrize(
    ("question", "word", "reason"),
    [
        ("¿Y qué es el polen?", "polen", "only_match"),
        ("¿Cuáles son los tipos de suelo?", "tipos", "weak_match"),
        ("¿Por qué se caen las hojas?", "caen", "weak_match"),
    ],
)
def test_absent_topic_is_named_first_and_after_another_question(
    plants: Trial, question: str, word: str, reason: str
) -> None:
    for previous in ("", "¿Qué hace la raíz?"):
        result = plants.ask(TrialQuestion(question, previous))
        assert (result.reason, result.missing_words) == (reason, (word,))
