"""The topics of a material are the headings that its text talks about."""

from lms_desktop.tutor.ingest.chunking import chunk_page
from lms_desktop.tutor.study.headings import find_topics

PAGE = """1. Merge sort

Merge sort halves the list. We use merge sort for long lists.

Why it is fast

Each level costs the same, whatever the order of the list.

2. Timsort

Python uses Timsort. It was written for Python, and Timsort finds runs.

Summary

This is a summary of the chapter."""


def test_headings_that_the_text_repeats_are_topics_in_its_spelling() -> None:
    assert [topic.quote for topic in find_topics(chunk_page(1, 1, PAGE))] == ["merge sort", "Timsort"]


def test_a_text_without_headings_has_no_topics() -> None:
    assert find_topics(chunk_page(1, 1, "Ice floats on water. Ice is less dense than water.")) == ()


def test_the_label_of_a_diagram_is_not_a_topic() -> None:
    page = "Sunlight zone\n\n0 to 200 m\n\nAlgae need the sunlight zone. The sunlight zone is thin."
    assert find_topics(chunk_page(1, 1, page)) == ()
