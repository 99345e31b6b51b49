import pytest

from lms_desktop.assessment.output_comparison import Comparison

EXACT = Comparison()


@pytest.mark.parametrize(
    ("comparison", "expected", "accepted", "rejected"),
    [
        (EXACT, "Hi 2.50", ["Hi 2.50 \r\n\n"], ["hi 2.50", "Hi  2.50", "Hi 2.5", ""]),
        (EXACT, "t=0.7265425280053609.", ["t=0.726542528005361."], ["t=0.7265425280053709.", "t=0.73."]),
        (EXACT, "1.0", ["0.9999999999999999"], ["1", "1.000000000000000", "1e999", "1e" + "9" * 50]),
        (EXACT, "57.2899616307591444", ["57.2899616307591515"], ["57.2899616307601534"]),
        (EXACT, "0.50", [], ["0.49999999999999994"]),
        (EXACT, "9007199254740993", [], ["9007199254740992"]),
        (EXACT, "3.14159265358979323846", [], ["3.14159265358979311600"]),
        (Comparison(ignore_case=True), "Été", ["éTÉ"], ["ete"]),
        (Comparison(ignore_spacing=True), "a: 1 2", [" a:1\n\n2"], ["a: 12"]),
        (Comparison(contains=True), "12", ["It is 12."], ["112", "-12", "12.5", ""]),
        (Comparison(contains=True), "valid", ["a\nvalid!"], ["invalid"]),
        (Comparison(contains=True), "", [], ["anything"]),
        (Comparison(tolerance=0.01), "1000.00", ["1000.01", "1e3", "1000"], ["1000.02", "nan"]),
        (Comparison(relative_tolerance=0.01), "200.0 200", ["202 200"], ["203 200", "200.0 201"]),
    ],
)
def test_each_option_allows_only_its_own_difference(
    comparison: Comparison, expected: str, accepted: list[str], rejected: list[str]
) -> None:
    assert [text for text in accepted + rejected if comparison.matches(expected, text)] == accepted


def test_lines_in_any_order_are_still_counted() -> None:
    assert EXACT.matches("a\nb", "b\na", any_order=True)
    assert not EXACT.matches("a\nb", "b\na\na", any_order=True)


def test_lines_in_any_order_are_paired_by_the_value_of_their_numbers() -> None:
    assert Comparison(tolerance=0.01).matches("2|a\n2.5|b", "2.5|b\n2.0|a", any_order=True)
    assert EXACT.matches("10.0\n5.0", "5.0\n9.999999999999998", any_order=True)
