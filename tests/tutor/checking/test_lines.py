"""School notations and layouts, and the table that shows how each line was read."""

import pytest

from lms_desktop.client.tutor.exchanges import tabulate_lines
from lms_desktop.locales import get_locale
from lms_desktop.text.markdown import markdown_to_html
from lms_desktop.text.mathjax import parse_tex
from lms_desktop.trust.tutor_messages import CheckedLine, LineVerdict
from lms_desktop.tutor.checking.steps import review_work


def flagged_lines(tag: str, work: str) -> list[int]:
    lines = review_work(work, locale=get_locale(tag)).lines
    return [line.number for line in lines if line.verdict is LineVerdict.DOES_NOT_FOLLOW]


@pytest.mark.parametrize(
    ("tag", "work"),
    [
        ("pt_BR", "4.(x+1) = 2.(x+5)\n4x + 4 = 2x + 10\nx = 3"),
        ("pt_BR", "2.3 + 4 = 10"),
        ("pt_BR", "-2x = -8 (-1)\n2x = 8\nx = 4"),
        ("pl_PL", "2x + 4 = 10 /-4\n2x = 6 /:2\nx = 3"),
        ("pl_PL", "1/3 = 0,(3)"),
        ("en_IN", "x + y = 9 ---(1)\nx - y = 1 ---(2)\nx = 5\ny = 4"),
        ("fr_FR", "1/4 + 1/6 = 3/12 + 2/12      PPCM = 12\n= 5/12"),
        ("fr_FR", "3- 12/18 = 2/3"),
        ("en_GB", "10 : 15 : 20 = 2 : 3 : 4"),
        ("en_NG", "1011₂ + 101₂ = 10000₂"),
        ("en_NG", "5 + 4 = 2 (mod 7)"),
        ("en_GB", "A = x(x+1) + 2(x+1) common factor: (x+1)\n= (x+1)(x+2)"),
        ("en_GB", "C = (3 x + 1)(x - 1) = 3 x² - 2 x - 1"),
        ("en_GB", "x+1/x-1+1\n=x-1+x+1/x-1"),
        ("en_GB", "2x + 1 = 7\nL = 2x + 1 = 2 * 5 + 1"),
        ("en_GB", "2x + 1 = 7\n- Subtract:\n- 2x = 6"),
        ("en_GB", "5x + 1 = 11\n5x = 10 x = 2"),
        ("en_GB", "a) 2x = 4\nb) 3x = 9"),
        ("en_GB", "2x = 8\nx = 8/2 = 4\n3x = 9"),
        ("en_GB", "x - 1 = 0\nx = 1\nx - 2 = 0\nx = 2\nSo x = 1 or x = 2"),
        ("en_GB", "h = 6 times 5/2 = 15"),
        ("en_GB", "1 + 2 = 3 (4 + 5) = 4 + 5 = 9"),
        ("en_GB", "3x = 30 4x = 8\nx = 10 x = 2"),
        ("en_GB", "x² + x\nwe take out (x)\n= x(x + 1)"),
        ("en_GB", "7/3 = 2(1/3)"),
        ("en_GB", "301/200 = 1 101/200"),
        ("en_GB", "0.5x + 4 = x /-0.5x\n0.5x = 4"),
        ("en_GB", "1/4 = 25 percent"),
        ("en_GB", "2.30 pm + 1.45 = 4.15 pm"),
        ("en_GB", "3 squared + 1 = 10"),
        ("en_GB", "12 divided by 3 + 1 = 5"),
        ("en_GB", "101 + 1 = 110 in base 2"),
        ("en_GB", "x² = 25\nx = 5"),
        ("en_GB", "2x = 10\nx = 10\n    2"),
        ("en_GB", "x + 1/2 = 3\nx + 1 = 6"),
        ("en_GB", "|x - 1| = 3\nx - 1 = 3\nx - 1 = -3"),
        ("en_GB", "x - 2 = 0 or x - 3 = 0"),
        ("en_GB", "sin(x) = 0.5\nx = 30"),
        ("en_GB", "5x - 1 = 2x + 8"),
        ("en_GB", "2x + 3 = 2x + 5\n3 = 5"),
        ("en_GB", "y = 2x + 1\ny = 4 - x"),
        ("en_GB", "x = (5 + 1)/2\nx = (5 - 1)/2"),
        ("en_GB", "A = 3 * 4\nA = 12\nA = 5 * 6"),
        ("en_GB", "2x = 6 /2\nx = 6 /2"),
        ("en_GB", "2x + 3 = 7\n= 2x = 4"),
        ("en_GB", "10x = 3.3...\n9x = 3"),
        ("en_GB", "1/6 = 0.1(6)"),
        ("en_GB", "3x = 1 (mod 7)\nx = 5"),
    ],
)
def test_right_work_is_not_accused(tag: str, work: str) -> None:
    assert flagged_lines(tag, work) == []


@pytest.mark.parametrize(
    ("tag", "work", "line"),
    [
        ("fr_FR", "A = 1/2 + 1/3\nA = 2/5", 2),
        ("de_DE", "3x + 5 = 20 | -5\n3x = 25 | :3\nx = 25/3", 2),
        ("de_DE", "56:8 = 6", 1),
        ("pt_BR", "a)2x + 3 = 11\n2x = 14\nx = 7", 2),
        ("ar_EG", "٢س + ٣ = ٧\n٢س = ١٠\nس = ٥", 2),
        ("fr_FR", "B = 2(x + 3) - x\nB = 2x + 3 - x\nB = x + 3", 2),
        ("en_GB", "Area = l * w\nArea = 3 * 4\nArea = 14", 3),
        ("pt_BR", "4.(x+1) = 12\n4x + 1 = 12", 2),
        ("pl_PL", "2x + 4 = 10 /-4\n2x = 14 /:2\nx = 7", 2),
        ("en_IN", "∴ SI = 50 × 4\n∴ SI = 250", 2),
        ("en_GB", "Price = Cost - Discount = 90 - 25 = 68", 1),
        ("en_GB", "3 + 4 = 9\n???", 1),
        ("en_GB", "1.5 + 1.5 = 2.5", 1),
    ],
)
def test_only_the_wrong_line_is_flagged(tag: str, work: str, line: int) -> None:
    assert flagged_lines(tag, work) == [line]


@pytest.mark.parametrize("work", ["p = m v", "V = π r² h", "x(y + 1) = x + x y"])
def test_product_written_with_spaces_is_not_cut_short(work: str) -> None:
    assert review_work(work).lines == [CheckedLine(1, LineVerdict.NOT_CHECKED, work, is_tex=False)]


@pytest.mark.parametrize("result", ["880 kg m/s", "880kg m s⁻¹", "880N s", "880 m/s"])
@pytest.mark.parametrize("remark", ["", ", is it right?"])
def test_step_is_quoted_with_its_whole_unit(result: str, remark: str) -> None:
    (step,) = review_work(f"110kg * 8m/s = {result}{remark}").steps
    assert step.text == f"110kg * 8m/s = {result}"


def test_every_line_with_mathematics_is_listed() -> None:
    assert review_work("Is this right?\n2x + 3 = 11\n2x = 14\nx = 14/2\n5! = 120\nmass = 7").lines == [
        CheckedLine(2, LineVerdict.NOT_CHECKED, "2x + 3 = 11", is_tex=True),
        CheckedLine(3, LineVerdict.DOES_NOT_FOLLOW, "2x = 14", is_tex=True),
        CheckedLine(4, LineVerdict.FOLLOWS, r"x = \frac{14}{2}", is_tex=True),
        CheckedLine(5, LineVerdict.NOT_CHECKED, "5! = 120", is_tex=False),
        CheckedLine(6, LineVerdict.NOT_CHECKED, "mass = 7", is_tex=False),
    ]


@pytest.mark.parametrize(
    ("work", "tex"),
    [
        ("2.3 + 4 = 10", r"2 \times 3 + 4 = 10"),
        ("6x²/2x = 3x", r"\frac{6x^{2}}{2x} = 3x"),
        ("20% de 50 = 10", r"0{,}2 \times 50 = 10"),
        ("5 - (1 - √4) = 6", r"5 - \left(1 - \sqrt{4}\right) = 6"),
        ("(-2)^2 = 4", r"\left(-2\right)^{2} = 4"),
        ("x² = 9\nx = ±3", r"x = 3;\ -3"),
        ("A = 1/2 + 1/3\nA = 5/6", r"\frac{1}{2} + \frac{1}{3} = \frac{5}{6}"),
        ("٢س = ١٠\nس = ٥", "س = 5"),
    ],
)
def test_line_is_typeset_in_the_reading_that_holds(work: str, tex: str) -> None:
    line = review_work(work, locale=get_locale("pt_BR")).lines[-1]
    assert (line.reading, line.verdict) == (tex, LineVerdict.FOLLOWS)
    assert parse_tex(f"${tex}$") is not None


def test_equations_do_not_follow_merely_because_both_have_no_solution() -> None:
    assert review_work("x² + 5 = 1\nx² = -6").lines[-1].verdict is LineVerdict.NOT_CHECKED


def test_withheld_algebra_has_no_verdicts() -> None:
    lines = review_work("2x + 3 = 7\n2x = 4\nx = 3", allows_algebra=False).lines
    assert [line.verdict for line in lines] == [LineVerdict.NOT_CHECKED] * 3


def test_unread_line_is_not_taken_for_markup() -> None:
    table = tabulate_lines(review_work("|x| = 2*y*3 | follows").lines)
    assert "<td>|x| = 2*y*3 | follows</td>" in markdown_to_html(table, is_message=True)


@pytest.mark.parametrize("result", ["880 kg·m/s", "880 kg*m/s", "880 N·s", "880 kg · m/s", "880 kg·m·s⁻¹"])
@pytest.mark.parametrize("start", ["110 * 8", "p = 110 kg * 8 m/s"])
def test_part_of_a_unit_is_never_typeset_without_the_rest(start: str, result: str) -> None:
    work = f"{start} = {result}"
    assert review_work(work).lines == [CheckedLine(1, LineVerdict.NOT_CHECKED, work, is_tex=False)]
