"""What the students submit for the first three assignments, from the best answer to the weakest."""

import random
from typing import Final

from lms_desktop.assessment.rubrics import RubricSelection
from lms_desktop.demo.content.homework import StudentWork
from lms_desktop.demo.content.people import pick_by_performance, seat_number
from lms_desktop.demo.content.programming import PROGRAM
from lms_desktop.text.prose import ANSWER_FILE_NAME

STEPS_TASK: Final = (
    "Write steps that find the largest number in a pile of cards. Someone who understands nothing must be "
    "able to follow them. Then try them on five numbers of your own."
)
_STEPS: Final = (  # answer, points and feedback
    (
        "1. If the pile is empty, stop: there is no answer.\n2. Take the top card in your left hand.\n"
        "3. If the pile is empty, stop: the answer is in your left hand.\n4. Take the next card. Keep the "
        "larger of the two in your left hand and put the other away.\n5. Go to step 3.\n\n"
        "With {cards} I end up holding {largest}.",
        1000,
        "Nothing is left to the reader, not even the empty pile. Excellent.",
    ),
    (
        "1. Take the top card and call it best.\n2. Take the next card. If it is larger than best, it "
        "becomes best.\n3. Repeat step 2 until no cards are left.\n\nI tried {cards} and got {largest}.",
        900,
        "Clear and correct. What should happen if the pile is empty?",
    ),
    (
        "Write 0 on a piece of paper. For each card, if it is larger than the number on the paper, write "
        "it down instead. The last number on the paper is the answer.\n\n{cards} gives {largest}.",
        750,
        "This works for your cards. Try it when all the numbers are negative.",
    ),
    (
        "Compare two cards and throw away the smaller one. Keep going.\n\n{cards}: the answer is {largest}.",
        600,
        "The idea is right. Say which two cards, and when to stop.",
    ),
    (
        "Spread out the cards and take the biggest. For {cards} it is {largest}.",
        400,
        "“Take the biggest” is the problem itself. Break it into comparisons of two cards.",
    ),
)

HANDSHAKES_TASK: Final = (
    "Choose a number of guests between 10 and 40. Each shakes hands once with each of the others. How many "
    "handshakes are there? Give a formula for $n$ guests, and say what happens when $n$ doubles."
)
_HANDSHAKES: Final = (
    (
        "Each of {n} guests shakes {others} hands. That counts every handshake twice, so there are {pairs}."
        "\n\nIn general n(n - 1)/2. The n² term dominates, so twice the guests need about four times the "
        "handshakes.",
        1000,
        "Well argued, and you saw which term matters.",
    ),
    (
        "The first of {n} guests shakes {others} hands, the next one fewer, and so on. The sum is {pairs}, "
        "or n(n - 1)/2.\n\nWhen n doubles it grows by much more than double.",
        850,
        "Good. How much more than double? Try 10 and 20 guests.",
    ),
    (
        "For {n} guests I added {others} + ... + 2 + 1 = {pairs}. The formula is n(n - 1)/2.\n\n"
        "Twice the guests means twice the handshakes.",
        700,
        "The formula is right. Put 2n into it: it does not just double.",
    ),
    (
        "{n} guests shake {others} hands each, so {ordered}. The formula is n(n - 1), which is about four "
        "times as much when n doubles.",
        600,
        "The growth is right, but you count each handshake twice.",
    ),
    (
        "With {n} guests there are {others} handshakes, because you do not shake your own hand.",
        300,
        "That is the count for one guest. Draw four guests and join every pair, then show me.",
    ),
)

_SEARCHES: Final = (  # the loop, the points for the visible and the hidden tests, and feedback
    (
        "    for {i}, {item} in enumerate(items):\n        if {item} == target:\n            return {i}",
        (600, 400),
        "Correct, and `enumerate` makes it easy to read.",
    ),
    (
        "    for {i} in range(len(items)):\n        {item} = items[{i}]\n        if {item} == target:\n"
        "            return {i}",
        (600, 400),
        "Correct. Look up `enumerate`: it would save you a line.",
    ),
    (
        "    for {i} in range(len(items) - 1):\n        {item} = items[{i}]\n        if {item} == target:\n"
        "            return {i}",
        (400, 200),
        "The last item is never checked. `range` already stops one short.",
    ),
    (
        "    for {item} in items:\n        if {item} == target:\n            {i} = {item}\n"
        "            return {i}",
        (200, 200),
        "You return the item, but the task asks for its position.",
    ),
)
_INDEX_NAMES: Final = ("i", "index", "position", "pos", "place")
_ITEM_NAMES: Final = ("item", "value", "number", "x", "current")


def write_steps(username: str) -> StudentWork:
    """Return a student's answer to `STEPS_TASK`."""
    answer, points, feedback = pick_by_performance(username, STEPS_TASK, _STEPS)
    cards = random.Random(username).sample(range(1, 60), 5)
    text = answer.format(cards=", ".join(map(str, cards)), largest=max(cards))
    return StudentWork(ANSWER_FILE_NAME, text.encode(), feedback, points)


def write_handshakes(username: str) -> StudentWork:
    """Return a student's answer to `HANDSHAKES_TASK`."""
    answer, points, feedback = pick_by_performance(username, HANDSHAKES_TASK, _HANDSHAKES)
    guests = 12 + seat_number(username)
    ordered = guests * (guests - 1)
    text = answer.format(n=guests, others=guests - 1, ordered=ordered, pairs=ordered // 2)
    return StudentWork(ANSWER_FILE_NAME, text.encode(), feedback, points)


def write_search(username: str) -> StudentWork:
    """Return a student's linear search in Python."""
    loop, points, feedback = pick_by_performance(username, "linear search", _SEARCHES)
    index_name, item_name = divmod(seat_number(username), len(_ITEM_NAMES))
    source = PROGRAM.format(loop.format(i=_INDEX_NAMES[index_name], item=_ITEM_NAMES[item_name]))
    selections = [RubricSelection(points=earned) for earned in points]
    return StudentWork("main.py", source.encode(), feedback, selections=selections)
