"""Checking calculations, simplifications and solved equations, and what the tutor says about them."""

import random

import pytest

from lms_desktop.tutor.checking.findings import StepResult
from lms_desktop.tutor.checking.mistakes import Mistake
from lms_desktop.tutor.checking.steps import CheckedStep, check_work
from lms_desktop.tutor.checking.verdicts import METHOD_NOT_CHECKED, NOTHING_TO_CHECK, write_verdict


def first_wrong(work: str) -> CheckedStep | None:
    return next((step for step in check_work(work) if step.result.is_wrong), None)


def verdict(work: str) -> str:
    return str(write_verdict(check_work(work)))


@pytest.mark.parametrize(
    "work",
    [
        "density = 60/20 = 3",
        "P(A and B) = 0.5 * 0.4 = 0.2",
        "He has 3 bags so 3 x 4 = 12 and 12 + 1 = 13.",
        "26 days x $10/day = $260",
        "6 fixed comics + 5 untorn comics = 11 comics",
        "$45,000 - $5,000 = $40,000",
        "1 200 € + 300 € = 1 500 €",
        "2,5 × 4 = 10",
        "1,250 * 2 = 2,5",
        "1.500 + 700 = 2.200",
        "56 : 8 = 7",
        "3x4=12",
        "3 x -2 = -6",
        "3 x (4 + 1) = 15",
        "20% of 50 = 10",
        "15 % de 80 = 12",
        "3/4 * 100 = 75%",
        "3/4 = 0.75 = 75%",
        "1/2 ÷ 1/4 = 2",
        "158 * 1 1/2 = 237",
        "60 g / 20 cm³ = 3 g/cm³",
        "v = 100m / 20s = 5m/s",
        "5 cm x 3 cm = 15 cm^2",
        "6 x 10^8 / 3 x 10^4 = 2e4",
        "sin(30) = 0.5",
        "√16 + 2³ = 12",
        "1) 3 + 4 = 7\n2) 7 * 2 = 14",
        "- 3 + 4 = 7\n- 7 * 2 = 14",
        "- 3 + 5 = 2",
        "- 2x + 3 = 11\n- 2x = 8\nx = -4",
        "٢٫٥ + ١٫٥ = ٤",
        "١٬٠٠٠ × ٢٠٪ = ٢٠٠",
        "３＋４＝７",
        "उत्तर है ३ किलो + ४ किलो = ७ किलो।",
        "x^2 = 9\nx = +-3",
        "x^2 = 9\nx = +/- 3",
        "12 * 4 = 48, so the answer is 48.",
        "2x = 8\nx = 4\nThe answer is 4",
        "(since 3 + 4 = 7)",
        "2 + 3 * 4\n= 2 + 12\n= 14",
        "٣ + ٤ = ٧",
        "2(x + 3) = 2x + 6",
        "(a + b)^2 = a^2 + 2ab + b^2",
        "6x²/2x = 3x",
        "3(x + 2) - x\n= 3x + 6 - x\n= 2x + 6",
        "2x + 3 = 7\n2x = 4\nx = 2",
        "2x + 3 = 7 so 2x = 7 - 3 = 4 and x = 4/2 = 2",
        "5x - 1 = 2x + 8 => 3x = 9 => x = 3",
        "x² - 5x + 6 = 0\n(x - 2)(x - 3) = 0\nx = 2 or x = 3",
        "x^2 = 9\nx = ±3",
        "x^2 = 9\nx1 = 3, x2 = -3",
        "x^2 - 2x + 1 = 0\nx = 1",
        "$45 / 3 = $15/hour",
        "100 = 5a\n20 = a",
        "is x = 3 the solution of 3x + 1 = 10",
        "12/n = 4\n12 = 4n\nn = 3",
        "2x = 4\nx = 2\n3x = 9\nx = 3",
        "v = u + a*t\nv - u = a*t",
    ],
)
def test_sound_work_holds(work: str) -> None:
    assert {step.result for step in check_work(work)} == {StepResult.HOLDS}


@pytest.mark.parametrize(
    "work", ["10/3 = 3.33", "2/3 = 66.7%", "50/12 = 5 buses", "π * 25 ≈ 78.5", "3x = 10\nx = 3.33"]
)
def test_rounding_is_accepted_and_mentioned(work: str) -> None:
    assert [step.result for step in check_work(work)] == [StepResult.ROUNDED]
    assert "only after rounding" in verdict(work)


@pytest.mark.parametrize("work", ["2.5 * 3 = 7", "1/2 + 1/3 = 1", "2x = 7\nx = 4"])
def test_step_that_needs_rounding_is_not_said_to_hold_as_written(work: str) -> None:
    assert "is not exact" in verdict(work)
    assert "holds in" not in verdict(work)


@pytest.mark.parametrize(
    ("work", "conclusion"),
    [
        ("2x + 3 = 11\n2x = 8\n5", "5"),
        ("2x + 3 = 11\n2x = 8\nx vaut 8\nC'est bon ?", "x vaut 8"),
        ("2x + 3 = 11\n2x = 8\nX = 5", "X = 5"),
        ("12 * 4 = 48, so the answer is 84", "so the answer is 84"),
        ("12 * 4 = 48\n48 plus 7 is 56", "48 plus 7 is 56"),
        ("3 - 8 = -5\nanswer = 5", "answer = 5"),
    ],
)
def test_conclusion_after_the_last_step_is_reported_as_not_checked(work: str, conclusion: str) -> None:
    assert f"I could not check “{conclusion}”" in verdict(work)


@pytest.mark.parametrize(
    "work",
    [
        "x^2 = 9\nx = 3, -3",
        "x^2 = 9\nx = 3 ou -3",
        "x^2 - 5x + 6 = 0\nx = 2,3",
        "3 + 4 = 7 + 2 = 9",
        "5 * 4 = 20/2 = 10",
    ],
)
def test_listed_solutions_and_running_totals_are_not_called_mistakes(work: str) -> None:
    assert first_wrong(work) is None
    assert "could not check" in verdict(work)


@pytest.mark.parametrize(
    ("work", "step", "mistake"),
    [
        ("is this right? P(A and B) = 0.5 * 0.4 = 0.9", "0.5 * 0.4 = 0.9", Mistake.OTHER_OPERATION),
        ("52 - 37 = 25", "52 - 37 = 25", Mistake.SMALLER_FROM_LARGER),
        ("38 + 25 = 53", "38 + 25 = 53", Mistake.LOST_CARRY),
        ("2 + 3 * 4 = 20", "2 + 3 * 4 = 20", Mistake.ORDER_OF_OPERATIONS),
        ("0,3 × 0,2 = 0,6", "0,3 × 0,2 = 0,6", Mistake.POWER_OF_TEN),
        ("1/2 + 1/3 = 2/5 = 0.4", "1/2 + 1/3 = 2/5", Mistake.ADDED_DENOMINATORS),
        ("7 x 8 = 49", "7 x 8 = 49", Mistake.ONE_GROUP_OFF),
        ("5^2 = 10", "5^2 = 10", Mistake.POWER_AS_PRODUCT),
        ("-3 * -4 = -12", "-3 * -4 = -12", Mistake.SIGN),
        ("3 + 4 = 7, then 7 * 6 = 43 and 43 + 1 = 45", "7 * 6 = 43", None),
        ("He earns 26 days * $10/day = $275.", "26 days * $10/day = $275", None),
        ("3 + 4 = 8 (and 2 + 2 = 4)", "3 + 4 = 8", None),
        ("20% of 50 = 12", "50 = 12", None),
        ("64 + 57 = 120", "64 + 57 = 120", None),
        ("10/3 = 3.4", "10/3 = 3.4", None),
        ("60/2*10 = 3", "60/2*10 = 3", Mistake.OTHER_OPERATION),
        ("मेरा जवाब है ३ + ४ = ८", "३ + ४ = ८", None),
        ("٢٫٥ + ١٫٥ = ٥", "= ٥", None),
        ("2(x + 3) = 2x + 3", "2(x + 3) = 2x + 3", Mistake.PARTLY_DISTRIBUTED),
        ("5 - (x + 2)\n= 5 - x + 2", "5 - (x + 2) = 5 - x + 2", Mistake.PARTLY_DISTRIBUTED),
        ("(x + 3)² = x² + 9", "(x + 3)² = x² + 9", Mistake.POWER_OF_SUM),
        ("2x + 3 = 7\n2x = 10\nx = 5", "2x = 10", Mistake.SIGN_OF_MOVED_TERM),
        ("3(x + 2) = 12\n3x + 2 = 12", "3x + 2 = 12", Mistake.PARTLY_DISTRIBUTED),
        ("4x = 12\nx = 48", "x = 48", Mistake.OTHER_OPERATION),
        ("x + y = 5\nx - y = 1\nx = 4\ny = 1", "y = 1", None),
        ("sqrt(x + 1) = 3\nx = 2", "x = 2", None),
    ],
)
def test_first_wrong_step_is_found_and_explained(work: str, step: str, mistake: Mistake | None) -> None:
    wrong = first_wrong(work)
    assert wrong is not None
    assert wrong.text.endswith(step)
    assert wrong.mistake is mistake
    assert verdict(work).startswith(("I read this line as", "If "))


@pytest.mark.parametrize(
    "work",
    [
        "Solve 2x + 3 = 11\n- 2x = 8\n- x = 4",
        "Solve 2x = 8\n- x = 4",
        "– 20 / 4 = 5\n– 5 + 3 = 8",
        "area = 3.14 × 52 = 78.5",
        "32 + 42 = 52",
        "43 - 12 = 52",
        "2.5 x 103 = 2500",
        "4 x 10-2 = 0.04",
        "(x + 1)2 = x2 + 2x + 1",
        "x2 = 9\nx = 3",
        "1. 3x = 12\n2. x + 5 = 11",
        "1) 3x = 12\nx = 4\n2) x + 5 = 11\nx = 6",
        "1011 + 0110 = 10001",
    ],
)
def test_bullets_pasted_powers_numbered_problems_and_binary_are_not_called_wrong(work: str) -> None:
    assert first_wrong(work) is None


@pytest.mark.parametrize(
    "work",
    [
        "Solve 2x + 3 = 11\n- 2x = 14\n- x = 7",
        "3.14 × 52 = 80.5",
        "1. 3x = 12\n2. x = 5",
        "1011 + 0110 = 1111",
    ],
)
def test_work_that_is_wrong_in_every_reading_is_still_found(work: str) -> None:
    assert first_wrong(work) is not None


@pytest.mark.parametrize(("work", "step"), [("x^2 = 9\nx = -3", "x = -3"), ("x² = 5x\nx = 5", "x = 5")])
def test_lost_root_is_found(work: str, step: str) -> None:
    assert first_wrong(work) == CheckedStep(step, 2, True, StepResult.LOST_ROOT)


def test_omitted_negative_root_is_mentioned_but_is_no_mistake() -> None:
    assert first_wrong("x^2 = 9\nx = 3") is None
    assert "leaves out a negative solution" in verdict("x^2 = 9\nx = 3")


@pytest.mark.parametrize(
    "work",
    [
        "2 hours + 30 minutes = 150 minutes",
        "17 / 5 = 3 remainder 2",
        "3:30 + 1:45 = 5:15",
        "5! / 4 = 30",
        "7 % 3 + 1 = 2",
        "1/2 of 10 + 3 = 8",
        "10% = 8",
        "80 + 10% = 88",
        "total + 3 + 4 = 20",
        "(3 + 4 = 8",
        "1/0 = 0",
        "4/2 = 2,(3)",
        "2x + 1 < 7",
        "9^9^9^9 = 1",
        "- 3 - 5 = -2",
        "log2(8) = 3",
        "racine(9 + 16) = 5",
        "d/dx(x^2 + 3x) = 2x + 3",
        r"10 \div 2 + 1 = 6",
    ],
)
def test_doubtful_work_is_reported_as_not_checked(work: str) -> None:
    assert [step.result for step in check_work(work)] == [StepResult.UNCHECKED]
    assert "could not check" in verdict(work)


@pytest.mark.parametrize(
    "text", ["P(A)=0.5 and P(B)=0.4, what is P(A and B)", "solve 2x+3=7", "x = x + 1", "if n == 3: n += 1"]
)
def test_givens_and_code_are_not_steps(text: str) -> None:
    assert write_verdict(check_work(text)) == NOTHING_TO_CHECK


def test_sound_arithmetic_with_a_wrong_method_is_not_called_correct() -> None:
    text = verdict("The probability that neither happens is 1 - 0.3 * 0.3 = 0.91. Is my answer right?")
    assert text == f"The arithmetic holds in “1 - 0.3 * 0.3 = 0.91”. {METHOD_NOT_CHECKED}"


def test_verdict_names_the_line_but_not_the_result() -> None:
    text = verdict("12 + 5 = 17\n17 * 6 = 112")
    assert "“17 * 6 = 112” (line 2)" in text
    assert "102" not in text


def test_unread_step_is_mentioned_beside_those_that_hold() -> None:
    assert "could not check" in verdict("3 + 4 = 7\n7! / 2 = 10")


def test_withheld_algebra_treats_right_and_wrong_guesses_alike() -> None:
    guesses = (check_work(f"2x + 3 = 7\nx = {guess}", allows_algebra=False) for guess in (2, 3))
    assert len({str(write_verdict(steps)) for steps in guesses}) == 1


@pytest.mark.parametrize(
    "work", ["+".join("1" * 900) + " = 900", "9" * 1_000 + " * 2 = 1", "ln(x) + ln(x) = 2ln(x)\n" * 150]
)
def test_huge_work_gets_a_clear_message(work: str) -> None:
    assert "too much to check at once" in verdict(work)


def test_random_symbols_never_raise(seed: int) -> None:
    rng = random.Random(seed)
    parts = [*"0123456789xxy+-*/^()===  \n.,%$:±²½√|!e≈", "1e999", "10^99", " cm ", "sin(", " of ", "π"]
    for _ in range(1_000):
        assert verdict("".join(rng.choices(parts, k=rng.randint(1, 25))))
