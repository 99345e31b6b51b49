"""The demo's problems with hints, sub-questions and skills."""

from typing import Final

from lms_desktop.assessment.items import PracticeHint, QuizItem
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice

_CATEGORY: Final = "Guided practice"
_SEARCHING: Final = "Counting the steps of a search"
_SORTING: Final = "Counting the steps of a sort"


def _number(value: int) -> Numeric:
    return Numeric((NumericAnswer(str(value)),))


def _choice(correct: str, *wrong: str) -> SingleChoice:
    return SingleChoice((WeightedAnswer(correct, FULL_CREDIT), *map(WeightedAnswer, wrong)))


def _expression(key: str) -> Algebraic:
    return Algebraic((WeightedAnswer(key, FULL_CREDIT),), "n")


PROBLEMS: Final = (
    QuizItem(
        "Binary search looks for a name in a sorted list of 63 names. At most how many names does it check?",
        _number(6),
        name="Binary search in 63 names",
        category=_CATEGORY,
        feedback="The names still in question number 63, 31, 15, 7, 3 and 1, and each stage takes one check.",
        hints=(
            PracticeHint("Each check looks at the middle name, then discards it and one side.", "One step"),
            PracticeHint("The first check fails. How many of the 63 names are left?", body=_number(31)),
            PracticeHint("How many are left if the second check fails too?", body=_number(15)),
            PracticeHint("Go on until one name is left. That name needs a check too.", "Count the checks"),
        ),
        skills=(_SEARCHING,),
    ),
    QuizItem(
        "Binary search needs at most 10 checks in a list. How many does it need in a list twice as long?",
        _number(11),
        name="A list twice as long",
        category=_CATEGORY,
        feedback="One check halves the longer list, and what is left needs at most 10 more.",
        hints=(
            PracticeHint(
                "How much of the longer list is left after the first check?",
                body=_choice("About half", "About a quarter", "All but one item"),
            ),
            PracticeHint("What is left is as long as the original list, which you know about."),
        ),
        skills=(_SEARCHING,),
    ),
    QuizItem(
        "Selection sort puts 5 cards in order. How many times does it compare two cards?",
        _number(10),
        name="Selection sort of 5 cards",
        category=_CATEGORY,
        feedback="$4 + 3 + 2 + 1 = 10$",
        hints=(
            PracticeHint("Each pass finds the smallest remaining card and sets it aside.", "One pass"),
            PracticeHint("How many comparisons find the smallest of 5 cards?", body=_number(4)),
            PracticeHint("How many does the second pass take?", body=_number(3)),
            PracticeHint("Go on until one card is left, and add up the passes."),
        ),
        skills=(_SORTING,),
    ),
    QuizItem(
        "Write an expression for the number of comparisons that selection sort makes with $n$ cards.",
        _expression("n(n-1)/2"),
        name="Selection sort of n cards",
        category=_CATEGORY,
        feedback="Twice the sum is $n(n-1)$.",
        hints=(
            PracticeHint("How many comparisons does the first pass take?", body=_expression("n-1")),
            PracticeHint(
                "Write the sum of all passes forwards and backwards:\n\n"
                "$$S = (n-1) + (n-2) + \\dots + 1$$\n\n$$S = 1 + 2 + \\dots + (n-1)$$",
                "Pair the terms",
            ),
            PracticeHint("Add the two lines term by term. What does each pair make?", body=_expression("n")),
            PracticeHint("There are $n-1$ pairs, and together they make $2S$."),
        ),
        skills=(_SORTING,),
    ),
)
INSERTION_PROBLEM: Final = QuizItem(
    "Insertion sort has put the cards 2, 5, 8 in order. The next card is 4. How many places does it "
    "slide to the left?",
    _number(2),
    name="One round of insertion sort",
    category=_CATEGORY,
    feedback="The 4 passes the 8 and the 5, and stops at the 2. The cards are then 2, 4, 5, 8.",
    hints=(
        PracticeHint("The new card passes each larger card, and stops at a smaller one.", "One round"),
        PracticeHint("Which of 2, 5 and 8 are larger than 4? Count them."),
    ),
    skills=(_SORTING,),
)
"""What **Check yourself** asks after the tour's question."""
