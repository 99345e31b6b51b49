"""Analyses work that a student attaches to a question, such as a draft or an error message."""

from collections.abc import Collection, Sequence
from typing import Final

import numpy as np

from lms_desktop.tutor.ingest.assignment_tasks import Task, parse_tasks
from lms_desktop.tutor.ingest.chunking import chunk_page, normalize_for_index
from lms_desktop.tutor.retrieval.encoder import Encoder, FloatArray
from lms_desktop.tutor.retrieval.index import CourseIndex

_ADDRESSED_THRESHOLD: Final = 0.45  # cosine between a draft's sentence and its nearest task
_MAX_SENTENCES: Final = 60


def find_unaddressed_tasks(
    student_work: str, assignment_tasks: Sequence[Task], encoder: Encoder
) -> tuple[Task, ...]:
    """Return the top-level tasks that a draft addresses neither by number nor by content.

    Returns nothing if the draft resembles none of the tasks, since it is then probably about something else.
    """
    chunks = chunk_page(0, 0, student_work)
    sentences = _last_sentences(student_work)
    if not sentences or not assignment_tasks:
        return ()
    numbers = {task.number for task in parse_tasks(chunks)} - {0}
    vectors = encoder.encode([*sentences, *(normalize_for_index(task.text) for task in assignment_tasks)])
    cosines = vectors[: len(sentences)] @ vectors[len(sentences) :].T
    nearest = cosines.argmax(axis=1)[cosines.max(axis=1) >= _ADDRESSED_THRESHOLD]
    addressed = {assignment_tasks[index].number for index in nearest}
    if not addressed:
        return ()
    return tuple(
        task for task in assignment_tasks if not task.part and task.number not in addressed | numbers
    )


def most_relevant_line(
    student_work: str, course: CourseIndex, closed: Collection[int], encoder: Encoder
) -> tuple[str, FloatArray] | None:
    """Return the sentence of the work that best matches the course, and its embedding of shape (384,).

    Documents in `closed` are ignored. Returns None if there is nothing to compare.
    """
    sentences = _last_sentences(student_work)
    is_open = np.array([passage.document not in closed for passage in course.passages], bool)
    if not sentences or not is_open.any():
        return None
    vectors = encoder.encode_queries(sentences)
    best = int((vectors @ course.passage_vectors[is_open].T).max(axis=1).argmax())
    return sentences[best], vectors[best]


def _last_sentences(student_work: str) -> list[str]:
    sentences = [
        normalize_for_index(part.text[start:end])
        for part in chunk_page(0, 0, student_work)
        for start, end in part.sentences
    ]
    return sentences[-_MAX_SENTENCES:]  # the cause of an error is usually at the end
