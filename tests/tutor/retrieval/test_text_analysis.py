"""Stop word removal and language detection."""

import pytest

from lms_desktop.tutor.retrieval.text_analysis import content_words, detect_language


def test_stop_words_are_removed() -> None:
    assert content_words("Please tell me: what is the pH of a lemon?") == ["ph", "lemon"]
    assert content_words("and why is that so?") == []


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("was ist ein Pivot", "de"),
        ("Pourquoi les coraux blanchissent-ils ?", "fr"),
        ("¿Qué es la nieve marina?", "es"),
        ("Hvorfor ruster jern i saltvann?", "no"),
        ("Sert suda sabun neden köpürmez?", "tr"),
        ("Co to jest rafa koralowa?", "pl"),
        ("Perché il ferro arrugginisce?", "it"),
        ("Что такое алгоритм?", "und"),
        ("什么是珊瑚礁？", "und"),
    ],
)
def test_detects_language(text: str, code: str) -> None:
    assert detect_language(text) == code


@pytest.mark.parametrize(
    "text",
    [
        "why?",
        "waht is binery serch",
        "pivot",
        "What does laissez-faire mean?",
        "When did the railway from Nuremberg to Fürth open?",
        "Is Θ(n log n) the same as O(n log n)?",
        "",
        "12 + 7 = ?",
    ],
)
def test_english_with_typos_names_or_formulas_is_detected(text: str) -> None:
    assert detect_language(text) == "en"
