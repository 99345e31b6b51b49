"""The test, and a marking scheme that uses none of the product's scoring. Points are in hundredths."""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from lms_desktop.assessment.items import QuizItem, item_image
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.resources import resource

_PICTURE = item_image(resource("courses", "light-in-the-sea.png").read_bytes(), ".png")


class Question(NamedTuple):
    """A question with bubbles. `options` has the points of each option, which is one word."""

    text: str
    options: Mapping[str, int]

    @property
    def correct(self) -> set[str]:
        return {option for option, points in self.options.items() if points > 0}

    def score(self, chosen: Collection[str]) -> int:
        return max(sum(self.options[option] for option in chosen), 0)

    def as_item(self) -> QuizItem:
        worth = self.score(self.correct)
        answers = tuple(
            WeightedAnswer(option, FULL_CREDIT * points // worth) for option, points in self.options.items()
        )
        body = SingleChoice(answers) if len(self.correct) == 1 else MultipleChoice(answers)
        return QuizItem(self.text, body, worth, images=(_PICTURE,) if _PICTURE.name in self.text else ())


QUESTIONS = (
    Question("Which planet is nearest to the Sun?", {"Mercury": 100, "Venus": 0, "Earth": 0, "Mars": 0}),
    Question("Which planet is the largest?", {"Jupiter": 100, "Saturn": 0, "Uranus": 0, "Neptune": 0}),
    Question("Which gas makes up most of the Sun?", {"Hydrogen": 100, "Helium": 0, "Oxygen": 0, "Neon": 0}),
    Question("Which of these give out light?", {"Stars": 100, "Flames": 100, "Moons": -100, "Mirrors": -100}),
    Question("What bends light into a rainbow?", {"Water": 100, "Dust": 0, "Wind": 0, "Heat": 0}),
    Question("Which surface reflects the most light?", {"Snow": 100, "Grass": 0, "Sand": 0, "Soil": 0}),
    Question("How long does the Earth take to orbit the Sun? One ...", {"year": 100, "month": 0, "day": 0}),
    Question(
        r"A lamp gives the intensity $I = \frac{P}{4 \pi r^2}$. By what is $I$ divided if $r$ doubles?",
        {"Four": 200, "Two": 0, "Eight": 0, "Sixteen": 0},
    ),
    Question(
        f"Which colour reaches deepest in the sea?\n\n![Colours under water]({_PICTURE.name})",
        {"Blue": 200, "Green": 0, "Yellow": 0, "Red": 0},
    ),
)
ESSAY = QuizItem("Why are there seasons?", Essay("The tilt, and its effect on sunlight."), 400)
ESSAY_POINTS = {
    "The axis is tilted, so in summer the light is more direct.": 400,
    "Because the axis of the Earth is tilted.": 250,
    "The days are longer in summer.": 100,
    "We are nearer to the Sun in summer.": 0,
}
ITEMS = (*(question.as_item() for question in QUESTIONS), ESSAY)
TOTAL = 16
