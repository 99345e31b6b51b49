"""Search ignores what people do not type, and keeps what spells a word."""

import pytest

from lms_desktop.documents.text_search import find_occurrences
from lms_desktop.text.folding import FoldedText, matches_query


@pytest.mark.parametrize(
    ("written", "typed"),
    [
        ("fotosíntesis", "FOTOSINTESIS"),
        ("Conceic\u0327a\u0303o", "conceição"),
        ("Łódź", "lodz"),
        ("İpek", "ipek"),
        ("الْمَاءُ", "الماء"),
        ("الأكسجين", "الاكسجين"),
        ("المـاء", "الماء\u200f"),
        ("فاطمة مصطفى", "فاطمه مصطفي"),
        ("١٩٥٢", "1952"),
        ("\u095bरा", "जरा"),
        ("क्\u200dषमा", "क्षमा"),
    ],
)
def test_a_word_is_found_however_it_is_typed(written: str, typed: str) -> None:
    text = f"ﬁn {written} x"
    assert matches_query(text, typed)
    assert matches_query(typed, written)
    assert FoldedText(text).find(typed) == (3, 3 + len(written))
    assert [start for start, _end in find_occurrences(text, typed)] == [3]


@pytest.mark.parametrize(("written", "typed"), [("कुल", "कल"), ("दिन", "दान"), ("कर्म", "करम"), ("=", "≠")])
def test_marks_that_change_the_word_count(written: str, typed: str) -> None:
    assert not matches_query(written, typed)
    assert not list(find_occurrences(written, typed))


def test_finding_wraps_around_in_both_directions() -> None:
    text = FoldedText("él y el")
    assert text.find("el", 2) == text.find("el", 0, backward=True) == (5, 7)
    assert text.find("el", 7) == text.find("el", 5, backward=True) == (0, 2)
    assert text.find("\u0301") is None
