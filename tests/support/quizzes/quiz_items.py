"""One question of every type. Whatever students must not see contains "SECRET"."""

from base64 import b64decode

from lms_desktop.assessment.items import PracticeHint, QuizItem, item_image
from lms_desktop.assessment.quiz import FixedQuestion, QuizKey, QuizPlan, QuizSettings, build_quiz
from lms_desktop.assessment.types.algebraic import Algebraic
from lms_desktop.assessment.types.base import FULL_CREDIT, WeightedAnswer
from lms_desktop.assessment.types.blanks import Blank, FillInBlanks
from lms_desktop.assessment.types.categorisation import Categorisation, Category
from lms_desktop.assessment.types.essay import Essay
from lms_desktop.assessment.types.file_upload import FileUpload
from lms_desktop.assessment.types.matching import Matching, MatchingPair
from lms_desktop.assessment.types.multiple_choice import MultipleChoice
from lms_desktop.assessment.types.numeric import Numeric, NumericAnswer, NumericUnit
from lms_desktop.assessment.types.short_answer import ShortAnswer
from lms_desktop.assessment.types.single_choice import SingleChoice
from lms_desktop.assessment.types.text_only import TextOnly
from lms_desktop.assessment.types.true_false import TrueFalse


def answers(**percents: int) -> tuple[WeightedAnswer, ...]:
    return tuple(
        WeightedAnswer(text, share * FULL_CREDIT // 100, f"SECRET {text}") for text, share in percents.items()
    )


_BLANKS = (
    Blank(Numeric((NumericAnswer("100", "1"),)), 2),
    Blank(ShortAnswer(answers(ice=100))),
    Blank(SingleChoice(answers(gas=100, solid=0))),
)
ITEMS = {
    body.kind(): QuizItem(
        text, body, 200 * bool(body.fields()), f"SECRET {body.kind()}", "SECRET", "SECRET feedback"
    )
    for text, body in (
        ("Which planet is nearest to the Sun?", SingleChoice(answers(Mercury=100, Venus=0, Mars=0))),
        ("Which are mammals?", MultipleChoice(answers(bat=50, whale=50, owl=-50))),
        ("Sound travels in a vacuum.", TrueFalse(False, "SECRET no", "SECRET yes")),
        (
            "What is half of 3 m?",
            Numeric((NumericAnswer("1.5", "0.05"),), (NumericUnit("m"), NumericUnit("cm", "100"))),
        ),
        ("What is the capital of Portugal?", ShortAnswer(answers(Lisbon=100, SECRET=50))),
        (
            "Water boils at [[blank 1]] °C and freezes to [[blank 2]]. Steam is a [[blank 3]].",
            FillInBlanks(_BLANKS),
        ),
        (
            "Match the capitals.",
            Matching((MatchingPair("France", "Paris"), MatchingPair("Norway", "Oslo")), ("Bern",)),
        ),
        ("Why are there seasons?", Essay("SECRET tilt")),
        ("Upload your drawing.", FileUpload("SECRET labels")),
        ("Factorise x² + 3x + 2.", Algebraic(answers(**{"(x+1)(x+2)": 100}), "x", "factorised")),
        (
            "Sort the animals.",
            Categorisation((Category("Mammal", ("whale", "bat")), Category("Bird", ("owl",))), ("cod",)),
        ),
        ("Check your answers.", TextOnly()),
    )
}

HINT_IMAGE = item_image(
    b64decode(
        "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg=="
    ),
    ".png",
)
GUIDED = QuizItem(
    "Solve $2x + 3 = 17$.",
    Numeric((NumericAnswer("7"),)),
    name="Two steps",
    feedback="SECRET worked solution",
    images=(HINT_IMAGE,),
    hints=(
        PracticeHint(f"SECRET: think of a balance. ![Scales]({HINT_IMAGE.name})", "SECRET title"),
        PracticeHint("SECRET: what is $17 - 3$?", body=Numeric((NumericAnswer("14"),))),
        PracticeHint("SECRET: what comes next?", body=SingleChoice(answers(divide=100, multiply=0))),
        PracticeHint("SECRET: now divide both sides by 2."),
    ),
    skills=("SECRET equations", "SECRET inverse operations"),
    attribution="Ada Author, CC BY 4.0",
)
"""A question with hints, sub-questions, skills and an attribution."""


def sample_quiz(*kinds: str, settings: QuizSettings | None = None) -> QuizKey:
    """Build a quiz of the given question types, by default all."""
    bank = dict(enumerate(ITEMS[kind] for kind in kinds or ITEMS))
    return build_quiz(QuizPlan(tuple(map(FixedQuestion, bank)), settings or QuizSettings()), bank, b"secret")
