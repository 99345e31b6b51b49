"""Reads public question sets, whose answers other people marked, as courses for the `answers` benchmark.

Clone any of these GitHub repositories into one folder. The published figures are from these commits.

    umass-ml4ed/SyllabusQA            72baa744  Syllabi as PDFs. Some questions are marked as unanswerable.
    uci-soe/FairytaleQAData           a24ddc17  Tales, with questions by education experts.
    google-deepmind/xquad             7d30520c  Wikipedia articles and questions, translated into Spanish.
    philschatz/biology-concepts-book  beab455e  All of OpenStax's Concepts of Biology.
"""

import csv
import hashlib
import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from tests.bench.tutor.books import plain_words

_MIN_SHARED_TRIGRAMS = 0.6
_MIN_COPIED_TRIGRAMS = 4  # from a sentence of the textbook into a model answer
_MIN_TALE_ANSWER_WORDS = 4  # a shorter answer, such as a name, occurs all over its tale
_EXERCISE = re.compile(
    r'<div data-type="problem"[^>]*>((?:(?!</div>).)*)</div>\s*<div data-type="solution"[^>]*>(.*?)</div>',
    re.DOTALL,
)
_BOOK_MARKUP = re.compile(
    r"\A---.*?---|!\[[^\n]*|\{:[^}]*\}|</?(?:div|span)[^>]*>|\(?\[\\\[link\\\]\]\([^)]*\)\)?", re.DOTALL
)


class MarkedQuestion(NamedTuple):
    """A question, with the span of the course that answers it, or "" if the course has no answer."""

    text: str
    answer: str

    @property
    def digest(self) -> int:
        """A hash of the text, for repeatable sampling."""
        return int.from_bytes(hashlib.sha256(self.text.encode()).digest())

    @property
    def is_held_out(self) -> bool:
        """Whether it belongs to the third that must not be used for tuning."""
        return self.digest % 3 == 0

    def is_answered_by(self, text: str) -> bool:
        """Return whether a text has 60% of the answer's word trigrams, or all of a shorter answer."""
        expected = _trigrams(self.answer)
        if not expected:
            return bool(self.answer) and f" {plain_words(self.answer)} " in f" {plain_words(text)} "
        return len(expected & _trigrams(text)) >= _MIN_SHARED_TRIGRAMS * len(expected)


class MarkedCourse(NamedTuple):
    """A course's files by name, and its questions. `group` names its question set in the results."""

    group: str
    files: dict[str, bytes]
    questions: list[MarkedQuestion]


def read_courses(folder: Path) -> Iterator[MarkedCourse]:
    """Yield the courses of each question set that is checked out in a folder."""
    readers = {
        "SyllabusQA": _read_syllabi,
        "FairytaleQAData": _read_tales,
        "xquad": _read_spanish,
        "biology-concepts-book": _read_textbook,
    }
    for name, read in readers.items():
        if (folder / name).is_dir():
            yield from read(folder / name)


def _read_syllabi(checkout: Path) -> Iterator[MarkedCourse]:
    rows = _read_csv(checkout / "data" / "dataset_split" / "val.csv")
    for name in sorted({row["syllabus_name"] for row in rows})[:5]:
        own = [row for row in rows if row["syllabus_name"] == name]
        answerable = [
            MarkedQuestion(row["question"], row["answer_span_1"])
            for row in own
            if row["question_type"] in ("single factual", "yes/no") and row["answer_span_1"]
        ]
        absent = [MarkedQuestion(row["question"], "") for row in own if row["question_type"] == "no answer"]
        pdf = checkout / "syllabi" / "syllabi_redacted" / "pdf" / f"{name}.pdf"
        questions = _sample(answerable, 18) + _sample(absent, 10)
        yield MarkedCourse("syllabi", {"Syllabus.pdf": pdf.read_bytes()}, questions)


def _read_tales(checkout: Path) -> Iterator[MarkedCourse]:
    splits = checkout / "data-by-train-split"
    files = {}
    questions = []
    for path in sorted((splits / "section-stories" / "val").glob("*-story.csv"))[:5]:
        name = path.name.removesuffix("-story.csv")
        story = "\n\n".join(row["text"] for row in _read_csv(path))
        files[f"{name}.txt"] = story.encode()
        for row in _read_csv(splits / "questions" / "val" / f"{name}-questions.csv"):
            answer = plain_words(row["answer1"])
            if len(answer.split()) >= _MIN_TALE_ANSWER_WORDS and answer in plain_words(story):
                questions.append(MarkedQuestion(row["question"], answer))
    yield MarkedCourse("tales", files, _sample(questions, 60))


def _read_spanish(checkout: Path) -> Iterator[MarkedCourse]:
    """Leave out each article's last paragraph, which makes the questions about it unanswerable."""
    files = {}
    answerable = []
    absent = []
    for article in json.loads((checkout / "xquad.es.json").read_bytes())["data"][:10]:
        *kept, omitted = article["paragraphs"]
        text = "\n\n".join(paragraph["context"] for paragraph in kept)
        files[f"{plain_words(article['title'])}.txt"] = text.encode()
        for paragraph in article["paragraphs"]:
            for entry in paragraph["qas"]:
                question = MarkedQuestion(entry["question"], entry["answers"][0]["text"])
                if paragraph is not omitted:
                    answerable.append(question)
                elif not question.is_answered_by(text):
                    absent.append(question._replace(answer=""))
    yield MarkedCourse("spanish", files, _sample(answerable, 50) + _sample(absent, 24))


def _read_textbook(checkout: Path) -> Iterator[MarkedCourse]:
    """Ask the book's open questions, without its exercises and glossaries in the course.

    The authors wrote model answers, and marked no spans. A question is used if its model answer copies from
    a sentence of the book, which then counts as the span.
    """
    files = {}
    questions = []
    for path in sorted((checkout / "contents").glob("*.md")):
        page = path.read_text("utf-8")
        text = _BOOK_MARKUP.sub("", re.split('<div data-type="(?:exercise|glossary)"', page)[0])
        files[path.name] = text.encode()
        sentences = {sentence: _trigrams(sentence) for sentence in re.split(r"(?<=\.) |\n", text)}
        for problem, solution in _EXERCISE.findall(page):
            wanted = _trigrams(solution)
            copied, span = max((len(wanted & own), sentence) for sentence, own in sentences.items())
            is_open = "\n" not in problem.strip() and "link" not in problem  # no options and no figure
            if is_open and copied >= _MIN_COPIED_TRIGRAMS:
                questions.append(MarkedQuestion(problem.strip(), span))
    yield MarkedCourse("textbook", files, _sample(questions, 50))


def _sample(questions: Iterable[MarkedQuestion], count: int) -> list[MarkedQuestion]:
    return sorted(questions, key=lambda question: question.digest)[:count]


def _read_csv(path: Path) -> list[dict[str, str]]:
    with path.open(encoding="utf-8", newline="") as file:
        return list(csv.DictReader(file))


def _trigrams(text: str) -> set[tuple[str, str, str]]:
    words = plain_words(text).split()
    return set(zip(words, words[1:], words[2:], strict=False))
