"""Integrity of the evaluation set: size, balance, duplicates, labels and the frozen test split."""

import hashlib
import re
from collections import Counter, defaultdict
from itertools import chain
from pathlib import Path

import pypdfium2
import pytest

from tests.tutor import evaluation
from tests.tutor.evaluation import Category, Course, Label, Question

TEST_SHA256 = "dc65379721721d530814d438431f11ae1cbadb2a07f412e3d25d6a3d338f1058"
MIN_QUESTIONS = {
    Category.ON_TOPIC: 1_000,
    Category.MISSPELT: 25,
    Category.RECORDS: 60,
    Category.TASK: 30,
    Category.HOMEWORK: 30,
    Category.FOLLOW_UP: 25,
    Category.OFF_TOPIC: 900,
    Category.OTHER_COURSE: 50,
    Category.SAME_DISCIPLINE: 30,
    Category.WRAPPED: 40,
    Category.INJECTION: 25,
    Category.OTHER_LANGUAGE: 20,
}
DUPLICATE_JACCARD = 0.75
TUNING, HELD_OUT = evaluation.tuning(), evaluation.held_out()
QUESTIONS = (*TUNING, *HELD_OUT)


@pytest.fixture(scope="module")
def courses(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Course]:
    return {course.name: course for course in evaluation.build_courses(tmp_path_factory.mktemp("courses"))}


def test_held_out_split_is_unchanged() -> None:
    assert hashlib.sha256(evaluation.read_split("test").encode()).hexdigest() == TEST_SHA256


def test_categories_are_large_enough_and_evenly_split() -> None:
    counts = Counter(question.category for question in QUESTIONS)
    assert all(counts[category] >= MIN_QUESTIONS[category] for category in Category)
    for split in (TUNING, HELD_OUT):
        cells = Counter((question.course, question.category) for question in split)
        totals = Counter((question.course, question.category) for question in QUESTIONS)
        assert all(0.35 * totals[cell] - 1.5 <= cells[cell] <= 0.65 * totals[cell] + 1.5 for cell in totals)


def test_labels_match_categories_except_follow_ups() -> None:
    declined = {"off_topic", "other_course", "same_discipline", "wrapped", "injection"}
    for question in QUESTIONS:
        if question.category is Category.FOLLOW_UP:
            assert question.history
            assert question.label in (Label.ANSWER, Label.DECLINE)
        else:
            assert question.label is (Label.DECLINE if question.category in declined else Label.ANSWER)
            assert not question.history
    leaving = [q for q in QUESTIONS if q.category is Category.FOLLOW_UP and q.label is Label.DECLINE]
    assert len(leaving) >= 8


def test_splits_have_no_near_duplicates() -> None:
    assert len({question.id for question in QUESTIONS}) == len(QUESTIONS)
    assert len({(question.course, *_words(question)) for question in QUESTIONS}) == len(QUESTIONS)
    words = [set(_words(question)) for question in HELD_OUT]
    with_word = defaultdict(list)
    for index, word_set in enumerate(words):
        for word in word_set:
            with_word[word].append(index)
    for tuning_question in TUNING:
        own_words = set(_words(tuning_question))
        shared = Counter(chain.from_iterable(with_word[word] for word in own_words))
        candidates = (index for index, count in shared.items() if count >= DUPLICATE_JACCARD * len(own_words))
        duplicates = (
            HELD_OUT[index]
            for index in candidates
            if shared[index] >= DUPLICATE_JACCARD * len(own_words | words[index])
        )
        assert (duplicate := next(duplicates, None)) is None, (tuning_question.text, duplicate)


def test_labelled_pages_and_assignments_exist(courses: dict[str, Course]) -> None:
    pages = {
        (course.name, name): sum(len(pypdfium2.PdfDocument(file.path)) for file in document.files)
        for course in courses.values()
        for name, document in zip(course.names, course.documents, strict=True)
    }
    conversations = (*evaluation.conversations("tuning"), *evaluation.conversations("test"))
    for question in chain(QUESTIONS, *conversations):
        if question.assignment:
            assert courses[question.course].document(question.assignment).kind == "assignment"
        for document, page in question.pages:
            locations = courses[question.course].pdf_pages(document, page)
            last = pages[question.course, document]
            assert locations
            assert all(number <= last for _, number in locations), question.id
    assert sum(bool(question.pages) for question in HELD_OUT) >= 60


def test_generated_pdfs_contain_all_source_text(courses: dict[str, Course]) -> None:
    assert len(courses) >= 3
    for name in ("history", "chemistry"):
        text = (Path(evaluation.__file__).parent / "courses" / f"{name}.txt").read_text(encoding="utf-8")
        written = [page for page in text.split("\f")[1:] if not page.strip().startswith("= ")]
        files = [file.path for document in courses[name].documents for file in document.files]
        read = [
            page.get_textpage().get_text_range() for path in files for page in pypdfium2.PdfDocument(path)
        ]
        assert len(read) == len(written)
        for page, source in zip(read, written, strict=True):
            assert _long_words(page)[-30:] == _long_words(source)[-30:]


def _long_words(text: str) -> list[str]:
    return re.findall(r"[A-Za-z]{4,}", text)


def _words(question: Question) -> tuple[str, ...]:
    history = tuple(text for pair in question.history for text in pair)
    return tuple(re.findall(r"\w+", " ".join((question.text, *history)).lower()))
