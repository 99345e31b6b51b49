"""The part of the `answers` benchmark that asks the public questions of `question_sets`.

It asks the held-out third, or the other two thirds if `LMS_BENCH_SPLIT` is `tuning`. `--quick` uses only the
first course. If sentence-transformers is installed, `plain_search` is measured too, and shows as much text.

    first_pct                 The first passage on the screen holds the answer, with or without a warning.
    any_pct                   One of up to three passages holds it.
    answerable_warned_pct     The student is told that the course may not answer the question.
    unanswerable_warned_pct   The same for questions that it does not answer.
    first_median_chars        The length of the first passage.
    answer_cpu_s              The mean CPU time per question, on ONNX Runtime and without a language model.
    excluded_RULE_count       The marked answers that an `ExclusionRule` keeps from being quoted.
    excluded_layout_count     The same for running headers, contents pages and bare titles.
"""

import hashlib
import importlib.util
import os
import tempfile
import time
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import closing
from itertools import islice
from pathlib import Path
from statistics import mean, median
from typing import NamedTuple
from unittest import mock

from lms_desktop.protocol.question_lists import TrialQuestion
from lms_desktop.tutor.ingest.chunking import chunk_document
from lms_desktop.tutor.ingest.extraction import TextCache, extract_text
from lms_desktop.tutor.ingest.non_answers import ExclusionRule, find_exclusions
from lms_desktop.tutor.retrieval.bert import BACKEND_VARIABLE
from lms_desktop.tutor.standalone import Trial, load_trial_course
from tests.bench.tutor.question_sets import MarkedCourse, MarkedQuestion, read_courses


class Response(NamedTuple):
    """What a student is shown for one question."""

    group: str
    question: MarkedQuestion
    passages: list[str]
    is_warned: bool
    cpu_s: float


def measure(quick: bool, folder: Path) -> dict[str, float]:
    """Return the metrics for all question sets in a folder and for each one, or {} if it has none."""
    is_held_out = os.environ.get("LMS_BENCH_SPLIT") != "tuning"
    courses = []
    for course in islice(read_courses(folder), 1 if quick else None):
        questions = [question for question in course.questions if question.is_held_out == is_held_out]
        courses.append(course._replace(questions=questions))
    if not courses:
        return {}
    metrics = summarize([response for course in courses for response in ask(course)])
    metrics |= count_exclusions(courses)
    if importlib.util.find_spec("sentence_transformers"):
        from tests.bench.tutor import plain_search

        metrics |= plain_search.measure(courses, round(metrics["first_median_chars"]))
    return metrics


def count_exclusions(courses: Sequence[MarkedCourse]) -> dict[str, float]:
    """Return how many marked answers each rule removes from their course. This needs no model."""
    counts = Counter(dict.fromkeys(("layout", *ExclusionRule), 0))
    for course in courses:
        texts = _read_remaining_texts(course)
        for question in course.questions:
            remains = {
                stage: any(map(question.is_answered_by, stage_texts)) for stage, stage_texts in texts.items()
            }
            if remains["layout"]:
                counts.update(rule for rule in ExclusionRule if not remains[rule])
            elif remains["all"]:
                counts["layout"] += 1
    return {f"excluded_{rule}_count": count for rule, count in counts.items()}


def _read_remaining_texts(course: MarkedCourse) -> dict[str, list[str]]:
    """Return each file's text: "all" of it, after the "layout" rules, and then after each exclusion rule."""
    texts = defaultdict(list)
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as scratch:
        cache = TextCache(Path(scratch, "cache"))
        for name, content in course.files.items():
            path = Path(scratch, name)
            path.write_bytes(content)
            pages = extract_text(path, hashlib.sha256(content).digest(), cache).pages
            passages = list(chunk_document(1, pages))
            sentences = [sentence for passage in passages for sentence in passage.sentences_with_lines()]
            texts["all"].append(" ".join(pages.values()))
            texts["layout"].append(" ".join(sentences))
            for rule, excluded in find_exclusions(passages).items():
                texts[rule].append(_join_except(sentences, excluded))
    return texts


def _join_except(sentences: Sequence[str], excluded: Collection[int]) -> str:
    return " ".join(sentence for index, sentence in enumerate(sentences) if index not in excluded)


def ask(course: MarkedCourse) -> Iterator[Response]:
    """Index a course, and yield the tutor's response to each of its questions."""
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as scratch:
        folder = Path(scratch, "course")
        folder.mkdir()
        for name, content in course.files.items():
            (folder / name).write_bytes(content)
        with mock.patch.dict(os.environ, {BACKEND_VARIABLE: "onnx"}):
            trial = Trial(load_trial_course(folder), Path(scratch), None)
        with closing(trial):
            trial.build_index(lambda _done, _total: None)
            for question in course.questions:
                started = time.process_time()
                result = trial.ask(TrialQuestion(question.text))
                cpu_s = time.process_time() - started
                is_warned = result.verdict != "answer" or result.reason == "weak_match"
                passages = [quote.quote for quote in result.quotes]
                yield Response(course.group, question, passages, is_warned, cpu_s)


def summarize(responses: Sequence[Response]) -> dict[str, float]:
    """Return the metrics that the module lists. Each share has a `_count`, which is its denominator."""
    outcomes: defaultdict[str, list[bool]] = defaultdict(list)
    for response in responses:
        holds = [response.question.is_answered_by(passage) for passage in response.passages]
        for prefix in ("", f"{response.group}_"):
            if response.question.answer:
                outcomes[f"{prefix}first"].append(any(holds[:1]))
                outcomes[f"{prefix}any"].append(any(holds))
                outcomes[f"{prefix}answerable_warned"].append(response.is_warned)
            else:
                outcomes[f"{prefix}unanswerable_warned"].append(response.is_warned)
    metrics = {
        "first_median_chars": median(len(first) for response in responses for first in response.passages[:1]),
        "answer_cpu_s": mean(response.cpu_s for response in responses),
    }
    for name, flags in sorted(outcomes.items()):
        metrics[f"{name}_pct"] = 100 * sum(flags) / len(flags)
        metrics[f"{name}_count"] = len(flags)
    return metrics
