"""A passage's best sentence is shown apart from the rest, unless that would break it."""

import pytest

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.tutor.quotes import SplitQuote, split_quote
from lms_desktop.school.tutor.tutor import DocumentKind


def split(quote: str, sentence: str) -> SplitQuote | None:
    start = quote.index(sentence)
    return split_quote(Source(1, 1, quote, emphasis=(start, start + len(sentence))))


@pytest.mark.parametrize(
    ("quote", "preview"),
    [
        ("Ice floats. It is light.", "… It is light."),
        ("Water\n\nIce floats.\n\nSteam rises.", "Water\n\nSteam rises."),
        ("- Rain falls.\n- Ice floats.\n- Steam rises.", "- Rain falls.\n- Steam rises."),
    ],
)
def test_the_rest_of_the_passage_does_not_repeat_the_sentence(quote: str, preview: str) -> None:
    assert split(quote, "Ice floats.") == SplitQuote("Ice floats.", preview, is_complete=True)


def test_a_passage_of_one_sentence_is_its_own_lead() -> None:
    assert split_quote(Source(1, 1, "Ice floats.")) == SplitQuote("Ice floats.", "", is_complete=True)


def test_an_opening_formula_keeps_its_delimiter() -> None:
    assert split("Count. $n$ is the size.", "n$ is the size.") == SplitQuote(
        "$n$ is the size.", "Count. …", is_complete=True
    )


@pytest.mark.parametrize(
    ("quote", "sentence"),
    [
        ("Try it.\n\n```\nx = 1\ny = 2\n```", "y = 2"),
        ("| Method | Cost |\n| - | - |\n| Merge | low |", "Merge | low"),
        ("So $$a = 1. b = 2$$ holds.", "b = 2$$ holds."),
        ("Start. " + "long " * 100, "long " * 99),
    ],
    ids=["code", "table", "formula", "long"],
)
def test_a_sentence_that_cannot_stand_alone_is_left_in_its_passage(quote: str, sentence: str) -> None:
    assert split(quote, sentence) is None


def test_the_preview_never_ends_inside_a_code_block() -> None:
    code = "```\na = 1\n\n" + "b = 2\n" * 8 + "```"
    assert split(f"Ice floats.\n\nTry it.\n\n{code}", "Ice floats.") == SplitQuote(
        "Ice floats.", "Try it.", is_complete=False
    )


def test_the_preview_of_a_long_passage_goes_on_from_the_sentence() -> None:
    quote = "Rain falls. " * 60 + "\n\nIce floats. It is light."
    assert split(quote, "Ice floats.") == SplitQuote("Ice floats.", "It is light.", is_complete=False)


def test_several_paragraphs_without_a_best_sentence_have_no_lead() -> None:
    assert split_quote(Source(1, 1, "Ice floats.\n\nSteam rises.")) is None


def test_an_instructors_answer_leads_as_a_whole() -> None:
    answer = "No. Calculators are for homework."
    source = Source(1, 0, answer, kind=DocumentKind.CLASS_ANSWER, emphasis=(4, len(answer)))
    assert split_quote(source) == SplitQuote(answer, "", is_complete=True)
