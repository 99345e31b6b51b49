"""Indexes the evaluation courses for relevance and retrieval tests."""

from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from lms_desktop.protocol.tutor import AuthorisedQuestion
from lms_desktop.tutor.ingest.extraction import TextCache
from lms_desktop.tutor.retrieval.encoder import Encoder
from lms_desktop.tutor.retrieval.index import CourseIndex, IndexStore
from tests.tutor import evaluation


@contextmanager
def indexed_courses(
    folder: Path, encoder: Encoder, names: Sequence[str] = ("algorithms", "marine", "history", "chemistry")
) -> Iterator[dict[str, CourseIndex]]:
    """Yield snapshots of the named courses, reusing any index that already exists in `folder`."""
    index = IndexStore(folder / "index.db", encoder, TextCache(folder / "text"))
    try:
        courses = [course for course in evaluation.build_courses(folder) if course.name in names]
        for course in courses:
            for _ in index.build(course.number, course.documents):
                pass
        yield {course.name: index.load_course(course.number) for course in courses}
    finally:
        index.close()


def make_question(
    text: str,
    history: Sequence[tuple[str, str]] = (),
    *,
    confirmed: bool = False,
    closed: Collection[int] = (),
) -> AuthorisedQuestion:
    """Return a question in the form in which the node sends it to the worker."""
    return AuthorisedQuestion(
        bytes(16), 1, 7, 0, text, tuple(history), False, confirmed, tuple(closed), 60_000
    )
